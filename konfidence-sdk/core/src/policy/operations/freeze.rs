//! The emergency stop, which is a policy of its own so that a sync from Git does not undo it, and the lifting of a policy (G11).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::Time;
use konfidence_types::pipeline::Environment;
use konfidence_types::policy::{Freeze, Gate, PolicyTarget, StagePolicy, StagePolicySpec, TimeGate};

use super::{Refusal, check_reason, not_found, refused};
use crate::kernel::{Reader, Reconciler, operate};
use crate::list;
use crate::marks::{MARK, Marked};
use crate::policy::snapshot::{DELETE_WHEN_LIFTED, LIFTED_BY};
use crate::policy::{GateKind, GateState, Policies, StageName, load};
use crate::store::{Key, ObjectStore, Patch, Query};

/// The name of the gate of an emergency stop.
const EMERGENCY: &str = "emergency";

fn name_of(target: &PolicyTarget) -> String {
    let of_team = target.team.iter().flat_map(|team| ["team", team.as_str()]);
    let parts = ["freeze", target.landscape.as_str()].into_iter().chain(target.stages.iter().map(String::as_str));
    parts.chain(of_team).collect::<Vec<_>>().join(".").trim_end_matches('.').into()
}

fn stop(by: &str, reason: &str, until: Option<Timestamp>) -> Result<Freeze, Refusal> {
    let mut freeze = Freeze::default();
    (freeze.reason, freeze.until) = (format!("{} (by {by})", check_reason(reason, true)?), until.map(Time));
    Ok(freeze)
}

/// Refuses to replace a stop by one that ends sooner, because its author relies on it.
fn ensure_no_shorter(stored: Option<&Freeze>, until: Option<Timestamp>) -> Result<(), Refusal> {
    let end = |freeze: &Freeze| freeze.until.as_ref().map_or(Timestamp::MAX, |time| time.0);
    stored.filter(|stored| until.is_some_and(|until| until < end(stored))).map_or(Ok(()), |stored| {
        Err(refused(
            "AlreadyFrozen",
            format!("it is already frozen for longer: {}; to shorten that, unfreeze it first", stored.reason),
        ))
    })
}

fn has_ended(freeze: &Freeze, now: Timestamp) -> bool {
    freeze.until.as_ref().is_some_and(|until| until.0 <= now)
}

/// Returns whether `policy` is one that a freeze has created, and still holds at `now`.
pub fn is_emergency_stop(policy: &StagePolicy, now: Timestamp) -> bool {
    let spec = &policy.spec;
    !spec.lifted
        && policy.metadata.name.as_deref() == Some(&*name_of(&spec.target))
        && spec.gates.iter().filter_map(|gate| gate.freeze.as_ref()).any(|freeze| !has_ended(freeze, now))
}

/// Returns a warning that names `old`, if that still held at `now` and had another reason or user than `new`.
pub fn replaced_freeze(old: &Freeze, new: &Freeze, now: Timestamp) -> Option<String> {
    (!has_ended(old, now) && old.reason != new.reason).then(|| {
        let end = old.until.as_ref().map_or_else(|| "further notice".into(), |until| format!("{:.0}", until.0));
        format!("this replaces a freeze that was to last until {end}, so an unfreeze ends both: {}", old.reason)
    })
}

impl GateState {
    /// Returns what to pass to `unfreeze`, if this gate of `stage` is an emergency stop.
    pub fn frozen_target(&self, stage: &StageName) -> Option<PolicyTarget> {
        let targets = [vec![stage.name.clone()], Vec::new()].map(|stages| PolicyTarget::new(&stage.landscape, stages));
        let team = self.policy.strip_prefix(&format!("freeze.{}.team.", stage.landscape));
        let of_team = team.map(|team| PolicyTarget::of_team(&stage.landscape, team));
        targets
            .into_iter()
            .chain(of_team)
            .find(|target| self.kind == GateKind::Freeze && name_of(target) == self.policy)
    }
}

impl Reconciler<Policies> {
    /// Closes the Stages of `target`, for ever or `until` a time. The stop holds once the returned policy is `Enforced`.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] without a reason, or if the target does not exist.
    pub async fn freeze(
        &self,
        project: &str,
        target: &PolicyTarget,
        by: &str,
        reason: &str,
        until: Option<Timestamp>,
    ) -> Result<Arc<StagePolicy>, Refusal> {
        let found = load::stages_of(&Reader::cached(self.store()), project, target).await?;
        if let Some(team) = target.team.as_ref().filter(|_| found.as_ref().is_some_and(Vec::is_empty)) {
            return Err(not_found(format!("an app of team {team} in {}", target.landscape), project));
        }
        if found.is_none_or(|found| found.len() < target.stages.len()) {
            return Err(not_found(
                format!("{}/{}", target.landscape, target.stages.join(",")).trim_end_matches('/'),
                project,
            ));
        }
        let mut gate = Gate::default();
        (gate.name, gate.freeze) = (EMERGENCY.into(), Some(stop(by, reason, until)?));
        self.put_policy(&Key::new(project, name_of(target)), Some(target.clone()), |policy| {
            ensure_no_shorter(
                policy.spec.gates.first().filter(|_| !policy.spec.lifted).and_then(|it| it.freeze.as_ref()),
                until,
            )?;
            (policy.spec.target, policy.spec.gates, policy.spec.lifted) = (target.clone(), vec![gate.clone()], false);
            Ok(())
        })
        .await
    }

    /// Lifts the policy that [`freeze`](Self::freeze) has created for `target`, as [`lift`](Self::lift) does.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if there is none.
    pub async fn unfreeze(&self, project: &str, target: &PolicyTarget, by: &str) -> Result<Arc<StagePolicy>, Refusal> {
        let key = Key::new(project, name_of(target));
        let stored = self.store().get_live(&key).await?;
        // Unless somebody has edited or deleted it, only the Stages of its target have its mark.
        let lifted = if stored.is_some_and(|policy: Arc<StagePolicy>| policy.spec.target == *target) {
            self.lift_from(&key, None, by).await
        } else {
            self.lift(&key, by).await
        };
        if !matches!(lifted, Err(Refusal::Rule { .. })) {
            return lifted;
        }
        let policies = self.store().list(&Query::<StagePolicy>::within(project)).await?;
        let is_related = |other: &PolicyTarget| {
            other.landscape == target.landscape
                && target.stages.iter().all(|name| other.covers(&target.landscape, name))
        };
        let others =
            policies.items.iter().filter(|it| is_related(&it.spec.target) && is_emergency_stop(it, self.clock().now()));
        let others: Vec<_> = others.map(|policy| name_of(&policy.spec.target)).collect();
        let hint = match others.first() {
            Some(first) => {
                format!("{} has {}; `konfidence lift {first}` ends one", target.landscape, list(&others, ", "))
            }
            None => "a freeze in another policy ends when you edit that".to_owned(),
        };
        Err(refused("NotFrozen", format!("there is no emergency stop {}: {hint}", name_of(target))))
    }

    /// Has the controller remove the marks of a policy, and then the policy. One that was deleted is created again for that, so
    /// lifting needs the right to write policies. `by` is recorded for the histories of the Stages. On a cluster it has to be
    /// the caller, or empty.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if neither it nor a mark of it exists.
    pub async fn lift(&self, key: &Key<StagePolicy>, by: &str) -> Result<Arc<StagePolicy>, Refusal> {
        let listed = load::guarded(&Reader::cached(self.store()), key.namespace()).await?.remove(key.name());
        let stages = self.stages(key.namespace()).await?;
        let marked = stages
            .into_iter()
            .find(|(_, stage)| stage.value(&MARK).is_some_and(|it| it.policies.contains_key(key.name())));
        let target = marked.map(|(stage, _)| PolicyTarget::new(stage.landscape, Vec::new())).or(listed);
        self.lift_from(key, target, by).await
    }

    /// Lifts a policy, and gives it `target` if that is not its own.
    async fn lift_from(
        &self,
        key: &Key<StagePolicy>,
        target: Option<PolicyTarget>,
        by: &str,
    ) -> Result<Arc<StagePolicy>, Refusal> {
        self.put_policy(key, target.clone(), |policy| {
            // It is deleted when the Stages of its target have lost their marks.
            policy.spec.target = target.clone().unwrap_or_else(|| policy.spec.target.clone());
            policy.spec.lifted = true;
            policy.put(&DELETE_WHEN_LIFTED, Some(&true));
            policy.put(&LIFTED_BY, Some(&by.to_owned()).filter(|by| !by.is_empty()));
            Ok(())
        })
        .await
    }

    /// Changes a policy. If it does not exist, it is created for `target`.
    async fn put_policy(
        &self,
        key: &Key<StagePolicy>,
        target: Option<PolicyTarget>,
        change: impl Fn(&mut StagePolicy) -> Result<(), Refusal>,
    ) -> Result<Arc<StagePolicy>, Refusal> {
        operate(|| async {
            if let Some(stored) = self.store().get_live(key).await? {
                let mut changed = (*stored).clone();
                change(&mut changed)?;
                return Ok(self.store().patch(key, &Patch::edit(&*stored, |it| *it = changed)).await);
            }
            let mut policy = StagePolicy::new(key.name(), StagePolicySpec::default());
            policy.metadata.namespace = Some(key.namespace().into());
            policy.spec.target =
                target.clone().ok_or_else(|| not_found(format!("policy {}", key.name()), key.namespace()))?;
            change(&mut policy)?;
            Ok(self.store().create(&policy).await)
        })
        .await
    }
}

/// Gives an Environment the gate `emergency` with a user, a reason and an end, or with `None` removes it. Returns
/// the Environment, and the warning of [`replaced_freeze`].
///
/// # Errors
///
/// A [`Refusal`] if the Environment does not exist, or has no such gate to remove.
pub async fn freeze_environment<S: ObjectStore<Environment> + ?Sized>(
    store: &S,
    key: &Key<Environment>,
    freeze: Option<(&str, &str, Option<Timestamp>)>,
    now: Timestamp,
) -> Result<(Arc<Environment>, Option<String>), Refusal> {
    let mut gate = TimeGate::default();
    (gate.name, gate.freeze) =
        (EMERGENCY.into(), freeze.map(|(by, reason, until)| stop(by, reason, until)).transpose()?);
    let is_frozen = |environment: &Environment| environment.spec.gates.iter().any(|gate| gate.name == EMERGENCY);
    let (written, warning): (Arc<Environment>, Option<String>) = operate(|| async {
        let stored = store
            .get_live(key)
            .await?
            .ok_or_else(|| not_found(format!("Environment {}", key.name()), key.namespace()))?;
        if freeze.is_none() && !is_frozen(&stored) {
            return Err(refused(
                "NotFrozen",
                format!("Environment {key} has no gate {EMERGENCY}: another freeze ends when you edit it"),
            ));
        }
        let present = stored.spec.gates.iter().find(|gate| gate.name == EMERGENCY).and_then(|it| it.freeze.as_ref());
        ensure_no_shorter(present, freeze.and_then(|(.., until)| until))?;
        let patch = Patch::edit(&*stored, |environment| {
            environment.spec.gates.retain(|gate| gate.name != EMERGENCY);
            environment.spec.gates.extend(freeze.map(|_| gate.clone()));
        });
        let warning = present.zip(gate.freeze.as_ref()).and_then(|(old, new)| replaced_freeze(old, new, now));
        Ok(store.patch(key, &patch).await.map(|written| (written, warning)))
    })
    .await?;
    if is_frozen(&written) != freeze.is_some() {
        return Err(refused(
            "NotStored",
            format!("Environment {key} has not stored the gate: install the CRDs of this release"),
        ));
    }
    Ok((written, warning))
}
