//! The style sheet, the script and the icon, which are embedded as they are written (W96).

use std::sync::LazyLock;

use axum::body::Bytes;
use flate2::Compression;
use http::HeaderValue;
use http::header::CACHE_CONTROL;
use http::request::Parts;

use super::{Response, accepts_gzip, as_gzip, gzip, respond};
use crate::digest::digest;

pub(crate) static STYLE: LazyLock<Asset> =
    LazyLock::new(|| Asset::new("css", "text/css; charset=utf-8", include_str!("../../assets/console.css")));
pub(crate) static SCRIPT: LazyLock<Asset> =
    LazyLock::new(|| Asset::new("js", "text/javascript; charset=utf-8", include_str!("../../assets/console.js")));
static ICON: LazyLock<Asset> = LazyLock::new(|| Asset {
    path: "/assets/icon.svg".to_owned(),
    ..Asset::new("svg", "image/svg+xml", include_str!("../../assets/icon.svg"))
});

pub(crate) struct Asset {
    /// It contains a digest of the content, so a browser may keep the asset for good.
    pub(crate) path: String,
    content_type: &'static str,
    text: &'static str,
    compressed: Bytes,
}

impl Asset {
    fn new(extension: &str, content_type: &'static str, text: &'static str) -> Self {
        let path = format!("/assets/console-{}.{extension}", &digest(text)[..10]);
        Self { path, content_type, text, compressed: gzip(text.as_bytes(), Compression::best()).into() }
    }

    pub(crate) fn respond(&self, head: &Parts) -> Response {
        let mut response = if accepts_gzip(head) {
            as_gzip(respond(200, self.content_type, self.compressed.clone()))
        } else {
            respond(200, self.content_type, self.text)
        };
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("max-age=31536000, immutable"));
        response
    }
}

pub(crate) fn find(path: &str) -> Option<&'static Asset> {
    [&*STYLE, &*SCRIPT, &*ICON].into_iter().find(|asset| asset.path == path)
}
