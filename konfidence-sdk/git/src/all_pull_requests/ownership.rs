//! What a pull request does to each Stage (V53).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::release::proposed::StageAddress;
use konfidence_types::git::GitField;

use crate::Changes;
use crate::fields::owners::Owners;
use crate::fields::{self, Values};

/// The files of one Stage on a branch.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StageFiles {
    pub(super) address: StageAddress,
    /// Whether it follows another stage. The pull requests for a first stage pass no gate.
    pub(super) is_later: bool,
    pub(super) fields: Vec<GitField>,
}

/// What a pull request does to one Stage.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Edit {
    /// It changes the Stage's own files, and no field.
    Files,
    /// It gives these fields other values.
    Values(Values),
    /// A field can no longer be found in its file.
    Unreadable,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Effects {
    /// Only later stages are listed.
    pub(super) edits: BTreeMap<StageAddress, Edit>,
    /// Whether it changes a file that belongs to no single stage.
    pub(super) has_shared_files: bool,
}

fn edit_of(stage: &StageFiles, changes: &Changes) -> Option<Edit> {
    let has_changed =
        |field: &&GitField| changes.before.contains_key(&field.file) || changes.after.contains_key(&field.file);
    let touched: Vec<_> = stage.fields.iter().filter(has_changed).collect();
    // Removing all its files brings no version.
    if touched.len() == stage.fields.len() && touched.iter().all(|field| !changes.after.contains_key(&field.file)) {
        return Some(Edit::Files);
    }
    let mut values = Values::new();
    for field in touched {
        let Some(value) = fields::value_in(field, &changes.after) else { return Some(Edit::Unreadable) };
        if fields::value_in(field, &changes.before).as_ref() != Some(&value) {
            values.insert(fields::key(field), value);
        }
    }
    (!values.is_empty()).then_some(Edit::Values(values))
}

/// Returns what `changes` do to the later ones of `stages`.
pub(super) fn effects(stages: &[StageFiles], changes: &Changes) -> Effects {
    let index = Owners::new(stages.iter().map(|stage| (&stage.address, &*stage.fields)));
    let mut effects = Effects::default();
    let mut touched = BTreeSet::new();
    for file in &changes.files {
        let owners = index.of(file);
        effects.has_shared_files |= owners.is_empty();
        touched.extend(owners);
    }
    for stage in stages.iter().filter(|stage| stage.is_later && !stage.fields.is_empty()) {
        let edit = edit_of(stage, changes).or(touched.contains(&stage.address).then_some(Edit::Files));
        effects.edits.extend(edit.map(|edit| (stage.address.clone(), edit)));
    }
    effects
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the apps cart and web in dev and prod, with their versions at `pattern`.
    fn stages(pattern: &str, path: &str) -> Vec<StageFiles> {
        let pairs = ["dev", "prod"].into_iter().flat_map(|stage| ["cart", "web"].map(|app| (stage, app)));
        let stage_files = |(stage, app): (&str, &str)| {
            let [file, path] = [pattern, path].map(|text| text.replace("{stage}", stage).replace("{app}", app));
            StageFiles {
                address: StageAddress { project: "shop".into(), landscape: stage.into(), name: app.into() },
                is_later: stage != "dev",
                fields: serde_json::from_value(json!([{"component": app, "file": file, "path": path}])).unwrap(),
            }
        };
        pairs.map(stage_files).collect()
    }

    #[test]
    fn v53_in_a_file_of_all_stages_only_a_later_stages_version_counts() {
        let stages = stages("{app}.yaml", "{stage}");
        let new_version = Edit::Values([("cart.yaml prod".into(), "2".into())].into());
        for (after, expected) in [
            (Some("dev: 2\nprod: 1"), None),
            (Some("dev: 1\nprod: 2"), Some(new_version)),
            (Some("dev: &two 2\nprod: *two"), Some(Edit::Unreadable)),
            (Some(""), Some(Edit::Unreadable)),
            (None, Some(Edit::Files)),
        ] {
            let [before, after] = [Some("dev: 1\nprod: 1"), after]
                .map(|it| it.map(|it| ("cart.yaml".into(), it.into())).into_iter().collect());
            let changes = Changes { base: String::new(), files: vec!["cart.yaml".into()], before, after };
            assert_eq!(effects(&stages, &changes).edits.into_values().next(), expected, "{changes:?}");
        }
    }
}
