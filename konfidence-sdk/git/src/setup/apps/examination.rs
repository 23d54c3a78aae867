//! Whether each cluster answers, and shows the version that git has for each app (V37).

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;

use super::{AppStage, Expansion};
use crate::evidence::{self, State, learning};
use crate::observe::Observed;
use crate::observe::apps::{clusters_of, observe};
use crate::record::Release;
use crate::setup::repetitions::said_once;
use crate::{Clusters, access};

/// What the clusters show.
#[derive(Default)]
pub struct Examination {
    /// A sentence about each stage and each app that is not seen, as an error unless all is well.
    pub findings: Vec<Result<String, String>>,
    /// By app, two of its stages that rest on the same object, under whichever names.
    pub overlaps: BTreeMap<String, String>,
}

impl Expansion<'_> {
    /// Looks at the clusters that `secret` grants. `None`: one has yet to answer, so call again.
    pub fn examine(
        &self,
        clusters: &dyn Clusters,
        secret: &Secret,
        may_read_pods: bool,
        now: Timestamp,
    ) -> Option<Examination> {
        let kubeconfigs = access::kubeconfigs(secret);
        let mut examination = Examination::default();
        let (mut users, mut troubles) = (BTreeMap::new(), Vec::new());
        for environment in &self.apps.environments {
            let mut lost = BTreeSet::new();
            let mut seen = 0;
            let mut all = 0;
            for stage in self.stages.iter().filter(|stage| stage.environment.name == environment.name) {
                all += 1;
                let subject = Some((environment.name.clone(), stage.app.clone()));
                if let Some(why) = stage.unmatched() {
                    troubles
                        .push((subject, format!("{stage} is held, so nothing is promoted into or out of it: {why}")));
                    continue;
                }
                let sighting = observe(Some(clusters), &kubeconfigs, &stage.app, &stage.target, &|_| may_read_pods);
                if sighting.is_connecting {
                    return None;
                }
                for (uid, name) in sighting.observed.iter().flat_map(identities) {
                    if let Some(other) =
                        users.insert((&stage.app, uid), &environment.name).filter(|other| **other != environment.name)
                    {
                        let remedy = "check each stage's `cluster` in konfidence.yaml, and the kubeconfig contexts \
                            that you passed to `konfidence cluster grant`";
                        let why = format!(
                            "{other}/{} and {stage} are two stages of one app, but both resolve to the same \
                             Kubernetes object {name}; {remedy}",
                            stage.app
                        );
                        examination.overlaps.insert(stage.app.clone(), why);
                    }
                }
                match show(stage, &sighting.observed, now) {
                    _ if !sighting.lost.is_empty() => lost.extend(sighting.lost),
                    Ok(()) => seen += 1,
                    Err(why) => troubles.push((subject, format!("{stage}: {why}"))),
                }
            }
            let names = clusters_of(&environment.target).join(" and ");
            let proof = format!(
                "{}: the cluster {names} is reachable, and {seen} of {all} apps run the version that is in git",
                environment.name
            );
            examination.findings.extend((seen > 0).then_some(Ok(proof)));
            examination.findings.extend(lost.into_iter().map(|why| Err(format!("{}: {why}", environment.name))));
        }
        examination.findings.extend(said_once(troubles).into_iter().map(Err));
        Some(examination)
    }
}

/// Returns the uid and the name of an object, and of its workloads.
fn identities(object: &Observed) -> impl Iterator<Item = (String, String)> {
    let own = object.body.as_ref().and_then(|body| Some((body.metadata.uid.clone()?, object.name.to_string())));
    own.into_iter().chain(object.workloads.iter().filter_map(|workload| Some((workload.uid.clone()?, workload.id()))))
}

/// Judges the present versions as an adoption, which each of them has to show.
fn show(stage: &AppStage<'_>, observed: &[Observed], now: Timestamp) -> Result<(), String> {
    let mut target = stage.target.clone();
    learning::complete(
        &mut target,
        &learning::learn(&stage.app, &stage.target, &stage.values, observed, &BTreeMap::new()),
    );
    let mut release = Release {
        values: stage.values.clone(),
        changed: stage.versions.keys().cloned().collect(),
        required: stage.versions.keys().cloned().collect(),
        // In a busy repository an applier is always some commits behind.
        fetched_by: observed.iter().filter(|it| it.revision(&target).is_some()).map(|it| it.name.to_string()).collect(),
        is_adopted: true,
        ..Release::default()
    };
    let (verdict, _) = evidence::judge(&target, &mut release, &BTreeSet::new(), None, observed, now);
    if verdict.state == State::Running { Ok(()) } else { Err(verdict.text) }
}
