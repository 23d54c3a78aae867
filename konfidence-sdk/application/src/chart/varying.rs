//! Which objects of a chart have other content in the cluster, as further runs of Helm show (D8, D132).

use std::collections::{BTreeMap, VecDeque};

use serde_json::Value;

use super::Package;
use super::comparison::{Comparison, has_placeholder};
use super::lookup::Lookups;
use crate::object::{Content, GENERATED, Kind, Object, Patching, REGENERATED};
use crate::stage::RenderedStage;

/// The objects of another run. A name may be generated, so objects are paired by their template, their kind and their order.
struct Counterparts(BTreeMap<(String, String), VecDeque<Object>>);

impl Counterparts {
    fn of(objects: Vec<Object>) -> Self {
        let mut counterparts = BTreeMap::<_, VecDeque<Object>>::new();
        for object in objects {
            counterparts.entry((object.origin.clone(), object.kind_name().to_owned())).or_default().push_back(object);
        }
        Self(counterparts)
    }

    fn next_for(&mut self, object: &Object) -> Option<Object> {
        self.0.get_mut(&(object.origin.clone(), object.kind_name().to_owned()))?.pop_front()
    }
}

/// Takes back that an object depends on `lookup`, if a `lookup` that finds something changes only its annotations, or nothing.
pub(super) fn narrow_to_what_differs(stage: &mut RenderedStage, with_lookup: Vec<Object>) {
    let mut counterparts = Counterparts::of(with_lookup);
    for object in &mut stage.objects {
        let counterpart = counterparts.next_for(object);
        let is_in_doubt = object.content == Content::FromCluster && !object.is(Kind::Secret);
        let Some(counterpart) = counterpart.filter(|_| is_in_doubt && !has_placeholder(object.json())) else {
            continue;
        };
        let mut marked = object.json().clone();
        Comparison::of(&mut marked, counterpart.json(), None);
        if without_annotations(&marked) == without_annotations(object.json()) {
            let is_generated = marked.to_string().contains(GENERATED);
            object.edit(|json| *json = marked);
            object.content = if is_generated { Content::Generated } else { Content::Known };
        }
    }
}

fn without_annotations(object: &Value) -> Value {
    let mut rest = object.clone();
    for pointer in ["/metadata/annotations", "/spec/template/metadata/annotations"] {
        rest.pointer_mut(pointer).map(Value::take);
    }
    rest
}

/// Hides what the chart generates, and has Flux restore what its version of the chart would change.
pub(super) fn mark_what_varies(
    stage: &mut RenderedStage,
    package: &Package,
    lookups: &Lookups,
    second: Vec<Object>,
) -> Result<(), String> {
    let mut counterparts = Counterparts::of(second);
    let mut patches = Vec::new();
    for object in &mut stage.objects {
        let Some(counterpart) = counterparts.next_for(object) else {
            return Err(format!("{} gives other objects each time: make it deterministic", object.origin));
        };
        let mut comparison = Comparison::default();
        object.sample_name = (object.name() != counterpart.name()).then(|| object.name().to_owned());
        if object.json() != counterpart.json() {
            comparison = object.edit(|json| Comparison::of(json, counterpart.json(), package.build()));
        }
        let looks_up = lookups.include(&object.origin);
        if comparison.has_secret || looks_up {
            object.content = Content::FromCluster;
        } else if comparison.is_generated {
            object.content = Content::Generated;
        }
        if !comparison.restored.is_empty() {
            patches.push(object.patch(&comparison.restored.into()));
        }
        let is_upgraded = object.hook().is_none_or(|phases| phases.contains("upgrade"));
        if object.is(Kind::Secret) && comparison.has_generated_data && !looks_up && is_upgraded {
            stage.regenerated.push(object.name().to_owned());
            stage.warnings.push(format!(
                "{} gets another generated value with every upgrade: name that value in the stage's `secrets`, or keep it \
                 with `lookup` in {}",
                object.title(),
                object.origin
            ));
        }
    }
    stage.patch_chart(patches);
    Ok(())
}

/// Tells the readers of a vector which Secrets are regenerated. It comes last, because no run of Helm has that annotation.
pub(super) fn mark_regenerated(stage: &mut RenderedStage) {
    for secret in stage.objects.iter_mut().filter(|object| object.is(Kind::Secret)) {
        if stage.regenerated.iter().any(|name| name == secret.name()) {
            secret.edit(|json| json["metadata"]["annotations"][REGENERATED] = "true".into());
        }
    }
}
