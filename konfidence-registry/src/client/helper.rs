//! Docker's credential helpers, which turn the identity of a pod into a login that expires (A115).

use std::process::Stdio;
use std::time::Duration;

use konfidence_sdk::registry::{Access, Credential, RegistryError};
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::HttpRegistry;

/// Time for which a login is used. A helper does not say when it expires; the shortest of the clouds lasts an hour.
const LIFETIME: Duration = Duration::from_mins(5);
/// Minimum time between two runs, so that many refused requests cause one.
const PAUSE: Duration = Duration::from_secs(1);
/// Time between two attempts to renew a login that is still valid.
const RENEWAL_PAUSE: Duration = Duration::from_mins(1);
/// Timeout for one run.
const TIMEOUT: Duration = Duration::from_secs(20);

/// A login, or `None` if the helper has none for the host.
type Outcome = Result<Option<Credential>, RegistryError>;

/// An outcome, and the time in which it is used.
struct Entry {
    outcome: Outcome,
    obtained_at: Instant,
    renew_at: Instant,
    /// Until then the login is used if its renewal fails.
    expires_at: Instant,
}

impl Entry {
    fn new(outcome: Outcome) -> Self {
        let now = Instant::now();
        let end = now + if matches!(outcome, Ok(Some(_))) { LIFETIME } else { PAUSE };
        Self { outcome, obtained_at: now, renew_at: end, expires_at: end }
    }

    /// Creates the entry of a login whose lifetime is known. It is renewed after half of that.
    #[cfg(feature = "cloud-identity")]
    fn expiring((login, lifetime): (Credential, Duration)) -> Self {
        // An ECR password may end with the keys that obtained it, which last an hour.
        let (now, lifetime) = (Instant::now(), lifetime.clamp(2 * PAUSE, Duration::from_hours(1)));
        Self { outcome: Ok(Some(login)), obtained_at: now, renew_at: now + lifetime / 2, expires_at: now + lifetime }
    }
}

/// The last outcome of one helper for one host.
#[derive(Default)]
pub(super) struct Cache(Mutex<Option<Entry>>);

impl Cache {
    /// Returns `access` with the helper's login in place of a helper.
    pub(super) async fn resolve(&self, client: &HttpRegistry, access: &Access) -> Result<Access, RegistryError> {
        let mut resolved = access.clone();
        let Some(Credential::Helper { name, server, .. }) = &access.credential else { return Ok(resolved) };
        let mut last = self.0.lock().await;
        let now = Instant::now();
        last.take_if(|entry| now >= entry.expires_at);
        let entry = match &mut *last {
            None => last.insert(obtain(client, access, name, server).await),
            Some(entry) if now < entry.renew_at => entry,
            Some(entry) => {
                // This comes first, because the caller may give up while the renewal hangs.
                entry.renew_at = now + RENEWAL_PAUSE;
                let renewed = obtain(client, access, name, server).await;
                if renewed.outcome.is_ok() {
                    *entry = renewed;
                }
                entry
            }
        };
        resolved.credential = entry.outcome.clone()?;
        Ok(resolved)
    }

    /// Drops the login if it has at least this `age`.
    pub(super) async fn forget(&self, age: Duration) {
        self.0.lock().await.take_if(|entry| entry.obtained_at.elapsed() >= age.max(PAUSE));
    }
}

#[cfg_attr(not(feature = "cloud-identity"), allow(unused_variables))]
async fn obtain(client: &HttpRegistry, access: &Access, name: &str, server: &str) -> Entry {
    #[cfg(feature = "cloud-identity")]
    if let Some(provider) = super::CloudProvider::of(access) {
        let issued = client.cloud_login(provider, server, access).await;
        return issued.map_or_else(|error| Entry::new(Err(error)), Entry::expiring);
    }
    Entry::new(run(&format!("docker-credential-{name}"), server).await)
}

async fn run(program: &str, server: &str) -> Outcome {
    let failed = |why: String| RegistryError::Helper { why: format!("{program} {why}") };
    let output = async {
        let mut command = Command::new(program);
        command.arg("get").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.kill_on_drop(true).spawn()?;
        if let Some(mut input) = child.stdin.take() {
            // A helper for one host need not read its input.
            _ = input.write_all(server.as_bytes()).await;
        }
        child.wait_with_output().await
    };
    let output = timeout(TIMEOUT, output).await.map_err(|_| failed(format!("did not end within {TIMEOUT:?}")))?;
    let output = output.map_err(|error| failed(format!("does not start ({error}); it has to be in $PATH")))?;
    let login: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    if !output.status.success() {
        // Tenants read the error, so what the helper says about the cluster's identity goes only into the log.
        let printed = [if login.is_null() { &output.stdout[..] } else { &[] }, &output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        tracing::warn!(program, server, output = %format_args!("{:.1000}", printed.trim()), "a credential helper has no credentials");
        // This text is a part of the protocol.
        if printed.starts_with("credentials not found") {
            return Ok(None);
        }
        return Err(failed(format!("ended with {}; the controller's log has its message", output.status)));
    }
    let field = |name: &str| login.as_object()?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name))?.1.as_str();
    match (field("Username"), field("Secret")) {
        (Some("<token>"), Some(token)) => Ok(Some(Credential::RefreshToken(token.into()))),
        (Some(user), Some(secret)) => Ok((!secret.is_empty()).then(|| Credential::password(user, secret))),
        _ => Err(failed("printed no JSON with Username and Secret".to_owned())),
    }
}
