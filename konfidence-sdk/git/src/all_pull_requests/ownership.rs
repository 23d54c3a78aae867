//! Which Stages a pull request touches. That is judged by the paths of its files, because no manifest is rendered (V53).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::internal::proposed::StageAddress;
use konfidence_types::git::GitField;

use crate::Changes;
use crate::fields::{self, Values};
use crate::glob::has_word;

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

/// Returns `file` and the folders above it, the nearest first. The root is empty.
fn upwards(file: &str) -> impl Iterator<Item = &str> {
    [file].into_iter().chain(file.rmatch_indices('/').map(|(end, _)| &file[..end])).chain([""])
}

/// The Stages of a branch, by each of their files and by each folder above those.
struct Index<'a>(BTreeMap<&'a str, BTreeSet<&'a StageAddress>>);

impl<'a> Index<'a> {
    fn new(stages: &'a [StageFiles]) -> Self {
        let mut index = BTreeMap::<_, BTreeSet<_>>::new();
        for stage in stages {
            for path in stage.fields.iter().flat_map(|field| upwards(&field.file)) {
                index.entry(path).or_default().insert(&stage.address);
            }
        }
        Self(index)
    }

    /// Returns the Stages whose own file this is: it is in a folder that only one stage uses, or it has a stage's name.
    fn owners(&self, file: &str) -> Vec<&'a StageAddress> {
        let may_be_in_root = |stage: &StageAddress| !self.0.contains_key(&*stage.landscape) && !file.contains('/');
        let mut owners = Vec::new();
        for (path, near) in upwards(file).filter_map(|path| Some((path, self.0.get(path)?))) {
            let is_one_stage = near.iter().all(|stage| Some(&stage.landscape) == near.first().map(|it| &it.landscape));
            if path == file {
                // In a file that has the versions of several stages, only those versions count.
                return near.iter().copied().filter(|_| is_one_stage).collect();
            }
            // Far from all fields, a word in a name means too little: `docs/prod-runbook.md` deploys nothing.
            let is_named = |stage: &&StageAddress| match path {
                "" if !may_be_in_root(stage) => file.split('/').rev().skip(1).any(|folder| folder == stage.landscape),
                _ => has_word(file, &stage.landscape),
            };
            let named: Vec<_> = near.iter().copied().filter(is_named).collect();
            if !named.is_empty() {
                owners.extend(of_same_app(file, named));
                break;
            }
            if is_one_stage && owners.is_empty() {
                owners = of_same_app(file, near.iter().copied().collect());
            }
        }
        owners
    }
}

/// Returns those of `stages` whose app `file` names, or else all.
fn of_same_app<'a>(file: &str, stages: Vec<&'a StageAddress>) -> Vec<&'a StageAddress> {
    let named: Vec<_> = stages.iter().copied().filter(|stage| has_word(file, &stage.name)).collect();
    if named.is_empty() { stages } else { named }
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
    let index = Index::new(stages);
    let mut effects = Effects::default();
    let mut touched = BTreeSet::new();
    for file in &changes.files {
        let owners = index.owners(file);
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
    fn v53_a_file_belongs_to_a_stage_by_its_folder_or_its_name() {
        for (pattern, file, expected) in [
            ("envs/{stage}/{app}/values.yaml", "envs/prod/cart/secret.yaml", "prod/cart"),
            ("envs/{stage}/{app}/values.yaml", "envs/prod/kustomization.yaml", "prod/cart prod/web"),
            ("envs/{stage}/{app}/values.yaml", "envs/prod/new/values.yaml", "prod/cart prod/web"),
            ("envs/{stage}/{app}/values.yaml", "envs/dev/cart/prod-mirror.yaml", "dev/cart"),
            ("envs/{stage}/{app}/values.yaml", "envs/base/cart.yaml", ""),
            ("envs/{stage}/{app}/values.yaml", "clusters/prod/web.yaml", "prod/web"),
            ("envs/{stage}/{app}/values.yaml", "docs/prod-runbook.md", ""),
            ("apps/{app}/values-{stage}.yaml", "apps/cart/values-prod.yaml", "prod/cart"),
            ("apps/{app}/values-{stage}.yaml", "apps/cart/secrets.prod.yaml", "prod/cart"),
            ("apps/{app}/values-{stage}.yaml", "apps/cart/values.yaml", ""),
            ("apps/{app}/values-{stage}.yaml", "apps/cart/templates/product.yaml", ""),
            ("apps/{app}/values-{stage}.yaml", "apps/new/values-prod.yaml", "prod/cart prod/web"),
            ("{stage}/{app}.yaml", "prod/web-config.yaml", "prod/web"),
            ("{stage}/{app}.yaml", "prod-runbook.md", ""),
            ("{app}-{stage}.yaml", "cart-prod-secrets.yaml", "prod/cart"),
            ("{stage}.yaml", "prod.yaml", "prod/cart prod/web"),
            ("{app}.yaml", "cart.yaml", ""),
        ] {
            let stages = stages(pattern, "tag");
            let owners = Index::new(&stages).owners(file).into_iter().map(|it| format!("{}/{}", it.landscape, it.name));
            assert_eq!(owners.collect::<Vec<_>>().join(" "), expected, "{file} beside {pattern}");
        }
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
