//! Operations on configs: `konfidence suspend`, `resume` and `release`.

use clap::Args;
use konfidence_sdk::project::Place;
use konfidence_sdk::store::Key;
use konfidence_types::VectorPromotionConfig;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::warn;
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::name;
use crate::outcome::ResultArgs;
use crate::policy::Subject;
use crate::vector::request;

/// Arguments of the operations on a config.
#[derive(Args)]
pub(crate) struct ConfigArgs {
    /// The config
    #[arg(value_parser = name::config)]
    config: String,

    #[command(flatten)]
    app: AppArgs,

    #[command(flatten)]
    result: ResultArgs,
}

/// Arguments of `suspend` and `resume`.
#[derive(Args)]
pub(crate) struct SuspensionArgs {
    /// What to suspend or resume: an app (with --to), a flow by its name, template/NAME, or stage/NAME
    #[arg(value_name = "CONFIG", value_parser = suspendable)]
    config: Subject,

    #[command(flatten)]
    app: AppArgs,

    #[command(flatten)]
    result: ResultArgs,
}

fn suspendable(text: &str) -> Result<Subject, String> {
    let subject = |kind, name| Subject { kind, name, landscape: None };
    match text.split_once('/').map_or(Ok(Kind::Configs), |(kind, _)| Kind::parse(kind)) {
        Ok(Kind::Configs) => Ok(subject(Kind::Configs, name::config(text)?)),
        Ok(Kind::Templates) => Ok(subject(Kind::Templates, name::template(text)?)),
        Ok(Kind::Stages) => Subject::of(&[Kind::Stages])(text),
        _ => Err("NAME or config/NAME is expected, or stage/NAME, template/NAME, plan/NAME or run/NAME".into()),
    }
}

impl SuspensionArgs {
    /// Runs `konfidence suspend` or `konfidence resume`.
    pub(crate) async fn run(mut self, is_suspended: bool) -> Result<(), Failure> {
        self.app.locate(&mut self.config)?;
        if self.app.to.is_some() && (is_suspended || self.is_app_suspended().await?) {
            self.config.kind = Kind::Configs;
        }
        match self.config.kind {
            Kind::Templates => request::set_suspended(&self.result, &self.config.name, is_suspended).await,
            Kind::Stages => self.run_on_stage(is_suspended).await,
            _ => {
                let config = ConfigArgs { config: self.config.name, app: self.app, result: self.result };
                if is_suspended { config.suspend().await } else { config.resume().await }
            }
        }
    }

    async fn is_app_suspended(&self) -> Result<bool, Failure> {
        let cluster = self.result.cluster.connect().await?;
        let config = cluster.api::<VectorPromotionConfig>().get_opt(&self.app.config(&self.config.name)).await?;
        Ok(config.is_some_and(|config| config.spec.suspend == Some(true)))
    }

    async fn run_on_stage(&self, is_suspended: bool) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let stage = self.config.stage(&cluster).await?;
        let place = Place::from(&stage);
        if is_suspended {
            let (done, _) =
                cluster.decide("", async |project, request| project.suspend_stage(place, &request).await).await?;
            warn(&done.warnings);
            let end = format!("`konfidence resume stage/{} -n {}`", stage.name, stage.project);
            self.result.report(
                &*done.object,
                format!(
                    "drift correction is suspended in {stage} until {end}; each release still undoes changes by hand"
                ),
            )
        } else {
            let (done, _) =
                cluster.decide("", async |project, request| project.resume_stage(place, &request).await).await?;
            warn(&done.warnings);
            let effect = match self.app.to {
                Some(_) => "the controllers continue any commit or revert that was waiting for a person",
                None => "what it runs is applied again, which restores each field that the files set",
            };
            self.result.report(&*done.object, format!("{stage} is resumed: {effect}"))
        }
    }
}

impl ConfigArgs {
    /// Runs `konfidence suspend`.
    async fn suspend(self) -> Result<(), Failure> {
        let (cluster, key) = self.connect().await?;
        let done = cluster.decide("", async |project, request| project.suspend(key.name(), &request).await).await;
        let (done, _) = done.map_err(|failure| self.hinted(failure))?;
        warn(&done.warnings);
        let change = if done.changed { "suspended" } else { "was suspended already" };
        self.result.report(&*done.object, format!("config {key} {change}"))
    }

    /// Runs `konfidence resume`.
    async fn resume(self) -> Result<(), Failure> {
        let (cluster, key) = self.connect().await?;
        let done = cluster.decide("", async |project, request| project.resume(key.name(), &request).await).await;
        let (done, _) = done.map_err(|failure| self.hinted(failure))?;
        warn(&done.warnings);
        let change = if done.changed { "resumed" } else { "was not suspended" };
        self.result.report(&*done.object, format!("config {key} {change}"))
    }

    /// Runs `konfidence release`.
    pub(crate) async fn release(self) -> Result<(), Failure> {
        let (cluster, key) = self.connect().await?;
        let (done, _) =
            cluster.decide("", async |project, request| project.release(key.name(), &request).await).await?;
        warn(&done.warnings);
        self.result.report(&*done.object, format!("config {key} is no longer held"))
    }

    fn hinted(&self, failure: Failure) -> Failure {
        match failure {
            Failure::NotFound(why) if self.app.to.is_none() => Failure::NotFound(format!(
                "{why}; for a stage, write stage/{}, and for an app add --to STAGE",
                self.config
            )),
            other => other,
        }
    }

    async fn connect(&self) -> Result<(Cluster, Key<VectorPromotionConfig>), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let key = Key::new(&cluster.namespace, self.app.config(&self.config));
        Ok((cluster, key))
    }
}
