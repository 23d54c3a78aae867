//! When an outage of the repository begins and ends for one Stage (V81).

use jiff::Timestamp;
use konfidence_sdk_core::condition::{foreign, to_the_second};
use konfidence_sdk_core::kernel::{Step, Write};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::ledger::{LEDGER, Ledger};
use konfidence_sdk_core::marks::outages::{Cause, Outage};

use crate::access::repository_of;
use crate::fault::Fault;
use crate::load::View;
use crate::{Action, GitError, GitReleases};

/// Returns the outage that follows from the `stored` one and from the last exchange.
pub(super) fn updated(view: &View, stored: Option<Outage>, now: Timestamp) -> Option<Outage> {
    let latest = view.exchange.as_ref().and_then(|(_, attempt)| attempt.latest());
    let error = match latest.map(|result| result.as_ref().map_err(|failed| &failed.fault)) {
        None | Some(Err(Fault::Interrupted)) => return stored,
        Some(Err(Fault::Git(error))) => Some(error),
        // Git has answered, with files that cannot be used.
        Some(Err(_)) => None,
        Some(Ok(answer)) => answer.host_fault.as_ref().or_else(|| answer.proposal.as_ref()?.status_fault.as_ref()),
    };
    after(stored, &repository_of(&view.target.url), error, to_the_second(now))
}

/// Returns the write that records an outage because the project's credentials cannot be used, as without their Secret.
pub(super) fn of_access(view: &View, fault: &Fault, now: Timestamp) -> Option<Step<GitReleases>> {
    let (Fault::Access(why), stored) = (fault, Ledger::of(&*view.stage)) else { return None };
    let (repository, error) = (repository_of(&view.target.url), GitError::Refused(why.clone()));
    let outage = after(stored.outage.clone(), &repository, Some(&error), to_the_second(now));
    // A Stage without entries is still being set up.
    (outage != stored.outage && !stored.entries.is_empty()).then(|| {
        let ledger = Ledger { outage, ..stored };
        Step::write(Action::NoteGit, Write::edit(&*view.stage, |stage| stage.put(&LEDGER, Some(&ledger))))
    })
}

fn after(stored: Option<Outage>, repository: &str, error: Option<&GitError>, now: Timestamp) -> Option<Outage> {
    let Some(error) = error else { return stored.map(|it| Outage { ended: it.ended.or(Some(now)), ..it }) };
    let cause = match error {
        GitError::Unavailable(_) => Cause::HostUnavailable,
        GitError::Refused(_) => Cause::AccessRefused,
        GitError::Rejected(_) => Cause::CommitRejected,
        GitError::DiskFull(_) => Cause::DiskFull,
    };
    let earlier = stored.filter(|outage| outage.lasts_until(now) && outage.repository == repository);
    let since = earlier.as_ref().map_or(now, |outage| outage.since);
    let message = earlier.filter(|it| it.cause == cause).map_or_else(|| foreign(&error.to_string()), |it| it.message);
    Some(Outage { repository: repository.into(), cause, message, since, ended: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v81_failures_less_than_a_minute_apart_are_one_outage() {
        // Each exchange with its second: `-` has no answer, `!` is refused, and `+` works.
        for (exchanges, expected) in [
            ("+0", None),
            ("-0 -20", Some((0, None, "0"))),
            ("-0 !20", Some((0, None, "20"))),
            ("-0 +20 +40", Some((0, Some(20), "0"))),
            ("-0 +20 -79", Some((0, None, "0"))),
            ("-0 +20 -80", Some((80, None, "80"))),
        ] {
            let outage = exchanges.split(' ').fold(None, |stored, exchange| {
                let (result, second) = exchange.split_at(1);
                let error = match result {
                    "-" => Some(GitError::Unavailable(second.into())),
                    "!" => Some(GitError::Refused(second.into())),
                    _ => None,
                };
                after(stored, "", error.as_ref(), Timestamp::from_second(second.parse().unwrap()).unwrap())
            });
            let seen =
                outage.as_ref().map(|it| (it.since.as_second(), it.ended.map(Timestamp::as_second), &*it.message));
            assert_eq!(seen, expected, "{exchanges}");
        }
    }
}
