//! The artifacts of one push (D10, D11). They have no time in them, so the same input gives the same digests.

use std::collections::BTreeMap;

use flate2::Compression;
use futures::future::try_join_all;
use jiff::Timestamp;
use konfidence_sdk_core::registry::archive::{self, Owner};
use konfidence_sdk_core::registry::vector::{Component, Content, Format, Vector};
use konfidence_sdk_core::registry::{
    Artifact, Bytes, Descriptor, Digest, Failure, Logins, Manifest, Reference, Registry, RegistryExt, media_type,
};
use konfidence_sdk_core::yaml;
use serde_json::json;

use super::Pinned;
use super::source::SOURCE_FILE;
use crate::config::{Config, FILE};
use crate::format::{self, Application, MAX_BYTES, MAX_LAYER_BYTES, MAX_PLAN_BYTES};
use crate::object::ApplicationError;
use crate::render::{check_stages, refuse_crossed_calls, refuse_plain, shared_hosts};
use crate::split;
use crate::stage::RenderedStage;

/// What an archive needs for each file besides its content, at most.
const BYTES_PER_FILE: usize = 1024;

/// All that a push stores.
#[derive(Clone, Debug)]
pub struct Artifacts {
    charts: Vec<Upload>,
    application: Upload,
    vector: Upload,
}

/// An artifact, and the tagged reference that it is stored at.
#[derive(Clone, Debug)]
struct Upload {
    reference: Reference,
    artifact: Artifact,
}

/// Why a vector was not stored.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PushError {
    /// The version has been given to other content.
    #[error("{0} exists with other content, and never changes: use another --version")]
    VersionExists(Reference),
    /// A request has failed.
    #[error(transparent)]
    Registry(#[from] Failure),
}

impl Pinned {
    /// Packs the charts, the application and its vector. The `version` is by default a hash of the content.
    ///
    /// # Errors
    /// If [`Config::check`] or [`check_stages`] fails, two stages have [one host](shared_hosts), a Secret is not encrypted, the version is no tag, or the application is too large.
    pub fn pack(&self, config: &Config, version: Option<&str>) -> Result<Artifacts, ApplicationError> {
        config.check()?;
        let mut components = self.images.clone();
        // Other images change nothing about what the push of the files has checked.
        if let Some(inherited) = &self.inherited {
            components.extend(inherited.charts.iter().cloned());
        } else if !config.lacks_stages {
            check_stages(config, &self.stages)?;
            shared_hosts(&self.stages).pop().map_or(Ok(()), Err)?;
        }
        if self.inherited.is_none() {
            refuse_plain(config, &self.stages)?;
            refuse_crossed_calls(config, &self.stages)?;
        }
        let mut charts = Vec::<Upload>::new();
        for stage in &self.stages {
            let Some(chart) = &stage.packed_chart else { continue };
            // Stages have different charts only if they remove different defaults.
            if charts.iter().all(|known| known.artifact.digest() != chart.digest()) {
                let name = if charts.is_empty() { "chart".into() } else { format!("chart-{}", stage.name) };
                let upload = Upload::new(config, "chart", &short(chart.digest()), chart.clone())?;
                components.push(upload.as_component(&name)?);
                charts.push(upload);
            }
        }
        let application = application(config, self)?;
        let version = version.map_or_else(|| short(application.digest()), str::to_owned);
        let application = Upload::new(config, "application", &version, application)?;
        components.push(application.as_component("application")?);

        let vector = Vector::new(&config.repository("vector")?, &version, Content::new(Format::Oci, components, None));
        let vector = Upload::new(config, "vector", &version, vector.encode(Timestamp::UNIX_EPOCH))?;
        Ok(Artifacts { charts, application, vector })
    }
}

impl Artifacts {
    /// Returns the reference of the vector, which is what a Stage is given.
    pub fn vector(&self) -> &Reference {
        &self.vector.reference
    }

    /// Returns the digest of the vector.
    pub fn digest(&self) -> Digest {
        self.vector.artifact.digest()
    }

    /// Returns the reference of the application, which a VectorTemplate can follow.
    pub fn application(&self) -> &Reference {
        &self.application.reference
    }

    /// Stores what the registry lacks, and returns whether it lacked anything.
    ///
    /// The vector comes last, so that all that it names is there before it.
    ///
    /// # Errors
    /// If the version exists with other content, and then nothing is written; or if a request fails.
    pub async fn push(&self, registry: &dyn Registry, logins: &dyn Logins) -> Result<bool, PushError> {
        let uploads = self.charts.iter().chain([&self.application, &self.vector]);
        let missing = try_join_all(uploads.map(|upload| upload.unless_stored(registry, logins))).await?;
        let missing: Vec<_> = missing.into_iter().flatten().collect();
        try_join_all(missing.iter().map(|upload| upload.push_blobs(registry, logins))).await?;
        for Upload { reference, artifact } in &missing {
            let at = logins.location(reference).for_push();
            registry.push_manifest(&at, &artifact.manifest, reference.tag().as_deref()).await?;
        }
        Ok(!missing.is_empty())
    }
}

impl Upload {
    fn new(config: &Config, repository: &str, version: &str, artifact: Artifact) -> Result<Self, String> {
        match config.repository(repository)?.with_version(version) {
            Ok(reference) if reference.range().is_none() => Ok(Self { reference, artifact }),
            _ => Err(format!("--version {version} is no tag: use letters, digits and ._+- as in 1.4.0")),
        }
    }

    fn as_component(&self, name: &str) -> Result<Component, String> {
        let Self { reference, artifact } = self;
        let manifest = artifact.manifest.parse().map_err(|error| error.to_string())?;
        let version = reference.version().unwrap_or_default();
        let component = Component::plain(name, version, reference.repository(), &artifact.manifest, &manifest);
        Ok(component.requested_as(&reference.to_string()))
    }

    async fn unless_stored(&self, registry: &dyn Registry, logins: &dyn Logins) -> Result<Option<&Self>, PushError> {
        let at = logins.location(&self.reference).for_push();
        match registry.find(&at, &self.reference.tag().unwrap_or_default()).await? {
            None => Ok(Some(self)),
            Some(digest) if digest == self.artifact.digest() => Ok(None),
            Some(_) => Err(PushError::VersionExists(self.reference.clone())),
        }
    }

    async fn push_blobs(&self, registry: &dyn Registry, logins: &dyn Logins) -> Result<(), Failure> {
        registry.push_blobs(&logins.location(&self.reference), &self.artifact).await
    }
}

fn short(digest: Digest) -> String {
    format!("{:.12}", digest.hex())
}

fn application(config: &Config, pinned: &Pinned) -> Result<Artifact, String> {
    let mut plans = BTreeMap::new();
    for RenderedStage { name, plan, .. } in &pinned.stages {
        if json!(plan).to_string().len() > MAX_PLAN_BYTES {
            let limit = MAX_PLAN_BYTES >> 10;
            return Err(format!(
                "stage {name} has more than {limit} KiB of values: move large ones into files of the chart"
            ));
        }
        plans.insert(name.clone(), plan.clone());
    }
    let layer = layer(config, pinned)?;
    let description = Bytes::from(json!(Application::new(plans)).to_string());
    let layers = vec![Descriptor::of(media_type::LAYER, &layer)];
    let manifest = Manifest::new(Some(format::ARTIFACT), Descriptor::of(format::CONFIG, &description), layers);
    Ok(Artifact::new(&manifest, vec![description, layer]))
}

/// Packs `konfidence.yaml`, the source, and a file for each part of each stage.
fn layer(config: &Config, pinned: &Pinned) -> Result<Bytes, String> {
    let config = pinned.inherited.as_ref().map_or_else(|| json!(config).to_string(), |base| base.config.clone());
    let mut files =
        BTreeMap::from([(FILE.to_owned(), config), (SOURCE_FILE.to_owned(), json!(pinned.source).to_string())]);
    for stage in &pinned.stages {
        for (part, objects) in split::parts(stage) {
            let file = files.entry(part.file(&stage.name)).or_default();
            for object in objects {
                file.extend(["---\n", &yaml::to_line(object.json()), "\n"]);
            }
        }
    }
    let unpacked_size: usize = files.values().map(|content| content.len() + BYTES_PER_FILE).sum();
    let layer = archive::pack(files, Owner::Blank, Compression::default());
    let layer = layer.map_err(|error| format!("cannot pack the objects: {error}"))?;
    if layer.len() > MAX_BYTES || unpacked_size > MAX_LAYER_BYTES {
        return Err(format!(
            "the stages have more than {} MiB of objects, or {} MiB packed: split the application",
            MAX_LAYER_BYTES >> 20,
            MAX_BYTES >> 20
        ));
    }
    Ok(layer.into())
}
