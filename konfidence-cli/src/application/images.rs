//! The option `--image`, and the digests of an application's images (D9).

use std::collections::BTreeMap;

use clap::Args;
use konfidence_sdk::project::operations::digests_of;
use konfidence_sdk::registry::Digest;
use konfidence_sdk_application::{Config, Pinned, RenderedStage, Unpinned, parse_image};

use super::usage;
use crate::failure::Failure;
use crate::vector::Reader;

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(super) struct ImageArgs {
    /// Run REF in place of an image; NAME is the image as the files have it, or its repository, or the last part of that
    ///
    /// For a project that is released through git, write COMPONENT=TAG.
    #[arg(long = "image", value_name = "NAME=REF", value_parser = replacement)]
    replacements: Vec<(String, String)>,
}

fn replacement(text: &str) -> Result<(String, String), String> {
    let (name, image) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("NAME=REF is expected")?;
    // A project that is released through git takes a tag or a chart's version alone.
    parse_image(image).or_else(|why| parse_image(&format!("image:{}", image.replace('+', "_"))).map_err(|_| why))?;
    Ok((name.to_owned(), image.to_owned()))
}

impl ImageArgs {
    /// Replaces the images of the stages, and with a `reader` also pins them.
    pub(super) async fn pin(
        &self,
        config: &Config,
        stages: Vec<RenderedStage>,
        reader: Option<&Reader>,
    ) -> Result<Pinned, Failure> {
        self.require_images()?;
        let unpinned = Unpinned::new(config, stages, &self.replacements).map_err(usage)?;
        let digests = digests(config, &unpinned, reader).await?;
        Ok(unpinned.pin(&digests))
    }

    /// Refuses a tag that stands without its image.
    pub(super) fn require_images(&self) -> Result<(), Failure> {
        for (name, image) in &self.replacements {
            parse_image(image).map_err(|why| Failure::Usage(format!("--image {name}={image}: {why}")))?;
        }
        Ok(())
    }

    pub(super) fn replacements(&self) -> &[(String, String)] {
        &self.replacements
    }

    pub(super) fn is_given(&self) -> bool {
        !self.replacements.is_empty()
    }
}

/// Looks up the digests that `unpinned` lacks. Without a `reader` there are none.
pub(super) async fn digests(
    config: &Config,
    unpinned: &Unpinned,
    reader: Option<&Reader>,
) -> Result<BTreeMap<String, Digest>, Failure> {
    let Some(reader) = reader else { return Ok(BTreeMap::new()) };
    Ok(digests_of(config, unpinned, (&reader.registry, reader)).await?)
}
