//! The findings for a forge: GitHub's annotations, and SARIF (F31).

use std::collections::BTreeSet;

use konfidence_sdk_base::text::OneLine;
use konfidence_sdk_impact::forecast::Report;
use konfidence_sdk_impact::rules::{Finding, is_notable};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

fn notable(report: &Report) -> impl Iterator<Item = &Finding> {
    report
        .forecast
        .findings
        .iter()
        .map(|located| &located.finding)
        .filter(|finding| is_notable(finding) || report.is_stopped_by(finding))
}

fn message(finding: &Finding) -> String {
    OneLine(format_args!("{} {}; {}", finding.object, finding.text, finding.remedy)).to_string()
}

/// Returns the file of the repository and the line. Helm's output is not in the repository, but its template is.
fn place(finding: &Finding) -> Option<(&str, Option<usize>)> {
    let file = finding.file.as_deref().map(|file| (file.trim_start_matches("./"), finding.line));
    finding.template.as_deref().map(|template| (template, None)).or(file)
}

/// What may not stand in the path of a URI.
const NOT_IN_PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'/');

/// Escapes a line for a workflow command. GitHub decodes only these few sequences, so it is no URL encoding.
fn escaped(line: &str) -> String {
    line.replace('%', "%25")
}

fn file_property(file: &str) -> String {
    format!("file={}", escaped(&OneLine(file).to_string()).replace(':', "%3A").replace(',', "%2C"))
}

/// Returns a command of GitHub Actions for each finding.
pub(super) fn for_github(report: &Report) -> Vec<String> {
    let command = |finding: &Finding| {
        let level = if report.is_stopped_by(finding) {
            "error"
        } else if finding.is_waived {
            "notice"
        } else {
            "warning"
        };
        let mut properties = vec![format!("title={}[{}]", finding.effect, finding.rule)];
        if let Some((file, line)) = place(finding) {
            properties.push(file_property(file));
            properties.extend(line.map(|line| format!("line={line}")));
        }
        format!("::{level} {}::{}", properties.join(","), escaped(&message(finding)))
    };
    // A change of a base has the same finding in each overlay.
    let mut seen = BTreeSet::new();
    let broken =
        report.forecast.broken.iter().map(|broken| {
            format!("::error {}::{}", file_property(&broken.file), escaped(&OneLine(broken).to_string()))
        });
    broken.chain(notable(report).map(command)).filter(|command| seen.insert(command.clone())).collect()
}

pub(super) fn sarif(report: &Report) -> Value {
    let result = |finding: &Finding| {
        let mut location = json!({"logicalLocations": [{"name": finding.object, "kind": "resource"}]});
        if let Some((file, line)) = place(finding) {
            let uri = utf8_percent_encode(file, NOT_IN_PATH).to_string();
            location["physicalLocation"] =
                json!({"artifactLocation": {"uri": uri}, "region": {"startLine": line.unwrap_or(1)}});
        }
        // Brackets would make a link of a name.
        let text = message(finding).replace('[', "\\[").replace(']', "\\]");
        let level = if report.is_stopped_by(finding) { "error" } else { "warning" };
        let suppressions = Vec::from_iter(finding.is_waived.then(|| json!({"kind": "inSource"})));
        json!({"ruleId": finding.rule, "level": level, "message": {"text": text}, "locations": [location], "suppressions": suppressions})
    };
    let rules: BTreeSet<_> = notable(report).map(|finding| finding.rule).collect();
    let rules = rules.into_iter().map(|rule| {
        json!({"id": rule, "shortDescription": {"text": rule.summary()}, "help": {"text": rule.summary(), "markdown": rule.page()}})
    });
    let unseen = report
        .forecast
        .unseen
        .iter()
        .map(|unseen| json!({"level": "note", "message": {"text": format!("not seen: {unseen}")}}));
    let broken = &report.forecast.broken;
    let unseen =
        broken.iter().map(|broken| json!({"level": "error", "message": {"text": broken.to_string()}})).chain(unseen);
    let run = json!({
        "tool": {"driver": {"name": "konfidence impact", "version": env!("CARGO_PKG_VERSION"), "rules": rules.collect::<Vec<_>>()}},
        "invocations": [{"executionSuccessful": broken.is_empty(), "toolExecutionNotifications": unseen.collect::<Vec<_>>()}],
        "results": notable(report).map(result).collect::<Vec<_>>(),
    });
    json!({"$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0", "runs": [run]})
}
