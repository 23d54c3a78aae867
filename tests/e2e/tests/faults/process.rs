//! Controllers as child processes: this binary again, running what `konfidence-controllers` runs, with a shifted clock.

use std::fs::{self, File};
use std::process::{ExitCode, Stdio};
use std::sync::Arc;

use clap::{Parser, ValueEnum};
use e2e::{ShiftedClock, until};
use jiff::SignedDuration;
use konfidence_controllers::arguments::{Arguments, DomainName};
use kube::{Client, Config};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio_util::sync::DropGuard;

use crate::proxy::Proxy;

/// The name under which this binary runs the controllers.
pub(crate) const NAME: &str = "tested-controllers";

#[derive(Parser)]
struct Cli {
    #[arg(long, default_value_t = 0)]
    minutes_ahead: i64,
    #[command(flatten)]
    arguments: Arguments,
}

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn act_as_controllers() -> ExitCode {
    // The pipe closes however the test ends.
    std::thread::spawn(|| {
        _ = std::io::stdin().read_line(&mut String::new());
        std::process::exit(1)
    });
    let (cli, clock) = (Cli::parse(), ShiftedClock::default());
    clock.advance(SignedDuration::from_mins(cli.minutes_ahead));
    cli.arguments.run_with_clock(DomainName::value_variants().to_vec(), Arc::new(clock)).await
}

pub(crate) struct Process {
    pub(crate) proxy: Arc<Proxy>,
    child: Child,
    directory: TempDir,
    _serving: DropGuard,
}

impl Process {
    pub(crate) async fn start(upstream: &Client, flags: &[&str]) -> Self {
        let (proxy, directory) = (Arc::new(Proxy::default()), tempfile::tempdir().unwrap());
        let (url, serving) = proxy.serve(upstream).await;
        let kubeconfig = json!({
            "current-context": "proxy",
            "clusters": [{"name": "proxy", "cluster": {"server": url}}],
            "contexts": [{"name": "proxy", "context": {"cluster": "proxy", "namespace": e2e::NAMESPACE}}],
        });
        fs::write(directory.path().join("kubeconfig"), kubeconfig.to_string()).unwrap();
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.arg0(NAME).args(["--listen=127.0.0.1:0", "--lease-seconds=15"]).args(flags);
        command.env_clear().env("KUBECONFIG", directory.path().join("kubeconfig"));
        command.stdin(Stdio::piped()).stderr(File::create(directory.path().join("log")).unwrap());
        Self { proxy, child: command.kill_on_drop(true).spawn().unwrap(), directory, _serving: serving }
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).unwrap()
    }

    /// Waits until the page at `path` has `before` + name + `after` for each domain.
    async fn reports(&self, path: &str, before: &str, after: &str) {
        until("it has started", async || self.log().contains('\n')).await;
        let first: Value = serde_json::from_str(self.log().lines().next().unwrap()).unwrap();
        let url = format!("http://{}", first["fields"]["address"].as_str().unwrap());
        let client = konfidence_kube::client::connect(Config::new(url.parse().unwrap())).unwrap();
        until(path, async || {
            tokio::time::sleep(crate::world::TICK).await;
            let page =
                client.request_text(http::Request::get(path).body(Vec::new()).unwrap()).await.unwrap_or_default();
            ["promotion", "landscape", "upgrade"]
                .iter()
                .all(|domain| page.contains(&format!("{before}{domain}{after}")))
        })
        .await;
    }

    /// Waits until its caches are filled and it has read the leases.
    pub(crate) async fn stands_by(&self) {
        self.reports("/readyz", "[+] ", "/lease").await;
    }

    /// Waits until it has reconciled in every domain.
    pub(crate) async fn works(&self) {
        self.reports("/metrics", "konfidence_reconciles_total{domain=\"", "").await;
    }

    pub(crate) async fn signal(&self, signal: &str) {
        let sent = Command::new("kill").args([signal, &self.child.id().unwrap().to_string()]).status().await;
        assert!(sent.unwrap().success());
    }

    pub(crate) async fn stop(mut self) {
        let _open = self.child.stdin.take();
        self.signal("-TERM").await;
        assert!(self.child.wait().await.unwrap().success());
    }

    pub(crate) async fn kill(mut self) {
        assert_eq!(self.child.try_wait().unwrap(), None, "it has ended by itself");
        self.child.kill().await.unwrap();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("exit status of a process: {:?}", self.child.try_wait());
            let log = self.log();
            eprintln!("the end of a log, newest first:\n{}", log.lines().rev().take(20).collect::<Vec<_>>().join("\n"));
        }
    }
}
