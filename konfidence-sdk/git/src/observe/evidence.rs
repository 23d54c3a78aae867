//! The evidence that a new version has reached the cluster (V15). A healthy status alone may be that of the old version.

use konfidence_types::git::{GitField, GitTarget};
use serde_json::Value;

use super::{Kind, Observed, argocd, items, text};
use crate::fields::{self, Form, is_chart};
use crate::record::Release;
use crate::versions::Version;

/// Returns which changed version no object shows, with the likely cause.
pub(crate) fn unconfirmed(target: &GitTarget, release: &Release, observed: &[Observed]) -> Option<String> {
    target.fields.iter().filter(|field| release.changed.contains(&field.component)).find_map(|field| {
        let version = Form::of(field).ok()?.version(release.values.get(&fields::key(field))?);
        let images: Vec<_> = observed.iter().flat_map(images).filter_map(|image| version_in(image, field)).collect();
        let is_shown = if images.is_empty() {
            observed.iter().any(|object| shows_without_pods(object, target, field, &version))
        } else {
            // A chart that has a digest often leaves the tag out.
            let is_only_a_label = version.digest.is_empty() && fields::is_pinned(&target.fields, &field.component);
            is_only_a_label || images.iter().any(|shown| is_same(shown, &version))
        };
        let cause = match images.first() {
            Some(other) => format!("the pods have {other}; another file may override the field, or a parent has yet to sync"),
            None => "the commit may not be fetched yet, or only a hook has this image; otherwise correct the field's `image`, or observe its workload".into(),
        };
        (!is_shown).then(|| format!("nothing shows {} {version}: {cause}", field.component))
    })
}

fn is_same(shown: &str, version: &Version) -> bool {
    if version.digest.is_empty() {
        shown.split('@').next() == Some(&version.tag)
    } else {
        shown.ends_with(&version.digest)
    }
}

/// Returns what follows the name of the field's image in `image`. A mirror may have changed all but the last part of that name.
fn version_in<'a>(image: &'a str, field: &GitField) -> Option<&'a str> {
    let wanted = field.image.as_ref().unwrap_or(&field.component).rsplit('/').next()?;
    let (name, version) = image.rsplit('/').next()?.split_once([':', '@'])?;
    (name == wanted && !is_chart(field)).then_some(version)
}

fn images(object: &Observed) -> Vec<&str> {
    let Some(body) = &object.body else { return Vec::new() };
    let containers =
        ["containers", "initContainers"].into_iter().flat_map(|list| items(&body.spec["template"]["spec"][list]));
    containers.map(|container| &container["image"]).chain(items(&body.status["summary"]["images"])).map(text).collect()
}

fn shows_without_pods(object: &Observed, target: &GitTarget, field: &GitField, version: &Version) -> bool {
    let Some(body) = &object.body else { return false };
    let sources = argocd::sources(&body.spec);
    // The field's file is rendered by this Application itself, and does not reach it through a parent.
    let renders_file = object.revision(target).is_some()
        && sources.iter().any(|source| {
            source["path"]
                .as_str()
                .is_some_and(|path| field.file.starts_with(&format!("{}/", path.trim_matches(['.', '/']))))
        });
    let has = |kind: &str| argocd::resources(body).any(|resource| resource["kind"] == kind);
    match (object.name.kind, is_chart(field)) {
        (Kind::Application, true) => {
            sources.iter().any(|source| source["targetRevision"] == version.tag)
                || (renders_file && !has("Application"))
        }
        (Kind::Application, false) => {
            has("CronJob") && (renders_file || sources.iter().any(|source| mentions(source, version)))
        }
        (Kind::HelmRelease, true) => {
            let [installed, wanted] = [text(&body.status["history"][0]["chartVersion"]), &version.tag]
                .map(|it| it.trim_start_matches('v').split('+').next());
            installed == wanted
        }
        (Kind::HelmRelease, false) => {
            // Another component may have the same tag, so the value counts only at the field's own path, if that is known.
            let path = field
                .path
                .as_ref()
                .and_then(|path| path.strip_prefix("spec."))
                .map(|path| format!("/{}", path.replace('.', "/")));
            mentions(path.and_then(|path| body.spec.pointer(&path)).unwrap_or(&body.spec["values"]), version)
        }
        _ => false,
    }
}

fn mentions(value: &Value, version: &Version) -> bool {
    let wanted = version.digest.strip_prefix("sha256:").unwrap_or(&version.tag);
    value
        .to_string()
        .split(|letter: char| !letter.is_ascii_alphanumeric() && !"._-".contains(letter))
        .any(|word| word == wanted)
}
