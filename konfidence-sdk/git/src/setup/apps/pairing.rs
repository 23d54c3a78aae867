//! Which fields of an app are one component. They pair up across stages by their keys, and never by their positions (V27).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::naming::fnv;
use konfidence_types::git::GitField;

use crate::Files;
use crate::fields::discover::plain_name;
use crate::fields::path;
use crate::fields::{self, form};
use crate::glob::replace_word;
use crate::glob::{self, APP};
use crate::settings::entry::STAGE;
use crate::setup::proposal::overrides;

/// The keys that say nothing about which component a value belongs to.
pub(super) const GENERAL: &str = "image images tag newTag imageTag image_tag digest imageDigest sha sha256 shasum version value values valuesObject helm source spec chart from name";

/// A field that a pattern has matched.
#[derive(Clone)]
pub(super) struct Found {
    /// The position of its stage in the file.
    pub(super) stage: usize,
    /// What is the same for its counterpart in another stage. A tag and the digest beside it have one place.
    place: String,
    /// What the wildcards after the app's name stand for in its file's path.
    subfolder: String,
    pub(super) field: GitField,
}

/// What pairing needs of one stage.
pub(super) struct Side<'a> {
    pub(super) name: &'a str,
    pub(super) files: &'a Files,
}

impl Found {
    /// `pattern` is that of its file.
    pub(super) fn new(
        (stage, stage_name): (usize, &str),
        app: &str,
        pattern: &str,
        subfolder: String,
        field: GitField,
    ) -> Self {
        let path = field.path.as_ref().unwrap_or(&field.component);
        let path = if field.path.is_some() { fields::digests::subject(path) } else { path };
        let item = if fields::is_git_ref(&field) { form::text(&field) } else { "" };
        let place = [&subfolder, field.document.as_deref().unwrap_or_default(), path, item].join(" ");
        // The `dev` in an app called `ua-dev-tools` is no stage. Fields that name their image pair up by that.
        let place = if field.image.is_none() && app != stage_name && glob::has_word(app, stage_name) {
            replace_word(&replace_word(&place, app, APP), stage_name, STAGE).replace(APP, app)
        } else {
            replace_word(&place, stage_name, STAGE)
        };
        Self { stage, place: format!("{pattern} {place}"), subfolder, field }
    }

    /// Returns the nearest key that could name a component.
    fn owner(&self) -> String {
        let mut keys = path::keys(self.field.path.as_deref().unwrap_or_default()).into_iter();
        plain_name(
            &keys.rfind(|key| GENERAL.split(' ').all(|general| general != key)).unwrap_or(self.subfolder.clone()),
        )
    }

    /// Returns the last two parts of its image, or its repository.
    fn origin(&self) -> Option<String> {
        let Some(image) = &self.field.image else {
            return fields::is_git_ref(&self.field).then(|| self.field.component.clone());
        };
        Some(plain_name(&image[image.rmatch_indices('/').nth(1).map_or(0, |(slash, _)| slash)..]))
    }
}

fn grouped(all: Vec<Found>, key: impl Fn(&Found) -> String) -> Vec<Vec<Found>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for found in all {
        groups.entry(key(&found)).or_default().push(found);
    }
    groups.into_values().collect()
}

/// Returns the fields of the components that all `sides` have, and each of the others with its cause.
pub(super) fn pair(
    app: &str,
    mut all: Vec<Found>,
    sides: &BTreeMap<usize, Side<'_>>,
) -> (Vec<Found>, Vec<(String, String)>) {
    let overridden: BTreeSet<_> =
        all.iter().filter(|it| overrides(&it.field)).map(|it| (it.stage, it.field.path.clone())).collect();
    all.retain(|found| {
        let path = found.field.image.as_ref().map(|image| format!("images[name={image}].newTag"));
        overrides(&found.field) || !overridden.contains(&(found.stage, path))
    });
    let is_everywhere = |group: &Vec<Found>| sides.keys().all(|stage| group.iter().any(|found| found.stage == *stage));
    let mut by_origin = BTreeMap::<_, Vec<_>>::new();
    for place in grouped(all, |found| found.place.clone()) {
        by_origin
            .entry(place.iter().find_map(Found::origin).unwrap_or(place[0].place.clone()))
            .or_default()
            .push(place);
    }
    // A stage may have one image in other places than the rest, as with a folder for each cluster. Those move as one.
    let groups = by_origin.into_values().flat_map(|places| {
        let merged = places.concat();
        let stays_apart = places.iter().all(is_everywhere)
            || (places.iter().any(is_everywhere) && check(&merged, "", sides).is_err());
        if stays_apart { places } else { vec![merged] }
    });
    let groups: Vec<_> = groups.collect();
    let names: Vec<_> = groups.iter().map(|group| names_for(app, group)).collect();
    let mut paired = Vec::new();
    let mut remarks = Vec::new();
    for (mut group, own) in groups.into_iter().zip(&names) {
        let is_unique =
            |name: &&String| !name.is_empty() && names.iter().filter(|other| other.contains(name)).count() == 1;
        let name =
            own.iter().find(is_unique).cloned().unwrap_or_else(|| format!("{}-{}", own[0], fnv(&group[0].place, 4)));
        if let Err(why) = check(&group, &name, sides) {
            remarks.push((name, why));
            continue;
        }
        for found in &mut group {
            found.field.component.clone_from(&name);
        }
        paired.extend(group);
    }
    (paired, remarks)
}

/// Returns the names that a component could have, the best first.
fn names_for(app: &str, group: &[Found]) -> Vec<String> {
    let first = &group[0];
    let named = group.iter().map(|found| found.field.component.clone());
    let usual = named.chain([first.owner()]).find(|name| !name.is_empty()).unwrap_or(app.into());
    let document = first.field.document.as_deref().and_then(|title| title.rsplit('/').next()).unwrap_or_default();
    vec![
        usual,
        first.origin().unwrap_or_default(),
        first.owner(),
        plain_name(document),
        plain_name(&first.subfolder),
        plain_name(first.field.path.as_deref().unwrap_or_default()),
    ]
}

/// Returns why the fields of `group` cannot be promoted as the component `name`.
fn check(group: &[Found], name: &str, sides: &BTreeMap<usize, Side<'_>>) -> Result<(), String> {
    let mut shapes = BTreeSet::new();
    for (stage, side) in sides {
        let mut own: Vec<_> =
            group.iter().filter(|found| found.stage == *stage).map(|found| found.field.clone()).collect();
        for field in &mut own {
            field.component = name.into();
        }
        let (values, _) = fields::read_marked(&own, side.files, true)?;
        let (_, version) = fields::versions(&own, &values)?
            .pop_first()
            .ok_or_else(|| format!("the files of the stage {} set no version for the component {name}", side.name))?;
        shapes.insert([version.tag.is_empty(), version.digest.is_empty()]);
    }
    if shapes.len() > 1 {
        Err(format!(
            "the stages pin the component {name} in different ways (by tag, by digest or by both); \
             use the same way in all stages"
        ))
    } else {
        Ok(())
    }
}
