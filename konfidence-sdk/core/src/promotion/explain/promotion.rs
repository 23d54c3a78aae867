//! Explanation of one promotion: its state, its place in the queue, what it supersedes, and its next steps.

use std::sync::Arc;

use konfidence_types::VectorPromotion;

use super::{Explainer, phrases};
use crate::kernel::{Fact, FactState, Op, Task};
use crate::list;
use crate::marks::apps::IN_GIT;
use crate::marks::rollbacks::{ROLLBACK_FROM, yields_to_rollback};
use crate::marks::{Marked, is_active};
use crate::promotion::decide::member::Member;
use crate::promotion::objects::attempt::Attempt;
use crate::promotion::objects::state::Phase;
use crate::promotion::steps::{Action, Write};

impl Explainer<'_> {
    pub(super) fn promotion(&self, stored: &Arc<VectorPromotion>) -> Fact {
        let viewed = Member::new(stored);
        let (name, is_live, is_running) =
            (viewed.name(), !viewed.phase.is_terminal(), viewed.phase == Phase::InProgress);
        let acts = self.decided.plan.steps.iter().map(|step| &step.action);
        let own = acts.filter(|act| act.subject.name == name && !act.kind.writes_config());
        let steps: Vec<_> = own.map(|act| phrases::action(act.kind)).collect();
        let index = self.decided.members.iter().position(|member| member.name() == name).filter(|_| is_live);

        let waits = if is_live && (!is_running || steps.is_empty()) { self.waits(index) } else { Vec::new() };
        let deadline = is_running.then(|| viewed.deadline(self.facts.now));
        let until =
            if steps.is_empty() { waits.iter().find_map(|wait| wait.until).or(deadline) } else { Some(self.facts.now) };
        let superseded_by = match index {
            Some(index) => self.successor(index),
            None => stored.status.as_ref().and_then(|status| status.superseded_by.clone()),
        };
        let may_succeed =
            superseded_by.is_none() && viewed.phase != Phase::Unknown && (!is_running || viewed.gate_is_open());
        let supersedes = index.filter(|_| may_succeed).and_then(|index| self.supersedes(index, is_running));
        let next = (!steps.is_empty()).then(|| {
            Fact::new("next", FactState::Active, format!("next: it {}", list(&steps, ", "))).detail("steps", steps)
        });
        let summary = self.summary(&viewed, &waits).until(until).detail("supersededBy", superseded_by);
        summary.with(waits).with(self.place(&name)).with(supersedes).with(next).with(self.release(&viewed))
    }

    /// Through git, the commit and its deployment only begin when the promotion has succeeded.
    fn release(&self, viewed: &Member) -> Option<Fact> {
        let (spec, project) = (&viewed.stored.spec, self.facts.snapshot.key.namespace());
        let stage = self.facts.snapshot.target_stage(&spec.target).ok()?;
        let is_under_way = stage.has(&IN_GIT) && stage.spec.vector == spec.vector && !is_active(stage);
        let text = format!(
            "its vector is not active there yet: `konfidence explain stage/{} -n {project}` says what that waits for",
            spec.target
        );
        (viewed.phase == Phase::Succeeded && is_under_way).then(|| Fact::new("release", FactState::Note, text))
    }

    /// Describes the stored state of a promotion.
    fn summary(&self, viewed: &Member, waits: &[Fact]) -> Fact {
        let (spec, shown) = (&viewed.stored.spec, viewed.phase.state().as_str());
        let state = match viewed.phase {
            Phase::Succeeded | Phase::Superseded => FactState::Done,
            phase if phase.is_terminal() => FactState::Failed,
            _ => waits.first().map_or(FactState::Active, |wait| wait.state),
        };
        let fact = |suffix: &str| {
            let text =
                format!("promotion {} (vector {} to {}) is {shown}{suffix}", viewed.key(), spec.vector, spec.target);
            let fact = Fact::new("promotion", state, text).reason(shown).object(viewed.reference());
            fact.detail("sequence", spec.sequence)
                .detail("vector", &*spec.vector)
                .detail("target", spec.target.to_string())
        };
        let Some(succeeded) = viewed.succeeded() else { return fact("") };
        let (since, reason, message) = (succeeded.last_transition_time.0, &*succeeded.reason, &*succeeded.message);
        let fact = if viewed.phase.is_terminal() {
            fact(&format!(" since {since}: {reason}: {message}")).detail("result", reason)
        } else if viewed.phase == Phase::InProgress {
            let deadline = viewed.deadline(self.facts.now);
            let attempts = Attempt::of(&viewed.stored).map_or(0, |last| last.number);
            let resumed = match attempts {
                0 => String::new(),
                1 => ", resumed once".to_owned(),
                _ => format!(", resumed {attempts} times"),
            };
            let fact = fact(&format!(" since {since}, to be done by {deadline}{resumed}: {message}"));
            fact.detail("deadline", deadline.to_string()).detail("attempts", attempts)
        } else {
            fact("")
        };
        fact.detail("since", since.to_string()).detail("message", message)
    }

    /// Describes the position of a promotion among the live members, unless it is the only one.
    fn place(&self, name: &str) -> Option<Fact> {
        let live = || self.decided.members.iter().rev().filter(|member| !member.viewed.is_terminal());
        let (position, length) = (live().position(|member| member.name() == name)? + 1, live().count());
        let place = Fact::new("place", FactState::Note, format!("place {position} of {length}, newest first"));
        (length > 1).then(|| place.detail("position", position).detail("length", length))
    }

    /// Lists the pending members below `index`, oldest first.
    fn supersedes(&self, index: usize, is_running: bool) -> Option<Fact> {
        let below = self.decided.members.iter().take(index);
        let names: Vec<_> = below.filter(|member| member.as_viewed().is_pending()).map(Member::name).collect();
        let text = format!("its {} supersedes {}", if is_running { "success" } else { "start" }, list(&names, ", "));
        (!names.is_empty()).then(|| Fact::new("supersedes", FactState::Note, text).detail("promotions", names))
    }

    /// Returns the promotion that supersedes the member at `index`: in this plan, or when it starts.
    pub(super) fn successor(&self, index: usize) -> Option<String> {
        let members = &self.decided.members;
        let member = members.get(index)?;
        let planned = self.decided.plan.steps.iter().find_map(|step| match &step.task {
            Task::Write(Write { op: Op::PatchStatus(merge), target, .. })
                if step.action.kind == Action::Supersede && target.name == member.name() =>
            {
                Some(merge.pointer("/status/supersededBy").and_then(|by| by.as_str()))
            }
            _ => None,
        });
        match planned {
            Some(by) => Some(by.unwrap_or("a newer promotion").to_owned()),
            None if member.as_viewed().is_pending() => {
                let yields = |higher: &Member| member.stored.has(&ROLLBACK_FROM) && yields_to_rollback(&higher.stored);
                let mut higher = members.iter().skip(index + 1).rev();
                higher.find(|higher| higher.as_viewed().may_start() && !yields(higher)).map(Member::name)
            }
            None => None,
        }
    }
}
