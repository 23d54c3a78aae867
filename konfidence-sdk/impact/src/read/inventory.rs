//! The objects of an application that its new files lack: those of its Helm release, or else the stores that it replaces.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use serde_json::Value;

use super::port::{Request, Server, collection, escaped, send_all};
use super::{ForecastError, Sides};
use crate::appliers::Helm;
use crate::object::json::{decoded, items, text, visit_texts};
use crate::object::{Id, Kind, Object, Owner, Property, Store};

/// The kinds among which a predecessor is found.
const LISTED: [(&str, &str, &str); 4] = [
    ("apps/v1", "Deployment", "deployments"),
    ("apps/v1", "StatefulSet", "statefulsets"),
    ("v1", "PersistentVolumeClaim", "persistentvolumeclaims"),
    ("v1", "Service", "services"),
];

/// Returns the revision with which Helm compares, or `None` if it cannot be read.
///
/// That is the last deployed one, and only without such a one the last that has failed (F11).
pub(super) async fn of_release(server: &dyn Server, helm: &Helm) -> Result<Option<Value>, ForecastError> {
    let Some(plural) = helm.records() else { return Ok(None) };
    for status in ["deployed", "failed"] {
        let selector = escaped(&format!("owner=helm,name={},status={status}", helm.release));
        let request = Request::read(format!("{}?labelSelector={selector}", collection("v1", &helm.namespace, plural)));
        let responses = send_all(server, &[request]).await?;
        let Some(response) = responses.first().filter(|response| response.is_success()) else { break };
        let revision = |record: &&Value| text(&record["metadata"]["labels"]["version"]).parse::<u64>().ok();
        if let Some(record) = items(&response.body["items"]).iter().max_by_key(revision) {
            let stored = text(&record["data"]["release"]);
            let packed = if plural == "secrets" { decoded(stored) } else { Some(stored.to_owned()) };
            return Ok(packed.and_then(|packed| revision_in(&packed)));
        }
    }
    Ok(None)
}

fn revision_in(packed: &str) -> Option<Value> {
    let compressed = STANDARD.decode(packed).ok()?;
    serde_json::from_str(&std::io::read_to_string(GzDecoder::new(&compressed[..])).ok()?).ok()
}

/// Adds the live stores whose place a new store takes, with their Services and claims.
pub(super) async fn add_predecessors(server: &dyn Server, sides: &mut Sides) -> Result<(), ForecastError> {
    let new_stores = sides
        .entries
        .iter()
        .filter(|(_, entry)| entry.live.is_none() && entry.wanted.as_deref().is_some_and(may_replace_a_store));
    let namespaces: BTreeSet<_> = new_stores.map(|(id, _)| id.namespace.clone()).collect();
    for namespace in namespaces {
        let requests = LISTED.map(|(version, _, plural)| Request::read(collection(version, &namespace, plural)));
        let mut live = Vec::new();
        for ((version, kind, plural), response) in LISTED.into_iter().zip(send_all(server, &requests).await?) {
            if !response.is_success() {
                sides.notes.unseen.push(format!(
                    "the {plural} in {namespace} cannot be listed, so a stateful workload that a new one replaces may be missed"
                ));
            }
            for mut item in items(&response.body["items"]).iter().filter(|item| item.is_object()).cloned() {
                item["apiVersion"] = version.into();
                item["kind"] = kind.into();
                live.push(Object::new(item, ""));
            }
        }
        for object in predecessors(sides, &namespace, &live) {
            sides
                .entries
                .entry(Id::of(object, &namespace, false))
                .or_default()
                .live
                .get_or_insert(Box::new(object.clone()));
        }
        add_lookalikes(sides, &namespace, &live);
    }
    Ok(())
}

/// Notes each other live store that runs the program of a new one. If all names have changed, nothing else shows that
/// it is a predecessor, but it may as well be another team's.
fn add_lookalikes(sides: &mut Sides, namespace: &str, live: &[Object]) {
    let new = sides.entries.iter().filter(|(id, entry)| id.namespace == namespace && entry.live.is_none());
    let new_stores = Store::all(&new.filter_map(|(_, entry)| entry.wanted.as_deref()).collect::<Vec<_>>(), None);
    for store in live.iter().filter(|object| runs_as_store(object) && object.owner(namespace, None) == Owner::Nobody) {
        let id = Id::of(store, namespace, false);
        let earlier = Store::of(store, &[], None);
        if let Some(new) =
            new_stores.iter().find(|new| new.succeeds(&earlier)).filter(|_| !sides.entries.contains_key(&id))
        {
            sides.notes.lookalikes.insert(id, new.title.clone());
        }
    }
}

fn runs_as_store(object: &Object) -> bool {
    object.is_store() && object.pods.replicas != Some(0)
}

fn may_replace_a_store(object: &Object) -> bool {
    object.is_store() || object.has(Property::HoldsData)
}

/// A namespace may be shared, so the same program alone makes no predecessor. The application has to have used it.
fn predecessors<'a>(sides: &Sides, namespace: &str, live: &'a [Object]) -> Vec<&'a Object> {
    let here = || sides.entries.iter().filter(|(id, _)| id.namespace == namespace).map(|(_, entry)| entry);
    let wanted: Vec<_> = here().filter_map(|entry| entry.wanted.as_deref()).collect();
    let present = || here().filter_map(|entry| entry.live.as_deref());
    let all_live: Vec<_> = live.iter().collect();
    let mut new_stores = Store::all(&wanted, None);
    new_stores.retain(|store| present().all(|live| live.title() != store.title));
    let used_before = words_of(present());
    let used_after = words_of(wanted.iter().copied());

    let mut found = Vec::new();
    for store in live.iter().filter(|object| runs_as_store(object)) {
        let earlier = Store::of(store, &all_live, None);
        let services: Vec<_> = live.iter().filter(|service| service.selects(store)).collect();
        let is_given_up = store.owner(namespace, None) == Owner::Nobody
            && services
                .iter()
                .any(|service| used_before.contains(service.name()) && !used_after.contains(service.name()));
        let is_in_the_way =
            |new: &Store| new.shared_claim(&earlier).is_some() || new.shared_service(&earlier).is_some();
        let is_wanted = wanted.iter().any(|object| object.key() == store.key());
        if !is_wanted && (is_given_up || new_stores.iter().any(is_in_the_way)) {
            let claims = live.iter().filter(|claim| claim.is(Kind::Claim) && earlier.claims.contains(claim.name()));
            found.extend([store].into_iter().chain(services).chain(claims));
        }
    }
    found
}

/// Returns the words in the pods and the config of an application, among which are the names of the Services that it calls.
fn words_of<'a>(objects: impl Iterator<Item = &'a Object>) -> BTreeSet<String> {
    let mut words = BTreeSet::new();
    let mut add = |text: &str| {
        words.extend(text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-').map(str::to_owned));
    };
    for object in objects {
        for (_, value) in object.entries() {
            add(&value);
        }
        for container in items(&object.json()["spec"]["template"]["spec"]["containers"]) {
            for field in ["args", "command", "env"] {
                visit_texts(&container[field], "", &mut |_, text| add(text));
            }
        }
    }
    words
}
