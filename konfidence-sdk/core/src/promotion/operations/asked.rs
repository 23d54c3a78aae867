//! The user behind an operation, with what they have said and seen.

use std::fmt;

use crate::promotion::Snapshot;

/// A user who asks for an operation on a flow, with their comment and what they have reviewed.
///
/// A user's name converts to it, so `"anna"` is enough where nothing else is to be said.
#[derive(Clone, Copy)]
pub struct Asked<'a> {
    pub(super) by: &'a str,
    pub(super) comment: Option<&'a str>,
    pub(super) reviewed: Option<&'a str>,
    pub(super) is_unchanged: Unchanged<'a>,
}

/// Returns whether a flow is still as the user saw it (W21).
pub(super) type Unchanged<'a> = &'a (dyn Fn(&Snapshot) -> bool + Sync);

impl<'a> Asked<'a> {
    /// Returns a request of the user `name`, without a comment or a precondition.
    pub fn by(name: &'a str) -> Self {
        Self { by: name, comment: None, reviewed: None, is_unchanged: &|_| true }
    }

    /// Adds a comment, which everyone who can read the promotion can read.
    ///
    /// A new promotion then also stores the user's name for the release history, even if the comment is empty. On a real
    /// cluster, that name must be the one with which the caller authenticates.
    #[must_use]
    pub fn comment(self, comment: &'a str) -> Self {
        Self { comment: Some(comment), ..self }
    }

    /// Lets an approval count only for `vector`, in case another promotion has taken the same name since the review.
    #[must_use]
    pub fn reviewed(self, vector: Option<&'a str>) -> Self {
        Self { reviewed: vector, ..self }
    }

    /// Lets `promote`, `retry` and `release` write only if `is_unchanged` returns `true` for the freshly read flow.
    ///
    /// If it checks [`Snapshot::highest_sequence`], a request that is sent twice creates only one promotion.
    #[must_use]
    pub fn only_if(self, is_unchanged: &'a (dyn Fn(&Snapshot) -> bool + Sync)) -> Self {
        Self { is_unchanged, ..self }
    }
}

impl<'a, T: AsRef<str> + ?Sized> From<&'a T> for Asked<'a> {
    fn from(name: &'a T) -> Self {
        Self::by(name.as_ref())
    }
}

impl fmt::Debug for Asked<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Asked").field("by", &self.by).finish_non_exhaustive()
    }
}
