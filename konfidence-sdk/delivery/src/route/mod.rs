//! A stage's HTTPRoute as data: the route that is wanted, how a stored one differs, and what the Gateway says of it.

mod frame;
mod split;
mod stored;
mod trial;
mod verdict;
mod wanted;

pub(super) use frame::{Frame, Side};
pub(super) use split::Split;
pub(super) use stored::{
    has_users, is_by_path, keep_other_writers, lost_field, names, other_writer, paths, positions, served_id, standby,
};
pub use trial::trial_rules;
pub(super) use verdict::{Verdict, has_report, was_accepted};
pub(super) use wanted::{Backend, Wanted};

const PREFIX: &str = "konfidence-stage-";

/// Returns the name of the HTTPRoute of the Stage `stage`, which is in the same namespace (R25).
///
/// ```
/// assert_eq!(konfidence_sdk_delivery::route_name("dev"), "konfidence-stage-dev");
/// ```
pub fn route_name(stage: &str) -> String {
    format!("{PREFIX}{stage}")
}

/// Returns the name of the Stage whose route would be called `route`.
pub(super) fn stage_of_route(route: &str) -> Option<&str> {
    route.strip_prefix(PREFIX)
}
