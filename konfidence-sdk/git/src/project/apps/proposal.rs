//! The `konfidence.yaml` that `konfidence init PATTERN` proposes for a checkout, and its form for a trial.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::config::{FieldPattern, STAGE, fill};
use super::expansion::split_at_app;
use super::pairing::replace_word;
use super::{Apps, Tree};
use crate::Remote;
use crate::fields::discover::{discover, plain_name, why_skipped};
use crate::fields::patterns::generalize;
use crate::glob::{self, APP};
use crate::project::Appliers;
use crate::project::proposal::{REQUIRE_RUNNING_POD, git_line, scalar};
use crate::project::stages::rules_of;

const GUESS: &str = "argocd/{app}-{stage}";

/// What one folder has: the forms of its fields, and by stage the objects that apply them.
#[derive(Default)]
struct Folder<'a> {
    forms: BTreeSet<(Option<String>, Option<String>)>,
    objects: BTreeMap<&'a str, BTreeSet<String>>,
}

fn list<'a>(texts: impl IntoIterator<Item = &'a String>) -> String {
    match &texts.into_iter().map(|text| scalar(text)).collect::<Vec<_>>()[..] {
        [one] => one.clone(),
        several => format!("[{}]", several.join(", ")),
    }
}

fn fields_lines(fields: &[FieldPattern]) -> Vec<String> {
    let maps = fields.iter().map(|field| {
        let field = json!(field);
        let keys =
            ["file", "document", "path", "value", "image", "revert"].into_iter().filter(|key| !field[key].is_null());
        format!("{{{}}}", keys.map(|key| format!("{key}: {}", field[key])).collect::<Vec<_>>().join(", "))
    });
    match &maps.collect::<Vec<_>>()[..] {
        [one] => vec![format!("- fields: [{one}]")],
        several => ["- fields:".into()].into_iter().chain(several.iter().map(|map| format!("  - {map}"))).collect(),
    }
}

/// Returns the lines of one entry. The commonest objects become its pattern, and the others its `names`.
fn entry_lines(file: &str, apps: &[(String, &Folder<'_>)]) -> Vec<String> {
    let forms: BTreeSet<_> = apps.iter().flat_map(|(_, folder)| folder.forms.clone()).collect();
    let fields = forms.into_iter().map(|(path, value)| FieldPattern {
        file: file.into(),
        path,
        value,
        ..FieldPattern::default()
    });
    let mut lines = fields_lines(&fields.collect::<Vec<_>>());
    let general = |app: &str, stage: &str, objects: &BTreeSet<String>| -> Vec<String> {
        objects.iter().map(|object| replace_word(&replace_word(object, app, APP), stage, STAGE)).collect()
    };
    let mut counts = BTreeMap::<_, usize>::new();
    for (app, folder) in apps {
        for (stage, objects) in folder.objects.iter().filter(|(_, objects)| !objects.is_empty()) {
            *counts.entry(general(app, stage, objects)).or_default() += 1;
        }
    }
    let is_usual = |(objects, count): &(Vec<String>, usize)| {
        apps.len() == 1 || *count >= apps.len() || objects.iter().all(|it| it.contains(APP))
    };
    let usual = counts
        .into_iter()
        .filter(is_usual)
        .max_by_key(|(_, count)| *count)
        .map_or(vec![GUESS.into()], |(objects, _)| objects);
    lines.push(format!("  {}: {}", if usual[0].matches('/').count() < 2 { "argocd" } else { "flux" }, list(&usual)));
    let mut names = Vec::new();
    for (app, folder) in apps {
        let differs = |stage, objects: &BTreeSet<_>| {
            !objects.is_empty() && *objects != usual.iter().map(|it| fill(it, app, stage)).collect()
        };
        let others: Vec<_> = folder.objects.iter().filter(|(stage, objects)| differs(stage, objects)).collect();
        let patterns: BTreeSet<_> = others.iter().map(|(stage, objects)| general(app, stage, objects)).collect();
        match patterns.first().filter(|_| patterns.len() == 1 && others.len() == folder.objects.len()) {
            Some(pattern) => names.push(format!("    {}: {}", scalar(app), list(pattern))),
            None => {
                names.extend(others.iter().map(|(stage, objects)| format!("    {stage}/{app}: {}", list(*objects))));
            }
        }
    }
    lines.extend((!names.is_empty()).then(|| "  names:".into()).into_iter().chain(names));
    lines
}

/// Returns the folders with versions, by the name that they give and their path.
fn survey<'a>(
    pattern: &str,
    stages: &'a [(String, Vec<String>)],
    tree: &Tree,
) -> Result<BTreeMap<String, BTreeMap<String, Folder<'a>>>, String> {
    let appliers = Appliers::of(&tree.files);
    let mut all = BTreeMap::<String, BTreeMap<String, Folder<'_>>>::new();
    let mut lack = None;
    for (stage, _) in stages {
        let own = pattern.replace(STAGE, stage);
        let mut matching =
            tree.files.iter().filter_map(|(file, text)| Some((glob::find(&own, file)?.app?, file, text))).peekable();
        if matching.peek().is_none() {
            let link = tree
                .unreadable
                .iter()
                .find(|(path, _)| own.starts_with(&format!("{path}/")) || glob::find(&own, path).is_some());
            let remedy = "write the pattern from the repository's root, and name the stages with --stages";
            return Err(link.map_or(format!("{own} matches no file that git tracks; {remedy}"), |(_, why)| why.clone()));
        }
        for (app, file, text) in matching.filter(|(_, file, _)| !file.ends_with("Chart.lock")) {
            let fields = discover(stage, file, text);
            if fields.is_empty() {
                lack = lack.or_else(|| why_skipped(file, text));
                continue;
            }
            let (path, _) = split_at_app(&own, file, app);
            let folder = all.entry(app.into()).or_default().entry(replace_word(&path, stage, STAGE)).or_default();
            folder.forms.extend(fields.iter().map(generalize));
            folder.objects.entry(stage).or_default().extend(appliers.applying(app, [file].into_iter()));
        }
    }
    if all.is_empty() {
        return Err(lack.unwrap_or(format!("no version was found in {pattern}; name the files in which each stage has its own tags, or write `apps` by hand")));
    }
    Ok(all)
}

/// Returns the text of the file, and remarks about what it guesses. `stages` has the clusters of each, and `tree` the whole checkout.
pub fn propose(
    project: &str,
    remote: &Remote,
    pattern: &str,
    stages: &[(String, Vec<String>)],
    tree: &Tree,
) -> Result<(String, Vec<String>), String> {
    let (_, below) = pattern
        .split_once(APP)
        .filter(|_| pattern.contains(STAGE) && pattern.matches('*').count() <= glob::MAX_WILDCARDS)
        .ok_or(
            "the pattern needs {app} and {stage}, and at most eight stars, as in 'apps/{app}/values-{stage}.yaml'; for a single app, write an entry with a `name` by hand",
        )?;
    let all = survey(pattern, stages, tree)?;
    // A name that two folders give, or that Kubernetes refuses, gets an entry of its own.
    let (plain, special): (Vec<_>, Vec<_>) =
        all.iter().partition(|(app, folders)| folders.len() == 1 && plain_name(app) == **app);
    let mut entries = Vec::new();
    if !plain.is_empty() {
        let apps = plain.iter().flat_map(|(app, folders)| folders.values().map(|folder| ((*app).clone(), folder)));
        entries = entry_lines(pattern, &apps.collect::<Vec<_>>());
        entries
            .extend((!special.is_empty()).then(|| format!("  except: {}", list(special.iter().map(|(app, _)| *app)))));
    }
    let mut remarks = Vec::new();
    let mut taken: BTreeSet<_> = all.keys().cloned().chain([String::new()]).collect();
    for (app, (path, folder)) in
        special.iter().flat_map(|(app, folders)| folders.iter().map(move |folder| (app, folder)))
    {
        let parts: Vec<_> = path.split('/').filter(|part| *part != STAGE).collect();
        let mut names = (0..parts.len()).rev().map(|start| plain_name(&parts[start..].join("-")));
        let Some(name) = names.find(|name| taken.insert(name.clone())) else {
            remarks
                .push(format!("{path} is left out, because it gives no name of its own; write an entry with a `name`"));
            continue;
        };
        remarks
            .push(format!("{path} is called {name}, because an app needs a name of its own that Kubernetes accepts"));
        entries.extend(entry_lines(&format!("{path}{}", below.replace(APP, app)), &[(name.clone(), folder)]));
        entries.push(format!("  name: {}", scalar(&name)));
    }
    let folders = || all.values().flat_map(BTreeMap::values);
    let is_guessed = |folder: &Folder<'_>| folder.objects.values().any(BTreeSet::is_empty);
    let guessed: Vec<_> =
        all.iter().filter(|(_, folders)| folders.values().any(is_guessed)).map(|(app, _)| app).collect();
    let names = konfidence_sdk_base::list(&guessed, ", ");
    remarks.extend(
        (!guessed.is_empty()).then(|| format!("nothing was found that applies {names}; check `argocd` or `flux`")),
    );
    let has_namesakes = stages.iter().all(|(_, clusters)| clusters.is_empty())
        && folders().any(|folder| {
            let objects: Vec<_> = folder.objects.values().flatten().collect();
            objects.iter().collect::<BTreeSet<_>>().len() < objects.len()
        });
    remarks.extend(has_namesakes.then(|| {
        "the stages have objects with equal names, so each got a `cluster`; remove it where Konfidence runs".into()
    }));
    let mut lines =
        vec![format!("project: {}", scalar(project)), git_line(remote), REQUIRE_RUNNING_POD.into(), "stages:".into()];
    lines.extend(stages.iter().map(|(name, clusters)| match clusters.len() {
        0 if !has_namesakes => format!("  {}: {{}}", scalar(name)),
        _ => format!("  {}: {{cluster: {}}}", scalar(name), list(clusters.iter().chain(has_namesakes.then_some(name)))),
    }));
    lines.push("apps:".into());
    Ok(([lines, entries].concat().join("\n") + "\n", remarks))
}

impl Apps {
    /// Returns the file for a private clone at `url`, with simulated Applications, and an approval in place of each merge.
    pub fn for_trial(&self, url: &str) -> String {
        let mut lines = vec![
            format!("project: {}", scalar(&self.project.name)),
            format!("git: {{url: {}}}", scalar(url)),
            "stages:".into(),
        ];
        for stage in &self.environments {
            let rules = rules_of(&stage.target);
            let approval = rules.require_approval || (stage.target.pull_request && !stage.target.auto_merge);
            let from = rules.source.as_ref().map(|source| format!(", from: {}", scalar(source))).unwrap_or_default();
            lines.push(format!(
                "  {}: {{branch: {}, approval: {approval}{from}}}",
                scalar(&stage.name),
                scalar(&stage.target.branch)
            ));
        }
        lines.push("apps:".into());
        for entry in &self.entries {
            lines.extend(fields_lines(&entry.fields));
            lines.push("  argocd: \"simulated/{app}.{stage}\"".into());
            lines.extend(entry.changes.iter().map(|url| format!("  changes: {}", scalar(url))));
            lines.extend(entry.name.iter().map(|name| format!("  name: {}", scalar(name))));
            lines.push(format!(
                "  except: {}\n  skipMissingStages: {}",
                list(&entry.except),
                entry.skip_missing_stages
            ));
        }
        lines.join("\n") + "\n"
    }
}
