//! The schemas of Kubernetes' own kinds, from a server's OpenAPI. They say how each list is merged.

use std::collections::HashMap;

use serde::Deserialize;

use super::ForecastError;
use super::port::{Request, Server, exchange, root_of};
use crate::object::Object;

/// The schemas of one group in one version.
#[derive(Deserialize, Default)]
pub(crate) struct Document {
    components: Components,
    #[serde(default)]
    paths: HashMap<String, Path>,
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
    content: serde_json::Map<String, serde_json::Value>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Schema {
    #[serde(rename = "$ref")]
    reference: String,
    all_of: Vec<Schema>,
    properties: HashMap<String, Schema>,
    items: Option<Box<Schema>>,
    #[serde(rename = "x-kubernetes-patch-strategy")]
    patch_strategy: String,
    #[serde(rename = "x-kubernetes-patch-merge-key")]
    merge_key: String,
    #[serde(rename = "x-kubernetes-group-version-kind")]
    kinds: Vec<GroupKind>,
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

pub(crate) const STRATEGIC: &str = "application/strategic-merge-patch+json";

impl Document {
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

    fn of(&self, object: &Object) -> Option<Field<'_>> {
        let version = object.api_version().rsplit('/').next();
        let fits = |kind: &GroupKind| {
            kind.kind == object.kind_name() && kind.group == object.group() && Some(&*kind.version) == version
        };
        let schema = self.components.schemas.values().find(|schema| schema.kinds.iter().any(fits))?;
        Some(Field { document: self, schema: Some(schema) })
    }
}

impl<'a> Field<'a> {
    fn resolved(self) -> Option<&'a Schema> {
        let schema = self.schema?;
        match schema.all_of.first().unwrap_or(schema).reference.rsplit_once('/') {
            Some((_, name)) => self.document.components.schemas.get(name),
            None => Some(schema),
        }
    }

    pub(crate) fn get(self, name: &str) -> Self {
        Self { schema: self.resolved().and_then(|schema| schema.properties.get(name)), ..self }
    }

    pub(crate) fn item(self) -> Self {
        Self { schema: self.resolved().and_then(|schema| schema.items.as_deref()), ..self }
    }

    pub(crate) fn has_strategy(self, name: &str) -> bool {
        self.schema.is_some_and(|schema| schema.patch_strategy.split(',').any(|strategy| strategy == name))
    }

    /// Returns the field by which the entries of a list are told apart. It is empty for a list of scalars.
    pub(crate) fn merge_key(self) -> &'a str {
        self.schema.map_or("", |schema| &schema.merge_key)
    }
}
