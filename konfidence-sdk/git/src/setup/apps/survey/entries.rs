//! The entries of `apps` that `konfidence init` writes for one pattern.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::list;

use super::pins::{self, Pin, pins_in};
use super::stages::{PROD, rank, without_suffix};
use crate::fields::discover::{plain_name, why_skipped};
use crate::glob::{self, APP};
use crate::settings::entry::{AppsEntry, FieldPattern, GROUP, STAGE};
use crate::setup::apps::{ProposedStage, Survey};

/// The entries for a pattern, and what a person should know about them.
#[derive(Default)]
pub(crate) struct Draft {
    pub(in crate::setup::apps) entries: Vec<AppsEntry>,
    pub(crate) notes: Vec<String>,
    /// The note that all versions are one app. It no longer holds once that is split.
    pub(crate) note_on_one_app: Option<String>,
    pub(crate) warnings: Vec<String>,
}

/// Versions by the name of their app, and by the pattern of that app's own files.
type Folders<'a> = BTreeMap<String, BTreeMap<String, Vec<Pin<'a>>>>;

/// Returns the pattern of one app's files: `{app}` and the wildcards before it are replaced by what they have matched.
fn narrowed(pattern: &str, found: &glob::Match<'_>) -> String {
    let Some(((above, below), app)) = pattern.split_once(APP).zip(found.app) else { return pattern.into() };
    glob::filled(&above.replace(GROUP, "*"), &mut found.parts.iter().copied()) + app + &below.replace(APP, app)
}

/// Returns the patterns in which one of the wildcards before `{app}` is `{group}`, the nearest first.
fn with_group(pattern: &str) -> Vec<String> {
    let Some((above, below)) = pattern.split_once(APP).filter(|_| !pattern.contains(GROUP)) else { return Vec::new() };
    let above = above.replace("**/", "**/*/");
    let sides = above.rmatch_indices('*').map(|(at, _)| (&above[..at], &above[at + 1..]));
    let single = sides.filter(|(before, after)| !before.ends_with('*') && !after.starts_with('*') && !after.is_empty());
    single.map(|(before, after)| format!("{before}{GROUP}{after}{APP}{below}")).collect()
}

fn clashes(folders: &Folders<'_>) -> usize {
    folders.values().filter(|namesakes| namesakes.len() > 1).count()
}

fn all_pins<'a>(folders: &'a Folders<'a>) -> impl Iterator<Item = &'a Pin<'a>> {
    folders.values().flat_map(BTreeMap::values).flatten()
}

impl Survey {
    /// Returns the usual names of stages for which `pattern` matches a file.
    fn stages_in(&self, pattern: &str) -> BTreeSet<&str> {
        let pattern = pattern.replace(GROUP, "*").replace(APP, "*").replace(STAGE, APP);
        let names = self.tree.files.keys().filter_map(|file| glob::find(&pattern, file)?.app);
        names.filter(|name| rank(name).is_some()).collect()
    }

    /// Returns all stages of `pattern` in their usual order, if one of those is missing between the first of `stages` and the last.
    pub fn with_skipped_stages(&self, pattern: &str, stages: &[ProposedStage]) -> Option<Vec<String>> {
        let between = rank(&stages.first()?.name)? + 1..rank(&stages.last()?.name)?;
        let mut all = self.stages_in(pattern);
        all.retain(|name| rank(name).is_some_and(|rank| between.contains(&rank)));
        all.extend(stages.iter().map(|stage| &*stage.name));
        let mut all: Vec<_> = all.into_iter().map(str::to_owned).collect();
        all.sort_by_key(|name| rank(name));
        (all.len() > stages.len()).then_some(all)
    }

    /// Returns a field with the files of `pattern`. If no file is named after prod, that stage gets those without a suffix.
    fn files(&self, pattern: &str, stages: &[ProposedStage]) -> FieldPattern {
        let mut field = FieldPattern { file: pattern.into(), ..FieldPattern::default() };
        let prod = stages.last().filter(|stage| rank(&stage.name) == Some(PROD));
        if let Some((prod, plain)) = prod.zip(without_suffix(pattern))
            && self.stages_in(pattern).iter().all(|name| rank(name) != Some(PROD))
        {
            field.file_in.insert(prod.name.clone(), plain);
        }
        field
    }

    fn folders(&self, files: &FieldPattern, stages: &[ProposedStage]) -> Result<Folders<'_>, String> {
        let entry = AppsEntry::default();
        let mut folders = Folders::new();
        let mut lack = None;
        for stage in stages.iter().map(|stage| &stage.name) {
            let own = entry.files_of(files, stage);
            let matching =
                self.tree.files.iter().filter_map(|(file, text)| Some((glob::find(&own, file)?, file, text)));
            let matching: Vec<_> = matching.filter(|(_, file, _)| !crate::fields::is_lock_file(file)).collect();
            if matching.is_empty() {
                return Err(self.why_unmatched(&files.file.replace(STAGE, stage)));
            }
            for (found, file, text) in matching {
                let mut pins = pins_in(file, text, &self.history);
                pins.retain_mut(|pin| pin.assign(found.app, stage, !files.file.contains(STAGE)));
                if pins.is_empty() {
                    lack = lack.or_else(|| why_skipped(file, text));
                    continue;
                }
                let app = folders.entry(files.app_name(stage, &found).unwrap_or_default()).or_default();
                app.entry(narrowed(&files.file, &found)).or_default().extend(pins);
            }
        }
        let doubtful = all_pins(&folders)
            .next()
            .and_then(|pin| Some(format!("`{}` in {}", pin.field.path.as_ref()?, pin.field.file)));
        for namesakes in folders.values_mut() {
            namesakes.values_mut().for_each(pins::keep_promotable);
            namesakes.retain(|_, pins| !pins.is_empty());
        }
        folders.retain(|_, namesakes| !namesakes.is_empty());
        if folders.is_empty() {
            let place = if files.file.contains(STAGE) { "in" } else { "under a YAML key named after a stage in" };
            let remedy = "pass a pattern with {stage} that matches the files with each stage's image tags, or write \
                `apps` in konfidence.yaml by hand";
            let example = doubtful.map(|key| {
                format!(
                    "no key {place} {} is known to hold an image's or a chart's version; if {key} does, write it \
                     into `apps` in konfidence.yaml by hand",
                    files.file
                )
            });
            return Err(lack.or(example).unwrap_or(format!("no version was found {place} {}; {remedy}", files.file)));
        }
        Ok(folders)
    }

    fn why_unmatched(&self, pattern: &str) -> String {
        let is_in_the_way = |path| pattern.starts_with(&format!("{path}/")) || glob::find(pattern, path).is_some();
        let link = self.tree.unreadable.iter().find(|(path, _)| is_in_the_way(path.as_str()));
        let remedy = "write the pattern relative to the repository's root, and list the stages with --stages";
        link.map_or(format!("{pattern} matches no file that git tracks; {remedy}"), |(_, why)| why.clone())
    }

    /// Returns the entries for the versions in the files of `pattern`.
    pub(crate) fn draft(&self, pattern: &str, stages: &[ProposedStage]) -> Result<Draft, String> {
        FieldPattern { file: pattern.into(), ..FieldPattern::default() }.check(true)?;
        let mut draft = Draft::default();
        let mut files = self.files(pattern, stages);
        let mut folders = self.folders(&files, stages)?;
        for grouped in with_group(pattern).iter().map(|pattern| self.files(pattern, stages)) {
            if clashes(&folders) > 0
                && let Ok(regrouped) = self.folders(&grouped, stages)
                && clashes(&regrouped) < clashes(&folders)
                && all_pins(&regrouped).count() == all_pins(&folders).count()
            {
                draft.notes = vec![format!(
                    "some app folders have the same name, so each app's name is prefixed with the folder \
                     above it ({GROUP} in the pattern)"
                )];
                files = grouped;
                folders = regrouped;
            }
        }
        if pattern.contains(APP) {
            draft.add_apps(&files, &folders);
        } else {
            draft.add_shared_files(&files, &all_pins(&folders).collect::<Vec<_>>(), &self.project);
        }
        draft.warnings.extend(pins::unusual_keys(all_pins(&folders), &draft.entries));
        for (stage, plain) in &files.file_in {
            draft.warnings.push(format!(
                "no file is named after the stage {stage}, so {plain} is assumed to hold its versions; \
                 check that this is right, and that no other stage inherits a version from that file"
            ));
        }
        let mut others = Vec::from_iter(self.stages_in(pattern));
        // In `{app}-{stage}`, the end of an app's name can look like the beginning of a stage's.
        let is_ambiguous = pattern.contains("}-{stage}") || pattern.contains("*-{stage}");
        let is_given =
            |name: &str, stage: &str| name == stage || (is_ambiguous && name.ends_with(&format!("-{stage}")));
        others.retain(|name| !stages.iter().any(|stage| is_given(name, &stage.name)));
        if !others.is_empty() {
            let has_prod = others.iter().any(|name| rank(name) == Some(PROD));
            let remarks = if has_prod { &mut draft.warnings } else { &mut draft.notes };
            remarks.push(format!(
                "the pattern also matches the files of stages that --stages does not list: {}",
                list(&others, ", ")
            ));
        }
        Ok(draft)
    }
}

impl Draft {
    fn add(&mut self, name: Option<String>, fields: Vec<FieldPattern>, except: Vec<String>) {
        self.entries.push(AppsEntry { name, fields, except, ..AppsEntry::default() });
    }

    /// Adds the entry for files that are not named after an app. They have either one app, or one for each key.
    fn add_shared_files(&mut self, files: &FieldPattern, pins: &[&Pin<'_>], project: &str) {
        if let Some(fields) = pins::fields_by_key(files, pins) {
            self.notes.push(format!(
                "the files that match the pattern have several versions, and each of them becomes a separate app; to \
                 promote them together as one app, give the entry under `apps` a `name`, and replace {APP} with * in its \
                 list `fields`"
            ));
            self.add(None, fields, Vec::new());
        } else {
            self.note_on_one_app =
                Some(format!("all versions in these files are promoted together, as the app {project}"));
            self.add(Some(project.into()), pins::fields(files, pins), Vec::new());
        }
    }

    /// Adds one entry for all apps, and one for each folder whose name is taken or is not valid in Kubernetes.
    fn add_apps(&mut self, files: &FieldPattern, folders: &Folders<'_>) {
        let (plain, special): (Vec<_>, Vec<_>) =
            folders.iter().partition(|(app, namesakes)| namesakes.len() == 1 && plain_name(app) == **app);
        if !plain.is_empty() {
            // An app with only one stage is not worth further lines.
            let apps = plain.iter().flat_map(|(_, namesakes)| namesakes.values());
            let (staged, others): (Vec<_>, Vec<_>) =
                apps.partition(|pins| pins.iter().any(|pin| pin.stage != pins[0].stage));
            let pins: Vec<_> = if staged.is_empty() { others } else { staged }.into_iter().flatten().collect();
            self.add(None, pins::fields(files, &pins), special.iter().map(|(app, _)| (*app).clone()).collect());
        }
        let mut taken: BTreeSet<_> = folders.keys().cloned().chain([String::new()]).collect();
        for (app, namesakes) in special {
            for (pattern, pins) in namesakes {
                let above = pattern[..pattern.rfind(app).unwrap_or(0)].split('/');
                let parts: Vec<_> =
                    above.filter(|part| !part.is_empty() && !part.contains(STAGE)).chain([&**app]).collect();
                let mut names = (0..parts.len()).rev().map(|start| plain_name(&parts[start..].join("-")));
                let Some(name) = names.find(|name| taken.insert(name.clone())) else {
                    self.notes.push(format!(
                        "the app in {pattern} is left out, because another app already has its name; \
                         add an entry for it to `apps`, with a unique `name`"
                    ));
                    continue;
                };
                self.notes.push(format!(
                    "the app in {pattern} is named {name}, because an app needs a unique name that is \
                     valid in Kubernetes"
                ));
                let file_in = files.file_in.keys().cloned().zip(without_suffix(pattern)).collect();
                let own = FieldPattern { file: pattern.clone(), file_in, ..FieldPattern::default() };
                let mut fields = pins::fields(&own, &pins.iter().collect::<Vec<_>>());
                for path in fields.iter_mut().filter_map(|field| field.path.as_mut()) {
                    *path = path.replace(APP, app);
                }
                self.add(Some(name), fields, Vec::new());
            }
        }
    }
}
