//! Indexes of the kinds of pipelines. They keep the work for a change independent of other Products (K100).

use konfidence_sdk_core::store::Index;
use konfidence_types::pipeline::argocd::Application;
use konfidence_types::pipeline::{Approval, Environment, Order, Preparation, Serving, annotation};
use kube::core::ResourceExt;
use serde_json::Value;

/// Orders by the name of their Product.
pub const ORDERS_BY_PRODUCT: Index<Order> =
    Index::<Order>::new("product", |it| text(&it["spec"]["productRef"]["name"]))
        .typed(|it| vec![it.spec.product_ref.name.clone()])
        .selectable("spec.productRef.name");

/// Orders by the name of their Environment.
pub const ORDERS_BY_ENVIRONMENT: Index<Order> =
    Index::<Order>::new("environment", |it| text(&it["spec"]["environmentRef"]["name"]))
        .typed(|it| vec![it.spec.environment_ref.name.clone()])
        .selectable("spec.environmentRef.name");

/// Orders by the name of each of their upstream stages.
pub const ORDERS_BY_UPSTREAM: Index<Order> =
    Index::<Order>::new("upstream", upstream).typed(|it| it.after().iter().map(|after| after.order.clone()).collect());

/// Preparations by the name of their Order.
pub const PREPARATIONS_BY_ORDER: Index<Preparation> =
    Index::<Preparation>::new("order", |it| text(&it["spec"]["orderName"]))
        .typed(|it| vec![it.spec.order_name.clone()])
        .selectable("spec.orderName");

/// Preparations by the name of each of their upstream stages.
pub const PREPARATIONS_BY_UPSTREAM: Index<Preparation> = Index::<Preparation>::new("upstream", upstream)
    .typed(|it| it.spec.promotion.after.iter().map(|after| after.order.clone()).collect());

/// Servings by the name of their requested Preparation.
pub const SERVINGS_BY_REQUEST: Index<Serving> =
    Index::<Serving>::new("request", |it| text(&it["spec"]["preparationName"]))
        .typed(|it| it.spec.preparation_name.iter().cloned().collect());

/// Approvals by the name of their Preparation.
pub const APPROVALS_BY_PREPARATION: Index<Approval> =
    Index::<Approval>::new("preparation", |it| text(&it["spec"]["preparationRef"]["name"]))
        .typed(|it| vec![it.spec.preparation_ref.name.clone()])
        .selectable("spec.preparationRef.name");

/// Environments by the name of their project in Argo CD.
pub const ENVIRONMENTS_BY_PROJECT: Index<Environment> =
    Index::<Environment>::new("project", |it| text(&it["spec"]["deployer"]["argoCD"]["project"]))
        .typed(|it| vec![it.spec.deployer.argo_cd.project.clone()]);

/// Applications by `namespace/name` of the Order that may change them (K79).
pub const APPLICATIONS_BY_ORDER: Index<Application> =
    Index::<Application>::new("order", |it| text(&it["metadata"]["annotations"][annotation::ALLOWED_ORDER]))
        .typed(|it| it.annotations().get(annotation::ALLOWED_ORDER).cloned().into_iter().collect());

fn text(value: &Value) -> Vec<String> {
    value.as_str().map(str::to_owned).into_iter().collect()
}

fn upstream(object: &Value) -> Vec<String> {
    object["spec"]["promotion"]["after"].as_array().into_iter().flatten().flat_map(|it| text(&it["order"])).collect()
}
