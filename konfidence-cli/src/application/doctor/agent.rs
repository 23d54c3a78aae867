//! The checks of an agent's cluster: its contact with the hub, its namespaces, and the stages that run in it (L24).

use jiff::SignedDuration;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::coordination::v1::Lease;
use konfidence_kube::election::lease_name;
use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::store::{Key, Namespace, ObjectStore, Query};
use konfidence_sdk_application::setup::file_of;
use konfidence_types::cluster::Anchor;
use konfidence_types::cluster::lease::OUTAGE;
use konfidence_types::label;
use kube::ResourceExt;

use super::installation::{Installation, arguments};
use super::logins;
use crate::application::preflight::{self, Finding, State};
use crate::cluster::Cluster;
use crate::failure::Failure;

/// A leader renews its Lease every ten seconds.
const LED_WITHIN: SignedDuration = SignedDuration::from_secs(15);

fn flag<'a>(agent: &'a Deployment, name: &'a str) -> impl Iterator<Item = &'a str> {
    arguments(agent).filter_map(move |it| it.strip_prefix(name)?.strip_prefix('=')).flat_map(|it| it.split(','))
}

fn name_of(agent: &Deployment) -> &str {
    flag(agent, "--agent-cluster").last().unwrap_or_default()
}

async fn is_landscape(cluster: &Cluster, namespace: &str) -> Result<bool, Failure> {
    let found = cluster.store.get(&Key::<Namespace>::cluster(namespace)).await?;
    Ok(found.is_some_and(|it| {
        it.labels().get(label::TYPE).is_some_and(|it| it == "landscape") && it.labels().contains_key(label::LANDSCAPE)
    }))
}

pub(super) async fn findings(cluster: &Cluster, agent: &Deployment) -> Vec<Finding> {
    let name = name_of(agent);
    let home = agent.namespace().unwrap_or_default();
    let mut findings = vec![match cluster.store.get(&Key::<Lease>::new(&home, lease_name("agent"))).await {
        Ok(lease) => {
            // What a former leader has noted says nothing.
            let renewed = lease.as_ref().and_then(|it| it.spec.as_ref()?.renew_time.as_ref());
            let is_led = renewed.is_some_and(|time| cluster.clock.now().duration_since(time.0) < LED_WITHIN);
            let outage = lease.filter(|_| is_led).and_then(|it| OUTAGE.read(&it.metadata)?.ok());
            let is_down = agent.status.as_ref().and_then(|status| status.available_replicas).unwrap_or(0) == 0;
            let lack = match outage {
                Some(outage) if !outage.is_empty() => Some(format!("the agent of {name} has no contact: {outage}")),
                Some(_) if !is_down => None,
                _ => Some(format!(
                    "the agent of {name} has no ready pod that leads: wait a minute, or see `kubectl -n {home} get pods`"
                )),
            };
            Finding::unless(lack, format!("the agent of {name} is in contact with its hub"))
        }
        Err(why) => Finding::unknown("the agent's contact", why),
    }];
    if agent.status.as_ref().is_some_and(|status| status.unavailable_replicas > Some(0)) {
        let logs = format!("`kubectl -n {home} logs -l app.kubernetes.io/name=konfidence`");
        findings.push(Finding::new(
            State::Note,
            format!("a pod of the agent is not ready, as with wrong values: see {logs}"),
        ));
    }
    for namespace in flag(agent, "--namespaces") {
        findings.push(match is_landscape(cluster, namespace).await {
            Ok(is_labelled) => {
                let remedy =
                    format!("apply {}, or run the commands that `konfidence cluster join` prints", file_of(name));
                let lack =
                    (!is_labelled).then(|| format!("namespace {namespace} is missing or is no landscape: {remedy}"));
                Finding::unless(lack, format!("the hub may fill the namespace {namespace}"))
            }
            Err(why) => Finding::unknown(format!("the namespace {namespace}"), why),
        });
    }
    for anchor in cluster.store.list(&Query::<Anchor>::all()).await.map(|it| it.items).unwrap_or_default() {
        let explain =
            format!("`konfidence explain anchor/{} -n {}`", anchor.name_any(), anchor.namespace().unwrap_or_default());
        let is_left = anchor.spec.orphaned || anchor.spec.held_since.is_some();
        let text =
            format!("the agent does not follow the Stage {}, which keeps serving: see {explain}", anchor.spec.stage);
        findings.extend(is_left.then(|| Finding::new(State::Note, text)));
    }
    findings
}

/// Checks those of an application's `stages` that run in this cluster.
pub(super) async fn application(
    logins: &logins::Check<'_>,
    installation: &Installation,
    agent: &Deployment,
    stages: &[RenderedStage],
) -> Result<Vec<Finding>, Failure> {
    let cluster = logins.cluster;
    let name = name_of(agent);
    let mut findings = Vec::new();
    for stage in stages.iter().filter(|it| it.cluster() == Some(name)) {
        let namespace = stage.landscape_namespace();
        if !flag(agent, "--namespaces").any(|it| it == namespace) {
            let remedy = format!(
                "run `konfidence cluster join {name} --landscape` on the hub, and upgrade the agent with the new values"
            );
            findings.push(Finding::new(
                State::Missing,
                format!("the agent may not fill the namespace {namespace}: {remedy}"),
            ));
        } else if is_landscape(cluster, namespace).await? {
            let anchors = cluster.store.list(&Query::<Anchor>::within(namespace)).await?.items;
            let (found, handover) =
                preflight::in_namespace(cluster, stage, anchors.iter().any(|it| it.spec.active.is_some())).await;
            findings.extend(found.into_iter().chain(handover.map(|handover| handover.finding)));
            findings.extend(preflight::secret_values(cluster, stage).await?);
            findings.extend(logins.of_controllers(installation, namespace).await);
            findings.extend(logins.of_flux(installation, stage).await);
            findings.push(preflight::excess(cluster, stage).await);
            findings.extend(preflight::exposure(cluster, stage).await);
            findings.extend(installation.impersonation(cluster, stage).await);
            findings.extend(installation.egress(cluster, stage, stages).await);
        }
    }
    if stages.iter().all(|it| it.cluster() != Some(name)) {
        findings.push(Finding::new(State::Note, format!("no stage of this application runs in the cluster {name}")));
    }
    Ok(findings)
}
