//! The domain `delivery`.

mod metrics;

use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::delivery::{Delivery, Settings, Unit};
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::store::{Key, Object, ObjectStore};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::cluster::CLUSTER;
use konfidence_sdk::types::delivery::{DeploymentTarget, StageVersion, StageVersionSpec, VectorActivation};
use konfidence_sdk::types::{Conditions, GoDuration, condition_type};
use konfidence_sdk_core::clock::{Clock, parse_duration};

use self::metrics::DeliveryMetrics;
use super::parts::Explained;
use super::{Assemble, Context, Entry, Parts};

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("delivery", "Switches the traffic of Stages to their vectors").on_in_dev();

#[derive(clap::Args, Debug)]
struct Flags {
    /// Delivery: how long a Gateway knows new backends before they get traffic; 0 switches in one write
    #[arg(long, env = "KONFIDENCE_WARM_UP", value_name = "DURATION", default_value = "1s", value_parser = parse_duration)]
    warm_up: GoDuration,
    /// Delivery: how long the previous vector keeps running after a switch
    #[arg(long, env = "KONFIDENCE_DRAIN_PERIOD", value_name = "DURATION", default_value = "30s")]
    #[arg(value_parser = parse_duration)]
    drain_period: GoDuration,
    /// Delivery: switch only to Services with a ready endpoint; set it to false if they scale to zero
    #[arg(long, env = "KONFIDENCE_REQUIRE_ENDPOINTS", value_name = "BOOL", default_value = "true")]
    #[arg(action = clap::ArgAction::Set, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    require_endpoints: bool,
}

impl Default for Flags {
    fn default() -> Self {
        Self { warm_up: GoDuration::from_secs(1), drain_period: GoDuration::from_secs(30), require_endpoints: true }
    }
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let mut settings = Settings::default();
        settings.warm_up = self.warm_up.as_signed_duration();
        settings.drain_period = self.drain_period.as_signed_duration();
        settings.require_endpoints = self.require_endpoints;

        let metrics = Arc::new(context.metrics.registry.add(DeliveryMetrics::register));
        let (of_stages, of_activations) = (metrics.clone(), metrics.clone());
        let delivery =
            if context.agent.is_some() { Delivery::new(settings).in_agent() } else { Delivery::new(settings) };
        let controller = context
            .tethered(Controller::new(delivery))
            .observed_by(metrics)
            .on_change(move |change| of_stages.count_stages(change))
            .on_change(move |change| of_activations.count_activations(change));
        parts.run(controller);

        parts.explain::<Stage, _>(move |store, clock, key| explain_stage(store, clock, settings, key));
        parts.explain_conditions(ENTRY, |it: &StageVersion| {
            let StageVersionSpec { stage_generation, stage_ref, vector, .. } = &it.spec;
            format!("is generation {stage_generation} of Stage {}, with vector {vector}", stage_ref.name)
        });
        parts.explain(move |store, clock, key| {
            explain_owner(store, clock, settings, key, |it: &StageVersion| &it.spec.stage_ref.name)
        });
        parts.explain_conditions(ENTRY, |it: &VectorActivation| {
            format!("switches Stage {} to vector {}", it.spec.stage, it.spec.vector)
        });
        parts.explain(move |store, clock, key| {
            explain_owner(store, clock, settings, key, |it: &VectorActivation| &it.spec.stage)
        });
        parts.explain::<DeploymentTarget, _>(move |store, clock, key| async move {
            if store.get(&key).await?.is_none() {
                return Ok(None);
            }
            let unit = Unit::Targets(key.namespace().to_owned());
            Ok(Some(Delivery::over(store, settings).with_clock(clock).explain(&unit).await?))
        });
    }
}

async fn explain_stage(store: KubeStore, clock: Arc<dyn Clock>, settings: Settings, key: Key<Stage>) -> Explained {
    // Only delivery writes this condition. Where it does not run, its next steps would never be taken. A Stage in another
    // cluster has no next steps here, and is explained before its agent has reported.
    let is_delivered =
        |it: &Stage| it.condition(condition_type::READY).is_some() || CLUSTER.read(&it.metadata).is_some();
    if store.get(&key).await?.is_none_or(|stage| !is_delivered(&stage)) {
        return Ok(None);
    }
    let unit = Unit::Stage(Key::new(key.namespace(), key.name()));
    Ok(Some(Delivery::over(store, settings).with_clock(clock).explain(&unit).await?))
}

/// Returns a root with the explanation of the Stage that the object `key` belongs to.
async fn explain_owner<K: Object>(
    store: KubeStore,
    clock: Arc<dyn Clock>,
    settings: Settings,
    key: Key<K>,
    stage_of: fn(&K) -> &String,
) -> Explained {
    let Some(child) = store.get(&key).await? else { return Ok(None) };
    let stage = explain_stage(store, clock, settings, Key::new(key.namespace(), stage_of(&child))).await?;
    Ok(Some(Fact::new("owner", FactState::Note, "").with(stage)))
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};

    use super::*;

    /// R84
    #[test]
    fn the_flags_take_go_durations_and_a_boolean() {
        let line = ["controllers", "--warm-up", "0", "--drain-period", "1m30s", "--require-endpoints=false"];
        let flags = Flags::from_arg_matches(&Flags::augment_args(Command::new("c")).get_matches_from(line)).unwrap();
        assert_eq!((flags.warm_up, flags.drain_period), (GoDuration::ZERO, GoDuration::from_secs(90)));
        assert!(!flags.require_endpoints);
    }
}
