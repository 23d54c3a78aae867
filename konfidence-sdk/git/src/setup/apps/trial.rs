//! The form of a project for `konfidence try` (V69).

use konfidence_sdk_base::document;
use serde_json::{Value, json};

use super::Apps;
use super::proposal::entry_lines;
use crate::settings::gates::TRIAL_WATCH;
use crate::settings::stages::rules_of;
use crate::setup::proposal::scalar;
use crate::{Files, fields};

impl Apps {
    /// Returns the same project, in which each entry that names no objects has simulated Applications.
    pub fn with_simulated_applications(&self) -> Result<Self, String> {
        let mut file: Value = document::parse(&self.text).map_err(|why| why.to_string())?;
        // A map of JSON has no order.
        if file["stages"].is_object() {
            file["stages"] =
                self.environments.iter().map(|stage| json!({&stage.name: file["stages"][&stage.name]})).collect();
        }
        for entry in file["apps"].as_array_mut().into_iter().flatten() {
            if entry["argocd"].is_null() && entry["flux"].is_null() {
                entry["argocd"] = format!("simulated/{}.{{app}}.{{stage}}", self.project.name).into();
            }
        }
        Self::parse(&file.to_string()).unwrap_or(Err(String::new()))
    }

    /// Returns the file for a private clone at `url`, with simulated Applications, and an approval in place of each merge.
    pub fn for_trial(&self, url: &str) -> String {
        let message = self.environments.iter().find_map(|stage| stage.target.message.as_ref());
        let message = message.map(|text| format!(", message: {}", json!(text)));
        let mut lines = vec![
            format!("project: {}", scalar(&self.project.name)),
            format!("git: {{url: {}{}}}", scalar(url), message.unwrap_or_default()),
            "stages:".into(),
        ];
        for stage in &self.environments {
            let rules = rules_of(&stage.target);
            let approval = rules.require_approval || (stage.target.pull_request && !stage.target.auto_merge);
            let from = rules.source.as_ref().map(|source| format!(", from: {}", scalar(source))).unwrap_or_default();
            lines.push(format!(
                "  {}: {{branch: {}, approval: {approval}{from}{}}}",
                scalar(&stage.name),
                scalar(&stage.target.branch),
                stage.gates_for_trial()
            ));
        }
        lines.push("apps:".into());
        for entry in &self.entries {
            lines.extend(entry_lines(entry));
            lines.push("  argocd: \"simulated/{app}.{stage}\"".into());
            lines.extend(entry.changes.iter().map(|url| format!("  changes: {}", scalar(url))));
            lines.push(format!("  stageSpecific: {}", json!(entry.stage_specific)));
            lines.push(format!("  skipMissingStages: {}", entry.skip_missing_stages));
        }
        lines.join("\n") + "\n"
    }

    /// Returns those files of later stages on `branch` that have the comments of other updaters, without these comments.
    pub fn without_updaters(&self, branch: &str, files: &Files) -> Files {
        let is_later = |name: &str| {
            self.environments.iter().skip(1).any(|stage| stage.name == name && stage.target.branch == branch)
        };
        let written = files.iter().filter(|(file, _)| {
            self.stages_of(file).any(|(entry, app, stage)| is_later(stage) && !entry.excludes(&app))
        });
        written.filter_map(|(file, text)| Some((file.clone(), fields::without_updaters(text)?))).collect()
    }

    /// Returns a sentence about the gates that a trial honours, and about the checks that it leaves out.
    pub fn notes_on_trial(&self) -> Vec<String> {
        let mut notes = vec![format!(
            "the trial shortens two default times: a version goes on as soon as it runs, instead of after two minutes, \
             and a release is watched for {TRIAL_WATCH} instead of ten minutes"
        )];
        if !self.teams.is_empty() {
            notes.push("the trial leaves out `teams`, so all apps follow the rules of their stages".into());
        }
        for stage in &self.environments {
            let name = &stage.name;
            let gates = stage.policy.as_ref().map_or(&[][..], |policy| &policy.gates);
            if !gates.is_empty() {
                let names: Vec<_> = gates.iter().map(|gate| &*gate.name).collect();
                notes.push(format!(
                    "the trial enforces these gates of the stage {name}, and does not speed up time for them: {}",
                    names.join(", ")
                ));
            }
            if gates.iter().filter_map(|gate| gate.approvals.as_ref()).any(|approvals| approvals.required > 1) {
                notes.push(format!(
                    "the stage {name} needs approvals from several people; \
                     to approve as another person in the trial, add `--as alice` to `konfidence approve`"
                ));
            }
            let checks: Vec<_> = stage.checks().iter().map(|check| &*check.name).collect();
            if !checks.is_empty() {
                notes.push(format!(
                    "the trial runs no pods, so it skips these checks of the stage {name}: {}",
                    checks.join(", ")
                ));
            }
        }
        notes
    }
}
