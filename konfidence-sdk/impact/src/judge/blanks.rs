//! What an unset variable of CI leaves behind: an empty secret, or an image without its tag (F25).

use serde_json::Value;

use super::Effect::{Breaks, MayFail};
use super::validation::syntax::is_image;
use super::{Comparison, Effect, Report};
use crate::object::json::items;
use crate::object::view::ContainerSpec;
use crate::object::{ImageRef, Kind, Object, Type, guess, is_unknown};
use crate::rules::{self, Doubt};

const IMAGE: &str = "spec.template.spec.containers.image";

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for (running, wanted) in comparison.changed() {
        compare_config(comparison, wanted, report);
        if [Type::HELM_RELEASE, Type::APPLICATION].contains(&wanted.type_()) {
            let before = running.map(|running| images_in(running.json())).unwrap_or_default();
            for image in images_in(wanted.json())
                .iter()
                .filter(|image| !before.contains(image) && !is_image(ImageRef::parse(image)))
            {
                report.add(MayFail, wanted, "spec", rules::invalid_image(image));
            }
        }
        let Some(new) = comparison.after.runner(wanted) else { continue };
        for container in new.containers.iter().map(|container| container.spec) {
            let is_tiny = |container: ContainerSpec<'_>| {
                container.memory_limit().is_some_and(|limit| limit.amount > 0.0 && limit.amount < 1e6)
            };
            if let Some(limit) = container.memory_limit().filter(|_| is_tiny(container))
                && !comparison
                    .before
                    .runner(wanted)
                    .is_some_and(|old| old.containers.iter().any(|earlier| is_tiny(earlier.spec)))
            {
                report.add(
                    Breaks,
                    wanted,
                    "spec.template.spec.containers.resources",
                    rules::no_memory(container.name(), limit),
                );
            }
            if running.is_none_or(|running| !running.images.contains(container.image_reference())) {
                judge_image(comparison, wanted, container, report);
            }
        }
        for (earlier, later) in comparison.before.runner(wanted).into_iter().flat_map(|old| new.successions(old)) {
            for (name, variable) in later.variables.iter().filter(|(_, variable)| variable.source.is_none()) {
                let values = earlier.value(name).zip(variable.value.as_deref());
                if let Some(effect) = values.and_then(|(from, to)| effect_of(name, from, to, false)) {
                    report.add(effect, wanted, "spec.template.spec.containers.env", rules::emptied_variable(name));
                }
            }
        }
    }
}

/// Returns what looks like an image in the values of a chart that is not rendered here.
fn images_in(values: &Value) -> Vec<String> {
    let tagged = values["repository"].as_str().zip(values["tag"].as_str().filter(|tag| !tag.is_empty()));
    let own =
        values["image"].as_str().map(str::to_owned).or(tagged.map(|(repository, tag)| format!("{repository}:{tag}")));
    let own =
        own.filter(|image| image.contains(':') && !image.contains(['$', '{', '<', ' ']) && !image.contains("://"));
    let inner = values.as_object().into_iter().flat_map(|members| members.values()).chain(items(values));
    own.into_iter().chain(inner.flat_map(images_in)).collect()
}

/// Finds the entries of a ConfigMap or a Secret that a pod reads, and that become empty.
pub(super) fn compare_config(comparison: &Comparison<'_>, wanted: &Object, report: &mut Report) {
    let Some(before) = comparison.before.entries.get(&wanted.key()) else { return };
    for (key, value) in wanted.entries() {
        let Some(effect) = before.get(key).and_then(|earlier| effect_of(key, earlier, &value, wanted.is(Kind::Secret)))
        else {
            continue;
        };
        let mut users = comparison.after.users(wanted.key());
        if let Some(user) = users.find(|user| {
            user.needs.iter().any(|need| need.object == wanted.key() && need.key.is_none_or(|own| own == key))
        }) {
            report.add(effect, wanted, &format!("data.{key}"), rules::emptied_key(key, user.object.key()));
        }
    }
}

/// A team often empties an ordinary setting on purpose, to turn something off.
fn effect_of(name: &str, from: &str, to: &str, is_in_secret: bool) -> Option<Effect> {
    if from.trim().is_empty() || !to.trim().is_empty() {
        (to.contains(":@") && !from.contains(":@") && guess::has_credentials(from)).then_some(Breaks)
    } else if is_in_secret || guess::is_key_of_secret(name) {
        Some(Breaks)
    } else {
        guess::is_key_of_address(name).then_some(MayFail)
    }
}

fn judge_image(comparison: &Comparison<'_>, wanted: &Object, container: ContainerSpec<'_>, report: &mut Report) {
    let image = container.image_reference();
    // OpenShift fills in a blank one, and an operator may have templates of its own.
    if image.trim().is_empty() || image.contains(['$', '{']) || is_unknown(image) || image.starts_with("ko://") {
        return;
    }
    if !is_image(container.image()) {
        report.add(Breaks, wanted, IMAGE, rules::invalid_image(image));
    } else if comparison.surroundings.checks_images && container.pull_policy() != "Never" {
        report.add_in_doubt(Doubt::Image(image.into()), Breaks, wanted, IMAGE, rules::no_such_image(image));
    }
}
