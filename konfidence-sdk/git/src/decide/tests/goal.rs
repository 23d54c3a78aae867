use konfidence_sdk_core::release::eligibility::Effect::{
    Held, NeedsApproval, Outdated, WaitsForCluster, WaitsForGates, WaitsForRollback, Withdrawn,
};
use konfidence_sdk_core::release::eligibility::{Candidate, Objection};

use super::{NOW, propose, release, view};
use crate::decide::goal::{Cause, goal};
use crate::decide::{Obstacle, eligibility};
use crate::load::View;
use crate::record::{Aborted, Event, Phase};

fn candidate(view: &View) -> Candidate {
    eligibility::wanted(view, &view.record, NOW).unwrap()
}

fn reported(obstacle: Option<&Obstacle>) -> &'static str {
    match obstacle {
        None => "",
        Some(Obstacle::Abort(_)) => "abort",
        Some(Obstacle::Wanted((reason, _)) | Obstacle::Write((reason, _))) => reason.as_str(),
    }
}

#[test]
fn v12_v47_an_objection_decides_what_git_is_to_have() {
    // The objection to v2, whether it has a pull request, the goal, and what is reported.
    for (effect, is_proposed, expected, report) in [
        (None, false, "v2", ""),
        (Some(WaitsForGates), false, "v1", "WaitingForPolicy"),
        (Some(WaitsForGates), true, "v2", ""),
        (Some(WaitsForCluster), false, "v1", "ClusterUnreachable"),
        (Some(WaitsForCluster), true, "v2", ""),
        (Some(WaitsForRollback), false, "v1", "Held"),
        (Some(WaitsForRollback), true, "v2", ""),
        (Some(Held), false, "v1", "Held"),
        (Some(Held), true, "v2", "Held"),
        (Some(NeedsApproval), false, "v1", "Held"),
        (Some(NeedsApproval), true, "v1", "Held"),
        (Some(Outdated), true, "v1", "Held"),
        (Some(Withdrawn), false, "v1", "abort"),
        (Some(Withdrawn), true, "v1", "Held"),
    ] {
        let mut view = view("v2");
        if is_proposed {
            propose(&mut view, "v2");
        }
        let objections = Vec::from_iter(effect.map(|effect| Objection { effect, text: String::new(), key: None }));
        let (goal, obstacle) = goal(&view, &view.record, Some(&candidate(&view)), &objections);
        let found = (goal.unwrap().stage_vector.id.clone(), reported(obstacle.as_ref()));
        assert_eq!(found, (format!("prod-{expected}"), report), "{effect:?}, proposed: {is_proposed}");
    }
}

#[test]
fn v17_v21_v31_what_is_reverted_while_a_newer_vector_is_held() {
    let failure = || Event::Failure { reason: "it crashes".into(), successor: "prod-v3".into() };
    // What has happened to v2 in git, whether it was adopted, and who wants v1 back.
    for (event, is_adopted, expected) in [
        (Event::Ran, false, None),
        (failure(), false, Some(Cause::Failure)),
        (failure(), true, None),
        (Event::Abort(Aborted::Automatically), false, Some(Cause::Failure)),
        (Event::Abort(Aborted::Automatically), true, None),
        (Event::Abort(Aborted::ByPerson), true, Some(Cause::Person)),
    ] {
        let mut view = view("v3");
        let mut committed = release(&view, "v2", Phase::Syncing).after(event).unwrap();
        committed.is_adopted = is_adopted;
        let case = format!("{:?}, adopted: {is_adopted}", committed.phase);
        view.record.committed = Some(committed);
        let held = [Objection { effect: Held, text: String::new(), key: None }];
        let (goal, _) = goal(&view, &view.record, Some(&candidate(&view)), &held);
        assert_eq!(goal.map(|goal| (&*goal.stage_vector.id, goal.cause)), expected.map(|it| ("prod-v1", it)), "{case}");
    }
}
