//! The dry run of the objects that a release changes, as Flux would apply them (D72).
//!
//! Only a missing right and a field that cannot change refuse a release, because valid releases cause other errors too. The
//! server's text quotes values, so a finding has only the paths of its fields.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt, stream};
use serde_json::Value;

use crate::deploy::live::{LiveError, LiveObjects, LiveVerb, ObjectName, Place};
use crate::impact::{Direction, Effect, Finding, IS_FIXED, Rule, StoredStage, has_unknown};
use crate::object::{Kind, Object};

/// Maximum number of requests at once.
const CONCURRENCY: usize = 8;
/// What the API server says about a right that an account lacks.
const LACKS_RIGHT: [&str; 3] =
    ["cannot patch resource", "cannot create resource", "attempting to grant RBAC permissions"];

#[derive(Default)]
pub(super) struct Tried {
    pub(super) findings: Vec<Finding>,
    pub(super) of_helm: BTreeSet<ObjectName>,
}

/// Tries each object of `wanted` that differs from the `running` vector. `live` has the workloads and claims that run.
pub(super) async fn run(
    port: &dyn LiveObjects,
    running: Option<&StoredStage>,
    wanted: &StoredStage,
    live: &[&Object],
    direction: Direction,
) -> Result<Tried, LiveError> {
    let before: BTreeMap<_, _> =
        running.iter().flat_map(|it| it.installed()).map(|it| (it.title(), it.json())).collect();
    let is_changed = |object: &&Object| !object.is(Kind::Job) && before.get(&object.title()) != Some(&object.json());
    let changed: Vec<_> = wanted.installed().filter(is_changed).collect();
    let (triable, others): (Vec<_>, Vec<_>) = changed
        .iter()
        .copied()
        .partition(|object| port.runs_workloads() && can_be_tried(object, wanted, &changed, direction));

    let is_chart = wanted.plan.chart.is_some();
    let manager = if is_chart { "helm-controller" } else { "kustomize-controller" };
    let mut requests = Vec::new();
    for object in &triable {
        let mut request =
            ObjectName::of(object).request(&Place::of(&wanted.plan), LiveVerb::Try(as_applied(object, live), manager));
        request.is_cluster_wide = object.is_cluster_wide();
        requests.push(async move { port.send(&request).await });
    }
    let answers: Vec<_> = stream::iter(requests).buffered(CONCURRENCY).collect().await;

    let mut tried = Tried::default();
    let mut of_helm = others;
    for (object, answer) in triable.into_iter().zip(answers) {
        match answer {
            Ok(applied) => of_helm.extend(Object::new(applied, "").has_fields_of_helm().then_some(object)),
            // A webhook that is down, or a value of the wrong type, is also answered with 500.
            Err(error) if error.is_transient() && error.code != 500 => return Err(error),
            Err(error) => {
                tried.findings.push(judge(object, &error));
                of_helm.push(object);
            }
        }
    }
    tried.of_helm =
        of_helm.into_iter().filter(|object| is_chart && !object.is_cluster_wide()).map(ObjectName::of).collect();
    Ok(tried)
}

fn can_be_tried(object: &Object, wanted: &StoredStage, changed: &[&Object], direction: Direction) -> bool {
    let binds_changed_role =
        |role: &&Object| object.json()["roleRef"]["name"] == role.name() && role.kind_name().ends_with("Role");
    // A way back leaves these out where their size has changed.
    let may_stay = direction == Direction::Back && matches!(object.kind, Kind::Claim | Kind::StatefulSet);
    !may_stay
        && !needs_helm(object)
        && !object.is_encrypted()
        && !wanted.plan.copies(object.kind_name(), object.name())
        && !object.is_replaced_by_force(&wanted.plan)
        && !changed.iter().any(binds_changed_role)
}

/// Returns whether only Helm knows a part of an object other than its annotations, in which any text is valid.
fn needs_helm(object: &Object) -> bool {
    let mut json = object.json().clone();
    for pointer in ["/metadata/annotations", "/spec/template/metadata/annotations"] {
        json.pointer_mut(pointer).map(Value::take);
    }
    has_unknown(&json)
}

/// Returns an object without a new strategy `Recreate`, which the deployer sets itself before Flux applies the rest.
fn as_applied(object: &Object, live: &[&Object]) -> Value {
    let mut json = object.json().clone();
    let present = live.iter().find(|present| object.pods.are_recreated && present.title() == object.title());
    if let Some(present) = present {
        json["spec"]["strategy"] = present.json()["spec"]["strategy"].clone();
    }
    json
}

fn judge(object: &Object, error: &LiveError) -> Finding {
    let title = object.title();
    let field = error.fields.first().map_or("", String::as_str);
    let has_any = |texts: &[&str]| texts.iter().any(|text| error.message.contains(text));
    if error.code == 403 && has_any(&LACKS_RIGHT) {
        let remedy = "run `konfidence init --setup-only`, and have an admin apply the file for this cluster";
        return Finding::new(
            Effect::Refused,
            &title,
            "",
            "needs a right that the account konfidence-deployer lacks",
            remedy,
        )
        .by(Rule::MissingRight);
    }
    if matches!(error.code, 403 | 422) && has_any(&IS_FIXED) {
        let remedy = "restore it, or give the object another name";
        return Finding::new(Effect::Refused, &title, field, "changes a field that cannot change", remedy)
            .by(Rule::FixedField);
    }
    let text = format!("is refused in a dry run, with the status {}", error.code);
    let remedy = "`konfidence render | kubectl apply --server-side --dry-run=server -f -` shows why";
    Finding::new(Effect::MayFail, &title, field, &text, remedy).by(Rule::DryRun)
}
