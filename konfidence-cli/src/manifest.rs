//! Manifests for the embedded server, applied only if all of them are valid.
//!
//! What `kubectl apply` accepts is accepted here: [`source`] reads files as people save them, [`yaml`] parses YAML
//! and JSON, and [`object`] prepares each object for a server-side apply, which is stricter than kubectl's default.
//! Everything else is validated by the server, which gets the object with all its fields.

mod object;
mod source;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk_core::upgrade::validate;
use konfidence_sdk_core::yaml;
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::UpgradePlan;
use kube::api::{Patch, PatchParams};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::discovery::{self, Scope};
use kube::runtime::wait::await_condition;
use kube::{Api, Client, Resource};
use serde_json::{Value, json};

use crate::embedded::{Setup, in_process};
use crate::failure::{Failure, first_line, one_line};
use crate::format::complain;
use crate::name;
use crate::simulate::gateway;
pub(crate) use object::Manifest;
pub(crate) use source::read as read_text;

/// Time of waiting for a namespace before that is reported: a controller creates one in a fraction of it.
const QUIET_WAIT: Duration = Duration::from_secs(2);
/// Timeout for the namespace after that.
const NAMESPACE_TIMEOUT: Duration = Duration::from_secs(30);
/// Field manager of the fields that manifests set.
const MANAGER: &str = "konfidence-dev";

/// Reason why a manifest was not applied.
enum Refusal {
    /// Its namespace does not exist yet.
    NoNamespace,
    Other(Failure),
}

/// Reads the manifests of `paths` and applies them to a temporary server to validate them.
pub(crate) async fn read_and_check(paths: &[PathBuf], setup: &Setup<'_>) -> Result<Vec<Manifest>, Failure> {
    let mut manifests = read_manifests(paths.to_vec()).await?;
    // The published bundle of the Gateway API has such a policy (R86).
    for Manifest { origin, kind, name, .. } in manifests.extract_if(.., |it| is_admission_policy(it)) {
        let (kind, name) = (kind.kind, name.escape_debug());
        complain(format!("warning: {origin}: skipped {kind} {name}, because this server runs no admission policies"));
    }
    if !manifests.is_empty() {
        check(&manifests, setup).await?;
    }
    Ok(manifests)
}

/// Reads and validates the one upgrade plan among the manifests of `path`.
pub(crate) async fn read_plan(path: PathBuf) -> Result<UpgradePlan, Failure> {
    let origin = source::name(&path);
    let mut plans = read_manifests(vec![path]).await?;
    plans.retain(is_plan);
    let count = plans.len();
    let plan = check(&plans, &Setup::default()).await?.pop().filter(|_| count == 1);
    plan.ok_or_else(|| {
        let (api_version, kind) = (UpgradePlan::api_version(&()), UpgradePlan::kind(&()));
        Failure::Other(format!(
            "{origin} has {count} upgrade plans: name a file with one, which has `apiVersion: {api_version}` and \
             `kind: {kind}`"
        ))
    })
}

async fn read_manifests(paths: Vec<PathBuf>) -> Result<Vec<Manifest>, Failure> {
    // Reading blocks for ever on a pipe without a writer, and parsing can take seconds; signals are handled meanwhile.
    let reading = tokio::task::spawn_blocking(move || {
        let mut manifests = Vec::new();
        for path in &paths {
            for file in source::files(path)? {
                manifests.extend(parse(&source::name(&file), &source::read(&file)?)?);
            }
        }
        Ok(manifests)
    });
    reading.await.map_err(Failure::other)?
}

/// Parses the manifests of a text; `origin` is its name.
pub(crate) fn parse(origin: &str, text: &str) -> Result<Vec<Manifest>, Failure> {
    let documents = yaml::parse(text).map_err(|why| Failure::Other(format!("{origin}: {why}")))?;
    let mut manifests = Vec::new();
    for (at, document) in documents.into_iter().enumerate().filter(|(_, document)| !document.is_null()) {
        object::collect(origin, &format!("document {}", at + 1), document, &mut manifests)?;
    }
    Ok(manifests)
}

/// Applies the manifests in order; those in a namespace that a controller has to create are applied once it exists.
pub(crate) async fn apply(client: &Client, manifests: &[Manifest]) -> Result<(), Failure> {
    let (mut server, mut early) = (Server::new(client.clone()), Vec::new());
    for manifest in manifests {
        match server.apply(manifest).await {
            Ok(_) => {}
            Err(Refusal::NoNamespace) => early.push(manifest),
            Err(Refusal::Other(failure)) => return Err(failure),
        }
    }
    for manifest in early {
        let namespace = manifest.namespace();
        let exists = |namespace: Option<&Namespace>| namespace.is_some();
        let mut appears = pin!(await_condition(Api::<Namespace>::all(client.clone()), namespace, exists));
        if tokio::time::timeout(QUIET_WAIT, &mut appears).await.is_err() {
            complain(format!("{}: waits for namespace {namespace}, which does not exist yet", manifest.origin));
            // Whether the namespace exists is decided by the server below.
            let _ = tokio::time::timeout(NAMESPACE_TIMEOUT, appears).await;
        }
        server.apply(manifest).await.map_err(|refusal| refusal.into_failure(manifest))?;
    }
    Ok(())
}

/// Applies all manifests to a temporary server, in which every namespace exists. Returns the upgrade plans among them.
async fn check(manifests: &[Manifest], setup: &Setup<'_>) -> Result<Vec<UpgradePlan>, Failure> {
    let temporary = setup.server().build().map_err(Failure::other)?;
    let (mut server, mut plans) = (Server::new(in_process(&temporary)), Vec::new());
    for manifest in manifests {
        let mut applied = server.apply(manifest).await;
        if matches!(applied, Err(Refusal::NoNamespace)) {
            let namespace =
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": manifest.namespace()}});
            let namespace = Manifest::new(manifest.origin.clone(), namespace)?;
            server.apply(&namespace).await.map_err(|refusal| refusal.into_failure(manifest))?;
            applied = server.apply(manifest).await;
        }
        let applied = applied.map_err(|refusal| refusal.into_failure(manifest))?;
        if is_plan(manifest) {
            plans.push(valid_plan(applied).map_err(|why| manifest.wrong(why))?);
        }
    }
    temporary.end();
    Ok(plans)
}

/// Reports whether the manifest is an admission policy or the binding of one.
fn is_admission_policy(manifest: &Manifest) -> bool {
    let GroupVersionKind { group, kind, .. } = &manifest.kind;
    let policy = kind.strip_suffix("Binding").unwrap_or(kind);
    group == "admissionregistration.k8s.io" && matches!(policy, "ValidatingAdmissionPolicy" | "MutatingAdmissionPolicy")
}

fn is_plan(manifest: &Manifest) -> bool {
    manifest.kind.group == UpgradePlan::group(&()) && manifest.kind.kind == UpgradePlan::kind(&())
}

/// Returns the plan if it passes the validation that a server cannot do (U2).
fn valid_plan(mut applied: Value) -> Result<UpgradePlan, String> {
    // A server ignores the status of a manifest.
    applied["status"].take();
    let plan = serde_json::from_value(applied).map_err(|error| error.to_string())?;
    validate(&plan).map(|()| plan).map_err(|error| error.to_string())
}

/// A server that manifests are applied to, with the kinds that it is known to serve.
struct Server {
    client: Client,
    kinds: HashMap<GroupVersionKind, (ApiResource, Scope)>,
}

impl Server {
    fn new(client: Client) -> Self {
        Self { client, kinds: HashMap::new() }
    }

    /// Applies one manifest, and returns the object as it was sent.
    async fn apply(&mut self, manifest: &Manifest) -> Result<Value, Refusal> {
        let (resource, scope) = self.discover(manifest).await?;
        let (name, mut object) = (&*manifest.name, manifest.object.clone());
        name::object(name).map_err(|why| manifest.wrong(format!("metadata.name {name:?} is not valid: {why}")))?;
        let api: Api<DynamicObject> = if scope == Scope::Cluster {
            // kustomize puts its namespace on every kind that it does not know.
            object::remove_metadata(&mut object, &["namespace"]);
            Api::all_with(self.client.clone(), &resource)
        } else {
            let namespace = manifest.namespace();
            name::namespace(namespace)
                .map_err(|why| manifest.wrong(format!("metadata.namespace {namespace:?} is not valid: {why}")))?;
            Api::namespaced_with(self.client.clone(), namespace, &resource)
        };
        if manifest.has_only_a_name() && matches!(api.get_metadata_opt(name).await, Ok(Some(_))) {
            return Ok(object);
        }
        if object::has_null(&object)
            && let Some(schema) = self.schema(&resource).await
        {
            object::drop_empty_fields(&mut object, &schema);
        }
        let params = PatchParams::apply(MANAGER).force().validation_strict();
        match api.patch(name, &params, &Patch::Apply(&object)).await {
            Ok(_) => Ok(object),
            Err(kube::Error::Api(status)) if is_about_a_namespace(&status) => Err(Refusal::NoNamespace),
            Err(kube::Error::Api(status)) => Err(manifest.wrong(first_line(&status.message)).into()),
            Err(error) => Err(manifest.wrong(one_line(&error)).into()),
        }
    }

    async fn discover(&mut self, manifest: &Manifest) -> Result<(ApiResource, Scope), Failure> {
        if let Some(known) = self.kinds.get(&manifest.kind) {
            return Ok(known.clone());
        }
        let (resource, capabilities) = discovery::pinned_kind(&self.client, &manifest.kind).await.map_err(|_| {
            let remedy = match manifest.kind.group.as_str() {
                gateway::GROUP => ": apply the CRDs of the Gateway API first, or add --simulate-gateway",
                it if it == ResourceBinding::group(&()) => ": add --simulate-kratix, or apply its CRD first",
                _ => "",
            };
            let (kind, of) = (&manifest.kind.kind, manifest.kind.api_version());
            manifest.wrong(format!("this server has no kind {kind} of {of}{remedy}"))
        })?;
        self.kinds.insert(manifest.kind.clone(), (resource.clone(), capabilities.scope.clone()));
        Ok((resource, capabilities.scope))
    }

    /// Returns the schema of a custom resource. A built-in kind has no definition, and the server drops its empty fields.
    async fn schema(&self, resource: &ApiResource) -> Option<Value> {
        let definitions = Api::<CustomResourceDefinition>::all(self.client.clone());
        let definition = definitions.get(&format!("{}.{}", resource.plural, resource.group)).await.ok()?;
        let version = definition.spec.versions.into_iter().find(|version| version.name == resource.version)?;
        serde_json::to_value(version.schema?.open_api_v3_schema?).ok()
    }
}

impl Refusal {
    fn into_failure(self, manifest: &Manifest) -> Failure {
        match self {
            Self::NoNamespace => Failure::NotFound(format!(
                "{}: namespace {} does not exist: add it to the manifests, or add the Landscape that owns it and run the \
                 domain landscape",
                manifest.origin,
                manifest.namespace()
            )),
            Self::Other(failure) => failure,
        }
    }
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        Self::Other(failure)
    }
}

fn is_about_a_namespace(status: &kube::core::Status) -> bool {
    status.code == 404 && status.details.as_ref().is_some_and(|details| details.kind == "namespaces")
}
