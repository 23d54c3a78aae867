//! `konfidence render`.

use clap::Args;
use konfidence_sdk::application::{Object, RenderedStage};

use super::config::FileArgs;
use super::images::ImageArgs;
use super::source;
use super::values::ValueArgs;
use crate::failure::Failure;
use crate::format::{complain, data};
use crate::name;
use crate::vector::RegistryArgs;

/// The comments before the two parts of an application with `sideBySide`.
const IN_PLACE: &str = "# In place: these objects exist once, and change only after the vector has passed its steps.\n";
const SIDE_BY_SIDE: &str = "# Side by side: these objects exist once for each vector. In the cluster, the pods also get hostAliases for these Services.\n";

/// Print the manifests that a stage of a pushed application would run
///
/// It needs no cluster, and without --pin no registry. What a chart generates is shown as `<generated>`. With `sideBySide`,
/// the objects that exist once for each vector come last.
#[derive(Args)]
pub(crate) struct Render {
    /// The stage [default: the first]
    #[arg(long, value_name = "NAME", value_parser = name::text)]
    stage: Option<String>,

    /// Also pin the images by digest, as `push` does
    #[arg(long)]
    pin: bool,

    #[command(flatten)]
    file: FileArgs,

    #[command(flatten)]
    values: ValueArgs,

    #[command(flatten)]
    images: ImageArgs,

    #[command(flatten)]
    registry: RegistryArgs,
}

impl Render {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let file = self.values.apply(self.file.load()?).await?;
        let all = &file.config.stages;
        let Some(index) = all.iter().position(|(name, _)| self.stage.as_ref().is_none_or(|wanted| wanted == name))
        else {
            let names: Vec<_> = all.iter().map(|(name, _)| name.as_str()).collect();
            return Err(Failure::Usage(format!(
                "{} has no stage {}: name one of {}",
                self.file.path().display(),
                self.stage.unwrap_or_default(),
                names.join(", ")
            )));
        };
        let stages = source::render_some(&file, &all[index..=index]).await?;
        super::values::check(&file, &stages)?;
        // Another stage may have the Deployment, and only all stages together show that a name is a mistake.
        let has_migrations = file.config.migrations.iter().all(|name| stages[0].plan().migrations.contains(name));
        if !has_migrations || !file.config.side_by_side.iter().all(|name| is_copied(&stages[0], name)) {
            source::render(&file).await?;
        }
        let reader = self.pin.then(|| self.registry.reader()).transpose()?;
        let pinned = self.images.pin(&file.config, stages, reader.as_ref()).await?;

        let stage = &pinned.stages()[0];
        for warning in stage.warnings() {
            complain(format!("warning: {warning}"));
        }
        let copied = stage.objects_side_by_side();
        print(if copied.is_empty() { "" } else { IN_PLACE }, &stage.objects_in_place())?;
        print(SIDE_BY_SIDE, &copied)
    }
}

fn is_copied(stage: &RenderedStage, deployment: &str) -> bool {
    stage.plan().layout.copy.as_ref().is_some_and(|copy| copy.deployments.contains_key(deployment))
}

/// Prints objects as YAML documents, with a comment before the first.
fn print(mut comment: &str, objects: &[Object]) -> Result<(), Failure> {
    for object in objects {
        let text = serde_saphyr::to_string(object.json()).map_err(Failure::other)?;
        data(format!("---\n{comment}{}", text.strip_suffix('\n').unwrap_or(&text)))?;
        comment = "";
    }
    Ok(())
}
