//! The impact of a vector in a dialog, and its acceptance with an approval (D107, D189).

use konfidence_sdk_application::impact::{Finding, Impact};
use maud::{Html, html};

use super::text::capital;

/// Whether a dialog lets its user accept the findings that stop a release.
pub(super) enum Consent {
    /// It is no approval.
    NotAsked,
    Offered,
    /// With the right that the user lacks.
    Lacking(String),
}

/// Shows the findings of `vector`, the most serious first.
pub(super) fn section(impact: &Impact, summary: &[String], vector: &str, consent: &Consent) -> Html {
    html! { section data-key="impact" {
        h3 { "Impact" }
        @if impact.findings.is_empty() { p.dim { "Nothing was found." } }
        @if impact.stops() { p.toned.failed { "The release will be stopped before its first change." } }
        div.findings {
            @for finding in impact.notable() { (item(finding)) }
            @for line in summary { p { code { (line) } } }
            @if let Some(line) = impact.closing_line() { p.dim { (capital(&line)) } }
        }
        @if impact.stops() { (acceptance(impact.acceptance_hash(vector), consent)) }
    } }
}

fn item(finding: &Finding) -> Html {
    html! { div {
        p {
            @if finding.is_waived { span.badge.note { "waived" } }
            @else { span.badge.failed[finding.stops()].blocked[!finding.stops()] { (finding.effect) } }
            " " b { (finding.object) } " " (with_code(&finding.text))
            @if !finding.field.is_empty() { " (" code { (finding.field) } ")" }
            "."
        }
        p.hint {
            @if !finding.is_waived { (with_code(&capital(&finding.remedy))) " " }
            "Rule " code { (finding.rule) } "."
        }
    } }
}

fn acceptance(hash: Option<String>, consent: &Consent) -> Html {
    const SEPARATE: &str = "Approving alone does not accept these findings.";
    html! { @match (consent, hash) {
        (Consent::NotAsked, _) => {},
        (_, None) => p { "What the cluster refuses cannot be accepted, so an approval does not release this vector." },
        (Consent::Lacking(lack), _) => p { (SEPARATE) " You cannot accept them here: " (lack) "." },
        // With the key, a box that is ticked does not survive a change of the findings. The focus keeps them in
        // view, which the field for the comment would scroll away.
        (Consent::Offered, Some(hash)) => div data-key=(hash) {
            p { (SEPARATE) }
            label.row.choice { input type="checkbox" name="accept" value=(hash) autofocus; "Accept the findings that stop the release" }
        },
    } }
}

/// Shows what stands between backticks as code.
fn with_code(text: &str) -> Html {
    html! { @for (place, part) in text.split('`').enumerate() {
        @if place % 2 == 1 { code { (part) } } @else { (part) }
    } }
}
