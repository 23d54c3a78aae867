//! The conditions of a policy (G1), and its deletion once it is lifted (G11).

use konfidence_types::Conditions;
use konfidence_types::condition_type::READY;
use konfidence_types::policy::{ENFORCED, PolicyReason};
use kube::ResourceExt;

use super::Checked;
use crate::kernel::{Facts, Notes, Step, Write};
use crate::marks::unknown::unknown_annotations;
use crate::marks::{MARK, Marked};
use crate::policy::load::PolicyView;
use crate::policy::snapshot::DELETE_WHEN_LIFTED;
use crate::policy::steps::STYLE;
use crate::policy::{Action, Live, Policies};
use crate::store::{Key, Version};

pub(super) fn report(facts: &Facts<'_, Policies>, view: &PolicyView) -> Checked<Option<Step<Policies>>> {
    let policy = &view.policy;
    let Some(object) = policy.object.as_deref() else { return Ok(None) };
    let in_force = Some(policy).filter(|policy| !policy.is_lifted());
    let mut marks = view.stages.iter().flatten().map(|stage| stage.value(&MARK).unwrap_or_default());
    let is_marked = view.guarded.as_ref() == in_force.map(|it| &it.target)
        && marks.all(|mark| mark.policies.get(&policy.name) == in_force.map(|it| &it.version));
    let (reason, message) = match (is_marked, in_force) {
        (false, _) => (PolicyReason::Marking, "its Stages and its Namespace are being updated"),
        (true, Some(_)) => (PolicyReason::Enforced, "its Stages are held to this generation"),
        (true, None) => (PolicyReason::Lifted, "it covers nothing, and can be deleted"),
    };
    if reason == PolicyReason::Lifted && object.has(&DELETE_WHEN_LIFTED) && object.metadata.deletion_timestamp.is_none()
    {
        facts.settled(Live)?;
        return Ok(Some(Step::write(Action::Delete, Write::delete(&Key::of(object), Version::of(object)))));
    }
    let mut notes = Notes::of(STYLE, object, facts.now);
    notes.set(ENFORCED, reason == PolicyReason::Enforced, reason, message);
    let mistake = in_force.and_then(|it| it.mistake.clone().or_else(|| it.calendar.mistake(facts.now)));
    match (&mistake, in_force.and_then(|_| not_found(view))) {
        (Some(mistake), _) => {
            if notes.set(READY, false, PolicyReason::InvalidPolicy, mistake) {
                notes.warn(PolicyReason::InvalidPolicy, mistake);
            }
        }
        (None, Some(absent)) => {
            notes.set(
                READY,
                false,
                PolicyReason::TargetNotFound,
                format!("{absent} does not exist; create it, or correct the name"),
            );
        }
        (None, None) => {
            let message = unknown_annotations(object).fold(message.to_owned(), |all, it| format!("{all}; {it}"));
            notes.set(READY, is_marked, reason, message);
        }
    }
    notes.stall(READY, mistake.is_some());
    if notes.conditions == object.conditions() {
        return Ok(None);
    }
    // A cache may lack a Stage.
    if is_marked {
        facts.settled(Live)?;
    }
    let write = Write::edit_status(object, |it| {
        let status = it.status.get_or_insert_default();
        (status.conditions, status.observed_generation) = (notes.conditions, it.metadata.generation);
    });
    Ok(Some(Step::write(Action::Report, write).with_events(notes.events)))
}

fn not_found(view: &PolicyView) -> Option<String> {
    let target = &view.policy.target;
    let Some(stages) = &view.stages else { return Some(format!("Landscape {}", target.landscape)) };
    let absent = target.stages.iter().find(|name| stages.iter().all(|stage| stage.name_any() != **name));
    let of_team = target.team.as_ref().map(|team| format!(" of team {team}")).unwrap_or_default();
    absent
        .map(|name| format!("Stage {}/{name}{of_team}", target.landscape))
        .or_else(|| Some(format!("Stage {} of servedIn", view.missing_upstream.as_ref()?)))
}
