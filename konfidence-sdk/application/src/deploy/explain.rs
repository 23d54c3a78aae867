//! Explanation of an application: its objects of Flux, and what it has left behind. Delivery explains what its Stage waits for.

use konfidence_sdk_core::deployers::workload;
use konfidence_sdk_core::kernel::FactState::{Done, Failed, Note, Waiting};
use konfidence_sdk_core::kernel::{Explain, Fact, Facts, Plan};
use konfidence_sdk_core::list;
use konfidence_sdk_core::store::ObjectRef;

use super::Applications;
use super::load::Subject;
use super::progress::Progress;
use super::record::Record;

impl Explain for Applications {
    fn explain(facts: &Facts<'_, Self>, _: &Plan<Self>) -> Fact {
        let root = Fact::new("application", Note, format!("the application of {}", facts.key));
        let Subject::Stage(view) = &facts.snapshot.0 else { return root };
        let objects = view.slots.iter().map(|slot| {
            let (state, text) = match slot.progress() {
                Progress::Ready => (Done, format!("{} is ready", slot.title())),
                Progress::Working(text) => (Waiting, text),
                Progress::Retrying(text) | Progress::Failed(text) => (Failed, text),
            };
            let object = workload::reference(slot.wanted.kind, facts.key.namespace(), slot.name());
            Fact::new("object", state, text).object(object)
        });
        let record = &view.stored.record;
        let way = if record.copies.is_empty() { "updated in place" } else { "run side by side" };
        let summary = Fact::new("in-place", Note, format!("{way}, as the ConfigMap {} records", view.stored.key));
        let summary = summary.object(ObjectRef::named(&view.stored.key)).with(objects).with(left_behind(record));
        root.with(view.stored.map.is_some().then_some(summary))
    }
}

fn left_behind(record: &Record) -> Option<Fact> {
    let left: Vec<_> = record.cleanup.kept.iter().collect();
    let text = format!("not deleted, although the application no longer has them: {}", list(&left, ", "));
    (!left.is_empty()).then(|| Fact::new("kept", Note, text))
}
