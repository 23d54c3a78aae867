//! The `konfidence.yaml` that `konfidence init PATTERN` proposes for a checkout.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::survey::builds::Verdict;
use super::survey::coverage;
use super::survey::entries::Draft;
use super::survey::replay::Replay;
use super::survey::turns::Split;
use super::{Apps, Expansion, History, Tree, omissions};
use crate::fields::discover::plain_name;
use crate::settings::entry::{AppsEntry, FieldPattern, STAGE};
use crate::setup::Appliers;
use crate::setup::proposal::{REQUIRE_RUNNING_POD, git_line, scalar};
use crate::{Remote, fields};

/// What `konfidence init` has read of a checkout.
pub struct Survey {
    /// The name that the project gets.
    pub project: String,
    /// The repository and its branch.
    pub remote: Remote,
    /// All files that may have versions.
    pub tree: Tree,
    /// The recent changes of versions.
    pub history: History,
}

/// A stage of a proposed file.
pub struct ProposedStage {
    /// Its name as the files spell it. The stage of the folder `prod_ring1` is called `prod-ring1`.
    pub name: String,
    /// Its source. `None`: the stage before it.
    pub from: Option<String>,
    /// Its clusters.
    pub clusters: Vec<String>,
}

/// A proposed file, and what it stands for.
pub struct Proposal {
    /// The text of the file.
    pub text: String,
    /// A row for each component, with its version in each stage. If there is none, the file is of no use.
    pub table: Vec<Vec<String>>,
    /// What the file covers, and what it does not.
    pub notes: Vec<String>,
    /// What may be wrong with it.
    pub warnings: Vec<String>,
    pub(super) promotable: usize,
    pub(super) promotions: usize,
    /// Each app, with its files in one stage.
    files: Vec<(String, Vec<String>)>,
}

impl ProposedStage {
    /// Creates a stage that follows the one before it.
    pub fn new(name: &str) -> Self {
        Self { name: name.into(), from: None, clusters: Vec::new() }
    }

    fn line(&self) -> String {
        let mut keys =
            Vec::from_iter(self.from.as_ref().map(|source| format!("from: {}", scalar(&plain_name(source)))));
        if !self.clusters.is_empty() {
            keys.push(format!("cluster: {}", list(&self.clusters)));
        }
        format!("  {}: {{{}}}", scalar(&plain_name(&self.name)), keys.join(", "))
    }
}

fn list<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    match &texts.into_iter().map(|text| scalar(text)).collect::<Vec<_>>()[..] {
        [one] => one.clone(),
        several => format!("[{}]", several.join(", ")),
    }
}

/// Returns a field as one line of YAML.
pub(super) fn field_line(field: &FieldPattern) -> String {
    let field = json!(field);
    let keys = ["file", "fileIn", "document", "path", "value", "image", "revert"];
    let present = keys.into_iter().filter(|key| !field[key].is_null());
    format!("{{{}}}", present.map(|key| format!("{key}: {}", field[key])).collect::<Vec<_>>().join(", "))
}

/// Returns the lines with an entry's `fields`, `name` and `except`.
pub(super) fn entry_lines(entry: &AppsEntry) -> Vec<String> {
    let maps = entry.fields.iter().map(field_line);
    let mut lines = match &maps.collect::<Vec<_>>()[..] {
        [one] => vec![format!("- fields: [{one}]")],
        several => ["- fields:".into()].into_iter().chain(several.iter().map(|map| format!("  - {map}"))).collect(),
    };
    lines.extend(entry.name.iter().map(|name| format!("  name: {}", scalar(name))));
    if !entry.except.is_empty() {
        lines.push(format!("  except: {}", list(&entry.except)));
    }
    lines
}

/// Gives each stage whose name differs from its spelling in the paths files of its own. Returns a note about each.
fn spell_out(entries: &mut [AppsEntry], stages: &[ProposedStage]) -> Result<Vec<String>, String> {
    let (mut notes, mut names) = (Vec::new(), BTreeSet::new());
    for (spelling, name) in stages.iter().map(|stage| (&stage.name, plain_name(&stage.name))) {
        if !names.insert(name.clone()) {
            return Err(format!("two stages would both be named {name}; take one of them out of --stages"));
        }
        if name != *spelling {
            for field in entries.iter_mut().flat_map(|entry| &mut entry.fields) {
                let files = field.file_in.remove(spelling).unwrap_or(field.file.replace(STAGE, spelling));
                field.file_in.insert(name.clone(), files);
            }
            notes.push(format!("the stage {spelling} is named {name}, because its name has to be valid in Kubernetes"));
        }
    }
    Ok(notes)
}

impl Survey {
    fn text(&self, stages: &[ProposedStage], entries: &[AppsEntry]) -> String {
        let mut lines = vec![format!("project: {}", scalar(&self.project)), git_line(&self.remote)];
        lines.extend([REQUIRE_RUNNING_POD.into(), "stages:".into()]);
        lines.extend(stages.iter().map(ProposedStage::line));
        lines.push("apps:".into());
        lines.extend(entries.iter().flat_map(entry_lines));
        lines.join("\n") + "\n"
    }

    /// Proposes the file for the versions in the files of `pattern`, or returns why there are none.
    pub fn propose(&self, pattern: &str, stages: &[ProposedStage]) -> Result<Proposal, String> {
        let _parsed = fields::parsed::keep();
        let mut draft = self.draft(pattern, stages)?;
        draft.notes.extend(spell_out(&mut draft.entries, stages)?);
        self.examine(draft, stages)
    }

    fn apps(&self, stages: &[ProposedStage], entries: &[AppsEntry]) -> Result<Apps, String> {
        Apps::parse(&self.text(stages, entries)).ok_or("no app was found")?
    }

    /// Returns whether `entries` match all the fields of `expansion`. A split fails at that if a field's form differs
    /// between the stages, or if a new name is taken.
    fn has_same_fields(&self, entries: &[AppsEntry], stages: &[ProposedStage], expansion: &Expansion<'_>) -> bool {
        let keys = |expansion: &Expansion<'_>| -> BTreeSet<_> {
            expansion.stages.iter().flat_map(|stage| &stage.target.fields).map(fields::key).collect()
        };
        let Ok(apps) = self.apps(stages, entries) else { return false };
        apps.find_in(&vec![&self.tree; stages.len()]).is_ok_and(|other| keys(&other) == keys(expansion))
    }

    /// Holds a draft against the files and the history, and returns the proposal that remains.
    fn examine(&self, draft: Draft, stages: &[ProposedStage]) -> Result<Proposal, String> {
        let Draft { mut entries, mut notes, note_on_one_app, warnings: guesses } = draft;
        let apps = self.apps(stages, &entries)?;
        let trees = vec![&self.tree; stages.len()];
        let mut expansion = apps.find_in(&trees)?;
        if let Some(split) = Split::of(&expansion, &entries, &self.tree.files, &self.history)
            && self.has_same_fields(&split.entries, stages, &expansion)
        {
            notes.extend(split.notes);
            let draft = Draft { entries: split.entries, notes, note_on_one_app: None, warnings: guesses };
            return self.examine(draft, stages);
        }
        notes.splice(..0, note_on_one_app);
        let Verdict { left_out, promotions, mut warnings } = Verdict::of(&expansion, &self.history);
        let replay = Replay::of(&expansion.stages, &left_out, stages, self);
        let uncovered = coverage::of_commits(&expansion.stages, &self.tree.files, &self.history);
        expansion.stages.retain(|stage| !left_out.contains(&stage.app));
        for app in &left_out {
            AppsEntry::leave_out(&mut entries, app);
        }
        // An entry that matches nothing would be refused.
        let is_named = |app: &String| entries.iter().any(|entry| entry.name.as_ref() == Some(app));
        if expansion.stages.iter().all(|stage| is_named(&stage.app)) {
            entries.retain(|entry| entry.name.is_some());
        }
        let by_app = expansion.stages.chunk_by(|one, other| one.app == other.app);
        let promotable = by_app.filter(|stages| stages.len() > 1).count();
        if promotable > 0 {
            warnings.extend(guesses);
            warnings.extend(omissions::of_read_only(&expansion, &trees));
            warnings.extend(omissions::of_own_versions(&expansion));
            warnings.extend(omissions::of_floating_tags(&expansion));
            warnings.extend(replay.warnings);
            warnings.extend(coverage::of_generated_files(&expansion.stages, &self.tree.files));
            warnings.extend(uncovered);
            notes.extend(replay.unchecked);
        }
        notes.splice(..0, expansion.remarks.iter().cloned().chain(omissions::of(&expansion, &trees)));
        let files = expansion.stages.iter().map(|stage| (stage.app.clone(), fields::files(&stage.target.fields)));
        let text = self.text(stages, &entries);
        let table = if promotable > 0 || stages.len() == 1 { expansion.table() } else { Vec::new() };
        Ok(Proposal { text, table, notes, warnings, promotable, promotions, files: files.collect() })
    }

    /// Returns a hint if objects with equal names apply two stages of an app, which suggests separate clusters.
    pub fn hint_on_clusters(&self, proposal: &Proposal) -> Option<String> {
        let appliers = Appliers::of(&self.tree.files);
        let mut seen = BTreeMap::new();
        for (app, files) in &proposal.files {
            for object in appliers.applying(app, files.iter()) {
                if seen.insert((app, object.clone()), files).is_some_and(|earlier| earlier != files) {
                    return Some(format!(
                        "several stages are deployed by an object named {object}, so they probably run in separate \
                         clusters; set `cluster` for each stage outside Konfidence's cluster, or use \
                         --cluster STAGE=NAME"
                    ));
                }
            }
        }
        None
    }
}
