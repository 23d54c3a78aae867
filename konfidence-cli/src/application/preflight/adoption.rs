//! The first release into a namespace in which the application runs already (D24).
//!
//! Flux discards the values of earlier `--set` options and what was changed with kubectl, and Helm deletes what the new
//! manifest lacks. So all of that is compared first. No message has a value in it, because any may be secret.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::registry::application::{Chart, visit_containers};
use konfidence_types::Stage;
use konfidence_types::deployer::{APPLICATION_OBJECT, HelmRelease, Kustomization};
use konfidence_types::extension::ADOPTED;
use kube::api::{ApiResource, DynamicObject, ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::{Finding, State, get};
use crate::application::objects::{Object, decoded, items, text};
use crate::application::source::{Rendered, parse, values};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;

const SKIP: &str = "to release anyway, pass --skip-adoption-check";
/// The labels and annotations by which another tool claims an object.
const OWNERS: [&str; 3] =
    ["helm.toolkit.fluxcd.io/name", "kustomize.toolkit.fluxcd.io/name", "argocd.argoproj.io/tracking-id"];

/// What runs in the namespace of a stage that has had no release.
#[derive(Default)]
pub(in crate::application) struct Adoption {
    pub(in crate::application) findings: Vec<Finding>,
    stage: String,
    namespace: String,
    runs_store: bool,
    /// The workloads of autoscalers, each as its present replica count alone.
    scaled: Vec<(ApiResource, Value)>,
}

impl Adoption {
    /// Returns `None` if Konfidence has installed the application there.
    pub(super) async fn of(cluster: &Cluster, stage: &Rendered) -> Option<Self> {
        let (name, namespace) = (&stage.stage, &stage.plan.namespace);
        let kind = if stage.plan.chart.is_some() {
            ApiResource::erase::<HelmRelease>(&())
        } else {
            ApiResource::erase::<Kustomization>(&())
        };
        if get(cluster, &kind, namespace, APPLICATION_OBJECT).await.is_ok_and(|found| found.is_some()) {
            return None;
        }
        let mut adoption = Self { stage: name.clone(), namespace: namespace.clone(), ..Self::default() };
        let finding = match adoption.losses(cluster, stage).await {
            Ok(losses) => Finding::unless(
                (!losses.is_empty()).then(|| {
                    format!(
                        "the first release of stage {name} would harm what runs in {namespace}: {}; {SKIP}",
                        losses.join("; ")
                    )
                }),
                format!("the first release of stage {name} loses nothing in {namespace}"),
            ),
            Err(why) => Finding::new(
                State::Unknown,
                format!(
                    "what runs in {namespace} cannot be compared with stage {name} ({why}): before its first release, have an admin run `konfidence push`; {SKIP}"
                ),
            ),
        };
        adoption.findings.push(finding);
        Some(adoption)
    }

    async fn losses(&mut self, cluster: &Cluster, stage: &Rendered) -> Result<Vec<String>, Failure> {
        let (namespace, mut losses) = (&stage.plan.namespace, Vec::new());
        let is_compared =
            |it: &&Object| (it.is_workload() || it.is("", &["ConfigMap", "Secret"])) && it.hook().is_none();
        let compared: Vec<_> =
            stage.objects.iter().filter(is_compared).filter(|it| crate::name::object(it.name()).is_ok()).collect();
        let running =
            try_join_all(compared.iter().map(async |it| get(cluster, &it.resource(), namespace, it.name()).await))
                .await?;
        for (wanted, running) in
            compared.into_iter().zip(running).filter_map(|(wanted, running)| Some((wanted, running?)))
        {
            self.runs_store |= wanted.is_store();
            let (title, replicas) = (wanted.title(), &running.data["spec"]["replicas"]);
            if wanted.is_scaled_by(&stage.objects) {
                let metadata = json!({"name": wanted.name()});
                let only_count = json!({"apiVersion": wanted.json["apiVersion"], "kind": wanted.kind(), "metadata": metadata, "spec": {"replicas": replicas}});
                self.scaled.push((wanted.resource(), only_count));
            } else if replicas.as_i64() > wanted.json["spec"]["replicas"].as_i64().or(replicas.as_i64()) {
                losses.push(format!("{title} has {replicas} replicas, and the files have fewer"));
            }
            if wanted.kind() == "Secret" && stage.regenerated.iter().any(|name| name == wanted.name()) {
                losses.push(format!(
                    "{title} would get a new generated value, so name the present one in the stage's `secrets`"
                ));
            }
            let claims = |name: &&str| {
                running
                    .labels()
                    .get(*name)
                    .or(running.annotations().get(*name))
                    .is_some_and(|it| it != APPLICATION_OBJECT)
            };
            losses.extend(
                OWNERS.iter().copied().find(claims).map(|name| {
                    format!("{title} is managed by another tool ({name}), which has to let go of it first")
                }),
            );
            losses.extend(
                lost_settings(wanted, &running)
                    .map(|lost| format!("{title} has {lost}, which the files lack or change")),
            );
        }
        losses.extend(helm_losses(cluster, stage).await?);
        Ok(losses)
    }

    /// Makes the two writes that let the first release leave the installation as it is. It also works without them.
    pub(in crate::application) async fn prepare(self, cluster: &Cluster) {
        let api =
            |kind: &ApiResource| Api::<DynamicObject>::namespaced_with(cluster.client.clone(), &self.namespace, kind);
        if self.runs_store {
            let mark = Patch::Merge(json!({"metadata": {"annotations": {ADOPTED.name(): "true"}}}));
            if let Err(error) =
                api(&ApiResource::erase::<Stage>(&())).patch(&self.stage, &PatchParams::default(), &mark).await
            {
                complain(format!(
                    "warning: the stores in {} will restart with pinned images: {}",
                    self.namespace,
                    cluster.failure(error)
                ));
            }
        }
        // A field that its only manager drops is reset. The autoscaler takes it from this one when it next scales.
        for (kind, count) in &self.scaled {
            let name = text(&count["metadata"]["name"]);
            if let Err(error) =
                api(kind).patch(name, &PatchParams::apply("konfidence-handover"), &Patch::Apply(count)).await
            {
                complain(format!(
                    "warning: {} {name} may lose replicas for a moment: {}",
                    kind.kind,
                    cluster.failure(error)
                ));
            }
        }
    }
}

/// Returns the keys of a config and the variables of a workload that `wanted` would take from `running`.
fn lost_settings(wanted: &Object, running: &DynamicObject) -> Option<String> {
    let variables = |object: &Value| {
        let mut names = BTreeSet::new();
        visit_containers(&mut object.clone(), &mut |it| {
            names.extend(items(&it["env"]).iter().map(|it| text(&it["name"]).to_owned()));
        });
        names
    };
    let lost = &variables(&running.data) - &variables(&wanted.json);
    let mut lost: Vec<_> = lost.iter().map(|name| format!("the variable {name}")).collect();
    for (key, value) in running.data["data"].as_object().into_iter().flatten().filter(|_| !wanted.varies) {
        let (stored, plain) = (&wanted.json["data"][key], wanted.json["stringData"][key].as_str());
        // A controller fills some Secrets, such as the token of an account, and their manifests have no data.
        let has_data = !wanted.json["data"].is_null() || !wanted.json["stringData"].is_null();
        let is_kept = match wanted.kind() {
            "Secret" => stored == value || (plain.is_some() && plain == decoded(text(value)).as_deref()),
            _ => !stored.is_null(),
        };
        lost.extend((has_data && !is_kept).then(|| format!("the key {key}")));
    }
    (!lost.is_empty()).then(|| lost.join(", "))
}

async fn helm_losses(cluster: &Cluster, stage: &Rendered) -> Result<Vec<String>, Failure> {
    let Some(chart) = &stage.plan.chart else { return Ok(Vec::new()) };
    let secrets = Api::<Secret>::namespaced(cluster.client.clone(), &stage.plan.namespace);
    let listed = secrets
        .list(&ListParams::default().labels("owner=helm,status=deployed"))
        .await
        .map_err(|it| cluster.failure(it))?;
    let mut losses = Vec::new();
    for secret in &listed {
        let release = read_release(secret)
            .ok_or_else(|| Failure::Other(format!("Secret {} is no Helm release", secret.name_any())))?;
        let (name, installed) = (
            text(&release["name"]),
            parse(text(&release["manifest"]), "the installed release").map_err(Failure::Other)?,
        );
        let is_wanted = |it: &Object| stage.objects.iter().any(|wanted| wanted.title() == it.title());
        if name != chart.release {
            let is_same = release["chart"]["metadata"]["name"] == stage.chart_name || installed.iter().any(is_wanted);
            losses.extend(
                is_same.then(|| format!("it is installed as the release {name}, so write that in chart.release")),
            );
            continue;
        }
        // The Namespace stays by the annotation of setup.yaml, and a Job holds nothing.
        let lost = installed.iter().filter(|it| !is_wanted(it) && !it.is_job() && !it.is("", &["Namespace"]));
        losses.extend(
            lost.map(|object| format!("Helm would delete {}, which the chart no longer renders", object.title())),
        );
        let lost = lost_values(&release, chart, &secrets).await.map_err(|error| cluster.failure(error))?;
        if !lost.is_empty() {
            let (lost, namespace) = (lost.join(", "), &stage.plan.namespace);
            losses.push(format!("it was installed with other values for {lost}, so copy those of `helm get values {name} -n {namespace}` into the stage's values or secrets"));
        }
    }
    Ok(losses)
}

fn read_release(secret: &Secret) -> Option<Value> {
    let packed = STANDARD.decode(&secret.data.as_ref()?.get("release")?.0).ok()?;
    serde_json::from_str(&std::io::read_to_string(GzDecoder::new(&packed[..])).ok()?).ok()
}

/// Returns the paths of the installed values that the release would not have.
async fn lost_values(release: &Value, chart: &Chart, secrets: &Api<Secret>) -> kube::Result<Vec<String>> {
    let mut lost = Vec::new();
    for (keys, installed) in values::leaves(&release["config"]).into_iter().filter(|(_, value)| !value.is_null()) {
        let (path, at) =
            (values::path(&keys), |values: &Value| keys.iter().try_fold(values, |it, key| it.get(key)).cloned());
        let wanted = match chart.secrets.get(&path) {
            Some(source) => {
                let stored = secrets.get_opt(&source.name).await?.and_then(|it| it.data?.remove(&source.key));
                stored.map(|bytes| String::from_utf8_lossy(&bytes.0).into())
            }
            None => at(&chart.values).or_else(|| at(&release["chart"]["values"])),
        };
        // `--set` makes a number of what a file may have as text.
        let spelling = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        lost.extend((wanted.as_ref().map(spelling) != Some(spelling(installed))).then_some(path));
    }
    Ok(lost)
}
