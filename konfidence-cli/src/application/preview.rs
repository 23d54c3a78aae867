//! `konfidence preview` (D56).

use std::process::Command;

use clap::Args;
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk_application::preview_target;
use konfidence_types::Conditions;
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::delivery::condition_type::{SIDE_BY_SIDE, VECTOR_DEPLOYED};
use kube::ResourceExt;
use serde_json::json;

use super::usage;
use crate::cluster::ClusterArgs;
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain};
use crate::kind::Kind;
use crate::name;
use crate::policy::Subject;

/// Forward a local port to a pushed application's new version while it runs beside the old one
///
/// Requests reach that vector's own Service, and its pods call each other, so you see the new version before any user does. It
/// runs `kubectl port-forward`, until you interrupt it.
#[derive(Args)]
pub(crate) struct Preview {
    /// The stage, as stage/NAME or stage/LANDSCAPE/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages]))]
    stage: Subject,

    /// The Service, as the application names it [default: that of the path /, or the one that looks like a front end]
    #[arg(long, value_name = "NAME[:PORT]", value_parser = name::text)]
    service: Option<String>,

    /// The local port [default: a free one]
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,

    /// Print the Service and its port as data, and open nothing
    #[arg(short, long, value_enum, conflicts_with = "port")]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Preview {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let cluster = self.cluster.connect().await?;
        let name = self.stage.stage(&cluster).await?;
        let stage = cluster.stage(&name).await?;
        let namespace = stage.namespace().unwrap_or_default();
        let id = stage.status.as_ref().and_then(|status| Some(&status.latest_vector_deployment_ref.as_ref()?.name));
        let deployment = match id {
            Some(id) => cluster.store.get(&Key::<VectorDeployment>::new(&namespace, id)).await?,
            None => None,
        };
        let Some(deployment) = deployment.filter(|it| it.is(SIDE_BY_SIDE)) else {
            return Err(Failure::Refused(format!(
                "{name} has no vector that runs side by side: write `sideBySide` in konfidence.yaml, and push"
            )));
        };
        let shared = deployment.status.as_ref().and_then(|status| status.application_namespace.clone());
        let namespace = shared.unwrap_or(namespace);
        let report = deployment.condition(VECTOR_DEPLOYED).filter(|it| it.status != "True").map(|it| &it.message);
        let Some(results) = deployment.status.as_ref().and_then(|it| it.deployment_results.as_ref()) else {
            let why = report.map_or("it has no Service", String::as_str);
            return Err(Failure::Refused(format!("{} cannot be opened: {why}", deployment.spec.vector)));
        };
        if let Some(why) = report {
            complain(format!("warning: {why}"));
        }
        let (service, port) = preview_target(results, self.service.as_deref()).map_err(usage)?;
        let remote = CLUSTER.read(&stage.metadata).and_then(Result::ok);
        if let Some(format) = self.output {
            let vector = &deployment.spec.vector;
            return format.print(
                &json!({"vector": vector, "cluster": remote, "namespace": namespace, "service": service, "port": port}),
            );
        }
        if let Some(remote) = remote {
            return Err(Failure::Refused(format!(
                "{name} runs in the cluster {remote}: run `kubectl port-forward -n {namespace} service/{service} :{port}` there"
            )));
        }
        complain(format!("opening port {port} of Service {service} of {}", deployment.spec.vector));

        let mut kubectl = Command::new("kubectl");
        kubectl.args(self.cluster.for_kubectl()).args(["port-forward", "--namespace", &namespace, "--"]);
        kubectl
            .arg(format!("service/{service}"))
            .arg(format!("{}:{port}", self.port.map(|it| it.to_string()).unwrap_or_default()));
        hand_over(&mut kubectl)
            .map_err(|why| Failure::Other(format!("cannot run kubectl ({why}): install it, and put it into $PATH")))
    }
}

/// Lets kubectl take the place of this process where that is possible, so that a signal ends it.
fn hand_over(command: &mut Command) -> std::io::Result<()> {
    #[cfg(unix)]
    return Err(std::os::unix::process::CommandExt::exec(command));
    #[cfg(not(unix))]
    command.status().map(drop)
}
