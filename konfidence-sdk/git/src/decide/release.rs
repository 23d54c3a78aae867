//! What a new release begins with: its changes and its baseline (V14).

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::goal::{self, Goal};
use crate::exchange::Answer;
use crate::fields::{self, Values};
use crate::load::View;
use crate::observe::workloads::{Progress, Workload};
use crate::observe::{Kind, Observed};
use crate::record::{Baseline, Health, Phase, Record, Release};

/// Returns the release that git has, unless that is the active vector and has been seen to run.
fn unfinished<'a>(view: &View, record: &'a Record) -> Option<&'a Release> {
    record.committed.as_ref().filter(|last| last.phase != Phase::Running || !view.is_active(&last.id))
}

/// Returns what the cluster shows now, as the baseline of the next release.
pub(super) fn baseline(view: &View, record: &Record, now: Timestamp) -> Baseline {
    let workloads = || view.observed.iter().flat_map(|object| &object.workloads);
    let templates: BTreeSet<_> =
        workloads().flat_map(|workload| &workload.pods).map(|pod| pod.template.clone()).collect();
    // A commit that is only being applied, or that a HelmRelease has yet to get, may still be the cause of a failure.
    let is_settled = |object: &&Observed| {
        object.before().health == Health::Healthy
            && object.revision(&view.target) == object.synced_revision(&view.target)
    };
    let has_helm_release = view.observed.iter().any(|object| object.name.kind == Kind::HelmRelease);
    let settled = view.observed.iter().filter(is_settled).find_map(|object| object.synced_revision(&view.target));
    let settled =
        settled.filter(|_| !has_helm_release && workloads().all(|workload| workload.progress == Progress::Done));
    let mut baseline = Baseline {
        objects: view.observed.iter().map(|object| (object.name.to_string(), object.before())).collect(),
        unhealthy: workloads().filter(|it| it.is_unhealthy(now)).map(Workload::id).collect(),
        proven_templates: templates.clone(),
        templates,
        revision: settled.or(record.committed.as_ref().and_then(|last| last.commit.as_deref())).map(str::to_owned),
    };
    // What a release has broken before it became active is no excuse for the next one.
    if let Some(last) = unfinished(view, record) {
        keep_only_troubles_of(&mut baseline, &last.baseline);
        baseline.revision = last.baseline.revision.clone().or(baseline.revision);
    }
    baseline
}

pub(super) fn keep_only_troubles_of(baseline: &mut Baseline, earlier: &Baseline) {
    baseline.unhealthy.retain(|workload| earlier.unhealthy.contains(workload));
    baseline.proven_templates.retain(|template| earlier.proven_templates.contains(template));
    for (name, before) in &mut baseline.objects {
        before.health = before.health.min(earlier.objects.get(name).map_or(Health::Healthy, |it| it.health));
    }
}

/// Returns the release that takes git from the `answer`'s values to those of `goal`.
pub(super) fn new(view: &View, record: &Record, goal: &Goal<'_>, answer: &Answer, now: Timestamp) -> Release {
    let all = &view.target.fields;
    let mut values = answer.values.clone();
    values.extend(goal.values.clone());
    let last = record.committed.as_ref();
    let differing = |earlier: &Values| fields::differing_components(all, earlier, &values);
    let mut changed = differing(&answer.values);
    changed.extend(last.map(|last| differing(&last.values)).unwrap_or_default());
    let mut required = changed.clone();
    let active = view.active.as_ref().and_then(|active| goal::values_of(view, record, active)?.ok());
    if let Some(last) = unfinished(view, record) {
        // Its versions still have to be verified. One that the cluster was never seen to get needs no evidence of its end.
        let unverified = active.as_ref().map_or(last.required.clone(), differing);
        required.retain(|name| active.is_none() || last.seen_in.contains_key(name) || !last.changed.contains(name));
        required.extend(unverified);
        changed.extend(last.changed.iter().chain(&required).cloned());
    }
    if last.is_none() {
        // A first vector has to be what runs, too, as far as that can be seen.
        changed.extend(all.iter().map(|field| field.component.clone()));
    }
    let mut seen_in = last.map(|last| last.seen_in.clone()).unwrap_or_default();
    seen_in.retain(|name, _| !changed.contains(name));
    let mut seen_by_cluster = last.map(|last| last.seen_by_cluster.clone()).unwrap_or_default();
    for seen_in in seen_by_cluster.values_mut() {
        seen_in.retain(|name, _| !changed.contains(name));
    }
    let mut without_pods = last.map(|last| last.without_pods.clone()).unwrap_or_default();
    without_pods.retain(|name| !changed.contains(name));
    let mut baseline = baseline(view, record, now);
    baseline.revision.get_or_insert_with(|| answer.head.clone());
    Release {
        id: goal.stage_vector.id.clone(),
        vector: goal.stage_vector.vector.clone(),
        replaced: answer.values.clone(),
        goes_back: goal::goes_back(view, &goal.stage_vector.id),
        left: view.rolls_back_from().filter(|left| *goal.stage_vector == view.wanted && *left != view.wanted.vector),
        values,
        changed,
        required,
        baseline,
        seen_in,
        seen_by_cluster,
        without_pods,
        is_partial: goal.is_partial,
        ..Release::default()
    }
}

/// Returns what a revert or a rollback leaves undone (V31, V35).
pub(crate) fn note_on_return(record: &Record) -> Option<String> {
    let amended = record.committed.as_ref().filter(|last| last.is_amended).and_then(|last| last.link.as_ref());
    let amended = amended.map(|link| {
        format!(
            "the rollback restores only the versions; any other changes that someone added to the pull request \
             {link} stay in git"
        )
    });
    amended.or(record.has_updater.then(|| {
        "a marker comment in the file lets another tool update this version; \
         suspend that tool, or it will undo the rollback"
            .into()
    }))
}

pub(super) fn link_to(view: &View, commit: &str) -> String {
    format!("{}/commit/{commit}", view.target.url.trim_end_matches('/').trim_end_matches(".git"))
}
