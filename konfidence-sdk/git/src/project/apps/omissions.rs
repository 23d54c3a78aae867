//! What the file or the repository lacks, or has to no effect, as after a typing mistake.

use std::collections::BTreeSet;

use konfidence_sdk_base::list;

use super::{Expansion, Tree};
use crate::access::is_read_only;
use crate::glob;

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
    let read_only: Vec<_> =
        stages.iter().filter(|stage| is_read_only(&stage.target)).map(ToString::to_string).collect();
    if !read_only.is_empty() {
        remarks.push(format!(
            "these apps are read-only, without gates or rollback, because a comment such as `$imagepolicy` marks \
             their versions for another update tool: {}; remove an app's comments to have Konfidence promote it",
            list(&read_only, ", ")
        ));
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
