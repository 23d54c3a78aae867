//! The command `konfidence impact`, beside Helm and `kubectl diff` on a real API server, and beside the mere reading of its files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use real_apiserver::{Disk, Role, Server, tools};
use tokio::time::Instant;

use crate::BenchResult;
use crate::report::median;

/// Five objects for each service, of which the config and both workloads change with `version`.
const TEMPLATE: &str = "{{- range $n := until (int .Values.services) }}
---
{apiVersion: v1, kind: Secret, metadata: {name: web-{{ $n }}}, stringData: {VERSION: '{{ $.Values.version }}', DATABASE: db-{{ $n }}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web-{{ $n }}}, spec: {selector: {app: web-{{ $n }}}, ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web-{{ $n }}}, spec: {selector: {matchLabels: {app: web-{{ $n }}}}, template: {
  metadata: {labels: {app: web-{{ $n }}}},
  spec: {containers: [{name: web, image: 'web:{{ $.Values.version }}', envFrom: [{secretRef: {name: web-{{ $n }}}}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: db-{{ $n }}}, spec: {selector: {app: db-{{ $n }}}, ports: [{port: 5432}]}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db-{{ $n }}}, spec: {selector: {matchLabels: {app: db-{{ $n }}}}, template: {
  metadata: {labels: {app: db-{{ $n }}}},
  spec: {containers: [{name: db, image: 'postgres:16.{{ $.Values.version }}', volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]}]}},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}
{{- end }}";

const PREPARE: &str = r#"for version in 1 2; do
  for count in 1 20 400 1000 4000; do helm template chart --set services=$count,version=$version >$count-$version.yaml; done
  for count in 400 4000; do sed -E "s/((Secret, metadata|secretRef): .name: web-[0-9]+)/\1-$version/" $count-$version.yaml >hashed-$count-$version.yaml; done
done
(cat 1000-2.yaml; printf '\n---\na: b') >unread.yaml
(echo 'apiVersion: v1'; seq 2000000 | sed 's/$/: a/') >large.yaml
(echo 'a0: &a0 [x]'; for n in $(seq 9); do a="*a$((n - 1))"; echo "a$n: &a$n [$a, $a, $a, $a, $a, $a, $a, $a, $a]"; done) >aliases.yaml
helm create new; kubectl create namespace plain; kubectl apply -n plain -f 20-1.yaml"#;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The command that is measured [default: konfidence beside this program]
    #[arg(long, value_name = "FILE")]
    konfidence: Option<PathBuf>,
    /// Number of runs of each side
    #[arg(long, default_value_t = 7)]
    rounds: usize,
}

/// A folder with the chart, in which scripts are timed.
struct Bench<'a> {
    folder: &'a Path,
    konfidence: PathBuf,
    rounds: usize,
    kubeconfig: PathBuf,
}

pub(crate) fn run(options: &Options) -> BenchResult {
    let folder = tempfile::tempdir()?;
    fs::create_dir_all(folder.path().join("chart/templates"))?;
    fs::write(folder.path().join("chart/Chart.yaml"), "{apiVersion: v2, name: wide, version: 1.0.0}")?;
    fs::write(folder.path().join("chart/templates/all.yaml"), TEMPLATE)?;

    let konfidence = options.konfidence.clone().unwrap_or(std::env::current_exe()?.with_file_name("konfidence"));
    let server = Server::start(Disk::Unsynced)?;
    let bench = Bench {
        folder: folder.path(),
        rounds: options.rounds,
        konfidence: konfidence.canonicalize()?,
        kubeconfig: server.kubeconfig(Role::Admin),
    };

    bench.time("helm install wide chart --set services=20,version=1", "deployed")?;
    bench.time(PREPARE, "")?;
    let upgrade = "helm upgrade wide chart --set services=20,version=2";
    let apply = "-n plain -f 20-2.yaml";
    bench.compare(
        "100 objects with Helm, over two dry runs",
        [&format!("$KONFIDENCE impact -- {upgrade}"), "and 20 more"],
        [&format!("{upgrade} --dry-run=server; {upgrade} --dry-run=server"), "pending-upgrade"],
    )?;
    bench.compare(
        "100 objects with kubectl, over kubectl diff",
        [&format!("$KONFIDENCE impact -- kubectl apply {apply}"), "and 20 more"],
        [&format!("! kubectl diff {apply}"), "web:2"],
    )?;
    drop(server);
    let files = |name: &str| format!("$KONFIDENCE impact --from {name}-1.yaml {name}-2.yaml");
    // The same program fails on the last document once it has read both files.
    bench.compare(
        "two files of 5,000 objects, over reading them",
        [&files("1000"), "and 2960 more"],
        ["! $KONFIDENCE impact --from 1000-1.yaml unread.yaml 2>&1", "document 5001"],
    )?;
    bench.compare("20,000 objects, over 2,000", [&files("4000"), "db-3999"], [&files("400"), "db-399"])?;
    bench.compare(
        "the same with renamed Secrets",
        [&files("hashed-4000"), "web-3999-1"],
        [&files("hashed-400"), "web-399-1"],
    )?;
    bench.compare("two small files, over helm template", [&files("1"), "db-0"], ["helm template new", "Deployment"])?;
    for (file, limit) in [("large.yaml", "8 MiB"), ("aliases.yaml", "1000000 values")] {
        println!(
            "{file} is refused after {:.3} s",
            bench.time(&format!("! $KONFIDENCE impact --from /dev/null {file} 2>&1"), limit)?
        );
    }
    Ok(())
}

impl Bench<'_> {
    /// Runs two scripts in turn, each with what it has to print, and prints the ratio of their medians.
    fn compare(&self, what: &str, ours: [&str; 2], theirs: [&str; 2]) -> BenchResult {
        let mut times = [Vec::new(), Vec::new()];
        for _ in 0..self.rounds {
            for (side, [script, expected]) in times.iter_mut().zip([ours, theirs]) {
                side.push(self.time(script, expected)?);
            }
        }
        let [ours, theirs] = times.map(|times| median(times).unwrap_or_default());
        println!("{what}: {ours:.3} s and {theirs:.3} s; ratio {:.2}", ours / theirs);
        Ok(())
    }

    /// Returns the seconds that a script takes, which has to succeed and to print `expected`.
    fn time(&self, script: &str, expected: &str) -> BenchResult<f64> {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.folder).env("PATH", tools::path()).env("HOME", self.folder);
        shell.env("KONFIDENCE", &self.konfidence).env("KUBECONFIG", &self.kubeconfig);
        let began = Instant::now();
        let output = shell.output()?;
        let seconds = began.elapsed().as_secs_f64();
        if output.status.success() && String::from_utf8_lossy(&output.stdout).contains(expected) {
            Ok(seconds)
        } else {
            Err(format!(
                "{script} has failed, or has not printed {expected:?}: {}",
                String::from_utf8_lossy(&output.stderr)
            )
            .into())
        }
    }
}
