//! What `konfidence rollback` says about a Stage that is released through git, where a rollback is only a request at first (V78).

use std::time::Duration;

use konfidence_sdk::policy::StageName;
use konfidence_sdk::project::Endorsed;
use konfidence_sdk::project::versions::internal::{RollbackState, way_on};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk_core::marks::rollbacks::{in_git, is_on_its_way};
use konfidence_sdk_core::promotion::{conditions_of, gate_is_open, needs_approval};
use konfidence_types::condition;
use konfidence_types::condition_type::READY;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::format::complain;

/// How long the controllers get to commit the rollback or to open its pull request.
const PATIENCE: Duration = Duration::from_secs(10);
/// A little more than the default time between two reads of git.
const POLL: Duration = Duration::from_secs(25);
const PACE: Duration = Duration::from_millis(250);

/// What has become of a rollback in its first seconds.
pub(crate) struct Answer {
    state: RollbackState,
    /// The vector that git has.
    in_git: String,
    /// What the Stage says about a rollback that has started and has not been answered in time.
    delay: Option<String>,
}

/// Waits for the next poll of git if `stage` asks for a release that may just have been merged, and returns whether git has that.
pub(crate) async fn has_just_merged(cluster: &Cluster, stage: &StageName) -> bool {
    let deadline = Instant::now() + POLL;
    let is_pending = async || cluster.stage(stage).await.is_ok_and(|stage| is_on_its_way(&stage));
    if !is_pending().await {
        return false;
    }
    complain("waiting until git has been read again, in case a pull request has just been merged");
    while is_pending().await {
        if deadline <= Instant::now() {
            return false;
        }
        sleep(PACE).await;
    }
    true
}

/// Waits for the first answer of the controllers, unless the rollback needs a person first. `None`: the Stage is not released
/// through git, or cannot be read now, which does not undo the request.
pub(crate) async fn await_answer(cluster: &Cluster, stage: &StageName, endorsed: &Endorsed) -> Option<Answer> {
    let requested = &*endorsed.promotion;
    let needs_person =
        !endorsed.closed.is_empty() || !gate_is_open(conditions_of(requested), needs_approval(requested));
    let deadline = Instant::now() + PATIENCE;
    loop {
        let stored = cluster.store.get(&Key::of(requested)).await.ok()??;
        let stage = cluster.stage(stage).await.ok()?;
        let ready = stage.status.as_ref().and_then(|status| condition(&status.conditions, READY));
        let has_started = !needs_person && stage.spec.vector == stored.spec.vector;
        let delay = ready.filter(|ready| has_started && ready.observed_generation == stage.metadata.generation);
        let answer = Answer {
            state: RollbackState::of(&stored, &stage)?,
            in_git: in_git(&*stage)?,
            delay: delay.map(|ready| ready.message.clone()),
        };
        if answer.state != RollbackState::Waiting || needs_person || deadline <= Instant::now() {
            return Some(answer);
        }
        sleep(PACE).await;
    }
}

impl Answer {
    /// Returns whether the rollback has ended because git has got `vector` in the meantime.
    pub(crate) fn has_missed(&self, vector: &str) -> bool {
        matches!(self.state, RollbackState::Ended(_)) && self.in_git == vector
    }

    pub(crate) fn remarks(&self, endorsed: &Endorsed) -> Vec<String> {
        let not_yet = format!("nothing has been rolled back yet, and git still has {}", self.in_git);
        let mut lines = match &self.state {
            RollbackState::Committed => return vec!["  the rollback is committed to git".into()],
            RollbackState::Ended(why) => return vec![format!("  the rollback has ended without effect: {why}")],
            RollbackState::Proposed(link) => vec![not_yet, format!("the rollback waits for the merge of {link}")],
            _ => [not_yet].into_iter().chain(self.delay.clone()).collect(),
        };
        lines.extend(way_on(&endorsed.promotion, &endorsed.closed));
        lines.into_iter().map(|line| format!("  {line}")).collect()
    }
}
