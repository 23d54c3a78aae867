//! The decision for a Landscape: R60 to R63 as one pure function.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::kernel::{Decision, Facts, Failure, Notes, Plan};
use konfidence_types::{Condition, LANDSCAPE_FINALIZER, LandscapeReason, condition, condition_type, label};
use kube::ResourceExt;
use serde_json::{Map, Value, json};

use super::proof::{Proof, is_kept, is_offered, labels_of};
use super::steps::{
    LandscapeAction, STYLE, Step, add_finalizer, create_namespace, delete_namespace, describe, label_namespace,
    release_namespace, remove_finalizer, write_status,
};
use super::{LandscapeCheck, LandscapeSnapshot, LandscapeView, Landscapes, Rival, unreadable};

/// Decides the steps for a Landscape.
///
/// Cached reads only show *that* there is work; the steps are decided on live reads. Most of them cannot be undone:
/// deleting a namespace, removing the finalizer, taking a name. Mixing cached and live reads would also make the status
/// flap until the cache has caught up.
///
/// A plan sets no wake-up, because a Landscape only waits for watched objects (R62). Only a refused write is
/// retried: no watch reports a changed quota or role.
pub(super) fn decide(facts: &Facts<'_, Landscapes>) -> Decision<Landscapes> {
    let mut plan = Plan::default();
    match facts.snapshot {
        LandscapeView::Absent => plan.gone = true,
        LandscapeView::Unreadable { landscape, cause } => {
            plan.steps.extend(unreadable::report(facts.key, landscape, cause, facts.now));
        }
        LandscapeView::Readable(snapshot) => {
            let Judgement { reason, steps, .. } = judge(snapshot, refused(facts), facts.now);
            plan.steps = steps;
            plan.retry = matches!(reason, LandscapeReason::NamespaceCreateFailed | LandscapeReason::WriteRefused);
        }
    }
    if !plan.steps.is_empty() {
        facts.settled(LandscapeCheck::Everything)?;
    }
    Ok(plan)
}

/// Returns the last step that the server permanently refused in this pass, with its message.
fn refused<'a>(facts: &'a Facts<'_, Landscapes>) -> Option<(LandscapeAction, &'a str)> {
    facts.failures.iter().rev().find_map(|report| match report.failure() {
        Some(Failure::Refused { message, .. }) => Some((report.step.action, &**message)),
        _ => None,
    })
}

/// The intended reason and message of `Ready`, and the steps that lead there.
pub(super) struct Judgement {
    pub(super) reason: LandscapeReason,
    pub(super) message: String,
    pub(super) steps: Vec<Step>,
}

/// Judges a Landscape. If that needs the `refused` step, the refusal is reported instead (R63).
pub(super) fn judge(
    snapshot: &LandscapeSnapshot,
    refused: Option<(LandscapeAction, &str)>,
    now: Timestamp,
) -> Judgement {
    let judgement = if snapshot.is_deleting() { judge_deleting(snapshot, now) } else { judge_present(snapshot, now) };
    let Some((action, refusal)) = refused else { return judgement };
    let Some(step) = judgement.steps.iter().find(|step| step.action == action) else { return judgement };
    let (reason, what) = if action == LandscapeAction::CreateNamespace {
        (LandscapeReason::NamespaceCreateFailed, format!("namespace {} cannot be created", snapshot.wanted))
    } else {
        (LandscapeReason::WriteRefused, format!("the API server refuses to {}", describe(step)))
    };
    // The first text is kept. One with a request id would change the status, and so cause a retry, at every attempt.
    let reported = stored_ready(snapshot).filter(|ready| ready.message.starts_with(&what));
    let message = reported.map_or_else(|| format!("{what}: {}", foreign(refusal)), |ready| ready.message.clone());
    let steps = status_step(snapshot, reason, &message, Record::Kept, now).into_iter().collect();
    Judgement { reason, message, steps }
}

fn stored_ready(snapshot: &LandscapeSnapshot) -> Option<&Condition> {
    condition(&snapshot.landscape.status.as_ref()?.conditions, condition_type::READY)
}

/// Returns whether the stored `Ready` reports a refused write.
fn reports_refusal(snapshot: &LandscapeSnapshot) -> bool {
    stored_ready(snapshot).is_some_and(|ready| ready.reason == LandscapeReason::WriteRefused.as_str())
}

fn judge_present(snapshot: &LandscapeSnapshot, now: Timestamp) -> Judgement {
    let wanted = &snapshot.wanted;
    let waits = |reason, message: String, record| {
        let steps = status_step(snapshot, reason, &message, record, now).into_iter().collect();
        Judgement { reason, message, steps }
    };
    if let Some(named) = &snapshot.disowned {
        let message = format!(
            "status.namespace names {named}, which is not proven to be this landscape's; \
             it is left untouched and the record is removed"
        );
        return waits(LandscapeReason::NamespaceConflict, message, Record::Removed);
    }
    let ownership = ownership(snapshot);
    if let Ownership::Illegal(why) = ownership {
        let message = format!(
            "namespace {wanted} cannot be a landscape's: {why}; \
             recreate the Landscape with another spec.namespace"
        );
        return waits(LandscapeReason::InvalidNamespace, message, Record::Removed);
    }
    if is_terminating(snapshot) {
        let message = format!("namespace {wanted} is being deleted; it is recreated when it is gone");
        let is_foreign = matches!(ownership, Ownership::Foreign(_));
        let record = if is_foreign { Record::Removed } else { Record::Kept };
        return waits(LandscapeReason::NamespaceTerminating, message, record);
    }
    let on_namespace = match ownership {
        Ownership::Foreign(why) => {
            let message = format!("namespace {wanted} is not this landscape's: {why}; it is left untouched");
            return waits(LandscapeReason::NamespaceConflict, message, Record::Removed);
        }
        Ownership::Absent => Some(create_namespace(snapshot, labels_of(&snapshot.landscape, &snapshot.project))),
        Ownership::Ours | Ownership::Offered => label_step(snapshot),
        Ownership::Illegal(_) => None,
    };
    let reason = LandscapeReason::LandscapeReconciled;
    let message = format!("namespace {wanted} of project {} is ready", snapshot.project);
    // The finalizer goes first: without it a Landscape deleted right now would leave its namespace behind.
    let finalizers = snapshot.landscape.finalizers();
    let finalizer = (!finalizers.iter().any(|other| other == LANDSCAPE_FINALIZER)).then(|| {
        let with_ours: Vec<_> = finalizers.iter().cloned().chain([LANDSCAPE_FINALIZER.to_owned()]).collect();
        add_finalizer(snapshot, &with_ours)
    });
    let status = status_step(snapshot, reason, &message, Record::Written, now);
    Judgement { reason, message, steps: [finalizer, on_namespace, status].into_iter().flatten().collect() }
}

fn judge_deleting(snapshot: &LandscapeSnapshot, now: Timestamp) -> Judgement {
    let wanted = &snapshot.wanted;
    let reason = LandscapeReason::Terminating;
    let (own, others): (Vec<_>, Vec<_>) =
        snapshot.landscape.finalizers().iter().cloned().partition(|finalizer| finalizer == LANDSCAPE_FINALIZER);
    if own.is_empty() {
        let message = format!("the landscape waits for other finalizers: {}", others.join(", "));
        let status = status_step(snapshot, reason, &message, Record::Kept, now).filter(|_| reports_refusal(snapshot));
        return Judgement { reason, message, steps: status.into_iter().collect() };
    }
    let namespace = match (ownership(snapshot), &snapshot.namespace) {
        (Ownership::Ours, Some(namespace)) if is_kept(namespace) || snapshot.data.is_some() => {
            let message = format!("namespace {wanted} may hold data, so it stays without its landscape");
            return Judgement { reason, message, steps: vec![release_namespace(snapshot, namespace)] };
        }
        (Ownership::Ours, Some(namespace)) => namespace,
        (ownership, _) => {
            let why = match ownership {
                Ownership::Illegal(why) => format!("cannot be a landscape's: {why}"),
                Ownership::Foreign(why) => format!("is not this landscape's: {why}"),
                Ownership::Offered => "stays".to_owned(),
                Ownership::Absent | Ownership::Ours => "is gone".to_owned(),
            };
            let message = format!("namespace {wanted} {why}; the landscape can be removed");
            return Judgement { reason, message, steps: vec![remove_finalizer(snapshot, &others)] };
        }
    };
    let message = format!("namespace {wanted} is being deleted with its landscape");
    // Watches find a Landscape by its recorded namespace: with a wrong one it would miss the end of the deletion.
    let record = if snapshot.disowned.is_some() { Record::Removed } else { Record::Kept };
    let status = status_step(snapshot, reason, &message, record, now);
    let removal = if is_terminating(snapshot) {
        None
    } else if snapshot.proof(namespace) == Proof::Unparented {
        // Only a namespace with all ownership labels is deleted. The next decision sees the label and deletes it.
        label_step(snapshot)
    } else {
        Some(delete_namespace(snapshot, namespace))
    };
    // A reported refusal stays until the write succeeds. Otherwise each attempt would change the status twice, and the
    // watch would start the next one at once.
    let steps = if reports_refusal(snapshot) { [removal, status] } else { [status, removal] };
    Judgement { reason, message, steps: steps.into_iter().flatten().collect() }
}

/// The Landscape's relation to the namespace that it wants.
enum Ownership {
    /// No Landscape may own it.
    Illegal(&'static str),
    /// It does not exist.
    Absent,
    /// It belongs to another owner.
    Foreign(String),
    /// It belongs to no Landscape, and this one may adopt it.
    Offered,
    /// It belongs to this Landscape.
    Ours,
}

fn ownership(snapshot: &LandscapeSnapshot) -> Ownership {
    if let Some(why) = illegal(snapshot) {
        return Ownership::Illegal(why);
    }
    let is_recorded = snapshot.recorded_namespace() == Some(&snapshot.wanted);
    let held_by = |rival: &Rival| format!("Landscape {} has it on record", rival.key);
    let Some(namespace) = &snapshot.namespace else {
        // A Landscape that has recorded the name takes precedence; if both have, the older one does.
        let precedes = |rival: &&Rival| !is_recorded || rival.is_senior;
        return match snapshot.rivals.iter().find(precedes) {
            Some(rival) => Ownership::Foreign(held_by(rival)),
            None => Ownership::Absent,
        };
    };
    match snapshot.proof(namespace) {
        Proof::Ours => Ownership::Ours,
        Proof::Foreign(_) if is_free(namespace) && is_offered(namespace, &snapshot.landscape) => Ownership::Offered,
        Proof::Foreign(why) if is_free(namespace) => Ownership::Foreign(format!(
            "{why}; to let the landscape adopt it, label it {}={}",
            label::ADOPTABLE_BY,
            snapshot.landscape.namespace().unwrap_or_default()
        )),
        Proof::Foreign(why) => Ownership::Foreign(why),
        // Two Landscapes of the same name and project have equal claims. The status cannot settle this: a writer of the
        // status could forge it and take another project's namespace.
        Proof::Unparented => match snapshot.rivals.first() {
            None => Ownership::Ours,
            Some(rival) => Ownership::Foreign(format!(
                "Landscape {} may have created it too; label it {}=<namespace of its Landscape>",
                rival.key,
                label::PARENT
            )),
        },
    }
}

/// Returns whether no controller and no Landscape claims `namespace`.
fn is_free(namespace: &Namespace) -> bool {
    [label::MANAGED_BY, label::LANDSCAPE, label::PARENT].iter().all(|name| !namespace.labels().contains_key(*name))
}

/// Returns why R60 forbids the wanted namespace, if it does.
fn illegal(snapshot: &LandscapeSnapshot) -> Option<&'static str> {
    let wanted = &*snapshot.wanted;
    match wanted {
        "default" => Some("it is the cluster's default namespace"),
        _ if wanted.starts_with("kube-") => Some("it belongs to Kubernetes"),
        _ if Some(wanted) == snapshot.landscape.namespace().as_deref() => Some("it is the project's own namespace"),
        _ if Some(wanted) == snapshot.own_namespace.as_deref() => Some("the controllers run in it"),
        _ => None,
    }
}

fn is_terminating(snapshot: &LandscapeSnapshot) -> bool {
    snapshot.namespace.as_ref().is_some_and(|namespace| {
        let phase = namespace.status.as_ref().and_then(|status| status.phase.as_deref());
        namespace.metadata.deletion_timestamp.is_some() || phase == Some("Terminating")
    })
}

/// Returns the step that repairs the drifted labels of our namespace, if there are any.
fn label_step(snapshot: &LandscapeSnapshot) -> Option<Step> {
    let namespace = snapshot.namespace.as_ref()?;
    let mut labels = labels_of(&snapshot.landscape, &snapshot.project);
    if is_kept(namespace) {
        // The namespace then stays even if the admin withdraws the offer.
        labels.insert(label::KEEP.into(), "true".into());
    }
    labels.retain(|name, value| namespace.labels().get(name) != Some(value));
    (!labels.is_empty()).then(|| label_namespace(snapshot, namespace, &labels))
}

/// The update of `status.namespace` and `status.projectName` (R60).
#[derive(Clone, Copy, PartialEq, Eq)]
enum Record {
    /// They are set to the current values.
    Written,
    /// They are left unchanged: the namespace does not exist yet or is being deleted.
    Kept,
    /// They are removed, because no labels confirm them.
    Removed,
}

/// Returns the write of `Ready`, `NamespaceReady` and the recorded names, or `None` if nothing changes.
fn status_step(
    snapshot: &LandscapeSnapshot,
    reason: LandscapeReason,
    message: &str,
    record: Record,
    now: Timestamp,
) -> Option<Step> {
    let is_ready = reason == LandscapeReason::LandscapeReconciled;
    let of_namespace = match reason {
        LandscapeReason::LandscapeReconciled => LandscapeReason::NamespaceReconciled,
        LandscapeReason::Terminating => LandscapeReason::NamespaceTerminating,
        other => other,
    };
    let before = snapshot.landscape.status.as_ref().map(|status| &*status.conditions).unwrap_or_default();
    let mut notes = Notes::new(STYLE, &*snapshot.landscape, before, now);
    notes.set(condition_type::READY, is_ready, reason, message);
    notes.set(condition_type::NAMESPACE_READY, is_ready, of_namespace, message);
    notes.stall(condition_type::READY, needs_attention(reason));
    let after = notes.conditions;

    let mut status = Map::new();
    if after != before {
        status.insert("conditions".to_owned(), json!(after));
    }
    let outputs = [
        ("namespace", snapshot.recorded_namespace(), &snapshot.wanted),
        ("projectName", snapshot.recorded_project(), &snapshot.project),
    ];
    for (field, stored, right) in outputs {
        match record {
            Record::Written if stored != Some(right) => _ = status.insert(field.to_owned(), Value::from(&**right)),
            Record::Removed if stored.is_some() => _ = status.insert(field.to_owned(), Value::Null),
            Record::Written | Record::Kept | Record::Removed => {}
        }
    }
    let is_transition = condition(before, condition_type::READY).is_none_or(|before| before.reason != reason.as_str());
    let warning = (is_transition && needs_attention(reason)).then_some((reason, message));
    (!status.is_empty()).then(|| write_status(snapshot, &status, warning))
}

/// Returns whether an operator has to act.
pub(super) fn needs_attention(reason: LandscapeReason) -> bool {
    matches!(
        reason,
        LandscapeReason::InvalidNamespace
            | LandscapeReason::NamespaceConflict
            | LandscapeReason::NamespaceCreateFailed
            | LandscapeReason::WriteRefused
            | LandscapeReason::ObjectUnreadable
    )
}
