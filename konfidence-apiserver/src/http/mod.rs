//! The HTTP front end: routing, limits on what is in flight, and connections.
//!
//! One handler serves every path, because the set of paths changes at run time.

mod body;
mod budget;
pub(crate) mod clock;
pub(crate) mod cross_site;
pub(crate) mod serve;
#[cfg(test)]
mod tests;

use std::num::NonZero;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError};

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use futures::FutureExt;
use http::{Method, Response, StatusCode};
use tokio::sync::Semaphore;

use self::budget::{Budget, MAX_SMALL, Reservation};
use crate::registry::Served;
use crate::reply::Reply;
use crate::request::Call;
use crate::request::accept::{Accept, Encoding};
use crate::request::params::Params;
use crate::request::path;
use crate::state::Api;
use crate::status::{ApiError, ApiResult};
use crate::{discovery, openapi, verbs};

/// The API with its limits on concurrent requests.
pub(crate) struct Frontend {
    pub api: Arc<Api>,
    openapi: openapi::Cache,
    /// Permits for slow writes, one per processor.
    long_writes: Semaphore,
    /// Separate permits for slow reads, so that they do not wait for writes.
    long_reads: Semaphore,
    budget: Budget,
    /// Whether a clock was set, which responses then report.
    has_own_clock: bool,
}

impl Frontend {
    pub(crate) fn new(api: Arc<Api>, has_own_clock: bool) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
        let (long_writes, long_reads) = (Semaphore::new(processors), Semaphore::new(processors));
        Self {
            api,
            openapi: openapi::Cache::default(),
            long_writes,
            long_reads,
            budget: Budget::default(),
            has_own_clock,
        }
    }

    pub(crate) fn router(self: Arc<Self>) -> Router {
        Router::new().fallback(handle).with_state(self)
    }
}

async fn handle(State(frontend): State<Arc<Frontend>>, request: Request) -> Response<Body> {
    tracing::debug!(method = %request.method(), uri = %request.uri(), "request");
    let accept = Accept::of(request.headers());
    let mut encoding = accept.as_ref().map(|accept| accept.encoding).unwrap_or_default();
    let mut query = request.uri().query().unwrap_or_default().split('&');
    if encoding == Encoding::Json && query.any(|pair| matches!(pair, "pretty=true" | "pretty=1")) {
        encoding = Encoding::Pretty;
    }
    // A panic fails only its own request, and leaves no partial write: a write is one step of the engine.
    let result = AssertUnwindSafe(route(&frontend, request, accept, encoding)).catch_unwind().await;
    let result = result.unwrap_or_else(|_| {
        tracing::error!("a request handler panicked");
        Err(ApiError::internal("the server panicked while it handled the request; this is a bug"))
    });
    let mut response = result.unwrap_or_else(|error| Reply::error(&error).into_response(encoding));
    if frontend.has_own_clock {
        clock::stamp(response.headers_mut(), &frontend.api.clock);
    }
    response
}

async fn route(
    frontend: &Arc<Frontend>,
    request: Request,
    accept: ApiResult<Accept>,
    encoding: Encoding,
) -> ApiResult<Response<Body>> {
    // A success would turn the connection into a tunnel.
    if request.method() == Method::CONNECT {
        return Err(ApiError::method_not_allowed());
    }
    let served = frontend.api.registry.served();
    let segments = path::segments(request.uri().path()).ok_or_else(ApiError::no_such_path)?;
    let mut reservation = frontend.budget.reserve();
    if segments.first().is_some_and(|first| first == "openapi") {
        let shared = Arc::clone(frontend);
        let work = move || {
            let reply = non_resource(&shared, &served, &segments, &request, &accept);
            reply.ok_or_else(ApiError::no_such_path)?.map(|reply| reply.into_response(encoding))
        };
        let response = offload(&frontend.long_reads, work).await??;
        reservation.cover(&response)?;
        return Ok(reservation.hold(response));
    }
    if let Some(reply) = non_resource(frontend, &served, &segments, &request, &accept) {
        return Ok(reply?.into_response(encoding));
    }
    let (head, body) = request.into_parts();
    let target = path::target(&served, &segments, &head.method)?;
    let params = Params::of(&head.method, &head.uri)?;
    let form = accept?.form;
    if params.watch && encoding == Encoding::Yaml {
        return Err(ApiError::not_acceptable("application/json"));
    }
    let body = if head.method == Method::GET { Vec::new() } else { body::read(body, &mut reservation).await? };
    let call = Call { target, params, form, headers: head.headers, body, warnings: Mutex::default() };
    execute(frontend, head.method, call, encoding, reservation).await
}

/// Runs a request for a resource, off the async workers if it is slow.
async fn execute(
    frontend: &Frontend,
    method: Method,
    call: Call,
    encoding: Encoding,
    mut reservation: Reservation,
) -> ApiResult<Response<Body>> {
    let writes = method != Method::GET && method != Method::HEAD;
    let page = verbs::Page::of(&method, &call);
    if page.is_returned {
        // Before any waiting or serializing, so that a refused list costs nothing.
        reservation.grow(page.size)?;
    }
    let mut is_slow = page.is_long();
    if writes {
        let stored = verbs::stored(&call);
        let size = call.body.len() + stored.as_ref().map_or(0, |stored| stored.size());
        // In advance: the response to a completed write cannot be refused.
        reservation.grow(size)?;
        is_slow = is_slow || size > MAX_SMALL || verbs::takes_long(&call, stored.as_deref());
    }
    let api = Arc::clone(&frontend.api);
    let work = move || {
        let reply = verbs::run(&api, &method, &call).unwrap_or_else(|error| Reply::error(&error));
        reply.warn(call.warnings.into_inner().unwrap_or_else(PoisonError::into_inner)).into_response(encoding)
    };
    let permits = if writes { &frontend.long_writes } else { &frontend.long_reads };
    let response = if is_slow { offload(permits, work).await? } else { work() };
    if !writes {
        reservation.cover(&response)?;
    } else if let Err(error) = frontend.api.engine.committed().await
        && response.status() != StatusCode::SERVICE_UNAVAILABLE
    {
        // Neither a success nor a refusal may rest on a write that a crash could undo. After 503 nothing was written.
        return Err(ApiError::internal(format_args!("{error}; read the object before you retry")));
    }
    Ok(reservation.hold(response))
}

/// Runs slow work on a blocking thread, once a permit is free.
async fn offload<T: Send + 'static>(permits: &Semaphore, work: impl FnOnce() -> T + Send + 'static) -> ApiResult<T> {
    let _permit = permits.acquire().await.map_err(ApiError::internal)?;
    tokio::task::spawn_blocking(work).await.map_err(|error| match error.try_into_panic() {
        Ok(panic) => std::panic::resume_unwind(panic),
        Err(_) => ApiError::internal("the server is shutting down"),
    })
}

/// Serves health, version, discovery and `OpenAPI`; `None` for any other path.
fn non_resource(
    frontend: &Frontend,
    served: &Served,
    segments: &[String],
    request: &Request,
    accept: &ApiResult<Accept>,
) -> Option<ApiResult<Reply>> {
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    if let (["api" | "apis"] | ["api", "v1"], Err(error)) = (segments.as_slice(), accept) {
        return Some(Err(error.clone()));
    }
    let aggregated = accept.as_ref().is_ok_and(|accept| accept.aggregated);
    let document = |group, version| openapi::v3::document(served, group, version, &frontend.openapi);
    let reply = match segments.as_slice() {
        ["healthz" | "livez" | "readyz"] if !request.uri().path().ends_with('/') => Reply::text("ok"),
        ["version"] => Reply::object(discovery::version()),
        [] => Reply::object(discovery::paths(served)),
        ["api"] if aggregated => discovery::aggregated(served, true),
        ["apis"] if aggregated => discovery::aggregated(served, false),
        ["api"] => Reply::object(discovery::core_versions(request.headers())),
        ["apis"] => Reply::object(discovery::groups(served)),
        ["api", "v1"] => Reply::object(discovery::resources(served, "", "v1")?),
        ["apis", group] => Reply::object(discovery::group(served, group)?),
        ["apis", group, version] => Reply::object(discovery::resources(served, group, version)?),
        ["openapi", "v2"] => return Some(openapi::v2::reply(served, request.headers())),
        ["openapi", "v3"] => Reply::object(openapi::v3::index(served)),
        ["openapi", "v3", "api", version] => Reply::object(document("", version)?),
        ["openapi", "v3", "apis", group, version] => Reply::object(document(group, version)?),
        _ => return None,
    };
    // kube-apiserver checks the method on these paths only.
    let needs_get = match segments.as_slice() {
        ["api" | "version", ..] => true,
        ["apis", group, _] => served.is_builtin(group),
        _ => false,
    };
    Some(if needs_get && request.method() != Method::GET { Err(ApiError::method_not_allowed()) } else { Ok(reply) })
}
