//! `konfidence impact`, with the real Helm and kubectl. `tests/node` compares its predictions with what they then do.
#![allow(clippy::unwrap_used, reason = "what fails in a helper fails its test")]

mod files;
mod repository;
mod server;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use real_apiserver::tools;

use crate::support::{Ended, folder, run};

/// A part of every secret value in these tests.
const PLANTED: &str = "PLANTED";
/// The same in Base64, at each of its three offsets.
const ENCODED: [&str; 3] = ["UExBTlRF", "BMQU5URU", "QTEFOVEV"];

/// A chart with a secret in a variable, a ConfigMap and a Secret, and a claim that `claim=false` drops.
const TEMPLATE: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: {{ .Values.replicas }}
  selector: {matchLabels: {app: {{ .Values.app }}}}
  template:
    metadata: {labels: {app: {{ .Values.app }}}}
    spec:
      containers:
      - name: web
        image: web:1
        env: [{name: TOKEN, value: '{{ .Values.token }}'}]
        envFrom: [{configMapRef: {name: web}}, {secretRef: {name: web}}]
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {URL: 'postgres://a:{{ .Values.token }}@db'}}
---
{apiVersion: v1, kind: Secret, metadata: {name: web}, stringData: {password: '{{ .Values.token }}'}}
{{- if .Values.claim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{- end }}
---
{{ tpl .Values.extra . }}
";

/// A team's repository, with that chart in `chart`.
struct Repository {
    folder: PathBuf,
    /// Lines that every script begins with.
    prelude: String,
}

impl Repository {
    /// Returns `None` if the machine lacks a program.
    fn new() -> Option<Self> {
        let repository = Self { folder: folder(), prelude: String::new() };
        repository.write("chart/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}");
        repository.write("chart/values.yaml", "{app: web, replicas: 1, token: PLANTED-1, claim: true, extra: ''}");
        repository.write("chart/templates/all.yaml", TEMPLATE);
        tools::has(&["helm", "kubectl"], "konfidence impact").then_some(repository)
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.folder.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Runs a script, whose output may have secrets.
    fn bash(&self, script: &str) -> Ended {
        let programs = Path::new(env!("CARGO_BIN_EXE_konfidence")).parent().unwrap();
        let mut shell = Command::new("bash");
        shell.args(["-ec", &format!("{}\n{script}", self.prelude)]).current_dir(&self.folder);
        shell.env_clear().env("HOME", &self.folder).env("KUBECONFIG", self.folder.join("no-cluster"));
        run(shell.env("PATH", format!("{}:{}", programs.display(), tools::path().display())))
    }

    /// Runs a script, and expects this exit code, these `parts` in its output, and no secret there. Returns that output.
    #[track_caller]
    fn expect(&self, script: &str, code: i32, parts: &[&str]) -> String {
        let ended = self.bash(script);
        let output = ended.stdout + &ended.stderr;
        assert_eq!(ended.code, Some(code), "{script}\n{output}");
        for part in parts {
            assert!(output.contains(part), "{script}: {part:?} is not in\n{output}");
        }
        assert!(!output.contains(PLANTED) && !ENCODED.iter().any(|part| output.contains(part)), "{script}\n{output}");
        output
    }
}

/// Returns the hash that the output of a stop offers.
fn hash_in(output: &str) -> &str {
    output.rsplit("--accept ").next().unwrap().split('`').next().unwrap()
}
