//! The commit that an image names in its labels. Nothing is verified.

use konfidence_sdk_core::registry::{Failure, Logins, Reference, Registry, RegistryExt, Target};
use serde_json::{Value, json};

/// The source that an image names.
pub struct Commit {
    /// The id of the commit.
    pub revision: String,
    /// Its page, if the source is an HTTPS URL.
    pub url: Option<String>,
}

impl Commit {
    fn of(labels: &Value) -> Option<Self> {
        // Flux writes `main@sha1:…`.
        let revision = labels["org.opencontainers.image.revision"].as_str()?.rsplit([':', '/']).next()?;
        let is_hash = (7..=64).contains(&revision.len()) && revision.bytes().all(|byte| byte.is_ascii_hexdigit());
        let source = labels["org.opencontainers.image.source"]
            .as_str()
            .filter(|it| it.starts_with("https://") && !it.contains(['@', '?', ' ', '\\']));
        let source =
            source.and_then(|it| it.split('#').next()).map(|it| it.trim_end_matches('/').trim_end_matches(".git"));
        let url = source.map(|it| {
            format!("{it}/{}/{revision}", if it.starts_with("https://bitbucket.org/") { "commits" } else { "commit" })
        });
        is_hash.then(|| Self { revision: revision.into(), url })
    }
}

/// Reads the annotations of an image, then those of its first platform, and then its labels.
pub async fn commit(
    registry: &dyn Registry,
    logins: &dyn Logins,
    image: &Reference,
) -> Result<Option<Commit>, Failure> {
    let (at, mut next) = (logins.location(image), image.target());
    for _ in 0..2 {
        let Some(target) = next else { break };
        let (_, manifest) = registry.read_manifest(&at, &target).await?;
        if let Some(commit) = Commit::of(&json!(manifest.annotations)) {
            return Ok(Some(commit));
        }
        if let Some(config) = &manifest.config {
            let config: Value = serde_json::from_slice(&registry.read_blob(&at, config).await?).unwrap_or_default();
            return Ok(Commit::of(&config["config"]["Labels"]));
        }
        next = manifest.manifests.first().map(|platform| Target::Digest(platform.digest));
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_https_source_becomes_a_link() {
        for (source, url) in [
            ("https://git.example/a/b.git", Some("https://git.example/a/b/commit/0123abc")),
            ("javascript:alert(1)", None),
            ("https://me:token@git.example/a", None),
        ] {
            let labels = json!({"org.opencontainers.image.source": source, "org.opencontainers.image.revision": "main@sha1:0123abc"});
            assert_eq!(Commit::of(&labels).expect("a commit").url.as_deref(), url);
        }
    }
}
