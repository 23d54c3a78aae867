//! The domain `policy`.

mod metrics;

use std::path::PathBuf;
use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_kube::store::KubeStore;
use konfidence_registry::{HttpOutgoing, NamedServer};
use konfidence_sdk::ResourceExt;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::store::{Key, Namespace, ObjectRef, ObjectStore};
use konfidence_sdk::types::policy::{GateRecord, StagePolicy};
use konfidence_sdk::types::{Stage, VectorPromotion, VectorPromotionConfig, label};
use konfidence_sdk_core::policy::{Checks, GateState, Policies, StageName, Verifications, is_marked};
use konfidence_sdk_core::promotion::awaits_clearance;

use self::metrics::PolicyMetrics;
use super::parts::Explained;
use super::{Assemble, Context, Entry, Parts};
use crate::arguments::namespace_name;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("policy", "Holds Stages to their gates, and verifies rollouts").on_in_dev();

#[derive(clap::Args, Debug, Default)]
#[allow(clippy::struct_field_names, reason = "they are the names of the flags")]
struct Flags {
    /// Policy: the servers that checks may name, separated by commas
    #[arg(long, env = "KONFIDENCE_CHECK_SERVERS", value_name = "NAME=URL", value_delimiter = ',')]
    check_servers: Vec<NamedServer>,

    /// Policy: let checks call the Services of pushed applications
    #[arg(long, env = "KONFIDENCE_CHECK_SERVICES", value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_value = "false", default_missing_value = "true", action = clap::ArgAction::Set)]
    check_services: bool,

    /// Policy: a folder with ca.crt, and for each server a file of its name with a bearer token or with headers
    #[arg(long, env = "KONFIDENCE_CHECK_CREDENTIALS", value_name = "PATH", value_parser = folder)]
    check_credentials: Option<PathBuf>,

    /// Policy: namespace of the templates of Jobs [default: that of the controllers, else konfidence-system]
    #[arg(long, env = "KONFIDENCE_CHECK_NAMESPACE", value_name = "NAME", value_parser = namespace_name)]
    check_namespace: Option<String>,
}

pub(super) fn folder(text: &str) -> Result<PathBuf, &'static str> {
    Some(PathBuf::from(text)).filter(|path| path.is_dir()).ok_or("there is no such folder")
}

impl Flags {
    fn checks(&self, context: &Context) -> Checks {
        let namespace = self.check_namespace.as_deref().or(context.namespace.as_deref()).unwrap_or("konfidence-system");
        let outgoing = HttpOutgoing::new(self.check_servers.clone(), Vec::new(), self.check_credentials.clone())
            .reaching_services(self.check_services);
        Checks::new(Arc::new(outgoing), namespace)
    }
}

impl super::Flags {
    /// Returns what the flags `--check-*` describe, which an agent has too.
    pub(super) fn checks(&self, context: &Context) -> Checks {
        self.of::<Flags>().map(|flags| flags.checks(context)).unwrap_or_default()
    }
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let (checks, metrics) = (self.checks(context), Arc::new(context.metrics.registry.add(PolicyMetrics::register)));

        parts.run(Controller::new(Verifications::new(checks.clone())).observed_by(metrics.clone()));
        parts.run(
            Controller::new(Policies::new(checks))
                .observed_by(metrics.clone())
                .on_change(move |change| metrics.count_policies(change)),
        );
        parts.explain_conditions::<StagePolicy>(ENTRY, |policy| {
            let target = &policy.spec.target;
            let stages =
                if target.stages.is_empty() { String::new() } else { format!("{} in ", target.stages.join(", ")) };
            let teams = match (&target.team, &target.except_teams[..]) {
                (Some(team), _) => format!(", for the team {team}"),
                (None, []) => String::new(),
                (None, excepted) => format!(", except for the teams {}", excepted.join(", ")),
            };
            format!("covers {stages}the landscape {}{teams}", target.landscape)
        });
        parts.explain(gates_of_policy);
        parts.explain(record);
        parts.explain(stage);
        parts.explain(config);
        parts.explain(promotion);
    }
}

async fn record(store: KubeStore, _: Arc<dyn Clock>, key: Key<GateRecord>) -> Explained {
    Ok(store.get(&key).await?.map(|record| {
        let (object, spec) = (ObjectRef::of(&*record), &record.spec);
        let text = format!(
            "{object}: {:?} of {} for {} in {}: {}",
            spec.type_, spec.author.name, spec.vector, spec.stage, spec.reason
        );
        Fact::new("record", FactState::Done, text.trim_end_matches([':', ' ']))
            .object(object)
            .detail("stage", &*spec.stage)
    }))
}

fn below_root(facts: impl IntoIterator<Item = Fact>) -> Fact {
    Fact::new("policies", FactState::Note, "policies").with(facts)
}

/// Shows the gates of a policy as the first of its Stages has them.
async fn gates_of_policy(store: KubeStore, clock: Arc<dyn Clock>, key: Key<StagePolicy>) -> Explained {
    let Some(policy) = store.get(&key).await? else { return Ok(None) };
    let (policies, mut target) = (Policies::over(store).with_clock(clock), policy.spec.target.clone());
    let Some((first, _)) = policies.stages_of(key.namespace(), &target).await?.into_iter().next() else {
        return Ok(None);
    };
    target.stages = vec![first.name];
    let stages = policies.overview_of(key.namespace(), &target).await?;
    Ok(stages.into_iter().find(|it| it.policies.iter().any(|name| name == key.name())).map(|mut stage| {
        stage.gates.retain(|gate| gate.policy == key.name());
        (stage.promotions, stage.holding_traffic, stage.rollout) = Default::default();
        stage.policies = vec![key.name().into()];
        below_root(stage.facts())
    }))
}

async fn stage(store: KubeStore, clock: Arc<dyn Clock>, key: Key<Stage>) -> Explained {
    if !store.get(&key).await?.is_some_and(|stage| is_marked(&stage)) {
        return Ok(None);
    }
    let labels =
        store.get(&Key::<Namespace>::cluster(key.namespace())).await?.map(|it| it.labels().clone()).unwrap_or_default();
    let Some((project, landscape)) = labels.get(label::PARENT).zip(labels.get(label::LANDSCAPE)) else {
        return Ok(None);
    };
    Ok(Some(below_root(
        Policies::over(store).with_clock(clock).gates(&StageName::new(project, landscape, key.name())).await?.facts(),
    )))
}

async fn config(store: KubeStore, clock: Arc<dyn Clock>, key: Key<VectorPromotionConfig>) -> Explained {
    let Ok(Some(config)) = store.get(&key).await else { return Ok(None) };
    let target = StageName::new(key.namespace(), &config.spec.target.landscape, &config.spec.target.name);
    let policies = Policies::over(store).with_clock(clock);
    // Promotion explains a target that does not resolve.
    if !policies.stage(&target).await.is_ok_and(|stage| is_marked(&stage)) {
        return Ok(None);
    }
    Ok(Some(below_root(policies.gates(&target).await?.facts())))
}

async fn promotion(store: KubeStore, clock: Arc<dyn Clock>, key: Key<VectorPromotion>) -> Explained {
    let Some(promotion) = store.get(&key).await.ok().flatten().filter(|it| awaits_clearance(it)) else {
        return Ok(None);
    };
    let gates = Policies::over(store).with_clock(clock).gates(&StageName::target_of(&promotion)).await?;
    Ok(Some(below_root(gates.of_promotion(key.name()).iter().map(GateState::fact))))
}
