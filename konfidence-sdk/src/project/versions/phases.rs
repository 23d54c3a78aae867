//! How far one version is on its way into one stage (V166, V167).

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use konfidence_sdk_core::indexes::{CONFIGS_BY_APP, PROMOTIONS_BY_APP};
use konfidence_sdk_core::marks::apps::{ADOPTED, InGit};
use konfidence_sdk_core::marks::failures::FailedVersion;
use konfidence_sdk_core::marks::holds::{Hold, OFFER};
use konfidence_sdk_core::marks::ledger::{Ledger, running_checks};
use konfidence_sdk_core::marks::{Marked, ROLLBACK};
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig};
use kube::ResourceExt;
use schemars::JsonSchema;
use serde::Serialize;

use super::cells::{self, Cell, State};
use super::decisions::is_futile;
use super::internal::is_through_git;
use super::wanted::{self, Wanted};
use super::{LandscapeStage, notes};
use crate::project::entry::Entry;
use crate::project::unknown::Sought;
use crate::project::{Place, Project, ProjectError, ReleaseStore};
use crate::store::Query;

/// How far a version is on its way into one stage. Later releases may add phases.
///
/// The variants are ordered, so that a release of several components has the greatest phase among them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[non_exhaustive]
pub enum ReleasePhase {
    /// The version runs in the stage, and has passed its checks.
    Active,
    /// The version's pods run in the stage, and only checks remain. A `reported` check takes its report now.
    Running,
    /// The stage's files have the version, and its pods do not all run yet.
    Deploying,
    /// The stage's files have the version, but its workloads are not ready or cannot be observed.
    Unknown,
    /// The stage's files do not have the version yet. It may still come.
    Waiting,
    /// Another version has replaced this one, in the stage or on the way there.
    Overtaken,
    /// The version has failed, or was aborted, rejected or rolled back, in the stage or on the way there.
    Failed,
}

impl fmt::Display for ReleasePhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Active => "active",
            Self::Running => "running",
            Self::Deploying => "deploying",
            Self::Unknown => "unknown",
            Self::Waiting => "waiting",
            Self::Overtaken => "overtaken",
            Self::Failed => "failed",
        })
    }
}

/// A phase with its reason for people.
type Finding = (ReleasePhase, String);

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns how far `version` is on its way to the app at `place`, and a sentence for people that says why.
    ///
    /// `version` is a tag, with `@` and its digest if that matters. For an app with several components, write
    /// `COMPONENT=TAG`, or several of those with commas. A version that no stage has seen yet is
    /// [`Waiting`](ReleasePhase::Waiting). The role `viewer` is enough.
    ///
    /// # Errors
    /// - [`ProjectError::UnknownLandscape`] or [`ProjectError::UnknownApp`] if the project has no such place.
    /// - [`ProjectError::Invalid`] if `version` names no component of the app, or the Stage is not released through git.
    /// - [`ProjectError::Store`] if a read fails.
    pub async fn phase(&self, place: Place<'_>, version: &str) -> Result<(ReleasePhase, String), ProjectError> {
        Box::pin(self.entry(false).phase(place, version)).await
    }
}

impl Entry<'_> {
    async fn phase(&self, place: Place<'_>, version: &str) -> Result<Finding, ProjectError> {
        let stages = self.stages_around(place.name, place.landscape).await?;
        let is_there = |target: &&LandscapeStage| {
            target.stage.name_any() == place.name
                || target.ledger.present().is_none_or(|present| present.get(place.name).is_some())
        };
        let Some(target) = stages.iter().find(|stage| stage.landscape == place.landscape).filter(is_there) else {
            return Err(Sought::at(self.project, place).unknown_app(&*self.store).await);
        };
        if !is_through_git(&target.stage) && !target.stage.spec.vector.is_empty() {
            return Err(ProjectError::Invalid(format!(
                "{place} is not released through git: follow its release with the option --wait of `push` or `approve`"
            )));
        }
        let Some(present) = target.ledger.present() else {
            return Ok((ReleasePhase::Waiting, format!("the files of {} have not been read yet", place.landscape)));
        };
        let all = wanted::parse(version, place.name, &present).map_err(ProjectError::Invalid)?;
        let mut way = Way { project: self.project, stages: &stages, flows: Vec::new(), promotions: Vec::new() };
        // The promotions say nothing about a version that has arrived.
        if !all.iter().all(|wanted| way.in_stage(target, wanted).is_some_and(|(it, _)| it < ReleasePhase::Waiting)) {
            for name in stages.iter().map(|stage| stage.stage.name_any()).collect::<BTreeSet<_>>() {
                way.flows.extend(self.store.list(&Query::within(self.project).by(CONFIGS_BY_APP, &name)).await?.items);
                let promotions = Query::within(self.project).by(PROMOTIONS_BY_APP, name);
                way.promotions.extend(self.store.list(&promotions).await?.items);
            }
            way.promotions.sort_by_key(|promotion| std::cmp::Reverse(promotion.spec.sequence));
        }
        let findings = all.iter().map(|wanted| way.find(target, wanted, stages.len()));
        Ok(findings.max().unwrap_or((ReleasePhase::Waiting, String::new())))
    }
}

/// The Stages of one app, and what moves versions between them.
struct Way<'a> {
    project: &'a str,
    stages: &'a [LandscapeStage],
    flows: Vec<Arc<VectorPromotionConfig>>,
    /// Newest first.
    promotions: Vec<Arc<VectorPromotion>>,
}

impl Way<'_> {
    /// Returns the phase of `wanted` in `target`. It looks at no more than `hops` earlier stages, because flows can form a cycle.
    fn find(&self, target: &LandscapeStage, wanted: &Wanted, hops: usize) -> Finding {
        let (here, source) = (&target.landscape, self.source_of(target));
        let shown = self.in_stage(target, wanted);
        let promotions = self.promotions_of(target, source, wanted);
        if let Some(shown) = shown.clone().filter(|(phase, _)| *phase < ReleasePhase::Overtaken) {
            let newest = promotions.first().filter(|_| shown.0 == ReleasePhase::Waiting);
            return newest.and_then(|newest| end_of_held(newest, &target.stage)).unwrap_or(shown);
        }
        let failures: Vec<_> = target.ledger.holding_failures().filter(|it| wanted.has_failed_in(it)).collect();
        let may_start = |promotion: &&&VectorPromotion| {
            !Phase::of_promotion(promotion).is_terminal()
                && !is_futile(promotion, source.map(|source| &*source.stage), &target.stage)
                && failures.iter().all(|failure| overrules(promotion, failure))
                && (shown.is_none() || is_asked_for(promotion))
        };
        if let Some(promotion) = promotions.iter().find(may_start) {
            let why = format!("its promotion {} waits for an approval, a gate or its source", promotion.name_any());
            return (ReleasePhase::Waiting, why);
        }
        let failure = failures.first().map(|failure| (ReleasePhase::Failed, failure.to_string()));
        if let Some(end) = failure.or(shown).or_else(|| promotions.first().and_then(|newest| end_of(newest))) {
            return end;
        }
        if has_had(target, wanted) && !source.is_some_and(|source| has_returned_to(source, wanted, target)) {
            return (ReleasePhase::Overtaken, replaced(target));
        }
        match source.filter(|_| hops > 0).map(|source| self.find(source, wanted, hops - 1)) {
            Some(end @ (ReleasePhase::Failed | ReleasePhase::Overtaken, _)) => end,
            _ if self.stages.iter().any(|stage| has_had(stage, wanted)) => {
                (ReleasePhase::Waiting, format!("it has not been promoted to {here} yet"))
            }
            _ => (ReleasePhase::Waiting, "no stage has had this version yet".into()),
        }
    }

    /// Returns the phase that the cells of `target` give to `wanted`, if they show it.
    fn in_stage(&self, target: &LandscapeStage, wanted: &Wanted) -> Option<Finding> {
        let LandscapeStage { landscape: here, stage, ledger } = target;
        let cell = cells::of(stage, ledger).remove(&wanted.component)?;
        // A cell has a digest only where the tags are equal.
        let vectors = [Some(&stage.spec.vector), stage.active().map(|active| &active.vector)];
        let known = vectors.into_iter().flatten().filter_map(|vector| ledger.versions(vector)).chain(ledger.present());
        let known: Vec<_> = known.filter(|versions| wanted.is_in(versions)).collect();
        let is_wanted = |shown: &str| {
            known.iter().filter_map(|versions| versions.get(&wanted.component)).any(|own| is_same_version(own, shown))
        };
        let next = cell.next.iter().rev().map(|next| (&next.version, next.state, next.phase));
        let (_, state, phase) =
            next.chain([(&cell.version, cell.state, cell.phase)]).find(|(version, ..)| is_wanted(version))?;
        let why = match phase {
            ReleasePhase::Active => "it runs, and no check remains".into(),
            ReleasePhase::Running => match running_checks(stage).map(|checks| checks.awaited_reports.join(", ")) {
                Some(names) if !names.is_empty() => format!("its pods run, and these checks need a report: {names}"),
                _ => "its pods run, and only checks remain".into(),
            },
            ReleasePhase::Deploying => "git has it, and its pods do not all run yet".into(),
            ReleasePhase::Overtaken => replaced(target),
            _ => match notes::summary(self.project, target).text {
                text if text.is_empty() => format!("in {here}: {state}"),
                text => format!("in {here}: {state}; {text}"),
            },
        };
        Some((phase, why))
    }

    fn source_of(&self, target: &LandscapeStage) -> Option<&LandscapeStage> {
        let flow = self.flows.iter().find(|flow| Place::from(&flow.spec.target) == place_of(target))?;
        self.stages.iter().find(|stage| flow.spec.source.landscape.as_ref() == Some(&stage.landscape))
    }

    fn promotions_of(
        &self,
        target: &LandscapeStage,
        source: Option<&LandscapeStage>,
        wanted: &Wanted,
    ) -> Vec<&VectorPromotion> {
        let brings_it = |promotion: &&VectorPromotion| {
            let vector = &promotion.spec.vector;
            let versions = || target.ledger.versions(vector).or_else(|| source?.ledger.versions(vector));
            Place::from(&promotion.spec.target) == place_of(target)
                && !promotion.has(&ADOPTED)
                && versions().is_some_and(|versions| wanted.is_in(&versions))
        };
        self.promotions.iter().map(|promotion| &**promotion).filter(brings_it).collect()
    }
}

fn place_of(stage: &LandscapeStage) -> Place<'_> {
    Place { landscape: &stage.landscape, name: stage.stage.metadata.name.as_deref().unwrap_or_default() }
}

fn replaced(stage: &LandscapeStage) -> String {
    format!("{} has {} now", stage.landscape, stage.ledger.present().unwrap_or_default())
}

/// Returns the end of a promotion that will not be repeated unless a person retries it.
fn end_of(promotion: &VectorPromotion) -> Option<Finding> {
    let (phase, stage) = (Phase::of_promotion(promotion), &promotion.spec.target.landscape);
    if !phase.is_terminal() || matches!(phase, Phase::Succeeded | Phase::Superseded) {
        return None;
    }
    let why = match promotion.status.as_ref().and_then(|status| status.rejection.as_ref()) {
        Some(rejection) => format!("{} has rejected it for {stage}: {}", rejection.rejected_by, rejection.reason),
        None => format!("its promotion {} to {stage} has failed", promotion.name_any()),
    };
    Some((ReleasePhase::Failed, why))
}

/// Returns the end of the vector that `stage` holds for an approval, if `promotion` has asked for that in vain.
pub(super) fn end_of_held(promotion: &VectorPromotion, stage: &Stage) -> Option<Finding> {
    let (hold, offer) = (Hold::of(stage)?, promotion.value(&OFFER)?);
    end_of(promotion).filter(|_| offer.asks_the_same(&hold.offer) && Phase::of_promotion(promotion) == Phase::Rejected)
}

fn has_had(stage: &LandscapeStage, wanted: &Wanted) -> bool {
    let older = InGit::of(&*stage.stage).vectors.into_iter().map(|entry| entry.vector);
    let mut vectors = stage.ledger.entries.iter().map(|entry| entry.vector.clone()).chain(older);
    vectors.any(|vector| stage.ledger.versions(&vector).is_some_and(|versions| wanted.is_in(&versions)))
}

/// Returns whether `source` has gone back to `wanted` from the version that `target` has.
fn has_returned_to(source: &LandscapeStage, wanted: &Wanted, target: &LandscapeStage) -> bool {
    let left = target.ledger.present().and_then(|present| Wanted::of(&wanted.component, &present));
    source.ledger.present().is_some_and(|present| wanted.is_in(&present))
        && left.is_some_and(|left| has_had(source, &left))
}

/// Returns whether `promotion` is more than an offer that nobody has taken.
fn is_asked_for(promotion: &VectorPromotion) -> bool {
    !promotion.has(&OFFER) || promotion.status.as_ref().is_some_and(|status| status.approval.is_some())
}

/// Returns whether `promotion` asks for a version in spite of its `failure`.
fn overrules(promotion: &VectorPromotion, failure: &FailedVersion) -> bool {
    let is_later = promotion.creation_timestamp().is_some_and(|created| created.0 > failure.since);
    promotion.has(&ROLLBACK) || (is_later && is_asked_for(promotion))
}

fn failures_of<'a>(ledger: &'a Ledger, component: &str, version: &str) -> Vec<&'a FailedVersion> {
    ledger.holding_failures().filter(|it| it.component == component && is_same_version(&it.version, version)).collect()
}

/// Returns the phase of a `version` that `promotion` would bring to the Stage with this `ledger`.
pub(super) fn of_candidate(
    promotion: &VectorPromotion,
    ledger: &Ledger,
    component: &str,
    version: &str,
) -> ReleasePhase {
    let may_start = failures_of(ledger, component, version).iter().all(|failure| overrules(promotion, failure));
    if may_start { ReleasePhase::Waiting } else { ReleasePhase::Failed }
}

/// Gives the phases to the `cell` of a component, whose versions and states are complete.
pub(super) fn set(cell: &mut Cell, component: &str, stage: &Stage, ledger: &Ledger) {
    let has = |versions: Option<super::Versions>, version: &str| {
        versions.is_some_and(|versions| versions.get(component).is_some_and(|own| is_same_version(own, version)))
    };
    let is_checked = ledger.entries.first().is_some_and(|entry| entry.vector == stage.spec.vector)
        && running_checks(stage).is_some();
    let phase = |version: &str, state: State| {
        let is_in_git = has(ledger.present(), version);
        let is_active = has(stage.active().and_then(|active| ledger.versions(&active.vector)), version);
        let failures = failures_of(ledger, component, version);
        let has_failed_here = failures.iter().any(|failure| ledger.failures.contains(failure));
        match state {
            State::Failed | State::Aborted => ReleasePhase::Failed,
            State::NotReady if has_failed_here => ReleasePhase::Failed,
            State::Held if !failures.is_empty() => ReleasePhase::Failed,
            State::NotReady | State::Unknown => ReleasePhase::Unknown,
            // Git has the next version already. This one stays active until the pods of that one run.
            State::Running if !is_in_git && has_failed_here => ReleasePhase::Failed,
            State::Running if !is_in_git && is_checked => ReleasePhase::Overtaken,
            State::Running | State::Hotfix if is_active => ReleasePhase::Active,
            _ if !is_in_git => ReleasePhase::Waiting,
            _ if is_checked && has(ledger.versions(&stage.spec.vector), version) => ReleasePhase::Running,
            _ => ReleasePhase::Deploying,
        }
    };
    cell.phase = phase(&cell.version, cell.state);
    for next in &mut cell.next {
        next.phase = phase(&next.version, next.state);
    }
}
