//! `konfidence push` (D11, D12).

use clap::Args;
use futures::future::join_all;
use konfidence_sdk::application::setup::TEMPLATE;
use konfidence_sdk::application::{Pinned, RenderedStage, warnings};
use konfidence_sdk::store::Key;
use serde_json::json;

use super::config::{ConfigFile, FileArgs};
use super::images::ImageArgs;
use super::{diff, follow, preflight, source};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::name;
use crate::vector::{Reader, RegistryArgs};
use crate::wait::WaitArgs;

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
        let file = self.file.load()?;
        let reader = self.registry.reader()?;
        reader.admit(&file.config.repository("vector")?)?;
        self.cluster.namespace.get_or_insert_with(|| file.config.project.clone());
        let cluster = if self.no_publish { None } else { Some(self.cluster.connect().await?) };

        let pinned = self.render(&file, &reader).await?;
        let stages = pinned.stages();
        let artifacts = pinned.pack(&file.config, self.version.as_deref())?;
        let mut handovers = Vec::new();
        if let Some(cluster) = &cluster {
            let checks = Box::pin(preflight::require(cluster, stages, self.skip_adoption_check));
            let warnings = join_all(stages.iter().map(|stage| diff::warn_of_change(cluster, &reader, stage)));
            let (checked, _) = tokio::join!(checks, warnings);
            handovers = checked?;
        }

        let is_new = artifacts.push(&reader.registry, &reader).await?;
        let vector = artifacts.vector().to_string();
        let application = artifacts.application().to_string();
        let digest = artifacts.digest();
        self.report(format!("{} {vector} ({digest})", if is_new { "pushed" } else { "the registry already has" }))?;
        let mut is_published = false;
        let mut outcome = Ok(());
        if let Some(cluster) = &cluster {
            for handover in handovers {
                handover.prepare(cluster).await;
            }
            is_published = self.publish(cluster, &vector).await?;
            outcome = Box::pin(self.follow(cluster, stages, &vector)).await;
        } else {
            self.report(format!("a VectorTemplate can follow its application, {application}"))?;
        }
        // A job needs the vector also if its release has failed.
        if let Some(format) = self.output {
            format.print(
                &json!({"vector": vector, "digest": digest, "application": application, "published": is_published}),
            )?;
        }
        outcome
    }

    async fn render(&self, file: &ConfigFile, reader: &Reader) -> Result<Pinned, Failure> {
        let stages = source::render(file).await?;
        for stage in &stages {
            complain(format!("rendered {}: {} objects", stage.name(), stage.objects().len()));
        }
        for warning in warnings(&stages) {
            complain(format!("warning: {warning}"));
        }
        let pinned = self.images.pin(&file.config, stages, Some(reader).filter(|_| !self.no_pin)).await?;
        for image in pinned.images() {
            complain(format!("pinned {} to {:.19}", image.requested, image.digest.to_string()));
        }
        Ok(pinned)
    }

    /// Makes `vector` the latest of the project, and returns whether it was another before.
    async fn publish(&self, cluster: &Cluster, vector: &str) -> Result<bool, Failure> {
        let project = &cluster.namespace;
        let is_new = cluster.promotions().publish(&Key::new(project, TEMPLATE), vector).await?.changed;
        self.report(if is_new {
            format!("published it to project {project}")
        } else {
            format!("it is the latest vector of project {project} already")
        })?;
        Ok(is_new)
    }

    /// Waits for the release with `--wait`, and otherwise only says if another one comes first.
    async fn follow(&self, cluster: &Cluster, stages: &[RenderedStage], vector: &str) -> Result<(), Failure> {
        match self.wait.limit() {
            Some(limit) => follow::release(cluster, stages, vector, limit, &|line| self.report(line)).await,
            None => follow::queue(cluster, &stages[0], vector).await.map_or(Ok(()), |line| self.report(line)),
        }
    }

    /// Prints a line about the result. With `--output`, standard output has only the data.
    fn report(&self, line: String) -> Result<(), Failure> {
        if self.output.is_none() {
            return say(line);
        }
        complain(line);
        Ok(())
    }
}
