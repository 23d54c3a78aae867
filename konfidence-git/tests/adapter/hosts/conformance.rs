//! One suite for every host. `tests/README.md` says which repository it needs, and how to run it against GitHub or GitLab.

use std::time::Duration;

use konfidence_git::GitProgram;
use konfidence_sdk::git::RequiredChecks::All;
use konfidence_sdk_git::{
    Commit, GatesStatus, Git, GitError, MergeOutcome, PullRequest, PullRequestState, Remote, check_conformance,
};

pub(super) const FILES: [&str; 2] = ["conformance/values.yaml", "other.yaml"];

/// A real host examines a pull request, starts its pipeline and updates its branch some time after it was asked.
async fn eventually<T, E: std::fmt::Debug>(attempt: impl AsyncFn() -> Result<T, E>, is_done: impl Fn(&T) -> bool) -> T
where
    T: std::fmt::Debug,
{
    for _ in 0..300 {
        match attempt().await {
            Ok(found) if is_done(&found) => return found,
            other => println!("waiting, after {other:?}"),
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    panic!("the host has not got there within five minutes");
}

async fn commit_of(git: &GitProgram, remote: &Remote, file: &str, text: &str) -> Commit {
    let mut commit = Commit::default();
    commit.parent = git.head(remote, Duration::ZERO).await.unwrap();
    commit.files.insert(file.into(), text.into());
    (commit.author, commit.message) = ("Test <test@example.com>".into(), format!("Change {file}"));
    commit
}

/// Opens a pull request from a new branch that changes one file.
pub(super) async fn propose(git: &GitProgram, remote: &Remote, branch: &str, file: &str) -> PullRequest {
    let mut commit = commit_of(git, remote, file, branch).await;
    commit.new_branch = Some(branch.into());
    git.push(remote, &commit).await.unwrap().unwrap();
    git.open(remote, branch, &commit.message).await.unwrap()
}

/// `main` takes commits. The branch `protected` takes only pull requests that are up to date and have the status of the gates.
pub(super) async fn run(git: &GitProgram, main: &Remote) {
    check_conformance(git, main).await.unwrap();
    let mut remote = main.clone();
    remote.branch = "protected".into();
    let remote = &remote;
    let rules = git.rules(remote).await.unwrap();
    assert!(rules.forbids_push != Some(false) && rules.requires_gates == Some(true), "{rules:?}");
    assert_eq!(git.rules(main).await.unwrap().forbids_push, Some(false));
    let direct = git.push(remote, &commit_of(git, remote, FILES[0], "direct").await).await;
    assert!(matches!(direct, Err(GitError::Rejected(_))), "{direct:?}");

    let first = propose(git, remote, "konfidence/first", FILES[0]).await;
    let mut outdated = commit_of(git, remote, FILES[1], "konfidence/second").await;
    for text in ["<!-- a -->\n\nfirst", "second"] {
        git.set_description(remote, first.number, text).await.unwrap();
        eventually(async || git.description(remote, first.number).await, |stored| stored == text).await;
    }
    let show = async |request: &PullRequest, status: GatesStatus| {
        eventually(async || git.show_status(remote, request, &status).await, |()| true).await;
    };
    let merge_until = async |request: &PullRequest, expected: MergeOutcome| {
        eventually(async || git.try_merge(remote, request, All).await, |outcome| *outcome == expected).await;
    };
    show(&first, GatesStatus::closed("a freeze")).await;
    show(&first, GatesStatus::closed("a soak")).await;
    assert_ne!(git.try_merge(remote, &first, All).await, Ok(MergeOutcome::Merged), "a closed status holds it");
    git.cancel_auto_merge(remote, &first).await.unwrap();
    git.comment(remote, first.number, "A comment").await.unwrap();
    show(&first, GatesStatus::open("open")).await;
    merge_until(&first, MergeOutcome::Merged).await;

    // Gitea learns only some time after a merge that the other pull requests are behind, and merges them until then.
    outdated.new_branch = Some("konfidence/second".into());
    git.push(remote, &outdated).await.unwrap().unwrap();
    let second = git.open(remote, "konfidence/second", &outdated.message).await.unwrap();
    show(&second, GatesStatus::open("open")).await;
    merge_until(&second, MergeOutcome::Behind).await;
    git.update_branch(remote, &second).await.unwrap();
    let find = async || git.pull_request(remote, "konfidence/second", Some(second.number)).await.map(Option::unwrap);
    let updated = eventually(find, |found| found.head != second.head).await;
    let changes = git.changes(remote, &updated.head, &FILES.map(String::from)).await.unwrap().unwrap();
    assert_eq!(
        (changes.base, &*changes.files),
        (git.head(remote, Duration::ZERO).await.unwrap(), &[FILES[1].to_owned()][..])
    );
    show(&updated, GatesStatus::open("open")).await;
    merge_until(&updated, MergeOutcome::Merged).await;

    eventually(find, |found| found.state == PullRequestState::Merged).await;
    let head = git.head(remote, Duration::ZERO).await.unwrap();
    let files = git.read(remote, &head, &FILES.map(String::from)).await.unwrap();
    assert_eq!(files.into_values().collect::<Vec<_>>(), ["konfidence/first", "konfidence/second"]);
    eventually(async || git.merged_by(remote, &head).await, Option::is_some).await;
    assert_eq!(git.list_pull_requests(remote).await, Ok(Vec::new()));
    let unknown = git.read(remote, &"f".repeat(40), &FILES.map(String::from)).await;
    assert!(matches!(unknown, Err(GitError::Refused(_))), "another repository's commit is refused: {unknown:?}");
}
