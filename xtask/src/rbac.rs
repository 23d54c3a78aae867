//! Permissions of the domains and of the process, as the tables from which the chart makes its roles.

use std::collections::BTreeSet;
use std::path::Path;

use k8s_openapi::api::rbac::v1::PolicyRule;
use konfidence_kube::{election, process};
use konfidence_sdk::kernel::{Domain, Permission, permissions};
use konfidence_sdk::landscape::Landscapes;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::upgrade::Upgrades;
use serde::Serialize;

use crate::TaskResult;
use crate::generated::{Files, bring_up_to_date, yaml};

#[derive(Serialize)]
struct Table {
    #[serde(skip_serializing_if = "Option::is_none")]
    lease: Option<String>,
    /// Needed wherever the controllers work.
    rules: Vec<PolicyRule>,
    /// Needed in one namespace only.
    local: Vec<PolicyRule>,
}

/// Writes `deploy/chart/permissions`, or with `check` fails if it is stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    bring_up_to_date(&root.join("deploy/chart/permissions"), "rbac", &files, check)
}

fn files() -> TaskResult<Files> {
    let process =
        Table { lease: None, rules: rules(process::permissions()), local: rules([election::permission()].into()) };
    let tables = [("process", process), table::<Promotions>(), table::<Landscapes>(), table::<Upgrades>()];
    tables.iter().map(|(name, table)| Ok((format!("{name}.yaml"), yaml("rbac", table)?))).collect()
}

fn table<D: Domain + Default>() -> (&'static str, Table) {
    let (local, others) = permissions(&D::default()).into_iter().partition(|it| it.namespace.is_some());
    (D::NAME, Table { lease: Some(election::lease_name(D::NAME)), rules: rules(others), local: rules(local) })
}

fn rules(permissions: BTreeSet<Permission>) -> Vec<PolicyRule> {
    let rule = |permission: Permission| PolicyRule {
        api_groups: Some(vec![permission.group]),
        resources: Some(vec![permission.resource]),
        verbs: permission.verbs.iter().map(|verb| verb.as_str().to_owned()).collect(),
        ..PolicyRule::default()
    };
    permissions.into_iter().map(rule).collect()
}
