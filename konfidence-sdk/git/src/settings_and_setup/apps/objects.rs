//! The objects that the apps stand for, and how those differ from a cluster's (V26, V28).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::internal::marks::apps::APP;
use konfidence_sdk_core::internal::stages::is_of_app;
use konfidence_sdk_core::store::Key;
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitTarget;
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{AppStage, Expansion, Recorded};
use crate::settings_and_setup::objects::{deployment_target, flow, object};
use crate::{access, fields};

/// Returns the name of the VectorPromotionConfig that leads to an app in a stage.
pub fn flow_of(app: &str, stage: &str) -> String {
    format!("{app}-to-{stage}")
}

/// Returns those of the `live` targets that belong to a project. `landscapes` has its Landscapes, by their namespaces.
pub fn recorded(live: &[DeploymentTarget], landscapes: &BTreeMap<String, String>) -> Recorded {
    let named = live.iter().filter_map(|stored| {
        let landscape = landscapes.get(stored.metadata.namespace.as_ref()?)?;
        Some((format!("{landscape}/{}", stored.name_any()), stored.spec.git.clone()?))
    });
    named.collect()
}

/// How the files differ from the cluster. Each Stage is named `STAGE/APP`.
#[derive(Default)]
pub struct Changes {
    /// The Stages that the cluster lacks.
    pub new: Vec<String>,
    /// Those whose target differs.
    pub changed: Vec<String>,
    /// Those that the files no longer have.
    pub gone: BTreeMap<String, Key<Stage>>,
    /// Those whose files have a fault.
    pub broken: Vec<String>,
    /// A sentence about each version that waits under rules that change.
    pub offered_again: Vec<String>,
    /// The targets that stay although the files do not give them.
    pub(super) kept: Vec<GitTarget>,
}

impl Changes {
    /// Returns a sentence about each sort of difference, for a user who is not running the set-up.
    pub fn differences(&self) -> Vec<String> {
        let gone = self.gone.keys().cloned().collect::<Vec<_>>();
        let sorts = [
            ("these apps are in the repository, but are not set up yet", &self.new, "setup"),
            ("the files or settings of these apps have changed since they were set up", &self.changed, "setup"),
            (
                "these apps are set up, but are no longer in the repository or in konfidence.yaml",
                &gone,
                "setup --prune",
            ),
        ];
        let present = sorts.into_iter().filter(|(_, names, _)| !names.is_empty());
        present
            .map(|(how, names, command)| format!("{how}: {}; have an admin run `konfidence {command}`", some_of(names)))
            .collect()
    }
}

/// Names the first dozen of `names`, and counts the others.
pub fn some_of(names: &[String]) -> String {
    match names.split_at_checked(12) {
        Some((first, more @ [_, ..])) => format!("{} and {} more", first.join(", "), more.len()),
        _ => names.join(", "),
    }
}

impl Expansion<'_> {
    /// Compares the files with the `live` targets of any projects. `landscapes` has the project's own, by their namespaces.
    ///
    /// # Errors
    /// If another project writes one of the fields, or two stages would rest on one object.
    pub fn changes(&self, live: &[DeploymentTarget], landscapes: &BTreeMap<String, String>) -> Result<Changes, String> {
        self.require_own_objects()?;
        let mut wanted: BTreeMap<_, _> = self.stages.iter().map(|stage| (stage.to_string(), &stage.target)).collect();
        let files: BTreeSet<_> =
            self.stages.iter().flat_map(|stage| &stage.target.fields).map(|field| &field.file).collect();
        let mut changes = Changes::default();
        for (stored, target) in live.iter().filter_map(|stored| Some((stored, stored.spec.git.as_ref()?))) {
            let key = Key::<Stage>::new(stored.namespace().unwrap_or_default(), stored.name_any());
            let landscape = landscapes.get(key.namespace());
            let name = landscape.map(|landscape| format!("{landscape}/{}", key.name()));
            if let Some(landscape) = landscape.filter(|_| !is_of_app(stored)) {
                return Err(format!(
                    "the stage {landscape} is still set up with `components`, but konfidence.yaml now uses `apps`; \
                     run `konfidence detach stage/{landscape}` first"
                ));
            }
            if let Some((name, own)) = name.as_ref().and_then(|name| wanted.remove_entry(name)) {
                changes.changed.extend((own != target).then_some(name));
                continue;
            }
            let has_same_file = target.fields.iter().any(|field| files.contains(&field.file));
            if let Some(field) =
                self.stages.iter().take_while(|_| has_same_file).find_map(|it| access::shared_field(&it.target, target))
            {
                let owner = name.unwrap_or(format!("another project's Stage in the namespace {}", key.namespace()));
                return Err(format!(
                    "{owner} already writes the field `{}`; run `konfidence detach` for that Stage first",
                    fields::key(field)
                ));
            }
            changes.kept.extend(landscape.map(|_| target.clone()));
            if self.faulty.contains(key.name()) {
                changes.broken.extend(name);
            } else {
                changes.gone.extend(name.map(|name| (name, key)));
            }
        }
        changes.new = wanted.into_keys().collect();
        Ok(changes)
    }

    pub(super) fn require_own_objects(&self) -> Result<(), String> {
        for ((cluster, object), observers) in self.observers() {
            let mut pairs = observers.windows(2).map(|pair| [&self.stages[pair[0]], &self.stages[pair[1]]]);
            if let Some([one, other]) =
                pairs.find(|[one, other]| one.app == other.app && one.environment.name != other.environment.name)
            {
                return Err(format!(
                    "{one} and {other} would both read their status from {object} in the cluster {cluster}; \
                     set each stage's `cluster` in konfidence.yaml, or name a separate object for each stage"
                ));
            }
        }
        Ok(())
    }

    /// Returns the target, the Stage and the config of one app in one stage. The Stage is empty, and adopts what git has.
    pub fn objects_of(&self, stage: &AppStage<'_>) -> [Value; 3] {
        let AppStage { app, environment, target, .. } = stage;
        let name = flow_of(app, &environment.name);
        let mut flow = flow(&self.apps.project.name, &name, (&environment.name, target), |_| app.clone());
        flow["metadata"]["annotations"][APP.name()] = "true".into();
        // The target comes first. It has all rules, so no vector passes between an old rule and its replacement (V48).
        [
            deployment_target(&environment.namespace, app, target),
            object("Stage", &environment.namespace, app, json!({"spec": {}})),
            flow,
        ]
    }
}
