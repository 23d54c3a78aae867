//! What a user can decide now, in all projects (W74).

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk::policy::StageName;
use konfidence_sdk::project::Place;
use konfidence_sdk::project::versions::StageState;
use konfidence_sdk::project::versions::internal::{is_of_app, is_read_only};
use konfidence_sdk::types::pipeline::{self, Preparation};
use konfidence_sdk::types::policy::StagePolicy;
use konfidence_sdk::types::upgrade::{UpgradeCondition, UpgradeRun};
use konfidence_sdk::types::{Stage, VectorPromotion, VectorPromotionConfig};
use konfidence_sdk::{ResourceExt, Timestamp};
use konfidence_sdk_core::marks::rollbacks::ROLLBACK_STARTED;
use konfidence_sdk_core::marks::{Marked, ROLLBACK};
use konfidence_sdk_core::policy::is_emergency_stop;
use konfidence_sdk_core::promotion::awaits_clearance;
use konfidence_sdk_pipeline::{OpenPromotion, Pipelines, UserStep, Viewer};

use crate::act::{Action, Extent, Operation, StageOperation};
use crate::auth::Right;
use crate::lock::lock;
use crate::problem::Answer;
use crate::read::{
    self, Area, Board, Call, Flow, app_page, count, encode, gates, pipelines, stage_title, visible, voter,
};

pub(crate) enum Decision {
    /// A candidate that waits for approval.
    Promotion(Arc<Flow>, Arc<VectorPromotion>),
    /// A rollback that is held by a gate which the user may override, with that gate's name.
    Rollback(Arc<Flow>, Arc<VectorPromotion>, String),
    /// An emergency stop that the user may end, with a Stage that it covers.
    Freeze(Arc<StagePolicy>, Arc<Stage>),
    /// A group of a run that waits for approval.
    Group(Arc<UpgradeRun>, String),
    /// An open promotion of a pipeline, in which the user has a step.
    Open(Box<OpenPromotion>),
    /// A step of a rollout that needs an approver, with its number and its start.
    Step(StageName, i32, Timestamp),
}

impl Decision {
    /// Returns since when it waits.
    pub(crate) fn since(&self) -> Timestamp {
        let time = match self {
            Self::Open(open) => return open.since,
            Self::Step(.., since) => return *since,
            Self::Promotion(_, promotion) | Self::Rollback(_, promotion, _) => promotion.creation_timestamp(),
            Self::Freeze(policy, _) => policy.creation_timestamp(),
            Self::Group(run, _) => run.condition(UpgradeCondition::Approved).map(|it| it.last_transition_time.clone()),
        };
        time.map(|time| time.0).unwrap_or_default()
    }

    pub(crate) fn is_rollback(&self) -> bool {
        matches!(self, Self::Promotion(_, promotion) | Self::Rollback(_, promotion, _) if promotion.has(&ROLLBACK))
    }

    /// Returns whether it is about one of `apps`, which are the projects and the names of the apps of `team`.
    pub(crate) fn concerns(&self, team: &str, apps: &BTreeSet<(String, String)>) -> bool {
        let project = self.subject().1;
        let has = |app: &str| apps.contains(&(project.to_owned(), app.to_owned()));
        match self {
            Self::Promotion(_, promotion) | Self::Rollback(_, promotion, _) => has(&promotion.spec.target.name),
            Self::Step(stage, ..) => has(&stage.name),
            Self::Freeze(policy, stage) => match Extent::of(&policy.spec.target) {
                Extent::Stage => has(&stage.name_any()),
                Extent::Team(frozen) => frozen == team,
                Extent::Landscape => apps.iter().any(|(own, _)| own == project),
            },
            Self::Open(_) | Self::Group(..) => false,
        }
    }

    /// Returns kind, project and name of the object that is decided on.
    pub(crate) fn subject(&self) -> (&'static str, &str, String) {
        match self {
            Self::Promotion(flow, promotion) | Self::Rollback(flow, promotion, _) => {
                ("VectorPromotion", flow.project(), promotion.name_any())
            }
            Self::Freeze(policy, _) => {
                ("StagePolicy", policy.metadata.namespace.as_deref().unwrap_or_default(), policy.name_any())
            }
            Self::Open(open) => ("Preparation", &open.namespace, open.preparation.clone()),
            Self::Step(stage, ..) => ("Stage", &stage.project, stage.to_string()),
            Self::Group(run, _) => ("UpgradeRun", "", run.name_any()),
        }
    }

    pub(crate) fn waits_for(&self) -> String {
        match self {
            Self::Promotion(_, promotion) => {
                format!("approval for {}", stage_title(&promotion.spec.target.landscape, &promotion.spec.target.name))
            }
            Self::Rollback(.., gate) => format!("a gatekeeper to override the gate {gate}"),
            Self::Freeze(..) => "a gatekeeper to unfreeze it".into(),
            Self::Open(open) => open.waits_for.clone(),
            Self::Step(_, step, _) => format!("approval of step {step} of its rollout"),
            Self::Group(_, group) => format!("approval of the group {group}"),
        }
    }

    /// Returns the user's step: `Review`, `Promote`, `Override` or `Unfreeze`.
    pub(crate) fn step(&self) -> &'static str {
        match self {
            Self::Open(open) if open.step == Some(UserStep::Promote) => "Promote",
            Self::Rollback(..) => "Override",
            Self::Freeze(..) => "Unfreeze",
            _ => "Review",
        }
    }

    /// Returns the page of the console, with the dialog of that step.
    pub(crate) fn page(&self) -> String {
        let (_, project, name) = self.subject();
        let of_stage = |landscape: &str, stage: &str, is_app: bool, query: String| {
            let landscape = encode(landscape);
            if is_app {
                format!("{}?{query}&for={landscape}", app_page(project, stage))
            } else {
                format!("/p/{}/stages/{landscape}/{}?{query}", encode(project), encode(stage))
            }
        };
        let (project, name) = (encode(project), encode(&name));
        match self {
            Self::Promotion(flow, _) => format!("{}?dialog=approve&of={name}", flow.page()),
            Self::Rollback(flow, promotion, gate) => {
                let (target, query) =
                    (&promotion.spec.target, format!("dialog=override&of={name}&in={}", encode(gate)));
                of_stage(&target.landscape, &target.name, flow.app().is_some(), query)
            }
            Self::Freeze(policy, stage) => {
                let target = &policy.spec.target;
                let query = format!("dialog=unfreeze&in={}", Extent::of(target).parameter());
                of_stage(&target.landscape, &stage.name_any(), is_of_app(stage), query)
            }
            Self::Step(stage, ..) => format!("/p/{project}/stages/{stage}?dialog=continue"),
            Self::Open(_) => {
                let dialog = if self.step() == "Promote" { "promote" } else { "approve" };
                format!("/p/{project}/preparations/{name}?dialog={dialog}&of={name}")
            }
            Self::Group(_, group) => format!("/upgrade/runs/{name}?dialog=approve&of={}", encode(group)),
        }
    }

    /// Returns a key that orders the oldest first.
    pub(crate) fn order(&self) -> String {
        let sequence = if let Self::Promotion(_, promotion) = self { promotion.spec.sequence } else { 0 };
        format!("{:020} {sequence:020} {:?}", self.since().as_second(), self.subject())
    }
}

/// Returns the decisions in `projects` and in upgrades. Those of a flow follow each other, newest first.
pub(crate) async fn decisions(call: &Call, projects: &[String]) -> Answer<Vec<Decision>> {
    let mut decisions = Vec::new();
    let may =
        async |operation, project: &str| Answer::Ok(Action::new(operation, project, "").lacking(call).await?.is_none());
    for project in projects.iter().filter(|_| call.service.serves(Area::Promotion)) {
        let has_flows = count::<VectorPromotionConfig>(call, project).await?.is_some_and(|number| number > 0);
        if !has_flows || !call.may_list::<VectorPromotion>(project).await? {
            continue;
        }
        let board = Board::of(&call.service, project).await?;
        if board.counts.keys().any(|(_, waits, _)| *waits) && may(Operation::Approve(String::new()), project).await? {
            let mut granted = Vec::new();
            for flow in board.flows.iter().filter(|flow| flow.summary.waiting > 0) {
                for promotion in flow.waiting() {
                    // A user who has voted, or whose vote would not count, has nothing to decide.
                    if !awaits_clearance(promotion) || can_vote(call, flow, promotion, &mut granted).await? {
                        decisions.push(Decision::Promotion(flow.clone(), promotion.clone()));
                    }
                }
            }
        }
        if call.service.serves(Area::Policy) && call.may_list::<StagePolicy>(project).await? {
            for flow in board.flows.iter().filter(|flow| may_hold_rollback(flow)) {
                // One that the user can still approve is listed for that.
                let held = Box::pin(held_rollback(call, flow)).await?;
                let held =
                    held.filter(|held| decisions.iter().all(|it| !it.is_rollback() || it.subject() != held.subject()));
                decisions.extend(held);
            }
            decisions.extend(freezes(call, project).await?);
        }
        if board.counts.keys().any(|(.., state)| state.is_some_and(StageState::is_unsettled))
            && may(Operation::Approve(String::new()), project).await?
        {
            decisions.extend(steps(call, project, &board).await?);
        }
    }
    for project in projects {
        if count::<Preparation>(call, project).await?.is_some_and(|number| number > 0) {
            let open = open_promotions(call, &pipelines(call, project).await?).await?;
            decisions.extend(open.into_iter().filter(|it| it.step.is_some()).map(|it| Decision::Open(Box::new(it))));
        }
    }
    for run in visible::<UpgradeRun>(call, "").await? {
        let Some(group) = waiting_group(&run) else { continue };
        if may(Operation::ApproveGroup { group: group.clone(), comment: None }, "").await? {
            decisions.push(Decision::Group(run, group));
        }
    }
    Ok(decisions)
}

/// Returns the [`decisions`] that a page shows: of each flow, the newest rollback and the newest other candidate that is worth a look.
pub(crate) async fn newest(call: &Call, projects: &[String]) -> Answer<Vec<Decision>> {
    let mut all = decisions(call, projects).await?;
    let mut shown = BTreeSet::new();
    all.retain(|decision| match decision {
        Decision::Promotion(flow, promotion) => {
            !flow.is_futile(promotion)
                && shown.insert((flow.project().to_owned(), flow.name.clone(), decision.is_rollback()))
        }
        _ => true,
    });
    Ok(all)
}

/// Returns whether the user's vote for `promotion` would count. Every page asks that for all promotions, so the flow keeps the
/// prediction, and `granted` collects the rights that the user was found to have.
async fn can_vote(call: &Call, flow: &Flow, promotion: &VectorPromotion, granted: &mut Vec<Right>) -> Answer<bool> {
    let key = (call.user.id.clone(), promotion.name_any());
    let known = lock(&flow.votes).get(&key).cloned();
    let needs = match known {
        Some(needs) => needs,
        None => match Action::new(Operation::Approve(String::new()), flow.project(), &key.1).needs(call).await {
            Err(problem) if problem.status >= 500 => return Ok(false),
            predicted => lock(&flow.votes).entry(key).or_insert(predicted.ok()).clone(),
        },
    };
    let Some(needs) = needs else { return Ok(false) };
    for right in needs {
        if !granted.contains(&right) {
            if !call.may(&right, flow.project()).await? {
                return Ok(false);
            }
            granted.push(right);
        }
    }
    Ok(true)
}

/// Returns whether it is worth reading the gates of `flow` for a rollback. Through git, they also hold one that has started.
fn may_hold_rollback(flow: &Flow) -> bool {
    flow.summary.candidates.iter().any(|candidate| candidate.has(&ROLLBACK))
        || (flow.stage_state.is_some_and(StageState::is_unsettled)
            && flow.stage(&flow.ends()[1]).is_some_and(|stage| stage.has(&ROLLBACK_STARTED)))
}

/// Returns the first rollback of `flow` that is held by a gate which the user can override.
async fn held_rollback(call: &Call, flow: &Arc<Flow>) -> Answer<Option<Decision>> {
    let (target, promotions) = (&flow.config.spec.target, flow.promotions());
    // A target that does not resolve is among the failures.
    let all = call.service.project(flow.project()).held(Place::from(target)).await.unwrap_or_default();
    for held in all {
        let Some(rollback) = promotions.iter().find(|it| it.name_any() == held.name && it.has(&ROLLBACK)) else {
            continue;
        };
        for gate in held.gates.iter().filter(|gate| !gate.passes()) {
            let operation = StageOperation::Override {
                promotion: Some(held.name.clone()),
                vector: None,
                gates: vec![gate.name.clone()],
                reason: "any".into(),
                duration: None,
            };
            if Action::new(operation.within(&target.landscape), flow.project(), &target.name).can(call).await?.allowed {
                return Ok(Some(Decision::Rollback(flow.clone(), Arc::clone(rollback), gate.name.clone())));
            }
        }
    }
    Ok(None)
}

/// Returns the emergency stops of a project, if the user may end them.
async fn freezes(call: &Call, project: &str) -> Answer<Vec<Decision>> {
    let mut stops = visible::<StagePolicy>(call, project).await?;
    // A Stage's page ends its own stop, and those of its team and its Landscape.
    stops.retain(|policy| is_emergency_stop(policy, call.now()) && policy.spec.target.stages.len() <= 1);
    let unfreeze = Action::new(StageOperation::Unfreeze(Extent::Stage).within(""), project, "");
    if stops.is_empty() || unfreeze.lacking(call).await?.is_some() {
        return Ok(Vec::new());
    }
    let mut stages = read::stages(call, project).await?.unwrap_or_default();
    stages.sort_by_key(|placed| is_read_only(&placed.stage));
    let decision = |policy: Arc<StagePolicy>| {
        let covered = stages.iter().find(|it| policy.spec.target.selects(&it.landscape, &it.stage))?;
        Some(Decision::Freeze(policy, covered.stage.clone()))
    };
    Ok(stops.into_iter().filter_map(decision).collect())
}

/// Returns the steps of a project's rollouts that need an approver.
async fn steps(call: &Call, project: &str, board: &Board) -> Answer<Vec<Decision>> {
    let moving = board.flows.iter().filter(|flow| flow.stage_state.is_some_and(StageState::is_unsettled));
    let targets: std::collections::BTreeMap<_, _> =
        moving.filter_map(|flow| Some((&flow.config.spec.target, flow.stage(&flow.ends()[1])?))).collect();
    let mut steps = Vec::new();
    for (target, stage) in targets {
        if let Some(gates) = gates(call, project, &target.landscape, stage).await?
            && let Some(rollout) = gates.rollout.filter(|it| it.awaits_approval)
        {
            steps.push(Decision::Step(gates.stage, rollout.step, rollout.since.unwrap_or_default()));
        }
    }
    Ok(steps)
}

/// Returns the group that a run reports as waiting for approval, unless that has been given since.
fn waiting_group(run: &UpgradeRun) -> Option<String> {
    let is_open = !run.is_terminal() && run.superseded_by().is_none() && run.metadata.deletion_timestamp.is_none();
    run.condition(UpgradeCondition::Approved).filter(|approved| is_open && approved.status == "False")?;
    let group = run.status.as_ref()?.rollout_groups.iter().find(|group| !group.is_closed())?;
    run.spec.approvals.iter().all(|approval| approval.group != group.name).then(|| group.name.clone())
}

/// Returns the promotions that need a person, each with this user's step (K115).
pub(crate) async fn open_promotions(call: &Call, pipelines: &Pipelines) -> Answer<Vec<OpenPromotion>> {
    let may =
        async |operation| Answer::Ok(Action::new(operation, &pipelines.namespace, "").lacking(call).await?.is_none());
    let may_approve = may(Operation::Vote(pipeline::Decision::Approve, String::new())).await?;
    Ok(pipelines.open_promotions(&Viewer::new(voter(call), may_approve, may(Operation::PromoteOrder(None)).await?)))
}
