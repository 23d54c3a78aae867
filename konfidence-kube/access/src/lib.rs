//! How a cluster is found and reached. `konfidence-kube` exports both modules.

pub mod access;
pub mod client;

use std::time::Duration;

use tower::BoxError;

/// Waits at most `time` for a response of the server.
pub async fn within<T>(time: Duration, response: impl Future<Output = T>) -> Result<T, BoxError> {
    let silent = |_| format!("the API server did not answer within {} s", time.as_secs()).into();
    tokio::time::timeout(time, response).await.map_err(silent)
}
