//! The objects that the apps stand for, and how those differ from a cluster's (V26, V28).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::marks::apps::APP;
use konfidence_sdk_core::release::stages::is_of_app;
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GitField, GitTarget};
use konfidence_types::{Stage, label};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{AppStage, Expansion, Recorded};
use crate::setup::objects::{deployment_target, flow, object};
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
    /// The Stages that pass one of their fields on to another Stage, as when two apps become one.
    pub handovers: Vec<Handover>,
    /// Those whose files have a fault.
    pub broken: Vec<String>,
    /// A sentence about each version that waits under rules that change.
    pub offered_again: Vec<String>,
    /// The targets that stay although the files do not give them.
    pub(super) kept: Vec<GitTarget>,
}

/// A Stage, and another one of its project that takes its place, wholly or in part.
#[derive(Clone)]
pub struct Handover {
    /// The stored Stage, as `STAGE/APP`.
    pub from: String,
    /// Its key.
    pub key: Key<Stage>,
    /// The other one, as `STAGE/APP`.
    pub to: String,
}

impl Changes {
    /// Refuses to keep a Stage that is gone from the files, if another one would then write the same field.
    pub fn require_pruning(&self) -> Result<(), String> {
        match self.handovers.iter().find(|handover| self.gone.contains_key(&handover.from)) {
            Some(Handover { from, to, .. }) => {
                Err(format!("{to} would write a field that {from} still writes; pass --prune to remove {from}"))
            }
            None => Ok(()),
        }
    }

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

/// Returns the refusal of a field that the Stage `key` writes. It has a `name` if it belongs to the same project.
fn already_written(name: Option<&str>, key: &Key<Stage>, field: &GitField) -> String {
    let owner = name.map_or(format!("another project's Stage in the namespace {}", key.namespace()), str::to_owned);
    format!("{owner} already writes the field `{}`; run `konfidence detach` for that Stage first", fields::key(field))
}

impl Expansion<'_> {
    /// Compares the files with the `live` targets of any projects. `landscapes` has the project's own, by their namespaces.
    ///
    /// # Errors
    /// If another project or an app with broken files writes one of the fields, or two stages would rest on one object.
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
            let own = name.as_ref().and_then(|name| wanted.remove(name));
            let is_broken = own.is_none() && self.faulty.contains(key.name());
            let keeps_fields = own.is_some_and(|own| own.fields == target.fields);
            if !keeps_fields && target.fields.iter().any(|field| files.contains(&field.file)) {
                for stage in self.stages.iter().filter(|stage| Some(stage.to_string()) != name) {
                    let Some(field) = access::shared_field(&stage.target, target) else { continue };
                    match &name {
                        Some(from) if !is_broken => {
                            let to = stage.to_string();
                            changes.handovers.push(Handover { from: from.clone(), key: key.clone(), to });
                        }
                        _ => return Err(already_written(name.as_deref(), &key, field)),
                    }
                }
            }
            let Some(name) = name else { continue };
            if let Some(own) = own {
                changes.changed.extend((own != target).then_some(name));
                continue;
            }
            changes.kept.push(target.clone());
            if is_broken {
                changes.broken.push(name);
            } else {
                changes.gone.insert(name, key);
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
        let mut empty = json!({"spec": {}});
        if let Some(team) = &environment.team {
            empty["metadata"]["labels"][label::TEAM] = team.as_str().into();
        }
        // The target comes first. It has all rules, so no vector passes between an old rule and its replacement (V48).
        [
            deployment_target(&environment.namespace, app, target),
            object("Stage", &environment.namespace, app, empty),
            flow,
        ]
    }
}
