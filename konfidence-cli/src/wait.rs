//! Waits by a watch: for any object, and for the end of a promotion.

use std::time::Duration;

use clap::Args;
use futures::StreamExt;
use konfidence_sdk::SignedDuration;
use konfidence_sdk::store::Object;
use konfidence_sdk_core::clock::parse_duration;
use konfidence_sdk_core::kernel::BackOff;
use konfidence_sdk_core::promotion::{Phase, conditions_of};
use konfidence_types::{GoDuration, VectorPromotion, condition, condition_type};
use kube::Api;
use kube::api::{ApiResource, DynamicObject};
use kube::runtime::watcher::{self, watch_object};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::failure::{Failure, one_line};
use crate::format::complain;

/// Default timeout. Longer than the five minutes after which a promotion in progress is retired.
const DEFAULT_TIMEOUT: &str = "10m";

/// Pause after consecutive errors of the watch.
const PAUSE: BackOff = BackOff::new(SignedDuration::from_millis(250), SignedDuration::from_secs(5));
/// Number of consecutive errors at which the outage is reported: about four seconds after the first.
const REPORTED_AT: u32 = 5;

/// Arguments that request a wait, with its timeout.
#[derive(Args, Clone, Debug)]
pub(crate) struct WaitArgs {
    /// Wait until the operation has succeeded or failed, for at most 10 minutes. To set another limit, write a duration
    /// such as --wait=90s or --wait=5m
    #[arg(long, value_name = "DURATION", num_args = 0..=1, require_equals = true, default_missing_value = DEFAULT_TIMEOUT)]
    #[arg(value_parser = parse_duration)]
    wait: Option<GoDuration>,

    /// The time limit for --wait. `--wait --timeout 90s` means the same as `--wait=90s`
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = parse_duration)]
    timeout: Option<GoDuration>,
}

/// Result of a wait.
pub(crate) struct Waited {
    /// The promotion as it was seen last, if it was seen.
    pub(crate) promotion: Option<VectorPromotion>,
    /// The message of the condition of a promotion that succeeded.
    pub(crate) end: Result<String, Failure>,
}

impl WaitArgs {
    /// Returns the timeout, if a wait was requested.
    pub(crate) fn limit(&self) -> Option<GoDuration> {
        self.timeout.or(self.wait)
    }

    /// Waits, if that was requested, until the promotion has ended or is deleted: one that was cleaned up had ended.
    pub(crate) async fn run(&self, cluster: &Cluster, name: &str) -> Option<Waited> {
        let (limit, namespace) = (self.limit()?, &cluster.namespace);
        let (mut watch, mut promotion) = (Watch::default(), None);
        let watched = watch.until(cluster, cluster.api(), name, |seen| {
            Ok(seen.is_none_or(|seen| Phase::of_promotion(promotion.insert(seen)).is_terminal()))
        });
        let object = format!("promotion {namespace}/{name}");
        let end = match within(cluster, Some(limit), watched).await {
            Ok(watched) => watched.and_then(|()| result(&object, promotion.as_ref())),
            Err(limit) => Err(watch.timed_out(&object, limit, &format!("explain promotion/{name} -n {namespace}"))),
        };
        Some(Waited { promotion, end })
    }
}

/// Returns the message of a promotion that succeeded, and a failure for any other.
fn result(object: &str, last_seen: Option<&VectorPromotion>) -> Result<String, Failure> {
    let Some(promotion) = last_seen.filter(|promotion| Phase::of_promotion(promotion).is_terminal()) else {
        return Err(Failure::Unsuccessful(format!("{object} is deleted")));
    };
    let succeeded = condition(conditions_of(promotion), condition_type::SUCCEEDED);
    let message = succeeded.map_or_else(String::new, |condition| condition.message.clone());
    match Phase::of_promotion(promotion) {
        Phase::Succeeded => Ok(message),
        phase => Err(Failure::Unsuccessful(format!("{object} is {}: {message}", phase.state()))),
    }
}

/// Returns the result of `work`, or `limit` if that passes first on the cluster's clock.
pub(crate) async fn within<T>(
    cluster: &Cluster,
    limit: Option<GoDuration>,
    work: impl Future<Output = T>,
) -> Result<T, GoDuration> {
    let Some(limit) = limit else { return Ok(work.await) };
    tokio::time::timeout(cluster.timeout(Duration::from_nanos(limit.as_nanos())), work).await.map_err(|_| limit)
}

/// A watch of one object, which is resumed when the server restarts or ends it.
#[derive(Default)]
pub(crate) struct Watch {
    /// The last error, if the watch has not recovered from it.
    error: Option<String>,
}

type IsDone<'a> = dyn FnMut(Option<&Value>) -> serde_json::Result<Result<bool, Failure>> + 'a;

impl Watch {
    /// Passes each state of an object to `is_done`, `None` while it does not exist, until that returns true.
    pub(crate) async fn until<K: Object>(
        &mut self,
        cluster: &Cluster,
        api: Api<K>,
        name: &str,
        mut is_done: impl FnMut(Option<K>) -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        // A watcher of each type would be compiled with a second parser of that type.
        let (kind, namespace) = (ApiResource::erase::<K>(&()), api.namespace().map(str::to_owned));
        let api = match namespace {
            Some(namespace) => Api::namespaced_with(api.into_client(), &namespace, &kind),
            None => Api::all_with(api.into_client(), &kind),
        };
        let mut is_done = |seen: Option<&Value>| seen.map(K::deserialize).transpose().map(&mut is_done);
        self.until_json(cluster, api, name, &mut is_done).await
    }

    /// Waits as [`until`](Self::until) does. An object that `is_done` cannot parse counts as an error of the watch.
    async fn until_json(
        &mut self,
        cluster: &Cluster,
        api: Api<DynamicObject>,
        name: &str,
        is_done: &mut IsDone<'_>,
    ) -> Result<(), Failure> {
        let mut watched = Box::pin(watch_object(api, name));
        let mut errors = 0_u32;
        let mut has_responded = false;
        // After an error the stream resumes where it was, with a list if necessary.
        while let Some(seen) = watched.next().await {
            let unparsed = |error| watcher::Error::WatchFailed(kube::Error::SerdeError(error));
            match seen.and_then(|seen| is_done(seen.map(|object| json!(object)).as_ref()).map_err(unparsed)) {
                Ok(has_ended) => {
                    (has_responded, self.error, errors) = (true, None, 0);
                    if has_ended? {
                        return Ok(());
                    }
                }
                // A refusal of the first request, for lack of permissions say, is permanent.
                Err(
                    watcher::Error::InitialListFailed(kube::Error::Api(status))
                    | watcher::Error::WatchStartFailed(kube::Error::Api(status)),
                ) if !has_responded && matches!(status.code, 401 | 403 | 404) => {
                    return Err(cluster.failure(kube::Error::Api(status)));
                }
                Err(error) => {
                    errors = errors.saturating_add(1);
                    // Once per outage: a wait without a timeout would otherwise look as if nothing changed.
                    if errors == REPORTED_AT {
                        complain(format!("cannot watch {name}, still trying: {}", one_line(&error)));
                    }
                    self.error = Some(one_line(&error));
                    tokio::time::sleep(PAUSE.delay(errors).unsigned_abs()).await;
                }
            }
        }
        Ok(())
    }

    /// Returns the failure of a wait for `object` that timed out; `explain` is the command that shows why.
    pub(crate) fn timed_out(&self, object: &str, limit: GoDuration, explain: &str) -> Failure {
        let error = self.error.as_ref().map_or_else(String::new, |error| format!(" ({error})"));
        Failure::TimedOut(format!(
            "{object} has not ended after {limit}{error}: `konfidence {explain}` shows what it waits for"
        ))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::sync::{Arc, Mutex};

    use http::{Request, Response};
    use kube::Client;
    use kube::client::Body;

    use super::*;

    fn in_state(status: &str, reason: &str) -> Value {
        let succeeded = json!({"type": "Succeeded", "status": status, "reason": reason, "message": "it is baked",
            "lastTransitionTime": "2026-01-01T00:00:00Z"});
        json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "VectorPromotion",
            "metadata": {"name": "dev-to-test-1", "namespace": "bakery", "resourceVersion": "7"},
            "spec": {"vectorPromotionConfigName": "dev-to-test", "sequence": 1, "vector": "bakery//menu:1",
                "requireApproval": true, "source": {"kind": "Stage", "landscape": "lab", "name": "dev"},
                "target": {"kind": "Stage", "landscape": "lab", "name": "test"}},
            "status": {"conditions": [succeeded]}})
    }

    fn list(items: &[Value]) -> (u16, Value) {
        (
            200,
            json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "VectorPromotionList",
            "metadata": {"resourceVersion": "7"}, "items": items}),
        )
    }

    fn refusal(code: u16) -> Value {
        json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "reason": "", "message": "no"})
    }

    /// Returns a cluster whose server sends these responses in order. After them, and for status 0, it cannot be reached.
    fn cluster(responses: Vec<(u16, Value)>) -> Cluster {
        let responses = Arc::new(Mutex::new(VecDeque::from(responses)));
        let service = tower::service_fn(move |_: Request<Body>| {
            let next = responses.lock().expect("not poisoned").pop_front().filter(|(status, _)| *status > 0);
            let response = next.ok_or_else(|| std::io::Error::from(std::io::ErrorKind::ConnectionRefused));
            let response = response.map(|(status, body)| {
                let body = Body::from(body.to_string().into_bytes());
                Response::builder().status(status).body(body).expect("a response")
            });
            std::future::ready(response)
        });
        Cluster::of_tests(Client::new(service, "bakery"))
    }

    async fn wait(responses: Vec<(u16, Value)>) -> Waited {
        let limit = Some("1m".parse().expect("a duration"));
        WaitArgs { wait: limit, timeout: None }.run(&cluster(responses), "dev-to-test-1").await.expect("it waits")
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_survives_restarts_and_an_expired_watch() {
        let running = in_state("Unknown", "PromotionRunning");
        let waited = wait(vec![
            (0, Value::Null),
            (503, refusal(503)),
            list(&[running]),
            (200, json!({"type": "ERROR", "object": refusal(410)})),
            (0, Value::Null),
            (403, refusal(403)),
            list(&[in_state("True", "PromotionSucceeded")]),
        ]);
        let waited = waited.await;
        assert_eq!(waited.end.expect("it succeeds"), "it is baked");
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_reports_the_last_state_and_error() {
        let waited = wait(vec![list(&[in_state("Unknown", "PromotionRunning")])]).await;
        assert!(waited.promotion.is_some());
        let failure = waited.end.expect_err("the server cannot be reached");
        let message = failure.to_string();
        assert!(failure.code() == 5 && message.contains("refused") && message.contains("after 1m"), "{message}");
    }

    #[tokio::test(start_paused = true)]
    async fn waits_without_success_have_different_exit_codes() {
        let waited = wait(vec![list(&[]), list(&[])]).await;
        assert_eq!(
            waited.end.map_err(|failure| (failure.code(), failure.to_string())),
            Err((6, "promotion bakery/dev-to-test-1 is deleted".into()))
        );
        let waited = wait(vec![list(&[in_state("False", "PromotionFailed")])]).await;
        assert!(waited.promotion.is_some());
        assert_eq!(waited.end.expect_err("it failed").code(), 6);
        assert_eq!(wait(vec![(403, refusal(403))]).await.end.expect_err("no permission").code(), 3);
    }
}
