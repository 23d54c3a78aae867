//! `--wait` of the commands after which a run can proceed.

use clap::Args;
use konfidence_sdk_core::clock::parse_duration;
use konfidence_types::GoDuration;
use konfidence_types::upgrade::UpgradeRun;

use super::status::{Following, Until};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::outcome::ResultArgs;

/// Arguments of such a command. A run may take days, so the wait has no limit by default.
#[derive(Args)]
pub(super) struct RunOutcomeArgs {
    /// Follow the run until it ends; at most this long, if given (such as 90s or 2h)
    #[arg(long, value_name = "DURATION", num_args = 0..=1, require_equals = true, value_parser = parse_duration)]
    #[allow(clippy::option_option, reason = "clap's form of an option whose value is optional")]
    wait: Option<Option<GoDuration>>,

    /// The limit of --wait, as kubectl and helm take it
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = parse_duration)]
    timeout: Option<GoDuration>,

    #[command(flatten)]
    pub(super) result: ResultArgs,
}

impl RunOutcomeArgs {
    /// Reports the run like [`ResultArgs::report`], and follows it if that was requested.
    pub(super) async fn report(
        &self,
        cluster: &Cluster,
        mut run: UpgradeRun,
        until: Until,
        message: String,
    ) -> Result<(), Failure> {
        let Some(limit) = self.wait else { return self.result.report(&run, message) };
        let following = Following { until, timeout: self.timeout.or(limit) };
        if !self.result.prints_object() {
            self.result.report(&run, message)?;
            return following.show(cluster, &mut run, None).await;
        }
        // Also after a wait without success: the reason is in the run.
        let end = following.silently(cluster, &mut run).await;
        self.result.report(&run, message).and(end)
    }
}
