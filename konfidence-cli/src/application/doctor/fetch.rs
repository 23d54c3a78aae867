//! The proof that Flux can fetch (D265). Only Flux shows which names, authorities and identities work from its pod.

use std::time::Duration;

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::registry::{Logins, Registry};
use konfidence_sdk_application::setup::{AUTHORITY, TEMPLATE};
use konfidence_types::delivery::{DeploymentTarget, LoginIdentity};
use konfidence_types::deployer::{APPLICATION_ACCOUNT, OciRepository};
use kube::api::{ApiResource, DeleteParams, DynamicObject, PostParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use super::installation::{Installation, arguments, pod};
use super::logins::Check;
use crate::application::items;
use crate::application::preflight::{Finding, State, get};
use crate::failure::Failure;

/// The beginning of the name of the source, and the tag that it asks for before the first push.
const NAME: &str = "konfidence-doctor";
/// Time between two looks at the source.
const PAUSE: Duration = Duration::from_millis(250);
/// Number of those looks. They last longer than the source's own timeout.
const LOOKS: u32 = 100;

/// Has Flux fetch as it would for `stage`, and checks that the controllers have a private authority if Flux has one.
pub(super) async fn findings(check: &Check<'_>, installation: &Installation, stage: &RenderedStage) -> Vec<Finding> {
    let namespace = stage.landscape_namespace();
    let unknown = |why: Failure| Finding::unknown(format!("whether Flux in {namespace} can fetch"), why);
    let authority = match authority(check, stage).await {
        Ok(authority) => authority.filter(|_| !check.repository.is_http()),
        Err(why) => return vec![unknown(why)],
    };
    let tags = check.reader.registry.tags(&check.reader.location(check.repository)).await.unwrap_or_default();
    // Such a tag is a signature, which Flux cannot unpack.
    let tag = tags.iter().rfind(|tag| !tag.starts_with("sha256-"));
    let spec = spec(check, authority.as_deref(), tag.map_or(NAME, String::as_str));
    let fetched = fetch(check, namespace, spec).await;
    let mut findings = vec![fetched.map_or_else(unknown, |ready| judge(check, namespace, &ready, tag.is_some()))];
    if authority.is_some() && installation.controllers().or(installation.agent()).is_some_and(|it| !has_authority(it)) {
        let lack = format!("Flux in {namespace} has a private CA for the registry, and Konfidence has none");
        findings.push(Finding::new(State::Missing, format!("{lack}: run `konfidence install --ca-file FILE`")));
    }
    findings
}

/// Returns the Secret with the authority that a release would name. An agent's cluster has no target, and only that Secret.
async fn authority(check: &Check<'_>, stage: &RenderedStage) -> Result<Option<String>, Failure> {
    let namespace = stage.landscape_namespace();
    if stage.cluster().is_some() {
        let secret = get(check.cluster, &ApiResource::erase::<Secret>(&()), namespace, AUTHORITY).await?;
        return Ok(secret.map(|secret| secret.name_any()));
    }
    let target = get(check.cluster, &ApiResource::erase::<DeploymentTarget>(&()), namespace, TEMPLATE).await?;
    Ok(target.and_then(|target| target.data["spec"]["registryCaSecret"].as_str().map(str::to_owned)))
}

/// Returns whether the controllers trust more than their image does: by the chart's value, or by an admin's own means.
fn has_authority(controllers: &Deployment) -> bool {
    let containers = || pod(controllers).into_iter().flat_map(|pod| &pod.containers);
    arguments(controllers).any(|argument| argument.starts_with("--registry-ca-file"))
        || containers().flat_map(|it| it.env.iter().flatten()).any(|variable| variable.name.starts_with("SSL_CERT_"))
        || containers().flat_map(|it| it.volume_mounts.iter().flatten()).any(|it| it.mount_path.starts_with("/etc/ssl"))
}

/// Returns the spec of a source that logs in as those of a release do (D140).
fn spec(check: &Check<'_>, authority: Option<&str>, tag: &str) -> Value {
    let url = format!("oci://{}", check.repository.repository());
    let mut spec = json!({"interval": "24h", "timeout": "15s", "url": url, "ref": {"tag": tag}});
    if check.repository.is_http() {
        spec["insecure"] = true.into();
    }
    if let Some(name) = authority {
        spec["certSecretRef"] = json!({"name": name});
    }
    if let Some(login) = check.identity {
        spec["provider"] = json!(login.provider);
    }
    if check.identity.is_none_or(|login| login.identity != LoginIdentity::Flux) {
        spec["serviceAccountName"] = APPLICATION_ACCOUNT.into();
    }
    spec
}

/// Creates a source, and returns its condition `Ready` once Flux has decided that. The source is removed in any case.
async fn fetch(check: &Check<'_>, namespace: &str, spec: Value) -> Result<Value, Failure> {
    let kind = ApiResource::erase::<OciRepository>(&());
    let sources = Api::<DynamicObject>::namespaced_with(check.cluster.client.clone(), namespace, &kind);
    let mut source = DynamicObject::new("", &kind).data(json!({"spec": spec}));
    source.metadata.name = None;
    source.metadata.generate_name = Some(format!("{NAME}-"));
    let failure = |error| check.cluster.failure(error);
    let name = sources.create(&PostParams::default(), &source).await.map_err(failure)?.name_any();
    let decided = async {
        for _ in 0..LOOKS {
            let source = sources.get(&name).await.map_err(failure)?;
            let mut conditions = items(&source.data["status"]["conditions"]).iter();
            if let Some(ready) = conditions.find(|it| it["type"] == "Ready" && it["status"] != "Unknown") {
                return Ok(ready.clone());
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err(Failure::other(
            "it does not answer; see the log of source-controller, and whether that watches all namespaces",
        ))
    };
    let ready = decided.await;
    sources.delete(&name, &DeleteParams::default()).await.map_err(failure)?;
    ready
}

/// Reads Flux's condition. Before the first push there is nothing to fetch, so the registry's "not found" is the proof.
fn judge(check: &Check<'_>, namespace: &str, ready: &Value, is_pushed: bool) -> Finding {
    let host = check.repository.host();
    let said = ready["message"].as_str().unwrap_or_default();
    let has = |words: &[&str]| words.iter().any(|word| said.contains(word));
    let is_denied = has(&["UNAUTHORIZED", "DENIED", "401 Unauthorized", "403 Forbidden"]);
    if ready["status"] == "True" {
        return Finding::new(State::Ok, format!("Flux in {namespace} has fetched from {host}"));
    } else if !is_pushed && has(&["MANIFEST_UNKNOWN", "NAME_UNKNOWN", "NOT_FOUND", "404 Not Found"]) {
        return Finding::new(State::Ok, format!("Flux in {namespace} reaches {host}, to which nothing is pushed yet"));
    } else if !is_pushed && is_denied {
        // Some registries refuse every request about a repository that does not exist.
        let doubt =
            "which may only be because nothing is pushed yet: run `konfidence push --no-publish`, and this again";
        return Finding::new(State::Note, format!("{host} refuses Flux in {namespace}, {doubt}"));
    }
    let remedy = if has(&["x509:"]) {
        "pass the registry's CA with --ca-file to `konfidence setup` and `konfidence install`"
    } else if check.identity.is_some() && (is_denied || ready["reason"] == "AuthenticationFailed") {
        "give Flux's identity in the cloud the permission to read the repository"
    } else if is_denied || ready["reason"] == "AuthenticationFailed" {
        "run `konfidence setup --replace-login` with credentials that may read the repository"
    } else {
        "`registry` has to be an address that pods reach too, which localhost is not"
    };
    Finding::new(State::Missing, format!("Flux in {namespace} cannot fetch from {host} ({said}): {remedy}"))
}
