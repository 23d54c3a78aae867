//! Leader election. A lease makes two active controllers rare; it does not fence, and safety does not rely on it.
//!
//! As in client-go, clocks are never compared: a candidate measures on its own clock how long the lease has been
//! unchanged, and the holder stops well before that. A renewal is one patch, conditional on the previous version. Only
//! a standby reads: when its watch reports a change, and when the lease expires.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::{ApiVerb, Permission};
use kube::api::{Patch, PatchParams, PostParams, WatchParams};
use kube::core::ObjectMeta;
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use crate::health::Latch;

/// Interval between failed attempts, and between reads while the lease cannot be watched.
const RETRY: Duration = Duration::from_secs(2);

/// Timeout for one attempt to take or renew it.
const ATTEMPT: Duration = Duration::from_secs(3);

/// Timeout for handing the lease over.
const HANDOVER: Duration = Duration::from_secs(5);

/// The location of the leases and the identity of this candidate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Election {
    namespace: String,
    identity: String,
    seconds: u16,
}

impl Election {
    /// Default duration of a lease in seconds, which takes six renewals a minute.
    pub const DEFAULT_SECONDS: u16 = 30;
    /// Minimum duration of a lease in seconds: a shorter one leaves no time to repeat a failed renewal.
    pub const MIN_SECONDS: u16 = 15;
    /// Maximum duration of a lease in seconds. A longer one that is stored counts as this, so it cannot stop all work.
    pub const MAX_SECONDS: u16 = 300;

    /// Returns an election with leases in `namespace`. No two processes may have the same `identity`.
    pub fn new(namespace: impl Into<String>, identity: impl Into<String>) -> Self {
        Self { namespace: namespace.into(), identity: identity.into(), seconds: Self::DEFAULT_SECONDS }
    }

    /// Sets how long candidates have to see a lease unchanged before they take it, 15 to 300 s.
    /// The holder renews after a third of that time, and stops working after two thirds without a renewal.
    #[must_use]
    pub fn with_lease_seconds(self, seconds: u16) -> Self {
        Self { seconds: seconds.clamp(Self::MIN_SECONDS, Self::MAX_SECONDS), ..self }
    }

    /// Returns the namespace of the leases.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the name of this process in leases and events.
    pub fn identity(&self) -> &str {
        &self.identity
    }
}

/// Returns the name of the lease of the domain with this name.
pub fn lease_name(domain: &str) -> String {
    format!("konfidence-{domain}")
}

/// Returns the permission that an election needs, in the namespace of its leases only.
pub fn permission() -> Permission {
    Permission::on::<Lease>([ApiVerb::Get, ApiVerb::Watch, ApiVerb::Create, ApiVerb::Patch])
}

/// Competes for the lease `name` until `end`, then releases it. Publishes in `leads` whether it is held. The
/// readiness check `ready` fails while the server refuses access to the lease: the process could never take over.
/// `clock` gives the stamps of the lease, which no decision reads; its duration is real time.
pub async fn campaign(
    client: Client,
    clock: Arc<dyn Clock>,
    election: Election,
    name: String,
    leads: watch::Sender<bool>,
    ready: Latch,
    end: CancellationToken,
) {
    let leases = Api::namespaced(client, &election.namespace);
    let mut candidate = Candidate {
        leases,
        clock,
        name,
        identity: election.identity,
        seconds: election.seconds,
        seen: None,
        held: None,
    };
    end.run_until_cancelled(candidate.run(&leads, &ready)).await;
    leads.send_replace(false);
    if candidate.held.is_some() {
        let lease = &candidate.name.clone();
        match timeout(HANDOVER, candidate.hand_over()).await {
            Ok(Ok(_)) => info!(lease, "the lease is handed over"),
            Ok(Err(error)) => warn!(lease, %error, "the lease could not be handed over; it runs out"),
            Err(_) => warn!(lease, "the lease was not handed over in time; it runs out"),
        }
    }
}

struct Candidate {
    leases: Api<Lease>,
    clock: Arc<dyn Clock>,
    name: String,
    identity: String,
    seconds: u16,
    /// The last version read, and when it was first seen.
    seen: Option<(String, Instant)>,
    /// The version that the last own write gave, while the lease is held.
    held: Option<String>,
}

impl Candidate {
    async fn run(&mut self, leads: &watch::Sender<bool>, ready: &Latch) {
        loop {
            if let Some(asked) = self.stand_by(ready).await {
                info!(lease = self.name, "leadership is taken");
                leads.send_replace(true);
                self.keep(asked).await;
                self.held = None;
                info!(lease = self.name, "leadership is lost");
                leads.send_replace(false);
            }
            sleep(RETRY).await;
        }
    }

    /// Waits for the lease, and returns when the attempt began that took it. `None` after a failure, or when the watch ends.
    async fn stand_by(&mut self, ready: &Latch) -> Option<Instant> {
        // The watch comes first, so that no release is missed. It only prompts reads: a silent one expires no lease.
        let (leases, named) =
            (self.leases.clone(), WatchParams::default().fields(&format!("metadata.name={}", self.name)));
        let mut changes = timeout(ATTEMPT, leases.watch(&named, "0")).await.ok().and_then(Result::ok).map(Box::pin);
        loop {
            let asked = Instant::now();
            let left = match timeout(ATTEMPT, self.take()).await {
                Ok(Ok(left)) => left,
                Ok(Err(error)) => {
                    if let kube::Error::Api(status) = &error
                        && matches!(status.code, 401 | 403 | 404)
                    {
                        let remedy = match status.code {
                            401 => "renew the credentials of this process, which needs them to hold Lease",
                            404 => "name an existing namespace for Lease",
                            _ => {
                                "check that the namespace is the right one, and grant get, watch, create and patch of Lease"
                            }
                        };
                        ready.set(Some(format!("{}; {remedy} {}", status.message, self.name)));
                    }
                    warn!(lease = self.name, %error, "the lease is not read or taken; it will be tried again");
                    return None;
                }
                Err(_) => {
                    warn!(lease = self.name, "the API server does not answer about the lease");
                    return None;
                }
            };
            ready.set(None);
            if self.held.is_some() {
                return Some(asked);
            }
            if let Ok(None | Some(Err(_))) = timeout(left, changes.as_mut()?.next()).await {
                return None;
            }
        }
    }

    /// Takes the lease if it is free, or has been seen unchanged for as long as it lasts. Returns the time until the next
    /// attempt, in case it is not held.
    async fn take(&mut self) -> Result<Duration, kube::Error> {
        let Some(lease) = self.leases.get_opt(&self.name).await? else {
            let now = MicroTime(self.clock.now());
            let spec = LeaseSpec {
                holder_identity: Some(self.identity.clone()),
                lease_duration_seconds: Some(self.seconds.into()),
                acquire_time: Some(now.clone()),
                renew_time: Some(now),
                lease_transitions: Some(0),
                ..LeaseSpec::default()
            };
            let metadata = ObjectMeta { name: Some(self.name.clone()), ..ObjectMeta::default() };
            let created = self.leases.create(&PostParams::default(), &Lease { metadata, spec: Some(spec) }).await;
            self.held = match created {
                Err(kube::Error::Api(status)) if status.code == 409 => None,
                created => created?.metadata.resource_version,
            };
            return Ok(RETRY);
        };
        let version = lease.metadata.resource_version.unwrap_or_default();
        let spec = lease.spec.unwrap_or_default();
        let since = match &self.seen {
            Some((seen, since)) if *seen == version => *since,
            _ => Instant::now(),
        };
        let is_first_read = self.seen.replace((version.clone(), since)).is_none();
        let seconds = spec.lease_duration_seconds.unwrap_or(self.seconds.into()).min(Election::MAX_SECONDS.into());
        let lasts = Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
        let holder = spec.holder_identity.unwrap_or_default();
        if holder.is_empty() || holder == self.identity || since.elapsed() >= lasts {
            let now = MicroTime(self.clock.now());
            let taken = json!({
                "holderIdentity": self.identity,
                "leaseDurationSeconds": self.seconds,
                "acquireTime": now,
                "renewTime": now,
                "leaseTransitions": spec.lease_transitions.unwrap_or_default().saturating_add(1),
            });
            self.held = unless_conflict(self.patch(&version, taken).await)?;
            return Ok(RETRY);
        }
        if is_first_read {
            info!(
                lease = self.name,
                holder, seconds, "standing by until the holder releases the lease or stops renewing it"
            );
        }
        Ok(lasts.saturating_sub(since.elapsed()))
    }

    /// Renews the lease, last requested at `renewed`, until it is lost or about to expire.
    async fn keep(&mut self, mut renewed: Instant) {
        let interval = Duration::from_secs(self.seconds.into()) / 3;
        loop {
            sleep_until(renewed + interval).await;
            let deadline = renewed + interval * 2;
            loop {
                let asked = Instant::now();
                let attempt = timeout_at(
                    deadline.min(asked + ATTEMPT),
                    self.write(json!({ "renewTime": MicroTime(self.clock.now()) })),
                );
                match attempt.await {
                    Ok(Ok(true)) => {
                        renewed = asked;
                        break;
                    }
                    Ok(Ok(false)) => return,
                    Ok(Err(error)) => debug!(lease = self.name, %error, "the lease is not renewed yet"),
                    Err(_) => debug!(lease = self.name, "the lease is not renewed yet: no answer"),
                }
                if Instant::now() + RETRY >= deadline {
                    warn!(lease = self.name, "the lease could not be renewed in time");
                    return;
                }
                sleep(RETRY).await;
            }
        }
    }

    /// Releases the lease.
    async fn hand_over(&mut self) -> Result<bool, kube::Error> {
        self.write(json!({ "holderIdentity": null, "acquireTime": null, "renewTime": MicroTime(self.clock.now()) }))
            .await
    }

    /// Patches the held lease. Returns `false` if it is no longer held.
    async fn write(&mut self, spec: Value) -> Result<bool, kube::Error> {
        let Some(version) = self.held.clone() else { return Ok(false) };
        if let Some(next) = unless_conflict(self.patch(&version, spec.clone()).await)? {
            self.held = Some(next);
            return Ok(true);
        }
        // Either the response to an own write was lost or another writer changed it; the holder shows which.
        let Some(lease) = self.leases.get_opt(&self.name).await? else { return Ok(false) };
        if lease.spec.and_then(|spec| spec.holder_identity).as_ref() != Some(&self.identity) {
            return Ok(false);
        }
        let version = lease.metadata.resource_version.unwrap_or_default();
        let patched = self.patch(&version, spec).await?;
        self.held = patched.metadata.resource_version;
        Ok(true)
    }

    async fn patch(&self, version: &str, spec: Value) -> Result<Lease, kube::Error> {
        let merge = json!({ "metadata": { "resourceVersion": version }, "spec": spec });
        self.leases.patch(&self.name, &PatchParams::default(), &Patch::Merge(merge)).await
    }
}

/// Returns the written version, or `None` after a conflict.
fn unless_conflict(written: Result<Lease, kube::Error>) -> Result<Option<String>, kube::Error> {
    match written {
        Ok(lease) => Ok(lease.metadata.resource_version),
        Err(kube::Error::Api(status)) if status.code == 409 || status.code == 404 => Ok(None),
        Err(error) => Err(error),
    }
}
