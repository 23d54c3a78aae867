//! Helm for the charts of tenants: within limits, and with namespaces that take turns (K109).

use std::collections::HashMap;
use std::env;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use async_trait::async_trait;
use konfidence_registry::{HelmError, HelmProgram};
use konfidence_sdk_core::helm::{Helm, MAX_BYTES, Release, confine_schemas};
use tokio::sync::Semaphore;

/// Maximum number of programs that run at a time.
const CONCURRENCY: usize = 4;
/// The same for one namespace, so that its slow charts leave room for those of others.
const PER_NAMESPACE: usize = CONCURRENCY - 1;
/// Timeout for one run.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Path of the program in the image.
const IN_IMAGE: &str = "/helm";

pub(super) struct TenantHelm {
    /// The value of `--helm`.
    named: Option<PathBuf>,
    timeout: Duration,
    running: Semaphore,
    /// The places of each namespace, for charts that run or wait in the common queue. So namespaces take turns.
    admitted: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl TenantHelm {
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
}

#[async_trait]
impl Helm for TenantHelm {
    async fn template(&self, release: &Release) -> Result<String, String> {
        let program = self.find()?;
        let admission = self.admission(&release.tenant);
        let _permits = (admission.acquire().await, self.running.acquire().await);
        let mut release = release.clone();
        if !release.skip_schema_validation {
            let chart = release.chart.clone();
            let confined =
                tokio::task::spawn_blocking(move || confine_schemas(&chart)).await.map_err(|it| it.to_string())?;
            let remedy = "correct that, or set render.helm.skipSchemaValidation";
            release.chart =
                confined.map_err(|error| format!("the chart's schemas cannot be read: {error}; {remedy}"))?.into();
        }
        match HelmProgram::at(&program).confined(self.timeout).template(&release).await {
            Ok(output) => String::from_utf8(output).map_err(|_| "the chart's output is not UTF-8".into()),
            Err(HelmError::Start(error)) => Err(format!("cannot start {}: {error}; check --helm", program.display())),
            Err(HelmError::TooLarge) => {
                Err(format!("the chart renders more than {} MiB: split the Product", MAX_BYTES >> 20))
            }
            Err(error) => Err(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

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

    fn real_helm() -> Option<TenantHelm> {
        let path = env::split_paths(&tools::path()).map(|it| it.join("helm")).find(|it| it.is_file());
        tools::has(&["helm"], "rendering of charts").then(|| TenantHelm::new(path))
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

        let error = TenantHelm::new(Some("/nonexistent".into())).template(&endless).await.unwrap_err();
        assert!(error.starts_with("cannot start /nonexistent") && error.ends_with("check --helm"), "{error}");
    }
}
