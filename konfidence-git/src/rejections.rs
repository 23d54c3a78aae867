//! The commits that a host has rejected, and the pause that their repetitions share (V177).
//!
//! Each commit is sent once, because the host may object only to the others, and each stage needs its own reason.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use konfidence_sdk::git::{Commit, GitError};
use tokio::time::Instant;

const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// Maximum number of commits that are remembered, which is that of the Stages in a project.
const MAX_COMMITS: usize = 2000;

/// The rejections on one branch since its last push.
#[derive(Default)]
pub(super) struct Rejections {
    /// By a hash of what each commit changes.
    reasons: BTreeMap<u64, GitError>,
    /// When the last repetition was sent, and how long the next one waits.
    pause: Option<(Instant, Duration)>,
}

fn identity(commit: &Commit) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&commit.files, &commit.message, &commit.author).hash(&mut hasher);
    hasher.finish()
}

impl Rejections {
    /// Returns the last rejection of `commit`, unless that may be sent now. A revert or a rollback always may.
    pub(super) fn admit(&mut self, commit: &Commit) -> Result<(), GitError> {
        // One commit alone has the back-off of its own Stage.
        let is_exempt = commit.is_urgent || commit.files.is_empty() || self.reasons.len() < 2;
        let Some(reason) = self.reasons.get(&identity(commit)).filter(|_| !is_exempt) else { return Ok(()) };
        if self.pause.is_some_and(|(since, length)| since.elapsed() < length) {
            return Err(reason.clone());
        }
        let length = self.pause.map_or(FIRST_PAUSE, |(_, length)| LONGEST_PAUSE.min(length * 2));
        self.pause = Some((Instant::now(), length));
        Ok(())
    }

    pub(super) fn note(&mut self, commit: &Commit, result: &Result<Option<String>, GitError>) {
        match result {
            Ok(Some(_)) => *self = Self::default(),
            Err(reason @ GitError::Rejected(_)) if self.reasons.len() < MAX_COMMITS => {
                self.reasons.insert(identity(commit), reason.clone());
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(app: usize) -> Commit {
        let mut commit = Commit::default();
        commit.files.insert(format!("{app}.yaml"), "v2".into());
        commit
    }

    #[tokio::test(start_paused = true)]
    async fn v177_the_repetitions_of_all_apps_share_one_pause() {
        let (mut rejections, mut sent) = (Rejections::default(), 0);
        for _second in 0..40 {
            for (app, commit) in (0..40).map(commit).enumerate() {
                let reason = GitError::Rejected(app.to_string());
                match rejections.admit(&commit) {
                    Ok(()) => sent += 1,
                    Err(repeated) => assert_eq!(repeated, reason),
                }
                rejections.note(&commit, &Err(reason));
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(sent, 40 + 6);

        let mut revert = commit(1);
        revert.is_urgent = true;
        assert_eq!([commit(1), revert, commit(40)].map(|it| rejections.admit(&it).is_ok()), [false, true, true]);
        rejections.note(&commit(40), &Ok(Some("id".into())));
        assert_eq!(rejections.admit(&commit(1)), Ok(()));
    }
}
