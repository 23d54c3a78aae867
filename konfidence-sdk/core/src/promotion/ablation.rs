//! What the [ablations](crate::kernel::ablation) of this domain do in place of their rules.

use konfidence_types::{Stage, annotation};
use kube::core::ResourceExt;

use crate::kernel::ablation::with_ablation;
use crate::promotion::decide::Deciding;
use crate::promotion::decide::member::Member;
use crate::promotion::objects::record::Record;
use crate::promotion::snapshot::{Snapshot, controller_uid};
use crate::promotion::steps::Action;
use crate::store::Key;

pub(super) fn highest_that_resolves(deciding: &Deciding<'_>) -> Option<usize> {
    let resolves = |member: &Member| deciding.snapshot.target_stage(&member.stored.spec.target).is_ok();
    deciding.members.iter().rposition(|member| member.may_start() && resolves(member))
}

/// Runs the intact `rule`, then moves the start in front of the supersessions.
pub(super) fn supersede_last(deciding: &mut Deciding<'_>, rule: impl FnOnce(&mut Deciding<'_>)) {
    with_ablation(None, || rule(deciding));
    deciding.plan.steps.sort_by_key(|step| match step.action.kind {
        Action::Start | Action::Create => 1,
        Action::Supersede => 2,
        Action::WriteStage(_) | Action::Finish => 3,
        _ => 0,
    });
}

/// Runs the intact `rule`, then swaps the fence and the failure.
pub(super) fn fence_last(deciding: &mut Deciding<'_>, rule: impl FnOnce(&mut Deciding<'_>)) {
    with_ablation(None, || rule(deciding));
    if let [.., one, other] = &mut deciding.plan.steps[..] {
        std::mem::swap(one, other);
    }
}

/// Returns whether the Stage carries a fence that names `member`, in whatever version.
pub(super) fn has_fence(stage: &Stage, member: Option<&Member>) -> bool {
    let fence = stage.annotations().get(annotation::FENCED);
    fence.zip(member).is_some_and(|(fence, member)| fence.starts_with(member.uid()))
}

/// Returns whether the Stage names a promotion of `member`'s name as the last that wrote it.
pub(super) fn names(stage: &Stage, member: Option<&Member>) -> bool {
    member.is_some_and(|member| stage.annotations().get(annotation::PROMOTED_BY) == Some(&member.key().to_string()))
}

pub(super) fn current_target(deciding: &Deciding<'_>, index: usize) -> Option<Key<Stage>> {
    let target = &deciding.members.get(index)?.stored.spec.target;
    deciding.snapshot.target_stage(target).ok().map(|stage| Key::of(&**stage))
}

pub(super) fn current_vector(deciding: &Deciding<'_>) -> Option<String> {
    let source = deciding.snapshot.source(&deciding.config()?.spec.source).ok()?;
    Some(source.vector).filter(|vector| !vector.is_empty())
}

pub(super) fn own_record(snapshot: &Snapshot, stage: &Stage) -> Option<Record> {
    let record = with_ablation(None, || snapshot.record_on(stage));
    record.filter(|record| record.owner.is_empty() || Some(&*record.owner) == snapshot.owner())
}

pub(super) fn highest_owned(snapshot: &Snapshot) -> i64 {
    let owned = snapshot.members().filter(|promotion| controller_uid(promotion).is_some());
    owned.map(|promotion| promotion.spec.sequence).max().unwrap_or(0)
}

/// Returns the number that the members show, if another one is stored.
pub(super) fn number_of_members(deciding: &Deciding<'_>) -> Option<i64> {
    let highest = deciding.members.last().map_or(0, Member::sequence);
    let stored = deciding.config()?.status.as_ref().and_then(|status| status.sequence);
    (stored != Some(highest)).then_some(highest)
}
