//! The objects of a vector that are a neighbour's, or nobody's (D160, D207, D208).

use std::cmp::Ordering;
use std::collections::BTreeMap;

use konfidence_sdk_core::first_of;

use super::pass::Pass;
use crate::deploy::live::{JOBS, ObjectName, SERVICES};
use crate::deploy::record::{Contents, Release, Way};
use crate::impact::rules::{self, Prose};
use crate::impact::{Effect, Finding};
use crate::object::{Key, Object, Owner, Ownership, Store, Type};

/// Maximum number of objects that one finding lists.
const MAX_LISTED: usize = 60;

/// Returns the objects that `release` writes under their own names, apart from those that the stages of a cluster may share.
fn written<'r>(release: &'r Release, contents: &'r Contents) -> impl Iterator<Item = ObjectName> + 'r {
    let jobs = release.plan.migrations.iter().chain(release.plan.later_jobs());
    let with_suffix: Vec<_> = jobs.map(|job| ObjectName::new(JOBS, job)).collect();
    let passing = contents.passing.iter().filter(move |name| !with_suffix.contains(name)).cloned();
    contents.objects().chain(passing).filter(|name| !name.blank().is_cluster_wide())
}

/// Compares the age of a live object with that of Flux's object of the application.
fn age_beside_ours(pass: &Pass<'_>, object: &Object) -> Option<Ordering> {
    let (_, ours) = pass.view.stored.applications().next()?;
    Some(ours.metadata.creation_timestamp.as_ref()?.0.cmp(&object.created()?))
}

/// Returns whether an earlier release has taken an object over, although that has none of Flux's labels.
///
/// A hook that has not run since keeps the labels that it had. One that is younger than our first release is another's.
fn was_taken_over(pass: &Pass<'_>, object: &Object) -> bool {
    let title = object.title();
    let is_older = || age_beside_ours(pass, object).is_some_and(Ordering::is_ge);
    pass.next
        .installed_release()
        .is_some_and(|it| it.contents.has(&title) || (it.contents.passes(&title) && is_older()))
}

/// Returns the live objects that `release` would write, and that have another owner.
///
/// Nobody accepts anything on a way back, so in a shared namespace that also leaves an object without an owner alone.
pub(super) fn foreign<'a>(pass: &Pass<'a>, release: &Release, way: Way) -> Vec<&'a Object> {
    let contents = &release.contents;
    let is_written = |name: &ObjectName| contents.has(name.title()) || contents.config_hooks.contains(name.title());
    let mut objects = pass.live_objects(written(release, contents).filter(is_written));
    objects.retain(|object| {
        let is_unknown = way.goes_back() && object.may_be_neighbours(&release.plan) && !was_taken_over(pass, object);
        is_unknown || object.is_foreign_to(&release.plan)
    });
    objects
}

/// Returns whether the next apply cannot delete a neighbour's object, which therefore needs no mark.
pub(super) fn is_out_of_reach(pass: &Pass<'_>, release: &Release, object: &Object) -> bool {
    let is_in_last_revision = || {
        let installed = pass.next.installation().filter(|(installed, _)| installed.is_ready());
        installed.is_none_or(|(it, release)| {
            release.contents.has(&object.title()) && !it.precautions.foreign.contains(&object.title())
        })
    };
    // Flux prunes only what has its labels, and Helm deletes all that its last revision has.
    let is_deleted =
        if release.plan.chart.is_some() { is_in_last_revision() } else { object.is_applied_for(pass.landscape()) };
    release.plan.is_shared() && object.may_be_neighbours(&release.plan) && !is_deleted
}

/// Refuses a Helm release under whose name somebody has installed other objects since. The next upgrade would delete them.
pub(super) fn other_use_of_release(pass: &Pass<'_>, release: &Release) -> Option<Finding> {
    let name = release.helm_name().filter(|_| release.plan.is_shared())?;
    let installed = pass.next.installed_release()?;
    let is_added = |object: &&Object| {
        object.helm_release() == Some(name)
            && !object.is_applied_for(pass.landscape())
            && [installed, release].iter().all(|it| !it.contents.has(&object.title()))
            && age_beside_ours(pass, object) == Some(Ordering::Less)
    };
    let added = pass.all_workloads().chain(pass.live(SERVICES)).find(is_added)?;
    Some(rules::release_has_more(added.key()).about(Effect::Refused, Type::RELEASE.named(name), ""))
}

/// Returns what a new vector with these `contents` would take from others.
pub(super) fn findings(pass: &Pass<'_>, release: &Release, contents: &Contents) -> Vec<Finding> {
    let mut findings = on_claims_of_others(pass, release, contents);
    findings.extend(other_use_of_release(pass, &Release { contents: contents.clone(), ..release.clone() }));
    // In a shared namespace: the titles of what is taken over, by what is known of its owner.
    let mut adopted = BTreeMap::<_, Vec<String>>::new();
    for object in pass.live_objects(written(release, contents)) {
        let title = object.title();
        // Helm puts no owner on a hook, and a first release is there to take over what runs.
        let is_expected =
            object.hook().is_some() || pass.next.installed_release().is_none_or(|it| it.contents.has(&title));
        match object.owner_in(&release.plan) {
            Owner::Foreign(owner) => {
                findings.push(rules::foreign(Prose(owner, ())).about(Effect::Refused, object.key(), ""));
            }
            _ if release.plan.is_shared()
                && (object.is_applied_for(pass.landscape()) || was_taken_over(pass, object)) => {}
            _ if release.plan.is_shared() => {
                adopted.entry((describe_owner(object), object.helm_release())).or_default().push(title);
            }
            Owner::Nobody if !is_expected && pass.next.active.is_some() => {
                findings.push(rules::unowned().about(Effect::EndangersData, object.key(), ""));
            }
            _ => {}
        }
    }
    findings.extend(adopted.into_iter().map(|((owner, helm), titles)| adoption(release, Prose(owner, helm), titles)));
    findings
}

fn describe_owner(object: &Object) -> String {
    match object.helm_release() {
        Some(name) => format!("of the Helm release {name}"),
        None if object.hook().is_some() => "that are hooks, and so may be of any Helm release there".into(),
        None => "without an owner, as after `kubectl apply`".into(),
    }
}

/// Returns the finding that lists what is taken over from one `owner`, so that an approver accepts just those objects.
fn adoption(release: &Release, owner: Prose<String, Option<&str>>, mut titles: Vec<String>) -> Finding {
    titles.sort();
    let fact = rules::taken_over(owner, Prose(first_of(&titles, MAX_LISTED, ", "), &titles));
    fact.about(Effect::EndangersData, Type::NAMESPACE.named(&release.plan.namespace), "")
}

fn on_claims_of_others(pass: &Pass<'_>, release: &Release, contents: &Contents) -> Vec<Finding> {
    let runs_for_other = |workload: &&Object| {
        let is_adopted = contents.has(&workload.title()) && !workload.is_foreign_to(&release.plan);
        workload.is_database()
            && workload.may_be_neighbours(&release.plan)
            && !is_adopted
            && workload.pods.replicas != Some(0)
    };
    let mut findings = Vec::new();
    for theirs in pass.all_workloads().filter(runs_for_other).map(|database| Store::of(database, &[], None)) {
        for ours in contents.stores.iter().filter(|ours| ours.is_database && ours.title != theirs.title) {
            let fact = ours.shared_claim(&theirs).map(|claim| rules::on_foreign_claim(claim, &theirs.title));
            findings.extend(fact.map(|fact| fact.about(Effect::Refused, Key::of_workload(&ours.title), "")));
        }
    }
    findings
}
