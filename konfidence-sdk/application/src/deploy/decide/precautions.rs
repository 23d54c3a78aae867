//! What an installation keeps as it runs: the digest of a database, and on a way back claims and databases (D77, D90, D91).

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::workloads::pods::cause;
use serde_json::Value;

use super::pass::{Awaiting, PATIENCE, Pass};
use super::{observation, ownership, secrets};
use crate::deploy::flux::Slot;
use crate::deploy::live::{CLAIMS, ObjectName};
use crate::deploy::progress::Progress;
use crate::deploy::record::{KeptField, Precautions, Release, Return, Way};
use crate::deploy::serving::{readiness, vector_of};
use crate::object::{Object, Store, size_of};

/// A database that cannot read its files may run for this long before it exits.
const TRIAL: SignedDuration = SignedDuration::from_secs(5);

pub(super) fn of(pass: &Pass<'_>, release: &Release, way: Way) -> Precautions {
    let foreign = ownership::foreign(pass, release, way).into_iter().map(Object::title).collect();
    let mut precautions = Precautions { foreign, lose_account: lose_account(pass, release), ..Precautions::default() };
    let running = if release.contents.stores.is_empty() { Vec::new() } else { running_stores(pass, release) };
    precautions.last_run = last_run(pass, release, &running);
    for wanted in &release.contents.stores {
        let same = running.iter().find(|present| present.title == wanted.title);
        let Some(present) = same.or_else(|| running.iter().find(|present| wanted.shared_claim(present).is_some()))
        else {
            continue;
        };
        let mut programs = wanted.changed_programs(present);
        let keeps_program = way.goes_back() && programs.any(|(_, image)| has_started(pass, present, &image.reference));
        let keeps_size = way.goes_back() && same.is_some() && wanted.sizes != present.sizes;
        if keeps_program || keeps_size {
            hold(pass, wanted, present, &mut precautions);
            continue;
        }
        if way.goes_back() {
            keep_last_run(wanted, present, &mut precautions);
        }
        for image in &wanted.images {
            let kept = wanted.kept_image(image, present);
            precautions.fields.extend(kept.map(|kept| kept_field(&wanted.title, &image.pointer, kept)));
        }
    }
    if way.goes_back() {
        let grown = release.contents.claims.iter().filter(|(name, size)| has_grown(pass, name, **size));
        precautions.left_out.extend(grown.map(|(name, _)| format!("{} {name}", CLAIMS.1)));
        precautions.left_out.extend(secrets::saved(pass, release).iter().map(|(secret, _)| secret.title()));
        hold_operated(pass, release, &mut precautions);
    }
    precautions.left_out.extend(precautions.foreign.clone());
    let stays_as_it_runs = !precautions.left_out.is_empty() || !precautions.held.is_empty();
    precautions.is_delicate = stays_as_it_runs || changes_stores(pass, release);
    precautions
}

/// Holds a way back until each database's new image has either started or failed, but not for long (D91).
///
/// Flux takes seconds to apply a vector. An image that started meanwhile would be replaced after it has converted the files.
pub(super) fn await_databases(pass: &mut Pass<'_>, release: &Release, way: Way) -> Awaiting {
    let handover = pass.view.stored.record.attempt.as_ref().filter(|attempt| attempt.is_handing_over());
    let began = match way {
        Way::Return => pass.next.returning.as_ref().and_then(Return::since),
        Way::Again => Some(handover.map_or(pass.now, |attempt| attempt.since)),
        _ => None,
    };
    let Some(began) = began else { return Ok(()) };
    match release.contents.stores.iter().find(|wanted| may_be_starting(pass, release, wanted)) {
        Some(database) if !pass.has_come(after(began, PATIENCE)) => {
            Err(format!("{} may be starting with its new image, which it would then keep", database.title))
        }
        _ => Ok(()),
    }
}

/// Returns whether the database `wanted` is getting another image, which has neither started nor failed.
fn may_be_starting(pass: &Pass<'_>, release: &Release, wanted: &Store) -> bool {
    let workloads = pass.workloads(release);
    let Some(live) = workloads.iter().find(|it| it.title() == wanted.title && !it.is_stopped()) else { return false };
    let Some(present) = Store::all(&[live], None).pop() else { return false };
    let is_undecided = |image: &str| {
        let mut pods = pass.pods_of(&wanted.title);
        pods.retain(|pod| pod.container_with(image).is_some());
        let is_young = pods.iter().filter_map(|pod| pod.running_since(image)).any(|it| pass.now < after(it, TRIAL));
        is_young || !(has_started(pass, &present, image) || pods.iter().any(|pod| cause(pod.status()).is_some()))
    };
    if wanted.changes_program_of(&present) {
        return wanted.changed_programs(&present).all(|(_, image)| is_undecided(&image.reference));
    }
    // The live object still has the earlier image, but Flux may be about to apply the later one.
    let Some((installed, later)) = pass.next.installation() else { return false };
    let changes = later.contents.store(&wanted.title).is_some_and(|it| wanted.changes_program_of(it));
    changes && vector_of(live) != Some(&installed.id) && observation::slot(pass).is_some_and(Slot::is_at_work)
}

/// Returns the workloads that would keep an account which `release` does not name (D83).
fn lose_account(pass: &Pass<'_>, release: &Release) -> BTreeSet<String> {
    let Some((installed, present)) = pass.next.installation() else { return BTreeSet::new() };
    let may_have_one = |title: &String| {
        present.contents.names_account.get(title) == Some(&true)
            || (!installed.is_ready() && installed.precautions.lose_account.contains(title))
    };
    let without = release.contents.names_account.iter().filter(|(_, names_one)| !**names_one);
    without.map(|(title, _)| title).filter(|title| may_have_one(title)).cloned().collect()
}

/// Returns the images that have last run on the data of each database. A release that follows a failed one may restart a
/// database, whose pods then no longer show that (D91).
fn last_run(pass: &Pass<'_>, release: &Release, running: &[Store]) -> BTreeMap<String, BTreeMap<String, String>> {
    let mut all = pass.next.installed.as_ref().map(|it| it.precautions.last_run.clone()).unwrap_or_default();
    let active = pass.next.active_release();
    all.retain(|title, _| active.into_iter().chain([release]).any(|it| it.contents.has(title)));
    for database in running.iter().filter(|store| store.is_database) {
        let programs = database.images.iter().filter(|image| database.programs.contains(&image.container));
        for image in programs.filter(|image| has_started(pass, database, &image.reference)) {
            all.entry(database.title.clone()).or_default().insert(image.container.clone(), image.reference.clone());
        }
    }
    all
}

/// Gives a database whose present image has not started the one that has run before, if that is not the one of `wanted`.
fn keep_last_run(wanted: &Store, present: &Store, precautions: &mut Precautions) {
    let Some(last) = precautions.last_run.get(&present.title).or(precautions.last_run.get(&wanted.title)) else {
        return;
    };
    let mut as_run = present.clone();
    for image in &mut as_run.images {
        image.reference = last.get(&image.container).unwrap_or(&image.reference).clone();
    }
    for (own, kept) in wanted.changed_programs(&as_run).filter(|(_, kept)| last.contains_key(&kept.container)) {
        precautions.held.insert(wanted.title.clone());
        precautions.fields.push(kept_field(&wanted.title, &own.pointer, &*kept.reference));
    }
}

fn kept_field(store: &str, pointer: &str, value: impl Into<Value>) -> KeptField {
    KeptField { store: store.into(), pointer: pointer.into(), value: value.into() }
}

/// Leaves a store as it runs, with the config that is its alone.
///
/// What is left out has to be marked, or Flux would delete it. Where that cannot be done, only the image stays.
fn hold(pass: &Pass<'_>, wanted: &Store, present: &Store, precautions: &mut Precautions) {
    precautions.held.insert(wanted.title.clone());
    let is_kept_anyway = wanted.title.starts_with("StatefulSet ");
    if wanted.title == present.title && (pass.has_access() || is_kept_anyway) {
        precautions.left_out.insert(wanted.title.clone());
        precautions.left_out.extend(wanted.own_config.iter().filter(|_| pass.has_access()).cloned());
    } else {
        let programs = wanted.changed_programs(present);
        precautions
            .fields
            .extend(programs.map(|(own, kept)| kept_field(&wanted.title, &own.pointer, &*kept.reference)));
    }
}

/// Leaves each database of an operator as it runs that has another size or version. Its operator would refuse those.
///
/// One that has not become ready with its change goes back if its operator can do that, and keeps only its sizes.
fn hold_operated(pass: &Pass<'_>, release: &Release, precautions: &mut Precautions) {
    let Some((installed, present)) = pass.next.installation() else { return };
    for (title, wanted) in &release.contents.operated {
        let running = installed.precautions.operated.get(title).or(present.contents.operated.get(title));
        let Some(running) = running.filter(|running| *running != wanted) else { continue };
        let has_served = installed.is_ready() || installed.precautions.held.contains(title);
        let sizes = release.contents.revertible.get(title).filter(|_| !has_served);
        let live = sizes.and_then(|_| pass.live_object(&release.contents.name_of(title)));
        if let Some((sizes, live)) = sizes.zip(live).filter(|(_, live)| readiness(live, &[]) != Progress::Ready) {
            let kept = |pointer: &String| Some(kept_field(title, pointer, live.json().pointer(pointer)?.clone()));
            precautions.fields.extend(sizes.iter().filter_map(kept));
        } else {
            precautions.operated.insert(title.clone(), running.clone());
            precautions.held.insert(title.clone());
            precautions.left_out.insert(title.clone());
        }
    }
}

/// Returns the live stores, or else those that the record says to be installed, with the images that they have kept.
fn running_stores(pass: &Pass<'_>, release: &Release) -> Vec<Store> {
    if pass.has_access() {
        let mut workloads = pass.workloads(release);
        workloads.sort_by_key(|workload| workload.is_stopped());
        let all = Store::all(&workloads, None);
        // A store that was stopped has an image that is older than the data which it shares with its successor.
        let is_stopped = |store: &Store| workloads.iter().any(|it| it.is_stopped() && it.title() == store.title);
        let is_outdated = |store: &Store| {
            let first_on_claim = all.iter().find(|other| other.shared_claim(store).is_some());
            is_stopped(store) && first_on_claim.is_some_and(|first| first.title != store.title)
        };
        return all.iter().filter(|store| !is_outdated(store)).cloned().collect();
    }
    let Some((installed, release)) = pass.next.installation() else { return Vec::new() };
    let mut stores = release.contents.stores.clone();
    for store in &mut stores {
        for image in &mut store.images {
            let mut kept = installed.precautions.fields.iter();
            let kept = kept.find(|kept| kept.store == store.title && kept.pointer == image.pointer);
            let adopted = pass.next.adopted.iter().find(|pin| pin.to == image.reference);
            if let Some(running) = kept.and_then(|kept| kept.value.as_str()).or(adopted.map(|pin| &*pin.from)) {
                image.reference = running.into();
            }
        }
    }
    stores
}

/// Returns whether an `image` of a database has run on its data. One that has only crashed has not.
fn has_started(pass: &Pass<'_>, database: &Store, image: &str) -> bool {
    // A record of an earlier release does not say what has run last.
    let is_held = pass.next.installed.as_ref().map(|it| &it.precautions).is_some_and(|precautions| {
        let last = precautions.last_run.get(&database.title);
        precautions.held.contains(&database.title) && last.is_none_or(|last| last.values().any(|run| run == image))
    });
    is_held || pass.next.is_installation_ready() || pass.pods_of(&database.title).iter().any(|pod| pod.runs(image))
}

/// Returns whether the claim `name` is larger than `size`, or Flux may be about to make it so.
fn has_grown(pass: &Pass<'_>, name: &str, size: f64) -> bool {
    let was_grown = pass.next.installation().is_some_and(|(installed, release)| {
        installed.precautions.left_out.contains(&format!("{} {name}", CLAIMS.1))
            || release.contents.claims.get(name).is_some_and(|installed| *installed > size)
    });
    if !pass.has_access() {
        return was_grown;
    }
    let live = pass.live_object(&ObjectName::new(CLAIMS, name));
    live.is_some_and(|claim| size_of(claim.json()) > Some(size) || (was_grown && !pass.next.is_installation_ready()))
}

/// Returns whether `release` changes a store, a claim or a strategy, or follows an installation that Helm must not roll back to.
fn changes_stores(pass: &Pass<'_>, release: &Release) -> bool {
    let Some((installed, present)) = pass.next.installation() else { return false };
    let hashes = |release: &Release| {
        release.contents.stores.iter().map(|it| (it.title.clone(), it.hash.clone())).collect::<Vec<_>>()
    };
    let follows_delicate = installed.precautions.is_delicate && !installed.is_ready();
    // Its revision may still have `whenScaled: Delete`.
    let may_delete_claims = installed.is_inherited() && present.contents.stores.iter().any(|it| !it.sizes.is_empty());
    follows_delicate
        || may_delete_claims
        || !installed.precautions.left_out.is_empty()
        || hashes(present) != hashes(release)
        || present.contents.claims != release.contents.claims
        || present.contents.recreated != release.contents.recreated
        || present.contents.operated != release.contents.operated
}
