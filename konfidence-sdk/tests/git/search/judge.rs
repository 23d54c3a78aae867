//! The judge. It reads git's log and what really ran, and uses nothing of the product.

use super::facts::{Change, Facts, Moment, Writer};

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
    version.split('.').map(|number| number.parse().unwrap()).collect()
}

/// Returns when the stage with these `changes` last returned to a version from before `version`.
fn last_withdrawal(changes: &[&Change], version: &str) -> Option<Moment> {
    let returns = changes.iter().enumerate().filter(|(end, change)| {
        let start = changes[..*end].iter().rposition(|earlier| earlier.version == change.version);
        start.is_some_and(|start| changes[start + 1..*end].iter().any(|between| between.version == version))
    });
    returns.map(|(_, change)| change.at).next_back()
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
    object(facts.is_frozen(stage), "the stage is frozen", Lift::Nothing);
    object(stage == "prod" && facts.settings.prod.is_empty(), "the stage needs an approval", Lift::Approval(0));
    if let Some(since) = run.crashes_since {
        let is_visible = run.was_seen_to_crash || (cluster.version == version && cluster.lost_since.is_none());
        object(is_visible, "it crashes in the source", Lift::Consent(since));
    }
    if let Some(since) = cluster.lost_since {
        object(true, "the source is unreachable", Lift::Approval(since));
    }
    let has_had_pod = earlier.iter().any(|name| facts.run(name, version).has_had_pod);
    object(!has_had_pod, "no pod has run it", Lift::Approval(0));
    if let Some(at) = earlier.iter().filter_map(|name| last_withdrawal(&facts.changes(name), version)).max() {
        object(true, "an earlier stage has gone back from it", Lift::Approval(at));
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
    let approvals = || facts.approvals.iter().filter(|approval| approval.stage == stage && approval.version == version);
    let is_open = |objection: &Objection| match objection.lifted_by {
        Lift::Nothing => true,
        Lift::Approval(since) => approvals().all(|approval| approval.knows_until < since),
        Lift::Consent(since) => approvals().all(|approval| approval.knows_until < since || !approval.has_consent),
    };
    objections(facts, stage, version).into_iter().filter(is_open).map(|objection| objection.text).collect()
}

/// Requires that `version` is the last one that has run well in `stage` before its present one.
///
/// A version that has only run while the controllers could not see it may be skipped, and so may one that was taken back.
pub(super) fn judge_way_back(facts: &Facts, stage: &str, version: &str) -> Result<(), String> {
    let changes = facts.changes(stage);
    let present = &facts.present(stage).version;
    for change in changes.iter().rev().filter(|change| change.version != *present) {
        let run = facts.run(stage, &change.version);
        if change.version == version && run.has_run {
            return Ok(());
        }
        let was_taken_back =
            facts.refused.contains(&change.version) || last_withdrawal(&changes, &change.version).is_some();
        if run.was_seen_to_run && !was_taken_back {
            return Err("a rollback skips the last version that ran well".into());
        }
    }
    Err("a rollback goes to a version that has not run".into())
}

/// Requires that Konfidence may put `version` into `stage` now, or say that its pull request may be merged.
pub(super) fn judge_write(facts: &Facts, stage: &str, version: &str) -> Result<(), String> {
    let present = facts.present(stage);
    if let Some((_, asked_at)) = facts.rollback.as_ref().filter(|(to, _)| stage == "prod" && to == version) {
        // A person may since have reverted their own commit, or have approved the same version as an ordinary release.
        let left = facts.changes(stage).into_iter().rfind(|change| change.at <= *asked_at);
        let is_overtaken = present.writer == Writer::Person
            && left.is_none_or(|left| left.version != present.version)
            && !open_objections(facts, stage, version).is_empty();
        return if is_overtaken { Err("a rollback replaces a person's later commit".into()) } else { Ok(()) };
    }
    let has_failed = facts.run(stage, &present.version).crashes_since.is_some();
    let is_revert = has_failed && facts.changes(stage).iter().any(|change| change.version == version);
    let objections = open_objections(facts, stage, version);
    match objections.first() {
        None => Ok(()),
        Some(_) if is_revert && present.writer == Writer::Person => Err("a revert replaces a person's commit".into()),
        Some(_) if is_revert => judge_way_back(facts, stage, version),
        Some(objection) => Err(format!("a version may enter although {objection}")),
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
    (is_newest && facts.refused.is_empty() && facts.settings.stages.iter().all(is_good)).then(|| version.clone())
}
