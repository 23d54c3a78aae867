//! Pipelines, rules and refusals that would let a wrong merge happen, or would hold a right one without a word.

use konfidence_git::GitProgram;
use konfidence_sdk::git::MergeOutcome::{Behind, Busy, Merged};
use konfidence_sdk::git::RequiredChecks::{All, OfTheHost};
use konfidence_sdk::git::{GatesStatus, Git};
use serde_json::json;

use super::conformance::{FILES, propose};
use super::double::Double;

pub(super) async fn without_jobs(double: &Double, git: &GitProgram) {
    let remote = &double.protected;
    let request = propose(git, remote, "a", FILES[0]).await;
    for pipeline in [
        json!({"status": "failed", "yaml_errors": "jobs config should contain at least one visible job"}),
        json!({"status": "failed"}),
        json!({"status": "skipped"}),
        json!({"status": "created"}),
    ] {
        double.repository().settings.pipeline = Some(pipeline.clone());
        for status in [GatesStatus::closed("a freeze"), GatesStatus::open("")] {
            let refusal = git.show_status(remote, &request, &status).await.unwrap_err().to_string();
            assert!(refusal.ends_with("run a pipeline that has jobs"), "{refusal}");
        }
        assert_ne!(git.try_merge(remote, &request, OfTheHost).await, Ok(Merged), "{pipeline}");
    }
}

pub(super) async fn external_ci(double: &Double, git: &GitProgram) {
    let remote = &double.protected;
    let request = propose(git, remote, "a", FILES[0]).await;
    for reporter in [None, Some("jenkins")] {
        double.repository().settings.pipeline = Some(json!({"source": "external", "reporter": reporter}));
        git.show_status(remote, &request, &GatesStatus::closed("a freeze")).await.unwrap();
        assert_ne!(git.try_merge(remote, &request, OfTheHost).await, Ok(Merged));
        assert_eq!(git.show_status(remote, &request, &GatesStatus::open("")).await.is_ok(), reporter.is_some());
    }
    assert_eq!(git.try_merge(remote, &request, All).await, Ok(Merged));
}

pub(super) async fn merges_in_a_row(double: &Double, git: &GitProgram) {
    let remote = &double.main;
    let refused = propose(git, remote, "a", FILES[0]).await;
    let requests = [propose(git, remote, "b", FILES[0]).await, propose(git, remote, "c", FILES[1]).await];
    double.repository().settings.changes_workflow = 1;
    for _ in 0..3 {
        git.try_merge(remote, &refused, All).await.unwrap_err();
    }
    double.repository().settings.busy_after_merge = 5;
    // No call waits for an earlier refusal, so two for each are enough.
    let merge = async |request| match git.try_merge(remote, request, OfTheHost).await {
        Ok(Busy) => git.try_merge(remote, request, OfTheHost).await,
        outcome => outcome,
    };
    assert_eq!(tokio::join!(merge(&requests[0]), merge(&requests[1])), (Ok(Merged), Ok(Merged)));
}

pub(super) async fn rules_against_merges(double: &Double, git: &GitProgram) {
    let remote = &double.protected;
    let [first, second] = [propose(git, remote, "a", FILES[0]).await, propose(git, remote, "b", FILES[1]).await];
    git.show_status(remote, &first, &GatesStatus::open("")).await.unwrap();
    double.repository().settings.rules = vec![json!({"type": "update", "ruleset_id": 3})];
    assert!(git.try_merge(remote, &first, All).await.unwrap_err().to_string().contains("Restrict updates"));
    let rules = git.rules(remote).await.unwrap();
    assert!(rules.merge_obstacle.flatten().unwrap().contains("Restrict updates") && !rules.dismisses_reviews);

    let parameters = json!({"dismiss_stale_reviews_on_push": true, "required_approving_review_count": 1});
    double.repository().settings.rules =
        vec![json!({"type": "pull_request", "ruleset_id": 3, "parameters": parameters})];
    assert!(git.rules(remote).await.unwrap().dismisses_reviews);
    assert_eq!(git.try_merge(remote, &first, All).await, Ok(Merged));
    assert_eq!(git.try_merge(remote, &second, All).await, Ok(Behind));
    git.update_branch(remote, &second).await.unwrap();
    assert!(git.try_merge(remote, &second, All).await.unwrap_err().to_string().contains("Dismiss stale approvals"));
}

/// While few requests are left, polls take answers that are some minutes old.
pub(super) async fn old_answer(double: &Double, git: &GitProgram) {
    double.repository().settings.used_requests = 4000;
    let request = propose(git, &double.main, "a", FILES[0]).await;
    git.pull_request(&double.main, "a", Some(request.number)).await.unwrap();
    double.repository().settings.has_optional_failure = true;
    assert_ne!(git.try_merge(&double.main, &request, All).await, Ok(Merged));
}

pub(super) async fn stack(double: &Double, git: &GitProgram) {
    propose(git, &double.main, "lower", FILES[0]).await;
    let mut lower = double.main.clone();
    lower.branch = "lower".into();
    let upper = propose(git, &lower, "upper", FILES[1]).await;
    propose(git, &double.protected, "other", FILES[1]).await;
    let listed = git.list_pull_requests(&double.main).await.unwrap();
    assert_eq!(listed.iter().map(|it| it.request.number).collect::<Vec<_>>(), [2, 1]);
    let changes = git.changes(&double.main, &upper.head, &[]).await.unwrap().unwrap();
    assert_eq!(changes.files, FILES, "its merge brings the lower one too");
}
