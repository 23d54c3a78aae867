//! A rollback is a request until git has it: it ends if git gets another vector first, and it counts once it has arrived (V75).

use konfidence_sdk_core::marks::ledger::Overtaken;
use konfidence_sdk_core::marks::rollbacks::Rollback;
use konfidence_sdk_core::marks::{Marked, ROLLED_BACK};

use crate::load::View;
use crate::record::{Phase, Record};

/// Says why the rollback that the Stage asks for is no longer wanted.
pub(super) fn why_overtaken(view: &View, record: &Record) -> Option<String> {
    ablate!(RollbackReplacesAnything => return None);
    let from = view.rolls_back_from()?;
    let adopted = record.edit.as_ref().and_then(|edit| edit.adoption.as_ref()).map(|adoption| &adoption.vector);
    let present = adopted.or(record.committed.as_ref().map(|release| &release.vector))?;
    (*present != from && *present != view.wanted.vector).then(|| {
        format!(
            "this rollback was meant to replace {from}, and git now has {present}, so nothing was rolled back; if that \
             version has to go too, run `konfidence rollback {}` again",
            super::forms::of(view).argument(view)
        )
    })
}

/// Returns the pull request that has stayed open although the Stage asks for a newer vector. A revert has no gates.
pub(super) fn overtaken(view: &View, record: &Record) -> Option<Overtaken> {
    let release = &record.pending.as_ref()?.release;
    let in_git = record.committed.as_ref().map(|committed| committed.vector.clone());
    (release.phase == Phase::Proposing && release.id != view.wanted.id && !view.is_active(&release.id)).then(|| {
        Overtaken {
            id: release.id.clone(),
            vector: release.vector.clone(),
            left: release.left.clone().or(in_git).filter(|_| release.goes_back),
        }
    })
}

/// Returns the vectors that the Stage has rolled back, if those are not the stored ones.
pub(super) fn rolled_back(view: &View) -> Option<Vec<String>> {
    let (record, stored) = (&view.record, view.stage.value(&ROLLED_BACK).unwrap_or_default());
    let committed = record.committed.as_ref()?;
    // A person may have promoted that vector again since, which takes its mark away.
    let left = committed.left.clone().filter(|left| !stored.contains(left) && *left != view.wanted.vector);
    if let Some(from) = left {
        let rollback = Rollback { config: String::new(), from, to: committed.vector.clone() };
        return Some(rollback.marks(view.activated(), stored));
    }
    // The vector in git is not rolled back. Earlier releases have marked it while its rollback was still waiting.
    let is_leaving = (view.is_rollback() && view.abort().is_none() && committed.id != view.wanted.id)
        || record.pending.as_ref().is_some_and(|pending| pending.release.goes_back);
    (stored.contains(&committed.vector) && !is_leaving && record.edit.is_none())
        .then(|| stored.into_iter().filter(|vector| *vector != committed.vector).collect())
}
