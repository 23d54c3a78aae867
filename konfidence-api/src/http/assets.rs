//! The style sheet, the script's modules and the icon, which are embedded as they are written (W96).

use std::sync::LazyLock;

use axum::body::Bytes;
use flate2::Compression;
use http::HeaderValue;
use http::header::CACHE_CONTROL;
use http::request::Parts;

use super::{Response, accepts_gzip, as_gzip, gzip, respond};
use crate::digest::digest;

/// The modules of the script. The first imports the others.
const MODULES: [(&str, &str); 7] = [
    ("console.js", include_str!("../../assets/console.js")),
    ("dialogs.js", include_str!("../../assets/dialogs.js")),
    ("dom.js", include_str!("../../assets/dom.js")),
    ("forms.js", include_str!("../../assets/forms.js")),
    ("live.js", include_str!("../../assets/live.js")),
    ("results.js", include_str!("../../assets/results.js")),
    ("times.js", include_str!("../../assets/times.js")),
];

pub(crate) static STYLE: LazyLock<Asset> = LazyLock::new(|| {
    let text = include_str!("../../assets/console.css");
    Asset::new(format!("/assets/console-{}.css", &digest(text)[..10]), "text/css; charset=utf-8", text)
});
/// The modules import each other by relative paths, so their folder has the digest of them all.
pub(crate) static SCRIPTS: LazyLock<[Asset; MODULES.len()]> = LazyLock::new(|| {
    let folder = &digest(MODULES.map(|(_, text)| text).concat())[..10];
    MODULES.map(|(name, text)| Asset::new(format!("/assets/{folder}/{name}"), "text/javascript; charset=utf-8", text))
});
static ICON: LazyLock<Asset> =
    LazyLock::new(|| Asset::new("/assets/icon.svg".into(), "image/svg+xml", include_str!("../../assets/icon.svg")));

pub(crate) struct Asset {
    /// It contains a digest of the content, so a browser may keep the asset for good.
    pub(crate) path: String,
    content_type: &'static str,
    text: &'static str,
    compressed: Bytes,
}

impl Asset {
    fn new(path: String, content_type: &'static str, text: &'static str) -> Self {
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
    [&*STYLE, &*ICON].into_iter().chain(&*SCRIPTS).find(|asset| asset.path == path)
}
