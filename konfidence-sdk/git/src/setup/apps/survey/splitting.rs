//! The entries of `apps` that make each component of one app an app of its own.

use std::collections::BTreeSet;

use konfidence_sdk_base::first_of;
use konfidence_types::git::GitField;

use crate::glob::{APP, replace_word};
use crate::settings::entry::{FieldPattern, STAGE};
use crate::setup::apps::AppStage;
use crate::setup::apps::proposal::field_line;

/// Maximum number of entries that are printed.
const MAX_ENTRIES: usize = 4;

pub(super) fn fields_of<'a>(stage: &'a AppStage<'_>, component: &'a str) -> impl Iterator<Item = &'a GitField> {
    stage.target.fields.iter().filter(move |field| field.component == component)
}

/// Returns the fields of one component, whose name becomes `placeholder`.
pub(super) fn patterns(stages: &[AppStage<'_>], component: &str, placeholder: &str) -> Vec<FieldPattern> {
    let first = &stages[0];
    let named = |text: &str| replace_word(text, component, placeholder);
    let general = |text: &str| replace_word(&named(text), &first.environment.name, STAGE);
    let patterns = fields_of(first, component).enumerate().map(|(position, field)| {
        let [document, path, value] = [&field.document, &field.path, &field.value].map(|it| it.as_deref().map(general));
        let mut pattern = FieldPattern { file: general(&field.file), document, path, value, ..FieldPattern::default() };
        for stage in stages {
            let (name, own) = (&stage.environment.name, fields_of(stage, component).nth(position));
            let file = own.map(|own| named(&own.file)).filter(|file| *file != pattern.file.replace(STAGE, name));
            pattern.file_in.extend(file.map(|file| (name.clone(), file)));
        }
        pattern
    });
    patterns.collect()
}

/// Returns the key `fields` with those.
fn fields(stages: &[AppStage<'_>], component: &str, placeholder: &str) -> String {
    let lines: Vec<_> = patterns(stages, component, placeholder).iter().map(field_line).collect();
    format!("fields: [{}]", lines.join(", "))
}

/// Says how to split the app with these `stages`.
pub(super) fn remedy(stages: &[AppStage<'_>]) -> String {
    format!(
        "to split it, add it to `except` in its entry in `apps`, or delete that entry if it has no other app, and add {}",
        entries(stages)
    )
}

/// Returns the entries for the app with these `stages`, each in backticks. One entry does if the fields differ only in their names.
fn entries(stages: &[AppStage<'_>]) -> String {
    let components = stages[0].versions.keys();
    let shared: BTreeSet<_> = components.clone().map(|component| fields(stages, component, APP)).collect();
    match shared.first() {
        Some(one) if shared.len() == 1 => format!("`- {one}`"),
        _ => first_of(
            components.map(|name| format!("`- {{name: {name}, {}}}`", fields(stages, name, name))),
            MAX_ENTRIES,
            " and ",
        ),
    }
}
