//! Whether a vector may run in the namespace that it was rendered for (D204, D205).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_types::deployer::DeployerReason::{InvalidLandscape, InvalidVector};

use super::pass::Pass;
use crate::deploy::read::KEEP_NAMESPACES;
use crate::deploy::record::Release;

/// Time between two reviews of a right that is missing. No watch reports a new binding.
const PACE: SignedDuration = SignedDuration::from_secs(15);

/// Admits the namespace of `release`, and notes a shared one in the record, from which the reports publish it.
///
/// # Errors
/// The report if the application runs in another one, or if its account has no right there.
pub(super) fn admit(pass: &mut Pass<'_>, release: &Release) -> Result<(), Verdict> {
    let wanted = release.plan.namespace.as_str();
    let landscape = pass.landscape();
    // Flux uninstalls a release that it is to move. These objects still say where it is if the record was lost.
    let applied = pass.view.stored.objects.iter().filter(|(_, object)| !object.spec["url"].is_string());
    let applied = applied.map(|(_, object)| object.spec["targetNamespace"].as_str().unwrap_or(landscape));
    let recorded = pass.next.installed_release().map(|installed| installed.plan.namespace.as_str());
    if let Some(present) = applied.chain(recorded).find(|present| *present != wanted) {
        let moved =
            format!("the application runs in {present} with its Stage in {landscape}, and the vector is for {wanted}");
        return Err((InvalidVector, format!("{moved}; {KEEP_NAMESPACES}")));
    }
    if release.plan.is_shared() && pass.view.is_wanted_reserved {
        let remedy = "name another in konfidence.yaml";
        return Err((
            InvalidLandscape,
            format!("the namespace {wanted} is one of Konfidence's, and cannot be shared; {remedy}"),
        ));
    }
    if release.plan.is_shared() && !pass.has_right_in(wanted) {
        pass.draft.plan.wake_at(after(pass.now, PACE));
        let lack = format!(
            "Konfidence cannot prove that the ServiceAccount konfidence-deployer of {landscape} may deploy to {wanted}"
        );
        let remedy = "run `konfidence init --setup-only`, and have an admin apply the file for this cluster";
        return Err((InvalidLandscape, format!("{lack}; {remedy}")));
    }
    pass.next.shared_namespace = release.plan.is_shared().then(|| wanted.into());
    Ok(())
}
