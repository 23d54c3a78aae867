//! Messages as a team reads them: with its versions, and with commands that can be pasted (D172, D173).
//!
//! The controllers know neither the project of a Stage nor the commit of a vector. So their messages have whole addresses,
//! and commands without `-n`.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::promotion::split_vector;
use konfidence_sdk_core::release::versions::in_words;
use konfidence_types::Stage;
use konfidence_types::pushes::Origin;

use crate::kernel::Fact;
pub(super) use crate::project::commands::with_project;

/// Maximum number of characters that are shown of a commit's subject.
const MAX_SUBJECT: usize = 50;
/// Number of hexadecimal digits from which a version is taken for a hash.
const HASH_DIGITS: usize = 7;

/// A formatter that makes the controllers' messages about one project easier to read, by shortening vector references
/// to versions and adding `-n PROJECT` to suggested commands.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Wording {
    project: String,
    /// The repositories of the project's vectors. A stage that takes its own pushes has its own.
    repositories: BTreeSet<String>,
    /// The subject of the commit, for each vector whose version is a hash.
    subjects: BTreeMap<String, String>,
}

impl Wording {
    /// Creates the formatter that shortens vector references in the messages about a pushed application. `origins`
    /// describes each pushed vector and the git commit that it came from. Returns `None` if `origins` is empty, which
    /// means that nothing was ever pushed.
    pub fn of(project: &str, origins: &[Origin]) -> Option<Self> {
        let repositories = origins.iter().filter_map(|origin| Some(split_vector(&origin.vector)?.0.into())).collect();
        let subjects = origins.iter().filter_map(|origin| Some((origin.vector.clone(), subject(origin)?))).collect();
        (!origins.is_empty()).then(|| Self { project: project.into(), repositories, subjects })
    }

    /// Creates the formatter that shortens vector references in the messages about a project that is released through
    /// git. A vector is shown as the component versions that it changes. Those are read from the first of `stages`
    /// whose annotations list the vector.
    pub fn through_git<'a>(project: &str, stages: impl IntoIterator<Item = &'a Stage>) -> Self {
        let mut subjects = BTreeMap::new();
        for ledger in stages.into_iter().map(Ledger::of) {
            for vector in ledger.assembled.keys() {
                subjects.entry(vector.clone()).or_insert(ledger.name(vector).unwrap_or_default());
            }
        }
        Self { project: project.into(), repositories: BTreeSet::new(), subjects }
    }

    /// Returns a readable label, such as the commit's subject line, for each vector whose version is only a hash. The
    /// keys are vector references.
    pub fn subjects(&self) -> &BTreeMap<String, String> {
        &self.subjects
    }

    /// Returns `text` with the project's vector references shortened to versions, and with `-n PROJECT` added to the
    /// `konfidence` commands in the text.
    pub fn text(&self, text: &str) -> String {
        let completed = with_project(text, &self.project);
        if self.repositories.is_empty() {
            return in_words(&completed, &|vector| self.subjects.get(vector).cloned());
        }
        // Two repositories can have the same version.
        if self.repositories.iter().filter(|repository| text.contains(*repository)).count() != 1 {
            return completed;
        }
        let mut named = BTreeSet::new();
        let shorten = |(place, part): (usize, &'_ str)| {
            // A command keeps its address, also one that ends the text without backquotes.
            let end = if place % 2 == 1 { 0 } else { part.find(": konfidence ").unwrap_or(part.len()) };
            let words = part[..end].split_inclusive(' ').map(|word| self.word(word, &mut named));
            words.collect::<String>() + &part[end..]
        };
        completed.split('`').enumerate().map(shorten).collect::<Vec<_>>().join("`")
    }

    /// Shortens vector references and completes commands, as [`text`](Self::text) does, in `fact` and in all entries
    /// nested under it. A [`Fact`] is one entry in the output of `konfidence explain`.
    pub fn reword(&self, fact: &mut Fact) {
        fact.text = self.text(&fact.text);
        fact.facts.iter_mut().for_each(|below| self.reword(below));
    }

    /// Shortens a word that is a vector. It gets its subject unless it is among those that are `named` already.
    fn word(&self, word: &str, named: &mut BTreeSet<String>) -> String {
        let vector = word.trim_start_matches('(').trim_end_matches([' ', ',', ';', ':', '.', ')']);
        let Some((_, version)) = split_vector(vector).filter(|(repository, _)| self.repositories.contains(*repository))
        else {
            return word.into();
        };
        match self.subjects.get(vector).filter(|_| named.insert(vector.into())) {
            Some(subject) => word.replacen(vector, &format!("{version} (\"{subject}\")"), 1),
            None => word.replacen(vector, version, 1),
        }
    }
}

fn subject(origin: &Origin) -> Option<String> {
    let (_, version) = split_vector(&origin.vector)?;
    let hash = version.trim_start_matches("sha-").split(['-', '.']).next()?;
    let is_hash = hash.len() >= HASH_DIGITS && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    // Backquotes would make a command of the text around them.
    let mut shown: String = origin.subject.replace('`', "'").chars().take(MAX_SUBJECT).collect();
    shown.extend((origin.subject.chars().count() > MAX_SUBJECT).then_some('…'));
    (is_hash && !shown.is_empty()).then_some(shown)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        let origins =
            ["r.example/vector:1.0", "r.example/vector:3bb3a6ee8733", "r.example/eu/vector:1.0"].map(|vector| {
                let mut origin = Origin::default();
                (origin.vector, origin.subject) = (vector.into(), "Mend `cart`".into());
                origin
            });
        Wording::of("shop", &origins).expect("it has origins").text(text)
    }

    #[test]
    fn d172_a_vector_of_the_project_is_shown_by_its_version() {
        assert_eq!(shown("it is back (r.example/vector:1.0), and ready"), "it is back (1.0), and ready");
        assert_eq!(
            shown("r.example/vector:3bb3a6ee8733 fails; drop r.example/vector:3bb3a6ee8733."),
            "3bb3a6ee8733 (\"Mend 'cart'\") fails; drop 3bb3a6ee8733."
        );
        for whole in [
            "it asks for other.r.example/vector:1.0",
            "r.example/eu/vector:1.0 is not r.example/vector:1.0",
            "run `konfidence promote to-prod r.example/vector:1.0 -n shop`",
            "it waits: konfidence promote to-prod r.example/vector:1.0 -n shop",
        ] {
            assert_eq!(shown(whole), whole);
        }
    }

    #[test]
    fn d173_a_command_gets_the_project_once() {
        assert_eq!(
            shown("run `konfidence retry stage/prod`, `konfidence status -n shop` or `konfidence setup`"),
            "run `konfidence retry stage/prod -n shop`, `konfidence status -n shop` or `konfidence setup`"
        );
    }
}
