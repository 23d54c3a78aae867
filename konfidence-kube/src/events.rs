//! Kubernetes events, queued and posted in the background.
//!
//! The events of one namespace are posted one by one, in order. Namespaces take turns, a few at a time, so that many or
//! slow events of one do not delay those of another.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event as Posted, ObjectReference};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, ObjectMeta, Time};
use konfidence_sdk::clock::Clock;
use konfidence_sdk::event::{Event, EventSink};
use konfidence_sdk::text::OneLine;
use kube::api::{PostParams, Request};
use kube::{Client, Resource};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, JoinSet};
use tracing::{debug, warn};

/// Maximum number of queued events. Beyond it the longest backlog loses its oldest: events never block a decision.
const CAPACITY: usize = 1024;

/// Maximum number of namespaces whose events are posted at a time. It has to keep up with 64 workers, each of which emits
/// an event for every five writes.
const POSTERS: usize = 16;

/// Maximum length of a note in bytes; the API server rejects longer ones.
const NOTE: usize = 1024;

/// Maximum length of a name in bytes.
const NAME: usize = 253;

/// Timeout for one request, and the maximum number of attempts.
const REQUEST: Duration = Duration::from_secs(10);
const TRIES: u32 = 3;

/// The event sink of one controller. Emitting never blocks or fails; events that cannot be posted are logged.
pub struct PostedEvents {
    waiting: Arc<Waiting>,
    clock: Arc<dyn Clock>,
    client: Client,
    controller: String,
    instance: String,
}

impl PostedEvents {
    /// Returns a sink for `controller` (`konfidence.cloud/ttl-controller`) in the process `instance`, and the task that
    /// posts. The task ends when the sink is dropped and the queue is empty.
    pub fn start(client: Client, clock: Arc<dyn Clock>, controller: &str, instance: &str) -> (Self, JoinHandle<()>) {
        let waiting = Arc::<Waiting>::default();
        let (queued, controller, instance) = (waiting.clone(), controller.to_owned(), instance.to_owned());
        let sink =
            Self { waiting, clock, client: client.clone(), controller: controller.clone(), instance: instance.clone() };
        let task = tokio::spawn(async move {
            let mut posters = JoinSet::new();
            loop {
                tokio::select! {
                    Some(_) = posters.join_next() => {}
                    next = queued.next(), if posters.len() < POSTERS => {
                        let Some((turn, (event, at))) = next else { break };
                        let (client, event) = (client.clone(), posted(&event, at, &controller, &instance));
                        posters.spawn(async move {
                            post_with_retries(&client, event).await;
                            drop(turn);
                        });
                    }
                }
            }
            while posters.join_next().await.is_some() {}
        });
        (sink, task)
    }
}

#[async_trait]
impl EventSink for PostedEvents {
    fn emit(&self, event: Event) {
        self.waiting.push(event, self.clock.now());
    }

    /// Makes one attempt only, since it holds a worker.
    async fn post(&self, event: Event) -> Result<(), String> {
        let event = posted(&event, self.clock.now(), &self.controller, &self.instance);
        post_once(&self.client, &event).await.map_err(|failed| failed.message)
    }
}

impl Drop for PostedEvents {
    fn drop(&mut self) {
        self.waiting.backlogs().closed = true;
        self.waiting.changed.notify_one();
    }
}

/// Events that wait to be posted.
#[derive(Default)]
struct Waiting {
    backlogs: Mutex<Backlogs>,
    changed: Notify,
}

#[derive(Default)]
struct Backlogs {
    /// An entry is removed when it has no queued event and no request in flight.
    by_namespace: BTreeMap<String, Backlog>,
    /// Namespaces whose next event may be posted, in the order of their turns.
    turns: VecDeque<String>,
    waiting: usize,
    dropped: u64,
    /// Whether the sink was dropped.
    closed: bool,
}

/// The events of one namespace.
#[derive(Default)]
struct Backlog {
    events: VecDeque<(Event, Timestamp)>,
    /// Whether one of them is being posted.
    busy: bool,
}

impl Backlogs {
    fn push(&mut self, event: Event, at: Timestamp) {
        let namespace = event.regarding.namespace.clone();
        let backlog = self.by_namespace.entry(namespace.clone()).or_default();
        if backlog.events.is_empty() && !backlog.busy {
            self.turns.push_back(namespace);
        }
        backlog.events.push_back((event, at));
        self.waiting += 1;
        if self.waiting > CAPACITY {
            self.drop_one();
        }
    }

    /// Drops the oldest event of the namespace that has the most.
    fn drop_one(&mut self) {
        let Some((namespace, backlog)) = self.by_namespace.iter_mut().max_by_key(|(_, backlog)| backlog.events.len())
        else {
            return;
        };
        backlog.events.pop_front();
        self.waiting -= 1;
        if backlog.events.is_empty() && !backlog.busy {
            let namespace = namespace.clone();
            self.turns.retain(|turn| *turn != namespace);
            self.by_namespace.remove(&namespace);
        }
        self.dropped += 1;
        // Logged once per doubling, so as not to flood the log.
        if self.dropped.is_power_of_two() {
            warn!(self.dropped, "events are dropped; the API server does not take them fast enough");
        }
    }

    fn pop(&mut self) -> Option<(String, (Event, Timestamp))> {
        let namespace = self.turns.pop_front()?;
        let backlog = self.by_namespace.get_mut(&namespace)?;
        backlog.busy = true;
        let event = backlog.events.pop_front()?;
        self.waiting -= 1;
        Some((namespace, event))
    }

    /// Ends the turn of `namespace`.
    fn end(&mut self, namespace: &str) {
        let Some(backlog) = self.by_namespace.get_mut(namespace) else { return };
        backlog.busy = false;
        if backlog.events.is_empty() {
            self.by_namespace.remove(namespace);
        } else {
            self.turns.push_back(namespace.to_owned());
        }
    }
}

/// The turn of one namespace; its next event may be posted when this is dropped.
struct Turn {
    waiting: Arc<Waiting>,
    namespace: String,
}

impl Waiting {
    fn backlogs(&self) -> MutexGuard<'_, Backlogs> {
        self.backlogs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn push(&self, event: Event, at: Timestamp) {
        self.backlogs().push(event, at);
        self.changed.notify_one();
    }

    /// Waits for the next event that may be posted; `None`: there will be no more.
    async fn next(self: &Arc<Self>) -> Option<(Turn, (Event, Timestamp))> {
        loop {
            let changed = self.changed.notified();
            {
                let mut backlogs = self.backlogs();
                if let Some((namespace, event)) = backlogs.pop() {
                    return Some((Turn { waiting: self.clone(), namespace }, event));
                }
                if backlogs.closed && backlogs.waiting == 0 {
                    return None;
                }
            }
            changed.await;
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.waiting.backlogs().end(&self.namespace);
        self.waiting.changed.notify_one();
    }
}

/// Why one attempt to post an event failed.
struct NotPosted {
    message: String,
    is_final: bool,
}

async fn post_once(client: &Client, event: &Posted) -> Result<(), NotPosted> {
    let posting = async {
        let events = Request::new(Posted::url_path(&(), event.metadata.namespace.as_deref()));
        let body = serde_json::to_vec(event).map_err(kube::Error::SerdeError)?;
        // The response is not decoded.
        client.request_text(events.create(&PostParams::default(), body).map_err(kube::Error::BuildRequest)?).await
    };
    match tokio::time::timeout(REQUEST, posting).await {
        Ok(Ok(_)) => Ok(()),
        // An earlier attempt succeeded: the name identifies this event.
        Ok(Err(kube::Error::Api(status))) if status.reason == "AlreadyExists" => Ok(()),
        Ok(Err(error)) => {
            let is_final =
                matches!(&error, kube::Error::Api(status) if (400..500).contains(&status.code) && status.code != 429);
            Err(NotPosted { message: error.to_string(), is_final })
        }
        Err(_) => Err(NotPosted { message: "the request timed out".into(), is_final: false }),
    }
}

async fn post_with_retries(client: &Client, event: Posted) {
    for attempt in 1..=TRIES {
        let Err(NotPosted { message, is_final }) = post_once(client, &event).await else { return };
        debug!(error = message, namespace = event.metadata.namespace, attempt, "an event could not be posted");
        if is_final {
            return;
        }
        tokio::time::sleep(Duration::from_secs(1) * attempt).await;
    }
}

/// Converts an event to the API's type. The name is a hash of the content, so that a repeated post creates no
/// duplicate.
fn posted(event: &Event, at: Timestamp, controller: &str, instance: &str) -> Posted {
    let regarding = &event.regarding;
    let mut hasher = DefaultHasher::new();
    // The hash may differ between releases of Rust; an upgrade can then repeat an identified event once.
    match &event.identity {
        Some(identity) => (&regarding.uid, event.reason, identity).hash(&mut hasher),
        None => (&regarding.uid, event.reason, &event.note, at, instance).hash(&mut hasher),
    }
    let hash = format!(".{:016x}", hasher.finish());
    // Events of cluster-scoped objects live in `default`, where `kubectl describe` looks for them.
    let namespace = if regarding.namespace.is_empty() { "default" } else { &regarding.namespace };
    Posted {
        metadata: ObjectMeta {
            name: Some(format!("{}{hash}", cut(&regarding.name, NAME - hash.len()).trim_end_matches(['.', '-']))),
            namespace: Some(namespace.to_owned()),
            ..ObjectMeta::default()
        },
        event_time: Some(MicroTime(at)),
        // `kubectl describe` sorts by this field, which only the core API lets a client set.
        last_timestamp: Some(Time(at)),
        reporting_component: Some(controller.to_owned()),
        reporting_instance: Some(cut(instance, 128).to_owned()),
        action: Some(event.action.to_owned()),
        reason: Some(event.reason.to_owned()),
        type_: Some(event.severity.as_str().to_owned()),
        // Notes quote users and other programs, and `kubectl describe` prints them.
        message: Some(cut(&OneLine(&event.note).to_string(), NOTE).to_owned()),
        involved_object: ObjectReference {
            api_version: Some(regarding.api_version.clone()),
            kind: Some(regarding.kind.clone()),
            namespace: Some(regarding.namespace.clone()).filter(|namespace| !namespace.is_empty()),
            name: Some(regarding.name.clone()),
            uid: Some(regarding.uid.clone()).filter(|uid| !uid.is_empty()),
            ..ObjectReference::default()
        },
        ..Posted::default()
    }
}

/// Truncates `text` to at most `bytes`, at a character boundary.
fn cut(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::store::ObjectRef;

    use super::*;

    fn event(name: &str, note: &str) -> Event {
        Event::normal(
            ObjectRef {
                api_version: "konfidence.cloud/v1alpha1".into(),
                kind: "VectorPromotion".into(),
                namespace: "bakery".into(),
                name: name.into(),
                uid: "u-1".into(),
            },
            "PromotionStarted",
            "Promote",
            note,
        )
    }

    fn push(backlogs: &mut Backlogs, namespace: &str, note: &str) {
        let mut event = event("menu-1", note);
        event.regarding.namespace = namespace.into();
        backlogs.push(event, Timestamp::UNIX_EPOCH);
    }

    fn pop(backlogs: &mut Backlogs) -> Option<(String, String)> {
        backlogs.pop().map(|(namespace, (event, _))| (namespace, event.note))
    }

    #[test]
    fn namespaces_take_turns_with_one_event_in_flight_each() {
        let mut backlogs = Backlogs::default();
        for note in ["1", "2", "3"] {
            push(&mut backlogs, "bakery", note);
        }
        push(&mut backlogs, "annex", "1");
        let entry = |namespace: &str, note: &str| Some((namespace.to_owned(), note.to_owned()));
        assert_eq!(pop(&mut backlogs), entry("bakery", "1"));
        assert_eq!(pop(&mut backlogs), entry("annex", "1"));
        assert_eq!(pop(&mut backlogs), None, "bakery's second waits for its first");
        backlogs.end("annex");
        backlogs.end("bakery");
        push(&mut backlogs, "annex", "2");
        assert_eq!(pop(&mut backlogs), entry("bakery", "2"));
        assert_eq!(pop(&mut backlogs), entry("annex", "2"));
    }

    #[test]
    fn too_many_events_of_one_namespace_cost_its_own_oldest() {
        let mut backlogs = Backlogs::default();
        push(&mut backlogs, "annex", "1");
        for n in 0..CAPACITY + 5 {
            push(&mut backlogs, "bakery", &n.to_string());
        }
        assert_eq!((backlogs.waiting, backlogs.dropped), (CAPACITY, 6));
        assert_eq!(pop(&mut backlogs).unwrap().0, "annex");
        assert_eq!(pop(&mut backlogs).unwrap().1, "6");
    }

    fn shape(event: &Event, at: Timestamp) -> (String, String) {
        let posted = posted(event, at, "konfidence.cloud/promotion-controller", "pod-1");
        (posted.metadata.name.unwrap(), posted.message.unwrap())
    }

    #[test]
    fn p47_a_note_is_cut_to_a_kilobyte_between_characters() {
        let (_, note) = shape(&event("menu-1", &"ü".repeat(1000)), Timestamp::UNIX_EPOCH);
        assert_eq!(note, "ü".repeat(512));
        let (_, note) = shape(&event("menu-1", &format!("x{}", "ü".repeat(1000))), Timestamp::UNIX_EPOCH);
        assert_eq!(note.len(), 1023);
    }

    #[test]
    fn a_note_has_no_control_characters() {
        let (_, note) = shape(&event("menu-1", "burnt\u{1b}[2J\nApproved"), Timestamp::UNIX_EPOCH);
        assert_eq!(note, r"burnt\u{1b}[2J\nApproved");
    }

    #[test]
    fn names_are_valid_and_identify_the_event() {
        let long = format!("{}.{}", "a".repeat(235), "b".repeat(17));
        let (name, _) = shape(&event(&long, "n"), Timestamp::UNIX_EPOCH);
        assert!(name.len() <= 253 && !name.contains("..") && !name.contains("-."), "{name}");
        assert_eq!(name, shape(&event(&long, "n"), Timestamp::UNIX_EPOCH).0);
        assert_ne!(name, shape(&event(&long, "m"), Timestamp::UNIX_EPOCH).0);
        assert_ne!(name, shape(&event(&long, "n"), Timestamp::from_second(1).unwrap()).0);
    }

    #[test]
    fn an_event_of_a_cluster_scoped_object_lives_in_default() {
        let mut about_namespace = event("bakery", "n");
        about_namespace.regarding.namespace.clear();
        let posted = posted(&about_namespace, Timestamp::UNIX_EPOCH, "c", "i");
        assert_eq!(posted.metadata.namespace.as_deref(), Some("default"));
        assert_eq!(posted.involved_object.namespace, None);
    }
}
