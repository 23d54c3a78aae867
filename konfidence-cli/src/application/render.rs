//! `konfidence render`.

use clap::Args;

use super::config::FileArgs;
use super::images::ImageArgs;
use super::layout::copy;
use super::source;
use crate::failure::Failure;
use crate::format::{complain, data};
use crate::name;
use crate::vector::RegistryArgs;

/// The comments before the two parts of an application with `sideBySide`.
const PARTS: [&str; 2] = [
    "# In place: these objects exist once, and change only after the vector has passed its steps.\n",
    "# Side by side: these objects exist once for each vector. In the cluster, the pods also get hostAliases for these Services.\n",
];

/// Print the objects that a stage would run, from konfidence.yaml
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
    images: ImageArgs,

    #[command(flatten)]
    registry: RegistryArgs,
}

impl Render {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let config = self.file.load()?;
        let names: Vec<_> = config.stages.0.iter().map(|(name, _)| name.as_str()).collect();
        let wanted = self.stage.as_deref().or(names.first().copied()).unwrap_or_default();
        if !names.contains(&wanted) {
            let (file, names) = (self.file.path(), names.join(", "));
            return Err(Failure::Usage(format!("{} has no stage {wanted}: name one of {names}", file.display())));
        }
        let mut stages = source::render(&config, Some(wanted))?;
        // Another stage may have the Deployment, and only all stages together show that a name is a mistake.
        let is_copied =
            |name: &String| stages[0].plan.layout.copy.as_ref().is_some_and(|it| it.deployments.contains_key(name));
        if !config.side_by_side.iter().all(is_copied) {
            source::render(&config, None)?;
        }
        let reader = self.pin.then(|| self.registry.reader()).transpose()?;
        self.images.pin(&config, &mut stages, reader.as_ref()).await?;
        for stage in stages {
            stage.warnings.iter().for_each(|warning| complain(format!("warning: {warning}")));
            let copied = copy::objects(&stage);
            let titles = if copied.is_empty() { ["", ""] } else { PARTS };
            for (title, objects) in titles.into_iter().zip([copy::rest(&stage), copied]) {
                for (index, object) in objects.iter().enumerate() {
                    let text = serde_saphyr::to_string(&object.json).map_err(Failure::other)?;
                    data(format!(
                        "---\n{}{}",
                        if index == 0 { title } else { "" },
                        text.strip_suffix('\n').unwrap_or(&text)
                    ))?;
                }
            }
        }
        Ok(())
    }
}
