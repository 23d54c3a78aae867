//! The signature that makes a Preparation Ready (K23).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::private::not_live;
use konfidence_sdk_core::kernel::{Facts, LiveChecks, Notes, Plan, Step, Write};
use konfidence_sdk_core::registry::cosign::{self, Statement};
use konfidence_sdk_core::registry::{Digest, Location, RegistryExt};
use konfidence_sdk_core::store::{Key, StoreError, Version};
use konfidence_types::pipeline::condition_type::APPROVED;
use konfidence_types::pipeline::{ApprovedReason, Attestation, Conditions, Preparation, PreparationReason};
use kube::core::ResourceExt;

use super::{Action, Check, Orders, Outcome, Subject, Unit, pursue};
use crate::Ports;
use crate::access::Read;
use crate::attempt::{Problem, Purpose, STYLE, Start, report_progress};
use crate::keys::Keys;

fn refs(preparation: &Preparation) -> Vec<&str> {
    preparation.spec.artifact.registry_ref.iter().map(|it| it.name.as_str()).collect()
}

pub(super) async fn load(
    domain: &Orders,
    read: &Read<'_>,
    key: &Key<Preparation>,
) -> Result<Option<(Subject, Purpose)>, StoreError> {
    let Some(preparation) = read.get(key).await?.present().filter(|it| !it.is_ready()).cloned() else {
        return Ok(None);
    };
    let kitchen = read.get(&domain.ports.kitchen()).await?.found().map(|kitchen| Version::of(&**kitchen));
    let retry_trigger = format!("{kitchen:?} {}", domain.registries(read, key.namespace(), &refs(&preparation)).await?);
    let goal = format!("the signature of {:?}", preparation.uid());
    Ok(Some((Subject::Signature(preparation), Purpose { goal, retry_trigger })))
}

pub(super) async fn start(
    domain: &Orders,
    read: &Read<'_>,
    preparation: &Arc<Preparation>,
    unit: Unit,
    purpose: Purpose,
    now: Timestamp,
) -> Result<Start<Unit, Outcome>, StoreError> {
    // The cached Kitchen and Registry suffice: a failed attempt is repeated when the cache has a newer one.
    let (ports, namespace, read) = (&domain.ports, preparation.namespace().unwrap_or_default(), &not_live(read));
    let input = match ports.keys(read, now).await? {
        Ok(keys) => {
            let reach = ports.reach(read, &namespace, &refs(preparation), &preparation.spec.artifact.oci_ref).await?;
            reach.map(|reach| (ports.clone(), keys, reach.at, preparation.clone())).map_err(Problem::from)
        }
        // A new installation has its key a moment later. A lost key is reported by the Kitchen.
        Err(message) => Err(Problem::transient(message)),
    };
    Ok(Start::new(unit, purpose, input, sign))
}

/// Stores the signature. Its bytes follow from the Preparation and the key, so a repetition adds no second one (K72).
async fn sign(
    (ports, keys, at, preparation): (Ports, Arc<Keys>, Location, Arc<Preparation>),
) -> Result<Outcome, Problem> {
    let digest: Digest =
        preparation.spec.artifact.digest.parse().map_err(|error| format!("its digest is invalid: {error}"))?;
    let (manifest, parsed) = ports.registry.read_manifest(&at, &digest.into()).await?;
    let created = preparation.creation_timestamp().map_or(Timestamp::UNIX_EPOCH, |time| time.0);
    let signature =
        Statement::signature(digest).sign(&*ports.cryptography, &keys.signer, &manifest.descriptor(), created);
    let mut signature = signature.map_err(|error| format!("the Kitchen key {error}"))?;
    // A blob that the artifact also has, such as the empty config, is in the repository already and needs no request.
    signature.blobs.retain(|blob| parsed.blobs().all(|stored| stored.digest != Digest::of(blob)));
    cosign::attach(&*ports.registry, &at, &signature, &[]).await?;
    Ok(Outcome::Digest(signature.digest()))
}

pub(super) fn decide(
    facts: &Facts<'_, Orders>,
    preparation: &Preparation,
    plan: &mut Plan<Orders>,
) -> Result<(), LiveChecks<Check>> {
    let mut status = preparation.status.clone().unwrap_or_default();
    let mut notes = Notes::of(STYLE, preparation, facts.now);
    match pursue(facts, plan)? {
        Some(Ok(Outcome::Digest(digest))) => {
            let repository = preparation.spec.artifact.oci_ref.split('@').next().unwrap_or_default();
            status.attestations = vec![Attestation::signature(format!("{repository}@{digest}"), digest.to_string())];
            report_progress(&mut notes, true, PreparationReason::Ready, "the artifact is signed");
        }
        Some(Err(problem)) => {
            Problem { reason: None, ..problem.clone() }.report(&mut notes, PreparationReason::AwaitingSignature);
        }
        _ => return Ok(()),
    }
    // This saves the Serving's reconciler a write of every such Preparation.
    if preparation.spec.promotion.approvals.is_none() && notes.get(APPROVED).is_none() {
        notes.set(APPROVED, true, ApprovedReason::ApprovalNotRequired, "the Order has no approval policy");
    }
    (status.conditions, status.observed_generation) = (notes.conditions, preparation.metadata.generation);
    if preparation.status.as_ref() != Some(&status) {
        plan.push(Step::write(Action::Report, Write::edit_status(preparation, |it| it.status = Some(status))));
    }
    Ok(())
}
