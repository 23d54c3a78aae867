//! The gate of earlier Stages (G26). It opens by their records alone; their status only says when that will be.

use konfidence_types::policy::ServedIn;

use super::{GateKind, GateState, Gates};
use crate::clock::after;
use crate::marks::rollbacks::is_being_left;
use crate::marks::{Marked, has_gone_back, is_unproven, vector_history};
use crate::policy::snapshot::SERVED;
use crate::release::stages::{Serving, first_pod};

/// Number of vectors in a row that a Stage has to replace too early before the gate is starved.
const OUTPACED: usize = 3;

impl Gates<'_> {
    pub(super) fn served_in(&self, stages: &[ServedIn], vector: Option<&str>) -> GateState {
        let parts: Vec<_> = stages.iter().map(|stage| self.served(stage, vector)).collect();
        let message = parts.iter().map(|part| &*part.message).collect::<Vec<_>>().join("; ");
        match parts.into_iter().filter(|part| !part.is_open).max_by_key(|part| (part.until.is_none(), part.until)) {
            Some(last) => GateState { message, ..last },
            None => GateState::open(GateKind::ServedIn, message),
        }
    }

    fn served(&self, wanted: &ServedIn, vector: Option<&str>) -> GateState {
        let (name, duration) =
            (self.view.name.other(&wanted.landscape, &wanted.name), wanted.duration.unwrap_or_default());
        let time = wanted.duration.map(|duration| format!(" for {duration}")).unwrap_or_default();
        let closed = |reason, text: &str| GateState::closed(GateKind::ServedIn, reason, format!("{name} {text}"));
        let Some(vector) = vector else { return closed("NotServed", &format!("has to serve the vector{time}")) };
        let Some(stage) = self.view.others.get(&name) else {
            return closed("StageNotFound", "does not exist: create it, or correct the policy");
        };
        if has_gone_back(stage, vector) {
            return closed("RolledBack", "has gone back from it");
        }
        if is_being_left(&**stage, vector, &vector_history(stage)) {
            return closed("RolledBack", "is waiting for a rollback from it");
        }
        if is_unproven(stage, vector) {
            return closed("NotServed", "has not seen it pass its watch");
        }
        let (served, history) = (stage.value(&SERVED).unwrap_or_default(), vector_history(stage));
        let has_served = |vector: &str| served.iter().any(|(served, time)| served == vector && *time >= duration);
        let soaking =
            |end| GateState { until: Some(end), ..closed("Soaking", &format!("has to serve it until {end:.0}")) };
        let earliest_end = match first_pod(stage, vector, Some(&self.view.stage), duration) {
            Ok(first_pod) => after(first_pod, duration.as_signed_duration()),
            Err(instead) => return closed("NotServed", &instead),
        };
        if has_served(vector) && self.now < earliest_end {
            return soaking(earliest_end);
        } else if has_served(vector) {
            return GateState::open(GateKind::ServedIn, format!("{name} has served it{time}"));
        }
        let is_starved = history.iter().skip(1).take(OUTPACED).filter(|it| !has_served(it)).count() == OUTPACED;
        let verdict = match Serving::for_soak(stage, duration) {
            Ok(serving) if serving.vector == vector => {
                soaking(after(serving.since, duration.as_signed_duration()).max(earliest_end))
            }
            Err(instead) if stage.spec.vector == vector => closed("NotServed", &instead),
            _ if history.iter().any(|it| it == vector) => {
                closed("NotServed", &format!("has moved on, without a record of serving it{time}"))
            }
            _ => closed("NotServed", "has not served it"),
        };
        if !is_starved || wanted.duration.is_none() {
            return verdict;
        }
        let message = format!(
            "{}, and none of its last {OUTPACED} vectors is recorded to have run for that long; if it gets vectors more often, shorten that time",
            verdict.message
        );
        GateState { reason: "Starved", message, ..verdict }
    }
}
