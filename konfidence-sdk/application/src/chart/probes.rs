//! Further runs of Helm, each of which answers one question by whether it renders other objects (D7, D124, D132).

use std::collections::BTreeSet;

use konfidence_sdk_core::first_of;
use konfidence_sdk_core::helm::Release;

use super::Package;
use super::cluster::fits;
use super::lookup::Lookups;
use super::rendering::parse_output;
use crate::object::Object;
use crate::stage::RenderedStage;

/// Maximum number of objects, and of files, that a message names.
const MAX_NAMED: usize = 5;

#[derive(Debug, PartialEq)]
enum Question {
    /// Does the packed chart render as its whole folder does?
    Folder,
    /// What depends on `lookup`?
    Lookup,
    /// Does the secret value at this path change anything?
    Secret(String),
}

/// The questions that a chart raises. Most charts raise none.
#[derive(Debug, Default)]
pub(super) struct Probes {
    questions: Vec<Question>,
    pub(super) releases: Vec<Release>,
    /// Empty unless the caller has made the runs.
    pub(super) outputs: Vec<Result<String, String>>,
}

impl Probes {
    /// Returns the variations of `run`, whose archive is that of `package`. `secrets` are the paths of the secret values.
    pub(super) fn of<'a>(
        run: &Release,
        package: &Package,
        lookups: &Lookups,
        secrets: impl Iterator<Item = &'a String>,
    ) -> Result<Self, String> {
        let mut probes = Self::default();
        let with_lookup = lookups.are_worth_a_run.then(|| lookups.finding_all(package, &run.values));
        for (question, other) in
            [(Question::Folder, package.as_in_folder(&run.values)), (Question::Lookup, with_lookup)]
        {
            if let Some(other) = other {
                let mut release = run.clone();
                release.chart = other.pack()?;
                probes.add(question, release);
            }
        }
        for path in secrets.filter(|path| !package.knows_value(path)) {
            let mut release = run.clone();
            release.options.retain(|option| !option.starts_with(&format!("--set-string={path}=")));
            probes.add(Question::Secret(path.clone()), release);
        }
        Ok(probes)
    }

    fn add(&mut self, question: Question, release: Release) {
        self.questions.push(question);
        self.releases.push(release);
    }

    /// Returns the output of each run that has succeeded.
    fn answers(&self) -> impl Iterator<Item = (&Question, &str)> {
        self.questions
            .iter()
            .zip(&self.outputs)
            .filter_map(|(question, output)| Some((question, output.as_deref().ok()?)))
    }

    /// Returns the objects of the run in which `lookup` finds something.
    pub(super) fn with_lookup(&self) -> Option<Vec<Object>> {
        parse_output(self.answers().find(|(question, _)| **question == Question::Lookup)?.1).ok()
    }

    /// Compares the other runs with the objects of `stage`, whose generated values are hidden.
    pub(super) fn judge(&self, stage: &mut RenderedStage, package: &Package) -> Result<(), String> {
        for (question, output) in self.answers().filter(|(question, _)| **question != Question::Lookup) {
            let Ok(objects) = parse_output(output) else { continue };
            let is_known = |other: &&Object| {
                stage.objects.iter().any(|own| own.origin == other.origin && fits(own.json(), other.json()))
            };
            let differing: BTreeSet<_> = objects.iter().filter(|other| !is_known(other)).map(Object::title).collect();
            match question {
                Question::Secret(path) if differing.is_empty() && objects.len() == stage.objects.len() => {
                    stage.idle_secrets.push(path.clone());
                }
                Question::Folder if !differing.is_empty() => {
                    return Err(format!(
                        "{} would differ from what the folder renders, because the chart reads a file that is not packed (one \
                         of {}): name that file after `.Files.Get` in a template, or put it into .helmignore",
                        first_of(differing, MAX_NAMED, ", "),
                        first_of(package.unread.keys(), MAX_NAMED, ", ")
                    ));
                }
                _ => {}
            }
        }
        Ok(())
    }
}
