//! Scripts in the node's network, run in the repository as its user `admin`.

use std::process::Command;
use std::time::Duration;
use std::{env, thread};

/// Maximum number of attempts of a wait, a second apart. The faults that these tests guard against lasted ten minutes.
const ATTEMPTS: usize = 180;

/// Begins a script whose user answers every question with yes.
pub(crate) const AGREEING: &str = "exec < <(yes)\n";

/// Returns the standard output, or after a failure all output.
pub(crate) fn attempt(script: &str) -> Result<String, String> {
    let node = env::var("KONFIDENCE_NODE").unwrap_or_else(|_| panic!("run this test in `cargo xtask cluster shell`"));
    let mut bash = Command::new("timeout");
    bash.args(["30m", "bash", "-eo", "pipefail", "-c", script]).env("TMPDIR", node);
    let output = bash.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    if output.status.success() { Ok(out) } else { Err(out + &err) }
}

#[track_caller]
pub(crate) fn run(script: &str) -> String {
    attempt(script).unwrap_or_else(|output| panic!("{script}\n{output}\n{}", overview()))
}

/// Repeats a script until it succeeds and prints `wanted`, and returns that output.
#[track_caller]
pub(crate) fn until(script: &str, wanted: &str) -> String {
    let mut last = Ok(String::new());
    for _ in 0..ATTEMPTS {
        last = attempt(script);
        match last {
            Ok(output) if output.contains(wanted) => return output,
            _ => thread::sleep(Duration::from_secs(1)),
        }
    }
    panic!("{script}\nnever printed {wanted:?}, but {last:?}\n{}", overview())
}

/// Returns the state of the cluster, for the message of a failure.
pub(crate) fn overview() -> String {
    let script = "kubectl get pods,kustomizations,helmreleases,ocirepositories -A
        [ ! -e $TMPDIR/hub.kubeconfig ] || export KUBECONFIG=$TMPDIR/hub.kubeconfig
        kubectl get stages -A -o 'custom-columns=NAMESPACE:.metadata.namespace,MESSAGES:.status.conditions[*].message'";
    attempt(script).unwrap_or_else(|output| output)
}
