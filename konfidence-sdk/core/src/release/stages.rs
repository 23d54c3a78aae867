//! What several domains read about a Stage: the namespace that it is in, and the vector that it serves.

use jiff::Timestamp;
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::condition_type::SHARED_NAMESPACE;
use konfidence_types::delivery::{APPLICATION_TYPE, ASSISTED_TYPE, DeploymentTarget};
use konfidence_types::git::GIT_TYPE;
use konfidence_types::{GoDuration, Landscape, ServingReason, Stage, condition, condition_type, label};
use kube::ResourceExt;

use crate::condition::foreign;
use crate::kernel::{Reader, Seen};
use crate::marks::apps::IN_GIT;
use crate::marks::ledger::Ledger;
use crate::marks::rollbacks::healthy_after_cancel;
use crate::marks::{Marked, vector_history};
use crate::store::{Key, Listed, Namespace, ObjectStore, Query, StoreError};

/// Returns a Landscape's `status.namespace`, unless it contradicts the immutable `spec.namespace` and so was set by
/// another writer (P1).
pub fn recorded_namespace(landscape: &Landscape) -> Option<&str> {
    let recorded = landscape.status.as_ref()?.namespace.as_deref().filter(|namespace| !namespace.is_empty())?;
    let asked_for = landscape.spec.namespace.as_deref().filter(|namespace| !namespace.is_empty());
    asked_for.is_none_or(|asked_for| asked_for == recorded).then_some(recorded)
}

/// Returns whether the labels of a namespace name `landscape` and its parent namespace (R62). A Landscape's name is
/// unique only within its project.
pub fn is_labelled_for(namespace: &Seen<Namespace>, parent: &str, landscape: &str) -> bool {
    namespace.found().is_some_and(|namespace| {
        let is_label = |name: &str, value: &str| namespace.labels().get(name).is_some_and(|label| label == value);
        is_label(label::LANDSCAPE, landscape) && is_label(label::PARENT, parent)
    })
}

/// Returns the target that has the Stages of its namespace updated in place (D22). Beside one in assisted mode it does not
/// count, because two deployers would report on each vector.
#[allow(dead_code, reason = "all domains that use it are features")]
pub fn application_target(targets: &Listed<DeploymentTarget>) -> Option<&DeploymentTarget> {
    let of_type = |type_: &'static str| {
        targets.items.iter().filter(move |it| it.spec.type_ == type_ && it.metadata.deletion_timestamp.is_none())
    };
    let oldest = of_type(APPLICATION_TYPE).min_by_key(|target| (target.creation_timestamp(), target.name_any()))?;
    (oldest.is_local() && of_type(ASSISTED_TYPE).next().is_none()).then_some(&**oldest)
}

/// Returns the target that has the Stage of its namespace released by commits. Beside a target of another deployer it does not count.
#[allow(dead_code, reason = "all domains that use it are features")]
pub fn git_target(targets: &Listed<DeploymentTarget>) -> Option<&DeploymentTarget> {
    let present = || targets.items.iter().filter(|target| target.metadata.deletion_timestamp.is_none());
    let oldest =
        present().filter(|it| it.spec.type_ == GIT_TYPE).min_by_key(|it| (it.creation_timestamp(), it.name_any()))?;
    let has_rival = present().any(|target| [APPLICATION_TYPE, ASSISTED_TYPE].contains(&&*target.spec.type_));
    (oldest.is_local() && !has_rival).then_some(&**oldest)
}

/// Returns whether a target is that of one app, and so serves only the Stage of its own name (V26).
pub fn is_of_app(target: &DeploymentTarget) -> bool {
    target.spec.type_ == GIT_TYPE && target.spec.git.as_ref().is_some_and(|git| git.app.is_some())
}

/// Returns the targets that serve `stage`. An app that is known as such reads only its own.
pub async fn targets_of<S: ObjectStore<DeploymentTarget> + ?Sized>(
    read: &Reader<'_, S>,
    stage: &impl kube::Resource,
) -> Result<Listed<DeploymentTarget>, StoreError> {
    let key = Key::<DeploymentTarget>::new(stage.namespace().unwrap_or_default(), stage.name_any());
    if stage.has(&IN_GIT)
        && let Some(own) = read.get(&key).await?.present().filter(|own| is_of_app(own))
    {
        return Ok(Listed { items: vec![own.clone()], ..Listed::default() });
    }
    let mut listed = read.list(&Query::within(key.namespace())).await?;
    listed.items.retain(|target| !is_of_app(target) || target.metadata.name.as_deref() == Some(key.name()));
    Ok(listed)
}

/// The active vector of a Stage that is ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Serving {
    pub vector: String,
    /// The start of the soak: the latest of the activation and the last transitions of `Ready` and `Serving`. A time in
    /// the future is taken as it is, because the earlier time of P55 would shorten the soak.
    pub since: Timestamp,
    /// The value of the annotation `source-active`.
    pub stamp: String,
}

/// Returns the earliest start of a `soak` in `source`, given the components that `vector` would change in `target` (V49).
///
/// A component that is scaled to zero in the source does not matter while the target has its version already.
///
/// # Errors
/// Which of those components has had no pod, as the predicate of a sentence about the source.
pub fn first_pod(source: &Stage, vector: &str, target: Option<&Stage>, soak: GoDuration) -> Result<Timestamp, String> {
    let ledger = if soak == GoDuration::ZERO { Ledger::default() } else { Ledger::of(source) };
    let Some(entry) = ledger.entry(vector).filter(|entry| !entry.first_pods.is_empty()) else {
        return Ok(Timestamp::MIN);
    };
    let present = target.and_then(|target| Ledger::of(target).present());
    let changes = present.zip(ledger.versions(vector)).map(|(present, next)| present.changes_to(&next));
    let is_changed = |name: &String| changes.as_ref().is_none_or(|all| all.iter().any(|it| it.component == *name));
    entry.first_pods.iter().filter(|(name, _)| is_changed(name)).try_fold(Timestamp::MIN, |latest, (name, time)| {
        time.map(|time| time.max(latest)).ok_or_else(|| {
            format!("has {name} scaled to zero, and a soak counts only while a pod runs the version; scale it up")
        })
    })
}

impl Serving {
    /// Reads `stage` for a `soak`, which counts only while a pod runs the vector (V49).
    ///
    /// # Errors
    /// As for [`of`](Self::of).
    pub fn for_soak(stage: &Stage, soak: GoDuration) -> Result<Self, String> {
        let serving = Self::of(stage)?;
        let ledger = if soak == GoDuration::ZERO { Ledger::default() } else { Ledger::of(stage) };
        if ledger.is_scaled_to_zero {
            return Err("is scaled to zero, and a soak counts only while a pod runs the version; scale it up".into());
        }
        Ok(Self { since: serving.since.max(ledger.scaled_up_at.unwrap_or(Timestamp::MIN)), ..serving })
    }

    /// Reads the status of `stage`.
    ///
    /// # Errors
    /// What the Stage does instead, as the predicate of a sentence.
    pub fn of(stage: &Stage) -> Result<Self, String> {
        let active = stage.active().and_then(|active| Some((active, active.since()?)));
        let Some(((active, activated_at), status)) = active.zip(stage.status.as_ref()) else {
            let ready = stage.status.as_ref().and_then(|it| condition(&it.conditions, condition_type::READY));
            return Err(match ready.filter(|it| it.status == "False") {
                Some(down) => format!("has no active vector yet ({}: {})", down.reason, foreign(&down.message)),
                None => "has no readable record of an active vector; check that the domain delivery runs".to_owned(),
            });
        };
        let vector = active.vector.clone();
        if stage.has(&CLUSTER) && vector != stage.spec.vector && !vector_history(stage).contains(&vector) {
            return Err(format!("is said by its agent to serve {}, which the hub has not given it", foreign(&vector)));
        }
        // A vector that exposes nothing has no route to be served through.
        let route = condition(&status.conditions, condition_type::SERVING);
        let route = route.filter(|it| it.reason != ServingReason::NoExposedResults.as_str());
        if let Some(down) = route.filter(|it| it.status != "True") {
            return Err(format!(
                "has vector {vector} but is not serving ({}: {})",
                down.reason,
                foreign(&down.message)
            ));
        }
        let routed_since = route.map_or(Timestamp::MIN, |it| it.last_transition_time.0);
        let after_cancel = healthy_after_cancel(stage, &vector);
        match condition(&status.conditions, condition_type::READY) {
            Some(ready) if ready.status == "True" || after_cancel.is_some() => Ok(Self {
                vector,
                since: (activated_at.max(ready.last_transition_time.0).max(routed_since))
                    .max(after_cancel.unwrap_or(Timestamp::MIN)),
                stamp: format!("{}@{}", stage.metadata.uid.as_deref().unwrap_or_default(), active.stage_version),
            }),
            Some(ready) => {
                Err(format!("serves vector {vector} and is not ready ({}: {})", ready.reason, foreign(&ready.message)))
            }
            None => Err(format!("serves vector {vector} and has no readable condition Ready")),
        }
    }
}

/// Returns the namespace of a landscape, if its labels confirm that (P1).
#[allow(dead_code, reason = "all domains that use it are features")]
pub async fn namespace_of<S: ObjectStore<Landscape> + ObjectStore<Namespace> + ?Sized>(
    read: &Reader<'_, S>,
    project: &str,
    landscape: &str,
) -> Result<Option<String>, StoreError> {
    let found = read.not_live().get(&Key::<Landscape>::new(project, landscape)).await?;
    let Some(name) = found.present().and_then(|it| recorded_namespace(it)) else { return Ok(None) };
    Ok(is_labelled_for(&read.not_live().get(&Key::cluster(name)).await?, project, landscape).then(|| name.to_owned()))
}

/// The labels in which Flux names the namespace of the `HelmRelease` or the `Kustomization` that has applied an object.
pub const APPLIED_FROM: [&str; 2] = ["helm.toolkit.fluxcd.io/namespace", "kustomize.toolkit.fluxcd.io/namespace"];

/// Returns the namespaces that those labels name. For an object in a shared namespace, that is its landscape's.
#[allow(dead_code, reason = "all domains that use it are features")]
pub fn applied_from(object: &impl ResourceExt) -> impl Iterator<Item = &str> {
    APPLIED_FROM.iter().filter_map(|name| object.labels().get(*name)).map(String::as_str)
}

/// Returns the namespace of a Stage's Services: the one that its deployer has published, or else its own (D206).
pub fn namespace_of_services(stage: &Stage) -> String {
    let shared = stage.status.as_ref().and_then(|status| condition(&status.conditions, SHARED_NAMESPACE));
    shared.map(|shared| shared.message.clone()).or_else(|| stage.namespace()).unwrap_or_default()
}

/// The label of an application's Service that has to have pods. Kubernetes copies it to the endpoints, which delivery watches.
pub const EXPECTS_PODS: &str = "konfidence.cloud/expects-pods";

/// Leaves out of a cached template what only assembly and pushes read.
pub fn trim_template(template: &mut konfidence_types::VectorTemplate) {
    // Free-form JSON, which takes up to a hundred times its size when it is parsed.
    template.spec.vector_config = None;
    if let Some(status) = &mut template.status {
        status.origins = Vec::new();
    }
}
