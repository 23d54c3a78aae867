//! `konfidence notify test`. The controller sends the sample, so it takes the same way as every message.

use std::time::Duration;

use clap::{Args, Subcommand};
use konfidence_sdk_notification::TEST;
use konfidence_types::Conditions;
use konfidence_types::condition_type::READY;
use konfidence_types::notification::Notifier;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::failure::Failure;
use crate::format::complain;
use crate::kind::Kind;
use crate::outcome::ResultArgs;
use crate::policy::Subject;
use crate::wait::Watch;

/// Timeout for the answer: that of a request under way, that of the sample, and a margin.
const PATIENCE: Duration = Duration::from_secs(30);

/// Test a project's notifications to Slack, Microsoft Teams or a webhook
#[derive(Args)]
pub(crate) struct Notify {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Send a sample message, and print the answer of the receiver
    Test {
        /// The Notifier
        #[arg(value_parser = Subject::of(&[Kind::Notifiers]))]
        notifier: Subject,

        #[command(flatten)]
        result: ResultArgs,
    },
}

impl Notify {
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let Command::Test { notifier: Subject { name, .. }, result } = self.command;
        let (cluster, mut watch) = (result.cluster.connect().await?, Watch::default());
        let (api, test) = (cluster.api::<Notifier>(), format!("{}/{}", cluster.clock.now(), std::process::id()));
        let request = Patch::Merge(json!({"metadata": {"annotations": {TEST.name(): test}}}));
        let mut last =
            api.patch(&name, &PatchParams::default(), &request).await.map_err(|error| cluster.failure(error))?;
        let answered = watch.until(&cluster, api, &name, |seen| {
            last = seen.ok_or_else(|| Failure::NotFound(format!("notifier {name} was deleted")))?;
            Ok(last.status.as_ref().is_some_and(|status| status.tested == test))
        });
        let late = |_| {
            Failure::TimedOut(format!(
                "notifier {name} has sent nothing: check that the controllers run the domain notification"
            ))
        };
        tokio::time::timeout(PATIENCE, answered).await.map_err(late)??;
        for unmet in last.conditions().iter().filter(|it| it.type_ != READY && it.status == "False") {
            complain(format!("warning: notifier {name}: {}", unmet.message));
        }
        let answer =
            format!("notifier {}/{name}: {}", cluster.namespace, last.condition(READY).map_or("", |it| &it.message));
        if last.is_ready() { result.report(&last, answer) } else { Err(Failure::Unsuccessful(answer)) }
    }
}
