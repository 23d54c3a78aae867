//! A simulated Argo CD for stages that are released through git. It reports the versions at the head, and deploys nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_git::GitProgram;
use konfidence_sdk::clock::SystemClock;
use konfidence_sdk::git::{Git, Remote};
use konfidence_sdk_git::project::{Checkout, vector_of};
use konfidence_types::git::GitTarget;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};

use super::{Simulated, deployer, kind};
use crate::failure::Failure;

const POLL: Duration = Duration::from_secs(1);

/// The namespace of the simulated Applications. Its label tells `konfidence setup` that they are simulated.
const NAMESPACE: &str = "simulated";
const LABEL: &str = "simulated.konfidence.cloud/git";

/// Marks the server as one with a simulated Argo CD.
pub(crate) async fn announce(client: Client) -> Result<(), Failure> {
    let mut namespace = Namespace::default();
    (namespace.metadata.name, namespace.metadata.labels) =
        (Some(NAMESPACE.into()), Some([(LABEL.into(), "true".into())].into()));
    let options = PatchParams::apply("konfidence-dev");
    Ok(Api::<Namespace>::all(client).patch(NAMESPACE, &options, &Patch::Apply(namespace)).await.map(drop)?)
}

/// Returns whether the server is so marked. On a real cluster, the label means nothing.
pub(crate) async fn runs_on(client: &Client) -> bool {
    let is_embedded = client.apiserver_version().await.is_ok_and(|version| version.git_version.contains("konfidence"));
    is_embedded
        && Api::<Namespace>::all(client.clone()).get(NAMESPACE).await.is_ok_and(|it| it.labels().contains_key(LABEL))
}

pub(super) async fn run(cluster: &Simulated) {
    let git = crate::git::program();
    let mut synced = Synced::new();
    loop {
        if let Err(error) = pass(cluster, &git, &mut synced).await {
            tracing::warn!(%error, "the simulated Argo CD could not update its Applications, and will try again");
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Creates the Applications of `targets`. A Stage that is set up before its Application exists shows as failed.
pub(crate) async fn create_applications(client: Client, targets: Vec<GitTarget>) -> Result<(), Failure> {
    let cluster = Simulated { client, clock: Arc::new(SystemClock) };
    let git = crate::git::program();
    let applications = join_all(targets.iter().map(|target| application(&git, target))).await;
    let mut namespaces = BTreeSet::new();
    for (target, application) in targets.iter().zip(applications) {
        if let Some(application) = application {
            publish(&cluster, target, application, &mut namespaces).await?;
        }
    }
    Ok(())
}

/// By target, the head at which it was read, and the versions that its Applications were given.
type Synced = BTreeMap<String, (String, Value)>;

async fn pass(cluster: &Simulated, git: &GitProgram, synced: &mut Synced) -> Result<(), Failure> {
    let mut due = Vec::new();
    for deployment_target in cluster.list(&deployer::targets()).await? {
        let Ok(target) = serde_json::from_value::<GitTarget>(deployment_target.data["spec"]["git"].clone()) else {
            continue;
        };
        // The Stage reports a repository that cannot be read.
        let Ok(head) = git.head(&Remote::new(&target.url, &target.branch), POLL).await else { continue };
        let key = format!("{:?} {:?}", deployment_target.metadata.uid, deployment_target.metadata.generation);
        due.extend(synced.get(&key).is_none_or(|(known, _)| *known != head).then_some((key, head, target)));
    }
    let applications = join_all(due.iter().map(|(_, _, target)| application(git, target))).await;
    let mut namespaces = BTreeSet::new();
    for ((key, head, target), application) in due.iter().zip(applications) {
        let Some(application) = application else { continue };
        let versions = json!([application["spec"], application["status"]["summary"]]);
        let has_changed = target.app.is_none() || synced.get(key).is_none_or(|(_, known)| *known != versions);
        if has_changed {
            publish(cluster, target, application, &mut namespaces).await?;
        }
        synced.insert(key.clone(), (head.clone(), versions));
    }
    Ok(())
}

/// Writes `application` under each name that `target` observes. `namespaces` are those that exist already.
async fn publish<'a>(
    cluster: &Simulated,
    target: &'a GitTarget,
    mut application: Value,
    namespaces: &mut BTreeSet<&'a str>,
) -> Result<(), Failure> {
    for (namespace, name) in target.observe.iter().filter_map(|name| name.strip_prefix("Application/")?.split_once('/'))
    {
        application["metadata"] = json!({"namespace": namespace, "name": name});
        if namespaces.insert(namespace) {
            cluster.apply(&kind("", "v1", "Namespace", "namespaces"), json!({"metadata": {"name": namespace}})).await?;
        }
        cluster.apply(&kind("argoproj.io", "v1alpha1", "Application", "applications"), application.clone()).await?;
    }
    Ok(())
}

async fn application(git: &GitProgram, target: &GitTarget) -> Option<Value> {
    let checkout = Checkout::read(git, &Remote::new(&target.url, &target.branch), target).await.ok()?;
    let versions = checkout.versions().ok()?;
    let mut sources = vec![json!({"repoURL": target.url, "targetRevision": target.branch})];
    let mut images = Vec::new();
    for field in &target.fields {
        let version = versions.get(&field.component)?.to_string();
        images.push(format!("{}:{version}", field.image.as_ref().unwrap_or(&field.component)));
        sources.push(json!({"chart": field.component, "targetRevision": version}));
    }
    let phase = if vector_of(&versions).contains("broken") { "Failed" } else { "Succeeded" };
    Some(json!({
        "spec": {"sources": sources, "destination": {"name": "in-cluster"}, "syncPolicy": {"automated": {}}},
        "status": {
            "sync": {"status": "Synced", "revision": checkout.head, "comparedTo": {"sources": sources}},
            "health": {"status": "Healthy"},
            "summary": {"images": images},
            "operationState": {"phase": phase, "startedAt": checkout.head, "syncResult": {"revision": checkout.head}},
        },
    }))
}
