//! `konfidence push` (D11, D12, D107): of the files, or with `--project` of a service's image alone.

mod hotfix;
mod markdown;
mod origin;
mod services;
mod turn;

use clap::Args;
use futures::future::join_all;
use konfidence_sdk::application::services::{Base, Composition, hotfix_version};
use konfidence_sdk::application::{Artifacts, Config, Pinned, RenderedStage, shared_hosts, warnings};
use konfidence_sdk::policy::StageName;
use konfidence_types::pushes::Origin;
use serde_json::{Value, json};

use self::origin::OriginArgs;
use self::turn::{Place, Project};
use super::change::{self, Change, Content, Running};
use super::config::{ConfigFile, FileArgs};
use super::images::{self, ImageArgs};
use super::preflight::Handover;
use super::values::{self, ValueArgs};
use super::{follow, preflight, queue, source, usage};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, data, say};
use crate::vector::{Reader, RegistryArgs};
use crate::wait::WaitArgs;
use crate::{name, wording};

/// Render every stage of konfidence.yaml, pin the images, store one vector in the registry, and release it
///
/// The same input gives the same vector, and no new release. It logs in to registries as Docker does. It prints the impact on
/// each stage, and with --wait it follows the vector through the stages, until one needs an approval.
///
/// With --project and --image it needs no files: it replaces that image in what the project's first stage serves. Such pushes
/// take turns, and later pushes keep their images.
///
/// With --hotfix and --image it replaces that image in what a later stage serves, and asks for that stage's approval.
#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub(crate) struct Push {
    /// The version of the vector, such as 1.4.0 [default: a hash of its content]
    #[arg(long, value_parser = name::text)]
    version: Option<String>,

    /// Release only the images of --image into this project, from the vector that its first stage serves
    #[arg(long, value_name = "NAME", value_parser = name::namespace, conflicts_with_all = ["file", "no_publish", "skip_adoption_check", "ValueArgs"])]
    project: Option<String>,

    /// Push to this stage, which has `from: push`, and so to those that follow it [default: the first stage]
    #[arg(long, value_name = "NAME", value_parser = name::namespace)]
    stage: Option<String>,

    /// Release the images of --image to this stage alone, from the vector that it serves and through its gates
    #[arg(long, value_name = "STAGE", value_parser = name::namespace, conflicts_with_all = ["stage", "no_publish", "replace", "allow_rolled_back", "skip_adoption_check"])]
    hotfix: Option<String>,

    /// With --hotfix: also release the files of this checkout. The images that services have pushed stay as that stage has them
    #[arg(long, requires = "hotfix", conflicts_with = "project")]
    with_files: bool,

    /// Run the image that the files name again, in place of one that a service has pushed; may be repeated
    #[arg(long, value_name = "NAME", value_parser = name::text, conflicts_with = "no_publish")]
    forget_image: Vec<String>,

    /// Release also if that brings an image or files again to a stage which has rolled back from them, and needs no approval
    #[arg(long)]
    allow_rolled_back: bool,

    /// With --dry-run: print Markdown, for a comment on a pull request
    #[arg(long, requires = "dry_run", conflicts_with = "output")]
    markdown: bool,

    /// Only store the vector, which needs no cluster
    #[arg(long, conflicts_with = "wait")]
    no_publish: bool,

    /// Print the impact on every stage and the difference of its objects, and store nothing
    #[arg(long, conflicts_with_all = ["wait", "no_publish", "replace"])]
    dry_run: bool,

    /// Abort a rollout that is under way in the first stage, and take its place
    #[arg(long, conflicts_with = "no_publish")]
    replace: bool,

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
    values: ValueArgs,

    #[command(flatten)]
    images: ImageArgs,

    #[command(flatten)]
    origin: OriginArgs,

    #[command(flatten)]
    wait: WaitArgs,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

/// One vector that is ready to be stored.
struct Candidate {
    pinned: Pinned,
    artifacts: Artifacts,
    changes: Vec<Change>,
    origin: Origin,
    /// The name of the VectorTemplate to which it belongs.
    template: String,
}

impl Push {
    /// Runs the command. All that can be refused is checked before the first write.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        let reader = self.registry.reader()?;
        if let Some(stage) = self.hotfix.clone() {
            return Box::pin(self.push_hotfix(&stage, &reader)).await;
        }
        if let Some(project) = self.project.clone() {
            self.cluster.namespace = Some(project);
            return Box::pin(self.push_images(&self.cluster.connect().await?, &reader)).await;
        }
        if self.file.is_absent() && self.images.is_given() {
            let remedy = "name the project with --project to release an image alone, or the file with --file";
            return Err(Failure::Usage(format!("there is no konfidence.yaml here: {remedy}")));
        }
        let file = self.values.apply(self.file.load()?).await?;
        let line = file.config.line_from(self.stage.as_deref()).map_err(usage)?;
        reader.admit(&line.repository("vector")?)?;
        if self.no_publish {
            let composition = self.compose(&line, render(&file, &line).await?, None)?;
            let artifacts = self.pin(&line, composition, &reader).await?.pack(&line, self.version.as_deref())?;
            self.store(&artifacts, &reader).await?;
            self.report(format!("a VectorTemplate can follow its application, {}", artifacts.application()))?;
            return self.print_data(&artifacts, false, &[]);
        }
        self.cluster.namespace.get_or_insert_with(|| file.config.project.clone());
        Box::pin(self.push_files(&self.cluster.connect().await?, &reader, &file, &line)).await
    }

    /// Pushes the stages of `config`, which is a line of `file`.
    async fn push_files(
        &self,
        cluster: &Cluster,
        reader: &Reader,
        file: &ConfigFile,
        config: &Config,
    ) -> Result<(), Failure> {
        let mut project = Project::of_files(cluster, config).for_version(self.version.as_deref());
        let (stages, running, place, origin) = tokio::join!(
            render(file, config),
            running(cluster, reader, config),
            project.look(),
            self.origin.read(cluster, &file.folder)
        );
        let stages = stages?;
        // A push that the cluster cannot take must not wait for its turn first.
        let (passed, has_passed) = tokio::sync::oneshot::channel();
        let checking = async {
            let checked = Box::pin(preflight::require(cluster, config, &stages, self.skip_adoption_check)).await;
            _ = passed.send(checked.is_ok());
            checked
        };
        let preparing = async {
            if !self.dry_run && place.as_ref().is_ok_and(|place| place.is_shared()) && has_passed.await != Ok(true) {
                return Err(Failure::other("the cluster is not ready"));
            }
            let place = self.take_turn(&mut project, place?, &stages[0]).await?;
            let base = place.base_of_files(reader).await?;
            let composition = self.compose(config, stages.clone(), base.as_ref())?;
            Ok::<_, Failure>((
                self.candidate(config, composition, (&place, reader), Some(running), &origin).await?,
                place,
            ))
        };
        let (checked, prepared) = tokio::join!(checking, Box::pin(preparing));
        // What the cluster lacks also explains a template or a Stage that cannot be read.
        let (mut candidate, mut place) = match prepared {
            Ok(prepared) => prepared,
            Err(failure) => return Err(checked.err().unwrap_or(failure)),
        };
        if self.dry_run {
            self.show(&candidate, &place)?;
            return checked.and(self.require_consent_to_rolled_back(&candidate, &place).await);
        }
        let mut handovers = checked?;
        let mut retried = Vec::new();
        let is_published = loop {
            self.announce_and_store(&candidate, &place, cluster, reader).await?;
            let vector = &candidate.origin.vector;
            retried.extend(self.prepare_adoption(cluster, &stages, std::mem::take(&mut handovers), vector).await);
            if let Some(is_new) = project.publish(&place, &candidate.origin).await? {
                break is_new;
            }
            let next = project.look().await?;
            place = self.take_turn(&mut project, next, &stages[0]).await?;
            let composition = self.compose(config, stages.clone(), place.base_of_files(reader).await?.as_ref())?;
            candidate = self.candidate(config, composition, (&place, reader), None, &origin).await?;
        };
        self.conclude(cluster, &candidate, is_published, retried).await
    }

    fn compose(
        &self,
        config: &Config,
        stages: Vec<RenderedStage>,
        base: Option<&Base>,
    ) -> Result<Composition, Failure> {
        Composition::of_files(config, stages, base, self.images.replacements(), &self.forget_image).map_err(usage)
    }

    /// Waits for the turn of this push, if it is that of a service, or if services push to the project.
    async fn take_turn<'a>(
        &self,
        project: &mut Project<'a>,
        place: Place<'a>,
        first: &RenderedStage,
    ) -> Result<Place<'a>, Failure> {
        if self.dry_run || self.replace || (self.project.is_none() && !place.is_shared()) {
            return Ok(place);
        }
        Box::pin(project.await_turn(place, first, self.wait.limit())).await
    }

    async fn pin(&self, config: &Config, composition: Composition, reader: &Reader) -> Result<Pinned, Failure> {
        composition.notes.iter().for_each(complain);
        for warning in &composition.warnings {
            complain(format!("warning: {warning}"));
        }
        let resolved = images::digests(config, &composition.unpinned, Some(reader).filter(|_| !self.no_pin)).await?;
        for (image, digest) in &resolved {
            complain(format!("pinned {image} to {:.19}", digest.to_string()));
        }
        Ok(composition.unpinned.pin(&resolved))
    }

    /// Pins and packs a composition, and compares it with what runs. `read` is that, if it was read before any wait.
    async fn candidate(
        &self,
        config: &Config,
        composition: Composition,
        (place, reader): (&Place<'_>, &Reader),
        read: Option<Vec<Result<Running, Failure>>>,
        origin: &Origin,
    ) -> Result<Candidate, Failure> {
        let is_current =
            |read: &Vec<Result<Running, Failure>>| read[0].as_ref().is_ok_and(|first| first.vector == place.active);
        let reading = async {
            match read.filter(is_current) {
                Some(read) => read,
                None => running(place.cluster, reader, config).await,
            }
        };
        let (pinned, running) = tokio::join!(self.pin(config, composition, reader), reading);
        let pinned = pinned?;
        let mut artifacts = pinned.pack(config, self.version.as_deref())?;
        if let Some(stage) = &self.hotfix {
            let version = hotfix_version(artifacts.vector().version().unwrap_or_default(), stage);
            artifacts = pinned.pack(config, Some(&version))?;
        }
        let mut origin = origin.clone();
        origin.vector = artifacts.vector().to_string();
        origin.base.clone_from(&place.active);
        origin.composed = self.project.is_some();
        pinned.describe(&mut origin, &place.origins());
        let mut changes = compare(pinned.stages(), running, &origin.vector);
        changes.retain(|change| self.hotfix.as_ref().is_none_or(|stage| *stage == change.stage));
        Ok(Candidate { pinned, artifacts, changes, origin, template: config.template() })
    }

    async fn announce_and_store(
        &self,
        candidate: &Candidate,
        place: &Place<'_>,
        cluster: &Cluster,
        reader: &Reader,
    ) -> Result<(), Failure> {
        if self.replace {
            queue::require_right_to_replace(cluster, &candidate.pinned.stages()[0], &candidate.origin.vector).await?;
        }
        if self.project.is_some() || place.is_shared() {
            place.left_out(&candidate.origin).into_iter().for_each(complain);
        }
        self.require_consent_to_rolled_back(candidate, place).await?;
        announce(&candidate.changes);
        self.store(&candidate.artifacts, reader).await
    }

    /// Reports the publication, follows the vector, and prints the data.
    async fn conclude(
        &self,
        cluster: &Cluster,
        candidate: &Candidate,
        is_new: bool,
        retried: Vec<String>,
    ) -> Result<(), Failure> {
        let project = &cluster.namespace;
        self.report(if is_new {
            format!("published it to project {project}")
        } else {
            format!("it is the latest vector of project {project} already")
        })?;
        let outcome = Box::pin(self.follow(cluster, candidate, retried)).await;
        // A job needs the vector also if its release has failed.
        self.print_data(&candidate.artifacts, is_new, &candidate.changes)?;
        outcome
    }

    async fn store(&self, artifacts: &Artifacts, reader: &Reader) -> Result<(), Failure> {
        let is_new = artifacts.push(&reader.registry, reader).await?;
        let deed = if is_new { "pushed" } else { "the registry already has" };
        self.report(format!("{deed} {} ({})", artifacts.vector(), artifacts.digest()))
    }

    /// Makes the writes that first releases need, and returns the stages in which one has retried `vector`.
    async fn prepare_adoption(
        &self,
        cluster: &Cluster,
        stages: &[RenderedStage],
        handovers: Vec<Handover>,
        vector: &str,
    ) -> Vec<String> {
        for handover in handovers {
            handover.prepare(cluster).await;
        }
        let mut retried = Vec::new();
        // The deployer compares an adoption too, and would stop the vector.
        for name in stages.iter().map(RenderedStage::name).filter(|_| self.skip_adoption_check) {
            let stage = StageName::new(&cluster.namespace, name, name);
            let accepting = cluster
                .act(async |author, _, policies| Ok(policies.accept_adoption(&stage, vector, &author.name).await?));
            match Box::pin(accepting).await {
                Ok((done, _)) if done.changed && done.object.spec.vector == vector => retried.push(name.to_owned()),
                Ok(_) => {}
                Err(why) => complain(format!(
                    "warning: --skip-adoption-check does not reach stage {name} ({why}): if its first release would lose \
                     anything there, it stops until an approver accepts that"
                )),
            }
        }
        retried
    }

    /// Deals with a rollout that comes first, and with `--wait` waits for the release.
    async fn follow(&self, cluster: &Cluster, candidate: &Candidate, retried: Vec<String>) -> Result<(), Failure> {
        let stages = candidate.pinned.stages();
        let vector = &candidate.origin.vector;
        wording::adopt(cluster).await;
        // The vector is published already, so no other that has waited can take the place.
        let line = match self.wait.limit() {
            _ if self.replace => queue::replace(cluster, &stages[0], vector).await?,
            Some(_) => None,
            None => queue::wait(cluster, &stages[0], vector).await,
        };
        line.into_iter().try_for_each(|line| self.report(line))?;
        let Some(limit) = self.wait.limit() else { return Ok(()) };
        follow::release(cluster, (vector, retried), &candidate.template, stages, limit, &|line| self.report(line)).await
    }

    /// Prints the result of `--dry-run`.
    fn show(&self, Candidate { artifacts, changes, origin, .. }: &Candidate, place: &Place<'_>) -> Result<(), Failure> {
        if self.markdown {
            return data(markdown::comment(&place.cluster.namespace, &origin.commit, changes));
        }
        if self.output.is_some() {
            return self.print_data(artifacts, false, changes);
        }
        changes.iter().flat_map(Change::in_full).try_for_each(say)?;
        say(format!("{} was not stored", artifacts.vector()))
    }

    fn print_data(&self, artifacts: &Artifacts, is_published: bool, changes: &[Change]) -> Result<(), Failure> {
        let Some(format) = self.output else { return Ok(()) };
        let of_stage = |change: &Change| {
            let mut data = change.as_data();
            if self.dry_run {
                data["lines"] = change.difference().into();
            }
            data
        };
        format.print(&json!({
            "vector": artifacts.vector().to_string(),
            "digest": artifacts.digest(),
            "application": artifacts.application().to_string(),
            "published": is_published,
            "stages": changes.iter().map(of_stage).collect::<Value>(),
        }))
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

/// Renders and checks all stages of `file`, and returns those of its `line`.
async fn render(file: &ConfigFile, line: &Config) -> Result<Vec<RenderedStage>, Failure> {
    let mut stages = source::render(file).await?;
    values::check(file, &stages)?;
    // The vector of one line cannot show that it takes the host of another.
    if line.stages.len() < stages.len() {
        shared_hosts(&stages).pop().map_or(Ok(()), |conflict| Err(Failure::Other(conflict)))?;
    }
    for stage in &stages {
        complain(format!("rendered {}: {} objects", stage.name(), stage.objects().len()));
    }
    for warning in warnings(&stages) {
        complain(format!("warning: {warning}"));
    }
    stages.retain(|stage| line.stages.iter().any(|(name, _)| name == stage.name()));
    Ok(stages)
}

/// Reads what runs in each stage.
async fn running(cluster: &Cluster, reader: &Reader, config: &Config) -> Vec<Result<Running, Failure>> {
    join_all(config.stages.iter().map(|(name, _)| Running::in_stage(cluster, reader, name))).await
}

/// Compares each stage with what runs there. One whose active vector cannot be read gets a warning, and holds up no release.
fn compare(stages: &[RenderedStage], running: Vec<Result<Running, Failure>>, vector: &str) -> Vec<Change> {
    let mut changes = Vec::new();
    for (stage, running) in stages.iter().zip(running) {
        match running {
            Ok(running) => changes.push(Change::new(stage.name(), running, vector, Content::of(stage))),
            Err(why) => complain(format!("warning: the impact on {} is not known: {why}", stage.name())),
        }
    }
    changes
}

fn announce(changes: &[Change]) {
    for change in changes {
        for remark in change.remarks() {
            complain(format!("warning: in stage {}, {remark}", change.stage));
        }
    }
    change::in_brief(changes).into_iter().for_each(complain);
}
