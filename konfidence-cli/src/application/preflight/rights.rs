//! Whether the account of a landscape may write what the application has, and no more than it should (D36).

use std::collections::BTreeSet;

use futures::future::try_join_all;
use k8s_openapi::api::authorization::v1::{
    LocalSubjectAccessReview, ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec,
};
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use kube::Api;
use kube::api::{ObjectMeta, PostParams};

use super::{Finding, apply_setup};
use crate::application::objects::Object;
use crate::application::source::Rendered;
use crate::cluster::Cluster;
use crate::failure::Failure;

/// Asks whether the account of `own` may create `resource` in `namespace`, or with `None` in the whole cluster.
async fn may_create(
    cluster: &Cluster,
    own: &str,
    namespace: Option<&str>,
    (group, resource): (&str, &str),
) -> Result<bool, Failure> {
    let attributes = ResourceAttributes {
        namespace: namespace.map(str::to_owned),
        group: Some(group.into()),
        resource: Some(resource.into()),
        verb: Some("create".into()),
        ..ResourceAttributes::default()
    };
    let spec = SubjectAccessReviewSpec {
        user: Some(format!("system:serviceaccount:{own}:{APPLICATION_ACCOUNT}")),
        groups: Some(vec![
            "system:serviceaccounts".into(),
            format!("system:serviceaccounts:{own}"),
            "system:authenticated".into(),
        ]),
        resource_attributes: Some(attributes),
        ..SubjectAccessReviewSpec::default()
    };
    let (client, params) = (cluster.client.clone(), PostParams::default());
    let status = if let Some(namespace) = namespace {
        let metadata = ObjectMeta { namespace: Some(namespace.into()), ..ObjectMeta::default() };
        let review = LocalSubjectAccessReview { metadata, spec, status: None };
        Api::namespaced(client, namespace).create(&params, &review).await.map(|it| it.status)
    } else {
        Api::all(client)
            .create(&params, &SubjectAccessReview { spec, ..SubjectAccessReview::default() })
            .await
            .map(|it| it.status)
    };
    Ok(status.map_err(|error| cluster.failure(error))?.is_some_and(|status| status.allowed))
}

pub(super) async fn lacks(cluster: &Cluster, stage: &Rendered) -> Vec<Finding> {
    let own = stage.plan.namespace.as_str();
    let place = |it: &Object| {
        let resource = it.resource();
        ((!it.is_cluster_wide()).then(|| it.namespace().unwrap_or(own).to_owned()), resource.group, resource.plural)
    };
    let needed: BTreeSet<_> = stage.objects.iter().map(place).collect();
    let (local, others): (Vec<_>, Vec<_>) =
        needed.iter().partition(|(namespace, ..)| namespace.as_deref() == Some(own));
    let (account, mut findings) = (format!("the account {APPLICATION_ACCOUNT} of {own}"), Vec::new());
    let remedies = [
        format!("run `konfidence init --setup-only`, and {}", apply_setup(stage)),
        "these are outside of its namespace, so an admin has to bind it to a role for them, or apply those objects instead".to_owned(),
    ];
    for ((needed, remedy), place) in
        [local, others].iter().zip(remedies).zip(["in", "outside of"]).filter(|((needed, _), _)| !needed.is_empty())
    {
        let asked = needed
            .iter()
            .map(|(namespace, group, plural)| may_create(cluster, own, namespace.as_deref(), (group, plural)));
        findings.push(match try_join_all(asked).await {
            Ok(answers) => {
                let denied = needed.iter().zip(answers).filter(|(_, is_allowed)| !is_allowed);
                let denied: Vec<_> = denied
                    .map(|((_, group, plural), _)| format!("{plural}.{group}").trim_end_matches('.').to_owned())
                    .collect();
                let lack =
                    (!denied.is_empty()).then(|| format!("{account} may not write {}: {remedy}", denied.join(", ")));
                Finding::unless(lack, format!("{account} may write the application's kinds {place} that namespace"))
            }
            Err(why) => Finding::unknown(format!("the rights of {account}"), why),
        });
    }
    findings
}

/// Checks that the account cannot create a `Kustomization`, which without an account would run as Flux itself.
pub(in crate::application) async fn excess(cluster: &Cluster, namespace: &str) -> Finding {
    let account = format!("the account {APPLICATION_ACCOUNT} of {namespace}");
    match may_create(cluster, namespace, Some(namespace), ("kustomize.toolkit.fluxcd.io", "kustomizations")).await {
        Ok(may) => {
            let remedy = "so a vector could act as Flux: remove its bindings to roles such as edit and admin";
            Finding::unless(
                may.then(|| format!("{account} may write objects of Flux, {remedy}")),
                format!("{account} may not write objects of Flux"),
            )
        }
        Err(why) => Finding::unknown(format!("the rights of {account}"), why),
    }
}
