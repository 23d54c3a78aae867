//! The port to an API server. A request is a read or a dry run, because no other can be built (F2).

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use konfidence_sdk_base::RefusalClass;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::object::json::{items, text};
use crate::object::{Id, Object};
use crate::read::ForecastError;

/// Maximum number of requests at once.
pub(crate) const CONCURRENCY: usize = 16;
/// Maximum number of times that a request is sent again to a busy server.
const MAX_RETRIES: u32 = 5;

/// An API server, to which requests are sent as the user who deploys.
pub trait Server: Sync {
    /// Returns its URL, without a password.
    fn url(&self) -> String;

    /// Sends a request, and returns the status and the body of the response, or why there is none.
    fn send<'a>(&'a self, request: &'a Request) -> BoxFuture<'a, Result<(u16, Vec<u8>), String>>;

    /// Does the same, and also returns the server's warnings. Without those, Pod Security and dropped fields go unnoticed.
    fn exchange<'a>(&'a self, request: &'a Request) -> BoxFuture<'a, Result<Response, String>> {
        Box::pin(async { self.send(request).await.map(|(code, body)| Response::new(code, body, [])) })
    }

    /// Waits before a request is sent again to a busy server. The default does not wait.
    fn pause(&self, _duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

/// A request that changes nothing.
#[derive(Clone)]
#[non_exhaustive]
pub struct Request {
    /// The method of HTTP.
    pub method: &'static str,
    /// The path, with its query.
    pub path: String,
    /// The type of the body.
    pub content_type: &'static str,
    /// Empty for a read.
    pub body: Vec<u8>,
}

/// What a [`Server`] has answered.
#[derive(Clone)]
pub struct Response {
    code: u16,
    pub(super) body: Vec<u8>,
    warnings: Vec<String>,
    retry_after: Option<Duration>,
}

/// A response, parsed.
pub struct Reply {
    /// The status of HTTP.
    pub code: u16,
    /// An object, or a `Status`.
    pub body: Value,
    /// They may quote values.
    pub warnings: Vec<String>,
}

/// The kinds that a server has, by `apiVersion` and kind.
#[derive(Default)]
pub(crate) struct Kinds(BTreeMap<(String, String), Served>);

struct Served {
    plural: String,
    is_cluster_wide: bool,
}

pub(crate) const JSON: &str = "application/json";

impl Request {
    pub(crate) fn read(path: String) -> Self {
        Self { method: "GET", path, content_type: JSON, body: Vec::new() }
    }

    /// A server ignores the query of a deletion that has a body, so both ask for the dry run.
    pub(crate) fn dry_deletion(path: &str) -> Self {
        Self::dry_run("DELETE", path, "", JSON, &json!({"dryRun": ["All"]}))
    }

    /// `options` are further parts of the query, each after a `&`.
    pub(crate) fn dry_run(
        method: &'static str,
        path: &str,
        options: &str,
        content_type: &'static str,
        body: &Value,
    ) -> Self {
        Self { method, path: format!("{path}?dryRun=All{options}"), content_type, body: body.to_string().into_bytes() }
    }
}

impl Response {
    /// Returns one with this status and body, and these names and values of its headers.
    pub fn new<'a>(code: u16, body: Vec<u8>, headers: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let mut response = Self { code, body, warnings: Vec::new(), retry_after: None };
        for (name, value) in headers {
            if name.eq_ignore_ascii_case("warning") {
                let quoted = value.split_once('"').and_then(|(_, rest)| rest.strip_suffix('"'));
                response.warnings.push(quoted.unwrap_or(value).replace("\\\"", "\""));
            } else if name.eq_ignore_ascii_case("retry-after") {
                response.retry_after = value.parse().ok().map(|seconds: u64| Duration::from_secs(seconds.min(5)));
            }
        }
        response
    }
}

impl Reply {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.code)
    }

    /// Returns the server's text, which may quote values.
    pub(crate) fn message(&self) -> &str {
        text(&self.body["message"])
    }
}

/// Sends the requests, and returns the responses in their order.
pub(crate) async fn send_all(server: &dyn Server, requests: &[Request]) -> Result<Vec<Reply>, ForecastError> {
    let sending: Vec<_> = requests.iter().map(|request| send(server, request)).collect();
    stream::iter(sending).buffered(CONCURRENCY).try_collect().await
}

pub(crate) async fn send(server: &dyn Server, request: &Request) -> Result<Reply, ForecastError> {
    let Response { code, body, warnings, .. } = exchange(server, request).await?;
    Ok(Reply { code, body: serde_json::from_slice(&body).unwrap_or_default(), warnings })
}

/// Sends a request, and again while the server is busy. That is safe, because no request changes anything.
pub(super) async fn exchange(server: &dyn Server, request: &Request) -> Result<Response, ForecastError> {
    let mut retries = 0;
    loop {
        let response = server.exchange(request).await.map_err(|why| {
            let message = format!(
                "the cluster at {} does not answer ({why}): check the kubeconfig and its context, or compare two renderings \
                 without a cluster, with --from",
                server.url()
            );
            ForecastError::new(RefusalClass::Unavailable, message)
        })?;
        if response.code == 401 {
            let message = format!(
                "the cluster at {} does not accept your credentials: log in again, or correct the token",
                server.url()
            );
            return Err(ForecastError::new(RefusalClass::Forbidden, message));
        }
        let is_busy = response.code == 429 || (response.code >= 500 && response.retry_after.is_some());
        if !is_busy || retries == MAX_RETRIES {
            return Ok(response);
        }
        server.pause(response.retry_after.unwrap_or(Duration::from_millis(100 << retries))).await;
        retries += 1;
    }
}

impl Kinds {
    /// Asks for the kinds of these versions. Returns the versions that the server has, and cannot describe now.
    pub(crate) async fn discover(
        &mut self,
        server: &dyn Server,
        versions: &[&str],
    ) -> Result<Vec<String>, ForecastError> {
        let requests: Vec<_> = versions.iter().map(|version| Request::read(root_of(version))).collect();
        let mut unanswered = Vec::new();
        for (version, response) in versions.iter().zip(send_all(server, &requests).await?) {
            let resources = items(&response.body["resources"]);
            if *version == "v1" && resources.is_empty() {
                let message = format!(
                    "{} does not say which kinds it has (status {}): check the server's URL, your credentials, and your permission to act as another user",
                    server.url(),
                    response.code
                );
                let class = if response.code == 403 { RefusalClass::Forbidden } else { RefusalClass::Unavailable };
                return Err(ForecastError::new(class, message).with_raw(response.message()));
            }
            if !response.is_success() && response.code != 404 {
                unanswered.push((*version).to_owned());
            }
            for resource in resources.iter().filter(|resource| !text(&resource["name"]).contains('/')) {
                let kind =
                    Served { plural: text(&resource["name"]).into(), is_cluster_wide: resource["namespaced"] == false };
                self.0.insert(((*version).to_owned(), text(&resource["kind"]).to_owned()), kind);
            }
        }
        Ok(unanswered)
    }

    fn get(&self, object: &Object) -> Option<&Served> {
        self.0.get(&(object.api_version().to_owned(), object.kind_name().to_owned()))
    }

    pub(crate) fn id_of(&self, object: &Object, default_namespace: &str) -> Id {
        let is_cluster_wide = self.get(object).map_or(object.is_cluster_wide(), |served| served.is_cluster_wide);
        Id::of(object, default_namespace, is_cluster_wide)
    }

    /// Returns the path of all objects of its kind in its namespace, if the server has that kind.
    pub(crate) fn collection_of(&self, id: &Id, object: &Object) -> Option<String> {
        Some(collection(object.api_version(), &id.namespace, &self.get(object)?.plural))
    }

    pub(crate) fn path_of(&self, id: &Id, object: &Object) -> Option<String> {
        Some(format!("{}/{}", self.collection_of(id, object)?, escaped(object.name())))
    }
}

pub(crate) fn collection(version: &str, namespace: &str, plural: &str) -> String {
    let scope = if namespace.is_empty() { String::new() } else { format!("/namespaces/{}", escaped(namespace)) };
    format!("{}{scope}/{}", root_of(version), escaped(plural))
}

pub(super) fn root_of(version: &str) -> String {
    match version.split_once('/') {
        Some((group, version)) => format!("/apis/{}/{}", escaped(group), escaped(version)),
        None => format!("/api/{}", escaped(version)),
    }
}

/// Escapes a part of a URL, so that a name in a file cannot end the path and hide `dryRun`.
pub(crate) fn escaped(part: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(part, RESERVED).to_string()
}
