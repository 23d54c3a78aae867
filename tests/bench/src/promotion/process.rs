//! The measured processes, seen from outside: through `/proc`, their metrics and their log.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use tempfile::NamedTempFile;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

use super::api::TIMEOUT;
use super::cluster::Cluster;
use crate::client::{Connection, field};
use crate::target::{Address, cpu_seconds, memory};
use crate::{BenchResult, failed};

/// Prefix of the metrics that count passes over configs.
pub(crate) const RECONCILES: &str = "konfidence_reconciles_total{domain=\"promotion\"";

/// Polls until `condition` holds.
pub(crate) async fn until(what: &str, mut condition: impl AsyncFnMut() -> BenchResult<bool>) -> BenchResult {
    let begin = Instant::now();
    while !condition().await? {
        if begin.elapsed() > TIMEOUT {
            return Err(format!("timed out waiting until {what}").into());
        }
        sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}

/// Waits until a process uses less than a twentieth of a processor.
pub(crate) async fn until_idle(process: u32) -> BenchResult {
    until("a process is idle", async || {
        let before = cpu_seconds(process)?;
        sleep(Duration::from_millis(200)).await;
        Ok(cpu_seconds(process)? - before < 0.01)
    })
    .await
}

/// Starts the bare client, and waits until it watches.
pub(crate) async fn start_bare(arguments: &[&str]) -> BenchResult<Child> {
    start_helper("bare", arguments).await
}

/// Starts the bare client of a hidden command of this program, and waits until it watches.
pub(crate) async fn start_helper(name: &str, arguments: &[&str]) -> BenchResult<Child> {
    let mut command = Command::new(std::env::current_exe()?);
    let mut child = command.arg(name).args(arguments).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let output = child.stdout.take().ok_or("the bare client has no output")?;
    BufReader::new(output).lines().next_line().await?.ok_or("the bare client does not start")?;
    Ok(child)
}

/// A process of `konfidence-controllers`, with all domains.
pub(crate) struct Controllers {
    pub(crate) id: u32,
    child: Child,
    log: NamedTempFile,
    http: Connection,
}

impl Controllers {
    /// Starts it with further variables in its environment, and waits until it is at rest.
    pub(crate) async fn start(cluster: &Cluster, environment: &[(&str, &str)]) -> BenchResult<Self> {
        let mut controllers = Self::spawn(cluster, environment).await?;
        controllers.settle().await?;
        Ok(controllers)
    }

    /// Starts it, and waits only until it listens.
    pub(crate) async fn spawn(cluster: &Cluster, environment: &[(&str, &str)]) -> BenchResult<Self> {
        let (log, mut command) = (NamedTempFile::new()?, Command::new(&cluster.binary));
        command.env_clear().env("KUBECONFIG", cluster.kubeconfig()).envs(environment.iter().copied());
        command.arg("--listen=127.0.0.1:0").stderr(log.reopen()?).kill_on_drop(true);
        let mut child = command.spawn().map_err(|error| failed(&cluster.binary.to_string_lossy())(&error))?;
        let mut address = None;
        until("the controllers listen", async || {
            address = field(&fs::read(&log)?, "address").map(Address::plain);
            Ok(address.is_some() || child.try_wait()?.is_some())
        })
        .await?;
        let (Some(address), Some(id)) = (address, child.id()) else { return Err(fs::read_to_string(&log)?.into()) };
        Ok(Self { id, child, log, http: Connection::open(&address).await? })
    }

    /// Waits until its caches are filled.
    pub(crate) async fn until_ready(&mut self) -> BenchResult {
        until("the controllers are ready", async || Ok(self.http.get("/readyz").await.is_ok())).await
    }

    /// Waits for the end of start-up. Fails if it wrote: then the stored flows are not as the controllers leave them.
    pub(crate) async fn settle(&mut self) -> BenchResult {
        self.until_ready().await?;
        until_idle(self.id).await?;
        let writes = self.metric("konfidence_write_requests_total").await?;
        if writes > 0.0 { Err(format!("{writes} writes to flows that should be at rest").into()) } else { Ok(()) }
    }

    /// Returns the sum of the metrics that begin with `prefix`.
    pub(crate) async fn metric(&mut self, prefix: &str) -> BenchResult<f64> {
        let text = self.http.get("/metrics").await?;
        let lines = std::str::from_utf8(&text)?.lines().filter(|line| line.starts_with(prefix));
        let values = lines.filter_map(|line| line.rsplit(' ').next()).map(str::parse::<f64>);
        // An empty sum is -0.
        Ok(values.sum::<Result<f64, _>>()? + 0.0)
    }

    /// Returns the number of entries that it has read from caches, if it logs them.
    pub(crate) fn entries_read(&self) -> BenchResult<f64> {
        let log = fs::read_to_string(&self.log)?;
        let counts = log.split("\"entries\":").skip(1).filter_map(|rest| rest.split([',', '}']).next());
        Ok(counts.map(str::parse::<f64>).sum::<Result<_, _>>()?)
    }

    /// Returns a size from its status, such as `VmRSS:`.
    pub(crate) fn megabytes(&self, field: &str) -> BenchResult<f64> {
        Ok(memory(self.id, field)? as f64 / 1e6)
    }

    /// Stops it gracefully, so that the next one gets the leases at once.
    pub(crate) async fn stop(mut self) -> BenchResult {
        drop(self.http);
        Command::new("kill").arg(self.id.to_string()).status().await?;
        Ok(self.child.wait().await.map(drop)?)
    }
}
