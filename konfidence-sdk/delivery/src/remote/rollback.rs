//! The rollback of a Stage in the agent's own cluster, for which the hub is not needed (L33).

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::{foreign, to_the_second};
use konfidence_sdk_core::kernel::operate;
use konfidence_sdk_core::list;
use konfidence_sdk_core::marks::remote::ACTIVATED;
use konfidence_sdk_core::marks::{ABORTED, Abort, MAX_ROLLED_BACK, Marked};
use konfidence_sdk_core::release::vector_version::is_called;
use konfidence_sdk_core::store::{Key, ObjectRef, ObjectStore, Patch, StoreError};
use konfidence_types::annotation::PROMOTED_BY;
use konfidence_types::cluster::{Anchor, AnchorSpec, LocalRollback};
use konfidence_types::{Stage, Time};
use kube::ResourceExt;

use super::Refusal;
use super::overview::{RollbackState, state_of_rollback};

/// Maximum number of rollbacks that an anchor remembers.
const MAX_ROLLBACKS: usize = 10;
/// Maximum number of characters of a reason.
const MAX_REASON: usize = 1024;
const NO_EARLIER: &str = "no earlier vector has served there; release another through the hub";

/// Which rollback an admin of the cluster asks for. Without `to` it goes to the last good vector.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RollbackRequest {
    /// The vector or the version that the Stage must still ask for, so that a repeated request does not go back twice.
    pub from: Option<String>,
    /// One of the last ten vectors that have served there, or its version.
    pub to: Option<String>,
    /// The admin's user name.
    pub by: String,
    /// Why.
    pub reason: String,
}

/// Asks the agent to take the Stage of the anchor `key` back, and holds that Stage against its hub. A rollback that is still under
/// way is returned as it is, unless the request names another vector.
///
/// # Errors
///
/// [`Refusal::CannotRollBack`] if there is no such vector, or if an agent of an earlier release keeps the anchor.
pub async fn roll_back<S: ObjectStore<Anchor> + ?Sized>(
    store: &S,
    key: &Key<Anchor>,
    request: &RollbackRequest,
    now: Timestamp,
) -> Result<Arc<Anchor>, Refusal> {
    operate(|| async {
        let anchor =
            store.get_live(key).await?.ok_or_else(|| StoreError::NotFound { object: ObjectRef::named(key) })?;
        let cannot = |why| {
            let (namespace, stage) = (key.namespace(), &anchor.spec.stage);
            Refusal::CannotRollBack(format!("the Stage {namespace}/{stage} cannot be rolled back: {why}"))
        };
        let Some(vector) = target(&anchor, request).map_err(cannot)? else { return Ok(Ok(anchor)) };
        let patch = Patch::edit(&*anchor, |anchor| go_back(&mut anchor.spec, vector, request, now));
        Ok(store.patch(key, &patch).await)
    })
    .await
}

/// Returns the vectors that have served and that the Stage does not ask for, newest first and each once.
pub(super) fn earlier(spec: &AnchorSpec) -> Vec<&String> {
    let mut earlier = Vec::new();
    for vector in &spec.vector_history {
        if Some(vector) != spec.vector.as_ref() && !earlier.contains(&vector) {
            earlier.push(vector);
        }
    }
    earlier
}

/// Returns the vector to go back to, or `None` if that rollback is under way already.
fn target<'a>(anchor: &'a Anchor, request: &RollbackRequest) -> Result<Option<&'a String>, String> {
    let spec = &anchor.spec;
    if request.reason.trim().is_empty() || request.reason.chars().count() > MAX_REASON {
        return Err("give a reason of 1 to 1,024 characters".into());
    }
    let has_targets = spec.settings.as_ref().is_some_and(|settings| !settings.targets.is_empty());
    let Some(asked) = spec.vector.as_ref().filter(|_| has_targets) else {
        return Err(
            "its anchor was last written by an agent of an earlier release, which needs its hub for that; upgrade \
                    the agent, and let it reach the hub once"
                .into(),
        );
    };
    let state = state_of_rollback(anchor);
    let is_asked_for = request.to.as_ref().is_none_or(|to| is_called(asked, to));
    if is_asked_for && matches!(state, Some(RollbackState::Requested | RollbackState::Running(_))) {
        return Ok(None);
    }
    if request.from.as_ref().is_some_and(|from| !is_called(asked, from)) {
        return Err(format!("it asks for {asked} by now; look at `konfidence status`, and decide again"));
    }
    match &request.to {
        Some(_) if is_asked_for && matches!(state, Some(RollbackState::Failed(_))) => Ok(Some(asked)),
        Some(_) if is_asked_for => Err(format!("it asks for {asked} already; `konfidence status` shows its state")),
        Some(to) => named(spec, to).map(Some),
        None => last_good(spec).map(Some),
    }
}

fn named<'a>(spec: &'a AnchorSpec, to: &str) -> Result<&'a String, String> {
    let choices = earlier(spec);
    let matching: Vec<_> = choices.iter().copied().filter(|vector| is_called(vector, to)).collect();
    let to = foreign(to);
    match matching[..] {
        [vector] => Ok(vector),
        [] if choices.is_empty() => Err(NO_EARLIER.into()),
        [] => Err(format!(
            "{to} is not among the last vectors that have served there; name one of {}",
            list(&choices, ", ")
        )),
        _ => Err(format!("several vectors of version {to} have served there; name one of {}", list(&matching, ", "))),
    }
}

/// Returns the newest earlier vector that was not itself rolled back.
pub(super) fn last_good(spec: &AnchorSpec) -> Result<&String, String> {
    let mut good = earlier(spec).into_iter().filter(|vector| !spec.rolled_back.contains(vector));
    let Some(vector) = good.next() else {
        if earlier(spec).is_empty() {
            return Err(NO_EARLIER.into());
        }
        return Err(
            "it remembers no earlier vector that was not rolled back; choose one of those with `--to`, or release \
                    another through the hub"
                .into(),
        );
    };
    let is_active = spec.active.as_ref().is_some_and(|record| record.vector == *vector);
    if !is_active || spec.displaced_by.is_some() || !is_aborted(spec) {
        return Ok(vector);
    }
    let further = good.next().map_or("it remembers no good vector before that".into(), |before| {
        format!("to go further back, add `--to {before}`")
    });
    Err(format!("its last rollout was aborted, so {vector} serves already; {further}"))
}

/// Returns whether the hub's Stage has an abort of the vector that it asks for.
pub(super) fn is_aborted(spec: &AnchorSpec) -> bool {
    let text = spec.settings.as_ref().and_then(|settings| settings.annotations.get(ABORTED.name()));
    let abort = text.and_then(|text| serde_json::from_str::<Abort>(text).ok());
    abort.is_some_and(|abort| Some(&abort.vector) == spec.vector.as_ref())
}

fn go_back(spec: &mut AnchorSpec, vector: &String, request: &RollbackRequest, now: Timestamp) {
    let mut rollback = LocalRollback::default();
    rollback.vector.clone_from(vector);
    rollback.from = spec.vector.replace(vector.clone()).unwrap_or_default();
    rollback.from_generation = spec.generation.unwrap_or(1);
    spec.generation = Some(rollback.from_generation.saturating_add(1));
    // Another try takes the place of the one that has failed.
    if rollback.from == *vector && !spec.rollbacks.is_empty() {
        let failed = spec.rollbacks.remove(0);
        (rollback.from, rollback.from_generation) = (failed.from, failed.from_generation);
    }
    rollback.by.clone_from(&request.by);
    rollback.reason.clone_from(&request.reason);
    rollback.time = Some(Time(to_the_second(now)));

    // The next rollback must not go forward to a vector that this one skips (D102).
    let position = spec.vector_history.iter().position(|served| served == vector).unwrap_or(0);
    for left in spec.vector_history[..position].iter().rev().chain([&rollback.from]) {
        spec.rolled_back.retain(|known| known != left);
        spec.rolled_back.insert(0, left.clone());
    }
    spec.rolled_back.retain(|known| known != vector && !known.is_empty());
    spec.rolled_back.truncate(MAX_ROLLED_BACK);

    // It is a new hold, which no earlier annotation `resume` ends.
    let after_earlier = spec.held_since.as_ref().map(|since| after(since.0, SignedDuration::from_secs(1)));
    spec.held_since = Some(Time(to_the_second(now).max(after_earlier.unwrap_or(Timestamp::MIN))));
    spec.rollbacks.insert(0, rollback);
    spec.rollbacks.truncate(MAX_ROLLBACKS);
}

/// Says who has made `rollback` in `cluster`, when and why.
pub(super) fn describe(rollback: &LocalRollback, cluster: &str) -> String {
    let [by, reason, from, to] =
        [&rollback.by, &rollback.reason, &rollback.from, &rollback.vector].map(|text| foreign(text));
    let time = rollback.time.as_ref().map(|time| format!(" at {:.0}", time.0)).unwrap_or_default();
    format!("{by} rolled the Stage back from {from} to {to} in the cluster {cluster}{time}, without the hub ({reason})")
}

/// Returns the project and the config of the promotion that has last written `stage`. A replaced hub has none.
pub(super) fn last_flow(stage: &Stage) -> Option<(&str, &str)> {
    let (project, promotion) = stage.annotations().get(PROMOTED_BY)?.split_once('/')?;
    Some((project, promotion.rsplit_once('-').map_or(promotion, |(config, _)| config)))
}

/// Says how the hub's `stage` comes to ask for `vector` too. A replaced hub does not know that it has served.
pub(super) fn how_to_follow(stage: &Stage, vector: &String) -> String {
    let (name, shown) = (stage.name_any(), foreign(vector));
    let (project, config) = last_flow(stage).unwrap_or(("PROJECT", "CONFIG"));
    if stage.value(&ACTIVATED).is_some_and(|activated| !activated.contains(vector)) {
        return format!("promote that vector here, with `konfidence promote {config} {shown} -n {project}`");
    }
    format!(
        "roll it back to that vector here too, with `konfidence rollback stage/{name} -n {project} --to {shown} --reason TEXT`"
    )
}
