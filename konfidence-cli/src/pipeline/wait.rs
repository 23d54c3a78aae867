//! `--wait` of the commands after which a Preparation can be deployed.

use konfidence_types::pipeline::condition_type::READY;
use konfidence_types::pipeline::{Conditions, Serving, ServingReason};

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::wait::{WaitArgs, Watch, within};

/// Waits, if that was requested, until the stage `order` runs `preparation` healthily. Returns the Serving's message.
pub(super) async fn until_healthy(
    cluster: &Cluster,
    wait: &WaitArgs,
    order: &str,
    preparation: &str,
) -> Result<Option<String>, Failure> {
    let Some(limit) = wait.limit() else { return Ok(None) };
    let (mut watch, mut healthy, namespace) = (Watch::default(), None, &cluster.namespace);
    let watched = watch.until(cluster, cluster.api(), order, |serving: Option<Serving>| {
        let serving =
            serving.ok_or_else(|| Failure::Unsuccessful(format!("Serving {namespace}/{order} is deleted")))?;
        healthy = result(&serving, preparation).transpose().map_err(Failure::Unsuccessful)?;
        Ok(healthy.is_some())
    });
    within(cluster, Some(limit), watched).await.map_err(|limit| {
        let explain = format!("explain preparation/{preparation} -n {namespace}");
        watch.timed_out(&format!("the promotion of {preparation}"), limit, &explain)
    })??;
    Ok(healthy)
}

/// Returns the message of a success or a failure, once there is one.
fn result(serving: &Serving, preparation: &str) -> Option<Result<String, String>> {
    let (status, ready) = (serving.status.as_ref()?, serving.condition(READY)?);
    if serving.deployed().is_some_and(|entry| entry.preparation_name == preparation) {
        return match ready.reason.parse() {
            Ok(ServingReason::Deployed) => Some(Ok(ready.message.clone())),
            Ok(ServingReason::DeploymentFailed) => Some(Err(ready.message.clone())),
            _ => None,
        };
    }
    let next = [&serving.spec.preparation_name, &status.queued_preparation_name, &status.target_preparation_name];
    let order = &serving.spec.order_name;
    next.iter().all(|name| name.as_deref() != Some(preparation)).then(|| {
        Err(format!("{preparation} is not queued: `konfidence pipeline explain {order}` shows what is deployed next"))
    })
}
