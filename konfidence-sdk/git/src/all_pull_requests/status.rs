//! The status of another's pull request, and the line that describes it (V53).

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::release::proposed::{ClosedGate, ProposedChange};
use konfidence_sdk_core::release::versions::{abbreviated, tag};

use super::MAX_PULL_REQUESTS;
use super::load::{Case, View, has_all};
use super::survey::{Content, Open};
use crate::GatesStatus;
use crate::review::{LandscapeStage, run_of};
use crate::setup::flow_to;
use crate::setup::internal::flow_of;

/// The length of a description that every host shows.
const MAX_LENGTH: usize = 140;
const SHARED: &str = "Shared files, such as a Kustomize base, were not examined";

/// Returns the statuses by the numbers of their pull requests. One whose head has not been read gets none.
pub(super) fn of_all(view: &View, now: Timestamp) -> BTreeMap<u64, GatesStatus> {
    // A status belongs to a commit, which may be the head of several pull requests. The strictest decides, and ours keep theirs.
    let mut by_head = BTreeMap::<_, Vec<&Open>>::new();
    for open in &view.last.open {
        by_head.entry(&open.listed.request.head).or_default().push(open);
    }
    let mut statuses = BTreeMap::new();
    for same in by_head.into_values().filter(|same| !same.iter().any(|open| open.is_among(&view.own))) {
        let each = same.iter().map(|open| of_one(view, open, now));
        if let Some(status) =
            each.min_by_key(|status| status.as_ref().map_or(1, |it| 2 * u8::from(it.is_open))).flatten()
        {
            statuses.extend(same.iter().map(|open| (open.listed.request.number, status.clone())));
        }
    }
    statuses
}

fn of_one(view: &View, open: &Open, now: Timestamp) -> Option<GatesStatus> {
    Some(match &open.content {
        Content::NotRead => return None,
        Content::Read(effects) => of_cases(view.cases.get(&open.listed.request.number)?, effects.has_shared_files, now),
        Content::Refused(why) => GatesStatus::closed(format!("Not examined, because {why}")),
        Content::Failed(_) => GatesStatus::closed(
            "Konfidence has not checked the gates yet, because it could not read this pull request's changes from git",
        ),
        Content::BeyondLimit => GatesStatus::closed(format!(
            "Konfidence has not examined this pull request, because more than \
             {MAX_PULL_REQUESTS} are open; close some of them"
        )),
    })
}

fn of_cases(cases: &[Case], has_shared_files: bool, now: Timestamp) -> GatesStatus {
    if cases.is_empty() {
        return GatesStatus::open(format!(
            "No gate applies: the changed files belong to no stage after the first stage. {SHARED}"
        ));
    }
    if let Some(case) = cases.iter().find(|case| case.closed_gates.is_none()) {
        return GatesStatus::closed(format!(
            "Konfidence cannot check the gates yet, because {stage} has not been set up; see konfidence status",
            stage = case.name()
        ));
    }
    let is_closed = |case: &&Case| case.is_gated();
    if let Some(case) = cases.iter().filter(is_closed).min_by_key(|case| case.versions.is_empty()) {
        return GatesStatus::closed(case.why_closed(now));
    }
    if let Some((case, objection)) =
        cases.iter().find_map(|case| Some((case, case.objections(now).into_iter().next()?)))
    {
        return GatesStatus::closed(format!("Held in {}: {}", case.address.landscape, objection.text));
    }
    let stages: BTreeSet<_> = cases.iter().map(|case| &case.address.landscape).collect();
    let mut text = format!("The gates of {} are open", first_of(stages, 3, ", "));
    let evidence: Vec<_> = cases.iter().filter_map(|case| case.evidence(now)).collect();
    if let Some((_, first)) = evidence.iter().min_by_key(|(has_run, _)| *has_run) {
        text = format!("{text}; {first}");
    }
    if evidence.len() > 1 {
        let without_run = evidence.iter().filter(|(has_run, _)| !has_run).count();
        text = format!(
            "{text}; {count} of {total} version changes have run in their source stage",
            count = evidence.len() - without_run,
            total = evidence.len()
        );
    }
    GatesStatus::open(if has_shared_files { format!("{text}. {SHARED}") } else { text })
}

impl Case {
    fn name(&self) -> String {
        let (landscape, name) = (&self.address.landscape, &self.address.name);
        if landscape == name { name.clone() } else { format!("{landscape}/{name}") }
    }

    fn is_gated(&self) -> bool {
        self.closed_gates.as_ref().is_none_or(|gates| !gates.is_empty())
    }

    fn why_closed(&self, now: Timestamp) -> String {
        let gates = self.closed_gates.as_deref().unwrap_or_default();
        // Of all gates, only that of the votes waits for something that the author has to begin.
        let gate = gates.iter().find(|gate| gate.counts_votes).or(gates.first()).cloned().unwrap_or_default();
        let evidence = self.evidence(now).map(|(_, text)| format!("; {text}")).unwrap_or_default();
        if let Some(command) = self.command_for_votes(&gate) {
            return format!("{} needs approvals: {command}{evidence}", self.address.landscape);
        }
        let more = if gates.len() > 1 { format!(" and {} more", gates.len() - 1) } else { String::new() };
        let cause = format!("{} is held by {}{more}: {}", self.address.landscape, gate.name, gate.message);
        let room = MAX_LENGTH.saturating_sub(evidence.chars().count()).max(MAX_LENGTH / 2);
        if cause.chars().count() <= room { cause + &evidence } else { format!("{cause:.0$}…{evidence}", room - 1) }
    }

    fn command_for_votes(&self, gate: &ClosedGate) -> Option<String> {
        let ProposedChange::Versions { vector, .. } = &self.change else { return None };
        let (project, landscape) = (&self.address.project, &self.address.landscape);
        let app = self.stages.first().filter(|_| gate.counts_votes)?.app();
        Some(if gate.has_promotion {
            format!(
                "konfidence approve {} --to {landscape} -n {project}",
                app.unwrap_or(&self.versions.first()?.component)
            )
        } else {
            let flow = app.map_or(flow_to(landscape), |app| flow_of(app, landscape));
            format!("konfidence promote {flow} {vector} -n {project}")
        })
    }

    /// Returns whether its versions have run in the stage before, and a sentence about that. `None`: it changes no version.
    fn evidence(&self, now: Timestamp) -> Option<(bool, String)> {
        if self.change == ProposedChange::UnknownVersions {
            return Some((
                false,
                format!("a version for {stage} is unreadable in this pull request", stage = self.name()),
            ));
        }
        let first = self.versions.first()?;
        let more =
            if self.versions.len() > 1 { format!(" with {} more", self.versions.len() - 1) } else { String::new() };
        let subject = format!("{} {:.32}{more}", first.component, abbreviated(tag(first.to.as_deref()?)));
        let [own, source, before @ ..] = &self.stages[..] else {
            return Some((false, format!("no earlier stage has a record of {subject}")));
        };
        if let Some(failure) = self.failures().iter().find(|failure| failure.cause.is_none()) {
            return Some((false, failure.to_string()));
        }
        let runs_in = |stage: &LandscapeStage| {
            let entries = stage.ledger.entries.iter();
            let same =
                entries.filter(|it| stage.ledger.versions(&it.vector).is_some_and(|all| has_all(&all, &self.versions)));
            same.filter_map(|entry| run_of(&entry.vector, stage, own, now)).collect::<Vec<_>>()
        };
        let (runs, name) = (runs_in(source), &source.landscape);
        let was_there = VersionHistory::of(&*source.stage).entry(&first.component, first.to.as_deref()?).is_some();
        let elsewhere = before.iter().find(|stage| runs_in(stage).iter().any(|run| run.has_run));
        // No text has a duration, because each change of it would be a further status.
        let text = match elsewhere {
            _ if runs.first().is_some_and(|run| run.has_failed) => format!("{subject} has failed in {name}"),
            _ if runs.iter().any(|run| run.has_run) => return Some((true, format!("{subject} has run in {name}"))),
            _ if was_there || !runs.is_empty() => format!("{subject} is not confirmed to have run in {name}"),
            Some(stage) => format!("{subject} has run in {}, but not in {name}", stage.landscape),
            None => format!("{subject} has not run in {name}"),
        };
        Some((false, text))
    }
}
