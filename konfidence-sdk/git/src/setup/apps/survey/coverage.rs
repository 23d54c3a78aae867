//! Whether the fields are in the files in which a team really changes its versions (V67).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::first_of;

use super::history::History;
use super::stages::MIN_CHANGES;
use crate::setup::apps::AppStage;
use crate::{Files, fields};

/// Maximum number of files that one warning names.
const MAX_NAMED: usize = 4;

/// Returns a warning if the fields cover less than half of the history's changes of versions.
pub(crate) fn of_commits(stages: &[AppStage<'_>], files: &Files, history: &History) -> Option<String> {
    let mut covered = BTreeSet::new();
    for stage in stages {
        for field in &stage.target.fields {
            covered.extend(history.of_field(field, &stage.values[&fields::key(field)]).iter().map(|edit| edit.age));
        }
    }
    let mut missed = BTreeMap::new();
    for (file, edits) in history.edits.iter().filter(|(file, _)| files.contains_key(*file)) {
        for edit in edits.iter().filter(|edit| !covered.contains(&edit.age)) {
            missed.entry(edit.age).or_insert(file);
        }
    }
    let mut counts = BTreeMap::<_, usize>::new();
    for file in missed.values() {
        *counts.entry(file).or_default() += 1;
    }
    let (busiest, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
    (count >= MIN_CHANGES && missed.len() > covered.len()).then(|| {
        format!(
            "{} of the last {} commits that changed a version touched none of the proposed fields; \
             the file that they changed most often is {busiest}",
            missed.len(),
            missed.len() + covered.len()
        )
    })
}

fn is_generated(text: &str) -> bool {
    let mut comments = text.lines().take(5).filter(|line| line.starts_with('#')).map(str::to_lowercase);
    comments.any(|line| ["generated", "do not edit", "# source: "].iter().any(|sign| line.contains(sign)))
}

/// Returns a warning if fields are in files that a tool writes.
pub(crate) fn of_generated_files(stages: &[AppStage<'_>], files: &Files) -> Option<String> {
    let written = stages.iter().flat_map(|stage| &stage.target.fields).map(|field| &field.file);
    let generated: BTreeSet<_> = written.filter(|file| is_generated(&files[*file])).collect();
    (!generated.is_empty()).then(|| {
        format!(
            "these files seem to be generated, so the next run of their generator would undo a promotion: {}; \
             add the version in the generator's input file to `fields`",
            first_of(generated, MAX_NAMED, ", ")
        )
    })
}
