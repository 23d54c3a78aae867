//! The values that pin a version, and the patterns of fields that match them.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::list;
use konfidence_types::git::GitField;

use super::history::{Edit, History, bare, is_floating, is_image, is_version_key, version_in};
use super::stages::MIN_CHANGES;
use crate::fields::discover::{Scalar, discover_all, form_of};
use crate::fields::path::{self, Segment};
use crate::fields::patterns::generalize;
use crate::glob::{APP, replace_word};
use crate::settings::entry::{AppsEntry, FieldPattern, STAGE};
use crate::setup::apps::pairing::GENERAL;

/// A value that looks like a version.
pub(super) struct Pin<'a> {
    pub(super) field: GitField,
    pub(super) value: String,
    pub(super) edits: Vec<&'a Edit>,
    /// Whether its key is a well-known one, such as `image.tag`.
    is_usual: bool,
    pub(super) stage: String,
    /// Its path with placeholders, if a wildcard would match too much.
    exact_path: Option<String>,
}

/// Returns a field for a value whose key is not a well-known one.
fn unusual_field(file: &str, scalar: &Scalar) -> Option<GitField> {
    let Scalar { path, key, value } = scalar;
    version_in(key, value).filter(|version| !is_floating(version))?;
    let is_chart = path.to_lowercase().contains("chart") || key == "targetRevision";
    // The colon before a registry's port separates no tag.
    let name = value.rfind('/').unwrap_or(0);
    let separator = value[name..].find([':', '@']).map(|end| name + end);
    let form = match separator.filter(|_| !value.starts_with("sha256:")) {
        Some(end) => format!("{}{}", &value[..=end], form_of(&value[end + 1..])),
        None if is_chart => "{version}".into(),
        None => form_of(value).into(),
    };
    let mut field = GitField::default();
    field.file = file.into();
    field.path = Some(path.clone());
    field.value = Some(form);
    Some(field)
}

pub(super) fn pins_in<'a>(file: &str, text: &str, history: &'a History) -> Vec<Pin<'a>> {
    let pin = |field: GitField, value: &str, is_usual| Pin {
        edits: history.of_field(&field, value),
        field,
        value: value.into(),
        is_usual,
        stage: String::new(),
        exact_path: None,
    };
    let (usual, scalars) = discover_all("", file, text);
    let mut pins = Vec::new();
    let mut usual = usual.into_iter().peekable();
    // Both lists are in the order of the file.
    for scalar in &scalars {
        match usual.next_if(|field| field.path.as_ref() == Some(&scalar.path)) {
            Some(field) => pins.push(pin(field, &scalar.value, true)),
            None => pins.extend(unusual_field(file, scalar).map(|field| pin(field, &scalar.value, false))),
        }
    }
    pins.extend(usual.map(|marked_line| pin(marked_line, "", true)));
    pins
}

/// Keeps the pins of one app that become fields.
///
/// A release is confirmed only when the cluster shows each of its versions (V15), and a copy in an environment variable never
/// shows there. So an unusual key counts only where no usual one does the job, or if it has an image that the team releases.
pub(super) fn keep_promotable(pins: &mut Vec<Pin<'_>>) {
    let has_usual = pins.iter().any(|pin| pin.is_usual);
    let usual_ones_change = pins.iter().any(|pin| pin.is_usual && !pin.edits.is_empty());
    let likely = pins.iter().filter(|pin| {
        let path = pin.field.path.as_deref().unwrap_or_default().to_lowercase();
        let is_likely = if has_usual {
            (!usual_ones_change && pin.edits.len() >= MIN_CHANGES) || (pin.is_deployed_image() && pin.edits.len() > 1)
        } else {
            let is_plain_version = is_version_key(&path) && !path.contains('.') && version_in("", &pin.value).is_some();
            pin.edits.len() > 1 || path.ends_with("tag") || is_plain_version
        };
        is_likely && !path.contains("metadata.")
    });
    let paths: BTreeSet<_> = likely.map(|pin| pin.exact_path.clone()).collect();
    pins.retain(|pin| pin.is_usual || paths.contains(&pin.exact_path));
}

/// Returns the paths of the values in a file that have this key and this version. Where the file is no YAML, returns the key.
pub(crate) fn paths_of(file: &str, text: &str, key: &str, version: &str) -> Vec<String> {
    let key = if key.is_empty() { "ref" } else { key };
    let (_, scalars) = discover_all("", file, text);
    let own = scalars.into_iter().filter(|scalar| scalar.key == key && bare(&scalar.value) == version);
    let paths: Vec<_> = own.map(|scalar| scalar.path).collect();
    if paths.is_empty() { vec![key.into()] } else { paths }
}

impl Pin<'_> {
    /// Returns whether it is an image that a workload is likely to run, and no setting that a program reads.
    fn is_deployed_image(&self) -> bool {
        let keys = path::keys(self.field.path.as_deref().unwrap_or_default());
        let is_variable = keys.last().is_some_and(|key| !key.contains(char::is_lowercase));
        let is_setting = keys
            .iter()
            .map(|key| key.to_lowercase())
            .any(|key| ["env", "envvars", "config", "configmap"].iter().any(|end| key.ends_with(end)) || key == "data");
        is_image(&self.value) && !is_variable && !is_setting
    }

    /// Assigns it to a stage. Returns `false` if stages are keys of the file, and it is not below this stage's key.
    pub(super) fn assign(&mut self, app: Option<&str>, stage: &str, stages_are_keys: bool) -> bool {
        self.stage = stage.into();
        let path = self.field.path.as_deref().unwrap_or_default();
        let path = replace_word(&app.map_or(path.into(), |app| replace_word(path, app, APP)), stage, STAGE);
        let is_own = !stages_are_keys || path.contains(STAGE);
        self.exact_path = (stages_are_keys || !self.is_usual).then_some(path);
        is_own
    }

    /// Returns the image or key that could name its app, and its path with `{app}` in that place.
    fn app_in_path(&self) -> Option<(String, String)> {
        let path = self.exact_path.as_ref().or(self.field.path.as_ref())?;
        let segments = path::parse(path).filter(|_| !crate::fields::is_git_ref(&self.field))?;
        let (key, app, placeholder) = segments.iter().rev().find_map(|segment| match segment {
            Segment::Element(_, image) if image.contains('/') => {
                Some((image, image.rsplit('/').next()?, format!("*/{APP}")))
            }
            Segment::Key(key) | Segment::Element(_, key) if GENERAL.split(' ').all(|general| general != key) => {
                let app = without_ending(key);
                (!app.is_empty()).then(|| (key, app, key.replacen(app, APP, 1)))
            }
            _ => None,
        })?;
        let (before, after) = path.rsplit_once(key)?;
        let pattern = format!("{before}{placeholder}{after}");
        (pattern != APP).then(|| (app.into(), pattern))
    }
}

/// Returns `CART` for `CART_IMAGE_TAG`.
fn without_ending(key: &str) -> &str {
    let endings = ["tag", "version", "image", "docker", "chart", "digest", STAGE, "_", "-", "."];
    let ending = endings.into_iter().find(|ending| key.to_ascii_lowercase().ends_with(ending));
    ending.map_or(key, |ending| without_ending(&key[..key.len() - ending.len()]))
}

/// Returns whether most commits change most of the things that change at all. `None`: there are too few commits to tell.
pub(super) fn move_together<'a>(commits_of_each: impl Iterator<Item = &'a BTreeSet<usize>>) -> Option<bool> {
    let changing: Vec<_> = commits_of_each.filter(|commits| !commits.is_empty()).collect();
    let all: BTreeSet<_> = changing.iter().copied().flatten().collect();
    let is_joint = |commit: &usize| 2 * changing.iter().filter(|own| own.contains(commit)).count() > changing.len();
    let joint = all.iter().filter(|commit| is_joint(commit)).count();
    (all.len() >= MIN_CHANGES).then_some(changing.len() > 1 && 4 * joint >= 3 * all.len())
}

/// Returns fields with `{app}` in their paths, unless the versions belong to one app.
pub(super) fn fields_by_key(files: &FieldPattern, pins: &[&Pin<'_>]) -> Option<Vec<FieldPattern>> {
    let mut commits = BTreeMap::<_, BTreeSet<_>>::new();
    let mut fields = BTreeSet::new();
    for pin in pins {
        let (app, path) = pin.app_in_path()?;
        commits.entry(app).or_default().extend(pin.edits.iter().map(|edit| edit.age));
        fields.insert(FieldPattern { path: Some(path), value: generalize(&pin.field).1, ..files.clone() });
    }
    let have_one_version =
        || pins.windows(2).all(|pair| pair[0].stage != pair[1].stage || bare(&pair[0].value) == bare(&pair[1].value));
    let is_one_app = commits.len() == 1 || move_together(commits.values()).unwrap_or_else(have_one_version);
    (!is_one_app).then(|| fields.into_iter().collect())
}

/// Returns the fields that match `pins` in `files`.
pub(super) fn fields(files: &FieldPattern, pins: &[&Pin<'_>]) -> Vec<FieldPattern> {
    let mut fields = BTreeSet::new();
    for pin in pins {
        let (path, value) = generalize(&pin.field);
        fields.insert(FieldPattern { path: pin.exact_path.clone().or(path), value, ..files.clone() });
    }
    // One line stands for `**.image.tag`, `**.web.tag` and all the others.
    let is_tag = |field: &FieldPattern| {
        let ends = field.path.as_ref().map(|path| (path.split('.').next(), path.rsplit('.').next()));
        field.value.is_none() && ends == Some((Some("**"), Some("tag")))
    };
    if fields.iter().filter(|field| is_tag(field)).count() > 2 {
        fields.retain(|field| !is_tag(field));
        fields.insert(FieldPattern { path: Some("**.tag".into()), ..files.clone() });
    }
    fields.into_iter().collect()
}

/// Returns a warning about the fields whose keys are not well-known ones.
pub(super) fn unusual_keys<'a>(pins: impl Iterator<Item = &'a Pin<'a>>, entries: &[AppsEntry]) -> Option<String> {
    let fields = || entries.iter().flat_map(|entry| &entry.fields);
    let is_written = |pin: &&Pin<'_>| fields().any(|field| field.path == pin.exact_path || !field.file.contains(APP));
    let paths: BTreeSet<_> =
        pins.filter(|pin| !pin.is_usual).filter(is_written).filter_map(|pin| pin.exact_path.as_ref()).collect();
    (!paths.is_empty()).then(|| {
        format!(
            "these keys were guessed to be versions: {}; keep only image and chart versions in `fields`, because a \
             release waits until each of its versions is seen in the cluster",
            list(&Vec::from_iter(paths), ", ")
        )
    })
}
