//! A project on `konfidence dev`, and what one call costs there.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use konfidence_kube::store::KubeStore;
use konfidence_sdk::project::{Place, Project};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::sleep;

use super::lists::Call;
use crate::BenchResult;

/// The server is at rest if it uses less than a quarter of a processor for this time.
const REST: Duration = Duration::from_millis(40);

/// The processor time of each thread. That of a whole process is known only to ten milliseconds.
#[derive(Default)]
struct Threads(BTreeMap<PathBuf, Duration>);

impl Threads {
    fn of(processes: [u32; 2]) -> Self {
        let threads = processes.into_iter().flat_map(|id| std::fs::read_dir(format!("/proc/{id}/task"))).flatten();
        let times = threads.flatten().filter_map(|thread| {
            let times = std::fs::read_to_string(thread.path().join("schedstat")).ok()?;
            Some((thread.path(), Duration::from_nanos(times.split(' ').next()?.parse().ok()?)))
        });
        Self(times.collect())
    }

    fn time_since(&self, processes: [u32; 2]) -> Duration {
        let before = |thread: &PathBuf| self.0.get(thread).copied().unwrap_or_default();
        Self::of(processes).0.iter().map(|(thread, now)| now.saturating_sub(before(thread))).sum()
    }
}

pub(super) struct Shop {
    server: Child,
    folder: TempDir,
    konfidence: PathBuf,
    console: String,
    project: Project<KubeStore>,
}

impl Shop {
    pub(super) async fn start(konfidence: &Path, apps: u32) -> BenchResult<Self> {
        let folder = tempfile::tempdir()?;
        let mut script = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("gated-shop.sh"));
        script.arg(konfidence).arg(folder.path()).arg(apps.to_string()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut server = script.spawn()?;
        let mut lines = BufReader::new(server.stdout.take().ok_or("the script has no output")?).lines();
        lines.next_line().await?.ok_or("the project was not prepared")?;
        let log = std::fs::read_to_string(folder.path().join("log"))?;
        let address = |name| log.lines().find_map(|line| line.strip_prefix(name)).ok_or("the server names no address");
        let client = kube::Client::try_from(kube::Config::new(address("ready: ")?.parse()?))?;
        let (console, project) =
            (address("console: http://")?.into(), Project::open(KubeStore::direct(client), "shop"));
        Ok(Self { server, folder, konfidence: konfidence.into(), console, project })
    }

    /// Returns the processor seconds of `call` for `app`, which begins when the server is at rest.
    pub(super) async fn cost(&self, call: &Call, app: &str) -> BenchResult<f64> {
        let code = match call {
            Call::Command(line, _) if line.contains("--code CODE") => {
                self.project.review_stage("prod", &[]).await?.code
            }
            Call::Command(line, _) if line.contains("--version CODE") => {
                let mut reviews = self.project.candidates(Place { landscape: "staging", name: app }).await?;
                reviews.pop().ok_or("nothing waits")?.version
            }
            _ => String::new(),
        };
        let processes = [self.server.id().ok_or("the server has ended")?, std::process::id()];
        let mut before = Threads::default();
        while before.time_since(processes) > REST / 4 {
            before = Threads::of(processes);
            sleep(REST).await;
        }
        let before = Threads::of(processes);
        let of_command = match call {
            Call::Command(line, status) => self.run(&line.replace("CODE", &code).replace("APP", app), *status).await,
            Call::Page(path) => self.get(&path.replace("APP", app)).await.map(|()| 0.0),
            Call::Method(_, method) => method(&self.project, app).await.map(|()| 0.0),
        };
        Ok(of_command? + before.time_since(processes).as_secs_f64())
    }

    /// Runs the command, and returns the processor seconds of it and its git.
    async fn run(&self, line: &str, status: i32) -> BenchResult<f64> {
        let home = self.folder.path();
        let mut command = Command::new("bash");
        command.args(["-c", r#"TIMEFORMAT='%3U %3S'; time "$0" "$@""#]).arg(&self.konfidence).args(line.split(' '));
        command.current_dir(home.join("team")).env("HOME", home).env("KUBECONFIG", home.join("kubeconfig"));
        let output = command.env("LC_ALL", "C").output().await?;
        let errors = String::from_utf8_lossy(&output.stderr);
        let times = errors.lines().last().filter(|_| output.status.code() == Some(status));
        let times = times.ok_or_else(|| format!("{}: {errors}", output.status))?;
        Ok(times.split(' ').map(str::parse::<f64>).sum::<Result<_, _>>()?)
    }

    async fn get(&self, path: &str) -> BenchResult {
        let (host, mut response) = (&self.console, Vec::new());
        let mut stream = TcpStream::connect(host).await?;
        stream
            .write_all(format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n").as_bytes())
            .await?;
        stream.read_to_end(&mut response).await?;
        if response.starts_with(b"HTTP/1.1 200") {
            return Ok(());
        }
        Err(format!("{:.300}", String::from_utf8_lossy(&response)).into())
    }
}
