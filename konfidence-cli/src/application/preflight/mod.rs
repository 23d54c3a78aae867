//! What a cluster must have before a release (D12). `push` refuses on a lack, and `doctor` lists them all.

mod adoption;
mod quota;
mod remote;
mod rights;

use std::fmt::Display;

use futures::future::join_all;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::annotation::HOSTS;
use konfidence_types::gateway::Gateway;
use konfidence_types::{Stage, VectorTemplate, label};
use kube::api::{ApiResource, DynamicObject};
use kube::{Api, ResourceExt};
use serde::Serialize;

pub(super) use self::adoption::Adoption;
pub(super) use self::rights::excess;
use super::init::file_of;
use super::push::TEMPLATE;
use super::source::Rendered;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;

pub(super) const APPLY_SETUP: &str = "have an admin run `kubectl apply -f setup.yaml`";

/// Returns that remedy for what the namespace of `stage` lacks in the cluster in which it runs.
pub(super) fn apply_setup(stage: &Rendered) -> String {
    let remote = |cluster: &String| format!("have an admin of {cluster} run `kubectl apply -f {}`", file_of(cluster));
    stage.cluster.as_ref().map_or(APPLY_SETUP.into(), remote)
}

#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
pub(super) enum State {
    Ok,
    /// It works, and could work better.
    Note,
    /// It could not be checked.
    Unknown,
    Missing,
}

/// The result of one check.
#[derive(Serialize, Clone, Debug)]
pub(super) struct Finding {
    pub(super) state: State,
    /// What was found, and unless it is fine, the remedy.
    pub(super) text: String,
}

impl Finding {
    pub(super) fn new(state: State, text: impl Display) -> Self {
        Self { state, text: text.to_string() }
    }

    /// Returns that `fine` holds, or else the `lack`.
    pub(super) fn unless(lack: Option<String>, fine: impl Display) -> Self {
        lack.map_or_else(|| Self::new(State::Ok, fine), |lack| Self::new(State::Missing, lack))
    }

    pub(super) fn unknown(what: impl Display, why: impl Display) -> Self {
        Self::new(State::Unknown, format!("cannot check {what}: {why}"))
    }
}

/// Reads one object of any kind. A kind that is not served has none.
pub(super) async fn get(
    cluster: &Cluster,
    kind: &ApiResource,
    namespace: &str,
    name: &str,
) -> Result<Option<DynamicObject>, Failure> {
    let api = match namespace {
        "" => Api::<DynamicObject>::all_with(cluster.client.clone(), kind),
        namespace => Api::namespaced_with(cluster.client.clone(), namespace, kind),
    };
    match api.get(name).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        read => read.map(Some).map_err(|error| cluster.failure(error)),
    }
}

/// Fails with every lack that is certain, and returns the installations that the release takes over.
pub(super) async fn require(
    cluster: &Cluster,
    stages: &[Rendered],
    skips_adoption: bool,
) -> Result<Vec<Adoption>, Failure> {
    let (project, examined) =
        tokio::join!(project(cluster), join_all(stages.iter().map(|stage| examine(cluster, stage))));
    let (mut lacks, mut adoptions) =
        (Vec::from_iter(Some(project?).filter(|it| it.state == State::Missing)), Vec::new());
    for (index, (findings, adoption)) in examined.into_iter().enumerate() {
        let of_adoption = adoption.iter().flat_map(|it| it.findings.clone()).filter(|_| !skips_adoption);
        // The first stage takes the vector at once, so nobody could look at its installation later.
        let is_urgent = |it: &Finding| index == 0 && it.state == State::Unknown;
        let of_adoption =
            of_adoption.map(|it| if is_urgent(&it) { Finding { state: State::Missing, ..it } } else { it });
        // A CI job may not read Secrets. Those of a later stage can still be created before its approval.
        let values = match stages[index].cluster {
            None => secret_values(cluster, &stages[index]).await.unwrap_or_default().into_iter(),
            Some(_) => Vec::new().into_iter(),
        };
        let values = values
            .map(|it| if index > 0 && it.state == State::Missing { Finding { state: State::Note, ..it } } else { it });
        for finding in findings.into_iter().chain(of_adoption).chain(values) {
            match finding.state {
                State::Missing => lacks.push(finding),
                State::Unknown | State::Note => complain(format!("warning: {}", finding.text)),
                State::Ok => {}
            }
        }
        adoptions.extend(adoption);
    }
    let Some(last) = lacks.pop() else { return Ok(adoptions) };
    for lack in &lacks {
        complain(format!("error: {}", lack.text));
    }
    Err(Failure::Refused(format!("{}; nothing was pushed", last.text)))
}

pub(super) async fn project(cluster: &Cluster) -> Result<Finding, Failure> {
    let project = &cluster.namespace;
    let template = get(cluster, &ApiResource::erase::<VectorTemplate>(&()), project, TEMPLATE).await?;
    let lack = template.is_none().then(|| format!("project {project} has no VectorTemplate {TEMPLATE}: {APPLY_SETUP}"));
    Ok(Finding::unless(lack, format!("project {project} exists")))
}

/// Checks one stage. Until its first release, it also compares what runs there with what is to run.
pub(super) async fn examine(cluster: &Cluster, stage: &Rendered) -> (Vec<Finding>, Option<Adoption>) {
    let (name, namespace, project) = (&stage.stage, &stage.plan.namespace, &cluster.namespace);
    let (namespaces, stages) = (ApiResource::erase::<Namespace>(&()), ApiResource::erase::<Stage>(&()));
    let found = tokio::try_join!(get(cluster, &namespaces, "", namespace), get(cluster, &stages, namespace, name));
    let has_consented = |it: &DynamicObject| {
        let names_project = |name| it.labels().get(name) == Some(project);
        names_project(label::ADOPTABLE_BY) || (names_project(label::PARENT) && it.labels().contains_key(label::KEEP))
    };
    let lack = match found {
        Err(why) => {
            return (
                vec![Finding::new(State::Missing, format!("stage {name} cannot be read: {why}; {APPLY_SETUP}"))],
                None,
            );
        }
        Ok((None, _)) => format!(
            "stage {name} has no namespace {namespace}: run `konfidence init --setup-only` if the stage is new, and {APPLY_SETUP}"
        ),
        Ok((Some(found), _)) if !has_consented(&found) => format!(
            "namespace {namespace} has not consented to project {project}: have an admin run `kubectl label namespace {namespace} {}={project}`",
            label::ADOPTABLE_BY
        ),
        Ok((Some(ref found), _)) if let Some(other) = found.labels().get(label::PARENT).filter(|it| *it != project) => {
            format!("namespace {namespace} belongs to project {other}: give stage {name} another")
        }
        Ok((_, None)) => {
            format!("there is no Stage {name} in {namespace}: run `konfidence init --setup-only`, and {APPLY_SETUP}")
        }
        Ok((_, Some(ref found))) if let Some(host) = lacking_host(stage, found) => {
            format!(
                "Stage {name} lacks the host {host} of its route: run `konfidence init --setup-only`, and {APPLY_SETUP}"
            )
        }
        Ok((_, Some(ref found))) if stage.cluster.is_some() || found.annotations().contains_key(CLUSTER.name()) => {
            return (remote::findings(stage, found), None);
        }
        Ok((_, Some(found))) => return in_namespace(cluster, stage, !found.data["status"]["active"].is_null()).await,
    };
    (vec![Finding::new(State::Missing, lack)], None)
}

/// Checks what the namespace of a stage needs in the cluster in which it runs.
pub(super) async fn in_namespace(
    cluster: &Cluster,
    stage: &Rendered,
    is_released: bool,
) -> (Vec<Finding>, Option<Adoption>) {
    let (mut findings, room, adoption) =
        tokio::join!(rights::lacks(cluster, stage), quota::room(cluster, stage), async {
            if is_released { None } else { Adoption::of(cluster, stage).await }
        });
    findings.insert(
        0,
        Finding::new(State::Ok, format!("stage {} has the namespace {}", stage.stage, stage.plan.namespace)),
    );
    findings.extend(room.into_iter().chain(missing_gateway(cluster, stage).await));
    (findings, adoption)
}

/// A Gateway that cannot be read is no finding, because a CI job has no rights in its namespace.
async fn missing_gateway(cluster: &Cluster, stage: &Rendered) -> Option<Finding> {
    let (namespace, name, _) = stage.route.as_ref()?.gateway()?;
    get(cluster, &ApiResource::erase::<Gateway>(&()), namespace, name).await.ok()?.is_none().then(|| {
        let remedy =
            format!("create it, or correct `route.gateway`, run `konfidence init --setup-only`, and {APPLY_SETUP}");
        Finding::new(
            State::Missing,
            format!("there is no Gateway {namespace}/{name} for stage {}: {remedy}", stage.stage),
        )
    })
}

fn lacking_host<'a>(stage: &'a Rendered, stored: &DynamicObject) -> Option<&'a String> {
    let hosts = stored.annotations().get(HOSTS).map_or("", String::as_str);
    stage.hosts.iter().find(|host| !hosts.split(',').any(|it| it.trim().eq_ignore_ascii_case(host)))
}

/// Checks that each value that comes from a Secret exists.
pub(super) async fn secret_values(cluster: &Cluster, stage: &Rendered) -> Result<Vec<Finding>, Failure> {
    let (namespace, mut findings) = (&stage.plan.namespace, Vec::new());
    for (path, source) in stage.plan.chart.iter().flat_map(|chart| &chart.secrets) {
        let (secret, key) = (&source.name, &source.key);
        let stored = get(cluster, &ApiResource::erase::<Secret>(&()), namespace, secret).await?;
        let lack = stored.is_none_or(|it| it.data["data"][key].is_null()).then(|| {
            format!("the value {path} has no source: run `kubectl -n {namespace} create secret generic {secret} --from-literal={key}=VALUE`")
        });
        findings.push(Finding::unless(lack, format!("Secret {secret} in {namespace} has the value {path}")));
    }
    Ok(findings)
}
