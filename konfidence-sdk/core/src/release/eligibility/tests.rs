use std::collections::BTreeSet;

use jiff::Timestamp;

use super::Effect::{Held, NeedsApproval, Outdated, WaitsForCluster, WaitsForGates, WaitsForRollback, Withdrawn};
use super::*;
use crate::marks::configuration::Comparison;
use crate::marks::version_history::VersionHistory;
use crate::release::versions::Versions;

type Change = fn(&mut Case);

/// The app `web` on its way from staging to prod. All stages had 1, and dev and staging have gone on to 2.
struct Case {
    candidate: Candidate,
    histories: Histories,
}

fn web(version: char) -> Versions {
    Versions::from_iter([("web", version)])
}

/// Returns the history of a log in which each digit is a version.
fn history(log: &str) -> VersionHistory {
    let mut history = VersionHistory::default();
    log.chars().for_each(|version| history.record("c", &web(version)));
    history
}

fn at(second: i64) -> Option<Timestamp> {
    Timestamp::from_second(second).ok()
}

impl Case {
    fn new(change: Change) -> Self {
        let candidate = Candidate {
            stage: "prod".into(),
            versions: web('2'),
            present: web('1'),
            present_vector: "web=1".into(),
            settings: Settings {
                source: Some("staging".into()),
                requires_approval: false,
                requires_running_pod: false,
                approves_configuration: false,
            },
            is_gated: false,
            lacks_votes: false,
            lost_cluster: None,
            awaited_rollback: None,
            source: SourceHealth::NO_SOURCE,
            app: Some(AppFacts { has_skipped_gates: false, at_set_up: Vec::new() }),
            failures: Vec::new(),
            is_retried: false,
            dangers: Vec::new(),
            consent: Consent { source: Some("staging".into()), lacks_approval: true, ..Consent::default() },
        };
        let earlier = vec![("staging".into(), history("12")), ("dev".into(), history("12"))];
        let mut case = Self { candidate, histories: Histories { earlier, ..Histories::of_own(history("1")) } };
        change(&mut case);
        case
    }

    fn log(&mut self, stage: &str, log: &str) {
        self.histories.earlier.iter_mut().find(|(name, _)| name == stage).unwrap().1 = history(log);
    }

    fn fail_since(&mut self, second: i64) {
        self.candidate.source.failing = Some(("CrashLoopBackOff".into(), at(second)));
    }

    fn move_to(&mut self, repository: &str) {
        let (component, version) = ("web".into(), "2".into());
        let moves = vec![Move { component, version, in_source: repository.into(), in_stage: "old/web".into() }];
        self.histories.configuration = vec![Comparison { source: "staging".into(), moves, ..Comparison::default() }];
    }

    /// A person approves at second 10, and is shown what speaks against the candidate at this moment.
    fn approve(&mut self) {
        let shown = objections(&self.candidate, &self.histories).into_iter().filter_map(|objection| objection.key);
        let consent = &mut self.candidate.consent;
        (consent.lacks_approval, consent.decided_at) = (false, at(10));
        (consent.shown, consent.replaces) = (Some(shown.collect()), Some(self.candidate.present_vector.clone()));
    }

    fn effect(&self) -> Option<Effect> {
        objections(&self.candidate, &self.histories).first().map(|first| first.effect)
    }
}

/// What has happened, its effect and its text, and whether a plain approval that is shown this lets the version pass.
const CAUSES: [(Change, Effect, &str, bool); 20] = [
    (|it| it.candidate.is_gated = true, WaitsForGates, "a gate of prod is closed", false),
    (|it| it.candidate.lost_cluster = Some("eu is down".into()), WaitsForCluster, "eu is down", false),
    (|it| it.candidate.awaited_rollback = Some("it goes first".into()), WaitsForRollback, "it goes first", false),
    (|it| it.fail_since(5), Held, "is failing in staging: CrashLoopBackOff", false),
    (|it| it.candidate.source.unreachable = Some(("timeout".into(), at(5))), Held, "in staging is unknown", true),
    (|it| it.candidate.source.unconfirmable = Some("a parent".into()), Held, "runs in staging: a parent", true),
    (|it| it.move_to("new/web"), Held, "staging takes web 2 from new/web, but prod would take it from old/web", true),
    (|it| it.histories.fault = Some("timeout".into()), Held, "version history cannot be read from git", true),
    (
        |it| {
            (it.candidate.settings.requires_running_pod, it.candidate.source.without_pods) =
                (true, ["web".into()].into());
        },
        Held,
        "no pod has run web 2",
        true,
    ),
    (|it| it.candidate.settings.requires_approval = true, NeedsApproval, "prod now requires an approval", true),
    (|it| it.log("dev", "121"), NeedsApproval, "dev has reverted web 2", true),
    (|it| it.log("dev", "0120"), NeedsApproval, "dev has reverted web 2", true),
    (|it| it.log("dev", "1213"), NeedsApproval, "dev has reverted web 2", true),
    (|it| it.log("staging", "1212"), NeedsApproval, "staging has reverted web 2 in the past", true),
    (|it| it.log("dev", "34"), NeedsApproval, "the known git history of dev does not show", true),
    (|it| it.log("staging", "02"), NeedsApproval, "staging did not have web 1 before 2", true),
    (|it| it.histories.own = history("121"), NeedsApproval, "web 2 was in this stage before", true),
    (
        |it| it.candidate.app.as_mut().unwrap().at_set_up = vec![web('2')],
        NeedsApproval,
        "when Konfidence first saw the app",
        true,
    ),
    (|it| it.candidate.consent.source = Some("qa".into()), Outdated, "qa, but the source of prod is now", false),
    (|it| it.log("staging", "121"), Withdrawn, "staging has reverted web 2", false),
];

#[test]
fn v46_v47_v48_v49_what_holds_a_version_and_what_an_approval_lifts() {
    for (change, effect, text, is_lifted) in CAUSES {
        let mut case = Case::new(change);
        let found = objections(&case.candidate, &case.histories);
        assert!(found[0].effect == effect && found[0].text.contains(text), "{text}: {found:?}");
        case.approve();
        assert_eq!(case.effect(), (!is_lifted).then_some(effect), "{text}");
    }
}

#[test]
fn v47_only_the_gates_hold_a_revert_or_a_rollback() {
    for (change, effect, text, _) in CAUSES {
        let mut case = Case::new(change);
        case.candidate.consent.origin = Origin::Return;
        assert_eq!(case.effect(), Some(effect).filter(|effect| *effect == WaitsForGates), "{text}");
    }
}

#[test]
fn v47_an_approval_does_not_cover_what_happens_later() {
    // What the approver was shown, and what has happened afterwards.
    let cases: [(Change, Change); 7] = [
        (|it| it.move_to("new/web"), |it| it.move_to("third/web")),
        (|_| {}, |it| it.fail_since(11)),
        (|_| {}, |it| it.candidate.source.unreachable = Some(("timeout".into(), at(11)))),
        (|_| {}, |it| it.log("dev", "121")),
        (|_| {}, |it| it.histories.own = history("121")),
        (|it| it.log("dev", "121"), |it| it.log("dev", "12121")),
        (|it| it.fail_since(5), |it| it.fail_since(11)),
    ];
    for (index, (before, afterwards)) in cases.into_iter().enumerate() {
        let mut case = Case::new(before);
        case.approve();
        case.candidate.consent.names_version = true;
        assert_eq!(case.effect(), None, "case {index}");
        afterwards(&mut case);
        assert!(case.effect() >= Some(Held), "case {index}");
    }
}

#[test]
fn v45_v49_what_needs_nobody() {
    let cases: [Change; 5] = [
        |_| {},
        |it| it.log("dev", "1232"),
        |it| it.log("staging", "0123"),
        |it| it.candidate.source.without_pods = BTreeSet::from(["web".into()]),
        // With `components`, a person may put a hotfix into staging, which dev has never had.
        |it| (it.candidate.app, it.histories.earlier[1].1) = (None, history("1")),
    ];
    for (index, change) in cases.into_iter().enumerate() {
        assert_eq!(Case::new(change).effect(), None, "case {index}");
    }
}

#[test]
fn v45_a_cut_history_is_not_taken_for_the_whole() {
    let mut case = Case::new(|it| it.log("staging", "2"));
    case.histories.earlier[0].1.is_cut = true;
    let text = objections(&case.candidate, &case.histories).remove(0).text;
    assert_eq!(text, "the known git history of staging does not reach back to this stage's current version, web 1");
}
