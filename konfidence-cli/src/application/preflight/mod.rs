//! What a cluster must have before a release (D12). `push` refuses on a lack, and `doctor` lists them all.

mod adoption;
mod capabilities;
mod features;
pub(crate) mod flux;
mod remote;
mod rights;

use std::collections::BTreeMap;
use std::fmt::Display;

use futures::future::join_all;
use k8s_openapi::api::core::v1::{Namespace, ResourceQuota, Secret};
use konfidence_sdk::application::{Config, RenderedStage};
use konfidence_sdk_application::config::CI_VALUES;
use konfidence_sdk_application::preflight::{openings, refusals, shortages};
use konfidence_sdk_application::setup::{CLOUD_KEYS, TEMPLATE, file_of};
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::delivery::annotation::HOSTS;
use konfidence_types::gateway::Gateway;
use konfidence_types::{Stage, VectorTemplate, label};
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, ResourceExt};
use serde::Serialize;

pub(super) use self::adoption::Handover;
pub(super) use self::rights::{excess, impersonation};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;

pub(super) const APPLY_SETUP: &str = "have an admin run `konfidence setup` or `kubectl apply -f setup.yaml`";

/// Returns that remedy for what the namespace of `stage` lacks in the cluster in which it runs.
pub(super) fn apply_setup(stage: &RenderedStage) -> String {
    let remote = |cluster: &str| format!("have an admin of {cluster} run `kubectl apply -f {}`", file_of(cluster));
    stage.cluster().map_or(APPLY_SETUP.into(), remote)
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

    /// Gives it the state `to` if it has the state `from`.
    fn regrade(&mut self, from: State, to: State) {
        if self.state == from {
            self.state = to;
        }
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
    config: &Config,
    stages: &[RenderedStage],
    skips_adoption: bool,
) -> Result<Vec<Handover>, Failure> {
    let examining = join_all(stages.iter().map(|stage| examine(cluster, stage)));
    let (project, flux, examined) = tokio::join!(project(cluster, config), flux::lack(cluster, stages), examining);
    let mut findings = vec![project?];
    findings.extend(flux);
    let mut handovers = Vec::new();
    for (index, (stage, (of_stage, handover))) in stages.iter().zip(examined).enumerate() {
        findings.extend(of_stage);
        findings.extend(decryption(cluster, config, stage).await);
        if let Some(mut finding) = handover.as_ref().map(|it| it.finding.clone()).filter(|_| !skips_adoption) {
            // The first stage takes the vector at once, so nobody could look at its installation later.
            if index == 0 {
                finding.regrade(State::Unknown, State::Missing);
            }
            findings.push(finding);
        }
        handovers.extend(handover);
        if stage.cluster().is_none() {
            // A CI job may not read Secrets. Those of a later stage can still be created before its approval.
            for mut finding in secret_values(cluster, stage).await.unwrap_or_default() {
                if index > 0 {
                    finding.regrade(State::Missing, State::Note);
                }
                findings.push(finding);
            }
        }
    }
    refuse_lacks(findings).map(|()| handovers)
}

/// Prints the warnings among the findings, and fails if there is a lack.
fn refuse_lacks(findings: Vec<Finding>) -> Result<(), Failure> {
    let mut lacks = Vec::new();
    for finding in findings {
        match finding.state {
            State::Missing => lacks.push(finding.text),
            State::Unknown | State::Note => complain(format!("warning: {}", finding.text)),
            State::Ok => {}
        }
    }
    let Some(last) = lacks.pop() else { return Ok(()) };
    for lack in lacks {
        complain(format!("error: {lack}"));
    }
    Err(Failure::Refused(format!("{last}; nothing was pushed")))
}

/// Checks that the project has the template to which the pushes of `line` publish.
pub(super) async fn project(cluster: &Cluster, line: &Config) -> Result<Finding, Failure> {
    let project = &cluster.namespace;
    let name = line.template();
    let template = get(cluster, &ApiResource::erase::<VectorTemplate>(&()), project, &name).await?;
    let (writing, fine) = match &line.stages[..] {
        [(stage, _), ..] if name != TEMPLATE => {
            ("run `konfidence init --setup-only`, and ", format!("stage {stage} takes its own pushes"))
        }
        _ => ("", format!("project {project} exists")),
    };
    let lack =
        template.is_none().then(|| format!("project {project} has no VectorTemplate {name}: {writing}{APPLY_SETUP}"));
    Ok(Finding::unless(lack, fine))
}

/// Checks one stage. Until its first release, it also compares what runs there with what is to run.
pub(super) async fn examine(cluster: &Cluster, stage: &RenderedStage) -> (Vec<Finding>, Option<Handover>) {
    let name = stage.name();
    let namespace = stage.landscape_namespace();
    let project = &cluster.namespace;
    let namespaces = ApiResource::erase::<Namespace>(&());
    let stages = ApiResource::erase::<Stage>(&());
    let found = tokio::try_join!(get(cluster, &namespaces, "", namespace), get(cluster, &stages, namespace, name));
    let has_consented = |it: &DynamicObject| {
        let names_project = |name| it.labels().get(name) == Some(project);
        names_project(label::ADOPTABLE_BY) || (names_project(label::PARENT) && it.labels().contains_key(label::KEEP))
    };
    let lack = match found {
        Err(Failure::Refused(why)) if stage.takes_own_pushes() => format!(
            "you may not read stage {name} ({why}): its pushes need the ServiceAccount konfidence-push-{name} or one of its `pushers`; \
             if the stage is new, {APPLY_SETUP}"
        ),
        Err(Failure::Refused(why)) => {
            format!(
                "you may not read stage {name} ({why}): ask an admin for the role viewer, or if the stage is new, {APPLY_SETUP}"
            )
        }
        Err(why) => format!("stage {name} cannot be read: {why}"),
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
        Ok(_) if let Some(lack) = other_namespace(cluster, stage).await => lack,
        Ok((_, Some(ref found))) if let Some(host) = lacking_host(stage, found) => {
            format!(
                "Stage {name} lacks the host {host} of its route: run `konfidence init --setup-only`, and {APPLY_SETUP}"
            )
        }
        Ok((_, Some(ref found))) if stage.cluster().is_some() || found.annotations().contains_key(CLUSTER.name()) => {
            return (remote::findings(stage, found), None);
        }
        Ok((_, Some(found))) => return in_namespace(cluster, stage, !found.data["status"]["active"].is_null()).await,
    };
    (vec![Finding::new(State::Missing, lack)], None)
}

/// Returns the lack if the DeploymentTarget of a stage that shares its namespace names another one (D205).
async fn other_namespace(cluster: &Cluster, stage: &RenderedStage) -> Option<String> {
    let landscape = Some(stage.landscape_namespace()).filter(|_| stage.is_shared())?;
    let target = get(cluster, &ApiResource::erase::<DeploymentTarget>(&()), landscape, TEMPLATE).await.ok()??;
    let present = target.data["spec"]["applicationNamespace"].as_str().unwrap_or(landscape);
    (present != stage.namespace()).then(|| {
        let (name, project) = (stage.name(), &cluster.namespace);
        format!(
            "stage {name} runs in {present}, which cannot become {}: restore it in konfidence.yaml, or to move the stage run \
             `konfidence detach stage/{name} -n {project}` first",
            stage.namespace()
        )
    })
}

/// Checks what the namespace of a stage needs in the cluster in which it runs.
pub(super) async fn in_namespace(
    cluster: &Cluster,
    stage: &RenderedStage,
    is_released: bool,
) -> (Vec<Finding>, Option<Handover>) {
    let handover = async { if is_released { None } else { Handover::of(cluster, stage).await } };
    let (rights, handed_on, quotas, capabilities, of_namespace, handover) = tokio::join!(
        rights::lacks(cluster, stage),
        Box::pin(rights::handed_on(cluster, stage)),
        quotas(cluster, stage),
        Box::pin(capabilities::finding(cluster, stage)),
        Box::pin(of_namespace(cluster, stage)),
        handover
    );
    let mut findings =
        vec![Finding::new(State::Ok, format!("stage {} has the namespace {}", stage.name(), stage.namespace()))];
    findings.extend(rights);
    findings.extend(handed_on);
    findings.extend(quotas);
    findings.extend(capabilities);
    findings.extend(of_namespace);
    findings.extend(missing_gateway(cluster, stage).await);
    findings.extend(features::lacks(cluster, stage).await.unwrap_or_default());
    (findings, handover)
}

/// A quota that cannot be read is no finding, because the release itself reports one that is too small.
async fn quotas(cluster: &Cluster, stage: &RenderedStage) -> Vec<Finding> {
    if stage.plan().layout.copy.is_none() {
        return Vec::new();
    }
    let api = Api::<ResourceQuota>::namespaced(cluster.client.clone(), stage.namespace());
    let quotas = api.list(&ListParams::default()).await.map(|listed| listed.items).unwrap_or_default();
    let found = quotas.iter().flat_map(|quota| shortages(stage, quota));
    found.map(|it| Finding::new(if it.is_lasting { State::Missing } else { State::Note }, it.message)).collect()
}

async fn namespace_of(cluster: &Cluster, stage: &RenderedStage) -> Option<serde_json::Value> {
    let namespace = get(cluster, &ApiResource::erase::<Namespace>(&()), "", stage.namespace()).await.ok()??;
    Some(serde_json::json!(namespace))
}

/// Checks the objects against the labels and annotations of their namespace.
async fn of_namespace(cluster: &Cluster, stage: &RenderedStage) -> Vec<Finding> {
    let Some(namespace) = namespace_of(cluster, stage).await else { return Vec::new() };
    let setting_up = format!("run `konfidence init --setup-only`, and {}", apply_setup(stage));
    let mut refused = refusals(stage, &namespace, &setting_up);
    if stage.is_shared()
        && let Ok(Some(landscape)) =
            get(cluster, &ApiResource::erase::<Namespace>(&()), "", stage.landscape_namespace()).await
    {
        refused.extend(refusals(stage, &serde_json::json!(landscape), &setting_up));
    }
    let refused = refused.into_iter().map(|why| Finding::new(State::Missing, why));
    refused.chain(stage.mesh_warning(&namespace).map(|warning| Finding::new(State::Note, warning))).collect()
}

/// Returns a note on each thing that a push can do in the stage's namespace, and that an admin can prevent.
pub(super) async fn exposure(cluster: &Cluster, stage: &RenderedStage) -> Vec<Finding> {
    let found = namespace_of(cluster, stage).await.map(|namespace| openings(stage, &namespace));
    found.into_iter().flatten().map(|opening| Finding::new(State::Note, opening)).collect()
}

/// Checks that Flux is told to decrypt. A target that cannot be read is no finding, because an older set-up file hides it.
async fn decryption(cluster: &Cluster, config: &Config, stage: &RenderedStage) -> Option<Finding> {
    let wanted = stage.sops_secret(config)?;
    // A CI job may not read Secrets, and the keys of a later stage can still be created before its approval.
    let keys = get(cluster, &ApiResource::erase::<Secret>(&()), stage.landscape_namespace(), wanted).await;
    if stage.cluster().is_none() && wanted != CLOUD_KEYS && keys.is_ok_and(|keys| keys.is_none()) {
        let grade = if config.stages[0].0 == stage.name() { State::Missing } else { State::Note };
        let text =
            format!("there is no Secret {wanted} with the keys of SOPS in {}: create it", stage.landscape_namespace());
        return Some(Finding::new(grade, text));
    }
    let target = get(cluster, &ApiResource::erase::<DeploymentTarget>(&()), stage.landscape_namespace(), TEMPLATE)
        .await
        .ok()??;
    (target.data["spec"]["sopsSecret"] != wanted).then(|| {
        let remedy = format!("run `konfidence init --setup-only`, and {APPLY_SETUP}");
        Finding::new(
            State::Missing,
            format!("Flux does not decrypt with the Secret {wanted} in stage {}: {remedy}", stage.name()),
        )
    })
}

/// A Gateway that cannot be read is no finding, because a CI job has no rights in its namespace.
async fn missing_gateway(cluster: &Cluster, stage: &RenderedStage) -> Option<Finding> {
    let (namespace, name, _) = stage.route()?.gateway()?;
    get(cluster, &ApiResource::erase::<Gateway>(&()), namespace, name).await.ok()?.is_none().then(|| {
        let remedy =
            format!("create it, or correct `route.gateway`, run `konfidence init --setup-only`, and {APPLY_SETUP}");
        Finding::new(
            State::Missing,
            format!("there is no Gateway {namespace}/{name} for stage {}: {remedy}", stage.name()),
        )
    })
}

fn lacking_host<'a>(stage: &'a RenderedStage, stored: &DynamicObject) -> Option<&'a String> {
    let hosts = stored.annotations().get(HOSTS).map_or("", String::as_str);
    stage.hosts().iter().find(|host| !hosts.split(',').any(|it| it.trim().eq_ignore_ascii_case(host)))
}

/// Checks that each value that comes from a Secret exists.
pub(super) async fn secret_values(cluster: &Cluster, stage: &RenderedStage) -> Result<Vec<Finding>, Failure> {
    let namespace = stage.landscape_namespace();
    let mut findings = Vec::new();
    let mut read = BTreeMap::new();
    let mut unstored = Vec::new();
    for (path, source) in stage.plan().chart.iter().flat_map(|chart| &chart.secrets) {
        let secret = &source.name;
        let key = &source.key;
        if !read.contains_key(secret) {
            read.insert(secret, get(cluster, &ApiResource::erase::<Secret>(&()), namespace, secret).await?);
        }
        let is_missing = read[secret].as_ref().is_none_or(|it| it.data["data"][key].is_null());
        if secret == CI_VALUES {
            unstored.extend(is_missing.then_some(path));
            continue;
        }
        let lack = is_missing.then(|| {
            format!("the value {path} has no source: run `kubectl -n {namespace} create secret generic {secret} --from-literal={key}=VALUE`")
        });
        findings.push(Finding::unless(lack, format!("Secret {secret} in {namespace} has the value {path}")));
    }
    if read.keys().any(|secret| *secret == CI_VALUES) {
        let name = stage.name();
        let lack = unstored.first().map(|first| {
            let more = if unstored.len() > 1 { format!(" and {} more", unstored.len() - 1) } else { String::new() };
            format!("stage {name} lacks the value {first}{more} from CI: run `konfidence secrets --stage {name}`")
        });
        findings.push(Finding::unless(lack, format!("stage {name} has its values from CI")));
    }
    Ok(findings)
}
