//! One entry of `apps` in `konfidence.yaml`: the patterns of its fields, and the objects that apply its apps.

use std::collections::BTreeMap;

use konfidence_sdk_base::document::{Mistake, read_names};
use konfidence_sdk_core::release::links::filled_url;
use konfidence_types::git::GitField;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::config::{Names, require_name};
use crate::fault::Fault;
use crate::fields::discover::plain_name;
use crate::fields::{Form, path, patterns};
use crate::glob::{self, APP, MAX_WILDCARDS};
use crate::observe::Name;

pub(crate) const STAGE: &str = "{stage}";

/// A `*` whose text becomes the beginning of the app's name.
pub(crate) const GROUP: &str = "{group}";

#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct AppsEntry {
    /// The name of its one app. Absent: each name that `{app}` stands for in its files.
    pub(crate) name: Option<String>,
    /// The values in git that hold the versions.
    pub(crate) fields: Vec<FieldPattern>,
    /// The Applications that apply an app, as `NAMESPACE/NAME` with `{app}` and `{stage}`. Without this and `flux`,
    /// `konfidence setup` finds them in the clusters.
    #[serde(default)]
    pub(crate) argocd: Objects,
    /// The same for objects of Flux and for workloads, as `KIND/NAMESPACE/NAME`.
    #[serde(default)]
    pub(crate) flux: Objects,
    /// Other objects for single apps, by `APP` or `STAGE/APP`.
    #[serde(default)]
    pub(crate) names: BTreeMap<String, Objects>,
    /// The apps that are left out. A name may have `*`.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    pub(crate) except: Vec<String>,
    /// Whether an app that lacks a stage is promoted across that gap.
    #[serde(default)]
    pub(crate) skip_missing_stages: bool,
    /// The page with the changes of an app's source code, such as `https://github.com/acme/{app}/compare/{from}...{to}`.
    /// `{fromCommit}` and `{toCommit}` stand for the commits within tags such as `sha-5d6e7f8`.
    pub(crate) changes: Option<String>,
    /// The keys and files that are meant to differ between stages, and that a review leaves out. `*` stands for any text.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    pub(crate) stage_specific: Vec<String>,
}

#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(transparent)]
pub(crate) struct Objects(
    #[serde(deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    Vec<String>,
);

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct FieldPattern {
    /// The files, from the root of the repository, with `{app}`, `{stage}`, `*` and `**`. With `{group}/{app}`, the app in
    /// `bank/backend` is called `bank-backend`.
    pub(crate) file: String,
    /// Other files for single stages, such as `{prod: "apps/{app}/values.yaml"}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) file_in: BTreeMap<String, String>,
    /// The documents in them, as `KIND/NAME`.
    pub(crate) document: Option<String>,
    /// The paths in those, such as `**.image.tag` or `images[name=*/{app}].newTag`. Absent: the lines that end with `# konfidence: NAME`.
    pub(crate) path: Option<String>,
    /// The form of the value, such as `*:{tag}` or `*?ref={version}`. Absent: `{tag}`.
    pub(crate) value: Option<String>,
    /// The image without its tag. Absent: the one that the file names, or else the one that is seen with the version.
    pub(crate) image: Option<String>,
    /// Whether a failed release is reverted automatically. Absent: yes, except for a chart, a database and an unknown image.
    pub(crate) revert: Option<bool>,
}

pub(crate) fn fill(pattern: &str, app: &str, stage: &str) -> String {
    pattern.replace(STAGE, stage).replace(APP, app)
}

fn with_kind(object: &str) -> String {
    if object.matches('/').count() < 2 { format!("Application/{object}") } else { object.into() }
}

impl FieldPattern {
    /// Returns it for one file of one app.
    pub(crate) fn in_file(&self, file: &str, app: &str, stage: &str) -> GitField {
        let filled = |text: &Option<String>| text.as_ref().map(|text| fill(text, app, stage));
        let mut field = GitField::default();
        field.file = file.into();
        field.document = filled(&self.document);
        field.path = filled(&self.path);
        field.value = filled(&self.value);
        field.image = filled(&self.image);
        field.revert = self.revert;
        field
    }

    fn file_for(&self, stage: &str) -> &str {
        self.file_in.get(stage).unwrap_or(&self.file).trim_start_matches("./")
    }

    /// Returns the name of the app in a file that has matched. It depends on no other app (V68).
    pub(crate) fn app_name(&self, stage: &str, found: &glob::Match<'_>) -> Option<String> {
        let app = found.app?;
        let Some((before, _)) = self.file_for(stage).split_once(GROUP) else { return Some(app.into()) };
        let group = found.parts.get(before.replace("**", "*").matches('*').count())?;
        let has_group = format!("{app}-").starts_with(&format!("{group}-"));
        Some(plain_name(&if has_group { app.into() } else { format!("{group}-{app}") }))
    }

    pub(crate) fn check(&self, is_named: bool) -> Result<(), String> {
        [&self.file].into_iter().chain(self.file_in.values()).try_for_each(|file| self.check_with(file, is_named))
    }

    fn check_with(&self, file: &String, is_named: bool) -> Result<(), String> {
        if !is_named && !file.contains(APP) && !self.path.as_ref().is_some_and(|path| path.contains(APP)) {
            return Err(format!(
                "the field for {file} does not identify an app; add the placeholder {APP} to its `file` or \
                 `path`, or give its entry in `apps` a `name`"
            ));
        }
        // Beside another wildcard, it would become `**` in the files that the project may write.
        if let Some((before, after)) = file.split_once(GROUP)
            && (before.ends_with('*')
                || before.contains(APP)
                || after.starts_with(['*', '{'])
                || !after.contains(APP)
                || after.contains(GROUP))
        {
            return Err(format!(
                "the file pattern {file} may contain {GROUP} only once, before {APP} and not next to a wildcard, \
                 as in {GROUP}/{APP}"
            ));
        }
        if fill(&file.replace(GROUP, ""), "", "").contains('{') {
            return Err(format!("the file pattern {file} has an unknown placeholder; use {APP} and {STAGE}"));
        }
        if [Some(file), self.path.as_ref()].into_iter().flatten().any(|text| text.matches('*').count() > MAX_WILDCARDS)
        {
            return Err(format!(
                "a `file` or `path` pattern may contain at most {MAX_WILDCARDS} `*` wildcards; \
                 split it into several fields"
            ));
        }
        if let Some(path) = self.path.as_ref().filter(|text| path::parse(text).is_none()) {
            return Err(format!(
                "`{path}` is not a valid field path; write a path such as **.image.tag or images[name=*].newTag"
            ));
        }
        Ok(Form::of(&self.in_file(file, "app", "stage")).map(drop)?)
    }
}

impl AppsEntry {
    /// Takes an app out of proposed `entries`, of which only the first may have no name.
    pub(crate) fn leave_out(entries: &mut Vec<Self>, app: &str) {
        match entries.iter().position(|entry| entry.name.as_deref() == Some(app)) {
            Some(own) => _ = entries.remove(own),
            None => entries[0].except.push(app.into()),
        }
    }

    /// Returns the pattern of a field's files in one stage.
    pub(crate) fn files_of(&self, field: &FieldPattern, stage: &str) -> String {
        fill(&field.file_for(stage).replace(GROUP, "*"), self.name.as_deref().unwrap_or(APP), stage)
    }

    /// Returns the apps in a file that has matched, each with its name and with the text that `{app}` stands for.
    pub(crate) fn apps_in(
        &self,
        field: &FieldPattern,
        stage: &str,
        found: &glob::Match<'_>,
        (path, text): (&str, &str),
    ) -> Result<Vec<(String, String)>, Fault> {
        if let Some(name) = field.app_name(stage, found).or(self.name.clone()) {
            return Ok(vec![(name.clone(), found.app.map_or(name, str::to_owned))]);
        }
        let keys = patterns::apps_in_path(&field.in_file(path, APP, stage), text)?;
        Ok(keys.into_iter().map(|key| (plain_name(&key), key)).collect())
    }

    pub(crate) fn excludes(&self, app: &str) -> bool {
        self.except.iter().any(|name| glob::fits(name, app))
    }

    pub(crate) fn observed(&self, app: &str, stage: &str) -> Vec<String> {
        let own = self.names.get(&format!("{stage}/{app}")).or(self.names.get(app));
        let objects =
            own.map_or(vec![&self.argocd, &self.flux], |own| vec![own]).into_iter().flat_map(|objects| &objects.0);
        objects.map(|object| fill(&with_kind(object), app, stage)).collect()
    }

    pub(crate) fn check(&self, place: &str) -> Result<(), Mistake> {
        self.name.iter().try_for_each(|name| require_name(&format!("{place}.name"), name))?;
        if self.fields.is_empty() {
            return Err(Mistake::new(
                place,
                "each entry in `apps` needs at least one item in `fields`; \
                 run `konfidence init` to get a proposal",
            ));
        }
        if self
            .changes
            .as_ref()
            .is_some_and(|url| filled_url(&fill(url, "app", "{"), "a", "0a1b2c3", "4d5e6f7").is_none())
        {
            let remedy = "`changes` must be an https:// URL of at most 400 characters, and may use only the \
                placeholders {app}, {component}, {from}, {to}, {fromCommit} and {toCommit}";
            return Err(Mistake::new(format!("{place}.changes"), remedy));
        }
        let is_usable = |key: &String| (1..=300).contains(&key.len()) && key.matches('*').count() <= MAX_WILDCARDS;
        if self.stage_specific.len() > 100 || !self.stage_specific.iter().all(is_usable) {
            let remedy = format!(
                "`stageSpecific` may list at most 100 keys, each with 1 to 300 characters and at most \
                 {MAX_WILDCARDS} `*` wildcards"
            );
            return Err(Mistake::new(format!("{place}.stageSpecific"), remedy));
        }
        for (index, field) in self.fields.iter().enumerate() {
            field.check(self.name.is_some()).map_err(|why| Mistake::new(format!("{place}.fields[{index}]"), why))?;
        }
        for object in [&self.argocd, &self.flux].into_iter().chain(self.names.values()).flat_map(|objects| &objects.0) {
            let remedy = "write NAMESPACE/NAME for an Argo CD Application, or KIND/NAMESPACE/NAME for a HelmRelease, \
                Kustomization, Deployment or StatefulSet; only the placeholders {app} and {stage} are allowed";
            Name::parse(&fill(&with_kind(object), "app", "stage")).map_err(|_| {
                Mistake::new(
                    place,
                    format!("{object:?} is not a valid reference to an object that Konfidence can watch; {remedy}"),
                )
            })?;
        }
        Ok(())
    }
}
