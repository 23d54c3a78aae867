//! The domain `history`, and the totals of each stage as counters.

use std::sync::atomic::Ordering;

use konfidence_kube::process::Controller;
use konfidence_kube::store::Change;
use konfidence_sdk::ResourceExt;
use konfidence_sdk::history::Histories;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::store::{Key, ObjectRef, ObjectStore};
use konfidence_sdk::types::history::{StageHistory, Totals};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use super::{Assemble, Context, Entry, Parts};

pub(super) const ENTRY: Entry = Entry::new::<Flags>("history", "Records who released what to each stage").on_in_dev();

/// The name of a counter, its help, and its value.
type Total = (&'static str, &'static str, fn(&Totals) -> i64);

const TOTALS: [Total; 6] = [
    ("stage_changes", "Releases other than rollbacks", |it| it.changes),
    ("stage_failed_changes", "Releases that failed or were rolled back", |it| it.failures),
    ("stage_leads", "Releases whose lead time is known", |it| it.lead_count),
    ("stage_lead_seconds", "Their times from assembly to serving", |it| it.lead_seconds),
    ("stage_restores", "Failures that are over", |it| it.restore_count),
    ("stage_restore_seconds", "Their durations", |it| it.restore_seconds),
];

#[derive(clap::Args, Debug, Default)]
struct Flags {}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let families = context.metrics.registry.add(|registry| {
            TOTALS.map(|(name, help, value)| {
                let family = Family::<[(&'static str, String); 2], Counter>::default();
                registry.register(name, help, family.clone());
                (family, value)
            })
        });
        // The values are stored, so every replica has the same, and a restart resets none.
        parts.run(Controller::new(Histories::default()).on_change(move |change: &Change<StageHistory>| {
            let Some(Ok(history)) = change.after.as_ref().or(change.before.as_ref()) else { return };
            let labels = [("project", history.namespace().unwrap_or_default()), ("stage", history.spec.stage.clone())];
            for (family, value) in &families {
                if change.after.is_some() {
                    family
                        .get_or_create(&labels)
                        .inner()
                        .store(value(&history.spec.totals).unsigned_abs(), Ordering::Relaxed);
                } else {
                    family.remove(&labels);
                }
            }
        }));
        parts.explain(|store, _, key: Key<StageHistory>| async move {
            Ok(store.get(&key).await?.map(|history| {
                let (object, spec) = (ObjectRef::of(&*history), &history.spec);
                let text = format!(
                    "{object} has the releases of {0}: `konfidence history {0} -n {1}` shows them",
                    spec.stage,
                    key.namespace()
                );
                Fact::new("history", FactState::Done, text)
                    .object(object)
                    .detail("releases", history.spec.releases.len())
            }))
        });
    }
}
