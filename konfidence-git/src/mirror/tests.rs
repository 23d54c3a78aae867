use std::process::Command;
use std::time::Duration;

use konfidence_sdk::git::{FileHistory, Git, HistoryRequest, HistoryStart, Remote};
use tempfile::TempDir;

use crate::GitProgram;

/// A repository whose file `tag` has a number.
struct Origin {
    folder: TempDir,
    remote: Remote,
    git: GitProgram,
}

impl Origin {
    fn new() -> Option<Self> {
        real_apiserver::tools::has(&["git"], "the history of files").then_some(())?;
        let folder = tempfile::tempdir().unwrap();
        let remote = Remote::new(format!("file://{}", folder.path().display()), "main");
        let origin = Self { folder, remote, git: GitProgram::default().allowing_plain(true) };
        origin.shell("git init -qb main; git config uploadpack.allowFilter true; git config user.name a; git config user.email a@b");
        Some(origin)
    }

    /// Runs a script in the repository. `put FILE TEXT` makes a commit.
    fn shell(&self, script: &str) -> String {
        let script = format!(r#"put() {{ printf %s "$2" >"$1"; git add -A; git commit -qm "$2"; }}; {script}"#);
        let output = Command::new("sh").args(["-ec", &script]).current_dir(self.folder.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().into()
    }

    /// Adds so many commits that change another file.
    fn keep_busy(&self, commits: usize) {
        let commit = r"commit refs/heads/main\ncommitter a <a@b> 0 +0000\ndata 0\n";
        self.shell(&format!(
            r"for n in $(seq {commits}); do printf '{commit}'; [ $n != 1 ] || echo 'from main^0'
               printf 'M 644 inline other\ndata <<E\n%s\nE\n' $n; done | git fast-import --quiet; git reset -q --hard"
        ));
    }

    async fn read(&self, since: Option<&str>, is_deep: bool) -> FileHistory {
        let mut request = HistoryRequest::default();
        request.head = self.git.head(&self.remote, Duration::ZERO).await.unwrap();
        (request.since, request.paths, request.is_deep) = (since.map(str::to_owned), vec!["tag".into()], is_deep);
        self.git.history(&self.remote, &request).await.unwrap().unwrap()
    }

    async fn history(&self, since: Option<&str>, is_deep: bool) -> (HistoryStart, String) {
        let history = self.read(since, is_deep).await;
        (
            history.start,
            history.revisions.iter().map(|(_, files)| files.get("tag").map_or("-", String::as_str)).collect(),
        )
    }

    /// Returns the number of objects that the clone has fetched, counting each as often as it was sent.
    async fn fetched_objects(&self) -> usize {
        let clone = self.git.mirror(&self.remote).await.unwrap().folder().unwrap().display().to_string();
        self.shell(&format!("git -C '{clone}' count-objects -v | sed -n 's/in-pack: //p'")).parse().unwrap()
    }
}

#[tokio::test]
async fn v117_the_default_branch_is_where_head_points() {
    let Some(origin) = Origin::new() else { return };
    let default = async |seconds| origin.git.default_branch(&origin.remote, Duration::from_secs(seconds)).await;
    origin.shell("put tag 1");
    assert_eq!(default(0).await.as_deref(), Some("main"));
    origin.shell("git switch -qc release/2");
    assert_eq!(default(60).await.as_deref(), Some("main"));
    assert_eq!(default(0).await.as_deref(), Some("release/2"));
}

#[tokio::test]
async fn v89_a_round_is_one_push_that_need_not_be_read_back() {
    let Some(origin) = Origin::new() else { return };
    let first = origin.shell("git config receive.denyCurrentBranch ignore; put other 1; put tag 1; git rev-parse HEAD");
    let (git, remote, paths) = (&origin.git, &origin.remote, ["other".to_owned(), "tag".to_owned()]);
    assert_eq!(origin.history(Some(&first), false).await.1, "");
    git.read(remote, &first, &paths).await.unwrap();
    let mut commits = Vec::new();
    for path in &paths {
        let mut commit = konfidence_sdk::git::Commit::default();
        commit.parent = git.head_for_push(remote, Duration::ZERO, false).await.unwrap();
        (commit.author, commit.files) = ("a <a@b>".into(), [(path.clone(), "2".into())].into());
        commits.push(commit);
    }
    let pushed = futures::future::try_join_all(commits.iter().map(|commit| git.push(remote, commit))).await.unwrap();
    let ids = pushed.into_iter().flatten().collect::<Vec<_>>();
    assert_eq!(
        origin.shell(&format!("git rev-list --reverse {first}..; git reflog main | grep -c push")),
        ids.join("\n") + "\n1"
    );

    origin.shell("mv .git gone");
    for (id, expected) in ids.iter().zip(["21", "22"]) {
        assert_eq!(git.read(remote, id, &paths).await.unwrap().into_values().collect::<String>(), expected);
    }
    assert_eq!(git.head(remote, Duration::from_mins(1)).await.unwrap(), ids[1]);
    assert_eq!(git.push(remote, &commits[0]).await, Ok(None), "a late commit is not sent");
    origin.shell("mv gone .git");
    assert_eq!(origin.history(Some(&first), false).await, (HistoryStart::Since, "2".into()));
}

#[tokio::test]
async fn v45_a_history_follows_the_first_parents() {
    let Some(origin) = Origin::new() else { return };
    let first = origin.shell("put tag 1; git rev-parse HEAD");
    origin.shell(
        "git checkout -qb side; put tag 8; put tag 2; git checkout -q main; put 'a b' x; git merge -q --no-edit side",
    );
    let removed = origin.shell("git rm -q tag; git commit -qm gone; put tag 1; put tag 3; git rev-parse HEAD");
    assert_eq!(origin.history(None, false).await, (HistoryStart::Root, "12-13".into()));
    assert_eq!(origin.history(Some(&first), false).await, (HistoryStart::Since, "2-13".into()));
    origin.shell("git reset -q --hard HEAD~3; put tag 4");
    assert_eq!(origin.history(Some(&removed), false).await, (HistoryStart::Root, "124".into()));
    assert!(origin.read(Some(&removed), false).await.is_rewritten);
}

#[tokio::test]
async fn v45_a_history_follows_the_branch_behind_a_merge() {
    let Some(origin) = Origin::new() else { return };
    let pull = |readme: &str| {
        format!("git branch -M head; git checkout -qb main old; put README {readme}; git merge -q --no-edit head")
    };
    let known = origin.shell("put tag 1; git branch old; put tag 2; git rev-parse HEAD");
    assert_eq!(origin.history(None, false).await, (HistoryStart::Root, "12".into()));
    origin.shell(&format!("put tag 3; put tag 2; {}; put tag 4; git branch -f old HEAD~2", pull("a")));
    assert_eq!(origin.history(Some(&known), false).await, (HistoryStart::BehindMerge, "3224".into()));
    origin.shell(&format!("{}; put tag 5", pull("a").replace("README", "other")));
    assert_eq!(origin.history(Some(&known), false).await, (HistoryStart::BehindMerge, "322445".into()));
    assert_eq!(origin.history(None, false).await, (HistoryStart::Root, "145".into()));
}

#[tokio::test]
async fn v45_a_force_push_is_known_only_within_the_limits() {
    let Some(origin) = Origin::new() else { return };
    origin.shell("put tag 1");
    origin.keep_busy(1100);
    let removed = origin.shell("put tag 2; git rev-parse HEAD; git reset -q --hard HEAD~; put tag 3");
    assert!(!origin.read(Some(&removed), false).await.is_rewritten);
    assert!(origin.read(Some(&removed), true).await.is_rewritten);
}

#[tokio::test]
async fn v45_a_history_ends_at_its_limits_and_a_poll_reads_only_new_commits() {
    let Some(origin) = Origin::new() else { return };
    origin.shell("put tag 1; put tag 2");
    origin.keep_busy(1100);
    let known = origin.shell("put tag 3; git rev-parse HEAD");
    assert_eq!(origin.history(None, false).await, (HistoryStart::Cut, "23".into()));
    assert_eq!(origin.history(None, true).await, (HistoryStart::Root, "123".into()));

    let before = origin.fetched_objects().await;
    origin.shell("put tag 4; put tag 3");
    assert_eq!(origin.history(Some(&known), false).await, (HistoryStart::Since, "43".into()));
    // Two commits, their trees, and their texts.
    let fetched = origin.fetched_objects().await - before;
    assert!((3..=6).contains(&fetched), "{fetched}");
}

/// Adds commits to `main` and to the branches `b0` to `b3`, which merge and are merged. Each long pause of one makes it old.
fn generated_history(seed: u64, commits: u64) -> String {
    let mut state = seed;
    let mut random = |limit: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % limit
    };
    let name = |branch: u64| if branch == 4 { "main".into() } else { format!("b{branch}") };
    let mut tips = [0; 5];
    let script = (1..=commits).map(|mark| {
        let branch = if mark > 1 && random(12) == 0 { random(4) } else { 4 };
        let merged = if branch == 4 { random(4) } else { 4 };
        let [own, other] = [branch, merged].map(|branch| usize::try_from(branch).unwrap());
        // A branch also begins anew, at any commit.
        let parent = if tips[own] == 0 || (branch < 4 && random(3) == 0) { random(mark) } else { tips[own] };
        let from = if mark > 1 { format!("from :{}\n", parent.max(1)) } else { String::new() };
        let is_merge = tips[other] > 0 && random(if branch == 4 { 40 } else { 6 }) == 0;
        let merge = if is_merge { format!("merge :{}\n", tips[other]) } else { String::new() };
        tips[own] = mark;
        format!(
            "commit refs/heads/{}\nmark :{mark}\ncommitter a <a@b> {mark} +0000\ndata 0\n{from}{merge}",
            name(branch)
        )
    });
    script.collect::<Vec<_>>().concat()
}

impl Origin {
    async fn merge_base(&self, branch: &str) -> Result<String, String> {
        let changes = self.git.changes(&self.remote, &self.shell(&format!("git rev-parse {branch}")), &[]).await;
        changes.map(|changes| changes.unwrap().base).map_err(|why| why.to_string())
    }
}

#[tokio::test]
async fn v53_the_merge_base_is_that_of_a_full_clone() {
    for seed in 0..12 {
        let Some(origin) = Origin::new() else { return };
        origin.shell(&format!("git fast-import --quiet --force <<E\n{}E", generated_history(seed, 400)));
        for branch in origin.shell("git for-each-ref --format='%(refname)' 'refs/heads/b*'").lines() {
            let bases = origin.shell(&format!("git merge-base --all main {branch}"));
            let expected =
                if bases.contains('\n') { Err("it has several merge bases; rebase it".into()) } else { Ok(bases) };
            assert_eq!(origin.merge_base(branch).await, expected, "{seed} {branch}");
        }
    }
}

#[tokio::test]
async fn v53_an_old_branch_does_not_hide_a_deep_merge_base() {
    for (depth, is_found) in [(60, true), (2100, false)] {
        let Some(origin) = Origin::new() else { return };
        origin.shell("put tag 1; git checkout -qb old; put old 1; git checkout -q main");
        let base =
            origin.shell("put tag 2; git rev-parse HEAD; git checkout -qb mine; put tag 1; git checkout -q main");
        origin.keep_busy(depth);
        origin.shell("git merge -q --no-edit old");
        let beyond = "its merge base cannot be found within the last 2,000 commits; rebase it";
        assert_eq!(origin.merge_base("mine").await, if is_found { Ok(base) } else { Err(beyond.into()) });
    }
}

#[tokio::test]
async fn v178_a_folder_is_listed_beside_many_other_files() {
    let Some(origin) = Origin::new() else { return };
    // Their list has 5 MB, and one name is not UTF-8.
    origin.shell(
        r"mkdir -p apps/cart; put apps/cart/prod.yaml 1; blob=$(git rev-parse HEAD:apps/cart/prod.yaml)
          { seq -f %0200g 20000; printf '\377\n'; } | sed 's|^|100644 '$blob'\tapps/|' | git update-index --index-info; git commit -qm many",
    );
    let (git, remote, file) = (&origin.git, &origin.remote, "apps/cart/prod.yaml".to_owned());
    let head = git.head(remote, Duration::ZERO).await.unwrap();
    assert_eq!(git.list(remote, &head, "apps/cart/").await, Ok([(file.clone(), false)].into()));
    assert_eq!(git.list(remote, &head, "").await.unwrap().len(), 20_001);
    assert_eq!(git.read(remote, &head, std::slice::from_ref(&file)).await, Ok([(file, "1".into())].into()));
}

#[tokio::test]
async fn v178_the_new_files_of_all_apps_come_in_one_fetch() {
    let Some(origin) = Origin::new() else { return };
    let release =
        |version| origin.shell(&format!("for app in $(seq 9); do echo $app {version} >$app; done; put tag 1"));
    let (git, remote) = (&origin.git, &origin.remote);
    let read_each = async |version| {
        let head = git.head(remote, Duration::ZERO).await.unwrap();
        for app in (1..=9).map(|app| app.to_string()) {
            let files = git.read(remote, &head, std::slice::from_ref(&app)).await.unwrap();
            assert_eq!(files[&app], format!("{app} {version}\n"));
        }
        let clone = git.mirror(remote).await.unwrap().folder().unwrap().display().to_string();
        origin.shell(&format!("ls '{clone}'/objects/pack/*.pack | wc -l")).parse::<usize>().unwrap()
    };
    release(1);
    let before = read_each(1).await;
    release(2);
    // One pack has the commit, and one the files.
    assert_eq!(read_each(2).await - before, 2);
}
