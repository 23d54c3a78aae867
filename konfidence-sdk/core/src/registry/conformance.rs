//! The laws that every implementation of the port keeps (A98).
#![allow(clippy::expect_used, clippy::missing_panics_doc)]

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};

use super::{
    Artifact, Descriptor, Digest, Location, Manifest, Outage, RawManifest, Registry, RegistryError, RegistryExt,
    Repository, blob_stream, media_type, referrers,
};

/// Checks every law, and panics at the first that is broken. It writes to new repositories below `base`, with its
/// access, and expects a registry that moves tags, deletes manifests and refuses one whose blobs are missing.
pub async fn check(registry: &dyn Registry, base: &Location) {
    let at = |name: &str| {
        let Location { repository, access } = base;
        let repository = Repository::new(repository.host(), &format!("{}/{name}", repository.path()));
        Location::new(repository.expect("a repository"), access.clone())
    };
    assert_eq!(registry.ping(base).await, Ok(()));
    what_was_never_pushed_is_not_found(registry, &at("nothing")).await;
    blobs_are_stored_whole_or_not_at_all(registry, &at("blobs")).await;
    manifests_keep_their_bytes_and_tags_move(registry, &at("manifests")).await;
    broken_manifests_are_refused(registry, &at("broken")).await;
    blobs_are_mounted(registry, &at("from"), &at("to")).await;
    referrers_are_listed(registry, &at("referrers")).await;
}

fn note(text: &str) -> Artifact {
    Artifact::single("application/vnd.example.note", "text/plain", text.to_owned().into())
}

async fn what_was_never_pushed_is_not_found(registry: &dyn Registry, at: &Location) {
    let (digest, missing) = (Digest::of("nothing"), Some(RegistryError::NotFound));
    assert_eq!(registry.tags(at).await.err(), missing);
    for target in ["latest".into(), digest.into()] {
        assert_eq!(registry.head_manifest(at, &target).await.err(), missing);
        assert_eq!(registry.get_manifest(at, &target).await.err(), missing);
    }
    assert_eq!(registry.head_blob(at, digest).await.err(), missing);
    assert_eq!(registry.get_blob(at, digest).await.err(), missing);
    assert_eq!(registry.delete_manifest(at, digest).await.err(), missing);
}

async fn blobs_are_stored_whole_or_not_at_all(registry: &dyn Registry, at: &Location) {
    let parts: Vec<Bytes> = (0..5).map(|part| vec![part; 70_000].into()).collect();
    let (whole, cut) = (Descriptor::of("", &parts.concat()), RegistryError::unavailable(Outage::Dns));
    let failing = stream::iter([Ok(parts[0].clone()), Err(cut.clone())]).boxed();
    assert_eq!(registry.put_blob(at, whole.digest, whole.size, failing).await, Err(cut));
    let lying = registry.put_blob(at, whole.digest, 3, blob_stream("lie".into())).await;
    assert_eq!(lying, Err(RegistryError::refused(400, "DIGEST_INVALID")));
    assert_eq!(registry.head_blob(at, whole.digest).await, Err(RegistryError::NotFound));

    for parts in [parts, Vec::new()] {
        let content = parts.concat();
        let digest = Digest::of(&content);
        let stored = registry.put_blob(at, digest, content.len() as u64, stream::iter(parts).map(Ok).boxed()).await;
        assert_eq!(stored.and(registry.head_blob(at, digest).await), Ok(()));
        let read: Vec<_> = registry.get_blob(at, digest).await.expect("a blob").try_collect().await.expect("its parts");
        assert!(read.concat() == content, "the blob has changed");
    }
}

async fn manifests_keep_their_bytes_and_tags_move(registry: &dyn Registry, at: &Location) {
    let (first, mut second) = (note("first"), note("second"));
    // Not canonical, so that an implementation that encodes it again is noticed.
    second.manifest = RawManifest::new(media_type::MANIFEST, [b" ", &**second.manifest.bytes(), b"\n"].concat().into());
    let index = Manifest::index(vec![first.manifest.descriptor()]).encode();
    let tags = ["1.0.0", "1.0.0_b7", "V2", "all", "latest"];
    for tag in tags {
        registry.push(at, &first, Some(tag)).await.expect("a push");
    }
    registry.push(at, &second, Some("latest")).await.expect("a tag moves");
    registry.push_manifest(at, &index, Some("all")).await.expect("an index");
    for (tag, manifest) in [("1.0.0", &first.manifest), ("latest", &second.manifest), ("all", &index)] {
        assert_eq!(registry.resolve(at, tag).await, Ok(manifest.digest()));
        assert_eq!(registry.get_manifest(at, &tag.into()).await.as_ref(), Ok(manifest));
        assert_eq!(registry.get_manifest(at, &manifest.digest().into()).await.as_ref(), Ok(manifest));
    }
    let mut listed = registry.tags(at).await.expect("tags");
    listed.sort();
    assert_eq!(listed, tags);

    assert_eq!(registry.delete_manifest(at, second.digest()).await, Ok(()));
    assert_eq!(registry.find(at, "latest").await, Ok(None));
    assert_eq!(registry.find(at, "1.0.0").await, Ok(Some(first.digest())));
}

async fn broken_manifests_are_refused(registry: &dyn Registry, at: &Location) {
    let (artifact, text) = (note("broken"), RawManifest::new(media_type::MANIFEST, "no JSON".into()));
    let refused = |code| Err(RegistryError::refused(400, code));
    assert_eq!(registry.put_manifest(at, &"a".into(), &artifact.manifest).await, refused("MANIFEST_BLOB_UNKNOWN"));
    assert_eq!(registry.put_manifest(at, &"a".into(), &text).await, refused("MANIFEST_INVALID"));
    registry.push_blobs(at, &artifact).await.expect("blobs");
    assert_eq!(registry.put_manifest(at, &text.digest().into(), &artifact.manifest).await, refused("DIGEST_INVALID"));
    assert_eq!(registry.find(at, "a").await, Ok(None));
}

async fn blobs_are_mounted(registry: &dyn Registry, from: &Location, to: &Location) {
    let digest = Digest::of("mounted");
    assert_eq!(registry.mount_blob(to, digest, &from.repository).await, Ok(false));
    registry.push_blobs(from, &note("mounted")).await.expect("blobs");
    assert_eq!(registry.head_blob(to, digest).await, Err(RegistryError::NotFound));
    assert_eq!(registry.mount_blob(to, digest, &from.repository).await, Ok(true));
    assert_eq!(registry.head_blob(to, digest).await, Ok(()));
}

async fn referrers_are_listed(registry: &dyn Registry, at: &Location) {
    let subject = note("subject");
    registry.push(at, &subject, None).await.expect("a push");
    let mut entries = Vec::new();
    for text in ["one", "two"] {
        assert_eq!(referrers::list(registry, at, subject.digest()).await.as_ref(), Ok(&entries));
        let Artifact { manifest, blobs } = note(text);
        let mut manifest = manifest.parse().expect("a manifest").annotated("text", text);
        manifest.subject = Some(subject.manifest.descriptor());
        let referrer = Artifact::new(&manifest, blobs);
        registry.push(at, &referrer, None).await.expect("a push");
        let entry = referrers::entry(&referrer.manifest).expect("an entry");
        entries.push(entry.clone());
        referrers::ensure_listed(registry, at, subject.digest(), &[entry]).await.expect("it is listed");
    }
    let listed = referrers::list(registry, at, subject.digest()).await.expect("referrers");
    assert!(listed.len() == 2 && entries.iter().all(|entry| listed.contains(entry)), "{listed:?}");
}
