//! The place of a finding among the files from which its object was rendered (F34).
//!
//! Kustomize does not say which line has set a field, so the changed lines are ranked by what they have in common with the finding.

use std::time::Duration;

use similar::{DiffTag, DiffableStr, TextDiff};

use super::Forecast;
use crate::object::Object;
use crate::read::input::parse;
use crate::rules::Finding;

/// A file of the repository. A side that does not have it is empty.
pub struct Input {
    /// Its path.
    pub path: String,
    /// Its earlier text.
    pub before: String,
    /// Its later text.
    pub after: String,
}

/// A line that was added or changed, or the place of one that was removed.
struct Edit<'a> {
    path: &'a str,
    /// `None`: the file is gone.
    line: Option<usize>,
    words: &'a str,
    is_removal: bool,
}

/// Points each finding at the changed line that most likely causes it, or else at the file that has its object.
pub fn locate(forecast: &mut Forecast, inputs: &[Input]) {
    let edits: Vec<_> = inputs.iter().flat_map(edits_of).collect();
    let text_of =
        |input: &'_ Input| parse(if input.after.is_empty() { &input.before } else { &input.after }, &input.path);
    let objects: Vec<_> = inputs.iter().flat_map(text_of).flatten().collect();
    let is_one_place = edits
        .windows(2)
        .all(|pair| pair[0].path == pair[1].path && pair[0].line.unwrap_or(0).abs_diff(pair[1].line.unwrap_or(0)) <= 1);
    for finding in forecast.findings.iter_mut().map(|located| &mut located.finding) {
        let own = documents_of(finding, &objects);
        let ranked = edits.iter().rev().map(|edit| (likelihood(edit, finding, &own), edit));
        let best = ranked.max_by_key(|(likelihood, edit)| (*likelihood, edit.line.is_some(), !edit.is_removal));
        let place = match (best, own.first()) {
            (Some((likelihood, edit)), _) if likelihood > 0 || is_one_place => Some((edit.path, edit.line)),
            (_, Some(object)) => Some((&*object.origin, line_of(object, finding))),
            _ => inputs.first().map(|first| (&*first.path, None)),
        };
        if let Some((path, line)) = place {
            finding.file = Some(path.into());
            finding.line = line;
            finding.template = None;
        }
    }
}

fn edits_of(input: &Input) -> Vec<Edit<'_>> {
    let [before, after] = [&input.before, &input.after].map(|text| text.as_str().tokenize_lines());
    let difference = TextDiff::configure().timeout(Duration::from_secs(1)).diff_slices(&before, &after);
    let mut edits = Vec::new();
    for change in difference.ops().iter().filter(|change| change.tag() != DiffTag::Equal) {
        let edit = |index: usize, words, is_removal| Edit {
            path: &input.path,
            line: (!after.is_empty()).then(|| after.len().min(index + 1)),
            words,
            is_removal,
        };
        edits.extend(change.old_range().map(|index| edit(change.new_range().start, before[index], true)));
        edits.extend(change.new_range().map(|index| edit(index, after[index], false)));
    }
    edits.retain(|edit| !edit.words.trim().is_empty() && !edit.words.trim_start().starts_with('#'));
    edits
}

/// Returns the manifest of a finding's object, and its patches. An overlay may have added a prefix or a suffix to the name.
fn documents_of<'a>(finding: &Finding, objects: &'a [Object]) -> Vec<&'a Object> {
    let fitting = || {
        objects.iter().filter(|object| object.kind_name() == finding.id.kind && finding.id.name.contains(object.name()))
    };
    let longest = fitting().map(|object| object.name().len()).max();
    fitting().filter(|object| Some(object.name().len()) == longest).collect()
}

fn line_of(object: &Object, finding: &Finding) -> Option<usize> {
    object.source.as_ref()?.line_of(object.key(), &finding.field)
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && !"-._".contains(letter)).filter(|word| word.len() > 1)
}

fn likelihood(edit: &Edit<'_>, finding: &Finding, own: &[&Object]) -> usize {
    let has = |wanted: &str| words(edit.words).any(|word| word == wanted);
    let document = own.iter().find(|object| {
        let lines = object.source.as_ref().and_then(|source| source.lines());
        object.origin == edit.path && lines.zip(edit.line).is_some_and(|(lines, line)| lines.contains(&line))
    });
    let field = document.filter(|_| !finding.field.is_empty()).and_then(|object| line_of(object, finding));
    let key = finding.field.rsplit('.').next().and_then(|key| key.split('[').next()).unwrap_or_default();
    // A removed entry of `resources` names the object's file, or a folder above it.
    let drops_file = edit.is_removal
        && edit.words.trim_start().starts_with(['-', 'r'])
        && own.iter().any(|object| object.origin.split('/').any(has));
    let is_quoted = words(edit.words).last().is_some_and(|value| words(&finding.text).any(|word| word == value));
    let signs = [
        (field.is_some() && field == edit.line && has(key), 8),
        (is_quoted, 4),
        (drops_file, 4),
        (document.is_some(), 3),
        (has(key), 2),
        (field.is_some() && field <= edit.line, 1),
        (has(&finding.id.name), 1),
    ];
    signs.iter().filter(|(holds, _)| *holds).map(|(_, weight)| weight).sum()
}
