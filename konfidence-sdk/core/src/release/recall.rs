//! How a deployer has a release rolled back that fails soon after its activation (V97, D291).

use jiff::Timestamp;
use konfidence_types::{GoDuration, Stage};

use super::way_back::way_back;
use crate::event::{Event, Severity};
use crate::kernel::{NoteStyle, Write};
use crate::marks::journal::{Decision, JOURNAL, Journal};
use crate::marks::{MARK, Marked, RECALLED, Recall, generation, is_unproven, vector_history};
use crate::store::{ObjectRef, ObjectStore};

/// How long a release is watched after its activation by default.
pub const DEFAULT_WATCH: GoDuration = GoDuration::from_secs(600);

/// How the pods of a pushed application keep crashing in its watch.
pub struct Crash {
    pub cause: String,
    /// Whether a rollback is known to be safe and to help. Otherwise the vector is only held from later stages.
    pub rolls_back: bool,
}

impl Crash {
    /// The reason of the condition `WatchFailed` with which an agent asks its hub for the rollback (L36).
    pub const ROLL_BACK: &str = "RollBack";

    /// Returns the reason of that condition.
    pub fn reason(&self) -> &'static str {
        if self.rolls_back { Self::ROLL_BACK } else { "Hold" }
    }
}

/// Returns the write that recalls the vector of `stage` after a `crash`, or that ends a recall, and its event.
pub fn follow<S: ObjectStore<Stage> + ?Sized>(
    style: NoteStyle,
    stage: &Stage,
    crash: Option<Crash>,
    now: Timestamp,
) -> Option<(Write<S>, Option<Event>)> {
    let is_over = match (Recall::of(stage), crash) {
        // Without a vector to go back to, it only holds the vector for as long as that crashes.
        (Some(recall), crash) => recall.to.is_none() && crash.is_none() && !is_unproven(stage, &recall.vector),
        (None, Some(crash)) => {
            let earlier = way_back(stage, &vector_history(stage), &stage.spec.vector);
            let to = earlier.into_iter().find(|it| crash.rolls_back && it.flaw.is_none()).map(|it| it.vector);
            let (write, event) = request(style, stage, &stage.spec.vector, to, &crash.cause, now);
            return Some((write, Some(event)));
        }
        // The policies of a Stage need the request until the rollback runs, and then remove it.
        (None, None) => stage.has(&RECALLED) && !stage.has(&MARK),
    };
    is_over.then(|| (Write::edit(stage, |it| it.put(&RECALLED, None)), None))
}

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
