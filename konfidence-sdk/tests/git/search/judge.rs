//! The judge. It reads git's log and what really ran, and uses nothing of the product.

use super::facts::{Change, Facts, Gate, Moment, Outcome, Team, Writer};
use super::judge_way_back::{judge_revert, own_part_reverted};

/// One reason against putting a version into a stage.
struct Objection {
    text: &'static str,
    lifted_by: Lift,
}

enum Lift {
    Nothing,
    /// An approval by a person who was shown what happened at this moment.
    Approval(Moment),
    /// The same, with a comment that names the version.
    Consent(Moment),
}

pub(super) fn numbers(version: &str) -> Vec<u32> {
    version.split(['.', '+']).map(|number| number.parse().unwrap()).collect()
}

/// Returns when the stage with these `changes` last returned to a version from before `version`.
pub(super) fn last_withdrawal(changes: &[&Change], version: &str) -> Option<Moment> {
    let returns = changes.iter().enumerate().filter(|(end, change)| {
        let start = changes[..*end].iter().rposition(|earlier| earlier.version == change.version);
        start.is_some_and(|start| changes[start + 1..*end].iter().any(|between| between.version == version))
    });
    returns.map(|(_, change)| change.at).next_back()
}

/// Returns when `earlier` last went back from an image that `version` would change in `stage`.
fn last_withdrawal_of_image(facts: &Facts, earlier: &str, stage: &str, version: &str) -> Option<Moment> {
    let images = version.split('+').zip(facts.present(stage).version.split('+')).enumerate();
    let withdrawals = images.filter(|(_, (next, present))| next != present).filter_map(|(index, (next, _))| {
        let of_image = |change: &Change| Change {
            version: change.version.split('+').nth(index).unwrap().into(),
            ..change.clone()
        };
        // What the stage had at the set-up is older than all that the earlier one has had, even if that never had it.
        let first = facts.changes(stage).into_iter().nth(1).map(of_image);
        let own: Vec<_> = facts.changes(earlier).into_iter().map(of_image).collect();
        let older = first.filter(|first| numbers(&first.version) < numbers(&own[0].version));
        last_withdrawal(&older.iter().chain(&own).collect::<Vec<_>>(), next)
    });
    withdrawals.max()
}

fn objections(facts: &Facts, stage: &str, version: &str) -> Vec<Objection> {
    let mut all = Vec::new();
    let mut object = |applies: bool, text, lifted_by| all.extend(applies.then_some(Objection { text, lifted_by }));
    let earlier = facts.earlier_stages(stage);
    let Some(source) = earlier.last() else {
        return vec![Objection { text: "the first stage has no source", lifted_by: Lift::Nothing }];
    };
    let run = facts.run(source, version);
    let cluster = &facts.clusters[source];
    object(!run.has_run, "it has not run in the source", Lift::Nothing);
    object(facts.is_frozen(stage, version), "the stage is frozen", Lift::Nothing);
    object(facts.has_gate(stage, Gate::Soak) && !run.has_soaked, "it has not soaked", Lift::Nothing);
    let has_failed_report = facts.has_gate(stage, Gate::Report) && facts.failed_reports.contains(version);
    object(has_failed_report, "its report is a failure", Lift::Nothing);
    object(facts.has_gate(stage, Gate::Votes), "it lacks votes", Lift::Approval(0));
    object(facts.due_rollback(stage).is_some(), "a rollback of the stage waits", Lift::Nothing);
    object(facts.lacks_turn(stage), "a rollback of the stage has not had its turn", Lift::Nothing);
    let mut rollbacks = earlier.iter().filter_map(|name| facts.due_rollback(name));
    let is_being_left = rollbacks.any(|rollback| rollback.from == version && !rollback.is_unseen);
    object(is_being_left, "an earlier stage waits for its rollback from it", Lift::Nothing);
    let needs_approval = match facts.team() {
        None => facts.settings.prod.is_empty(),
        // A merge has no groups, so it does not stand for the approval.
        Some(Team::Payments) => !facts.settings.prod.contains("approval: false"),
        Some(Team::Shopfront) => false,
    };
    object(stage == "prod" && needs_approval, "the stage needs an approval", Lift::Approval(0));
    if let Some(since) = run.crashes_since {
        let is_visible = run.was_seen_to_crash || (cluster.version == version && cluster.lost_since.is_none());
        object(is_visible, "it crashes in the source", Lift::Consent(since));
    }
    if let Some(since) = cluster.lost_since {
        object(true, "the source is unreachable", Lift::Approval(since));
    }
    let is_young = !facts.settings.has_no_wait && facts.run(source, version).ticks_to_wait > 0;
    object(is_young, "it has not run for two minutes", Lift::Consent(0));
    for other in
        ["prod", "qa"].into_iter().filter(|other| facts.settings.has_sibling && *other != stage && stage != "dev")
    {
        let run = facts.run(other, version);
        let since = run.crashes_since.unwrap_or(0);
        object(run.was_last_seen_crashing, "it has crashed in another stage", Lift::Consent(since));
        object(run.is_rolled_back, "another stage has rolled it back", Lift::Consent(run.rolled_back_at));
    }
    let has_had_pod = earlier.iter().any(|name| facts.run(name, version).has_had_pod);
    object(!has_had_pod, "no pod has run it", Lift::Approval(0));
    if let Some(at) = earlier.iter().filter_map(|name| last_withdrawal_of_image(facts, name, stage, version)).max() {
        // Once the source has changed its mind again, a person may decide.
        let is_final = facts.present(source).at == at
            && last_withdrawal(&facts.changes(source), &facts.present(source).version).is_none();
        let lift = if is_final && !facts.settings.has_components { Lift::Nothing } else { Lift::Approval(at) };
        object(true, "an earlier stage has gone back from it", lift);
    }

    let own = facts.changes(stage);
    let present = facts.present(stage);
    if let Some(last) = own.iter().rposition(|change| change.version == version) {
        let left_at = own.get(last + 1).map_or(0, |next| next.at);
        object(true, "the stage has had it, and has left it", Lift::Approval(left_at));
    }
    let is_hotfix = facts.changes(source).iter().all(|change| change.version != present.version);
    object(is_hotfix && present.writer == Writer::Person, "it replaces a hotfix", Lift::Approval(present.at));
    object(numbers(version) < numbers(&present.version), "it is a lower version", Lift::Approval(0));
    all
}

/// Returns what speaks against releasing `version` to `stage` now, and has not been approved.
pub(super) fn open_objections(facts: &Facts, stage: &str, version: &str) -> Vec<&'static str> {
    let needs_member = facts.team() == Some(Team::Payments);
    let counting = || facts.approvals.iter().filter(|approval| approval.is_by_member || !needs_member);
    let approvals = || counting().filter(|approval| approval.stage == stage && approval.version == version);
    let is_open = |objection: &Objection| match objection.lifted_by {
        Lift::Nothing => true,
        Lift::Approval(since) => approvals().all(|approval| approval.knows_until < since),
        Lift::Consent(since) => approvals().all(|approval| approval.knows_until < since || !approval.has_consent),
    };
    objections(facts, stage, version).into_iter().filter(is_open).map(|objection| objection.text).collect()
}

/// Requires that Konfidence may put `version` into `stage` now, or say that its pull request may be merged.
pub(super) fn judge_write(facts: &Facts, stage: &str, version: &str) -> Result<(), String> {
    let present = facts.present(stage);
    let objections = open_objections(facts, stage, version);
    let Some(objection) = objections.first() else { return Ok(()) };
    let has_failed = facts.run(stage, &present.version).crashes_since.is_some();
    let is_revert = has_failed && facts.changes(stage).iter().any(|change| change.version == version);
    if has_failed && own_part_reverted(facts, stage).as_deref() == Some(version) {
        return Ok(());
    }
    let as_revert = is_revert.then(|| judge_revert(facts, stage, version));
    let rollback = facts.rollbacks.get(stage).filter(|it| it.outcome == Outcome::Waiting && it.to == version);
    match (rollback, as_revert) {
        (_, Some(Ok(()))) => Ok(()),
        (Some(rollback), _) if rollback.from != present.version => {
            Err("a rollback replaces a version for which it was not meant".into())
        }
        (Some(_), _) if facts.is_frozen(stage, version) => Err("a rollback passes a freeze without an override".into()),
        (Some(rollback), _) if !rollback.has_votes => Err("a rollback lacks its votes".into()),
        (Some(_), _) => Ok(()),
        (None, Some(fault)) => fault,
        (None, None) => Err(format!("a version may enter although {objection}")),
    }
}

/// Returns the version of dev if it is good and no person has acted against it, so that it has to reach prod.
pub(super) fn due_version(facts: &Facts) -> Option<String> {
    let version = &facts.present("dev").version;
    let is_good = |stage: &String| {
        let run = facts.run(stage, version);
        let is_undisputed = stage == "dev" || facts.changes(stage).iter().skip(2).all(|it| it.writer != Writer::Person);
        run.crashes_since.is_none()
            && !run.fails_its_hook
            && is_undisputed
            && last_withdrawal(&facts.changes(stage), version).is_none()
    };
    let is_newest = facts.changes("dev").iter().all(|change| numbers(&change.version) <= numbers(version));
    let is_refused = !facts.refused.is_empty() || facts.failed_reports.contains(version);
    (is_newest && !is_refused && facts.settings.stages.iter().all(is_good)).then(|| version.clone())
}
