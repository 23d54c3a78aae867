//! What has to be done to live objects before Flux is given another vector, in any direction (D78, D83, D160).

use super::pass::{Awaiting, GRANT, Pass};
use super::{ownership, precautions, secrets, stores};
use crate::deploy::live::{Change, DEPLOYMENTS, JOBS, Marks, ObjectName, SERVICES};
use crate::deploy::record::{Precautions, Release, Way};
use crate::object::{Kind, Object, Owner, Ownership, Property};

/// The kinds that pods may still need after a release has dropped them.
const MAY_SERVE: [&str; 6] = ["ConfigMap", "Deployment", "Role", "RoleBinding", "Service", "ServiceAccount"];

/// Returns the precautions with which `release` can be installed now, or what that waits for.
pub(super) fn prepare(pass: &mut Pass<'_>, release: &Release, way: Way) -> Result<Precautions, String> {
    let precautions = precautions::of(pass, release, way);
    if release.plan.is_shared() && pass.is_blind() {
        pass.look_again();
        return Err(format!("the objects of the neighbours cannot be seen, because {GRANT}"));
    }
    if let Some(finding) = ownership::other_use_of_release(pass, release) {
        pass.look_again();
        return Err(format!("{} {}; {}", finding.object, finding.text, finding.remedy));
    }
    if !pass.has_access() {
        return stores::require_the_same(pass, release).map(|()| precautions);
    }
    if let Some(title) = precautions.foreign.first().filter(|_| !way.goes_back()) {
        let reason = format!("{title} has got another owner since the release began; give yours another name");
        pass.failure = Some(reason.clone());
        return Err(reason);
    }
    pass.next.cleanup.is_pending = true;
    let steps = [
        secrets::save(pass),
        if way.is_new() { remove_failed_hooks(pass, release) } else { Ok(()) },
        precautions::await_databases(pass, release, way),
        spare(pass, release, &precautions),
        prepare_apply(pass, release, way, &precautions),
        stores::put_in_order(pass, release),
    ];
    let result = steps.into_iter().collect::<Awaiting>();
    if result.is_err() {
        pass.look_again();
    }
    result.map(|()| precautions)
}

/// Deletes the failed Jobs of the hooks that `release` runs. Without `before-hook-creation`, Helm would fail on them again.
pub(super) fn remove_failed_hooks(pass: &mut Pass<'_>, release: &Release) -> Awaiting {
    let contents = &release.contents;
    let hooks =
        contents.passing.iter().filter(|name| name.type_() == JOBS && contents.other_hooks.contains(name.title()));
    let mut failed = pass.live_objects(hooks.cloned());
    failed.retain(|job| job.holds("Failed") && !job.is_being_deleted() && job.owner_in(&release.plan) == Owner::Ours);
    let results: Vec<_> = failed.into_iter().map(|job| pass.try_change(Change::delete(job))).collect();
    results.into_iter().collect()
}

/// Marks what `release` lacks or leaves out, and what serving pods or a neighbour still need, so that it is not deleted.
pub(super) fn spare(pass: &mut Pass<'_>, release: &Release, precautions: &Precautions) -> Awaiting {
    let is_applied =
        |name: &ObjectName| release.contents.has(name.title()) && !precautions.left_out.contains(name.title());
    let had = pass.next.installed_release().filter(|_| !release.contents.is_empty());
    let names = had.into_iter().chain([release]).flat_map(|it| it.contents.objects()).filter(|name| !is_applied(name));
    let mark = release.mark_against_deletion();
    let mut result = Ok(());
    for object in pass.live_objects(names) {
        let name = ObjectName::of(object);
        if ownership::is_out_of_reach(pass, release, object) {
            continue;
        }
        // Flux would delete these two, so a refusal has to hold the release.
        let must_stay = precautions.left_out.contains(name.title()) || object.may_be_neighbours(&release.plan);
        let may_serve = object.owner_in(&release.plan) == Owner::Ours
            && object.has(Property::Stateless)
            && MAY_SERVE.contains(&name.kind())
            && (!object.is(Kind::Deployment) || can_run_beside_successor(pass, object));
        let is_safe_anyway = object.has_mark(mark) && !object.is_spared();
        if is_safe_anyway || !(must_stay || may_serve) {
            continue;
        }
        pass.next.cleanup.spared.insert(name.clone());
        if !object.has_mark(mark) {
            let change = Change::spare(object, mark);
            let awaited = Err(format!("{name} is being protected from deletion"));
            result =
                result.and(if must_stay { pass.change(change, None).and(awaited) } else { pass.try_change(change) });
        }
    }
    result
}

/// A worker goes at once, because it would do its work twice.
fn can_run_beside_successor(pass: &Pass<'_>, deployment: &Object) -> bool {
    let is_alone = deployment.is_store() || deployment.pods.node.has_port || deployment.pods.are_recreated;
    !is_alone && pass.live(SERVICES).iter().any(|service| service.selects(deployment))
}

/// Makes the writes without which Flux's apply would fail, keep a field, or reset a count.
fn prepare_apply(pass: &mut Pass<'_>, release: &Release, way: Way, precautions: &Precautions) -> Awaiting {
    let live = |name: &ObjectName| pass.live_object(name).filter(|_| !precautions.foreign.contains(name.title()));
    let mut changes = Vec::new();
    let recreated = &release.contents.recreated;
    let were_recreated =
        pass.next.installed_release().into_iter().flat_map(|it| it.contents.recreated.difference(recreated));
    for name in recreated.iter().chain(were_recreated).map(|name| ObjectName::new(DEPLOYMENTS, name)) {
        let deployment = live(&name).filter(|_| release.contents.has(name.title()));
        let is_other = |deployment: &&Object| deployment.pods.are_recreated != recreated.contains(name.name());
        changes.extend(deployment.filter(is_other).map(Change::switch_strategy));
    }
    for name in release.contents.autoscaled.iter().filter(|_| pass.next.installed.is_none()) {
        changes.extend(live(name).and_then(Change::hold_count));
    }
    for name in pass.next.attempt.iter().filter(|_| way != Way::Return).flat_map(|attempt| &attempt.course.of_helm) {
        changes.extend(live(name).filter(|it| it.has_fields_of_helm()).map(Change::take_from_helm));
    }
    let results: Vec<_> = changes.into_iter().map(|change| pass.try_change(change)).collect();
    results.into_iter().collect()
}
