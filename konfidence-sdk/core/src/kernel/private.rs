//! The private members and constructors of public types that other parts need.

use crate::kernel::gate::Verdict;
use crate::kernel::{Reader, Remedy};
#[cfg(feature = "registry")]
use crate::registry::{Access, Reference, tags::Selector};
use crate::store::Unreadable;

/// The values of `VerifyError::Invalid` that another key would avoid.
#[cfg(feature = "registry")]
pub const UNKNOWN_KEY: [&str; 2] = crate::registry::cosign::UNKNOWN_KEY;

/// Returns a reader that uses the caches again.
pub fn not_live<'a, S: ?Sized>(read: &Reader<'a, S>) -> Reader<'a, S> {
    read.not_live()
}

/// Returns why a gate is not open.
pub fn why_not_open(verdict: &Verdict) -> Option<&str> {
    verdict.message()
}

/// Returns whether an object was not read because of its namespace.
pub fn is_out_of_scope(unreadable: &Unreadable) -> bool {
    unreadable.is_out_of_scope()
}

pub fn resume_template(namespace: String, template: String) -> Remedy {
    Remedy::ResumeTemplate { namespace, template }
}

pub fn refresh_template(namespace: String, template: String) -> Remedy {
    Remedy::RefreshTemplate { namespace, template }
}

pub fn promote_order(namespace: String, order: String, preparation: String) -> Remedy {
    Remedy::PromoteOrder { namespace, order, preparation }
}

/// Returns the choice among tags that a reference with a range or a pattern stands for.
#[cfg(feature = "registry")]
pub fn selector(reference: &Reference) -> Option<Selector> {
    reference.selector()
}

/// Returns whether there were logins, of which none matched.
#[cfg(feature = "registry")]
pub fn has_other_logins(access: &Access) -> bool {
    access.has_other_logins
}
