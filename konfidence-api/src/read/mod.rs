//! What is read: one watch for each kind, and the values that JSON and pages are both made of.
//!
//! ```text
//!   watch ─► cache ─► changes ─┬─► streams of events
//!                              └─► boards: the flows of a project, of which only the changed ones are read again
//! ```

mod board;
mod call;
mod changes;
mod failures;
pub(crate) mod histories;
pub(crate) mod manifests;
mod pipelines;
mod projects;
mod provenance;
mod registries;
mod search;
mod service;
mod stages;
pub(crate) mod vectors;
mod watch;

use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::store::Object;
use konfidence_sdk::types::upgrade::UpgradeRun;

pub(crate) use self::board::{Board, Boards, Flow, Set, flow_tag};
pub(crate) use self::call::{Call, encode, variables};
pub(crate) use self::changes::Changes;
pub(crate) use self::failures::{Failure, failures};
pub(crate) use self::pipelines::{named, order_tag, pipelines, voter};
pub(crate) use self::projects::{app_page, home, projects, require_project};
pub(crate) use self::registries::Registries;
pub(crate) use self::search::{Hit, search, search_so_far};
pub(crate) use self::service::{Area, Service, Setup};
pub(crate) use self::stages::{
    PlacedStage, gates, git_stages, has_only_apps, serving_vector, stage, stage_count, stage_title, stages,
    stages_of_app, stages_of_teams,
};
use crate::auth::Resource;
use crate::digest::digest;
use crate::problem::Answer;

/// Returns the number of objects of `K` in `namespace`; `None` if the user may not list them.
pub(crate) async fn count<K: Object>(call: &Call, namespace: &str) -> Answer<Option<usize>> {
    Ok(call.may_list::<K>(namespace).await?.then(|| call.service.changes.number(namespace, &Resource::of::<K>())))
}

/// Lists the objects of `K` in `namespace`, for a view over several kinds: none if the user may not, or if the kind is
/// not installed.
pub(crate) async fn visible<K: Object>(call: &Call, namespace: &str) -> Answer<Vec<Arc<K>>> {
    match count::<K>(call, namespace).await? {
        None | Some(0) => Ok(Vec::new()),
        Some(_) => call.related(namespace).await,
    }
}

/// Returns the runs of a plan or of all, newest first.
pub(crate) async fn runs(call: &Call, plan: Option<&str>) -> Answer<Vec<Arc<UpgradeRun>>> {
    let mut runs = call.related::<UpgradeRun>("").await?;
    runs.retain(|run| plan.is_none_or(|plan| run.spec.upgrade_plan_ref.name == plan));
    runs.sort_by_key(|run| run.creation_timestamp());
    runs.reverse();
    Ok(runs)
}

/// Returns the `etag` of one object (W15). That of a flow covers more than its config.
pub(crate) fn tag<K: Object>(object: &K) -> String {
    let is_edited = matches!(&*K::kind(&()), "UpgradePlan" | "Order" | "Serving" | "VectorPromotionConfig");
    let generation = is_edited.then(|| object.meta().generation);
    digest(format!("{:?} {generation:?}", object.meta().uid))[..20].to_owned()
}
