//! A chart, rendered twice by `helm template` from the very archive that is pushed (D3, D8, D86).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::helm::Release;
use konfidence_sdk_core::registry::{Artifact, Bytes, Descriptor, Manifest, canonical_json, media_type};
use konfidence_sdk_core::yaml;
use serde_json::Value;

use super::comparison::{BUILD, PLACEHOLDERS};
use super::given::{secrets_among, unfilled};
use super::lookup::Lookups;
use super::probes::Probes;
use super::varying::{mark_regenerated, mark_what_varies, narrow_to_what_differs};
use super::{Package, cluster, values};
use crate::config::Config;
use crate::format::{Chart, SecretKey};
use crate::object::ApplicationError;
use crate::object::Object;
use crate::object::json::{leaves, text};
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
    lookups: Lookups,
    probes: Probes,
}

impl Rendering {
    /// Prepares the stage `name` of `config`. `given` is the result of [`values::of_stage`].
    ///
    /// # Errors
    /// If there is no such stage, or Helm could not store the chart.
    pub fn new(config: &Config, name: &str, package: &Package, given: &Value) -> Result<Self, ApplicationError> {
        let mut stage = RenderedStage::empty(config, name)?;
        let entry = config.stage(name)?;
        let release = config.release_of(entry).unwrap_or_default();
        let (mut package, values) = without_nulls(package, &values::with_paths(package, entry, given)?)?;
        let secrets = &secrets_among(entry, &values)?;
        stage.warnings.extend(unfilled(entry, &values, secrets));
        package.take_read_files(&values);
        package.restore_version(&values);
        package.clear_defaults(secrets.keys());
        let archive = package.pack()?;
        if archive.len() > MAX_RELEASE_BYTES && package.without_subcharts().pack()?.len() > MAX_RELEASE_BYTES {
            let limit = MAX_RELEASE_BYTES >> 10;
            let remedy = "move large ones into an image";
            let size = format!("the chart's own files pack to more than {limit} KiB, which Helm cannot store");
            return Err(format!("{size}: {remedy}").into());
        }

        let mut run = Release::new(archive.clone(), release, stage.namespace(), values.clone());
        cluster::tell(&mut run, &config.capabilities_of(entry));
        run.include_crds = config.leaves_to_admin();
        stage.has_definitions = package.has_definitions() && !run.include_crds;
        stage.secret_files = package.secret_files();
        let releases = both_runs(&run, &package, secrets)?;
        let upgraded = package.for_upgrade(&values);
        let mut as_upgrade = None;
        if let Some(upgraded) = &upgraded {
            run.chart = upgraded.pack()?;
            run.options.push("--is-upgrade".into());
            as_upgrade = Some(both_runs(&run, upgraded, secrets)?);
        }
        let lookups = Lookups::of(&package);
        let [first, _] = as_upgrade.as_ref().unwrap_or(&releases);
        let probes = Probes::of(first, upgraded.as_ref().unwrap_or(&package), &lookups, secrets.keys())?;

        let artifact = as_helm_pushes_it(&package.metadata, archive);
        stage.plan.chart = Some(Chart::new(artifact.digest(), release.into(), values, secrets.clone()));
        stage.packed_chart = Some(artifact);
        text(&package.metadata["name"]).clone_into(&mut stage.chart_name);
        Ok(Self { stage, package, releases, upgrades: as_upgrade, lookups, probes })
    }

    /// Returns the two runs of `helm template` that it needs.
    pub fn releases(&self) -> &[Release; 2] {
        &self.releases
    }

    /// Returns the same two runs as an upgrade, unless the chart renders that as it does an installation.
    pub fn upgrades(&self) -> Option<&[Release; 2]> {
        self.upgrades.as_ref()
    }

    /// Returns further runs. They show a file that is read and not packed, a misspelt secret value, and what `lookup` changes.
    pub fn probes(&self) -> &[Release] {
        &self.probes.releases
    }

    /// Notes the output or the error message of each of the [`probes`](Self::probes), in their order.
    pub fn note_probes(&mut self, outputs: Vec<Result<String, String>>) {
        self.probes.outputs = outputs;
    }

    /// Notes that one of the [`upgrades`](Self::upgrades) has failed with this message. [`finish`](Self::finish) still works.
    pub fn note_failed_upgrade(&mut self, why: &str) {
        self.probes = Probes::default();
        let consequence = "copies, migrations and `diff` have the objects of an installation";
        self.stage.warn(format!("{consequence}, because as an upgrade {why}"));
    }

    /// Returns the message of a failed run, with the remedy if the chart may have failed on what its cluster lacks (D257).
    pub fn explain_failure(&self, why: &str) -> String {
        match cluster::remedy(&self.package, why) {
            Some(remedy) => format!("{why}; {remedy}"),
            None => why.to_owned(),
        }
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
        let [first, second] = outputs;
        let first = first.map_err(|why| self.explain_failure(&why));
        let Self { mut stage, package, releases: [release, _], lookups, probes, .. } = self;
        let mut parser = Parser::default();
        let (objects, with_equal_keys) = parser.parse(&first?)?;
        stage.objects = objects;
        for origin in with_equal_keys {
            stage.warn(format!("{origin} has a key twice, which Helm accepts and Flux refuses: remove one"));
        }
        let second = second.map_err(|why| {
            format!("Flux appends a digest to the chart's version, as in 1.0.0+{BUILD}, and with that {why}")
        })?;
        mark_what_varies(&mut stage, &package, &lookups, parser.parse(&second)?.0)?;
        probes.judge(&mut stage, &package)?;
        if let Some(with_lookup) = probes.with_lookup() {
            narrow_to_what_differs(&mut stage, with_lookup);
        }
        stage.helm_run = cluster::keep_run(&package, release, &stage.objects).map(Arc::new);
        if stage.has_definitions {
            let remedy = "write `clusterObjects: setup`, or have an admin apply it with `helm show crds`";
            stage.warn(format!("the chart's folder crds is not installed: {remedy}"));
        }
        mark_regenerated(&mut stage);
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
    Ok(Parser::default().parse(output)?.0)
}

/// The documents of each text that Helm has printed, and whether their keys are distinct.
///
/// Parsing is most of the work of a push, and a second run prints most templates as the first did.
#[derive(Default)]
struct Parser(BTreeMap<String, (Vec<Value>, bool)>);

impl Parser {
    /// Returns the objects in the output of Helm, and the templates that have a key twice.
    fn parse(&mut self, output: &str) -> Result<(Vec<Object>, Vec<String>), String> {
        let templates = templates(output);
        let new: Vec<_> = templates.iter().filter(|(_, text)| !self.0.contains_key(text)).collect();
        let parsed = yaml::parse_each(&new.iter().map(|(_, text)| text.as_str()).collect::<Vec<_>>())?;
        for ((origin, text), parsed) in new.into_iter().zip(parsed) {
            self.0.insert(text.clone(), parsed.map_err(|why| format!("{origin}: {why}"))?);
        }
        let mut objects = Vec::new();
        let mut with_equal_keys = Vec::new();
        for (origin, text) in templates {
            let (documents, has_distinct_keys) = &self.0[&text];
            objects.extend(Object::of_documents(documents.clone(), &origin));
            with_equal_keys.extend((!has_distinct_keys).then_some(origin));
        }
        Ok((objects, with_equal_keys))
    }
}
