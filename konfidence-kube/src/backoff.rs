//! The delays between the attempts of a watch.
//!
//! Work resumes only when all its watches are back (P66). So each new status code resets the back-off: a server that
//! starts answers 403, 429 and 410 before it delivers.

use std::collections::BTreeSet;
use std::time::Duration;

use kube::runtime::utils::Backoff;
use kube::runtime::watcher::DefaultBackoff;

/// Maximum delay. kube's back-off alone reaches twice that.
pub(crate) const LONGEST: Duration = Duration::from_secs(30);

/// Maximum delay after an attempt that did not reach the server, and so cost it nothing.
const LONGEST_UNREACHABLE: Duration = Duration::from_secs(5);

/// The back-off of one watch. With a shared one, a missing CRD would starve the other kinds.
#[derive(Default)]
pub(crate) struct WatchBackoff {
    delays: DefaultBackoff,
    codes: BTreeSet<Option<u16>>,
}

impl WatchBackoff {
    pub(crate) fn reset(&mut self) {
        self.codes.clear();
    }

    /// Returns whether an attempt has failed with `code` since the last reset.
    pub(crate) fn has_seen(&self, code: u16) -> bool {
        self.codes.contains(&Some(code))
    }

    /// Returns the delay after `error`.
    pub(crate) fn after(&mut self, error: &kube::Error) -> Duration {
        if self.codes.insert(status_code(error)) {
            self.delays.reset();
        }
        let longest = if matches!(error, kube::Error::Service(_)) { LONGEST_UNREACHABLE } else { LONGEST };
        self.delays.next().unwrap_or(longest).min(longest)
    }
}

pub(crate) fn status_code(error: &kube::Error) -> Option<u16> {
    if let kube::Error::Api(status) = error { Some(status.code) } else { None }
}
