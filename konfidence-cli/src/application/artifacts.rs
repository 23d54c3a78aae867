//! The artifacts of one push (D10). They have no time in them, so the same input gives the same digests.

use std::collections::BTreeMap;

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use konfidence_sdk::registry::application::{self, Application, MAX_BYTES, MAX_LAYER_BYTES, MAX_PLAN_BYTES};
use konfidence_sdk::registry::vector::{Component, Content, Format, Vector};
use konfidence_sdk::registry::{Artifact, Bytes, Descriptor, Digest, Manifest, Reference, canonical_json, media_type};
use serde_json::{Value, json};

use super::config::{Config, FILE};
use super::objects::Object;
use super::parts::parts;
use super::source::Rendered;

/// The contents of files, by their path.
pub(super) type Files = BTreeMap<String, Vec<u8>>;

/// An artifact, and the tagged reference that it is stored at.
pub(super) struct Upload {
    pub(super) reference: Reference,
    pub(super) artifact: Artifact,
}

/// All that is stored. The vector comes last, so that what it names is there before it.
pub(super) struct Uploads {
    pub(super) charts: Vec<Upload>,
    pub(super) application: Upload,
    pub(super) vector: Upload,
}

/// Packs files without times or owners.
pub(super) fn pack<'a>(files: impl Iterator<Item = (String, &'a [u8])>) -> Result<Vec<u8>, String> {
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
    for (path, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, &path, content).map_err(|error| format!("cannot pack {path}: {error}"))?;
    }
    archive.into_inner().and_then(GzEncoder::finish).map_err(|error| error.to_string())
}

/// Returns a chart as `helm push` would store it.
pub(super) fn chart(metadata: &Value, archive: Bytes) -> Artifact {
    let config = Bytes::from(canonical_json(metadata));
    let (described, layer) =
        (Descriptor::of(media_type::HELM_CONFIG, &config), Descriptor::of(media_type::HELM_CHART, &archive));
    Artifact::new(&Manifest::new(None, described, vec![layer]), vec![config, archive])
}

fn short(digest: Digest) -> String {
    format!("{:.12}", digest.hex())
}

/// Returns the artifacts of `stages`, whose `images` become components too. The version is by default a hash of the content.
pub(super) fn build(
    config: &Config,
    stages: &[Rendered],
    mut images: Vec<Component>,
    version: Option<&str>,
) -> Result<Uploads, String> {
    let upload =
        |name: &str, version: &str, artifact| {
            let reference =
                config.repository(name)?.with_version(version).ok().filter(|it| it.range().is_none()).ok_or_else(
                    || format!("--version {version} is no tag: use letters, digits and ._+- as in 1.4.0"),
                )?;
            Ok::<_, String>(Upload { reference, artifact })
        };
    let mut charts = Vec::<(&str, Upload)>::new();
    for (stage, chart) in stages.iter().filter_map(|it| Some((&*it.stage, it.chart.as_ref()?))) {
        if charts.iter().all(|(_, known)| known.artifact.digest() != chart.digest()) {
            charts.push((stage, upload("chart", &short(chart.digest()), chart.clone())?));
        }
    }
    let application = application(config, stages)?;
    let version = version.map_or_else(|| short(application.digest()), str::to_owned);
    let application = upload("application", &version, application)?;

    let named = charts
        .iter()
        .enumerate()
        .map(|(index, (stage, it))| (if index == 0 { "chart".into() } else { format!("chart-{stage}") }, it));
    for (name, Upload { reference, artifact }) in named.chain([("application".to_owned(), &application)]) {
        let manifest = artifact.manifest.parse().map_err(|error| error.to_string())?;
        let component = Component::plain(
            &name,
            reference.version().unwrap_or_default(),
            reference.repository(),
            &artifact.manifest,
            &manifest,
        );
        images.push(component.requested_as(&reference.to_string()));
    }
    let vector = Vector::new(&config.repository("vector")?, &version, Content::new(Format::Oci, images, None));
    let vector = upload("vector", &version, vector.encode(Timestamp::UNIX_EPOCH))?;
    Ok(Uploads { charts: charts.into_iter().map(|(_, it)| it).collect(), application, vector })
}

fn application(config: &Config, stages: &[Rendered]) -> Result<Artifact, String> {
    let mut files = Files::from([(FILE.to_owned(), json!(config).to_string().into_bytes())]);
    for stage in stages {
        if json!(stage.plan).to_string().len() > MAX_PLAN_BYTES {
            let (name, limit) = (&stage.stage, MAX_PLAN_BYTES >> 10);
            return Err(format!(
                "stage {name} has more than {limit} KiB of values: move large ones into files of the chart"
            ));
        }
        files.extend(parts(stage).into_iter().map(|(part, objects)| (part.file(&stage.stage), lines(&objects))));
    }
    let layer = Bytes::from(pack(files.iter().map(|(path, content)| (path.clone(), content.as_slice())))?);
    if layer.len() > MAX_BYTES || files.values().map(|it| it.len() + 1024).sum::<usize>() > MAX_LAYER_BYTES {
        let (packed, unpacked) = (MAX_BYTES >> 20, MAX_LAYER_BYTES >> 20);
        return Err(format!(
            "the stages have more than {unpacked} MiB of objects, or {packed} MiB packed: split the application"
        ));
    }
    let plans = stages.iter().map(|it| (it.stage.clone(), it.plan.clone())).collect();
    let description = Bytes::from(json!(Application::new(plans)).to_string());
    let layers = vec![Descriptor::of(media_type::LAYER, &layer)];
    let manifest =
        Manifest::new(Some(application::ARTIFACT), Descriptor::of(application::CONFIG, &description), layers);
    Ok(Artifact::new(&manifest, vec![description, layer]))
}

/// Writes objects as JSON, in which no reader of YAML can take a string for a number. YAML refuses some raw characters.
fn lines(objects: &[Object]) -> Vec<u8> {
    let mut text = String::new();
    for character in objects.iter().flat_map(|object| format!("---\n{}\n", object.json).chars().collect::<Vec<_>>()) {
        match character {
            '\x7f'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
                text.extend(format!("\\u{:04x}", u32::from(character)).chars());
            }
            _ => text.push(character),
        }
    }
    text.into_bytes()
}
