//! One notice when a git repository begins to fail and one when it works again, however many Stages have seen that (V81).

use jiff::Timestamp;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::marks::outages::{Outage, SETTLING};

/// Joins the outages that Stages have recorded for one repository, and returns the last one with the names of its Stages.
pub(super) fn last<'a>(mut recorded: Vec<(&'a str, &Outage)>) -> Option<(Outage, Vec<&'a str>)> {
    recorded.sort_by_key(|(_, outage)| outage.since);
    recorded.into_iter().fold(None, |joined: Option<(Outage, Vec<_>)>, (stage, next)| {
        let (mut outage, mut stages) =
            joined.filter(|(outage, _)| outage.lasts_until(next.since)).unwrap_or((next.clone(), Vec::new()));
        outage.ended = outage.ended.zip(next.ended).map(|(one, other)| one.max(other));
        stages.push(stage);
        Some((outage, stages))
    })
}

/// Returns when its beginning and its end are announced. By then all Stages have recorded them, so these times stay.
pub(super) fn times(outage: &Outage) -> [Option<Timestamp>; 2] {
    let beginning = Some(after(outage.since, SETTLING)).filter(|time| outage.ended.is_none_or(|ended| *time <= ended));
    [beginning, beginning.and(outage.ended).map(|ended| after(ended, SETTLING))]
}

#[cfg(test)]
mod tests {
    use konfidence_sdk_core::marks::outages::Cause;

    use super::*;

    #[test]
    fn v81_the_stages_of_a_repository_share_two_notices() {
        let time = |second| Timestamp::from_second(second).unwrap();
        for (recorded, expected) in [
            (&[(0, None), (20, None)][..], [Some(60), None]),
            (&[(0, Some(59))], [None, None]),
            (&[(20, None), (0, Some(100))], [Some(60), None]),
            (&[(20, Some(110)), (0, Some(100))], [Some(60), Some(170)]),
            (&[(0, Some(100)), (159, Some(200))], [Some(60), Some(260)]),
            (&[(0, Some(100)), (160, None)], [Some(220), None]),
        ] {
            let outage = |&(since, ended): &(i64, Option<i64>)| {
                let (repository, message) = Default::default();
                Outage { repository, cause: Cause::AccessRefused, message, since: time(since), ended: ended.map(time) }
            };
            let outages: Vec<_> = recorded.iter().map(outage).collect();
            let (joined, _) = last(outages.iter().map(|outage| ("", outage)).collect()).unwrap();
            assert_eq!(times(&joined), expected.map(|second| second.map(time)), "{recorded:?}");
        }
    }
}
