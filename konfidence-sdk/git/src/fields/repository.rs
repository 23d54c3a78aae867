//! The repository from which a file takes the image or the chart of a field (V80).

use konfidence_sdk_core::release::versions::{Versions, tag};
use konfidence_types::git::GitField;

use super::form::{self, Form};
use super::locate::{locate, scalar};
use super::patterns;
use crate::observe::image_name;

/// The endings of the keys that hold a version, each with the keys that name its repository in their place.
const BESIDE: [(&str, &[&str]); 10] = [
    ("ref.tag", &["url"]),
    ("ref.semver", &["url"]),
    ("ref.digest", &["url"]),
    ("newTag", &["newName"]),
    ("targetRevision", &["repoURL", "chart"]),
    ("Tag", &["Registry", "Repository", "Name", ""]),
    ("tag", &["registry", "repository", "repo", "image", "name"]),
    ("digest", &["registry", "repository", "repo", "image", "newName"]),
    ("sha", &["registry", "repository", "repo", "image"]),
    ("version", &["sourceRef.name", "repository", "repo", "chart"]),
];

/// Returns the tag of `field` in one revision of its file, and its repository. That is empty if the file names none.
pub(crate) fn with_tag(field: &GitField, text: &str) -> Option<(String, String)> {
    let earlier = locate(field, text).is_err().then(|| as_it_was(field, text));
    let field = earlier.as_ref().map_or(Some(field), Option::as_ref)?;
    let span = locate(field, text).ok()?.span;
    let version = Form::of(field).ok()?.version(&text[span.clone()]);
    // The field's form may have only the end of the image's name.
    let word = text[..span.start].rfind([' ', '\t', '\n', '"', '\'', '[', ',']).map_or(0, |gap| gap + 1);
    let before = &text[word..span.start + form::prefix(form::text(field)).len()];
    let repository = if before.is_empty() { beside(field, text).unwrap_or_default() } else { before.into() };
    let repository = global_registry(field, text).map_or(repository.clone(), |host| format!("{host}/{repository}"));
    let versions = Versions::from_iter([(&field.component, version)]);
    Some((tag(versions.get(&field.component)?).into(), shortened(&without_secrets(&repository)).into()))
}

/// Returns the field in a revision from before the set-up, where its path or its form had another repository in it.
fn as_it_was(field: &GitField, text: &str) -> Option<GitField> {
    let mut pattern = field.clone();
    (pattern.path, pattern.value) = patterns::generalize(field);
    pattern.image = None;
    let name = image_name(field.image.as_ref()?);
    patterns::expand(&pattern, text)
        .ok()?
        .into_iter()
        .find(|found| found.image.as_deref().map(image_name) == Some(name))
}

fn beside(field: &GitField, text: &str) -> Option<String> {
    let path = field.path.as_deref()?;
    // A parameter of Helm has its key in its name.
    let (key, end) = path.strip_suffix("].value").map_or((path, ""), |key| (key, "].value"));
    let (start, keys) = BESIDE.iter().find_map(|(ending, keys)| Some((key.strip_suffix(ending)?, keys)))?;
    // A `name` beside a tag is an image only in a map about images.
    let keys = keys.iter().filter(|key| **key != "name" || start.to_lowercase().contains("image"));
    let parts: Vec<_> = keys.filter_map(|key| scalar(field, &format!("{start}{key}{end}"), text)).collect();
    let element = start.strip_suffix("].").and_then(|start| start.rsplit_once("images[name="));
    if parts.is_empty() { element.map(|(_, name)| name.into()) } else { Some(parts.join("/")) }
}

/// Returns the registry that the values of a chart give all its images.
fn global_registry<'a>(field: &GitField, text: &'a str) -> Option<&'a str> {
    let path = field.path.as_deref().filter(|_| !form::is_chart(field))?;
    let starts = [""].into_iter().chain(path.match_indices('.').map(|(end, _)| &path[..=end]));
    let mut paths =
        starts.flat_map(|start| ["imageRegistry", "image.registry"].map(|key| format!("{start}global.{key}")));
    paths.find_map(|path| scalar(field, &path, text).filter(|host| !host.is_empty()))
}

/// Returns the shortest name of an image on Docker Hub.
fn shortened(repository: &str) -> &str {
    let name = ["docker.io/", "index.docker.io/"].iter().find_map(|host| repository.strip_prefix(host));
    name.unwrap_or(repository).trim_start_matches("library/")
}

/// A repository is stored on the Stage, so it keeps neither the user nor the query of a URL.
fn without_secrets(repository: &str) -> String {
    let address = repository.split('?').next().unwrap_or_default().trim_end_matches([':', '@']);
    format!("{:.200}", address.rsplit('@').next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn v80_the_repository_is_found_wherever_a_file_names_it() {
        for (path, value, text, expected) in [
            ("image.tag", "{tag}", "image: {registry: r.io, repository: a/web, tag: v1}", "r.io/a/web"),
            ("image.tag", "{tag}", "image: {tag: v1}", ""),
            ("v.a.tag", "{tag}", "v: {global: {imageRegistry: r.io}, a: {repository: web, tag: v1}}", "r.io/web"),
            ("image.tag", "{tag}", "image: {repository: docker.io/library/web, tag: v1}", "web"),
            ("tag", "{tag}", "{name: web, tag: v1}", ""),
            ("imageTag", "{tag}", "{imageName: a/web, imageTag: v1}", "a/web"),
            ("image", "web:{tag}", "image: 'r.io/a/web:v1'", "r.io/a/web"),
            ("image", "new/web:{tag}", "image: old/web:v1", "old/web"),
            ("images[name=web].newTag", "{tag}", "images: [{name: web, newName: a/web, newTag: v1}]", "a/web"),
            ("images[name=new/web].newTag", "{tag}", "images: [{name: old/web, newTag: v1}]", "old/web"),
            (
                "p[name=image.tag].value",
                "{tag}",
                "p: [{name: image.tag, value: v1}, {name: image.repo, value: a}]",
                "a",
            ),
            (
                "s.targetRevision",
                "{version}",
                "s: {repoURL: 'https://me:pw@c.io', chart: web, targetRevision: v1}",
                "c.io/web",
            ),
            ("spec.version", "{version}", "spec: {chart: web, sourceRef: {name: a}, version: v1}", "a/web"),
            ("spec.ref.tag", "{tag}", "spec: {url: 'oci://r.io/web', ref: {tag: v1}}", "oci://r.io/web"),
        ] {
            let field = json!({"component": "web", "file": "", "path": path, "value": value, "image": "new/web"});
            let found = super::with_tag(&serde_json::from_value(field).unwrap(), text);
            assert_eq!(found, Some(("v1".into(), expected.into())), "{text}");
        }
    }
}
