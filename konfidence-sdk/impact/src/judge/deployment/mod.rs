//! The findings of a prediction: those of the comparison in each namespace, and what only the fate of an object shows.
//!
//! | file | finds |
//! |---|---|
//! | `answers` | what the server refuses, or warns of |
//! | `removals` | what the applier deletes, and the stateful workloads that it leaves running |
//! | `options` | what hooks and the options of a command do |
//! | `merges` | the entries of lists that a client-side patch loses |

mod answers;
mod merges;
mod options;
mod removals;

use std::collections::BTreeSet;

use konfidence_sdk_base::fnv;

use super::graph::Surroundings;
use super::{Comparison, Direction, Release, Report};
use crate::object::{Id, Object};
use crate::predict::{Change, Fate, Prediction};
use crate::read::Proposal;
use crate::rules::{self, Effect, Finding, sorted, waive};

/// The objects of one namespace, or those without one.
struct Scope<'a> {
    proposal: &'a Proposal,
    prediction: &'a Prediction,
    changes: &'a [(&'a Id, &'a Change)],
    comparison: Comparison<'a>,
    is_between_files: bool,
}

/// Returns the findings by namespace, and in each the most serious first. Adds the kinds that could not be validated.
pub(crate) fn find(
    proposal: &Proposal,
    prediction: &Prediction,
    is_between_files: bool,
    without_schema: &mut BTreeSet<String>,
) -> Vec<Finding> {
    let changes: Vec<_> = prediction.changes.iter().collect();
    let mut surroundings = Surroundings::default();
    surroundings.checks_images = proposal.checks_images;
    surroundings.schemas.minor = proposal.minor;
    proposal.definitions.iter().for_each(|crd| surroundings.schemas.add(crd, false));
    for (id, change) in &changes {
        if let Some(object) = change.after() {
            surroundings.add(object, &id.namespace, matches!(change.fate, Fate::Created | Fate::Changed));
        }
    }
    let waiving: Vec<_> = prediction
        .changes
        .values()
        .filter_map(Change::written)
        .filter(|object| object.waivers().next().is_some())
        .collect();
    let mut findings = options::of_release(proposal, prediction);
    for changes in changes.chunk_by(|(one, _), (other, _)| one.namespace == other.namespace) {
        let namespace = &changes[0].0.namespace;
        let applier = proposal.applier();
        let release = Release {
            namespace,
            applier,
            earlier_plan: Some(&()),
            plan: &(),
            direction: Direction::Forward,
            is_partial: false,
        };
        // The rules know what Konfidence keeps.
        let staying = changes.iter().filter(|(_, change)| change.fate != Fate::Left || !applier.protects());
        let before: Vec<_> = changes.iter().filter_map(|(_, change)| change.before()).collect();
        let after: Vec<_> = staying.filter_map(|(_, change)| change.after()).collect();
        let comparison = Comparison::new(&before, &after, release, &surroundings);
        let scope = Scope { proposal, prediction, changes, comparison, is_between_files };
        let report = scope.report();
        without_schema.extend(report.without_schema);
        let mut found = report.findings;
        // An object without a namespace, or one of a namespace that is dropped as a whole, is waived from another.
        if namespace.is_empty() || scope.written().next().is_none() {
            waive(&mut found, waiving.iter().copied());
        } else {
            waive(&mut found, scope.written());
        }
        findings.extend(sorted(found));
    }
    findings
}

impl<'a> Scope<'a> {
    fn written(&self) -> impl Iterator<Item = &'a Object> {
        self.changes.iter().filter_map(|(_, change)| change.written())
    }

    fn change_of(&self, finding: &Finding) -> Option<&'a Change> {
        let place = self.changes.binary_search_by_key(&finding.id.key(), |(id, _)| id.key()).ok()?;
        Some(self.changes[place].1)
    }

    fn report(&self) -> Report {
        let release = self.comparison.release;
        let mut report = Report { is_between_files: self.is_between_files, ..Report::new(release) };
        self.comparison.judge(&mut report);
        // A patch deletes a key whose value is `null`, so the result does not show that it was meant to have one.
        for wanted in
            self.changes.iter().filter(|(_, change)| change.result.is_some()).filter_map(|(_, change)| change.written())
        {
            super::blanks::compare_config(&self.comparison, wanted, &mut report);
        }
        answers::find(self, &mut report);
        if !release.applier.protects() {
            removals::find(self, &mut report);
            options::find(self, &mut report);
            merges::find(self, &mut report);
        }
        for (id, new) in self.prediction.notes.lookalikes.iter().filter(|(id, _)| id.namespace == release.namespace) {
            report.add(Effect::MayFail, id.key(), "", rules::lookalike(new));
        }
        for finding in &mut report.findings {
            finding.id.namespace = release.namespace.into();
            if let Some(change) = self.change_of(finding) {
                finding.evidence.push_str(&self.hash_of_content(change));
                if self.is_between_files && finding.effect <= Effect::Breaks && self.is_about_repair(finding, change) {
                    finding.effect = Effect::MayFail;
                }
                let sides = [&change.entry.wanted, &change.entry.applied, &change.entry.live];
                sides.into_iter().flatten().take(1).for_each(|object| finding.locate(object));
            }
        }
        report
    }

    /// Returns whether a finding rests on an earlier name or value that no cluster can have had (F33).
    fn is_about_repair(&self, finding: &Finding, change: &'a Change) -> bool {
        let schemas = &self.comparison.surroundings.schemas;
        let mut repaired = change.before().into_iter().flat_map(|before| schemas.repaired(before, change.after()));
        repaired.any(|field| {
            ["metadata.name", "metadata.namespace"].contains(&&*field)
                || (finding.rule == rules::Rule::FixedField && field.starts_with(&finding.field))
        })
    }

    /// Returns a hash of both sides of an object. What a chart generates is left out (F6).
    fn hash_of_content(&self, Change { entry, .. }: &Change) -> String {
        let before = entry.live.as_deref().map(|live| entry.applied.as_deref().unwrap_or(live));
        let after = entry.wanted.as_deref().map(|wanted| self.proposal.without_generated(wanted).unwrap_or(wanted));
        let sides = [before, after].map(|side| side.map(|object| Vec::from_iter(object.content())));
        fnv(
            &serde_json::to_string(&(entry.live.as_ref().map(|live| live.metadata().uid()), sides)).unwrap_or_default(),
            13,
        )
    }
}
