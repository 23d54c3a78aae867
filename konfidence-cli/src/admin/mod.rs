//! What an admin does once: `konfidence install` for a cluster, and `konfidence setup` for a project (D144, D145).
//!
//! Both check all that they can, say what they will do, and only then write.

mod access;
mod authority;
mod chart;
mod existing;
mod flux;
mod install;
mod login;
mod namespaces;
pub(crate) mod roles;
mod setup;
mod teardown;
mod undo;
mod values;

use std::io::Write;

use futures::future::try_join_all;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::Value;

pub(crate) use self::install::Install;
pub(crate) use self::setup::Setup;
pub(crate) use self::teardown::Teardown;
use crate::application::may;
use crate::cluster::Cluster;
use crate::failure::Failure;

/// Applies as `kubectl apply --server-side` does, so that an admin can change between that and these commands.
fn applying() -> PatchParams {
    PatchParams::apply("kubectl").force()
}

/// Applies an object of a kind whose plural follows from its name.
pub(crate) async fn apply_value(cluster: &Cluster, object: &Value) -> Result<(), Failure> {
    let parsed: DynamicObject = serde_json::from_value(object.clone()).map_err(Failure::other)?;
    let kind = ApiResource::from_gvk(
        &GroupVersionKind::try_from(parsed.types.clone().unwrap_or_default()).map_err(Failure::other)?,
    );
    let client = cluster.client.clone();
    let api: Api<DynamicObject> = match parsed.namespace() {
        Some(namespace) => Api::namespaced_with(client, &namespace, &kind),
        None => Api::all_with(client, &kind),
    };
    let applied = api.patch(&parsed.name_any(), &applying(), &Patch::Apply(object)).await;
    // The embedded server needs no permissions, and stores none for a whole cluster.
    if matches!(&applied, Err(kube::Error::Api(status)) if status.code == 405 && kind.kind.starts_with("ClusterRole")) {
        return Ok(());
    }
    applied.map(drop).map_err(|error| {
        cluster.failure(error).within(|why| {
            format!("{} {} is refused: {why}; correct that, and run this again", kind.kind, parsed.name_any())
        })
    })
}

/// Asks a question, unless `--yes` has answered it. Without an input, as in a CI job, it fails and names the `options`.
fn ask(question: &str, is_agreed: bool, options: &str) -> Result<bool, Failure> {
    if is_agreed {
        return Ok(true);
    }
    _ = write!(std::io::stderr(), "{} [y/N] ", konfidence_sdk::text::OneLine(question));
    let mut answer = String::new();
    if tokio::task::block_in_place(|| std::io::stdin().read_line(&mut answer)).unwrap_or(0) == 0 {
        crate::format::complain("");
        return Err(Failure::Usage(format!("there is no input to answer that: add {options}; nothing was changed")));
    }
    Ok(["y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}

/// Refuses unless the caller may create each kind in its namespace, which is empty for one without.
async fn require_rights(cluster: &Cluster, needed: &[(ApiResource, String)]) -> Result<(), Failure> {
    let answers =
        try_join_all(needed.iter().map(|(kind, namespace)| may(cluster, "create", kind, namespace, None))).await?;
    let mut denied: Vec<_> =
        needed.iter().zip(answers).filter(|(_, may)| !may).map(|((kind, _), _)| &*kind.plural).collect();
    denied.sort_unstable();
    denied.dedup();
    if denied.is_empty() {
        return Ok(());
    }
    Err(Failure::Refused(format!(
        "{} may not create {}: run this as an admin of the cluster, or name one's context with --context; nothing was changed",
        cluster.caller().await.unwrap_or_else(|_| "this user".into()),
        denied.join(", ")
    )))
}
