//! The host names of a stage: whether it may have those that it asks for, and which it has meanwhile (R100 to R104).

use konfidence_sdk_core::condition::cut;
use konfidence_sdk_core::store::{Key, Namespace, ObjectRef};
use konfidence_types::delivery::ActivationReason::{HostMissing, HostNotAllowed, HostTaken, InvalidHost};
use konfidence_types::delivery::annotation::{ALLOWED_HOSTS, HOSTS};
use kube::ResourceExt;

use super::allowance::routed_step;
use super::gateway::present;
use super::{Rules, Wait};
use crate::hosts::{asked_by, is_among};
use crate::snapshot::{Claim, StageView};
use crate::steps::{self, Action, Write};

/// Returns the host names that the stage should have, or why it cannot have those that it asks for.
pub(super) fn wanted(view: &StageView) -> Result<Vec<String>, Wait> {
    let on_stage = |reason, message: String| Wait::new(reason, message).on(ObjectRef::of(&*view.stage));
    let hosts = asked_by(&view.stage).map_err(|why| on_stage(InvalidHost, format!("the annotation {HOSTS} {why}")))?;
    let mut targets = present(&view.targets).filter(|_| hosts.is_empty());
    if let Some(target) = targets.find(|it| it.spec.ingress.as_ref().is_some_and(|ingress| ingress.hosts_only)) {
        let message = format!(
            "DeploymentTarget {} takes only stages with host names; annotate the Stage with {HOSTS}=NAME",
            target.name_any()
        );
        return Err(on_stage(HostMissing, message));
    }
    let (project, allowed) = (&view.hosts.project, &view.hosts.allowed);
    if let Some(host) = hosts.iter().find(|host| !is_among(host, allowed)) {
        let message = format!(
            "the project may use {:?}, and so not the host {host}; choose another, or have an admin add it to the annotation {ALLOWED_HOSTS} of namespace {project}",
            cut(allowed, 200)
        );
        return Err(Wait::new(HostNotAllowed, message).on(ObjectRef::named(&Key::<Namespace>::cluster(project))));
    }
    match &view.hosts.rival {
        None => Ok(hosts),
        Some((host, Claim::Held(holder))) => {
            let message = format!("{holder} has the host {host}; remove it there, or choose another");
            Err(Wait::new(HostTaken, message).on(holder.clone()))
        }
        Some((host, Claim::Asked(other))) => {
            let message =
                format!("{other} asks for the host {host} too, so neither gets it; remove it from one of them");
            Err(Wait::new(HostTaken, message).on(other.clone()))
        }
        Some((host, Claim::Unknown)) => {
            Err(Wait::new(HostTaken, format!("it is not known yet whether the host {host} is free")))
        }
    }
}

impl Rules<'_> {
    /// Returns the host names that the route is to have now: as with its Gateway, those of the record if there is one.
    pub(super) fn hosts(&self) -> Vec<String> {
        let is_recorded = self.record.is_some_and(|record| record.gateway.is_some());
        match &self.wanted_hosts {
            Ok(wanted) if !is_recorded && !self.stays() => wanted.clone(),
            _ => self.view.present_hosts().to_vec(),
        }
    }

    pub(super) fn has_other_hosts(&self) -> bool {
        self.wanted_hosts.as_deref().ok() != Some(self.view.present_hosts())
    }

    /// Returns whether a rollout has begun on a Gateway that still exists. It then keeps its host names, which its checks and
    /// previews use, and goes on there while a move is not possible. If that Gateway is gone, a change may be the cure.
    pub(super) fn is_in_a_rollout(&self) -> bool {
        self.candidate().and_then(routed_step).is_some()
            && self.record.and_then(|record| self.gateway(record.gateway.as_ref()?)).is_some()
    }

    /// Tells checks, through the current activation, which host name their requests need.
    pub(super) fn report_host(&mut self) -> bool {
        let activation = self.current.as_ref().and_then(|it| it.activation.own()).filter(|it| it.plan().is_some());
        let Some(activation) = activation else { return false };
        let host = self.hosts().into_iter().next();
        activation.status.as_ref().is_some_and(|status| status.host != host) && {
            let write = Write::edit_status(activation, |it| it.status.get_or_insert_default().host = host);
            self.draft.propose([], steps::write(Action::ReportActivation, write))
        }
    }
}
