//! Reading a vector of either format from a registry.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::{CONFIG_RESOURCE, Component, Config, Content, Format, PLAIN, PROVENANCE, Vector};
use crate::registry::ocm::{self, ComponentDescriptor, StoredComponent, is_our_normalisation, items, text};
use crate::registry::{
    Action, Descriptor, Digest, Failure, Location, Logins, Reference, Registry, RegistryError, RegistryExt,
};

/// Maximum number of components without a digest that are read for one vector.
const MAX_LOOKUPS: usize = 1024;

/// A vector as it was read from a registry.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct StoredVector {
    /// The vector.
    pub vector: Vector,
    /// Its manifest, which is the subject of a cosign signature.
    pub manifest: Descriptor,
    /// The descriptor of an OCM vector, which holds its OCM signatures.
    pub descriptor: Option<ComponentDescriptor>,
}

/// Reads the vector that `reference` names, by its digest or else its tag. Anything else there is `Invalid`.
///
/// The content is computed from the components and the parsed config (A17). Where an OCM vector of another writer
/// states no usable digest for a component, that component is read from beside the vector.
pub async fn read(
    registry: &dyn Registry,
    logins: &dyn Logins,
    reference: &Reference,
) -> Result<StoredVector, Failure> {
    let at = logins.location(reference);
    let stored = match Format::of(reference) {
        Format::Oci => plain(registry, &at, reference).await?,
        Format::Ocm => component(registry, logins, &at, reference).await?,
    };
    match stored.vector.content.components.windows(2).find(|pair| pair[0].name == pair[1].name) {
        Some(pair) => Err(no_vector(&at, stored.manifest.digest, &format!("it lists {:?} twice", pair[0].name))),
        None => Ok(stored),
    }
}

fn no_vector(at: &Location, digest: Digest, why: &dyn std::fmt::Display) -> Failure {
    RegistryError::invalid(format_args!("is no vector: {why}")).during(Action::Pull, at, digest)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Layer {
    schema_version: String,
    name: String,
    version: String,
    components: Vec<Entry>,
    #[serde(default)]
    config: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    name: String,
    repository: String,
    #[serde(default)]
    requested: String,
    version: String,
    digest: Digest,
    media_type: Option<String>,
    artifact_type: Option<String>,
}

async fn plain(registry: &dyn Registry, at: &Location, reference: &Reference) -> Result<StoredVector, Failure> {
    let target = reference.target();
    let target = target.ok_or_else(|| RegistryError::invalid("has no version").during(Action::Pull, at, ""))?;
    let (raw, manifest) = registry.read_manifest(at, &target).await?;
    let digest = raw.digest();
    let Some(layer) = manifest.layers.iter().find(|layer| layer.media_type == PLAIN) else {
        return Err(no_vector(at, digest, &format_args!("it is {}", manifest.kind().unwrap_or("an image"))));
    };
    let layer: Layer =
        serde_json::from_slice(&registry.read_blob(at, layer).await?).map_err(|error| no_vector(at, digest, &error))?;
    if layer.schema_version != "v1" {
        return Err(no_vector(at, digest, &format_args!("its schemaVersion is {:?}", layer.schema_version)));
    }
    let components = layer.components.into_iter().map(|entry| {
        let Entry { name, repository, requested, version, media_type, artifact_type, .. } = entry;
        let repository = Some(repository.parse().map_err(|why| no_vector(at, digest, &format!("{name:?}: {why}")))?);
        Ok(Component {
            name,
            version,
            digest: entry.digest,
            repository,
            requested,
            manifest: None,
            media_type,
            artifact_type,
        })
    });
    let content = Content::new(Format::Oci, components.collect::<Result<_, Failure>>()?, Config::of(&layer.config));
    let vector = Vector { name: layer.name, version: layer.version, content };
    Ok(StoredVector { vector, manifest: raw.descriptor(), descriptor: None })
}

async fn component(
    registry: &dyn Registry,
    logins: &dyn Logins,
    at: &Location,
    reference: &Reference,
) -> Result<StoredVector, Failure> {
    let StoredComponent { manifest, layers, descriptor } = ocm::read(registry, at, reference).await?;
    let invalid = |why: &dyn std::fmt::Display| no_vector(at, manifest.digest(), why);
    let label = descriptor.list("labels").find(|label| label["name"] == PROVENANCE);
    let provenance = label.into_iter().flat_map(|label| items(&label["value"]));
    let provenance: BTreeMap<_, _> = provenance.map(|entry| (text(&entry["component"]), entry)).collect();
    let (mut components, mut lookups) = (Vec::new(), 0);
    for entry in descriptor.list("componentReferences") {
        let (name, version, stated) = (text(&entry["componentName"]), text(&entry["version"]), &entry["digest"]);
        let beside = reference.sibling(name).and_then(|it| it.with_version(version)).map_err(|why| invalid(&why))?;
        let is_usable = stated["hashAlgorithm"] == "SHA-256" && is_our_normalisation(stated);
        let digest = if let Some(digest) = Digest::from_hex(text(&stated["value"])).filter(|_| is_usable) {
            digest
        } else if lookups < MAX_LOOKUPS {
            lookups += 1;
            let found = ocm::read(registry, &logins.location(&beside), &beside).await?.descriptor;
            // A signature of the vector covers the stated digest, so what is found has to have it.
            if !stated.is_null() && found.has_digest(stated) != Some(true) {
                return Err(invalid(&format_args!("{name}:{version} does not have the digest that it states")));
            }
            found.digest().map_err(|why| invalid(&why))?
        } else {
            return Err(invalid(&"more than 1024 of its references have no digest"));
        };
        let origin = provenance.get(name).copied().unwrap_or(&Value::Null);
        let component = Component::new(name, version, digest).requested_as(text(&origin["requested"]));
        components.push(Component { manifest: text(&origin["manifest"]).parse().ok(), ..component });
    }
    let mut config = None;
    let resource = descriptor.list("resources").find(|resource| resource["name"] == CONFIG_RESOURCE);
    if let Some(resource) = resource {
        // A signature covers the resource's digest and not its access.
        let covered = Digest::from_hex(text(&resource["digest"]["value"]));
        let local = text(&resource["access"]["localReference"]).parse::<Digest>().ok();
        let is_covered = resource["digest"].is_null() || (covered == local && !ocm::has_no_access(resource));
        let layer = layers.iter().find(|layer| Some(layer.digest) == local && is_covered);
        let bytes =
            registry.read_blob(at, layer.ok_or_else(|| invalid(&"its config is not among its layers"))?).await?;
        config = Config::of(&serde_json::from_slice(&bytes).map_err(|_| invalid(&"its config is not JSON"))?);
    }
    let (name, version) = (descriptor.name().to_owned(), descriptor.version().to_owned());
    let vector = Vector { name, version, content: Content::new(Format::Ocm, components, config) };
    Ok(StoredVector { vector, manifest: manifest.descriptor(), descriptor: Some(descriptor) })
}
