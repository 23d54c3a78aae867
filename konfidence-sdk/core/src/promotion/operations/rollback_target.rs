//! The vector to which a rollback goes (G30, D102, D103, V74).
//!
//! The candidates are the vectors that the Stage has activated, because only they are exempt from gates, steps and migrations.

use std::sync::Arc;

use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::condition_type::RETURNED;
use konfidence_types::{Stage, TargetRef, VectorPromotion, condition};

use super::version::split_vector;
use crate::condition::foreign;
use crate::list;
use crate::marks::apps::IN_GIT;
use crate::marks::ledger::Ledger;
use crate::marks::rollbacks::{ROLLBACK_FROM, has_reverted, in_git, is_on_its_way};
use crate::marks::{AUTOMATIC, Abort, Marked, has_application};
use crate::promotion::Phase;
use crate::release::vector_version::is_called;
use crate::release::way_back::{Earlier, Flaw, way_back};

/// Maximum number of vectors among which a user chooses.
const MAX_CHOICES: usize = 10;

/// The options of a rollback. By default, the Stage returns to its newest earlier vector that was not itself rolled
/// back. A Stage that is released through git also skips a vector that was failing when it was replaced.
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

impl Past<'_> {
    /// Returns the vector that a rollback leaves. While a pull request is open, that is the one that git has (V35).
    pub(super) fn left(&self) -> String {
        in_git(self.stage).unwrap_or_else(|| self.stage.spec.vector.clone())
    }

    /// Returns the vector that `to` names among those that have served.
    pub(super) fn named(&self, to: &str) -> Result<String, String> {
        let choices = self.choices();
        let is_named = |choice: &&Earlier| is_called(&choice.vector, to) || is_called(&choice.original, to);
        let matching: Vec<_> = choices.iter().filter(is_named).map(|choice| &*choice.vector).collect();
        let (to, current) = (foreign(to), &self.stage.spec.vector);
        match matching[..] {
            [vector] => Ok(vector.into()),
            [] if is_called(current, &to) => Err(self.asked_for_already()),
            [] if choices.is_empty() => Err(format!(
                "the stage's history has no earlier vector; to deploy {to} anyway, use `konfidence promote`"
            )),
            [] => Err(format!(
                "{to} is not among the vectors that were recently active in this stage; choose one of {}, or use \
                 `konfidence promote`",
                list(&choices.iter().map(|choice| shortest_name(&choice.vector, &choices)).collect::<Vec<_>>(), ", ")
            )),
            _ => Err(format!(
                "several earlier vectors of this stage have version {to}; choose one of {}",
                list(&matching, ", ")
            )),
        }
    }

    /// Returns the newest earlier vector without a flaw, and a warning about each failed one that it skips.
    pub(super) fn last_good(&self) -> Result<(String, Vec<String>), String> {
        let (left, earlier) = (self.left(), self.earlier());
        let mut good = earlier.iter().filter(|earlier| earlier.flaw.is_none()).map(|earlier| &*earlier.vector);
        // Someone who comes just after an automatic revert means the vector that has failed, and not the one that runs again.
        let is_reverted = self.is_active(&left) && has_reverted(self.stage, self.activated);
        if let Some(failed) = self.reverted_by_watch(&left) {
            let further = good.next().map(|vector| format!("; to go further back, run {}", self.command(vector)));
            return Err(format!(
                "Konfidence has already rolled {failed} back, after it failed{}",
                further.unwrap_or_default()
            ));
        }
        let vector = if is_reverted { Some(&*left) } else { good.next() };
        let skipped = earlier.iter().take_while(|earlier| !is_reverted && Some(&*earlier.vector) != vector);
        let warnings: Vec<_> = skipped.filter_map(|earlier| self.failure_of(earlier)).collect();
        let Some(vector) = vector else { return Err(self.nothing_good(&earlier, warnings.first())) };
        if self.has_returned_to(vector) {
            return Err(self.returned_already(vector, good.next()));
        }
        Ok((vector.into(), warnings))
    }

    /// Returns the vector that a failed watch has taken out of git, if the `present` one has replaced it and does not fail (V97).
    fn reverted_by_watch(&self, present: &str) -> Option<String> {
        let last = self.promotions.iter().find(|it| Phase::of_promotion(it).was_started())?;
        let runs = Ledger::of(self.stage).entry(present).is_some_and(|entry| entry.failure.is_none());
        last.value(&ROLLBACK_FROM).filter(|_| last.has(&AUTOMATIC) && last.spec.vector == present && runs)
    }

    /// Returns the newest vector without a flaw that is older than `vector`.
    pub(super) fn good_before(&self, vector: &str) -> Option<String> {
        let earlier = self.earlier();
        let start = earlier.iter().position(|earlier| earlier.vector == vector).map_or(0, |position| position + 1);
        earlier.into_iter().skip(start).find(|earlier| earlier.flaw.is_none()).map(|earlier| earlier.vector)
    }

    /// Returns the command that rolls the Stage back to `vector`.
    pub(super) fn command(&self, vector: &str) -> String {
        let TargetRef { landscape, name, .. } = self.target;
        let stage = if self.stage.has(&IN_GIT) {
            format!("{name} --to {landscape}")
        } else {
            format!("stage/{landscape}/{name}")
        };
        let version = shortest_name(vector, &self.choices());
        format!("`konfidence rollback {stage} --version {version} -m REASON -n {}`", self.project)
    }

    fn failure_of(&self, earlier: &Earlier) -> Option<String> {
        let Some(Flaw::Failed(cause)) = &earlier.flaw else { return None };
        Some(format!(
            "the rollback skips {}, because that was failing when this stage last ran it ({cause}); to go back to it \
             anyway, run {}",
            earlier.vector,
            self.command(&earlier.vector)
        ))
    }

    fn nothing_good(&self, earlier: &[Earlier], failure: Option<&String>) -> String {
        let taken_back = earlier.iter().find(|earlier| earlier.flaw == Some(Flaw::TakenBack));
        let wanted = &self.stage.spec.vector;
        let remedy = match (failure, taken_back.filter(|_| in_git(self.stage).is_some())) {
            _ if is_on_its_way(self.stage) => format!(
                "git has {}, and not yet {wanted}; if the pull request of that has just been merged, repeat the command in \
                 a few seconds",
                self.left()
            ),
            (Some(failure), _) => failure.clone(),
            (None, Some(Earlier { vector, .. })) => {
                format!(
                    "the stage has gone back from {vector} before; to return to it anyway, run {}",
                    self.command(vector)
                )
            }
            _ if earlier.iter().any(|earlier| earlier.flaw == Some(Flaw::DoesNotFit)) => {
                "the earlier vectors have none of the stage's present components, so commit a version to git".into()
            }
            _ => "deploy one with `konfidence promote`".into(),
        };
        format!("the stage's history has no good vector to return to; {remedy}")
    }

    /// Returns the vectors that the Stage has had before the one that it leaves, newest first and each once.
    fn earlier(&self) -> Vec<Earlier> {
        // Without delivery a Stage has no history but its promotions.
        if !self.activated.is_empty() || self.stage.has(&CLUSTER) {
            return way_back(self.stage, self.activated, &self.left());
        }
        let succeeded = self.promotions.iter().filter(|promotion| Phase::of_promotion(promotion) == Phase::Succeeded);
        let promoted: Vec<_> = succeeded.map(|promotion| promotion.spec.vector.clone()).collect();
        way_back(self.stage, &promoted, &self.left())
    }

    /// Returns the vectors that a user can name. The one in git is among them while the Stage asks for another.
    fn choices(&self) -> Vec<Earlier> {
        let (left, mut earlier) = (self.left(), self.earlier());
        earlier.retain(|earlier| earlier.vector != left && earlier.flaw != Some(Flaw::DoesNotFit));
        if left != self.stage.spec.vector && self.activated.contains(&left) {
            earlier.insert(0, Earlier { vector: left.clone(), original: left, flaw: None, undoes_commit: false });
        }
        earlier.truncate(MAX_CHOICES);
        earlier
    }

    pub(super) fn is_active(&self, vector: &str) -> bool {
        self.stage.active().is_some_and(|it| it.vector == vector)
    }

    /// Returns whether an abort has taken the application back to `vector`. While that return runs, and after it has failed,
    /// the vector does not serve, and a rollback to it is a new attempt.
    fn has_returned_to(&self, vector: &str) -> bool {
        let Some(status) = &self.stage.status else { return false };
        has_application(self.stage)
            && in_git(self.stage).is_none_or(|present| present == vector)
            && Abort::of(self.stage, &self.stage.spec.vector).is_some()
            && self.is_active(vector)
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
fn shortest_name<'a>(vector: &'a str, choices: &[Earlier]) -> &'a str {
    let is_unique =
        |version: &&str| choices.iter().all(|other| other.vector == vector || !is_called(&other.vector, version));
    split_vector(vector).map(|(_, version)| version).filter(is_unique).unwrap_or(vector)
}
