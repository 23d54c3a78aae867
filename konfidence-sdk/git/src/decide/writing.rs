//! The next commit or pull request, and the end of the last one (V6 to V12).

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::internal::marks::Marked;
use konfidence_sdk_core::internal::marks::incidents::{DRIFT_CORRECTION, SUSPENDED};
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::text::OneLine;
use konfidence_types::deployer::DeployerReason::{GitFailed, WaitingForMerge};
use kube::ResourceExt;

use super::Pass;
use crate::PullRequestState::{Closed, Conflicting, Merged};
use crate::exchange::{Answer, is_open};
use crate::fields::{self, Values};
use crate::load::Placed;
use crate::record::{Edit, Pending, Phase, Release};
use crate::versions::versions_in_name;

const MESSAGE: &str = "{stage}: {action} {versions}";

impl Pass<'_> {
    pub(super) fn write(&mut self, answer: Option<&Answer>) {
        let goal = self.goal();
        if let Some(pending) = self.next.pending.clone() {
            let has_form = self.view.target.pull_request == (pending.phase == Phase::Proposing);
            let is_wanted = has_form && goal.as_ref().is_some_and(|(placed, _)| placed.id == pending.release.id);
            self.next.pending = self.settle(pending, is_wanted, answer);
        }
        // What has just been committed may change the goal, so that is recorded first.
        if let Some(answer) =
            answer.filter(|_| self.next.pending.is_none() && self.next.committed == self.view.record.committed)
        {
            self.begin(answer);
        }
        if self.next.pending != self.view.record.pending {
            self.next.serial += 1;
        }
    }

    fn agree(&self, one: &Values, other: &Values) -> bool {
        fields::differing(&self.view.target.fields, one, other).is_empty()
    }

    /// Returns what is still pending. Only values show that a change has arrived, because a squash changes authors and hashes.
    fn settle(&mut self, mut pending: Pending, mut is_wanted: bool, answer: Option<&Answer>) -> Option<Pending> {
        if let Some(answer) = answer {
            let request = answer.pull_request.as_ref();
            let state = request.map(|request| request.state);
            let stays_open = pending.phase == Phase::Proposing && request.is_some_and(is_open);
            let repository = self.view.target.url.trim_end_matches('/').trim_end_matches(".git");
            pending.number = request.map(|request| request.number);
            pending.release.link =
                request.map_or_else(|| format!("{repository}/commit/{}", answer.head), |request| request.url.clone());
            if !stays_open && (state == Some(Merged) || self.agree(&answer.values, &pending.release.values)) {
                self.commit(pending.release, answer);
                return None;
            }
            if pending.phase != Phase::Proposing {
                return None;
            }
            // A merge after a person's edit would mix versions that no gate has seen.
            is_wanted &= state != Some(Conflicting) && self.agree(&answer.values, &pending.replaced);
            if is_wanted && state == Some(Closed) {
                let closed = format!("its pull request {} was closed", pending.release.link);
                if self.view.is_active(&pending.release.id) {
                    self.obstacle = Some((GitFailed, format!("{closed}; reopen it, or promote another vector")));
                } else {
                    self.failure = Some(closed);
                }
            }
        }
        match pending.phase {
            Phase::Pushing if !is_wanted => {
                pending.phase = Phase::Fencing;
                pending.message = self.message("withdraw", &pending.release, &pending.replaced);
            }
            Phase::Proposing if !is_wanted => pending.phase = Phase::Closing,
            Phase::Proposing if pending.number.is_some() => {
                let refusal = answer.and_then(|answer| answer.auto_merge_refusal.as_ref());
                let refusal =
                    refusal.map(|why| format!("; auto-merge is refused: {}", foreign(why))).unwrap_or_default();
                self.obstacle.get_or_insert((
                    WaitingForMerge,
                    format!("the pull request {} waits for its merge{refusal}", pending.release.link),
                ));
            }
            _ => {}
        }
        Some(pending)
    }

    fn commit(&mut self, release: Release, answer: &Answer) {
        if !release.changed.is_empty() {
            self.refresh();
        }
        let commit = if self.agree(&answer.values, &release.values) { answer.head.clone() } else { String::new() };
        self.next.committed = Some(Release { commit, ..release });
        self.next.edit = None;
        self.next.serial += 1;
    }

    /// Returns the values that git has unless another writer has changed them. `None`: they are not known yet.
    fn expected(&self) -> Option<Values> {
        let view = self.view;
        let first = Some(&view.wanted).filter(|wanted| versions_in_name(&wanted.vector).is_some());
        match (&self.next.committed, view.active.as_ref().or(first)) {
            (Some(committed), _) => Some(committed.values.clone()),
            (None, Some(placed)) => self.values_of(placed)?.ok(),
            (None, None) => Some(Values::new()),
        }
    }

    /// Records values of another writer, and returns whether they hold up the next commit (V8).
    fn is_edited(&mut self, answer: &Answer) -> bool {
        let Some(expected) = self.expected() else { return true };
        if self.agree(&answer.values, &expected) {
            self.next.edit = None;
            if let Some(committed) = &mut self.next.committed {
                // This adds the fields that the target has gained since.
                committed.values.clone_from(&answer.values);
            }
            return false;
        }
        let resumed = self.view.stage.value(&DRIFT_CORRECTION).filter(|value| value != SUSPENDED);
        self.next.edit.take_if(|edit| edit.values != answer.values);
        let edit =
            self.next.edit.get_or_insert_with(|| Edit { values: answer.values.clone(), resumed: resumed.clone() });
        resumed.is_none() || edit.resumed == resumed
    }

    fn begin(&mut self, answer: &Answer) {
        let is_edited = self.is_edited(answer);
        let Some((goal, values)) = self.goal() else { return };
        if self.next.edit.is_none() && self.next.committed.as_ref().is_some_and(|committed| committed.id == goal.id) {
            return;
        }
        let release = self.release(goal, values, answer);
        if self.agree(&answer.values, &release.values) {
            return self.commit(release, answer);
        }
        if is_edited {
            return;
        }
        let action = if self.view.is_active(&goal.id) {
            "revert to"
        } else if self.view.is_rollback() {
            "roll back to"
        } else {
            "promote"
        };
        let attempt = fnv(&format!("{:?} {} {}", self.view.holder.uid(), self.next.serial, answer.head), 8);
        self.next.pending = Some(Pending {
            phase: if self.view.target.pull_request { Phase::Proposing } else { Phase::Pushing },
            parent: answer.head.clone(),
            replaced: answer.values.clone(),
            message: self.message(action, &release, &answer.values),
            branch: format!("konfidence/{}-{attempt}", goal.id),
            number: None,
            release,
        });
    }

    fn release(&self, goal: &Placed, own: Values, answer: &Answer) -> Release {
        let mut release = Release {
            id: goal.id.clone(),
            vector: goal.vector.clone(),
            values: answer.values.clone(),
            ..Release::default()
        };
        release.values.extend(own);
        let last = self.next.committed.as_ref();
        for earlier in last.map(|last| &last.values).into_iter().chain([&answer.values]) {
            let changed = fields::differing(&self.view.target.fields, earlier, &release.values);
            release.changed.extend(changed.into_iter().map(|field| field.component.clone()));
        }
        // What an unfinished release has changed is still to be seen, and what it has broken was not red before.
        let unfinished = last.filter(|last| !last.has_run);
        release.changed.extend(unfinished.into_iter().flat_map(|last| last.changed.clone()));
        for object in &self.view.observed {
            let mut before = object.before();
            if let Some(earlier) = unfinished.and_then(|last| last.before.get(&object.name.to_string())) {
                before.was_degraded &= earlier.was_degraded;
                before.drifting.retain(|resource| earlier.drifting.contains(resource));
            }
            release.before.insert(object.name.to_string(), before);
        }
        release
    }

    fn message(&self, action: &str, release: &Release, replaced: &Values) -> String {
        let view = self.view;
        let versions = fields::versions(&view.target.fields, &release.values).unwrap_or_default();
        let differing = fields::differing(&view.target.fields, replaced, &release.values);
        let changed = versions.iter().filter(|(name, _)| differing.iter().any(|field| field.component == **name));
        let changed: Vec<_> = changed
            .map(|(name, it)| format!("{name} {}", if it.tag.is_empty() { &it.digest } else { &it.tag }))
            .collect();
        let title = view
            .target
            .message
            .as_deref()
            .unwrap_or(MESSAGE)
            .replace("{action}", action)
            .replace("{stage}", &view.stage.name_any());
        let mut lines = vec![
            title.replace("{versions}", &changed.join(", ")),
            String::new(),
            format!("Vector: {}", release.vector),
        ];
        if let Some(abort) = view.abort() {
            lines.push(format!("Reason: {abort}"));
        } else if let Some(promotion) = view.promotion.as_ref().filter(|_| release.id == view.wanted.id) {
            lines.push(format!("Promotion: {}", promotion.name_any()));
            lines.extend(view.approvers().iter().map(|approver| format!("Approved-by: {approver}")));
        }
        lines.iter().map(|line| OneLine(line).to_string()).collect::<Vec<_>>().join("\n")
    }
}
