//! Installation of Konfidence from the files of `deploy/`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::{Namespace, ServiceAccount};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_types::{Landscape, VectorPromotionConfig};
use kube::api::{ApiResource, DynamicObject, ListParams, Patch, PatchParams, PostParams};
use kube::runtime::wait::{await_condition, conditions};
use kube::{Api, Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The namespace that the controllers run in.
pub const NAMESPACE: &str = "konfidence-system";
const ACCOUNT: &str = "konfidence-controllers";
const TOKEN_SECONDS: i64 = 3600;

/// Returns the documents of `deploy/manifests/<folder>` with the names of their objects, in kubectl's order.
pub fn manifests(folder: &str) -> Vec<(String, Value)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/manifests").join(folder);
    let entries = fs::read_dir(&folder).expect("the folder is there").map(|it| it.unwrap().path());
    let files: BTreeSet<_> = entries.filter(|path| path.is_file()).collect();
    let documents = files.iter().flat_map(|path| {
        let text = fs::read_to_string(path).expect("the file is there");
        serde_saphyr::from_multiple::<Value>(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    });
    documents.map(|it| (it["metadata"]["name"].as_str().unwrap().to_owned(), it)).collect()
}

/// Returns every permission of the controllers' service account, as `patch konfidence.cloud/stages`, except those
/// that it has for the domains `others`.
pub fn granted(others: &[&str]) -> BTreeSet<String> {
    let all = [manifests("."), manifests("kratix")].concat();
    let bound = all.iter().filter(|(_, it)| it["subjects"][0]["name"] == ACCOUNT).map(|(_, it)| &it["roleRef"]);
    let roles =
        bound.flat_map(|to| all.iter().filter(move |(name, it)| it["kind"] == to["kind"] && to["name"] == *name));
    let roles = roles.filter(|(name, _)| !others.iter().any(|domain| name.contains(domain)));
    let mut rights = BTreeSet::new();
    for (_, role) in roles {
        for rule in role["rules"].as_array().unwrap() {
            let words = |field: &str| rule[field].as_array().unwrap().iter().map(|it| it.as_str().unwrap().to_owned());
            for group in words("apiGroups") {
                for resource in words("resources") {
                    rights.extend(words("verbs").map(|verb| format!("{verb} {group}/{resource}")));
                }
            }
        }
    }
    rights
}

/// Installs `crds`, and waits until they are served.
pub async fn define(admin: &Client, crds: &[CustomResourceDefinition]) {
    let definitions: Api<CustomResourceDefinition> = Api::all(admin.clone());
    for crd in crds {
        apply(&definitions, crd).await;
    }
    for crd in crds {
        let name = crd.name_any();
        let established = await_condition(definitions.clone(), &name, conditions::is_crd_established());
        established.await.expect("the definition is established");
    }
}

/// Replaces the spec of an installed definition.
pub async fn redefine(admin: &Client, wanted: &CustomResourceDefinition) {
    let definitions: Api<CustomResourceDefinition> = Api::all(admin.clone());
    let name = wanted.name_any();
    loop {
        let mut stored = definitions.get(&name).await.unwrap();
        stored.spec.clone_from(&wanted.spec);
        match definitions.replace(&name, &PostParams::default(), &stored).await {
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            replaced => return drop(replaced.unwrap()),
        }
    }
}

/// Applies a manifest of any kind.
pub async fn apply_manifest(admin: &Client, manifest: Value) {
    let object: DynamicObject = serde_json::from_value(manifest).expect("a manifest");
    let resource = ApiResource::from_gvk(&object.types.as_ref().expect("a kind").try_into().expect("a version"));
    let api = match object.namespace() {
        Some(namespace) => Api::namespaced_with(admin.clone(), &namespace, &resource),
        None => Api::all_with(admin.clone(), &resource),
    };
    apply(&api, &object).await;
}

/// Installs `crds` and `deploy/manifests`, and makes `approver` an approver of promotions. Returns a token
/// of the controllers' service account.
pub(crate) async fn install(admin: &Client, crds: Vec<CustomResourceDefinition>, approver: &str) -> String {
    define(admin, &crds).await;
    for (_, manifest) in manifests(".") {
        apply_manifest(admin, manifest).await;
    }
    for role in ["konfidence-promotion-viewer", "konfidence-promotion-approver"] {
        let binding = serde_json::json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": role},
            "roleRef": {"kind": "ClusterRole", "name": role}, "subjects": [{"kind": "User", "name": approver}],
        });
        apply_manifest(admin, binding).await;
    }

    let accounts: Api<ServiceAccount> = Api::namespaced(admin.clone(), NAMESPACE);
    let wanted = TokenRequest {
        spec: Some(TokenRequestSpec { expiration_seconds: Some(TOKEN_SECONDS), ..TokenRequestSpec::default() }),
        ..TokenRequest::default()
    };
    let given = accounts.create_token_request(ACCOUNT, &PostParams::default(), &wanted).await.expect("a token");
    given.status.expect("a token").token.expect("a token")
}

/// Waits until the admission policy is in force, which comes some moments after it is written.
pub(crate) async fn await_policy(controllers: &Client) {
    let namespaces: Api<Namespace> = Api::all(controllers.clone());
    let label = Patch::Merge(serde_json::json!({"metadata": {"labels": {"e2e": "policy"}}}));
    let dry = PatchParams { dry_run: true, ..PatchParams::default() };
    for _ in 0..300 {
        match namespaces.patch("default", &dry, &label).await {
            Err(kube::Error::Api(status)) if status.message.contains("konfidence-namespaces") => return,
            _ => tokio::time::sleep(std::time::Duration::from_millis(100)).await,
        }
    }
    panic!("the admission policy does not come into force");
}

/// Panics where the tests would act on objects that are not theirs.
pub(crate) async fn check_users_cluster(client: &Client) {
    let one = ListParams::default().limit(1);
    let remedy = "install deploy/crds, and name a cluster without objects of Konfidence in KONFIDENCE_TEST_KUBECONFIG";
    let configs = Api::<VectorPromotionConfig>::all(client.clone()).list(&one).await;
    let landscapes = Api::<Landscape>::all(client.clone()).list(&one).await;
    match (configs, landscapes) {
        (Ok(configs), Ok(landscapes)) => {
            let foreign = configs.items.iter().map(|it| it.namespace().unwrap_or_default());
            let foreign = foreign.chain(landscapes.items.iter().map(|it| it.namespace().unwrap_or_default()));
            let foreign: Vec<_> = foreign.filter(|namespace| !namespace.starts_with("e2e-")).collect();
            assert!(foreign.is_empty(), "the controllers of the tests would act on objects in {foreign:?}: {remedy}");
        }
        (Err(error), _) | (_, Err(error)) => panic!("{error}: {remedy}"),
    }
}

async fn apply<K>(api: &Api<K>, object: &K)
where
    K: Resource + Clone + std::fmt::Debug + Serialize + DeserializeOwned,
{
    let applied = api.patch(&object.name_any(), &PatchParams::apply("e2e"), &Patch::Apply(object)).await;
    applied.unwrap_or_else(|error| panic!("{} {}: {error}", api.resource_url(), object.name_any()));
}
