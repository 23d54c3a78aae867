//! The layers of sources and artifacts: tar archives with gzip, read and written in memory (K88).

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path};

use flate2::Compression;
use konfidence_sdk_core::registry::archive::{self, Owner};
use konfidence_sdk_core::text::decode;

use super::{MAX_BYTES, yaml};

/// Texts by file name.
pub(super) type Files = BTreeMap<String, String>;

/// Checks the size and the paths of a chart before Helm gets it.
pub(super) fn check(layer: &[u8]) -> Result<(), String> {
    entries(layer, |_, _| Ok(()))
}

/// The manifests of a source.
#[derive(Default)]
pub(super) struct Found {
    /// YAML, by path.
    pub(super) files: Files,
    /// The paths of those in subfolders that were not read.
    pub(super) ignored: Vec<String>,
}

/// Returns the YAML and JSON files at the top of a source, and with `recurse` those in its subfolders.
pub(super) fn manifests(layer: &[u8], recurse: bool) -> Result<Found, String> {
    let mut found = Found::default();
    entries(layer, |elements, content| {
        let (Some((name, folders)), path) = (elements.split_last(), elements.join("/")) else { return Ok(()) };
        // macOS stores the attributes of a file beside it, under its name with this prefix.
        if name.starts_with("._") || folders.iter().any(|folder| folder.starts_with('.')) {
            return Ok(());
        }
        let extension = name.rsplit_once('.').map(|it| it.1).filter(|it| ["yaml", "yml", "json"].contains(it));
        if !recurse && !folders.is_empty() {
            found.ignored.extend(extension.map(|_| path));
            return Ok(());
        }
        if name.ends_with("Chart.yaml") || name.starts_with("kustomization.") || name.starts_with(".argocd-source") {
            return Err(format!(
                "the source has the file {path}, which Argo CD would render again after the gates: publish plain \
                 manifests, such as the output of `kustomize build`, or push the chart with `helm push` and set render.helm; \
                 if it is a plain manifest, rename it"
            ));
        }
        let Some(extension) = extension else { return Ok(()) };
        let content = content.ok_or_else(|| format!("{path} of the source is not a regular file"))?;
        let text = decode(content).map_err(|_| format!("{path} is not UTF-8: save it as that"))?.into_owned();
        let text = match extension {
            "json" => yaml::from_json(&text).map_err(|why| format!("{path}: {why}"))?,
            // kubectl reads JSON under any name, and its YAML lacks some of JSON's escapes.
            _ => yaml::from_json(&text).ok().filter(|objects| !objects.is_empty()).unwrap_or(text),
        };
        found.files.insert(path, text);
        Ok(())
    })?;
    Ok(found)
}

/// Returns the name that a file of the source has in the artifact, where Argo CD reads only YAML at the top.
pub(super) fn flat_name(path: &str) -> String {
    let is_json = matches!(path.rsplit_once('.'), Some((_, "json")));
    path.replace('/', "_") + if is_json { ".yaml" } else { "" }
}

/// Calls `visit` with the path of each entry, and with its content if it is a regular file.
fn entries(layer: &[u8], mut visit: impl FnMut(&[String], Option<&[u8]>) -> Result<(), String>) -> Result<(), String> {
    let unpacked = archive::unpack(layer, &mut (MAX_BYTES as u64));
    let Some(entries) = unpacked.map_err(|error| format!("the source is not a tar archive with gzip: {error}"))? else {
        return Err(format!("the source unpacks to more than {} MiB: make it smaller", MAX_BYTES >> 20));
    };
    for (path, content) in entries {
        let components = Path::new(&path).components().filter(|it| *it != Component::CurDir);
        let names = components.map(|component| match component {
            Component::Normal(name) => Ok(name.to_string_lossy().into_owned()),
            _ => Err(format!("the source has the path {path}, which leaves its archive: pack it again")),
        });
        visit(&names.collect::<Result<Vec<_>, _>>()?, content.as_deref())?;
    }
    Ok(())
}

pub(super) fn pack(files: &Files) -> io::Result<Vec<u8>> {
    archive::pack(files, Owner::Zero, Compression::default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_kubectl_reads_them() {
        let layer = pack(&[("a.yaml".into(), r#"{"apiVersion": "apps\/v1", "kind": "A"}"#.into())].into()).unwrap();
        assert!(manifests(&layer, false).unwrap().files["a.yaml"].contains("apps/v1"));
    }
}
