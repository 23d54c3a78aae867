//! The effects of the operations on promotions, flows and Stages: the SDK's outlook in the state that they leave (W143).

use std::collections::BTreeSet;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::project::versions::internal::effect;
use konfidence_sdk::project::{Place, Project, ProjectError};
use konfidence_sdk::types::policy::StagePolicy;
use serde_json::Value;

use super::perform::Performer;
use super::{Done, Extent};
use crate::read::stage_title;

/// What an operation has acted on.
#[derive(Clone, Copy)]
pub(super) enum Subject<'a> {
    Promotion(&'a str),
    Flow(&'a str),
    /// The Stages of a freeze that has ended.
    Unfrozen(&'a StagePolicy, Place<'a>, &'a Extent),
    Rollout(Place<'a>),
    /// A rollout that was paused or aborted.
    Stopped(Place<'a>),
    Retried(Place<'a>),
}

impl Performer<'_> {
    /// Adds the outlook of `subject` to `done`, and the gates that the operation has `overridden`.
    pub(super) async fn foresee(&self, done: Done<Value>, subject: Subject<'_>, overridden: &[String]) -> Done<Value> {
        let is_known = !self.store.is_rehearsal() && self.action.operation.is_foreseen();
        let Some(store) = self.store.afterwards().filter(|_| !is_known) else { return done };
        let project = Project::open(store, &self.action.project).with_clock(self.call.service.clock.clone());
        let outlook = match subject {
            Subject::Promotion(name) => project.outlook(name).await,
            Subject::Flow(name) => project.outlook_of_flow(name).await,
            Subject::Unfrozen(policy, Place { landscape, name }, extent) => {
                let (place, released) = match extent {
                    Extent::Stage => {
                        (stage_title(landscape, name), project.outlook_of_stages(landscape, Some(name)).await)
                    }
                    Extent::Team(team) => {
                        (format!("team {team} in {landscape}"), project.outlook_of_team(landscape, team).await)
                    }
                    Extent::Landscape => {
                        (format!("{landscape} as a whole"), project.outlook_of_stages(landscape, None).await)
                    }
                };
                released.map(|released| unfrozen(policy, &place, released))
            }
            Subject::Rollout(place) => project.outlook_of_rollout(place).await,
            Subject::Stopped(place) => {
                let outlook = project.outlook_of_rollout(place).await;
                outlook.map(|facts| facts.into_iter().filter(|fact| fact.topic == "target").collect())
            }
            Subject::Retried(place) => project.outlook_of_retry(place).await,
        };
        let gates = BTreeSet::from_iter(overridden).into_iter();
        let overrides =
            gates.map(|gate| effect("override", FactState::Blocked, gate, format!("the gate {gate} is overridden")));
        let mut done = done.with(Ok::<_, ProjectError>(overrides.collect())).with(outlook);
        done.effects.sort_by_key(|fact| fact.topic != "target");
        done
    }
}

/// Names the freeze of `policy` before the releases that its end lets go.
fn unfrozen(policy: &StagePolicy, place: &str, released: Vec<Fact>) -> Vec<Fact> {
    let reason = policy.spec.gates.first().and_then(|gate| gate.freeze.as_ref()).map_or("", |freeze| &freeze.reason);
    let (id, text) = (format!("{} {reason}", policy.name_any()), format!("{place} loses this freeze: {reason}"));
    let is_quiet = released.iter().all(|fact| fact.topic != "start");
    let quiet = is_quiet.then(|| effect("note", FactState::Note, "quiet", "no release starts now"));
    [effect("target", FactState::Note, id, text)].into_iter().chain(quiet).chain(released).collect()
}
