//! The fields that `konfidence init` proposes. They are guessed from the usual keys, so a person confirms them.

use konfidence_sdk_base::located::{self, Content, Node, ScalarStyle};
use konfidence_types::git::GitField;

use super::path::join;

/// The keys that tell the elements of a list apart.
const SELECTORS: [&str; 5] = ["name", "chart", "path", "repoURL", "ref"];

/// Returns the likely fields of one file. A field has no `image` if the file does not name that.
pub(crate) fn discover(stage: &str, file: &str, text: &str) -> Vec<GitField> {
    let documents = located::parse(text.trim_start_matches('\u{feff}')).unwrap_or_default();
    let mut search = Search { file, document: None, found: Vec::new() };
    for document in &documents {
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
        search.walk(document, "", name.or(stem).unwrap_or("app"));
    }
    search.found
}

struct Search<'a> {
    file: &'a str,
    document: Option<String>,
    found: Vec<GitField>,
}

/// Returns the form of a value that holds a tag, a digest or both.
fn form_of(version: &str) -> &'static str {
    match version.find("sha256:") {
        None => "{tag}",
        Some(0) => "{digest}",
        Some(_) => "{tag}@{digest}",
    }
}

impl Search<'_> {
    fn add(&mut self, path: String, name: &str, image: Option<&str>, form: &str) {
        let mut field = GitField::default();
        field.component = name
            .rsplit('/')
            .next()
            .unwrap_or(name)
            .to_lowercase()
            .replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        field.file = self.file.into();
        field.document.clone_from(&self.document);
        field.path = Some(path);
        field.value = (form != "{tag}").then(|| form.into());
        field.image = image.map(str::to_owned);
        self.found.push(field);
    }

    /// `owner` is the nearest key that could name a component.
    fn walk(&mut self, node: &Node, path: &str, owner: &str) {
        if let Content::Scalar(text, ScalarStyle::Literal) = &node.content {
            located::parse(text).unwrap_or_default().iter().for_each(|inner| self.walk(inner, path, owner));
        }
        for element in node.items() {
            if let Some((key, value)) = SELECTORS.iter().find_map(|key| Some((key, element.get(key)?.text()?))) {
                self.walk(element, &format!("{path}[{key}={value}]"), owner);
            }
        }
        for [key, value] in node.entries() {
            let Some(key) = key.text() else { continue };
            if let Some(value) =
                value.text().filter(|value| !value.is_empty() && !value.contains([' ', '\n', '$', '{', '*']))
            {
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
        let beside = |name: &str| map.get(name)?.text().filter(|text| !text.is_empty());
        let chart = beside("chart").or(beside("repository").or(beside("repo")).and(beside("name")));
        match key {
            "version" | "targetRevision" if let Some(chart) = chart => self.add(path, chart, None, "{version}"),
            "version" if path == "spec.chart.spec.version" => self.add(path, owner, None, "{version}"),
            "tag" | "newTag" | "imageTag" | "image_tag" | "digest" => {
                let image = ["newName", "repository", "image", "name"].into_iter().find_map(beside);
                let image = image
                    .map(|image| beside("registry").map_or(image.to_owned(), |registry| format!("{registry}/{image}")));
                self.add(path, image.as_deref().unwrap_or(owner), image.as_deref(), form_of(value));
            }
            "image" => {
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
            "value" if beside("name").is_some_and(|name| name.rsplit('.').next() == Some("tag")) => {
                self.add(path, owner, None, form_of(value));
            }
            _ if owner == "substitute" && ["tag", "version"].iter().any(|end| key.to_lowercase().ends_with(end)) => {
                self.add(path, key, None, form_of(value));
            }
            _ => {}
        }
    }
}
