//! The endpoint for the notifications of registries (A49 to A52).

mod proof;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{self, DefaultBodyLimit, FromRequest, Request};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use http::{StatusCode, header};
use konfidence_kube::store::{Change, KubeStore};
use konfidence_sdk::clock::Clock;
use konfidence_sdk::registry::Reference;
use konfidence_sdk::store::{Key, ObjectStore, Strict};
use konfidence_sdk::types::VectorTemplate;
use konfidence_sdk_assembly::{self as assembly, Assembly, Hint};
use konfidence_sdk_core::text::decode;
use tokio::sync::{Notify, watch};
use tracing::{error, info, warn};

use super::metrics::AssemblyMetrics;

/// Maximum size of a notification.
const MAX_BODY: usize = 1 << 20;
/// Minimum time between two writes by which a standby passes hints to one template (A52).
const RELAY_PAUSE: Duration = Duration::from_secs(2);

pub(super) struct Hook {
    token_file: PathBuf,
    domain: Assembly,
    metrics: AssemblyMetrics,
    templates: Mutex<Templates>,
    hinted: Notify,
}

/// What a standby needs to pass hints on.
#[derive(Default)]
struct Templates {
    components: BTreeMap<Key<VectorTemplate>, Vec<Reference>>,
    hinted: BTreeSet<Key<VectorTemplate>>,
}

fn read_token(file: &Path) -> Result<String, String> {
    let failed = |why: &dyn std::fmt::Display| format!("--hook-token-file {}: {why}", file.display());
    let bytes = std::fs::read(file).map_err(|error| failed(&error))?;
    let text = decode(&bytes).map_err(|_| failed(&"is not text; write a long random token into it"))?;
    let token = text.trim();
    if token.is_empty() { Err(failed(&"is empty; write a long random token into it")) } else { Ok(token.to_owned()) }
}

impl Hook {
    /// Checks the token and takes the address, so that a mistake in either stops the start.
    pub(super) fn open(
        address: SocketAddr,
        token_file: PathBuf,
        domain: Assembly,
        metrics: AssemblyMetrics,
    ) -> Result<(Arc<Self>, TcpListener), String> {
        read_token(&token_file)?;
        let listener = TcpListener::bind(address).and_then(|it| it.set_nonblocking(true).map(|()| it));
        let listener = listener
            .map_err(|error| format!("cannot listen on {address}: {error}; choose another with --hook-listen"))?;
        Ok((
            Arc::new(Self { token_file, domain, metrics, templates: Mutex::default(), hinted: Notify::new() }),
            listener,
        ))
    }

    fn templates(&self) -> MutexGuard<'_, Templates> {
        self.templates.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn follow(&self, change: &Change<Strict<VectorTemplate>>) {
        if let Some(Ok(before)) = &change.before {
            self.templates().components.remove(&Key::of(&before.0));
        }
        if let Some(Ok(after)) = &change.after
            && self.domain.settings().assembles(&after.metadata)
            && after.spec.suspend != Some(true)
        {
            let components = after.spec.components.iter().filter_map(|entry| entry.name.parse().ok()).collect();
            self.templates().components.insert(Key::of(&after.0), components);
        }
    }

    /// Serves until the future is dropped.
    pub(super) async fn serve(
        self: Arc<Self>,
        listener: TcpListener,
        store: KubeStore,
        clock: Arc<dyn Clock>,
        leads: watch::Receiver<bool>,
    ) {
        if let Ok(address) = listener.local_addr() {
            info!(%address, "accepting notifications of registries");
        }
        match tokio::net::TcpListener::from_std(listener) {
            Ok(listener) => {
                let _serving = crate::http::serve_routes(listener, self.router(leads));
                self.relay(&store, &*clock).await;
            }
            Err(error) => error!(%error, "cannot accept notifications of registries"),
        }
    }

    fn router(self: &Arc<Self>, leads: watch::Receiver<bool>) -> Router {
        let hook = self.clone();
        let accept = move |extract::Path(host): extract::Path<String>, request: Request| async move {
            let is_leader = *leads.borrow();
            let response = hook.accept(&host, request, is_leader).await;
            hook.metrics.count_notification(response.status().is_success());
            response
        };
        Router::new().route("/hooks/registry/{host}", post(accept)).layer(DefaultBodyLimit::max(MAX_BODY))
    }

    async fn accept(&self, host: &str, request: Request, is_leader: bool) -> Response {
        let refusal = || {
            let remedy = "send the token as Authorization: Bearer TOKEN or as ?token=TOKEN, or sign the body with it\n";
            (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, "Bearer")], remedy).into_response()
        };
        // The file is read each time, so that a new token needs no restart.
        let Ok(token) = read_token(&self.token_file) else { return refusal() };
        let signature = match proof::signature(request.headers()) {
            _ if proof::has_token(request.headers(), request.uri(), &token) => None,
            None => return refusal(),
            signature => signature,
        };
        let hint = match Bytes::from_request(request, &()).await {
            Ok(body) if signature.is_some_and(|it| !proof::is_signed(&body, &it, &token)) => return refusal(),
            Ok(body) => Hint::parse(host, &body),
            Err(rejection) => return rejection.into_response(),
        };
        if is_leader {
            self.domain.notify(&hint);
        } else if !hint.is_empty() {
            let Templates { components, hinted } = &mut *self.templates();
            let concerned = components.iter().filter(|(_, all)| all.iter().any(|reference| hint.names(reference)));
            hinted.extend(concerned.map(|(key, _)| key.clone()));
            self.hinted.notify_one();
        }
        StatusCode::ACCEPTED.into_response()
    }

    /// Passes the hints of a standby to the leader, which sees the changed annotation.
    async fn relay(&self, store: &impl ObjectStore<VectorTemplate>, clock: &dyn Clock) {
        loop {
            self.hinted.notified().await;
            let hinted = std::mem::take(&mut self.templates().hinted);
            for key in &hinted {
                if let Err(error) = assembly::relay_notification(store, key, clock.now()).await {
                    warn!(%error, "a notification is not passed on; the next check makes up for it");
                }
            }
            if !hinted.is_empty() {
                tokio::time::sleep(RELAY_PAUSE).await;
            }
        }
    }
}

#[cfg(test)]
mod tests;
