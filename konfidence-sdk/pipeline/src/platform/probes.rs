//! Registries and Clusters, which are probed periodically (K89, K113, K114).

use std::sync::Arc;

use jiff::SignedDuration;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::{Facts, LiveChecks, Notes, Plan, Seen, Step, Write};
use konfidence_sdk_core::registry::{self, Location, RegistryError, value_of};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::pipeline::{
    AccessReason, Cluster, ClusterSpec, Conditions, IN_CLUSTER_SERVER, PlatformReason, Registry, SecretKeyRef, label,
};
use kube::core::{ObjectMeta, ResourceExt};

use super::{Action, ClusterProbe, Platform, ProbeError, Secrets, Snapshot, Subject, Unit, create, report};
use crate::access::Read;
use crate::attempt::{GoalAttempt, Problem, Purpose, STYLE, Start, report_progress};

const REGISTRY_INTERVAL: SignedDuration = SignedDuration::from_mins(5);
const CLUSTER_INTERVAL: SignedDuration = SignedDuration::from_secs(30);
/// Number of failures in a row after which a Cluster is no longer Ready.
const CLUSTER_FAILURES: u32 = 3;

pub(super) fn cluster(key: &Key<Cluster>, seen: &Seen<Cluster>, is_own: bool) -> Subject {
    let is_labelled = |cluster: &Cluster| cluster.labels().get(label::IN_CLUSTER).is_some_and(|value| value == "true");
    match seen.present() {
        Some(cluster) if is_own && !is_labelled(cluster) => Subject::OwnCluster(key.clone(), Some(cluster.clone())),
        Some(cluster) => Subject::Cluster(cluster.clone()),
        None if is_own && seen.is_absent() => Subject::OwnCluster(key.clone(), None),
        None => Subject::Gone,
    }
}

pub(super) fn keep_own(key: &Key<Cluster>, cluster: Option<&Cluster>) -> Step<Platform> {
    let mark = |cluster: &mut Cluster| _ = cluster.labels_mut().insert(label::IN_CLUSTER.into(), "true".into());
    if let Some(cluster) = cluster {
        return Step::write(Action::Keep, Write::edit(cluster, mark));
    }
    let mut cluster = Cluster::new(key.name(), ClusterSpec::default());
    cluster.metadata.namespace = Some(key.namespace().to_owned());
    mark(&mut cluster);
    create(Action::Keep, &cluster)
}

/// A probe is about one generation of one object.
pub(super) fn purpose(subject: &Subject) -> Purpose {
    let of = |it: &ObjectMeta| Purpose {
        goal: format!("the probe of {:?} {:?}", it.uid, it.generation),
        retry_trigger: String::new(),
    };
    match subject {
        Subject::Registry(registry) => of(&registry.metadata),
        Subject::Cluster(cluster) => of(&cluster.metadata),
        _ => Purpose::default(),
    }
}

pub(super) async fn start(
    domain: &Platform,
    read: &Read<'_>,
    unit: Unit,
    Snapshot { subject, purpose, .. }: &Snapshot,
) -> Result<Option<Start<Unit, String>>, StoreError> {
    match subject {
        Subject::Registry(registry) => {
            let at = domain.ports.reach_itself(read, registry).await?.map_err(Problem::from);
            Ok(Some(Start::new(unit, purpose.clone(), at.map(|at| (domain.ports.registry.clone(), at)), ping)))
        }
        Subject::Cluster(cluster) => {
            let Some(SecretKeyRef { name, key, .. }) = cluster.spec.kubeconfig.as_ref().map(|it| &it.secret_ref) else {
                return Ok(None);
            };
            let secret = read.get(&Key::<Secret>::new(cluster.namespace().unwrap_or_default(), &**name)).await?;
            let input = match secret.found().map(|secret| value_of(secret, key)) {
                Some(Some(kubeconfig)) => Ok((domain.probe.clone(), name.clone(), kubeconfig.to_vec())),
                Some(None) => {
                    Err(Problem::new(AccessReason::SecretInvalid, format!("Secret {name} has no key {key}: add it")))
                }
                None => {
                    Err(Problem::new(AccessReason::SecretNotFound, format!("Secret {name} does not exist: create it")))
                }
            };
            Ok(Some(Start::new(unit, purpose.clone(), input, ask_readyz)))
        }
        _ => Ok(None),
    }
}

async fn ping((registry, at): (Arc<dyn registry::Registry>, Location)) -> Result<String, Problem> {
    let host = at.repository.host();
    match registry.ping(&at).await {
        Ok(()) => Ok(host.to_owned()),
        Err(
            RegistryError::Unauthorized | RegistryError::Forbidden | RegistryError::Explained { status: 401 | 403, .. },
        ) => {
            let what = if at.access.credential.is_some() {
                "refuses the credentials: correct"
            } else {
                "demands credentials: name"
            };
            Err(Problem::new(PlatformReason::Unauthorized, format!("{host} {what} the Secret in secretRef")))
        }
        Err(error) => Err(error.during(registry::Action::Pull, &at, "").into()),
    }
}

async fn ask_readyz((probe, secret, kubeconfig): (Arc<dyn ClusterProbe>, String, Vec<u8>)) -> Result<String, Problem> {
    probe.probe(&kubeconfig).await.map_err(|error| match error {
        ProbeError::Invalid(why) => {
            Problem::new(AccessReason::SecretInvalid, format!("the kubeconfig of Secret {secret} is refused: {why}"))
        }
        ProbeError::Unauthorized => Problem::new(
            PlatformReason::Unauthorized,
            format!("the server refuses the credentials: renew Secret {secret}"),
        ),
        ProbeError::Unreachable(why) => {
            Problem::transient(format!("the server of Secret {secret} cannot be used: {why}"))
        }
    })
}

/// Returns the latest probe, and starts the next when it is due. While the object is not Ready that is sooner than
/// `interval`, because no watch reports a Secret that was created late.
fn latest<'a>(
    facts: &Facts<'a, Platform>,
    interval: SignedDuration,
    is_ready: bool,
    plan: &mut Plan<Platform>,
) -> Result<Option<&'a GoalAttempt<String>>, LiveChecks<Secrets>> {
    let (snapshot, now) = (facts.snapshot, facts.now);
    if let Some(attempt) = &snapshot.attempt {
        let Some(result) = &attempt.run.result else { return Ok(None) };
        let mut due = after(attempt.run.ended(now), interval);
        if result.is_err() && !is_ready {
            due = due.min(attempt.retry_at(&snapshot.purpose, now));
        }
        if now < due {
            plan.wake_at(due);
            return Ok(Some(attempt));
        }
    }
    facts.settled(Secrets)?;
    plan.steps.extend(snapshot.start.clone().map(|start| Step::effect(Action::Probe, start)));
    Ok(None)
}

pub(super) fn decide_registry(
    facts: &Facts<'_, Platform>,
    registry: &Registry,
    plan: &mut Plan<Platform>,
) -> Result<(), LiveChecks<Secrets>> {
    let mut notes = Notes::of(STYLE, registry, facts.now);
    match latest(facts, REGISTRY_INTERVAL, registry.is_ready(), plan)?.and_then(|attempt| attempt.run.result.as_ref()) {
        Some(Ok(host)) => report_progress(&mut notes, true, PlatformReason::Connected, format!("{host} answers")),
        Some(Err(problem)) => _ = problem.report(&mut notes, PlatformReason::Unreachable),
        None => return Ok(()),
    }
    report(plan, registry, |it| {
        let status = it.status.get_or_insert_default();
        (status.conditions, status.observed_generation) = (notes.conditions, it.metadata.generation);
    });
    Ok(())
}

pub(super) fn decide_cluster(
    facts: &Facts<'_, Platform>,
    cluster: &Cluster,
    plan: &mut Plan<Platform>,
) -> Result<(), LiveChecks<Secrets>> {
    let mut status = cluster.status.clone().unwrap_or_default();
    let mut notes = Notes::of(STYLE, cluster, facts.now);
    if cluster.spec.kubeconfig.is_none() {
        status.server = Some(IN_CLUSTER_SERVER.to_owned());
        report_progress(&mut notes, true, PlatformReason::Ready, "the controller runs in this cluster");
    } else {
        let is_ready = cluster.is_ready() && status.observed_generation == cluster.metadata.generation;
        let Some(attempt) = latest(facts, CLUSTER_INTERVAL, is_ready, plan)? else { return Ok(()) };
        let is_of_secret =
            |problem: &Problem| problem.reason.is_some_and(|reason| reason.parse::<AccessReason>().is_ok());
        match &attempt.run.result {
            Some(Ok(server)) => {
                status.server = Some(server.clone());
                report_progress(&mut notes, true, PlatformReason::Ready, "the server answers /readyz");
            }
            Some(Err(problem)) if !is_ready || is_of_secret(problem) || attempt.run.failures() >= CLUSTER_FAILURES => {
                problem.report(&mut notes, PlatformReason::Unreachable);
            }
            _ => return Ok(()),
        }
    }
    (status.conditions, status.observed_generation) = (notes.conditions, cluster.metadata.generation);
    report(plan, cluster, |it| it.status = Some(status));
    Ok(())
}
