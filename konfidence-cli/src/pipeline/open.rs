//! `konfidence pipeline open`: the promotions that need a person (K115).

use k8s_openapi::api::authorization::v1::SelfSubjectAccessReview;
use konfidence_sdk_pipeline::{OpenPromotion, UserStep, Viewer};
use konfidence_types::pipeline::GROUP;
use kube::Api;
use kube::api::PostParams;
use serde_json::json;

use super::{Common, short};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{columns, complain};

pub(super) async fn run(common: &Common) -> Result<(), Failure> {
    let cluster = common.cluster.connect().await?;
    let (pipelines, user, may_approve, may_promote) = tokio::try_join!(
        cluster.pipelines(),
        cluster.user(),
        may(&cluster, "approve", "preparations"),
        may(&cluster, "patch", "servings"),
    )?;
    let open = pipelines.open_promotions(&Viewer::new(user, may_approve, may_promote));
    if open.is_empty() && common.output.is_none() {
        complain(format!("no promotion in namespace {} needs a person", cluster.namespace));
        return Ok(());
    }
    let headers = ["order", "preparation", "revision", "waits for", "your step"].map(str::to_owned);
    common.print(&json!({"items": open}), &columns(&headers, &open.iter().map(row).collect::<Vec<_>>()))
}

fn row(open: &OpenPromotion) -> Vec<String> {
    let step = match open.step {
        Some(UserStep::Review) => "Review",
        Some(UserStep::Promote) => "Promote",
        _ => "-",
    };
    vec![open.order.clone(), open.preparation.clone(), short(&open.revision), open.waits_for.clone(), step.into()]
}

/// Asks the server whether the caller has a right in the namespace.
async fn may(cluster: &Cluster, verb: &str, resource: &str) -> Result<bool, Failure> {
    let attributes = json!({"namespace": cluster.namespace, "group": GROUP, "resource": resource, "verb": verb});
    let review = serde_json::from_value(json!({"spec": {"resourceAttributes": attributes}})).map_err(Failure::other)?;
    let reviews = Api::<SelfSubjectAccessReview>::all(cluster.client.clone());
    let review = reviews.create(&PostParams::default(), &review).await.map_err(|error| cluster.failure(error))?;
    Ok(review.status.is_some_and(|status| status.allowed))
}
