//! The OCI image layout: one tag that names an index with a manifest for each architecture.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::command::output;
use crate::compile::Architecture;
use crate::layer::{self, Compress};
use crate::{PROGRAM, REPOSITORY, Result, VERSION};

const INDEX: &str = "application/vnd.oci.image.index.v1+json";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";

/// The commit of a checkout.
pub(crate) struct Revision {
    /// URL of the repository.
    pub(crate) source: String,
    pub(crate) commit: String,
    /// Time of the commit in RFC 3339: the only time that the output contains.
    pub(crate) time: String,
    /// Whether the checkout differs from the commit.
    pub(crate) is_modified: bool,
}

impl Revision {
    pub(crate) fn of(checkout: &Path) -> Result<Self> {
        let git =
            |arguments: &[&str]| output(Command::new("git").current_dir(checkout).env("TZ", "UTC0").args(arguments));
        Ok(Self {
            source: REPOSITORY.to_owned(),
            commit: git(&["rev-parse", "HEAD"])?,
            time: git(&["log", "-1", "--no-show-signature", "--format=%cd", "--date=format-local:%FT%TZ"])?,
            is_modified: !git(&["status", "--porcelain"])?.is_empty(),
        })
    }
}

/// The SHA-256 hashes that identify an image.
pub(crate) struct Image {
    pub(crate) index: String,
    pub(crate) manifests: Vec<(Architecture, String)>,
}

/// Returns how a runtime starts the image. The Dockerfile repeats it, and a test compares the two.
pub(crate) fn runtime_config(source: &str) -> Value {
    json!({
        // Numbers, because the kubelet cannot check `runAsNonRoot` against a name.
        "User": "65532:65532",
        "Entrypoint": [format!("/{PROGRAM}")],
        "ExposedPorts": {"8080/tcp": {}},
        "Labels": {
            "org.opencontainers.image.licenses": env!("CARGO_PKG_LICENSE"),
            "org.opencontainers.image.source": source,
        },
    })
}

/// Writes an image to `directory`. `programs` has the layers of each architecture, which follow that with the data.
pub(crate) fn write(
    directory: &Path,
    revision: &Revision,
    programs: Vec<(Architecture, Vec<Vec<u8>>)>,
    compress: Compress,
) -> Result<Image> {
    let blobs = Blobs(directory.join("blobs/sha256"));
    fs::create_dir_all(&blobs.0)?;
    let suffix = if revision.is_modified { "-dirty" } else { "" };
    let annotations = json!({
        "org.opencontainers.image.revision": format!("{}{suffix}", revision.commit),
        "org.opencontainers.image.version": VERSION,
    });
    let data = blobs.add_layer(&layer::data()?, compress)?;
    let (mut descriptors, mut manifests) = (Vec::new(), Vec::new());
    for (architecture, archives) in programs {
        let mut layers = vec![data.clone()];
        for archive in archives {
            layers.push(blobs.add_layer(&archive, compress)?);
        }
        let (layers, diff_ids): (Vec<_>, Vec<_>) = layers.into_iter().unzip();
        let config = json!({
            "created": revision.time,
            "os": "linux",
            "architecture": architecture.to_string(),
            "config": runtime_config(&revision.source),
            "rootfs": {"type": "layers", "diff_ids": diff_ids},
        });
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST,
            "config": blobs.add(CONFIG, config.to_string())?.0,
            "layers": layers,
            "annotations": annotations,
        });
        let (mut descriptor, hash) = blobs.add(MANIFEST, manifest.to_string())?;
        descriptor["platform"] = json!({"os": config["os"], "architecture": config["architecture"]});
        descriptors.push(descriptor);
        manifests.push((architecture, hash));
    }
    let index_of =
        |manifests: &[Value]| json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": manifests}).to_string();
    let (mut tagged, index) = blobs.add(INDEX, index_of(&descriptors))?;
    tagged["annotations"] = json!({"org.opencontainers.image.ref.name": VERSION});
    fs::write(directory.join("index.json"), index_of(&[tagged]))?;
    fs::write(directory.join("oci-layout"), json!({"imageLayoutVersion": "1.0.0"}).to_string())?;
    Ok(Image { index, manifests })
}

/// The directory of files that are named by their hash.
struct Blobs(PathBuf);

impl Blobs {
    /// Stores `content`, and returns its descriptor and its hash.
    fn add(&self, media_type: &str, content: impl AsRef<[u8]>) -> Result<(Value, String)> {
        let content = content.as_ref();
        let hash = sha256(content);
        fs::write(self.0.join(&hash), content)?;
        Ok((json!({"mediaType": media_type, "digest": format!("sha256:{hash}"), "size": content.len()}), hash))
    }

    /// Stores `archive` compressed, and returns its descriptor and the digest of the uncompressed archive.
    fn add_layer(&self, archive: &[u8], compress: Compress) -> Result<(Value, String)> {
        Ok((self.add(LAYER, compress(archive)?)?.0, format!("sha256:{}", sha256(archive))))
    }
}

/// Returns the hash of `content` in hexadecimal.
pub(crate) fn sha256(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}
