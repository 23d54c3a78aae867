//! The gate of checks: a recent, signed scan report without forbidden findings for each image (K36).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::{after, trusted};
use konfidence_sdk_core::list;
use konfidence_types::pipeline::{ChecksReason, Image, VulnerabilityCheck};
use serde_json::{Value, json};

use super::{Case, Gate, Witness};
use crate::records::{Found, Place, Report, Request, Work};

/// The gate of checks.
pub(crate) struct Checks {
    pub(crate) gate: Gate,
    /// The member `checks` of the promotion record.
    pub(crate) evidence: Value,
    /// When the first report becomes too old.
    pub(crate) expires: Option<Timestamp>,
}

pub(crate) fn evaluate(case: &Case<'_>, witness: &dyn Witness) -> Checks {
    let spec = &case.preparation.spec;
    let Some(check) = spec.promotion.checks.as_ref().and_then(|checks| checks.vulnerabilities.as_ref()) else {
        return Checks {
            gate: Gate::open(ChecksReason::Passed, "there are no checks"),
            evidence: Value::Null,
            expires: None,
        };
    };
    let (mut images, mut held, mut expires) = (Vec::new(), Vec::new(), Vec::new());
    for image in &spec.images {
        match scan(case, check, image, witness) {
            Ok(report) => {
                images.push(json!({"name": image.name, "digest": image.digest, "report": report.record}));
                expires.push(after(expiry(&report, check), SignedDuration::from_secs(1)));
            }
            Err(gate) => held.push(gate),
        }
    }
    let order = [ChecksReason::VulnerabilitiesFound, ChecksReason::ScanMissing, ChecksReason::ScanStale];
    held.sort_by_key(|gate| (gate.state, order.iter().position(|reason| reason.as_str() == gate.reason)));
    let gate = match held.first() {
        Some(first) => {
            Gate { message: list(&held.iter().map(|it| &it.message).collect::<Vec<_>>(), "; "), ..first.clone() }
        }
        None if images.is_empty() => Gate::open(ChecksReason::Passed, "no image was found in the manifests"),
        None => {
            Gate::open(ChecksReason::Passed, format!("no image has a finding of {:?} or above", check.max_severity))
        }
    };
    let evidence = json!({"vulnerabilities": {"maxSeverity": check.max_severity, "images": images}});
    Checks { gate, evidence, expires: expires.into_iter().min() }
}

fn expiry(report: &Report, check: &VulnerabilityCheck) -> Timestamp {
    after(report.finished, SignedDuration::from_secs(check.max_age_seconds.into()))
}

fn scan(case: &Case<'_>, check: &VulnerabilityCheck, image: &Image, witness: &dyn Witness) -> Result<Report, Gate> {
    let name = &image.reference;
    if let Some(field) = &image.unknown_field {
        let remedy = "name that field in the Product's images.paths, with `ignore` if it is no whole image";
        return Err(Gate::closed(
            ChecksReason::ScanMissing,
            format!("{field} seems to name the image {name}: {remedy}"),
        ));
    }
    // A tag could move after the scan, to an image that no gate has seen.
    let Some(digest) = image.digest.as_ref().filter(|digest| name.ends_with(&format!("@{digest}"))) else {
        let message = format!("{name} is not fixed by a digest: set the Product's images.policy to Pin");
        return Err(Gate::closed(ChecksReason::ScanMissing, message));
    };
    let registries = case.product.iter().flat_map(|it| &it.spec.registry_refs).map(|it| it.name.clone()).collect();
    let work = Work::Scan { severity: check.max_severity, ignore_unfixed: check.ignore_unfixed };
    let request = Request { place: Place { location: image.name.clone(), registries }, subject: digest.clone(), work };
    let unread =
        |gate: Gate| Gate { reason: ChecksReason::ScanMissing.as_str(), ..gate.about(format!("the report of {name}")) };
    let (reason, text) = match witness.ask(&request).map_err(unread)? {
        Found::Report(Some(report))
            if case.now > expiry(&report, check) || trusted(report.finished, case.now).is_none() =>
        {
            let (finished, age) = (report.finished, check.max_age_seconds);
            (
                ChecksReason::ScanStale,
                format!("was scanned at {finished:.0}, not within the last {age}s: scan it again"),
            )
        }
        Found::Report(Some(report)) if report.findings.is_empty() => return Ok(report),
        Found::Report(Some(Report { findings, .. })) => {
            let severity = check.max_severity;
            (
                ChecksReason::VulnerabilitiesFound,
                format!("has findings of {severity:?} or above ({findings}): update it"),
            )
        }
        Found::Report(None) | Found::Digest(_) => {
            let remedy = "attach Trivy's with `cosign attest --type vuln`, and trust its key in the Kitchen";
            (ChecksReason::ScanMissing, format!("has no report that verifies: {remedy}"))
        }
    };
    witness.ask_again(&request);
    Err(Gate::closed(reason, format!("{name} {text}")))
}
