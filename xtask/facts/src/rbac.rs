//! Permissions of the domains and of the process, as the tables from which the chart makes its roles.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;

use k8s_openapi::api::rbac::v1::PolicyRule;
use konfidence_controllers::domains::{self, Context, Entry, Flags};
use konfidence_kube::{election, process};
use konfidence_sdk::kernel::Permission;
use serde::Serialize;

use crate::Files;

#[derive(Serialize)]
struct Table {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    leases: Vec<String>,
    /// Needed wherever the controllers work.
    rules: Vec<PolicyRule>,
    /// Needed in one namespace only.
    local: Vec<PolicyRule>,
    /// In place of `local` for a domain with several such namespaces, by their default names.
    #[serde(rename = "localIn", skip_serializing_if = "BTreeMap::is_empty")]
    local_in: BTreeMap<String, Vec<PolicyRule>>,
}

pub(crate) fn files() -> Result<Files, Box<dyn Error>> {
    let process = Table {
        leases: Vec::new(),
        rules: rules(process::permissions()),
        local: rules([election::permission()].into()),
        local_in: BTreeMap::new(),
    };
    let tables = domains::ALL.iter().copied().map(table).chain([("process", process)]);
    tables.map(|(name, table)| Ok((format!("{name}.yaml"), serde_saphyr::to_string(&table)?))).collect()
}

fn table(domain: Entry) -> (&'static str, Table) {
    let parts = Flags::default().assemble([domain], &Context::default());
    let (local, others): (BTreeSet<_>, _) = parts.permissions().into_iter().partition(|it| it.namespace.is_some());
    let mut local_in = BTreeMap::<_, Vec<_>>::new();
    for permission in local {
        local_in
            .entry(permission.namespace.clone().unwrap_or_default())
            .or_default()
            .extend(rules([permission].into()));
    }
    let local = if local_in.len() == 1 { local_in.pop_first().unwrap_or_default().1 } else { Vec::new() };
    (domain.name, Table { leases: parts.leases(), rules: rules(others), local, local_in })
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
