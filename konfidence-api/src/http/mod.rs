//! The HTTP server. Every request passes the guards against other sites, is authenticated, and goes to the API's routes
//! or to the pages. Every response gets the same protective headers.

mod assets;
mod events;
mod listener;
mod site;
mod tls;

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, COOKIE, RETRY_AFTER, VARY, WWW_AUTHENTICATE};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
use serde::Serialize;

pub(crate) use self::assets::{SCRIPT, STYLE};
pub(crate) use self::events::{Streams, stream};
pub(crate) use self::listener::{serve, serve_operations};
pub(crate) use self::site::Site;
pub(crate) use self::tls::Tls;
use crate::call::Call;
use crate::problem::{Answer, Problem};
use crate::service::Service;
use crate::{auth, pages, routes};

pub(crate) type Response = http::Response<Body>;

/// Timeout for the head of a request, and for its body (W49).
const ARRIVAL: Duration = Duration::from_secs(10);

/// Maximum size of the head of a request, and of its body (W49).
const MAX_SIZE: usize = 64 * 1024;

/// Minimum size of a response that is compressed.
const WORTH_COMPRESSING: usize = 1024;

async fn handle(service: Arc<Service>, request: Request<Incoming>) -> Response {
    let (head, body) = request.into_parts();
    let path = head.uri.path();
    let is_for_programs = path.starts_with(routes::BASE) || !is_read(&head);
    let mut response = match service.site.check(&head, !is_for_programs && assets::find(path).is_none()) {
        // A page would link to assets that are refused as well.
        Err(problem) => refuse(&problem),
        Ok(()) => match dispatch(&service, &head, body).await {
            Ok(response) => response,
            Err(problem) if is_for_programs => refuse(&problem),
            Err(problem) => pages::outside(&service, &head, &problem),
        },
    };
    service.site.protect(response.headers_mut());
    service.metrics.count_request(response.status());
    response
}

async fn dispatch(service: &Arc<Service>, head: &Parts, body: Incoming) -> Answer<Response> {
    let path = head.uri.path();
    if let Some(asset) = assets::find(path).filter(|_| is_read(head)) {
        return Ok(asset.respond(head));
    }
    if head.method == Method::GET && matches!(path, "/auth/login" | "/auth/callback") {
        return auth::sign_in(&service.auth, head, &parameters(head)?).await;
    }
    let user = service.auth.authenticate(&head.headers).await?;
    if head.method == Method::POST && path == "/auth/logout" {
        check_post(head, &user)?;
        return auth::sign_out(&service.auth, &head.headers).await;
    }
    let (project, name, part) = Default::default();
    let (service, parameters) = (service.clone(), parameters(head)?);
    let call = Call { service, user, path: path.to_owned(), project, name, part, parameters };
    match path.strip_prefix(routes::BASE) {
        Some(route) => routes::answer(&call, route, head, body).await,
        None if is_read(head) => Ok(pages::answer(&call, head).await),
        None => Err(Problem::not_found(format!("{} {path}", head.method))),
    }
}

pub(crate) fn is_read(head: &Parts) -> bool {
    matches!(head.method, Method::GET | Method::HEAD)
}

fn parameters(head: &Parts) -> Answer<BTreeMap<String, String>> {
    let mut parameters = BTreeMap::new();
    for (name, value) in form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes()) {
        if parameters.insert(name.to_string(), value.into_owned()).is_some() {
            return Err(Problem::bad_request(format!("the parameter {name} is given twice")));
        }
    }
    Ok(parameters)
}

/// Refuses a POST that a form of another site could have sent (W52).
pub(crate) fn check_post(head: &Parts, user: &auth::User) -> Answer<()> {
    let media_type = header(&head.headers, CONTENT_TYPE.as_str()).unwrap_or_default().split(';').next();
    if !media_type.unwrap_or_default().trim().eq_ignore_ascii_case("application/json") {
        return Err(Problem::new(415, "unsupported-media-type", "a POST needs Content-Type: application/json"));
    }
    user.check_csrf(header(&head.headers, "x-csrf-token"))
}

pub(crate) async fn read_body(body: Incoming) -> Answer<Bytes> {
    match tokio::time::timeout(ARRIVAL, Limited::new(body, MAX_SIZE).collect()).await {
        Ok(Ok(body)) => Ok(body.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            Err(Problem::new(413, "too-large", "the body of a request has at most 64 KiB"))
        }
        Ok(Err(error)) => Err(Problem::bad_request(format!("the body cannot be read: {error}"))),
        Err(_) => Err(Problem::bad_request("the body did not arrive within 10 s")),
    }
}

pub(crate) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| std::str::from_utf8(value.as_bytes()).unwrap_or_default())
}

pub(crate) fn cookie(headers: &HeaderMap, name: &str) -> Option<String> {
    let lines = headers.get_all(COOKIE).iter().filter_map(|line| std::str::from_utf8(line.as_bytes()).ok());
    let found = lines.flat_map(cookie::Cookie::split_parse).flatten().find(|cookie| cookie.name() == name)?;
    let value = percent_encoding::percent_decode_str(found.value()).decode_utf8().ok()?;
    (!value.is_empty()).then(|| value.into_owned())
}

pub(crate) fn respond(status: u16, content_type: &'static str, body: impl Into<Body>) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Responds with `body`, compressed if the client accepts that. The length of a compressed body reveals what it repeats,
/// so a body with a secret must not be passed here.
pub(crate) fn respond_compressed(head: &Parts, status: u16, content_type: &'static str, body: Vec<u8>) -> Response {
    if body.len() < WORTH_COMPRESSING || !accepts_gzip(head) {
        return respond(status, content_type, body);
    }
    as_gzip(respond(status, content_type, gzip(&body, Compression::new(3))))
}

fn accepts_gzip(head: &Parts) -> bool {
    header(&head.headers, ACCEPT_ENCODING.as_str()).unwrap_or_default().split(',').any(|coding| coding.trim() == "gzip")
}

fn gzip(body: &[u8], level: Compression) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(body).and_then(|()| encoder.finish()).unwrap_or_default()
}

fn as_gzip(mut response: Response) -> Response {
    response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    response.headers_mut().insert(VARY, HeaderValue::from_static("Accept-Encoding"));
    response
}

pub(crate) fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).unwrap_or_default()
}

fn refuse(problem: &Problem) -> Response {
    let mut response = respond(problem.status, "application/problem+json", json(problem));
    match problem.status {
        401 => response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer")),
        429 => response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1")),
        _ => None,
    };
    response
}
