//! Who asks for an operation, and on which conditions.

use std::fmt;
use std::sync::Arc;

use konfidence_types::GoDuration;
use konfidence_types::policy::Author;

use super::ProjectError;
use crate::promotion::{Asked, Refusal, RollbackRequest, Snapshot};

/// The user who requests an operation on a [`Project`](super::Project), and options such as a comment or a dry run.
///
/// ```
/// use konfidence_sdk::project::Request;
///
/// let request = Request::by("anna").comment("The load test has passed.").reviewed("1.4.0").dry_run(true);
/// ```
#[derive(Clone)]
#[must_use]
pub struct Request {
    pub(super) author: Author,
    pub(super) comment: String,
    pub(super) reviewed: Option<String>,
    pub(super) accepted: Option<String>,
    pub(super) consent: Vec<String>,
    /// Whether the user has passed the code of the review, and so has seen its warnings.
    pub(super) has_code: bool,
    #[cfg_attr(not(feature = "policy"), allow(dead_code, reason = "only freezes and overrides last"))]
    pub(super) duration: Option<GoDuration>,
    pub(super) is_dry_run: bool,
    /// Whether the caller only wants to know if the operation is possible, and discards its warnings.
    #[cfg_attr(
        not(all(feature = "git", feature = "policy")),
        allow(dead_code, reason = "only the versions are costly")
    )]
    pub(super) is_prediction: bool,
    pub(super) is_unchanged: Arc<dyn Fn(&Snapshot) -> bool + Send + Sync>,
}

impl Request {
    /// Creates a request on behalf of `user`. The name is recorded exactly as given, and operations refuse a blank one.
    ///
    /// On a cluster, `user` must be the username with which the caller authenticates to the API server, such as
    /// `system:serviceaccount:shop:bot`.
    pub fn by(user: impl Into<String>) -> Self {
        Author::new(user, Vec::new()).into()
    }

    /// Refuses an operation on `object` in nobody's name.
    pub(super) fn require_user(&self, object: &str) -> Result<(), ProjectError> {
        if self.author.name.trim().is_empty() {
            return Err(Refusal::Anonymous { object: object.into() }.into());
        }
        Ok(())
    }

    pub(super) fn asked(&self) -> Asked<'_> {
        Asked::by(&self.author.name).comment(&self.comment).only_if(&*self.is_unchanged)
    }

    pub(super) fn rollback_to(&self, to: Option<&str>) -> RollbackRequest {
        let mut rollback = RollbackRequest::default();
        (rollback.from, rollback.to) = (self.reviewed.clone(), to.map(str::to_owned));
        rollback
    }

    /// Sets the groups that the user belongs to. Gates that only count votes from certain groups check this list.
    pub fn in_groups(mut self, groups: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.author.groups = groups.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the comment or reason that is stored with the operation, and that all users of the project can read.
    ///
    /// Aborts, rollbacks, freezes and overrides require a comment.
    pub fn comment(self, text: impl Into<String>) -> Self {
        Self { comment: text.into(), ..self }
    }

    /// Makes the operation fail unless it applies to `vector`, the vector that the user has reviewed.
    ///
    /// For an operation on a promotion, the promotion must be for `vector`. For an operation on a Stage, the Stage's
    /// `spec.vector` must still be `vector`. Apart from `abort` and `retry_stage`, operations also accept just the
    /// version, such as `1.4.0`. Freezes, reports, suspensions and their ends ignore this option.
    pub fn reviewed(self, vector: impl Into<String>) -> Self {
        Self { reviewed: Some(vector.into()), ..self }
    }

    /// Like [`reviewed`](Self::reviewed), for the vector of a review that `Project::candidate` has found by its code.
    #[doc(hidden)]
    pub fn reviewed_by_code(self, vector: impl Into<String>) -> Self {
        Self { has_code: true, ..self.reviewed(vector) }
    }

    /// Accepts the findings of an impact analysis (the report of what a deployment would break), so that these findings
    /// do not stop the release.
    ///
    /// `hash` identifies the set of findings that the user has seen. This option applies to approvals and to
    /// `Project::retry_stage`.
    pub fn accepting(self, hash: impl Into<String>) -> Self {
        Self { accepted: Some(hash.into()), ..self }
    }

    /// Accepts the risks of an approval, such as undoing the hotfix `api=1.4.1`.
    ///
    /// Pass the `names` from the error [`ProjectError::ConsentRequired`]. The
    /// names are appended to the stored approval comment, so that all users can see what was accepted.
    pub fn consenting_to(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.consent.extend(names.into_iter().map(Into::into));
        self
    }

    /// Returns the comment of an approval, with its consent.
    pub(super) fn comment_with_consent(&self) -> String {
        match (&*self.comment, self.consent.join(" and ")) {
            (comment, names) if names.is_empty() => comment.into(),
            ("", names) => format!("consents to {names}"),
            (comment, names) => format!("{comment} (consents to {names})"),
        }
    }

    /// Sets how long a freeze or an override lasts. Without it, a freeze lasts until it is ended, and an override for
    /// an hour.
    pub fn lasting(self, duration: GoDuration) -> Self {
        Self { duration: Some(duration), ..self }
    }

    /// Skips the reads that only serve warnings and that a cache cannot answer. The console asks in this way which of
    /// its buttons would work.
    #[doc(hidden)]
    pub fn prediction(self, is_prediction: bool) -> Self {
        Self { is_prediction, ..self }
    }

    /// Turns the operation into a dry run if `is_dry_run` is `true`: it returns its usual result, but writes nothing.
    ///
    /// A dry run sends no write request to the cluster, so it does not test RBAC permissions or admission policies for
    /// the writes.
    pub fn dry_run(self, is_dry_run: bool) -> Self {
        Self { is_dry_run, ..self }
    }

    /// Adds a precondition to `promote`, `retry` and `release`, which then write only if `is_unchanged` returns `true`.
    ///
    /// The callback receives the state of the flow as read just before the write. Use it to check that the flow has not
    /// changed since the user looked at it.
    pub fn only_if(self, is_unchanged: impl Fn(&Snapshot) -> bool + Send + Sync + 'static) -> Self {
        Self { is_unchanged: Arc::new(is_unchanged), ..self }
    }
}

impl From<Author> for Request {
    fn from(author: Author) -> Self {
        let is_unchanged = Arc::new(|_: &Snapshot| true);
        Self {
            author,
            comment: String::new(),
            reviewed: None,
            accepted: None,
            consent: Vec::new(),
            has_code: false,
            duration: None,
            is_dry_run: false,
            is_prediction: false,
            is_unchanged,
        }
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request").field("author", &self.author).field("comment", &self.comment).finish_non_exhaustive()
    }
}
