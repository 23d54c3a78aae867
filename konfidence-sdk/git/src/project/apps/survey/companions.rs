//! The versions that belong to an app's releases and are none of its fields, so that a promotion would leave them behind (V67).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::{first_of, list};

use super::history::{Edit, History, versions_in_line};
use super::siblings::may_be_deployed;
use super::stages::MIN_CHANGES;
use crate::project::apps::AppStage;
use crate::{Files, fields};

/// Number of a field's latest changes that are compared. Older ones may follow habits that the team has given up.
const RECENT: usize = 10;

/// Maximum number of files that one warning names.
const MAX_NAMED: usize = 4;

/// The history, with the app to which each edit belongs.
struct Index<'a> {
    files: &'a Files,
    history: &'a History,
    /// The files that have fields.
    written: BTreeSet<&'a str>,
    by_commit: BTreeMap<usize, Vec<(&'a str, &'a Edit)>>,
    owners: BTreeMap<(&'a str, &'a Edit), BTreeSet<&'a str>>,
}

/// Returns the file and the edits of each field.
fn changes<'a>(stage: &'a AppStage<'_>, history: &'a History) -> impl Iterator<Item = (&'a str, Vec<&'a Edit>)> {
    stage.target.fields.iter().map(|field| (&*field.file, history.of_field(field, &stage.values[&fields::key(field)])))
}

impl<'a> Index<'a> {
    fn new(stages: &'a [AppStage<'_>], files: &'a Files, history: &'a History) -> Self {
        let written = stages.iter().flat_map(|stage| &stage.target.fields).map(|field| &*field.file).collect();
        let mut index = Self { files, history, written, by_commit: BTreeMap::new(), owners: BTreeMap::new() };
        for (file, edits) in history.edits.iter().filter(|(file, _)| files.contains_key(*file)) {
            for edit in edits {
                index.by_commit.entry(edit.age).or_default().push((file, edit));
            }
        }
        for stage in stages {
            for (file, edits) in changes(stage, history) {
                for edit in edits {
                    index.owners.entry((file, edit)).or_default().insert(&stage.app);
                }
            }
        }
        index
    }

    /// Returns the latest edit of each key outside `app` that has changed with at least four in five of `edits`.
    fn accompanying(&self, app: &str, edits: &[&Edit]) -> Vec<(&'a str, &'a Edit)> {
        let recent = &edits[..edits.len().min(RECENT)];
        let mut by_key = BTreeMap::<_, Vec<&Edit>>::new();
        for &(file, edit) in recent.iter().filter_map(|own| self.by_commit.get(&own.age)).flatten() {
            let owners = self.owners.get(&(file, edit));
            if owners.is_none_or(|apps| apps.iter().any(|owner| *owner != app)) {
                by_key.entry((file, &edit.key, owners)).or_default().push(edit);
            }
        }
        let frequent = by_key.into_iter().filter_map(|((file, ..), mut edits)| {
            edits.dedup_by_key(|edit| edit.age);
            (edits.len() > 1 && 5 * edits.len() >= 4 * recent.len()).then_some((file, edits[0]))
        });
        frequent.collect()
    }

    fn describe(&self, file: &str, edit: &Edit) -> String {
        let has_it = |line| versions_in_line(line).any(|found| found == (&*edit.key, &*edit.new));
        let line = self.files[file].lines().position(has_it).map(|index| format!(":{}", index + 1));
        let key = if edit.key.is_empty() { "ref" } else { &edit.key };
        format!("`{key}` in {file}{}", line.unwrap_or_default())
    }

    /// Returns the files that have got several of `versions` in values that are no fields.
    fn followers(&self, versions: &BTreeSet<&String>) -> Vec<&'a str> {
        let edits = self.by_commit.values().flatten().filter(|(_, edit)| versions.contains(&edit.new));
        let mut by_file = BTreeMap::<_, BTreeSet<_>>::new();
        for (file, edit) in edits.filter(|edit| !self.owners.contains_key(edit)) {
            by_file.entry(*file).or_default().insert(&edit.new);
        }
        by_file
            .into_iter()
            .filter(|(file, shared)| shared.len() >= MIN_CHANGES && may_be_deployed(file))
            .map(|(file, _)| file)
            .collect()
    }

    /// Returns the warnings about one app. Adds it to `coupled` if another app always changes with it.
    fn warnings(&self, stages: &'a [AppStage<'_>], coupled: &mut BTreeSet<&'a str>) -> Vec<String> {
        let app = &stages[0].app;
        let mut companions = BTreeMap::new();
        let mut versions = BTreeSet::new();
        let first_fields = stages[0].target.fields.len();
        for (position, (_, edits)) in stages.iter().flat_map(|stage| changes(stage, self.history)).enumerate() {
            // Later stages often get many unrelated apps in one commit.
            let shows_coupling = position < first_fields && edits.len() >= MIN_CHANGES;
            versions.extend(edits.iter().map(|edit| &edit.new));
            for (file, edit) in self.accompanying(app, &edits) {
                match self.owners.get(&(file, edit)) {
                    Some(apps) if shows_coupling => coupled.extend(apps.iter().copied().chain([&**app])),
                    Some(_) => {}
                    None => _ = companions.entry((file, &edit.key)).or_insert(edit),
                }
            }
        }
        let mut warnings = Vec::new();
        if !companions.is_empty() {
            let places: Vec<_> = companions.iter().map(|((file, _), edit)| self.describe(file, edit)).collect();
            warnings.push(format!(
                "{app}: these values usually change in the same commit as the app's version, but a promotion \
                 would not copy them: {}",
                list(&places, ", ")
            ));
        }
        let mut followers = self.followers(&versions);
        followers.retain(|file| !self.written.contains(file) && companions.keys().all(|(named, _)| named != file));
        if !followers.is_empty() {
            let files = first_of(followers, MAX_NAMED, ", ");
            warnings.push(format!(
                "{app}: the app's versions were also committed to {files}, which no field covers; \
                 check whether a stage is missing"
            ));
        }
        warnings
    }

    /// Returns a warning if the fields cover less than half of the history's changes of versions.
    fn coverage(&self) -> Option<String> {
        let is_covered = |edits: &&Vec<_>| edits.iter().any(|edit| self.owners.contains_key(edit));
        let missed: Vec<_> = self.by_commit.values().filter(|edits| !is_covered(edits)).collect();
        let mut counts = BTreeMap::<_, usize>::new();
        for edits in &missed {
            *counts.entry(edits[0].0).or_default() += 1;
        }
        let (busiest, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        (count >= MIN_CHANGES && 2 * missed.len() > self.by_commit.len()).then(|| {
            format!(
                "{} of the last {} commits that changed a version touched none of the proposed fields; \
                 the file that they changed most often is {busiest}",
                missed.len(),
                self.by_commit.len()
            )
        })
    }
}

fn is_generated(text: &str) -> bool {
    let mut comments = text.lines().take(5).filter(|line| line.starts_with('#')).map(str::to_lowercase);
    comments.any(|line| ["generated", "do not edit", "# source: "].iter().any(|sign| line.contains(sign)))
}

/// Returns the warnings about what the fields of `stages` miss.
pub(crate) fn warnings(stages: &[AppStage<'_>], files: &Files, history: &History) -> Vec<String> {
    let index = Index::new(stages, files, history);
    let mut coupled = BTreeSet::new();
    let apps = stages.chunk_by(|one, other| one.app == other.app).filter(|stages| stages.len() > 1);
    let mut warnings: Vec<_> = apps.flat_map(|stages| index.warnings(stages, &mut coupled)).collect();
    if !coupled.is_empty() {
        warnings.push(format!(
            "these apps usually change in the same commit as another app, but would be promoted separately: {}; \
             to promote them together, put their files into one entry of `apps` with a `name`",
            list(&Vec::from_iter(coupled), ", ")
        ));
    }
    let generated: BTreeSet<_> = index.written.iter().copied().filter(|file| is_generated(&files[*file])).collect();
    if !generated.is_empty() {
        warnings.push(format!(
            "these files seem to be generated, so the next run of their generator would undo a promotion: {}; \
             add the version in the generator's input file to `fields`",
            first_of(generated, MAX_NAMED, ", ")
        ));
    }
    warnings.extend(index.coverage());
    warnings
}
