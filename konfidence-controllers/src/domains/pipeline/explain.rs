//! The explanations of the nine kinds: a stage by its gates, and the others by their conditions.

use konfidence_kube::store::KubeStore;
use konfidence_sdk::ResourceExt;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::{Fact, FactState, Reader};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::pipeline::{
    Approval, Cluster, Decision, Environment, Kitchen, Order, Preparation, Product, Registry, Serving,
};
use konfidence_sdk_pipeline::Pipelines;

use super::ENTRY;
use crate::domains::Parts;
use crate::domains::parts::Explained;

pub(super) fn add(parts: &mut Parts) {
    parts
        .explain::<Order, _>(async |store, clock, key| stage(&store, &*clock, key.namespace(), key.name(), None).await);
    parts.explain::<Serving, _>(async |store, clock, key| {
        stage(&store, &*clock, key.namespace(), key.name(), None).await
    });
    parts.explain::<Preparation, _>(async |store, clock, key| match store.get(&key).await? {
        Some(it) => stage(&store, &*clock, key.namespace(), &it.spec.order_name, Some(key.name())).await,
        None => Ok(None),
    });
    parts.explain_conditions(ENTRY, |it: &Product| {
        format!("is version {} of {}", it.spec.source.version, it.spec.source.url)
    });
    parts.explain::<Product, _>(async |store, clock, key| stages(&store, &*clock, &key).await);
    parts.explain_conditions(ENTRY, vote);
    parts.explain_conditions(ENTRY, |it: &Environment| {
        let clusters = it.status.as_ref().and_then(|status| status.clusters.as_ref());
        let counts = clusters.map(|it| format!("; {} of its {} Clusters are ready", it.ready, it.selected));
        format!("deploys in the project {} of Argo CD{}", it.spec.deployer.argo_cd.project, counts.unwrap_or_default())
    });
    parts.explain_conditions(ENTRY, |it: &Cluster| match &it.spec.kubeconfig {
        Some(kubeconfig) => format!("is reached with the kubeconfig in Secret {}", kubeconfig.secret_ref.name),
        None => "is the cluster that the controller runs in".into(),
    });
    parts.explain_conditions(ENTRY, |it: &Registry| format!("gives access to {}", it.spec.url));
    parts.explain_conditions(ENTRY, |it: &Kitchen| {
        match it.status.as_ref().and_then(|status| status.signing.as_ref()) {
            Some(key) => format!("publishes the signing key {}", key.key_id),
            None => "has no signing key; only the Kitchen in the namespace of --pipeline-namespace gets one".into(),
        }
    });
}

async fn stage(
    store: &KubeStore,
    clock: &dyn Clock,
    namespace: &str,
    order: &str,
    preparation: Option<&str>,
) -> Explained {
    if store.get(&Key::<Order>::new(namespace, order)).await?.is_none() {
        return Ok(None);
    }
    let pipelines = Pipelines::load(&Reader::cached(store), namespace).await?;
    Ok(Some(pipelines.explain(order, preparation, clock.now())?))
}

/// Returns a root with the explanation of each stage of a Product.
async fn stages(store: &KubeStore, clock: &dyn Clock, product: &Key<Product>) -> Explained {
    let pipelines = Pipelines::load(&Reader::cached(store), product.namespace()).await?;
    let own = pipelines.orders.iter().filter(|order| order.spec.product_ref.name == product.name());
    let stages = own.filter_map(|order| pipelines.explain(&order.name_any(), None, clock.now()).ok());
    Ok(Some(Fact::new("stages", FactState::Note, "").with(stages)))
}

fn vote(Approval { spec, .. }: &Approval) -> String {
    let side = if spec.decision == Decision::Approve { "for" } else { "against" };
    let comment = spec.comment.as_ref().map(|comment| format!(": {comment}")).unwrap_or_default();
    format!("is the vote of {} {side} Preparation {}{comment}", spec.approver.subject, spec.preparation_ref.name)
}
