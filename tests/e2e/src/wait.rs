//! Waiting for a state.

use std::time::Duration;

use real_apiserver::PATIENCE;

/// Reads until the value is a wanted one, and returns it. On timeout the error is the last value, if a read has ended.
pub async fn poll<T>(read: impl AsyncFn() -> T, is_wanted: impl Fn(&T) -> bool) -> Result<T, Option<T>> {
    let mut last = None;
    let waited = async {
        loop {
            match read().await {
                value if is_wanted(&value) => return value,
                value => last = Some(value),
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waited).await.map_err(|_| last)
}

/// Polls until the condition holds; returns `false` on timeout.
pub async fn soon(holds: impl AsyncFn() -> bool) -> bool {
    poll(holds, |holds| *holds).await.is_ok()
}

/// Polls until the condition holds; panics on timeout.
pub async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    assert!(soon(holds).await, "timed out waiting until: {what}");
}
