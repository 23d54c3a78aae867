//! `freeze` and `unfreeze` with `--team` or `-A`, which write one policy for each landscape (V170).

use std::collections::BTreeSet;

use clap::Args;
use futures::future::join_all;
use konfidence_sdk::kernel::Classified;
use konfidence_sdk::project::Request;
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_types::Landscape;
use konfidence_types::policy::StagePolicy;
use kube::ResourceExt;

use super::freeze::{frozen_until, settled};
use super::{Subject, for_gatekeepers};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{complain, warn};
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::outcome::ResultArgs;
use crate::{name, projects};

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(super) struct ScopeArgs {
    /// The apps of this team: in the stage of --to, or else in all stages
    #[arg(long, value_parser = name::object)]
    team: Option<String>,

    /// All projects that you may read: their landscape of the given name, or else all their landscapes. The Environments
    /// of pipelines are not included. If one project refuses, the command goes on with the others, and exits with 3
    #[arg(short = 'A', long, conflicts_with = "team")]
    all_namespaces: bool,
}

/// The freezes that one command begins or ends.
pub(super) struct WideFreeze<'a> {
    team: Option<&'a str>,
    landscape: Option<&'a str>,
}

impl ScopeArgs {
    /// Returns `None` without `--team` and `-A`.
    pub(super) fn wide<'a>(
        &'a self,
        place: Option<&'a Subject>,
        app: &'a AppArgs,
    ) -> Result<Option<WideFreeze<'a>>, Failure> {
        let landscape = match (place, app.to.as_deref()) {
            _ if self.team.is_none() && !self.all_namespaces => return Ok(None),
            (None, stage) => stage,
            (Some(place), None) if place.kind == Kind::Landscapes => Some(place.name.as_str()),
            _ => {
                let why =
                    "with --team or -A, name no app: write `--to STAGE` or landscape/NAME, or neither for all stages";
                return Err(Failure::Usage(why.into()));
            }
        };
        Ok(Some(WideFreeze { team: self.team.as_deref(), landscape }))
    }
}

impl WideFreeze<'_> {
    /// Writes all policies before it waits for the first, so that no project stays open while another is slow.
    pub(super) async fn run(
        &self,
        mut cluster: Cluster,
        request: &Request,
        freezes: bool,
        result: &ResultArgs,
    ) -> Result<(), Failure> {
        let projects = match self.team {
            Some(_) => BTreeSet::from([cluster.namespace.clone()]),
            None => projects::readable(&cluster).await?,
        };
        let (mut written, mut failures, mut unchanged) = (Vec::new(), Vec::new(), 0);
        for project in projects {
            cluster.namespace.clone_from(&project);
            let landscapes = match self.landscapes(&cluster).await {
                Ok(landscapes) => landscapes,
                Err(failure) if self.team.is_some() => return Err(failure),
                Err(failure) => {
                    failures.push((format!("project {project}"), failure));
                    continue;
                }
            };
            for landscape in landscapes {
                let team = self.team.map(|team| format!("team {team} in ")).unwrap_or_default();
                let subject = format!("{team}landscape {landscape} of project {project}");
                match self.write(&cluster, &landscape, request, freezes).await {
                    Ok(Some(policy)) => written.push((subject, policy)),
                    Ok(None) => unchanged += 1,
                    Err(failure) => failures.push((subject, failure)),
                }
            }
        }
        let mut done = Vec::new();
        let ends = join_all(written.iter().map(|(_, policy)| settled(&cluster, policy))).await;
        for ((subject, _), end) in written.into_iter().zip(ends) {
            match end {
                Ok(policy) if freezes => done.push((frozen_until(&subject, &policy), policy)),
                Ok(policy) => done.push((format!("the emergency stop of {subject} has ended"), policy)),
                Err(failure) => failures.push((subject, failure)),
            }
        }
        result.report_each(&done)?;
        let state = if freezes { "not frozen" } else { "still frozen" };
        for (subject, failure) in &failures {
            complain(format!("{state}: {subject}: {failure}"));
        }
        let subjects = failures.iter().map(|(subject, _)| subject.as_str()).collect::<Vec<_>>().join(", ");
        match failures.into_iter().next() {
            Some((_, Failure::TimedOut(_))) => Err(Failure::TimedOut(format!("{state}: {subjects}"))),
            Some(_) => Err(Failure::Refused(format!("{state}: {subjects}"))),
            None if done.is_empty() && unchanged == 0 => Err(Failure::NotFound(
                "no project has such a landscape, so nothing has changed: `konfidence status -A` shows all".into(),
            )),
            None if done.is_empty() && !freezes => Err(Failure::Refused(
                "there is no such emergency stop: `konfidence get policies -A` shows those that exist".into(),
            )),
            None => Ok(()),
        }
    }

    /// Returns the landscapes that are meant in the project of `cluster`.
    async fn landscapes(&self, cluster: &Cluster) -> Result<BTreeSet<String>, Failure> {
        let is_meant = |name: &String| self.landscape.is_none_or(|landscape| landscape == name.as_str());
        if let Some(team) = self.team {
            let project = cluster.project();
            project.apps_of_team(team, self.landscape).await.map_err(|error| cluster.read_failure(error))?;
            let stages = project.stages().await.map_err(|error| cluster.read_failure(error))?;
            let own = stages.into_iter().filter(|(_, stage)| stage.team() == Some(team));
            return Ok(own.map(|(name, _)| name.landscape).filter(is_meant).collect());
        }
        let listed = cluster.store.list(&Query::<Landscape>::within(&cluster.namespace)).await;
        let all = listed.map_err(|error| cluster.read_failure(error))?.items;
        let meant: BTreeSet<_> = all.iter().map(|landscape| landscape.name_any()).filter(is_meant).collect();
        if let Some(landscape) = self.landscape.filter(|_| meant.is_empty()) {
            complain(format!("warning: project {} has no landscape {landscape}, and is left out", cluster.namespace));
        }
        Ok(meant)
    }

    /// Returns `None` if the landscape is as the user wants it already.
    async fn write(
        &self,
        cluster: &Cluster,
        landscape: &str,
        request: &Request,
        freezes: bool,
    ) -> Result<Option<StagePolicy>, Failure> {
        let writing = cluster.in_project(async |project| match (self.team, freezes) {
            (Some(team), true) => project.freeze_team(landscape, team, request).await,
            (Some(team), false) => project.unfreeze_team(landscape, team, request).await,
            (None, true) => project.freeze_landscape(landscape, request).await,
            (None, false) => project.unfreeze_landscape(landscape, request).await,
        });
        match writing.await {
            Ok(recorded) => {
                warn(&recorded.warnings);
                Ok(Some(StagePolicy::clone(&recorded.object)))
            }
            Err(error) if error.code() == "NotFrozen" => Ok(None),
            Err(error) if error.code() == "AlreadyFrozen" => {
                complain(format!("landscape {landscape} of project {}: {error}", cluster.namespace));
                Ok(None)
            }
            Err(error) => Err(for_gatekeepers(if freezes { "freeze a stage" } else { "end a freeze" }, error)),
        }
    }
}
