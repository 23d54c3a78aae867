//! P8: every vector that a source held while a controller was watching is a candidate, in the order of the changes.

use konfidence_sdk_core::store::Object;
use konfidence_sdk_core::store::engine::{ChangeType, HistoryEntry};
use konfidence_types::{VectorPromotion, VectorTemplate};

use crate::kernel::run::drive_only;
use crate::promotion::{Flows, UserAction};
use crate::{FaultProfile, Scenario, SimStep, World};

/// Returns the distinct vectors of a history, in the order of first appearance.
fn vectors<K: Object>(world: &World<Flows>, vector: impl Fn(&HistoryEntry) -> Option<String>) -> Vec<String> {
    let mut seen = Vec::new();
    for event in world.store().collection::<K>().events_after(0).unwrap() {
        if let Some(vector) = vector(&event).filter(|vector| !seen.contains(vector)) {
            seen.push(vector);
        }
    }
    seen
}

#[test]
fn p8_every_vector_gets_its_promotion_in_order() {
    let mut scenario = Scenario::all().swap_remove(1);
    scenario.actions =
        vec![(UserAction::Assemble, 4), (UserAction::Burst, 1), (UserAction::TouchSource, 1), (UserAction::Approve, 1)];
    let mut most = 0;
    for seed in 0..60 {
        // Caches lag, controllers pause, requests fail; none crashes and no watch expires.
        scenario.faults = FaultProfile {
            act: 8,
            pause: 2,
            failed_one_in: 10,
            resync: 2,
            lost_one_in: 5,
            repeat: 4,
            ..FaultProfile::CALM
        };
        let mut world = World::new(&scenario);
        let (_, violation) = drive_only(&mut world, seed, 300);
        assert_eq!(violation, None, "seed {seed}");
        // Settling consumes the events.
        let events = world.events().take();
        let healthy = if seed % 2 == 0 { 1 } else { scenario.controllers };
        assert_eq!(world.step(&SimStep::Settle { healthy }).err(), None, "seed {seed}");
        let held = vectors::<VectorTemplate>(&world, |event| {
            let template = event.object.parse::<VectorTemplate>().ok()?;
            template.status.as_ref()?.latest_vector.clone().filter(|vector| !vector.is_empty())
        });
        let promoted = vectors::<VectorPromotion>(&world, |event| {
            let promotion = event.object.parse::<VectorPromotion>().ok()?;
            (event.change == ChangeType::Added).then(|| promotion.spec.vector.clone())
        });
        most = most.max(held.len());
        // Which vector was the present one when the flow was first reconciled is a matter of timing; one from before
        // may come back later.
        let first = held.iter().position(|vector| promoted.first() == Some(vector)).unwrap();
        let (before, since) = held.split_at(first);
        // A candidate whose creation was refused may be given up, and an event has to name it (P58).
        let refused: Vec<_> = events.iter().filter_map(|it| Some(it.note.split_once("; its vector is ")?.1)).collect();
        let is_due = |vector: &&String| !before.contains(vector) && !refused.contains(&vector.as_str());
        let [promoted, since] = [&promoted[..], since].map(|it| it.iter().filter(is_due).collect::<Vec<_>>());
        assert_eq!(promoted, since, "seed {seed}");
    }
    assert!(most > 5, "no burst was long enough to prove anything: {most}");
}
