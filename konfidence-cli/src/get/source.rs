//! The requests of `get` for one namespace, and their responses as whole objects or as rows of the server's table.

use std::sync::Arc;

use futures::StreamExt;
use futures::stream::BoxStream;
use http::HeaderValue;
use http::header::ACCEPT;
use kube::core::params::{GetParams, ListParams, WatchParams};
use kube::core::request::Error as RequestError;
use kube::core::{Request, WatchEvent};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cluster::{Cluster, names_no_object};
use crate::kind::Kind;

/// Requests a table from the server, so that its columns are those of the custom resource definitions and of kubectl.
const TABLE: HeaderValue = HeaderValue::from_static("application/json;as=Table;v=v1;g=meta.k8s.io,application/json");

/// The objects that `get` shows of one namespace, or of all.
pub(super) struct Source {
    pub(super) kind: Kind,
    pub(super) namespace: Option<String>,
    pub(super) name: Option<String>,
    /// The config whose promotions are shown.
    pub(super) config: Option<String>,
    pub(super) is_table: bool,
}

/// The objects of a [`Source`] at one moment.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) items: Vec<Item>,
    /// The version from which a watch continues. If it is empty, the watch begins with the present objects.
    pub(super) version: String,
}

/// One object: whole, or as a row.
#[derive(Default)]
pub(super) struct Item {
    pub(super) metadata: Metadata,
    /// `Null` for a row.
    pub(super) object: Value,
    pub(super) columns: Arc<[Column]>,
    pub(super) cells: Vec<String>,
}

/// A part of the metadata: the rest may be nested deeper than a `Value` can be, which would fail the whole table.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Metadata {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) resource_version: String,
}

#[derive(Clone, Deserialize)]
pub(super) struct Column {
    pub(super) name: String,
    #[serde(default)]
    pub(super) priority: i32,
}

/// Table of the server, `meta.k8s.io/v1`.
#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ServerTable {
    #[serde(default)]
    metadata: Metadata,
    /// A watch sends them with its first event only.
    column_definitions: Option<Vec<Column>>,
    rows: Option<Vec<Row>>,
}

#[derive(Clone, Deserialize)]
struct Row {
    cells: Vec<Value>,
    #[serde(default)]
    object: RowObject,
}

#[derive(Clone, Default, Deserialize)]
struct RowObject {
    metadata: Metadata,
}

/// The changes of a watch: the objects of each event, and whether they were deleted.
pub(super) type Changes = BoxStream<'static, kube::Result<(Vec<Item>, bool)>>;

impl Source {
    /// Reads the objects, in the order in which they are shown. A named object that does not exist gives none.
    pub(super) async fn list(&self, cluster: &Cluster) -> kube::Result<Listing> {
        let mut listing = match (self.read(cluster).await, &self.name) {
            (Err(kube::Error::Api(status)), Some(_)) if status.code == 404 && !names_no_object(&status) => {
                Listing::default()
            }
            // The version of one object may be too old to watch from.
            (read, Some(_)) => Listing { version: String::new(), ..read? },
            (read, None) => read?,
        };
        if self.kind == Kind::Promotions {
            // By name the tenth promotion would precede the second.
            listing.items.sort_by_cached_key(|item| {
                let config = item.field("Config", "/spec/vectorPromotionConfigName");
                (item.metadata.namespace.clone(), config, item.field("Sequence", "/spec/sequence").parse::<i64>().ok())
            });
        }
        Ok(listing)
    }

    async fn read(&self, cluster: &Cluster) -> kube::Result<Listing> {
        let request = self.negotiated(match &self.name {
            Some(name) => self.requests().get(name, &GetParams::default()),
            None => self.requests().list(&ListParams { field_selector: self.selector(), ..ListParams::default() }),
        })?;
        if self.is_table {
            let table: ServerTable = cluster.client.request(request).await?;
            return Ok(Listing {
                version: table.metadata.resource_version.clone(),
                items: table.items(&mut Arc::default()),
            });
        }
        let mut response: Value = cluster.client.request(request).await?;
        let version = text(&response["metadata"]["resourceVersion"]);
        let objects = match response.get_mut("items").and_then(Value::as_array_mut) {
            Some(items) if self.name.is_none() => std::mem::take(items),
            _ => vec![response],
        };
        Ok(Listing { items: objects.into_iter().map(Item::whole).collect(), version })
    }

    /// Watches the changes after `version`, until the server ends the watch.
    pub(super) async fn watch(&self, cluster: &Cluster, version: &str) -> kube::Result<Changes> {
        let params = WatchParams { field_selector: self.selector(), bookmarks: false, ..WatchParams::default() };
        let request = self.negotiated(self.requests().watch(&params, version))?;
        if self.is_table {
            let mut columns = Arc::default();
            changes(cluster, request, move |table: ServerTable| table.items(&mut columns)).await
        } else {
            changes(cluster, request, |object| vec![Item::whole(object)]).await
        }
    }

    fn requests(&self) -> Request {
        Request::new(self.kind.path(self.namespace.as_deref()))
    }

    fn selector(&self) -> Option<String> {
        let of_config = self.config.as_ref().map(|config| format!("spec.vectorPromotionConfigName={config}"));
        self.name.as_ref().map(|name| format!("metadata.name={name}")).or(of_config)
    }

    fn negotiated(
        &self,
        request: Result<http::Request<Vec<u8>>, RequestError>,
    ) -> kube::Result<http::Request<Vec<u8>>> {
        let mut request = request.map_err(kube::Error::BuildRequest)?;
        if self.is_table {
            request.headers_mut().insert(ACCEPT, TABLE);
        }
        Ok(request)
    }
}

async fn changes<T: Clone + DeserializeOwned + Send + 'static>(
    cluster: &Cluster,
    request: http::Request<Vec<u8>>,
    mut items: impl FnMut(T) -> Vec<Item> + Send + 'static,
) -> kube::Result<Changes> {
    let events = cluster.client.request_events::<T>(request).await?;
    let changes = events.map(move |event| match event? {
        WatchEvent::Added(object) | WatchEvent::Modified(object) => Ok((items(object), false)),
        WatchEvent::Deleted(object) => Ok((items(object), true)),
        WatchEvent::Bookmark(_) => Ok((Vec::new(), false)),
        WatchEvent::Error(status) => Err(kube::Error::Api(status)),
    });
    Ok(changes.boxed())
}

impl ServerTable {
    /// Returns the rows. `columns` are those of the last table, and are replaced if this one has any.
    fn items(self, columns: &mut Arc<[Column]>) -> Vec<Item> {
        if let Some(own) = self.column_definitions.filter(|own| !own.is_empty()) {
            *columns = own.into();
        }
        let item = |Row { cells, object }| {
            let cells = cells.iter().map(text).collect();
            Item { metadata: object.metadata, object: Value::Null, columns: columns.clone(), cells }
        };
        self.rows.into_iter().flatten().map(item).collect()
    }
}

impl Item {
    /// Removes `managedFields`, as kubectl does: they are long and of no use to a reader.
    fn whole(mut object: Value) -> Self {
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.remove("managedFields");
        }
        Self { metadata: Metadata::deserialize(&object["metadata"]).unwrap_or_default(), object, ..Self::default() }
    }

    /// Returns the cell of a row in `column`.
    pub(super) fn cell(&self, column: &str) -> Option<&str> {
        self.columns.iter().zip(&self.cells).find(|(it, _)| it.name == column).map(|(_, cell)| cell.as_str())
    }

    /// Returns a field that a row has in `column`, and a whole object at `pointer`.
    fn field(&self, column: &str, pointer: &str) -> String {
        self.cell(column).map(str::to_owned).or_else(|| self.object.pointer(pointer).map(text)).unwrap_or_default()
    }
}

/// Formats a cell.
fn text(cell: &Value) -> String {
    match cell {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deep_metadata_does_not_fail_a_row() {
        let deep = format!("{}{}", "[".repeat(140), "]".repeat(140));
        let row = r#"{"cells": [], "object": {"metadata": {"namespace": "bakery", "managedFields": DEEP}}}"#;
        let row: Row = serde_json::from_str(&row.replace("DEEP", &deep)).expect("a row");
        assert_eq!(row.object.metadata.namespace, "bakery");
    }
}
