//! The operations of a [`Project`] that write a policy: freeze, unfreeze and lift.

use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::policy::{GateKind, StageName};
use konfidence_types::GoDuration;
use konfidence_types::policy::{PolicyTarget, StagePolicy};

use super::entry::Entry;
#[cfg(feature = "git")]
use super::versions::State;
use super::{Place, Project, ProjectError, Recorded, ReleaseStore, Request};
use crate::Timestamp;
use crate::store::Key;

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Blocks all promotions to a Stage, until it is [unfrozen](Self::unfreeze) or for the time of
    /// [`Request::lasting`]. Needs the feature `policy`.
    ///
    /// The freeze holds once the returned policy has the condition `Enforced`. The result warns of what a freeze does
    /// not stop: a rollout that is under way, and another tool that updates the Stage's versions in git. It also
    /// names an earlier freeze that this one replaces.
    ///
    /// # Errors
    /// - [`ProjectError::UnknownStage`] if the Stage does not exist.
    /// - [`ProjectError::Policy`] if it is already frozen for longer, or if `request` has no comment.
    /// - [`ProjectError::Invalid`] if the freeze would last no time, or if `place` has no name.
    /// - [`ProjectError::Store`] if the user may not write policies. A failed read for the warnings is not an error.
    pub async fn freeze(&self, place: Place<'_>, request: &Request) -> Result<Recorded<StagePolicy>, ProjectError> {
        self.act_at(place.parts(), request, Box::pin(self.entry(request.is_dry_run).freeze(&only(place)?, request)))
            .await
    }

    /// Freezes all Stages of a Landscape, also those that are created later. Needs the feature `policy`.
    ///
    /// # Errors
    /// Fails in the same cases as [`freeze`](Self::freeze).
    pub async fn freeze_landscape(
        &self,
        landscape: &str,
        request: &Request,
    ) -> Result<Recorded<StagePolicy>, ProjectError> {
        let target = PolicyTarget::new(landscape, Vec::new());
        self.act_at((landscape, None), request, Box::pin(self.entry(request.is_dry_run).freeze(&target, request))).await
    }

    /// Freezes the apps of one team in a Landscape, also those that join the team later. Needs the feature `policy`.
    ///
    /// # Errors
    /// Fails in the same cases as [`freeze`](Self::freeze), and if the team has no app in that Landscape.
    pub async fn freeze_team(
        &self,
        landscape: &str,
        team: &str,
        request: &Request,
    ) -> Result<Recorded<StagePolicy>, ProjectError> {
        let target = PolicyTarget::of_team(landscape, team);
        self.act_at((landscape, None), request, Box::pin(self.entry(request.is_dry_run).freeze(&target, request))).await
    }

    /// Ends the [freeze](Self::freeze) of a Stage. Needs the feature `policy`.
    ///
    /// The result warns of each other freeze that still holds the Stage. With the feature `git`, it also names each
    /// version that is now released without a further decision.
    ///
    /// # Errors
    /// [`ProjectError::Policy`] if the Stage itself is not frozen, and [`ProjectError::Store`] if the user may not
    /// write policies.
    pub async fn unfreeze(&self, place: Place<'_>, request: &Request) -> Result<Recorded<StagePolicy>, ProjectError> {
        self.act_at(place.parts(), request, Box::pin(self.end_freeze(&only(place)?, request))).await
    }

    /// Ends the [freeze of a Landscape](Self::freeze_landscape). Needs the feature `policy`.
    ///
    /// # Errors
    /// Fails in the same cases as [`unfreeze`](Self::unfreeze).
    pub async fn unfreeze_landscape(
        &self,
        landscape: &str,
        request: &Request,
    ) -> Result<Recorded<StagePolicy>, ProjectError> {
        let target = PolicyTarget::new(landscape, Vec::new());
        self.act_at((landscape, None), request, Box::pin(self.end_freeze(&target, request))).await
    }

    /// Ends the [freeze of a team](Self::freeze_team). Needs the feature `policy`.
    ///
    /// # Errors
    /// Fails in the same cases as [`unfreeze`](Self::unfreeze).
    pub async fn unfreeze_team(
        &self,
        landscape: &str,
        team: &str,
        request: &Request,
    ) -> Result<Recorded<StagePolicy>, ProjectError> {
        let target = PolicyTarget::of_team(landscape, team);
        self.act_at((landscape, None), request, Box::pin(self.end_freeze(&target, request))).await
    }

    /// Removes the policy named `policy`, so that its gates no longer block promotions. Needs the feature `policy`.
    ///
    /// Deleting a policy is not enough, because its Stages then stay closed. This method also works for a policy that
    /// was already deleted. The result warns of each rollout that keeps the policy's steps and checks, and
    /// of a policy that comes from a `konfidence.yaml`.
    ///
    /// # Errors
    /// [`ProjectError::Policy`] if neither the policy nor a Stage that it has closed exists, and
    /// [`ProjectError::Store`] if the user may not write policies.
    pub async fn lift(&self, policy: &str, request: &Request) -> Result<Recorded<StagePolicy>, ProjectError> {
        request.require_user(policy)?;
        Box::pin(self.entry(request.is_dry_run).lift(policy, request)).await
    }

    async fn end_freeze(
        &self,
        target: &PolicyTarget,
        request: &Request,
    ) -> Result<Recorded<StagePolicy>, ProjectError> {
        // The versions are read first, because their releases may start at once.
        #[cfg(feature = "git")]
        let released = if request.is_prediction { Ok(Vec::new()) } else { self.behind_gates(target).await };
        let mut entry = self.entry(request.is_dry_run);
        let repeats = entry.notice_repeats();
        let policy = entry.policies().unfreeze(&self.name, target, &request.author.name).await?;
        let (recorded, frozen) =
            (repeats.recorded_policy(policy).await, entry.report_on(target).other_freezes(target).await);
        let texts = |all: Vec<(String, String)>| all.into_iter().map(|(_, text)| text).collect::<Vec<_>>();
        #[cfg(feature = "git")]
        let released = released.map(|mut released| {
            released.retain(|(name, _)| frozen.iter().flatten().all(|(other, _)| other != name));
            texts(released)
        });
        let recorded = recorded.with_warnings(frozen.map(texts));
        #[cfg(feature = "git")]
        let recorded = recorded.with_warnings(released);
        Ok(recorded)
    }

    /// Returns a sentence about each version that waits for no person, but for the gates of `target` or for its source.
    /// Each comes after the name of its Stage.
    #[cfg(feature = "git")]
    async fn behind_gates(&self, target: &PolicyTarget) -> Result<Vec<(String, String)>, ProjectError> {
        let table = Box::pin(self.listing_entry_for(&target.stages).await?.versions()).await?.unwrap_or_default();
        let mut sentences = Vec::new();
        for row in table.rows.iter().filter(|row| target.includes_team(row.team.as_deref())) {
            let cells = table.stages.iter().zip(&row.cells).filter_map(|(stage, cell)| Some((stage, cell.as_ref()?)));
            for (stage, cell) in cells.filter(|(stage, cell)| target.covers(stage, &cell.stage_name)) {
                let waiting =
                    cell.next.iter().filter(|next| matches!(next.state, State::WaitsForGates | State::WaitsForSource));
                sentences.extend(waiting.map(|next| {
                    let text =
                        format!("{} {} now goes to {stage}, unless another gate holds it", row.name, next.version);
                    (cell.stage_name.clone(), text)
                }));
            }
        }
        Ok(sentences)
    }
}

impl Entry<'_> {
    async fn freeze(mut self, target: &PolicyTarget, request: &Request) -> Result<Recorded<StagePolicy>, ProjectError> {
        if request.duration == Some(GoDuration::ZERO) {
            return Err(ProjectError::Invalid("a freeze of 0s would stop nothing: give a longer time, or none".into()));
        }
        let repeats = self.notice_repeats();
        let policies = self.policies();
        let now = policies.clock().now();
        let until = request.duration.map(|duration| after(now, duration.as_signed_duration()));
        let policy = policies.freeze(self.project, target, &request.author.name, &request.comment, until).await?;
        let mut recorded = repeats.recorded_policy(policy).await;
        let earlier = repeats.replaced_policy().await;
        recorded.warnings.extend(earlier.and_then(|earlier| replaced_freeze(&earlier, &recorded.object, now)));
        let report = self.report_on(target);
        let recorded = recorded.with_warnings(report.other_updaters(target).await);
        Ok(recorded.with_warnings(report.running_rollouts(target).await))
    }

    async fn lift(mut self, name: &str, request: &Request) -> Result<Recorded<StagePolicy>, ProjectError> {
        // Afterwards, the Stages no longer name the policy.
        let rollouts = self.listing(None).rollouts_under(name).await;
        let repeats = self.notice_repeats();
        let policy = self.policies().lift(&Key::new(self.project, name), &request.author.name).await?;
        let recorded = repeats.recorded_policy(policy).await.with_warnings(rollouts);
        #[cfg(feature = "git")]
        let recorded = {
            let earlier = repeats.replaced_policy().await;
            recorded.with_warnings(Ok(Vec::from_iter(earlier.as_deref().and_then(lost_gates))))
        };
        Ok(recorded)
    }

    async fn other_updaters(&self, target: &PolicyTarget) -> Result<Vec<String>, ProjectError> {
        let mut stages = self.policies().stages_of(self.project, target).await?;
        stages.retain(|(_, stage)| InGit::of(&**stage).is_read_only);
        let warnings = stages
            .iter()
            .map(|(name, _)| format!("another updater writes {name}, and a freeze does not stop that one"));
        Ok(warnings.collect())
    }

    /// Returns an entry for the reads about the Stages of `target`.
    fn report_on(&self, target: &PolicyTarget) -> Self {
        self.listing(target.stages.first().filter(|_| target.stages.len() == 1).map(String::as_str))
    }

    async fn running_rollouts(&self, target: &PolicyTarget) -> Result<Vec<String>, ProjectError> {
        let mut warnings = Vec::new();
        for gates in self.policies().overview_of(self.project, target).await? {
            let has_users = gates.rollout.is_some_and(|rollout| rollout.traffic > 0 && !rollout.is_watched);
            if has_users {
                warnings.push(format!("the rollout in {} goes on; {}", gates.stage, how_to_abort(&gates.stage)));
            }
        }
        Ok(warnings)
    }

    /// Returns the name of each Stage that is still frozen, with a sentence about that freeze.
    async fn other_freezes(&self, target: &PolicyTarget) -> Result<Vec<(String, String)>, ProjectError> {
        let mut warnings = Vec::new();
        for gates in self.policies().overview_of(self.project, target).await? {
            let freezes = gates.gates.iter().filter(|gate| gate.kind == GateKind::Freeze && !gate.is_open);
            let texts =
                freezes.map(|gate| format!("by policy {}, {} is still {}", gate.policy, gates.stage, gate.message));
            warnings.extend(texts.map(|text| (gates.stage.name.clone(), text)));
        }
        Ok(warnings)
    }

    async fn rollouts_under(&self, policy: &str) -> Result<Vec<String>, ProjectError> {
        let mut warnings = Vec::new();
        for gates in self.policies().overview(self.project).await? {
            let is_running = gates.rollout.is_some_and(|rollout| rollout.failure.is_none());
            if is_running && gates.policies.iter().any(|name| name == policy) {
                let stage = &gates.stage;
                warnings.push(format!("the rollout in {stage} keeps its steps and checks; {}", how_to_abort(stage)));
            }
        }
        Ok(warnings)
    }
}

/// Names the freeze of `earlier`, if that still held at `now` and had another reason or user than the one of `policy`.
fn replaced_freeze(earlier: &StagePolicy, policy: &StagePolicy, now: Timestamp) -> Option<String> {
    let old = earlier.spec.gates.first()?.freeze.as_ref()?;
    let new = policy.spec.gates.first()?.freeze.as_ref()?;
    konfidence_sdk_core::policy::replaced_freeze(old, new, now).filter(|_| !earlier.spec.lifted)
}

/// Says what a policy takes along that was written for a `konfidence.yaml`, whose readers will still see its gates there.
#[cfg(feature = "git")]
fn lost_gates(policy: &StagePolicy) -> Option<String> {
    let is_from_file = policy.metadata.labels.as_ref()?.contains_key(konfidence_sdk_git::project::internal::FROM_FILE);
    let stage = &policy.spec.target.landscape;
    (is_from_file && !policy.spec.lifted).then(|| {
        format!(
            "the gates and checks that this policy has from konfidence.yaml no longer hold in {stage}; `konfidence setup` \
             restores them, and `konfidence override` passes a gate for one version"
        )
    })
}

fn only(place: Place<'_>) -> Result<PolicyTarget, ProjectError> {
    // A policy's name for no Stage is that of the whole Landscape's freeze.
    if place.name.is_empty() {
        let why = format!(
            "no Stage or app of {} is named: name one, or use the method for the whole Landscape",
            place.landscape
        );
        return Err(ProjectError::Invalid(why));
    }
    Ok(PolicyTarget::new(place.landscape, vec![place.name.to_owned()]))
}

fn how_to_abort(stage: &StageName) -> String {
    format!("`konfidence abort stage/{stage} -n {}` ends it", stage.project)
}
