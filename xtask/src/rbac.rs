//! RBAC of the controllers: cluster roles generated from the permissions of the domains and of the process, a role for
//! the leases in the controllers' namespace, and the service account that they are bound to. The role in Kratix'
//! namespace has a folder of its own, since it can be applied only where Kratix is installed.

use std::collections::BTreeSet;
use std::path::Path;

use k8s_openapi::api::core::v1::{Namespace, ServiceAccount};
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, RoleRef, Subject};
use konfidence_kube::{election, process};
use konfidence_sdk::kernel::{ApiVerb, Domain, Permission, permissions};
use konfidence_sdk::landscape::Landscapes;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::upgrade::Upgrades;
use kube::core::ObjectMeta;

use crate::TaskResult;
use crate::generated::{Files, bring_up_to_date, yaml};

/// Returns name and permissions of each role.
fn roles() -> [(&'static str, BTreeSet<Permission>); 4] {
    [
        ("konfidence-controller-process", process::permissions()),
        ("konfidence-landscape-controller", permissions(&Landscapes::default())),
        ("konfidence-promotion-controller", permissions(&Promotions::default())),
        ("konfidence-upgrade-controller", permissions(&Upgrades::default())),
    ]
}

/// Name of the role for the leases. Its file comes after that of the namespace that it is in.
const ELECTION: &str = "konfidence-process-election";

/// Namespace that the controllers run in.
const NAMESPACE: &str = "konfidence-system";
/// Service account that the controllers run as.
const ACCOUNT: &str = "konfidence-controllers";

/// Writes `deploy/rbac` and `deploy/kratix`, or with `check` fails if they are stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    bring_up_to_date(&root.join("deploy/rbac"), "rbac", &files, check)?;
    bring_up_to_date(&root.join("deploy/kratix"), "rbac", &kratix_files, check)
}

/// Generates the role for snapshots and its binding, but not their namespace: deleting our files must not delete Kratix.
fn kratix_files() -> TaskResult<Files> {
    let (name, upgrades) = ("konfidence-upgrade-snapshots", Upgrades::default());
    let local = permissions(&upgrades).into_iter().filter(|permission| permission.namespace.is_some());
    let rules = Some(local.map(|permission| rule(&permission, &permission.verbs, None)).collect());
    let metadata = ObjectMeta { namespace: Some(upgrades.settings.namespace), ..named(name) };
    let binding = (format!("{name}-binding.yaml"), yaml("rbac", &local_binding(metadata.clone()))?);
    Ok([binding, (format!("{name}.yaml"), yaml("rbac", &Role { metadata, rules })?)].into())
}

/// Generates the files: each role and its binding, the namespace, and the service account.
fn files() -> TaskResult<Files> {
    let mut files = Files::new();
    let mut add = |name: &str, text: String| files.insert(format!("{name}.yaml"), text);
    // `kubectl apply` applies a folder by name, so the namespace has to come before its objects.
    add("konfidence-namespace", yaml("rbac", &namespace())?);
    add("konfidence-service-account", yaml("rbac", &account())?);
    for (name, table) in roles() {
        add(name, yaml("rbac", &role(name, &table))?);
        add(&format!("{name}-binding"), yaml("rbac", &binding(name))?);
    }
    add(ELECTION, yaml("rbac", &election_role())?);
    add(&format!("{ELECTION}-binding"), yaml("rbac", &local_binding(own(ELECTION)))?);
    Ok(files)
}

fn namespace() -> Namespace {
    Namespace { metadata: named(NAMESPACE), ..Namespace::default() }
}

fn account() -> ServiceAccount {
    ServiceAccount { metadata: own(ACCOUNT), ..ServiceAccount::default() }
}

fn binding(role: &str) -> ClusterRoleBinding {
    ClusterRoleBinding {
        metadata: named(role),
        role_ref: reference("ClusterRole", role),
        subjects: Some(vec![subject()]),
    }
}

/// Returns the binding of the role with this name and namespace.
fn local_binding(metadata: ObjectMeta) -> RoleBinding {
    let role_ref = reference("Role", metadata.name.as_deref().unwrap_or_default());
    RoleBinding { metadata, role_ref, subjects: Some(vec![subject()]) }
}

fn subject() -> Subject {
    Subject {
        kind: "ServiceAccount".to_owned(),
        name: ACCOUNT.to_owned(),
        namespace: Some(NAMESPACE.to_owned()),
        ..Subject::default()
    }
}

fn reference(kind: &str, role: &str) -> RoleRef {
    RoleRef { api_group: Some("rbac.authorization.k8s.io".to_owned()), kind: kind.to_owned(), name: role.to_owned() }
}

/// Returns metadata of an object in the controllers' namespace.
fn own(name: &str) -> ObjectMeta {
    ObjectMeta { namespace: Some(NAMESPACE.to_owned()), ..named(name) }
}

fn named(name: &str) -> ObjectMeta {
    ObjectMeta { name: Some(name.to_owned()), ..ObjectMeta::default() }
}

fn role(name: &str, table: &BTreeSet<Permission>) -> ClusterRole {
    let rules = table.iter().filter(|permission| permission.namespace.is_none());
    let rules = rules.map(|permission| rule(permission, &permission.verbs, None));
    ClusterRole { metadata: named(name), rules: Some(rules.collect()), ..ClusterRole::default() }
}

/// Returns the role for the domains' leases and no others. RBAC cannot restrict `create` to names.
fn election_role() -> Role {
    let permission = &election::permission();
    let (create, others) = permission.verbs.iter().copied().partition(|verb| *verb == ApiVerb::Create);
    let names = [Promotions::NAME, Landscapes::NAME, Upgrades::NAME].map(election::lease_name).to_vec();
    let rules = vec![rule(permission, &create, None), rule(permission, &others, Some(names))];
    Role { metadata: own(ELECTION), rules: Some(rules) }
}

fn rule(permission: &Permission, verbs: &BTreeSet<ApiVerb>, names: Option<Vec<String>>) -> PolicyRule {
    PolicyRule {
        api_groups: Some(vec![permission.group.clone()]),
        resources: Some(vec![permission.resource.clone()]),
        resource_names: names,
        verbs: verbs.iter().map(|verb| verb.as_str().to_owned()).collect(),
        ..PolicyRule::default()
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::admissionregistration::v1::{ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding};
    use konfidence_sdk::landscape;
    use konfidence_sdk::types::label;

    use super::*;

    #[test]
    fn every_role_is_bound_to_the_service_account_only() {
        let files = files().expect("generated");
        let account: ServiceAccount =
            serde_saphyr::from_str(&files["konfidence-service-account.yaml"]).expect("parses");
        let namespace: Namespace = serde_saphyr::from_str(&files["konfidence-namespace.yaml"]).expect("parses");
        assert_eq!(account.metadata.namespace, namespace.metadata.name);
        for (name, _) in roles() {
            let read: ClusterRoleBinding =
                serde_saphyr::from_str(&files[&format!("{name}-binding.yaml")]).expect("parses");
            assert_eq!((read.role_ref.kind.as_str(), read.role_ref.name.as_str()), ("ClusterRole", name));
            let subjects = read.subjects.expect("subjects");
            let [subject] = subjects.as_slice() else { panic!("{subjects:?}") };
            assert_eq!(subject.kind, "ServiceAccount");
            assert_eq!(Some(&subject.name), account.metadata.name.as_ref());
            assert_eq!(subject.namespace, account.metadata.namespace);
        }
    }

    #[test]
    fn config_maps_are_granted_in_one_namespace() {
        assert!(!files().expect("generated").values().any(|text| text.contains("configmaps")));
        let files = kratix_files().expect("generated");
        let read: Role = serde_saphyr::from_str(&files["konfidence-upgrade-snapshots.yaml"]).expect("parses");
        assert_eq!(read.metadata.namespace.as_deref(), Some("kratix-platform-system"));
        let verbs: Vec<_> = read.rules.into_iter().flatten().map(|rule| rule.verbs).collect();
        assert_eq!(verbs, [["get", "list", "watch", "create", "delete"]]);
    }

    #[test]
    fn leases_are_granted_by_name_in_one_namespace() {
        let files = files().expect("generated");
        let granted = |text: &String| text.contains("leases");
        assert_eq!(files.values().filter(|text| granted(text)).count(), 1);
        let read: Role = serde_saphyr::from_str(&files[&format!("{ELECTION}.yaml")]).expect("parses");
        assert_eq!(read.metadata.namespace.as_deref(), Some(NAMESPACE));
        for rule in read.rules.expect("rules") {
            let names = Some(["promotion", "landscape", "upgrade"].map(|name| format!("konfidence-{name}")).to_vec());
            assert!(rule.verbs == ["create"] || rule.resource_names == names, "{rule:?}");
        }
        let read: RoleBinding = serde_saphyr::from_str(&files[&format!("{ELECTION}-binding.yaml")]).expect("parses");
        assert_eq!((read.role_ref.kind.as_str(), read.metadata.namespace.as_deref()), ("Role", Some(NAMESPACE)));
        assert!(format!("{ELECTION}.yaml").as_str() > "konfidence-namespace.yaml", "applied after its namespace");
    }

    /// Its effect is tested on a real API server, in `tests/e2e`.
    #[test]
    fn the_admission_policy_is_bound_to_our_account_and_labels() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/admission");
        let read = |name: &str| std::fs::read_to_string(folder.join(name)).expect("is there");
        let policy: ValidatingAdmissionPolicy =
            serde_saphyr::from_str(&read("konfidence-namespaces.yaml")).expect("parses");
        let binding: ValidatingAdmissionPolicyBinding =
            serde_saphyr::from_str(&read("konfidence-namespaces-binding.yaml")).expect("parses");
        assert_eq!(Some(binding.spec.policy_name), policy.metadata.name);
        assert_eq!(binding.spec.validation_actions, ["Deny"]);
        let spec = policy.spec.expect("a spec");
        let account = format!("request.userInfo.username == 'system:serviceaccount:{NAMESPACE}:{ACCOUNT}'");
        assert_eq!(spec.match_conditions.expect("a condition")[0].expression, account);
        let variables: Vec<_> = spec.variables.expect("variables").into_iter().map(|it| it.expression).collect();
        for name in [label::MANAGED_BY, label::LANDSCAPE, label::PARENT, label::PROJECT, landscape::MANAGER] {
            assert!(variables.iter().any(|text| text.contains(&format!("'{name}'"))), "{name}");
        }
        assert_eq!(std::fs::read_dir(folder).expect("is there").count(), 4, "the other two are the policy of U89");
    }
}
