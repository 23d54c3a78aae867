//! `konfidence cluster resume` (L12).

use clap::Args;
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk_delivery::remote::{ResumeRequest, resume};
use konfidence_types::Stage;
use kube::ResourceExt;

use crate::failure::Failure;
use crate::format::complain;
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

    /// Resume although the Stage has other host names, another drain period or other targets than those with which it runs
    #[arg(long)]
    change_settings: bool,

    #[command(flatten)]
    result: ResultArgs,
}

impl Resume {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        // The agent knows the namespace of the landscape, and not that of the project.
        let stage = match cluster.store.get(&Key::<Stage>::new(&cluster.namespace, &self.stage.name)).await {
            Ok(Some(stage)) => stage,
            _ => cluster.stage(&self.stage.stage(&cluster).await?).await?,
        };
        let mut request = ResumeRequest::default();
        request.changes_vector = self.change_vector;
        request.changes_settings = self.change_settings;
        let key = Key::new(stage.namespace().unwrap_or_default(), stage.name_any());
        let resumed = resume(&cluster.store, &key, &request).await.map_err(|refusal| Failure::of(&refusal))?;
        let served = earlier_vectors(&resumed).join(", ");
        if !served.is_empty() {
            complain(format!("the hub takes over from the agent that these vectors have served before: {served}"));
        }
        self.result.report(&*resumed, format!("the agent follows the Stage {} again", key.name()))
    }
}

/// Names each vector once that the agent reports as having served, apart from the one that the Stage asks for.
fn earlier_vectors(stage: &Stage) -> Vec<String> {
    let status = stage.status.clone().unwrap_or_default();
    let rolled_back = status.agent.unwrap_or_default().rolled_back;
    let mut named = Vec::new();
    for vector in status.vector_history.into_iter().filter(|vector| *vector != stage.spec.vector) {
        let text = if rolled_back.contains(&vector) { format!("{vector} (rolled back)") } else { vector };
        if !named.contains(&text) {
            named.push(text);
        }
    }
    named
}
