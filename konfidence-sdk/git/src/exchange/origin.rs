//! The commit that has set a stage's values, and what else has changed for that stage since its previous values (V30, V41).

use std::collections::BTreeSet;

use super::{Answer, Exchange, Question, Readings};
use crate::load::source::named_by;
use crate::{Git, LoggedCommit, fields};

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Origin {
    pub(crate) commit: LoggedCommit,
    /// The commits since the previous values, or the last fifty of those.
    pub(crate) log: Vec<LoggedCommit>,
    /// The files of the fields in which more than a version has changed. `None`: they could not be compared.
    pub(crate) edited: Option<Vec<String>>,
    /// The account that has merged its pull request.
    pub(crate) merged_by: Option<String>,
}

impl Exchange {
    /// Finds the oldest of the last commits that have the values of `answer`. Later ones have changed other lines of its files.
    pub(super) async fn origin(&self, git: &dyn Git, answer: &Answer) -> Option<Origin> {
        let Question { remote, target, .. } = &self.question;
        let earlier = self.known.as_ref().filter(|(_, values)| *values != answer.values);
        // A bot may commit before the stage's first values are recorded.
        let since = earlier.and_then(|(commit, _)| commit.as_ref()).or(self.last.as_ref().map(|last| &last.head))?;
        let log = git.log(remote, since, &answer.head).await.ok()?;
        let mut origin = None;
        for commit in &log {
            if target.fields.iter().any(|field| commit.files.contains(&field.file)) {
                if self.values(git, &commit.id).await.ok().as_ref() != Some(&answer.values) {
                    break;
                }
                origin = Some(commit.clone());
            }
        }
        Some(Origin { commit: origin?, log, edited: self.edited_files(git, since, answer).await, merged_by: None })
    }

    /// Asks the host who has merged our pull request, or another writer's versions into a later stage of an app (V54).
    pub(super) async fn merged_by(&self, git: &dyn Git, readings: &Readings) -> Option<String> {
        let Question { remote, target, pending, .. } = &self.question;
        let is_adopted = self.follows_git && named_by(target).is_some();
        let is_ours = pending.as_ref().is_some_and(|pending| pending.number.is_some());
        let is_asked = is_ours || (is_adopted && (target.pull_request || target.gate_all_pull_requests));
        // The history has the commit on the branch itself, which is the merge and not the commit that was merged.
        let reading = readings.own.as_ref().filter(|_| is_asked)?;
        git.merged_by(remote, &reading.history.commit).await.ok()?
    }

    async fn edited_files(&self, git: &dyn Git, since: &str, answer: &Answer) -> Option<Vec<String>> {
        let all = &self.question.target.fields;
        let before = self.files(git, since).await.ok()?;
        let after = self.files(git, &answer.head).await.ok()?;
        let mut expected = before.clone();
        expected.extend(fields::write(all, &before, &answer.values).ok()?);
        let files: BTreeSet<_> = all.iter().map(|field| &field.file).collect();
        let mut edited = Vec::new();
        for file in files {
            if has_other_changes(before.get(file)?, expected.get(file)?, after.get(file)?) {
                edited.push(file.clone());
            }
        }
        Some(edited)
    }
}

/// Returns whether `after` differs from what our own commit would have made of `before`.
///
/// Comments, quotes and indentation do not count, because bots reformat files. Nor do other lines with the key of a version, which
/// are the versions of other apps in a shared file.
fn has_other_changes(before: &str, expected: &str, after: &str) -> bool {
    let [before, expected, after] = [before, expected, after].map(significant_lines);
    let key = |line: &str| line.rsplit_once(": ").map(|(key, _)| key.to_owned());
    let version_keys: BTreeSet<_> =
        before.iter().zip(&expected).filter(|(old, new)| old != new).filter_map(|(old, _)| key(old)).collect();
    let is_foreign_version = |(old, (ours, theirs)): &(&String, (&String, &String))| {
        old == ours && key(ours) == key(theirs) && key(ours).is_some_and(|key| version_keys.contains(&key))
    };
    let mut differing = before.iter().zip(expected.iter().zip(&after)).filter(|(_, (ours, theirs))| ours != theirs);
    expected.len() != after.len() || differing.any(|line| !is_foreign_version(&line))
}

fn significant_lines(text: &str) -> Vec<String> {
    let lines = text.lines().map(|line| line.split(" #").next().unwrap_or_default().trim());
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(|line| line.replace(['"', '\''], "")).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use futures::executor::block_on;
    use konfidence_sdk_core::release::eligibility::Histories;
    use serde_json::json;

    use super::{BTreeSet, Exchange, Question};
    use crate::{MemoryGit, Remote};

    #[test]
    fn v30_a_commit_before_the_first_record_is_found() {
        let git = MemoryGit::default();
        let remote = Remote::new("https://git.example/shop.git", "main");
        let fields = json!([{"component": "web", "file": "dev.yaml", "path": "tag"}]);
        let target = json!({"url": remote.url, "branch": "main", "fields": fields, "observe": []});
        let target = serde_json::from_value(target).unwrap();
        let mut exchange = Exchange {
            identity: String::new(),
            own_keys: crate::fields::OwnKeys::default(),
            follower_of_head: None,
            question: Question {
                remote,
                target,
                serial: 0,
                way_back: None,
                pending: None,
                wanted: None,
                candidate: None,
                earlier: Vec::new(),
                next_push: None,
            },
            joins_round: false,
            follows_git: false,
            revisions: BTreeSet::new(),
            history_since: None,
            applied_paths: BTreeSet::new(),
            baseline: None,
            known: None,
            recorded: Histories::of_own(konfidence_sdk_core::marks::version_history::VersionHistory::default()),
            older: Vec::new(),
            at_set_up: None,
            needed: Vec::new(),
            depends_on: Vec::new(),
            sides: None,
            last: None,
            last_proposal: None,
            max_age: Duration::ZERO,
            now: jiff::Timestamp::UNIX_EPOCH,
        };
        git.commit("main", "dev.yaml", "tag: v1");
        exchange.last =
            Some(block_on(exchange.clone().run(Arc::new(git.clone()), Arc::default(), Arc::default())).unwrap());
        let of_bot = git.commit("main", "dev.yaml", "tag: v2");
        git.commit("main", "README.md", "a later commit");
        let answer = block_on(exchange.run(Arc::new(git), Arc::default(), Arc::default())).unwrap();
        assert_eq!(answer.origin.as_ref().map(|origin| &origin.commit.id), Some(&of_bot));
    }

    #[test]
    fn v41_only_configuration_counts_as_another_change() {
        for (after, expected) in [
            ("# built\n  tag: '2' # today\ntag: 7\nreplicas: 1", false),
            ("tag: 2\ntag: 8\nreplicas: 1", false),
            ("tag: 2\ntag: 7\nreplicas: 3", true),
            ("tag: 2\ntag: 7\nreplicas: 1\nmode: fast", true),
        ] {
            let found = super::has_other_changes("tag: 1\ntag: 7\nreplicas: 1", "tag: 2\ntag: 7\nreplicas: 1", after);
            assert_eq!(found, expected, "{after}");
        }
    }
}
