//! Compares the team's own releases with what the proposed file would have done (V67).
//!
//! A *release* here is a commit that has changed an app's version in a stage that has a source.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::first_of;

use super::builds::flows;
use super::history::{Edit, History, bare, key_of, possible_versions_in_line};
use super::pins::paths_of;
use super::siblings::may_be_deployed;
use super::stages::rank;
use super::{splitting, turns};
use crate::fields::{self, discover::plain_name};
use crate::glob::{APP, has_word, replace_word};
use crate::settings::entry::STAGE;
use crate::setup::apps::{AppStage, ProposedStage, Survey};

/// For how many seconds after a release its source may still get the version, as after a hotfix.
const LITTLE_LATER: i64 = 3 * 24 * 3600;
/// Number of the repository's newest releases in which a missing version is counted, and how many of them have to have it.
const RECENT: usize = 30;
const MIN_RECENT: usize = 3;
/// Maximum number of apps or keys that one warning names.
const MAX_NAMED: usize = 4;

/// Why a release differs from a promotion.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    SomeFields,
    OwnBuild,
    BothStages,
    /// The path of a value that is no field, with its file. Both have placeholders.
    Missing(String, String),
}

/// One field through the history.
struct Track<'a> {
    component: &'a str,
    file: &'a str,
    present: &'a str,
    edits: Vec<&'a Edit>,
}

impl<'a> Track<'a> {
    /// Returns those of `stage`. Another stage of the app has its own in the same order.
    fn all(stage: &'a AppStage<'_>, history: &'a History) -> Vec<Self> {
        let tracks = stage.target.fields.iter().map(|field| {
            let value = &stage.values[&fields::key(field)];
            let edits = history.of_field(field, value);
            Self { component: &field.component, file: &field.file, present: bare(value), edits }
        });
        let mut tracks: Vec<_> = tracks.collect();
        tracks.sort_by_key(|track| track.component);
        tracks
    }

    /// Returns its value after the commit with this age.
    fn after(&self, age: usize) -> &'a str {
        self.edits.iter().rfind(|edit| edit.age < age).map_or(self.present, |edit| &edit.old)
    }

    fn edit(&self, age: usize) -> Option<&'a Edit> {
        self.edits.iter().copied().find(|edit| edit.age == age)
    }
}

/// Returns whether a key in `path` names `stage`.
fn is_below(path: &str, stage: &str) -> bool {
    fields::path::keys(path).iter().any(|key| has_word(key, stage))
}

/// An edit of a value that still exists, and that is no field.
struct OtherEdit<'a> {
    file: &'a str,
    edit: &'a Edit,
    /// What the value is today.
    present: &'a str,
}

impl OtherEdit<'_> {
    fn paths(&self, survey: &Survey) -> Vec<String> {
        paths_of(self.file, &survey.tree.files[self.file], &self.edit.key, self.present)
    }
}

/// An app in one stage and in its source.
struct Flow<'a> {
    /// The app in all its stages.
    app: &'a [AppStage<'a>],
    /// The names of the stage and of the source, as the files spell them.
    names: [&'a str; 2],
    own: Vec<Track<'a>>,
    source: Vec<Track<'a>>,
}

impl Flow<'_> {
    fn releases(&self) -> BTreeSet<usize> {
        self.own.iter().flat_map(|track| &track.edits).map(|edit| edit.age).collect()
    }

    fn with_placeholders(&self, text: &str) -> String {
        replace_word(&replace_word(text, &self.app[0].app, APP), self.names[0], STAGE)
    }

    /// Returns how the fields of the release with this age differ from a promotion.
    fn cause(&self, age: usize, history: &History) -> Option<Cause> {
        let deadline = history.commit(age).1.saturating_add(LITTLE_LATER);
        let is_in_time = |edit: &&Edit| edit.age >= age || history.commit(edit.age).1 <= deadline;
        let changes: Vec<_> = self.own.iter().filter_map(|track| Some((track.component, track.edit(age)?))).collect();
        let of_source = |component| self.source.iter().filter(move |track| track.component == component);
        let is_joint = |(component, own): &(_, &Edit)| {
            of_source(*component).any(|track| track.edit(age).is_some_and(|edit| edit.new == own.new))
        };
        if changes.iter().all(is_joint) {
            return Some(Cause::BothStages);
        }
        // A rewritten line breaks the chain of a field's edits, so all edits of its file count.
        let has_had = |track: &Track<'_>, value: &String| {
            let mut edits = history.of_file(track.file).iter().filter(is_in_time);
            track.after(age) == value || edits.any(|edit| edit.old == *value || edit.new == *value)
        };
        if !changes.iter().all(|(component, own)| of_source(*component).any(|track| has_had(track, &own.new))) {
            return Some(Cause::OwnBuild);
        }
        let moments = self.source.iter().flat_map(|track| track.edits.iter().copied()).filter(is_in_time);
        let is_whole = moments.map(|edit| edit.age).chain([usize::MAX]).any(|moment| {
            self.own.iter().all(|own| of_source(own.component).any(|track| track.after(moment) == own.after(age)))
        });
        let took_all = self.own.iter().all(|own| changes.iter().any(|(component, _)| *component == own.component));
        (!is_whole && !took_all).then_some(Cause::SomeFields)
    }

    /// Returns whether an edit has given a key in this stage a value from the source.
    fn takes_from_source(&self, other: &OtherEdit<'_>, survey: &Survey) -> bool {
        let OtherEdit { file, edit, .. } = *other;
        let [stage, source] = self.names;
        let (source_file, source_key) = (replace_word(file, stage, source), replace_word(&edit.key, stage, source));
        let in_source = || survey.history.possible_edits.get(&source_file).into_iter().flatten();
        let of_key = || in_source().filter(|it| it.key == source_key);
        let got_it_earlier = of_key().any(|it| it.age > edit.age && it.new == edit.new);
        let is_copy = self.own.iter().any(|track| track.edit(edit.age).is_some_and(|own| own.new == edit.new));
        if source_file == file && source_key == edit.key {
            let is_own_file = self.own.iter().any(|track| track.file == file);
            let is_below_stage = || other.paths(survey).iter().any(|path| is_below(path, stage));
            return (is_copy && (rank(file).is_none() || is_own_file))
                || (is_own_file && got_it_earlier && is_below_stage());
        }
        let has_left_it = of_key().any(|it| it.old == edit.new);
        let is_joint = in_source().any(|it| it.age == edit.age && it.new == edit.new);
        let text = survey.tree.files.get(&source_file).map_or("", String::as_str);
        let has_it =
            || text.lines().flat_map(possible_versions_in_line).any(|found| found == (&*source_key, &*edit.new));
        is_copy || got_it_earlier || has_left_it || (!is_joint && has_it())
    }

    /// Returns a cause for each value outside the fields that a release has taken from the source.
    fn missing(&self, edits: &[OtherEdit<'_>], survey: &Survey) -> BTreeSet<Cause> {
        let mut causes = BTreeSet::new();
        for edit in edits.iter().filter(|edit| self.takes_from_source(edit, survey)) {
            // Where the stages share a file, the source's key may have the same value today.
            for path in edit.paths(survey).iter().filter(|path| !is_below(path, self.names[1])) {
                causes.insert(Cause::Missing(self.with_placeholders(path), self.with_placeholders(edit.file)));
            }
        }
        causes
    }

    fn warning(&self, cause: &Cause, apps: &BTreeSet<&str>, commit: &str) -> String {
        let ([stage, source], apps) = (self.names, first_of(apps, MAX_NAMED, ", "));
        match cause {
            Cause::SomeFields => format!(
                "{apps} seems to be several apps: its last two releases to {stage}, such as commit {commit}, took only \
                 some of the versions that {source} had, but Konfidence would promote them all; {}",
                splitting::remedy(self.app)
            ),
            Cause::OwnBuild => format!(
                "{stage} seems to have its own builds of {apps}: the last two releases there, such as commit {commit}, \
                 brought versions that {source} did not have; unless those were hotfixes, name the right source with \
                 --from, or leave out the stage or the app"
            ),
            Cause::BothStages => format!(
                "the last two releases of {apps} to {stage}, such as commit {commit}, changed {source} in the same \
                 commit; those are no promotions, and are not counted as such, so check that {stage} should follow {source}"
            ),
            Cause::Missing(key, file) => format!(
                "`{key}` in {file} is missing from `fields`: releases such as commit {commit} set it to the value from \
                 the source stage, which a promotion would not do"
            ),
        }
    }
}

/// Returns the edits of each commit that belong to a key which still exists, and which is no field.
fn other_edits<'a>(stages: &[AppStage<'_>], survey: &'a Survey) -> BTreeMap<usize, Vec<OtherEdit<'a>>> {
    let mut of_fields = BTreeMap::<_, Vec<_>>::new();
    for stage in stages {
        for field in &stage.target.fields {
            of_fields.entry(&field.file).or_default().push((key_of(field), bare(&stage.values[&fields::key(field)])));
        }
    }
    let mut by_commit = BTreeMap::<_, Vec<_>>::new();
    for (file, edits) in survey.history.possible_edits.iter().filter(|(file, _)| may_be_deployed(file)) {
        let lines = survey.tree.files.get(file).into_iter().flat_map(|text| text.lines());
        // By key and earlier value, the present value.
        let mut values: BTreeMap<_, _> = lines.flat_map(possible_versions_in_line).map(|own| (own, own.1)).collect();
        for (key, value) in of_fields.get(file).into_iter().flatten() {
            values.retain(|own, _| own.1 != *value || key.as_ref().is_some_and(|key| key != own.0));
        }
        // Each present value is followed back through the commits.
        for edit in edits {
            if let Some(present) = values.remove(&(&*edit.key, &*edit.new)) {
                values.insert((&edit.key, &edit.old), present);
                by_commit.entry(edit.age).or_default().push(OtherEdit { file, edit, present });
            }
        }
    }
    by_commit
}

/// What the releases in the history say about a proposal.
pub(crate) struct Replay {
    pub(crate) warnings: Vec<String>,
    /// A sentence about the apps with too few releases.
    pub(crate) unchecked: Option<String>,
}

impl Replay {
    /// Replays the apps of `stages`, apart from those that are `left_out`. `given` has the stages' spellings.
    pub(crate) fn of<'a>(
        stages: &'a [AppStage<'a>],
        left_out: &BTreeSet<String>,
        given: &'a [ProposedStage],
        survey: &'a Survey,
    ) -> Self {
        let history = &survey.history;
        let spelling = |stage: &'a AppStage<'a>| {
            let name = &stage.environment.name;
            &**given.iter().map(|it| &it.name).find(|spelling| plain_name(spelling) == *name).unwrap_or(name)
        };
        let apps = stages.chunk_by(|one, other| one.app == other.app).filter(|app| !left_out.contains(&app[0].app));
        let all =
            apps.clone().flat_map(|app| flows(app).map(move |flow| (app, flow))).map(|(app, [stage, source])| Flow {
                app,
                names: [stage, source].map(spelling),
                own: Track::all(stage, history),
                source: Track::all(source, history),
            });
        let all: Vec<_> = all.collect();
        let others = other_edits(stages, survey);
        let recent: BTreeSet<_> = all.iter().flat_map(Flow::releases).collect();
        let oldest_recent = recent.into_iter().take(RECENT).next_back().unwrap_or_default();

        // For each cause and its subject: the newest commit that shows it with its flow, and all apps.
        let mut found = BTreeMap::<_, (usize, &Flow<'_>, BTreeSet<&str>)>::new();
        let mut in_recent = BTreeMap::<_, BTreeSet<_>>::new();
        let mut checked = BTreeMap::<_, bool>::new();
        for flow in &all {
            let app = &*flow.app[0].app;
            let mut newest = Vec::new();
            for (position, age) in flow.releases().into_iter().enumerate() {
                if position >= 2 && age > oldest_recent {
                    break;
                }
                let mut causes = flow.missing(others.get(&age).map_or(&[], Vec::as_slice), survey);
                for cause in causes.iter().filter(|_| age <= oldest_recent) {
                    in_recent.entry(cause.clone()).or_default().insert(age);
                }
                causes.extend(flow.cause(age, history));
                newest.push((age, causes));
            }
            *checked.entry(app).or_default() |= newest.len() > 1;
            for (position, (age, causes)) in newest.iter().enumerate() {
                let is_habit = |cause: &&Cause| position == 0 && newest.get(1).is_some_and(|it| it.1.contains(cause));
                let is_frequent = |cause: &&Cause| in_recent.get(cause).is_some_and(|ages| ages.len() >= MIN_RECENT);
                for cause in causes.iter().filter(|cause| is_habit(cause) || is_frequent(cause)) {
                    let subject = match cause {
                        Cause::SomeFields => app,
                        Cause::OwnBuild | Cause::BothStages => flow.names[0],
                        Cause::Missing(..) => "",
                    };
                    found.entry((cause.clone(), subject)).or_insert((*age, flow, BTreeSet::new())).2.insert(app);
                }
            }
        }
        let warnings =
            found.iter().map(|((cause, _), (age, flow, apps))| flow.warning(cause, apps, history.commit(*age).0));
        let not_named = apps.filter(|app| !found.contains_key(&(Cause::SomeFields, &*app[0].app)));
        let warnings = warnings.chain(not_named.filter_map(|app| turns::warning(app, history)));
        let unchecked = checked.values().filter(|is_checked| !**is_checked).count();
        let unchecked = (unchecked > 0).then(|| {
            format!(
                "{unchecked} of {} apps could not be checked against the git history, because it has fewer than two of \
                 their releases to any later stage",
                checked.len()
            )
        });
        Self { warnings: warnings.collect(), unchecked }
    }
}
