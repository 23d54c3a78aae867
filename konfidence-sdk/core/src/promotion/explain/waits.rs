//! The reasons why a live promotion waits.

use std::fmt::Display;

use super::{Explainer, REMEDY, phrases};
use crate::kernel::FactState::{self, Blocked, Note, Waiting};
use crate::kernel::gate::Verdict;
use crate::kernel::{Fact, Remedy, Seen};
use crate::marks::holds::OFFER;
use crate::marks::{Marked, has_application, has_withdrawn};
use crate::promotion::decide::apps::amended_request;
use crate::promotion::decide::member::Member;
use crate::promotion::decide::off_target_message;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::missing::Missing;
use crate::promotion::snapshot::promoted_stage;
use crate::promotion::snapshot::verify::Check;
use crate::store::{Key, Unreadable};

impl Explainer<'_> {
    /// Returns everything that the member at `index` waits for. `None` is a promotion that is not a member.
    pub(super) fn waits(&self, index: Option<usize>) -> Vec<Fact> {
        if let Some(object) = self.unreadable() {
            return vec![unreadable(object)];
        }
        if self.owner_differs() {
            return vec![stale_view(&Check::Owner)];
        }
        let Some((index, member)) = index.and_then(|index| Some((index, self.decided.members.get(index)?))) else {
            return vec![wait(Note, "Owner", "belongs to another config than the one of that name, and never starts")];
        };
        if let Some(refusal) = self.facts.memory.refusal_of(&member.name(), self.facts.now) {
            vec![wait(Blocked, "Refused", format!("{refusal}; {REMEDY}"))]
        } else if member.viewed == Phase::InProgress {
            self.execution_wait(&member.as_viewed()).into_iter().collect()
        } else if member.is_deleting() {
            vec![wait(Note, "Deletion", "is being deleted; nothing is done with it any more")]
        } else if member.viewed == Phase::Unknown {
            let text = "has an unknown result: it is never executed, and the next one that starts supersedes it";
            vec![wait(Note, "UnknownResult", text)]
        } else if member.phase == Phase::Superseded {
            Vec::new()
        } else if self.facts.snapshot.config.found().is_some() && self.decided.config().is_none() {
            vec![wait(Note, "ConfigDeletion", "is deleted with its config, which is being deleted")]
        } else {
            self.start_waits(index, &member.as_viewed())
        }
    }

    /// Returns what keeps a pending member from starting; mirrors `decide/choose.rs`.
    fn start_waits(&self, index: usize, member: &Member) -> Vec<Fact> {
        let now = self.facts.now;
        let mut waits = Vec::new();
        if !member.approval_is_open() {
            waits.push(self.approval_wait(member));
        }
        waits.extend(self.source_wait(index));
        let stage = self.facts.snapshot.target_stage(&member.stored.spec.target);
        if let Some(link) = stage.as_ref().ok().and_then(|stage| amended_request(member, stage)) {
            let text =
                format!("waits until pull request {link} is merged or closed, because someone added changes to it");
            waits.push(wait(Blocked, "PullRequest", text));
        }
        if stage.as_ref().is_ok_and(|stage| self.decided.waits_for_rollback(member, stage)) {
            waits.push(self.rollback_wait(member));
        } else if stage.is_ok_and(|stage| !self.decided.is_cleared_to_start(member, stage)) {
            waits.push(wait(Waiting, "Policy", "waits for the gates of its Stage"));
        }
        if self.decided.is_suspended() {
            waits.push(wait(Blocked, "Resume", "waits until the config is resumed"));
        }
        if self.decided.awaits_config() {
            waits.push(wait(Blocked, "Config", "waits until its config is restored or created again"));
        }
        let running = self.decided.members.iter().find(|other| other.viewed == Phase::InProgress);
        if let Some(running) = running.map(Member::as_viewed) {
            let (name, since, deadline) = (running.name(), running.since(now).unwrap_or(now), running.deadline(now));
            let text = format!("waits for the end of {name}, in progress since {since}, retired at {deadline}");
            waits.push(wait(Waiting, "InProgress", text).until(deadline).detail("promotion", name));
        }
        if let Some(newer) = self.successor(index) {
            let text = format!("is superseded by {newer} as soon as that starts");
            waits.push(wait(Waiting, "Newer", text).detail("promotion", newer));
        } else if let Err(missing) = self.facts.snapshot.target_stage(&member.stored.spec.target) {
            waits.push(target(missing));
        }
        waits
    }

    fn rollback_wait(&self, member: &Member) -> Fact {
        let text = format!("{} waits until the stage's rollback has run", member.vector());
        match self.decided.members.iter().rfind(|other| other.is_waiting_rollback()) {
            Some(rollback) => wait(Blocked, "Rollback", format!("{text}, or is rejected")).remedied([Remedy::Reject {
                namespace: self.facts.key.namespace().into(),
                promotion: rollback.name(),
            }]),
            None => {
                wait(Blocked, "Rollback", format!("{text}, or is aborted, as it is when its pull request is closed"))
            }
        }
    }

    /// Nobody is asked to approve a release of an application that its source has rolled back.
    fn approval_wait(&self, member: &Member) -> Fact {
        let (namespace, promotion, spec) = (self.facts.key.namespace().into(), member.name(), &member.stored.spec);
        let source = self.facts.snapshot.source_stage(&spec.source).ok().flatten();
        if source.is_some_and(|source| has_application(source) && has_withdrawn(source, &spec.vector)) {
            let text =
                format!("was rolled back in the source stage {}, but still waits for approval here", spec.source.name);
            return wait(Blocked, "Approval", text).remedied([Remedy::Reject { namespace, promotion }]);
        }
        let text = match member.stored.value(&OFFER).filter(|offer| !offer.approval_reasons.is_empty()) {
            Some(offer) => format!("waits for approval, because {}", offer.approval_reasons.join("; ")),
            None => "waits for approval".into(),
        };
        wait(Blocked, "Approval", text).remedied([Remedy::Approve { namespace, promotion }])
    }

    /// Returns what the source gate of a pending member waits for; mirrors `decide/source_gate.rs`.
    fn source_wait(&self, index: usize) -> Option<Fact> {
        let member =
            self.decided.members.get(index).filter(|it| (it.waits_for_source() || it.is_closing) && !it.is_opening)?;
        let snapshot = self.facts.snapshot;
        Some(match snapshot.source_gate(&member.stored, self.facts.now) {
            Verdict::Wait { reason, message, until } | Verdict::Unknown { reason, message, until } => {
                wait(Waiting, reason, message).until(until)
            }
            Verdict::Closed { reason, message } => wait(Blocked, reason, message),
            Verdict::Open => {
                let stage = snapshot.source_stage(&member.stored.spec.source).ok()??;
                stale_view(&Check::Serving(Key::of(stage)))
            }
        })
    }

    /// Returns what an execution without steps in the plan waits for; mirrors `decide/execute.rs`.
    fn execution_wait(&self, member: &Member) -> Option<Fact> {
        let (snapshot, now, reference) = (self.facts.snapshot, self.facts.now, &member.stored.spec.target);
        let is_overdue = now >= member.deadline(now);
        let (stored, resolved) = (promoted_stage(&member.stored), snapshot.target_key(reference));
        if let Some(stored) = stored.as_ref().filter(|stored| resolved.as_ref().ok() != Some(*stored)) {
            return Some(wait(Blocked, "Reference", off_target_message(reference, stored, &resolved)));
        }
        let key = match (stored, snapshot.target_stage(reference)) {
            (Some(key), _) => key,
            (None, Ok(stage)) => Key::of(&**stage),
            (None, Err(missing)) => return Some(target(missing)),
        };
        let stage = match snapshot.stages.get(&key) {
            Some(Seen::Found(stage)) => stage,
            Some(Seen::Unreadable(stage)) => return Some(unreadable(stage)),
            _ if is_overdue => return Some(stale_view(&Check::Gone(key))),
            _ => return Some(target(format!("Stage {key} does not exist"))),
        };
        if snapshot.has_unreadable_record(stage) {
            return Some(target(Missing::Record { stage: key, config: snapshot.key.name().to_owned() }));
        }
        let Some(last) = member.last_attempt(now).filter(|last| last.waits_until(now).is_some()) else {
            return stage
                .metadata
                .deletion_timestamp
                .is_some()
                .then(|| target(format!("Stage {key} is being deleted")));
        };
        let (attempt, until) = (last.number.saturating_add(1), last.next_not_before());
        let back_off = if is_overdue || !member.gate_is_open() {
            let why = match (is_overdue, member.approval_is_open()) {
                (true, _) => "past its deadline",
                (false, true) => "not through its source gate",
                (false, false) => "not approved",
            };
            let text = format!("is {why} and cannot be retired before its Stage is fenced");
            wait(Waiting, "Fence", format!("{text}; attempt {attempt} at {until}"))
        } else {
            wait(Waiting, "Attempt", format!("waits for attempt {attempt} to write its Stage, at {until}"))
        };
        Some(back_off.until(until).detail("attempt", attempt))
    }
}

fn wait(state: FactState, reason: &'static str, text: impl Into<String>) -> Fact {
    Fact::new("wait", state, text).reason(reason)
}

fn target(missing: impl Display) -> Fact {
    wait(Waiting, "Target", format!("waits for its target: {missing}"))
}

fn unreadable(Unreadable { object, .. }: &Unreadable) -> Fact {
    let text = format!("waits until {object}, which does not parse, is corrected or Konfidence is upgraded");
    wait(Blocked, "Unreadable", text).object(object.clone())
}

fn stale_view(check: &Check) -> Fact {
    let text = format!("waits until the view has caught up with what was read live: {}", phrases::check(check));
    wait(Waiting, "StaleView", text)
}
