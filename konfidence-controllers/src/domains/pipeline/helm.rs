//! The program `helm`, run within limits, because a chart is a tenant's program (K109).

use std::collections::HashMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use std::{env, fs, io};

use async_trait::async_trait;
use konfidence_sdk::pipeline::{Helm, MAX_BYTES, Release};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use super::schemas;

/// Maximum number of programs that run at a time.
const CONCURRENCY: usize = 4;
/// The same for one namespace, so that its slow charts leave room for those of others.
const PER_NAMESPACE: usize = CONCURRENCY - 1;
/// Timeout for one run.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum resident memory of one run, in MiB. It is sampled, so only the container's limit is a hard bound.
const MAX_MEMORY_MIB: u64 = 1024;
/// Time between two samples of the memory.
const SAMPLE: Duration = Duration::from_millis(50);
/// Maximum length of the error output that is kept, in bytes.
const MAX_ERROR: u64 = 16 << 10;
/// Path of the program in the image.
const IN_IMAGE: &str = "/helm";

pub(super) struct HelmProgram {
    /// The value of `--helm`.
    named: Option<PathBuf>,
    timeout: Duration,
    running: Semaphore,
    /// The places of each namespace, for charts that run or wait in the common queue. So namespaces take turns.
    admitted: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl HelmProgram {
    pub(super) fn new(named: Option<PathBuf>) -> Self {
        Self { named, timeout: TIMEOUT, running: Semaphore::new(CONCURRENCY), admitted: Mutex::default() }
    }

    fn admission(&self, tenant: &str) -> Arc<Semaphore> {
        let mut admitted = self.admitted.lock().unwrap_or_else(PoisonError::into_inner);
        admitted.retain(|_, it| it.strong_count() > 0);
        let admission =
            admitted.get(tenant).and_then(Weak::upgrade).unwrap_or_else(|| Semaphore::new(PER_NAMESPACE).into());
        admitted.insert(tenant.to_owned(), Arc::downgrade(&admission));
        admission
    }

    /// Returns an absolute path, since the program runs in another directory and without `$PATH`.
    fn find(&self) -> Result<PathBuf, String> {
        let path = env::var_os("PATH").unwrap_or_default();
        let mut usual = env::split_paths(&path).map(|folder| folder.join("helm")).chain([IN_IMAGE.into()]);
        let found = self.named.clone().or_else(|| usual.find(|it| it.is_file()));
        found.and_then(|it| std::path::absolute(it).ok()).ok_or_else(|| {
            "the controller has no program helm: put Helm 4 into its $PATH, name it with --helm, or build the image \
             with `cargo xtask image --helm FILE`"
                .to_owned()
        })
    }

    async fn finish(&self, mut child: Child, values: &str) -> Result<String, String> {
        let (id, stdin, stdout, stderr) = (child.id(), child.stdin.take(), child.stdout.take(), child.stderr.take());
        let send = async {
            // Helm reads no values if it refuses the chart, and says why on its error output.
            _ = stdin.ok_or("helm has no input")?.write_all(values.as_bytes()).await;
            Ok::<_, String>(())
        };
        let end = async {
            let ((), output, errors) = tokio::try_join!(send, read_output(stdout), read_errors(stderr))?;
            let status = child.wait().await.map_err(|error| format!("helm was lost: {error}"))?;
            match errors.find("Error: ").map(|at| errors[at + "Error: ".len()..].split("\n\nUse --debug")) {
                _ if status.success() => {
                    String::from_utf8(output).map_err(|_| "the chart's output is not UTF-8".into())
                }
                Some(mut parts) => Err(format!("helm template failed: {}", one_line(parts.next().unwrap_or_default()))),
                None => Err(format!("helm template ended with {status}: {}", one_line(&errors))),
            }
        };
        // Dropping the child kills it.
        tokio::select! {
            ended = end => ended,
            () = sleep(self.timeout) => {
                Err(format!("helm template did not end within {} s: check the chart for a loop", self.timeout.as_secs()))
            }
            () = outgrows_memory(id) => {
                Err(format!("helm template took more than {MAX_MEMORY_MIB} MiB of memory: check the chart for a loop"))
            }
        }
    }
}

#[async_trait]
impl Helm for HelmProgram {
    async fn template(&self, release: &Release) -> Result<String, String> {
        let (program, admission) = (self.find()?, self.admission(&release.tenant));
        let _permits = (admission.acquire().await, self.running.acquire().await);
        let unwritable =
            |error| format!("cannot write the chart into {}: {error}; set TMPDIR", env::temp_dir().display());
        let folder = tempfile::tempdir().map_err(unwritable)?;
        let mut chart = release.chart.clone();
        if !release.skip_schema_validation {
            chart = tokio::task::spawn_blocking(move || schemas::confine(&chart))
                .await
                .map_err(|it| it.to_string())??
                .into();
        }
        fs::write(folder.path().join("chart.tgz"), chart).map_err(unwritable)?;
        let child = start(&program, folder.path(), release);
        let child = child.map_err(|error| format!("cannot start {}: {error}; check --helm", program.display()))?;
        self.finish(child, &as_yaml(&release.values.to_string())).await
    }
}

/// Escapes the characters of a JSON text that Helm's YAML parser would take for line breaks, or refuse.
fn as_yaml(json: &str) -> String {
    let mut yaml = String::with_capacity(json.len());
    for letter in json.chars() {
        match letter {
            '\x7f'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
                _ = write!(yaml, "\\u{:04x}", u32::from(letter));
            }
            _ => yaml.push(letter),
        }
    }
    yaml
}

fn start(program: &Path, folder: &Path, release: &Release) -> io::Result<Child> {
    let mut command = Command::new(program);
    command.env_clear().current_dir(folder).kill_on_drop(true);
    // Helm spends a fifth of a short run on collecting garbage. Near the second value it collects as often as it has to.
    command.env("GOGC", "400").env("GOMEMLIMIT", "400MiB");
    command.args(["template", "--skip-tests", "--values=-"]);
    command.args(release.skip_schema_validation.then_some("--skip-schema-validation"));
    command.args(release.capabilities.kube_version.iter().map(|version| format!("--kube-version={version}")));
    command.args(release.capabilities.api_versions.iter().map(|api| format!("--api-versions={api}")));
    command.arg(format!("--namespace={}", release.namespace)).args(release.include_crds.then_some("--include-crds"));
    // The name is a tenant's text, which must not be read as a flag.
    command.args(["--", &release.name, "./chart.tgz"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()
}

async fn read_output(output: Option<impl AsyncRead + Unpin>) -> Result<Vec<u8>, String> {
    let (mut output, mut bytes) = (output.ok_or("helm has no output")?.take(MAX_BYTES as u64 + 1), Vec::new());
    output.read_to_end(&mut bytes).await.map_err(|error| format!("cannot read from helm: {error}"))?;
    if bytes.len() > MAX_BYTES {
        return Err(format!("the chart renders more than {} MiB: split the Product", MAX_BYTES >> 20));
    }
    Ok(bytes)
}

/// Returns the beginning of the error output, and discards the rest so that Helm is not blocked.
async fn read_errors(errors: Option<impl AsyncRead + Unpin>) -> Result<String, String> {
    let (mut errors, mut bytes) = (errors.ok_or("helm has no error output")?.take(MAX_ERROR), Vec::new());
    _ = errors.read_to_end(&mut bytes).await;
    _ = tokio::io::copy(&mut errors.into_inner(), &mut tokio::io::sink()).await;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Waits until the process has too much resident memory. Without `/proc` it waits for ever.
async fn outgrows_memory(process: Option<u32>) {
    let resident_kib = || {
        let status = fs::read_to_string(format!("/proc/{}/status", process?)).ok()?;
        status.split_once("VmRSS:")?.1.split_whitespace().next()?.parse::<u64>().ok()
    };
    while resident_kib().is_none_or(|kib| kib <= MAX_MEMORY_MIB << 10) {
        sleep(SAMPLE).await;
    }
}

#[cfg(test)]
mod tests {
    use real_apiserver::tools;
    use serde_json::json;

    use super::*;

    /// Returns the release of a chart with one template and further `files`.
    fn release(template: &str, files: &[(&str, &[u8])]) -> Release {
        let folder = tempfile::tempdir().unwrap();
        let chart = [("Chart.yaml", "{apiVersion: v2, name: rye, version: 1.0.0}"), ("templates/it.yaml", template)];
        for (name, text) in chart.map(|(name, text)| (name, text.as_bytes())).iter().chain(files) {
            let path = folder.path().join("rye").join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let packed = tools::command("tar").current_dir(&folder).args(["-cz", "rye"]).output().unwrap();
        Release::new(packed.stdout.into(), "till", "bakery", json!({"flour": "spelt"}))
    }

    fn real_helm() -> Option<HelmProgram> {
        let path = env::split_paths(&tools::path()).map(|it| it.join("helm")).find(|it| it.is_file());
        tools::has(&["helm"], "rendering of charts").then(|| HelmProgram::new(path))
    }

    #[tokio::test]
    async fn k109_helm_gets_the_values_and_skips_tests() {
        let Some(helm) = real_helm() else { return };
        let files = [
            ("templates/test.yaml", "{kind: Tasting, metadata: {annotations: {helm.sh/hook: test}}}"),
            ("crds/oven.yaml", "kind: Oven"),
        ]
        .map(|(name, text)| (name, text.as_bytes()));
        let mut release = release("kind: {{ .Release.Name }}-{{ .Release.Namespace }}-{{ .Values.flour }}", &files);
        let kinds = async |release: &Release| {
            let output = helm.template(release).await.unwrap();
            output.lines().filter(|line| line.contains("kind:")).collect::<Vec<_>>().join(", ")
        };
        assert_eq!(kinds(&release).await, "kind: till-bakery-spelt");
        release.include_crds = true;
        assert_eq!(kinds(&release).await, "kind: Oven, kind: till-bakery-spelt");
        release.name = "--help".into();
        assert!(helm.template(&release).await.unwrap_err().contains("invalid release name"));
    }

    #[tokio::test]
    async fn k85_k121_a_chart_sees_its_cluster_and_every_character() {
        let Some(helm) = real_helm() else { return };
        let seen = r#"a: {{ .Capabilities.KubeVersion.Minor }} {{ .Capabilities.APIVersions.Has "b/v1" }} {{ b64enc .Values.c }}"#;
        let mut release = release(seen, &[]);
        release.capabilities = serde_json::from_value(json!({"kubeVersion": "1.29", "apiVersions": ["b/v1"]})).unwrap();
        release.values = json!({"c": "\u{85}\x7f"});
        assert!(helm.template(&release).await.unwrap().contains("a: 29 true woV/"));
    }

    #[tokio::test]
    async fn k109_values_are_validated_without_a_request() {
        let Some(helm) = real_helm() else { return };
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/", server.local_addr().unwrap());
        let properties = json!({"flour": {"oneOf": [{"$ref": url}, {"type": "string"}]}, "global": {"$ref": "file:///none"}, "rye": {}});
        let schema = json!({"$schema": url, "properties": properties, "additionalProperties": false}).to_string();
        let schema = ("values.schema.json", schema.as_bytes());
        let mut release = release("kind: Oven", &[schema, ("charts/rye.tgz", &release("", &[schema]).chart)]);
        helm.template(&release).await.unwrap();
        for values in [json!({"flower": 1}), json!({"rye": {"flower": 1}})] {
            release.values = values;
            assert!(helm.template(&release).await.unwrap_err().contains("'flower' not allowed"));
        }
        release.skip_schema_validation = true;
        helm.template(&release).await.unwrap();
        server.set_nonblocking(true).unwrap();
        assert!(server.accept().is_err());
    }

    #[tokio::test]
    async fn k109_one_namespace_never_holds_every_slot() {
        let Some(helm) = real_helm() else { return };
        let (endless, mut other) = (release("{{ range 1000000000000 }}{{ end }}", &[]), release("kind: Oven", &[]));
        other.tenant = "mill".into();
        tokio::select! {
            biased;
            _ = futures::future::select_all((0..=CONCURRENCY).map(|_| helm.template(&endless))) => panic!("the other waited"),
            output = helm.template(&other) => assert!(output.unwrap().contains("Oven")),
        }
    }

    #[tokio::test]
    async fn k109_a_chart_that_fails_loops_or_floods_is_stopped() {
        let Some(mut helm) = real_helm() else { return };
        helm.timeout = Duration::from_mins(5);
        for (template, message) in [
            (r#"{{ fail "the oven is cold" }}"#, "execution error at (rye/templates/it.yaml:1:3): the oven is cold"),
            (r#"crumbs: {{ repeat 33600000 "." }}"#, "renders more than 32 MiB"),
            (r#"{{ range until 3000 }}{{ repeat 1000000 "." }}{{ end }}"#, "more than 1024 MiB of memory"),
        ] {
            let error = helm.template(&release(template, &[])).await.unwrap_err();
            assert!(error.contains(message), "{error}");
        }
        helm.timeout = Duration::from_secs(1);
        let endless = release("{{ range 1000000000000 }}{{ end }}", &[]);
        assert!(helm.template(&endless).await.unwrap_err().contains("did not end within 1 s"));

        let error = HelmProgram::new(Some("/nonexistent".into())).template(&endless).await.unwrap_err();
        assert!(error.starts_with("cannot start /nonexistent") && error.ends_with("check --helm"), "{error}");
    }
}
