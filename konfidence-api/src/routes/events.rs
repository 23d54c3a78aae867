//! The stream of server-sent events that tells a page to fetch itself again (W29).

use std::convert::Infallible;
use std::time::Duration;

use axum::body::Body;
use futures::{StreamExt, stream};
use http::HeaderValue;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::auth::Resource;
use crate::http::{Response, respond};
use crate::lock::lock;
use crate::problem::{Answer, Problem};
use crate::read::Call;

/// Maximum number of streams of one user (W49).
const MAX_STREAMS: usize = 12;

/// Minimum time between two events.
const PACE: Duration = Duration::from_millis(500);

/// Time after which a stream ends, so that its token is checked again.
const LIFETIME: Duration = Duration::from_mins(10);

/// Time after which a silent stream sends a comment, so that proxies keep it open.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// The same for a client that asks for the event `alive`. Browsers do not show comments to a script.
const HEARTBEAT: Duration = Duration::from_secs(4);

const ALIVE: &str = "event: alive\ndata: {}\n\n";
const CHANGED: &str = "event: changed\ndata: {}\n\n";

/// One open stream. It counts against its user's limit until it is dropped.
struct Open {
    call: Call,
    versions: watch::Receiver<u64>,
    /// The version up to which changes are reported.
    reported: u64,
}

impl Open {
    fn new(call: Call) -> Answer<Self> {
        let mut streams = lock(&call.service.streams);
        let count = streams.entry(call.user.name.clone()).or_default();
        if *count >= MAX_STREAMS {
            return Err(Problem::new(429, "rate-limited", "a user has at most 12 streams: close a window"));
        }
        *count += 1;
        drop(streams);
        call.service.metrics.streams.inc();
        let mut versions = call.service.changes.subscribe();
        let reported = *versions.borrow_and_update();
        Ok(Self { call, versions, reported })
    }

    /// Waits for a change that the user may read.
    async fn changed(&mut self) {
        loop {
            let project = Some(self.call.parameter("project")).filter(|project| !project.is_empty());
            let (version, topics) = self.call.service.changes.since(self.reported, project);
            let is_visible = self.may_read_any(topics).await;
            self.reported = version;
            if is_visible || self.versions.changed().await.is_err() {
                return;
            }
        }
    }

    async fn may_read_any(&self, topics: Vec<(String, Resource)>) -> bool {
        for (namespace, resource) in topics {
            if self.call.may(&resource.right("list"), &namespace).await.unwrap_or(false) {
                return true;
            }
        }
        false
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.call.service.metrics.streams.dec();
        let mut streams = lock(&self.call.service.streams);
        if let Some(count) = streams.remove(&self.call.user.name).filter(|count| *count > 1) {
            streams.insert(self.call.user.name.clone(), count - 1);
        }
    }
}

pub(crate) fn stream(call: &Call) -> Answer<Response> {
    let changes = stream::unfold(Open::new(call.clone())?, async |mut open| {
        sleep(PACE).await;
        let wants_alive = open.call.parameter("alive") == "true";
        let (limit, filler) = if wants_alive { (HEARTBEAT, ALIVE) } else { (KEEP_ALIVE, ": waiting\n\n") };
        let text = timeout(limit, open.changed()).await.map_or(filler, |()| CHANGED);
        Some((text, open))
    });
    let (call, end) = (call.clone(), Instant::now() + LIFETIME);
    let ended = async move {
        tokio::select! {
            () = sleep_until(end) => {}
            () = call.user.session_ended() => {}
            () = call.service.stop.cancelled() => {}
        }
    };
    let events = stream::iter([CHANGED]).chain(changes).take_until(ended).map(Ok::<_, Infallible>);
    let mut response = respond(200, "text/event-stream", Body::from_stream(events));
    // nginx would otherwise hold events back until its buffer is full.
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    Ok(response)
}
