use super::{NOW, answer, release, view};
use crate::PullRequest;
use crate::PullRequestState::{Conflicting, Merged, Open};
use crate::decide::writing::Standing::{Overtaken, Unwanted, Wanted};
use crate::decide::writing::{event, write};
use crate::exchange::Proposal;
use crate::record::{Event, Phase};

#[test]
fn v7_only_values_show_that_a_push_has_arrived() {
    // The tag that git has, whether it has had v2 in between, and the event.
    for (in_git, has_passed_through, expected) in [
        ("v2", false, Event::Arrived),
        ("v1", false, Event::Missed),
        ("v3", false, Event::Missed),
        ("v1", true, Event::Arrived),
    ] {
        let view = view("v2");
        let mut answer = answer(&view, in_git);
        answer.has_passed_through = has_passed_through;
        let found = event(&view, &release(&view, "v2", Phase::Pushing), Wanted, Some(&answer));
        assert_eq!(found, Some(expected), "{in_git}, passed through: {has_passed_through}");
    }
}

#[test]
fn v11_v24_what_ends_a_pull_request() {
    // Its state, whether it is a draft, whether it is wanted, the tag that git has, and the event.
    for (state, is_draft, standing, in_git, expected) in [
        (Open, false, Wanted, "v1", None),
        (Open, false, Wanted, "v3", Some(Event::Unwanted)),
        (Open, false, Wanted, "v2", Some(Event::Unwanted)),
        (Open, false, Overtaken, "v1", Some(Event::Unwanted)),
        (Open, true, Overtaken, "v1", None),
        (Open, true, Unwanted, "v1", Some(Event::Unwanted)),
        (Conflicting, false, Wanted, "v1", Some(Event::Unwanted)),
        (Conflicting, true, Wanted, "v1", None),
        (Merged, false, Unwanted, "v2", Some(Event::Arrived)),
        (Merged, false, Wanted, "v1", Some(Event::Arrived)),
    ] {
        let view = view("v2");
        let mut answer = answer(&view, in_git);
        answer.proposal = Some(Proposal::new(PullRequest::new(1, "", "", state)));
        let mut release = release(&view, "v2", Phase::Proposing);
        release.is_draft = is_draft;
        let case = format!("{state:?}, draft: {is_draft}, {standing:?}, git has {in_git}");
        assert_eq!(event(&view, &release, standing, Some(&answer)), expected, "{case}");
    }
}

#[test]
fn v52_the_branch_decides_while_the_hosts_api_fails() {
    for (phase, standing, in_git, expected) in [
        (Phase::Proposing, Wanted, "v1", None),
        (Phase::Proposing, Overtaken, "v1", None),
        (Phase::Proposing, Wanted, "v2", Some(Event::Arrived)),
        (Phase::Proposing, Wanted, "v3", Some(Event::Unwanted)),
        (Phase::Proposing, Unwanted, "v1", Some(Event::Unwanted)),
        (Phase::Closing, Unwanted, "v1", None),
        (Phase::Closing, Unwanted, "v3", None),
        (Phase::Closing, Unwanted, "v2", Some(Event::Arrived)),
    ] {
        let view = view("v2");
        let mut answer = answer(&view, in_git);
        answer.host_fault = Some(crate::GitError::Unavailable("a rate limit".into()));
        let case = format!("{phase:?}, {standing:?}, git has {in_git}");
        assert_eq!(event(&view, &release(&view, "v2", phase), standing, Some(&answer)), expected, "{case}");
    }
}

#[test]
fn v45_no_release_begins_with_versions_that_were_just_read() {
    let mut view = view("v2");
    let record = view.record.clone();
    view.record.versions.remove(&view.wanted.vector);
    let (record, _) = write(&view, record, None, &[], Some(&answer(&view, "v1")), NOW);
    assert_eq!(record.pending, None);
}

#[test]
fn v6_v8_a_release_begins_only_on_the_values_that_were_expected() {
    // The tag that git has, whether the stage has pull requests, the new pending release, the committed one, and whether git is edited.
    for (in_git, pull_request, pending, committed, is_edited) in [
        (None, false, None, "prod-v1", false),
        (Some("v1"), false, Some(Phase::Pushing), "prod-v1", false),
        (Some("v1"), true, Some(Phase::Proposing), "prod-v1", false),
        (Some("v2"), false, None, "prod-v2", false),
        (Some("v3"), false, None, "prod-v1", true),
    ] {
        let mut view = view("v2");
        view.target.pull_request = pull_request;
        let answer = in_git.map(|tag| answer(&view, tag));
        let (record, _) = write(&view, view.record.clone(), None, &[], answer.as_ref(), NOW);
        let found = (record.pending.map(|it| it.release.phase), record.committed.unwrap().id, record.edit.is_some());
        assert_eq!(found, (pending, committed.into(), is_edited), "git has {in_git:?}");
    }
}
