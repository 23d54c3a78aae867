//! A real Argo CD: its controllers, its repo server and Redis.
//!
//! The controller serves its metrics on every address, so start it only inside a network namespace. That also makes the
//! fixed ports here free.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;

use crate::build::{MODULES, go_build, hash_of};
use crate::process::Supervised;
use crate::{Error, Role, Server, tools};

const REDIS: &str = "redis-server=8.8.0";

/// The built programs and the definitions of their kinds.
#[derive(Clone, Debug)]
pub struct Programs {
    directory: PathBuf,
    redis: PathBuf,
}

/// Builds Argo CD into `$XDG_CACHE_HOME/konfidence/argocd/<hash>` unless it is there, and fetches Redis. The first call
/// takes about ten minutes of processor time.
///
/// # Errors
/// [`Error::Build`] with the output of Go or micromamba, [`Error::File`] when the cache cannot be written.
pub fn build() -> Result<Programs, Error> {
    let (module, cache) = (Path::new(MODULES).join("argocd"), tools::cache("argocd")?);
    let directory = cache.join(hash_of(&module, &["go.mod", "go.sum", "main.go"])?);
    let _lock = tools::lock(&cache)?;
    let definitions = directory.join("crds.yaml");
    if !definitions.exists() {
        fs::create_dir_all(&directory).map_err(Error::file(format!("create {}", directory.display())))?;
        if !directory.join("argocd").exists() {
            // Without optimizations the build takes much less time, and the tests do not depend on Argo CD's speed.
            go_build(&module, ".", &["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"], &directory.join("argocd"))?;
        }
        let mut list = Command::new("go");
        list.current_dir(&module).args(["list", "-m", "-f={{.Dir}}", "github.com/argoproj/argo-cd/v3"]);
        let source = PathBuf::from(run(&mut list)?.trim()).join("manifests/crds");
        let read = |name: &str| fs::read_to_string(source.join(name)).map_err(Error::file(format!("read {name}")));
        let text = [read("application-crd.yaml")?, read("applicationset-crd.yaml")?, read("appproject-crd.yaml")?]
            .join("---\n");
        fs::write(&definitions, text).map_err(Error::file(format!("write {}", definitions.display())))?;
    }
    Ok(Programs { directory, redis: tools::install(REDIS)?.join("redis-server") })
}

/// A running Argo CD in the namespace `argocd`, without any project. It stops with this value.
#[derive(Debug)]
pub struct ArgoCd {
    _processes: Vec<Supervised>,
}

impl ArgoCd {
    /// Installs the definitions and settings on `server`, and starts the programs with their logs in `folder`. For
    /// them, `https://kubernetes.default.svc` is that server.
    ///
    /// # Errors
    /// [`Error::Start`] when an object is refused or a program does not start.
    pub fn start(programs: &Programs, server: &Server, folder: &Path) -> Result<Self, Error> {
        Self::start_with(programs, &server.binaries().kubectl(), &server.kubeconfig(Role::Admin), folder, "")
    }

    /// As [`start`](Self::start), on the server of `kubeconfig` and for the Applications of every namespace and for `ApplicationSet`s. `kubectl`, and
    /// for their sources `kustomize` and `helm`, have to be in `$PATH`.
    ///
    /// # Errors
    /// As [`start`](Self::start).
    pub fn start_for_all_namespaces(programs: &Programs, kubeconfig: &Path, folder: &Path) -> Result<Self, Error> {
        Self::start_with(programs, Path::new("kubectl"), kubeconfig, folder, "*")
    }

    fn start_with(
        programs: &Programs,
        kubectl: &Path,
        kubeconfig: &Path,
        folder: &Path,
        namespaces: &str,
    ) -> Result<Self, Error> {
        let kubeconfig = kubeconfig.display().to_string();
        let kubectl = |arguments: &[&str]| {
            let mut command = Command::new(kubectl);
            run(command.args(["--kubeconfig", &kubeconfig, "--cache-dir"]).arg(folder.join("cache")).args(arguments))
        };
        let metadata =
            |name| json!({"namespace": "argocd", "name": name, "labels": {"app.kubernetes.io/part-of": "argocd"}});
        let settings = json!({"apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "argocd"}},
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata("argocd-cm")},
            {"apiVersion": "v1", "kind": "Secret", "metadata": metadata("argocd-secret"), "stringData": {"server.secretkey": "test"}},
        ]});
        let file = folder.join("argocd.json");
        fs::write(&file, settings.to_string()).map_err(Error::file(format!("write {}", file.display())))?;
        for file in [programs.directory.join("crds.yaml"), file] {
            kubectl(&["apply", "--server-side", "-f", &file.display().to_string()])?;
        }
        kubectl(&[
            "wait",
            "--for=condition=Established",
            "crd/applications.argoproj.io",
            "crd/applicationsets.argoproj.io",
            "crd/appprojects.argoproj.io",
        ])?;

        let scratch = folder.join("argocd");
        fs::create_dir_all(&scratch).map_err(Error::file(format!("create {}", scratch.display())))?;
        let scratch = scratch.display();
        let mut environment = vec![format!("KUBECONFIG={kubeconfig}"), format!("ARGOCD_ASK_PASS_SOCK={scratch}/pass")];
        environment.extend(["ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false"].map(str::to_owned));
        environment.push(format!("ARGOCD_APPLICATION_NAMESPACES={namespaces}"));
        for name in ["TMPDIR", "ARGOCD_PLUGINSOCKFILEPATH", "ARGOCD_TLS_DATA_PATH", "ARGOCD_SSH_DATA_PATH"] {
            environment.push(format!("{name}={scratch}"));
        }
        let start = |name: &str, program: &Path, line: &str| {
            let mut arguments = environment.clone();
            arguments.push(program.display().to_string());
            arguments.extend(line.split(' ').map(str::to_owned));
            Supervised::start(Path::new("env"), &arguments, &folder.join(format!("{name}.log")))
        };
        let argocd = programs.directory.join("argocd");
        let repo_server =
            "argocd-repo-server --address=127.0.0.1 --port=8081 --metrics-address=127.0.0.1 --disable-tls";
        let controller =
            "argocd-application-controller --namespace=argocd --repo-server=127.0.0.1:8081 --repo-server-plaintext";
        let mut processes = vec![
            start("redis", &programs.redis, "--bind 127.0.0.1 --port 6379 --save ")?,
            start("repo-server", &argocd, &format!("{repo_server} --redis=127.0.0.1:6379"))?,
            // Argo CD's default port for metrics is 8082, which Traefik uses on the node.
            start(
                "application-controller",
                &argocd,
                &format!("{controller} --redis=127.0.0.1:6379 --metrics-port=8182"),
            )?,
        ];
        if !namespaces.is_empty() {
            let line = "argocd-applicationset-controller --namespace=argocd --argocd-repo-server=127.0.0.1:8081 --repo-server-plaintext \
                        --metrics-addr=0 --probe-addr=0 --webhook-addr=127.0.0.1:8183";
            processes.push(start("applicationset-controller", &argocd, line)?);
        }
        Ok(Self { _processes: processes })
    }
}

fn run(command: &mut Command) -> Result<String, Error> {
    let output = command.output().map_err(Error::file(format!("run {command:?}")))?;
    if !output.status.success() {
        return Err(Error::Start(format!("{command:?} failed: {}", String::from_utf8_lossy(&output.stderr).trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
