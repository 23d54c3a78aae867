//! The reads and writes with which a first release takes over a running installation (D24).

use std::collections::BTreeMap;

use futures::future::try_join_all;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_sdk::application::{Object, RenderedStage};
use konfidence_sdk_application::preflight::{Adoption, compared_objects};
use konfidence_types::Stage;
use konfidence_types::deployer::{APPLICATION_OBJECT, HelmRelease, Kustomization};
use konfidence_types::extension::ADOPTED;
use kube::Api;
use kube::api::{ApiResource, DynamicObject, ListParams, Patch, PatchParams};
use serde_json::json;

use super::{Finding, State, get};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;

const SKIP: &str = "to release anyway, pass --skip-adoption-check";
/// Maximum number of objects of one kind that are read one by one.
const MAX_READS: usize = 8;
/// Maximum time between two writes of one set-up file.
const ONE_SET_UP: jiff::SignedDuration = jiff::SignedDuration::from_secs(10);

/// What runs in the namespace of a stage that has had no release.
pub(in crate::full::application) struct Handover {
    pub(in crate::full::application) finding: Finding,
    stage: String,
    /// That of the Stage.
    namespace: String,
    adoption: Adoption,
}

impl Handover {
    /// Returns `None` if Konfidence has installed the application there.
    pub(super) async fn of(cluster: &Cluster, stage: &RenderedStage) -> Option<Self> {
        let name = stage.name();
        let namespace = stage.namespace();
        let kind = match stage.plan().chart {
            Some(_) => ApiResource::erase::<HelmRelease>(&()),
            None => ApiResource::erase::<Kustomization>(&()),
        };
        if get(cluster, &kind, stage.landscape_namespace(), APPLICATION_OBJECT).await.is_ok_and(|found| found.is_some())
        {
            return None;
        }
        let mut adoption = Adoption::default();
        let compared = compare(&mut adoption, cluster, stage).await;
        // Until an approver has accepted the adoption, those workloads may be a neighbour's. The deployer then holds the counts.
        adoption.replica_counts.retain(|_| !stage.is_shared());
        let finding = if compared.is_err() && stage.is_shared() {
            let text = format!(
                "{namespace} cannot be read from here, so the cluster of stage {name} compares what runs there"
            );
            Finding::new(State::Note, text)
        } else if compared.is_err() && was_created_for(cluster, stage).await == Some(true) {
            let text = format!(
                "{namespace} cannot be read from here, so the cluster of stage {name} checks what runs there before the first release"
            );
            Finding::new(State::Note, text)
        } else if let Err(why) = compared {
            let remedy = format!("before its first release, have an admin run `konfidence push`; {SKIP}");
            let text = format!("what runs in {namespace} cannot be compared with stage {name} ({why}): {remedy}");
            Finding::new(State::Unknown, text)
        } else if adoption.losses.is_empty() {
            Finding::new(State::Ok, format!("the first release of stage {name} loses nothing in {namespace}"))
        } else {
            let losses = adoption.losses.join("; ");
            let is_shared_chart = stage.is_shared() && stage.plan().chart.is_some();
            let or =
                if is_shared_chart { "if that is a neighbour's Helm release, give yours another name; " } else { "" };
            let text =
                format!("the first release of stage {name} would harm what runs in {namespace}: {losses}; {or}{SKIP}");
            Finding::new(State::Missing, text)
        };
        Some(Self { finding, stage: name.into(), namespace: stage.landscape_namespace().into(), adoption })
    }

    /// Makes the two writes that let the first release leave the installation as it is. It also works without them.
    pub(in crate::full::application) async fn prepare(self, cluster: &Cluster) {
        let namespace = &self.namespace;
        let api = |kind: &ApiResource| Api::<DynamicObject>::namespaced_with(cluster.client.clone(), namespace, kind);
        if self.adoption.runs_store {
            let mark = Patch::Merge(json!({"metadata": {"annotations": {ADOPTED.name(): "true"}}}));
            if let Err(error) =
                api(&ApiResource::erase::<Stage>(&())).patch(&self.stage, &PatchParams::default(), &mark).await
            {
                let why = cluster.failure(error);
                complain(format!(
                    "warning: the stateful workloads of stage {} will restart with pinned images: {why}",
                    self.stage
                ));
            }
        }
        // The autoscaler takes the count from this manager when it next scales.
        let manager = PatchParams::apply("konfidence-handover");
        for count in &self.adoption.replica_counts {
            if let Err(error) = api(&count.resource()).patch(count.name(), &manager, &Patch::Apply(count.json())).await
            {
                complain(format!(
                    "warning: {} may lose replicas for a moment: {}",
                    count.title(),
                    cluster.failure(error)
                ));
            }
        }
    }
}

/// Returns whether one set-up has created the namespace and its Stage, so that no installation was there before.
///
/// A CI job may not look into the namespace. The deployer still compares what anyone has installed since.
async fn was_created_for(cluster: &Cluster, stage: &RenderedStage) -> Option<bool> {
    let namespace = Api::<Namespace>::all(cluster.client.clone()).get(stage.namespace()).await.ok()?;
    let stage = get(cluster, &ApiResource::erase::<Stage>(&()), stage.namespace(), stage.name()).await.ok()??;
    let gap = stage.metadata.creation_timestamp?.0.duration_since(namespace.metadata.creation_timestamp?.0);
    Some(gap <= ONE_SET_UP)
}

/// Returns the live counterparts of objects of one kind, and perhaps others. One list takes the place of many requests.
async fn read(cluster: &Cluster, namespace: &str, wanted: &[&Object]) -> Result<Vec<Object>, Failure> {
    let kind = wanted[0].resource();
    let found = if wanted.len() > MAX_READS {
        let api = Api::<DynamicObject>::namespaced_with(cluster.client.clone(), namespace, &kind);
        api.list(&ListParams::default()).await.map_err(|error| cluster.failure(error))?.items
    } else {
        let reads = wanted.iter().map(|object| get(cluster, &kind, namespace, object.name()));
        try_join_all(reads).await?.into_iter().flatten().collect()
    };
    // The items of a list have no kind.
    let typed = |object: DynamicObject| {
        let mut json = json!(object);
        json["apiVersion"] = kind.api_version.as_str().into();
        json["kind"] = kind.kind.as_str().into();
        Object::new(json, "")
    };
    Ok(found.into_iter().map(typed).collect())
}

async fn compare(adoption: &mut Adoption, cluster: &Cluster, stage: &RenderedStage) -> Result<(), Failure> {
    let namespace = stage.namespace();
    let mut by_kind = BTreeMap::<_, Vec<&Object>>::new();
    for wanted in compared_objects(stage) {
        by_kind.entry(wanted.resource().plural).or_default().push(wanted);
    }
    let running = try_join_all(by_kind.values().map(|wanted| read(cluster, namespace, wanted))).await?.concat();
    for wanted in compared_objects(stage) {
        if let Some(running) = running.iter().find(|it| it.name() == wanted.name() && it.title() == wanted.title()) {
            adoption.compare_object(stage, wanted, running);
        }
    }

    let Some(chart) = &stage.plan().chart else { return Ok(()) };
    let secrets = Api::<Secret>::namespaced(cluster.client.clone(), namespace);
    let deployed = ListParams::default().labels("owner=helm,status=deployed");
    let releases = secrets.list(&deployed).await.map_err(|error| cluster.failure(error))?.items;
    if releases.is_empty() {
        return Ok(());
    }
    let secrets = Api::<Secret>::namespaced(cluster.client.clone(), stage.landscape_namespace());
    let sources = try_join_all(chart.secrets.values().map(|source| secrets.get_opt(&source.name))).await;
    let sources: Vec<_> = sources.map_err(|error| cluster.failure(error))?.into_iter().flatten().collect();
    for release in &releases {
        adoption.compare_release(stage, release, &sources)?;
    }
    Ok(())
}
