//! One copy of the sample as a project of its own, and a client that keeps asking it.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::{PAGE, create_namespace, install};
use crate::guide::blocks_of;
use crate::shell::{attempt, run, until};

const LOGIN: &str = "create secret docker-registry registry-login --docker-server=$REGISTRY \
    --docker-username=$REGISTRY_USER --docker-password=$REGISTRY_PASSWORD";

pub(super) struct Sample {
    pub(super) name: &'static str,
    pub(super) is_chart: bool,
}

impl Sample {
    pub(super) fn chart(name: &'static str) -> Self {
        Self { name, is_chart: true }
    }

    pub(super) fn overlays(name: &'static str) -> Self {
        Self { name, is_chart: false }
    }

    pub(super) fn kubectl(&self, arguments: &str) -> String {
        format!("kubectl -n {}-dev {arguments}", self.name)
    }

    /// Returns a script that goes to a new folder `$top`, which has this version in `app`, and `konfidence.yaml` once that exists.
    /// It runs `edit` among the manifests.
    pub(super) fn checkout(&self, version: u32, edit: &str) -> String {
        let (source, manifests) = if self.is_chart { ("chart", "templates") } else { ("kustomize", "base") };
        format!(
            r#"top=$(mktemp -d); cp -R examples/own-application/{source} $top/app; cd $top
            cp $TMPDIR/{}.yaml konfidence.yaml 2>/dev/null || true
            find app -type f | xargs sed -i "s|docker.io/library/busybox.*|$BUSYBOX|; s|docker.io/library/postgres.*|$POSTGRES|
                s/VERSION=1/VERSION={version}/; s/^version: \"1/version: \"{version}/"
            (cd app/{manifests}; true
            {edit})
            "#,
            self.name
        )
    }

    /// Creates the namespaces, and installs version 1 in that of `dev` without Konfidence.
    pub(super) fn install_plainly(&self) {
        install();
        for namespace in ["dev", "prod"].map(|stage| format!("{}-{stage}", self.name)) {
            create_namespace(&namespace);
            run(&format!("kubectl -n {namespace} {LOGIN}"));
            if !self.is_chart {
                run(&format!(
                    "kubectl -n {namespace} create secret generic db --from-literal=password=$(openssl rand -hex 16)"
                ));
            }
        }
        let install = if self.is_chart {
            format!("helm install {0} ./app -n {0}-dev --wait", self.name)
        } else {
            self.kubectl("apply -k app/overlays/dev")
        };
        run(&format!(
            "{}{install}\n{}",
            self.checkout(1, ""),
            self.kubectl("wait job/db-migrate --for condition=Complete --timeout 20m")
        ));
        self.until_it_serves(1);
    }

    /// Runs `init`, and applies its setup with the guide's check. Without the approval, only failures keep a vector from `prod`.
    pub(super) fn set_up(&self) {
        let (name, check) = (self.name, blocks_of(PAGE, "Check each", "yaml")[0].replace("shop", self.name));
        run(&format!(
            r#"{}konfidence init app --registry $REGISTRY/{name} --ca-file $REGISTRY_CA
            cp konfidence.yaml $TMPDIR/{name}.yaml
            awk -v RS='\n---\n' '!/kind: StagePolicy/ {{print "---\n" $0}}' setup.yaml | sed '/requireApproval/s/true/false/' |
                kubectl apply -f -
            kubectl apply -f - <<<'{check}'"#,
            self.checkout(1, "")
        ));
    }

    /// Pushes a version and follows it through the stages. After a failure it returns all that `push` has printed.
    pub(super) fn release(&self, version: u32, edit: &str) -> Result<String, String> {
        attempt(&format!("{}konfidence push --wait --version {version}.0.0", self.checkout(version, edit)))
    }

    #[track_caller]
    pub(super) fn until_it_serves(&self, version: u32) {
        let address = self.address();
        until(&format!("curl -sS -m 10 http://{address}"), &format!("web {version}, cart {version}"));
    }

    pub(super) fn until_old_pods_are_gone(&self) {
        until(&self.kubectl("get pods -l app=web -o name | wc -l | sed 's/^/pods=/'"), "pods=1");
    }

    pub(super) fn address(&self) -> String {
        run(&self.kubectl("get service web -o jsonpath={.spec.clusterIP}"))
    }

    pub(super) fn query(&self, sql: &str) -> String {
        self.query_in("dev", sql)
    }

    /// Asks the database as the worker does, with the password that its pod has.
    pub(super) fn query_in(&self, stage: &str, sql: &str) -> String {
        let script = format!(r#"kubectl -n {}-{stage} exec deploy/worker -- psql -Atc "{sql}""#, self.name);
        until(&script, "").split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

/// Returns the body of the front end's answer, or what went wrong.
pub(crate) fn request(address: &str) -> Result<String, String> {
    request_at((address, 80), address)
}

pub(crate) fn request_at(place: (&str, u16), host: &str) -> Result<String, String> {
    let mut response = String::new();
    let exchange = TcpStream::connect(place).and_then(|mut stream| {
        stream.set_read_timeout(Some(Duration::from_secs(30)))?;
        stream.write_all(format!("GET / HTTP/1.0\r\nHost: {host}\r\n\r\n").as_bytes())?;
        stream.read_to_string(&mut response)
    });
    exchange.map_err(|error| error.to_string())?;
    match response.split_once("\r\n\r\n") {
        Some((head, body)) if head.contains(" 200 ") => Ok(body.to_owned()),
        _ => Err(response),
    }
}

/// Clients that keep asking.
pub(crate) struct Requests {
    responses: Arc<Mutex<Vec<Result<String, String>>>>,
    stop: Arc<AtomicBool>,
    clients: Vec<JoinHandle<usize>>,
}

impl Requests {
    pub(super) fn start(sample: &Sample) -> Self {
        let address = sample.address();
        Self::of(1, Duration::from_millis(200), move || request(&address))
    }

    pub(crate) fn of(
        clients: usize,
        pause: Duration,
        ask: impl Fn() -> Result<String, String> + Clone + Send + 'static,
    ) -> Self {
        let (responses, stop) = (Arc::<Mutex<Vec<_>>>::default(), Arc::<AtomicBool>::default());
        let client = |_| {
            let (seen, stopped, ask) = (responses.clone(), stop.clone(), ask.clone());
            let ask = move |_: &usize| {
                let response = ask();
                seen.lock().unwrap().push(response);
                thread::sleep(pause);
                !stopped.load(Ordering::Relaxed)
            };
            thread::spawn(move || (0..usize::MAX).take_while(ask).count())
        };
        Self { clients: (0..clients).map(client).collect(), responses, stop }
    }

    /// Returns the different bodies and the failures so far, and forgets them.
    pub(crate) fn take(&self) -> (BTreeSet<String>, Vec<String>) {
        let all = std::mem::take(&mut *self.responses.lock().unwrap());
        (
            all.iter().flatten().map(|body| body.trim().to_owned()).collect(),
            all.into_iter().filter_map(Result::err).collect(),
        )
    }

    pub(super) fn take_failures(&self) -> Vec<String> {
        self.take().1
    }

    pub(crate) fn finish(mut self) -> Vec<String> {
        self.stop.store(true, Ordering::Relaxed);
        eprintln!("{} requests", self.clients.drain(..).map(|client| client.join().unwrap()).sum::<usize>());
        self.take_failures()
    }
}

impl Drop for Requests {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}
