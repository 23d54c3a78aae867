//! The content of a registry in a folder, so that it outlasts the process (A106).
//!
//! Each blob and manifest is a file that is named by its digest. The file `log` has a line of JSON for each write.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use konfidence_sdk_core::registry::{
    Access, Bytes, Digest, Location, MemoryRegistry, Outage, RawManifest, Registry, RegistryError, Repository, Target,
    blob_stream,
};
use serde_json::{Value, json};

/// A write that the registry has accepted.
pub(super) enum Change<'a> {
    Blob(Digest, &'a [u8]),
    Manifest(&'a Target, &'a RawManifest),
    Deletion(Digest),
}

pub(super) struct Folder {
    path: PathBuf,
    log: File,
}

impl Folder {
    /// Opens or creates the folder, and repeats its writes on the repositories of `host` in `registry`.
    pub(super) async fn open(path: &Path, registry: &MemoryRegistry, host: &str) -> io::Result<Self> {
        fs::create_dir_all(path)?;
        let folder =
            Self { path: path.to_owned(), log: File::options().create(true).append(true).open(path.join("log"))? };
        let log = fs::read_to_string(path.join("log"))?;
        // A line without its end is that of a write that was never acknowledged.
        let complete = &log[..log.rfind('\n').map_or(0, |end| end + 1)];
        for (line, number) in complete.lines().zip(1..) {
            let replayed = folder.replay(line, &registry.direct(), host).await;
            replayed.map_err(|error| io::Error::other(format!("line {number} of its log: {error}")))?;
        }
        folder.log.set_len(complete.len() as u64)?;
        Ok(folder)
    }

    async fn replay(
        &self,
        line: &str,
        registry: &MemoryRegistry,
        host: &str,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let entry: Value = serde_json::from_str(line)?;
        let text = |key: &str| entry[key].as_str().unwrap_or_default();
        let at = &Location::new(Repository::new(host, text("repository"))?, Access::default());
        let digest: Digest = text("digest").parse()?;
        if entry["deleted"] == true {
            return Ok(registry.delete_manifest(at, digest).await?);
        }
        let content = fs::read(self.path.join(digest.hex())).ok().filter(|content| Digest::of(content) == digest);
        let content = Bytes::from(content.ok_or_else(|| format!("the file {} is missing or damaged", digest.hex()))?);
        let Some(media_type) = entry["mediaType"].as_str() else {
            return Ok(registry.put_blob(at, digest, content.len() as u64, blob_stream(content)).await?);
        };
        Ok(registry.put_manifest(at, &super::target(text("target"))?, &RawManifest::new(media_type, content)).await?)
    }

    pub(super) fn record(&mut self, at: &Location, change: &Change<'_>) -> Result<(), RegistryError> {
        self.append(at, change).map_err(|error| {
            tracing::error!(%error, folder = %self.path.display(), "the registry cannot store a push");
            RegistryError::unavailable(Outage::Status(500))
        })
    }

    fn append(&mut self, at: &Location, change: &Change<'_>) -> io::Result<()> {
        let (digest, content, mut entry) = match *change {
            Change::Blob(digest, content) => (digest, Some(content), json!({})),
            Change::Manifest(target, manifest) => {
                let entry = json!({"target": target.to_string(), "mediaType": manifest.media_type()});
                (manifest.digest(), Some(&manifest.bytes()[..]), entry)
            }
            Change::Deletion(digest) => (digest, None, json!({"deleted": true})),
        };
        let (file, unfinished) = (self.path.join(digest.hex()), self.path.join("unfinished"));
        if let Some(content) = content.filter(|_| !file.exists()) {
            fs::write(&unfinished, content)?;
            File::open(&unfinished)?.sync_all()?;
            fs::rename(unfinished, file)?;
            File::open(&self.path)?.sync_all()?;
        }
        (entry["repository"], entry["digest"]) = (json!(at.repository.path()), json!(digest.to_string()));
        let length = self.log.metadata()?.len();
        self.log.write_all(format!("{entry}\n").as_bytes()).inspect_err(|_| _ = self.log.set_len(length))?;
        self.log.sync_data()
    }
}
