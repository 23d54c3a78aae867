//! Which keys the source has changed since it had the target's versions, and which of them the target lacks (V70, V72). It is pure.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::marks::configuration::{KeyChange, StoredKey};

use super::files::Pairs;
use super::keys::{self, Keys};
use super::{Sides, Values, secrets};
use crate::exchange::Branch;
use crate::{Files, fields, glob};

/// The texts of both stages' files, from just before the source's first new version up to now.
pub(super) struct Timeline<'a> {
    /// Each step has the source's files and the target's. There is at least one.
    pub(super) steps: Vec<[&'a Files; 2]>,
}

impl<'a> Timeline<'a> {
    pub(super) fn of_one_branch(revisions: &'a [(String, Files)]) -> Self {
        Self { steps: revisions.iter().map(|(_, files)| [files, files]).collect() }
    }

    /// Two branches have no common order, so all changes of the target count as later. Neither list may be empty.
    pub(super) fn of_two_branches(source: &'a [(String, Files)], target: &'a [(String, Files)]) -> Self {
        let of_source = source.iter().map(|(_, files)| [files, &target[0].1]);
        let of_target = target.iter().map(|(_, files)| [&source[source.len() - 1].1, files]);
        Self { steps: of_source.chain(of_target).collect() }
    }
}

/// One file of one stage while the timeline is followed.
struct Followed<'a> {
    stage: &'a Branch,
    file: &'a str,
    has_both_stages: bool,
    text: Option<&'a String>,
    keys: Keys,
}

impl<'a> Followed<'a> {
    /// Moves on to `files`, and returns the keys that differ from before.
    fn advance(&mut self, files: &'a Files) -> BTreeSet<String> {
        let text = files.get(self.file);
        if std::mem::replace(&mut self.text, text) == text {
            return BTreeSet::new();
        }
        let keys = text.map(|text| {
            let text = fields::without_versions(&self.stage.fields, self.file, text);
            keys::of(self.file, &text, &self.stage.stage, self.has_both_stages)
        });
        let before = std::mem::replace(&mut self.keys, keys.unwrap_or_default());
        before.keys().chain(self.keys.keys()).filter(|key| before.get(*key) != self.keys.get(*key)).cloned().collect()
    }
}

impl Sides {
    /// Returns the keys that the target lacks. Those that differed between the stages anyway come last.
    pub(super) fn lacking(&self, pairs: &Pairs, timeline: &Timeline<'_>) -> Vec<(StoredKey, Values)> {
        let mut lacking = Vec::new();
        let mut present = BTreeMap::new();
        // The source's old values and the target's are shown too, and may be secret although the new ones are not.
        let mut others = Vec::new();
        for (source, target) in pairs {
            let ([old, keys, of_target], found) = self.follow(source, target, timeline);
            others.extend([old, of_target]);
            present.insert(source, keys);
            lacking.extend(found);
        }
        let foreign = self.keys_of_other_apps(&present);
        lacking.retain(|(StoredKey { files: (file, _), key, .. }, _)| {
            let has_version = self.source.fields.iter().any(|field| field.file == *file);
            let is_own = foreign.is_empty()
                || self.names_app(file)
                || (has_version && !foreign.iter().any(|above| is_below(key, above)));
            is_own && !self.is_stage_specific(file, key)
        });
        for (key, values) in &mut lacking {
            let is_secret_in = |file| secrets::is_secret_key(file, &key.key, present.values().chain(&others));
            key.is_public = !is_secret_in(&key.files.0)
                && !is_secret_in(&key.files.1)
                && values.iter().flatten().all(|value| secrets::is_plain(value));
            if !key.is_public {
                *values = Values::default();
            }
        }
        lacking.sort_by_key(|(key, _)| key.has_differed);
        lacking
    }

    /// Returns the keys of the source's file before and now, those of the target's, and those that the target lacks.
    fn follow(
        &self,
        source_file: &str,
        target_file: &str,
        timeline: &Timeline<'_>,
    ) -> ([Keys; 3], Vec<(StoredKey, Values)>) {
        let has_both_stages = source_file == target_file && self.has_one_branch();
        let [first_source, first_target] = timeline.steps[0];
        let mut source =
            Followed { stage: &self.source, file: source_file, has_both_stages, text: None, keys: Keys::new() };
        let mut target =
            Followed { stage: &self.target, file: target_file, has_both_stages, text: None, keys: Keys::new() };
        source.advance(first_source);
        target.advance(first_target);
        let old = source.keys.clone();
        let mut open = BTreeSet::new();
        for [source_files, target_files] in &timeline.steps[1..] {
            open.extend(source.advance(source_files));
            for key in target.advance(target_files) {
                // A target that only catches up with an earlier release has not decided about this change.
                if target.keys.get(&key) == old.get(&key) {
                    open.insert(key);
                } else {
                    open.remove(&key);
                    // A variable may have a `value` in one stage, and a `valueFrom` in the other.
                    if let Some((variable, rest)) = key.rsplit_once("].value").filter(|_| key.contains("env[")) {
                        let other = format!("{variable}].value{}", if rest.is_empty() { "From" } else { "" });
                        open.retain(|key| !is_below(key, &other));
                    }
                }
            }
        }
        let stored = |key: String, change, has_differed| StoredKey {
            files: (source_file.into(), target_file.into()),
            key,
            change,
            has_differed,
            is_public: false,
        };
        let whole = match (first_source.get(source_file), source.text, target.text) {
            (None, Some(_), None) => Some(KeyChange::Added),
            (Some(_), None, Some(_)) => Some(KeyChange::Removed),
            // The file could be split into keys only before or only after its change.
            (Some(_), Some(_), _) if old.contains_key("") != source.keys.contains_key("") && open.contains("") => {
                Some(KeyChange::Changed)
            }
            _ => None,
        };
        if let Some(change) = whole {
            return ([old, source.keys, target.keys], vec![(stored(String::new(), change, false), Values::default())]);
        }
        // A target that has deleted its file has decided about all keys in it.
        if first_target.contains_key(target_file) && target.text.is_none() {
            open.clear();
        }
        let mut lacking = Vec::new();
        for key in open {
            let [before, after, own] = [&old, &source.keys, &target.keys].map(|keys| keys.get(&key).cloned());
            let change = match (&before, &after) {
                _ if after == before || after == own => continue,
                // The keys below it say more than that `resources: {}` has gone or come.
                (Some(only), None) | (None, Some(only))
                    if ["{}", "[]"].contains(&&**only)
                        && old.keys().chain(source.keys.keys()).any(|other| *other != key && is_below(other, &key)) =>
                {
                    continue;
                }
                (None, _) => KeyChange::Added,
                (_, None) => KeyChange::Removed,
                _ => KeyChange::Changed,
            };
            lacking.push((stored(key, change, own != before), [before, after, own]));
        }
        ([old, source.keys, target.keys], lacking)
    }

    /// Returns the keys below which other apps stand in a file that has the versions of many, such as `images[name=web]`.
    fn keys_of_other_apps(&self, present: &BTreeMap<&String, Keys>) -> BTreeSet<String> {
        let mut foreign = BTreeSet::new();
        for field in self.source.fields.iter().filter(|field| !self.names_app(&field.file)) {
            let path = field.path.as_deref().unwrap_or_default();
            let name = fields::path::keys(path).into_iter().find(|key| self.names_app(key));
            let Some((before, after)) = name.and_then(|name| path.split_once(&name)) else { continue };
            for key in present.get(&field.file).into_iter().flat_map(Keys::keys) {
                let is_own = self.source.fields.iter().any(|own| own.path.as_deref() == Some(without_title(key)));
                if !is_own && without_title(key).starts_with(before) && key.ends_with(after) {
                    foreign.extend(key.strip_suffix(after.trim_start_matches([']', '"'])).map(str::to_owned));
                }
            }
        }
        foreign
    }

    fn is_stage_specific(&self, file: &str, key: &str) -> bool {
        let path = without_title(key);
        let parents = path.match_indices(['.', '[']).map(|(end, _)| &path[..end]);
        let names: Vec<_> = parents.chain([path, key, file, file.rsplit('/').next().unwrap_or(file)]).collect();
        let mut patterns =
            self.stage_specific.iter().filter(|pattern| pattern.matches('*').count() <= glob::MAX_WILDCARDS);
        patterns.any(|pattern| names.iter().any(|name| glob::fits(pattern, name)))
    }
}

/// Returns a key without the kind of its document.
fn without_title(key: &str) -> &str {
    key.split_once(' ')
        .filter(|(title, _)| title.starts_with(char::is_uppercase) && !title.contains('['))
        .map_or(key, |(_, path)| path)
}

fn is_below(key: &str, above: &str) -> bool {
    key.strip_prefix(above).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}
