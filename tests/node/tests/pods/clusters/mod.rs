//! The node as the cluster of an agent. The hub is a second API server with the chart's roles and policies, and without a kubelet.

mod guide;
mod neighbours;
mod outages;
mod protection;

use std::path::Path;
use std::time::Duration;

use real_apiserver::{Disk, Link, Role, Server};

use crate::shell;

const NODE: &str = "10.99.0.1";

/// What each script begins with. The contexts `eu`, `us` and `asia` are all the node, where the agents of the last two get a
/// namespace and a release name of their own.
const PRELUDE: &str = r#"export KUBECONFIG=$TMPDIR/hub.kubeconfig CHART=$PWD/deploy/chart SAMPLE=$PWD/examples/own-application
    REPOSITORY=$PWD
    home() { [[ " $* " =~ context\ (us|asia)\  ]] && echo konfidence-${BASH_REMATCH[1]} || echo konfidence-system; }
    kubectl() { command kubectl "${@/konfidence-system/$(home "$@")}"; }
    helm() {
        local home=$(home "$@")
        [ $home = konfidence-system ] || set -- "${@/konfidence-agent/$home}" --set crds.install=false,rights.enforce=false,replicas=1
        command helm "${@/konfidence-system/$home}"
    }
    konfidence() {
        local home=$(home "$@")
        [ $1 != install -o $home = konfidence-system ] ||
            set -- "$@" -n $home --release $home --set crds.install=false,rights.enforce=false,replicas=1
        command konfidence "$@" < <(yes)
    }
    mkdir -p $TMPDIR/work; cd $TMPDIR/work
    "#;

struct Hub {
    server: Server,
    /// What the agents reach it through.
    link: Link,
}

impl Hub {
    /// Starts the server, as the current context `hub` of all scripts.
    fn start() -> Self {
        let server = Server::start_with(Disk::Unsynced, &[&format!("--advertise-address={NODE}")]).unwrap();
        let (url, authority, token) = (server.url(), server.certificate().display().to_string(), Role::Admin.token());
        shell::run(&format!(
            r"kubectl config view --flatten >$TMPDIR/hub.kubeconfig
            node=$(kubectl config view -o 'jsonpath=--cluster {{.clusters[0].name}} --user {{.users[0].name}}')
            export KUBECONFIG=$TMPDIR/hub.kubeconfig
            for name in eu us asia; do kubectl config set-context $name $node; done
            kubectl config set-cluster hub --server {url} --certificate-authority {authority}
            kubectl config set-credentials hub --token {token}
            kubectl config set-context hub --cluster hub --user hub
            kubectl config use-context hub"
        ));
        Self { link: Link::start(NODE, &url, Duration::ZERO).unwrap(), server }
    }

    fn script(&self, script: &str) -> String {
        format!("{PRELUDE}export HUB_URL={}\n{script}", self.link.url)
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        shell::run(&self.script(script))
    }

    #[track_caller]
    fn until(&self, script: &str, wanted: &str) -> String {
        shell::until(&self.script(script), wanted)
    }

    /// Waits until a script fails with `message`.
    #[track_caller]
    fn refuses(&self, script: &str, message: &str) {
        self.until(&format!("! {script} 2>&1"), message);
    }

    /// Starts the controllers with the arguments and the account of their Deployment, in place of those that run.
    fn start_controllers(&self) {
        self.run(
            r#"[ ! -e hub.pid ] || kill -KILL $(cat hub.pid) || true
            get="kubectl -n konfidence-system get deployment konfidence-controllers -o"
            arguments=$($get 'jsonpath={range ..containers[0].args[*]}{@}{"\n"}{end}' | grep -v =/)
            token=$(kubectl -n konfidence-system create token $($get jsonpath={..serviceAccountName}))
            kubectl -n konfidence-system delete leases konfidence-{promotion,landscape,delivery,deployer,application,policy,history,cluster} --ignore-not-found
            cp $KUBECONFIG controllers.kubeconfig; export KUBECONFIG=$PWD/controllers.kubeconfig
            kubectl config set-credentials hub --token $token
            POD_NAMESPACE=konfidence-system setsid $(readlink $TMPDIR/built/konfidence)-controllers $arguments --listen 127.0.0.1:8180 >>hub.log 2>&1 &
            echo $! >hub.pid"#,
        );
        self.until("curl -sf localhost:8180/readyz", "");
    }

    /// Runs a script on the folder of etcd, `$etcd`, while the server is stopped.
    fn with_data(&mut self, script: &str) {
        let change = |etcd: &Path| _ = shell::run(&format!("cd $TMPDIR/work; etcd={}\n{script}", etcd.display()));
        self.server.while_stopped(change).unwrap();
    }
}
