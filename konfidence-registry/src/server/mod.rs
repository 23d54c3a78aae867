//! The OCI distribution API over a [`MemoryRegistry`], for development and tests (A106).

mod folder;
mod reply;
mod uploads;

use std::collections::HashMap;
use std::sync::Arc;

use axum::Router;
use axum::body::to_bytes;
use axum::extract::{Query, Request, State};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures::TryStreamExt;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, LINK, LOCATION};
use http::{HeaderMap, Method};
use konfidence_sdk_core::registry::{
    Access, Bytes, Credential, Digest, Location, MAX_MANIFEST_BYTES, Manifest, MemoryRegistry, RawManifest, Registry,
    RegistryError, Repository, Target, media_type,
};
use serde_json::json;

use self::folder::{Change, Folder};
use self::reply::{DIGEST, Reply, refusal};

/// Returns the routes below `/v2/`. They serve the repositories of `host` in `registry`, by whatever name a client
/// reaches them. A blob may have up to 1 GiB.
///
/// The routes do not check the host and the origin of a request; do that if a browser can reach them.
pub fn router(registry: MemoryRegistry, host: &str) -> Router {
    routes(registry, host, None)
}

/// Returns the routes of [`router`] for a registry that keeps what is pushed through them in `folder`. What the folder
/// holds already is loaded into `registry`. Only one process may use a folder at a time.
///
/// # Errors
/// If the folder cannot be read or created, or is damaged.
pub async fn persistent_router(
    registry: MemoryRegistry,
    host: &str,
    folder: &std::path::Path,
) -> std::io::Result<Router> {
    let folder = Folder::open(folder, &registry, host).await?;
    Ok(routes(registry, host, Some(folder)))
}

fn routes(registry: MemoryRegistry, host: &str, folder: Option<Folder>) -> Router {
    let front =
        Front { folder: folder.map(Into::into), registry, host: host.to_owned(), uploads: uploads::Uploads::default() };
    Router::new().fallback(serve).with_state(Arc::new(front))
}

struct Front {
    folder: Option<tokio::sync::Mutex<Folder>>,
    registry: MemoryRegistry,
    host: String,
    uploads: uploads::Uploads,
}

type Parameters = HashMap<String, String>;
type Result<T = Reply> = std::result::Result<T, RegistryError>;

async fn serve(State(front): State<Arc<Front>>, Query(query): Query<Parameters>, request: Request) -> Response {
    front.route(&query, request).await.unwrap_or_else(|error| refusal(&error)).finish()
}

impl Front {
    async fn route(&self, query: &Parameters, request: Request) -> Result {
        let path = request.uri().path().to_owned();
        let path = path.strip_prefix("/v2/").or((path == "/v2").then_some("")).ok_or(RegistryError::NotFound)?;
        let access = access(request.headers());
        if path.is_empty() {
            self.registry.ping(&Location::new(self.repository("any")?, access)).await?;
            return Ok(Reply::json(200, &json!({})));
        }
        // A repository's path may hold these words too, so the last one counts.
        let kinds = ["/blobs/uploads/", "/blobs/", "/manifests/", "/tags/", "/referrers/"];
        let parts = kinds.into_iter().filter_map(|kind| Some((kind, path.rsplit_once(kind)?)));
        let (kind, (name, item)) = parts.min_by_key(|(_, (_, item))| item.len()).ok_or(RegistryError::NotFound)?;
        let (at, item) = (&Location::new(self.repository(name)?, access), item.replace("%3A", ":"));
        match (kind, request.method().clone()) {
            ("/blobs/uploads/", _) => self.upload(at, &item, query, request).await,
            ("/blobs/", method @ (Method::GET | Method::HEAD)) => self.blob(at, digest(&item)?, &method).await,
            ("/manifests/", method @ (Method::GET | Method::HEAD)) => self.manifest(at, &target(&item)?, &method).await,
            ("/manifests/", Method::PUT) => self.put_manifest(at, &target(&item)?, request).await,
            ("/manifests/", Method::DELETE) => {
                let digest = digest(&item)?;
                self.write(at, Change::Deletion(digest), self.registry.delete_manifest(at, digest))
                    .await
                    .map(|()| Reply::new(202))
            }
            ("/tags/", Method::GET) if item == "list" => self.tags(at, query).await,
            ("/referrers/", Method::GET) => {
                let index = Manifest::index(self.registry.referrers(at, digest(&item)?).await?).encode();
                Ok(Reply::new(200).header(CONTENT_TYPE, media_type::INDEX).body(index.bytes().clone()))
            }
            _ => Err(RegistryError::refused(405, "UNSUPPORTED")),
        }
    }

    /// Carries out `write`, and records it in the folder in the same order.
    async fn write(&self, at: &Location, change: Change<'_>, write: impl Future<Output = Result<()>>) -> Result<()> {
        let Some(folder) = &self.folder else { return write.await };
        let mut folder = folder.lock().await;
        write.await?;
        folder.record(at, &change).inspect_err(|_| {
            // Otherwise a client would skip this blob, and the log would get a manifest that lacks it.
            if let Change::Blob(digest, _) = change {
                self.registry.corrupt_blob(&at.repository, digest, None);
            }
        })
    }

    fn repository(&self, name: &str) -> Result<Repository> {
        Repository::new(&self.host, name).map_err(|_| RegistryError::refused(400, "NAME_INVALID"))
    }

    async fn blob(&self, at: &Location, digest: Digest, method: &Method) -> Result {
        let parts = if method == Method::HEAD {
            self.registry.head_blob(at, digest).await?;
            self.registry.direct().get_blob(at, digest).await?
        } else {
            self.registry.get_blob(at, digest).await?
        };
        // The registry in memory gives a blob as one part.
        let bytes: Bytes = parts.try_collect::<Vec<_>>().await?.pop().unwrap_or_default();
        let reply = Reply::new(200).header(CONTENT_TYPE, "application/octet-stream").header(DIGEST, digest);
        Ok(reply.header(CONTENT_LENGTH, bytes.len()).body(bytes))
    }

    async fn manifest(&self, at: &Location, target: &Target, method: &Method) -> Result {
        let manifest = if method == Method::HEAD {
            self.registry.head_manifest(at, target).await?;
            self.registry.direct().get_manifest(at, target).await?
        } else {
            self.registry.get_manifest(at, target).await?
        };
        let mut reply = Reply::new(200).header(CONTENT_TYPE, manifest.media_type());
        if !self.registry.behaviour(&self.host).lacks_digest_header {
            reply = reply.header(DIGEST, manifest.digest());
        }
        Ok(reply.header(CONTENT_LENGTH, manifest.bytes().len()).body(manifest.bytes().clone()))
    }

    async fn put_manifest(&self, at: &Location, target: &Target, request: Request) -> Result {
        let stated = request.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok()?.split(';').next());
        let stated = stated.unwrap_or_default().to_owned();
        let bytes = to_bytes(request.into_body(), MAX_MANIFEST_BYTES.try_into().unwrap_or(usize::MAX)).await;
        let bytes = bytes.map_err(|_| RegistryError::refused(413, "SIZE_INVALID"))?;
        let parsed = RawManifest::new(&stated, bytes.clone()).parse();
        let parsed = parsed.map_err(|_| RegistryError::refused(400, "MANIFEST_INVALID"))?;
        // It is served with its checked type and never as the client says, which could be HTML.
        let manifest = RawManifest::new(&parsed.media_type, bytes);
        self.write(at, Change::Manifest(target, &manifest), self.registry.put_manifest(at, target, &manifest)).await?;
        let location = format!("/v2/{}/manifests/{}", at.repository.path(), manifest.digest());
        let reply = Reply::new(201).header(LOCATION, location).header(DIGEST, manifest.digest());
        Ok(match parsed.subject.filter(|_| !self.registry.behaviour(&self.host).lacks_referrers) {
            Some(subject) => reply.header(http::HeaderName::from_static("oci-subject"), subject.digest),
            None => reply,
        })
    }

    async fn tags(&self, at: &Location, query: &Parameters) -> Result {
        let mut tags = self.registry.tags(at).await?;
        tags.sort();
        tags.retain(|tag| query.get("last").is_none_or(|last| tag > last));
        let size = query
            .get("n")
            .and_then(|n| n.parse().ok())
            .into_iter()
            .chain(self.registry.behaviour(&self.host).page_size)
            .min();
        let rest = tags.split_off(size.unwrap_or(usize::MAX).min(tags.len()));
        let name = at.repository.path();
        let reply = Reply::json(200, &json!({"name": name, "tags": tags}));
        Ok(match tags.last().filter(|_| !rest.is_empty()) {
            Some(last) => {
                reply.header(LINK, format!("</v2/{name}/tags/list?n={}&last={last}>; rel=\"next\"", tags.len()))
            }
            None => reply,
        })
    }
}

fn access(headers: &HeaderMap) -> Access {
    let encoded = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Basic "));
    let login = encoded.and_then(|encoded| String::from_utf8(STANDARD.decode(encoded).ok()?).ok());
    let mut access = Access::default();
    access.credential =
        login.and_then(|it| it.split_once(':').map(|(user, password)| Credential::password(user, password)));
    access
}

fn digest(text: &str) -> Result<Digest> {
    text.parse().map_err(|_| RegistryError::refused(400, "DIGEST_INVALID"))
}

fn target(text: &str) -> Result<Target> {
    if text.contains(':') { digest(text).map(Target::Digest) } else { Ok(text.into()) }
}
