//! The impact of a release of 500 objects, beside one `helm template` of them, and that of ten times as many.

use std::fs;
use std::path::Path;
use std::process::Command;

use konfidence_sdk::application::Object;
use konfidence_sdk::application::format::StagePlan;
use konfidence_sdk_application::impact::{Direction, Impact, StoredStage};
use real_apiserver::tools;
use tokio::time::Instant;

use crate::BenchResult;
use crate::report::median;

const ROUNDS: usize = 9;

/// Services with five objects each, of which every workload changes with `version`.
const TEMPLATE: &str = "{{- range $n := until (int $.Values.services) }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: web-{{ $n }}}, data: {VERSION: '{{ $.Values.version }}', DB_HOST: db-{{ $n }}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web-{{ $n }}}, spec: {selector: {app: web-{{ $n }}}, ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web-{{ $n }}}, spec: {selector: {matchLabels: {app: web-{{ $n }}}}, template: {
  metadata: {labels: {app: web-{{ $n }}}},
  spec: {containers: [{name: web, image: 'web:{{ $.Values.version }}', envFrom: [{configMapRef: {name: web-{{ $n }}}}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: db-{{ $n }}}, spec: {selector: {app: db-{{ $n }}}, ports: [{port: 5432}]}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db-{{ $n }}}, spec: {selector: {matchLabels: {app: db-{{ $n }}}}, template: {
  metadata: {labels: {app: db-{{ $n }}}},
  spec: {containers: [{name: db, image: 'postgres:{{ $.Values.version }}', volumeMounts: [{name: data, mountPath: /data}]}]}},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {resources: {requests: {storage: 1Gi}}}}]}}
{{- end }}";

pub(crate) fn run() -> BenchResult {
    let chart = tempfile::tempdir()?;
    fs::create_dir(chart.path().join("templates"))?;
    fs::write(chart.path().join("Chart.yaml"), "{apiVersion: v2, name: wide, version: 1.0.0}")?;
    fs::write(chart.path().join("templates/all.yaml"), TEMPLATE)?;
    let (ours, of_helm) = measure(chart.path(), 100)?;
    let (tenfold, _) = measure(chart.path(), 1000)?;
    println!("against helm template: {:.2}; ten times the objects: {:.1}", ours / of_helm, tenfold / ours);
    if ours >= of_helm {
        return Err("the impact takes longer than helm template".into());
    }
    if tenfold > 12.0 * ours { Err("ten times the objects take more than twelve times as long".into()) } else { Ok(()) }
}

/// Returns the seconds that Helm takes, and the objects.
fn render(chart: &Path, services: usize, version: usize) -> BenchResult<(f64, Vec<serde_json::Value>)> {
    let mut helm = Command::new("helm");
    helm.env("PATH", tools::path())
        .arg("template")
        .arg(chart)
        .arg(format!("--set=services={services},version={version}"));
    let began = Instant::now();
    let output = helm.output()?;
    let seconds = began.elapsed().as_secs_f64();
    let objects = Object::parse_all(&String::from_utf8(output.stdout)?, "the chart")?;
    if objects.len() != 5 * services {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned().into());
    }
    Ok((seconds, objects.iter().map(|object| object.json().clone()).collect()))
}

/// Returns the medians of the impact and of Helm, in milliseconds.
fn measure(chart: &Path, services: usize) -> BenchResult<(f64, f64)> {
    let (mut ours, mut of_helm) = (Vec::new(), Vec::new());
    let mut findings = 0;
    let (_, running) = render(chart, services, 1)?;
    for _ in 0..ROUNDS {
        let (seconds, wanted) = render(chart, services, 2)?;
        of_helm.push(seconds);
        let sides = [running.clone(), wanted];
        let began = Instant::now();
        let [running, wanted] = sides.map(|objects| StoredStage::new(StagePlan::default(), objects));
        findings = Impact::between(Some(&running), &wanted, Direction::Forward).findings.len();
        ours.push(began.elapsed().as_secs_f64());
    }
    let [ours, of_helm] = [ours, of_helm].map(|times| median(times).unwrap_or_default() * 1000.0);
    println!("{} objects, with {findings} findings: {ours:.0} ms; helm template: {of_helm:.0} ms", 5 * services);
    Ok((ours, of_helm))
}
