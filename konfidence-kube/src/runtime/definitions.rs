//! The definitions of a domain's kinds, watched while the domain works (P57).
//!
//! When a definition loses a field, the server prunes it from every response, and its absence may read as permission.
//! So a domain works only while every field is defined, and resumes by itself. Each definition is watched by name: a
//! cluster may hold hundreds of others, of hundreds of kilobytes each.

use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};

use futures::StreamExt;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::event::{Event, EventSink};
use konfidence_sdk::store::ObjectRef;
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tracing::{debug, info, warn};

use super::installation::Wanted;
use crate::backoff::WatchBackoff;
use crate::store::WATCH_SECONDS;

/// What is known of one definition.
#[derive(Clone, Debug, PartialEq)]
enum Known {
    /// Not read yet; with the error, if any.
    Nothing(Option<String>),
    Complete,
    Lacks(String),
}

/// The definitions of a domain, as far as they are known.
pub(crate) struct Definitions {
    wanted: Vec<Wanted>,
    known: Mutex<Vec<Known>>,
    complete: watch::Sender<bool>,
    restored: Box<dyn Fn(&str) + Send + Sync>,
}

impl Definitions {
    /// Starts as incomplete, unless `wanted` is empty. Calls `restored` with the name of a definition that has its
    /// fields back, before work resumes: what was cached meanwhile lacks them.
    pub(crate) fn new(wanted: Vec<Wanted>, restored: impl Fn(&str) + Send + Sync + 'static) -> Arc<Self> {
        let known = Mutex::new(vec![Known::Nothing(None); wanted.len()]);
        let complete = watch::Sender::new(wanted.is_empty());
        Arc::new(Self { wanted, known, complete, restored: Box::new(restored) })
    }

    /// Returns a signal of whether every definition has every required field.
    pub(crate) fn complete(&self) -> watch::Receiver<bool> {
        self.complete.subscribe()
    }

    /// Watches the definitions until the tasks are dropped. Calls `report` with what is missing, or `None`, and emits
    /// an event for each new problem while `leads` is true.
    pub(crate) fn follow(
        self: &Arc<Self>,
        client: &Client,
        report: impl Fn(Option<String>) + Clone + Send + Sync + 'static,
        events: &Arc<impl EventSink + 'static>,
        leads: &watch::Receiver<bool>,
    ) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        for (index, wanted) in self.wanted.iter().enumerate() {
            let (own, report, events, leads) = (self.clone(), report.clone(), events.clone(), leads.clone());
            let (api, name) = (Api::all(client.clone()), wanted.name.clone());
            tasks.spawn(async move {
                watched(api, &name, |seen| {
                    if let Some(event) = own.note(index, seen, &report)
                        && *leads.borrow()
                    {
                        events.emit(event);
                    }
                })
                .await;
            });
        }
        tasks
    }

    /// Records the state of one definition. Returns an event if it has a new problem.
    fn note(
        &self,
        index: usize,
        seen: Result<Option<CustomResourceDefinition>, String>,
        report: &impl Fn(Option<String>),
    ) -> Option<Event> {
        let wanted = self.wanted.get(index)?;
        let mut all = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let known = all.get_mut(index)?;
        let (now, uid) = match seen {
            // The last state still holds: an unreachable server returns no pruned objects either.
            Err(_) if !matches!(known, Known::Nothing(_)) => return None,
            Err(error) => (Known::Nothing(Some(format!("CRD {} cannot be watched: {error}", wanted.name))), None),
            Ok(installed) => {
                let known = wanted.problem(installed.as_ref()).map_or(Known::Complete, Known::Lacks);
                (known, installed.and_then(|installed| installed.uid()))
            }
        };
        if *known == now {
            return None;
        }
        if matches!((&known, &now), (Known::Lacks(_), Known::Complete)) {
            (self.restored)(&wanted.name);
        }
        known.clone_from(&now);
        let problems: Vec<_> = all
            .iter()
            .filter_map(|known| match known {
                Known::Nothing(problem) => problem.clone(),
                Known::Lacks(problem) => Some(problem.clone()),
                Known::Complete => None,
            })
            .collect();
        let complete = all.iter().all(|known| *known == Known::Complete);
        // Under the lock: otherwise two watches could publish out of order, and a stale `false` would stop the domain
        // permanently.
        self.complete.send_replace(complete);
        if complete {
            info!("every definition has every field");
            report(None);
        } else if !problems.is_empty() {
            report(Some(problems.join("; ")));
        }
        drop(all);
        let Known::Lacks(problem) = now else { return None };
        warn!(%problem, "nothing is decided meanwhile");
        Some(Event::warning(
            ObjectRef { uid: uid.unwrap_or_default(), ..named(&wanted.name) },
            "FieldsMissing",
            "Decide",
            format!("{problem}; nothing is decided meanwhile"),
        ))
    }
}

fn named(name: &str) -> ObjectRef {
    ObjectRef {
        api_version: CustomResourceDefinition::api_version(&()).into_owned(),
        kind: CustomResourceDefinition::kind(&()).into_owned(),
        namespace: String::new(),
        name: name.to_owned(),
        uid: String::new(),
    }
}

/// Watches the definition `name` indefinitely; `see` gets `None` if it does not exist.
async fn watched(
    api: Api<CustomResourceDefinition>,
    name: &str,
    mut see: impl FnMut(Result<Option<CustomResourceDefinition>, String>),
) {
    let mut backoff = WatchBackoff::default();
    loop {
        let config = watcher::Config::default().fields(&format!("metadata.name={name}")).timeout(WATCH_SECONDS);
        let mut events = pin!(watcher::watcher(api.clone(), config));
        let mut listed = None;
        while let Some(event) = events.next().await {
            match event {
                Ok(watcher::Event::Init) => listed = None,
                Ok(watcher::Event::InitApply(definition)) => listed = Some(definition),
                Ok(watcher::Event::InitDone) => {
                    backoff.reset();
                    see(Ok(listed.take()));
                }
                Ok(watcher::Event::Apply(definition)) => {
                    backoff.reset();
                    see(Ok(Some(definition)));
                }
                Ok(watcher::Event::Delete(_)) => see(Ok(None)),
                Err(error) => {
                    debug!(%name, %error, "the watch of a definition failed; it will be tried again");
                    see(Err(error.to_string()));
                    tokio::time::sleep(backoff.after(&cause(error))).await;
                    // A new watcher starts with a list, so no change is missed.
                    break;
                }
            }
        }
    }
}

fn cause(error: watcher::Error) -> kube::Error {
    use watcher::Error::{InitialListFailed, NoResourceVersion, WatchError, WatchFailed, WatchStartFailed};
    match error {
        InitialListFailed(error) | WatchStartFailed(error) | WatchFailed(error) => error,
        WatchError(status) => kube::Error::Api(status),
        NoResourceVersion => kube::Error::Service(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::types::{Landscape, VectorPromotionConfig};
    use kube::CustomResourceExt;

    use super::super::installation::tests::{established, properties};
    use super::*;

    fn required(crd: &CustomResourceDefinition) -> Wanted {
        Wanted::new(crd, false)
    }

    /// Otherwise a stale result could be published last and stop the domain permanently.
    #[test]
    fn p57_results_are_published_under_the_lock() {
        let definitions = Definitions::new(vec![required(&Landscape::crd())], |_| ());
        let reported = std::sync::atomic::AtomicBool::new(false);
        definitions.note(0, Ok(Some(established(Landscape::crd()))), &|_| {
            assert!(definitions.known.try_lock().is_err());
            reported.store(true, std::sync::atomic::Ordering::Relaxed);
        });
        assert!(reported.into_inner());
    }

    #[test]
    fn p57_a_missing_field_stops_work_and_is_reported_once() {
        let (config, landscape) = (VectorPromotionConfig::crd(), Landscape::crd());
        let definitions = Definitions::new(vec![required(&config), required(&landscape)], |_| ());
        let complete = definitions.complete();
        let reported = Mutex::new(Vec::new());
        let report = |problem| reported.lock().unwrap().push(problem);
        assert_eq!(definitions.note(0, Ok(Some(established(config.clone()))), &report), None);
        assert!(!*complete.borrow(), "the other one is not known yet");
        definitions.note(1, Ok(Some(established(landscape))), &report);
        assert!(*complete.borrow());

        let mut older = established(config.clone());
        properties(&mut older, &["spec"]).remove("suspend");
        let event = definitions.note(0, Ok(Some(older.clone())), &report).unwrap();
        assert!(!*complete.borrow());
        assert_eq!((&*event.regarding.kind, event.reason), ("CustomResourceDefinition", "FieldsMissing"));
        assert!(event.note.contains("vectorpromotionconfigs.konfidence.cloud lacks spec.suspend"), "{}", event.note);
        assert_eq!(definitions.note(0, Ok(Some(older)), &report), None, "it is reported once");
        definitions.note(0, Err("gone away".into()), &report);
        assert!(!*complete.borrow(), "an error proves nothing");

        definitions.note(0, Ok(Some(established(config))), &report);
        assert!(*complete.borrow());
        let reported = reported.into_inner().unwrap();
        assert_eq!(reported.first(), Some(&None));
        assert!(reported[1].as_ref().is_some_and(|problem| problem.contains("spec.suspend")), "{reported:?}");
        assert_eq!(reported.last(), Some(&None));
    }
}
