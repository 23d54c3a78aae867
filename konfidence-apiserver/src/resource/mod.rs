//! A served resource: one version of a kind, and its conversion from and to the stored form.

mod events;

use std::borrow::Cow;
use std::sync::Arc;

use konfidence_sdk::store::engine::Collection;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::schema::{METADATA, Schema, Structural};

/// A kind in one version.
pub(crate) struct Resource {
    /// Empty for the core group.
    pub group: String,
    pub version: String,
    pub kind: String,
    pub list_kind: String,
    pub plural: String,
    pub singular: String,
    /// Aliases of the plural in kubectl.
    pub short_names: Vec<String>,
    /// Names of groups of kinds (`all`, `kden`).
    pub categories: Vec<String>,
    /// Whether objects live in namespaces.
    pub namespaced: bool,
    /// Whether a custom resource definition declares it.
    pub custom: bool,
    /// Shape and rules of an object.
    pub schema: Arc<Schema>,
    /// Shape for field ownership: the schema's, with the metadata in it.
    pub ownership: Structural,
    /// The columns of a table, besides the name.
    pub columns: Vec<Column>,
    /// Whether `/status` is served.
    pub status: bool,
    /// Fields that a field selector may name besides `metadata.name` and `metadata.namespace`, as `spec.x`.
    pub selectable: Vec<String>,
    /// The supported verbs, in the order of discovery.
    pub verbs: &'static [&'static str],
    /// The objects, shared by all versions of the kind; `None` for reviews, which are not stored.
    pub collection: Option<Collection>,
    /// How the stored form and this version's differ.
    pub view: View,
    /// The revisions between which it is served.
    pub life: Arc<Life>,
    /// The storage version, for kinds whose schema can change while objects exist.
    pub storage: Option<Storage>,
}

/// The shape in which a custom resource is stored.
pub(crate) struct Storage {
    /// The storage version's schema.
    pub schema: Arc<Schema>,
    /// The storage version's `apiVersion`.
    pub api_version: String,
}

/// The revisions between which a resource is served, in any version.
#[derive(Debug, Default)]
pub(crate) struct Life {
    /// The revision of its installation, or 0 if unknown. A watch cannot start before it.
    pub begin: u64,
    /// The revision of its removal.
    pub end: watch::Sender<Option<u64>>,
}

impl Life {
    /// Returns the lifetime of a resource that is installed at this revision.
    pub(crate) fn since(begin: u64) -> Self {
        Self { begin, ..Self::default() }
    }
}

/// How a served version differs from what is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum View {
    /// Only by its `apiVersion`.
    Same,
    /// `events.k8s.io/v1`: the stored core event with other names for some fields.
    Events,
}

/// A printer column.
#[derive(Clone, Debug, Default)]
pub(crate) struct Column {
    pub name: String,
    /// `string`, `integer`, `date`…
    pub kind: String,
    /// `name`, or empty.
    pub format: String,
    pub description: String,
    /// 0 is always shown; higher ones with `-o wide`.
    pub priority: i64,
    pub json_path: String,
}

/// Verbs of a resource whose objects are stored.
pub(crate) const STORED: &[&str] = &["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
/// Verbs of custom resources, in the order in which the real server lists them.
pub(crate) const CUSTOM: &[&str] = &["delete", "deletecollection", "get", "list", "patch", "create", "update", "watch"];
/// Verbs of a resource that is always empty.
pub(crate) const ABSENT: &[&str] = &["delete", "deletecollection", "get", "list", "patch", "update", "watch"];
/// Verbs of a review.
pub(crate) const REVIEW: &[&str] = &["create"];

impl Resource {
    /// Returns `group/version`, or `v1`.
    pub(crate) fn api_version(&self) -> String {
        if self.group.is_empty() { self.version.clone() } else { format!("{}/{}", self.group, self.version) }
    }

    /// Returns `plural.group`, the name in error messages.
    pub(crate) fn qualified(&self) -> String {
        if self.group.is_empty() { self.plural.clone() } else { format!("{}.{}", self.plural, self.group) }
    }

    /// Reports whether this is the built-in kind of that name.
    pub(crate) fn is_builtin(&self, kind: &str) -> bool {
        !self.custom && self.kind == kind
    }

    /// Reports whether its objects have a `metadata.generation`.
    pub(crate) fn counts_generations(&self) -> bool {
        self.custom || self.kind == "CustomResourceDefinition"
    }

    /// Returns the fields that every object of a built-in kind has, even if no client set them.
    pub(crate) fn fixed_fields(&self) -> Value {
        match (self.group.as_str(), self.kind.as_str()) {
            ("coordination.k8s.io", "Lease") => json!({"spec": {}}),
            ("", "Namespace") | ("authorization.k8s.io", _) => json!({"spec": {}, "status": {}}),
            ("", "Service") => json!({"spec": {}, "status": {"loadBalancer": {}}}),
            ("", "Event") => json!({
                "involvedObject": {}, "source": {}, "firstTimestamp": null, "lastTimestamp": null, "eventTime": null,
                "reportingComponent": "", "reportingInstance": "",
            }),
            ("events.k8s.io", "Event") => json!({
                "regarding": {}, "deprecatedSource": {}, "deprecatedFirstTimestamp": null,
                "deprecatedLastTimestamp": null, "eventTime": null,
            }),
            ("apiextensions.k8s.io", _) => json!({"spec": {"names": {}}, "status": {}}),
            ("authentication.k8s.io", "TokenReview") => json!({"spec": {}, "status": {"user": {}}}),
            ("authentication.k8s.io", _) => json!({"status": {"userInfo": {}}}),
            _ => json!({}),
        }
    }

    /// Returns the empty object. That of a built-in kind includes its fixed structs, so that no manager owns them.
    pub(crate) fn empty_object(&self) -> Value {
        let mut object = json!({"apiVersion": self.api_version(), "kind": self.kind, "metadata": {}});
        if self.custom {
            return object;
        }
        let parts = match self.kind.as_str() {
            "CustomResourceDefinition" => json!({
                "spec": {"group": "", "names": {"plural": "", "kind": ""}, "scope": "", "versions": []},
                "status": {"conditions": [], "acceptedNames": {"plural": "", "kind": ""}, "storedVersions": []},
            }),
            _ => self.fixed_fields(),
        };
        if let (Value::Object(object), Value::Object(parts)) = (&mut object, parts) {
            object.extend(parts);
        }
        object
    }

    /// Converts a stored object to this version, without a copy if it is unchanged.
    pub(crate) fn show<'a>(&self, stored: &'a Value) -> Cow<'a, Value> {
        if self.shows_as_stored(stored) { Cow::Borrowed(stored) } else { Cow::Owned(self.convert(stored)) }
    }

    /// Decodes a stored state under the present storage schema: without fields that the schema does not know, and with
    /// its defaults. `None`: it is stored so already.
    ///
    /// Decided by the content, not by the revision of the last write: a deletion and the collector of dependants carry
    /// over what an older schema let in, and a write may be in flight while the schema changes. Every write starts from
    /// the decoded state; otherwise a field that the schema dropped would count as removed by the writer, and its owner
    /// in `managedFields`, by which clients notice the loss (P57), would go with it.
    pub(crate) fn decode(&self, stored: &Value) -> Option<Value> {
        let storage = self.storage.as_ref().filter(|storage| !storage.schema.is_settled(stored))?;
        let mut decoded = stored.clone();
        storage.schema.prune(&mut decoded);
        storage.schema.default(&mut decoded);
        Some(decoded)
    }

    /// Reports whether a stored custom resource needs no conversion, pruning or defaulting.
    pub(crate) fn shows_as_stored(&self, stored: &Value) -> bool {
        let is_present = self
            .storage
            .as_ref()
            .is_none_or(|storage| storage.api_version == self.api_version() && storage.schema.is_settled(stored));
        let text = |field: &str| stored.get(field).and_then(Value::as_str);
        self.custom
            && self.view == View::Same
            && is_present
            && text("kind") == Some(&self.kind)
            && text("apiVersion") == Some(&self.api_version())
    }

    fn convert(&self, stored: &Value) -> Value {
        let mut shown = match self.view {
            View::Same => self.decode(stored).unwrap_or_else(|| stored.clone()),
            View::Events => events::from_core(stored),
        };
        if self.group.is_empty()
            && self.kind == "Event"
            && let Value::Object(fields) = &mut shown
        {
            // The Go type serializes these even when they are empty.
            for (name, value) in [("eventTime", Value::Null), ("reportingComponent", "".into())] {
                fields.entry(name).or_insert(value);
            }
            fields.entry("reportingInstance").or_insert_with(|| "".into());
        }
        if self.storage.as_ref().is_some_and(|storage| storage.api_version != self.api_version()) {
            self.schema.prune(&mut shown);
        }
        if let Value::Object(fields) = &mut shown {
            if fields.get("apiVersion").and_then(Value::as_str) != Some(&self.api_version()) {
                fields.insert("apiVersion".into(), self.api_version().into());
            }
            // These kinds are removed once they are empty, not after a grace period.
            if !self.custom
                && matches!(self.kind.as_str(), "Namespace" | "CustomResourceDefinition")
                && let Some(Value::Object(metadata)) = fields.get_mut("metadata")
            {
                metadata.remove("deletionGracePeriodSeconds");
            }
            if fields.get("kind").and_then(Value::as_str) != Some(&self.kind) {
                fields.insert("kind".into(), self.kind.clone().into());
            }
        }
        shown
    }

    /// Converts an object of this version to the stored form.
    pub(crate) fn store(&self, mut shown: Value) -> Value {
        if let Some(storage) = self.storage.as_ref().filter(|storage| storage.api_version != self.api_version()) {
            storage.schema.prune(&mut shown);
            storage.schema.default(&mut shown);
        }
        match self.view {
            View::Same => shown,
            View::Events => events::to_core(shown),
        }
    }
}

/// Returns the shape for field ownership: the schema's, with type and metadata.
pub(crate) fn ownership(schema: &Structural) -> Structural {
    let mut whole = schema.clone();
    for name in ["apiVersion", "kind"] {
        let text = Structural { kind: Some("string".into()), ..Structural::default() };
        whole.properties.insert(name.to_owned(), text);
    }
    whole.properties.insert("metadata".to_owned(), METADATA.structure.clone());
    whole
}
