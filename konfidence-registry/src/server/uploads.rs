//! Uploads of blobs: mounted, in one request, or in parts.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::body::Body;
use axum::extract::Request;
use futures::TryStreamExt;
use http::Method;
use http::header::{CONTENT_RANGE, LOCATION, RANGE};
use konfidence_sdk_core::registry::{Bytes, Digest, Location, Registry, RegistryError, blob_stream};

use super::reply::{DIGEST, Reply};
use super::{Change, Front, Parameters, Result, digest};
use crate::lock;

const MAX_BLOB_BYTES: usize = 1 << 30;
/// Maximum number of unfinished uploads. The oldest is dropped for a further one.
const MAX_UPLOADS: usize = 256;

#[derive(Default)]
pub(super) struct Uploads {
    next: AtomicU64,
    open: Mutex<BTreeMap<u64, Vec<u8>>>,
}

impl Front {
    pub(super) async fn upload(&self, at: &Location, id: &str, query: &Parameters, request: Request) -> Result {
        // Clients learn here whether they need a login, since they cannot repeat the request that has the content.
        self.registry.behaviour(&self.host).admit(at.access.credential.as_ref(), true)?;
        let method = request.method().clone();
        let (id, mut content) = if method == Method::POST && id.is_empty() {
            // The folder records only uploads. A client whose mount is declined uploads the blob.
            if let (Some(mount), Some(from)) = (query.get("mount"), query.get("from"))
                && self.folder.is_none()
                && self.registry.mount_blob(at, digest(mount)?, &self.repository(from)?).await?
            {
                return Ok(created(at, digest(mount)?));
            }
            (self.uploads.next.fetch_add(1, Ordering::Relaxed), Vec::new())
        } else {
            let open = id.parse().ok().and_then(|id| lock(&self.uploads.open).remove_entry(&id));
            open.ok_or_else(|| RegistryError::refused(404, "BLOB_UPLOAD_UNKNOWN"))?
        };
        if method == Method::DELETE {
            return Ok(Reply::new(204));
        }
        let range =
            request.headers().get(CONTENT_RANGE).and_then(|it| it.to_str().ok()?.split('-').next()?.parse().ok());
        let is_in_order = range.is_none_or(|start: usize| start == content.len());
        if is_in_order {
            append(&mut content, request.into_body()).await?;
            if let Some(wanted) = query.get("digest") {
                let (digest, size) = (digest(wanted)?, content.len() as u64);
                let content = Bytes::from(content.into_boxed_slice());
                let stored = self.registry.put_blob(at, digest, size, blob_stream(content.clone()));
                self.write(at, Change::Blob(digest, &content), stored).await?;
                return Ok(created(at, digest));
            }
        }
        let status = if !is_in_order {
            416
        } else if method == Method::GET {
            204
        } else {
            202
        };
        let reply = Reply::new(status)
            .header(LOCATION, format!("/v2/{}/blobs/uploads/{id}", at.repository.path()))
            .header(RANGE, format!("0-{}", content.len().saturating_sub(1)));
        let mut open = lock(&self.uploads.open);
        if open.len() >= MAX_UPLOADS {
            open.pop_first();
        }
        open.insert(id, content);
        Ok(reply)
    }
}

async fn append(content: &mut Vec<u8>, body: Body) -> Result<()> {
    let mut parts = body.into_data_stream();
    while let Some(part) = parts.try_next().await.map_err(|_| RegistryError::refused(400, "BLOB_UPLOAD_INVALID"))? {
        if content.len() + part.len() > MAX_BLOB_BYTES {
            return Err(RegistryError::refused(413, "SIZE_INVALID"));
        }
        content.extend_from_slice(&part);
    }
    Ok(())
}

fn created(at: &Location, digest: Digest) -> Reply {
    Reply::new(201).header(LOCATION, format!("/v2/{}/blobs/{digest}", at.repository.path())).header(DIGEST, digest)
}
