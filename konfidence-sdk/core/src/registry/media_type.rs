//! Media types and annotations that several formats share.

/// An OCI image manifest.
pub const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
/// An OCI image index.
pub const INDEX: &str = "application/vnd.oci.image.index.v1+json";
/// Docker's form of a manifest.
pub const DOCKER_MANIFEST: &str = "application/vnd.docker.distribution.manifest.v2+json";
/// Docker's form of an index.
pub const DOCKER_INDEX: &str = "application/vnd.docker.distribution.manifest.list.v2+json";
/// The types of manifests and indexes that are accepted (A8).
pub const MANIFESTS: [&str; 4] = [MANIFEST, INDEX, DOCKER_MANIFEST, DOCKER_INDEX];
/// The config `{}` of an artifact that needs none.
pub const EMPTY: &str = "application/vnd.oci.empty.v1+json";
/// The config of an OCI image.
pub const IMAGE_CONFIG: &str = "application/vnd.oci.image.config.v1+json";
/// The config of a Docker image.
pub const DOCKER_CONFIG: &str = "application/vnd.docker.container.image.v1+json";
/// A layer of an OCI image.
pub const LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
/// The config of a Helm chart.
pub const HELM_CONFIG: &str = "application/vnd.cncf.helm.config.v1+json";
/// The archive of a Helm chart.
pub const HELM_CHART: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";

/// The annotation with the time at which an artifact was created.
pub const CREATED: &str = "org.opencontainers.image.created";
/// The annotation with the version of an artifact.
pub const VERSION: &str = "org.opencontainers.image.version";
