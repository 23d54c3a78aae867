//! `konfidence version`: the versions of this program and of the API server.

use clap::Args;
use serde_json::json;

use crate::cluster::ClusterArgs;
use crate::failure::Failure;
use crate::format::{ObjectFormat, say};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Print the version of this program, and of the API server if a cluster is configured
#[derive(Args)]
pub(crate) struct Version {
    /// Do not ask the server
    #[arg(long)]
    client: bool,

    /// Print the versions as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Version {
    /// Runs the command. The program's own version is printed also if the server does not respond.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        if self.output.is_none() {
            say(format!("konfidence {VERSION}"))?;
        }
        let server = self.of_server().await;
        let known = server.as_ref().ok().and_then(Option::as_ref);
        if let Some(format) = self.output {
            let mut versions = json!({"clientVersion": {"version": VERSION}});
            if let Some(known) = known {
                versions["serverVersion"] = json!({"version": known});
            }
            format.print(&versions)?;
        } else if let Some(known) = known {
            say(format!("API server {known}"))?;
        }
        server.map(drop)
    }

    async fn of_server(&self) -> Result<Option<String>, Failure> {
        if self.client || !self.cluster.names_a_cluster() {
            return Ok(None);
        }
        let cluster = self.cluster.connect().await?;
        Ok(Some(cluster.client.apiserver_version().await.map_err(|error| cluster.failure(error))?.git_version))
    }
}
