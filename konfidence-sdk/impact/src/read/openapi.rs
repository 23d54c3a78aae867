//! The schemas of Kubernetes' own kinds, from a server's OpenAPI. They say how each list is merged, and what is valid.
//!
//! `openapi.json` is an excerpt from the OpenAPI of Kubernetes (Apache-2.0). A test compares it with the pinned server, and writes it.

use std::collections::HashMap;
use std::sync::{LazyLock, OnceLock};

use serde::Deserialize;
use serde_json::Value;

use super::ForecastError;
use super::port::{Request, Server, exchange, root_of};
use crate::object::Object;

/// The schemas of one group in one version.
#[derive(Deserialize, Default)]
pub(crate) struct Document {
    components: Components,
    #[serde(default)]
    paths: HashMap<String, Path>,
    /// The names of the schemas of each kind.
    #[serde(skip)]
    by_kind: OnceLock<HashMap<String, Vec<String>>>,
}

#[derive(Deserialize, Default)]
struct Components {
    schemas: HashMap<String, Schema>,
}

#[derive(Deserialize)]
struct Path {
    patch: Option<Operation>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Operation {
    request_body: Option<Body>,
}

#[derive(Deserialize)]
struct Body {
    content: serde_json::Map<String, Value>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Schema {
    #[serde(rename = "$ref")]
    reference: String,
    all_of: Vec<Schema>,
    properties: HashMap<String, Schema>,
    additional_properties: Option<Additional>,
    #[serde(rename = "type")]
    pub(crate) type_: String,
    pub(crate) format: String,
    #[serde(rename = "enum")]
    pub(crate) values: Vec<Value>,
    #[serde(rename = "x-kubernetes-preserve-unknown-fields")]
    preserves_unknown: bool,
    #[serde(rename = "x-kubernetes-embedded-resource")]
    is_embedded: bool,
    items: Option<Box<Schema>>,
    #[serde(rename = "x-kubernetes-patch-strategy")]
    patch_strategy: String,
    #[serde(rename = "x-kubernetes-patch-merge-key")]
    merge_key: String,
    #[serde(rename = "x-kubernetes-group-version-kind")]
    kinds: Vec<GroupKind>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Additional {
    Schema(Box<Schema>),
    Any(serde::de::IgnoredAny),
}

#[derive(Deserialize)]
struct GroupKind {
    group: String,
    version: String,
    kind: String,
}

/// The schema of one field, with the document that resolves its references.
#[derive(Clone, Copy)]
pub(crate) struct Field<'a> {
    document: &'a Document,
    /// `None`: its kind has no such field.
    schema: Option<&'a Schema>,
}

/// The minor version of the Kubernetes whose schemas are shipped.
pub(crate) const SHIPPED_MINOR: u32 = 36;
pub(crate) const STRATEGIC: &str = "application/strategic-merge-patch+json";

impl Document {
    pub(crate) fn shipped() -> &'static Self {
        static SHIPPED: LazyLock<Document> =
            LazyLock::new(|| serde_json::from_str(include_str!("openapi.json")).unwrap_or_default());
        &SHIPPED
    }

    pub(crate) fn has_group(&self, group: &str) -> bool {
        self.components.schemas.values().flat_map(|schema| &schema.kinds).any(|kind| kind.group == group)
    }

    /// Returns the schema of a custom resource, whose metadata this document describes.
    pub(crate) fn around<'a>(&'a self, schema: &'a Schema) -> Field<'a> {
        Field { document: self, schema: Some(schema) }
    }

    /// Returns `None` if the server does not describe this `apiVersion`.
    pub(crate) async fn fetch(server: &dyn Server, api_version: &str) -> Result<Option<Self>, ForecastError> {
        let group = api_version.split_once('/').map_or("", |(group, _)| group);
        // Any other group is that of a custom resource, whose lists are replaced as a whole.
        if group.contains('.') && group.rsplit('.').take(2).ne(["io", "k8s"]) {
            return Ok(Some(Self::default()));
        }
        let response = exchange(server, &Request::read(format!("/openapi/v3{}", root_of(api_version)))).await?;
        Ok(serde_json::from_slice(&response.body).ok())
    }

    /// Returns the schema of an object, if its kind takes a strategic merge patch.
    pub(crate) fn for_merging(&self, object: &Object) -> Option<Field<'_>> {
        let mut bodies = self.paths.values().filter_map(|path| path.patch.as_ref()?.request_body.as_ref());
        self.of(object).filter(|_| bodies.any(|body| body.content.contains_key(STRATEGIC)))
    }

    pub(crate) fn of(&self, object: &Object) -> Option<Field<'_>> {
        let version = object.api_version().rsplit('/').next();
        let fits = |kind: &GroupKind| {
            kind.kind == object.kind_name() && kind.group == object.group() && Some(&*kind.version) == version
        };
        let by_kind = self.by_kind.get_or_init(|| {
            let mut by_kind = HashMap::<_, Vec<_>>::new();
            for (name, schema) in &self.components.schemas {
                for kind in &schema.kinds {
                    by_kind.entry(kind.kind.clone()).or_default().push(name.clone());
                }
            }
            by_kind
        });
        let schema = by_kind
            .get(object.kind_name())?
            .iter()
            .map(|name| &self.components.schemas[name])
            .find(|schema| schema.kinds.iter().any(fits))?;
        Some(Field { document: self, schema: Some(schema) })
    }
}

impl<'a> Field<'a> {
    /// Returns the schema that it refers to, with the name of that type in Go.
    pub(crate) fn resolved(self) -> Option<(&'a str, &'a Schema)> {
        let schema = self.schema?;
        match schema.all_of.first().unwrap_or(schema).reference.trim_start_matches("#/components/schemas/") {
            "" => Some(("", schema)),
            name => Some((name.rsplit('.').next()?, self.document.components.schemas.get(name)?)),
        }
    }

    pub(crate) fn with(self, schema: &'a Schema) -> Self {
        self.document.around(schema)
    }

    pub(crate) fn metadata(self) -> Self {
        Self { schema: self.document.components.schemas.get("io.k8s.api.core.v1.ConfigMap"), ..self }.get("metadata")
    }

    /// Returns the schema of a member of a map, or `None` if the server drops that member.
    pub(crate) fn member(self, name: &str) -> Option<Self> {
        let (_, own) = self.resolved()?;
        let is_open = own.preserves_unknown || own.is_embedded || own.properties.is_empty();
        match (own.properties.get(name), &own.additional_properties) {
            (Some(schema), _) => Some(self.with(schema)),
            (None, Some(Additional::Schema(schema))) => Some(self.with(schema)),
            (None, any) => (is_open || any.is_some()).then_some(Self { schema: None, ..self }),
        }
    }

    pub(crate) fn names(self) -> impl Iterator<Item = &'a str> {
        self.resolved().into_iter().flat_map(|(_, schema)| schema.properties.keys()).map(String::as_str)
    }

    pub(crate) fn get(self, name: &str) -> Self {
        Self { schema: self.resolved().and_then(|(_, schema)| schema.properties.get(name)), ..self }
    }

    pub(crate) fn item(self) -> Self {
        Self { schema: self.resolved().and_then(|(_, schema)| schema.items.as_deref()), ..self }
    }

    pub(crate) fn has_strategy(self, name: &str) -> bool {
        self.schema.is_some_and(|schema| schema.patch_strategy.split(',').any(|strategy| strategy == name))
    }

    /// Returns the field by which the entries of a list are told apart. It is empty for a list of scalars.
    pub(crate) fn merge_key(self) -> &'a str {
        self.schema.map_or("", |schema| &schema.merge_key)
    }
}
