//! The behaviour that the rules need from every implementation of [`Git`].

use std::time::Duration;

use super::{Commit, Files, GatesStatus, Git, GitError, HistoryRequest, HistoryStart, PullRequestState, Remote};

/// Tests `git` on a scratch repository, whose branch has the file `conformance/values.yaml`. It pushes to that.
///
/// ```
/// # use konfidence_sdk_git::{MemoryGit, Remote, check_conformance};
/// let git = MemoryGit::default();
/// git.commit("main", "conformance/values.yaml", "tag: a");
/// futures::executor::block_on(check_conformance(&git, &Remote::new("https://git.example/deploy", "main"))).unwrap();
/// ```
///
/// # Errors
/// The first request that fails.
///
/// # Panics
/// If an answer is wrong.
pub async fn check_conformance(git: &dyn Git, remote: &Remote) -> Result<(), GitError> {
    let paths = ["conformance/values.yaml", "conformance", "absent"].map(String::from);
    let first = git.head(remote, Duration::ZERO).await?;
    let before = git.read(remote, &first, &paths).await?;
    assert_eq!((before.len(), &*before[&paths[1]]), (2, "values.yaml\n"), "a folder is listed, and no absent file");

    if let Ok(listed) = git.list(remote, &first, &paths[1]).await {
        assert_eq!(listed, [(paths[0].clone(), false)].into(), "the files below a folder are listed");
    }

    let text = "\u{feff}tag: b\r\n# é";
    let mut commit = Commit {
        parent: first.clone(),
        files: [(paths[0].clone(), text.into())].into(),
        author: "Test <test@example.com>".into(),
        message: "A title\n\nA body".into(),
        ..Commit::default()
    };
    let second = git.push(remote, &commit).await?.unwrap_or_default();
    assert_eq!(git.head(remote, Duration::ZERO).await?, second, "a push moves the head");
    assert_eq!(git.read(remote, &second, &paths).await?[&paths[0]], text, "all bytes stay");
    assert_eq!(git.read(remote, &first, &paths).await?, before, "an older commit can be read");

    commit.files = Files::new();
    assert_eq!(git.push(remote, &commit).await?, None, "only the head's child is pushed");
    commit.parent.clone_from(&second);
    commit.parent = git.push(remote, &commit).await?.unwrap_or_default();
    assert_ne!(git.head(remote, Duration::ZERO).await?, second, "an empty commit moves the head");

    // An implementation need not have a history.
    if let Ok(log) = git.log(remote, &first, &commit.parent).await {
        let log: Vec<_> = log.iter().map(|it| (&*it.id, &*it.author, it.message.trim_end(), &*it.files)).collect();
        let expected =
            [(&*commit.parent, "Test", &*commit.message, &[][..]), (&second, "Test", &commit.message, &paths[..1])];
        assert_eq!(log, expected, "the history is newest first, and names the changed files");
    }

    let mut request =
        HistoryRequest { head: commit.parent.clone(), since: Some(first), paths: paths[..1].into(), is_deep: false };
    if let Some(history) = git.history(remote, &request).await? {
        let changed = (second, Files::from([(paths[0].clone(), text.into())]));
        assert_eq!(
            (history.start, history.revisions),
            (HistoryStart::Since, vec![changed.clone()]),
            "only changes count"
        );
        request.since = None;
        let whole = git.history(remote, &request).await?.unwrap_or_default().revisions;
        let [.., (_, earlier), last] = &whole[..] else { unreachable!("the file has had two texts: {whole:?}") };
        assert_eq!((&earlier[&paths[0]], last), (&before[&paths[0]], &changed), "the oldest revision comes first");
    }

    let branch = "konfidence/conformance";
    commit.new_branch = Some(branch.into());
    commit.files.insert(paths[0].clone(), "tag: c".into());
    let proposed = git.push(remote, &commit).await?;
    commit.message.push('!');
    assert_eq!(git.push(remote, &commit).await?, None, "a branch is created once");
    assert_eq!(git.pull_request(remote, branch, None).await?, None);
    let request = git.open(remote, branch, &commit.message).await?;
    assert_eq!(Some(&request.head), proposed.as_ref());
    git.show_gates(remote, &request.head, true).await?;
    git.show_closed_gates(remote, &request.head, &"a long reason ".repeat(30)).await?;
    git.show_status(remote, &request, &GatesStatus::closed("another reason")).await?;
    // An implementation need not serve the pull requests of others.
    if let Some(changes) = git.changes(remote, &request.head, &paths).await? {
        assert_eq!((&changes.base, &*changes.files), (&commit.parent, &paths[..1]), "it changes one file");
        assert_eq!([&changes.before[&paths[0]], &changes.after[&paths[0]]], [text, "tag: c"]);
    }
    if let Ok(listed) = git.list_pull_requests(remote).await {
        let own = listed.iter().find(|listed| listed.request.number == request.number);
        assert_eq!(own.map(|own| (&own.request.head, own.branch.as_deref())), Some((&request.head, Some(branch))));
    }
    git.close(remote, request.number).await?;
    for number in [None, Some(request.number)] {
        assert_eq!(
            git.pull_request(remote, branch, number).await?.map(|found| found.state),
            Some(PullRequestState::Closed)
        );
    }
    let absent = Remote { branch: "absent".into(), ..remote.clone() };
    assert!(
        matches!(git.head(&absent, Duration::ZERO).await, Err(GitError::Refused(_))),
        "a missing branch is refused"
    );
    Ok(())
}
