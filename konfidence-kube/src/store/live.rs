//! Requests to the API server, each with a timeout.

use std::time::Duration;

use konfidence_sdk::store::{ObjectRef, StoreError};
use kube::Client;
use kube::api::{ListParams, VersionMatch};
use kube::core::request::{Error as RequestError, Request};

use super::entry::Entry;
use super::kind::{AnyKey, AnyListed, AnyQuery, Kind};
use super::{answer, decode};

/// Timeout for one read: a page of large objects takes its time.
pub(super) const READ: Duration = Duration::from_secs(30);

/// Timeout for one write (P61): it holds a worker. A write that takes longer may have happened or not: what was written
/// is then seen through the watch, and if nothing was, the next decision writes it again.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of restarts of a paged list whose version has expired.
const RESTARTS: usize = 3;

/// Returns the maximum number of objects in a page. A page is held in memory whole, and a history may have 512 KiB.
pub(super) fn page_size(kind: Kind) -> u32 {
    if kind.name() == "StageHistory" { 25 } else { 500 }
}

/// A request, or why it could not be built.
pub(super) type Built = Result<http::Request<Vec<u8>>, RequestError>;

/// Returns the path of the kind's objects; a cluster-scoped key has the empty namespace.
pub(super) fn path(kind: Kind, namespace: Option<&str>) -> Request {
    Request::new(kind.url_path(namespace.filter(|namespace| !namespace.is_empty())))
}

/// Rejects names that are not one segment of a URL path (RFC 3986).
pub(super) fn check(kind: Kind, key: &AnyKey) -> Result<(), StoreError> {
    let is_path_character = |c: char| c.is_ascii_alphanumeric() || "-._~!$&'()*+,;=:@".contains(c);
    let legal = |text: &str| !matches!(text, "." | "..") && text.chars().all(is_path_character);
    if !key.name().is_empty() && [key.name(), key.namespace()].iter().all(|text| legal(text)) {
        return Ok(());
    }
    Err(StoreError::Invalid { object: kind.named(key), message: "this is no legal name".into(), fields: vec![] })
}

/// Returns the text of the response. An error names `object`.
pub(super) async fn send(
    client: &Client,
    object: &(dyn Fn() -> ObjectRef + Sync),
    within: Duration,
    request: Built,
) -> Result<String, StoreError> {
    let failed = |error| answer::error(object(), error);
    let request = request.map_err(kube::Error::BuildRequest).map_err(failed)?;
    let answered = tokio::time::timeout(within, client.request_text(request)).await;
    answered.map_err(|elapsed| answer::timed_out(object(), within, elapsed))?.map_err(failed)
}

/// Returns what the server holds of `query`'s namespace at one moment, read in pages, and the version of that moment. The
/// server narrows the list by a field selector where the query's index names a field, so the caller still has to
/// [`select`].
///
/// With `at`, reads exactly that version.
pub(super) async fn list(
    client: &Client,
    kind: Kind,
    query: AnyQuery<'_>,
    at: Option<&str>,
) -> Result<(Vec<Entry>, String), StoreError> {
    // A project with apps has thousands of these, which are small and which the caller keeps anyway.
    let is_numerous = ["VectorPromotion", "VectorPromotionConfig"].contains(&&*kind.name());
    let mut params = ListParams::default().limit(if is_numerous { 5000 } else { page_size(kind) });
    if let Some(version) = at {
        params = params.at(version).matching(VersionMatch::Exact);
    }
    if let Some((index, value)) = query.index
        && let Some(label) = index.untyped().label
    {
        // No object has a label with any other character, and the server would take it for the syntax of a selector.
        if value.len() <= 63 && value.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)) {
            params = params.labels(&format!("{label}={value}"));
        }
    }
    if let Some(selector) = field_selector(query) {
        match whole(client, kind, query, params.clone().fields(&selector)).await {
            // An older definition or server cannot select by this field; the caller filters.
            Err(StoreError::Invalid { .. }) => {}
            answered => return answered,
        }
    }
    whole(client, kind, query, params).await
}

/// Returns `field=value` if the query's index has a selectable field.
fn field_selector(query: AnyQuery<'_>) -> Option<String> {
    let (index, value) = query.index?;
    let index = index.untyped();
    let by_name = || Some((index.selectable_name?, value.rsplit('/').next()?));
    let (field, value) = index.selectable.map(|field| (field, value)).or_else(by_name)?;
    let escaped = value.replace('\\', "\\\\").replace(',', "\\,").replace('=', "\\=");
    Some(format!("{field}={escaped}"))
}

/// Reads all pages of the list that `first` begins; from the beginning again when the server no longer has its version.
async fn whole(
    client: &Client,
    kind: Kind,
    query: AnyQuery<'_>,
    first: ListParams,
) -> Result<(Vec<Entry>, String), StoreError> {
    let request = path(kind, query.namespace);
    let object = || kind.object(query.namespace.unwrap_or_default(), "");
    let list = if kind.is_metadata() { Request::list_metadata } else { Request::list };
    let undecodable = |error| answer::error(object(), kube::Error::SerdeError(error));
    let (mut received, mut params, mut restarts) = (Vec::new(), first.clone(), 0);
    loop {
        let text = match send(client, &object, READ, list(&request, &params)).await {
            Err(StoreError::Expired { .. }) if params.continue_token.is_some() && restarts < RESTARTS => {
                restarts += 1;
                received.clear();
                params = first.clone();
                continue;
            }
            answered => answered?,
        };
        let decode::Page { items, version, next } = decode::Page::split(&text).map_err(undecodable)?;
        for item in items {
            received.push(decode::object(kind, item).map_err(undecodable)?);
        }
        match next {
            // The token contains the version, and sending both is an error. It does not contain the selector.
            Some(token) => {
                params = ListParams {
                    continue_token: Some(token),
                    resource_version: None,
                    version_match: None,
                    ..first.clone()
                }
            }
            None => return Ok((received, version)),
        }
    }
}

/// Returns the part of a list that `query` selects.
pub(super) fn select(mut entries: Vec<Entry>, version: String, query: AnyQuery<'_>) -> AnyListed {
    let mut listed = AnyListed { resource_version: version, ..AnyListed::default() };
    entries.retain(|entry| entry.is_selected_by(query));
    // The server's order differs where one namespace is a prefix of another.
    entries.sort_by(|a, b| a.key.cmp(&b.key));
    for entry in entries {
        listed.push(entry.content);
    }
    listed
}
