//! `konfidence push` (D11, D12, D107): of the files, or with `--project` of a service's image alone.

mod host;
mod markdown;
mod origin;

use clap::Args;
use konfidence_sdk::project::ProjectError;
use konfidence_sdk::project::operations::{Candidate, PushOutcome, PushRequest, Pushed};
use konfidence_sdk_application::services::Composition;
use konfidence_sdk_application::{Artifacts, Config, RenderedStage, shared_hosts, warnings};
use konfidence_sdk_core::promotion::split_vector;
use kube::ResourceExt;
use serde_json::{Value, json};

use self::host::Terminal;
use self::origin::OriginArgs;
use super::change::Change;
use super::config::{ConfigFile, FileArgs};
use super::images::{self, ImageArgs};
use super::values::{self, ValueArgs};
use super::{follow, source, usage};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::vector::{Reader, RegistryArgs};
use crate::wait::WaitArgs;
use crate::{name, wording};

/// Release a pushed application: store its manifests in the registry as a new vector
///
/// It renders every stage of konfidence.yaml, pins the images, and stores the result as one vector. The same input
/// gives the same vector, and no new release. It logs in to registries as Docker does. It prints the impact on each
/// stage, and with --wait it follows the vector through the stages, until one needs an approval.
///
/// With --project and --image it needs no files: it replaces that image in what the project's first stage serves. Such
/// pushes take turns, and later pushes keep their images.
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

impl Push {
    async fn run_for_git(self, cluster: &Cluster, reader: &Reader) -> Result<(), Failure> {
        if self.hotfix.is_some() || self.no_publish || self.markdown || self.values.is_given() {
            return Err(Failure::Usage(
                "this project is released through git: give only --image COMPONENT=TAG; a hotfix or a value is a commit of your own".into(),
            ));
        }
        let terminal = Terminal::new(&self, cluster, reader);
        let report = cluster.in_project(async |project| project.push(&self.request(), &terminal).await).await?;
        let vector = match (report.outcome, self.wait.limit()) {
            (PushOutcome::DryRun, _) => return self.report("these versions can be pushed; nothing was written".into()),
            (PushOutcome::AlreadyServed, _) => {
                complain("the first stage serves these versions already");
                report.vector
            }
            (_, Some(limit)) => {
                Box::pin(crate::git::follow::first_stage(
                    cluster,
                    reader,
                    report.vector,
                    self.images.replacements(),
                    limit,
                ))
                .await?
            }
            (_, None) => report.vector,
        };
        self.output
            .map_or_else(|| crate::format::say(&vector), |format| format.print(&serde_json::json!({"vector": vector})))
    }

    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        let reader = self.registry.reader()?;
        if self.project.is_none()
            && let Some(project) = crate::git::project_in(&self.file.path())?
        {
            self.cluster.namespace = Some(project.name);
            let cluster = self.cluster.connect().await?;
            return self.run_for_git(&cluster, &reader).await;
        }
        let files = self.files(&reader).await?;
        if let Some((file, line)) = files.as_ref().filter(|_| self.no_publish) {
            self.images.require_images()?;
            return self.only_store(line, render(file, line).await?, &reader).await;
        }
        let cluster = self.cluster.connect().await?;
        if files.is_none() && crate::git::is_set_up(&cluster).await {
            return self.run_for_git(&cluster, &reader).await;
        }
        self.images.require_images()?;
        let terminal = Terminal::new(&self, &cluster, &reader);
        let mut request = self.request();
        if let Some((file, line)) = files {
            let (stages, origin, ()) = tokio::join!(
                render(&file, &line),
                self.origin.read(&cluster, &file.folder),
                terminal.read_ahead(&line)
            );
            (request.files, request.origin) = (Some((line, stages?)), origin);
        } else {
            request.origin = self.origin.read(&cluster, "".as_ref()).await;
        }
        let pushing = cluster.in_project(async |project| match &self.hotfix {
            Some(stage) => project.hotfix(stage, &request, &terminal).await,
            None => project.push(&request, &terminal).await,
        });
        let outcome = match pushing.await.map(|report| report.pushed) {
            Ok(Some(pushed)) => Box::pin(self.conclude(&cluster, pushed)).await,
            Ok(None) => Ok(()),
            Err(ProjectError::Push(error)) => Err(terminal.failure(*error)),
            Err(ProjectError::Store(error)) => Err(cluster.read_failure(error)),
            Err(error) => Err(error.into()),
        };
        // A job needs the vector also if its release has failed.
        terminal.print_result().and(outcome)
    }

    /// Checks the options, sets the project, and returns the file with the line that is pushed, unless only images are.
    async fn files(&mut self, reader: &Reader) -> Result<Option<(ConfigFile, Config)>, Failure> {
        let has_images = self.images.is_given() || !self.forget_image.is_empty();
        // The checkout may have unfinished work, so a hotfix has its files only on request.
        if self.hotfix.is_some() && !self.with_files {
            if self.values.is_given() || !has_images {
                return Err(Failure::Usage(
                    "--hotfix releases the images of --image NAME=REF alone: add --with-files for files and values"
                        .into(),
                ));
            }
            self.project = self.project.take().or(self.cluster.namespace.take());
            if self.project.is_none() {
                let hinted = |why: Failure| why.within(|why| format!("{why}; or name the project with --project"));
                self.project = Some(self.file.load().map_err(hinted)?.config.project);
            }
        }
        if self.project.is_some() {
            self.cluster.namespace.clone_from(&self.project);
            let lack = "--project releases images alone: add --image NAME=REF, or --forget-image NAME";
            return if has_images { Ok(None) } else { Err(Failure::Usage(lack.into())) };
        }
        if self.file.is_absent() && self.images.is_given() && !self.with_files {
            let remedy = "name the project with --project to release an image alone, or the file with --file";
            return Err(Failure::Usage(format!("there is no konfidence.yaml here: {remedy}")));
        }
        let file = self.values.apply(self.file.load()?).await?;
        let line = match &self.hotfix {
            Some(stage) => file.config.line_with(stage).map_err(usage)?,
            None => file.config.line_from(self.stage.as_deref()).map_err(usage)?,
        };
        reader.admit(&line.repository("vector")?)?;
        self.cluster.namespace.get_or_insert_with(|| file.config.project.clone());
        Ok(Some((file, line)))
    }

    fn request(&self) -> PushRequest {
        let mut request = PushRequest::default();
        request.stage.clone_from(&self.stage);
        request.images = self.images.replacements().to_vec();
        request.forgotten_images.clone_from(&self.forget_image);
        request.version.clone_from(&self.version);
        request.patience = self.wait.limit();
        request.is_dry_run = self.dry_run;
        request.leaves_tags = self.no_pin;
        request.replaces = self.replace;
        request.allows_rolled_back = self.allow_rolled_back;
        request.accepts_adoption = self.skip_adoption_check;
        request
    }

    /// Runs `--no-publish`, which knows no project.
    async fn only_store(&self, line: &Config, stages: Vec<RenderedStage>, reader: &Reader) -> Result<(), Failure> {
        let composition = Composition::of_files(line, stages, None, self.images.replacements(), &[]).map_err(usage)?;
        composition.notes.iter().for_each(complain);
        composition.warnings.iter().map(|warning| format!("warning: {warning}")).for_each(complain);
        let digests = images::digests(line, &composition.unpinned, Some(reader).filter(|_| !self.no_pin)).await?;
        for (image, digest) in &digests {
            complain(format!("pinned {image} to {:.19}", digest.to_string()));
        }
        let artifacts = composition.unpinned.pin(&digests).pack(line, self.version.as_deref())?;
        self.report_stored(&artifacts, artifacts.push(&reader.registry, reader).await?)?;
        self.report(format!("a VectorTemplate can follow its application, {}", artifacts.application()))?;
        self.print(&self.data(&artifacts, &[]))
    }

    /// Reports what has become of the vector, and with `--wait` follows it.
    async fn conclude(&self, cluster: &Cluster, pushed: Pushed) -> Result<(), Failure> {
        let Candidate { pinned, artifacts, origin, template, .. } = &pushed.candidate;
        let of_hotfix = pinned.stages().iter().find(|stage| self.hotfix.as_deref() == Some(stage.name()));
        let stages = of_hotfix.map_or(pinned.stages(), std::slice::from_ref);
        let (project, name) = (&cluster.namespace, stages[0].name());
        let follow = async |vector: &str| {
            let Some(limit) = self.wait.limit() else { return Ok(()) };
            follow::release(cluster, (vector, pushed.retried.clone()), template, stages, limit, &|line| {
                self.report(line)
            })
            .await
        };
        match &pushed.outcome {
            PushOutcome::Published => {
                wording::adopt(cluster).await;
                let line = match &pushed.replaced {
                    Some(other) => Some(format!("aborted the rollout of {other} in {name}")),
                    None if self.replace || self.wait.limit().is_some() => None,
                    None => follow::rollout_before(cluster, &stages[0], &origin.vector).await,
                };
                line.into_iter().try_for_each(|line| self.report(line))?;
                follow(&origin.vector).await
            }
            PushOutcome::AlreadyServed => {
                self.report(format!("{} has that already, so nothing was pushed", origin.base))?;
                if self.hotfix.is_none() {
                    follow(&origin.base).await?;
                }
                self.print(&self.data(artifacts, &[]))
            }
            PushOutcome::Promoted(promotion) => {
                let promotion = promotion.name_any();
                self.report(format!("promotion {project}/{promotion} takes it to {name}, through that stage's gates"))?;
                follow(&origin.vector).await
            }
            PushOutcome::AwaitsPromotion(flow) => {
                let version = split_vector(&origin.vector).map_or(origin.vector.as_str(), |(_, version)| version);
                self.report(format!(
                    "{name}: it waits for a person who may promote: `konfidence promote {flow} {version} -n {project}`"
                ))
            }
            _ => Ok(()),
        }
    }

    /// Returns what `--output` prints of a vector that is not published.
    fn data(&self, artifacts: &Artifacts, changes: &[Change]) -> Value {
        let of_stage = |change: &Change| {
            let mut data = change.as_data();
            if self.dry_run {
                data["lines"] = change.difference().into();
            }
            data
        };
        json!({
            "vector": artifacts.vector().to_string(),
            "digest": artifacts.digest(),
            "application": artifacts.application().to_string(),
            "published": false,
            "stages": changes.iter().map(of_stage).collect::<Value>(),
        })
    }

    fn print(&self, data: &Value) -> Result<(), Failure> {
        self.output.map_or(Ok(()), |format| format.print(data))
    }

    fn report_stored(&self, artifacts: &Artifacts, is_new: bool) -> Result<(), Failure> {
        let deed = if is_new { "pushed" } else { "the registry already has" };
        self.report(format!("{deed} {} ({})", artifacts.vector(), artifacts.digest()))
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
