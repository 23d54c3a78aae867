//! `konfidence setup`: the project begins with what git says, and nothing is deployed (V1).

use std::collections::BTreeSet;
use std::path::PathBuf;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_sdk::git::project::{self, Project, Versions, flow_to, vector_of};
use konfidence_sdk::store::Key;
use konfidence_types::{Landscape, Stage, StageSpec, VectorPromotionConfig, VectorTemplate, condition};
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams, Patch, PostParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::push::{self, PATIENCE, until};
use crate::admin::applying;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::logins::read_certificates;

/// The label of a flow that is not held yet, and needs an approval until it is. A second run goes on from there.
const UNFINISHED: &str = "konfidence.cloud/setting-up";

/// A set-up whose checks have passed.
pub(crate) struct Plan<'a> {
    cluster: &'a Cluster,
    project: &'a Project,
    secret: Secret,
    /// What git has for each stage.
    versions: Vec<Versions>,
    grants: Vec<Value>,
    /// The namespaces whose workloads and pods the controllers may list.
    pod_namespaces: BTreeSet<String>,
    pub(crate) summary: Vec<String>,
}

/// Returns the stored Secret, with what the environment and the file say over it.
async fn secret(cluster: &Cluster, project: &Project, ca_files: &[PathBuf]) -> Result<Secret, Failure> {
    let namespace = &project.installation.0;
    let stored = Api::<Secret>::namespaced(cluster.client.clone(), namespace).get_opt(&project.secret()).await;
    let mut data = stored.map_err(|error| cluster.failure(error))?.and_then(|secret| secret.data).unwrap_or_default();
    let [username, password] =
        ["KONFIDENCE_GIT_USER", "KONFIDENCE_GIT_TOKEN"].map(|name| std::env::var(name).unwrap_or_default());
    // A stored token stays bound to its host, whatever the team has written into the file since.
    let url = if password.is_empty() && ["password", "githubAppID"].iter().any(|key| data.contains_key(*key)) {
        String::new()
    } else {
        project.stages[0].target.url.clone()
    };
    let ca = ca_files.iter().map(|file| read_certificates(file)).collect::<Result<Vec<_>, _>>()?.join("\n");
    let entries = [
        ("url", url),
        ("username", username),
        ("password", password),
        ("ca.crt", ca),
        ("provider", project.provider.clone()),
    ];
    data.extend(
        entries
            .into_iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(key, value)| (key.into(), ByteString(value.into()))),
    );
    serde_json::from_value(json!({"metadata": {"namespace": namespace, "name": project.secret()}, "data": data}))
        .map_err(Failure::other)
}

fn unfinished(mut flow: Value) -> Value {
    flow["spec"]["requireApproval"] = true.into();
    flow["metadata"]["labels"][UNFINISHED] = "true".into();
    flow
}

impl<'a> Plan<'a> {
    pub(crate) async fn new(
        cluster: &'a Cluster,
        project: &'a Project,
        ca_files: &[PathBuf],
        may_refresh: bool,
        may_read_pods: bool,
    ) -> Result<Self, Failure> {
        let secret = secret(cluster, project, ca_files).await?;
        let grants = if may_refresh { project.optional_grants() } else { Vec::new() };
        let mut plan = Self {
            cluster,
            project,
            secret,
            versions: Vec::new(),
            grants,
            pod_namespaces: BTreeSet::new(),
            summary: Vec::new(),
        };
        let namespaces = Api::<Namespace>::all(cluster.client.clone());
        for name in project.stages.iter().map(|stage| project.namespace_of(stage)).chain([project.name.clone()]) {
            if let Some(live) = namespaces.get_opt(&name).await? {
                project.require_own(&live).map_err(|why| Failure::Refused(format!("{why}; nothing was changed")))?;
            }
        }
        for name in project.workload_namespaces(&cluster.store).await?.into_iter().filter(|_| may_read_pods) {
            plan.pod_namespaces.extend(namespaces.get_opt(&name).await?.map(|_| name));
        }
        for landscape in cluster.api::<Landscape>().list(&ListParams::default()).await? {
            let name = landscape.name_any();
            let dropped = landscape.spec.namespace.filter(|_| project.stages.iter().all(|stage| stage.name != name));
            if let Some(namespace) = dropped
                && super::target_in(cluster, &namespace).await.is_some()
            {
                return Err(Failure::Refused(format!(
                    "the file no longer has the stage {name}: run `konfidence detach stage/{name}` first"
                )));
            }
        }
        let git = super::program();
        for stage in &project.stages {
            let target = &stage.target;
            let versions = super::prove(&git, Some(&plan.secret), target).await;
            let versions = versions
                .map_err(|why| Failure::Refused(format!("stage {}: {why}; nothing was changed", stage.name)))?;
            let files: BTreeSet<_> = target.fields.iter().map(|field| &*field.file).collect();
            plan.summary.push(format!(
                "{} has {} on the branch {} of {}",
                stage.name,
                vector_of(&versions),
                target.branch,
                target.url
            ));
            plan.summary.push(format!(
                "  it may write {}, and observe {}",
                Vec::from_iter(files).join(", "),
                target.observe.join(", ")
            ));
            let unready = project::examine(&cluster.store, target).await?.into_iter().filter_map(Result::err);
            plan.summary.extend(unready.map(|why| format!("  warning: {why}")));
            plan.versions.push(versions);
        }
        plan.summary.extend(
            (!plan.grants.is_empty())
                .then(|| "the controllers may refresh those Applications and HelmReleases, and end a sync".into()),
        );
        if !plan.pod_namespaces.is_empty() {
            let names = Vec::from_iter(plan.pod_namespaces.clone()).join(", ");
            plan.summary.push(format!("the controllers may list the workloads and pods in {names}"));
        }
        Ok(plan)
    }

    async fn write(&self, object: &Value) -> Result<(), Failure> {
        let parsed: DynamicObject = serde_json::from_value(object.clone()).map_err(Failure::other)?;
        let kind = ApiResource::from_gvk(
            &GroupVersionKind::try_from(parsed.types.clone().unwrap_or_default()).map_err(Failure::other)?,
        );
        let client = self.cluster.client.clone();
        let api: Api<DynamicObject> = match parsed.namespace() {
            Some(namespace) => Api::namespaced_with(client, &namespace, &kind),
            None => Api::all_with(client, &kind),
        };
        api.patch(&parsed.name_any(), &applying(), &Patch::Apply(object)).await.map(drop).map_err(|error| {
            self.cluster.failure(error).within(|why| {
                format!("{} {} is refused: {why}; correct that, and run this again", kind.kind, parsed.name_any())
            })
        })
    }

    /// Writes all objects, and returns a line for each flow that it has held.
    pub(crate) async fn apply(&self) -> Result<Vec<String>, Failure> {
        let Self { cluster, project, .. } = *self;
        // Other components give a new vector, against which the first flow is held too.
        let stored = json!(cluster.api::<VectorTemplate>().get_opt(project::TEMPLATE).await?);
        let is_changed = !stored.is_null()
            && ["components", "vectorConfig", "uploadTarget"]
                .iter()
                .any(|part| stored["spec"][part] != project.template()["spec"][part]);
        if is_changed {
            self.write(&unfinished(project.flow(&project.stages[0]))).await?;
        }
        for object in
            [json!(self.secret)].iter().chain(&project.objects_with_pods(&self.pod_namespaces)).chain(&self.grants)
        {
            self.write(object).await?;
        }
        push::name(cluster, |choices| {
            if is_changed {
                choices.named.clear();
            }
            for (component, version) in self.versions[0].iter().filter(|(component, _)| project.is_named(component)) {
                choices.named.entry(component.clone()).or_insert_with(|| version.to_string());
            }
        })
        .await?;
        push::assembled(cluster, async |_| Ok(true)).await?;
        let mut held = Vec::new();
        for (stage, versions) in project.stages.iter().zip(&self.versions) {
            let stages = Api::<Stage>::namespaced(cluster.client.clone(), &project.namespace_of(stage));
            let name = flow_to(&stage.name);
            let stored = stages.get_opt(&stage.name).await?;
            let flow = cluster.api::<VectorPromotionConfig>().get_opt(&name).await?;
            if stored.is_none() || flow.is_none_or(|flow| flow.labels().contains_key(UNFINISHED)) {
                self.write(&unfinished(project.flow(stage))).await?;
                if stored.is_none() {
                    stages.create(&PostParams::default(), &Stage::new(&stage.name, StageSpec::default())).await?;
                }
                let vector = stored.map(|stored| stored.spec.vector).filter(|vector| !vector.is_empty());
                self.hold(&name, &vector.unwrap_or_else(|| vector_of(versions))).await?;
                // The next flow can be held only against a vector that its source has.
                until(PATIENCE, async || {
                    let why = format!(
                        "{} has not got its first vector: see `konfidence status`, and run this again",
                        stage.name
                    );
                    Ok(if stages.get(&stage.name).await?.spec.vector.is_empty() { Err(why) } else { Ok(()) })
                })
                .await?;
                held.push(format!("{} keeps what git has until its source gets a new vector", stage.name));
            }
            self.write(&project.flow(stage)).await?;
        }
        let activated = until(PATIENCE, async || {
            for stage in &project.stages {
                let stored = Api::<Stage>::namespaced(cluster.client.clone(), &project.namespace_of(stage))
                    .get(&stage.name)
                    .await?;
                if stored.status.is_none_or(|status| status.active.is_none()) {
                    return Ok(Err(format!(
                        "{} is not active yet, so a release could not be reverted; see `konfidence status`",
                        stage.name
                    )));
                }
            }
            Ok(Ok(()))
        });
        held.extend(activated.await.err().map(|why| format!("warning: {why}")));
        Ok(held)
    }

    /// Promotes the vector that the stage runs, which holds its flow against the source's present one (P52).
    async fn hold(&self, flow: &str, vector: &str) -> Result<(), Failure> {
        until(PATIENCE, async || {
            let status = self.cluster.api::<VectorPromotionConfig>().get(flow).await?.status.unwrap_or_default();
            let ready = condition(&status.conditions, "Ready");
            let why = ready.map_or("check that the controllers run", |ready| &ready.message);
            Ok(ready
                .filter(|ready| ready.status == "True")
                .map(drop)
                .ok_or_else(|| format!("the flow {flow} is not ready: {why}")))
        })
        .await?;
        let key = Key::new(&self.project.name, flow);
        let (promotion, _) =
            self.cluster.operate(async |caller, promotions| promotions.promote(&key, vector, caller).await).await?;
        let author = self.cluster.author().await?;
        let approving = self.cluster.with_operations(async |operations| {
            operations.approve(&promotion.name_any(), Some(vector), &author, "").await
        });
        Ok(approving.await.map(drop)?)
    }
}
