//! The apps that a project's patterns stand for (V26 to V28).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::git::GitTarget;

use super::pairing::{self, Found, Side};
use super::survey::history::versions_in_line;
use super::survey::pins::paths_of;
use super::tree::Source;
use super::{Apps, Environment, Tree, Trees};
use crate::access;
use crate::fields::{self, Values, patterns};
use crate::glob::{self, APP};
use crate::settings::config::require_name;
use crate::settings::entry::{AppsEntry, FieldPattern};
use crate::setup::repetitions::said_once;
use crate::versions::{ExactVersions, adoptable};

/// Maximum number of fields of one app in one stage, which is that of a DeploymentTarget.
const MAX_FIELDS: usize = 128;

/// One app in one environment, which is one Stage.
pub struct AppStage<'a> {
    /// The app's name.
    pub app: String,
    /// Its environment, with the rules of the app's team.
    pub environment: &'a Environment,
    /// Its place in git.
    pub target: GitTarget,
    /// What git has.
    pub versions: ExactVersions,
    pub(super) values: Values,
}

/// All that the patterns match.
pub struct Expansion<'a> {
    /// The file.
    pub apps: &'a Apps,
    /// By app, and for each app in the order of the stages.
    pub stages: Vec<AppStage<'a>>,
    /// A sentence about each thing that is left out.
    pub remarks: Vec<String>,
    /// The apps that are left out because of a fault. They do not count as gone.
    pub(super) faulty: BTreeSet<String>,
    /// The apps whose component of the same name cannot be promoted, although another one can.
    pub(super) without_own_version: Vec<String>,
    teamless: BTreeSet<String>,
}

/// What the files have under one name.
#[derive(Default)]
struct Candidate<'a> {
    entry: Option<&'a AppsEntry>,
    found: Vec<Found>,
    /// By stage and pattern, the folder that gives the name.
    folders: BTreeMap<(usize, &'a str), String>,
    fault: Option<String>,
    /// A key that seems to hold a version, in a file in which a field has matched nothing.
    unmatched: Option<String>,
}

impl std::fmt::Display for AppStage<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.environment.name, self.app)
    }
}

/// Returns the folder in which `path` gets the name `app`, and what the wildcards below that stand for.
fn split_at_app(pattern: &str, path: &str, app: &str) -> (String, String) {
    let above = pattern.split(APP).next().filter(|_| pattern.contains(APP)).unwrap_or_default();
    let mut parts = glob::find(pattern, path).unwrap_or_default().parts.into_iter();
    let folder = glob::filled(above, &mut parts) + app;
    (folder, parts.collect::<Vec<_>>().join("/"))
}

impl Apps {
    /// Finds the apps in `trees`. A fault of one app leaves only that out.
    pub fn expand(&self, trees: &Trees) -> Result<Expansion<'_>, String> {
        let _parsed = fields::parsed::keep();
        let empty = Tree::default();
        let trees: Vec<_> =
            self.environments.iter().map(|stage| trees.get(&stage.target.branch).unwrap_or(&empty)).collect();
        let mut expansion = self.find_in(&trees)?;
        expansion.remarks.extend(super::omissions::of(&expansion, &trees));
        expansion.remarks.extend(super::omissions::of_read_only(&expansion, &trees));
        expansion.remarks.extend(super::omissions::of_floating_tags(&expansion));
        let found = expansion.stages.iter().map(|stage| &stage.app).chain(&expansion.faulty);
        let idle = self.idle_patterns(&found.map(String::as_str).collect::<Vec<_>>());
        expansion.remarks.extend(idle);
        Ok(expansion)
    }

    /// Finds the apps, given the tree of each stage.
    pub(super) fn find_in(&self, trees: &[&Tree]) -> Result<Expansion<'_>, String> {
        self.require_few(trees.iter().flat_map(|tree| tree.files.keys()).collect::<BTreeSet<_>>().into_iter())?;
        let mut candidates = BTreeMap::new();
        let (stages, remarks, faulty, without_own_version, teamless) = Default::default();
        let mut expansion = Expansion { apps: self, stages, remarks, faulty, without_own_version, teamless };
        for entry in &self.entries {
            let mut idle = Vec::new();
            for field in &entry.fields {
                idle.extend(self.collect(entry, field, trees, &mut candidates)?);
            }
            if idle.len() == entry.fields.len() {
                return Err(idle.swap_remove(0));
            }
            expansion.remarks.extend(idle);
        }
        let mut unversioned = Vec::new();
        for (app, candidate) in candidates {
            if candidate.found.is_empty() && candidate.fault.is_none() {
                unversioned.push(candidate.unmatched.map_or(app.clone(), |place| format!("{app} (it has {place})")));
                continue;
            }
            let environments = self.team_of(&app)?.map_or(&self.environments, |team| &team.environments);
            if let Err(why) = expansion.add(&app, candidate, environments, trees) {
                expansion.remarks.push(format!("the app {app} is left out of the project: {why}"));
                expansion.faulty.insert(app);
            }
        }
        let about_apps = expansion.remarks.drain(..).map(|remark| {
            let app = remark.split_once(": ").map(|(app, _)| app.to_owned()).filter(|app| !app.contains(' '));
            (app.map(|app| (String::new(), app)), remark)
        });
        expansion.remarks = said_once(about_apps);
        if !unversioned.is_empty() {
            expansion.remarks.push(format!(
                "these apps are left out of the project, because no entry in `fields` matches a version in their files: {}",
                unversioned.join(", ")
            ));
        }
        super::tree::require_at_most(expansion.stages.len())?;
        expansion.require_own_fields()?;
        expansion.mark_shared();
        Ok(expansion)
    }

    /// Adds what one pattern matches. If that is nothing, returns a sentence about it.
    fn collect<'a>(
        &self,
        entry: &'a AppsEntry,
        field: &'a FieldPattern,
        trees: &[&Tree],
        candidates: &mut BTreeMap<String, Candidate<'a>>,
    ) -> Result<Option<String>, String> {
        let mut example = None;
        let mut has_matched = false;
        for (index, (stage, tree)) in self.environments.iter().zip(trees).enumerate() {
            let pattern = entry.files_of(field, &stage.name);
            if !pattern.contains(APP) {
                example = example.or(tree.files.keys().find(|path| glob::find(&pattern, path).is_some()));
            }
            let app_of = |pattern: &str, path: &str| {
                let app = field.app_name(&stage.name, &glob::find(pattern, path)?).or(entry.name.clone())?;
                (!entry.excludes(&app)).then_some(app)
            };
            for (path, why) in &tree.unreadable {
                // A link may also stand for a folder on the way to the files.
                let ends = pattern.match_indices('/').map(|(end, _)| end).chain([pattern.len()]);
                let mut starts = ends.map(|end| &pattern[..end]).filter(|start| !start.ends_with("**"));
                let Some(start) = starts.rfind(|start| glob::find(start, path).is_some()) else { continue };
                if (start == path || !pattern.contains(APP)) && entry.name.is_none() {
                    return Err(why.clone());
                }
                if let Some(app) = app_of(start, path) {
                    candidates.entry(app).or_default().fault = Some(why.clone());
                    has_matched = true;
                }
            }
            for Source { app, key, path, text } in self.sources(entry, field, &stage.name, tree)? {
                if entry.excludes(&app) {
                    continue;
                }
                example.get_or_insert(path);
                let candidate = candidates.entry(app.clone()).or_default();
                let found = patterns::expand(&field.in_file(path, &key, &stage.name), text);
                has_matched |= found.as_ref().is_ok_and(|found| !found.is_empty()) || found.is_err();
                if found.as_ref().is_ok_and(Vec::is_empty) {
                    let version = || text.lines().flat_map(versions_in_line).find(|(key, _)| !key.is_empty());
                    let place = || {
                        let (key, version) = version()?;
                        Some(format!("`{}` in {path}", paths_of(path, text, key, version).first()?))
                    };
                    candidate.unmatched = candidate.unmatched.take().or_else(place);
                    continue;
                }
                let (folder, subfolder) = split_at_app(&pattern, path, if pattern.contains(APP) { &key } else { &app });
                for own in found.map_err(|why| candidate.fault = Some(why.into())).unwrap_or_default() {
                    candidate.claim(&app, entry, (index, &field.file), &folder)?;
                    let is_same =
                        |known: &_| fields::is_same_place(known, &own) || fields::is_marked_place(known, &own, text);
                    if !candidate.found.iter().any(|known| known.stage == index && is_same(&known.field)) {
                        candidate.found.push(Found::new(
                            (index, &stage.name),
                            &key,
                            &field.file,
                            subfolder.clone(),
                            own,
                        ));
                    }
                }
            }
        }
        let path = field.path.as_deref().unwrap_or("# konfidence: NAME");
        Ok((!has_matched).then(|| match example {
            Some(file) => format!(
                "the field `{path}` matches no version in files such as {file}; \
                 fix the field's `path` or `value` in konfidence.yaml"
            ),
            None => format!(
                "the pattern {} matches no file; write it relative to the repository's root, check the stage \
                 names, and make sure that the files are pushed",
                field.file
            ),
        }))
    }

    /// Returns the stage from which an app that has `stages` gets its versions in `stage`.
    fn source_of(&self, stage: usize, stages: &BTreeSet<usize>, skips_gaps: bool) -> Option<&String> {
        let name = self.environments[stage].target.flow.as_ref()?.source.as_ref()?;
        let source = self.environments.iter().position(|other| other.name == *name)?;
        if stages.contains(&source) {
            Some(name)
        } else {
            self.source_of(source, stages, skips_gaps).filter(|_| skips_gaps)
        }
    }
}

impl<'a> Candidate<'a> {
    /// Refuses a second entry or a second folder for one name.
    fn claim(&mut self, app: &str, entry: &'a AppsEntry, key: (usize, &'a str), folder: &str) -> Result<(), String> {
        if !std::ptr::eq(*self.entry.get_or_insert(entry), entry) {
            return Err(format!(
                "two entries in `apps` match the app {app}; add the app to the `except` list of one entry"
            ));
        }
        match self.folders.entry(key).or_insert_with(|| folder.into()) {
            known if known == folder => Ok(()),
            known => Err(format!(
                "the paths {known} and {folder} both result in the app name {app}; \
                 in the pattern, replace the `*` that distinguishes them with {{group}}, or add {app} to `except` \
                 and give each path its own entry with a `name`"
            )),
        }
    }
}

impl<'a> Expansion<'a> {
    /// Returns the apps that are in no team, if the file has teams. An app stays among them if a set-up drops its `stages`.
    pub fn teamless(&self) -> BTreeSet<String> {
        self.teamless.clone()
    }

    /// Adds the Stages of an app, whose team has `environments`.
    fn add(
        &mut self,
        app: &str,
        candidate: Candidate<'_>,
        environments: &'a [Environment],
        trees: &[&Tree],
    ) -> Result<(), String> {
        candidate.fault.map_or(Ok(()), Err)?;
        require_name("", app).map_err(|why| {
            format!("{why}; add the app to `except`, and give it a separate entry in `apps` with a valid `name`")
        })?;
        let Some(entry) = candidate.entry else { return Ok(()) };
        let apps = self.apps;
        let present: BTreeSet<_> = candidate.found.iter().map(|found| found.stage).collect();
        let source_of = |stage| apps.source_of(stage, &present, entry.skip_missing_stages);
        let side = |stage: usize| Side { name: &apps.environments[stage].name, files: &trees[stage].files };
        let (paired, mut unpaired) =
            pairing::pair(app, candidate.found, &present.iter().map(|stage| (*stage, side(*stage))).collect());
        if paired.is_empty() {
            return Err(unpaired.swap_remove(0).1);
        }
        let mut remarks: Vec<_> =
            unpaired.iter().map(|(name, why)| format!("the component {name} will not be promoted: {why}")).collect();
        let mut stages = Vec::new();
        for &index in &present {
            let environment = &environments[index];
            let mut target = environment.target.clone();
            target.fields.extend(paired.iter().filter(|found| found.stage == index).map(|found| found.field.clone()));
            target.observe = entry.observed(app, &environment.name);
            let (values, has_updater) = fields::read_marked(&target.fields, &trees[index].files, true)?;
            // Two writers would undo each other's commits, so such a stage follows no other (V56).
            let is_read_only = has_updater && source_of(index).is_some();
            let source = if is_read_only { None } else { source_of(index).cloned() };
            target.flow.get_or_insert_default().source.clone_from(&source);
            let settings = target.app.get_or_insert_default();
            settings.source = source;
            settings.read_only = is_read_only;
            settings.stage_specific = entry.stage_specific.iter().map(|key| key.replace(glob::APP, app)).collect();
            settings.changes = entry.changes.as_ref().map(|url| url.replace(crate::glob::APP, app));
            if target.fields.len() > MAX_FIELDS {
                return Err(format!(
                    "the app has more than {MAX_FIELDS} fields in the stage {}; split it into several apps",
                    environment.name
                ));
            }
            access::validate_texts(&target)?;
            adoptable(&target.fields, &values)?;
            if let Some(earlier) = apps.source_of(index, &present, true).filter(|_| source_of(index).is_none()) {
                remarks.push(format!(
                    "the app is missing from a stage between {earlier} and {}, so it is not promoted across that \
                     gap; set `skipMissingStages: true` to skip the missing stage",
                    environment.name
                ));
            }
            stages.push(AppStage {
                app: app.into(),
                environment,
                versions: fields::versions(&target.fields, &values)?,
                target,
                values,
            });
        }
        for (stage, index) in stages.iter().zip(&present) {
            let own = &*stage.environment.name;
            let target_of =
                |name| stages.iter().find(|other| other.environment.name == name).map(|other| &other.target);
            let names = apps.environments.iter().map(|other| &*other.name).filter(|name| *name != own);
            let others: Vec<_> = names.map(|name| (name, target_of(name))).collect();
            fields::OwnKeys::new(own, &stage.target, &others).check(&stage.target.fields, &trees[*index].files)?;
        }
        self.remarks.extend(remarks.into_iter().map(|remark| format!("{app}: {remark}")));
        self.without_own_version.extend(unpaired.iter().any(|(name, _)| name == app).then(|| app.into()));
        self.teamless.extend((!apps.teams.is_empty() && environments[0].team.is_none()).then(|| app.into()));
        self.stages.extend(stages);
        Ok(())
    }

    fn require_own_fields(&self) -> Result<(), String> {
        let mut by_file = BTreeMap::<_, Vec<&AppStage<'_>>>::new();
        for stage in &self.stages {
            for file in stage.target.fields.iter().map(|field| &field.file).collect::<BTreeSet<_>>() {
                let others = by_file.entry(file).or_default();
                if let Some((other, field)) =
                    others.iter().find_map(|other| Some((other, access::shared_field(&stage.target, &other.target)?)))
                {
                    let remedy = if other.app == stage.app {
                        "add the placeholder {stage} to the field's `file` or `path`"
                    } else {
                        "make one of the two patterns more specific, or add one of the apps to `except`"
                    };
                    return Err(format!(
                        "{other} and {stage} would both write their version to the same field `{}`; {remedy}",
                        fields::key(field)
                    ));
                }
                others.push(stage);
            }
        }
        Ok(())
    }

    /// Returns a row for each component, with its version in each stage.
    pub fn table(&self) -> Vec<Vec<String>> {
        let mut rows = Vec::new();
        for stages in self.stages.chunk_by(|one, other| one.app == other.app) {
            let AppStage { app, versions, .. } = &stages[0];
            for component in versions.keys() {
                let cells = self.apps.environments.iter().map(|environment| {
                    let stage = stages.iter().find(|stage| stage.environment.name == environment.name);
                    let version =
                        stage.and_then(|stage| stage.versions.get(component)).map_or("-".into(), ToString::to_string);
                    if version.len() > 28 { format!("{version:.27}…") } else { version }
                });
                let name = if versions.len() == 1 { app.clone() } else { format!("{app} ({component})") };
                rows.push([name].into_iter().chain(cells).collect());
            }
        }
        rows
    }
}
