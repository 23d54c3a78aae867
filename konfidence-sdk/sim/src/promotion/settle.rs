//! The end of a promotion world: users unblock what waits for them; then it rests, or slows to a bounded pace.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::kernel::simulated;
use konfidence_sdk_core::store::Key;
use konfidence_sdk_core::store::engine::ChangeType;
use konfidence_types::{VectorPromotion, VectorPromotionConfig};

use super::Flows;
use super::actors::{Operation, correct_references, waiting};
use crate::{Author, Violation, World, violates};

/// Maximum hours and wake-ups: the delays of P38 and P51 are over by then, and a contest has reached its pace.
const HORIZON: (i64, usize) = (12, 400);
/// The same with a Stage that refuses even the fence, which is then tried every 30 seconds (P36, P37).
const HORIZON_WITH_REFUSALS: (i64, usize) = (4, 4_000);
/// The last hours before the horizon, in which the pace is measured.
const PACE_HOURS: u8 = 3;
/// Maximum promotions per hour of a config that cannot rest: at once, then after 1, 2, 4, 8 and 16 minutes.
const MAX_HOURLY_PROMOTIONS: usize = 6;
/// Maximum writes per hour of such a config: two attempts a minute at a fence (P36), and those of its promotions.
const MAX_HOURLY_WRITES: u64 = 2 * 60 + 60;
/// Maximum rounds of approvals: one for each vector that a source held, and some for what follows from them.
const MAX_APPROVALS: usize = 300;

pub(super) fn settle(world: &mut World<Flows>) -> Result<(), Violation> {
    let is_refusing = !world.cluster().refused().is_empty();
    let (hours, max_wake_ups) = if is_refusing { HORIZON_WITH_REFUSALS } else { HORIZON };
    let since = world.now() + SignedDuration::from_hours(hours - i64::from(PACE_HOURS));
    let (is_contested, mut approvals, mut from) = (is_contested(world), 0, None);
    world.run_for(SignedDuration::from_hours(hours), max_wake_ups, |world| {
        if world.now() >= since {
            from.get_or_insert(world.cluster().revision());
        }
        if world.edit(Author::User, |_, cluster| correct_references(cluster))? {
            return Ok(true);
        }
        // Two gated flows that put different vectors on one Stage continue as long as users approve.
        if (is_contested && approvals == MAX_APPROVALS) || !approve_newest(world)? {
            return Ok(false);
        }
        approvals += 1;
        if approvals > MAX_APPROVALS {
            return violates("S6", format!("after {approvals} approvals in a row another one is awaited"));
        }
        Ok(true)
    })?;
    if is_contested || is_refusing {
        return check_pace(world, since, from);
    }
    world.check_rest()?;
    check_events(world)
}

/// Approves the newest waiting promotion of each flow. Returns whether there was any.
fn approve_newest(world: &mut World<Flows>) -> Result<bool, Violation> {
    let newest = |key| waiting(world.cluster(), key).into_iter().find(|it| it.metadata.deletion_timestamp.is_none());
    let newest: Vec<_> = world.keys().iter().filter_map(newest).collect();
    for promotion in &newest {
        world.operate(Operation::Approve(Key::of(&**promotion)).on(world.cluster()))?;
    }
    Ok(!newest.is_empty())
}

/// Returns whether two configs have the same target.
fn is_contested(world: &World<Flows>) -> bool {
    let (configs, mut targets) = (world.cluster().all::<VectorPromotionConfig>(), BTreeSet::new());
    configs.iter().any(|(_, config)| !targets.insert(config.json()["spec"]["target"].to_string()))
}

/// Checks that a world which cannot rest costs a bounded number of promotions and writes (P36, P38, P51). `from` is the
/// revision at `since`.
fn check_pace(world: &World<Flows>, since: Timestamp, from: Option<u64>) -> Result<(), Violation> {
    let written = from.map_or(0, |from| world.cluster().revision() - from);
    if written > MAX_HOURLY_WRITES * u64::from(PACE_HOURS) * world.keys().len() as u64 {
        return violates("P36", format!("{written} writes in {PACE_HOURS} hours, and nothing changes"));
    }
    let mut created = BTreeMap::<_, usize>::new();
    for event in simulated::events_after(world.store(), 0) {
        if event.change == ChangeType::Added
            && event.object.json()["kind"] == "VectorPromotion"
            && let Ok(promotion) = event.object.parse::<VectorPromotion>()
            && promotion.metadata.creation_timestamp.as_ref().is_some_and(|at| at.0 > since)
        {
            *created.entry(promotion.spec.vector_promotion_config_name.clone()).or_default() += 1;
        }
    }
    match created.into_iter().find(|(_, count)| *count > MAX_HOURLY_PROMOTIONS * usize::from(PACE_HOURS)) {
        Some((config, count)) => violates("P51", format!("{config} creates {count} promotions in {PACE_HOURS} hours")),
        None => Ok(()),
    }
}

/// Checks that transitions which happen once are reported once (P47).
fn check_events(world: &World<Flows>) -> Result<(), Violation> {
    let once =
        ["PromotionStarted", "PromotionSucceeded", "PromotionSuperseded", "PromotionTimedOut", "PromotionFailed"];
    let mut reported = BTreeSet::new();
    for event in world.events().take().into_iter().filter(|event| once.contains(&event.reason)) {
        if !reported.insert((event.regarding.uid.clone(), event.reason)) {
            return violates("P47", format!("{} of {} is reported twice", event.reason, event.regarding));
        }
    }
    Ok(())
}
