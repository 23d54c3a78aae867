//! Both reconcilers on a store and a registry in memory, in virtual time.

use std::io::Read;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use futures::executor::block_on;
use jiff::SignedDuration;
use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::event::RecordedEvents;
use konfidence_sdk_core::kernel::{Reconciler, Runner, fixture};
use konfidence_sdk_core::registry::{
    Access, Artifact, Digest, FakeCryptography, Location, MemoryRegistry, RegistryExt, media_type,
};
use konfidence_sdk_core::store::{Key, MemoryStore, Object, ObjectStore, Patch, Query, Version};
use konfidence_types::pipeline::{Conditions, Order, Preparation, Product, Registry};
use serde_json::{Value, json};

use crate::access::repository;
use crate::{ClusterProbe, Helm, Orders, PipelineSettings, Platform, Ports, ProbeError, Release};

pub(crate) const SOURCE: &str = "oci://registry.example/sources/till";
pub(crate) const SETTINGS: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: till}}";

/// Stands in for Helm and for the probe of Clusters.
#[derive(Default)]
pub(crate) struct Outside {
    pub(crate) releases: Mutex<Vec<Release>>,
    pub(crate) outage: Mutex<Option<ProbeError>>,
}

#[async_trait]
impl Helm for Outside {
    async fn template(&self, release: &Release) -> Result<String, String> {
        let mut releases = self.releases.lock().unwrap();
        releases.push(release.clone());
        if let Some(password) = release.values["password"].as_str() {
            let password = password.replace("random", &releases.len().to_string());
            return Ok(format!(
                "{{apiVersion: v1, kind: Secret, metadata: {{name: db}}, stringData: {{a: '{password}'}}}}"
            ));
        }
        if release.values["random"] == true {
            return Ok(format!("{SETTINGS} # {}", releases.len()));
        }
        release.values["fails"].as_str().map_or(Ok(SETTINGS.into()), |message| Err(message.into()))
    }
}

#[async_trait]
impl ClusterProbe for Outside {
    async fn probe(&self, kubeconfig: &[u8]) -> Result<String, ProbeError> {
        self.outage.lock().unwrap().clone().map_or(Ok(String::from_utf8_lossy(kubeconfig).into()), Err)
    }
}

/// Packs files under any names, also those that the library would refuse.
pub(crate) fn archive(files: &[(&str, &str)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    for (name, text) in files {
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_size(text.len() as u64);
        header.set_cksum();
        archive.append(&header, text.as_bytes()).unwrap();
    }
    archive.into_inner().unwrap().finish().unwrap()
}

pub(crate) fn key<K>(name: &str) -> Key<K> {
    name.split_once('/').map_or_else(|| Key::new("bakery", name), |(namespace, name)| Key::new(namespace, name))
}

pub(crate) struct Bakery {
    pub(crate) store: MemoryStore,
    pub(crate) registry: MemoryRegistry,
    pub(crate) outside: Arc<Outside>,
    pub(crate) events: RecordedEvents,
    pub(crate) ports: Ports,
    pub(crate) clock: ManualClock,
    runners: (Runner<'static, Orders>, Runner<'static, Platform>),
}

impl Bakery {
    /// Returns a cluster with the default Registry, and the Product `till` of one ConfigMap.
    pub(crate) fn new() -> Self {
        let clock = ManualClock::new("2026-03-02T05:00:00Z".parse().unwrap());
        let (store, registry) = (MemoryStore::with_clock(Arc::new(clock.clone())), MemoryRegistry::new());
        let (outside, events) = (Arc::<Outside>::default(), RecordedEvents::default());
        let ports =
            Ports::new(PipelineSettings::default(), Arc::new(registry.clone()), Arc::new(FakeCryptography::default()));
        let (time, sink) = (Arc::new(clock.clone()), Arc::new(events.clone()));
        let orders =
            Reconciler::over(Orders::new(ports.clone(), outside.clone()), store.clone(), time.clone(), sink.clone());
        let platform = Reconciler::over(Platform::new(ports.clone(), outside.clone()), store.clone(), time, sink);
        let runners = (
            Runner::new(Box::leak(orders.into()), store.clone()),
            Runner::new(Box::leak(platform.into()), store.clone()),
        );
        let mut bakery = Self { store, registry, outside, events, ports, clock, runners };
        bakery.publish("1.0.0", media_type::LAYER, &[("till.yaml", SETTINGS)]);
        bakery.spec::<Registry>("kokumi/in-cluster", json!({"url": "oci://registry.example/stages"}));
        bakery.spec::<Product>("till", json!({"source": {"url": SOURCE, "version": "1.0.0"}}));
        bakery.events.take();
        bakery
    }

    pub(crate) fn publish(&self, tag: &str, layer_type: &str, files: &[(&str, &str)]) -> Digest {
        let artifact = Artifact::single("application/vnd.example", layer_type, archive(files).into());
        self.registry.insert(&repository(SOURCE).unwrap(), Some(tag), &artifact)
    }

    /// Publishes `files` as a new version of the Product, and merges `spec` into it.
    pub(crate) fn release(&mut self, files: &[(&str, &str)], mut spec: Value) {
        let layer_type = if spec["render"]["helm"].is_object() { media_type::HELM_CHART } else { media_type::LAYER };
        spec["source"] = json!({"version": self.publish("next", layer_type, files).to_string()});
        self.spec::<Product>("till", spec);
    }

    pub(crate) fn settle(&mut self) {
        for _ in 0..3 {
            block_on(self.runners.1.run_until_idle()).unwrap();
            block_on(self.runners.0.run_until_idle()).unwrap();
        }
    }

    pub(crate) fn wait(&mut self, seconds: i64) {
        self.clock.advance(SignedDuration::from_secs(seconds));
        self.settle();
    }

    /// Creates an object or merges into it, and lets the reconcilers come to rest.
    pub(crate) fn apply<K: Object>(&mut self, name: &str, mut object: Value) {
        let key = key::<K>(name);
        if let Some(stored) = self.find::<K>(name) {
            block_on(self.store.patch(&key, &Patch::new(Version::of(&*stored), object))).unwrap();
        } else {
            (object["metadata"]["namespace"], object["metadata"]["name"]) = (key.namespace().into(), key.name().into());
            block_on(self.store.create(&serde_json::from_value::<K>(object).unwrap())).unwrap();
        }
        self.settle();
    }

    pub(crate) fn spec<K: Object>(&mut self, name: &str, spec: Value) {
        self.apply::<K>(name, Value::from_iter([("spec", spec)]));
    }

    /// Creates or changes an Order, by default of the Product `till`.
    pub(crate) fn order(&mut self, name: &str, mut spec: Value) {
        if self.find::<Order>(name).is_none() {
            spec["environmentRef"] = json!({"name": "lab"});
            spec["productRef"] = json!({"name": spec["productRef"].as_str().unwrap_or("till")});
        }
        self.spec::<Order>(name, spec);
    }

    pub(crate) fn delete<K: Object>(&mut self, name: &str) {
        fixture::delete(&self.store, &key::<K>(name));
        self.settle();
    }

    pub(crate) fn find<K: Object>(&self, name: &str) -> Option<Arc<K>> {
        block_on(self.store.get(&key(name))).unwrap()
    }

    pub(crate) fn get<K: Object>(&self, name: &str) -> Arc<K> {
        self.find(name).unwrap()
    }

    /// Asserts the reason of `Ready`, and a part of its message.
    #[track_caller]
    pub(crate) fn assert_ready<K: Object + Conditions>(&self, name: &str, reason: &str, part: &str) {
        let object = self.get::<K>(name);
        let ready = object.condition("Ready").unwrap();
        assert!(ready.reason == reason && ready.message.contains(part), "{name}: {}: {}", ready.reason, ready.message);
    }

    /// Returns the Preparations of an Order, oldest first.
    pub(crate) fn preparations(&self, order: &str) -> Vec<Arc<Preparation>> {
        let mut all = block_on(self.store.list(&Query::<Preparation>::all())).unwrap().items;
        all.retain(|preparation| preparation.spec.order_name == order);
        all.sort_by_key(|preparation| preparation.spec.sequence);
        all
    }

    pub(crate) fn newest(&self, order: &str) -> Arc<Preparation> {
        self.preparations(order).pop().unwrap()
    }

    pub(crate) fn location(&self, order: &str) -> Location {
        Location::new(repository(&self.newest(order).spec.artifact.oci_ref).unwrap(), Access::default())
    }

    /// Returns the names and texts of the files in the newest artifact of an Order.
    pub(crate) fn rendered(&self, order: &str) -> Vec<(String, String)> {
        let (at, digest) = (self.location(order), self.newest(order).spec.artifact.digest.parse::<Digest>().unwrap());
        let (_, manifest) = block_on(self.registry.read_manifest(&at, &digest.into())).unwrap();
        assert_eq!(manifest.artifact_type.as_deref(), Some("application/vnd.kokumi.rendered.v1"));
        let layer = block_on(self.registry.read_blob(&at, &manifest.layers[0])).unwrap();
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(&layer[..]));
        let file = |entry: std::io::Result<tar::Entry<'_, _>>| {
            let (mut entry, mut text) = (entry.unwrap(), String::new());
            entry.read_to_string(&mut text).unwrap();
            (entry.path().unwrap().display().to_string(), text)
        };
        archive.entries().unwrap().map(file).collect()
    }
}
