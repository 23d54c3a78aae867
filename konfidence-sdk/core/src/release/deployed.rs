//! What a deployer's reports on Stages say about a vector: whether it has failed, and how long it has run (R110).
//!
//! Stages in git have [`eligibility`](super::eligibility) instead, which judges single images.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::ActiveVector;
use konfidence_types::delivery::condition_type::{ACTIVE_VECTOR_DOWN, HAS_DEPLOYER};
use konfidence_types::{
    Condition, Landscape, Stage, StageReason, TargetRef, VectorPromotion, VectorPromotionConfig, condition,
};

use super::eligibility::{Consent, DEFAULT_WAIT, Wait};
use super::source::{Doubt, Source};
use super::way_back::is_earlier;
use crate::clock::after;
use crate::condition::foreign;
use crate::kernel::Reader;
use crate::marks::apps::IN_GIT;
use crate::marks::ledger::LEDGER;
use crate::marks::remote::is_taken_back;
use crate::marks::{
    Abort, FAILED_VECTORS, FailedVector, MAX_ROLLED_BACK, Marked, ROLLBACK, Recall, has_application, is_active,
    is_rolled_back, vector_history,
};
use crate::release::stages::{Serving, namespace_of};
use crate::store::{Key, Namespace, ObjectStore, Query, StoreError};

/// A Stage with its name as `LANDSCAPE/NAME`.
pub type NamedStage = (String, Arc<Stage>);

/// The failure of a vector in one Stage, or that Stage's rollback from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// A sentence about "this vector", without a remedy.
    pub text: String,
    /// When the failure was reported. Only an approval given after that accepts it.
    pub since: Timestamp,
    pub is_in_source: bool,
}

/// Returns a condition of `stage` that is about its present vector.
fn reported<'a>(stage: &'a Stage, type_: &str) -> Option<&'a Condition> {
    let is_current = |it: &&Condition| it.observed_generation.is_none_or(|it| Some(it) == stage.metadata.generation);
    condition(&stage.status.as_ref()?.conditions, type_).filter(is_current)
}

fn is_in_git(stage: &Stage) -> bool {
    stage.has(&LEDGER) || stage.has(&IN_GIT)
}

/// Returns whether a deployer other than git's reports on `stage`.
pub fn is_deployed(stage: &Stage) -> bool {
    let is_expected = stage.status.as_ref().is_some_and(|it| condition(&it.conditions, HAS_DEPLOYER).is_some());
    !is_in_git(stage) && (stage.active().is_some() || has_application(stage) || is_expected)
}

/// Returns how the present vector of `stage` fails: a verb, the cause, and since when.
fn present_failure(stage: &Stage) -> Option<(&'static str, String, Timestamp)> {
    let ready = reported(stage, READY)?;
    let stalled = reported(stage, STALLED).filter(|it| it.status == "True" && !is_active(stage));
    let (verb, cause, evidence) = match ready.reason.parse() {
        _ if let Some(abort) = Abort::of(stage, &stage.spec.vector) => ("was aborted", abort.reason, ready),
        _ if let Some(recall) = Recall::of(stage) => ("has failed", recall.reason, ready),
        _ if ready.status != "False" => return None,
        Ok(StageReason::ActiveVectorNotReady) => ("is down", ready.message.clone(), ready),
        Ok(StageReason::ActivationFailed) => ("has failed", ready.message.clone(), ready),
        Ok(StageReason::Deploying | StageReason::MigrationRequired) => {
            ("does not start", ready.message.clone(), stalled?)
        }
        _ => return None,
    };
    Some((verb, foreign(&cause), evidence.last_transition_time.0))
}

/// Returns whether the present vector of `stage` fails, which concerns the flows to other Stages too.
pub fn is_failing(stage: &Stage) -> bool {
    is_deployed(stage) && present_failure(stage).is_some()
}

/// Returns the failures that `stage` has to remember once it has another vector, unless it has that list already.
///
/// Its conditions are only about its present vector. One that it was given again is cleared only if it has become active.
pub fn failed_vectors(stage: &Stage) -> Option<Vec<FailedVector>> {
    let (stored, present) = (stage.value(&FAILED_VECTORS).unwrap_or_default(), &stage.spec.vector);
    let failure = if is_deployed(stage) { present_failure(stage) } else { None };
    let failure = failure.map(|(_, cause, since)| FailedVector {
        vector: present.clone(),
        cause: format!("{cause:.240}"),
        since,
    });
    let is_judged_anew = failure.is_some() || is_active(stage);
    let earlier = stored.iter().filter(|failed| failed.vector != *present || !is_judged_anew).cloned();
    let all: Vec<_> = failure.into_iter().chain(earlier).take(MAX_ROLLED_BACK).collect();
    (all != stored).then_some(all)
}

/// Returns the failure of `vector` in the Stage of this `name`.
fn failure_in(name: &str, stage: &Stage, vector: &str, is_in_source: bool) -> Option<Failure> {
    let activated = vector_history(stage);
    let versions = [&stage.spec.vector].into_iter().chain(&activated).map(String::as_str).collect();
    let is_marked = stage.spec.vector != vector && (is_rolled_back(stage, vector) || is_taken_back(stage, vector));
    let doubt = Source { versions, failure: present_failure(stage) }.doubt(vector);
    // An active vector can be down while its successor is being deployed.
    let downtime = reported(stage, ACTIVE_VECTOR_DOWN)
        .filter(|it| it.status == "True" && stage.active().is_some_and(|active| active.vector == vector))
        .map(|it| Doubt::Fails(("is down", foreign(&it.message), it.last_transition_time.0)));
    // The gate waits anyway for a source that deploys the vector again, but not for another Stage.
    let remembered = FailedVector::of(stage, vector)
        .filter(|_| stage.spec.vector != vector || !is_in_source && !is_active(stage))
        .map(|failed| Doubt::Fails(("has failed", failed.cause, failed.since)));
    let (text, since) = match doubt.or(is_marked.then_some(Doubt::GoneBack)).or(remembered).or(downtime)? {
        Doubt::Fails((verb, cause, since)) => (format!("this vector {verb} in {name}: {cause}"), since),
        Doubt::GoneBack => {
            let ready = stage.status.as_ref().and_then(|status| condition(&status.conditions, READY));
            let since = ready.map(|it| it.last_transition_time.0).max(stage.active().and_then(ActiveVector::since));
            (format!("{name} has rolled this vector back"), since.unwrap_or(Timestamp::MIN))
        }
    };
    Some(Failure { text, since, is_in_source })
}

/// Returns whether these rules concern `promotion`. They hold no rollback, and nothing that its `target` already has.
pub fn concerns(promotion: &VectorPromotion, target: &Stage) -> bool {
    let (vector, activated) = (&promotion.spec.vector, vector_history(target));
    let had: Vec<_> = [&target.spec.vector].into_iter().chain(&activated).map(String::as_str).collect();
    let is_rollback = promotion.has(&ROLLBACK) && (activated.is_empty() || activated.contains(vector));
    let is_return = Consent::of(promotion).is_by_hand() && is_earlier(&had, vector, &target.spec.vector);
    !is_in_git(target) && target.spec.vector != *vector && !is_rollback && !is_return
}

/// Returns the failures of the vector of `promotion`, in its `source` first and then in the `others`.
pub fn failures(promotion: &VectorPromotion, source: &Stage, others: &[NamedStage]) -> Vec<Failure> {
    let spec = &promotion.spec;
    let name = format!("{}/{}", spec.source.landscape.as_deref().unwrap_or_default(), spec.source.name);
    let others = others.iter().filter(|(other, _)| *other != name && *other != name_of(&spec.target));
    let all = [(&name, source, true)].into_iter().chain(others.map(|(name, stage)| (name, &**stage, false)));
    all.filter(|(_, stage, _)| is_deployed(stage))
        .filter_map(|(name, stage, is_source)| failure_in(name, stage, &spec.vector, is_source))
        .collect()
}

/// Returns how far `vector` is with its two minutes in `source`. `replaced` is a time by which the source had another vector.
pub fn wait(source: &Stage, vector: &str, replaced: Option<Timestamp>, now: Timestamp) -> Wait {
    let start = if source.spec.vector == vector {
        let serving = Serving::of(source).ok().filter(|serving| serving.vector == vector && is_active(source));
        let Some(serving) = serving else { return Wait::Paused };
        serving.since
    } else if !vector_history(source).iter().any(|it| it == vector) {
        return Wait::Interrupted;
    } else {
        // The Stage keeps only the time of its last activation. Both times are no earlier than the one that is asked for.
        let activated = source.active().and_then(ActiveVector::since);
        let is_still_active = source.active().is_some_and(|active| active.vector == vector);
        replaced.filter(|_| !is_still_active).or(activated).unwrap_or(now)
    };
    let end = after(start, DEFAULT_WAIT);
    match present_failure(source) {
        Some((.., since)) if since < end => Wait::Interrupted,
        _ if now < end => Wait::Until(end),
        _ => Wait::Over,
    }
}

fn name_of(stage: &TargetRef) -> String {
    format!("{}/{}", stage.landscape, stage.name)
}

/// Reads the Stages that the flows of `project` link to `target`, directly or through others. A dry run leaves out one that the
/// user may not see. A controller fails instead, because that Stage could hold a failure.
pub async fn linked_stages<S>(
    read: &Reader<'_, S>,
    project: &str,
    target: &TargetRef,
) -> Result<Vec<NamedStage>, StoreError>
where
    S: ObjectStore<VectorPromotionConfig> + ObjectStore<Landscape> + ObjectStore<Namespace>,
    S: ObjectStore<Stage> + ?Sized,
{
    let read = read.not_live();
    let configs = read.list(&Query::<VectorPromotionConfig>::within(project)).await?.items;
    let mut links: Vec<_> = (configs.iter().map(|config| &config.spec))
        .filter_map(|spec| {
            let source = (spec.source.landscape.as_deref()?, &*spec.source.name);
            Some([source, (&*spec.target.landscape, &*spec.target.name)])
        })
        .collect();
    let mut linked = BTreeSet::from([(&*target.landscape, &*target.name)]);
    while let Some(index) = links.iter().position(|ends| ends.iter().any(|end| linked.contains(end))) {
        linked.extend(links.swap_remove(index));
    }
    let mut stages = Vec::new();
    for (landscape, name) in linked {
        let stage = async {
            let Some(namespace) = namespace_of(&read, project, landscape).await? else { return Ok(None) };
            Ok(read.get(&Key::<Stage>::new(&namespace, name)).await?.present().cloned())
        };
        match stage.await {
            Err(StoreError::Forbidden { .. }) if read.is_dry_run() => {}
            stage => stages.extend(stage?.map(|stage| (format!("{landscape}/{name}"), stage))),
        }
    }
    Ok(stages)
}
