//! The objects outside of a stage's namespace. The stage's account cannot write them, so an admin applies them (D126).

use konfidence_sdk_core::naming::fnv;
use serde_json::Value;

use crate::config::Config;
use crate::object::json::remove;
use crate::object::placeholder::has_placeholder;
use crate::object::{GENERATED, Object, Patching};
use crate::split::{needs_helm, without_marks};
use crate::stage::RenderedStage;

pub(super) fn is_outside(object: &Object, own: &str) -> bool {
    object.is_cluster_wide() || object.namespace().is_some_and(|namespace| namespace != own)
}

/// Moves those objects from the vector to the set-up file, if `config` asks for that.
pub(super) fn leave_to_admin(config: &Config, stage: &mut RenderedStage) -> Result<(), String> {
    if !config.leaves_to_admin() {
        return Ok(());
    }
    let own = stage.plan.namespace.clone();
    let outside: Vec<_> = stage.objects.extract_if(.., |object| is_outside(object, &own)).collect();
    for object in outside {
        let title = object.title();
        // Flux's patches select by kind and name alone.
        let obstacle = if stage.is_chart() && stage.objects.iter().any(|inside| inside.title() == title) {
            Some("has the name of an object in the stage's namespace")
        } else {
            (needs_helm(&object) && without_marks(&object).to_string().contains(GENERATED))
                .then_some("has a generated value")
        };
        if let Some(obstacle) = obstacle {
            return Err(format!(
                "{title} is outside of the stage's namespace and {obstacle}, so setup.yaml cannot have it: turn it off in \
                 the values, or write `clusterObjects: release` (`init --cluster-objects release`) and have an admin bind \
                 the ServiceAccount konfidence-deployer to a role for it"
            ));
        }
        // Flux skips the folder `crds` anyway.
        if !object.origin.contains("crds/") || object.origin.contains("templates/") {
            stage.patch_chart([object.removal()]);
        }
        if stage.for_admin.iter().all(|known| known.title() != title || known.namespace() != object.namespace()) {
            stage.for_admin.push(Object::new(without_marks(&object), &object.origin));
        }
    }
    Ok(())
}

/// Refuses a value from a Secret in anything that setup.yaml gets, because only Flux fills those in (D224).
pub(super) fn refuse_unfilled(stage: &RenderedStage) -> Result<(), String> {
    let object = stage.for_admin.iter().find(|object| has_placeholder(object.json())).map(Object::title);
    let namespace = stage.own_namespace.as_ref().filter(|own| !stage.is_shared() && has_placeholder(own));
    let has_host = stage.hosts.iter().any(|host| has_placeholder(&host.as_str().into()));
    match object.or(namespace.map(|_| "the Namespace".into())).or(has_host.then(|| "the host of the route".into())) {
        Some(what) => Err(format!(
            "{what} has a value of `fromCi` or `secrets`, and setup.yaml would apply it unfilled: write that value itself into \
             the stage's values (`init --set`), or turn the object off and have an admin apply it"
        )),
        None => Ok(()),
    }
}

/// Returns a hash of what an admin has to apply for a stage, if there is anything. Labels change with each version, and do not count.
pub(crate) fn fingerprint(stage: &RenderedStage) -> Option<String> {
    let essence = |object: &Object| {
        let mut json = object.json().clone();
        remove(&mut json, "metadata");
        (object.title(), json)
    };
    let mut objects: Vec<(String, Value)> = stage.for_admin.iter().map(essence).collect();
    objects.sort_by(|one, other| one.0.cmp(&other.0));
    (!objects.is_empty()).then(|| format!("h{}", fnv(&serde_json::json!(objects).to_string(), 8)))
}
