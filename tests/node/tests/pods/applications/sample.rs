//! One copy of the sample as a project of its own, and a client that keeps asking it.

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
            self.kubectl("wait job/db-migrate --for condition=Complete --timeout 4m")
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
pub(super) fn request(address: &str) -> Result<String, String> {
    let mut response = String::new();
    let exchange = TcpStream::connect((address, 80)).and_then(|mut stream| {
        stream.set_read_timeout(Some(Duration::from_secs(30)))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        stream.read_to_string(&mut response)
    });
    exchange.map_err(|error| error.to_string())?;
    match response.split_once("\r\n\r\n") {
        Some((head, body)) if head.contains(" 200 ") => Ok(body.to_owned()),
        _ => Err(response),
    }
}

/// Five requests a second.
pub(super) struct Requests {
    failures: Arc<Mutex<Vec<String>>>,
    stop: Arc<AtomicBool>,
    client: JoinHandle<usize>,
}

impl Requests {
    pub(super) fn start(sample: &Sample) -> Self {
        let (address, failures, stop) =
            (sample.address(), Arc::<Mutex<Vec<_>>>::default(), Arc::<AtomicBool>::default());
        let (seen, stopped) = (failures.clone(), stop.clone());
        let ask = move |_: &usize| {
            let failure = request(&address).err();
            seen.lock().unwrap().extend(failure);
            thread::sleep(Duration::from_millis(200));
            !stopped.load(Ordering::Relaxed)
        };
        Self { failures, stop, client: thread::spawn(move || (0..usize::MAX).take_while(ask).count()) }
    }

    pub(super) fn take_failures(&self) -> Vec<String> {
        std::mem::take(&mut self.failures.lock().unwrap())
    }

    pub(super) fn finish(self) -> Vec<String> {
        self.stop.store(true, Ordering::Relaxed);
        let failures = self.take_failures();
        eprintln!("{} requests", self.client.join().unwrap());
        failures
    }
}
