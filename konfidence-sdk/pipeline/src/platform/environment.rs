//! The status of an Environment. No decision reads it: a Serving applies K108 itself.

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::{Changed, Keys, Notes, Plan};
use konfidence_sdk_core::release::calendar::{Calendar, INVALID};
use konfidence_sdk_core::store::{Key, Query, StoreError};
use konfidence_types::pipeline::argocd::AppProject;
use konfidence_types::pipeline::condition_type::READY;
use konfidence_types::pipeline::{BackendReason, Cluster, Conditions, Environment, PlatformReason};

use super::{Platform, Subject, Unit, report};
use crate::access::Read;
use crate::attempt::STYLE;
use crate::backend::{self, Barred, is_stalled};
use crate::gates::calendar;
use crate::{PipelineSettings, indexes};

pub(super) struct Loaded {
    environment: Arc<Environment>,
    selected: Vec<Arc<Cluster>>,
    admitted: Result<(), Barred>,
    calendar: Calendar,
}

pub(super) async fn load(
    settings: &PipelineSettings,
    read: &Read<'_>,
    key: &Key<Environment>,
) -> Result<Subject, StoreError> {
    let Some(environment) = read.get(key).await?.present().cloned() else { return Ok(Subject::Gone) };
    let clusters = read.list(&Query::<Cluster>::within(key.namespace())).await?.items;
    let project = read.optional().get(&backend::project_of(&environment, settings)).await?;
    let admitted = backend::admits(&environment, &clusters, &project, settings);
    let selected = backend::selected(&environment, &clusters).unwrap_or_default();
    Ok(Subject::Environment(Box::new(Loaded {
        calendar: calendar(Some(&environment)),
        environment,
        selected,
        admitted,
    })))
}

pub(super) fn decide(
    Loaded { environment, selected, admitted, calendar }: &Loaded,
    now: Timestamp,
    plan: &mut Plan<Platform>,
) {
    let mut notes = Notes::of(STYLE, &**environment, now);
    match admitted {
        Ok(()) => notes.set(READY, true, PlatformReason::Ready, "Orders may deploy here"),
        Err(barred) => notes.set(READY, false, barred.reason, &barred.message),
    };
    notes.stall(READY, admitted.as_ref().is_err_and(|barred| is_stalled(barred.reason)));
    if let Some(mistake) = calendar.mistake(now) {
        notes.set(READY, false, INVALID, mistake);
        notes.stall(READY, true);
    }
    plan.retry = admitted.as_ref().is_err_and(|barred| barred.reason == BackendReason::ArgoCDNotInstalled);
    report(plan, &**environment, |it| {
        let status = it.status.get_or_insert_default();
        (status.conditions, status.observed_generation) = (notes.conditions, it.metadata.generation);
        let counts = status.clusters.get_or_insert_default();
        counts.selected = selected.len().try_into().unwrap_or(i32::MAX);
        counts.ready = selected.iter().filter(|cluster| cluster.is_ready()).count().try_into().unwrap_or(i32::MAX);
    });
}

async fn units(read: &Read<'_>, query: &Query<Environment>) -> Result<Keys<Platform>, StoreError> {
    Ok(read.list(query).await?.items.iter().map(|it| Unit::Environment(Key::of(&**it))).collect())
}

pub(super) async fn by_cluster(read: &Read<'_>, changed: &Changed<Cluster>) -> Result<Keys<Platform>, StoreError> {
    let mut found = units(read, &Query::within(changed.key.namespace())).await?;
    found.insert(Unit::Cluster(changed.key.clone()));
    Ok(found)
}

pub(super) async fn by_project(read: &Read<'_>, changed: &Changed<AppProject>) -> Result<Keys<Platform>, StoreError> {
    units(read, &Query::all().by(indexes::ENVIRONMENTS_BY_PROJECT, changed.key.name())).await
}
