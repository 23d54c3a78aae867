//! What a candidate changes, where it has run, and what speaks against it (V41, V42).
//!
//! It is a function of the Stages alone, so the command, the console and a pull request show the same.

mod runs;
mod text;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::marks::apps::IN_GIT;
use konfidence_sdk_core::marks::configuration::{Comparison, id};
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::is_rollback;
use konfidence_sdk_core::marks::{Marked, REQUESTED_BY, ROLLBACK, is_rolled_back, vector_history};
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::promotion::split_vector;
use konfidence_sdk_core::release::eligibility::{self, tags};
use konfidence_sdk_core::release::links;
use konfidence_sdk_core::release::versions::{Change, Versions, abbreviated, committed_changes, tag, title};
use konfidence_types::{Stage, VectorPromotion};
use kube::ResourceExt;
pub use runs::Run;
pub(crate) use runs::of as run_of;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
pub(crate) use text::{code, without_references};

use crate::configuration::text::Configuration;

const LATER_CONFIGURATION: &str =
    "configuration changes that were made in other stages after this version arrived there";

/// A Stage in its Landscape.
pub struct LandscapeStage {
    /// The Landscape's name.
    pub landscape: String,
    /// The Stage.
    pub stage: Arc<Stage>,
    /// What it shows about git.
    pub ledger: Ledger,
}

impl LandscapeStage {
    /// Reads the ledger of `stage`.
    pub fn new(landscape: &str, stage: Arc<Stage>) -> Self {
        Self { landscape: landscape.into(), ledger: Ledger::of(&*stage), stage }
    }

    /// Returns the name of its app, in a project with `apps`.
    pub fn app(&self) -> Option<&str> {
        self.stage.metadata.name.as_deref().filter(|_| self.stage.has(&IN_GIT))
    }

    /// Returns whether `promotion` is a rollback to a vector that has run here.
    pub fn is_rolled_back_by(&self, promotion: &VectorPromotion) -> bool {
        promotion.has(&ROLLBACK) && is_rollback(promotion, &*self.stage, &vector_history(&self.stage))
    }
}

/// What an approver has to know about one promotion. Its texts are not escaped.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Review {
    /// The name of the promotion.
    pub promotion: String,
    /// Its vector.
    pub vector: String,
    /// The app, or else the first component that changes.
    pub app: String,
    /// The Landscape of its target.
    pub stage: String,
    /// What names exactly this change: the new tag, with a code after `@` unless that tag says all.
    pub version: String,
    /// Its first few changes in a line, after the name of its app if they do not begin with that.
    pub title: String,
    /// How it differs from what git has. `None`: that is not known.
    pub changes: Option<Vec<Change>>,
    /// What speaks against it.
    pub warnings: Vec<String>,
    /// The other stages that have had it, the earliest first.
    pub runs: Vec<Run>,
    /// What was not examined.
    pub not_examined: Vec<String>,
    /// The configuration that came with it, and that the target lacks. `None`: that was not compared, which for an app takes one poll.
    pub configuration: Option<Configuration>,
    /// Who has asked for it and why, if it is a rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<RollbackReason>,
}

/// The author of a rollback, and the reason that they have given.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct RollbackReason {
    /// The user. `None`: a watch has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The reason.
    pub reason: String,
}

impl std::fmt::Display for RollbackReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} has asked for this rollback: {}", self.by.as_deref().unwrap_or("Konfidence"), self.reason)
    }
}

impl Review {
    /// Returns whether a user who names `version` has seen all that this changes (V43).
    ///
    /// A tag without its code is enough for one change without a warning. Approve only if no other candidate fits too.
    pub fn is_named_by(&self, version: &str) -> bool {
        let is_only_change = matches!(self.changes.as_deref(), Some([only]) if only.to.as_deref() == Some(version));
        self.version == version || (is_only_change && self.warnings.is_empty())
    }

    /// Removes all sentences about configuration, for a pull request that has a list which stays up to date.
    pub(crate) fn drop_configuration(&mut self, target: &LandscapeStage) {
        let of_list = target.ledger.configuration.as_ref().and_then(|list| list.warning(&self.stage));
        let dropped: Vec<_> = self.runs.iter().filter_map(of_files).chain(of_list).collect();
        self.warnings.retain(|warning| !dropped.contains(warning));
        self.not_examined.retain(|text| text != LATER_CONFIGURATION);
    }
}

/// Reviews `promotion` by its `target` and the `others` of the same app. `read` has its versions if those come from a registry.
pub fn review(
    promotion: &VectorPromotion,
    target: &LandscapeStage,
    others: &[&LandscapeStage],
    read: Option<Versions>,
    now: Timestamp,
) -> Review {
    let vector = &promotion.spec.vector;
    let ledgers: Vec<_> = [target].iter().chain(others).map(|landscape_stage| &landscape_stage.ledger).collect();
    let next = ledgers.iter().find_map(|ledger| ledger.versions(vector)).or(read);
    let list = next.as_ref().and_then(|next| configuration_of(promotion, next, target));
    let keys = list.filter(|list| list.total > 0);
    let mut changes = target.ledger.present().zip(next).map(|(present, next)| committed_changes(&present, &next));
    for change in changes.iter_mut().flatten() {
        change.link = links::of(change, &ledgers);
    }
    let known = changes.as_deref().unwrap_or_default();
    let mut runs: Vec<_> = others.iter().filter_map(|other| runs::of(vector, other, target, now)).collect();
    runs.sort_by_key(|run| run.since.unwrap_or(Timestamp::MAX));
    let mut warnings = of_versions(promotion, known, target, others);
    // The other warnings of a run may name its duration, which would change the code every minute.
    let failures = runs.iter().filter(|run| run.has_failed).map(|run| &run.stage);
    let shown: String =
        warnings.iter().chain(failures).chain(keys.map(|list| &list.digest)).flat_map(|text| [" ", text]).collect();
    warnings.extend(
        runs.iter().filter(|run| run.has_failed).map(|run| format!("in {}, this version {}", run.stage, run.outcome)),
    );
    warnings.extend(keys.and_then(|list| list.warning(&target.landscape)));
    if list.is_none_or(|list| list.gap.is_some()) {
        warnings.extend(runs.iter().filter_map(of_files));
    }

    let mut not_examined = vec!["the impact on the cluster, because this review does not render manifests".to_owned()];
    not_examined.extend(
        changes.is_none().then(|| "the component versions in this vector, because no stage has recorded them".into()),
    );
    not_examined.extend((!runs.is_empty() && list.is_none()).then(|| LATER_CONFIGURATION.into()));
    not_examined.extend(list.map(|list| {
        format!(
            "configuration that {} got before this version, so {} may lack more keys than this review names",
            list.source, target.landscape
        )
    }));
    not_examined
        .extend(list.and_then(|list| list.gap.as_ref()).map(|gap| format!("some configuration, because {gap}")));
    let unread = runs.iter().filter(|run| !run.has_all_commits);
    not_examined.extend(unread.map(|run| {
        format!(
            "some of the commits that led to this version in {stage}, because Konfidence has not recorded them",
            stage = run.stage
        )
    }));
    let own_version = split_vector(vector).map_or(&**vector, |(_, version)| version);
    let unnamed = if changes.is_some() { "no version changes" } else { own_version };
    let prefix = target
        .app()
        .filter(|app| known.first().is_none_or(|first| first.component != *app))
        .map(|app| format!("{app}: "));
    Review {
        promotion: promotion.name_any(),
        vector: vector.clone(),
        app: target
            .app()
            .or(known.first().map(|first| &*first.component))
            .unwrap_or(&promotion.spec.target.name)
            .into(),
        stage: target.landscape.clone(),
        version: exact_version(vector, known, target, &shown, warnings.is_empty()),
        title: prefix.unwrap_or_default() + title(known).as_deref().unwrap_or(unnamed),
        changes,
        warnings,
        runs,
        not_examined,
        configuration: list.map(Configuration::of),
        rollback: promotion
            .value(&ROLLBACK)
            .filter(|_| target.is_rolled_back_by(promotion))
            .map(|reason| RollbackReason { by: promotion.value(&REQUESTED_BY), reason }),
    }
}

/// Returns the target's list of configuration, if that was made for what it has now and for the `next` versions.
fn configuration_of<'a>(
    promotion: &VectorPromotion,
    next: &Versions,
    target: &'a LandscapeStage,
) -> Option<&'a Comparison> {
    let list = target.ledger.configuration.as_ref()?;
    let is_from_source =
        promotion.spec.source.landscape.as_ref() == Some(&list.source) && !target.is_rolled_back_by(promotion);
    (is_from_source && list.replaces == id(&target.ledger.present()?) && list.covers.contains(&id(next)))
        .then_some(list)
}

/// A bare tag would also approve a rebuilt image, a second change, or the loss of a hotfix that came after the approver's look (V43).
///
/// The code also stands for what was `shown` against the vector, so it no longer fits after a revert or a failure.
fn exact_version(vector: &str, changes: &[Change], target: &LandscapeStage, shown: &str, is_harmless: bool) -> String {
    let whole = changes.first().and_then(|first| first.to.as_deref()).unwrap_or("next");
    // It is printed in a command, so it has no character that a shell would read.
    let typed: String = abbreviated(tag(whole))
        .chars()
        .filter(|letter| letter.is_ascii_alphanumeric() || "._+-".contains(*letter))
        .take(24)
        .collect();
    let has_only_tags = Versions::in_name(vector).is_some() && !vector.contains('@');
    if is_harmless && has_only_tags && changes.len() == 1 && typed == whole {
        return typed;
    }
    let replaced = target.ledger.entries.first().map_or("", |entry| &entry.vector);
    format!("{typed}@{}", fnv(&format!("{replaced} {vector}{shown}"), 6))
}

/// Returns the warnings that follow from versions alone.
fn of_versions(
    promotion: &VectorPromotion,
    changes: &[Change],
    target: &LandscapeStage,
    others: &[&LandscapeStage],
) -> Vec<String> {
    let vector = &promotion.spec.vector;
    let stage = &target.landscape;
    let mut warnings = Vec::new();
    for change in changes {
        warnings.extend(
            crate::candidates::dangers(&target.ledger, None, std::slice::from_ref(change))
                .into_iter()
                .map(|it| it.text),
        );
        warnings.extend(against_tags(change));
        warnings.extend(lost_hotfix(change, &target.ledger, stage));
    }
    for objection in objections(promotion, target, others) {
        if !warnings.contains(&objection) {
            warnings.push(objection);
        }
    }
    // The runs name the failures of this very vector.
    let has_run_of = |name: &String| others.iter().any(|it| it.landscape == *name && it.ledger.entry(vector).is_some());
    let failures =
        target.ledger.holding_failures().filter(|it| it.is_brought_by(changes) && !target.is_rolled_back_by(promotion));
    for failure in failures.filter(|it| it.vector != *vector || !has_run_of(&it.stage)).map(ToString::to_string) {
        if !warnings.contains(&failure) {
            warnings.push(failure);
        }
    }
    warnings
        .extend(is_rolled_back(&target.stage, vector).then(|| format!("{stage} has rolled this version back before")));
    warnings
}

/// Returns what would keep `promotion` out of `target` without an approval. The runs say if it fails or cannot be seen.
fn objections(promotion: &VectorPromotion, target: &LandscapeStage, others: &[&LandscapeStage]) -> Vec<String> {
    let vector = &promotion.spec.vector;
    let source = others.iter().find(|other| promotion.spec.source.landscape.as_ref() == Some(&other.landscape));
    let Some(source) = source.filter(|_| !target.is_rolled_back_by(promotion)) else { return Vec::new() };
    let ledgers: Vec<_> = [source].into_iter().chain(others).map(|stage| &stage.ledger).collect();
    let facts = crate::candidates::reviewed(
        (&target.landscape, &*target.stage),
        (&source.landscape, &*source.stage),
        vector,
        &ledgers,
    );
    let found = facts.into_iter().flat_map(|(candidate, histories)| eligibility::objections(&candidate, &histories));
    found.map(|objection| objection.text).collect()
}

/// What the versions of a vector say against it in one stage.
#[derive(Default)]
pub struct Concerns {
    /// The downgrades.
    pub warnings: Vec<String>,
    /// The hotfixes of an app that may be lost.
    pub hotfixes: Vec<String>,
    /// The dangers to data.
    pub dangers: Vec<String>,
    /// The versions that have failed, here or in another stage.
    pub failures: Vec<String>,
}

impl Concerns {
    /// Returns those about `vector` in `target`.
    pub fn of(vector: &str, target: &LandscapeStage, source: Option<&LandscapeStage>) -> Self {
        let next = [target].into_iter().chain(source).find_map(|it| it.ledger.versions(vector));
        let changes = committed_changes(&target.ledger.present().unwrap_or_default(), &next.unwrap_or_default());
        let dangers =
            crate::candidates::dangers(&target.ledger, source.map(|it| (&*it.landscape, &*it.stage)), &changes);
        let failures = target.ledger.holding_failures().chain(source.into_iter().flat_map(|it| &it.ledger.failures));
        let failures: BTreeSet<_> = failures.filter(|it| it.is_brought_by(&changes)).map(ToString::to_string).collect();
        Self {
            warnings: changes.iter().filter_map(against_tags).collect(),
            // With `components`, the guard of V25 names a hotfix.
            hotfixes: changes
                .iter()
                .filter_map(|it| target.app().and(lost_hotfix(it, &target.ledger, "this stage")))
                .collect(),
            dangers: dangers.into_iter().map(|danger| danger.text).collect(),
            failures: failures.into_iter().collect(),
        }
    }
}

fn lost_hotfix(Change { component, from, to, .. }: &Change, ledger: &Ledger, stage: &str) -> Option<String> {
    let (from, to) = from.as_ref().zip(to.as_ref()).filter(|_| ledger.hotfixes.contains(component))?;
    Some(format!("the hotfix {component} {from} in {stage} is lost, unless {to} has the same fix"))
}

fn against_tags(Change { component, from, to, .. }: &Change) -> Option<String> {
    let [from, to] = [from, to].map(|version| tag(version.as_deref().unwrap_or_default()));
    tags::against_change(component, from, to).filter(|_| from != to)
}

/// Names the files that have changed with a version, for a review that has no list of keys.
fn of_files(run: &Run) -> Option<String> {
    let files = first_of(&run.config, 5, ", ");
    (!run.config.is_empty()).then(|| {
        format!(
            "the configuration of {stage} changed along with this version, but the \
             promotion does not copy changes in these files: {files}",
            stage = run.stage
        )
    })
}
