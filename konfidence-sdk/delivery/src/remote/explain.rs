//! The explanation of a Stage in another cluster, from what its agent and the hub have reported on it.

use konfidence_sdk_core::kernel::Fact;
use konfidence_sdk_core::kernel::FactState::{Blocked, Done, Failed, Note, Waiting};
use konfidence_sdk_core::marks::Marked;
use konfidence_types::cluster::{CLUSTER, CONNECTED, HELD, POD_FAILING};
use konfidence_types::condition_type::{READY, SERVING, STALLED};
use konfidence_types::{Conditions, Stage, StageReason};

use crate::{release_steps, stage_reports};

/// Returns a hint that the objects which a message names are in `cluster`. Delivery's messages do not name a cluster themselves.
pub fn where_to_look(cluster: &str) -> String {
    format!("its pods, Services and objects of Flux are in the cluster {cluster}, so run `kubectl` and `flux` there")
}

/// Returns the facts about its cluster, what it serves and what it waits for.
pub(crate) fn reported(stage: &Stage) -> Vec<Fact> {
    let cluster = stage.value(&CLUSTER).unwrap_or_default();
    let Some(connected) = stage.condition(CONNECTED) else {
        let text =
            format!("nothing is reported about the cluster {cluster}; check that the hub runs the domain cluster");
        return vec![Fact::new("cluster", Waiting, text).detail("cluster", cluster)];
    };
    let verdict = if connected.status == "True" { Done } else { Blocked };
    let contact = Fact::new("cluster", verdict, &connected.message)
        .detail("reason", &*connected.reason)
        .detail("cluster", &*cluster);
    let held = stage.condition(HELD).map(|it| Fact::new("held", Blocked, &it.message).detail("reason", &*it.reason));
    if verdict == Blocked || held.is_some() {
        return [contact].into_iter().chain(held).collect();
    }
    let serving = stage.condition(SERVING).map(|it| {
        let (verdict, text) = if it.status == "True" {
            (Done, it.message.clone())
        } else {
            (Note, format!("not serving: {}", it.message))
        };
        Fact::new("serving", verdict, text).detail("reason", &*it.reason)
    });
    let wait = stage.condition(READY).filter(|it| it.status != "True").map(|it| {
        let verdict = match it.reason.parse() {
            Ok(StageReason::ActivationFailed) => Failed,
            _ if stage.is(STALLED) => Blocked,
            _ => Waiting,
        };
        let since = it.last_transition_time.0.to_string();
        Fact::new("wait", verdict, format!("{} since {since}: {}", it.reason, it.message))
            .detail("reason", &*it.reason)
            .detail("since", since)
    });
    let pod =
        stage.condition(POD_FAILING).map(|it| Fact::new("reported", Note, &it.message).detail("reason", &*it.reason));
    let place = wait.as_ref().map(|_| Fact::new("reported", Note, where_to_look(&cluster)));
    let steps = release_steps(stage.conditions());
    let reports = stage_reports(stage.conditions());
    [contact].into_iter().chain(reports).chain(serving).chain(steps).chain(wait).chain(pod).chain(place).collect()
}
