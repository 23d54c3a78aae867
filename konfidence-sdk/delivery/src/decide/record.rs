//! The active record: whether it can be trusted (R79), and its return after a loss (R69).

use konfidence_sdk_core::marks::{MARK, Marked};
use konfidence_types::StageReason::{self, AwaitingAgent, InvalidNamespace, NewerRecord, RecordUnreadable};
use konfidence_types::cluster::CONNECTED;
use konfidence_types::delivery::{
    ActivationPhase, ActivationPlan, ActiveVector, GatewayRef, Unusable, VectorActivation,
};
use konfidence_types::label;
use kube::core::ResourceExt;

use super::gateway::present;
use super::{Checked, Rules};
use crate::snapshot::StageView;
use crate::steps::{self, Write, stamp};
use crate::{Action, Check, content, route, vector_id};

const RESTORE_RECORD: &str = "restore it, or remove status.active so that it is rebuilt from the last activation";

impl Rules<'_> {
    /// R3
    pub(super) fn invalid_namespace(&self) -> Option<(StageReason, String)> {
        let value = |name| self.view.namespace.found()?.labels().get(name).map(String::as_str);
        (value(label::TYPE) != Some("landscape") || value(label::LANDSCAPE).is_none_or(str::is_empty)).then(|| {
            let namespace = self.view.namespace_name();
            let message = if self.view.condition(CONNECTED).is_some() {
                let remedy = "its admin has to run the commands that `konfidence cluster join` prints";
                format!("in the agent's cluster, namespace {namespace} is missing or is no landscape; {remedy}")
            } else {
                format!("namespace {namespace} is not that of a Landscape; create the Stage in one that is")
            };
            (InvalidNamespace, message)
        })
    }

    /// L2. A Stage that serves here stays here, and its next activation says so.
    pub(super) fn awaited_agent(&self) -> Option<(StageReason, String)> {
        let cluster = present(&self.view.targets).find_map(|target| target.cluster())?;
        let remedy = "if that lasts, have the hub's admin turn on the domain cluster";
        let message =
            format!("the landscape is in the cluster {cluster}, whose agent has not been given the Stage; {remedy}");
        self.view.status().is_none_or(|status| status.active.is_none()).then_some((AwaitingAgent, message))
    }

    /// Returns what is wrong with the record or with the candidate's plan (R79).
    pub(super) fn damage(&self) -> Option<(StageReason, String)> {
        let field = format!("status.active of Stage {}", self.view.name());
        let record = match self.view.status().and_then(|status| status.active.as_ref()).map(|active| active.get()) {
            Some(Err(unusable)) => return Some(describe(&field, unusable, RESTORE_RECORD)),
            Some(Ok(record)) => record,
            None => return self.damaged_plan(),
        };
        let id = vector_id(self.view.name(), &record.vector, record.stage_generation);
        let is_on_route = self.view.own_route().is_some_and(|route| route::served_id(route) == Some(&id));
        let is_planned = self.candidate().is_some_and(|activation| activation.name_any() == id);
        let succeeded = self.view.children(record.stage_generation, &record.vector).activation.own();
        let succeeded = succeeded.filter(|it| matches!(it.phase(), Some((ActivationPhase::Succeeded, _))));
        let plan =
            succeeded.and_then(VectorActivation::plan).filter(|plan| self.is_active(&id, Some(&plan.deployment_uid)));
        let fault = if record.vector_deployment != id || record.stage_version != id {
            "names a vector id that does not belong to its vector and generation"
        } else if !content::are_valid(&record.rules) {
            "has rules that no activation can have planned"
        } else if plan.is_some_and(|plan| plan.rules != record.rules || plan.options != record.options) {
            "has other rules than its activation planned"
        } else if record.rules.is_empty() && is_on_route && !is_planned {
            "has no rules, although the route serves its vector"
        } else {
            return self.damaged_plan();
        };
        Some((RecordUnreadable, format!("{field} {fault}; {RESTORE_RECORD}")))
    }

    fn damaged_plan(&self) -> Option<(StageReason, String)> {
        let activation = self.candidate()?;
        let field = format!("status.plan of VectorActivation {}", activation.name_any());
        let remedy = "delete the VectorActivation so that it is planned again";
        let fault = match activation.status.as_ref().and_then(|status| status.plan.as_ref()).map(|plan| plan.get()) {
            Some(Err(unusable)) => return Some(describe(&field, unusable, remedy)),
            Some(Ok(plan)) if !is_plan_of(self.view, activation, plan) => "does not belong to this vector",
            None if activation.phase().is_some() => "is missing",
            _ => return None,
        };
        Some((RecordUnreadable, format!("{field} {fault}; {remedy}")))
    }

    /// R69
    pub(super) fn restore_record(&mut self) -> Checked<bool> {
        if self.record.is_some() || (last_success(self.view).is_none() && self.last_active_in_git().is_none()) {
            return Ok(false);
        }
        // A cache that lacks the newest success would send the traffic back to an older vector.
        self.draft.read([Check::Activations])?;
        let in_git = self.last_active_in_git();
        let all = in_git.iter().map(|(activation, plan)| (activation, plan)).chain(last_success(self.view));
        let Some((activation, plan)) = all.max_by_key(|(_, plan)| self.view.counted(plan.stage_generation)) else {
            return Ok(false);
        };
        let (gateway, hosts) = match (self.attached_gateway(), &self.wanted_hosts) {
            (Some(attached), _) => (Some(attached), self.view.present_hosts().to_vec()),
            (None, Ok(hosts)) => (self.wanted_gateway(), hosts.clone()),
            // It gets its place when it may have its host names.
            (None, Err(_)) => (None, Vec::new()),
        };
        let record = self.new_record(activation, plan, gateway, hosts);
        let write = Write::edit_status(&*self.view.stage, |stage| {
            stage.status.get_or_insert_default().active = Some(record.into());
        });
        Ok(self.draft.propose([], steps::write(Action::RestoreRecord, write)))
    }

    /// Returns the record of an activation that becomes active now.
    pub(super) fn new_record(
        &self,
        activation: &VectorActivation,
        plan: &ActivationPlan,
        gateway: Option<GatewayRef>,
        hosts: Vec<String>,
    ) -> ActiveVector {
        let mut record = ActiveVector::default();
        record.stage_version.clone_from(&plan.vector_deployment);
        record.vector_deployment.clone_from(&plan.vector_deployment);
        record.deployment_uid = Some(plan.deployment_uid.clone());
        record.vector.clone_from(&activation.spec.vector);
        record.stage_generation = plan.stage_generation;
        record.rules.clone_from(&plan.rules);
        record.options.clone_from(&plan.options);
        record.gateway = gateway.filter(|_| !plan.rules.is_empty());
        record.hosts = if record.gateway.is_some() { hosts } else { Vec::new() };
        record.activated_at = stamp(self.draft.now());
        record.application_namespace.clone_from(&self.view.shared_namespace);
        record.guarded = self.view.stage.has(&MARK);
        record
    }

    /// Returns whether the record was made from the VectorDeployment with this name and uid.
    pub(super) fn is_active(&self, id: &str, uid: Option<&str>) -> bool {
        self.record.is_some_and(|record| record.vector_deployment == id && record.deployment_uid.as_deref() == uid)
    }
}

fn describe(field: &str, unusable: &Unusable, remedy: &str) -> (StageReason, String) {
    if unusable.is_newer {
        (NewerRecord, format!("{field} was written by a newer version ({}); upgrade the controllers", unusable.message))
    } else {
        (RecordUnreadable, format!("{field} cannot be read ({}); {remedy}", unusable.message))
    }
}

fn is_plan_of(view: &StageView, activation: &VectorActivation, plan: &ActivationPlan) -> bool {
    let id = vector_id(view.name(), &activation.spec.vector, plan.stage_generation);
    plan.vector_deployment == id && activation.name_any() == id && content::are_valid(&plan.rules)
}

/// Returns the Stage's own successful activation of the highest generation, and its plan.
fn last_success(view: &StageView) -> Option<(&VectorActivation, &ActivationPlan)> {
    view.own_activations()
        .filter(|(_, activation)| matches!(activation.phase(), Some((ActivationPhase::Succeeded, _))))
        .filter_map(|(_, activation)| Some((activation, activation.plan()?)))
        .filter(|(activation, plan)| is_plan_of(view, activation, plan))
        .max_by_key(|(_, plan)| (view.counted(plan.stage_generation), plan.stage_generation))
}
