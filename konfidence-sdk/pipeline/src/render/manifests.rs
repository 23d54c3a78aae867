//! The objects of one render, with their patches and images (K86, K87).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::pipeline::{Layout, Patch, PatchTarget};

use super::archive::{Files, flat_name};
use super::fields::{Fields, Rule};
use super::path::{Element, Path};
use super::yaml::{self, Budget, Node, Scalar};
use super::{MAX_BYTES, data, hooks, secrets};

/// The file of the layout `Single`.
const SINGLE: &str = "manifest.yaml";

/// The documents of all files, in order.
pub(super) struct Manifests(Vec<Document>);

struct Document {
    file: String,
    /// The text as it was read, until the document is changed.
    text: Option<String>,
    root: Node,
}

impl Manifests {
    pub(super) fn parse(files: &Files) -> Result<Self, String> {
        let (mut documents, mut budget) = (Vec::new(), Budget::default());
        for (file, text) in files {
            refuse_skipping(file, text)?;
            let within = |message| format!("{file}, {message}");
            for (line, text) in yaml::split(text).map_err(within)? {
                let Some(mut root) = yaml::parse(&text, line, &mut budget).map_err(within)? else { continue };
                if objects(&mut root).iter().any(|it| it.text(&["apiVersion"]).and(it.text(&["kind"])).is_none()) {
                    let template = text.lines().find_map(|line| line.strip_prefix("# Source: "));
                    let template = template.map(|path| format!(" ({path})")).unwrap_or_default();
                    return Err(within(format!(
                        "line {line}{template}: an object lacks apiVersion or kind: add them, or remove it"
                    )));
                }
                documents.push(Document { file: file.clone(), text: Some(text), root });
            }
        }
        Ok(Self(documents))
    }

    /// Applies `patch`, and returns whether an object matched. An object without a namespace is in `target_namespace`.
    pub(super) fn patch(&mut self, patch: &Patch, target_namespace: &str) -> Result<bool, String> {
        let paths = patch.set.iter().map(|(path, value)| Ok((Path::parse(path)?, value)));
        let paths = paths.collect::<Result<Vec<_>, String>>()?;
        let (PatchTarget { kind, name, namespace, .. }, mut matched) = (&patch.target, false);
        for document in &mut self.0 {
            for object in objects(&mut document.root) {
                let own_namespace = object.text(&["metadata", "namespace"]).unwrap_or(target_namespace);
                if object.text(&["kind"]) != Some(kind)
                    || object.text(&["metadata", "name"]) != Some(name)
                    || namespace.as_ref().is_some_and(|namespace| namespace != own_namespace)
                {
                    continue;
                }
                (matched, document.text) = (true, None);
                for (path, value) in &paths {
                    let failed = |why| format!("cannot patch {path} of {kind} {name}: {why}; correct the path");
                    path.set(object, typed(value, path)).map_err(failed)?;
                }
            }
        }
        Ok(matched)
    }

    /// Leaves out what would run when the Application is deleted, and returns the names of those hooks.
    pub(super) fn drop_hooks(&mut self) -> Vec<String> {
        let mut dropped = Vec::new();
        self.0.retain_mut(|document| {
            let before = dropped.len();
            let stays = hooks::drop_on_delete(&mut document.root, &mut dropped);
            document.text.take_if(|_| dropped.len() > before);
            stays
        });
        dropped
    }

    /// Keeps Argo CD from pruning the objects with data.
    pub(super) fn protect_data(&mut self) -> Result<(), String> {
        for document in &mut self.0 {
            for object in objects(&mut document.root) {
                if data::protect(object)? {
                    document.text = None;
                }
            }
        }
        Ok(())
    }

    pub(super) fn secrets(&mut self) -> secrets::Secrets {
        self.0.iter_mut().flat_map(|document| objects(&mut document.root)).filter_map(|it| secrets::entry(it)).collect()
    }

    /// Returns the images as they are named, and the text and the place of each field that only looks like one.
    pub(super) fn images(&mut self, rules: &[Rule]) -> (BTreeSet<String>, BTreeSet<(String, String)>) {
        let mut fields = Fields::default();
        self.0.iter_mut().flat_map(|document| objects(&mut document.root)).for_each(|it| fields.add(it, rules));
        let named = fields.images.iter().filter_map(|image| image.text(&[]).filter(|text| !text.is_empty()));
        (named.map(str::to_owned).collect(), fields.unknown.into_iter().collect())
    }

    /// Replaces each image that is a key of `pinned`.
    pub(super) fn pin(&mut self, pinned: &BTreeMap<String, String>, rules: &[Rule]) {
        for document in self.0.iter_mut().filter(|_| !pinned.is_empty()) {
            let mut fields = Fields::default();
            for object in objects(&mut document.root) {
                fields.add(object, rules);
            }
            for image in fields.images {
                if let Some(pinned) = image.text(&[]).and_then(|named| pinned.get(named)) {
                    (*image, document.text) = (Node::Scalar(Scalar::string(pinned)), None);
                }
            }
        }
    }

    /// Returns the files of the artifact.
    pub(super) fn into_files(mut self, layout: Layout) -> Result<Files, String> {
        // Argo CD would take an empty artifact for the wish to delete everything.
        if self.0.iter_mut().all(|document| objects(&mut document.root).is_empty()) {
            return Err("the result has no object: a chart has to render one, and plain manifests have to be in YAML \
                 or JSON files; set the Product's render.manifest.recurse if those are in subfolders"
                .into());
        }
        let mut files = Files::new();
        for Document { file, text, root } in self.0 {
            let out =
                files.entry(if layout == Layout::Multi { flat_name(&file) } else { SINGLE.to_owned() }).or_default();
            // Also before the first document: a file that begins with a brace would be read as JSON.
            out.push_str("---\n");
            match text {
                Some(text) => out.push_str(&text),
                None => root.write(0, out),
            }
        }
        if files.values().map(String::len).sum::<usize>() > MAX_BYTES {
            return Err(format!("the manifests have more than {} MiB: split the Product", MAX_BYTES >> 20));
        }
        files.values().try_for_each(|text| refuse_skipping("a patch", text))?;
        Ok(files)
    }
}

/// Returns the object of a document, or the items if it is a list. As for Argo CD, that is whatever has `items`.
fn objects(root: &mut Node) -> Vec<&mut Node> {
    let is_empty_list = root.text(&["kind"]).is_some_and(|kind| kind.ends_with("List")) && root.get("spec").is_none();
    if matches!(root.get("items"), Some(Node::List(_))) || is_empty_list && root.get("items").is_none_or(Node::is_null)
    {
        items(root.get_mut("items")).flat_map(objects).collect()
    } else {
        vec![root]
    }
}

fn items(list: Option<&mut Node>) -> impl Iterator<Item = &mut Node> {
    list.into_iter().filter_map(|node| if let Node::List(items) = node { Some(items) } else { None }).flatten()
}

/// Refuses the text that makes Argo CD skip a whole file, wherever it stands.
fn refuse_skipping(file: &str, text: &str) -> Result<(), String> {
    const MARKER: &str = "+argocd:skip-file-rendering";
    if text.contains(MARKER) {
        return Err(format!(
            "{file} has {MARKER}, for which Argo CD would skip other objects too: remove it, or the file"
        ));
    }
    Ok(())
}

/// Returns the value of a patch: a number or a boolean if it is one in JSON, and else a string. The field may take only
/// strings, and the tags `!!str` and `!!int` choose the type in any field.
fn typed(value: &str, path: &Path) -> Node {
    let is_number = value.trim() == value && value.parse::<serde_json::Number>().is_ok();
    Node::Scalar(match value.split_once(' ') {
        Some(("!!str", text)) => Scalar::string(text),
        Some(("!!int", digits)) => Scalar::plain(digits),
        _ if (is_number || matches!(value, "true" | "false")) && !takes_only_strings(path) => Scalar::plain(value),
        _ => Scalar::string(value),
    })
}

/// Returns whether Kubernetes refuses a number or a boolean at `path`, in the fields where users most often need one.
fn takes_only_strings(path: &Path) -> bool {
    match &path.0[..] {
        [Element::Key(map), Element::Key(_)] if matches!(&**map, "data" | "stringData") => true,
        [.., Element::Key(list), Element::Index(_), Element::Key(member)] => list == "env" && member == "value",
        [.., Element::Key(map), Element::Key(_)] => {
            matches!(&**map, "labels" | "annotations" | "matchLabels" | "nodeSelector")
        }
        [.., Element::Key(list), Element::Index(_)] => matches!(&**list, "args" | "command"),
        _ => false,
    }
}
