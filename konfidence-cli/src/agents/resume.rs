//! `konfidence cluster resume` (L12).

use clap::Args;
use konfidence_sdk::store::{Key, ObjectStore, Patch};
use konfidence_types::cluster::{HELD, RESUME};
use konfidence_types::{Stage, condition};
use kube::ResourceExt;

use crate::failure::Failure;
use crate::kind::Kind;
use crate::outcome::ResultArgs;
use crate::policy::Subject;

/// Let an agent follow a Stage again that it holds, as after a restore of the hub
///
/// The agent then releases the vector that the Stage asks for, through the steps of its policy. If the backup is older than the
/// vector that serves, promote that vector first.
#[derive(Args)]
pub(super) struct Resume {
    /// The stage, as stage/NAME or stage/LANDSCAPE/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages]))]
    stage: Subject,

    /// Resume although the Stage asks for another vector than the one that serves
    #[arg(long)]
    change_vector: bool,

    #[command(flatten)]
    result: ResultArgs,
}

impl Resume {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        // The agent knows the namespace of the landscape, and not that of the project.
        let stage = match cluster.store.get(&Key::<Stage>::new(&cluster.namespace, &self.stage.name)).await {
            Ok(Some(stage)) => stage,
            _ => cluster.policies().stage(&self.stage.stage(&cluster).await?).await?,
        };
        let (name, status, wanted) = (stage.name_any(), stage.status.clone().unwrap_or_default(), &stage.spec.vector);
        let held = condition(&status.conditions, HELD).ok_or_else(|| {
            let explain = format!("`konfidence explain stage/{name} -n {}`", stage.namespace().unwrap_or_default());
            Failure::Refused(format!("no agent holds the Stage {name}: {explain} shows its state"))
        })?;
        if let Some(active) = status.active.as_ref().filter(|it| it.vector != *wanted && !self.change_vector) {
            let wanted = if wanted.is_empty() { "no vector" } else { wanted };
            return Err(Failure::Refused(format!(
                "the Stage {name} asks for {wanted}, and its cluster serves {}: promote that vector to it first, or add \
                 --change-vector",
                active.vector
            )));
        }
        let patch = Patch::edit(&*stage, |it| RESUME.write(&mut it.metadata, &held.last_transition_time));
        let resumed = cluster.store.patch(&Key::of(&*stage), &patch).await?;
        self.result.report(&*resumed, format!("the agent follows the Stage {name} again"))
    }
}
