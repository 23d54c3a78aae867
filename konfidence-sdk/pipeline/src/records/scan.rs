//! Scan reports, as `cosign attest --type vuln` attaches Trivy's output to an image (K90).

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::registry::cosign::Attestation;
use konfidence_types::pipeline::Severity;
use serde_json::Value;

pub(super) const PREDICATE_TYPE: &str = "https://cosign.sigstore.dev/attestation/vuln/v1";

/// What a check needs of a report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) record: String,
    pub(crate) finished: Timestamp,
    /// The first findings that count, as text. Empty if there are none.
    pub(crate) findings: String,
}

/// Returns the report that finished last. Of two that finished together, one with findings decides.
pub(super) fn latest(reports: &[Attestation], severity: Severity, ignore_unfixed: bool) -> Option<Report> {
    let reports = reports.iter().filter_map(|report| read(report, severity, ignore_unfixed));
    reports.max_by_key(|report| (report.finished, !report.findings.is_empty(), report.record.clone()))
}

fn read(report: &Attestation, severity: Severity, ignore_unfixed: bool) -> Option<Report> {
    let predicate = &report.statement.predicate;
    let finished = predicate["metadata"]["scanFinishedOn"].as_str()?.parse().ok()?;
    let result = &predicate["scanner"]["result"];
    // The output of another scanner has no `Results` either, and must not pass for a clean image.
    if !result["Results"].is_array() && (result["SchemaVersion"].is_null() || !result["Results"].is_null()) {
        return None;
    }
    let findings = items(&result["Results"]).flat_map(|result| items(&result["Vulnerabilities"]));
    let findings = findings
        .filter(|finding| severity_of(finding).is_some_and(|it| it >= severity))
        .filter(|finding| !ignore_unfixed || finding["FixedVersion"].as_str().is_some_and(|it| !it.is_empty()));
    let ids: BTreeSet<_> = findings.map(|it| it["VulnerabilityID"].as_str().filter(|id| !id.is_empty())).collect();
    let findings =
        first_of(ids.iter().map(|id| konfidence_sdk_core::condition::cut(id.unwrap_or("unnamed"), 64)), 5, ", ");
    Some(Report { record: report.digest.to_string(), finished, findings })
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn severity_of(finding: &Value) -> Option<Severity> {
    match finding["Severity"].as_str()?.to_ascii_uppercase().as_str() {
        "LOW" => Some(Severity::Low),
        "MEDIUM" => Some(Severity::Medium),
        "HIGH" => Some(Severity::High),
        "CRITICAL" => Some(Severity::Critical),
        _ => None,
    }
}
