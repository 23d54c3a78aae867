//! The patterns that `konfidence init` lists when it is given none (V65).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::history::{History, Timeline};
use super::pins::move_together;
use super::siblings;
use super::stages::{Timelines, Votes, rank};
use crate::glob::{self, APP};
use crate::settings::entry::STAGE;
use crate::setup::apps::{ProposedStage, Survey};

const MAX_LISTED: usize = 3;

/// Maximum number of patterns that are tried, each of which parses its files.
const MAX_TRIED: usize = 8;

/// Top folders that name neither a team nor an app.
const CATEGORIES: [&str; 7] =
    ["apps", "applications", "components", "services", "charts", "clusters", "infrastructure"];

/// A pattern under which the repository has something to promote.
pub struct Layout {
    /// The files, as `konfidence init` takes them.
    pub pattern: String,
    /// The stages, in their order.
    pub stages: Vec<ProposedStage>,
    /// The number of apps that have several stages.
    pub apps: usize,
    /// How often the history shows a stage getting a version that its source has had.
    pub promotions: usize,
    /// The number of warnings that `konfidence init` gives for it.
    pub warnings: usize,
}

/// A path with `{stage}`, and the versions in the files that it stands for.
#[derive(Clone, Copy)]
struct Template<'a> {
    path: &'a str,
    stages: &'a Timelines,
}

impl Template<'_> {
    fn files(&self) -> impl Iterator<Item = String> {
        self.stages.keys().map(|stage| self.path.replace(STAGE, stage))
    }

    /// Counts the new versions in `stages`.
    fn changes(&self, stages: &[ProposedStage]) -> usize {
        let own = stages.iter().filter_map(|stage| self.stages.get(&stage.name));
        own.map(|timeline| timeline.arrivals().count()).sum()
    }

    fn commits(&self, history: &History) -> BTreeSet<usize> {
        self.files().flat_map(|file| history.of_file(&file)).map(|edit| edit.age).collect()
    }
}

/// Returns one pattern for several names. It keeps their common beginning and end, and has `wildcard` between those.
fn merge(names: &BTreeSet<&str>, wildcard: &str) -> String {
    let first = names.first().copied().unwrap_or_default();
    if names.len() == 1 {
        return first.into();
    }
    let gaps = || first.match_indices(['-', '.', '_']).map(|(at, _)| at);
    let end = gaps().map(|at| &first[at..]).find(|end| names.iter().all(|name| name.ends_with(end)));
    let end = end.unwrap_or_default();
    let is_common = |start: &&str| names.iter().all(|name| name[..name.len() - end.len()].starts_with(start));
    // Apps often begin with the team's name, which the next app may lack.
    let is_fixed = |start: &&str| start.contains(STAGE) || start.starts_with("values");
    let start = gaps().map(|at| &first[..=at]).filter(is_common).find(is_fixed).unwrap_or_default();
    let merged = format!("{start}{wildcard}{end}");
    if names.iter().all(|name| name.contains(STAGE)) && !merged.contains(STAGE) {
        let start = if names.iter().all(|name| name.starts_with(STAGE)) { "" } else { "*" };
        return format!("{start}{STAGE}*{end}");
    }
    merged
}

/// Returns the names at one depth.
fn column<'a>(templates: &[Template<'a>], index: usize) -> BTreeSet<&'a str> {
    templates.iter().filter_map(|template| template.path.split('/').nth(index)).collect()
}

/// Returns a pattern with `**` for templates of different depths, if exactly one of their first `folders` varies.
fn deep_pattern_of(templates: &[Template<'_>], folders: usize) -> Option<String> {
    let parts: Vec<_> = (0..folders).map(|index| merge(&column(templates, index), APP)).collect();
    let above = parts.join("/");
    let names = templates.iter().filter_map(|template| template.path.rsplit('/').next()).collect();
    (above.matches(APP).count() == 1).then(|| format!("{above}/**/{}", merge(&names, "*")))
}

/// Returns whether most folders at `outer` have several subfolders at `inner` that share no version.
///
/// Such subfolders are apps, as `bank/backend` and `bank/frontend` are. Those of regions or clusters share their versions.
fn has_apps_within(templates: &[Template<'_>], outer: usize, inner: usize) -> bool {
    let mut folders = BTreeMap::<_, BTreeMap<_, BTreeSet<_>>>::new();
    for template in templates {
        let [folder, subfolder] = [outer, inner].map(|index| template.path.split('/').nth(index));
        let versions = template.stages.values().flat_map(Timeline::versions);
        folders.entry(folder).or_default().entry(subfolder).or_default().extend(versions);
    }
    let with_apps = folders.values().filter(|subfolders| {
        subfolders.values().zip(subfolders.values().skip(1)).any(|(one, next)| one.is_disjoint(next))
    });
    2 * with_apps.count() >= folders.len()
}

/// Returns the pattern for templates of equal depth. The part that varies most is the app.
fn pattern_of(templates: &[Template<'_>], history: &History) -> String {
    let last = templates[0].path.matches('/').count();
    // An app's folder often has several files, so folders count double.
    let variety = |index: &usize| column(templates, *index).len() * if *index == last { 1 } else { 2 };
    let varied = (0..=last).rev().filter(|index| merge(&column(templates, *index), APP).contains(APP));
    let likeliest = varied.clone().max_by_key(variety).map(|outer| {
        let mut below = varied.filter(|inner| (outer + 1..last).contains(inner));
        below.find(|inner| has_apps_within(templates, outer, *inner)).unwrap_or(outer)
    });
    let app = likeliest.filter(|index| {
        let mut commits = BTreeMap::<_, BTreeSet<_>>::new();
        for template in templates {
            commits.entry(template.path.split('/').nth(*index)).or_default().extend(template.commits(history));
        }
        *index < last || move_together(commits.values()) != Some(true)
    });
    let changed: Vec<_> = templates.iter().copied().filter(|template| !template.commits(history).is_empty()).collect();
    // The only folder in `apps/` is the first of several, and the pattern should cover those that follow.
    let is_first_app = |index: usize| {
        let parts: Vec<_> = templates[0].path.split('/').collect();
        (1..last).contains(&index)
            && parts[index - 1] == "apps"
            && !["overlays", "envs"].contains(&parts[index])
            && !parts[index].contains('{')
    };
    let parts = (0..=last).map(|index| match app {
        None if is_first_app(index) => APP.into(),
        Some(app) if app == index => merge(&column(templates, index), APP),
        _ if index == last && changed.len() > 1 => merge(&column(&changed, index), "*"),
        _ => merge(&column(templates, index), "*"),
    });
    parts.collect::<Vec<_>>().join("/")
}

/// A pattern that has yet to be tried.
struct Candidate {
    pattern: String,
    stages: Vec<ProposedStage>,
    files: BTreeSet<String>,
    changes: usize,
}

impl Candidate {
    fn new(mut templates: Vec<Template<'_>>, history: &History) -> Option<Self> {
        let stages = Votes(templates.iter().map(|template| template.stages).collect()).stages();
        let given = templates.len();
        templates.retain(|own| stages.iter().filter(|stage| own.stages.contains_key(&stage.name)).count() > 1);
        let depths: BTreeSet<_> = templates.iter().map(|template| template.path.matches('/').count()).collect();
        let shared = *depths.first()?;
        let pattern =
            if depths.len() == 1 { pattern_of(&templates, history) } else { deep_pattern_of(&templates, shared)? };
        // Files that the pattern leaves out must not contribute stages.
        templates.retain(|own| glob::find(&pattern, own.path).is_some());
        if templates.len() < given {
            return Self::new(templates, history);
        }
        Some(Self {
            pattern,
            files: templates.iter().flat_map(Template::files).collect(),
            changes: templates.iter().map(|template| template.changes(&stages)).sum(),
            stages,
        })
    }
}

/// Returns a pattern for each group of similar paths, the likeliest first.
fn candidates(siblings: &BTreeMap<String, Timelines>, history: &History) -> Vec<Candidate> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (path, stages) in siblings {
        let parts: Vec<_> = path.split('/').collect();
        let position = parts.iter().position(|part| part.contains(STAGE));
        let around = position.and_then(|index| parts[index].split_once(STAGE));
        let gaps = around.map(|(before, after)| (before.chars().last(), after.chars().next()));
        let shape = (position, gaps, path.contains(".yaml") || path.contains(".yml"));
        // The top folder is either a category such as `apps`, or the app itself.
        for top in [Some(parts[0]), None] {
            groups.entry((top, shape, Some(parts.len()))).or_default().push(Template { path, stages });
            // Below a stage's folder, apps may have their versions at different depths.
            if position.is_some_and(|index| index + 1 < parts.len()) {
                groups.entry((top, shape, None)).or_default().push(Template { path, stages });
            }
        }
    }
    let all = groups.into_iter().filter_map(|((top, ..), templates)| {
        let candidate = Candidate::new(templates, history)?;
        // A `*` for the top folder is right for teams, and would mix categories.
        let mut tops = candidate.files.iter().filter_map(|file| file.split('/').next());
        let is_by_team = candidate.pattern.starts_with("*/{app}/") && !tops.any(|top| CATEGORIES.contains(&top));
        (top.is_some() || is_by_team || candidate.pattern.split('/').next()?.contains(APP)).then_some(candidate)
    });
    let mut all: Vec<_> = all.collect();
    all.sort_by_key(|candidate| {
        let has_usual_name = candidate.stages.iter().any(|stage| rank(&stage.name).is_some());
        // A pattern with `**` has to cover clearly more.
        let weight = if candidate.pattern.contains("**") { 4 } else { 5 };
        (Reverse((has_usual_name, weight * candidate.changes, weight * candidate.files.len())), candidate.stages.len())
    });
    all
}

impl Survey {
    /// Returns up to three layouts, the likeliest first, and why other likely patterns are of no use.
    pub fn layouts(&self) -> (Vec<Layout>, Vec<String>) {
        let _parsed = crate::fields::parsed::keep();
        let mut layouts = Vec::new();
        let mut refusals = Vec::new();
        let mut tried = 0;
        let mut covered = BTreeSet::new();
        let siblings = siblings::find(&self.tree.files, &self.history);
        for Candidate { pattern, stages, files, .. } in candidates(&siblings, &self.history) {
            if layouts.len() == MAX_LISTED || tried == MAX_TRIED {
                break;
            }
            if 2 * files.intersection(&covered).count() > files.len() {
                continue;
            }
            covered.extend(files);
            tried += 1;
            match self.propose(&pattern, &stages) {
                Ok(proposal) if proposal.promotable > 0 => layouts.push(Layout {
                    pattern,
                    stages,
                    apps: proposal.promotable,
                    promotions: proposal.promotions,
                    warnings: proposal.warnings.len(),
                }),
                // Only a likelier pattern than those listed needs an explanation.
                _ if !layouts.is_empty() => {}
                Ok(proposal) => {
                    let why = proposal.warnings.iter().chain(&proposal.notes).next().cloned().unwrap_or_default();
                    refusals
                        .push(format!("the pattern {pattern} matches no app that can be promoted; for example, {why}"));
                }
                Err(why) => refusals.push(format!("the pattern {pattern} cannot be used: {why}")),
            }
        }
        layouts.sort_by_key(|layout| Reverse(layout.promotions));
        refusals.truncate(MAX_LISTED);
        (layouts, refusals)
    }
}
