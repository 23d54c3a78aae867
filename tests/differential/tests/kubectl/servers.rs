//! The two servers, and the execution of commands against each.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use konfidence_apiserver::ApiServer;
use real_apiserver::{Real, Role, Server, real_pinned, tools};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::kubectl::repository;
use crate::kubectl::text;
use crate::kubectl::transcript::{Case, Step};

/// Timeout for a command, in seconds.
const TIMEOUT: &str = "300";

/// The embedded API on a port, and the real one.
pub(crate) struct Servers {
    /// Kubeconfigs of the embedded and the real server.
    configs: [Value; 2],
    real: &'static Server,
    directory: TempDir,
}

impl Servers {
    /// Starts both servers; prints why and returns `None` if kubectl or the real server is unavailable.
    pub(crate) fn start() -> Option<Self> {
        if !tools::has(&["kubectl"], "the comparison of kubectl's output") {
            return None;
        }
        let real = match real_pinned()? {
            Real::Own(server) => server,
            Real::Users(_) => {
                eprintln!("SKIPPED on a user's cluster: the cases make namespaces and definitions of their own");
                return None;
            }
        };
        let config = fs::read_to_string(real.kubeconfig(Role::Admin)).expect("a configuration");
        let real_config: Value = serde_json::from_str(&config).expect("JSON");
        let mut embedded = real_config.clone();
        embedded["clusters"][0]["cluster"] = json!({"server": serve()});
        let directory = tempfile::Builder::new().prefix("kc-").tempdir().expect("a directory");
        Some(Self { configs: [embedded, real_config], real, directory })
    }

    /// Creates the definitions and a namespace for each case, and waits until the definitions are published.
    pub(crate) fn prepare(&self, cases: &[Case]) {
        let namespace =
            |case: &Case| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": case.namespace()}});
        let namespaces: String = cases.iter().map(|case| namespace(case).to_string() + "\n").collect();
        let directory = self.directory.path();
        fs::write(directory.join("namespaces.json"), namespaces).expect("written");
        for server in 0..2 {
            let done = self.shell(false, server, "default", directory, include_str!("../../kubectl/setup.sh"));
            assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
        }
    }

    /// Runs a case and returns, for each server, the comparable outcome of each command.
    pub(crate) fn run(&self, case: &Case) -> [Vec<String>; 2] {
        std::thread::scope(|scope| {
            [0, 1].map(|server| scope.spawn(move || self.run_on(server, case))).map(|run| run.join().expect("no panic"))
        })
    }

    fn run_on(&self, server: usize, case: &Case) -> Vec<String> {
        let namespace = case.namespace();
        let directory = self.directory.path().join(format!("{namespace}-{server}"));
        fs::create_dir_all(&directory).expect("a directory");
        let mut outcomes = Vec::new();
        for step in &case.steps {
            match step {
                Step::File { name, content } => {
                    let path = directory.join(name);
                    fs::write(&path, content).expect("written");
                    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("executable");
                }
                Step::Run { command, .. } => {
                    let output = self.shell(case.file == "everyday", server, &namespace, &directory, command);
                    assert_ne!(output.status.code(), Some(124), "timed out: {command}");
                    outcomes.push(text::outcome(&output));
                }
            }
        }
        outcomes
    }

    /// Runs a command; `newest` selects the kubectl of the server's version.
    fn shell(&self, newest: bool, server: usize, namespace: &str, directory: &Path, command: &str) -> Output {
        let home = directory.join(".home");
        fs::create_dir_all(&home).expect("a directory");
        let mut config = self.configs[server].clone();
        config["contexts"][0]["context"]["namespace"] = namespace.into();
        fs::write(home.join("config"), config.to_string()).expect("written");
        let mut path = tools::path().display().to_string();
        if newest {
            path = format!("{}:{path}", self.real.binaries().kubectl().parent().expect("a directory").display());
        }
        Command::new("timeout")
            .args([TIMEOUT, "sh", "-c", command])
            .current_dir(directory)
            .env("PATH", path)
            .env("HOME", &home)
            .env("KUBECONFIG", home.join("config"))
            .env("NAMESPACE", namespace)
            .env("REPOSITORY", repository())
            // Garbage collection takes a third of kubectl's run time.
            .env("GOGC", "off")
            .env("GOMEMLIMIT", "1GiB")
            .stdin(Stdio::null())
            .output()
            .expect("a shell")
    }
}

/// Starts the embedded server for the rest of the process and returns its URL.
fn serve() -> String {
    let (sender, address) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Runtime::new().expect("a runtime");
        runtime.block_on(async move {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
            sender.send(listener.local_addr().expect("an address")).expect("a receiver");
            let server = ApiServer::builder().build().expect("a server");
            server.serve(listener, std::future::pending()).await.expect("served");
        });
    });
    format!("http://{}", address.recv().expect("the server's address"))
}
