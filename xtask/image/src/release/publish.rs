//! The push of a built release's images and chart, with skopeo and Helm.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::names::{ImageReference, layout_file, reference_file};
use super::{chart, checksums};
use crate::command::output;
use crate::layout::sha256;
use crate::{Result, VERSION, Variant};

/// Pushes the release in `directory`. It may be repeated, but does not replace another image of the same version.
pub(super) fn run(directory: &Path, is_plain_http: bool) -> Result {
    checksums::verify(directory)?;
    // Both are checked before either is pushed, so that a version never has the images of two builds.
    let image = publishable(directory, Variant::Plain, is_plain_http)?;
    let git_image = publishable(directory, Variant::Git, is_plain_http)?;
    // The images come first, so that no published chart names an image that is missing.
    push_image(directory, &image, Variant::Plain, is_plain_http)?;
    push_image(directory, &git_image, Variant::Git, is_plain_http)?;

    let charts = image.registry.charts();
    let mut push = Command::new("helm");
    push.arg("push").arg(directory.join(chart::file_name())).arg(&charts);
    output(push.args(is_plain_http.then_some("--plain-http")))?;
    println!("published {charts}/konfidence:{VERSION}");
    Ok(())
}

fn tagged(image: &ImageReference, variant: Variant) -> String {
    format!("{}:{VERSION}{}", image.repository(), variant.suffix())
}

/// Returns the reference of an image in `directory`. Fails if the registry has another image under its tag.
fn publishable(directory: &Path, variant: Variant, is_plain_http: bool) -> Result<ImageReference> {
    let image: ImageReference = fs::read_to_string(directory.join(reference_file(variant)))?.trim().parse()?;
    let tagged = tagged(&image, variant);
    if let Some(other) = published_digest(&tagged, is_plain_http)?.filter(|digest| *digest != image.digest()) {
        return Err(format!("{tagged} is already published as {other}: release a new version").into());
    }
    Ok(image)
}

fn push_image(directory: &Path, image: &ImageReference, variant: Variant, is_plain_http: bool) -> Result {
    let tagged = tagged(image, variant);
    let layout = layout_file(variant);
    let mut copy = Command::new("skopeo");
    // The policy is about signatures of the source, which is a local file.
    copy.args(["--insecure-policy", "copy", "--all", "--preserve-digests"]);
    copy.args(is_plain_http.then_some("--dest-tls-verify=false"));
    output(copy.current_dir(directory).arg(format!("oci-archive:{layout}")).arg(format!("docker://{tagged}")))?;
    if published_digest(&tagged, is_plain_http)? != Some(image.digest()) {
        return Err(format!("the registry does not return {tagged} as {image}: use one that keeps OCI indexes").into());
    }
    println!("published {image}");
    Ok(())
}

/// Returns the digest of `tagged`, or `None` if it cannot be read.
///
/// Registries report a missing repository in different ways, some as a lack of rights. The push reports any other fault.
fn published_digest(tagged: &str, is_plain_http: bool) -> Result<Option<String>> {
    let mut inspect = Command::new("skopeo");
    inspect.args(["inspect", "--raw", "--retry-times=2"]).args(is_plain_http.then_some("--tls-verify=false"));
    let response = inspect.arg(format!("docker://{tagged}")).output();
    let response = response.map_err(|error| format!("cannot start skopeo: {error}"))?;
    Ok(response.status.success().then(|| format!("sha256:{}", sha256(&response.stdout))))
}
