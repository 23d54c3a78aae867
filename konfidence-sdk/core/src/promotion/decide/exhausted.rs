//! The message for a config that has run out of sequences (P13).
//!
//! Sequences are never reused, so a hand-made promotion with the maximum sequence stops its config even after it is
//! deleted: the config's status and the Stage's record still hold the sequence. The message lists what the user has to
//! change.

use konfidence_types::{MAX_SEQUENCE, annotation};
use kube::core::ResourceExt;

use crate::promotion::snapshot::Snapshot;

/// Describes what holds the last sequence, with the remedy. Returns `None` while sequences are left.
pub(crate) fn exhausted(snapshot: &Snapshot) -> Option<String> {
    if snapshot.highest_sequence() < MAX_SEQUENCE {
        return None;
    }
    let config = snapshot.config.found();
    let members = snapshot.members().filter(|member| member.spec.sequence >= MAX_SEQUENCE);
    let mut holders: Vec<_> = members.map(|member| format!("promotion {} (delete it)", member.name_any())).collect();
    let target = config.and_then(|config| snapshot.target_stage(&config.spec.target).ok());
    if let Some(stage) = target
        && snapshot.record_on(stage).is_some_and(|record| record.sequence >= MAX_SEQUENCE)
    {
        holders.push(format!(
            "the entry {} in annotation {} of Stage {} in namespace {} (correct its sequence)",
            snapshot.key.name(),
            annotation::PROMOTIONS,
            stage.name_any(),
            stage.namespace().unwrap_or_default(),
        ));
    }
    let stored = config.and_then(|config| config.status.as_ref()?.sequence);
    if stored.is_some_and(|sequence| sequence >= MAX_SEQUENCE) {
        holders.push(
            "status.sequence of the config (set it to the highest sequence in use, with kubectl edit \
             --subresource=status)"
                .to_owned(),
        );
    }
    Some(format!(
        "all sequence numbers are used up and nothing more is created; the last one is held by {}; free it, or use a \
         config of another name",
        holders.join(" and by ")
    ))
}
