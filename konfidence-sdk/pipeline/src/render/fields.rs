//! The fields of an object that name images (K87).

use konfidence_types::pipeline::ImagePath;

use super::path::{Element, Path};
use super::yaml::Node;

/// Members whose keys are chosen by users, and never name an image.
const FREE_KEYS: [&str; 6] = ["metadata", "labels", "annotations", "matchLabels", "selector", "nodeSelector"];

/// An item of a Product's `images.paths`.
pub(super) struct Rule {
    kind: String,
    /// The members on the way to the field. A list stands for all its items.
    keys: Vec<String>,
    ignore: bool,
}

impl Rule {
    pub(super) fn parse(path: &ImagePath) -> Result<Self, String> {
        let keys = Path::parse(&path.path)?.0.into_iter().map(|element| match element {
            Element::Key(key) => Ok(key),
            Element::Index(_) => {
                Err(format!("images.paths has {}: leave out the index, to mean every item", path.path))
            }
        });
        Ok(Self { kind: path.kind.clone(), keys: keys.collect::<Result<_, _>>()?, ignore: path.ignore })
    }
}

/// What the objects say about images.
#[derive(Default)]
pub(super) struct Fields<'a> {
    /// The values that are images.
    pub(super) images: Vec<&'a mut Node>,
    /// The text and the place of each field that looks like an image, but is not known to be one.
    pub(super) unknown: Vec<(String, String)>,
}

struct Search<'r> {
    kind: String,
    /// Whether the kind is in a group such as `apps`, whose pod specs have all its images.
    is_built_in: bool,
    rules: Vec<&'r Rule>,
}

impl<'a> Fields<'a> {
    pub(super) fn add(&mut self, object: &'a mut Node, rules: &[Rule]) {
        let group = object.text(&["apiVersion"]).and_then(|it| it.split_once('/')).map_or("", |(group, _)| group);
        if group == "apiextensions.k8s.io" {
            return;
        }
        let is_built_in = !group.contains('.');
        let kind = object.text(&["kind"]).unwrap_or_default().to_owned();
        let rules = rules.iter().filter(|rule| rule.kind == kind).collect();
        self.walk(&Search { kind, is_built_in, rules }, object, &mut Vec::new());
    }

    fn walk(&mut self, search: &Search<'_>, node: &'a mut Node, keys: &mut Vec<&'a str>) {
        let rule = search.rules.iter().find(|rule| rule.keys == *keys);
        if rule.is_some_and(|rule| rule.ignore) {
            return;
        }
        let is_in_pod =
            matches!(keys[..], [.., "containers" | "initContainers", "image"] | [.., "volumes", "image", "reference"]);
        // Policies and workflows have patterns and variables where a pod has an image.
        let is_image = |text: &str| search.is_built_in || !text.contains(['*', '?', '$', '{', '|', '!', ' ']);
        if (rule.is_some() || is_in_pod) && node.text(&[]).is_some_and(is_image) {
            return self.images.push(node);
        }
        let is_explained = search.rules.iter().any(|it| it.keys.len() > keys.len() && it.keys[..keys.len()] == **keys);
        // A path that the Product names holds no whole image.
        let misnamed = (rule.is_some() && !matches!(node, Node::List(_)) && !node.is_null())
            .then(|| node.text(&[]).unwrap_or("(a map)"));
        if let Some(text) = misnamed.or(suspect(node, keys).filter(|_| !search.is_built_in && !is_explained)) {
            let path = Path(keys.iter().map(|key| Element::Key((*key).to_owned())).collect());
            return self.unknown.push((text.to_owned(), format!("{path} of {}", search.kind)));
        }
        match node {
            Node::List(items) => items.iter_mut().for_each(|item| self.walk(search, item, keys)),
            Node::Map(members) => {
                for (key, value) in members {
                    keys.push(&key.text);
                    self.walk(search, value, keys);
                    keys.pop();
                }
            }
            Node::Scalar(_) => {}
        }
    }
}

/// Returns the text of a field whose name suggests an image. Operators also split one into a repository and a tag.
fn suspect<'n>(node: &'n Node, keys: &[&str]) -> Option<&'n str> {
    let is_named =
        keys.last().is_some_and(|key| matches!(*key, "image" | "images" | "imageName") || key.ends_with("Image"));
    if !is_named || keys.ends_with(&["volumes", "image"]) || keys.iter().rev().take(2).any(|it| FREE_KEYS.contains(it))
    {
        return None;
    }
    let parts = ["repository", "name", "reference", "tag"].into_iter().find_map(|part| node.text(&[part]));
    node.text(&[]).or(parts).filter(|text| !["", "true", "false"].contains(text))
}
