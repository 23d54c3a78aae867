//! Runs some domains outside of their pods, and kills the process whenever it tries a second write.
//!
//! ```text
//!   konfidence-controllers ──► a relay that counts writes ──► kubectl proxy, as the chart's service account
//! ```

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;
use std::{env, fs, thread};

use crate::shell::{run, until};

/// The address of `kubectl proxy`, in the node's own network.
const PROXY: &str = "127.0.0.1:8101";

/// Returns the number of kills so far. They go on until the node ends.
pub(crate) fn take_over(domains: &'static str) -> Arc<AtomicUsize> {
    let pattern = domains.replace(',', "|");
    run(&format!(
        "k='kubectl -n konfidence-system'
        $k get deployment konfidence-controllers -o yaml | sed -E '/--domains=({pattern})/d' | $k replace -f -
        $k rollout status deployment konfidence-controllers
        setsid kubectl --token $($k create token konfidence-controllers) proxy --port 8101 >/dev/null 2>&1 &"
    ));
    until(
        "kubectl -n konfidence-system get pods -o yaml | sed -n /--domains=policy/p | wc -l | sed s/^/left=/",
        "left=0",
    );
    until(&format!("curl -s http://{PROXY}/version"), "gitVersion");
    let kills = Arc::<AtomicUsize>::default();
    let counted = kills.clone();
    thread::spawn(move || {
        loop {
            run_for_one_write(domains);
            counted.fetch_add(1, SeqCst);
        }
    });
    kills
}

fn run_for_one_write(domains: &str) {
    let (node, listener) =
        (PathBuf::from(env::var("KONFIDENCE_NODE").unwrap()), TcpListener::bind("127.0.0.1:0").unwrap());
    let (kubeconfig, address) = (node.join("killed.kubeconfig"), listener.local_addr().unwrap());
    let contexts = "current-context: a\ncontexts: [{name: a, context: {cluster: a}}]";
    fs::write(&kubeconfig, format!("{contexts}\nclusters: [{{name: a, cluster: {{server: 'http://{address}'}}}}]"))
        .unwrap();
    let log = fs::File::options().create(true).append(true).open(node.join("log/killed.log")).unwrap();
    // Checks call Services by name, so the process gets the resolver of a pod, in a mount namespace of its own.
    let (resolver, mut command) = (node.join("killed.resolv.conf"), Command::new("unshare"));
    fs::write(&resolver, "nameserver 10.99.0.1\nsearch cluster.local\noptions ndots:5\n").unwrap();
    command.args(["--mount", "sh", "-c", r#"mount --bind "$0" /etc/resolv.conf && exec "$@""#]).arg(resolver);
    command.arg(crate::built_programs().join("konfidence-controllers"));
    command.args([
        &format!("--domains={domains}"),
        "--leader-elect=false",
        "--listen=127.0.0.1:0",
        "--check-namespace=konfidence-system",
    ]);
    command.arg("--check-servers=main=http://10.99.0.1:9090,gateway=http://10.99.0.1:8009");
    if domains.contains("application") {
        command.args([
            "--check-services",
            "--application-namespace=konfidence-system",
            "--registry=registry.test/{project}",
        ]);
        command
            .arg("--registry-config")
            .arg(node.join("docker/config.json"))
            .arg("--registry-ca-file")
            .arg(node.join("ca.crt"));
    }
    let mut process =
        command.env("KUBECONFIG", kubeconfig).stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();

    let writes = Arc::<AtomicUsize>::default();
    listener.set_nonblocking(true).unwrap();
    while writes.load(SeqCst) < 2 {
        assert_eq!(process.try_wait().unwrap(), None, "the controllers have ended by themselves");
        match (listener.accept(), writes.clone()) {
            (Ok((client, _)), writes) => drop(thread::spawn(move || relay(client, &writes))),
            _ => thread::sleep(Duration::from_millis(5)),
        }
    }
    // The first write may be that of another worker, and still under way.
    thread::sleep(Duration::from_millis(200));
    process.kill().unwrap();
    process.wait().unwrap();
}

/// Passes one connection on, up to a write that is not the first. A dry run is no write.
///
/// The client does not pipeline, so a request begins a read.
fn relay(mut client: TcpStream, writes: &AtomicUsize) -> io::Result<()> {
    let (mut server, mut buffer) = (TcpStream::connect(PROXY)?, vec![0; 65536]);
    let (mut from, mut to) = (server.try_clone()?, client.try_clone()?);
    thread::spawn(move || io::copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Both)));
    while let Ok(length @ 1..) = client.read(&mut buffer) {
        let text = String::from_utf8_lossy(&buffer[..length]);
        let line = text.lines().next().unwrap_or_default();
        let is_write = ["POST ", "PUT ", "PATCH ", "DELETE "].iter().any(|verb| line.starts_with(verb))
            && line.contains("/namespaces/")
            && !line.contains("/events")
            && !line.contains("dryRun=");
        if is_write && writes.fetch_add(1, SeqCst) > 0 {
            break;
        }
        server.write_all(&buffer[..length])?;
    }
    server.shutdown(Shutdown::Both)
}
