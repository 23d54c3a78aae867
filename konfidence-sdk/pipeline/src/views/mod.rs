//! What users see of the pipelines of a namespace: the graph, the open promotions, and explanations.
//!
//! The views are pure functions of [`Pipelines`]. They need no Secret, Application or registry, so a viewer's rights
//! suffice.

mod explain;
mod graph;
mod open;
mod outlook;

use std::sync::Arc;

use konfidence_types::Condition;
use konfidence_types::pipeline::condition_type::READY;
use konfidence_types::pipeline::{Approval, Conditions, Environment, Order, Preparation, Product, Serving};

pub use self::graph::{Column, Edge, Graph, GraphEnvironment, GraphStage, NextPreparation};
pub use self::open::{OpenPromotion, UserStep, Viewer};
pub use self::outlook::outlook;
use super::gates::Stage;
use super::gates::candidate::{candidate, is_own, newest};
use konfidence_sdk_core::kernel::{Reader, domain_store};
use konfidence_sdk_core::store::{Object, Query, StoreError};

domain_store! {
    /// The kinds that the views and the operations of pipelines use.
    pub trait ViewStore: Product, Order, Preparation, Serving, Environment, Approval
}

/// The objects of the pipelines in one namespace.
///
/// ```
/// use konfidence_sdk_core::kernel::Reader;
/// use konfidence_sdk_pipeline::Pipelines;
/// use konfidence_types::pipeline::{Order, Product};
/// use konfidence_sdk_core::store::MemoryStore;
/// use serde_json::json;
///
/// # futures::executor::block_on(async {
/// let store = MemoryStore::new();
/// let source = json!({"url": "oci://registry.example/charts/till", "version": "1.0.0"});
/// store.insert_raw::<Product>(json!({"metadata": {"namespace": "bakery", "name": "till"}, "spec": {"source": source}}))?;
/// for (name, after) in [("dev", json!([])), ("prod", json!([{"order": "dev", "soakSeconds": 60}]))] {
///     let spec = json!({"productRef": {"name": "till"}, "environmentRef": {"name": name}, "promotion": {"after": after}});
///     store.insert_raw::<Order>(json!({"metadata": {"namespace": "bakery", "name": name}, "spec": spec}))?;
/// }
///
/// let graph = Pipelines::load(&Reader::cached(&store), "bakery").await?.graph("till").unwrap();
/// assert_eq!(graph.columns.iter().map(|column| &column.title).collect::<Vec<_>>(), ["dev", "prod"]);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Pipelines {
    /// The namespace.
    pub namespace: String,
    /// Its Products.
    pub products: Vec<Arc<Product>>,
    /// Its Orders.
    pub orders: Vec<Arc<Order>>,
    /// Its Preparations.
    pub preparations: Vec<Arc<Preparation>>,
    /// Its Servings.
    pub servings: Vec<Arc<Serving>>,
    /// Its Environments.
    pub environments: Vec<Arc<Environment>>,
}

impl Pipelines {
    /// Reads the objects of `namespace`, with one list for each kind.
    ///
    /// # Errors
    /// Any error of the store.
    pub async fn load<S: ViewStore + ?Sized>(read: &Reader<'_, S>, namespace: &str) -> Result<Self, StoreError> {
        Ok(Self {
            namespace: namespace.to_owned(),
            products: read.list(&Query::<Product>::within(namespace)).await?.items,
            orders: read.list(&Query::<Order>::within(namespace)).await?.items,
            preparations: read.list(&Query::<Preparation>::within(namespace)).await?.items,
            servings: read.list(&Query::<Serving>::within(namespace)).await?.items,
            environments: read.list(&Query::<Environment>::within(namespace)).await?.items,
        })
    }

    fn stage(&self, order: &Arc<Order>) -> Stage {
        Stage::new(Arc::clone(order), named(&self.servings, order.metadata.name.as_deref().unwrap_or_default()))
    }

    /// Returns the newest Preparation of the Order if it is not signed, with the condition that says why.
    fn unsigned(&self, order: &Order) -> Option<(&Preparation, &Condition)> {
        let newest = self.preparations.iter().filter(|it| is_own(it, order)).max_by_key(|it| it.spec.sequence)?;
        Some((newest, newest.condition(READY).filter(|ready| ready.status != "True")?))
    }

    /// Returns the stage's candidate, or else its newest Ready Preparation unless that is deployed. The flag says
    /// whether it is the candidate.
    fn next(&self, stage: &Stage) -> Option<(&Preparation, bool)> {
        let requested = stage.serving().and_then(|serving| serving.spec.preparation_name.as_deref());
        let deployed = stage.serving().and_then(|serving| serving.deployed());
        if let Ok(candidate) = candidate(&stage.order, requested, stage.history(), &self.preparations) {
            return Some((candidate, true));
        }
        let newest = newest(&stage.order, &self.preparations)?;
        deployed.is_none_or(|it| newest.metadata.name.as_ref() != Some(&it.preparation_name)).then_some((newest, false))
    }
}

/// Returns the object `name`, unless it is being deleted.
fn named<'a, K: Object>(objects: &'a [Arc<K>], name: &str) -> Option<&'a Arc<K>> {
    objects.iter().find(|it| it.meta().name.as_deref() == Some(name) && it.meta().deletion_timestamp.is_none())
}

/// Returns the Serving if its conditions are about `preparation`.
fn waiting_with<'a>(stage: &'a Stage, preparation: &Preparation) -> Option<&'a Serving> {
    let is_queued =
        |it: &&Serving| it.status.as_ref().is_some_and(|it| it.queued_preparation_name == preparation.metadata.name);
    stage.serving().map(|serving| &**serving).filter(is_queued)
}
