//! The vector to which a rollback goes (G30, D102, D103).
//!
//! The candidates are the vectors that the Stage has activated, because only they are exempt from gates, steps and migrations.

use std::sync::Arc;

use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::condition_type::RETURNED;
use konfidence_types::{Stage, TargetRef, VectorPromotion, condition};

use super::version::split_vector;
use crate::condition::foreign;
use crate::internal::list;
use crate::internal::marks::apps::InGit;
use crate::internal::marks::version_history::is_withdrawn;
use crate::internal::marks::{Abort, Marked, has_application, is_rolled_back};
use crate::internal::vector_version::is_called;
use crate::promotion::Phase;

/// Maximum number of vectors among which a user chooses.
const MAX_CHOICES: usize = 10;

/// The options of a rollback. By default, the Stage returns to its newest earlier vector that was not itself rolled
/// back.
///
/// ```
/// use konfidence_sdk::promotion::RollbackRequest;
///
/// let mut request = RollbackRequest::default();
/// request.to = Some("1.4.0".into());
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RollbackRequest {
    /// The vector or version to roll back from. The rollback is refused if the Stage's `spec.vector` no longer matches
    /// it, so a repeated request does not roll back twice.
    pub from: Option<String>,
    /// The vector or version to roll back to. It must be one of the last ten vectors that were active in the Stage.
    /// `None` selects the newest of the earlier vectors that was not itself rolled back.
    pub to: Option<String>,
}

/// What is recorded about the earlier vectors of a Stage. An error is the cause of a refusal, with its remedy.
pub(super) struct Past<'a> {
    pub(super) project: &'a str,
    pub(super) target: &'a TargetRef,
    pub(super) stage: &'a Stage,
    /// Those to the Stage, newest first.
    pub(super) promotions: &'a [Arc<VectorPromotion>],
    /// The vectors that it has activated, newest first.
    pub(super) activated: &'a [String],
}

impl<'a> Past<'a> {
    /// Returns the vector that `to` names among those that have served.
    pub(super) fn named(&self, to: &str) -> Result<&'a str, String> {
        let choices = self.choices();
        let matching: Vec<_> = choices.iter().copied().filter(|vector| is_called(vector, to)).collect();
        let (to, current) = (foreign(to), &self.stage.spec.vector);
        match matching[..] {
            [vector] => Ok(vector),
            [] if is_called(current, &to) => Err(self.asked_for_already()),
            [] if choices.is_empty() => Err(format!(
                "the stage's history has no earlier vector; to deploy {to} anyway, use `konfidence promote`"
            )),
            [] => Err(format!(
                "{to} is not among the vectors that were recently active in this stage; choose one of {}, or use \
                 `konfidence promote`",
                list(&choices.iter().map(|vector| shortest_name(vector, &choices)).collect::<Vec<_>>(), ", ")
            )),
            _ => Err(format!(
                "several earlier vectors of this stage have version {to}; choose one of {}",
                list(&matching, ", ")
            )),
        }
    }

    /// Returns the newest earlier vector that was not itself rolled back.
    pub(super) fn last_good(&self) -> Result<&'a str, String> {
        // While the pull request of an app's next vector is open, the vector to leave is the one that git has (V35).
        let in_git = InGit::of(self.stage);
        let left = in_git.present().filter(|_| Abort::of(self.stage, &self.stage.spec.vector).is_none());
        let is_good = |vector: &&str| {
            !is_rolled_back(self.stage, vector) && !is_withdrawn(self.stage, vector) && left != Some(vector)
        };
        let mut good = self.earlier().into_iter().filter(is_good);
        let wanted = &*self.stage.spec.vector;
        if left.is_some() && self.activated.iter().map(String::as_str).find(is_good) == Some(wanted) {
            return Err(format!(
                "the stage's last good vector, {wanted}, is already waiting to be committed or merged; run \
                 `konfidence status -n {}` to see why, or choose an older vector with `--version`",
                self.project
            ));
        }
        let Some(vector) = good.next() else {
            return Err(
                "the stage's history has no good vector to return to; deploy one with `konfidence promote`".into()
            );
        };
        if self.has_returned_to(vector) {
            return Err(self.returned_already(vector, good.next()));
        }
        Ok(vector)
    }

    /// Returns the vectors that the Stage has had and does not ask for, newest first and each once.
    fn earlier(&self) -> Vec<&'a str> {
        // Without delivery a Stage has no history but its promotions.
        let promoted = self.promoted().filter(|_| self.activated.is_empty() && !self.stage.has(&CLUSTER));
        let mut earlier = Vec::new();
        for vector in self.activated.iter().map(String::as_str).chain(promoted) {
            if vector != self.stage.spec.vector && !earlier.contains(&vector) {
                earlier.push(vector);
            }
        }
        earlier
    }

    fn promoted(&self) -> impl Iterator<Item = &'a str> + use<'a> {
        let succeeded = self.promotions.iter().filter(|promotion| Phase::of_promotion(promotion) == Phase::Succeeded);
        succeeded.map(|promotion| &*promotion.spec.vector)
    }

    fn choices(&self) -> Vec<&'a str> {
        self.earlier().into_iter().take(MAX_CHOICES).collect()
    }

    /// Returns whether an abort has taken the application back to `vector`. While that return runs, and after it has failed,
    /// the vector does not serve, and a rollback to it is a new attempt.
    fn has_returned_to(&self, vector: &str) -> bool {
        let Some(status) = &self.stage.status else { return false };
        has_application(self.stage)
            && InGit::of(self.stage).present().is_none_or(|present| present == vector)
            && Abort::of(self.stage, &self.stage.spec.vector).is_some()
            && status.active.as_ref().is_some_and(|active| active.vector == vector)
            && condition(&status.conditions, RETURNED).is_none_or(|returned| returned.status == "True")
    }

    fn returned_already(&self, serving: &str, before: Option<&str>) -> String {
        let choices = self.choices();
        let further = match before {
            Some(before) => format!("to roll back further, add `--version {}`", shortest_name(before, &choices)),
            None => "the stage's history has no older good vector".into(),
        };
        format!(
            "the rollout of {} was aborted, so {serving} is already running; {further}. To set the stage back to the \
             running vector and put its flow on hold, add `--version {}`",
            self.stage.spec.vector,
            shortest_name(serving, &choices)
        )
    }

    fn asked_for_already(&self) -> String {
        let current = &self.stage.spec.vector;
        if Abort::of(self.stage, current).is_none() {
            return format!(
                "the stage is already set to {current}; run `konfidence status -n {}` to see its state",
                self.project
            );
        }
        format!(
            "the stage is already set to {current}, but that rollout was aborted; to retry the rollout, run \
             `konfidence retry stage/{}/{} -n {}`",
            self.target.landscape, self.target.name, self.project
        )
    }
}

/// Returns the version of `vector`, or all of it if another of the `choices` has that version too.
fn shortest_name<'a>(vector: &'a str, choices: &[&str]) -> &'a str {
    let is_unique = |version: &&str| choices.iter().all(|other| *other == vector || !is_called(other, version));
    split_vector(vector).map(|(_, version)| version).filter(is_unique).unwrap_or(vector)
}
