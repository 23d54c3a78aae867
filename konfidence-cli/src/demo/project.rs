//! The demo's project: changes of its objects, and waits for the results by watches.

use std::fmt::Debug;
use std::time::Duration;

use konfidence_sdk::store::Key;
use konfidence_types::{Stage, StageSpec, VectorPromotion, VectorPromotionConfig};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use kube::core::NamespaceResourceScope;
use kube::runtime::wait::await_condition;
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::cluster::{Cluster, ClusterArgs};
use crate::embedded::Embedded;
use crate::failure::{Failure, one_line};
use crate::manifest;

/// Namespace of the project.
pub(super) const NAMESPACE: &str = "bakery";

/// Timeout of every wait. None takes a second, but a slow machine may need many.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Copies of `examples/three-stages`, since a package holds nothing from outside its folder.
pub(super) const MANIFESTS: [(&str, &str); 3] = [
    ("1-project.yaml", include_str!("three-stages/1-project.yaml")),
    ("2-stages.yaml", include_str!("three-stages/2-stages.yaml")),
    ("3-flow.yaml", include_str!("three-stages/3-flow.yaml")),
];

/// The embedded server with the objects of `examples/three-stages`.
pub(super) struct Project {
    url: String,
    /// Connection of the developer.
    pub(super) cluster: Cluster,
}

impl Project {
    /// Creates the project by its manifests.
    pub(super) async fn create(embedded: &Embedded) -> Result<Self, Failure> {
        let mut manifests = Vec::new();
        for (name, text) in MANIFESTS {
            manifests.extend(manifest::parse(name, text)?);
        }
        manifest::apply(&embedded.client(), &manifests).await?;
        let url = embedded.url();
        let cluster = connect(&url, None).await?;
        Ok(Self { url, cluster })
    }

    /// Returns a connection of `user`.
    pub(super) async fn as_user(&self, user: &str) -> Result<Cluster, Failure> {
        connect(&self.url, Some(user)).await
    }

    /// Publishes a vector as assembly does.
    pub(super) async fn publish(&self, vector: &str) -> Result<(), Failure> {
        self.cluster.promotions().publish(&Key::new(&self.cluster.namespace, "menu"), vector).await?;
        Ok(())
    }

    /// Deletes a Stage and waits until it is deleted.
    pub(super) async fn delete_stage(&self, namespace: &str, name: &str) -> Result<(), Failure> {
        self.stages(namespace).delete(name, &DeleteParams::default()).await?;
        self.until(self.stages(namespace), name, "deleted", |stage: Option<&Stage>| stage.is_none()).await
    }

    /// Creates a Stage without a vector.
    pub(super) async fn create_stage(&self, namespace: &str, name: &str) -> Result<(), Failure> {
        let stage = Stage::new(name, StageSpec { vector: String::new() });
        self.stages(namespace).create(&PostParams::default(), &stage).await?;
        Ok(())
    }

    /// Changes how many promotions a config keeps.
    pub(super) async fn keep_last(&self, config: &str, promotions: u32) -> Result<(), Failure> {
        let configs: Api<VectorPromotionConfig> = self.cluster.api();
        let spec = json!({"spec": {"keepLastPromotions": promotions}});
        configs.patch(config, &PatchParams::default(), &Patch::Merge(&spec)).await?;
        // A decision was made after the change; decisions of a config are made one after another.
        self.until(configs, config, "observed", |config: Option<&VectorPromotionConfig>| {
            config.is_some_and(|config| {
                let observed = config.status.as_ref().and_then(|status| status.observed_generation);
                observed == config.metadata.generation
            })
        })
        .await
    }

    /// Waits until `vector` is desired on a Stage.
    pub(super) async fn until_stage_has(&self, namespace: &str, name: &str, vector: &str) -> Result<(), Failure> {
        let has = |stage: Option<&Stage>| stage.is_some_and(|stage| stage.spec.vector == vector);
        self.until(self.stages(namespace), name, &format!("with vector {vector}"), has).await
    }

    /// Waits until a promotion has `vector` and `state`.
    pub(super) async fn until_promotion_is(&self, name: &str, state: &str, vector: &str) -> Result<(), Failure> {
        let is = |promotion: Option<&VectorPromotion>| {
            promotion.is_some_and(|promotion| {
                promotion.spec.vector == vector
                    && promotion.status.as_ref().is_some_and(|s| s.state.as_deref() == Some(state))
            })
        };
        self.until(self.cluster.api(), name, &format!("{state} with vector {vector}"), is).await
    }

    /// Waits until a promotion is cleaned up.
    pub(super) async fn until_promotion_is_deleted(&self, name: &str) -> Result<(), Failure> {
        self.until::<VectorPromotion>(self.cluster.api(), name, "cleaned up", |promotion| promotion.is_none()).await
    }

    /// Returns a promotion.
    pub(super) async fn promotion(&self, name: &str) -> Result<VectorPromotion, Failure> {
        Ok(self.cluster.api::<VectorPromotion>().get(name).await?)
    }

    /// Returns name and state of a config's promotions, by sequence.
    pub(super) async fn promotions_of(&self, config: &str) -> Result<Vec<(String, String)>, Failure> {
        let of = ListParams::default().fields(&format!("spec.vectorPromotionConfigName={config}"));
        let mut all = self.cluster.api::<VectorPromotion>().list(&of).await?.items;
        all.sort_by_key(|promotion| promotion.spec.sequence);
        let state = |promotion: &VectorPromotion| promotion.status.as_ref().and_then(|status| status.state.clone());
        Ok(all.iter().map(|promotion| (promotion.name_any(), state(promotion).unwrap_or_default())).collect())
    }

    /// Returns the desired vector of a Stage.
    pub(super) async fn vector_of(&self, namespace: &str, name: &str) -> Result<String, Failure> {
        Ok(self.stages(namespace).get(name).await?.spec.vector)
    }

    fn stages(&self, namespace: &str) -> Api<Stage> {
        Api::namespaced(self.cluster.client.clone(), namespace)
    }

    async fn until<K>(
        &self,
        api: Api<K>,
        name: &str,
        what: &str,
        holds: impl Fn(Option<&K>) -> bool,
    ) -> Result<(), Failure>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned
            + Send
            + 'static,
        K: serde::Serialize,
    {
        let kind = K::kind(&()).into_owned();
        match tokio::time::timeout(TIMEOUT, await_condition(api.clone(), name, holds)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(Failure::Other(format!("{kind} {name}: {}", one_line(&error)))),
            Err(_) => {
                let found = match api.get_opt(name).await? {
                    Some(found) => serde_json::to_string(&found).map_err(Failure::other)?,
                    None => "no such object".into(),
                };
                let seconds = TIMEOUT.as_secs();
                Err(Failure::Other(format!("expected {kind} {name} {what} within {seconds} s, found {found}")))
            }
        }
    }
}

async fn connect(url: &str, user: Option<&str>) -> Result<Cluster, Failure> {
    let args = ClusterArgs {
        server: Some(url.to_owned()),
        namespace: Some(NAMESPACE.to_owned()),
        impersonated: user.map(str::to_owned),
        ..ClusterArgs::default()
    };
    args.connect().await
}
