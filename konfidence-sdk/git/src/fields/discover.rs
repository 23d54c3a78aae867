//! The fields that `konfidence init` proposes. They are guessed from the usual keys, so a person confirms them.

use konfidence_sdk_base::located::{Content, Node, ScalarStyle};
use konfidence_types::git::GitField;

use super::locate::selected;
use super::path::join;
use super::{digests, is_marked_place, marks, parsed};

/// The usual keys of an image's tag.
const TAGS: [&str; 4] = ["tag", "newTag", "imageTag", "image_tag"];

/// The keys that tell the elements of a list apart.
const SELECTORS: [&str; 5] = ["name", "chart", "path", "repoURL", "ref"];

/// Returns the key and the value by which an element of a list is found.
pub(crate) fn selector(element: &Node) -> Option<(&str, &str)> {
    SELECTORS.iter().find_map(|key| Some((*key, element.get(key)?.text()?)))
}

/// The keys that tell the inline patches of Kustomize apart. The last is for `patchesStrategicMerge`.
const PATCH_SELECTORS: [&str; 5] =
    ["target.name", "patch.metadata.name", "target.labelSelector", "target.kind", "metadata.name"];

/// Returns the path of an element of the list at `path`, if the element can be found again.
pub(super) fn element_path(path: &str, element: &Node) -> Option<String> {
    if let Some((key, value)) = selector(element) {
        return Some(format!("{path}[{key}={value}]"));
    }
    if path.ends_with("postRenderers") {
        return Some(path.into());
    }
    if element.get("patch").is_none() && !path.ends_with("patchesStrategicMerge") {
        return None;
    }
    let found =
        PATCH_SELECTORS.iter().find_map(|key| Some((key, selected(element, key).filter(|it| !it.contains(']'))?)));
    Some(found.map_or(path.into(), |(key, value)| format!("{path}[{key}={value}]")))
}

fn beside<'a>(map: &'a Node, key: &str) -> Option<&'a str> {
    map.get(key)?.text().filter(|text| !text.is_empty() && !text.contains(['$', '{', ' ']))
}

/// Returns the image that a map names beside its tag.
pub(super) fn image_in(map: &Node) -> Option<String> {
    let image = ["newName", "repository", "image", "name"].into_iter().find_map(|key| beside(map, key))?;
    Some(beside(map, "registry").map_or(image.to_owned(), |registry| format!("{registry}/{image}")))
}

/// Returns the chart that a map names beside its version.
pub(super) fn chart_in(map: &Node) -> Option<&str> {
    beside(map, "chart").or(beside(map, "repository").or(beside(map, "repo")).and(beside(map, "name")))
}

/// Returns the address of that chart, if it is in an OCI registry. Argo CD writes those without a scheme.
fn oci_chart_in(map: &Node) -> Option<String> {
    let of_argocd =
        beside(map, "repoURL").map(|url| url.trim_start_matches("oci://")).filter(|url| !url.contains("://"));
    let repository = of_argocd.or_else(|| beside(map, "repository").or(beside(map, "repo"))?.strip_prefix("oci://"))?;
    Some(format!("{}/{}", repository.trim_end_matches('/'), chart_in(map)?))
}

/// Returns `text` as a name that Kubernetes accepts.
pub(crate) fn plain_name(text: &str) -> String {
    let name = text.to_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
    format!("{name:.49}").trim_matches('-').into()
}

/// Returns the name of the repository in a remote base such as `https://host/acme/web/deploy?ref=`.
pub(crate) fn repository_of(base: &str) -> &str {
    let path = base.split_once("://").map_or(base, |(_, rest)| rest).split('?').next().unwrap_or_default();
    path.split(['/', ':']).take(3).last().unwrap_or_default().trim_end_matches(".git")
}

/// Returns a field for each line that ends with `# konfidence: COMPONENT`, and the word that has its version.
pub(super) fn marked_lines<'a>(file: &str, text: &'a str) -> Vec<(GitField, &'a str)> {
    let named = marks::all(text).into_iter().filter(|mark| mark.component == plain_name(mark.component));
    let fields = named.map(|mark| {
        let span = mark.words.last().cloned().unwrap_or_default();
        let word = &text[span.clone()];
        let version = marks::split(word).1;
        let form = if marks::is_digest(text, span.start) { digest_form(version) } else { form_of(version) };
        let mut field = GitField::default();
        field.component = mark.component.into();
        field.file = file.into();
        field.value = (form != "{tag}").then(|| form.into());
        field.image = marks::image(word).map(str::to_owned);
        (field, word)
    });
    fields.collect()
}

/// Returns the form of a value that is known to be a digest.
pub(super) fn digest_form(digest: &str) -> &'static str {
    if digests::is_bare(digest) { "{sha256}" } else { "{digest}" }
}

/// Returns why nothing is found in a file that may well have a version.
pub(crate) fn why_skipped(file: &str, text: &str) -> Option<String> {
    let may_have_version = ["tag", "Tag", "image", "version"].iter().any(|word| text.contains(&format!("{word}:")));
    let line = parsed::documents(text).err().filter(|_| may_have_version && marked_lines(file, text).is_empty())?;
    Some(format!("{file}:{line}: {NOT_YAML}"))
}

pub(super) const NOT_YAML: &str = "the file is not valid YAML; fix it, or, if it is a template, \
    end each line that has a version with `# konfidence: NAME`";

/// Returns the likely fields of one file. A field has no `image` if the file does not name that.
pub(crate) fn discover(stage: &str, file: &str, text: &str) -> Vec<GitField> {
    discover_all(stage, file, text).0
}

/// A value of one word, which may be a version.
pub(crate) struct Scalar {
    pub(crate) path: String,
    pub(crate) key: String,
    pub(crate) value: String,
}

/// Returns the likely fields of one file, and all values that were considered.
pub(crate) fn discover_all(stage: &str, file: &str, text: &str) -> (Vec<GitField>, Vec<Scalar>) {
    let mut marked: Vec<_> = marked_lines(file, text).into_iter().map(|(field, _)| field).collect();
    // Jsonnet and templates may parse as YAML by chance, and no longer after the next edit.
    let is_yaml = marked.is_empty() || [".yaml", ".yml"].iter().any(|ending| file.ends_with(ending));
    let Some(documents) = parsed::documents(text).ok().filter(|_| is_yaml) else { return (marked, Vec::new()) };
    let mut search = Search { file, document: None, found: Vec::new(), scalars: Vec::new() };
    for document in documents.iter() {
        let title =
            || Some(format!("{}/{}", document.get("kind")?.text()?, document.get("metadata")?.get("name")?.text()?));
        search.document = title().filter(|_| documents.len() > 1);
        // What a file leaves unnamed is called as its object, or as the file itself unless that has a general name.
        let stem = file
            .rsplit('/')
            .next()
            .and_then(|name| name.split('.').next())
            .filter(|stem| !stem.contains("values") && !stem.contains(stage));
        let name = document
            .get("metadata")
            .and_then(|metadata| metadata.get("name")?.text())
            .filter(|name| !name.contains(stage));
        let known = search.found.len();
        search.walk(document, "", name.or(stem).unwrap_or("app"));
        // The tag of Flux's `OCIRepository` belongs to its URL.
        let url = document.get("spec").and_then(|spec| beside(spec, "url")?.strip_prefix("oci://"));
        for field in search.found[known..].iter_mut().filter(|_| url.is_some()) {
            field.image = url.map(str::to_owned);
        }
    }
    marked.retain(|mark| !search.found.iter().any(|field| is_marked_place(mark, field, text)));
    search.found.extend(marked);
    (search.found, search.scalars)
}

struct Search<'a> {
    file: &'a str,
    document: Option<String>,
    found: Vec<GitField>,
    scalars: Vec<Scalar>,
}

/// Returns the form of a value that holds a tag, a digest or both.
pub(crate) fn form_of(version: &str) -> &'static str {
    match version.find("sha256:") {
        None => "{tag}",
        Some(0) => "{digest}",
        Some(_) => "{tag}@{digest}",
    }
}

impl Search<'_> {
    fn add(&mut self, path: String, name: &str, image: Option<&str>, form: &str) {
        let mut field = GitField::default();
        field.component = plain_name(name.rsplit('/').next().unwrap_or(name));
        field.file = self.file.into();
        field.document.clone_from(&self.document);
        field.path = Some(path);
        field.value = (form != "{tag}").then(|| form.into());
        field.image = image.map(str::to_owned);
        self.found.push(field);
    }

    /// `owner` is the nearest key that could name a component.
    fn walk(&mut self, node: &Node, path: &str, owner: &str) {
        if let Content::Scalar(text, ScalarStyle::Literal { .. }) = &node.content {
            parsed::documents(text).unwrap_or_default().iter().for_each(|inner| self.walk(inner, path, owner));
        }
        for element in node.items() {
            let line = element.text().filter(|text| !text.contains('\n'));
            if let Some((base, revision)) = line.and_then(|text| text.split_once("?ref=")) {
                self.scalars.push(Scalar { path: path.into(), key: "ref".into(), value: revision.into() });
                self.add(
                    path.into(),
                    &format!("{}-ref", repository_of(base)),
                    None,
                    &format!("{base}?ref={{version}}"),
                );
            } else if let Some(path) = element_path(path, element) {
                self.walk(element, &path, owner);
            }
        }
        for [key, value] in node.entries() {
            let Some(key) = key.text() else { continue };
            if let Some(value) =
                value.text().filter(|value| !value.is_empty() && !value.contains([' ', '\n', '$', '{', '*']))
            {
                self.scalars.push(Scalar { path: join(path, key), key: key.into(), value: value.into() });
                self.judge(node, join(path, key), owner, (key, value));
            }
            self.walk(
                value,
                &join(path, key),
                if ["image", "values", "valuesObject", "helm", "source", "spec", "chart"].contains(&key) {
                    owner
                } else {
                    key
                },
            );
        }
    }

    /// Adds an entry of `map` if it looks like a version.
    fn judge(&mut self, map: &Node, path: String, owner: &str, (key, value): (&str, &str)) {
        let has_registry = value.split_once('/').is_some_and(|(host, _)| host.contains('.') && !host.starts_with('.'));
        let is_beside_tag = |tag: &&str| map.get(tag).is_some() && digests::belongs_to(key, tag);
        let is_digest_of_tag = digests::is_digest(key, value) && TAGS.iter().any(is_beside_tag);
        // An operation of a JSON patch has its key in its path.
        let is_image = key == "image" || (key == "value" && path.ends_with("/image].value"));
        match key {
            "version" | "targetRevision" if let Some(chart) = chart_in(map) => {
                self.add(path, chart, oci_chart_in(map).as_deref(), "{version}");
            }
            "version" if path == "spec.chart.spec.version" => self.add(path, owner, None, "{version}"),
            _ if TAGS.contains(&key) || key == "digest" || is_digest_of_tag => {
                let image = image_in(map);
                let form = if digests::is_digest(key, value) { digest_form(value) } else { form_of(value) };
                self.add(path, image.as_deref().unwrap_or(owner), image.as_deref(), form);
            }
            _ if is_image || (has_registry && (key.ends_with("Image") || path.ends_with("from.name"))) => {
                let name = value.rfind('/').unwrap_or(0);
                if let Some(end) = value[name..].find([':', '@']).map(|end| name + end) {
                    self.add(
                        path,
                        &value[..end],
                        Some(&value[..end]),
                        &format!("{}{}", &value[..=end], form_of(&value[end + 1..])),
                    );
                }
            }
            "value" if beside(map, "name").is_some_and(|name| name.rsplit('.').next() == Some("tag")) => {
                self.add(path, owner, None, form_of(value));
            }
            _ if owner == "substitute" && ["tag", "version"].iter().any(|end| key.to_lowercase().ends_with(end)) => {
                self.add(path, key, None, form_of(value));
            }
            _ => {}
        }
    }
}
