//! A finding, its waiver, and the hash that accepts it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use konfidence_sdk_base::fnv;
use serde::Serialize;

use super::{Names, Rule};
use crate::object::{Id, Key, Object};

/// Number of characters of an acceptance's hash.
const HASH_LENGTH: usize = 8;

/// How serious a finding is, from the most serious on.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum Effect {
    /// The cluster would refuse the release, so it is aborted before its first change.
    Refused,
    /// The release is aborted before its first change, until a person accepts this.
    EndangersData,
    /// Something that works is certain to fail. The release is aborted before its first change, until a person accepts this.
    Breaks,
    /// Neither an abort nor a rollback takes it back.
    CannotBeUndone,
    /// Requests may fail for a while.
    Interrupts,
    /// The release may fail, which only the release itself can show.
    MayFail,
    /// The change does not reach what runs yet.
    NoEffectYet,
    /// A change by hand gives way to the files.
    Undoes,
}

/// What a rule has found, before it is tied to an object.
#[derive(Clone, PartialEq)]
pub struct Fact {
    pub(crate) rule: Rule,
    /// Its names and numbers, without any wording.
    values: String,
    headline: String,
    detail: String,
    help: String,
    /// The remedy for a team that deploys without Konfidence, if that differs.
    own_help: Option<String>,
}

/// One thing that a release does.
#[derive(Serialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Finding {
    /// How serious it is.
    pub effect: Effect,
    /// As `KIND NAME`.
    pub object: String,
    /// The path of a field, such as `spec.selector`. Empty if it is about the whole object.
    pub field: String,
    /// The end of a sentence that begins with the object.
    pub text: String,
    /// What a user can do about it.
    pub remedy: String,
    /// The rule that has found it.
    pub rule: Rule,
    /// Whether the team has waived that rule for the object, so that it stops nothing.
    #[serde(rename = "waived")]
    pub is_waived: bool,
    /// The file that has the object, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line of the field in that file, from 1 on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<usize>,
    /// The chart's template that has rendered the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<String>,
    /// The length of the beginning of `text` that is its headline.
    #[serde(skip)]
    pub(crate) headline: usize,
    #[serde(skip)]
    pub(crate) doubt: Option<Box<Doubt>>,
    #[serde(skip)]
    pub(crate) id: Id,
    /// What an acceptance covers beside the rule, the effect and the object.
    #[serde(skip)]
    pub(crate) evidence: String,
}

/// What has to be missing outside of the files for a finding to be true.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Doubt {
    /// `is_likely` says whether the files alone suggest that.
    Object {
        id: Id,
        is_likely: bool,
    },
    Image(String),
}

impl Fact {
    pub(super) fn new(rule: Rule, values: &[String], words: &[fmt::Arguments<'_>]) -> Self {
        let mut words = words.iter().map(ToString::to_string);
        let [headline, detail, help] = std::array::from_fn(|_| words.next().unwrap_or_default());
        Self { rule, values: values.join(","), headline, detail, help, own_help: words.next() }
    }

    /// Returns it for a team that has neither Konfidence's protections nor its rollback (F16).
    pub(crate) fn unprotected(self) -> Self {
        Self { help: self.own_help.unwrap_or(self.help), own_help: None, ..self }
    }

    /// Returns it for a rollback that leaves data behind.
    pub(crate) fn of_rollback(self) -> Self {
        Self { help: "what was written since then stays where it is".into(), ..self }
    }

    /// Adds that a value may only seem to change, because each of two renderings has generated its own (F13).
    pub(crate) fn between_files(mut self) -> Self {
        self.help.push_str("; between two files, a generated value cannot be told from an edited one");
        self
    }

    pub fn about(mut self, effect: Effect, object: Key<'_>, field: &str) -> Finding {
        // It is none of the fact's values, because those are in the hashes of stored acceptances.
        if self.rule == Rule::FixedField && self.detail.is_empty() && !field.is_empty() {
            self.headline = format!("{}, `{field}`", self.headline);
        }
        Finding {
            effect,
            object: object.to_string(),
            field: field.into(),
            headline: self.headline.len(),
            text: if self.detail.is_empty() { self.headline } else { format!("{}: {}", self.headline, self.detail) },
            remedy: self.help,
            rule: self.rule,
            is_waived: false,
            file: None,
            line: None,
            template: None,
            doubt: None,
            id: object.within(""),
            evidence: self.values,
        }
    }
}

impl Finding {
    /// Returns whether it has the release aborted before its first change.
    pub fn stops(&self) -> bool {
        self.effect <= Effect::Breaks && !self.is_waived
    }

    /// Returns its lines as a compiler would print them (F29). They quote no line of a file, since that may be secret.
    ///
    /// They have the names of users' objects, which the caller has to escape.
    pub fn lines(&self) -> Vec<String> {
        let (headline, rest) = self.text.split_at_checked(self.headline).unwrap_or((&self.text, ""));
        let effect = if self.is_waived { "waived".into() } else { self.effect.to_string() };
        let mut lines = vec![format!("{effect}[{}]: {} {headline}", self.rule, self.object)];
        let file =
            self.file.as_ref().map(|file| self.line.map_or_else(|| file.clone(), |line| format!("{file}:{line}")));
        let field = Some(&self.field).filter(|field| !field.is_empty() && self.line.is_none());
        let places: Vec<_> = file.iter().chain(&self.template).chain(field).map(String::as_str).collect();
        lines.extend((!places.is_empty()).then(|| format!("  --> {}", places.join(", "))));
        let mut detail = rest.trim_start_matches(": ").chars();
        lines.extend(detail.next().map(|first| format!("  {}{}.", first.to_uppercase(), detail.as_str())));
        lines.extend((!self.is_waived).then(|| format!("  help: {}", self.remedy)));
        lines
    }

    /// Says where its object is written.
    pub(crate) fn locate(&mut self, object: &Object) {
        self.file = Some(object.origin.clone()).filter(|origin| !origin.is_empty());
        let Some(source) = &object.source else { return };
        self.template = source.template().map(str::to_owned);
        if is_notable(self) && self.file.as_ref().is_some_and(|file| !file.ends_with('/')) {
            self.line = source.line_of(object.key(), &self.field);
        }
    }

    /// Returns what the closing line says about one object and about several, if nearly every release has such a finding.
    fn routine(&self) -> Option<[&'static str; 2]> {
        match self.rule {
            _ if self.stops() || self.is_waived => None,
            Rule::Migration => Some(["migrates", "migrate"]),
            Rule::StoreRestart => Some(["restarts", "restart"]),
            Rule::Recreate => {
                Some(["stops all its pods before it starts new ones", "stop all their pods before they start new ones"])
            }
            Rule::NoReadinessProbe => Some(["restarts without a readiness probe", "restart without a readiness probe"]),
            _ => None,
        }
    }
}

/// Returns the findings with the most serious first, and those that are waived last.
pub fn sorted(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by(|one, other| one.is_waived.cmp(&other.is_waived).then_with(|| one.cmp(other)));
    findings.dedup();
    findings
}

/// Returns whether a finding deserves a line of its own. The others are in the [closing line](closing_line).
pub fn is_notable(finding: &Finding) -> bool {
    finding.routine().is_none()
}

/// Returns one line for all that is true of nearly every release, such as migrations and restarts (D187).
pub fn closing_line<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Option<String> {
    let mut groups = BTreeMap::<_, Vec<&str>>::new();
    for finding in findings {
        if let Some(predicates) = finding.routine() {
            groups.entry((finding.rule, predicates)).or_default().push(&finding.object);
        }
    }
    let clauses = groups.iter().map(|((_, predicates), objects)| {
        format!("{} {}", Names::of(objects), predicates[usize::from(objects.len() > 1)])
    });
    (!groups.is_empty()).then(|| format!("as in most releases: {}", clauses.collect::<Vec<_>>().join("; ")))
}

/// Returns the hash that accepts exactly these findings in `scope`, which is a vector or a cluster (D73, F6).
///
/// It covers their facts, and no wording, file or line, so that it outlives a new release of Konfidence.
pub fn hash_of<'a>(scope: &str, findings: impl IntoIterator<Item = &'a Finding>) -> String {
    let facts = findings.into_iter().map(|Finding { rule, effect, id, field, evidence, .. }| {
        serde_json::json!([rule, effect, id.group, id.kind, id.namespace, id.name, field, evidence]).to_string()
    });
    let facts: BTreeSet<_> = facts.collect();
    fnv(&serde_json::json!([scope, facts]).to_string(), HASH_LENGTH)
}

/// Marks the findings that one of the `wanted` objects waives (D186). What a cluster refuses cannot be waived.
pub fn waive<'a>(findings: &mut [Finding], wanted: impl IntoIterator<Item = &'a Object>) {
    let mut waivers = BTreeSet::new();
    for object in wanted.into_iter().take_while(|_| !findings.is_empty()) {
        // A waiver for another object names no group.
        waivers.extend(
            object
                .waivers()
                .map(|(rule, title)| (rule, (title == object.title()).then(|| object.type_().group), title)),
        );
    }
    for finding in findings.iter_mut().filter(|finding| !waivers.is_empty() && finding.effect != Effect::Refused) {
        let groups = [None, Some(finding.id.group.as_str())];
        finding.is_waived =
            groups.into_iter().any(|group| waivers.contains(&(finding.rule.name(), group, finding.object.clone())));
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Refused => "refused",
            Self::EndangersData => "endangers data",
            Self::Breaks => "breaks",
            Self::CannotBeUndone => "cannot be undone",
            Self::Interrupts => "interrupts",
            Self::MayFail => "may fail",
            Self::NoEffectYet => "has no effect yet",
            Self::Undoes => "undoes",
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { effect, object, field, text, remedy, rule, is_waived, .. } = self;
        if *is_waived {
            return write!(f, "waived: {object} {text} [{rule}]");
        }
        write!(f, "{effect}: {object} {text}")?;
        if !field.is_empty() && (*rule != Rule::FixedField || self.headline < text.len()) {
            write!(f, " ({field})")?;
        }
        write!(f, "; {remedy} [{rule}]")
    }
}
