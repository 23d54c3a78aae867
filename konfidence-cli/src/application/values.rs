//! Helm's options for values, for all stages or for one (D220, D221).

use std::collections::BTreeSet;
use std::path::Path;

use clap::{Args, ValueHint};
use futures::future::try_join_all;
use konfidence_sdk::application::{Config, RenderedStage};
use konfidence_sdk_application::chart::{given, values};
use konfidence_sdk_application::config::Stage;
use konfidence_sdk_application::preflight::check_secrets_from_ci;
use serde_json::{Map, Value};

use super::config::ConfigFile;
use super::{source, usage};
use crate::failure::Failure;
use crate::format::complain;
use crate::{manifest, name};

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(super) struct ValueArgs {
    /// For a pushed application: an additional Helm values file for all stages, or with the prefix STAGE= for one
    /// stage; may be repeated
    #[arg(long, value_name = "[STAGE=]FILE", value_parser = name::text, value_hint = ValueHint::FilePath)]
    values: Vec<String>,

    /// For a pushed application: set a chart value as `helm --set` does, in all stages, or with the prefix STAGE= in
    /// one stage. Do not pass secrets, because `push` stores these values in the vector
    #[arg(long, value_name = "[STAGE=]PATH=VALUE", value_parser = name::text)]
    set: Vec<String>,

    /// For a pushed application: like --set, but the chart value is always a string, as with `helm --set-string`
    #[arg(long, value_name = "[STAGE=]PATH=VALUE", value_parser = name::text)]
    set_string: Vec<String>,

    /// For a pushed application: like --set, but the chart value is written as JSON, as with `helm --set-json`
    #[arg(long, value_name = "[STAGE=]PATH=JSON", value_parser = name::text)]
    set_json: Vec<String>,
}

/// Options of Helm such as `--set=a=1`, each with the one stage that it is for.
pub(super) struct Assignments(Vec<(Option<String>, String)>);

/// Splits `NAME=PATH=VALUE` after the name. To Helm, that sets the value `NAME` to a text with an equals sign.
fn split_stage(text: &str) -> Option<(&str, &str)> {
    let (stage, rest) = text.split_once('=')?;
    let (path, _) = rest.split_once('=')?;
    let is_path = path.starts_with(|it: char| it.is_alphabetic() || it == '_')
        && path.chars().all(|it| it.is_alphanumeric() || "._-/\\[]".contains(it));
    (is_path && name::namespace(stage).is_ok()).then_some((stage, rest))
}

fn has_stage(config: &Config, name: &str) -> bool {
    config.stages.iter().any(|(stage, _)| stage == name)
}

impl Assignments {
    /// Reads the texts of each option, and warns of one that may be meant for a misspelt stage.
    pub(super) fn new(config: &Config, options: &[(&str, &[String])]) -> Self {
        let mut all = Vec::new();
        let mut unknown = BTreeSet::new();
        for (option, texts) in options {
            for text in *texts {
                match split_stage(text) {
                    Some((stage, rest)) if has_stage(config, stage) => {
                        all.push((Some(stage.into()), format!("{option}={rest}")));
                    }
                    other => {
                        unknown.extend(other.map(|(name, _)| name));
                        all.push((None, format!("{option}={text}")));
                    }
                }
            }
        }
        let paths = all.iter().flat_map(|(_, option)| option.split_once('=').unwrap_or_default().1.split(','));
        let named: BTreeSet<_> = paths.filter_map(|it| Some(it.split_once('=')?.0)).collect();
        for name in named.into_iter().filter(|name| has_stage(config, name)) {
            complain(format!(
                "warning: an option sets a value {name}; for that stage, write an option of its own, as in --set {name}=PATH=VALUE"
            ));
        }
        for name in unknown {
            complain(format!(
                "warning: there is no stage {name}, so the option that begins with it sets a value {name}"
            ));
        }
        Self(all)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns what they change in the values `base` of `stage`.
    pub(super) async fn evaluate(&self, stage: &str, base: Value) -> Result<Map<String, Value>, Failure> {
        let mut changed = Vec::new();
        // Helm applies its options kind by kind, so a stage's own get a run of their own, and always take precedence.
        for target in [None, Some(stage)] {
            let own = self.0.iter().filter(|(stage, _)| stage.as_deref() == target);
            let options: Vec<_> = own.map(|(_, option)| option.clone()).collect();
            if !options.is_empty() {
                let so_far = merged([vec![base.clone()], changed.clone()].concat());
                changed.push(source::evaluate_options(so_far, &options).await.map_err(Failure::Usage)?.into());
            }
        }
        Ok(merged(changed).as_object().cloned().unwrap_or_default())
    }
}

fn merged(values: Vec<Value>) -> Value {
    values::of_stage(&Stage::default(), values)
}

/// Returns a stage whose chart prints large numbers as it does after Helm's own `--set`. A schema may insist on numbers.
async fn spell_numbers(file: &ConfigFile, (name, stage): &(String, Stage)) -> Result<(String, Stage), Failure> {
    let render = async |variant: &Stage| {
        let mut file = file.clone();
        file.config.stages.iter_mut().filter(|(other, _)| other == name).for_each(|it| it.1.clone_from(variant));
        source::render_some(&file, &[(name.clone(), variant.clone())]).await.ok()?.pop()
    };
    let Some(probe) = given::with_distinct_numbers(stage) else { return Ok((name.clone(), stage.clone())) };
    let (as_text, garbled) = given::with_numbers_as_text(stage, render(&probe).await.as_ref());
    match (render(&as_text).await, garbled.first()) {
        (Some(_), _) => Ok((name.clone(), as_text)),
        (None, None) => Ok((name.clone(), stage.clone())),
        (None, Some(number)) => Err(Failure::Usage(format!(
            "stage {name}: the chart would print {number} with an exponent, and does not take it as text: put `| int64` after \
             that value in its template"
        ))),
    }
}

impl ValueArgs {
    pub(super) fn is_given(&self) -> bool {
        [&self.values, &self.set, &self.set_string, &self.set_json].iter().any(|texts| !texts.is_empty())
    }

    /// Returns `file` with these values in its stages. Call [`check`] once those are rendered.
    pub(super) async fn apply(&self, mut file: ConfigFile) -> Result<ConfigFile, Failure> {
        if !self.is_given() {
            return Ok(file);
        }
        if file.config.chart.is_none() {
            let remedy = "give an image with --image, and write other differences into the files before the push";
            return Err(Failure::Usage(format!("--set and --values are for a chart: {remedy}")));
        }
        let files = self.read_files(&file.config)?;
        let options = [("--set-json", &self.set_json[..]), ("--set", &self.set), ("--set-string", &self.set_string)];
        let assignments = Assignments::new(&file.config, &options);
        let of_stage = async |(name, stage): &(String, Stage)| {
            let own = files.iter().filter(|(target, _)| target.is_none_or(|target| target == name));
            let mut layers: Vec<_> = own.map(|(_, values)| values.clone()).collect();
            let stored =
                source::read_values(&file, stage).map_err(|why| Failure::Other(format!("stage {name}: {why}")))?;
            let base = given::lists_of(&merged([vec![stored], layers.clone()].concat()));
            layers.push(assignments.evaluate(name, base).await?.into());
            Ok::<_, Failure>(layers)
        };
        let all = try_join_all(file.config.stages.iter().map(of_stage)).await?;
        for ((_, stage), layers) in file.config.stages.iter_mut().zip(all) {
            given::give(stage, layers);
        }
        file.config.stages = try_join_all(file.config.stages.iter().map(|entry| spell_numbers(&file, entry))).await?;
        Ok(file)
    }

    /// Reads each file once, because it may be a pipe. Those for all stages come first.
    fn read_files(&self, config: &Config) -> Result<Vec<(Option<&str>, Value)>, Failure> {
        let mut files = Vec::new();
        for text in &self.values {
            let (stage, path) = match text.split_once('=').filter(|_| !Path::new(text).exists()) {
                Some((stage, path)) if has_stage(config, stage) => (Some(stage), path),
                Some((stage, _)) => {
                    return Err(Failure::Usage(format!(
                        "--values {text} is no file, and there is no stage {stage}: correct it"
                    )));
                }
                None => (None, text.as_str()),
            };
            let content = values::parse(&manifest::read_text(Path::new(path))?);
            files.push((stage, content.map_err(|why| Failure::Other(format!("{path}: {why}")))?));
        }
        files.sort_by_key(|(stage, _)| stage.is_some());
        Ok(files)
    }
}

/// Refuses a secret on the command line, and a Secret from CI that the rendered `stages` would overwrite.
pub(super) fn check(file: &ConfigFile, stages: &[RenderedStage]) -> Result<(), Failure> {
    given::check(&file.config, stages).map_err(usage)?;
    Ok(check_secrets_from_ci(&file.config, stages)?)
}
