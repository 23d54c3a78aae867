//! What the cluster shows of a release, as a table, and the verdict that follows from that table (V13 to V15, V20).
//!
//! | subject | component | state | |
//! |---|---|---|---|
//! | Application argocd/shop | | running | is synced |
//! | Deployment shop/web | web | failed | its pod web-5d9 is in `CrashLoopBackOff` |
//! | CronJob shop/report | report | old | has 1.0.0 |
//!
//! | module | gives the rows about |
//! |---|---|
//! | `argocd`, `flux` | each applier's own sync and health |
//! | `drift` | no rows, but whether a resource that is out of sync lacks the release |
//! | `images` | which workloads have a component's version |
//! | `learning` | which image belongs to a field that names none |
//! | `statuses` | versions that only an applier's status shows |
//! | `rendered` | those of them that an Application or a Kustomization renders, or only passes on |
//! | `health` | no rows, but whether a version's own pods fail, or have never existed |
//! | `crashes` | no rows, but what the watch of an active release asks |
//! | `digests` | no rows, but the digest behind each tag |
//! | `pods` | the rollouts and pods of the workloads, and whose fault a failure is |

mod argocd;
mod crashes;
mod digests;
mod drift;
mod flux;
mod health;
mod images;
pub(crate) mod learning;
mod pods;
mod rendered;
mod statuses;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use digests::Digest;
use images::Component;
use jiff::Timestamp;
use konfidence_types::git::GitTarget;

use crate::exchange::Revisions;
use crate::fields::{self, Values};
use crate::observe::workloads::Progress;
use crate::observe::{Kind, Neighbours, Observed, in_cluster};
use crate::record::{Before, Phase, Release};

/// The state of one row. Later ones outrank earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    Running,
    /// Nothing shows whether it has the release.
    Unknown,
    /// It has the release, and waits for a person or for something that the release has not changed.
    Waiting,
    /// It does not have the release.
    Old,
    /// It fails, and this release is not the cause.
    Unhealthy,
    /// It has the release, and is on its way. Only this and a failure count against the timeout.
    Applied,
    /// It fails because of this release, and was last known to do so at this time. That fails the release if it lasts.
    Failing(Timestamp),
    /// Its applier has given up on this release.
    Failed,
}

/// What a row was read from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Workload,
    Applier,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) state: State,
    pub(crate) source: Source,
    /// The component whose version it is about.
    pub(crate) component: Option<String>,
    /// A sentence. For a wait, it says what ends that.
    pub(crate) text: String,
    /// A sentence about a pod that is slow to become ready. An applier only says that it waits.
    pub(crate) slow_pod: Option<String>,
    /// Whether it stays unknown until the stage observes other objects (V79).
    pub(crate) is_unconfirmable: bool,
}

impl Row {
    fn applier(state: State, text: String) -> Self {
        Self { state, source: Source::Applier, component: None, text, slow_pod: None, is_unconfirmable: false }
    }

    fn workload(state: State, text: String) -> Self {
        Self { source: Source::Workload, ..Self::applier(state, text) }
    }

    pub(crate) fn unconfirmable(text: String) -> Self {
        Self { is_unconfirmable: true, ..Self::applier(State::Unknown, text) }
    }

    fn about(self, component: &Component<'_>) -> Self {
        Self { component: Some(component.name.into()), ..self }
    }
}

/// A release, and all that is needed to tell its doing from that of others.
pub(crate) struct ReleaseCheck<'a> {
    target: &'a GitTarget,
    release: &'a Release,
    components: Vec<Component<'a>>,
    /// The values at the revisions that the appliers report. `None`: git does not answer.
    revisions: Option<&'a Revisions>,
    now: Timestamp,
}

/// The rows, and what they add to the release's record.
#[derive(Debug, Default)]
pub(crate) struct Table {
    pub(crate) rows: Vec<Row>,
    pub(crate) fetched_by: BTreeSet<String>,
    pub(crate) seen_in: BTreeMap<String, BTreeSet<String>>,
}

impl<'a> ReleaseCheck<'a> {
    pub(crate) fn new(
        target: &'a GitTarget,
        release: &'a Release,
        charts: &BTreeSet<String>,
        revisions: Option<&'a Revisions>,
        now: Timestamp,
    ) -> Self {
        Self { target, release, components: Component::all(target, release, charts), revisions, now }
    }

    pub(crate) fn table(&self, observed: &[Observed]) -> Table {
        let mut table = Table::default();
        let own: Vec<_> = observed.iter().filter(|object| object.shared_with.is_none()).collect();
        for object in &own {
            table.fetched_by.extend((self.has_fetched(object) == Some(true)).then(|| object.name.to_string()));
            let applier = self.applier_row(object);
            let is_unapplied = !self.has_run() && applier.as_ref().is_some_and(|row| row.state == State::Old);
            table.rows.extend(applier);
            // A new chart may change any workload, but one that has failed before the chart is applied is the last version's.
            let rows = object.workloads.iter().filter_map(|workload| {
                pods::row(self, workload)
                    .filter(|row| row.state < State::Applied || !is_unapplied || self.has_reached(workload))
            });
            table.rows.extend(rows);
        }
        for component in &self.components {
            let (mut rows, seen_in) = images::rows(self, component, &own);
            if rows.is_empty() && component.is_changed {
                rows = statuses::rows(self, component, &own);
                rows.extend(statuses::moved_on(self, component, &own, &rows));
                // An earlier release of Konfidence may have taken a parent's sync for proof.
                rows.retain(|row| !self.has_run() || row.is_unconfirmable);
            } else if component.is_changed && !self.has_run() {
                rows.extend(statuses::lagging_helm_releases(self, component, &own));
            }
            rows.extend(images::in_unknown_kind(self, component, &own));
            let is_seen = rows.iter().any(|row| row.state == State::Running);
            if is_seen || self.release.seen_in.contains_key(component.name) {
                table.seen_in.insert(component.name.into(), seen_in);
            }
            table.rows.extend(rows);
        }
        if let Some((object, other)) = observed.iter().find_map(|it| Some((it, it.shared_with.as_ref()?)))
            && own.is_empty()
        {
            let text = format!(
                "{object} is also observed for the stage {other}, so its status cannot confirm this stage's release; \
                 under `argocd` or `flux` in konfidence.yaml, name an object that deploys only this stage",
                object = object.name
            );
            table.rows.push(Row::applier(State::Old, text));
        }
        table
    }

    fn applier_row(&self, object: &Observed) -> Option<Row> {
        let Some(body) = &object.body else {
            let was_found = self.target.app.as_ref().is_some_and(|app| !app.matches.is_empty());
            let remedy = if was_found {
                "if it was renamed, have an admin run `konfidence setup`, which finds the new one"
            } else {
                "create it, or correct its name"
            };
            let text = format!("{} does not exist; {remedy}", object.name);
            return Some(Row::applier(State::Unhealthy, text));
        };
        let (state, text) = match object.name.kind {
            Kind::Application => argocd::state(self, object, body),
            Kind::HelmRelease => flux::helm_release(self, object, body),
            Kind::Kustomization => flux::kustomization(self, object, body),
            Kind::Deployment | Kind::StatefulSet => return None,
        };
        // An applier that waits for an analysis is not late.
        let is_analysing = object.workloads.iter().any(|it| matches!(it.progress, Progress::Analysing(_)));
        let state = if is_analysing && state == State::Applied { State::Waiting } else { state };
        // An object that applies other apps too fails no release. It holds one unless a neighbour's workload explains it (V28).
        let state = match (object.neighbours, state) {
            (None, _) | (_, State::Running | State::Old) => state,
            (Some(Neighbours::Troubled), _) if !object.workloads.is_empty() => State::Running,
            (_, State::Applied) => State::Waiting,
            _ => state.min(State::Unhealthy),
        };
        Some(Row::applier(state, text))
    }

    fn has_run(&self) -> bool {
        self.release.phase == Phase::Running
    }

    fn changed(&self) -> impl Iterator<Item = &Component<'a>> {
        self.components.iter().filter(|component| component.is_changed)
    }

    fn before(&self, object: &Observed) -> Before {
        self.release.baseline.objects.get(&object.name.to_string()).cloned().unwrap_or_default()
    }

    /// Returns whether the object has begun a sync or an upgrade since the baseline. Those after the release has run are others'.
    fn has_new_attempt(&self, object: &Observed) -> bool {
        !self.has_run() && object.before().attempt != self.before(object).attempt
    }

    /// Returns whether it is known which values `commit` has.
    fn has_read(&self, commit: &str) -> bool {
        self.release.commit.as_deref() == Some(commit)
            || self.revisions.is_some_and(|all| matches!(all.get(commit), Some(Some(_))))
    }

    /// Returns whether `commit` is known to have the release's values.
    fn has_values(&self, commit: &str) -> bool {
        let agree = |values: &Values| fields::differing(&self.target.fields, values, &self.release.values).is_empty();
        self.release.commit.as_deref() == Some(commit)
            || self.revisions.and_then(|all| all.get(commit)?.as_ref()).is_some_and(agree)
    }

    /// Returns whether the object has fetched the release's values. `None`: it does not read our branch.
    fn has_fetched(&self, object: &Observed) -> Option<bool> {
        if self.release.fetched_by.contains(&object.name.to_string()) {
            return Some(true);
        }
        // Flux names the branch of a revision, and not its repository.
        let is_in_repository = |commit: &&str| !matches!(self.revisions.and_then(|all| all.get(*commit)), Some(None));
        Some(self.has_values(object.revision(self.target).filter(is_in_repository)?))
    }
}

/// Returns the verdict and all rows, and notes in `release` what they have shown. Each cluster has to show it by itself (V37).
pub(crate) fn judge(
    target: &GitTarget,
    release: &mut Release,
    charts: &BTreeSet<String>,
    revisions: Option<&Revisions>,
    observed: &[Observed],
    now: Timestamp,
) -> (Row, Vec<Row>) {
    let has_several = target.app.as_ref().is_some_and(|app| app.clusters.len() > 1);
    let mut verdicts = Vec::new();
    let mut rows = Vec::new();
    for objects in observed.chunk_by(|one, other| one.name.cluster == other.name.cluster) {
        let cluster = &objects[0].name.cluster;
        if has_several {
            release.seen_in = release.seen_by_cluster.remove(cluster).unwrap_or_default();
        }
        let mut table = ReleaseCheck::new(target, release, charts, revisions, now).table(objects);
        for row in table.rows.iter_mut().filter(|row| row.source == Source::Workload && !cluster.is_empty()) {
            row.text = format!("{}, {}", in_cluster(cluster).trim_start(), row.text);
        }
        let is_explained = table.rows.iter().any(|row| row.is_unconfirmable);
        if release.is_adopted && release.required.is_empty() && table.seen_in.is_empty() && !is_explained {
            let text = format!(
                "Konfidence finds none of the stage's versions from git in {object} or its workloads; in \
                 konfidence.yaml, set a field's `image` to the name of the image that the workloads run, or name the \
                 object that deploys those versions under `argocd` or `flux`",
                object = objects[0].name
            );
            table.rows.push(Row::applier(State::Unknown, text));
        }
        verdicts.push(verdict(&table.rows, release));
        release.fetched_by.extend(table.fetched_by);
        release.seen_by_cluster.extend(has_several.then(|| (cluster.clone(), table.seen_in.clone())));
        release.seen_in = table.seen_in;
        rows.extend(table.rows);
    }
    // Once a release has run, a rollout in one cluster must not hide a fault in another.
    let rank = |row: &Row| if release.phase == Phase::Running && is_normal(row) { State::Waiting } else { row.state };
    (verdicts.into_iter().max_by_key(rank).unwrap_or_else(|| verdict(&[], release)), rows)
}

/// A rollout that is under way is normal once the release has run, so it must not hide a failure or a change by hand.
fn is_normal(row: &Row) -> bool {
    row.state == State::Applied || (row.state == State::Unhealthy && row.source == Source::Applier)
}

/// Returns the row that decides about `release`.
///
/// Until the release has run, each required component needs a row that shows it, so an empty table is never an agreement. Afterwards,
/// an applier that waits or has moved on says nothing against it.
pub(crate) fn verdict(rows: &[Row], release: &Release) -> Row {
    let has_run = release.phase == Phase::Running;
    let has_other_cause = rows.iter().any(|row| row.state == State::Unhealthy && row.source == Source::Workload);
    let is_on_its_way = !has_run && rows.iter().any(|row| row.state == State::Old);
    let counts = |row: &&Row| match (row.source, row.state) {
        // The pods of the previous version say nothing about a release that has yet to replace them.
        (Source::Workload, State::Unhealthy) if is_on_its_way => false,
        // An applier reports on all its workloads, so it also waits for one that was broken before.
        (Source::Applier, State::Applied | State::Failing(_)) if has_other_cause => false,
        (Source::Applier, State::Old) | (_, State::Waiting | State::Unknown) => !has_run,
        _ => true,
    };
    // An applier explains why a workload lacks the release, and a workload explains why an applier waits or fails.
    let explains = |row: &Row| {
        let is_appliers = matches!(row.state, State::Running | State::Unknown | State::Old | State::Applied);
        (row.source == Source::Applier) == is_appliers
    };
    let rank = |row: &Row| (if has_run && is_normal(row) { State::Waiting } else { row.state }, explains(row));
    let is_shown = |name: &&String| {
        release.seen_in.contains_key(*name) || rows.iter().any(|row| row.component.as_ref() == Some(name))
    };
    let unknown = |text| Row::workload(State::Unknown, text);
    let unseen = release.required.iter().filter(|name| !has_run && !is_shown(name)).map(|name| {
        unknown(format!(
            "no workload uses the component {name}; in konfidence.yaml, correct `image` on the component's field, or \
             name the object that deploys the component under `argocd` or `flux`"
        ))
    });
    let mut worst = rows.iter().filter(counts).cloned().chain(unseen).max_by_key(rank);
    if let Some(applier) = worst.as_mut().filter(|row| row.source == Source::Applier && row.state >= State::Applied)
        && let Some(slow_pod) = rows.iter().find_map(|row| row.slow_pod.as_ref())
    {
        // It comes first, because the applier's own message may be so long that the end is cut off.
        applier.text = format!("{slow_pod}, and {}", applier.text);
    }
    worst.unwrap_or_else(|| match rows.first() {
        Some(row) => Row { state: State::Running, ..row.clone() },
        None => unknown("Konfidence observes no object for this stage".into()),
    })
}
