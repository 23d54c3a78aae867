//! A forecast, whether it stops the deployment, and its text (F5, F6).

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::{Applier, Proposal};
use crate::judge::table;
use crate::rules::{Effect, Finding, closing_line, hash_of, is_notable};

/// Maximum number of objects that the summary of one namespace lists.
const MAX_LISTED: usize = 40;

/// What a deployment would do. It has no value of an object.
#[derive(Serialize, Clone)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Forecast {
    /// Who applies the objects.
    pub applier: Applier,
    /// The URL of the API server. `None`: two files were compared.
    pub cluster: Option<String>,
    /// The name of the Helm release.
    pub release: Option<String>,
    /// Whether that release is not installed yet.
    #[serde(rename = "firstInstallation")]
    pub is_first_installation: bool,
    /// By namespace, and in each the most serious first.
    pub findings: Vec<Located>,
    /// What could not be seen, each as the end of a sentence.
    pub unseen: Vec<String>,
    /// The objects that are new.
    pub created: Vec<Subject>,
    /// The objects that change.
    pub changed: Vec<Subject>,
    /// The objects that are deleted.
    pub deleted: Vec<Subject>,
    /// The objects that are known to stay, although the files no longer have them.
    pub left: Vec<Subject>,
    /// The hooks that Helm runs.
    pub hooks: Vec<Subject>,
    /// The number of objects that stay as they are.
    pub unchanged: usize,
    /// The overlays and folders that were each judged by themselves.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub folders: Vec<String>,
    /// Those that no longer render. They stop the deployment, and no hash accepts that.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub broken: Vec<Broken>,
    /// The kinds that could not be validated.
    #[serde(skip)]
    pub(super) without_schema: BTreeSet<String>,
    #[serde(skip)]
    pub(super) raw_errors: Vec<String>,
    /// The findings that depend on something which has not been looked up yet.
    #[serde(skip)]
    pub(super) doubtful: Vec<Finding>,
}

/// An overlay or a folder that a change has made unreadable.
#[derive(Serialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Broken {
    /// Its path.
    pub folder: String,
    /// The file with the fault, or else one of its files that has changed.
    pub file: String,
    /// The cause and the remedy.
    pub text: String,
}

impl std::fmt::Display for Broken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} does not render after this change: {}", self.folder, self.text)
    }
}

/// An object of a deployment.
#[derive(Serialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Subject {
    /// Empty if it has none, or if the files name none.
    pub namespace: String,
    /// As `KIND NAME`.
    pub object: String,
    /// What changes in it, such as `image web:1.4 → web:1.5`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<String>,
    /// The overlay or the folder that has it, if several were judged by themselves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
}

/// A finding, with the namespace of its object.
#[derive(Serialize, Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Located {
    /// As that of a [`Subject`].
    pub namespace: String,
    /// What was found.
    #[serde(flatten)]
    pub finding: Finding,
    /// The overlay or the folder that has it, if several were judged by themselves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
}

/// A forecast, and whether the deployment may go on.
#[derive(Serialize, Clone)]
#[non_exhaustive]
pub struct Report {
    /// Whether a finding stops the deployment.
    pub stops: bool,
    /// The hash that accepts exactly the findings which would stop it, if there are any.
    pub hash: Option<String>,
    /// All that was found.
    #[serde(flatten)]
    pub forecast: Forecast,
    #[serde(skip)]
    threshold: Effect,
}

impl Forecast {
    pub(super) fn new(proposal: &Proposal, cluster: Option<String>) -> Self {
        Self {
            applier: proposal.applier().name(),
            cluster,
            release: proposal.helm.as_ref().map(|helm| helm.release.clone()),
            is_first_installation: proposal.helm.as_ref().is_some_and(|helm| helm.is_first),
            findings: Vec::new(),
            unseen: proposal.unseen.clone(),
            created: Vec::new(),
            changed: Vec::new(),
            deleted: Vec::new(),
            left: Vec::new(),
            hooks: Vec::new(),
            unchanged: 0,
            folders: Vec::new(),
            broken: Vec::new(),
            without_schema: BTreeSet::new(),
            raw_errors: Vec::new(),
            doubtful: Vec::new(),
        }
    }

    pub(super) fn unvalidated(&self) -> Option<String> {
        let kinds = konfidence_sdk_base::first_of(&self.without_schema, 20, ", ");
        (!kinds.is_empty() && self.cluster.is_none())
            .then(|| format!("whether objects of the kind {kinds} are valid, because no CRD was given"))
    }

    /// Returns the server's own text for each object that it has refused. **These may quote secrets.**
    pub fn raw_errors(&self) -> &[String] {
        &self.raw_errors
    }

    /// Decides whether the deployment may go on. A finding with the effect `threshold` or a worse one stops it, unless the team
    /// has waived it, or the hash of all those findings is among the `accepted` ones. [`Effect::Breaks`] is the usual threshold.
    pub fn report(self, threshold: Effect, accepted: &[String]) -> Report {
        let covered: Vec<_> = self
            .findings
            .iter()
            .map(|located| &located.finding)
            .filter(|finding| reaches(finding, threshold))
            .collect();
        let hash = (!covered.is_empty()).then(|| hash_of(self.cluster.as_deref().unwrap_or_default(), covered));
        let stops = !self.broken.is_empty() || hash.as_ref().is_some_and(|hash| !accepted.contains(hash));
        Report { stops, hash, forecast: self, threshold }
    }
}

fn reaches(finding: &Finding, threshold: Effect) -> bool {
    finding.effect <= threshold && !finding.is_waived
}

impl Report {
    /// Returns whether this is one of the findings that stop the deployment.
    pub fn is_stopped_by(&self, finding: &Finding) -> bool {
        self.stops && reaches(finding, self.threshold)
    }

    /// Returns the result in a few words, such as `2 findings stop it`.
    pub fn verdict(&self) -> String {
        let Forecast { findings, unseen, broken, .. } = &self.forecast;
        match (findings.iter().filter(|located| reaches(&located.finding, self.threshold)).count(), self.stops) {
            _ if broken.len() == 1 => "1 folder no longer renders".into(),
            _ if !broken.is_empty() => format!("{} folders no longer render", broken.len()),
            (0, _) if !findings.is_empty() => "no finding stops it".into(),
            (0, _) if !unseen.is_empty() => "no finding in what could be seen".into(),
            (0, _) => "nothing was found".into(),
            (1, true) => "1 finding stops it".into(),
            (1, false) => "1 finding was accepted".into(),
            (count, true) => format!("{count} findings stop it"),
            (count, false) => format!("{count} findings were accepted"),
        }
    }

    /// Returns its text for a terminal, in which the findings of nearly every release share a line.
    ///
    /// The lines have the names of users' objects, which the caller has to escape.
    pub fn lines(&self) -> Vec<String> {
        let Forecast { applier, release, cluster, is_first_installation, .. } = &self.forecast;
        let what = match release {
            Some(name) if *is_first_installation => format!("the first installation of the Helm release {name}"),
            Some(name) => format!("a deployment of the Helm release {name}"),
            None => format!("a deployment by {applier}"),
        };
        let place = cluster.as_ref().map(|url| format!(" on {url}")).unwrap_or_default();
        let mut lines = vec![format!("impact of {what}{place}: {}", self.verdict()), String::new()];
        lines.extend(self.body(false));
        lines
    }

    /// Returns its text without the heading, with a line for every finding.
    pub fn lines_in_full(&self) -> Vec<String> {
        self.body(true)
    }

    fn body(&self, is_in_full: bool) -> Vec<String> {
        let forecast = &self.forecast;
        let mut namespaces = BTreeMap::<_, (Vec<_>, Vec<_>)>::new();
        for Located { namespace, finding, folder } in &forecast.findings {
            namespaces.entry((folder, namespace.as_str())).or_default().0.push(finding);
        }
        let groups = [
            ('-', "", &forecast.deleted),
            ('~', "", &forecast.changed),
            ('+', "", &forecast.created),
            ('+', "runs as a hook", &forecast.hooks),
            (' ', "stays, although the files no longer have it", &forecast.left),
        ];
        for (sign, note, subjects) in groups {
            for subject in subjects {
                namespaces.entry((&subject.folder, &subject.namespace)).or_default().1.push((sign, note, subject));
            }
        }
        // A long text may be cut, and then has to begin with what stops the deployment.
        let mut namespaces = Vec::from_iter(namespaces);
        namespaces
            .sort_by_cached_key(|(_, (findings, _))| !findings.iter().any(|finding| reaches(finding, self.threshold)));
        let mut paragraphs = vec![forecast.broken.iter().map(|broken| format!("error: {broken}")).collect()];
        for (namespace, (findings, subjects)) in &namespaces {
            match *namespace {
                (Some(folder), "") => paragraphs.push(vec![format!("in {folder}:")]),
                (Some(folder), name) => paragraphs.push(vec![format!("in {folder}, namespace {name}:")]),
                (None, "") if namespaces.len() == 1 => {}
                (None, "") => paragraphs.push(vec!["without a namespace:".to_owned()]),
                (None, name) => paragraphs.push(vec![format!("in the namespace {name}:")]),
            }
            let (own, others): (Vec<_>, Vec<_>) = findings
                .iter()
                .copied()
                .partition(|finding| is_in_full || is_notable(finding) || reaches(finding, self.threshold));
            paragraphs.extend(own.into_iter().map(Finding::lines));
            let mut summary = table(
                subjects
                    .iter()
                    .map(|(sign, note, subject)| (*sign, subject.object.clone(), subject.changes.join(", ") + note)),
                MAX_LISTED,
            );
            summary.extend(closing_line(others));
            paragraphs.push(summary);
        }
        let unchanged = namespaces.is_empty().then(|| match forecast.unchanged {
            0 => "no object was compared".into(),
            count => format!("no object changes, of the {count} that were compared"),
        });
        paragraphs.push(
            unchanged.into_iter().chain(forecast.unseen.iter().map(|unseen| format!("not seen: {unseen}"))).collect(),
        );
        paragraphs.retain(|lines| !lines.is_empty());
        paragraphs.join(&String::new())
    }
}
