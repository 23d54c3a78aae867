//! `konfidence push` (D11, D12).

use std::collections::BTreeSet;

use clap::Args;
use futures::future::{join_all, try_join_all};
use konfidence_sdk::registry::{Logins, RegistryExt};
use konfidence_sdk::store::Key;
use serde_json::json;

use super::artifacts::{self, Upload, Uploads};
use super::config::{Config, FileArgs};
use super::images::ImageArgs;
use super::source::{self, Rendered, values};
use super::{diff, follow, preflight};
use crate::cluster::ClusterArgs;
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::name;
use crate::vector::{Reader, RegistryArgs};
use crate::wait::WaitArgs;

/// The name of the VectorTemplate that `setup.yaml` has.
pub(super) const TEMPLATE: &str = "application";

/// Render every stage of konfidence.yaml, pin the images, store one vector in the registry, and release it
///
/// The same input gives the same vector, and no new release. It logs in to registries as Docker does. With --wait it follows
/// the vector through the stages, until one needs an approval.
#[derive(Args)]
pub(crate) struct Push {
    /// The version of the vector, such as 1.4.0 [default: a hash of its content]
    #[arg(long, value_parser = name::text)]
    version: Option<String>,

    /// Only store the vector, which needs no cluster
    #[arg(long, conflicts_with = "wait")]
    no_publish: bool,

    /// Leave the tags of all images as they are, and do not check that they exist
    #[arg(long)]
    no_pin: bool,

    /// Release also if a running installation would lose values or objects, or cannot be read
    #[arg(long)]
    skip_adoption_check: bool,

    /// Print the result as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    file: FileArgs,

    #[command(flatten)]
    images: ImageArgs,

    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Push {
    /// Runs the command. All that can be refused is checked before the first write.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        let (config, reader) = (self.file.load()?, self.registry.reader()?);
        reader.admit(&config.repository("vector").map_err(Failure::Other)?)?;
        self.cluster.namespace.get_or_insert_with(|| config.project.clone());
        let cluster = if self.no_publish { None } else { Some(self.cluster.connect().await?) };

        let mut stages = source::render(&config, None)?;
        for it in &stages {
            complain(format!("rendered {}: {} objects", it.stage, it.objects.len()));
        }
        for warning in &warnings(&config, &stages) {
            complain(format!("warning: {warning}"));
        }
        let images = self.images.pin(&config, &mut stages, Some(&reader).filter(|_| !self.no_pin)).await?;
        for it in &images {
            complain(format!("pinned {} to {:.19}", it.requested, it.digest.to_string()));
        }
        let uploads = artifacts::build(&config, &stages, images, self.version.as_deref()).map_err(Failure::Other)?;
        let adoptions = match &cluster {
            Some(cluster) => {
                let warning = join_all(stages.iter().map(|stage| diff::warn_of_change(cluster, &reader, stage)));
                Box::pin(async {
                    tokio::join!(preflight::require(cluster, &stages, self.skip_adoption_check), warning).0
                })
                .await?
            }
            None => Vec::new(),
        };

        let is_new = store(&reader, &uploads).await?;
        let (vector, application) = (uploads.vector.reference.to_string(), uploads.application.reference.to_string());
        let digest = uploads.vector.artifact.digest();
        let mut result = json!({"vector": vector, "digest": digest, "application": application, "published": false});
        let tell = |line: String| {
            if self.output.is_some() {
                complain(line);
                Ok(())
            } else {
                say(line)
            }
        };
        tell(format!("{} {vector} ({digest})", if is_new { "pushed" } else { "the registry already has" }))?;
        let mut outcome = Ok(());
        if let Some(cluster) = &cluster {
            for adoption in adoptions {
                adoption.prepare(cluster).await;
            }
            let published =
                cluster.promotions().publish(&Key::new(&cluster.namespace, TEMPLATE), &vector).await?.changed;
            result["published"] = published.into();
            let project = &cluster.namespace;
            tell(if published {
                format!("published it to project {project}")
            } else {
                format!("it is the latest vector of project {project} already")
            })?;
            if let Some(limit) = self.wait.limit() {
                outcome = Box::pin(follow::release(cluster, &stages, &vector, limit, &tell)).await;
            } else if let Some(line) = follow::queue(cluster, &stages[0], &vector).await {
                tell(line)?;
            }
        } else {
            tell(format!("a VectorTemplate can follow its application, {application}"))?;
        }
        self.output.map_or(Ok(()), |format| format.print(&result)).and(outcome)
    }
}

/// Stores what the registry lacks, and returns whether the vector is new.
async fn store(reader: &Reader, uploads: &Uploads) -> Result<bool, Failure> {
    let all: Vec<_> = uploads.charts.iter().chain([&uploads.application, &uploads.vector]).collect();
    let is_missing = async |Upload { reference, artifact }: &Upload| match reader
        .registry
        .find(&reader.location(reference).for_push(), &reference.tag().unwrap_or_default())
        .await?
    {
        Some(digest) if digest != artifact.digest() => Err(Failure::Refused(format!(
            "{reference} exists with other content, and never changes: use another --version"
        ))),
        found => Ok(found.is_none()),
    };
    let missing = try_join_all(all.iter().map(|upload| is_missing(upload))).await?;
    let missing: Vec<_> =
        all.into_iter().zip(missing).filter_map(|(upload, is_missing)| is_missing.then_some(upload)).collect();
    try_join_all(
        missing.iter().map(async |it| reader.registry.push_blobs(&reader.location(&it.reference), &it.artifact).await),
    )
    .await?;
    for Upload { reference, artifact } in &missing {
        reader
            .registry
            .push_manifest(&reader.location(reference).for_push(), &artifact.manifest, reference.tag().as_deref())
            .await?;
    }
    Ok(!missing.is_empty())
}

/// Returns the warnings of all stages, each once, and one about the secrets that reach the registry (D8).
pub(super) fn warnings(config: &Config, stages: &[Rendered]) -> BTreeSet<String> {
    let mut exposed = BTreeSet::new();
    for stage in stages {
        let has_values = |secret: &serde_json::Value| {
            ["data", "stringData"].iter().any(|field| secret[field].as_object().is_some_and(|it| !it.is_empty()))
        };
        let secrets = stage.objects.iter().filter(|it| it.is("", &["Secret"]) && !it.varies && has_values(&it.json));
        exposed.extend(secrets.map(super::objects::Object::title));
        for (keys, value) in stage.plan.chart.iter().flat_map(|chart| values::leaves(&chart.values)) {
            let last = keys.last().map(|key| key.to_lowercase()).unwrap_or_default();
            let is_secret =
                ["password", "token", "secretkey", "apikey", "privatekey"].iter().any(|word| last.ends_with(word));
            exposed.extend(
                (is_secret && value.as_str().is_some_and(|it| !it.is_empty()))
                    .then(|| format!("the value {}", values::path(&keys))),
            );
        }
    }
    let remedy = match config.chart {
        Some(_) => "to keep a value out, name its path in the stage's `secrets`",
        None => "to keep a Secret out, create it in the stage's namespace instead",
    };
    let exposed = (!exposed.is_empty()).then(|| {
        format!(
            "whoever can read the registry can read {}, as they stand in the files: {remedy}",
            Vec::from_iter(exposed).join(", ")
        )
    });
    stages.iter().flat_map(|stage| stage.warnings.clone()).chain(exposed).collect()
}
