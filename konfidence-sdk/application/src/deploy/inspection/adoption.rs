//! The comparison of a first release with the installation that runs, in the stage's own cluster (D24).

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Secret;
use serde::Deserialize;

use crate::config::{Config, Stage};
use crate::deploy::live::{LiveError, LiveObjects, Look, ObjectName, Place, SECRETS, Survey};
use crate::impact::rules::{self, Prose};
use crate::impact::{Effect, Finding, StoredStage};
use crate::object::{Content, Key, Object, Owner, Ownership, Type, has_unknown};
use crate::preflight::{Adoption, compared_objects, objects_of_release};
use crate::stage::RenderedStage;

/// Returns what the first release of the Stage `name` would lose. `workloads` has the live ones.
pub(super) async fn losses(
    port: &dyn LiveObjects,
    name: &str,
    wanted: &StoredStage,
    workloads: &[&Object],
) -> Result<Vec<Finding>, LiveError> {
    let Some(stage) = as_rendered(name, wanted) else { return Ok(Vec::new()) };
    let config = compared_objects(&stage).filter(|object| !object.is_workload());
    let mut looks: BTreeSet<_> = config.map(|object| Look::Get(ObjectName::of(object))).collect();
    looks.extend(stage.is_chart().then_some(Look::List(SECRETS)));
    let mut survey = Survey::default();
    let place = Place::of(&wanted.plan);
    survey.take(port, &place, &looks).await?;

    let mut losses = Vec::new();
    for object in compared_objects(&stage) {
        let title = object.title();
        // An earlier attempt may have created it for its migrations.
        let running = survey
            .all()
            .chain(workloads.iter().copied())
            .find(|it| it.title() == title && !it.is_applied_for(&place.landscape))
            .filter(|it| !((stage.is_shared() || it.helm_release().is_some()) && it.is_foreign_to(&wanted.plan)));
        let mut adoption = Adoption::default();
        if let Some(running) = running {
            adoption.compare_object(&stage, object, running);
        }
        losses.extend(findings(object.key(), "", &adoption));
    }
    let listed = survey.seen.get(&Look::List(SECRETS)).map_or(&[][..], |secrets| secrets).iter();
    let is_release = |secret: &&Object| secret.label("owner") == Some("helm");
    let sources: Vec<_> = if stage.is_shared() {
        losses.extend(of_others_in_release(port, wanted, listed.clone().filter(is_release)).await?);
        let names = wanted.plan.chart.iter().flat_map(|chart| chart.secrets.values());
        let looks = names.map(|secret| Look::Get(ObjectName::new(SECRETS, &secret.name))).collect();
        let mut in_landscape = Survey::default();
        in_landscape.take(port, &Place { namespace: place.landscape.clone(), ..place }, &looks).await?;
        in_landscape.all().filter_map(typed).collect()
    } else {
        listed.clone().filter(|secret| !is_release(secret)).filter_map(typed).collect()
    };
    for release in listed.filter(is_release).filter(|secret| secret.label("status") == Some("deployed")) {
        let mut adoption = Adoption::default();
        if typed(release).is_some_and(|stored| adoption.compare_release(&stage, &stored, &sources).is_ok()) {
            losses.extend(findings(
                Type::RELEASE.named(release.label("name").unwrap_or_default()),
                "is taken over, and ",
                &adoption,
            ));
        }
    }
    Ok(losses)
}

/// Refuses to take over a Helm release with an object that is another's, because Helm would delete that (D207).
async fn of_others_in_release(
    port: &dyn LiveObjects,
    wanted: &StoredStage,
    revisions: impl Iterator<Item = &Object>,
) -> Result<Option<Finding>, LiveError> {
    let Some(chart) = &wanted.plan.chart else { return Ok(None) };
    let own = revisions.filter(|revision| revision.label("name") == Some(&chart.release));
    // The newest revision may have failed, and Helm then compares with the one that is deployed.
    let own = own.filter(|revision| revision.label("status") != Some("superseded")).filter_map(typed);
    let stored = own.flat_map(|revision| objects_of_release(&revision));
    let dropped = stored.filter(|object| wanted.objects.iter().all(|own| own.title() != object.title()));
    let looks = dropped.filter(|it| !it.is_cluster_wide()).map(|object| Look::Get(ObjectName::of(&object))).collect();
    let mut survey = Survey::default();
    survey.take(port, &Place::of(&wanted.plan), &looks).await?;
    Ok(survey.all().find_map(|object| {
        let Owner::Foreign(owner) = object.owner_in(&wanted.plan) else { return None };
        Some(rules::release_has_foreign(object.key(), Prose(owner, ())).about(
            Effect::Refused,
            Type::RELEASE.named(&chart.release),
            "",
        ))
    }))
}

fn typed(secret: &Object) -> Option<Secret> {
    Secret::deserialize(secret.json()).ok()
}

fn findings(object: Key<'_>, beginning: &str, adoption: &Adoption) -> impl Iterator<Item = Finding> {
    adoption.losses.iter().zip(&adoption.facts).map(move |(loss, facts)| {
        let words = format!("{beginning}{}", loss.strip_prefix(&object.to_string()).unwrap_or(loss).trim_start());
        rules::lost_in_adoption(Prose(words, facts)).about(Effect::EndangersData, object, "")
    })
}

/// Returns the stage as `push` had it, as far as its stored form shows that.
fn as_rendered(name: &str, stored: &StoredStage) -> Option<RenderedStage> {
    let config = Config { stages: vec![(name.into(), Stage::default())], ..Config::default() };
    let mut stage = RenderedStage::empty(&config, name).ok()?;
    stage.plan = stored.plan.clone();
    stage.objects.clone_from(&stored.objects);
    for object in &mut stage.objects {
        if has_unknown(object.json()) || stored.plan.layout.generated.contains(&object.title()) {
            object.content = Content::FromCluster;
        }
    }
    Some(stage)
}
