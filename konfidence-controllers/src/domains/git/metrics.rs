//! The metrics of promotion through git. All come from the caches, so every replica reports them.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use konfidence_kube::store::Change;
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk_git::project::internal::{OutageCause, Signals, failed_release};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::metrics::{metric, sides};

/// Maximum number of repositories and clusters that get a label of their own. The others count as [`OTHER`].
const MAX_LABELS: usize = 64;
const OTHER: &str = "other";

type Gauges<const N: usize> = Family<[(&'static str, String); N], Gauge>;

pub(super) struct GitMetrics {
    labelled: Mutex<BTreeSet<String>>,
    failing: Gauges<2>,
    expiring: Gauges<1>,
    expiring_grants: Gauges<1>,
    returns: Gauge,
    failures: Counter,
}

impl GitMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            labelled: Mutex::default(),
            failing: metric(registry, "git_stages_failing", "Stages that cannot read or write their repository"),
            expiring: metric(registry, "git_stages_token_expiring", "Stages whose token expires within 14 days"),
            expiring_grants: metric(
                registry,
                "git_stages_grant_expiring",
                "Stages whose token for another cluster expires within 14 days",
            ),
            returns: metric(registry, "git_returns_waiting", "Rollbacks, and pull requests of reverts, that git lacks"),
            failures: metric(registry, "git_releases_failed", "Releases that have failed after Konfidence's commit"),
        };
        for cause in OutageCause::ALL {
            metrics.failing(OTHER, cause);
        }
        metrics.expiring(OTHER);
        metrics.expiring_grants(OTHER);
        metrics
    }

    /// A label is never given up, so a Stage is always taken from the series to which it was added.
    fn label(&self, name: &str) -> String {
        let mut known = self.labelled.lock().unwrap_or_else(PoisonError::into_inner);
        if known.len() < MAX_LABELS && name != OTHER {
            known.insert(name.into());
        }
        // The encoder does not escape the values of labels.
        let is_plain = |letter: char| letter.is_ascii_graphic() && !"\"\\".contains(letter);
        known.get(name).map_or(OTHER.into(), |name| name.replace(|it| !is_plain(it), "_"))
    }

    fn failing(&self, repository: &str, cause: OutageCause) -> Gauge {
        self.failing.get_or_create_owned(&[("repository", self.label(repository)), ("cause", format!("{cause:?}"))])
    }

    fn expiring(&self, repository: &str) -> Gauge {
        self.expiring.get_or_create_owned(&[("repository", self.label(repository))])
    }

    fn expiring_grants(&self, cluster: &str) -> Gauge {
        self.expiring_grants.get_or_create_owned(&[("cluster", self.label(cluster))])
    }

    pub(super) fn count_stages(&self, change: &Change<Stage>) {
        let both: Vec<_> = sides(change).collect();
        if matches!(both[..], [(new, _), (old, _)] if new.metadata.annotations == old.metadata.annotations) {
            return;
        }
        for (stage, sign) in both {
            let Signals { outage, expiring_token, expiring_grant, awaits_return } = Signals::of(stage);
            outage.map(|(repository, cause)| self.failing(&repository, cause).inc_by(sign));
            expiring_token.map(|repository| self.expiring(&repository).inc_by(sign));
            expiring_grant.map(|cluster| self.expiring_grants(&cluster).inc_by(sign));
            self.returns.inc_by(sign * i64::from(awaits_return));
        }
    }

    /// A target that is seen for the first time, as after a restart, has been counted before.
    pub(super) fn count_failures(&self, change: &Change<DeploymentTarget>) {
        if let [(new, _), (old, _)] = sides(change).collect::<Vec<_>>()[..]
            && failed_release(new).is_some_and(|id| failed_release(old) != Some(id))
        {
            self.failures.inc();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use konfidence_sdk::json;

    use super::*;

    #[test]
    fn v81_the_labels_of_repositories_are_bounded() {
        let metrics = GitMetrics::register(&mut Registry::default());
        let stage = |number: usize| {
            let outage = json!({"repository": format!("r{number}"), "cause": "AccessRefused", "message": "", "since": "2027-01-04T10:00:00Z"});
            let annotations = json!({"konfidence.cloud/versions": json!({"outage": outage}).to_string()});
            Some(Ok(Arc::new(
                serde_json::from_value(json!({"metadata": {"annotations": annotations}, "spec": {}})).unwrap(),
            )))
        };
        for number in (0..70).chain([0]) {
            metrics.count_stages(&Change { before: None, after: stage(number) });
        }
        metrics.count_stages(&Change { before: stage(69), after: None });
        assert_eq!(["r0", "r63", OTHER].map(|it| metrics.failing(it, OutageCause::AccessRefused).get()), [2, 1, 5]);
    }

    #[test]
    fn v82_a_failed_release_is_counted_once() {
        let target = |phase: &str, is_adopted: bool| {
            let phase = if phase == "Syncing" { json!(phase) } else { json!({"Aborted": phase}) };
            let record = json!({"committed": {"id": "a", "phase": phase, "isAdopted": is_adopted}});
            let spec = json!({"type": "", "connection": {"type": "local"}});
            let target = json!({"metadata": {}, "spec": spec, "status": {"git": record.to_string()}});
            Ok(Arc::new(serde_json::from_value(target).unwrap()))
        };
        for (before, after, is_adopted, count) in [
            (Some("Syncing"), "Automatically", false, 1),
            (Some("Syncing"), "Automatically", true, 0),
            (Some("Syncing"), "ByPerson", false, 0),
            (Some("Automatically"), "Automatically", false, 0),
            (None, "Automatically", false, 0),
        ] {
            let metrics = GitMetrics::register(&mut Registry::default());
            let before = before.map(|phase| target(phase, is_adopted));
            metrics.count_failures(&Change { before, after: Some(target(after, is_adopted)) });
            assert_eq!(metrics.failures.get(), count, "{after} {is_adopted}");
        }
    }
}
