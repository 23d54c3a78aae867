//! One watch request, and the events of its response.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::time::Duration;

use futures::stream::{self, BoxStream};
use futures::{AsyncBufReadExt, StreamExt};
use kube::Client;
use kube::api::{Request, WatchEvent, WatchParams};
use kube::core::Selector;
use tokio::time::timeout;

use super::entry::Entry;
use super::kind::Kind;
use super::{decode, live};
use konfidence_kube_access::within;

/// Server-side timeout for a watch, in seconds: well below the idle limits at which load balancers silently drop
/// connections.
pub(crate) const WATCH_SECONDS: u32 = 200;

/// Time within which a watch that ends without an event has not worked.
pub(super) const AT_ONCE: Duration = Duration::from_millis(500);

/// Silence after which a watch is given up, in case its connection is dead. A server sends a bookmark every minute.
const SILENCE: Duration = Duration::from_secs(75);

/// The events of one response. It ends without an error where the watch should be resumed.
pub(super) type Events = BoxStream<'static, kube::Result<WatchEvent<Entry>>>;

/// Requests the changes after `version`. An object is not parsed if `known` has the entry for its text.
pub(super) async fn open(
    client: &Client,
    kind: Kind,
    namespace: Option<&str>,
    labels: Option<&Selector>,
    version: &str,
    known: impl Fn(&str) -> Option<Entry> + Send + Sync + 'static,
) -> kube::Result<Events> {
    let label_selector = labels.map(ToString::to_string);
    let params = WatchParams { label_selector, ..WatchParams::default().timeout(WATCH_SECONDS) };
    let watch = if kind.is_metadata() { Request::watch_metadata } else { Request::watch };
    let mut request = watch(&live::path(kind, namespace), &params, version).map_err(kube::Error::BuildRequest)?;
    // With kube's feature `gzip`, which a program may enable, only the first compressed event would be read.
    request.headers_mut().insert(http::header::ACCEPT_ENCODING, http::HeaderValue::from_static("identity"));
    let body = within(live::READ, client.request_stream(request)).await.map_err(kube::Error::Service)??;
    let events = stream::unfold((Box::pin(body.lines()), known), move |(mut lines, known)| async move {
        let line = timeout(SILENCE, lines.next()).await.ok()??;
        let event = match line.map(|line| decode::event(kind, &line, &known)) {
            Ok(Err(error)) if error.is_eof() => return None,
            Ok(decoded) => decoded.map_err(kube::Error::SerdeError),
            Err(error) if is_cut(&error) => return None,
            Err(error) => Err(kube::Error::ReadEvents(error)),
        };
        Some((event, (lines, known)))
    });
    Ok(events.boxed())
}

/// Returns whether the connection was closed in the middle of a response, as proxies do with long ones.
fn is_cut(error: &(dyn Error + 'static)) -> bool {
    let kind = error.downcast_ref().map(io::Error::kind);
    matches!(kind, Some(ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::TimedOut))
        || error.source().is_some_and(is_cut)
}
