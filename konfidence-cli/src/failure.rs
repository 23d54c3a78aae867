//! Failures of commands, and their exit codes.

#[cfg(feature = "full")]
use konfidence_sdk::{kernel::Classified, promotion::Refusal, store::StoreError, upgrade::UpgradeRefusal};
use konfidence_sdk_base::RefusalClass;

/// Reason why a command failed. Its message names the object and the remedy.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// Any other error.
    #[error("{0}")]
    Other(String),
    /// The command line is wrong.
    #[error("{0}")]
    Usage(String),
    /// The rules or the server refused the request.
    #[error("{0}")]
    Refused(String),
    /// The object does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The promotion or run has not ended in time.
    #[error("{0}")]
    TimedOut(String),
    /// The promotion or run ended without success.
    #[error("{0}")]
    Unsuccessful(String),
    /// The reader of stdout closed it.
    #[error("stdout is closed")]
    Unread,
}

impl Failure {
    /// Converts an error that has no exit code of its own.
    pub(crate) fn other(error: impl std::fmt::Display) -> Self {
        Self::Other(error.to_string())
    }

    /// Converts the refusal of any domain, or an error of the store.
    #[cfg(feature = "full")]
    pub(crate) fn of(refusal: &dyn Classified) -> Self {
        let message = match refusal.store_error() {
            // The store's own message promises a retry, which only controllers make.
            Some(StoreError::Unavailable { object, message, .. }) => {
                format!("no certain response about {object}: {message}; check the object before you try again")
            }
            Some(StoreError::NotServed { .. }) => {
                format!("{refusal}; if this is the cluster of an agent, name its hub with --context instead")
            }
            _ => refusal.to_string(),
        };
        Self::of_class(refusal.class(), message)
    }

    pub(crate) fn of_class(class: RefusalClass, message: String) -> Self {
        match class {
            RefusalClass::BadRequest => Self::Usage(message),
            RefusalClass::NotFound => Self::NotFound(message),
            RefusalClass::Forbidden | RefusalClass::Refused => Self::Refused(message),
            _ => Self::Other(message),
        }
    }

    /// Returns the failure with another message and the same exit code.
    pub(crate) fn within(mut self, describe: impl FnOnce(&str) -> String) -> Self {
        if let Self::Other(text) | Self::Usage(text) | Self::Refused(text) | Self::NotFound(text) = &mut self {
            *text = describe(text);
        }
        self
    }

    /// Does the same for a failure of any sort.
    #[cfg(feature = "full")]
    pub(crate) fn with_message(self, message: String) -> Self {
        match self {
            Self::TimedOut(_) => Self::TimedOut(message),
            Self::Unsuccessful(_) => Self::Unsuccessful(message),
            other => other.within(|_| message),
        }
    }

    /// Returns the exit code that `konfidence --help` lists.
    pub(crate) fn code(&self) -> u8 {
        match self {
            Self::Other(_) => 1,
            Self::Usage(_) => 2,
            Self::Refused(_) => 3,
            Self::NotFound(_) => 4,
            Self::TimedOut(_) => 5,
            Self::Unsuccessful(_) => 6,
            // The code that a shell reports for a program that SIGPIPE ended, as it does most programs here.
            Self::Unread => 141,
        }
    }
}

#[cfg(feature = "full")]
impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::of(&error)
    }
}

#[cfg(feature = "full")]
impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self::of(&refusal)
    }
}

#[cfg(feature = "full")]
impl From<konfidence_sdk::policy::Refusal> for Failure {
    fn from(refusal: konfidence_sdk::policy::Refusal) -> Self {
        Self::of(&refusal)
    }
}

#[cfg(feature = "full")]
impl From<Box<dyn Classified>> for Failure {
    fn from(refusal: Box<dyn Classified>) -> Self {
        Self::of(&*refusal)
    }
}

#[cfg(feature = "full")]
impl From<konfidence_sdk::project::ProjectError> for Failure {
    fn from(error: konfidence_sdk::project::ProjectError) -> Self {
        match error {
            konfidence_sdk::project::ProjectError::Push(error) => (*error).into(),
            error => Self::of(&error),
        }
    }
}

#[cfg(feature = "full")]
impl From<UpgradeRefusal> for Failure {
    fn from(refusal: UpgradeRefusal) -> Self {
        Self::of(&refusal)
    }
}

impl From<kube::Error> for Failure {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.code == 404 => Self::NotFound(status.message),
            kube::Error::Api(status) if matches!(status.code, 401 | 403 | 409 | 422) => Self::Refused(status.message),
            kube::Error::Api(status) => Self::Other(status.message),
            other => Self::Other(one_line(&other)),
        }
    }
}

const ROLES: &str = "the chart's value projects.PROJECT.roles";

pub(crate) fn needs_role(role: &str) -> String {
    format!("that needs the role {role}, which an admin gives with {ROLES}.{role} (docs/projects.md)")
}

/// Returns how a user gets the right that a `message` of Kubernetes' RBAC says is missing, if one of our roles has it.
pub(crate) fn missing_role(message: &str) -> Option<String> {
    let (user, denial) = message.split_once("is forbidden: User \"")?.1.split_once("\" cannot ")?;
    let (verb, target) = denial.split_once(" resource \"")?;
    let (resource, _) = target.split_once("\" in API group \"konfidence.cloud\"")?;
    let role = match (verb, resource) {
        // Every command reads first, so this refusal does not show what the user was about to do.
        ("get" | "list" | "watch", _) => {
            return Some(format!(
                "reading needs the role viewer, approving and rolling back need the role approver, and a push needs the name \
                 among `pushers` in konfidence.yaml; an admin gives a role with {ROLES}.ROLE (docs/projects.md)"
            ));
        }
        (_, "vectortemplates/status") => {
            return Some(format!(
                "to let {user} push, add that name to `pushers` in konfidence.yaml, and set up again"
            ));
        }
        (_, "stagepolicies") => "gatekeeper",
        ("delete", _) | (_, "notifiers") | ("patch" | "update", "vectorpromotions") => "admin",
        (_, "vectorpromotions/status" | "gaterecords") => "approver",
        ("create", "vectorpromotions") => {
            return Some(format!(
                "a rollback needs the role approver, and other promotions need that or the role editor; an admin gives a role \
                 with {ROLES}.ROLE (docs/projects.md)"
            ));
        }
        (_, "stages" | "vectorpromotions" | "vectorpromotionconfigs" | "vectortemplates") => "editor",
        _ => return None,
    };
    Some(needs_role(role))
}

/// Returns the messages of an error and its sources in one line. The outer ones often say only that something failed.
pub(crate) fn one_line(error: &dyn std::error::Error) -> String {
    let mut text = first_line(&error.to_string()).to_owned();
    let mut below = error.source();
    while let Some(error) = below {
        let next = error.to_string();
        let next = first_line(&next);
        if !text.contains(next) {
            text = format!("{text}: {next}");
        }
        below = error.source();
    }
    text
}

/// Returns the innermost cause of `error`. The outer ones name only the layers of the client.
pub(crate) fn root_cause(error: &dyn std::error::Error) -> String {
    match error.source() {
        Some(below) => root_cause(below),
        None => one_line(error),
    }
}

/// Returns the first line of a message; further lines, if any, show the position in a file.
pub(crate) fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::missing_role;

    #[test]
    fn a_denial_names_the_role_that_has_the_right() {
        let role = |verb: &str, resource: &str, group: &str| {
            let denial =
                format!(r#"x is forbidden: User "anna" cannot {verb} resource "{resource}" in API group "{group}""#);
            missing_role(&denial).unwrap_or_default()
        };
        assert!(role("list", "stages", "konfidence.cloud").contains("the role viewer"));
        assert!(role("patch", "vectorpromotions/status", "konfidence.cloud").contains("the role approver"));
        assert!(role("create", "vectorpromotions", "konfidence.cloud").contains("rollback needs the role approver"));
        assert!(role("patch", "vectortemplates/status", "konfidence.cloud").contains("to let anna push"));
        assert_eq!(role("list", "deployments", "apps"), "");
    }
}
