//! Resources and rights, as RBAC names them.

use std::borrow::Cow;
use std::fmt;

use konfidence_sdk::store::Object;

/// A kind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Resource {
    pub(crate) group: Cow<'static, str>,
    pub(crate) plural: Cow<'static, str>,
    pub(crate) kind: Cow<'static, str>,
}

/// A verb on a resource, or on its subresource if that is not empty.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Right {
    pub(crate) verb: &'static str,
    pub(crate) resource: Resource,
    pub(crate) subresource: &'static str,
}

impl Resource {
    pub(crate) fn of<K: Object>() -> Self {
        Self { group: K::group(&()), plural: K::plural(&()), kind: K::kind(&()) }
    }

    pub(crate) fn right(&self, verb: &'static str) -> Right {
        Right { verb, resource: self.clone(), subresource: "" }
    }

    /// Names one object, for a message.
    pub(crate) fn describe(&self, namespace: &str, name: &str) -> String {
        if namespace.is_empty() { format!("{} {name}", self.kind) } else { format!("{} {namespace}/{name}", self.kind) }
    }
}

impl Right {
    pub(crate) fn on(self, subresource: &'static str) -> Self {
        Self { subresource, ..self }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slash = if self.subresource.is_empty() { "" } else { "/" };
        write!(f, "{} on {}{slash}{}", self.verb, self.resource.plural, self.subresource)
    }
}
