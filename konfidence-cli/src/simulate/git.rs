//! A simulated Argo CD for stages that are released through git. It reports the versions at the head, and deploys nothing.

use std::time::Duration;

use konfidence_registry::GitProgram;
use konfidence_sdk::git::Remote;
use konfidence_sdk::git::project::{Checkout, vector_of};
use konfidence_types::git::GitTarget;
use serde_json::{Value, json};

use super::{Simulated, deployer, kind};
use crate::failure::Failure;

const POLL: Duration = Duration::from_secs(1);

pub(super) async fn run(cluster: &Simulated) {
    let git = crate::git::program();
    loop {
        if let Err(error) = pass(cluster, &git).await {
            tracing::warn!(%error, "a simulator will try again");
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn pass(cluster: &Simulated, git: &GitProgram) -> Result<(), Failure> {
    for holder in cluster.list(&deployer::targets()).await? {
        let Ok(target) = serde_json::from_value::<GitTarget>(holder.data["spec"]["git"].clone()) else { continue };
        // The Stage reports a repository that cannot be read.
        let Some(mut application) = application(git, &target).await else { continue };
        for (namespace, name) in
            target.observe.iter().filter_map(|name| name.strip_prefix("Application/")?.split_once('/'))
        {
            application["metadata"] = json!({"namespace": namespace, "name": name});
            cluster.apply(&kind("", "v1", "Namespace", "namespaces"), json!({"metadata": {"name": namespace}})).await?;
            cluster.apply(&kind("argoproj.io", "v1alpha1", "Application", "applications"), application.clone()).await?;
        }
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
        match &field.image {
            Some(image) => images.push(format!("{image}:{version}")),
            None => sources.push(json!({"chart": field.component, "targetRevision": version})),
        }
    }
    let phase = if vector_of(&versions).contains("broken") { "Failed" } else { "Succeeded" };
    Some(json!({
        "spec": {"sources": sources, "syncPolicy": {"automated": {}}},
        "status": {
            "sync": {"status": "Synced", "revision": checkout.head, "comparedTo": {"sources": sources}},
            "health": {"status": "Healthy"},
            "summary": {"images": images},
            "operationState": {"phase": phase, "startedAt": checkout.head, "syncResult": {"revision": checkout.head}},
        },
    }))
}
