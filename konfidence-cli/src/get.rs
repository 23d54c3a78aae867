//! `konfidence get`: tables and whole objects of every kind.
//!
//! [`source`] reads one namespace, [`table`] formats rows, and [`watch`] follows changes.

mod source;
mod table;
mod watch;

use clap::{Args, ValueEnum};
use konfidence_sdk::project::ProjectError;
use konfidence_sdk::store::StoreError;
use serde_json::{Value, json};

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, data, say, say_lines};
use crate::kind::{Kind, What, WhatParser};
use crate::name;
use source::{Item, Listing, Source};
use table::Table;

/// List promotions, flows, stages, templates, landscapes, or upgrade plans and runs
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

    /// After the objects, show each change of them, until the command is interrupted
    #[arg(short, long)]
    watch: bool,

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

/// Prints objects in the requested format: once, or again for each change.
enum Printer {
    Table(Table),
    Names(Kind),
    /// One `List` of all objects.
    List(ObjectFormat),
    /// Each object as a document of its own.
    Each {
        format: ObjectFormat,
        has_printed: bool,
    },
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
        let namespaces = self.namespaces(&cluster).await?;
        let spans_namespaces = namespaces.len() > 1 || (self.all_namespaces && self.what.kind.is_namespaced());
        let mut read = Vec::new();
        for source in namespaces.into_iter().map(|namespace| self.source(namespace)) {
            match source.list(&cluster).await {
                // The object is in the namespace that was named, as kubectl would find it.
                Ok(listing) if read.is_empty() && self.name.is_some() && !listing.items.is_empty() => {
                    read.push((source, listing));
                    break;
                }
                Ok(listing) => read.push((source, listing)),
                Err(kube::Error::Api(denied)) if denied.code == 403 && !read.is_empty() => {
                    complain(format!("warning: {}", denied.message));
                }
                Err(error) => return Err(cluster.failure(error)),
            }
        }
        self.check_one(&cluster, &mut read)?;

        let mut printer = self.printer(spans_namespaces);
        let items: Vec<&Item> = read.iter().flat_map(|(_, listing)| &listing.items).collect();
        if items.is_empty() && matches!(printer, Printer::Table(_)) {
            complain(self.nothing(&cluster, spans_namespaces));
        }
        printer.print(&items)?;
        if self.watch { watch::follow(&cluster, read, printer).await } else { Ok(()) }
    }

    /// Returns the namespaces to read, where `None` is all. For stages these include the namespaces of the project's
    /// landscapes.
    async fn namespaces(&self, cluster: &Cluster) -> Result<Vec<Option<String>>, Failure> {
        if self.all_namespaces {
            return Ok(vec![None]);
        }
        let mut namespaces = vec![Some(cluster.namespace.clone())];
        if self.what.kind == Kind::Stages {
            match cluster.project().stage_namespaces().await {
                Ok(found) => {
                    found.problems.iter().for_each(|problem| complain(format!("warning: {problem}")));
                    namespaces.extend(found.by_landscape.into_values().map(Some));
                }
                // The stages of the namespace itself need no right on landscapes.
                Err(ProjectError::Store(StoreError::Forbidden { .. } | StoreError::NotServed { .. })) => {}
                Err(error) => return Err(cluster.read_failure(error)),
            }
        }
        Ok(namespaces)
    }

    fn source(&self, namespace: Option<String>) -> Source {
        let is_table = matches!(self.output, None | Some(Output::Wide));
        Source { kind: self.what.kind, namespace, name: self.name.clone(), config: self.config.clone(), is_table }
    }

    /// Where one object was named, keeps only the source that has it, and fails unless there is exactly one.
    fn check_one(&self, cluster: &Cluster, read: &mut Vec<(Source, Listing)>) -> Result<(), Failure> {
        let Some(name) = &self.name else { return Ok(()) };
        read.retain(|(_, listing)| !listing.items.is_empty());
        let (kind, namespace) = (self.what.kind, &cluster.namespace);
        match read.len() {
            1 => Ok(()),
            0 if kind.is_namespaced() => Err(Failure::NotFound(format!(
                "{} does not exist in namespace {namespace}: check name and namespace",
                kind.full_name(name)
            ))),
            0 => Err(Failure::NotFound(format!("{} does not exist: check its name", kind.full_name(name)))),
            _ => {
                let namespaces: Vec<_> = read.iter().filter_map(|(source, _)| source.namespace.as_deref()).collect();
                Err(Failure::Usage(format!(
                    "project {namespace} has several stages {name}: name one of the namespaces {} with -n",
                    namespaces.join(", ")
                )))
            }
        }
    }

    fn printer(&self, with_namespace: bool) -> Printer {
        let format = match self.output {
            Some(Output::Json) => ObjectFormat::Json,
            Some(Output::Yaml) => ObjectFormat::Yaml,
            Some(Output::Name) => return Printer::Names(self.what.kind),
            wide => return Printer::Table(Table::new(self.what.kind, wide.is_some(), with_namespace)),
        };
        if self.watch || self.name.is_some() {
            Printer::Each { format, has_printed: false }
        } else {
            Printer::List(format)
        }
    }

    /// Describes an empty result.
    fn nothing(&self, cluster: &Cluster, spans_namespaces: bool) -> String {
        let kind = self.what.kind.plural();
        if !self.what.kind.is_namespaced() {
            return format!("no {kind} in the cluster");
        }
        let of = self.config.as_ref().map_or_else(String::new, |config| format!(" of config {config}"));
        if self.all_namespaces {
            return format!("no {kind}{of} in any namespace");
        }
        let more = if spans_namespaces { " or in those of its landscapes" } else { "" };
        format!("no {kind}{of} in namespace {}{more}; -A looks in all namespaces", cluster.namespace)
    }
}

impl Printer {
    fn print(&mut self, items: &[&Item]) -> Result<(), Failure> {
        match self {
            Self::Table(_) if items.is_empty() => Ok(()),
            Self::Table(table) => say_lines(&table.render(items)),
            Self::Names(kind) => items.iter().try_for_each(|item| say(kind.full_name(&item.metadata.name))),
            Self::List(format) => {
                let items: Vec<&Value> = items.iter().map(|item| &item.object).collect();
                format.print(
                    &json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}, "items": items}),
                )
            }
            Self::Each { format, has_printed } => items.iter().try_for_each(|item| {
                if std::mem::replace(has_printed, true) && *format == ObjectFormat::Yaml {
                    data("---")?;
                }
                format.print(&item.object)
            }),
        }
    }
}
