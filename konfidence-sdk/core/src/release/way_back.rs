//! Where a stage can go back to (V74).
//!
//! [`way_back`] is the one function that decides this, for a person's rollback, for a failed watch, and for an automatic revert. It
//! judges whole vectors. A single image that the stage has taken back holds only the promotion to later stages.

use kube::Resource;

use crate::marks::apps::{IN_GIT, InGit};
use crate::marks::journal::{Decision, JOURNAL};
use crate::marks::ledger::{LEDGER, Ledger};
use crate::marks::version_history::VersionHistory;
use crate::marks::{Abort, FailedVector, Marked, ROLLED_BACK, UNPROVEN};
use crate::release::versions::{VERSIONS, Versions, committed_changes};

/// A vector that a stage has run.
#[derive(Clone, Debug, PartialEq)]
pub struct Earlier {
    /// The vector to go back to. For an app, it has the components that the app has today.
    pub vector: String,
    /// The vector as the stage has had it.
    pub original: String,
    /// Why the stage does not go back to it unless a person names it.
    pub flaw: Option<Flaw>,
    /// Whether going back to it undoes the commit of another writer, which only a person may do (V31).
    pub undoes_commit: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Flaw {
    /// It has none of the components that the stage has today.
    DoesNotFit,
    /// It has the versions that git has.
    ChangesNothing,
    /// The stage itself has gone back from it.
    TakenBack,
    /// It was failing when it was last seen, or has failed its watch. With the cause.
    Failed(String),
}

/// Returns whether a stage that has had the versions in `history`, newest first, had `one` before it first had `other`.
pub fn is_earlier(history: &[&str], one: &str, other: &str) -> bool {
    let first = |version| history.iter().rposition(|it| *it == version);
    first(one).zip(first(other)).is_some_and(|(one, other)| one > other)
}

/// Returns whether a stage with this `history`, newest first, has returned to an earlier version since it last had `version`.
pub fn has_returned_past(history: &[&str], version: &str) -> bool {
    history.iter().take_while(|it| **it != version).any(|later| is_earlier(history, later, version))
}

/// Returns the `activated` vectors of `stage` other than `from`, newest first and each once.
pub fn way_back(stage: &impl Resource, activated: &[String], from: &str) -> Vec<Earlier> {
    let (ledger, in_git) = (Ledger::of(stage), InGit::of(stage));
    let is_app = stage.has(&IN_GIT);
    let history = if is_app { VersionHistory::of(stage) } else { VersionHistory::default() };
    let rolled_back = stage.value(&ROLLED_BACK).unwrap_or_default();
    // A return counts as soon as the Stage asks for it, unless it is aborted.
    let asked_for = Abort::of(stage, from).is_none().then_some(from);
    let had: Vec<_> = asked_for.into_iter().chain(activated.iter().map(String::as_str)).collect();
    let is_taken_back = |vector: &String| {
        ablate!(ForgetsWhatWasTakenBack => return false);
        rolled_back.contains(vector)
            || Versions::in_name(vector).is_some_and(|all| history.has_gone_back_from(&all))
            || !is_app && has_returned_past(&had, vector)
    };
    let of_versions = |vector: &str| {
        ablate!(AnyVectorIsAChange => return None);
        let (present, versions) = ledger.versions(from).zip(ledger.versions(vector)).filter(|_| stage.has(&LEDGER))?;
        if versions.iter().all(|(component, _)| present.get(component).is_none()) {
            return Some(Flaw::DoesNotFit);
        }
        committed_changes(&present, &versions).is_empty().then_some(Flaw::ChangesNothing)
    };
    let mut all = Vec::<Earlier>::new();
    for original in activated.iter().filter(|vector| *vector != from) {
        let vector = if is_app { fitted(original, from) } else { original.clone() };
        if all.iter().any(|newer| newer.vector == vector) {
            continue;
        }
        let flaw = of_versions(original)
            .or_else(|| [original, &vector].into_iter().any(is_taken_back).then_some(Flaw::TakenBack))
            .or_else(|| failure(stage, &ledger, original).map(Flaw::Failed));
        let undoes_commit = in_git.is_behind_adoption(original);
        all.push(Earlier { vector, original: original.clone(), flaw, undoes_commit });
    }
    all
}

/// Returns how `vector` has failed in `stage`.
fn failure(stage: &impl Resource, ledger: &Ledger, vector: &str) -> Option<String> {
    ablate!(ForgetsLateCrashes => return None);
    if let Some(failed) = FailedVector::of(stage, vector) {
        return Some(failed.cause);
    }
    let of_watch = || {
        stage.value(&UNPROVEN)?.iter().find(|unproven| *unproven == vector)?;
        let mut own = stage.value(&JOURNAL)?.into_iter().filter(|entry| entry.vector == vector);
        own.find_map(|entry| if let Decision::Recalled(cause) = entry.decision { Some(cause) } else { None })
    };
    // The ledger keeps fewer vectors than the Stage.
    let of_version = || ledger.failures.iter().filter(|it| it.vector == vector).find_map(|it| it.cause.clone());
    let Some(entry) = ledger.entry(vector) else {
        return of_version().or_else(of_watch).filter(|_| stage.has(&LEDGER));
    };
    entry.failure.as_ref().map(|failure| failure.cause.clone()).or_else(of_watch)
}

/// Returns the `earlier` vector of an app with the components of the `present` one. A component that it lacks stays as it is.
pub fn fitted(earlier: &str, present: &str) -> String {
    let (Some(old), Some(new)) = (earlier.strip_prefix(VERSIONS), present.strip_prefix(VERSIONS)) else {
        return earlier.into();
    };
    let name = |entry: &str| entry.split('=').next().map(str::to_owned);
    let of_earlier = |entry: &str| old.split(',').find(|own| name(own) == name(entry));
    if !new.split(',').any(|entry| of_earlier(entry).is_some()) {
        return earlier.into();
    }
    let entries: Vec<_> = new.split(',').map(|entry| of_earlier(entry).unwrap_or(entry)).collect();
    format!("{VERSIONS}{}", entries.join(","))
}

#[cfg(test)]
mod tests {
    use konfidence_types::{Stage, StageSpec};
    use serde_json::json;

    use super::*;
    use crate::marks::version_history::VERSION_HISTORY;

    /// Returns the way back of an app whose git log has these vectors, all of which were active.
    fn shown(log: &str, annotations: &[(&str, serde_json::Value)]) -> String {
        let mut vectors: Vec<_> = log.split(' ').map(|versions| format!("{VERSIONS}{versions}")).collect();
        let mut history = VersionHistory::default();
        for vector in &vectors {
            history.record("c", &Versions::in_name(vector).unwrap());
        }
        vectors.reverse();
        let mut stage = Stage::new("web", StageSpec::default());
        stage.put(&IN_GIT, Some(&InGit::default()));
        stage.put(&LEDGER, Some(&Ledger::default()));
        stage.put(&VERSION_HISTORY, Some(&history));
        let further = annotations.iter().map(|(name, value)| (format!("konfidence.cloud/{name}"), value.to_string()));
        stage.metadata.annotations.get_or_insert_default().extend(further);
        let all = way_back(&stage, &vectors, &vectors[0]).into_iter().map(|earlier| {
            let flaw = earlier.flaw.map(|flaw| format!(":{flaw:?}")).unwrap_or_default();
            earlier.vector.replace(VERSIONS, "") + &flaw
        });
        all.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn v74_the_way_back_judges_whole_vectors() {
        for (log, expected) in [
            ("a=1 a=2 a=3", "a=2 a=1"),
            ("a=1 a=2 a=1 a=3", "a=1 a=2:TakenBack"),
            ("a=1,b=1 a=1,b=2 a=2,b=1", "a=1,b=2 a=1,b=1"),
            ("a=1,b=1 a=1,b=2 a=1,b=1 a=2,b=1", "a=1,b=1 a=1,b=2:TakenBack"),
            ("a=1 a=2 a=2,b=7", "a=2,b=7:ChangesNothing a=1,b=7"),
            ("a=1,b=7 a=2,b=7 a=2", "a=2:ChangesNothing a=1"),
            ("a=1 b=1", "a=1:DoesNotFit"),
        ] {
            assert_eq!(shown(log, &[]), expected, "{log}");
        }
    }

    #[test]
    fn g30_any_return_to_an_earlier_vector_takes_the_later_ones_back() {
        // The vectors that were active, oldest first, the one that the Stage asks for, and those that it can go back to.
        for (activated, from, expected) in [
            ("1 2 3", "3", "2 1"),
            ("1 2 3 2", "2", "1"),
            ("1 2 3", "2", "1"),
            ("1 2 3 1 4", "4", "1"),
            ("1 2 1 2", "2", "1"),
            ("1 2 1 2 3", "3", "2 1"),
            ("1 2 1", "1", ""),
        ] {
            let activated: Vec<_> = activated.rsplit(' ').map(String::from).collect();
            let all = way_back(&Stage::new("web", StageSpec::default()), &activated, from);
            let good: Vec<_> = all.iter().filter(|it| it.flaw.is_none()).map(|it| &*it.vector).collect();
            assert_eq!(good.join(" "), expected, "{activated:?}");
        }
    }

    #[test]
    fn v74_a_crash_a_watch_and_a_rollback_are_remembered() {
        let vector = "git//versions:a=2";
        let failure = json!({"since": "2027-01-04T10:00:00Z", "cause": "crash"});
        let ledger = |failure| ("versions", json!({"entries": [{"vector": vector, "failure": failure}]}));
        let decision = json!({"recalled": "errors"});
        let recall =
            json!({"generation": 2, "vector": vector, "retries": 0, "time": failure["since"], "decision": decision});
        let journal = ("journal", json!([recall]));
        for (annotations, expected) in [
            (vec![ledger(failure.clone())], r#"a=2:Failed("crash") a=1"#),
            (vec![ledger(json!(null)), journal.clone(), ("unproven", json!([vector]))], r#"a=2:Failed("errors") a=1"#),
            (vec![ledger(json!(null)), journal], "a=2 a=1"),
            (vec![("rolled-back", json!([vector]))], "a=2:TakenBack a=1"),
        ] {
            assert_eq!(shown("a=1 a=2 a=3", &annotations), expected);
        }
    }
}
