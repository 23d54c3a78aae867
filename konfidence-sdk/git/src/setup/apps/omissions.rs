//! What the file or the repository lacks, or has to no effect, as after a typing mistake.

use std::collections::BTreeSet;

use konfidence_sdk_base::list;

use super::survey::history::is_floating;
use super::{Expansion, Tree};
use crate::access::is_read_only;
use crate::{fields, glob};

/// Returns a sentence about the apps that another tool updates, with the first marked field of each.
pub(super) fn of_read_only(expansion: &Expansion<'_>, trees: &[&Tree]) -> Option<String> {
    let mut read_only = Vec::new();
    for (environment, tree) in expansion.apps.environments.iter().zip(trees) {
        let own = expansion.stages.iter().filter(|stage| stage.environment.name == environment.name);
        for stage in own.filter(|stage| is_read_only(&stage.target)) {
            let marked = stage.target.fields.iter().find(|field| fields::is_marked(field, &tree.files));
            read_only.extend(marked.map(|field| {
                format!("{stage} (`{}` in {})", field.path.as_ref().unwrap_or(&field.component), field.file)
            }));
        }
    }
    (!read_only.is_empty()).then(|| {
        format!(
            "these apps are read-only, without gates or rollback, because a comment such as `$imagepolicy` marks \
             one of their versions for another update tool: {}; to have Konfidence promote an app, remove its \
             comments, or take the marked versions out of its `fields`",
            list(&read_only, ", ")
        )
    })
}

/// Returns a sentence about the components that have a tag such as `latest` in all stages, so that git never changes (V66).
pub(super) fn of_floating_tags(expansion: &Expansion<'_>) -> Option<String> {
    let mut floating = Vec::new();
    for stages in expansion.stages.chunk_by(|one, other| one.app == other.app).filter(|stages| stages.len() > 1) {
        let app = &stages[0].app;
        for (component, version) in &stages[0].versions {
            let mut versions = stages.iter().filter_map(|stage| stage.versions.get(component));
            if versions.all(|version| is_floating(&version.to_string())) {
                floating.push(format!("{component}:{version} in the app {app}"));
            }
        }
    }
    (!floating.is_empty()).then(|| {
        format!(
            "each new build of these reaches all stages without passing a gate, because every stage has a floating \
             tag: {}; give each build a tag of its own, or pin its digest",
            list(&floating, ", ")
        )
    })
}

/// Returns a sentence about the apps whose releases would lack the version that matters most.
pub(super) fn of_own_versions(expansion: &Expansion<'_>) -> Option<String> {
    let is_kept = |app: &&String| expansion.stages.iter().any(|stage| stage.app == **app);
    let apps: Vec<_> = expansion.without_own_version.iter().filter(is_kept).collect();
    (!apps.is_empty()).then(|| {
        format!(
            "a promotion of these apps would copy their other versions, but not their own: {}; a note says why",
            list(&apps, ", ")
        )
    })
}

pub(super) fn of(expansion: &Expansion<'_>, trees: &[&Tree]) -> Vec<String> {
    let Expansion { apps, stages, faulty, .. } = expansion;
    let names: BTreeSet<_> = stages.iter().map(|stage| &stage.app).collect();
    let places: BTreeSet<_> = stages.iter().map(ToString::to_string).collect();
    let mut remarks = Vec::new();
    for stage in apps.environments.iter().map(|stage| &stage.name) {
        let lacking: Vec<_> = names.iter().filter(|app| !places.contains(&format!("{stage}/{app}"))).collect();
        if !lacking.is_empty() {
            remarks.push(format!(
                "the files of the stage {stage} set no version for {}; \
                 if they should, check the file name and the YAML key",
                list(&lacking, ", ")
            ));
        }
    }
    for entry in &apps.entries {
        let is_known = |name: &&String| {
            names.contains(name) || places.contains(*name) || name.split('/').any(|app| faulty.contains(app))
        };
        remarks.extend(
            entry
                .names
                .keys()
                .filter(|name| !is_known(name))
                .map(|name| format!("the key {name} in `names` matches no app; write it as APP or STAGE/APP")),
        );
        let with_own_files: BTreeSet<_> = entry.fields.iter().flat_map(|field| field.file_in.keys()).collect();
        for name in with_own_files {
            if apps.environments.iter().all(|stage| stage.name != *name) {
                remarks.push(format!("the key {name} in `fileIn` matches no stage; fix or remove it"));
            }
        }
        if entry.except.is_empty() {
            continue;
        }
        let mut matched = BTreeSet::new();
        for (stage, tree) in apps.environments.iter().zip(trees) {
            let sources = entry.fields.iter().flat_map(|field| apps.sources(entry, field, &stage.name, tree));
            matched.extend(sources.flatten().map(|source| source.app));
            matched.extend(tree.unreadable.keys().flat_map(|path| apps.stages_of(path)).map(|(_, app, _)| app));
        }
        let is_used = |name: &&String| matched.iter().any(|app| glob::fits(name, app));
        remarks.extend(
            entry
                .except
                .iter()
                .filter(|name| !is_used(name))
                .map(|name| format!("{name} in `except` matches no app; fix or remove it")),
        );
    }
    remarks
}
