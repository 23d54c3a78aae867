//! Explanation of an application: its objects of Flux, and what it has left behind. Delivery explains what its Stage waits for.

use konfidence_sdk_core::internal::list;
use konfidence_sdk_core::kernel::FactState::{Done, Failed, Note, Waiting};
use konfidence_sdk_core::kernel::{Explain, Fact, Facts, Plan};
use konfidence_sdk_core::store::ObjectRef;

use super::InPlace;
use super::load::Subject;
use super::progress::Progress;

impl Explain for InPlace {
    fn explain(facts: &Facts<'_, Self>, _: &Plan<Self>) -> Fact {
        let root = Fact::new("application", Note, format!("the application of {}", facts.key));
        let Subject::Stage(view) = &facts.snapshot.0 else { return root };
        let objects = view.slots.iter().map(|slot| {
            let (state, text) = match slot.progress() {
                Progress::Ready => (Done, format!("{} is ready", slot.title())),
                Progress::Working(text) => (Waiting, text),
                Progress::Retrying(text) | Progress::Failed(text) => (Failed, text),
            };
            Fact::new("object", state, text).object(slot.wanted.kind.object(facts.key.namespace(), slot.name()))
        });
        let left: Vec<_> = view.stored.record.left_behind.iter().collect();
        let left = (!left.is_empty()).then(|| {
            Fact::new(
                "kept",
                Note,
                format!("not deleted, although the application no longer has them: {}", list(&left, ", ")),
            )
        });
        let way = if view.stored.record.copies.is_empty() { "updated in place" } else { "run side by side" };
        let record = Fact::new("in-place", Note, format!("{way}, as the ConfigMap {} records", view.stored.key));
        let record = record.object(ObjectRef::named(&view.stored.key)).with(objects).with(left);
        root.with(view.stored.map.is_some().then_some(record))
    }
}
