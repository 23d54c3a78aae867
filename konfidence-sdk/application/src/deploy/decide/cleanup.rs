//! What is done to live objects after Flux has been given a vector: stuck pods, dropped objects, and marks (D78, D92, D162).

use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::list;
use konfidence_sdk_core::workloads::pods::cause;
use konfidence_types::deployer::COPY_LABEL;
use konfidence_types::deployer::DeployerEvent::ObjectsKept;

use super::pass::Pass;
use super::{observation, secrets, stores};
use crate::deploy::flux::{AWAITS, Slot};
use crate::deploy::live::{Change, JOBS, Marks, ObjectName, PODS, STATEFUL_SETS};
use crate::deploy::record::{Attempt, IN_PLACE, Phase, Release, Return, Way};
use crate::deploy::serving::vector_of;
use crate::object::{Kind, Object, Owner, Ownership, Property, STOPPED};

/// Maximum number of objects that are remembered as kept. Generated names would let the list grow with every release.
const MAX_KEPT: usize = 100;

/// What still needs an object.
enum Users {
    None,
    /// Pods that are being drained, or are about to be.
    Ending,
    Lasting,
}

/// Notes the objects of `names` that `release` lacks, as to be removed or as kept.
///
/// Flux removes the stateless ones itself, but leaves those that are spared, and Helm those of a failed upgrade.
pub(super) fn note_dropped(pass: &mut Pass<'_>, names: impl IntoIterator<Item = ObjectName>, release: &Release) {
    let is_lacking = |name: &ObjectName| {
        !release.contents.has(name.title()) && !release.plan.kept.iter().any(|it| it == name.title())
    };
    for name in names.into_iter().filter(is_lacking) {
        let is_removable = is_disposable(&name) || name.type_() == STATEFUL_SETS || name.has(Property::Stateless);
        if is_removable && pass.next.cleanup.is_pending && !release.contents.is_empty() {
            pass.next.cleanup.dropped.insert(name);
        } else if !name.has(Property::Stateless) {
            pass.next.cleanup.kept.insert(name);
        }
    }
    pass.next.cleanup.dropped.retain(is_lacking);
    pass.next.cleanup.kept.retain(is_lacking);
}

fn is_disposable(name: &ObjectName) -> bool {
    ablate!(KeepsDisposableKinds => return false);
    name.has(Property::Disposable)
}

/// Does what is due, stops looking at the live objects once nothing is left, and announces what newly stays.
pub(super) fn tend(pass: &mut Pass<'_>) {
    let installed = pass.next.installed.as_ref().map(|installed| &installed.id);
    let is_handing_over = pass.next.attempt.as_ref().is_some_and(Attempt::is_handing_over)
        || (pass.next.returning.is_some() && installed != pass.next.active.as_ref());
    if pass.next.cleanup.is_pending && !is_handing_over {
        let release = pass.next.installed_release().cloned().filter(|_| pass.has_access());
        pass.next.cleanup.is_pending = release.is_some_and(|release| has_work(pass, &release));
    }
    let kept = &mut pass.next.cleanup.kept;
    while kept.len() > MAX_KEPT {
        kept.pop_last();
    }
    let new: Vec<_> = kept.difference(&pass.view.stored.record.cleanup.kept).cloned().collect();
    if !new.is_empty() {
        let note = format!("the application no longer has {}; delete what you do not need", list(&new, ", "));
        pass.events.push(pass.event(Severity::Warning, ObjectsKept, note));
    }
}

fn has_work(pass: &mut Pass<'_>, release: &Release) -> bool {
    // An attempt may have been given up after it had stopped a store.
    let mut is_busy = stores::put_in_order(pass, release).is_err();
    if !pass.next.is_installation_ready() {
        help_to_start(pass, release);
        let is_awaited = pass.next.attempt.as_ref().is_some_and(|it| it.has_installed() && it.phase != Phase::Done);
        if is_busy || is_awaited || pass.next.returning.as_ref().and_then(Return::since).is_some() {
            pass.look_again();
        }
        return true;
    }
    // An earlier release of Konfidence has left a dropped StatefulSet running.
    let intruders = observation::of_installed(pass).into_iter().flat_map(|observation| observation.intruders);
    let intruders =
        intruders.filter(|it| it.is(Kind::StatefulSet) && !it.is_kept_by_author(release.mark_against_deletion()));
    pass.next.cleanup.dropped.extend(intruders.filter(|it| !it.is_stopped()).map(ObjectName::of));
    for name in pass.next.cleanup.dropped.clone() {
        is_busy |= remove(pass, &name, release);
    }
    for name in pass.next.cleanup.spared.clone() {
        is_busy |= unmark(pass, &name, release);
    }
    is_busy |= remove_cancelled_hooks(pass, release);
    // Nobody is to be told to delete what a neighbour has taken over.
    let present = pass.live_objects(pass.next.cleanup.kept.clone()).into_iter();
    let present: Vec<_> = present.filter(|object| !object.is_foreign_to(&release.plan)).map(ObjectName::of).collect();
    pass.next.cleanup.kept.retain(|name| present.contains(name) || name.type_().0.is_empty());
    if is_busy {
        pass.look_again();
    }
    is_busy
}

/// Deletes the hooks that an abort has made fail without a pod, which could block the team's own Helm later (D165).
fn remove_cancelled_hooks(pass: &mut Pass<'_>, release: &Release) -> bool {
    let jobs = if release.plan.chart.is_some() { pass.live(JOBS) } else { &[] };
    let is_cancelled = |job: &&Object| {
        job.annotation(AWAITS).is_some() && job.json()["spec"]["parallelism"] == 0 && job.holds("Failed")
    };
    let own =
        jobs.iter().filter(is_cancelled).filter(|job| !job.may_be_neighbours(&release.plan) && !job.is_being_deleted());
    own.filter(|job| pass.change(Change::delete(job), None).is_ok()).count() > 0
}

/// Removes what keeps the pods of the installed vector from starting, or undoes what a late apply of another one has done.
fn help_to_start(pass: &mut Pass<'_>, release: &Release) {
    let way = pass.next.installed.as_ref().map_or(Way::First, |installed| installed.way);
    for set in pass.live(STATEFUL_SETS).iter().filter(|set| set.owner_in(&release.plan) == Owner::Ours) {
        if release.contents.has(&set.title()) {
            for pod in stuck_pods(pass, set, way == Way::Return) {
                let news = format!(
                    "{} cannot start with an earlier revision of {}, and is replaced",
                    pod.title(),
                    set.title()
                );
                _ = pass.change(Change::delete(pod), Some(news));
            }
        } else if set.annotation(STOPPED).is_some() && !set.is_stopped() {
            _ = pass.change(Change::stop(set), None);
        }
    }
    // Such as a LimitRange, which may refuse those pods.
    let is_early = awaits_database(pass, release);
    for object in pass.live_objects(pass.next.cleanup.dropped.iter().filter(|name| is_disposable(name)).cloned()) {
        if is_removable(object, release) && !is_early {
            _ = pass.change(Change::delete(object), None);
        }
    }
    if way.goes_back() {
        _ = secrets::restore(pass, release);
    }
}

/// Returns whether a database still has the pods of another vector in its spec, although Flux is about to change that.
///
/// If such a pod were admitted now, it would convert the files on which the installed image starts next (D91).
fn awaits_database(pass: &Pass<'_>, release: &Release) -> bool {
    let Some(installed) = &pass.next.installed else { return false };
    let is_applying = observation::slot(pass).is_none_or(Slot::is_at_work);
    let is_applied_database = |workload: &&Object| {
        let title = workload.title();
        release.contents.store(&title).is_some_and(|store| store.is_database)
            && !installed.precautions.left_out.contains(&title)
    };
    let lags =
        |database: &Object| !database.is_observed() || (is_applying && vector_of(database) != Some(&installed.id));
    pass.all_workloads().filter(is_applied_database).any(lags)
}

/// Returns the failing pods that keep `set` from its present revision (kubernetes/kubernetes#67250).
///
/// In a return that is any outdated pod that is not ready, because its revision is the one that has failed.
fn stuck_pods<'a>(pass: &Pass<'a>, set: &Object, is_return: bool) -> Vec<&'a Object> {
    let strategy = &set.json()["spec"]["updateStrategy"];
    let is_whole = set.status()["readyReplicas"].as_i64() >= set.pods.replicas.map(i64::from);
    if is_whole || !set.is_observed() || strategy["type"] == "OnDelete" {
        return Vec::new();
    }
    let partition = strategy["rollingUpdate"]["partition"].as_u64().unwrap_or(0);
    let is_stuck = |pod: &&Object| {
        let ordinal = pod.name().rsplit('-').next().and_then(|ordinal| ordinal.parse().ok()).unwrap_or(0);
        let is_outdated = pod.label("controller-revision-hash") != set.status()["updateRevision"].as_str();
        let fails = !pod.holds("Ready") && (is_return || cause(pod.status()).is_some());
        is_outdated && fails && partition <= ordinal && !pod.is_being_deleted()
    };
    pass.pods_of(&set.title()).into_iter().filter(is_stuck).collect()
}

fn is_removable(object: &Object, release: &Release) -> bool {
    object.owner_in(&release.plan) == Owner::Ours
        && !object.is_kept_by_author(release.mark_against_deletion())
        && !object.is_being_deleted()
}

/// Deletes or stops an object that the application no longer has, unless pods need it. Returns whether it is to be looked at again.
fn remove(pass: &mut Pass<'_>, name: &ObjectName, release: &Release) -> bool {
    let attempted = pass.next.attempt.as_ref().and_then(|attempt| pass.next.releases.get(&attempt.id));
    // It is looked at again if that attempt is given up.
    let attempted = attempted.filter(|_| pass.next.attempt.as_ref().is_some_and(|attempt| !attempt.has_installed()));
    if attempted.is_some_and(|it| it.contents.has(name.title()) || it.contents.early.contains(name)) {
        return false;
    }
    let live = pass.live_object(name);
    if let Some(object) = live.filter(|object| is_removable(object, release)) {
        match users_of(pass, name, release) {
            Users::Ending => return true,
            // It is looked at again after the next release, and when a copy is retired.
            Users::Lasting => return false,
            Users::None if dispose(pass, object) => return true,
            Users::None => _ = pass.next.cleanup.kept.insert(name.clone()),
        }
    } else if name.kind() == "Deployment"
        && live.is_none()
        && pass.pods_of(name.title()).iter().any(|pod| !pod.is_being_deleted() && !pod.has_ended())
    {
        return true;
    }
    pass.next.cleanup.dropped.remove(name);
    if live.is_none_or(|object| !object.may_be_neighbours(&release.plan)) {
        pass.next.cleanup.spared.remove(name);
    }
    false
}

/// Deletes an object, or scales a StatefulSet to zero first. Returns whether that is under way. Otherwise the object is kept.
fn dispose(pass: &mut Pass<'_>, object: &Object) -> bool {
    if object.is(Kind::StatefulSet) {
        ablate!(KeptKeepsRunning => return false);
        if !object.is_stopped() {
            let news = format!("{} is scaled to zero, because the application no longer has it", object.title());
            return pass.change(Change::stop(object), Some(news)).is_ok();
        } else if object.pods.have_claim() {
            return false;
        }
    }
    pass.change(Change::delete(object), None).is_ok()
}

fn users_of(pass: &Pass<'_>, name: &ObjectName, release: &Release) -> Users {
    let is_right = matches!(name.kind(), "Role" | "RoleBinding");
    if !is_right && !matches!(name.kind(), "ConfigMap" | "ServiceAccount") {
        return Users::None;
    }
    let needs = |user: &Object| user.needs().iter().any(|need| need == name.title());
    let is_dropped = |workload: &Object| pass.next.cleanup.dropped.contains(&ObjectName::of(workload));
    let is_retired =
        |user: &Object| user.label(COPY_LABEL).is_some_and(|id| id != IN_PLACE && !pass.next.copies.contains_key(id));
    let workloads = pass.workloads(release);
    let pods: Vec<_> = pass.own_pods(release).into_iter().filter(|pod| !pod.has_ended()).collect();
    let all_pods = pass.live(PODS).iter().filter(|pod| !pod.has_ended());
    // Which pods a right is for cannot be seen, so it stays while any are drained.
    if pods.iter().any(|pod| pod.is_being_deleted() && (is_right || needs(pod)))
        || workloads.iter().any(|it| is_dropped(it) && needs(it))
        || pods.iter().chain(&workloads).any(|user| is_retired(user) && needs(user))
    {
        Users::Ending
    } else if all_pods.chain(workloads).any(needs) {
        Users::Lasting
    } else {
        Users::None
    }
}

/// Takes the mark from a neighbour's object, and from one that `release` has again. Returns whether it is to be looked at again.
fn unmark(pass: &mut Pass<'_>, name: &ObjectName, release: &Release) -> bool {
    let live = pass.live_object(name);
    let is_left_out = pass.next.installed.as_ref().is_some_and(|it| it.precautions.left_out.contains(name.title()));
    let is_applied = !is_left_out && release.contents.has(name.title());
    if !is_applied && live.is_some_and(|object| !object.may_be_neighbours(&release.plan)) {
        return false;
    }
    let change = if is_applied { Change::unmark } else { Change::give_up };
    if live.is_some_and(|object| object.is_spared() && pass.change(change(object), None).is_ok()) {
        return true;
    }
    pass.next.cleanup.spared.remove(name);
    false
}
