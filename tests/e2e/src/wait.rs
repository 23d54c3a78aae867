//! Waiting for a state.

use std::time::Duration;

/// Timeout for an expected state, generous for busy machines.
const WAIT_TIMEOUT: Duration = Duration::from_mins(2);

/// Polls until the condition holds; returns `false` on timeout.
pub async fn soon(holds: impl AsyncFn() -> bool) -> bool {
    let waited = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(WAIT_TIMEOUT, waited).await.is_ok()
}

/// Polls until the condition holds; panics on timeout.
pub async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    assert!(soon(holds).await, "timed out waiting until: {what}");
}
