//! `konfidence vector show` (A86).

use clap::Args;
use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::registry::Reference;
use konfidence_sdk_core::registry::vector::{Component, Config};
use serde_json::{Value, json};

use super::source::{FORMS, Found, ReadArgs, Source};
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, say, say_lines};

/// Print the components of a vector as references with digests, and its config
#[derive(Args)]
pub(super) struct Show {
    #[arg(value_parser = Source::parse, help = FORMS)]
    vector: Source,

    /// Print it for programs
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    read: ReadArgs,
}

impl Show {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let reader = self.read.reader()?;
        let reference = match reader.find(&self.vector).await? {
            Found::Stored(reference) => reference,
            Found::InGit(vector, versions) => return show_versions(&vector, &versions, self.output),
        };
        let stored = reader.stored(&reference).await?;
        let content = &stored.vector.content;
        let config = content.config.as_ref().map(Config::value);
        if let Some(format) = self.output {
            let components = content.components.iter().map(|it| {
                json!({
                    "name": it.name, "version": it.version, "digest": it.digest, "reference": pinned(it, &reference),
                    "requested": it.requested, "artifactType": it.artifact_type,
                })
            });
            return format.print(&json!({
                "vector": reference.to_string(), "digest": stored.manifest.digest, "format": content.format,
                "content": content.digest(), "components": components.collect::<Value>(), "config": config,
            }));
        }
        say(format!("vector {reference}"))?;
        say(format!("digest {}", stored.manifest.digest))?;
        let row = |it: &Component| vec![it.name.clone(), it.version.clone(), pinned(it, &reference)];
        let rows: Vec<_> = content.components.iter().map(row).collect();
        say_lines(&format!("\n{}", columns(&["name", "version", "reference"].map(String::from), &rows)))?;
        config.map_or(Ok(()), |config| say_lines(&format!("\nconfig {config:#}")))
    }
}

/// Returns the reference of a component with the digest of its manifest. A plain one is written as a Pod names it.
fn pinned(component: &Component, vector: &Reference) -> String {
    if let Some(repository) = &component.repository {
        return format!("{repository}@{}", component.digest);
    }
    let beside = component.reference(vector);
    let pin =
        |beside: Reference| component.manifest.map_or_else(|| beside.clone(), |digest| beside.with_digest(digest));
    beside.map(pin).map(|reference| reference.to_string()).unwrap_or_default()
}

fn show_versions(vector: &str, versions: &Versions, output: Option<ObjectFormat>) -> Result<(), Failure> {
    if let Some(format) = output {
        let components: Value =
            versions.iter().map(|(name, version)| json!({"name": name, "version": version})).collect();
        return format.print(&json!({"vector": vector, "components": components}));
    }
    let rows: Vec<_> = versions.iter().map(|(name, version)| vec![name.into(), version.into()]).collect();
    say_lines(&columns(&["name", "version"].map(String::from), &rows))
}
