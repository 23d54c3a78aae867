//! The operations of the port, as requests of the distribution API.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt};
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderValue, Method};
use konfidence_sdk_core::registry::{
    BlobStream, Descriptor, Digest, Location, MAX_MANIFEST_BYTES, RawManifest, Registry, RegistryError, Repository,
    Target, is_tag, media_type,
};

use super::HttpRegistry;
use super::answer::status_of;
use super::exchange::{Body, Call, url_of};
use super::pages::Pages;

type Result<T> = std::result::Result<T, RegistryError>;

/// Returns a request for `rest` below the repository, with the scope that its method needs.
pub(super) fn call(method: Method, at: &Location, rest: &str) -> Result<Call> {
    let path = at.repository.endpoint().1;
    let actions = match method {
        // Quay creates a repository only for a token with `push`, and refuses reads until then.
        Method::GET | Method::HEAD if !at.access.is_push || at.access.is_pull_only => "pull",
        Method::DELETE => "delete",
        _ => "pull,push",
    };
    Ok(Call::new(method, url_of(at, &format!("{path}/{rest}"))?, format!("repository:{path}:{actions}")))
}

fn manifest_call(method: Method, at: &Location, target: &Target) -> Result<Call> {
    if matches!(target, Target::Tag(tag) if !is_tag(tag)) {
        return Err(RegistryError::refused(400, "TAG_INVALID"));
    }
    let mut call = call(method, at, &format!("manifests/{target}"))?;
    call.headers.insert(ACCEPT, header(&media_type::MANIFESTS.join(", "))?);
    Ok(call)
}

fn header(media_type: &str) -> Result<HeaderValue> {
    media_type.parse().map_err(|_| RegistryError::invalid("the media type cannot be sent in a header"))
}

/// Returns whether a `GET` may succeed after this answer to a `HEAD`, or at least bring the registry's explanation.
fn is_worth_a_get(error: &RegistryError) -> bool {
    matches!(error, RegistryError::Refused { .. } | RegistryError::Forbidden | RegistryError::Unsupported)
}

#[async_trait]
impl Registry for HttpRegistry {
    async fn ping(&self, at: &Location) -> Result<()> {
        self.exchange(at, Call::new(Method::GET, url_of(at, "")?, String::new())).await.map(drop)
    }

    async fn head_manifest(&self, at: &Location, target: &Target) -> Result<Option<Digest>> {
        match self.exchange(at, manifest_call(Method::HEAD, at, target)?).await {
            // A cache of another registry may fetch a manifest only for a `GET`.
            Err(error) if error == RegistryError::NotFound || is_worth_a_get(&error) => {
                Ok(Some(self.get_manifest(at, target).await?.digest()))
            }
            answer => Ok(answer?.digest()),
        }
    }

    async fn get_manifest(&self, at: &Location, target: &Target) -> Result<RawManifest> {
        let answer = self.exchange(at, manifest_call(Method::GET, at, target)?).await?;
        let media_type = answer.header(CONTENT_TYPE).and_then(|value| value.split(';').next()).unwrap_or_default();
        let media_type = media_type.trim().to_owned();
        let stated = answer.digest();
        let bytes = answer.bytes(MAX_MANIFEST_BYTES, "the manifest is larger than 4 MiB").await?;
        let manifest = RawManifest::new(&media_type, bytes.into_boxed_slice().into());
        if stated.is_some_and(|stated| stated != manifest.digest()) {
            return Err(RegistryError::invalid("the manifest does not match its digest"));
        }
        Ok(manifest)
    }

    async fn put_manifest(&self, at: &Location, target: &Target, manifest: &RawManifest) -> Result<()> {
        let mut call = manifest_call(Method::PUT, at, target)?;
        call.headers.insert(CONTENT_TYPE, header(manifest.media_type())?);
        call.body = Body::Bytes(manifest.bytes().clone());
        match self.exchange(at, call).await {
            Err(error) if status_of(&error) == Some(409) && matches!(target, Target::Tag(_)) => {
                Err(RegistryError::Immutable)
            }
            result => result.map(drop),
        }
    }

    async fn delete_manifest(&self, at: &Location, digest: Digest) -> Result<()> {
        match self.exchange(at, manifest_call(Method::DELETE, at, &digest.into())?).await {
            Err(error) if status_of(&error) == Some(405) => Err(RegistryError::Unsupported),
            Err(error) if status_of(&error) == Some(404) => Err(RegistryError::NotFound),
            result => result.map(drop),
        }
    }

    async fn head_blob(&self, at: &Location, digest: Digest) -> Result<()> {
        match self.exchange(at, call(Method::HEAD, at, &format!("blobs/{digest}"))?).await.map(drop) {
            Err(error) if is_worth_a_get(&error) => self.get_blob(at, digest).await.map(drop),
            result => result,
        }
    }

    async fn get_blob(&self, at: &Location, digest: Digest) -> Result<BlobStream> {
        let answer = self.exchange(at, call(Method::GET, at, &format!("blobs/{digest}"))?).await?;
        Ok(answer.stream(self.settings.timeout))
    }

    async fn put_blob(&self, at: &Location, digest: Digest, size: u64, content: BlobStream) -> Result<()> {
        let mut upload = call(Method::PUT, at, "")?;
        upload.url = self.exchange(at, call(Method::POST, at, "blobs/uploads/")?).await?.location()?;
        upload.url.query_pairs_mut().append_pair("digest", &digest.to_string());
        upload.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        let failure = Arc::new(OnceLock::new());
        let noted = Arc::clone(&failure);
        let content = content.inspect_err(move |error| drop(noted.set(error.clone())));
        upload.body = Body::Stream(Mutex::new(Some(content.boxed())), size);
        self.exchange(at, upload).await.map(drop).map_err(|error| failure.get().cloned().unwrap_or(error))
    }

    async fn mount_blob(&self, at: &Location, digest: Digest, from: &Repository) -> Result<bool> {
        if from.host() != at.repository.host() {
            return Ok(false);
        }
        let from = from.endpoint().1;
        let mut call = call(Method::POST, at, &format!("blobs/uploads/?mount={digest}&from={from}"))?;
        call.scope = format!("{} repository:{from}:pull", call.scope);
        // A registry that does not mount begins an upload instead, which it removes when nothing arrives.
        Ok(self.exchange(at, call).await?.status() == 201)
    }

    async fn tags(&self, at: &Location) -> Result<Vec<String>> {
        Pages::new(self, at, "tags").tags().await
    }

    async fn referrers(&self, at: &Location, digest: Digest) -> Result<Vec<Descriptor>> {
        match Pages::new(self, at, "manifests").linked(&format!("referrers/{digest}")).await {
            Err(error) if error == RegistryError::NotFound || matches!(status_of(&error), Some(400 | 405 | 406)) => {
                Err(RegistryError::Unsupported)
            }
            entries => Ok(entries?.into_iter().filter_map(|entry| serde_json::from_value(entry).ok()).collect()),
        }
    }

    fn pause(&self, at: &Location) -> Duration {
        self.session(at).pause().max(self.host(at).pause(at))
    }
}
