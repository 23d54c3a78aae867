//! A chart, rendered twice by `helm template` from the very archive that is pushed (D3, D8).

use std::collections::BTreeMap;
use std::io::Write;
use std::process::Command;
use std::time::Duration;

use konfidence_sdk::registry::application::Chart;
use serde_json::Value;

use super::generated::{BUILD, Comparison, PLACEHOLDERS};
use super::package::{Package, pattern};
use super::program::{self, Fault};
use super::{Rendered, in_parallel, parse, patch, values};
use crate::application::artifacts;
use crate::application::config::{Config, Stage};
use crate::application::objects::{Object, text};
use crate::manifest;

/// Helm stores a release, with the chart but without its subcharts, as Base64 in a Secret of at most 1 MiB.
const MAX_RELEASE_BYTES: usize = 768 << 10;
const REMEDIES: &str = "if it lacks a value, give that in the stage's `values` or `set` (`init --values` or `--set`), or if it \
                        is secret, name its path in the stage's `secrets` (`init --secret`)";

pub(super) fn render(config: &Config, package: &Package, stage: &Stage, rendered: &mut Rendered) -> Result<(), String> {
    let given = values::of_stage(config, stage)?;
    let nulls: Vec<_> =
        values::leaves(&given).into_iter().filter(|(_, it)| it.is_null()).map(|(keys, _)| keys).collect();
    let (package, mut values) = (package.without_defaults(&nulls)?, given.clone());
    for keys in &nulls {
        values::put(&mut values, keys, None);
    }
    let (release, archive) = (config.release().unwrap_or_default(), package.pack()?);

    if archive.len() > MAX_RELEASE_BYTES && package.without_subcharts().pack()?.len() > MAX_RELEASE_BYTES {
        let limit = MAX_RELEASE_BYTES >> 10;
        return Err(format!(
            "the chart's own files pack to more than {limit} KiB, which Helm cannot store: move large ones into an image"
        ));
    }

    // The second run differs in all that may differ in the cluster: the version, the secret values, and the time.
    let reads_clock =
        package.templates.values().any(|it| it.contains("now") && pattern(r"\{\{[^}]*\bnow\b").is_match(it));
    let (other, namespace) = (package.with_build(BUILD).pack()?, &rendered.plan.namespace);
    let template = |(archive, placeholder): (&[u8], &str)| {
        let mut file = tempfile::Builder::new().suffix(".tgz").tempfile().map_err(|error| error.to_string())?;
        file.write_all(archive).map_err(|error| error.to_string())?;
        let mut command = Command::new("helm");
        command.args(["template", &release]).arg(file.path()).args([
            "--namespace",
            namespace,
            "--skip-tests",
            "--values=-",
        ]);
        command.args(stage.secrets.keys().map(|path| format!("--set-string={path}={placeholder}")));
        helm(&mut command, &values, REMEDIES)
    };
    let runs = [(&archive[..], PLACEHOLDERS[0]), (&other[..], PLACEHOLDERS[1])];
    let outputs = if reads_clock {
        let first = template(runs[0]);
        std::thread::sleep(Duration::from_secs(1));
        vec![first, template(runs[1])]
    } else {
        in_parallel(runs.into(), template)
    };
    let [first, second] = &outputs[..] else { return Ok(()) };
    rendered.objects = objects(first.as_ref()?, &mut rendered.warnings)?;
    let second = second.as_ref().map_err(|why| {
        format!("Flux appends a digest to the chart's version, as in 1.0.0+{BUILD}, and with that {why}")
    })?;
    let second = objects(second, &mut Vec::new())?;

    let artifact = artifacts::chart(&package.metadata, archive.into());
    let (secrets, digest) = (stage.secrets.clone(), artifact.digest());
    rendered.plan.chart = Some(Chart::new(digest, release, values, secrets));
    (rendered.chart, rendered.chart_name) = (Some(artifact), text(&package.metadata["name"]).to_owned());
    compare(&package, &second, rendered)?;
    if package.has_definitions() {
        rendered
            .warnings
            .push("the chart's folder crds is not installed: have an admin apply it, with `helm show crds`".into());
    }
    Ok(())
}

/// Runs Helm with `values` as its input. `remedy` follows its message.
pub(super) fn helm(command: &mut Command, values: &Value, remedy: &str) -> Result<String, String> {
    program::run(command, &values.to_string()).map_err(|fault| match fault {
        Fault::Missing => "a chart needs helm, which is not in $PATH: install Helm 3.12 or newer".into(),
        Fault::Failed(why) => format!("the chart does not render: {}; {remedy}", why.trim_start_matches("Error: ")),
    })
}

/// Returns the objects in the output of Helm, which writes the name of the template before each.
fn objects(output: &str, warnings: &mut Vec<String>) -> Result<Vec<Object>, String> {
    let mut objects = Vec::new();
    for part in format!("\n{output}").split("\n---\n# Source: ").skip(1) {
        let (origin, text) = part.split_once('\n').unwrap_or((part, ""));
        // The line break before the next part belongs to this one, and may be the end of a block of text.
        let text = format!("{text}\n");
        if manifest::has_duplicate_key(&text) {
            warnings.push(format!("{origin} has a key twice, which Helm accepts and Flux refuses: remove one"));
        }
        objects.extend(parse(&text, origin)?);
    }
    Ok(objects)
}

/// Hides what the chart generates, and has Flux restore what its version of the chart would change.
fn compare(package: &Package, second: &[Object], rendered: &mut Rendered) -> Result<(), String> {
    let mut unmatched = BTreeMap::<_, Vec<&Object>>::new();
    second.iter().rev().for_each(|it| unmatched.entry((it.origin.clone(), it.kind().to_owned())).or_default().push(it));
    let (build, lookups) = (text(&package.metadata["version"]).split_once('+').map(|it| it.1), lookups(package));
    for object in &mut rendered.objects {
        let other = unmatched.get_mut(&(object.origin.clone(), object.kind().to_owned())).and_then(Vec::pop);
        let other =
            other.ok_or_else(|| format!("{} gives other objects each time: make it deterministic", object.origin))?;
        let comparison = Comparison::of(&mut object.json, &other.json, build);
        let file = object.origin.rsplit_once("templates/").map_or("", |(_, file)| file);
        let mut sources = package.templates.iter().filter(|(path, _)| path.ends_with(&format!("templates/{file}")));
        let looks_up = sources.any(|(_, source)| lookups.iter().any(|word| source.contains(word)));
        object.reads_cluster = comparison.has_secret || looks_up;
        object.varies = comparison.is_generated || object.reads_cluster;
        if !comparison.restored.is_empty() {
            patch(rendered.plan.chart.as_mut(), object, &comparison.restored.into());
        }
        let is_upgraded = object.hook().is_none_or(|phases| phases.contains("upgrade"));
        if object.is("", &["Secret"]) && comparison.has_generated_data && !looks_up && is_upgraded {
            rendered.regenerated.push(object.name().to_owned());
            rendered.warnings.push(format!(
                "{} gets another generated value with every upgrade: name that value in the stage's `secrets`, or keep it \
                 with `lookup` in {}",
                object.title(),
                object.origin
            ));
        }
    }
    Ok(())
}

/// Returns the words by which a template reads the cluster: `lookup`, and the names of the helpers that lead to it.
fn lookups(package: &Package) -> Vec<String> {
    let helpers = package.templates.values().flat_map(|text| text.split("define \"").skip(1));
    let mut helpers: Vec<_> = helpers.filter_map(|rest| rest.split_once('"')).collect();
    let mut words = vec!["lookup ".to_owned()];
    while let Some(index) = helpers.iter().position(|(_, body)| words.iter().any(|word| body.contains(word))) {
        words.push(format!("\"{}\"", helpers.swap_remove(index).0));
    }
    words
}
