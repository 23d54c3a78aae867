//! Requests and responses: headers, cookies, bodies within limits, compression, and the guards against other sites.

pub(crate) mod assets;
mod site;

use std::io::Write;
use std::net::IpAddr;
use std::time::Duration;

use axum::body::{Body, Bytes};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, COOKIE, RETRY_AFTER, VARY};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Incoming;
use serde::Serialize;

pub(crate) use self::assets::{SCRIPTS, STYLE};
pub(crate) use self::site::Site;
use crate::problem::{Answer, Problem};

pub(crate) type Response = http::Response<Body>;

/// The path below which the API is served.
pub(crate) const BASE: &str = "/konfidence/v1";

/// Timeout for the head of a request, and for its body (W49).
pub(crate) const ARRIVAL: Duration = Duration::from_secs(10);

/// Maximum size of the head of a request, and of its body (W49).
pub(crate) const MAX_SIZE: usize = 64 * 1024;

/// Minimum size of a response that is compressed.
const WORTH_COMPRESSING: usize = 1024;

pub(crate) fn is_read(head: &Parts) -> bool {
    matches!(head.method, Method::GET | Method::HEAD)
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
    if status == 503 {
        response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("5"));
    }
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

/// Returns whether `host`, a name or an address without a port, is this machine.
pub(crate) fn is_loopback(host: &str) -> bool {
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}
