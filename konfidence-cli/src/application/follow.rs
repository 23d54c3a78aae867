//! `push --wait`: the looks at one vector, and what is printed about them (D13, D109).

use std::collections::BTreeSet;
use std::time::Duration;

use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::project::pushes::{Follower, Standing};
use konfidence_types::GoDuration;

use super::crashes::Crashes;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::wait::within;

/// Time between two looks. The state comes from several kinds, so no single watch shows it.
const PACE: Duration = Duration::from_millis(250);
/// Number of looks for which a vector may be neither in a Stage nor on its way there, while the controllers catch up.
const PATIENCE: u32 = 120;

/// Follows `vector`, which `template` has, through the `stages`, of which it has just been `retried` in some.
pub(super) async fn release(
    cluster: &Cluster,
    (vector, retried): (&str, Vec<String>),
    template: &str,
    stages: &[RenderedStage],
    limit: GoDuration,
    report: &impl Fn(String) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let pushes = cluster.pushes().to_template(template);
    let mut follower = Follower::new(&pushes, vector, retried);
    let following = async {
        // The stages that the vector does not pass without a person. It may still reach their siblings.
        let mut unreached = BTreeSet::new();
        for stage in stages {
            let name = stage.name();
            if stage.follows().is_some_and(|source| unreached.contains(source)) {
                unreached.insert(name);
                continue;
            }
            match through_stage(cluster, &mut follower, vector, stage).await? {
                Some(why) => {
                    unreached.insert(name);
                    report(format!("{name}: {why}"))?;
                }
                None => report(format!("{name} serves {vector}"))?,
            }
        }
        Ok(())
    };
    let ended = within(cluster, Some(limit), following).await;
    ended.unwrap_or_else(|limit| {
        let goes_on = format!("has not ended after {limit}, and goes on: {} shows it", status_command(cluster));
        Err(match follower.failure() {
            Some(failure) => Failure::Unsuccessful(format!("{failure}; the automatic rollback {goes_on}")),
            None => Failure::TimedOut(format!("the release {goes_on}; if nothing moves, run `konfidence doctor`")),
        })
    })
}

fn how_to_skip(cluster: &Cluster, stage: &str) -> String {
    let project = &cluster.namespace;
    format!("to skip that vector, push again with --replace, or run `konfidence abort stage/{stage} -n {project}`")
}

/// Returns a line about the rollout that `vector` has to wait for, since `continue` would release that one (D108).
pub(super) async fn rollout_before(cluster: &Cluster, stage: &RenderedStage, vector: &str) -> Option<String> {
    let name = stage.name();
    let (other, is_activating) = cluster.pushes().rollout_before(stage, vector).await.ok()??;
    is_activating.then(|| format!("{name} first ends its rollout of {other}; {}", how_to_skip(cluster, name)))
}

fn status_command(cluster: &Cluster) -> String {
    format!("`konfidence status -n {}`", cluster.namespace)
}

/// Waits until a stage serves the vector, or returns why it rests. It prints each state on the way once.
async fn through_stage(
    cluster: &Cluster,
    follower: &mut Follower<'_>,
    vector: &str,
    stage: &RenderedStage,
) -> Result<Option<String>, Failure> {
    let is_first = stage.follows().is_none();
    let name = stage.name();
    let mut shown = BTreeSet::new();
    let mut show_once = |line: &str| {
        if !line.is_empty() && shown.insert(line.to_owned()) {
            complain(format!("{name}: {line}"));
        }
    };
    let mut crashes = Crashes::watch(cluster, stage).await;
    let mut last = String::new();
    let mut unseen = 0;
    loop {
        let standing = follower.look(stage, is_first).await.map_err(|error| cluster.read_failure(error));
        follower.notes().iter().for_each(|note| show_once(note));
        let line = match standing {
            Ok(Standing::Serves) => return Ok(None),
            // A release that has not reached its first stage is no success, so that wait goes on.
            Ok(Standing::Rests(why)) if !is_first => return Ok(Some(why)),
            Ok(Standing::Rests(why))
                if stage.takes_own_pushes() && matches!(follower.awaits_approval(name).await, Ok(true)) =>
            {
                return Ok(Some(why));
            }
            Ok(Standing::Failed(why)) => return Err(Failure::Unsuccessful(why)),
            Ok(Standing::Moves(line) | Standing::Rests(line)) => line,
            Ok(Standing::Queues(line)) => format!("{line}; {}", how_to_skip(cluster, name)),
            Ok(_) if unseen == PATIENCE => {
                let lack = format!("no promotion takes {vector} to {name}");
                return Err(Failure::Unsuccessful(format!("{lack}: {} shows why", status_command(cluster))));
            }
            Ok(_) => {
                unseen += 1;
                String::new()
            }
            Err(Failure::Other(outage)) => format!("still trying: {outage}"),
            Err(failure) => return Err(failure),
        };
        // The controllers pass through states that last a moment, and Flux repeats its attempts.
        if line == last {
            show_once(&line);
        }
        last = line;
        crashes.show_new().await;
        tokio::time::sleep(PACE).await;
    }
}
