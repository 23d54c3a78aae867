//! Builders and accessors for the tests of this domain.

mod decisions;
mod fixture;
mod flows;
mod loading;
mod refused;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::kernel::{CheckResult, Decision, Domain, Facts, Op, Task};
use konfidence_sdk_core::store::{Key, Version};
use konfidence_types::{Condition, LANDSCAPE_FINALIZER, Landscape};
use serde_json::{Value, json};

use super::steps::Step;
use super::{LandscapeAction, LandscapeCheck, LandscapeSnapshot, LandscapeView, Landscapes, Rival};

/// The derived namespace of the Landscape `bakery/eu`, a worked example of R60.
const DERIVED: &str = "kden-l-eu-qzrh65pn";

fn at(second: i64) -> Timestamp {
    "2026-09-01T06:00:00Z".parse::<Timestamp>().unwrap() + jiff::SignedDuration::from_secs(second)
}

fn from<K: serde::de::DeserializeOwned>(json: Value) -> K {
    serde_json::from_value(json).unwrap()
}

/// Returns the Landscape `bakery/eu` as a user creates it.
fn landscape() -> Landscape {
    from(json!({
        "metadata": { "namespace": "bakery", "name": "eu", "uid": "landscape", "resourceVersion": "1", "generation": 1 },
        "spec": { "displayName": "Europe" },
    }))
}

/// Returns a namespace with the five labels of `bakery/eu`.
fn our_namespace(name: &str) -> Namespace {
    from(json!({ "metadata": { "name": name, "uid": "namespace", "resourceVersion": "7", "labels": our_labels() } }))
}

fn our_labels() -> Value {
    json!({
        "konfidence.cloud/managed-by": "landscape-controller",
        "konfidence.cloud/type": "landscape",
        "konfidence.cloud/landscape": "eu",
        "konfidence.cloud/project": "bakery",
        "konfidence.cloud/parent": "bakery",
    })
}

/// Returns the snapshot of `bakery/eu` before its namespace exists.
fn snapshot() -> LandscapeSnapshot {
    LandscapeSnapshot {
        landscape: Arc::new(landscape()),
        project: "bakery".into(),
        wanted: DERIVED.into(),
        namespace: None,
        disowned: None,
        rivals: Vec::new(),
        data: None,
        own_namespace: Some("konfidence-system".into()),
    }
}

impl LandscapeSnapshot {
    fn change(mut self, change: impl FnOnce(&mut Landscape)) -> Self {
        change(Arc::make_mut(&mut self.landscape));
        self
    }

    fn deleting(self) -> Self {
        self.finalized().change(|landscape| {
            landscape.metadata.deletion_timestamp = Some(from(json!("2026-09-01T05:00:00Z")));
        })
    }

    fn finalized(self) -> Self {
        self.change(|landscape| landscape.metadata.finalizers = Some(vec![LANDSCAPE_FINALIZER.into()]))
    }

    fn recorded(self) -> Self {
        let wanted = self.wanted.clone();
        self.change(|landscape| {
            landscape.status = Some(from(json!({ "namespace": wanted, "projectName": "bakery" })));
        })
    }

    fn wanting(mut self, wanted: &str) -> Self {
        self.wanted = wanted.into();
        self
    }

    fn with_namespace(mut self, change: impl FnOnce(&mut Namespace)) -> Self {
        let mut namespace = our_namespace(&self.wanted);
        change(&mut namespace);
        self.namespace = Some(Arc::new(namespace));
        self
    }

    fn with_rival(mut self, is_senior: bool) -> Self {
        self.rivals.push(Rival { key: Key::new("confectionery", "eu"), is_senior });
        self
    }

    /// Returns the steps decided at `second` on live reads.
    fn steps(&self, second: i64) -> Vec<Step> {
        let plan = self.decide(&BTreeMap::from([(LandscapeCheck::Everything, CheckResult::Agrees)]), second);
        let plan = plan.expect("nothing is left to be confirmed");
        assert_eq!((plan.wake_up, plan.retry), (None, false));
        plan.steps
    }

    fn decide(&self, checks: &BTreeMap<LandscapeCheck, CheckResult>, second: i64) -> Decision<Landscapes> {
        let (key, view) = (Key::of(&*self.landscape), LandscapeView::Readable(Box::new(self.clone())));
        let (snapshot, memory, failures) = (&view, &(), &[][..]);
        Landscapes::decide(&Facts { key: &key, snapshot, memory, checks, failures, now: at(second) })
    }
}

fn ours(_: &mut Namespace) {}

/// Labels the namespace as the upstream controller does.
fn unparented(namespace: &mut Namespace) {
    without_label("parent")(namespace);
}

fn terminating(namespace: &mut Namespace) {
    namespace.metadata.deletion_timestamp = Some(from(json!("2026-09-01T05:00:00Z")));
}

fn without_label(name: &'static str) -> impl FnOnce(&mut Namespace) {
    move |namespace| {
        namespace.metadata.labels.as_mut().unwrap().remove(&format!("konfidence.cloud/{name}")).unwrap();
    }
}

/// Returns the name of a step in the table of transitions.
fn step_name(step: &Step) -> &'static str {
    match step.action {
        LandscapeAction::AddFinalizer => "finalizer",
        LandscapeAction::CreateNamespace => "create",
        LandscapeAction::LabelNamespace => "label",
        LandscapeAction::WriteStatus | LandscapeAction::ReportUnreadable => "status",
        LandscapeAction::DeleteNamespace => "delete",
        LandscapeAction::ReleaseNamespace => "keep",
        LandscapeAction::RemoveFinalizer => "release",
    }
}

fn step_names(steps: &[Step]) -> Vec<&'static str> {
    steps.iter().map(step_name).collect()
}

/// Returns the JSON that a step writes at `pointer`.
fn body(step: &Step, pointer: &str) -> Value {
    let Task::Write(write) = &step.task else { panic!("{step:?} is no write") };
    match &write.op {
        Op::Create(body) | Op::Patch(body) | Op::PatchStatus(body) => {
            body.pointer(pointer).cloned().unwrap_or_default()
        }
        other => panic!("{other:?} has no body"),
    }
}

/// Returns the version that a step is conditional on.
fn expected(step: &Step) -> Version {
    match &step.task {
        Task::Write(konfidence_sdk_core::kernel::Write {
            expected: konfidence_sdk_core::kernel::Expected::Read(version),
            ..
        }) => version.clone(),
        other => panic!("{other:?} is on no version that was read"),
    }
}

/// Returns the conditions that a plan writes.
fn conditions(steps: &[Step]) -> Vec<Condition> {
    let written = steps.iter().find(|step| step_name(step) == "status").map(|step| body(step, "/status/conditions"));
    written.filter(|conditions| !conditions.is_null()).map(from).unwrap_or_default()
}

/// Returns the conditions that a plan writes, in the form `Ready=False/NamespaceConflict`.
fn written(steps: &[Step]) -> Vec<String> {
    conditions(steps).iter().map(|c| format!("{}={}/{}", c.type_, c.status, c.reason)).collect()
}
