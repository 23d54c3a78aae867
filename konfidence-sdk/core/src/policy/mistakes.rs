//! The mistakes of a policy that its schema cannot see. Each closes the policy's Stages (G13).

use std::collections::BTreeSet;

use konfidence_types::cluster::CLUSTER;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::annotation::HOSTS;
use konfidence_types::policy::{Gate, PolicyTarget, Rollout};
use konfidence_types::{Stage, condition};
use kube::ResourceExt;

use super::affected::POLICIES_BY_LANDSCAPE;
use super::load::{self, Read, policies_of};
use super::snapshot::Policy;
use super::{StageName, checks};
use crate::marks::apps::{IN_GIT, InGit};
use crate::marks::{Marked, has_application};
use crate::release::calendar::Calendar;
use crate::release::versions::Versions;
use crate::store::{Query, StoreError};

/// Parses the windows of `policy`, and notes its first mistake.
pub(super) async fn examine(read: &Read<'_>, project: &str, policy: &mut Policy) -> Result<(), StoreError> {
    policy.calendar = Calendar::new(policy.gates().iter().map(|gate| (&gate.name, &gate.window, &gate.freeze)));
    let own = policy.gates().iter().find_map(of_gate).or_else(|| of_rollout(policy.rollout()?));
    let shared = cycle(read, project, policy).await?.or(second_rollout(read, project, policy).await?);
    policy.mistake = policy.mistake.take().or(own).or(shared);
    Ok(())
}

/// Notes a mistake that `policy` has only for some Stages, such as `stage`.
pub(super) async fn examine_for(
    read: &Read<'_>,
    project: &str,
    stage: &Stage,
    policy: &mut Policy,
) -> Result<(), StoreError> {
    policy.mistake = policy.mistake.take().or_else(|| mistake_in_rollout_for(stage, policy));
    if policy.mistake.is_none() {
        policy.mistake = waits_for_other_app(read, project, stage, policy).await?;
    }
    Ok(())
}

/// Returns whether `policy` may have a mistake because of `stage`, or be free of one.
pub(super) fn may_depend_on(stage: &Stage, policy: &Policy) -> bool {
    let has_checks = policy.rollout().is_some_and(|rollout| !rollout.checks.is_empty());
    mistake_in_rollout_for(stage, policy).is_some()
        || (has_checks && stage.has(&CLUSTER))
        || policy.upstream().any(|upstream| !upstream.name.is_empty())
}

/// Returns the components of an app's Stage. `None`: it is no app, or has no vector yet.
fn components(stage: &Stage) -> Option<BTreeSet<String>> {
    if !stage.has(&IN_GIT) {
        return None;
    }
    let versions = Versions::in_name(&stage.spec.vector)?;
    Some(versions.iter().map(|(component, _)| component.to_owned()).collect())
}

/// Finds a `servedIn` that names an app with other components than `stage` has (V130). An app's vector lists all its
/// components, so that app never serves a vector of `stage`.
async fn waits_for_other_app(
    read: &Read<'_>,
    project: &str,
    stage: &Stage,
    policy: &Policy,
) -> Result<Option<String>, StoreError> {
    let app = stage.name_any();
    for upstream in policy.upstream() {
        if upstream.name.is_empty() || upstream.name == app {
            continue;
        }
        let name = StageName::new(project, &upstream.landscape, &upstream.name);
        let Some(other) = load::stage(read, &name).await? else { continue };
        if components(stage).zip(components(&other)).is_some_and(|(own, theirs)| own != theirs) {
            return Ok(Some(format!(
                "servedIn names {name}, which is another app and never serves a version of {app}; remove `name`, so that \
                 each app waits for its own Stage in {}, or take {app} out of the target",
                upstream.landscape
            )));
        }
    }
    Ok(None)
}

/// Returns a mistake that depends on how `stage` is updated (D42). That is known once delivery has reported on it.
fn mistake_in_rollout_for(stage: &Stage, policy: &Policy) -> Option<String> {
    let conditions = stage.status.as_ref().map_or(&[][..], |status| &status.conditions);
    // While an agent does not act, the conditions are those of the hub.
    let is_by_agent = || condition(conditions, READY).is_some_and(|ready| ready.status != "Unknown");
    let is_reported = !conditions.is_empty() && (!stage.has(&CLUSTER) || is_by_agent());
    policy.rollout().filter(|_| is_reported).and_then(|rollout| {
        let (name, checks) = (stage.name_any(), || rollout.checks.iter());
        let mut local = checks().filter(|it| it.job.is_some() || it.http.as_ref().is_some_and(|http| http.service.is_some()));
        if let Some(check) = local.next().filter(|_| InGit::of(stage).is_remote) {
            return Some(format!(
                "check {} names a Service or a Job, but Stage {name} runs in another cluster; check a server's URL, \
                 query Prometheus, or use `reported`",
                check.name
            ));
        }
        if !has_application(stage) {
            let check = &checks().find(|it| it.http.as_ref().is_some_and(|http| http.service.is_some()))?.name;
            return Some(format!(
                "check {check} names a Service, but Stage {name} has no pushed application; name its Gateway as the server"
            ));
        }
        if stage.annotations().contains_key(HOSTS) {
            return None;
        }
        if let Some((number, step)) = (1..).zip(&rollout.steps).find(|(_, step)| (1..100).contains(&step.traffic)) {
            return Some(format!(
                "step {number} has the traffic {}, but Stage {name} has no route that could divide it; write 100, or \
                 give the stage `route` and `sideBySide` in konfidence.yaml",
                step.traffic
            ));
        }
        let check = &checks().find(|it| it.prometheus.as_ref().is_some_and(|query| query.preset.is_some()))?.name;
        Some(format!("check {check} has a preset, but Stage {name} has no route; write a query"))
    })
}

/// A store without a schema accepts these too.
fn of_gate(gate: &Gate) -> Option<String> {
    if ["policy", "rollout", "steps", "rolled-back", "source", "order"].contains(&&*gate.name) {
        return Some(format!("gate {} has the name of a built-in gate; rename it", gate.name));
    }
    let kinds = [
        gate.window.is_some(),
        gate.freeze.is_some(),
        gate.approvals.is_some(),
        !gate.served_in.is_empty(),
        gate.reported.is_some(),
    ];
    if kinds.into_iter().filter(|has| *has).count() != 1 {
        return Some(format!(
            "gate {} needs exactly one of window, freeze, approvals, servedIn and reported",
            gate.name
        ));
    }
    let approvals = gate.approvals.as_ref()?;
    if approvals.exclusive && approvals.groups.is_empty() {
        return Some(format!("gate {} is exclusive, but names no groups; add `groups`", gate.name));
    }
    (approvals.required < 1).then(|| format!("gate {} requires no vote; require at least 1", gate.name))
}

fn of_rollout(rollout: &Rollout) -> Option<String> {
    let mut before = 0;
    for (number, step) in (1..).zip(&rollout.steps) {
        if !(before..=100).contains(&step.traffic) {
            return Some(format!(
                "step {number} has the traffic {}; write {before} to 100, because steps never go down",
                step.traffic
            ));
        }
        before = step.traffic;
        if let Some(name) = step.checks.iter().find(|name| rollout.checks.iter().all(|check| check.name != **name)) {
            return Some(format!("step {number} names the unknown check {name:?}; add it to rollout.checks"));
        }
    }
    let watched = rollout.watch.as_ref().map_or(&[][..], |watch| &watch.checks);
    for name in watched {
        match rollout.checks.iter().find(|check| check.name == *name) {
            None => return Some(format!("the watch names the unknown check {name:?}; add it to rollout.checks")),
            Some(check) if check.prometheus.is_none() && check.http.is_none() => {
                return Some(format!("the watch names check {name}, which ends by itself; name it in a step instead"));
            }
            Some(_) => {}
        }
    }
    let named: Vec<_> = rollout.steps.iter().flat_map(|step| &step.checks).chain(watched).collect();
    let unused = rollout.checks.iter().find(|check| !named.contains(&&check.name)).map(|check| {
        format!("check {} would never run; name it in the checks of a step or of the watch, or remove it", check.name)
    });
    unused.or_else(|| rollout.checks.iter().find_map(checks::mistake))
}

/// Follows the gates `servedIn` until they lead back to a Stage of `policy`.
async fn cycle(read: &Read<'_>, project: &str, policy: &Policy) -> Result<Option<String>, StoreError> {
    let named = |policy: &Policy, path: &str| -> Vec<_> {
        let stages = policy.upstream().map(|upstream| policy.stages_of(upstream)).flat_map(|target| {
            let names = if target.stages.is_empty() { vec![String::new()] } else { target.stages };
            names.into_iter().map(move |name| StageName::new(project, &target.landscape, name))
        });
        stages.map(|stage| (format!("{path}{stage}"), stage)).collect()
    };
    let (mut next, mut seen) = (named(policy, ""), BTreeSet::new());
    while let Some((path, stage)) = next.pop() {
        if policy.target.covers(&stage.landscape, &stage.name) {
            return Ok(Some(format!(
                "servedIn forms a cycle, in which {stage} waits for {path}; remove one of these gates, or narrow the target"
            )));
        }
        if seen.insert(stage.clone()) {
            next.extend(
                policies_of(read, &stage)
                    .await?
                    .iter()
                    .flat_map(|other| named(other, &format!("{path}, which waits for "))),
            );
        }
    }
    Ok(None)
}

async fn second_rollout(read: &Read<'_>, project: &str, policy: &Policy) -> Result<Option<String>, StoreError> {
    if policy.rollout().is_none() {
        return Ok(None);
    }
    let own = &policy.target;
    for other in read.list(&Query::within(project).by(POLICIES_BY_LANDSCAPE, &own.landscape)).await?.items {
        let is_rival = other.spec.rollout.is_some() && !other.spec.lifted && other.name_any() != policy.name;
        if is_rival && overlap(read, project, own, &other.spec.target).await? {
            let name = other.name_any();
            return Ok(Some(format!("policy {name} has a rollout for the same Stage; keep one of the two")));
        }
    }
    Ok(None)
}

/// Returns whether two targets in one landscape share a Stage. With teams, only a Stage that exists can show that.
async fn overlap(read: &Read<'_>, project: &str, own: &PolicyTarget, other: &PolicyTarget) -> Result<bool, StoreError> {
    let shares_name = own.stages.is_empty() || own.stages.iter().any(|name| other.covers(&own.landscape, name));
    if !shares_name || [own, other].iter().all(|it| it.team.is_none() && it.except_teams.is_empty()) {
        return Ok(shares_name);
    }
    // This spares the list for the policies of a set-up, which never share a team.
    let team = own.team.as_deref().or(other.team.as_deref());
    if !own.includes_team(team) || !other.includes_team(team) {
        return Ok(false);
    }
    let (listed, rest) = if own.stages.is_empty() { (other, own) } else { (own, other) };
    let stages = load::stages_of(read, project, listed).await?.unwrap_or_default();
    Ok(stages.iter().any(|stage| rest.selects(&own.landscape, stage)))
}
