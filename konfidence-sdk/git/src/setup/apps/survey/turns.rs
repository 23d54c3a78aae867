//! The images of one app that the team releases in turns, and that are therefore apps of their own (V67).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::list;

use super::history::{Edit, History};
use super::splitting::{self, fields_of};
use crate::Files;
use crate::fields::{self, discover::plain_name, patterns};
use crate::settings::entry::{AppsEntry, FieldPattern};
use crate::setup::apps::{AppStage, Expansion};

/// Number of releases to one later stage from which an image's history says something.
const MIN_RELEASES: usize = 2;

/// The edits of one image, by the position of their stage and the age of their commit. Each comes with all edits of its file.
type Releases<'a> = BTreeMap<(usize, usize), (&'a Edit, &'a [Edit])>;

/// Returns the releases of `component`, unless it is no image or has too few.
fn releases<'a>(stages: &[AppStage<'_>], component: &str, history: &'a History) -> Option<Releases<'a>> {
    let mut all = Releases::new();
    for (position, stage) in stages.iter().enumerate() {
        for field in fields_of(stage, component) {
            if fields::is_chart(field) || fields::is_git_ref(field) {
                return None;
            }
            let edits = history.of_field(field, &stage.values[&fields::key(field)]);
            all.extend(edits.into_iter().map(|edit| ((position, edit.age), (edit, history.of_file(&field.file)))));
        }
    }
    let count_in = |position: usize| all.keys().filter(|(own, _)| *own == position).count();
    let has_enough = (1..stages.len()).any(|position| count_in(position) >= MIN_RELEASES);
    has_enough.then_some(all)
}

/// Returns whether the same change of the same key was also made in a distant commit, and in no nearby one.
///
/// A diff does not tell two keys `tag` apart while they pass the same versions, so both images are given one of these edits.
fn was_repeated_apart(edit: &Edit, of_file: &[Edit]) -> bool {
    let twins = of_file.iter().filter(|it| !std::ptr::eq(*it, edit) && it.key == edit.key && it.new == edit.new);
    twins.map(|twin| twin.age.abs_diff(edit.age)).min().is_some_and(|distance| distance > 1)
}

/// Returns whether two images share at most a quarter of their releases.
fn are_apart(one: &Releases<'_>, other: &Releases<'_>) -> bool {
    let joint = one.iter().filter(|&(&(position, age), &(edit, of_file))| match other.get(&(position, age)) {
        Some((same, _)) if std::ptr::eq(*same, edit) => !was_repeated_apart(edit, of_file),
        Some(_) => true,
        // A bot may write one build of two images as two commits in a row.
        None => {
            let neighbours = [age.saturating_sub(1), age + 1].map(|age| other.get(&(position, age)));
            neighbours.into_iter().flatten().any(|(next, _)| next.new == edit.new)
        }
    });
    4 * joint.count() <= one.len().min(other.len())
}

/// Returns the images of an app that are released apart from all its other busy ones.
fn released_in_turns<'a>(stages: &'a [AppStage<'_>], history: &History) -> Vec<&'a String> {
    let components = stages[0].versions.keys();
    let busy: Vec<_> = components.filter_map(|name| Some((name, releases(stages, name, history)?))).collect();
    if busy.len() < 2 {
        return Vec::new();
    }
    let apart = busy.iter().filter(|(name, own)| busy.iter().all(|other| other.0 == *name || are_apart(own, &other.1)));
    apart.map(|(name, _)| *name).collect()
}

/// Returns a warning if the app with these `stages` has such images.
pub(super) fn warning(stages: &[AppStage<'_>], history: &History) -> Option<String> {
    let images = released_in_turns(stages, history);
    (!images.is_empty()).then(|| {
        format!(
            "{} seems to be several apps: the history has separate releases of {}, but Konfidence would promote and \
             revert all its versions together; {}",
            stages[0].app,
            list(&images, " and "),
            splitting::remedy(stages)
        )
    })
}

fn matches_in(field: &FieldPattern, stage: &AppStage<'_>, files: &Files) -> bool {
    stage.target.fields.iter().any(|own| {
        let pattern = field.in_file(&own.file, &stage.app, &stage.environment.name);
        patterns::expand(&pattern, &files[&own.file]).is_ok_and(|found| !found.is_empty())
    })
}

/// The entries in which each app that has only such images is split into those.
pub(crate) struct Split {
    pub(in crate::setup::apps) entries: Vec<AppsEntry>,
    pub(crate) notes: Vec<String>,
}

impl Split {
    /// Returns it for the apps that `entries` have been expanded to. `None`: no app is split.
    pub(in crate::setup::apps) fn of(
        expansion: &Expansion<'_>,
        entries: &[AppsEntry],
        files: &Files,
        history: &History,
    ) -> Option<Self> {
        let mut split = Self { entries: entries.to_vec(), notes: Vec::new() };
        let mut kept = Vec::new();
        for stages in expansion.stages.chunk_by(|one, other| one.app == other.app) {
            if released_in_turns(stages, history).len() == stages[0].versions.len() {
                split.add(stages);
            } else {
                kept.extend(stages);
            }
        }
        if split.notes.is_empty() {
            return None;
        }
        let named: BTreeSet<_> = entries.iter().filter_map(|entry| entry.name.as_ref()).collect();
        kept.retain(|stage| !named.contains(&stage.app));
        for shared in split.entries.iter_mut().filter(|entry| entry.name.is_none()) {
            shared.fields.retain(|field| kept.iter().any(|stage| matches_in(field, stage, files)));
        }
        split.entries.retain(|entry| !entry.fields.is_empty());
        Some(split)
    }

    fn add(&mut self, stages: &[AppStage<'_>]) {
        let app = &stages[0].app;
        AppsEntry::leave_out(&mut self.entries, app);
        let mut names = Vec::new();
        for component in stages[0].versions.keys() {
            let has_prefix = format!("{component}-").starts_with(&format!("{app}-"));
            let name = if has_prefix { component.clone() } else { plain_name(&format!("{app}-{component}")) };
            let fields = splitting::patterns(stages, component, component);
            self.entries.push(AppsEntry { name: Some(name.clone()), fields, ..AppsEntry::default() });
            names.push(name);
        }
        self.notes.push(format!(
            "the history has separate releases of each image of {app}, so they become the apps {}; to promote them \
             together, move their `fields` into one entry",
            list(&names, " and ")
        ));
    }
}
