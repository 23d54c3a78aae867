//! One API server with its etcd and its controller manager, in a directory of its own.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::build::Binaries;
use crate::process::{Supervised, detached, kill};
use crate::{Error, PATIENCE, Role, build, network};

/// Time after which a missing process counts as exited.
const STARTED_WITHIN: Duration = Duration::from_secs(30);

/// The durability of writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disk {
    /// No `fsync`: a crash of the machine loses writes. For tests.
    Unsynced,
    /// `fsync`, as in production. For measurements.
    Synced,
}

/// A running server. It stops with this value, and with the process that holds it.
#[derive(Debug)]
pub struct Server {
    /// In the order in which they have to stop: an API server without its etcd is slow to exit.
    processes: Vec<Supervised>,
    directory: tempfile::TempDir,
    binaries: Binaries,
    layout: Layout,
}

impl Server {
    /// Builds what is missing, starts everything on free loopback ports, and waits for `/readyz`.
    ///
    /// # Errors
    /// [`Error::Build`], or [`Error::Start`] with the end of the logs.
    pub fn start(disk: Disk) -> Result<Self, Error> {
        Self::start_with(disk, &[])
    }

    /// Starts as [`start`](Self::start) does, with further flags for kube-apiserver.
    pub fn start_with(disk: Disk, flags: &[&str]) -> Result<Self, Error> {
        let binaries = build()?;
        let directory = tempfile::Builder::new()
            .prefix("konfidence-apiserver-")
            .tempdir()
            .map_err(Error::file("make a directory for the API server"))?;
        // Without a default route, kube-apiserver finds no address by itself.
        let address = network::is_entered().then(|| format!("--advertise-address={}", network::ADDRESS));
        let flags = flags.iter().map(ToString::to_string).chain(address).collect();
        let layout = Layout { flags, ..Layout::write(directory.path(), disk)? };
        let mut server = Self { processes: Vec::new(), directory, binaries, layout };
        server.while_stopped(|_| ()).map(|()| server)
    }

    /// Stops all processes, lets `change` copy, replace or remove the folder of etcd, and starts them on the same ports.
    pub fn while_stopped(&mut self, change: impl FnOnce(&Path)) -> Result<(), Error> {
        self.processes.clear();
        change(&self.directory.path().join("etcd"));
        for (name, binary, arguments) in self.layout.commands(&self.binaries) {
            self.processes.insert(0, Supervised::start(&binary, &arguments, &self.layout.log(name))?);
            if name == "kube-apiserver" {
                self.layout.wait_until_ready(&self.binaries)?;
            }
        }
        Ok(())
    }

    /// Kills kube-apiserver, starts it again on the same port and etcd, and waits for `/readyz`.
    pub fn restart(&mut self) -> Result<(), Error> {
        let [_, (name, binary, arguments), _] = self.layout.commands(&self.binaries);
        drop(self.processes.remove(1));
        self.processes.insert(1, Supervised::start(&binary, &arguments, &self.layout.log(name))?);
        self.layout.wait_until_ready(&self.binaries)
    }

    /// Returns the path of a role's kubeconfig.
    pub fn kubeconfig(&self, role: Role) -> PathBuf {
        kubeconfig(self.directory.path(), role)
    }

    /// Returns `https://127.0.0.1:<port>`.
    pub fn url(&self) -> String {
        format!("https://127.0.0.1:{}", self.layout.port)
    }

    /// Returns the path of the server's PEM certificate.
    pub fn certificate(&self) -> PathBuf {
        certificate(self.directory.path())
    }

    /// Returns the binaries that it runs.
    pub fn binaries(&self) -> &Binaries {
        &self.binaries
    }

    /// Returns the URL of etcd, which needs no credentials.
    pub fn etcd_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.layout.client)
    }

    /// Returns the process ids of etcd and of the API server.
    ///
    /// # Errors
    /// [`Error::Start`] when one of them is gone.
    pub fn process_ids(&self) -> Result<[u32; 2], Error> {
        let of = |name: &str| {
            process_id(self.directory.path(), name).ok_or_else(|| Error::Start(format!("{name} does not run any more")))
        };
        Ok([of("etcd")?, of("kube-apiserver")?])
    }
}

/// Starts a detached server with its files in `directory`.
///
/// # Errors
/// [`Error::Start`] when one runs from there already, else as [`Server::start`].
pub fn up(directory: &Path) -> Result<(), Error> {
    let state = directory.join(STATE);
    if state.exists() {
        return Err(Error::Start(format!(
            "{} says that a server was started from there; stop it with `cargo xtask apiserver down`",
            state.display()
        )));
    }
    let binaries = build()?;
    let layout = Layout::write(directory, Disk::Unsynced)?;
    let mut started: Vec<Value> = Vec::new();
    for (name, binary, arguments) in layout.commands(&binaries) {
        let process = detached(&binary, &arguments, &layout.log(name))?;
        started.insert(0, json!({"process": process, "binary": binary}));
        fs::write(&state, Value::from(started.clone()).to_string())
            .map_err(Error::file("write the list of processes"))?;
        if name == "kube-apiserver" {
            layout.wait_until_ready(&binaries)?;
        }
    }
    Ok(())
}

/// Stops what [`up`] started from `directory`, and removes its files. Returns whether there was a server.
///
/// # Errors
/// [`Error::File`] when the list of processes cannot be read or the files not be removed.
pub fn down(directory: &Path) -> Result<bool, Error> {
    let state = directory.join(STATE);
    if !state.exists() {
        return Ok(false);
    }
    let text = fs::read_to_string(&state).map_err(Error::file(format!("read {}", state.display())))?;
    let started: Vec<Value> = serde_json::from_str(&text)
        .map_err(|error| Error::Start(format!("{} is no list of processes: {error}", state.display())))?;
    for entry in started {
        let process = entry["process"].as_u64().and_then(|process| u32::try_from(process).ok());
        if let (Some(process), Some(binary)) = (process, entry["binary"].as_str()) {
            kill(process, Path::new(binary));
        }
    }
    fs::remove_dir_all(directory).map_err(Error::file(format!("remove {}", directory.display())))?;
    Ok(true)
}

const STATE: &str = "processes.json";

/// The files and ports of one server.
#[derive(Debug)]
struct Layout {
    /// Further flags of kube-apiserver.
    flags: Vec<String>,
    directory: PathBuf,
    disk: Disk,
    port: u16,
    client: u16,
    peer: u16,
}

impl Layout {
    fn write(directory: &Path, disk: Disk) -> Result<Self, Error> {
        let directory = std::path::absolute(directory).map_err(Error::file("find the directory of the API server"))?;
        let [port, client, peer] = free_ports()?;
        fs::create_dir_all(&directory).map_err(Error::file(format!("create {}", directory.display())))?;
        let write = |name: &str, text: String| {
            let path = directory.join(name);
            fs::write(&path, text).map_err(Error::file(format!("write {}", path.display())))
        };
        let key = rcgen::KeyPair::generate().map_err(|error| Error::Start(format!("no key is made: {error}")))?;
        write("service-accounts.key", key.serialize_pem())?;
        write("service-accounts.pub", key.public_key_pem())?;
        write("tokens.csv", Role::ALL.map(Role::line).concat())?;
        for role in Role::ALL {
            write(&format!("{}.kubeconfig", role.user()), client_config(&directory, port, role).to_string())?;
        }
        Ok(Self { flags: Vec::new(), directory, disk, port, client, peer })
    }

    fn log(&self, name: &str) -> PathBuf {
        self.directory.join(format!("{name}.log"))
    }

    /// Returns name, binary and arguments of each process, in starting order.
    fn commands(&self, binaries: &Binaries) -> [(&'static str, PathBuf, Vec<String>); 3] {
        let path = |name: &str| self.directory.join(name).display().to_string();
        let Self { port, client, peer, .. } = self;
        let mut etcd = vec![
            format!("--data-dir={}", path("etcd")),
            format!("--listen-client-urls=http://127.0.0.1:{client}"),
            format!("--advertise-client-urls=http://127.0.0.1:{client}"),
            format!("--listen-peer-urls=http://127.0.0.1:{peer}"),
            format!("--initial-advertise-peer-urls=http://127.0.0.1:{peer}"),
            format!("--initial-cluster=default=http://127.0.0.1:{peer}"),
        ];
        if self.disk == Disk::Unsynced {
            etcd.push("--unsafe-no-fsync".to_owned());
        }
        let api_server = vec![
            format!("--etcd-servers=http://127.0.0.1:{client}"),
            format!("--secure-port={port}"),
            "--bind-address=127.0.0.1".to_owned(),
            format!("--cert-dir={}", path("certificates")),
            "--service-account-issuer=https://kubernetes.default.svc".to_owned(),
            format!("--service-account-key-file={}", path("service-accounts.pub")),
            format!("--service-account-signing-key-file={}", path("service-accounts.key")),
            "--service-cluster-ip-range=10.0.0.0/24".to_owned(),
            "--authorization-mode=RBAC".to_owned(),
            format!("--token-auth-file={}", path("tokens.csv")),
            "--disable-admission-plugins=ServiceAccount".to_owned(),
        ];
        let controllers = vec![
            format!("--kubeconfig={}", kubeconfig(&self.directory, Role::Admin).display()),
            "--controllers=garbage-collector-controller,namespace-controller,clusterrole-aggregation-controller"
                .to_owned(),
            "--controllers=serviceaccount-token-controller".to_owned(),
            format!("--service-account-private-key-file={}", path("service-accounts.key")),
            "--leader-elect=false".to_owned(),
            // As in a cluster: the administrator is exempt from the admission policies.
            "--use-service-account-credentials=true".to_owned(),
            "--secure-port=0".to_owned(),
        ];
        [
            ("etcd", binaries.etcd(), etcd),
            ("kube-apiserver", binaries.kube_apiserver(), [api_server, self.flags.clone()].concat()),
            ("kube-controller-manager", binaries.kube_controller_manager(), controllers),
        ]
    }

    fn wait_until_ready(&self, binaries: &Binaries) -> Result<(), Error> {
        #[allow(clippy::disallowed_methods, reason = "waits for a process outside of any runtime")]
        let since = Instant::now();
        loop {
            let asked = Command::new(binaries.kubectl())
                .arg("--kubeconfig")
                .arg(kubeconfig(&self.directory, Role::Admin))
                .args(["get", "--raw", "/readyz", "--request-timeout=1m"])
                .output();
            if asked.is_ok_and(|output| output.status.success()) {
                return Ok(());
            }
            let gone = since.elapsed() > STARTED_WITHIN
                && ["etcd", "kube-apiserver"].iter().any(|name| process_id(&self.directory, name).is_none());
            if gone || since.elapsed() > PATIENCE {
                let ends = ["etcd", "kube-apiserver"].map(|name| end_of(&self.log(name))).join("\n");
                let waited = since.elapsed().as_secs();
                return Err(Error::Start(format!("the API server is not ready after {waited} s:\n{ends}")));
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

fn kubeconfig(directory: &Path, role: Role) -> PathBuf {
    directory.join(format!("{}.kubeconfig", role.user()))
}

fn certificate(directory: &Path) -> PathBuf {
    directory.join("certificates/apiserver.crt")
}

/// Returns a kubeconfig. The server's certificate is self-signed, so it is its own authority.
fn client_config(directory: &Path, port: u16, role: Role) -> Value {
    let cluster = json!({
        "server": format!("https://127.0.0.1:{port}"),
        "certificate-authority": certificate(directory),
    });
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": role.user(), "user": {"token": role.token()}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": role.user()}}],
        "current-context": "test",
    })
}

/// Returns free ports, and none twice in this process: a port looks free until its server has started, and two API
/// servers that got one port for etcd would share their objects.
pub(crate) fn free_ports<const N: usize>() -> Result<[u16; N], Error> {
    static GIVEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    let mut given = GIVEN.lock().unwrap_or_else(PoisonError::into_inner);
    let mut ports = [0; N];
    for port in &mut ports {
        while *port == 0 || !given.insert(*port) {
            let address = TcpListener::bind(("127.0.0.1", 0)).and_then(|listener| listener.local_addr());
            *port = address.map_err(Error::file("find a free port"))?.port();
        }
    }
    Ok(ports)
}

fn end_of(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    let last = lines.len().saturating_sub(10);
    format!("{}:\n{}", log.display(), lines.get(last..).unwrap_or_default().join("\n"))
}

/// Returns the id of the process that runs `binary` with `directory` in its arguments.
fn process_id(directory: &Path, binary: &str) -> Option<u32> {
    let directory = directory.display().to_string();
    for entry in fs::read_dir("/proc").ok()?.flatten() {
        let runs =
            fs::read_link(entry.path().join("exe")).is_ok_and(|exe| exe.file_name().is_some_and(|name| name == binary));
        let arguments = fs::read(entry.path().join("cmdline")).unwrap_or_default();
        if runs && String::from_utf8_lossy(&arguments).contains(&directory) {
            return entry.file_name().to_str()?.parse().ok();
        }
    }
    None
}
