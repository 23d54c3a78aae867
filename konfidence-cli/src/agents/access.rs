//! What a cluster has on the hub: an account, a Lease, and bindings to the chart's roles in its landscapes (L9).

use std::fmt::Debug;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ServiceAccount;
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding, Role, RoleBinding};
use konfidence_types::cluster::CLUSTER;
use konfidence_types::cluster::lease::PREFIX;
use konfidence_types::label;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use kube::core::NamespaceResourceScope;
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::failure::Failure;

/// The labels by which the chart marks its roles for agents, and names its namespace.
const ROLE: &str = "konfidence.cloud/agent-role";
const NAMESPACE: &str = "konfidence.cloud/agent-namespace";
const RBAC: &str = "rbac.authorization.k8s.io";

/// An installation that accepts agents.
pub(super) struct Hub<'a> {
    pub(super) cluster: &'a Cluster,
    /// The namespace of its controllers, and of the agents' accounts and Leases.
    pub(super) namespace: String,
    stages_role: String,
    definitions_role: String,
}

/// The right of one cluster in one landscape.
pub(super) struct Grant {
    pub(super) cluster: String,
    pub(super) namespace: String,
    /// As `PROJECT/LANDSCAPE`.
    pub(super) landscape: String,
}

/// Returns the name of all objects of a cluster.
pub(super) fn object_name(cluster: &str) -> String {
    format!("{PREFIX}{cluster}")
}

impl<'a> Hub<'a> {
    pub(super) async fn find(cluster: &'a Cluster) -> Result<Self, Failure> {
        let roles =
            match Api::<ClusterRole>::all(cluster.client.clone()).list(&ListParams::default().labels(ROLE)).await {
                Err(kube::Error::Api(status)) if status.code == 404 => Vec::new(),
                Err(kube::Error::Api(status)) if status.code == 403 => {
                    let other = "`konfidence status` shows the contact of your own stages";
                    return Err(Failure::Refused(format!(
                        "only an admin of the hub can list or change its clusters: {other}"
                    )));
                }
                listed => listed.map_err(|error| cluster.failure(error))?.items,
            };
        let role = |kind: &str| roles.iter().find(|it| it.labels()[ROLE] == kind);
        let found = role("stages").zip(role("definitions")).and_then(|(stages, definitions)| {
            let (namespace, stages_role) = (stages.labels().get(NAMESPACE)?.clone(), stages.name_any());
            Some(Self { cluster, namespace, stages_role, definitions_role: definitions.name_any() })
        });
        found.ok_or_else(|| {
            let remedy = "name the hub with --context, or upgrade its chart with domains.cluster.enabled=true";
            Failure::NotFound(format!("this cluster is no hub: {remedy}"))
        })
    }

    pub(super) fn api<K: Resource<DynamicType = (), Scope = NamespaceResourceScope>>(&self, namespace: &str) -> Api<K> {
        Api::namespaced(self.cluster.client.clone(), namespace)
    }

    /// Returns the landscapes of all clusters, by namespace.
    pub(super) async fn grants(&self) -> Result<Vec<Grant>, Failure> {
        let labelled = ListParams::default().labels(CLUSTER.name());
        let bindings = Api::<RoleBinding>::all(self.cluster.client.clone()).list(&labelled).await;
        let bindings = bindings.map_err(|error| self.cluster.failure(error))?.items;
        let grant = |it: &RoleBinding| {
            let (cluster, landscape) = (it.labels().get(CLUSTER.name())?, it.annotations().get(label::LANDSCAPE)?);
            Some(Grant { cluster: cluster.clone(), namespace: it.namespace()?, landscape: landscape.clone() })
        };
        Ok(bindings.iter().filter_map(grant).collect())
    }

    /// Creates or completes an object of the cluster `name`.
    pub(super) async fn apply<K>(&self, api: Api<K>, name: &str, mut object: Value) -> Result<K, Failure>
    where
        K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned,
    {
        (object["apiVersion"], object["kind"]) = (K::api_version(&()).into(), K::kind(&()).into());
        (object["metadata"]["name"], object["metadata"]["labels"]) =
            (object_name(name).into(), json!({CLUSTER.name(): name}));
        let applied =
            api.patch(&object_name(name), &PatchParams::apply("konfidence-join").force(), &Patch::Apply(object)).await;
        applied.map_err(|error| self.cluster.failure(error))
    }

    /// Deletes an object of the cluster `name`, and returns whether there was one.
    pub(super) async fn delete<K: Clone + Debug + DeserializeOwned>(
        &self,
        api: Api<K>,
        name: &str,
    ) -> Result<bool, Failure> {
        match api.delete(&object_name(name), &DeleteParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
            deleted => deleted.map(|_| true).map_err(|error| self.cluster.failure(error)),
        }
    }

    fn binding(&self, name: &str, kind: &str, role: &str) -> Value {
        let account = json!({"kind": "ServiceAccount", "namespace": self.namespace, "name": object_name(name)});
        json!({"roleRef": {"apiGroup": RBAC, "kind": kind, "name": role}, "subjects": [account]})
    }

    /// Lets the account of the cluster `name` renew its own Lease, and read the definitions that it works with.
    pub(super) async fn admit(&self, name: &str) -> Result<(), Failure> {
        let (own, home) = (object_name(name), &self.namespace);
        let rule = json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": [own], "verbs": ["get", "patch"]});
        self.apply(self.api::<Role>(home), name, json!({"rules": [rule]})).await?;
        self.apply(self.api::<RoleBinding>(home), name, self.binding(name, "Role", &own)).await?;
        let everywhere = Api::<ClusterRoleBinding>::all(self.cluster.client.clone());
        self.apply(everywhere, name, self.binding(name, "ClusterRole", &self.definitions_role)).await.map(drop)
    }

    pub(super) async fn grant(&self, grant: &Grant) -> Result<(), Failure> {
        let mut binding = self.binding(&grant.cluster, "ClusterRole", &self.stages_role);
        binding["metadata"] = json!({"annotations": {label::LANDSCAPE: grant.landscape}});
        self.apply(self.api::<RoleBinding>(&grant.namespace), &grant.cluster, binding).await.map(drop)
    }

    /// Deletes all objects of the cluster `name`, the account first. Returns whether it had any.
    pub(super) async fn forget(&self, name: &str) -> Result<bool, Failure> {
        let home = &self.namespace;
        let mut had_any = self.delete(self.api::<ServiceAccount>(home), name).await?;
        for grant in self.grants().await?.iter().filter(|it| it.cluster == name) {
            had_any |= self.delete(self.api::<RoleBinding>(&grant.namespace), name).await?;
        }
        had_any |= self.delete(Api::<ClusterRoleBinding>::all(self.cluster.client.clone()), name).await?;
        had_any |= self.delete(self.api::<RoleBinding>(home), name).await?;
        had_any |= self.delete(self.api::<Role>(home), name).await?;
        Ok(self.delete(self.api::<Lease>(home), name).await? || had_any)
    }
}
