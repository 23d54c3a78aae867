//! The fields that a path with wildcards, such as `**.image.tag` or `images[name=*].newTag`, stands for in one file (V27).

use std::collections::BTreeSet;

use konfidence_sdk_base::located::{Content, Node, ScalarStyle};
use konfidence_types::git::GitField;

use super::discover::{
    NOT_YAML, chart_in, digest_form, element_path, form_of, image_in, marked_lines, plain_name, repository_of, selector,
};
use super::locate::selected;
use super::path::{self, Segment, join};
use super::{digests, form, is_chart, is_git_ref, parsed};
use crate::fault::Fault;
use crate::glob::{self, APP};
use crate::observe::image_name;

/// Returns the fields that `pattern` matches in the `text` of its file. The component of each is what the file calls its image
/// or chart, or empty.
pub(crate) fn expand(pattern: &GitField, text: &str) -> Result<Vec<GitField>, Fault> {
    let marked = marked_lines(&pattern.file, text);
    let Some(segments) = pattern.path.as_deref().and_then(path::parse) else {
        let named =
            marked.into_iter().filter(|(line, _)| pattern.component.is_empty() || pattern.component == line.component);
        let fields = named.map(|(line, word)| {
            let mut field = pattern.clone();
            field.component = line.component;
            field.image = field.image.or(line.image);
            field.value = match pattern.value.as_deref() {
                None | Some("{digest}" | "{sha256}") => line.value,
                Some(form) if form.contains('*') => form_for(form, word).or(line.value),
                Some(form) => Some(form.into()),
            };
            field
        });
        return Ok(fields.collect());
    };
    let documents = match parsed::documents(text) {
        Err(_) if !marked.is_empty() => return Ok(Vec::new()),
        documents => documents.map_err(|line| Fault::at(&pattern.file, line, NOT_YAML))?,
    };
    // Most files lack the last key, and need no search.
    if let Some(Segment::Key(key)) = segments.last()
        && !key.contains('*')
        && !text.contains(key)
    {
        return Ok(Vec::new());
    }
    let mut search = Search { pattern, document: None, found: Vec::new() };
    for document in documents.iter() {
        let title =
            || Some(format!("{}/{}", document.get("kind")?.text()?, document.get("metadata")?.get("name")?.text()?));
        if pattern.document.as_ref().is_none_or(|wanted| title().is_some_and(|title| glob::fits(wanted, &title))) {
            search.document = title().filter(|_| documents.len() > 1);
            search.walk(document, document, "", &segments);
        }
    }
    Ok(search.found)
}

/// Returns the texts that `{app}` stands for in the path of `pattern` (V68).
pub(crate) fn apps_in_path(pattern: &GitField, text: &str) -> Result<BTreeSet<String>, Fault> {
    let with_app = |app: &str| {
        let mut field = pattern.clone();
        for text in [&mut field.path, &mut field.document, &mut field.value].into_iter().flatten() {
            *text = text.replace(APP, app);
        }
        field
    };
    let keys = |field: &GitField| path::keys(field.path.as_deref().unwrap_or_default());
    // In a key, a star also stands for slashes.
    let wanted = keys(pattern).into_iter().find(|key| key.contains(APP)).unwrap_or_default().replace('*', "**");
    let all = expand(&with_app("*"), text)?;
    let mut apps: BTreeSet<_> =
        all.iter().flat_map(keys).filter_map(|key| Some(glob::find(&wanted, &key)?.app?.to_owned())).collect();
    apps.retain(|app| expand(&with_app(app), text).is_ok_and(|found| !found.is_empty()));
    Ok(apps)
}

/// Returns the path and the form with which `init` finds `field`, and those like it in other apps.
pub(crate) fn generalize(field: &GitField) -> (Option<String>, Option<String>) {
    let form = form::text(field).replace("{tag}@{digest}", "{tag}").replace("{sha256}", "{digest}");
    let form = match form.find('{') {
        _ if is_git_ref(field) => "*?ref={version}".into(),
        Some(start @ 1..) => format!("*{}", &form[start - 1..]),
        _ => form,
    };
    let general = field.path.as_ref().map(|own| match &path::parse(own).unwrap_or_default()[..] {
        [.., Segment::Key(key)] if key == "image" => "**.image".into(),
        _ if own.ends_with("/image].value") => "**.patch[path=*/image].value".into(),
        [Segment::Key(list), Segment::Element(by, _), Segment::Key(key)] => format!("{list}[{by}=*].{key}"),
        [.., Segment::Element(_, _), Segment::Key(key)] if key == "value" => "**.parameters[name=*tag].value".into(),
        [.., Segment::Key(list), Segment::Element(by, _), Segment::Key(key)] => {
            format!("{}[{by}=*].{key}", join("**", list))
        }
        [.., Segment::Key(map), Segment::Key(key)] if map == "substitute" => {
            key.rsplit_once('_').map_or(own.clone(), |(_, end)| format!("**.substitute.*_{end}"))
        }
        [.., Segment::Key(map), Segment::Key(key)] if !is_chart(field) => join(&join("**", map), key),
        _ => own.clone(),
    });
    (general, (form != "{tag}").then_some(form))
}

struct Search<'a> {
    pattern: &'a GitField,
    document: Option<String>,
    found: Vec<GitField>,
}

impl Search<'_> {
    /// Follows `segments` from `node`, which is at `path` in the map `parent`.
    fn walk(&mut self, parent: &Node, node: &Node, path: &str, segments: &[Segment]) {
        match (segments, &node.content) {
            ([], Content::Scalar(value, _)) => self.add(parent, path, value),
            // Reading the field then names the alias.
            ([], Content::Alias) => self.add(parent, path, "alias:alias"),
            ([], _) => node.items().iter().filter_map(Node::text).for_each(|value| self.add(node, path, value)),
            (_, Content::Scalar(text, ScalarStyle::Literal { .. })) => {
                parsed::documents(text)
                    .unwrap_or_default()
                    .iter()
                    .for_each(|inner| self.walk(inner, inner, path, segments));
            }
            ([Segment::Key(name), rest @ ..], _) if name == "**" => {
                // A key would lead into the elements of a list, which are searched below.
                if node.items().is_empty() || !matches!(rest, [Segment::Key(_), ..]) {
                    self.walk(parent, node, path, rest);
                }
                self.walk_entries(node, path, "*", segments);
                for element in node.items() {
                    if let Some(path) = element_path(path, element) {
                        self.walk(node, element, &path, segments);
                    }
                }
            }
            ([Segment::Key(_), ..], Content::List(elements)) => {
                for element in elements.iter().filter(|element| selector(element).is_none()) {
                    if let Some(path) = element_path(path, element) {
                        self.walk(node, element, &path, segments);
                    }
                }
            }
            ([Segment::Key(name), rest @ ..], _) => self.walk_entries(node, path, name, rest),
            ([Segment::Element(key, wanted), rest @ ..], _) => {
                for element in node.items() {
                    if let Some(value) = selected(element, key).filter(|value| glob::fits(wanted, value)) {
                        self.walk(node, element, &format!("{path}[{key}={value}]"), rest);
                    }
                }
            }
            _ => {}
        }
    }

    fn walk_entries(&mut self, map: &Node, path: &str, wanted: &str, rest: &[Segment]) {
        for [key, value] in map.entries() {
            if let Some(key) = key.text().filter(|key| glob::fits(wanted, key)) {
                self.walk(map, value, &join(path, key), rest);
            }
        }
    }

    fn add(&mut self, map: &Node, path: &str, value: &str) {
        // Beside a chart, an Application has sources whose revision is a branch.
        let is_branch =
            path.ends_with(".targetRevision") && chart_in(map).is_none() && !value.contains(char::is_numeric);
        let Some(mut form) = form_for(form::text(self.pattern), value).filter(|_| !is_branch) else { return };
        let key = path.strip_suffix("].value").unwrap_or(path);
        if form == "{digest}" || (form == "{tag}" && digests::is_digest(key, value)) {
            form = digest_form(value).into();
        }
        let prefix = form::prefix(&form);
        let mut field = self.pattern.clone();
        field.document.clone_from(&self.document);
        field.path = Some(path.into());
        field.value = Some(form.clone()).filter(|form| form != "{tag}");
        let name = if is_git_ref(&field) {
            Some(format!("{}-ref", repository_of(prefix)))
        } else if is_chart(&field) {
            Some(chart_in(map).map_or("chart".into(), |chart| format!("{}-chart", image_name(chart))))
        } else {
            // A `name` beside a tag is an image only in a map about images.
            let is_about_image = path
                .rsplit_once('.')
                .is_some_and(|(above, _)| above.to_lowercase().contains("image") && !above.contains("parameters["));
            let beside =
                image_in(map).filter(|image| is_about_image || map.get("name").and_then(Node::text) != Some(image));
            field.image = field.image.take().or(prefix.strip_suffix([':', '@']).map(str::to_owned)).or(beside);
            field.image.as_deref().map(|image| image_name(image).to_owned())
        };
        if field.component.is_empty() {
            field.component = plain_name(&name.unwrap_or_default());
        }
        self.found.push(field);
    }
}

/// Returns `form` with what its `*` stands for in `value`, and with a digest if that has one. `None`: it holds no version.
fn form_for(form: &str, value: &str) -> Option<String> {
    let (prefix, placeholders) = form.split_at(form::prefix(form).len());
    let prefix = if prefix.contains('*') {
        // The colons of a digest and of a registry's port separate no tag.
        let limit = value.find("sha256:").unwrap_or(value.len());
        let mut prefixes = (0..=limit).rev().filter_map(|end| value.get(..end));
        prefixes.find(|start| glob::fits(prefix, start))?
    } else {
        prefix
    };
    let version = value.split_once(prefix)?.1;
    if ["", "~", "null"].contains(&version) || (prefix.ends_with(':') && version.contains('/')) {
        return None;
    }
    Some(format!("{prefix}{}", if placeholders == "{tag}" { form_of(version) } else { placeholders }))
}
