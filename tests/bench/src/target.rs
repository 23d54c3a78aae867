//! Servers that are measured: start, address and memory.

use std::process::Stdio;
use std::sync::Arc;

use clap::ValueEnum;
use konfidence_sdk::registry::ExposeSecret;
use kube::client::ConfigExt;
use real_apiserver::{Disk, Role, Server, has_pinned};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::{BenchResult, failed};

/// A kind of server, which is a column of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Kind {
    #[value(skip)]
    Floor,
    Memory,
    Durable,
    Real,
}

impl Kind {
    pub(crate) const ALL: [Self; 4] = [Self::Floor, Self::Memory, Self::Durable, Self::Real];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Floor => "floor",
            Self::Memory => "memory",
            Self::Durable => "durable",
            Self::Real => "real",
        }
    }
}

/// A running server.
pub(crate) struct Target {
    pub(crate) kind: Kind,
    pub(crate) address: Address,
    process: Process,
}

/// Address of a server.
#[derive(Clone)]
pub(crate) struct Address {
    /// Host and port: `127.0.0.1:4711`.
    pub(crate) authority: String,
    /// Value of the header, `Bearer …`; empty: none.
    pub(crate) authorization: String,
    /// Configuration for a server that requires TLS.
    pub(crate) tls: Option<Arc<rustls::ClientConfig>>,
}

impl Address {
    /// Returns the address of a server without TLS and credentials.
    pub(crate) fn plain(url: &str) -> Self {
        Self { authority: url.trim_start_matches("http://").to_owned(), authorization: String::new(), tls: None }
    }

    /// Returns the address of a [`Target::location`].
    pub(crate) async fn of(location: &str) -> BenchResult<Self> {
        if location.starts_with("http://") {
            return Ok(Self::plain(location));
        }
        let config = config(location).await?;
        let mut tls = config.rustls_client_config()?;
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        let token = config.auth_info.token.as_ref().ok_or("the kubeconfig has no token")?;
        Ok(Self {
            authority: config.cluster_url.authority().ok_or("the server has no address")?.to_string(),
            authorization: format!("Bearer {}", token.expose_secret()),
            tls: Some(Arc::new(tls)),
        })
    }
}

enum Process {
    Ours { child: Child, _directory: Option<tempfile::TempDir> },
    Real(Server),
}

impl Target {
    /// Starts a server; `None` if the real one cannot be built.
    pub(crate) async fn start(kind: Kind) -> BenchResult<Option<Self>> {
        let broken = failed(kind.name());
        if kind == Kind::Real {
            if !has_pinned() {
                return Ok(None);
            }
            let server = tokio::task::spawn_blocking(|| Server::start(Disk::Synced)).await;
            let server = server.map_err(|error| broken(&error))?.map_err(|error| broken(&error))?;
            let address = Address::of(&server.kubeconfig(Role::Admin).to_string_lossy()).await?;
            return Ok(Some(Self { kind, address, process: Process::Real(server) }));
        }
        let program = std::env::current_exe().map_err(|error| broken(&error))?;
        let directory = match kind {
            // Beside the program, on a disk: the system's folder for temporary files may be in memory.
            Kind::Durable => {
                let folder = program.parent().map_or_else(|| ".".into(), std::path::Path::to_path_buf);
                Some(tempfile::tempdir_in(folder).map_err(|error| broken(&error))?)
            }
            _ => None,
        };
        let mut command = Command::new(&program);
        command.args(["serve", kind.name()]).args(directory.as_ref().map(tempfile::TempDir::path));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().map_err(|error| broken(&error))?;
        let stdout = child.stdout.take().ok_or_else(|| broken(&"it has no output"))?;
        let url = BufReader::new(stdout).lines().next_line().await.map_err(|error| broken(&error))?;
        let url = url.ok_or_else(|| broken(&"it does not start"))?;
        let address = Address::plain(&url);
        Ok(Some(Self { kind, address, process: Process::Ours { child, _directory: directory } }))
    }

    /// Returns the resident memory of all its processes, in bytes.
    pub(crate) fn resident_memory(&self) -> BenchResult<u64> {
        let broken = failed("memory");
        match &self.process {
            Process::Real(server) => server.process_ids()?.into_iter().map(|id| memory(id, "VmRSS:")).sum(),
            Process::Ours { child, .. } => memory(child.id().ok_or_else(|| broken(&"the server has ended"))?, "VmRSS:"),
        }
    }

    /// Returns the real server, if it is that.
    pub(crate) fn real(&self) -> BenchResult<&Server> {
        if let Process::Real(server) = &self.process {
            Ok(server)
        } else {
            Err("the server is not the real one".into())
        }
    }

    /// Returns the argument of [`config`] for this server.
    pub(crate) fn location(&self) -> String {
        match &self.process {
            Process::Real(server) => server.kubeconfig(Role::Admin).display().to_string(),
            Process::Ours { .. } => format!("http://{}", self.address.authority),
        }
    }
}

/// Returns the configuration of a client from a URL or the path of a kubeconfig.
pub(crate) async fn config(location: &str) -> BenchResult<kube::Config> {
    if location.starts_with("http://") {
        return Ok(kube::Config::new(location.parse()?));
    }
    let kubeconfig = kube::config::Kubeconfig::read_from(location)?;
    let mut config =
        kube::Config::from_custom_kubeconfig(kubeconfig, &kube::config::KubeConfigOptions::default()).await?;
    // kube would take a proxy from the environment, also for this machine.
    config.proxy_url = None;
    Ok(config)
}

/// Returns the time for which the living threads of a process have run. Its own total counts only ticks of 10 ms.
pub(crate) fn cpu_seconds(process: u32) -> BenchResult<f64> {
    let threads = std::fs::read_dir(format!("/proc/{process}/task"))?.flatten();
    let lines = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("schedstat")).ok());
    let nanoseconds = lines.filter_map(|line| line.split(' ').next()?.parse::<f64>().ok()).reduce(|a, b| a + b);
    Ok(nanoseconds.ok_or("the kernel reports no scheduler statistics")? / 1e9)
}

/// Returns a size from the status of a process, in bytes.
pub(crate) fn memory(process: u32, field: &str) -> BenchResult<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field)).ok_or_else(|| format!("{field} is missing"))?;
    Ok(line.trim().trim_end_matches(" kB").parse::<u64>()? * 1024)
}
