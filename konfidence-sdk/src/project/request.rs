//! Who asks for an operation, and on which conditions.

use std::fmt;
use std::sync::Arc;

use konfidence_types::policy::Author;

use crate::promotion::Snapshot;

/// The user of an operation of a [`Project`](super::Project), and its options.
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
    pub(super) is_dry_run: bool,
    pub(super) is_unchanged: Arc<dyn Fn(&Snapshot) -> bool + Send + Sync>,
}

impl Request {
    /// Begins a request of `user`, which is recorded as given. On a cluster it has to be the name that the API server has for the
    /// caller, such as `system:serviceaccount:shop:bot`.
    pub fn by(user: impl Into<String>) -> Self {
        Author::new(user, Vec::new()).into()
    }

    /// Sets the user's groups, for gates that count the votes of groups.
    pub fn in_groups(mut self, groups: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.author.groups = groups.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the comment or the reason, which all users can read. An abort and a rollback need one.
    pub fn comment(self, text: impl Into<String>) -> Self {
        Self { comment: text.into(), ..self }
    }

    /// Refuses an operation on a promotion unless that has this vector, and an operation on a Stage unless that still asks for it.
    ///
    /// For a promotion and for a rollback, the version alone is enough.
    pub fn reviewed(self, vector: impl Into<String>) -> Self {
        Self { reviewed: Some(vector.into()), ..self }
    }

    /// Has an approval or the retry of a Stage accept the findings of the impact that have this hash.
    pub fn accepting(self, hash: impl Into<String>) -> Self {
        Self { accepted: Some(hash.into()), ..self }
    }

    /// Has an approval consent to what [`ProjectError::ConsentRequired`](super::ProjectError::ConsentRequired) has named, such as
    /// the loss of the hotfix `api=1.4.1`. The names are added to the stored comment, so that all users can read them.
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

    /// With `true`, the operation returns what it would return, and writes nothing. The cluster's RBAC and admission are not asked.
    pub fn dry_run(self, is_dry_run: bool) -> Self {
        Self { is_dry_run, ..self }
    }

    /// Refuses to create a promotion unless `is_unchanged` accepts its flow, as that is read before the write.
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
            is_dry_run: false,
            is_unchanged,
        }
    }
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request").field("author", &self.author).field("comment", &self.comment).finish_non_exhaustive()
    }
}
