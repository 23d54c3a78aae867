//! Whether a version may enter a stage through git now (V45 to V49).
//!
//! [`objections`] is the one function that decides this. Promotion calls it when it offers a candidate, the domain `git` before
//! each commit, merge and commit status, and the review to tell an approver. Each caller passes the newest facts that it has.
//!
//! | module | has |
//! |---|---|
//! | `candidate` | the facts, and how they are read from Stages |
//! | `consent` | what people have decided |
//! | `history` | the objections that follow from what git has had |
//! | `soundness` | the objections to the versions themselves |
//! | `tags` | the order of two tags |
//! | `wait` | how long a version has run in its source |

mod candidate;
pub mod consent;
mod dates;
mod history;
mod soundness;
pub mod tags;
#[cfg(test)]
mod tests;
mod wait;

pub use candidate::{AppFacts, Candidate, Danger, Histories, Place, Purpose, Settings, SourceHealth};
pub use consent::{Consent, Origin};
pub use history::withdrawals;
pub use soundness::of_versions;
pub use wait::{DEFAULT_WAIT, Wait};

use crate::marks::configuration::Move;
use crate::release::versions::{Change, committed_changes, tag};

/// The key of the objection that a version has failed. Only a comment that names the version lifts it (V25, V98).
pub const FAILING: &str = "failing";
/// The key of the objection that nothing can show whether a version runs in its source (V79).
pub const UNCONFIRMABLE: &str = "unconfirmable";

/// What follows from an objection, from the mildest to the most final.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// A gate of a policy is closed. An open pull request stays.
    WaitsForGates,
    /// It has not run long enough in its source. An open pull request stays.
    WaitsForSource,
    /// A cluster of the stage itself does not answer. An open pull request stays.
    WaitsForCluster,
    /// A rollback of the stage, or of another one, has yet to reach git. An open pull request stays.
    WaitsForRollback,
    /// It waits until the cause ends, or until a person approves it. An open pull request stays.
    Held,
    /// It waits for an approval, and its pull request is closed.
    NeedsApproval,
    /// The stage has another source now, from which it has to be offered again.
    Outdated,
    /// Its source has gone back from it, so it is aborted.
    Withdrawn,
}

/// One reason why a version may not enter a stage now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Objection {
    pub effect: Effect,
    /// A sentence without a remedy. It stays the same while its cause lasts.
    pub text: String,
    /// What identifies its cause, if an approval covers that only after it was shown.
    pub key: Option<String>,
}

impl Objection {
    fn new(effect: Effect, text: impl Into<String>) -> Self {
        Self { effect, text: text.into(), key: None }
    }

    fn with_key(self, key: impl Into<String>) -> Self {
        Self { key: Some(key.into()), ..self }
    }
}

/// Returns why `candidate` may not enter its stage now, with the most final reason first. It may enter if there is none.
pub fn objections(candidate: &Candidate, histories: &Histories) -> Vec<Objection> {
    let mut all = Vec::new();
    if candidate.is_gated {
        all.push(Objection::new(Effect::WaitsForGates, format!("a gate of {} is closed", candidate.stage)));
    }
    if candidate.consent.origin == Origin::Return {
        return all;
    }
    let changes = committed_changes(&candidate.present, &candidate.versions);
    all.extend(history::of_components(candidate));
    if !changes.is_empty() {
        all.extend(candidate.lost_cluster.clone().map(|loss| Objection::new(Effect::WaitsForCluster, loss)));
        all.extend(candidate.awaited_rollback.clone().map(|text| Objection::new(Effect::WaitsForRollback, text)));
        all.extend(of_settings(candidate));
        all.extend(history::of_changes(candidate, histories, &changes));
        all.extend(of_source(candidate, &changes));
        let mut own = of_versions(candidate, &changes);
        // A revert in an earlier stage is both a withdrawal and a failure.
        own.retain(|new| all.iter().all(|known| !known.text.starts_with(&new.text)));
        all.extend(own);
        all.extend(of_configuration(candidate, histories));
        all.extend(changes.iter().filter_map(|change| of_repository(candidate, histories, change)));
    }
    all.sort_by_key(|objection| std::cmp::Reverse(objection.effect));
    all
}

/// Holds a promotion to the settings that the stage has now, which may have changed since it was offered (V48).
fn of_settings(candidate: &Candidate) -> Option<Objection> {
    let Candidate { stage, settings, consent, .. } = candidate;
    let sources = consent.source.as_ref().zip(settings.source.as_ref());
    if let Some((then, now)) = sources.filter(|(then, now)| then != now && consent.origin == Origin::Flow) {
        let text = format!("the version came from {then}, but the source of {stage} is now {now}");
        return Some(Objection::new(Effect::Outdated, text));
    }
    if settings.requires_approval && consent.lacks_approval {
        return Some(Objection::new(Effect::NeedsApproval, format!("{stage} now requires an approval")));
    }
    // A promotion that has ended takes no votes, so the version has to be offered again.
    candidate.lacks_votes.then(|| {
        Objection::new(Effect::Held, format!("{stage} now requires more approvals than this version has received"))
            .with_key("votes")
    })
}

/// Holds a version that came with configuration which the stage lacks, until a person has approved it with that list (V73).
fn of_configuration(candidate: &Candidate, histories: &Histories) -> Option<Objection> {
    if !candidate.settings.approves_configuration {
        return None;
    }
    histories.configuration.iter().rev().find_map(|comparison| {
        let key = format!("configuration:{}", comparison.digest);
        let is_approved = candidate.consent.covers(&key) || candidate.consent.covers_state(&key, comparison.since);
        let warning = comparison.warning(&candidate.stage)?;
        (!is_approved).then(|| Objection::new(Effect::Held, warning).with_key(key))
    })
}

/// Holds a version that the stage would take from a repository which its source has left (V80).
fn of_repository(candidate: &Candidate, histories: &Histories, change: &Change) -> Option<Objection> {
    let comparison = histories.configuration.last()?;
    let Move { component, version, in_source, in_stage } = (comparison.moves.iter())
        .find(|it| it.component == change.component && change.to.as_deref().map(tag) == Some(&it.version))?;
    let key = format!("repository:{component}={in_source},{in_stage}");
    let [new, old] = [in_source, in_stage].map(|it| if it.is_empty() { "the default repository" } else { it });
    let text = format!(
        "{source} takes {component} {version} from {new}, but {stage} would take it from {old}, since only the version is promoted",
        source = comparison.source,
        stage = candidate.stage
    );
    (!candidate.consent.covers(&key)).then(|| Objection::new(Effect::Held, text).with_key(key))
}

/// Holds a version that fails in its source, cannot be seen there, or has never had a pod (V46, V49, V79).
fn of_source(candidate: &Candidate, changes: &[Change]) -> Vec<Objection> {
    let Candidate { settings, consent, .. } = candidate;
    let Some(source) = &settings.source else { return Vec::new() };
    let mut all = Vec::new();
    let mut hold = |key: &str, text: String| all.push(Objection::new(Effect::Held, text).with_key(key));
    let SourceHealth { failing, unreachable, unconfirmable, without_pods, unread_namespace, .. } = &candidate.source;
    if let Some((cause, since)) = failing
        && !consent.accepts_failure(*since)
    {
        hold(FAILING, format!("the version is failing in {source}: {cause}"));
    }
    if let Some((cause, since)) = unreachable
        && !consent.covers_state("unreachable", *since)
    {
        hold("unreachable", format!("the version's health in {source} is unknown: {cause}"));
    }
    if let Some(cause) = unconfirmable
        && !consent.covers(UNCONFIRMABLE)
        && consent.origin != Origin::Person
    {
        hold(UNCONFIRMABLE, format!("nothing confirms that the version runs in {source}: {cause}"));
    }
    if let Some(namespace) = unread_namespace
        && settings.requires_running_pod
        && !consent.is_given()
    {
        let remedy = "an admin can grant that with `konfidence setup`";
        hold("no-pod", format!("Konfidence may not list the pods of {source} in the namespace {namespace} ({remedy})"));
    }
    let never_run = changes.iter().find(|change| without_pods.contains(&change.component));
    if let Some(Change { component, to: Some(version), .. }) = never_run
        && settings.requires_running_pod
        && !consent.is_given()
    {
        hold(
            "no-pod",
            format!("no pod has run {component} {version}, because its workloads in {source} are scaled to zero"),
        );
    }
    all
}
