//! The first release into a namespace in which the application runs already (D24).
//!
//! Flux discards the values of earlier `--set` options and what was changed with kubectl, and Helm deletes what the new
//! manifest lacks. So all of that is compared first. No message has a value in it, because any may be secret.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::naming::check_object_name;
use konfidence_types::deployer::APPLICATION_OBJECT;
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::format::{Chart, Patch};
use crate::object::json::{decoded, fields, leaves, path_of, pointer_of, spelling, text, value_at};
use crate::object::{ApplicationError, Ownership};
use crate::object::{Kind, Object, Owner};
use crate::stage::RenderedStage;

/// The labels and annotations by which another tool claims an object.
const OWNERS: [&str; 3] =
    ["helm.toolkit.fluxcd.io/name", "kustomize.toolkit.fluxcd.io/name", "argocd.argoproj.io/tracking-id"];

/// What the first release of a stage means for the installation that runs in its namespace.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Adoption {
    /// A sentence about each thing that it would lose or break.
    pub losses: Vec<String>,
    /// What each of those sentences says, for the hash of an acceptance.
    pub(crate) facts: Vec<Value>,
    /// Whether a store runs, which should not restart only because its image is pinned.
    pub runs_store: bool,
    /// The workloads of autoscalers, each as its present replica count alone. A field that its only manager drops is reset, so
    /// another manager has to apply these first.
    pub replica_counts: Vec<Object>,
}

/// Returns the objects of a stage whose live counterparts [`Adoption::compare_object`] needs.
pub fn compared_objects(stage: &RenderedStage) -> impl Iterator<Item = &Object> {
    stage.objects.iter().filter(|object| {
        let has_settings = object.is_workload() || matches!(object.kind, Kind::ConfigMap | Kind::Secret);
        has_settings && object.hook().is_none() && check_object_name(object.name()).is_ok()
    })
}

impl Adoption {
    fn lose(&mut self, facts: Value, sentence: String) {
        self.facts.push(facts);
        self.losses.push(sentence);
    }

    /// Compares an object of `stage` with the one of the same name that is `running`.
    pub fn compare_object(&mut self, stage: &RenderedStage, wanted: &Object, running: &Object) {
        let title = wanted.title();
        if let Owner::Foreign(owner) = running.owner_in(&stage.plan) {
            if stage.is_shared() {
                return self.lose(
                    json!({"owner": running.helm_release()}),
                    format!("{title} belongs to {owner}, so give yours another name"),
                );
            }
            // For a chart, the comparison with that release has the better remedy.
            if running.helm_release().is_some() && !stage.is_chart() {
                return self.lose(
                    json!({"owner": running.helm_release()}),
                    format!("{title} belongs to {owner}, so remove that mark if the object is yours now"),
                );
            }
        }
        self.runs_store |= wanted.is_store();
        if stage.is_autoscaled(wanted) {
            let spec = json!({"replicas": running.pods.replicas});
            let metadata = json!({"name": wanted.name()});
            let count = json!({"apiVersion": wanted.api_version(), "kind": wanted.kind_name(), "metadata": metadata, "spec": spec});
            self.replica_counts.push(Object::new(count, ""));
        } else if let Some((present, in_files)) = running.pods.replicas.zip(wanted.pods.replicas)
            && present > in_files
        {
            self.lose(
                json!({"replicas": present}),
                format!("{title} has {present} replicas, and the files have fewer"),
            );
        }
        if wanted.is(Kind::Secret) && stage.regenerated.iter().any(|name| name == wanted.name()) {
            let remedy = "name the present one in the stage's `secrets`";
            self.lose(json!({"generated": true}), format!("{title} would get a new generated value, so {remedy}"));
        }
        if let Some(mark) = OWNERS.into_iter().find(|mark| is_claimed_by(running, mark)) {
            self.lose(
                json!({"mark": mark}),
                format!("{title} is managed by another tool ({mark}), which has to let go of it first"),
            );
        }
        let variables: Vec<_> = running.variables.difference(&wanted.variables).collect();
        let keys = lost_keys(wanted, running);
        let lost: Vec<_> = variables
            .iter()
            .map(|name| format!("the variable {name}"))
            .chain(keys.iter().map(|key| format!("the key {key}")))
            .collect();
        if !lost.is_empty() {
            self.lose(
                json!({"variables": variables, "keys": keys}),
                format!("{title} has {}, which the files lack or change", lost.join(", ")),
            );
        }
    }

    /// Compares the chart of `stage` with a deployed release of Helm, which is stored in the Secret `stored`.
    ///
    /// `sources` has the Secrets that the stage takes values from, as far as they exist.
    ///
    /// # Errors
    /// If the Secret has no release.
    pub fn compare_release(
        &mut self,
        stage: &RenderedStage,
        stored: &Secret,
        sources: &[Secret],
    ) -> Result<(), ApplicationError> {
        let Some(chart) = &stage.plan.chart else { return Ok(()) };
        let release = read_release(stored).ok_or_else(|| format!("Secret {} is no Helm release", stored.name_any()))?;
        let name = text(&release["name"]);
        let installed = Object::parse_all(text(&release["manifest"]), "the installed release")?;
        let is_wanted = |object: &Object| stage.objects.iter().any(|wanted| wanted.title() == object.title());
        if name != chart.release {
            // Neighbours often install the same chart.
            let has_same_chart = release["chart"]["metadata"]["name"] == stage.chart_name && !stage.is_shared();
            if has_same_chart || installed.iter().any(is_wanted) {
                self.lose(json!({"release": name}), format!(
                    "it is installed as the release {name}, so write that in chart.release or in the stage's `release`"
                ));
            }
            return Ok(());
        }
        for dropped in installed.iter().filter(|object| !is_wanted(object)) {
            // What setup.yaml has stays by its annotation, and a Job holds nothing.
            let is_left_to_admin = |patch: &Patch| patch.kind == dropped.kind_name() && patch.name == dropped.name();
            let is_outside = dropped.is_cluster_wide() || !stage.has_in_namespace(dropped);
            let stays = dropped.is(Kind::Namespace) || (is_outside && chart.patches.iter().any(is_left_to_admin));
            if !stays && !dropped.is(Kind::Job) {
                self.lose(
                    json!({"deleted": dropped.key()}),
                    format!("Helm would delete {}, which the chart no longer renders", dropped.title()),
                );
            }
        }
        let lost = lost_values(&release, chart, sources);
        if !lost.is_empty() {
            self.lose(json!({"values": lost}), format!(
                "it was installed with other values for {}, so copy those of `helm get values {name} -n {}` into the stage's \
                 values or secrets (`konfidence secrets --stage {} --from-release` copies the secret ones)",
                lost.join(", "),
                stage.namespace(),
                stage.name
            ));
        }
        Ok(())
    }
}

/// Returns whether the label or the annotation `mark` names an owner other than Konfidence.
fn is_claimed_by(running: &Object, mark: &str) -> bool {
    running.label(mark).or(running.annotation(mark)).is_some_and(|owner| !owner.starts_with(APPLICATION_OBJECT))
}

/// Returns the keys of a config that `wanted` would take from `running`.
fn lost_keys<'a>(wanted: &Object, running: &'a Object) -> Vec<&'a String> {
    // A controller fills some Secrets, such as the token of an account, and their manifests have no data.
    let declares_data = ["data", "stringData"].iter().any(|field| !wanted.json()[field].is_null());
    let entries = fields(&running.json()["data"]).filter(|_| declares_data && !wanted.varies());
    entries.filter(|(key, value)| !keeps_entry(wanted, key, value)).map(|(key, _)| key).collect()
}

/// A ConfigMap may change a value. A Secret must not, because a database has been set up with it.
fn keeps_entry(wanted: &Object, key: &str, running: &Value) -> bool {
    let stored = &wanted.json()["data"][key];
    if !wanted.is(Kind::Secret) || wanted.is_encrypted() {
        return !stored.is_null() || !wanted.json()["stringData"][key].is_null();
    }
    let plain = wanted.json()["stringData"][key].as_str();
    stored == running || (plain.is_some() && plain == decoded(text(running)).as_deref())
}

/// Returns the objects in the manifest of the revision of a Helm release that is `stored` in a Secret.
pub(crate) fn objects_of_release(stored: &Secret) -> Vec<Object> {
    let release = read_release(stored).unwrap_or_default();
    Object::parse_all(text(&release["manifest"]), "").unwrap_or_default()
}

pub(super) fn read_release(secret: &Secret) -> Option<Value> {
    let packed = STANDARD.decode(&secret.data.as_ref()?.get("release")?.0).ok()?;
    serde_json::from_str(&std::io::read_to_string(GzDecoder::new(&packed[..])).ok()?).ok()
}

/// Returns the paths of the installed values that `chart` would not have.
fn lost_values(release: &Value, chart: &Chart, sources: &[Secret]) -> Vec<String> {
    // A list is compared as a whole, with the secret values in it.
    let (mut values, config) = (chart.values.clone(), &release["config"]);
    for (path, source) in chart.secrets.iter().filter(|(path, _)| path.contains('[')) {
        if let Some(value) = values.pointer_mut(&pointer_of(path)) {
            let was_generated = config.pointer(&pointer_of(path)).is_some_and(|installed| installed == "");
            *value = if was_generated { "".into() } else { entry_of(sources, &source.name, &source.key).into() };
        }
    }
    let mut lost = Vec::new();
    for (keys, installed) in leaves(config).into_iter().filter(|(_, value)| !value.is_null()) {
        let path = path_of(&keys);
        let wanted = match chart.secrets.get(&path) {
            // An empty value has had the chart generate the one that the stage now names.
            Some(_) if installed == "" => continue,
            Some(source) => entry_of(sources, &source.name, &source.key).filter(|_| !is_off(installed)),
            None => value_at(&values, &keys).or(value_at(&release["chart"]["values"], &keys)).map(spelling),
        };
        // `--set` makes a number of what a file may have as text.
        if wanted != Some(spelling(installed)) {
            lost.push(path);
        }
    }
    lost
}

/// Returns whether a template takes `value` for false, but its text for true.
pub(super) fn is_off(value: &Value) -> bool {
    *value == false || *value == 0
}

fn entry_of(secrets: &[Secret], name: &str, key: &str) -> Option<String> {
    let secret = secrets.iter().find(|secret| secret.name_any() == name)?;
    Some(String::from_utf8_lossy(&secret.data.as_ref()?.get(key)?.0).into_owned())
}
