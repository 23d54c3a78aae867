//! The waivers of konfidence.yaml, which become annotations, so that every reader of a vector has them (D186).

use crate::config::Config;
use crate::object::{Kind, Object, WAIVE, is_title};
use crate::stage::RenderedStage;
use konfidence_sdk_impact::rules::Rule;

/// Refuses an annotation that names no rule, and adds the waivers of `config` to the objects.
pub(super) fn declare(config: &Config, stage: &mut RenderedStage) -> Result<(), String> {
    for object in &stage.objects {
        if let Some((name, _)) = object.waivers().find(|(name, _)| Rule::named(name).is_none()) {
            return Err(format!(
                "{} waives {name:?}, which is no rule: write into {WAIVE} the name that ends the finding",
                object.title()
            ));
        }
    }
    for (title, rules) in &config.waivers {
        if !is_title(title) {
            return Err(format!("`waivers` has {title:?}: name an object as KIND NAME, such as `Deployment web`"));
        }
        if let Some(rule) = rules.iter().find(|rule| matches!(rule, Rule::ForeignObject | Rule::Precondition)) {
            return Err(format!("`waivers` has {rule} for {title}, which cannot be waived: remove it"));
        }
        // A finding may be about an object that the files have dropped. Another one then carries its waiver.
        let position = |fits: &dyn Fn(&Object) -> bool| stage.objects.iter().position(|it| can_carry(it) && fits(it));
        let own = position(&|object| object.title() == *title);
        let Some(index) = own.or_else(|| position(&Object::is_workload)).or_else(|| position(&|_| true)) else {
            continue;
        };
        let carrier = &mut stage.objects[index];
        let suffix = if own.is_some() { String::new() } else { format!(" for {title}") };
        let added = rules.iter().map(|rule| format!("{rule}{suffix}"));
        let entries: Vec<_> = carrier.annotation(WAIVE).map(str::to_owned).into_iter().chain(added).collect();
        carrier.edit(|json| json["metadata"]["annotations"][WAIVE] = entries.join(", ").into());
    }
    Ok(())
}

/// An edit would spoil the checksum of an encrypted object, and would have a Job run again.
fn can_carry(object: &Object) -> bool {
    !object.is_encrypted() && !object.is(Kind::Job)
}
