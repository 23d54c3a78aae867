//! The `watch` verb: one line of JSON per change.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use futures::StreamExt;
use konfidence_sdk_core::store::engine::{ChangeType, Document, EngineError, HistoryEntry, Watch};
use serde_json::{Value, json};
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, Interval, MissedTickBehavior, Sleep, interval_at, sleep_until};

use super::{engine_error, shape};
use crate::field::FieldError;
use crate::json::list;
use crate::reply::{self, Reply};
use crate::request::Call;
use crate::request::accept::Form;
use crate::request::params::Params;
use crate::resource::Resource;
use crate::selector::Selection;
use crate::state::Api;
use crate::status::{ApiError, ApiResult};
use crate::table;

/// Timeout for a watch that requests none.
const LIFETIME: Duration = Duration::from_mins(30);
/// Interval between bookmarks.
const BOOKMARKS: Duration = Duration::from_mins(1);
/// Time between the bookmark of a short watch and its end.
const LAST_BOOKMARK: Duration = Duration::from_secs(2);
/// Maximum bytes of an event after which the watch goes on without letting other requests run.
const MAX_LINE_WITHOUT_YIELD: usize = 16 << 10;
/// Marks the bookmark after the initial objects.
const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

pub(super) fn run(api: &Arc<Api>, call: &Call) -> ApiResult<Reply> {
    let (params, target) = (&call.params, &call.target);
    let resource = Arc::clone(&target.resource);
    let selection = Selection::of(&resource, &params.label_selector, &params.field_selector)?;
    check_options(params)?;
    let from = super::list::version(&params.resource_version).map_err(ApiError::untyped)?;
    let include = shape::include(call)?.to_owned();
    let collection = super::collection(&resource)?;
    let namespace = target.namespace.as_deref();

    // A watch without a version starts with the existing objects.
    let initial = params.send_initial_events.unwrap_or(from.unwrap_or_default() == 0);
    let mut existing = Vec::new();
    let begin = if initial {
        let listing = collection.list_published(namespace);
        if from.is_some_and(|wanted| wanted > listing.revision) {
            return Err(ApiError::too_large_version(from.unwrap_or_default(), listing.revision));
        }
        // Serialized later, one by one: a client that never reads must not cost a copy of every object.
        existing = listing.items;
        existing.retain(|object| selection.matches(&resource, object.json()));
        listing.revision
    } else {
        from.unwrap_or_else(|| collection.engine().published())
    };
    let watch = if !initial && begin < resource.life.begin {
        Err(EngineError::Expired { asked: begin, oldest: resource.life.begin })
    } else {
        collection.watch(namespace, begin)
    };
    let watch = match watch {
        Ok(watch) => watch,
        Err(error) => return Ok(Reply::lines(futures::stream::iter([error_line(&resource, error)]))),
    };
    let lifetime = params.timeout_seconds.filter(|seconds| *seconds > 0).map_or(LIFETIME, Duration::from_secs);
    let now = Instant::now();
    // A bookmark shortly before the end leaves the client's next watch little to catch up on.
    let first = lifetime.checked_sub(LAST_BOOKMARK).map_or(BOOKMARKS, |last| last.min(BOOKMARKS));
    let mut bookmarks = interval_at(now + first, BOOKMARKS);
    bookmarks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let gone = resource.life.end.subscribe();
    let stream = Stream {
        api: Arc::clone(api),
        resource,
        selection,
        form: call.form,
        include,
        existing: existing.into_iter(),
        initial_end: (initial && params.bookmarks).then_some(begin),
        watch,
        bookmarks: params.bookmarks.then_some(bookmarks),
        end: Box::pin(sleep_until(now + lifetime)),
        ended: api.ended.subscribe(),
        gone,
        sent_columns: false,
        over: false,
    };
    Ok(Reply::lines(futures::stream::unfold(stream, |mut stream| async move {
        let line = stream.next().await?;
        if line.len() > MAX_LINE_WITHOUT_YIELD {
            tokio::task::yield_now().await;
        }
        Some((line, stream))
    })))
}

/// Refuses contradictory options.
fn check_options(params: &Params) -> ApiResult<()> {
    match (params.send_initial_events, params.resource_version_match.as_str()) {
        (None, "") => Ok(()),
        (Some(_), "NotOlderThan") if params.continue_token.is_empty() => Ok(()),
        _ => {
            let why = "must be NotOlderThan with sendInitialEvents and unset without it, and excludes continue";
            Err(ApiError::invalid_options("ListOptions", &[FieldError::forbidden("resourceVersionMatch", why)]))
        }
    }
}

struct Stream {
    api: Arc<Api>,
    resource: Arc<Resource>,
    selection: Selection,
    form: Form,
    include: String,
    /// The initial objects that are not sent yet.
    existing: std::vec::IntoIter<Arc<Document>>,
    /// The revision of the bookmark that follows them, until it is sent.
    initial_end: Option<u64>,
    watch: Watch,
    bookmarks: Option<Interval>,
    /// The timeout of the watch.
    end: Pin<Box<Sleep>>,
    /// Whether the server is shutting down.
    ended: Receiver<bool>,
    /// The revision at which the resource ceased to be served.
    gone: Receiver<Option<u64>>,
    /// Only the first table carries the column definitions.
    sent_columns: bool,
    over: bool,
}

impl Stream {
    async fn next(&mut self) -> Option<Bytes> {
        if let Some(object) = self.existing.next() {
            return Some(self.line("ADDED", &self.resource.show(object.json())));
        }
        if let Some(revision) = self.initial_end.take() {
            return Some(self.bookmark(revision, true));
        }
        while !self.over {
            let event = tokio::select! {
                biased;
                event = self.watch.next() => Some(event?),
                () = &mut self.end => return None,
                _ = self.ended.wait_for(|ended| *ended) => return None,
                // Another thread may have written the last events of a removed resource since the first branch looked.
                _ = self.gone.wait_for(Option::is_some) => Some(self.watch.try_next().transpose()?),
                _ = tick(self.bookmarks.as_mut()) => None,
            };
            let line = match event {
                Some(Ok(event)) if self.gone.borrow().is_some_and(|end| event.revision > end) => return None,
                Some(Ok(event)) => self.changed(&event),
                Some(Err(error)) => {
                    self.over = true;
                    Some(error_line(&self.resource, error))
                }
                None => self.watch.progress().ok().flatten().map(|revision| self.bookmark(revision, false)),
            };
            if line.is_some() {
                return line;
            }
        }
        None
    }

    /// Returns the line for a change. An object that enters or leaves the selection is added or deleted.
    fn changed(&mut self, event: &HistoryEntry) -> Option<Bytes> {
        let before = event.previous.as_ref().filter(|object| self.selection.matches(&self.resource, object.json()));
        let after = event.change != ChangeType::Deleted && self.selection.matches(&self.resource, event.object.json());
        let kind = match (before, after) {
            (None, false) => return None,
            (None, true) => "ADDED",
            (Some(_), true) => "MODIFIED",
            (Some(_), false) if event.change == ChangeType::Deleted => "DELETED",
            (Some(previous), false) => {
                // The last selected state, at the revision of the change.
                let mut last = self.resource.show(previous.json()).into_owned();
                last["metadata"]["resourceVersion"] = event.revision.to_string().into();
                return Some(self.line("DELETED", &last));
            }
        };
        if self.form != Form::Whole {
            return Some(self.line(kind, &self.resource.show(event.object.json())));
        }
        let key = (event.revision, kind, self.resource.api_version());
        Some(self.api.lines.get(key, || reply::event(kind, &self.resource.show(event.object.json()))))
    }

    /// Serializes an event in the negotiated form.
    fn line(&mut self, kind: &str, object: &Value) -> Bytes {
        match self.form {
            Form::Whole => reply::event(kind, object),
            Form::Metadata | Form::MetadataList => reply::event(kind, &shape::partial(object)),
            Form::Table => {
                let metadata = json!({"resourceVersion": object.pointer("/metadata/resourceVersion")});
                let row = (kind != "BOOKMARK").then_some(object);
                let mut table = table::of(&self.resource, row, &metadata, &self.include, self.api.clock.now());
                if row.is_none() {
                    let mut cells = vec![json!("")];
                    cells.resize(list(&table, "/columnDefinitions").len(), Value::Null);
                    table["rows"] = json!([{"cells": cells, "object": shape::partial(object)}]);
                }
                if std::mem::replace(&mut self.sent_columns, true) {
                    table["columnDefinitions"] = Value::Null;
                }
                reply::event(kind, &table)
            }
        }
    }

    fn bookmark(&mut self, revision: u64, initial_end: bool) -> Bytes {
        let mut metadata = json!({"resourceVersion": revision.to_string()});
        if initial_end {
            metadata["annotations"] = json!({INITIAL_EVENTS_END: "true"});
        }
        let object =
            json!({"kind": self.resource.kind, "apiVersion": self.resource.api_version(), "metadata": metadata});
        self.line("BOOKMARK", &object)
    }
}

/// Waits for the next tick; for ever without bookmarks.
async fn tick(bookmarks: Option<&mut Interval>) -> Instant {
    match bookmarks {
        Some(bookmarks) => bookmarks.tick().await,
        None => std::future::pending().await,
    }
}

fn error_line(resource: &Resource, error: EngineError) -> Bytes {
    let error = match error {
        // A restarted in-memory server counts from the beginning, so its former clients must list again.
        EngineError::Ahead { asked, present } => {
            ApiError::expired(format!("too large resource version: {asked} ({present}); list again"))
        }
        other => engine_error(resource, "", other),
    };
    reply::event("ERROR", &error.to_status())
}
