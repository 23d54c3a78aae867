//! How a deployer has a release rolled back that fails soon after its activation (V97, D291).

use jiff::Timestamp;
use konfidence_types::{GoDuration, Stage};

use crate::event::{Event, Severity};
use crate::internal::marks::journal::{Decision, JOURNAL, Journal};
use crate::internal::marks::{Marked, RECALLED, Recall, generation};
use crate::kernel::{NoteStyle, Write};
use crate::store::{ObjectRef, ObjectStore};

/// How long a release is watched after its activation by default.
pub const DEFAULT_WATCH: GoDuration = GoDuration::from_secs(600);

/// Returns the write that asks promotion to take `stage` from `vector` back `to` an earlier one, and its event.
pub fn request<S: ObjectStore<Stage> + ?Sized>(
    style: NoteStyle,
    stage: &Stage,
    vector: &str,
    to: Option<String>,
    reason: &str,
    now: Timestamp,
) -> (Write<S>, Event) {
    let event = style.event(ObjectRef::of(stage), Severity::Warning, "WatchFailed", format!("{vector}: {reason}"));
    let mut journal = Journal::of(stage);
    if vector == stage.spec.vector {
        journal.note(Decision::Recalled(reason.into()), now);
    }
    let recall = Recall { generation: generation(stage), vector: vector.into(), to, reason: reason.into() };
    let write = Write::edit(stage, |stage| {
        stage.put(&RECALLED, Some(&recall));
        stage.put(&JOURNAL, journal.entries());
    });
    (write, event)
}
