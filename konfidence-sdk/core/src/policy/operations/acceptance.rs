//! An approver's consent to what a vector endangers (D100).
//!
//! Only the deployer knows the findings, so it alone compares their hash. It stops a vector again whose findings are others.

use std::sync::Arc;

use konfidence_types::Stage;

use super::rollout::ensure_traffic_is_back;
use super::{Refusal, bad_request, refused};
use crate::condition::foreign;
use crate::event::Severity;
use crate::kernel::{Edited, Reconciler, operate};
use crate::marks::{ABORTED, ACCEPTED, Acceptance, Marked, has_application};
use crate::policy::snapshot::StageView;
use crate::policy::steps::STYLE;
use crate::policy::{Policies, StageName};
use crate::store::{Key, ObjectRef, Patch, StoreError};

/// Accepts the findings of `vector` that have this `hash`, before they stop it. The Stage need not ask for that vector yet;
/// if it has aborted it, the same write retries it. On a cluster `by` has to be the caller, and an approver (D189).
///
/// # Errors
///
/// A [`Refusal`] if `hash` is malformed, if the Stage does not exist, or if delivery has not acted on the abort yet.
pub async fn accept_findings(
    policies: &Reconciler<Policies>,
    stage: &StageName,
    vector: &str,
    hash: &str,
    by: &str,
) -> Result<Arc<Stage>, Refusal> {
    ensure_hash(stage, hash)?;
    let acceptance = Acceptance { vector: vector.into(), findings: hash.into(), by: by.into() };
    operate(|| async {
        let view = policies.view(stage).await?;
        // A repeated request must not retry a vector that has failed since.
        if view.stage.value(&ACCEPTED).is_some_and(|stored| stored.vector == vector && stored.findings == hash) {
            return Ok(Ok(view.stage));
        }
        if is_aborted(&view, vector) {
            ensure_traffic_is_back(&view)?;
        }
        Ok(policies.store_acceptance(&view, &acceptance).await)
    })
    .await
}

/// Accepts all that `vector` takes from a running installation as the first release of a Stage. The Stage need not ask
/// for that vector yet; if it has aborted it, the same write retries it. A Stage with an active vector has nothing left to
/// adopt, and is not written. On a cluster `by` has to be the caller, and an approver.
///
/// # Errors
///
/// A [`Refusal`] if the Stage does not exist, or if delivery has not acted on the abort yet.
pub async fn accept_adoption(
    policies: &Reconciler<Policies>,
    stage: &StageName,
    vector: &str,
    by: &str,
) -> Result<Edited<Stage>, Refusal> {
    let acceptance = Acceptance { vector: vector.into(), findings: Acceptance::ADOPTION.into(), by: by.into() };
    operate(|| async {
        let view = policies.view(stage).await?;
        let is_stored = view.stage.value(&ACCEPTED).as_ref() == Some(&acceptance);
        let is_retry = is_aborted(&view, vector);
        if view.has_served() || (is_stored && !is_retry) {
            return Ok(Ok(Edited { object: view.stage, changed: false }));
        }
        if is_retry {
            ensure_traffic_is_back(&view)?;
        }
        let written = policies.store_acceptance(&view, &acceptance).await;
        Ok(written.map(|object| Edited { object, changed: true }))
    })
    .await
}

impl Reconciler<Policies> {
    /// Retries the aborted vector of a Stage. The same write accepts, for that vector alone, the findings with this `hash`.
    pub(super) async fn retry_accepting(
        &self,
        stage: &StageName,
        vector: Option<&str>,
        hash: &str,
        by: &str,
    ) -> Result<Arc<Stage>, Refusal> {
        ensure_hash(stage, hash)?;
        operate(|| async {
            let view = self.view(stage).await?;
            if !has_application(&view.stage) {
                let message = format!(
                    "Stage {stage} has no pushed application, so it has no findings to accept: retry it without a hash"
                );
                return Err(refused("NoApplication", message));
            }
            if view.abort().is_none_or(|abort| vector.is_some_and(|vector| vector != abort.vector)) {
                let message = format!(
                    "Stage {stage} has no such aborted rollout, and findings are accepted only after they have stopped \
                     a vector: `konfidence status` shows its state"
                );
                return Err(refused("NotAborted", message));
            }
            // The deployer compares the hash in any case. This only spares a user the wait for a second stop.
            if view.abort().is_some_and(|abort| abort.reason.contains(Acceptance::OPTION) && !abort.reason.contains(hash)) {
                let message = format!(
                    "{hash} is not the hash of the findings that have stopped Stage {stage}: copy it from `konfidence status -n {}`",
                    stage.project
                );
                return Err(refused("OtherFindings", message));
            }
            ensure_traffic_is_back(&view)?;
            let acceptance = Acceptance { vector: view.vector().into(), findings: hash.into(), by: by.into() };
            Ok(self.store_acceptance(&view, &acceptance).await)
        })
        .await
    }

    /// Stores `acceptance`, and removes the abort of its vector.
    async fn store_acceptance(&self, view: &StageView, acceptance: &Acceptance) -> Result<Arc<Stage>, StoreError> {
        let patch = Patch::edit(&*view.stage, |stage| {
            stage.put(&ACCEPTED, Some(acceptance));
            if is_aborted(view, &acceptance.vector) {
                stage.put(&ABORTED, None);
            }
        });
        let written = self.store().patch(&Key::of(&*view.stage), &patch).await?;
        let note = format!("{}: {} {}", acceptance.vector, acceptance.by, acceptance.deed());
        self.events().emit(STYLE.event(ObjectRef::of(&*written), Severity::Warning, "ImpactAccepted", note));
        Ok(written)
    }
}

fn is_aborted(view: &StageView, vector: &str) -> bool {
    view.abort().is_some_and(|abort| abort.vector == vector)
}

fn ensure_hash(stage: &StageName, hash: &str) -> Result<(), Refusal> {
    let is_legal = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    // The word for an adoption has the form of a hash, and would accept findings that the user has not seen.
    if hash.len() == Acceptance::HASH_LENGTH && hash.bytes().all(is_legal) && hash != Acceptance::ADOPTION {
        return Ok(());
    }
    let message = format!(
        "{:?} is not a hash of findings, which has {} lower-case letters and digits: copy it from \
         `konfidence explain stage/{stage} -n {}`",
        foreign(hash),
        Acceptance::HASH_LENGTH,
        stage.project
    );
    Err(bad_request("InvalidHash", message))
}
