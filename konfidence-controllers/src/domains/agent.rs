//! The domain `agent`. With it, the domains beside it work on the objects of a hub; [`crate::agent`] runs them.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use konfidence_kube::process::Controller;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::store::{Key, ObjectRef, ObjectStore};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::cluster::Anchor;
use konfidence_sdk::types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_sdk_core::kernel::{Domain, Fact, FactState, StoreOver};
use konfidence_sdk_core::policy::Readings;
use konfidence_sdk_delivery::remote::{Keeper, Tethered};

use super::{Assemble, Context, Entry, Parts};
use crate::arguments::{namespace_name, path};

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("agent", "Runs delivery, the deployers and the checks here, for the Stages of a hub")
        .accepting_namespaces();

#[derive(clap::Args, Debug, Default)]
pub(crate) struct Flags {
    /// Agent: the name under which this cluster has joined the hub
    #[arg(long, env = "KONFIDENCE_AGENT_CLUSTER", value_name = "NAME", value_parser = namespace_name)]
    pub(crate) agent_cluster: Option<String>,

    /// Agent: the kubeconfig of the hub, whose context has the namespace of the hub's controllers
    #[arg(long, env = "KONFIDENCE_HUB_KUBECONFIG", value_name = "PATH", value_parser = path)]
    pub(crate) hub_kubeconfig: Option<PathBuf>,
}

/// What the domains of an agent share.
#[derive(Clone, Default)]
pub(crate) struct Agent {
    pub(crate) cluster: String,
    /// Whether its hub is the stand-in for the Stages that were rolled back in this cluster.
    pub(crate) stands_in: bool,
    /// The store of its own domain, once that runs.
    pub(crate) store: Arc<OnceLock<KubeStore>>,
}

impl Context {
    /// Returns `controller` as it is, or in an agent with the store that shows it the hub's Stages.
    pub(super) fn tethered<D>(&self, controller: Controller<D>) -> Controller<D>
    where
        D: Domain<Store: StoreOver<Tethered<KubeStore>>>,
    {
        let Some(Agent { cluster, stands_in, .. }) = self.agent.clone() else { return controller };
        controller.through(move |store| {
            // This starts their caches, whose watches all domains share. Otherwise each pass would read the hub.
            drop((store.changes::<Stage>(), store.changes::<VectorDeployment>(), store.changes::<Anchor>()));
            drop(store.changes::<DeploymentTarget>());
            D::Store::over(if stands_in {
                Tethered::to_stand_in(store, &cluster)
            } else {
                Tethered::to_hub(store, &cluster)
            })
        })
    }
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let Agent { cluster, stands_in, store } = context.agent.clone().unwrap_or_default();
        let keeper = if stands_in { Keeper::of_stand_in(&cluster) } else { Keeper::new(&cluster) };
        parts.run(Controller::new(keeper).beside(async move |own, _| _ = store.set(own)));
        parts.run(context.tethered(Controller::new(Readings::new(context.flags.checks(context)))));
        parts.explain(|store, _, key: Key<Anchor>| async move { Ok(store.get(&key).await?.map(|it| explain(&it))) });
    }
}

fn explain(anchor: &Anchor) -> Fact {
    let (object, spec) = (ObjectRef::of(anchor), &anchor.spec);
    let (state, text) = match &spec.uid {
        None => (FactState::Done, "it owns the objects of one of its vectors"),
        Some(_) if !spec.rollbacks.is_empty() => {
            (FactState::Blocked, "it was rolled back in this cluster, and is held; `konfidence status` shows its state")
        }
        Some(_) if spec.orphaned => (
            FactState::Blocked,
            "the hub no longer has it for this cluster; restore it there, or delete this anchor to remove its route and \
             its vectors",
        ),
        Some(_) if spec.held_since.is_some() => {
            (FactState::Blocked, "it is held; `konfidence explain` on the hub says why")
        }
        Some(_) => (FactState::Done, "the agent follows it"),
    };
    Fact::new("anchor", state, format!("{object} stands for the Stage {}: {text}", spec.stage))
        .object(object)
        .detail("cluster", &*spec.cluster)
}
