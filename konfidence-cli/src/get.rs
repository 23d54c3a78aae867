//! `konfidence get`: tables and whole objects of every kind.

use clap::{Args, ValueEnum};
use http::HeaderValue;
use http::header::ACCEPT;
use kube::core::Request;
use kube::core::params::{GetParams, ListParams};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, complain, say, say_lines};
use crate::kind::{Kind, What, WhatParser};
use crate::name;

/// Requests a table from the server, so that its columns are those of the custom resource definitions and of kubectl.
const TABLE: HeaderValue = HeaderValue::from_static("application/json;as=Table;v=v1;g=meta.k8s.io,application/json");

/// Show promotions, configs, stages, templates, landscapes, or upgrade plans and runs
#[derive(Args)]
pub(crate) struct Get {
    /// A kind, or KIND/NAME
    #[arg(value_name = "KIND", value_parser = WhatParser, default_value = "promotions")]
    what: What,

    /// Name of one object [default: all objects]
    #[arg(value_parser = name::object)]
    name: Option<String>,

    /// Only the promotions of this config
    #[arg(long, value_name = "NAME", value_parser = name::config, conflicts_with = "name")]
    config: Option<String>,

    /// All namespaces
    #[arg(short = 'A', long, conflicts_with = "name")]
    all_namespaces: bool,

    /// Output format [default: a table]
    #[arg(short, long, value_enum)]
    output: Option<Output>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    /// Whole objects as JSON
    Json,
    /// Whole objects as YAML
    Yaml,
    /// Kind and name of each, as kubectl accepts them
    Name,
    /// A table with more columns
    Wide,
}

/// Table of the server, `meta.k8s.io/v1`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ServerTable {
    column_definitions: Vec<Column>,
    #[serde(default)]
    rows: Vec<Row>,
}

#[derive(Deserialize)]
struct Column {
    name: String,
    #[serde(default)]
    priority: i32,
}

#[derive(Deserialize)]
struct Row {
    cells: Vec<Value>,
    #[serde(default)]
    object: RowObject,
}

#[derive(Default, Deserialize)]
struct RowObject {
    metadata: RowMetadata,
}

/// Only the namespace: the rest may be nested deeper than a `Value` can be, which would fail the whole table.
#[derive(Default, Deserialize)]
struct RowMetadata {
    #[serde(default)]
    namespace: String,
}

impl Get {
    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        if let Some(name) = self.what.name.take() {
            if let Some(second) = &self.name {
                return Err(Failure::Usage(format!("{name:?} and {second:?} are two names: one object can be shown")));
            }
            if self.all_namespaces || self.config.is_some() {
                return Err(Failure::Usage(format!("{name:?} is one object: leave out -A and --config")));
            }
            self.name = Some(name);
        }
        if self.config.is_some() && self.what.kind != Kind::Promotions {
            return Err(Failure::Usage(format!(
                "{} have no config: --config is for promotions",
                self.what.kind.plural()
            )));
        }
        let cluster = self.cluster.connect().await?;
        match self.output {
            Some(Output::Json) => self.print_objects(&cluster, ObjectFormat::Json).await,
            Some(Output::Yaml) => self.print_objects(&cluster, ObjectFormat::Yaml).await,
            Some(Output::Name) => self.print_names(&cluster).await,
            Some(Output::Wide) => self.print_table(&cluster, true).await,
            None => self.print_table(&cluster, false).await,
        }
    }

    async fn print_objects(&self, cluster: &Cluster, format: ObjectFormat) -> Result<(), Failure> {
        let mut objects = self.objects(cluster).await?;
        match &self.name {
            Some(_) => objects.pop().map_or(Ok(()), |mut object| {
                without_managed_fields(&mut object);
                format.print(&object)
            }),
            None => format.print(&list_of(objects)),
        }
    }

    async fn print_names(&self, cluster: &Cluster) -> Result<(), Failure> {
        let objects = self.objects(cluster).await?;
        objects.iter().try_for_each(|object| say(self.what.kind.full_name(&text(&object["metadata"]["name"]))))
    }

    /// Returns the named object, or all in the order in which they are shown.
    async fn objects(&self, cluster: &Cluster) -> Result<Vec<Value>, Failure> {
        let response = cluster.client.request(self.request(cluster)?).await;
        let mut response: Value = response.map_err(|error| cluster.failure(error))?;
        if self.name.is_some() {
            return Ok(vec![response]);
        }
        let mut items = response.get_mut("items").and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default();
        if self.what.kind == Kind::Promotions {
            let field = |item: &Value, path: &str| item.pointer(path).map(text).unwrap_or_default();
            items.sort_by_cached_key(|item| {
                let sequence = item.pointer("/spec/sequence").and_then(Value::as_i64);
                (field(item, "/metadata/namespace"), field(item, "/spec/vectorPromotionConfigName"), sequence)
            });
        }
        Ok(items)
    }

    async fn print_table(&self, cluster: &Cluster, wide: bool) -> Result<(), Failure> {
        let mut table = fetch(cluster, self.request(cluster)?).await?;
        if table.rows.is_empty() {
            complain(self.nothing(cluster));
            return Ok(());
        }
        if self.what.kind == Kind::Promotions {
            table.sort_promotions();
        }
        say_lines(&table.render(wide, self.all_namespaces && self.what.kind.is_namespaced()))
    }

    fn request(&self, cluster: &Cluster) -> Result<http::Request<Vec<u8>>, Failure> {
        let namespace = (!self.all_namespaces).then_some(cluster.namespace.as_str());
        let requests = Request::new(self.what.kind.path(namespace));
        let mut all = ListParams::default();
        if let Some(config) = &self.config {
            all = all.fields(&format!("spec.vectorPromotionConfigName={config}"));
        }
        match &self.name {
            Some(name) => requests.get(name, &GetParams::default()),
            None => requests.list(&all),
        }
        .map_err(|error| Failure::Usage(error.to_string()))
    }

    /// Describes an empty result.
    fn nothing(&self, cluster: &Cluster) -> String {
        let kind = self.what.kind.plural();
        if !self.what.kind.is_namespaced() {
            return format!("no {kind} in the cluster");
        }
        let of = self.config.as_ref().map_or_else(String::new, |config| format!(" of config {config}"));
        if self.all_namespaces {
            return format!("no {kind}{of} in any namespace");
        }
        let hint = if self.what.kind == Kind::Stages { "; stages live in the namespaces of landscapes" } else { "" };
        format!("no {kind}{of} in namespace {}{hint}; -A looks in all namespaces", cluster.namespace)
    }
}

/// Returns the wide table of all promotions in the cluster's namespace.
pub(crate) async fn promotions(cluster: &Cluster) -> Result<String, Failure> {
    let requests = Request::new(Kind::Promotions.path(Some(&cluster.namespace)));
    Ok(fetch(cluster, requests.list(&ListParams::default()).map_err(Failure::other)?).await?.render(true, false))
}

async fn fetch(cluster: &Cluster, mut request: http::Request<Vec<u8>>) -> Result<ServerTable, Failure> {
    request.headers_mut().insert(ACCEPT, TABLE);
    cluster.client.request(request).await.map_err(|error| cluster.failure(error))
}

impl ServerTable {
    /// Sorts by namespace, config and sequence. By name the tenth promotion would precede the second.
    fn sort_promotions(&mut self) {
        let at = |name: &str| self.column_definitions.iter().position(|column| column.name == name);
        let (config, sequence) = (at("Config"), at("Sequence"));
        let cell = |row: &Row, at: Option<usize>| at.and_then(|at| row.cells.get(at)).cloned().unwrap_or_default();
        self.rows.sort_by_cached_key(|row| {
            let namespace = row.object.metadata.namespace.clone();
            (namespace, text(&cell(row, config)), cell(row, sequence).as_i64())
        });
    }

    /// Formats the columns that the table shows, `wide` or not, after one with the namespace if that is requested.
    fn render(&self, wide: bool, with_namespace: bool) -> String {
        let shown = |at: usize| wide || self.column_definitions.get(at).is_none_or(|column| column.priority == 0);
        let pick = |cells: &mut dyn Iterator<Item = String>| -> Vec<String> {
            cells.enumerate().filter(|(at, _)| shown(*at)).map(|(_, cell)| cell).collect()
        };
        let with_first = |first: String, mut cells: Vec<String>| {
            if with_namespace {
                cells.insert(0, first);
            }
            cells
        };
        let headers = pick(&mut self.column_definitions.iter().map(|column| column.name.clone()));
        let rows: Vec<Vec<String>> = self
            .rows
            .iter()
            .map(|row| with_first(row.object.metadata.namespace.clone(), pick(&mut row.cells.iter().map(text))))
            .collect();
        columns(&with_first("namespace".into(), headers), &rows)
    }
}

/// Returns objects as a `List`, as kubectl prints them.
fn list_of(mut items: Vec<Value>) -> Value {
    items.iter_mut().for_each(without_managed_fields);
    json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}, "items": items})
}

/// Removes `managedFields`, as kubectl does: they are long and of no use to a reader.
fn without_managed_fields(object: &mut Value) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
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
