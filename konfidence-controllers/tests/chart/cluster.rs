//! A real API server, a shell to operate it, and processes that stand in for pods.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use real_apiserver::{Disk, Role, Server, tools};
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::{Instant, sleep};

/// Timeout for an expected state, generous for busy machines.
pub(crate) const TIMEOUT: Duration = real_apiserver::PATIENCE;

/// Returns whether `programs` are installed. If not, the test is skipped, or fails with `CI=true`.
pub(crate) fn has(programs: &[&str]) -> bool {
    tools::has(programs, "tests of the chart")
}

/// Runs scripts in the repository, with a folder `$T` of their own that also holds the kubeconfig.
pub(crate) struct Shell(pub(crate) TempDir);

impl Shell {
    pub(crate) fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    /// Returns the standard output, or after a failure all output.
    pub(crate) fn attempt(&self, script: &str) -> Result<String, String> {
        let (mut bash, folder) = (tools::command("bash"), self.0.path());
        bash.current_dir("..").env("T", folder).env("KUBECACHEDIR", folder).env("KUBECONFIG", folder.join("admin"));
        let output = bash.args(["-eo", "pipefail", "-c", script]).output().unwrap();
        let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        if output.status.success() { Ok(out) } else { Err(out + &err) }
    }

    pub(crate) fn run(&self, script: &str) -> String {
        self.attempt(script).unwrap_or_else(|output| panic!("{script}\n{output}"))
    }

    pub(crate) fn fails(&self, script: &str, message: &str) {
        let output = self.attempt(script).unwrap_err();
        assert!(output.contains(message), "{script}\n{output}");
    }

    /// Repeats a script until it succeeds and prints `wanted`.
    pub(crate) async fn until(&self, script: &str, wanted: &str) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match self.attempt(script) {
                Ok(output) if output.contains(wanted) => return,
                other => assert!(Instant::now() < deadline, "{script}: no {wanted} in {other:?}"),
            }
            sleep(Duration::from_millis(200)).await;
        }
    }
}

/// Returns the block of `docs/install.md` that contains `text`.
pub(crate) fn documented(text: &str) -> String {
    documented_in("install.md", text)
}

/// Returns the first block of a page that contains `text`.
pub(crate) fn documented_in(page: &str, text: &str) -> String {
    let page = fs::read_to_string(format!("../docs/{page}")).unwrap();
    let block = page.split("```").skip(1).step_by(2).find(|block| block.contains(text)).unwrap();
    block.split_once('\n').unwrap().1.to_owned()
}

pub(crate) struct Cluster {
    server: Mutex<Server>,
    pub(crate) shell: Shell,
}

impl Cluster {
    pub(crate) fn start() -> Option<Self> {
        Self::start_with(&[])
    }

    /// Starts it with further flags for kube-apiserver.
    pub(crate) fn start_with(flags: &[&str]) -> Option<Self> {
        (has(&["helm", "kubectl"]) && real_apiserver::is_available()).then(|| {
            let (server, shell) = (Server::start_with(Disk::Unsynced, flags).unwrap(), Shell::new());
            fs::copy(server.kubeconfig(Role::Admin), shell.0.path().join("admin")).unwrap();
            Self { server: Mutex::new(server), shell }
        })
    }

    pub(crate) fn server(&self) -> MutexGuard<'_, Server> {
        self.server.lock().unwrap()
    }

    /// Returns a client that impersonates `user+group+group`.
    pub(crate) async fn client(&self, who: &str) -> Client {
        let admin = Kubeconfig::read_from(self.shell.0.path().join("admin")).unwrap();
        let mut config = Config::from_custom_kubeconfig(admin, &KubeConfigOptions::default()).await.unwrap();
        let mut names = who.split('+').map(str::to_owned);
        config.auth_info.impersonate = names.next();
        config.auth_info.impersonate_groups = Some(names.collect());
        Client::try_from(config).unwrap()
    }

    fn pod_spec(&self, namespace: &str, name: &str) -> Value {
        let get = format!("kubectl -n {namespace} get deploy {name} -o jsonpath={{.spec.template.spec}}");
        serde_json::from_str(&self.shell.run(&get)).unwrap()
    }

    /// Returns a kubeconfig for the service account of an installed Deployment.
    pub(crate) fn account(&self, namespace: &str, name: &str) -> PathBuf {
        let spec = self.pod_spec(namespace, name);
        let token = self.shell.run(&format!("kubectl -n {namespace} create token {}", spec["serviceAccountName"]));
        let admin = fs::read_to_string(self.shell.0.path().join("admin")).unwrap();
        let kubeconfig = self.shell.0.path().join(format!("{namespace}.{name}"));
        fs::write(&kubeconfig, admin.replace(&Role::Admin.token(), token.trim())).unwrap();
        kubeconfig
    }

    /// Starts the binary with the arguments, environment and service account of an installed Deployment.
    pub(crate) async fn pod(&self, namespace: &str, name: &str) -> Pod {
        self.container(namespace, name).start(&self.account(namespace, name)).await
    }

    /// Returns the container of an installed Deployment. Its Secrets are mounted below `$T`.
    pub(crate) fn container(&self, namespace: &str, name: &str) -> Container {
        let pod = self.pod_spec(namespace, name);
        let (spec, mut mounts) = (pod["containers"][0].clone(), Vec::new());
        for mount in items(&spec["volumeMounts"]) {
            let volume = items(&pod["volumes"]).find(|volume| volume["name"] == mount["name"]).unwrap();
            let Some(secret) = volume["secret"]["secretName"].as_str() else { continue };
            self.shell.run(&format!(
                r#"mkdir -p $T/{secret}
                kubectl -n {namespace} get secret {secret} -o go-template='{{{{range $k, $v := .data}}}}{{{{println $k $v}}}}{{{{end}}}}' |
                    while read -r key value; do base64 -d <<< "$value" > "$T/{secret}/$key"; done"#
            ));
            mounts.push((text(&mount["mountPath"]), self.shell.0.path().join(secret).display().to_string()));
        }
        let mounted = |value: &Value| mounts.iter().fold(text(value), |it, (path, folder)| it.replace(path, folder));
        let variable = |variable: &Value| {
            let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
                Some("metadata.name") => name.to_owned(),
                Some("metadata.namespace") => namespace.to_owned(),
                _ => mounted(&variable["value"]),
            };
            (text(&variable["name"]), value)
        };
        let environment = items(&spec["env"]).map(variable).collect();
        Container { arguments: items(&spec["args"]).map(mounted).collect(), environment, spec }
    }

    pub(crate) async fn await_probes(&self, pod: &Pod) {
        for probe in ["readinessProbe", "livenessProbe"] {
            self.shell.until(&pod.get(pod.container[probe]["httpGet"]["path"].as_str().unwrap()), "[+]").await;
        }
    }

    /// Applies `examples/three-stages` as `project`, and publishes `menu:1`.
    pub(crate) async fn declare(&self, project: &str) {
        let apply = format!("sed -s -e s/bakery/{project}/ -e 1i--- examples/three-stages/* | kubectl apply -f -");
        // It fails until the Landscapes have their namespaces.
        self.shell.until(&apply, "").await;
        let status = r#"--subresource status --type merge -p '{"status": {"latestVector": "menu:1"}}'"#;
        self.shell.run(&format!("kubectl -n {project} patch vectortemplate menu {status}"));
    }

    pub(crate) async fn await_vector(&self, project: &str, stage: &str, vector: &str) {
        let get = format!("kubectl -n {project}-lab get stage {stage} -o jsonpath={{.spec.vector}}");
        self.shell.until(&get, vector).await;
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// What a kubelet would start.
pub(crate) struct Container {
    pub(crate) arguments: Vec<String>,
    environment: Vec<(String, String)>,
    spec: Value,
}

impl Container {
    /// Starts the controllers' binary as this container.
    pub(crate) async fn start(&self, kubeconfig: &Path) -> Pod {
        self.start_binary(env!("CARGO_BIN_EXE_konfidence-controllers"), kubeconfig).await
    }

    pub(crate) async fn start_binary(&self, binary: &str, kubeconfig: &Path) -> Pod {
        let mut command = tokio::process::Command::new(binary);
        command.env_clear().env("KUBECONFIG", kubeconfig).env("KONFIDENCE_LISTEN", "127.0.0.1:0");
        command.envs(self.environment.clone()).args(&self.arguments);
        let mut process = command.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let mut log = BufReader::new(process.stderr.take().unwrap()).lines();
        let first = log.next_line().await.unwrap().unwrap();
        let first: Value = serde_json::from_str(&first).unwrap_or_else(|_| panic!("{first}"));
        tokio::spawn(async move {
            while let Ok(Some(line)) = log.next_line().await {
                eprintln!("{line}");
            }
        });
        Pod { address: text(&first["fields"]["address"]), container: self.spec.clone(), process }
    }
}

/// A running binary; it is killed when dropped.
pub(crate) struct Pod {
    address: String,
    container: Value,
    process: tokio::process::Child,
}

impl Pod {
    /// Sends SIGKILL, and waits until it has ended.
    #[allow(dead_code, reason = "for the test of real traffic")]
    pub(crate) async fn kill(mut self) {
        self.process.kill().await.unwrap();
    }

    /// Sends SIGTERM, and waits until it has handed over its leases and ended.
    pub(crate) async fn terminate(mut self, shell: &Shell) {
        shell.run(&format!("kill {}", self.process.id().unwrap()));
        assert!(self.process.wait().await.unwrap().success());
    }

    /// Returns the command that reads one of its endpoints.
    pub(crate) fn get(&self, path: &str) -> String {
        format!("kubectl --server http://{} get --raw {path}", self.address)
    }
}
