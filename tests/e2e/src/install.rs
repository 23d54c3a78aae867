//! Installation of Konfidence from the files of `deploy/`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::{Namespace, ServiceAccount};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding, PolicyRule, RoleRef, Subject};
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

/// The permissions of the tests' user: to read, approve and request promotions.
pub(crate) const APPROVER: &[(&str, &[&str])] = &[
    ("landscapes", &["get"]),
    ("stages", &["get"]),
    ("vectorpromotionconfigs", &["get", "patch"]),
    ("vectorpromotions", &["get", "list", "create"]),
    ("vectorpromotions/status", &["patch"]),
    ("vectortemplates", &["get"]),
];

/// Returns the documents of a folder below `deploy/`, ordered by file name.
pub fn manifests(folder: &str) -> Vec<(String, Value)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy").join(folder);
    let mut files: Vec<_> = fs::read_dir(&folder).expect("the folder is there").map(|it| it.unwrap().path()).collect();
    files.sort();
    let read = |path: &Path| {
        let text = fs::read_to_string(path).expect("the file is there");
        serde_saphyr::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    };
    files.iter().map(|path| (path.file_name().unwrap().to_string_lossy().into_owned(), read(path))).collect()
}

/// Returns every permission of the roles among `manifests`, as `patch konfidence.cloud/stages`.
pub fn granted(manifests: impl Iterator<Item = (String, Value)>) -> BTreeSet<String> {
    let roles = manifests.filter(|(_, it)| it["kind"] == "ClusterRole" || it["kind"] == "Role");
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

/// Installs `crds` and everything in `deploy/rbac` and `deploy/admission`, and gives `approver` a role. Returns a token
/// of the controllers' service account.
pub(crate) async fn install(admin: &Client, crds: Vec<CustomResourceDefinition>, approver: &str) -> String {
    define(admin, &crds).await;
    for (_, manifest) in manifests("rbac").into_iter().chain(manifests("admission")) {
        apply_manifest(admin, manifest).await;
    }
    let (role, binding) = approver_role(approver);
    apply(&Api::<ClusterRole>::all(admin.clone()), &role).await;
    apply(&Api::<ClusterRoleBinding>::all(admin.clone()), &binding).await;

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
    let remedy = "install deploy/crds, and name a cluster without objects of Konfidence in KUBECONFIG";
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

fn approver_role(user: &str) -> (ClusterRole, ClusterRoleBinding) {
    let mut role = ClusterRole::default();
    role.metadata.name = Some("e2e-approver".to_owned());
    let mut rules: Vec<_> =
        APPROVER.iter().map(|(resource, verbs)| rule("konfidence.cloud", resource, verbs)).collect();
    rules.push(rule("", "events", &["create"]));
    // A Landscape's recorded namespace counts only if the namespace's labels agree.
    rules.push(rule("", "namespaces", &["get"]));
    role.rules = Some(rules);
    let binding = ClusterRoleBinding {
        metadata: role.metadata.clone(),
        role_ref: RoleRef {
            api_group: Some("rbac.authorization.k8s.io".to_owned()),
            kind: "ClusterRole".to_owned(),
            name: role.name_any(),
        },
        subjects: Some(vec![Subject { kind: "User".to_owned(), name: user.to_owned(), ..Subject::default() }]),
    };
    (role, binding)
}

fn rule(group: &str, resource: &str, verbs: &[&str]) -> PolicyRule {
    PolicyRule {
        api_groups: Some(vec![group.to_owned()]),
        resources: Some(vec![resource.to_owned()]),
        verbs: verbs.iter().map(|verb| (*verb).to_owned()).collect(),
        ..PolicyRule::default()
    }
}

async fn apply<K>(api: &Api<K>, object: &K)
where
    K: Resource + Clone + std::fmt::Debug + Serialize + DeserializeOwned,
{
    let applied = api.patch(&object.name_any(), &PatchParams::apply("e2e"), &Patch::Apply(object)).await;
    applied.unwrap_or_else(|error| panic!("{} {}: {error}", api.resource_url(), object.name_any()));
}
