//! The dry run of the objects that a release changes, as Flux would apply them (D72).
//!
//! Only a missing right and a field that cannot change refuse a release, because valid releases cause other errors too. The
//! server's text quotes values, so a finding has only the paths of its fields.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use konfidence_sdk_impact::appliers::Applies;
use konfidence_sdk_impact::forecast::ForecastError;
use konfidence_sdk_impact::predict::{Attempt, Cause, DryRun, Outcome, Refusal, Reply, Target};
use serde_json::{Value, json};

use crate::deploy::live::{LiveError, LiveObjects, LiveVerb, Marks, ObjectName, Place};
use crate::impact::{Direction, Effect, Finding, StoredStage, rules};
use crate::object::{Kind, Object, has_unknown};

/// Maximum number of requests at once.
const CONCURRENCY: usize = 8;

/// One object of a stage, which is only ever applied on the server.
struct Applied<'a> {
    port: &'a dyn LiveObjects,
    stage: &'a StoredStage,
    object: &'a Object,
}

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
    let applier = &wanted.applier();
    let mut requests = Vec::new();
    for object in triable.iter().copied() {
        let present = live.iter().copied().find(|present| present.key() == object.key());
        let namespace = if object.is_cluster_wide() { "" } else { &wanted.plan.namespace };
        requests.push(async move {
            DryRun::new(&Applied { port, stage: wanted, object }, applier, namespace, object, present).run().await
        });
    }
    let answers: Vec<_> = stream::iter(requests).buffered(CONCURRENCY).collect().await;

    let mut tried = Tried::default();
    let mut of_helm = others;
    for (object, answer) in triable.into_iter().zip(answers) {
        match answer.map_err(|error| LiveError::new(0, error.to_string(), Vec::new()))? {
            Outcome::Stored(result, _) => {
                of_helm.extend(Object::new(result, "").has_fields_of_helm().then_some(object));
            }
            Outcome::Refused(refusal) => {
                tried.findings.push(judge(object, refusal)?);
                of_helm.push(object);
            }
            Outcome::Valid | Outcome::Forced(..) => of_helm.push(object),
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
        && wanted.applier().force(object, object).is_none()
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

/// Fails if another attempt may succeed.
fn judge(object: &Object, Refusal { cause, code, field, raw }: Refusal) -> Result<Finding, LiveError> {
    let error = LiveError::new(code, raw, Vec::new());
    let (effect, fact) = match cause {
        // A webhook that is down, or a value of the wrong type, is also answered with 500.
        _ if error.is_transient() && code != 500 => return Err(error),
        Cause::Forbidden { verb, .. } if ["create", "patch"].contains(&&*verb) => {
            (Effect::Refused, rules::forbidden_for_deployer())
        }
        Cause::Escalation => (Effect::Refused, rules::forbidden_for_deployer()),
        Cause::Immutable => (Effect::Refused, rules::immutable()),
        _ => (Effect::MayFail, rules::refused_with(code)),
    };
    Ok(fact.about(effect, object.key(), &field))
}

impl Target for Applied<'_> {
    fn send(&self, _: Attempt, body: Value) -> BoxFuture<'_, Result<Reply, ForecastError>> {
        let verb = LiveVerb::Try(body, self.stage.applier().manager());
        let mut request = ObjectName::of(self.object).request(&Place::of(&self.stage.plan), verb);
        request.is_cluster_wide = self.object.is_cluster_wide();
        Box::pin(async move {
            let (code, body) = match self.port.send(&request).await {
                Ok(applied) => (200, applied),
                Err(LiveError { code, message, fields }) => {
                    (code, json!({"message": message, "details": {"causes": [{"field": fields.first()}]}}))
                }
            };
            Ok(Reply { code, body, warnings: Vec::new() })
        })
    }
}
