//! An app's own files in its source stage, each with the file that corresponds to it in the next stage (V70).

use std::collections::{BTreeMap, BTreeSet};

use super::Sides;
use crate::fields::discover::plain_name;
use crate::glob::{has_word, replace_word};

/// The target's file for each file of the source. Either may be missing in git.
pub(super) type Pairs = BTreeMap<String, String>;

/// Files that configure nothing.
const NOISE: [&str; 6] = [".md", ".lock", ".tgz", ".png", ".gitkeep", "OWNERS"];

impl Sides {
    pub(super) fn names_app(&self, path: &str) -> bool {
        path.split('/').any(|part| has_word(&plain_name(part), &self.app))
    }

    /// Returns the files that have the versions.
    pub(super) fn pairs_of_fields(&self) -> Pairs {
        let pairs = self.source.fields.iter().filter_map(|field| {
            let expected = replace_word(&field.file, &self.source.stage, &self.target.stage);
            let counterparts = self.target.fields.iter().filter(|other| other.component == field.component);
            Some((field.file.clone(), counterparts.min_by_key(|other| other.file != expected)?.file.clone()))
        });
        pairs.collect()
    }

    /// Returns the app's folder above one of those files. Beside `dev/cart.yaml` are only the files of other apps.
    fn folder_of<'a>(&self, file: &'a str) -> Option<&'a str> {
        let (parent, name) = file.rsplit_once('/')?;
        let mut folders = file.match_indices('/').map(|(end, _)| &file[..end]);
        let is_general =
            ["kustomization", "values", "Chart"].iter().any(|word| has_word(name, word)) && !self.names_app(name);
        folders.find(|folder| self.names_app(folder)).or(is_general.then_some(parent))
    }

    /// Returns the folders of the source and of the target in which the app has further files.
    pub(super) fn folders(&self) -> BTreeSet<(String, String)> {
        let pairs = self.pairs_of_fields();
        pairs
            .iter()
            .filter_map(|(source, target)| Some((self.folder_of(source)?.into(), self.folder_of(target)?.into())))
            .collect()
    }

    /// Returns the other stage's path for `file`, if that belongs to its stage alone. A shared base needs no promotion.
    pub(super) fn counterpart(
        &self,
        file: &str,
        (folder, stage): (&str, &str),
        (other_folder, other_stage): (&str, &str),
    ) -> Option<String> {
        let below = file.strip_prefix(folder)?;
        let counterpart = format!("{other_folder}{}", replace_word(below, stage, other_stage));
        // `values-prod-eu.yaml` has the word `prod` too.
        let is_of_third_stage = self.stages.iter().any(|third| !has_word(stage, third) && has_word(below, third));
        let is_own = counterpart != file || !self.has_one_branch();
        (is_own && !is_of_third_stage && !NOISE.iter().any(|ending| file.ends_with(ending))).then_some(counterpart)
    }
}
