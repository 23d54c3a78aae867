//! Which Stages a file belongs to. That is judged by the paths of their fields, because no manifest is rendered (V41, V53).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::release::proposed::StageAddress;
use konfidence_types::git::GitField;

use crate::glob::has_word;

/// Returns `file` and the folders above it, the nearest first. The root is empty.
fn upwards(file: &str) -> impl Iterator<Item = &str> {
    [file].into_iter().chain(file.rmatch_indices('/').map(|(end, _)| &file[..end])).chain([""])
}

/// The Stages of a branch, by each of their files and by each folder above those.
pub(crate) struct Owners<'a>(BTreeMap<&'a str, BTreeSet<&'a StageAddress>>);

impl<'a> Owners<'a> {
    pub(crate) fn new(stages: impl IntoIterator<Item = (&'a StageAddress, &'a [GitField])>) -> Self {
        let mut index = BTreeMap::<_, BTreeSet<_>>::new();
        for (address, fields) in stages {
            for path in fields.iter().flat_map(|field| upwards(&field.file)) {
                index.entry(path).or_default().insert(address);
            }
        }
        Self(index)
    }

    /// Returns the Stages whose own file this is: it is in a folder that only one stage uses, or it has a stage's name.
    pub(crate) fn of(&self, file: &str) -> Vec<&'a StageAddress> {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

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
            let pairs = ["dev", "prod"].into_iter().flat_map(|stage| ["cart", "web"].map(|app| (stage, app)));
            let stage_of = |(stage, app): (&str, &str)| {
                let file = pattern.replace("{stage}", stage).replace("{app}", app);
                let fields = json!([{"component": app, "file": file, "path": "tag"}]);
                let address = StageAddress { project: "shop".into(), landscape: stage.into(), name: app.into() };
                (address, serde_json::from_value::<Vec<GitField>>(fields).unwrap())
            };
            let stages: Vec<_> = pairs.map(stage_of).collect();
            let owners = Owners::new(stages.iter().map(|(address, fields)| (address, &fields[..])));
            let owners = owners.of(file).into_iter().map(|it| format!("{}/{}", it.landscape, it.name));
            assert_eq!(owners.collect::<Vec<_>>().join(" "), expected, "{file} beside {pattern}");
        }
    }
}
