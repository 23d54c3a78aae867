//! The renewal of an agent's Lease on the hub, and what a failure of it means (L6 to L8).

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use http::{Request, StatusCode, header};
use konfidence_kube::access::{Access, Choice};
use konfidence_sdk::clock::Clock;
use konfidence_sdk::jiff::fmt::rfc2822::DateTimeParser;
use konfidence_sdk::k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk::k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use konfidence_sdk::types::cluster::lease::{DURATION, PREFIX, REPORT, RIVAL, Report};
use konfidence_sdk::{SignedDuration, Timestamp};
use kube::Client;
use kube::client::Body;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::Hub;

/// Timeout for one attempt.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// A smaller difference of the clocks cannot be told from the delay of a response, whose date has whole seconds.
const NOISE: u64 = 3;
/// Interval at which a refused agent notes that it still tries the name.
const RIVALRY: SignedDuration = SignedDuration::from_mins(1);

pub(super) struct Heartbeat<'a> {
    hub: &'a Hub,
    identity: String,
    clock: Arc<dyn Clock>,
    /// The client, and the Lease as the last renewal left it. A failure forgets both, so the kubeconfig is read again.
    last: Option<(Client, Lease)>,
    /// Seconds by which this clock is ahead of the hub's.
    skew: i64,
}

pub(super) struct Renewal {
    pub(super) client: Client,
    /// Whether the hub still had the previous renewal. Otherwise it may be another hub, or a restored one.
    pub(super) is_continuous: bool,
}

impl<'a> Heartbeat<'a> {
    pub(super) fn new(hub: &'a Hub, identity: String, clock: Arc<dyn Clock>) -> Self {
        Self { hub, identity, clock, last: None, skew: 0 }
    }

    /// Renews the Lease, usually with one request. Returns as an error the cause and the remedy.
    pub(super) async fn renew(&mut self, report: Report) -> Result<Renewal, String> {
        in_time(self.attempt(report)).await
    }

    /// Only reads the Lease.
    pub(super) async fn try_access(&mut self) -> Result<(), String> {
        let client = self.connect()?;
        in_time(self.send(&client, None)).await.map(drop)
    }

    async fn attempt(&mut self, mut report: Report) -> Result<Renewal, String> {
        let (client, mut known) = match self.last.take() {
            Some((client, lease)) => (client, Some(lease)),
            None => (self.connect()?, None),
        };
        let renewed_at =
            |lease: &Lease| (lease.metadata.uid.clone(), lease.spec.as_ref().map(|it| it.renew_time.clone()));
        let (before, mut is_continuous) = (known.as_ref().map(renewed_at), true);
        loop {
            let lease = match known.take() {
                Some(lease) => lease,
                None => self.send(&client, None).await?.unwrap_or_default(),
            };
            is_continuous &= before == Some(renewed_at(&lease));
            self.require_name(&client, &lease).await?;
            report.skew = self.skew;
            let merge = json!({
                "metadata": {
                    "resourceVersion": lease.metadata.resource_version,
                    "annotations": {REPORT.name(): json!(report).to_string()},
                },
                "spec": {"holderIdentity": self.identity, "leaseDurationSeconds": DURATION, "renewTime": MicroTime(self.hub_time())},
            });
            // After a jump of a clock, the renewal has the wrong time, and is repeated.
            if let Some(lease) = self.send(&client, Some(merge)).await?.filter(|_| self.skew == report.skew) {
                self.last = Some((client.clone(), lease));
                return Ok(Renewal { client, is_continuous });
            }
        }
    }

    fn connect(&self) -> Result<Client, String> {
        let choice = Choice { kubeconfig: Some(self.hub.kubeconfig.clone()), ..Choice::default() };
        Access::find(&choice).and_then(|access| access.connect("agent")).map_err(|error| error.to_string())
    }

    fn hub_time(&self) -> Timestamp {
        let now = self.clock.now();
        now.checked_sub(SignedDuration::from_secs(self.skew)).unwrap_or(now)
    }

    /// L7. An expired Lease is not taken over, because a cut link would then move prod into another cluster.
    async fn require_name(&mut self, client: &Client, lease: &Lease) -> Result<(), String> {
        let holder = lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_ref());
        if holder.is_none_or(|holder| holder.is_empty() || *holder == self.identity) {
            return Ok(());
        }
        let (noted, now) = (RIVAL.read(&lease.metadata).and_then(Result::ok), self.hub_time());
        if noted.is_none_or(|noted| now.duration_since(noted.0) >= RIVALRY) {
            self.send(client, Some(json!({"metadata": {"annotations": {RIVAL.name(): format!("{now:.0}")}}}))).await?;
        }
        Err(format!(
            "the name {0} belongs to an agent in another cluster; join this cluster under a name of its own, or give it this \
             one with `konfidence cluster join {0} --revoke`",
            self.hub.cluster
        ))
    }

    /// Reads or patches the Lease, and measures the hub's clock. Returns `None` after a conflict.
    async fn send(&mut self, client: &Client, merge: Option<Value>) -> Result<Option<Lease>, String> {
        let (namespace, cluster) = (client.default_namespace(), &self.hub.cluster);
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{PREFIX}{cluster}");
        let request = match merge {
            Some(merge) => Request::patch(path)
                .header(header::CONTENT_TYPE, "application/merge-patch+json")
                .body(Body::from(merge.to_string().into_bytes())),
            None => Request::get(path).body(Body::empty()),
        };
        let asked = self.clock.now();
        let response =
            client.send(request.map_err(|error| error.to_string())?).await.map_err(|error| unreached(&error))?;
        let date = response
            .headers()
            .get(header::DATE)
            .and_then(|it| DateTimeParser::new().parse_timestamp(it.as_bytes()).ok());
        if let Some(date) = date {
            // The hub has read its clock at some time between the request and the response.
            let skew = 0.clamp(
                asked.duration_since(date).as_secs(),
                self.clock.now().max(asked).duration_since(date).as_secs(),
            );
            self.skew = [0, self.skew].into_iter().find(|known| known.abs_diff(skew) < NOISE).unwrap_or(skew);
        }
        let (status, join) = (response.status(), format!("run `konfidence cluster join {cluster}` on the hub"));
        let remedy = format!("{join}, and upgrade the agent with the new values");
        let body = response.into_body().collect_bytes().await.map_err(|error| unreached(&error))?;
        match status {
            StatusCode::OK => serde_json::from_slice(&body)
                .map(Some)
                .map_err(|_| "the hub's address does not lead to a Kubernetes API server; correct it".into()),
            StatusCode::CONFLICT => Ok(None),
            StatusCode::UNAUTHORIZED => Err(format!(
                "the hub refuses the agent's token, which has expired, is revoked, or is another hub's; {remedy}"
            )),
            StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => {
                Err(format!("the hub knows no cluster {cluster} that this token is for ({status}); {remedy}"))
            }
            _ => Err(format!("the hub answers with {status}; check its API server and the proxies before it")),
        }
    }
}

async fn in_time<T>(attempt: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let silent =
        format!("the hub has not answered within {} s; check the network between the clusters", TIMEOUT.as_secs());
    timeout(TIMEOUT, attempt).await.unwrap_or(Err(silent))
}

fn unreached(error: &kube::Error) -> String {
    let causes = || std::iter::successors(Some(error as &dyn Error), |error| (*error).source());
    let cause = causes().last().map(ToString::to_string).unwrap_or_default();
    // The error of rustls is wrapped in one of I/O, of this kind.
    let is_of_tls = |it: &(dyn Error + 'static)| {
        it.downcast_ref::<std::io::Error>().is_some_and(|it| {
            let inner = it.get_ref().and_then(|inner| inner.downcast_ref::<std::io::Error>());
            inner.unwrap_or(it).kind() == std::io::ErrorKind::InvalidData
        })
    };
    if causes().any(is_of_tls) {
        let remedy = "`konfidence cluster join` takes the right ones as --hub-url and --hub-ca";
        format!("the hub's certificate does not fit the agent's address or CA for it ({cause}); {remedy}")
    } else {
        format!("the hub cannot be reached ({cause}); check its address, and the network between the clusters")
    }
}

#[cfg(test)]
mod tests {
    use konfidence_apiserver::ApiServer;
    use konfidence_sdk::clock::{ManualClock, SystemClock};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn l8_a_wrong_clock_is_reported_and_the_renewal_has_the_time_of_the_hub() {
        let (server, listener) =
            (ApiServer::builder().build().unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
        let leases = kube::Api::<Lease>::default_namespaced(Client::new(server.service(), "default"));
        let lease = serde_json::from_value(json!({"metadata": {"name": "agent.eu"}})).unwrap();
        leases.create(&kube::api::PostParams::default(), &lease).await.unwrap();
        let config = json!({
            "clusters": [{"name": "it", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
            "users": [{"name": "it", "user": {}}], "current-context": "it",
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        });
        let kubeconfig = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&kubeconfig, config.to_string()).unwrap();
        tokio::spawn(async move { server.serve(listener, std::future::pending()).await });

        let hub = Hub { cluster: "eu".into(), kubeconfig: kubeconfig.path().into(), namespaces: Vec::new() };
        let ahead = SystemClock.now() + SignedDuration::from_mins(10);
        Heartbeat::new(&hub, "one".into(), Arc::new(ManualClock::new(ahead)))
            .renew(Report::default())
            .await
            .map(drop)
            .unwrap();
        let lease = leases.get("agent.eu").await.unwrap();
        let skew = REPORT.read(&lease.metadata).unwrap().unwrap().skew;
        assert!((540..=603).contains(&skew), "{skew}");
        assert_eq!(ahead.duration_since(lease.spec.unwrap().renew_time.unwrap().0).as_secs(), skew);
    }
}
