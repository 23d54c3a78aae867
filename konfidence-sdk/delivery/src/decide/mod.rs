//! The decisions of delivery. A Stage's families of rules are tried in this order, and the first that has something to
//! write makes the plan:
//!
//! | file | decides |
//! |---|---|
//! | `record` | whether anything may be written (R3, R79), and the return of a lost record (R69) |
//! | `health` | whether the active vector can take requests (R97); it writes nothing itself |
//! | `activation` | the end of activations that are committed, refused or superseded (R47, R49, R50) |
//! | `through_git` | the commit of a vector in git, which needs no VectorActivation (V21, V174) |
//! | `children`, `migration` | the creation of StageVersion, VectorDeployment and VectorActivation (R1, R5, R13, R15) |
//! | `gateway`, `hosts` | the Gateway and the host names of the stage, and the move to others (R20, R21, R44, R100 to R104) |
//! | `course`, `preflight` | the wanted route, and how far the candidate is (R14, R42, R68) |
//! | `allowance`, `split`, `kept` | the same on a Stage with policies: steps, aborts and the kept vector (G40 to G48) |
//! | `side_by_side` | the same for a pushed application: its capacity, and the wait until it has settled (D57, D61) |
//! | `route` | the write that makes the stored route the wanted one (R17, R52, R75, R77) |
//! | `activation` | the commit or the refusal (R47, R49) |
//! | `retire` | the deletion of StageVersions (R56 to R58) |
//! | `activation`, `report`, `application`, `versions` | conditions |
//! | `answering`, `returns` | those of a pushed application: which vectors answer, and whether it has returned (D95 to D97) |
//!
//! Conditions come last, so they never hold up a repair, and states that last for one write are not reported at all.
//! `results` and `targets` decide for the other two units.

mod activation;
mod allowance;
mod answering;
mod application;
mod children;
mod course;
mod draft;
mod gateway;
mod health;
mod hosts;
mod kept;
mod migration;
mod preflight;
mod record;
mod report;
mod results;
mod retire;
mod returns;
mod route;
mod side_by_side;
mod split;
mod targets;
mod through_git;
mod versions;

use konfidence_types::StageReason;
use konfidence_types::delivery::{ActivationReason, ActiveVector};

use self::draft::Draft;
pub(super) use self::gateway::Reference;
use self::health::Outage;
pub(super) use self::retire::Kept;
pub(super) use self::targets::judge as judge_target;
use super::snapshot::{Generation, StageView, Subject};
use super::{Check, Delivery};
use konfidence_sdk_core::kernel::{Decision, Facts, LiveChecks, Plan};
use konfidence_sdk_core::store::ObjectRef;

/// A result that may have to wait for live reads.
type Checked<T> = Result<T, LiveChecks<Check>>;

pub(super) fn decide(facts: &Facts<'_, Delivery>) -> Decision<Delivery> {
    match &facts.snapshot.0 {
        Subject::Stage(view) => Ok(Rules::apply(facts, view)?.draft.plan),
        Subject::Results(deployment, services) => results::decide(facts, deployment, services),
        Subject::Targets(targets) => Ok(targets::decide(facts, targets)),
        Subject::Nothing | Subject::Withheld(..) | Subject::Remote(_) => Ok(Plan { gone: true, ..Plan::default() }),
    }
}

/// Why an activation or a route does not advance.
#[derive(Clone, Debug)]
pub(super) struct Wait {
    pub(super) reason: ActivationReason,
    /// The cause and the remedy.
    pub(super) message: String,
    /// The object that has to change.
    pub(super) object: Option<ObjectRef>,
}

impl Wait {
    fn new(reason: ActivationReason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), object: None }
    }

    fn on(self, object: ObjectRef) -> Self {
        Self { object: Some(object), ..self }
    }
}

/// One decision for a Stage, with what its families have found so far.
pub(super) struct Rules<'a> {
    pub(super) view: &'a StageView,
    pub(super) record: Option<&'a ActiveVector>,
    /// The vector that has the traffic apart from the candidate: the active one, or during a rollback the kept one.
    serving: Option<&'a ActiveVector>,
    /// The current generation, unless its vector is empty.
    pub(super) current: Option<Generation<'a>>,
    draft: Draft<'a>,
    /// Why nothing but `Ready` may be written.
    pub(super) halted: Option<(StageReason, String)>,
    /// What the current vector's migration lacks.
    migration: Option<String>,
    /// What the candidate waits for.
    pub(super) wait: Option<Wait>,
    /// The field of the route that a repair will restore when its time has come (R77).
    contested: Option<&'static str>,
    outage: Option<Outage>,
    /// The host names that the stage should have, or why it cannot have those that it asks for.
    wanted_hosts: Result<Vec<String>, Wait>,
}

impl<'a> Rules<'a> {
    pub(super) fn apply(facts: &Facts<'a, Delivery>, view: &'a StageView) -> Checked<Self> {
        let (record, current, draft) = (view.record(), view.current(), Draft::new(facts));
        let mut rules = Self {
            view,
            record,
            current,
            draft,
            serving: record,
            halted: None,
            migration: None,
            wait: None,
            contested: None,
            outage: None,
            wanted_hosts: hosts::wanted(view),
        };
        if view.namespace.found().is_some_and(|namespace| namespace.metadata.deletion_timestamp.is_some()) {
            // R59
            return Ok(rules);
        }
        rules.halted = rules.invalid_namespace().or_else(|| rules.awaited_agent()).or_else(|| rules.damage());
        if rules.halted.is_none() {
            rules.serving = rules.fallback()?.or(record);
            rules.outage = rules.find_outage()?;
            rules.confirm_health_before_retirement()?;
        }
        if rules.halted.is_some() || !rules.advance()? {
            rules.report_stage();
        }
        Ok(rules)
    }

    /// Plans the first write that is due, apart from the Stage's conditions, and returns whether there is one.
    fn advance(&mut self) -> Checked<bool> {
        Ok(self.restore_record()?
            || self.finish_activations()
            || self.activate_overtaken()
            || self.retry_aborted()
            || self.create_children()?
            || self.activate_in_git()
            || self.update_record()
            || self.move_record()
            || self.report_host()
            || self.activate()?
            || self.report_superseded()
            || self.report_version())
    }
}
