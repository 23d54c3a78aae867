//! The definitions of a domain's kinds, watched while the domain works (P57).
//!
//! When a definition loses a field, the server prunes it from every response, and its absence may read as permission.
//! So a domain works only while every field is defined, and resumes by itself.

use std::sync::{Arc, Mutex, PoisonError};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::event::{Event, EventSink};
use konfidence_sdk::store::ObjectRef;
use kube::{Client, Resource};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tracing::{info, warn};

use super::definition_watches::{DefinitionWatches, Seen, Verdict};
use super::installation::Wanted;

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
    names: Vec<String>,
    known: Mutex<Vec<Known>>,
    complete: watch::Sender<bool>,
    restored: Box<dyn Fn(&str) + Send + Sync>,
}

impl Definitions {
    /// Starts as incomplete, unless `wanted` is empty. Calls `restored` with the name of a definition that has its
    /// fields back, before work resumes: what was cached meanwhile lacks them.
    pub(crate) fn new(wanted: &[Wanted], restored: impl Fn(&str) + Send + Sync + 'static) -> Arc<Self> {
        let known = Mutex::new(vec![Known::Nothing(None); wanted.len()]);
        let complete = watch::Sender::new(wanted.is_empty());
        let names = wanted.iter().map(|wanted| wanted.name.clone()).collect();
        Arc::new(Self { names, known, complete, restored: Box::new(restored) })
    }

    /// Returns a signal of whether every definition has every required field.
    pub(crate) fn complete(&self) -> watch::Receiver<bool> {
        self.complete.subscribe()
    }

    /// Follows the definitions that it was created with until the tasks are dropped. Calls `report` with what is missing,
    /// or `None`, and emits an event for each new problem while `leads` is true.
    pub(crate) fn follow(
        self: &Arc<Self>,
        wanted: Vec<Wanted>,
        client: &Client,
        watches: &DefinitionWatches,
        report: impl Fn(Option<String>) + Clone + Send + Sync + 'static,
        events: &Arc<impl EventSink + 'static>,
        leads: &watch::Receiver<bool>,
    ) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        for (index, wanted) in wanted.into_iter().enumerate() {
            let (own, report, events, leads) = (self.clone(), report.clone(), events.clone(), leads.clone());
            let mut states = watches.subscribe(client, wanted);
            tasks.spawn(async move {
                while let Some(seen) = states.next().await {
                    if let Some(event) = own.note(index, seen, &report)
                        && *leads.borrow()
                    {
                        events.emit(event);
                    }
                }
            });
        }
        tasks
    }

    /// Records the state of one definition. Returns an event if it has a new problem.
    fn note(&self, index: usize, seen: Seen, report: &impl Fn(Option<String>)) -> Option<Event> {
        let name = self.names.get(index)?;
        let mut all = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let known = all.get_mut(index)?;
        let (now, uid) = match seen {
            // The last state still holds: an unreachable server returns no pruned objects either.
            Err(_) if !matches!(known, Known::Nothing(_)) => return None,
            Err(error) => (Known::Nothing(Some(format!("CRD {name} cannot be watched: {error}"))), None),
            Ok(Verdict { problem, uid }) => (problem.map_or(Known::Complete, Known::Lacks), uid),
        };
        if *known == now {
            return None;
        }
        if matches!((&known, &now), (Known::Lacks(_), Known::Complete)) {
            (self.restored)(name);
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
            info!("every CRD has every field");
            report(None);
        } else if !problems.is_empty() {
            report(Some(problems.join("; ")));
        }
        drop(all);
        let Known::Lacks(problem) = now else { return None };
        warn!(%problem, "nothing is decided meanwhile");
        Some(Event::warning(
            ObjectRef { uid: uid.unwrap_or_default(), ..named(name) },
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

#[cfg(test)]
mod tests {
    use konfidence_sdk::types::{Landscape, VectorPromotionConfig};
    use kube::CustomResourceExt;

    use super::super::installation::tests::{established, properties};
    use super::*;

    fn required(crd: &CustomResourceDefinition) -> Wanted {
        Wanted::new(crd, false)
    }

    fn verdict(wanted: &CustomResourceDefinition, installed: &CustomResourceDefinition) -> Verdict {
        Verdict::of(&required(wanted), Some(&established(installed.clone())))
    }

    /// Otherwise a stale result could be published last and stop the domain permanently.
    #[test]
    fn p57_results_are_published_under_the_lock() {
        let definitions = Definitions::new(&[required(&Landscape::crd())], |_| ());
        let reported = std::sync::atomic::AtomicBool::new(false);
        definitions.note(0, Ok(verdict(&Landscape::crd(), &Landscape::crd())), &|_| {
            assert!(definitions.known.try_lock().is_err());
            reported.store(true, std::sync::atomic::Ordering::Relaxed);
        });
        assert!(reported.into_inner());
    }

    #[test]
    fn p57_a_missing_field_stops_work_and_is_reported_once() {
        let (config, landscape) = (VectorPromotionConfig::crd(), Landscape::crd());
        let definitions = Definitions::new(&[required(&config), required(&landscape)], |_| ());
        let complete = definitions.complete();
        let reported = Mutex::new(Vec::new());
        let report = |problem| reported.lock().unwrap().push(problem);
        assert_eq!(definitions.note(0, Ok(verdict(&config, &config)), &report), None);
        assert!(!*complete.borrow(), "the other one is not known yet");
        definitions.note(1, Ok(verdict(&landscape, &landscape)), &report);
        assert!(*complete.borrow());

        let mut older = established(config.clone());
        properties(&mut older, &["spec"]).remove("suspend");
        let event = definitions.note(0, Ok(verdict(&config, &older)), &report).unwrap();
        assert!(!*complete.borrow());
        assert_eq!((&*event.regarding.kind, event.reason), ("CustomResourceDefinition", "FieldsMissing"));
        assert!(event.note.contains("vectorpromotionconfigs.konfidence.cloud lacks spec.suspend"), "{}", event.note);
        assert_eq!(definitions.note(0, Ok(verdict(&config, &older)), &report), None, "it is reported once");
        definitions.note(0, Err("gone away".into()), &report);
        assert!(!*complete.borrow(), "an error proves nothing");

        definitions.note(0, Ok(verdict(&config, &config)), &report);
        assert!(*complete.borrow());
        let reported = reported.into_inner().unwrap();
        assert_eq!(reported.first(), Some(&None));
        assert!(reported[1].as_ref().is_some_and(|problem| problem.contains("spec.suspend")), "{reported:?}");
        assert_eq!(reported.last(), Some(&None));
    }
}
