//! The domain `git`.

pub(super) mod clusters;
mod metrics;
mod retry_after;

use std::sync::Arc;
use std::time::Duration;

use konfidence_git::GitProgram;
use konfidence_kube::process::Controller;
use konfidence_sdk::kernel::{ApiVerb, Permission};
use konfidence_sdk::policy::Policies;
use konfidence_sdk::types::delivery::{DeploymentTarget, VectorActivation};
use konfidence_sdk::types::policy::{GateRecord, StagePolicy};
use konfidence_sdk::types::{Landscape, Stage, VectorPromotionConfig};
use konfidence_sdk_core::clock::parse_duration;
use konfidence_sdk_git::{AllPullRequests, GitReleases, NewApps, Settings};

use super::deployer::vectors;
use super::{Assemble, Context, Entry, Parts};
use crate::arguments::namespace_name;

pub(super) const ENTRY: Entry = Entry::new::<Flags>("git", "Releases vectors by commits that Argo CD or Flux applies");

#[derive(clap::Args, Debug, Default)]
#[expect(clippy::struct_field_names, reason = "they are the names of the flags")]
struct Flags {
    /// Git: namespace of the Secrets with credentials [default: that of the controllers, else konfidence-system]
    #[arg(long, env = "KONFIDENCE_GIT_NAMESPACE", value_name = "NAME", value_parser = namespace_name)]
    git_namespace: Option<String>,

    /// Git: also accept repositories without TLS and on this machine, as `konfidence dev --with-registry` does
    #[arg(long, env = "KONFIDENCE_GIT_PLAIN")]
    git_plain: bool,

    /// Git: time between two reads of a repository with apps; a number without a unit means seconds [default: 20]
    #[arg(long, env = "KONFIDENCE_GIT_INTERVAL", value_name = "DURATION", value_parser = interval)]
    git_interval: Option<Duration>,

    /// Git: create the Stages of new apps, in the projects that were set up with --auto-join
    #[arg(long, env = "KONFIDENCE_GIT_AUTO_JOIN")]
    git_auto_join: bool,
}

fn interval(text: &str) -> Result<Duration, &'static str> {
    let with_unit = || Some(parse_duration(text).ok()?.as_signed_duration().unsigned_abs());
    let interval = text.parse().ok().map(Duration::from_secs).or_else(with_unit);
    let allowed = Duration::from_secs(1)..=Duration::from_mins(1);
    interval.filter(|interval| allowed.contains(interval)).ok_or("a duration from 1s to 1m is expected")
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let mut settings = Settings::default();
        if let Some(namespace) = self.git_namespace.as_ref().or(context.namespace.as_ref()) {
            settings.namespace.clone_from(namespace);
        }
        let git = Arc::new(GitProgram::default().allowing_plain(self.git_plain || context.embedded_registry.is_some()));
        let releases = vectors(context).into_iter().fold(GitReleases::new(git, settings), GitReleases::with_vectors);
        let clusters = Arc::new(clusters::WatchedClusters::default());
        let releases = self.git_interval.into_iter().fold(releases, GitReleases::with_interval);
        let releases = releases.with_clusters(clusters.clone());
        let all_pull_requests = AllPullRequests::new(releases.clone());
        let connected = releases.clone();
        let mut new_apps = NewApps::new(releases.clone());
        if self.git_auto_join {
            parts.also_needs(Permission::on::<Stage>([ApiVerb::Create]));
            parts.also_needs(Permission::on::<DeploymentTarget>([ApiVerb::Create]));
            parts.also_needs(Permission::on::<VectorPromotionConfig>([ApiVerb::Create]));
        } else {
            new_apps = new_apps.without_joining();
        }
        let searched = clusters.clone();
        parts.run(Controller::new(new_apps).through(move |store| {
            searched.connect(store.client().clone());
            Arc::new(store)
        }));
        let of_stages = Arc::new(context.metrics.registry.add(metrics::GitMetrics::register));
        let of_targets = of_stages.clone();
        let controller = Controller::new(releases.clone())
            .on_change(move |change| of_stages.count_stages(change))
            .on_change(move |change| of_targets.count_failures(change));
        parts.run(controller.through(move |store| {
            releases.connect(store.clone());
            clusters.connect(store.client().clone());
            Arc::new(store)
        }));

        parts.run(Controller::new(all_pull_requests.clone()).through(move |store| {
            connected.connect(store.clone());
            all_pull_requests.connect(Policies::over(store.clone()));
            Arc::new(store)
        }));
        // It reads the gates as the domain `policy` does, and from that one's caches where both run in one process.
        for permission in [
            Permission::on::<StagePolicy>([ApiVerb::Get, ApiVerb::List]),
            Permission::on::<GateRecord>([ApiVerb::List]),
            Permission::on::<Landscape>([ApiVerb::Get]),
            Permission::on::<VectorPromotionConfig>([ApiVerb::Get, ApiVerb::List]),
            Permission::on::<VectorActivation>([ApiVerb::Get]),
        ] {
            parts.also_needs(permission);
        }
    }
}
