//! Four days with four vectors and two approvers with working hours.

use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::sim::promotion::{Script, ScriptError};
use konfidence_sdk::store::Key;

use crate::flow::{config, menu, scenario};

const TASTER: &str = "the taster";
const HEAD_BAKER: &str = "the head baker";
const OVEN: &str = "the oven";

/// Further actions between two hours.
pub(crate) type Between<'a> = &'a mut dyn FnMut(&mut Script) -> Result<(), ScriptError>;

/// Returns the simulation before the first action.
pub(crate) fn script() -> Script {
    Script::new(&scenario())
}

/// Simulates Friday noon to Monday evening, hour by hour. Vectors are published at any time. Approvers check once an hour
/// during working hours, and approve only the newest candidate.
pub(crate) fn play(script: &mut Script, between: Between<'_>) -> Result<(), ScriptError> {
    script.rest()?;
    for hour in 0..80 {
        match hour {
            1 => script.publish(OVEN, &menu(), "bakery//menu:friday")?,
            4 => script.publish(OVEN, &menu(), "bakery//menu:friday-late")?,
            20 => script.publish(OVEN, &menu(), "bakery//menu:saturday")?,
            52 => script.publish(OVEN, &menu(), "bakery//menu:sunday")?,
            _ => {}
        }
        if is_working_hour(script.now()) {
            decide(script, TASTER, "test-to-tasting")?;
            decide(script, HEAD_BAKER, "preview-to-prod")?;
        }
        between(script)?;
        script.wait(SignedDuration::from_hours(1))?;
    }
    Ok(())
}

/// Approves the newest promotion that has waited for half an hour.
fn decide(script: &mut Script, who: &str, name: &str) -> Result<(), ScriptError> {
    let half_an_hour = SignedDuration::from_mins(30);
    let now = script.now();
    let newest = script.waiting(&config(name)).into_iter().find(|promotion| {
        let made = promotion.metadata.creation_timestamp.as_ref();
        made.is_some_and(|made| now.duration_since(made.0) >= half_an_hour)
    });
    newest.map_or(Ok(()), |promotion| script.approve(who, &Key::of(&*promotion)))
}

fn is_working_hour(now: Timestamp) -> bool {
    let now = now.to_zoned(TimeZone::UTC);
    !matches!(now.weekday(), Weekday::Saturday | Weekday::Sunday) && (9..17).contains(&now.hour())
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::sim::FaultProfile;

    use super::*;
    use crate::flow::stage;

    /// Returns the vectors of all stages.
    fn vectors(script: &Script) -> Vec<String> {
        let stages = ["dev", "test", "tasting", "preview", "prod"];
        stages.into_iter().filter_map(|name| script.vector(&stage(name))).collect()
    }

    #[test]
    fn the_timeline_is_reproducible() {
        let mut script = script();
        play(&mut script, &mut |_| Ok(())).expect("a sound week");
        insta::assert_snapshot!(script.timeline().to_string());
    }

    #[test]
    fn approvals_are_in_working_hours_and_reach_prod() {
        let mut script = script();
        play(&mut script, &mut |_| Ok(())).expect("a sound week");
        for entry in script.timeline().entries().iter().filter(|entry| [TASTER, HEAD_BAKER].contains(&&*entry.who)) {
            assert!(is_working_hour(entry.at), "{entry:?}");
        }
        assert_eq!(vectors(&script), ["bakery//menu:sunday"; 5]);
        script.settle().expect("rest");
    }

    #[test]
    fn faults_delay_promotions_but_do_not_change_the_result() {
        for seed in 0..4 {
            let mut scenario = scenario();
            scenario.faults = FaultProfile {
                lost_one_in: 6,
                repeat: 4,
                relist: 2,
                crash: 2,
                pause: 2,
                failed_one_in: 12,
                ..FaultProfile::CALM
            };
            let mut script = Script::new(&scenario);
            let mut hour = 0;
            play(&mut script, &mut |script| {
                hour += 1;
                script.disturb(seed * 1000 + hour, 30)
            })
            .unwrap_or_else(|error| panic!("seed {seed}: {error}\n{}", script.timeline()));
            assert_eq!(vectors(&script), ["bakery//menu:sunday"; 5], "seed {seed}\n{}", script.timeline());
        }
    }
}
