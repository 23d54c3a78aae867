//! The gates and the rollout of a Stage as data, for a command line or a page. It is computed on request, so waiting writes nothing.

use jiff::{SignedDuration, Timestamp};
use konfidence_types::delivery::ActivationReason::{
    GatewayRefusesRoute, RouteRejected, Settling, Verifying, WaitingForGateway, WarmingUp,
};
use konfidence_types::delivery::condition_type::IMPACT;
use konfidence_types::policy::{PolicyTarget, RolloutStep, StagePolicy};
use konfidence_types::{Landscape, Stage, condition};
use kube::ResourceExt;
use serde::Serialize;

use super::checks::remote;
use super::gates::Gates;
use super::progress::Progress;
use super::snapshot::{Policy, StageView};
use super::{GateState, Policies, Reading, Refusal, StageName, load};
use crate::clock::after;
use crate::kernel::{Reader, Reconciler};
use crate::marks::{MARK, Marked, Recall, has_application, is_in_place};
use crate::store::{Query, StoreError};

/// Maximum number of changes of windows and freezes that are followed within the coming week.
const MAX_CHANGES: usize = 400;

/// A Stage under its policies.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct StageGates {
    /// The Stage.
    pub stage: StageName,
    /// Names of its policies, also of those that are missing.
    pub policies: Vec<String>,
    /// Whether the controller has marked it with these policies as they are now.
    pub is_enforced: bool,
    /// Its gates, as a new promotion would find them.
    pub gates: Vec<GateState>,
    /// The promotions that have not started, newest first.
    pub promotions: Vec<PromotionGates>,
    /// The beginning and the end of each time within the next seven days in which all windows and freezes are open.
    pub open_times: Vec<(Timestamp, Timestamp)>,
    /// The gates that keep a deployed vector from its first traffic.
    pub holding_traffic: Vec<GateState>,
    /// If it is released through git: the promotions that have started and that git has yet to get, the first in line first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncommitted: Vec<PromotionGates>,
    /// Its rollout, until the vector is active and has passed its watch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutState>,
}

/// The gates of one promotion.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PromotionGates {
    /// Its name.
    pub name: String,
    /// Its vector.
    pub vector: String,
    /// Its gates.
    pub gates: Vec<GateState>,
}

/// A running or aborted rollout.
#[allow(clippy::struct_excessive_bools, reason = "they are independent facts")]
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RolloutState {
    /// The new vector.
    pub vector: String,
    /// Its id.
    pub id: String,
    /// The value of the preview header. Absent: the id. It is meant for testers, not for the public.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<String>,
    /// Identifies what an approver would continue: this step of this attempt, or its pause.
    pub attempt: String,
    /// The vector that has the rest of the traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active: Option<String>,
    /// All steps.
    pub steps: Vec<RolloutStep>,
    /// The current step, from 1. It is 0 during the deployment, and beyond `steps` during the final switch.
    pub step: i32,
    /// The percentage that the Gateway has last programmed for the new vector, or 0 while an obstacle has taken its share.
    /// A vector that is updated in place has 100 as soon as it is deployed.
    pub traffic: i32,
    /// When the Gateway had programmed the step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
    /// The end of the step's duration, once it is programmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends: Option<Timestamp>,
    /// When the step times out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline: Option<Timestamp>,
    /// Whether an approver has to continue it: it is paused, or its step is programmed and needs an approval.
    pub awaits_approval: bool,
    /// The checks of the step. Their values are about a minute old at most, or two while a server is slow.
    pub checks: Vec<Reading>,
    /// What delivery waits for, while the step is not programmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// Why the vector has lost its traffic, or has not passed its watch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Whether that is an abort, which can be retried.
    pub is_aborted: bool,
    /// Whether its impact has stopped it. A retry then has to accept the findings, as `failure` says.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_stopped: bool,
    /// Whether the Stage is updated in place, where the vector has all users from its first step on, and no preview.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_in_place: bool,
    /// Whether the vector runs side by side without a route. It then has no users during its steps, and no preview header.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_blue_green: bool,
    /// Whether the vector is active, and the checks of the watch go on. The times and the checks are then those of the watch.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_watched: bool,
    /// Who has paused it, and why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause: Option<String>,
    /// Whether its agent does not act for the hub now. The step and the share are then those of its last report.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unobserved: bool,
}

impl StageGates {
    pub(super) fn of(view: &StageView, now: Timestamp) -> Self {
        let (gates, mark) = (Gates::new(view, now), view.mark());
        let promotions = view.pending().into_iter();
        let is_before_traffic = if has_application(&view.stage) && view.activation.is_none() {
            view.is_changing() && !view.has_failed()
        } else {
            view.candidate().is_some() && !view.has_users()
        };
        Self {
            stage: view.name.clone(),
            is_enforced: view.stage.value(&MARK) == mark,
            policies: mark.unwrap_or_default().policies.into_keys().collect(),
            gates: gates.of_stage(),
            promotions: promotions
                .map(|it| PromotionGates {
                    name: it.name_any(),
                    vector: it.spec.vector.clone(),
                    gates: gates.of_promotion(it),
                })
                .collect(),
            open_times: open_times(&view.policies, now),
            holding_traffic: gates
                .of_traffic()
                .into_iter()
                .filter(|gate| is_before_traffic && !gate.passes())
                .collect(),
            uncommitted: (gates.overtaken().into_iter().chain(gates.wanted()))
                .map(|it| PromotionGates {
                    name: it.promotion.map(ResourceExt::name_any).unwrap_or_default(),
                    vector: it.vector,
                    gates: it.gates,
                })
                .collect(),
            rollout: rollout(view, now),
        }
    }

    /// Returns the gates of the promotion `name`; none if it has started.
    pub fn of_promotion(&self, name: &str) -> &[GateState] {
        self.promotions.iter().find(|promotion| promotion.name == name).map_or(&[], |promotion| &promotion.gates)
    }
}

fn open_times(policies: &[Policy], now: Timestamp) -> Vec<(Timestamp, Timestamp)> {
    let (end, mut time, mut open) =
        (after(now, SignedDuration::from_hours(7 * 24)), now, Vec::<(Timestamp, Timestamp)>::new());
    for _ in 0..MAX_CHANGES {
        let next = policies.iter().filter_map(|policy| policy.calendar.next_change(time)).fold(end, Timestamp::min);
        if policies.iter().all(|policy| policy.calendar.is_open(time)) {
            let from = open.pop_if(|(_, until)| *until == time).map_or(time, |(from, _)| from);
            open.push((from, next));
        }
        if next == end {
            break;
        }
        time = next;
    }
    open
}

fn rollout(view: &StageView, now: Timestamp) -> Option<RolloutState> {
    let progress = view
        .progress()
        .filter(|it| !it.has_ended || it.is_watched || view.has_failed())
        .or_else(|| view.abort().map(|_| Progress::default()))?;
    let (run, pause, is_watched) = (view.run(), view.pause(), !view.is_changing());
    let (active, failure) = (view.active_vector().filter(|_| !is_watched), failure(view, &progress));
    // During any other wait, delivery has taken the step out of the route.
    let keeps_share =
        |reason| matches!(reason, Verifying | WaitingForGateway | WarmingUp | RouteRejected | GatewayRefusesRoute);
    let wait = view.candidate().map(|(_, wait)| wait.reason.parse());
    let is_withdrawn = view.is_blue_green()
        || !is_in_place(&view.stage) && wait.as_ref().is_some_and(|it| !it.clone().is_ok_and(keeps_share));
    let traffic =
        view.routed().filter(|_| !is_withdrawn).map_or(if is_watched { 100 } else { 0 }, |routed| routed.traffic);
    let has_all_users = (active.is_none() && traffic > 0)
        || wait == Some(Ok(Settling))
        || (is_in_place(&view.stage) && view.has_users());
    let checks = if view.is_remote() {
        let readings = (&*progress.readings, view.readings.as_deref());
        // The readings with which a rollout has ended do not age.
        let current_at = if failure.is_some() { Some(Timestamp::MIN) } else { run.as_ref().map(|_| now) };
        remote::shown(&progress.checks(), &progress.attempt(), readings, current_at)
    } else {
        progress.readings.clone()
    };
    let impact = view.stage.status.as_ref().and_then(|status| condition(&status.conditions, IMPACT));
    Some(RolloutState {
        vector: view.vector().into(),
        id: view.id(),
        preview: view.routed().and_then(|routed| routed.preview.clone()),
        attempt: pause.as_ref().map_or_else(|| progress.attempt(), |pause| pause.name_any()),
        active: active.map(|active| active.vector.clone()),
        step: progress.step,
        traffic: if has_all_users { 100 } else { traffic },
        deadline: progress.deadline().filter(|_| failure.is_none() && view.observed_since().is_some()),
        awaits_approval: pause.is_some() || (run.is_some() && view.awaits_continue(&progress)),
        waits_for: (run.is_none() && failure.is_none() && !is_watched && view.observed_since().is_some())
            .then(|| view.delivery_says().into()),
        since: run.as_ref().map(|run| run.since),
        ends: run.map(|run| run.end()),
        failure,
        is_aborted: view.abort().is_some(),
        is_stopped: view.abort().is_some() && impact.is_some_and(|impact| impact.reason == "Stopped"),
        is_in_place: is_in_place(&view.stage),
        is_blue_green: view.is_blue_green(),
        is_watched,
        pause: pause.map(|it| {
            format!("paused by {}: {}", it.spec.author.name, it.spec.reason).trim_end_matches([':', ' ']).into()
        }),
        steps: progress.rollout.steps,
        checks,
        is_unobserved: view.observed_since().is_none(),
    })
}

fn failure(view: &StageView, progress: &Progress) -> Option<String> {
    if view.has_failed() {
        return Some(view.abort().map_or_else(|| view.delivery_says().into(), |abort| abort.to_string()));
    }
    match Recall::of(&view.stage) {
        Some(Recall { reason, to: Some(to), .. }) => Some(format!(
            "{reason}; the Stage goes back to {to}, unless the config that promoted the vector is suspended or gone"
        )),
        Some(Recall { reason, .. }) => Some(format!("{reason}; there is no vector to go back to, so promote a corrected one")),
        None => progress.has_ended.then(|| {
            "its watch has ended without evidence; it keeps its users, and is promoted onward only if a gatekeeper overrides `steps`"
                .into()
        }),
    }
}

pub(super) type NamedStages = Vec<(StageName, std::sync::Arc<Stage>)>;

impl Reconciler<Policies> {
    /// Returns the gates and the rollout of a Stage. Writes nothing.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if the Stage does not exist or cannot be read.
    pub async fn gates(&self, stage: &StageName) -> Result<StageGates, Refusal> {
        Ok(StageGates::of(&self.view(stage).await?, self.clock().now()))
    }

    /// Finds a Stage through its Landscape.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if it does not exist or cannot be read.
    pub async fn stage(&self, name: &StageName) -> Result<std::sync::Arc<Stage>, Refusal> {
        let found = load::stage(&Reader::cached(self.store()), name).await?;
        found.ok_or_else(|| super::operations::not_found(format!("Stage {name}"), &name.project))
    }

    /// Returns the gates of every Stage of a project that has a policy. There are none where policies are not installed.
    pub async fn overview(&self, project: &str) -> Result<Vec<StageGates>, StoreError> {
        self.gates_among(project, self.stages(project)).await
    }

    /// Does the same for the Stages that `target` selects.
    #[doc(hidden)]
    pub async fn overview_of(&self, project: &str, target: &PolicyTarget) -> Result<Vec<StageGates>, StoreError> {
        self.gates_among(project, self.stages_of(project, target)).await
    }

    async fn gates_among(
        &self,
        project: &str,
        stages: impl Future<Output = Result<NamedStages, StoreError>>,
    ) -> Result<Vec<StageGates>, StoreError> {
        let (read, mut all) = (Reader::cached(self.store()), Vec::new());
        let policies = match read.list(&Query::<StagePolicy>::within(project)).await {
            Err(StoreError::NotServed { .. }) => return Ok(all),
            listed => Policy::all(&listed?),
        };
        for (name, stage) in stages.await? {
            if stage.has(&MARK)
                || policies.iter().any(|it| it.target.selects(&name.landscape, &stage) && !it.is_lifted())
            {
                all.extend(load::stage_view(&read, &name).await?.map(|view| StageGates::of(&view, self.clock().now())));
            }
        }
        Ok(all)
    }

    /// Returns the Stages of a project, in the landscapes that the caller may read.
    pub async fn stages(&self, project: &str) -> Result<NamedStages, StoreError> {
        let mut all = Vec::new();
        for landscape in Reader::cached(self.store()).list(&Query::<Landscape>::within(project)).await?.items {
            all.extend(self.stages_of(project, &PolicyTarget::new(landscape.name_any(), Vec::new())).await?);
        }
        Ok(all)
    }

    /// Returns the Stages that `target` selects. There are none if the caller may not read them.
    #[doc(hidden)]
    pub async fn stages_of(&self, project: &str, target: &PolicyTarget) -> Result<NamedStages, StoreError> {
        let stages = match load::stages_of(&Reader::cached(self.store()), project, target).await {
            Err(StoreError::Forbidden { .. }) => Vec::new(),
            stages => stages?.unwrap_or_default(),
        };
        Ok(stages.into_iter().map(|it| (StageName::new(project, &target.landscape, it.name_any()), it)).collect())
    }
}
