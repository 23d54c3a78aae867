//! What the record keeps about the objects of a vector, so that a way back does not depend on reading them again.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::registry::Digest;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::deploy::live::{ObjectName, SECRETS};
use crate::format::Parts;
use crate::impact::StoredStage;
use crate::object::json::find_all;
use crate::object::operators::lasting_fields;
use crate::object::{GENERATED, HOOK_DELETION, Kind, Object, Patching, Property, REGENERATED};
use crate::object::{Store, has_unknown, size_of};

#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(in crate::deploy) struct Contents {
    /// False if an earlier release of Konfidence has read the vector. It is read again when another vector follows it.
    pub(in crate::deploy) is_complete: bool,
    /// The API version of each object that stays between releases, by its title. Jobs and hooks are not among them.
    objects: BTreeMap<String, String>,
    /// The Jobs and the hooks whose names are known.
    pub(in crate::deploy) passing: BTreeSet<ObjectName>,
    /// The workloads that may have no pod, as `KIND NAME`.
    pub(in crate::deploy) idle: BTreeSet<String>,
    /// The names of the Secrets that a way back has to restore, because each upgrade fills them anew (D167).
    pub(in crate::deploy) regenerated: BTreeSet<String>,
    /// The patterns of the names of a chart's Jobs that follow an update (D165).
    pub(in crate::deploy) late_hooks: BTreeSet<String>,
    /// The `parallelism` and the `activeDeadlineSeconds` of those of them that have either, by that pattern.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::deploy) hook_limits: BTreeMap<String, Value>,
    /// Whether it has another such hook, which only Helm's own wait can keep in its order.
    pub(in crate::deploy) needs_wait_of_helm: bool,
    /// The JSON pointers of the sizes of each database whose operator can take a failed version back, by `KIND NAME`.
    pub(in crate::deploy) revertible: BTreeMap<String, Vec<String>>,
    pub(in crate::deploy) stores: Vec<Store>,
    /// A hash of the size and the version of each database of an operator, by `KIND NAME`.
    pub(in crate::deploy) operated: BTreeMap<String, String>,
    /// The size of each claim in bytes, by its name.
    pub(in crate::deploy) claims: BTreeMap<String, f64>,
    /// Whether it has a claim that no starting pod uses.
    pub(in crate::deploy) has_idle_claim: bool,
    /// The names of the Deployments with the strategy `Recreate`.
    pub(in crate::deploy) recreated: BTreeSet<String>,
    /// The workloads whose count an autoscaler owns.
    pub(in crate::deploy) autoscaled: BTreeSet<ObjectName>,
    /// What is created before its migrations and its copy.
    pub(in crate::deploy) early: BTreeSet<ObjectName>,
    /// Whether a first release has a folder of its own for that.
    pub(in crate::deploy) has_first_stores: bool,
    /// The hooks of an upgrade that are ConfigMaps or Secrets with known content, and all other hooks, as `KIND NAME`.
    pub(in crate::deploy) config_hooks: BTreeSet<String>,
    pub(in crate::deploy) other_hooks: BTreeSet<String>,
    /// The objects with the secret values of each copied Deployment that has a checksum which only Helm knows, by its name.
    pub(in crate::deploy) checksummed: BTreeMap<String, BTreeSet<ObjectName>>,
    /// A hash of each Job that runs before its pods, with its images and its config, by the Job's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::deploy) migrations: BTreeMap<String, String>,
    /// Whether the pods of each workload or CronJob name an account, by `KIND NAME`. An earlier release has not noted that.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::deploy) names_account: BTreeMap<String, bool>,
}

impl Contents {
    pub(in crate::deploy) fn of(stage: &StoredStage, parts: &Parts) -> Self {
        let installed: Vec<_> = stage.installed().filter(|object| !object.is_cluster_wide()).collect();
        let having = |holds: &dyn Fn(&Object) -> bool| {
            installed.iter().copied().filter(|object| holds(object)).collect::<Vec<_>>()
        };
        let names = |objects: Vec<&Object>| objects.into_iter().map(ObjectName::of).collect();
        let claims = having(&|object| object.is(Kind::Claim));
        let starting = having(&|object| object.pods.replicas != Some(0));
        let is_used =
            |claim: &&Object| starting.iter().any(|user| user.pods.claims.iter().any(|name| name == claim.name()));
        let hooks = stage.objects.iter().filter(|object| stage.is_hook(object));
        let (config_hooks, other_hooks): (Vec<_>, Vec<_>) = hooks.partition(|hook| returns(hook));
        let own = stage.objects.iter().filter(|object| {
            let is_here = object.namespace().is_none_or(|namespace| namespace == stage.plan.namespace);
            is_here
                && !object.name().contains(GENERATED)
                && (!object.is_cluster_wide() || object.has(Property::Disposable))
        });
        let (passing, lasting): (Vec<_>, Vec<_>) =
            own.partition(|object| object.is(Kind::Job) || stage.is_hook(object));
        let late = stage.objects.iter().filter(|object| stage.is_hook(object) && follows_update(object));
        let hook_limits =
            late.clone().filter_map(|hook| pattern_of_late_hook(hook, &stage.objects).zip(limits_of(hook))).collect();
        let late: Vec<_> = late.map(|hook| pattern_of_late_hook(hook, &stage.objects)).collect();
        let may_rest = |workload: &Object| {
            let scales_to_zero = |other: &&Object| {
                other.scales(workload) && (other.is(Kind::ScaledObject) || other.json()["spec"]["minReplicas"] == 0)
            };
            workload.pods.replicas == Some(0) || workload.is(Kind::DaemonSet) || installed.iter().any(scales_to_zero)
        };
        Self {
            is_complete: true,
            objects: lasting.iter().map(|object| (object.title(), object.api_version().into())).collect(),
            passing: names(passing),
            idle: having(&|object| object.is_workload() && may_rest(object)).into_iter().map(Object::title).collect(),
            regenerated: regenerated(stage),
            needs_wait_of_helm: late.contains(&None),
            late_hooks: late.into_iter().flatten().collect(),
            hook_limits,
            revertible: installed
                .iter()
                .filter_map(|object| Some((object.title(), revertible_sizes(object)?)))
                .collect(),
            stores: Store::all(&installed, Some(&stage.plan)),
            claims: claims.iter().filter_map(|claim| Some((claim.name().to_owned(), size_of(claim.json())?))).collect(),
            operated: installed.iter().filter_map(|object| Some((object.title(), lasting_fields(object)?))).collect(),
            has_idle_claim: !claims.iter().all(is_used),
            recreated: having(&|object| object.pods.are_recreated).iter().map(|it| it.name().to_owned()).collect(),
            autoscaled: names(having(&|object| {
                object.is_workload() && installed.iter().any(|other| other.scales(object))
            })),
            early: parts.early.iter().map(|json| ObjectName::of(&Object::new(json.clone(), ""))).collect(),
            has_first_stores: parts.has_first_stores,
            config_hooks: config_hooks.into_iter().map(Object::title).collect(),
            other_hooks: other_hooks.into_iter().map(Object::title).collect(),
            checksummed: checksummed(stage, &installed),
            migrations: migrations(stage, parts),
            names_account: installed.iter().filter_map(|it| Some((it.title(), names_account(it)?))).collect(),
        }
    }

    /// Returns the part that a copy needs.
    pub(super) fn for_copy(&self) -> Self {
        Self { checksummed: self.checksummed.clone(), ..Self::default() }
    }

    pub(in crate::deploy) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(in crate::deploy) fn store(&self, title: &str) -> Option<&Store> {
        self.stores.iter().find(|store| store.title == title)
    }

    /// Returns the objects that stay between releases.
    pub(in crate::deploy) fn objects(&self) -> impl Iterator<Item = ObjectName> {
        self.objects.iter().map(|(title, version)| ObjectName::titled(version, title))
    }

    /// Returns the name of one of those. Its API version is empty if the vector has no such object.
    pub(in crate::deploy) fn name_of(&self, title: &str) -> ObjectName {
        ObjectName::titled(self.objects.get(title).map_or("", String::as_str), title)
    }

    /// Returns whether it has a Job or a hook with this title.
    pub(in crate::deploy) fn passes(&self, title: &str) -> bool {
        self.passing.iter().any(|name| name.title() == title)
    }

    /// Returns whether it has this object, in any API version.
    pub(in crate::deploy) fn has(&self, title: &str) -> bool {
        self.objects.contains_key(title) || self.store(title).is_some()
    }
}

/// The two fields of a pod's account. The server fills each from the other.
pub(in crate::deploy) const ACCOUNT_FIELDS: [&str; 2] = ["serviceAccount", "serviceAccountName"];

/// Returns the JSON pointer of the pods' spec in the workload or CronJob `KIND NAME`.
pub(in crate::deploy) fn pointer_of_pods(title: &str) -> &'static str {
    if title.starts_with("CronJob ") { "/spec/jobTemplate/spec/template/spec" } else { "/spec/template/spec" }
}

fn names_account(object: &Object) -> Option<bool> {
    let has_pods = object.is_workload() || object.is(Kind::CronJob);
    let pod = object.json().pointer(pointer_of_pods(&object.title())).filter(|pod| has_pods && pod.is_object())?;
    Some(ACCOUNT_FIELDS.iter().any(|field| pod[field].as_str().is_some_and(|name| !name.is_empty())))
}

/// Returns whether a hook is config that pods may read, and that Helm can create again as it was.
fn returns(hook: &Object) -> bool {
    let is_temporary = hook.annotation(HOOK_DELETION).is_some_and(|policy| policy.contains("hook-succeeded"));
    matches!(hook.kind, Kind::ConfigMap | Kind::Secret)
        && hook.hook().is_some_and(|phases| phases.contains("-upgrade"))
        && !is_temporary
        && !hook.json().to_string().contains(GENERATED)
}

/// Returns whether Helm runs a hook after an install or an upgrade, and something depends on when it does.
fn follows_update(hook: &Object) -> bool {
    let is_passive =
        !hook.is(Kind::Job) && !hook.is_workload() && (hook.has(Property::Stateless) || hook.is(Kind::Secret));
    !is_passive && hook.hook().is_some_and(|phases| phases.contains("post-install") || phases.contains("post-upgrade"))
}

/// Returns the pattern of the names of a hook that can be held back. Helm stores it so, and must not need it later.
fn pattern_of_late_hook(hook: &Object, all: &[Object]) -> Option<String> {
    let is_needed_later =
        hook.hook().is_some_and(|phases| ["rollback", "delete", "test"].iter().any(|it| phases.contains(it)));
    let can_wait = hook.is(Kind::Job) && !is_needed_later && !hook.name().contains(GENERATED);
    can_wait.then(|| hook.name_in_any_revision(all).unwrap_or_else(|| hook.name().replace('.', "\\.")))
}

fn limits_of(job: &Object) -> Option<Value> {
    let own = |field: &str| Some((field.to_owned(), job.json()["spec"][field].as_i64()?.into()));
    let limits: serde_json::Map<_, _> = ["parallelism", "activeDeadlineSeconds"].into_iter().filter_map(own).collect();
    (!limits.is_empty()).then_some(limits.into())
}

/// Returns none if another object has a generated value too, because that may have to agree with the Secrets'.
fn regenerated(stage: &StoredStage) -> BTreeSet<String> {
    let is_generated = |object: &Object| {
        let pod = &object.json()["spec"]["template"]["spec"];
        let parts = [pod, &object.json()["data"], &object.json()["webhooks"]];
        !object.is(Kind::Secret) && parts.iter().any(|part| part.to_string().contains(GENERATED))
    };
    let secrets: Vec<_> = stage.objects.iter().filter(|object| object.annotation(REGENERATED).is_some()).collect();
    if secrets.is_empty() || stage.installed().any(is_generated) {
        return BTreeSet::new();
    }
    secrets.iter().map(|secret| secret.name().to_owned()).collect()
}

/// Returns the pointers of the sizes of a cluster of `postgresql.cnpg.io`, whose manual says to revert the image after a failed upgrade.
fn revertible_sizes(object: &Object) -> Option<Vec<String>> {
    let sizes = find_all(&object.json()["spec"], "/spec", Value::is_string).into_iter().map(|(pointer, _)| pointer);
    let sizes = sizes.filter(|pointer| pointer.ends_with("/size") || pointer.ends_with("/requests/storage"));
    (object.group() == "postgresql.cnpg.io" && object.kind_name() == "Cluster").then(|| sizes.collect())
}

fn migrations(stage: &StoredStage, parts: &Parts) -> BTreeMap<String, String> {
    let hash = |objects: &Vec<Value>| {
        // Its folder lacks the config that only Helm can render, which the values decide.
        let job = Object::new(objects.last().cloned().unwrap_or_default(), "");
        let config: Vec<_> = stage.objects.iter().filter(|config| job.uses(config)).map(Object::json).collect();
        let secrets = stage.plan.chart.as_ref().map(|chart| &chart.secrets);
        Digest::of(json!([objects, config, secrets]).to_string().as_bytes()).hex()[..16].to_owned()
    };
    let jobs = stage.plan.jobs().enumerate();
    jobs.filter_map(|(index, name)| Some((name.clone(), hash(parts.migrations.get(&index)?)))).collect()
}

fn checksummed(stage: &StoredStage, installed: &[&Object]) -> BTreeMap<String, BTreeSet<ObjectName>> {
    let secrets = stage.plan.chart.iter().flat_map(|chart| chart.secrets.values());
    let sources: Vec<_> = secrets.map(|source| ObjectName::new(SECRETS, &source.name)).collect();
    let mut all = BTreeMap::new();
    for deployment in installed.iter().filter(|object| stage.plan.copies(object.kind_name(), object.name())) {
        if !sources.is_empty() && has_unknown(&deployment.json()["spec"]["template"]["metadata"]["annotations"]) {
            // A source may have changed before the copy started, and reach its config only later.
            let config = installed.iter().filter(|config| deployment.uses(config) && has_unknown(config.json()));
            // Those of a stage that shares its namespace are in the landscape, where no look reaches them.
            let sources = sources.iter().filter(|_| !stage.plan.is_shared()).cloned();
            let watched = config.map(|config| ObjectName::of(config)).chain(sources);
            all.insert(deployment.name().to_owned(), watched.collect());
        }
    }
    all
}
