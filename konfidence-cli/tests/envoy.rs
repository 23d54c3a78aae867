//! Rollouts through the real Envoy Gateway and a real Envoy, on a real API server, in a network namespace.

#![allow(clippy::unwrap_used, clippy::panic, reason = "what fails in a helper fails its test")]

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, fs, thread};

use real_apiserver::envoy::{self, EnvoyGateway};
use real_apiserver::network::{self, ADDRESS};
use real_apiserver::{Disk, Role, Server, tools};
use serde_json::json;

const SETUP: &str = r#"
    kubectl apply --server-side -f deploy/crds && kubectl wait crds --all --for condition=Established
    echo 'scrape_configs: [{job_name: envoy, scrape_interval: 1s, metrics_path: /stats/prometheus, static_configs: [{targets: ["127.0.0.1:19001"]}]}]' >$HOME/scrape
    setsid prometheus --config.file $HOME/scrape --storage.tsdb.path $HOME/data >$HOME/prometheus.log 2>&1 &
    setsid konfidence-controllers --domains promotion,landscape,delivery,policy --leader-elect=false --listen 127.0.0.1:0 \
        --check-servers main=http://127.0.0.1:9090,gateway=http://127.0.0.1:8000 >$HOME/controllers.log 2>&1 &
    kubectl apply -f examples/routing/1-project.yaml || kubectl -n bakery wait landscape/eu --for condition=Ready
    kubectl apply -f examples/routing/1-project.yaml && kubectl -n bakery delete vectorpromotionconfig dev-to-prod
    kubectl annotate namespace bakery konfidence.cloud/allowed-hosts=dev.bakery.example
    kubectl -n bakery-eu annotate stage dev konfidence.cloud/hosts=dev.bakery.example
"#;

/// The checks that judge the candidate by Envoy's metrics.
const PRESETS: &str = "{name: errors, prometheus: {server: main, preset: EnvoyErrorRate, max: 0.2, interval: 6s}},
    {name: latency, prometheus: {server: main, preset: EnvoyLatencyP99, max: 5, interval: 6s}}";

struct World {
    kubeconfig: PathBuf,
    folder: PathBuf,
    gateway: EnvoyGateway,
    /// The answers since the last look: the port of a backend, or what went wrong.
    answers: Mutex<Vec<Result<u16, String>>>,
}

/// Serves requests with its port and the vector id that they have.
fn backend(port: u16) {
    let listener = TcpListener::bind((ADDRESS, port)).unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head: Vec<_> =
                BufReader::new(&stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
            let id = head.iter().find_map(|line| line.strip_prefix("x-vector-id: ")).unwrap_or_default();
            _ = write!(
                stream,
                "HTTP/1.1 200 OK\r\nx-answer: {port} {id}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
            );
        }
    });
}

fn request() -> Result<u16, String> {
    let (mut stream, mut response) =
        (TcpStream::connect(("127.0.0.1", 8000)).map_err(|it| it.to_string())?, String::new());
    _ = stream.write_all(
        b"GET /shop HTTP/1.1\r\nHost: dev.bakery.example\r\nx-vector-id: forged\r\nconnection: close\r\n\r\n",
    );
    _ = stream.read_to_string(&mut response);
    assert!(!response.contains("forged"), "{response}");
    let port = response.lines().find_map(|line| line.strip_prefix("x-answer: ")?.split(' ').next()?.parse().ok());
    port.ok_or_else(|| response.lines().next().unwrap_or_default().to_owned())
}

impl World {
    fn attempt(&self, script: &str) -> Result<String, String> {
        let programs = PathBuf::from(env!("CARGO_BIN_EXE_konfidence")).with_file_name("");
        let mut bash = tools::command("bash");
        bash.args(["-eo", "pipefail", "-c", &format!("PATH={}:$PATH\n{script}", programs.display())]);
        let output =
            bash.env("KUBECONFIG", &self.kubeconfig).env("HOME", &self.folder).current_dir("..").output().unwrap();
        let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        if output.status.success() { Ok(out) } else { Err(out + &err) }
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        self.attempt(script).unwrap_or_else(|output| panic!("{script}\n{output}"))
    }

    #[track_caller]
    fn until(&self, what: &str, holds: impl Fn() -> bool) {
        let has_held = (0..240).any(|_| holds() || (thread::sleep(Duration::from_millis(500)), false).1);
        assert!(
            has_held,
            "never: {what}\n{:?}",
            self.attempt("konfidence explain stage/dev -n bakery-eu; tail -n 8 $HOME/*.log")
        );
    }

    #[track_caller]
    fn until_explained(&self, text: &str) {
        self.until(text, || self.run("konfidence explain stage/dev -n bakery-eu").contains(text));
    }

    fn apply(&self, object: &str) {
        self.run(&format!("kubectl apply -f - <<'END'\n---\n{object}\nEND"));
    }

    /// Creates the Service `NAME` with a backend on `port`.
    fn service(&self, name: &str, port: u16) {
        backend(port);
        let ports = format!("ports: [{{name: http, port: {port}}}]");
        self.apply(&format!(
            "{{apiVersion: v1, kind: Service, metadata: {{namespace: bakery-eu, name: {name}}}, spec: {{{ports}}}}}\n---
{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, {ports}, endpoints: [{{addresses: [{ADDRESS}], conditions: {{ready: true}}}}],
  metadata: {{namespace: bakery-eu, name: {name}, labels: {{kubernetes.io/service-name: {name}}}}}}}"
        ));
    }

    /// Publishes a vector, and deploys it as a backend on `port`.
    fn release(&self, port: u16) {
        self.run(&format!("konfidence -n bakery publish menu {port}.0.0"));
        let find = format!(
            r#"kubectl -n bakery-eu get vectordeployments -o 'jsonpath={{.items[?(@.spec.vector=="registry.example/bakery//menu:{port}.0.0")].metadata.name}}'"#
        );
        self.until("a VectorDeployment", || !self.run(&find).is_empty());
        let id = self.run(&find);
        self.service(&id, port);
        let spec = json!({"Namespace": "bakery-eu", "K8sName": id, "ServicePorts": [{"name": "http", "port": port}], "Ingress": {"Enabled": true}});
        let ready = json!({"type": "Ready", "status": "True", "reason": "Up", "message": "", "lastTransitionTime": "2026-09-01T06:00:00Z"});
        let status = json!({"conditions": [ready], "deploymentResults": {"menu": [{"name": "shop", "type": "http-k8s-service", "spec": spec}]}});
        self.run(&format!(
            "kubectl -n bakery-eu patch vectordeployment {id} --subresource status --type merge -p '{}'",
            json!({"status": status})
        ));
    }

    /// Returns whether any configuration so far has led ordinary requests to `port`.
    fn was_reachable(&self, port: u16) -> bool {
        fs::read_to_string(&self.gateway.reachable).unwrap().split_whitespace().any(|it| it == port.to_string())
    }

    fn has_answered(&self, port: u16) -> bool {
        self.answers.lock().unwrap().contains(&Ok(port))
    }

    /// Takes the vector on `port` through a preview and a weighted step, to the `end` that a command gives it.
    fn roll_out(&self, port: u16, has_presets: bool, end: &str, serving: u16) {
        self.release(port);
        self.until_explained("check answers has passed");
        assert!(!self.was_reachable(port) && !self.has_answered(port), "users reach {port} at 0%");
        self.run("konfidence -n bakery continue stage/dev --step 1");
        self.until("the candidate has users", || self.was_reachable(port) && self.has_answered(port));
        for check in ["errors", "latency"].iter().filter(|_| has_presets) {
            self.until_explained(&format!("check {check} has passed"));
        }
        self.run(&format!("konfidence -n bakery {end}"));
        self.until("one vector serves", || {
            self.answers.lock().unwrap().iter().rev().take(200).all(|it| *it == Ok(serving))
        });
    }

    /// Shows that the observer notices what it is there for: a preview that takes the position of the default rule.
    fn misplace_a_preview(&self) {
        self.service("old", 9101);
        self.service("new", 9102);
        let preview =
            "{matches: [{headers: [{name: x-konfidence-preview, value: a}]}], backendRefs: [{name: new, port: 9102}]},";
        for (first, port) in [("", 9101), (preview, 9102)] {
            self.apply(&format!(
                "{{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {{namespace: bakery-eu, name: misplaced}},
  spec: {{parentRefs: [{{namespace: edge, name: public}}], hostnames: [a.example], rules: [{first} {{backendRefs: [{{name: old, port: 9101}}]}}]}}}}"
            ));
            self.until(&format!("{port} is reachable"), || self.was_reachable(port));
        }
    }
}

/// R105, R106, G65
#[test]
#[ignore = "Envoy Gateway takes minutes to build; `cargo xtask test --only gateways` runs it"]
fn no_configuration_leads_users_to_a_candidate_at_0() {
    // Nothing can be downloaded in the namespace, where these calls find everything in the cache.
    let (_, programs) = (real_apiserver::build().unwrap(), envoy::build().unwrap());
    if !network::is_entered() {
        let mut inner =
            network::enter(env::current_exe().unwrap(), &["--pid", "--fork", "--kill-child", "--mount-proc"]).unwrap();
        return assert!(inner.args(["--ignored", "--nocapture", "envoy::"]).status().unwrap().success());
    }
    let (server, folder) = (Server::start(Disk::Unsynced).unwrap(), tempfile::tempdir().unwrap());
    let (kubeconfig, folder) = (server.kubeconfig(Role::Admin), folder.path().to_owned());
    let gateway = EnvoyGateway::start(&programs, &kubeconfig, &folder).unwrap();
    let world = World { kubeconfig, folder, gateway, answers: Mutex::default() };
    world.run(SETUP);
    world.misplace_a_preview();

    let mut serving = 9000;
    for (split, presets, checks) in [("Full", PRESETS, "errors, latency"), ("Core", "", "")] {
        world.apply(&format!(
            "{{apiVersion: konfidence.cloud/v1alpha1, kind: DeploymentTarget, metadata: {{namespace: bakery-eu, name: main}},
  spec: {{type: bakery.example/test, connection: {{type: local}}, ingress: {{gatewayRef: {{namespace: edge, name: public}}, split: {split}}}}}}}"
        ));
        if serving == 9000 {
            world.release(serving);
            world.until("the first vector answers", || request() == Ok(serving));
        }
        world.apply(&format!(
            "{{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {{namespace: bakery, name: canary}}, spec: {{target: {{landscape: eu, stages: [dev]}},
  rollout: {{steps: [{{traffic: 0, approval: true, checks: [answers]}}, {{traffic: 50, approval: true, checks: [{checks}]}}],
    checks: [{{name: answers, http: {{server: gateway, path: /shop}}}}, {presets}]}}}}}}"
        ));
        world.run("kubectl -n bakery wait stagepolicy canary --for condition=Ready");
        let (good, is_over) = (serving + 2, AtomicBool::new(false));
        thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    while !is_over.load(Ordering::Relaxed) {
                        let answer = request();
                        world.answers.lock().unwrap().push(answer);
                        thread::sleep(Duration::from_millis(10));
                    }
                });
            }
            let rollouts = scope.spawn(|| {
                world.roll_out(good - 1, !presets.is_empty(), "abort stage/dev -m no", serving);
                world.roll_out(good, !presets.is_empty(), "continue stage/dev --step 2", good);
            });
            let ended = rollouts.join();
            is_over.store(true, Ordering::Relaxed);
            ended.unwrap();
        });
        let answers = std::mem::take(&mut *world.answers.lock().unwrap());
        let failed: Vec<_> = answers.iter().filter_map(|it| it.as_ref().err()).collect();
        eprintln!(
            "split {split}: {} of {} requests failed over an abort and a release {failed:?}",
            failed.len(),
            answers.len()
        );
        serving = good;
    }
}
