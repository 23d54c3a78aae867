//! The one namespace of a stage (D4).

use serde_json::{Value, json};

use crate::config::Config;
use crate::object::{Kind, Patching};
use crate::stage::RenderedStage;

/// Moves manifests that name one namespace to that of the stage, and refuses those that name several.
pub(super) fn move_objects(stage: &mut RenderedStage) -> Result<(), String> {
    let mut named = stage.objects.iter().filter_map(|object| Some((object.namespace()?, object)));
    let Some((from, first)) = named.next() else { return Ok(()) };
    if let Some((other, second)) = named.find(|(namespace, _)| *namespace != from) {
        return Err(format!(
            "{} of {} is in the namespace {from}, and {} of {} in {other}, but a stage has one namespace: release them as \
             two applications",
            first.title(),
            first.origin,
            second.title(),
            second.origin
        ));
    }
    let from = from.to_owned();
    let to = &stage.plan.namespace;
    if from == *to {
        return Ok(());
    }
    for object in &mut stage.objects {
        object.edit(|json| replace_namespace(json, &from, to));
    }
    stage.moved_from = Some(from);
    Ok(())
}

/// Warns if the manifests name `default`, and no stage runs there. What runs there would stay beside a second, empty application.
pub(super) fn warn_of_default(config: &Config, stage: &mut RenderedStage) {
    let is_used = config.stages.iter().any(|(name, entry)| config.namespace(name, entry) == "default");
    if stage.moved_from.as_deref() == Some("default") && !is_used {
        stage.warnings.push(
            "the manifests name the namespace default, and no stage runs there, so an application that does is not taken \
             over; to take it over, give its stage `namespace: default` and a `landscapeNamespace` before its first release"
                .into(),
        );
    }
}

/// Replaces the namespace of an object, and that of the subjects of a binding.
fn replace_namespace(object: &mut Value, from: &str, to: &str) {
    let replace = |holder: &mut Value| {
        if holder["namespace"] == from {
            holder["namespace"] = to.into();
        }
    };
    object.get_mut("metadata").into_iter().for_each(replace);
    object.get_mut("subjects").and_then(Value::as_array_mut).into_iter().flatten().for_each(replace);
}

/// Takes the Namespaces out of the objects. The landscape owns the namespace, and no release may change or delete it.
pub(super) fn drop_namespaces(stage: &mut RenderedStage) {
    let own = stage.moved_from.as_ref().unwrap_or(&stage.plan.namespace).clone();
    let namespaces: Vec<_> = stage.objects.extract_if(.., |object| object.is(Kind::Namespace)).collect();
    for namespace in namespaces {
        stage.patch_chart([namespace.merging(json!({"$patch": "delete"}))]);
        if namespace.name() == own {
            stage.own_namespace = Some(namespace.json().clone());
        }
    }
}
