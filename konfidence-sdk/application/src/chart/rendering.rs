//! A chart, rendered twice by `helm template` from the very archive that is pushed (D3, D8, D86).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use konfidence_sdk_core::helm::Release;
use konfidence_sdk_core::registry::{Artifact, Bytes, Descriptor, Manifest, canonical_json, media_type};
use konfidence_sdk_core::yaml;
use serde_json::Value;

use super::comparison::{BUILD, Comparison, PLACEHOLDERS};
use super::{Package, cluster, values};
use crate::config::Config;
use crate::error::ApplicationError;
use crate::format::{Chart, SecretKey};
use crate::object::json::{leaves, text};
use crate::object::{Content, Kind, Object};
use crate::render;
use crate::stage::RenderedStage;

/// Helm stores a release, with the chart but without its subcharts, as Base64 in a Secret of at most 1 MiB.
const MAX_RELEASE_BYTES: usize = 768 << 10;

/// One stage of a chart, which waits for the output of Helm.
///
/// The second run differs in all that may differ in the cluster: the version, the secret values, and the time.
#[derive(Debug)]
pub struct Rendering {
    stage: RenderedStage,
    package: Package,
    releases: [Release; 2],
    upgrades: Option<[Release; 2]>,
}

impl Rendering {
    /// Prepares the stage `name` of `config`. `given` is the result of [`values::of_stage`].
    ///
    /// # Errors
    /// If there is no such stage, or Helm could not store the chart.
    pub fn new(config: &Config, name: &str, package: &Package, given: &Value) -> Result<Self, ApplicationError> {
        let mut stage = RenderedStage::empty(config, name)?;
        let entry = config.stage(name)?;
        let secrets = &entry.secrets;
        let release = config.release().unwrap_or_default();
        let (mut package, values) = without_nulls(package, given)?;
        package.restore_version(&values);
        let archive = package.pack()?;
        if archive.len() > MAX_RELEASE_BYTES && package.without_subcharts().pack()?.len() > MAX_RELEASE_BYTES {
            let limit = MAX_RELEASE_BYTES >> 10;
            let remedy = "move large ones into an image";
            let size = format!("the chart's own files pack to more than {limit} KiB, which Helm cannot store");
            return Err(format!("{size}: {remedy}").into());
        }

        let mut run = Release::new(archive.clone(), release, stage.namespace(), values.clone());
        cluster::tell(&mut run, &config.capabilities_of(entry));
        let releases = both_runs(&run, &package, secrets)?;
        let mut upgrades = None;
        if let Some(upgraded) = package.for_upgrade(&values) {
            run.chart = upgraded.pack()?;
            run.options.push("--is-upgrade".into());
            upgrades = Some(both_runs(&run, &upgraded, secrets)?);
        }

        let artifact = as_helm_pushes_it(&package.metadata, archive);
        stage.plan.chart = Some(Chart::new(artifact.digest(), release.into(), values, secrets.clone()));
        stage.packed_chart = Some(artifact);
        text(&package.metadata["name"]).clone_into(&mut stage.chart_name);
        Ok(Self { stage, package, releases, upgrades })
    }

    /// Returns the two runs of `helm template` that it needs.
    pub fn releases(&self) -> &[Release; 2] {
        &self.releases
    }

    /// Returns the same two runs as an upgrade, unless the chart renders that as it does an installation.
    pub fn upgrades(&self) -> Option<&[Release; 2]> {
        self.upgrades.as_ref()
    }

    /// Notes that one of the [`upgrades`](Self::upgrades) has failed with this message. [`finish`](Self::finish) still works.
    pub fn note_failed_upgrade(&mut self, why: &str) {
        let consequence = "copies, migrations and `diff` have the objects of an installation";
        self.stage.warn(format!("{consequence}, because as an upgrade {why}"));
    }

    /// Returns whether the chart reads the clock. The second run then has to begin a second after the first has ended.
    pub fn reads_clock(&self) -> bool {
        self.package.reads_clock()
    }

    /// Returns the stage, given the `outputs` of the [`upgrades`](Self::upgrades), and that of the first
    /// [release](Self::releases) as `installation`.
    ///
    /// # Errors
    /// The first mistake in the objects, or in what `config` says about them.
    pub fn finish_as_upgrade(
        mut self,
        config: &Config,
        installation: &str,
        outputs: [String; 2],
    ) -> Result<RenderedStage, ApplicationError> {
        self.stage.first_objects = parse_output(installation)?;
        if let Some(upgrades) = self.upgrades.take() {
            self.releases = upgrades;
        }
        self.finish(config, outputs.map(Ok))
    }

    /// Returns the stage, given the output or the error message of each run.
    ///
    /// # Errors
    /// The failure of a run, or the first mistake in the objects or in what `config` says about them.
    pub fn finish(
        self,
        config: &Config,
        outputs: [Result<String, String>; 2],
    ) -> Result<RenderedStage, ApplicationError> {
        let Self { mut stage, package, releases: [release, _], .. } = self;
        let [first, second] = outputs;
        for (origin, text) in templates(&first?) {
            if yaml::parse(&text).is_err() {
                // Any other mistake ends the rendering in the next line.
                let warning = format!("{origin} has a key twice, which Helm accepts and Flux refuses: remove one");
                stage.warnings.push(warning);
            }
            stage.objects.extend(Object::parse_all(&text, &origin)?);
        }
        let second = second.map_err(|why| {
            format!("Flux appends a digest to the chart's version, as in 1.0.0+{BUILD}, and with that {why}")
        })?;
        mark_what_varies(&mut stage, &package, &second)?;
        stage.helm_run = cluster::keep_run(&package, release, &stage.objects).map(Arc::new);
        if package.has_definitions() {
            stage
                .warn("the chart's folder crds is not installed: have an admin apply it, with `helm show crds`".into());
        }
        Ok(render::complete(config, stage)?)
    }
}

/// Returns `run`, whose archive is that of `package`, with the first placeholders. The second run also has Flux's version.
fn both_runs(run: &Release, package: &Package, secrets: &BTreeMap<String, SecretKey>) -> Result<[Release; 2], String> {
    let mut runs = [run.clone(), run.clone()];
    runs[1].chart = package.with_build(BUILD).pack()?;
    for (run, placeholder) in runs.iter_mut().zip(PLACEHOLDERS) {
        run.options.extend(secrets.keys().map(|path| format!("--set-string={path}={placeholder}")));
    }
    Ok(runs)
}

/// Returns the chart without the defaults that `given` sets to null, and the other values.
fn without_nulls(package: &Package, given: &Value) -> Result<(Package, Value), String> {
    let nulls = leaves(given).into_iter().filter(|(_, value)| value.is_null());
    let nulls: Vec<_> = nulls.map(|(keys, _)| keys).collect();
    let mut values = given.clone();
    for keys in &nulls {
        values::unset(&mut values, keys);
    }
    Ok((package.without_defaults(&nulls)?, values))
}

fn as_helm_pushes_it(metadata: &Value, archive: Bytes) -> Artifact {
    let config = Bytes::from(canonical_json(metadata));
    let layers = vec![Descriptor::of(media_type::HELM_CHART, &archive)];
    let manifest = Manifest::new(None, Descriptor::of(media_type::HELM_CONFIG, &config), layers);
    Artifact::new(&manifest, vec![config, archive])
}

/// Splits the output of Helm, which writes the name of the template before each document.
fn templates(output: &str) -> Vec<(String, String)> {
    let mut templates = Vec::new();
    for part in format!("\n{output}").split("\n---\n# Source: ").skip(1) {
        let (origin, text) = part.split_once('\n').unwrap_or((part, ""));
        // The line break before the next part belongs to this one, and may be the end of a block of text.
        templates.push((origin.to_owned(), format!("{text}\n")));
    }
    templates
}

pub(super) fn parse_output(output: &str) -> Result<Vec<Object>, String> {
    let mut objects = Vec::new();
    for (origin, text) in templates(output) {
        objects.extend(Object::parse_all(&text, &origin)?);
    }
    Ok(objects)
}

/// Hides what the chart generates, and has Flux restore what its version of the chart would change.
fn mark_what_varies(stage: &mut RenderedStage, package: &Package, second_output: &str) -> Result<(), String> {
    // A name may be generated, so objects are paired by their template, their kind and their order.
    let mut counterparts = BTreeMap::<_, VecDeque<Object>>::new();
    for object in parse_output(second_output)? {
        counterparts.entry((object.origin.clone(), object.kind_name().to_owned())).or_default().push_back(object);
    }
    let lookup_words = package.lookup_words();
    let mut patches = Vec::new();
    for object in &mut stage.objects {
        let of_kind = counterparts.get_mut(&(object.origin.clone(), object.kind_name().to_owned()));
        let Some(counterpart) = of_kind.and_then(VecDeque::pop_front) else {
            return Err(format!("{} gives other objects each time: make it deterministic", object.origin));
        };
        let comparison = object.edit(|json| Comparison::of(json, counterpart.json(), package.build()));
        let looks_up = package.template_has_any(&object.origin, &lookup_words);
        if comparison.has_secret || looks_up {
            object.content = Content::FromCluster;
        } else if comparison.is_generated {
            object.content = Content::Generated;
        }
        if !comparison.restored.is_empty() {
            patches.push(object.patch(&comparison.restored.into()));
        }
        let is_upgraded = object.hook().is_none_or(|phases| phases.contains("upgrade"));
        if object.is(Kind::Secret) && comparison.has_generated_data && !looks_up && is_upgraded {
            stage.regenerated.push(object.name().to_owned());
            stage.warnings.push(format!(
                "{} gets another generated value with every upgrade: name that value in the stage's `secrets`, or keep it \
                 with `lookup` in {}",
                object.title(),
                object.origin
            ));
        }
    }
    stage.patch_chart(patches);
    Ok(())
}
