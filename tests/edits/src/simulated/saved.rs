//! A simulated stage between two writes, so that a later release of Konfidence can take it from there.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::clock::ManualClock;
use konfidence_sdk::store::{MemoryStore, Namespace};
use konfidence_sdk_core::store::engine::{self, Collection, Engine, Options};
use konfidence_sdk_sim::internal::fixture::text;
use konfidence_types::delivery::{DeploymentTarget, StageVersion, VectorActivation, VectorDeployment};
use konfidence_types::deployer::{HelmRelease, Kustomization, OciRepository};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cluster::Cluster;
use super::flux::Flux;
use super::{Around, Simulated, pushing};
use crate::App;

/// All of a simulated stage but its registry, which the same pushes fill again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Saved {
    /// The versions that have been pushed.
    pub pushed: Vec<App>,
    /// The stored objects, by their plural.
    stored: BTreeMap<String, Vec<Value>>,
    revision: u64,
    cluster: Cluster,
    flux: Flux,
}

fn collections(store: &MemoryStore) -> [Collection; 14] {
    [
        store.collection::<Namespace>(),
        store.collection::<ConfigMap>(),
        store.collection::<Landscape>(),
        store.collection::<VectorTemplate>(),
        store.collection::<VectorPromotionConfig>(),
        store.collection::<VectorPromotion>(),
        store.collection::<Stage>(),
        store.collection::<StageVersion>(),
        store.collection::<VectorDeployment>(),
        store.collection::<VectorActivation>(),
        store.collection::<DeploymentTarget>(),
        store.collection::<OciRepository>(),
        store.collection::<Kustomization>(),
        store.collection::<HelmRelease>(),
    ]
}

/// Returns the names of the fields and variants that say where the attempt and the return of a record are.
fn phase_of(record: &Value) -> String {
    let names = |value: &Value| -> Vec<String> {
        let fields = value.as_object().into_iter().flatten().filter(|(_, field)| !field.is_null() && **field != false);
        fields.map(|(name, _)| name.clone()).chain(value.as_str().map(str::to_owned)).collect()
    };
    let attempt = &record["attempt"];
    let flags = names(attempt).into_iter().filter(|name| name.starts_with("is"));
    let returning = [&record["comeback"], &record["returning"]].into_iter().flat_map(names);
    let way = [&record["installed"]["way"]].into_iter().filter(|_| attempt.is_null()).flat_map(names);
    names(&attempt["phase"]).into_iter().chain(flags).chain(way).chain(returning).collect::<Vec<_>>().join(" ")
}

impl Around {
    pub(super) fn save_if_new(&mut self, store: &MemoryStore) {
        let (Some(saved), Some(app)) = (&mut self.saved, self.pushed.last()) else { return };
        let maps = store.collection::<ConfigMap>().list(None).items;
        let Some(record) = maps.first().and_then(|map| text(&map.json()["data"]["record.json"]).parse().ok()) else {
            return;
        };
        saved.entry(format!("{:?} {}", app.form, phase_of(&record))).or_insert_with(|| {
            let of_kind = |kind: &Collection| {
                (kind.resource().plural.to_string(), kind.list(None).items.iter().map(|it| it.json().clone()).collect())
            };
            Saved {
                pushed: self.pushed.clone(),
                stored: collections(store).iter().map(of_kind).collect(),
                revision: store.engine().revision(),
                cluster: self.cluster.clone(),
                flux: self.flux.clone(),
            }
        });
    }
}

impl Simulated {
    /// Runs `action`, and returns the first state with each phase that the record has had meanwhile.
    pub fn saving(&mut self, action: impl FnOnce(&mut Self)) -> BTreeMap<String, Saved> {
        self.around().saved = Some(BTreeMap::new());
        action(self);
        self.around().saved.take().unwrap()
    }

    /// Starts the controllers on a saved stage.
    pub fn resume_from(mut saved: Saved) -> Self {
        let namespace = text(&saved.stored["stages"][0]["metadata"]["namespace"]).to_owned();
        let clock = ManualClock::new(saved.cluster.now);
        let of_kind = |kind: &Collection| (kind.resource(), saved.stored.remove(&*kind.resource().plural).unwrap());
        let resources = collections(&MemoryStore::new()).iter().map(of_kind).collect();
        // The uids of the first run came from the seed 0.
        let options = Options { entropy: engine::seeded(1), ..Options::new(Arc::new(clock.clone())) };
        let engine = Engine::holding(options, engine::Saved { revision: saved.revision, resources }).unwrap();
        let around =
            Around { cluster: saved.cluster, flux: saved.flux, pushed: saved.pushed.clone(), ..Around::default() };
        let mut stage = Self::over(MemoryStore::over(engine), clock, &namespace, saved.pushed[0].is_shared, around);
        for app in &saved.pushed {
            pushing::push(app, &namespace, &stage.registry, &mut stage.around().flux);
        }
        stage.mirror();
        stage
    }
}
