//! The commands for gates and rollouts, and how they name a Stage.

mod follow;
mod freeze;
mod records;
mod rollback;
mod rollout;
mod wide_freeze;

use konfidence_sdk::policy::StageName;
use konfidence_sdk::project::{Endorsed, ProjectError};
use konfidence_sdk::store::StoreError;
use konfidence_sdk_core::promotion::{conditions_of, gate_is_open, needs_approval};
use konfidence_sdk_git::project::internal::LandscapeStage;
use kube::ResourceExt;

pub(crate) use self::follow::follow;
pub(crate) use self::freeze::{Freeze, Lift, Unfreeze};
pub(crate) use self::records::{Override, Report};
pub(crate) use self::rollback::Rollback;
pub(crate) use self::rollout::{Abort, Continue, Pause, retry};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::kind::Kind;
use crate::name;

/// Converts a refusal of `deed`, which is for gatekeepers. The API server's own message does not say so.
fn for_gatekeepers(deed: &str, error: ProjectError) -> Failure {
    match &error {
        ProjectError::Store(StoreError::Forbidden { object, .. })
            if ["GateRecord", "StagePolicy"].contains(&&*object.kind) =>
        {
            Failure::Refused(format!("you may not {deed}; {}", crate::failure::needs_role("gatekeeper")))
        }
        _ => error.into(),
    }
}

/// An object as a command names it: `KIND/NAME`, or `stage/LANDSCAPE/NAME`.
#[derive(Clone, Debug)]
pub(crate) struct Subject {
    pub(crate) kind: Kind,
    pub(crate) name: String,
    pub(crate) landscape: Option<String>,
}

impl Subject {
    /// Returns a parser of objects of `kinds`. A name alone has the first.
    pub(crate) fn of(kinds: &'static [Kind]) -> impl Fn(&str) -> Result<Self, String> + Clone {
        move |text| {
            let (kind, name) =
                text.split_once('/').map_or((Some(kinds[0]), text), |(kind, name)| (Kind::parse(kind).ok(), name));
            // `status` shows a Stage as LANDSCAPE/NAME.
            let (kind, name) = kind.map_or((Kind::Stages, text), |kind| (kind, name));
            if !kinds.contains(&kind) {
                let forms: Vec<_> = kinds.iter().map(|kind| format!("{}/NAME", kind.entry().noun)).collect();
                return Err(format!("NAME or {} is expected", forms.join(" or ")));
            }
            let (landscape, name) = name
                .split_once('/')
                .filter(|_| kind == Kind::Stages)
                .map_or((None, name), |(it, name)| (Some(it), name));
            Ok(Self { kind, name: name::object(name)?, landscape: landscape.map(name::object).transpose()? })
        }
    }

    /// Returns the Stage. Without a landscape its name has to be unique in the project.
    pub(crate) async fn stage(&self, cluster: &Cluster) -> Result<StageName, Failure> {
        let (project, name) = (&cluster.namespace, &self.name);
        if let Some(landscape) = &self.landscape {
            return Ok(StageName::new(project, landscape, name));
        }
        let stages = cluster.project().stages().await.map_err(|error| cluster.read_failure(error))?;
        let is_app = stages.iter().any(|(own, stage)| {
            own.name == *name && LandscapeStage::new(&own.landscape, stage.clone()).app().is_some()
        });
        let is_landscape = stages.iter().any(|(own, _)| own.landscape == *name);
        match &stages.into_iter().map(|(stage, _)| stage).filter(|stage| stage.name == *name).collect::<Vec<_>>()[..] {
            [stage] => Ok(stage.clone()),
            [] if is_landscape => Err(Failure::NotFound(format!(
                "stage {name} does not exist in project {project}, but a landscape of that name does: write `APP --to {name}`, \
                 or landscape/{name} to freeze all of it"
            ))),
            [] => Err(Failure::NotFound(format!(
                "stage {name} does not exist in project {project}: check its name, and name the project with -n"
            ))),
            several if is_app => {
                let options: Vec<_> = several.iter().map(|stage| format!("--to {}", stage.landscape)).collect();
                Err(Failure::Usage(format!("name the stage of the app {name}: write {}", options.join(" or "))))
            }
            several => {
                let names: Vec<_> = several.iter().map(|stage| format!("stage/{stage}")).collect();
                Err(Failure::Usage(format!("several landscapes have a stage {name}: write {}", names.join(" or "))))
            }
        }
    }
}

/// Returns a line for each thing that was overridden, or that still holds a promotion.
pub(crate) fn remarks(endorsed: &Endorsed) -> Vec<String> {
    let promotion = &endorsed.promotion;
    let approval = (!gate_is_open(conditions_of(promotion), needs_approval(promotion))).then(|| {
        format!(
            "it waits for approval: `konfidence approve {} -n {}`",
            promotion.name_any(),
            promotion.namespace().unwrap_or_default()
        )
    });
    let overridden = endorsed.overridden.iter().map(|gate| format!("gate {gate} is overridden"));
    let closed = endorsed.closed.iter().map(|gate| gate.fact().to_string());
    endorsed
        .uncounted
        .clone()
        .into_iter()
        .chain(overridden)
        .chain(approval)
        .chain(closed)
        .map(|line| format!("  {line}"))
        .collect()
}
