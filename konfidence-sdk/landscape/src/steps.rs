//! The steps of a plan.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::condition::{Moves, foreign};
use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::kernel::{self, NoteStyle, OnFailure, Op, Report, Task, Then, Write};
use konfidence_sdk_core::store::{Key, ObjectRef, Version};
use konfidence_types::{Landscape, LandscapeReason};
use kube::core::ObjectMeta;
use serde_json::{Map, Value, json};

use super::proof::OWNERSHIP;
use super::{LandscapeSnapshot, LandscapeView, Landscapes};

/// The style of conditions and events.
pub(super) const STYLE: NoteStyle = NoteStyle::new("ManageNamespace", Moves::OnReason);

/// One step of this domain.
pub(super) type Step = kernel::Step<Landscapes>;

/// The kinds of step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum LandscapeAction {
    /// Adds our finalizer, so that the Landscape is not removed before its namespace.
    AddFinalizer,
    /// Creates the namespace with its ownership labels (R61).
    CreateNamespace,
    /// Repairs our labels on the namespace, leaving all others.
    LabelNamespace,
    /// Writes the changed fields of the Landscape's status.
    WriteStatus,
    /// Deletes the namespace and everything in it.
    DeleteNamespace,
    /// Removes our finalizer, which lets the Landscape's deletion complete.
    RemoveFinalizer,
    /// Reports in the conditions that an object does not parse.
    ReportUnreadable,
    /// Removes the ownership labels from a namespace that outlasts its Landscape (D21).
    ReleaseNamespace,
}

/// Builds a step whose refusal the next decision reports in the status (R63).
fn refusable(action: LandscapeAction, write: Write<dyn super::LandscapeStore>) -> Step {
    Step::write(action, write).on_failure(OnFailure { refused: Then::DecideAgain, ..OnFailure::STRICT })
}

pub(super) fn add_finalizer(snapshot: &LandscapeSnapshot, finalizers: &[String]) -> Step {
    refusable(LandscapeAction::AddFinalizer, finalizers_patch(snapshot, finalizers))
}

pub(super) fn remove_finalizer(snapshot: &LandscapeSnapshot, others: &[String]) -> Step {
    refusable(LandscapeAction::RemoveFinalizer, finalizers_patch(snapshot, others))
}

fn finalizers_patch(snapshot: &LandscapeSnapshot, finalizers: &[String]) -> Write<dyn super::LandscapeStore> {
    let (key, version) = (Key::of(&*snapshot.landscape), Version::of(&*snapshot.landscape));
    Write::patch::<Landscape>(&key, version, json!({ "metadata": { "finalizers": finalizers } }))
}

pub(super) fn create_namespace(snapshot: &LandscapeSnapshot, labels: BTreeMap<String, String>) -> Step {
    let name = &snapshot.wanted;
    let metadata = ObjectMeta { name: Some(name.clone()), labels: Some(labels), ..ObjectMeta::default() };
    refusable(LandscapeAction::CreateNamespace, Write::create(&Namespace { metadata, ..Namespace::default() }))
        .event(event(snapshot, Severity::Normal, "NamespaceCreated", format!("created namespace {name}")))
}

pub(super) fn label_namespace(
    snapshot: &LandscapeSnapshot,
    namespace: &Namespace,
    labels: &BTreeMap<String, String>,
) -> Step {
    let merge = json!({ "metadata": { "labels": labels } });
    let step = refusable(
        LandscapeAction::LabelNamespace,
        Write::patch(&Key::<Namespace>::of(namespace), Version::of(namespace), merge),
    );
    let note = format!("did {}", describe(&step));
    step.event(event(snapshot, Severity::Normal, "NamespaceRepaired", note))
}

pub(super) fn release_namespace(snapshot: &LandscapeSnapshot, namespace: &Namespace) -> Step {
    let labels: Map<_, _> = OWNERSHIP.iter().map(|name| ((*name).to_owned(), Value::Null)).collect();
    let merge = json!({ "metadata": { "labels": labels } });
    let write = Write::patch(&Key::<Namespace>::of(namespace), Version::of(namespace), merge);
    let name = &snapshot.wanted;
    let cause = snapshot.data.as_ref().map(|data| format!(", because {data}")).unwrap_or_default();
    let note =
        format!("namespace {name} stays with all that is in it{cause}; `kubectl delete namespace {name}` deletes that");
    refusable(LandscapeAction::ReleaseNamespace, write).event(event(snapshot, Severity::Normal, "NamespaceKept", note))
}

pub(super) fn delete_namespace(snapshot: &LandscapeSnapshot, namespace: &Namespace) -> Step {
    let note = format!("deleted namespace {}", snapshot.wanted);
    refusable(LandscapeAction::DeleteNamespace, Write::delete(&Key::<Namespace>::of(namespace), Version::of(namespace)))
        .event(event(snapshot, Severity::Normal, "NamespaceDeleted", note))
}

/// Builds the status write, with a warning event if the transition needs attention.
pub(super) fn write_status(
    snapshot: &LandscapeSnapshot,
    status: &Map<String, Value>,
    warning: Option<(LandscapeReason, &str)>,
) -> Step {
    let (key, version) = (Key::of(&*snapshot.landscape), Version::of(&*snapshot.landscape));
    let step = Step::write(
        LandscapeAction::WriteStatus,
        Write::status::<Landscape>(&key, version, json!({ "status": status })),
    );
    match warning {
        Some((reason, note)) => step.event(event(snapshot, Severity::Warning, reason.as_str(), note.to_owned())),
        None => step,
    }
}

/// Returns the warning for a failure that ends the pass and so reaches no condition: a refused status write, or a
/// transient error (R63).
pub(super) fn failure_event(view: &LandscapeView, report: &Report<Landscapes>) -> Option<Event> {
    let LandscapeView::Readable(snapshot) = view else { return None };
    let failure = report.failure().filter(|_| report.then == Then::Fail)?;
    let note = format!("failed to {}: {}", describe(&report.step), foreign(&failure.to_string()));
    Some(event(snapshot, Severity::Warning, "WriteFailed", note))
}

fn event(snapshot: &LandscapeSnapshot, severity: Severity, reason: &'static str, note: String) -> Event {
    STYLE.event(ObjectRef::of(&*snapshot.landscape), severity, reason, note)
}

/// Describes a planned step.
pub(super) fn describe(step: &Step) -> String {
    let (name, op) = match &step.task {
        Task::Write(write) => (&*write.target.name, Some(&write.op)),
        _ => ("", None),
    };
    match step.action {
        LandscapeAction::AddFinalizer => "add the finalizer".to_owned(),
        LandscapeAction::CreateNamespace => format!("create namespace {name}"),
        LandscapeAction::LabelNamespace => {
            let labels = match op {
                Some(Op::Patch(merge)) => merge.pointer("/metadata/labels").and_then(Value::as_object),
                _ => None,
            };
            let labels: Vec<_> = labels.into_iter().flatten().map(|(label, _)| label.as_str()).collect();
            format!("repair label {} of namespace {name}", labels.join(", "))
        }
        LandscapeAction::WriteStatus | LandscapeAction::ReportUnreadable => "write the status".to_owned(),
        LandscapeAction::DeleteNamespace => format!("delete namespace {name}"),
        LandscapeAction::ReleaseNamespace => format!("remove the ownership labels of namespace {name}"),
        LandscapeAction::RemoveFinalizer => "remove the finalizer".to_owned(),
    }
}
