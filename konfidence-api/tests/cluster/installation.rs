//! A real API server with the chart, the controllers in this process, and the binary in place of its pod.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use browser::node::Packages;
use browser::{Api, Process, until};
use konfidence_controllers::domains::{self, Context, Flags};
use konfidence_kube::CancellationToken;
use konfidence_kube::access::{Access, Choice};
use konfidence_sdk_sim::kratix::{self, Kratix};
use real_apiserver::{Disk, Role, Server, tools};
use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) const ROLES: [&str; 4] = ["viewer", "editor", "approver", "admin"];

/// Runs a script in the repository, with `$T` and its kubeconfig. Returns its output, or all that it printed.
pub(crate) fn attempt(folder: &Path, script: &str) -> Result<String, String> {
    let mut bash = tools::command("bash");
    bash.current_dir("..").env("T", folder).env("KUBECACHEDIR", folder).env("KUBECONFIG", folder.join("admin"));
    let output = bash.args(["-eo", "pipefail", "-c", script]).output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    if output.status.success() { Ok(out.trim().to_owned()) } else { Err(out + &err) }
}

fn run(folder: &Path, script: &str) -> String {
    attempt(folder, script).unwrap_or_else(|output| panic!("{script}\n{output}"))
}

/// Returns a free loopback port. The public URL, and with it the port, has to be known before the start.
pub(crate) fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

pub(crate) struct Installation {
    pub(crate) process: Process,
    /// A client without credentials.
    pub(crate) api: Api,
    pub(crate) operations: Api,
    pub(crate) issuer: String,
    pub(crate) folder: TempDir,
    pub(crate) server: Server,
    arguments: Vec<String>,
    _provider: Process,
}

impl Installation {
    pub(crate) async fn start(packages: &Packages) -> Option<Self> {
        if !tools::has(&["helm", "kubectl"], "the API on a cluster") || !real_apiserver::is_available() {
            return None;
        }
        // The users' roles and the admission policies are the same in both modes.
        let impersonation = if real_apiserver::has_pinned() { "constrained" } else { "unrestricted" };
        let (server, folder) = (Server::start(Disk::Unsynced).unwrap(), TempDir::new().unwrap());
        fs::copy(server.kubeconfig(Role::Admin), folder.path().join("admin")).unwrap();
        let kratix = json!({"apiVersion": "v1", "kind": "List", "items": kratix::definitions()});
        fs::write(folder.path().join("kratix.json"), kratix.to_string()).unwrap();
        let origin = format!("http://127.0.0.1:{}", free_port());
        let (provider, issuer) = packages.provider(&origin).await;
        let install = "helm upgrade --install konfidence deploy/chart -n konfidence-system";
        let values = format!(
            "-f konfidence-api/tests/cluster/values.yaml --set api.publicUrl={origin},api.oidc.issuer={issuer} \
             --set api.oidc.postLogoutUrl={origin},api.oidc.recheck=3s,api.impersonation={impersonation}"
        );
        run(
            folder.path(),
            &format!(
                "for name in konfidence-system kratix-platform-system kokumi argocd mill {roles}; do
                 echo \"{{apiVersion: v1, kind: Namespace, metadata: {{name: $name}}}}\" | sed '1i---'
             done | kubectl apply -f - -f $T/kratix.json
             {install} {values} --set projects=null",
                roles = ROLES.join(" "),
            ),
        );
        start_controllers(&server);
        declare_projects(folder.path()).await;
        run(folder.path(), &format!("{install} {values}"));

        let arguments =
            run(folder.path(), "kubectl -n konfidence-system get deploy konfidence-api -o jsonpath={..args}");
        let token = run(folder.path(), "kubectl -n konfidence-system create token konfidence-api");
        let admin = fs::read_to_string(server.kubeconfig(Role::Admin)).unwrap();
        fs::write(folder.path().join("api"), admin.replace(&Role::Admin.token(), &token)).unwrap();
        fs::write(folder.path().join("client-secret"), "dough\n").unwrap();
        let arguments = serde_json::from_str::<Vec<String>>(&arguments).unwrap().into_iter().map(|argument| {
            let argument =
                argument.replace("0.0.0.0:8443", &origin["http://".len()..]).replace("0.0.0.0:8080", "127.0.0.1:0");
            argument.replace("/etc/konfidence/oidc", folder.path().to_str().unwrap())
        });
        let arguments: Vec<_> = arguments.collect();
        let mut process = Process::start(binary(folder.path()).args(&arguments));
        process.after("--ops-listen").await;
        let line =
            process.output().lines().find(|line| line.contains("--ops-listen")).map(serde_json::from_str::<Value>);
        let operations = Api::new(&format!("http://{}", line.unwrap().unwrap()["fields"]["address"].as_str().unwrap()));
        until(async || {
            let ready = operations.send("GET", "/readyz", "").await;
            (ready.status == 200).then_some(()).ok_or_else(|| ready.text() + &process.output())
        })
        .await;
        Some(Self {
            process,
            api: Api::new(&origin),
            operations,
            issuer,
            folder,
            server,
            arguments,
            _provider: provider,
        })
    }

    /// Starts a further replica, and returns a client of it.
    pub(crate) async fn replica(&self) -> (Process, Api) {
        let (public, own) = (&self.api.origin()["http://".len()..], format!("127.0.0.1:{}", free_port()));
        let arguments =
            self.arguments.iter().map(|it| it.replace(&format!("--listen={public}"), &format!("--listen={own}")));
        let mut process = Process::start(binary(self.folder.path()).args(arguments));
        process.after("--ops-listen").await;
        (process, Api::new(&format!("http://{own}")).with("host", public))
    }

    pub(crate) fn run(&self, script: &str) -> String {
        run(self.folder.path(), script)
    }

    pub(crate) fn token(&self, account: &str) -> String {
        self.run(&format!("kubectl create token {account} --audience konfidence"))
    }

    /// Returns a client with a token of a service account.
    pub(crate) fn client(&self, account: &str) -> Api {
        self.api.with("authorization", &format!("Bearer {}", self.token(account)))
    }

    pub(crate) fn publish(&self, project: &str, vector: &str) {
        publish(self.folder.path(), project, vector);
    }
}

/// Returns the command of the binary, with the account of the chart.
pub(crate) fn binary(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_konfidence-api"));
    command.env_clear().env("KUBECONFIG", folder.join("api"));
    command
}

fn publish(folder: &Path, project: &str, vector: &str) {
    let status = json!({"status": {"latestVector": vector}});
    run(
        folder,
        &format!("kubectl -n {project} patch vectortemplate menu --subresource status --type merge -p '{status}'"),
    );
}

/// Runs the controllers that need no registry, as an administrator, until the test ends.
fn start_controllers(server: &Server) {
    let choice = Choice { kubeconfig: Some(server.kubeconfig(Role::Admin)), ..Choice::default() };
    let process = konfidence_kube::process::Process::new(Access::find(&choice).unwrap().connect("test").unwrap());
    let process = Flags::default()
        .assemble(domains::defaults().chain(domains::named("policy")), &Context::default())
        .join(process)
        .with(Kratix::default());
    tokio::spawn(async move { process.run(&CancellationToken::new()).await });
}

/// Gives every project two candidates, a run that waits for approval, and a Preparation that waits for votes.
async fn declare_projects(folder: &Path) {
    let projects = format!("mill {}", ROLES.join(" "));
    let each = |body: &str| format!("for p in {projects}; do {body}; done | kubectl apply -f -");
    let print = |object: Value| format!("printf -- '---\\n%s\\n' '{object}' | sed s/PROJECT/$p/g");
    let object = |api: &str, kind: &str, name: &str, spec: Value| json!({"apiVersion": api, "kind": kind, "metadata": {"namespace": "PROJECT", "name": name}, "spec": spec});
    let landscape = object("konfidence.cloud/v1alpha1", "Landscape", "lab", json!({"namespace": "PROJECT-lab"}));
    for script in
        [each(&print(landscape)), each("sed -e s/PROJECT/$p/g -e 1i--- konfidence-api/tests/cluster/project.yaml")]
    {
        // They fail until the definitions are served, and the Landscapes have their namespaces.
        until(async || attempt(folder, &script)).await;
    }

    // The controller of pipelines would need a registry and Argo CD to create these two.
    let (pipelines, digest) = ("delivery.kokumi.dev/v1alpha1", format!("sha256:{}", "1".repeat(64)));
    let preparation = json!({
        "orderName": "till-prod", "productRevision": digest, "sequence": 1, "configHash": digest, "targetNamespace": "till",
        "source": {"url": "oci://registry.example/till", "baseDigest": digest},
        "artifact": {"ociRef": format!("oci://registry.example/till-prod@{digest}"), "digest": digest},
        "promotion": {"approvals": {"requiredApprovals": 1, "allowedGroups": ["system:serviceaccounts", "id:head-bakers"]}},
    });
    let children =
        [("Serving", "till-prod", json!({"orderName": "till-prod"})), ("Preparation", "till-prod-1", preparation)];
    let children = children.map(|(kind, name, spec)| {
        let mut child = object(pipelines, kind, name, spec);
        child["metadata"]["ownerReferences"] =
            json!([{"apiVersion": pipelines, "kind": "Order", "name": "till-prod", "uid": "UID", "controller": true}]);
        print(child) + " | sed s/UID/$uid/"
    });
    run(
        folder,
        &each(&format!(
            "uid=$(kubectl -n $p get order till-prod -o jsonpath={{.metadata.uid}}); {}",
            children.join("; ")
        )),
    );
    let ready = json!({"status": {"conditions": [
        {"type": "Ready", "status": "True", "reason": "Ready", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"},
    ]}});
    let plan_run = object(
        "platform.syntasso.io/v1alpha1",
        "UpgradeRun",
        "PROJECT",
        json!({"upgradePlanRef": {"name": "PROJECT"}}),
    );
    run(folder, &format!(
        "for p in {projects}; do kubectl -n $p patch preparation till-prod-1 --subresource status --type merge -p '{ready}'; done
         kubectl wait --timeout 2m -A resourcebindings --all --for jsonpath={{.status.lastAppliedVersion}}=v1
         kubectl wait --timeout 2m -A vectorpromotionconfigs --all --for condition=Ready
         {runs}
         kubectl create serviceaccount baker; kubectl create serviceaccount gatekeeper
         for role in {roles}; do
             kubectl create serviceaccount $role; kubectl create serviceaccount fleet-$role
             kubectl create clusterrolebinding fleet-$role --clusterrole konfidence-$role --serviceaccount default:fleet-$role
         done",
        runs = each(&print(plan_run)),
        roles = ROLES.join(" "),
    ));
    for number in 1..=2 {
        projects.split(' ').for_each(|project| publish(folder, project, &format!("menu:{number}")));
        let count = format!("kubectl get vectorpromotions -A -o name | grep -c gated-{number} | grep -x 5");
        until(async || attempt(folder, &count)).await;
    }
}
