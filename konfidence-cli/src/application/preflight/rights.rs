//! Whether the account of a landscape may write what the application has, and no more than it should (D36, D74).

use std::collections::BTreeSet;

use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::authorization::v1::{
    LocalSubjectAccessReview, ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec,
};
use konfidence_sdk::application::RenderedStage;
use konfidence_sdk_application::setup::{Right, rights_handed_on};
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use kube::Api;
use kube::api::{ObjectMeta, PostParams};

use super::{Finding, State, apply_setup};
use crate::cluster::Cluster;
use crate::failure::Failure;

/// Maximum number of rights that are asked for at a time.
const CONCURRENCY: usize = 16;

/// An account, by its namespace and its name.
type Account<'a> = (&'a str, &'a str);

/// Describes a request in `namespace`, or with `None` in the whole cluster.
fn request(verb: &str, namespace: Option<&str>, (group, resource): (&str, &str)) -> ResourceAttributes {
    ResourceAttributes {
        namespace: namespace.map(str::to_owned),
        group: Some(group.into()),
        resource: Some(resource.into()),
        verb: Some(verb.into()),
        ..ResourceAttributes::default()
    }
}

/// Asks whether the account of `own` may create `resource` in `namespace`, or with `None` in the whole cluster.
async fn may_create(
    cluster: &Cluster,
    own: &str,
    namespace: Option<&str>,
    resource: (&str, &str),
) -> Result<bool, Failure> {
    is_allowed(cluster, (own, APPLICATION_ACCOUNT), request("create", namespace, resource)).await
}

async fn is_allowed(
    cluster: &Cluster,
    (own, account): Account<'_>,
    attributes: ResourceAttributes,
) -> Result<bool, Failure> {
    let namespace = attributes.namespace.clone();
    let spec = SubjectAccessReviewSpec {
        user: Some(format!("system:serviceaccount:{own}:{account}")),
        groups: Some(vec![
            "system:serviceaccounts".into(),
            format!("system:serviceaccounts:{own}"),
            "system:authenticated".into(),
        ]),
        resource_attributes: Some(attributes),
        ..SubjectAccessReviewSpec::default()
    };
    let client = cluster.client.clone();
    let params = PostParams::default();
    let status = if let Some(namespace) = &namespace {
        let metadata = ObjectMeta { namespace: Some(namespace.clone()), ..ObjectMeta::default() };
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

/// The namespace of an object unless it has none, its API group, and its plural.
type Needed<'a> = (Option<&'a str>, String, String);

pub(super) async fn lacks(cluster: &Cluster, stage: &RenderedStage) -> Vec<Finding> {
    let own = stage.namespace();
    let mut needed = BTreeSet::new();
    for object in stage.objects_of_any_release() {
        let namespace = (!object.is_cluster_wide()).then(|| object.namespace().unwrap_or(own));
        let resource = object.resource();
        needed.insert((namespace, resource.group, resource.plural));
    }
    let (inside, outside): (Vec<_>, Vec<_>) = needed.into_iter().partition(|(namespace, ..)| *namespace == Some(own));
    let mut findings = Vec::new();
    if !inside.is_empty() {
        let remedy = format!("run `konfidence init --setup-only`, and {}", apply_setup(stage));
        findings.push(check(cluster, stage, &inside, "in", &remedy).await);
    }
    if !outside.is_empty() {
        let remedy = "these are outside of its namespace, so write `clusterObjects: setup` into konfidence.yaml and run \
                      `konfidence init --setup-only`, or have an admin bind it to a role for them";
        findings.push(check(cluster, stage, &outside, "outside of", remedy).await);
    }
    findings
}

/// Checks that the account has the rights that the application's Roles and bindings hand on, or may hand on any (D134).
pub(super) async fn handed_on(cluster: &Cluster, stage: &RenderedStage) -> Option<Finding> {
    let rights = Some(rights_handed_on(stage)).filter(|rights| !rights.is_empty())?;
    let own = stage.namespace();
    let landscape = stage.landscape_namespace();
    let account = format!("the ServiceAccount {APPLICATION_ACCOUNT} of {landscape}");
    let ask = |attributes| is_allowed(cluster, (landscape, APPLICATION_ACCOUNT), attributes);
    let of_right = |right: &Right| {
        let (resource, subresource) =
            right.resource.split_once('/').map_or((&*right.resource, None), |(it, sub)| (it, Some(sub)));
        let general = request(&right.verb, Some(own), (&right.group, resource));
        ask(ResourceAttributes { name: right.name.clone(), subresource: subresource.map(str::to_owned), ..general })
    };
    let escalating = ask(request("escalate", Some(own), ("rbac.authorization.k8s.io", "roles")));
    let asking =
        stream::iter(rights.iter().map(of_right).collect::<Vec<_>>()).buffered(CONCURRENCY).try_collect::<Vec<_>>();
    let (may_escalate, answers) = match tokio::try_join!(escalating, asking) {
        Ok(answers) => answers,
        Err(why) => return Some(Finding::unknown(format!("the permissions of {account}"), why)),
    };
    let lacks = |(right, is_held): &(&Right, bool)| !is_held && (right.verb == "bind" || !may_escalate);
    let lack = rights.iter().zip(answers).find(lacks).map(|(Right { verb, resource, name, .. }, _)| {
        let name = name.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
        let remedy = format!("run `konfidence init --setup-only`, and {}", apply_setup(stage));
        format!("the application's Roles and bindings need the permission to {verb} {resource}{name}, which {account} lacks: {remedy}")
    });
    Some(Finding::unless(lack, format!("{account} has the permissions that the application hands on")))
}

/// Checks that the account of `stage` may create all that is `needed`.
async fn check(cluster: &Cluster, stage: &RenderedStage, needed: &[Needed<'_>], place: &str, remedy: &str) -> Finding {
    let own = stage.landscape_namespace();
    let place = format!("{place} {}", if stage.is_shared() { stage.namespace() } else { "that namespace" });
    let account = format!("the ServiceAccount {APPLICATION_ACCOUNT} of {own}");
    let asking = needed.iter().map(|(namespace, group, plural)| may_create(cluster, own, *namespace, (group, plural)));
    let answers = match try_join_all(asking).await {
        Ok(answers) => answers,
        Err(why) => return Finding::unknown(format!("the permissions of {account}"), why),
    };
    let mut denied = Vec::new();
    for ((_, group, plural), _) in needed.iter().zip(answers).filter(|(_, is_allowed)| !is_allowed) {
        denied.push(if group.is_empty() { plural.clone() } else { format!("{plural}.{group}") });
    }
    let lack = (!denied.is_empty()).then(|| format!("{account} may not write {}: {remedy}", denied.join(", ")));
    Finding::unless(lack, format!("{account} may write the application's kinds {place}"))
}

/// Checks that the account cannot create a `Kustomization`, which without an account would run as Flux itself.
pub(in crate::full::application) async fn excess(cluster: &Cluster, stage: &RenderedStage) -> Finding {
    let landscape = stage.landscape_namespace();
    let account = format!("the ServiceAccount {APPLICATION_ACCOUNT} of {landscape}");
    let ask =
        |namespace| may_create(cluster, landscape, Some(namespace), ("kustomize.toolkit.fluxcd.io", "kustomizations"));
    match try_join_all(BTreeSet::from([landscape, stage.namespace()]).into_iter().map(ask)).await {
        Ok(answers) => {
            let may = answers.contains(&true);
            let remedy = "so a vector could act as Flux: remove its bindings to roles such as edit and admin";
            Finding::unless(
                may.then(|| format!("{account} may write objects of Flux, {remedy}")),
                format!("{account} may not write objects of Flux"),
            )
        }
        Err(why) => Finding::unknown(format!("the permissions of {account}"), why),
    }
}

/// Checks that Konfidence may act as the account of `stage`, and that this may delete pods. Releases work without either.
///
/// Konfidence runs as `controllers`, from the Helm release `installation`.
pub(in crate::full::application) async fn impersonation(
    cluster: &Cluster,
    stage: &RenderedStage,
    controllers: Account<'_>,
    installation: &str,
) -> Finding {
    let namespace = stage.landscape_namespace();
    let account = format!("the ServiceAccount {APPLICATION_ACCOUNT} of {namespace}");
    let mut acting = request("impersonate", Some(namespace), ("", "serviceaccounts"));
    acting.name = Some(APPLICATION_ACCOUNT.into());
    let deleting = request("delete", Some(stage.namespace()), ("", "pods"));
    let answers = tokio::try_join!(
        is_allowed(cluster, controllers, acting),
        is_allowed(cluster, (namespace, APPLICATION_ACCOUNT), deleting)
    );
    let mut remedy = format!("run `konfidence init --setup-only`, and {}", apply_setup(stage));
    let lack = match answers {
        Err(why) => return Finding::unknown(format!("whether Konfidence may act as {account}"), why),
        Ok((true, true)) => return Finding::new(State::Ok, format!("Konfidence may act as {account}")),
        Ok((true, false)) => {
            format!("{account} may not delete pods, so a rollback cannot replace a crashing pod of a StatefulSet")
        }
        Ok((false, _)) => {
            if installation != stage.installation() {
                let place = stage
                    .cluster()
                    .map_or("konfidence.yaml".into(), |_| format!("stage {} of konfidence.yaml", stage.name()));
                remedy = format!("write `installation: {installation}` into {place}, {remedy}");
            }
            format!("Konfidence may not act as {account}, so it judges a release without seeing what runs there")
        }
    };
    Finding::new(State::Note, format!("{lack}: {remedy}"))
}
