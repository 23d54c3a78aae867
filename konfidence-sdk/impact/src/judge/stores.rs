//! Stores that are replaced, dropped or restarted.

use std::collections::BTreeMap;

use super::Effect::{CannotBeUndone, EndangersData, Interrupts};
use super::graph::{Runner, Side};
use super::{Comparison, Report, fixed, folders, programs};
use crate::object::operators::Operator;
use crate::object::view::Claim;
use crate::object::{ImageRef, Object, Plan, Store, Type, differs};
use crate::rules::{self, Names};

const NAME: &str = "metadata.name";
const TEMPLATE: &str = "spec.template";

/// A store with its pods.
#[derive(Clone, Copy)]
pub(super) struct Holder<'c, 'a> {
    pub(super) runner: &'c Runner<'a>,
    pub(super) store: &'c Store,
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let before = stores_of(&comparison.before, comparison.release.earlier_plan);
    let after = stores_of(&comparison.after, Some(comparison.release.plan));
    // A store that is scaled to zero has been replaced already, so it is new to the vector that wants it back.
    let runs = |runner: &Runner<'_>| comparison.before.get(runner.object.key()).is_some_and(|it| !it.is_stopped());
    let added: Vec<_> = holders(&comparison.after, &after).filter(|new| !runs(new.runner)).collect();
    for old in holders(&comparison.before, &before).filter(|old| runs(old.runner)) {
        let Some(runner) = comparison.after.runner(old.runner.object) else {
            find_successor(comparison, old, &added, report);
            continue;
        };
        let fallback;
        let store = if let Some(store) = after.get(&old.store.title) {
            store
        } else {
            fallback = Store::of(runner.object, &[], Some(comparison.release.plan));
            &fallback
        };
        compare(comparison, old, Holder { runner, store }, report);
    }
    find_moved_clients(comparison, report);
}

fn stores_of(side: &Side<'_>, plan: Option<&dyn Plan>) -> BTreeMap<String, Store> {
    let stores = Store::all(&side.all().collect::<Vec<_>>(), plan);
    stores.into_iter().map(|store| (store.title.clone(), store)).collect()
}

fn holders<'c, 'a>(side: &'c Side<'a>, stores: &'c BTreeMap<String, Store>) -> impl Iterator<Item = Holder<'c, 'a>> {
    side.runners
        .iter()
        .filter(|runner| runner.object.is_workload())
        .filter_map(|runner| Some(Holder { runner, store: stores.get(&runner.object.title())? }))
}

/// Returns the family of the program that a workload or an operator's object runs as a database.
pub(super) fn family(database: &Object) -> Option<&'static str> {
    let of_workload =
        || database.images.iter().find_map(|image| ImageRef::parse(image).known()).map(|known| known.program);
    let program = if database.is_database() { of_workload() } else { Operator::of(database).map(|it| it.program) };
    program.map(|program| program.family)
}

/// Describes what becomes of a store that the wanted vector no longer has.
fn find_successor(comparison: &Comparison<'_>, old: Holder<'_, '_>, added: &[Holder<'_, '_>], report: &mut Report) {
    let successors = || added.iter().filter(|new| new.store.succeeds(old.store));
    let sharing = successors().find_map(|new| Some((*new, new.store.shared_claim(old.store)?)));
    if let Some((new, claim)) = sharing {
        return describe_handover(comparison, old, new, claim, report);
    }
    let running = old.runner.object;
    let successor = successors().next().map(|new| new.runner.object).or_else(|| new_of_family(comparison, running));
    let is_dropped = |claim: &String| {
        let key = Type::CLAIM.named(claim);
        comparison.before.get(key).is_some() && comparison.after.get(key).is_none()
    };
    match successor {
        Some(wanted) => describe_empty_start(comparison, running, wanted, report),
        None if old.store.claims.is_empty() || comparison.release.is_partial => {}
        // The finding about a PVC that is deleted says more.
        None if !comparison.is_protected()
            && (fixed::holds_data(running) || running.pods.claims.iter().any(is_dropped)) => {}
        None => report.add(Interrupts, running, "", rules::store_stops(Names::of(&old.store.claims))),
    }
}

/// Returns a new database that has the same clients as `running`, such as Valkey for Redis, or an operator's for a StatefulSet.
pub(super) fn new_of_family<'a>(comparison: &Comparison<'a>, running: &Object) -> Option<&'a Object> {
    let own = family(running)?;
    comparison.after.all().find(|wanted| comparison.is_new(wanted) && family(wanted) == Some(own))
}

fn describe_handover(
    comparison: &Comparison<'_>,
    old: Holder<'_, '_>,
    new: Holder<'_, '_>,
    claim: &str,
    report: &mut Report,
) {
    let modes = comparison.after.get(Type::CLAIM.named(claim)).map(|claim| claim.view::<Claim<'_>>().access_modes());
    let is_for_many = modes.unwrap_or_default().any(|mode| mode == "ReadWriteMany" || mode == "ReadOnlyMany");
    let running = old.runner.object;
    if old.store.is_database {
        report.add(EndangersData, new.runner.object, NAME, rules::shares_claim(running.key(), claim));
    } else if running.pods.may_run_store() || !is_for_many {
        report.add(Interrupts, new.runner.object, NAME, rules::takes_claim(running.key(), claim));
    }
    programs::compare(comparison, old, new, report);
    // The claim of a template has another name in the files of each.
    if old.store.sizes.is_empty() && new.store.sizes.is_empty() {
        folders::compare(comparison, old.runner, new.runner, report);
    }
}

/// Describes a new database, or a new workload with claims, that takes the place of `running` without its data.
pub(super) fn describe_empty_start(
    comparison: &Comparison<'_>,
    running: &Object,
    wanted: &Object,
    report: &mut Report,
) {
    let old = running.key();
    let (effect, fact) = if running.is_workload() && !running.pods.have_claim() {
        (Interrupts, rules::starts_empty(old))
    } else if !comparison.is_forward() {
        (EndangersData, rules::has_old_claims(old))
    } else if Operator::of(wanted).is_some_and(|operator| operator.imports_data(wanted)) {
        (CannotBeUndone, rules::imports_data(old))
    } else {
        (EndangersData, rules::starts_without_data(old))
    };
    report.add(effect, wanted, NAME, fact);
}

/// Returns the database to which the name of a Service leads.
fn database<'a>(side: &Side<'a>, service: &str) -> Option<&'a Object> {
    let served = side.servers(service).into_iter().map(|runner| runner.object).find(|server| server.is_database());
    served.or_else(|| side.maker(service).filter(|maker| Operator::of(maker).is_some()))
}

/// Finds a database that stays, while a Service or a variable that has led to it now leads to a new one.
fn find_moved_clients(comparison: &Comparison<'_>, report: &mut Report) {
    let services = comparison.after.all().filter(|object| object.service.is_some());
    let mut moves: Vec<_> = services.map(|service| (service.name(), service.name())).collect();
    for (old, new) in comparison.runners() {
        for address in new.addresses.difference(&old.addresses).filter(|address| !address.is_in_file()) {
            let earlier = old.addresses.difference(&new.addresses).filter(|earlier| earlier.place == address.place);
            moves.extend(earlier.map(|earlier| (&*earlier.service, &*address.service)));
        }
    }
    for (from, to) in moves {
        let Some((old, new)) = database(&comparison.before, from).zip(database(&comparison.after, to)) else {
            continue;
        };
        let staying = comparison.after.get(old.key()).filter(|it| !it.is_workload() || it.pods.have_claim());
        let added = Some(new).filter(|wanted| comparison.is_new(wanted));
        let is_still_served = comparison.after.servers(to).iter().any(|it| it.object.key() == old.key());
        if let Some((running, wanted)) = staying.zip(added).filter(|_| !is_still_served) {
            describe_empty_start(comparison, running, wanted, report);
        }
    }
}

/// Compares two versions of one workload, of which at least the running one is a store.
fn compare(comparison: &Comparison<'_>, old: Holder<'_, '_>, new: Holder<'_, '_>, report: &mut Report) {
    programs::compare(comparison, old, new, report);
    if !comparison.is_forward() && new.store.changes_program_of(old.store) {
        return;
    }
    folders::compare(comparison, old.runner, new.runner, report);
    if !restarts(comparison, old.runner, new.runner) {
        return;
    }
    let (running, wanted) = (old.runner.object, new.runner.object);
    if old.store.is_database && old.store.claims.is_empty() && !running.pods.node.has_folder {
        let effect = if is_adoption(comparison, running) { EndangersData } else { Interrupts };
        report.add(effect, wanted, TEMPLATE, rules::emptied());
    } else {
        report.add(Interrupts, wanted, TEMPLATE, rules::restarts());
    }
}

fn is_adoption(comparison: &Comparison<'_>, running: &Object) -> bool {
    running.is_live() && comparison.release.earlier_plan.is_none()
}

/// Returns whether a store restarts, given the images that it keeps (D77). A first release pins no image of a running store (D24).
pub(super) fn restarts(comparison: &Comparison<'_>, old: &Runner<'_>, new: &Runner<'_>) -> bool {
    if !comparison.restarts(new.object) || !new.containers.iter().any(|container| container.image().digest.is_some()) {
        return comparison.restarts(new.object);
    }
    let before = Store::of(old.object, &[], comparison.release.earlier_plan);
    let mut after = Store::of(new.object, &[], Some(comparison.release.plan));
    after.is_declared |= is_adoption(comparison, old.object);
    let mut json = new.object.json().clone();
    for image in &after.images {
        if let Some((kept, field)) = after.kept_image(image, &before).zip(json.pointer_mut(&image.pointer)) {
            *field = kept.into();
        }
    }
    differs(old.object, old.template.0, &json["spec"]["template"])
}
