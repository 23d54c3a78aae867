//! Errors of the port, and failures that also name the request.

use std::fmt;
use std::time::Duration;

use super::{Location, Repository};
use crate::condition::cut;
use crate::text::OneLine;

/// Maximum number of bytes that are shown of a registry's own text.
const MAX_EXPLANATION: usize = 400;

/// Why a request failed (A95). No error holds a secret, a time of day or a request id (A42, A64).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RegistryError {
    /// The repository, tag, manifest or blob does not exist.
    #[error("not found (404)")]
    NotFound,
    /// The registry wants a login, or another one.
    #[error("unauthorized (401)")]
    Unauthorized,
    /// The login lacks the right.
    #[error("forbidden (403)")]
    Forbidden,
    /// The registry limits requests.
    #[error("limits requests (429)")]
    RateLimited {
        /// The time until the next request is sent.
        retry_after: Duration,
    },
    /// The registry did not answer, or answered with an error of its own. A write may have been carried out.
    #[error("{class}")]
    Unavailable {
        /// The kind of outage.
        class: Outage,
    },
    /// The registry's certificate is not trusted.
    #[error("certificate {why}")]
    Certificate {
        /// Completes the sentence "certificate …".
        why: String,
    },
    /// A redirect cannot be followed, or the host that it leads to refuses. That says nothing about the login or the
    /// artifact.
    #[error("redirects {}", OneLine(why))]
    Redirect {
        /// Completes the sentence "redirects …".
        why: String,
    },
    /// The registry refused the request for another reason.
    #[error("refused ({status} {code})")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// The code of the distribution API, such as `MANIFEST_INVALID`.
        code: String,
    },
    /// The tag exists, and the registry does not move tags.
    #[error("the tag exists and is immutable")]
    Immutable,
    /// The answer or the content is malformed, too large, or does not match its digest.
    #[error("{}", OneLine(why))]
    Invalid {
        /// What is wrong with it.
        why: String,
    },
    /// The registry lacks this part of the API.
    #[error("the registry does not support this request")]
    Unsupported,
    /// The registry refused the request with an explanation of its own, such as a full quota.
    #[error("refused ({status} {code}): {}", OneLine(cut(message, MAX_EXPLANATION)))]
    #[non_exhaustive]
    Explained {
        /// The HTTP status.
        status: u16,
        /// The code of the distribution API, such as `DENIED`.
        code: String,
        /// The registry's text.
        message: String,
    },
    /// A credential helper has failed (A115).
    #[error("the credential helper {why}")]
    Helper {
        /// Completes the sentence "the credential helper …".
        why: String,
    },
}

impl RegistryError {
    /// The `why` of a [`Certificate`](Self::Certificate) error if the host answers in plain HTTP. Where a reference cannot
    /// name its scheme, callers give a remedy of their own.
    pub const NO_TLS: &str = "is missing, because the host does not use TLS; for plain HTTP write http://";

    /// The `why` of a [`Certificate`](Self::Certificate) error that a further trusted certificate would end.
    pub const UNKNOWN_AUTHORITY: &str = "is signed by an unknown authority";

    /// Creates [`Invalid`](Self::Invalid). A long text is cut, since it may quote what a registry sent.
    pub fn invalid(why: impl fmt::Display) -> Self {
        Self::Invalid { why: why.to_string().chars().take(300).collect() }
    }

    /// Creates [`Unavailable`](Self::Unavailable).
    pub fn unavailable(class: Outage) -> Self {
        Self::Unavailable { class }
    }

    /// Creates [`Refused`](Self::Refused).
    pub fn refused(status: u16, code: &str) -> Self {
        Self::Refused { status, code: code.to_owned() }
    }

    /// Creates [`Explained`](Self::Explained).
    pub fn explained(status: u16, code: &str, message: &str) -> Self {
        Self::Explained { status, code: code.to_owned(), message: message.to_owned() }
    }

    /// Returns whether the same request may succeed later without anyone changing anything.
    pub fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::RateLimited { .. } | Self::Unavailable { .. } | Self::Redirect { .. } | Self::Helper { .. }
        )
    }

    /// Adds the request to the error. `item` is a tag or a digest, or empty for the repository itself.
    pub fn during(self, action: Action, at: &Location, item: impl fmt::Display) -> Failure {
        let (repository, source) = (at.repository.clone(), at.access.source.clone());
        let login = at.access.credential.as_ref().map(|_| source.unwrap_or_default());
        Failure {
            error: self,
            action,
            repository,
            item: item.to_string(),
            login,
            has_other_logins: at.access.has_other_logins,
        }
    }
}

/// Kinds of outages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Outage {
    /// The host's name does not resolve.
    Dns,
    /// No connection was made.
    Connect,
    /// The answer took too long.
    Timeout,
    /// The connection ended before the answer did.
    Closed,
    /// The registry answered with this status of 500 or more.
    Status(u16),
    /// The host has a link-local address, to which no connection is made (A61).
    LinkLocal,
    /// A redirect, an upload location or a token service leads from TLS to plain HTTP (A60).
    Downgrade,
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dns => f.write_str("dns"),
            Self::Connect => f.write_str("connect"),
            Self::Timeout => f.write_str("timeout"),
            Self::Closed => f.write_str("closed"),
            Self::Status(status) => write!(f, "HTTP {status}"),
            Self::LinkLocal => f.write_str("connect (link-local addresses are refused)"),
            Self::Downgrade => f.write_str("connect (the registry points to an address without TLS)"),
        }
    }
}

/// What a failed request was for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Reading anything.
    Pull,
    /// Writing a blob.
    PushBlob,
    /// Writing a manifest under its digest.
    PushManifest,
    /// Writing a manifest under a tag.
    PushTag,
}

/// An error with the request that it ended. It is displayed as the messages of A42.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failure {
    /// The error.
    pub error: RegistryError,
    /// What the request was for.
    pub action: Action,
    /// The repository.
    pub repository: Repository,
    /// The tag or digest; empty for a request about the repository.
    pub item: String,
    /// The Secret that the credential is from: `None` without a credential, and empty if it is from no Secret.
    pub login: Option<String>,
    pub(crate) has_other_logins: bool,
}

impl Failure {
    /// Returns whether the error is [`RegistryError::NotFound`].
    pub fn is_not_found(&self) -> bool {
        self.error == RegistryError::NotFound
    }

    /// Returns the message with its remedy, for a process that has its logins from `--registry-config` and its
    /// certificates from `--registry-ca-file`.
    pub fn with_flag_remedy(&self) -> String {
        match &self.error {
            RegistryError::Unauthorized | RegistryError::Forbidden => {
                format!("{self}: the file of --registry-config needs credentials that may pull it")
            }
            RegistryError::Certificate { why } if why == RegistryError::UNKNOWN_AUTHORITY => {
                format!("{self}: pass that CA with --registry-ca-file")
            }
            _ => self.to_string(),
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { error, repository, item, .. } = self;
        let host = repository.host();
        let (verb, part) = match self.action {
            Action::Pull => ("pull", "pull"),
            Action::PushBlob => ("push", "blob"),
            Action::PushManifest => ("push", "manifest"),
            Action::PushTag => ("push", "tag"),
        };
        // Some registries answer 404 to a client without a login.
        let may_need_login =
            matches!(error, RegistryError::Unauthorized | RegistryError::Forbidden | RegistryError::NotFound);
        let unmatched = if self.has_other_logins && may_need_login {
            format!(" (no entry of the given credentials matches {repository})")
        } else {
            String::new()
        };
        match error {
            RegistryError::Unauthorized | RegistryError::Forbidden => {
                let status = if *error == RegistryError::Forbidden { 403 } else { 401 };
                write!(f, "{host} refused {verb} of {} ({status}) ", repository.path())?;
                match self.login.as_deref() {
                    None => write!(f, "anonymously{unmatched}"),
                    Some("") => f.write_str("with the configured credentials"),
                    Some(name) => write!(f, "with Secret {name:?}"),
                }
            }
            RegistryError::RateLimited { .. } | RegistryError::Redirect { .. } => write!(f, "{host} {error}"),
            RegistryError::Unavailable { .. } | RegistryError::Helper { .. } | RegistryError::Certificate { .. } => {
                write!(f, "{host}: {error}")
            }
            RegistryError::Explained { status, code, message } => {
                let message = OneLine(cut(message, MAX_EXPLANATION));
                write!(f, "{host} refused {verb} of {} ({status} {code}): {message}", repository.path())
            }
            RegistryError::Refused { status, code } => write!(f, "{host} refused {part} ({status} {code})"),
            _ if item.is_empty() => write!(f, "{repository}: {error}{unmatched}"),
            _ if item.contains(':') => write!(f, "{repository}@{item}: {error}{unmatched}"),
            _ => write!(f, "{repository}:{item}: {error}{unmatched}"),
        }
    }
}

impl std::error::Error for Failure {}
