//! Where vectors came from, and who pushed each image that differs between two of them (D141, D156, D157).
//!
//! An origin has only the images that differ from those of its base, so the images of a vector follow from its line of bases.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use konfidence_sdk_core::marks::{Marked, ROLLED_BACK};
use konfidence_types::Stage;
use konfidence_types::pushes::{MAX_ORIGINS, Origin};
use kube::ResourceExt;

use super::images::shown;
use crate::format::{StagePlan, split_image};
use crate::object::guess::short_name;
use crate::vector::Pinned;
use crate::vector::source::StageSource;

/// Maximum number of images in one origin, and in the last ones together.
const MAX_IMAGES: usize = 256;
const MAX_ENTRIES: usize = 2000;

/// The origins in the status of a project's template.
#[derive(Clone, Debug, Default)]
pub struct Origins(Vec<Origin>);

/// Who pushed something, with the addresses that are safe to open. It prints as one phrase.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Provenance {
    /// As the pusher has named them.
    pub by: String,
    /// The beginning of the commit's hash, and whether the files had further changes.
    pub commit: String,
    /// The address of the CI run.
    pub run: Option<String>,
    /// The address at which the repository compares that commit with the earlier one.
    pub comparison: Option<String>,
}

/// An image that a vector has in place of another. It prints as one line.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct ImageChange {
    /// Its name, as `--image` takes it.
    pub name: String,
    /// The new image.
    pub image: String,
    /// The push that has brought it.
    pub provenance: Provenance,
    /// Whether the stage has rolled back from a vector with that image.
    #[serde(rename = "wasRolledBack")]
    pub was_rolled_back: bool,
}

fn web_address(text: &str) -> Option<&str> {
    let is_plain = text.chars().all(|letter| letter.is_ascii_graphic() && !"\"'<>`\\".contains(letter));
    (is_plain && (text.starts_with("https://") || text.starts_with("http://"))).then_some(text)
}

fn is_commit(text: &str) -> bool {
    text.len() >= 7 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns the address that compares two commits, in the forms of Bitbucket, Azure, GitLab, and of GitHub and its likes.
fn comparison(earlier: &Origin, later: &Origin) -> Option<String> {
    let (from, to) = (&earlier.commit, &later.commit);
    let repository = web_address(&later.repository).filter(|_| is_commit(from) && is_commit(to) && from != to)?;
    Some(match repository.split('/').nth(2)? {
        "bitbucket.org" => format!("{repository}/branches/compare/{to}%0D{from}"),
        "dev.azure.com" => format!("{repository}/branchCompare?baseVersion=GC{from}&targetVersion=GC{to}"),
        host if host.contains("gitlab") || later.run.contains("/-/") => {
            format!("{repository}/-/compare/{from}...{to}")
        }
        _ => format!("{repository}/compare/{from}...{to}"),
    })
}

/// Returns the images that a stage runs, by their short name where that is the only one.
fn images_of<'a>(source: &'a StageSource, plan: &'a StagePlan) -> BTreeMap<&'a str, &'a str> {
    let is_unique = |name: &str| source.images.keys().filter(|from| short_name(from) == name).count() == 1;
    let entry = |(from, image): (&'a String, &'a String)| {
        let pinned = plan.images.iter().find(|pin| pin.from == *from).map_or(image, |pin| &pin.to);
        (Some(short_name(from)).filter(|name| is_unique(name)).unwrap_or(from), pinned.as_str())
    };
    source.images.iter().map(entry).collect()
}

/// Another tag does not make another image.
pub(super) fn is_same_image(one: &str, other: &str) -> bool {
    split_image(one).2.zip(split_image(other).2).map_or(one == other, |(one, other)| one == other)
}

pub(super) fn active_in(stage: &Stage) -> &str {
    stage.active().map_or("", |active| &active.vector)
}

fn rolled_back_in(stage: &Stage) -> Vec<String> {
    stage.value(&ROLLED_BACK).into_iter().flatten().collect()
}

impl Pinned {
    /// Enters into `origin` the images that differ from those which `known` has for its base, and whether it remembers any.
    pub fn describe(&self, origin: &mut Origin, known: &Origins) {
        let stages = self.source.stages.iter().zip(self.stages());
        let all: Vec<_> = stages.map(|(source, stage)| (stage.name(), images_of(source, stage.plan()))).collect();
        for (stage, own) in &all {
            let before = known.images(stage, &origin.base);
            for (name, image) in
                own.iter().filter(|(name, image)| before.get(**name).is_none_or(|had| had.0 != **image))
            {
                let is_everywhere = all.iter().all(|(_, other)| other.get(name) == Some(image));
                let key = if is_everywhere { (*name).to_owned() } else { format!("{stage} {name}") };
                if origin.images.len() < MAX_IMAGES {
                    origin.images.insert(key, (*image).to_owned());
                }
            }
        }
        origin.remembers = !self.source.remembered.is_empty();
    }
}

impl Origins {
    /// Takes those of a template's status.
    pub fn new(origins: Vec<Origin>) -> Self {
        Self(origins)
    }

    /// Returns all, newest first.
    pub(super) fn all(&self) -> &[Origin] {
        &self.0
    }

    /// Returns the origin of `vector`.
    pub fn of(&self, vector: &str) -> Option<&Origin> {
        self.0.iter().find(|origin| origin.vector == vector)
    }

    /// Returns the origin of `vector`, that of its base, and so on.
    pub(super) fn line(&self, vector: &str) -> impl Iterator<Item = &Origin> {
        std::iter::successors(self.of(vector), |origin| self.of(&origin.base)).take(self.0.len())
    }

    /// Returns whether `vector` was made from `earlier`, which has then served in the first stage.
    pub fn descends(&self, vector: &str, earlier: &str) -> bool {
        self.line(vector).any(|origin| origin.base == earlier)
    }

    /// Returns each image that `vector` has in `stage`, with the push that has brought it.
    pub(super) fn images(&self, stage: &str, vector: &str) -> BTreeMap<&str, (&str, &Origin)> {
        let mut images = BTreeMap::new();
        for origin in self.line(vector) {
            for (key, image) in &origin.images {
                let (place, name) = key.split_once(' ').unwrap_or((stage, key));
                if place == stage {
                    images.entry(name).or_insert((image.as_str(), origin));
                }
            }
        }
        images
    }

    /// Returns the push that has brought the files of `vector`.
    pub(super) fn files(&self, vector: &str) -> Option<&Origin> {
        self.line(vector).find(|origin| !origin.composed)
    }

    /// Returns the last origins, and those that the images, files and rollbacks of these and of the `stages` go back to.
    pub fn pruned(&self, stages: &[Stage]) -> Vec<Origin> {
        let mut entries = 0;
        let has_room = |origin: &&Origin| {
            entries += origin.images.len();
            entries <= MAX_ENTRIES
        };
        let recent = self.0.iter().take(MAX_ORIGINS).take_while(has_room).map(|origin| origin.vector.clone());
        let of_stages =
            stages.iter().flat_map(|stage| rolled_back_in(stage).into_iter().chain([active_in(stage).into()]));
        let mut needed = BTreeSet::new();
        for vector in recent.chain(of_stages) {
            let mut keys = BTreeSet::new();
            let brings = |origin: &&Origin| origin.images.keys().filter(|key| keys.insert((*key).clone())).count() > 0;
            let own = self.of(&vector).into_iter().chain(self.files(&vector));
            needed.extend(self.line(&vector).filter(brings).chain(own).map(|origin| &origin.vector));
        }
        let rebased = |origin: &Origin| {
            let mut kept = origin.clone();
            if let Some(base) = self.line(&origin.base).find(|base| needed.contains(&base.vector)) {
                kept.base.clone_from(&base.vector);
            }
            kept
        };
        self.0.iter().filter(|origin| needed.contains(&origin.vector)).take(2 * MAX_ORIGINS).map(rebased).collect()
    }

    /// Describes a push, and compares it with the last commit of its repository that the vector `since` has.
    fn describe(&self, origin: &Origin, since: &str) -> Provenance {
        let earlier = self.line(since).find(|earlier| earlier.repository == origin.repository);
        let changes = if origin.modified && !origin.commit.is_empty() { " with uncommitted changes" } else { "" };
        Provenance {
            by: origin.by.clone(),
            commit: format!("{:.10}{changes}", origin.commit),
            run: web_address(&origin.run).map(str::to_owned),
            comparison: earlier.and_then(|earlier| comparison(earlier, origin)),
        }
    }

    /// Returns who pushed `vector`, if its commit or its run is known. `since` is the vector that it follows, or empty.
    pub fn provenance(&self, vector: &str, since: &str) -> Option<Provenance> {
        let origin = self.of(vector).filter(|origin| !origin.commit.is_empty() || !origin.run.is_empty())?;
        Some(self.describe(origin, since))
    }

    /// Returns the images that `to` has in place of those of `from` in `stage`. There are none if the origin of `from` is not known.
    pub fn changes(&self, stage: &str, from: &str, to: &str) -> Vec<ImageChange> {
        let before = self.images(stage, from);
        let is_new =
            |name: &str, image: &str| self.of(from).is_some() && before.get(name).is_none_or(|(had, _)| *had != image);
        let changed = self.images(stage, to).into_iter().filter(|(name, (image, _))| is_new(name, image));
        let describe = |(name, (image, origin)): (&str, (&str, &Origin))| {
            let provenance = self.describe(origin, from);
            ImageChange { name: name.into(), image: image.into(), provenance, was_rolled_back: false }
        };
        changed.map(describe).collect()
    }

    /// Returns the images that `vector` would change in `stage`, and marks those that the stage has rolled back from.
    pub fn changes_in(&self, stage: &Stage, vector: &str) -> Vec<ImageChange> {
        let (name, active) = (stage.name_any(), active_in(stage));
        let rolled_back: Vec<_> = rolled_back_in(stage).iter().map(|vector| self.images(&name, vector)).collect();
        let serving = self.images(&name, active);
        let mut changes = self.changes(&name, active, vector);
        for change in &mut changes {
            let has_it = |images: &BTreeMap<&str, (&str, &Origin)>| {
                images.get(&*change.name).is_some_and(|it| is_same_image(it.0, &change.image))
            };
            change.was_rolled_back = rolled_back.iter().any(has_it) && !has_it(&serving);
        }
        changes
    }

    /// Returns the push of the files that a service's `vector` would bring again to `stage`, which has rolled back from them.
    pub fn files_rolled_back(&self, stage: &Stage, vector: &str) -> Option<Provenance> {
        let active = active_in(stage);
        let files = self.files(vector).filter(|files| files.vector != vector && self.files(active) != Some(files))?;
        rolled_back_in(stage).iter().any(|other| self.files(other) == Some(files)).then(|| self.describe(files, active))
    }

    /// Returns a line about the push of `vector`, and one about each image that it would change in `stage`.
    pub fn lines_for(&self, stage: &Stage, vector: &str) -> Vec<String> {
        let changes = self.changes_in(stage, vector);
        let own = self.provenance(vector, active_in(stage));
        let own = own.filter(|own| changes.iter().all(|change| change.provenance != *own)).map(|own| own.to_string());
        let files = self.files_rolled_back(stage, vector);
        let files = files.map(|push| format!("the files that this stage has rolled back from, {push}"));
        let hotfixes = self.lost_hotfixes(stage, &[], vector).into_iter();
        let hotfixes = hotfixes.map(|hotfix| format!("the end of the hotfix {hotfix}, which an approval has to name"));
        own.into_iter().chain(hotfixes).chain(files).chain(changes.iter().map(ToString::to_string)).collect()
    }
}

impl fmt::Display for Provenance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("pushed")?;
        for (word, text) in
            [("by", &self.by), ("from commit", &self.commit)].into_iter().filter(|(_, text)| !text.is_empty())
        {
            write!(f, " {word} {text}")?;
        }
        self.run.iter().try_for_each(|run| write!(f, " in {run}"))?;
        self.comparison.iter().try_for_each(|address| write!(f, " (compare {address})"))
    }
}

impl fmt::Display for ImageChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let warning = if self.was_rolled_back { ", which this stage has rolled back from" } else { "" };
        // An image that has no shorter name is named by its reference.
        let name = if self.name == self.image { String::new() } else { format!("{}: ", self.name) };
        write!(f, "image {name}{}{warning}, {}", shown(&self.image), self.provenance)
    }
}
