//! One controller with its ports, and what users do around it.

use std::sync::{Arc, Mutex};

use futures::channel::oneshot;
use futures::executor::block_on;
use futures::{FutureExt, future};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::event::RecordedEvents;
use konfidence_sdk_core::kernel::{Reconciler, Runner, fixture};
pub(super) use konfidence_sdk_core::registry::memory::{Request, Verb};
use konfidence_sdk_core::registry::vector::{self, StoredVector, Vector};
use konfidence_sdk_core::registry::{Access, Digest, FakeCryptography, MemoryRegistry, Reference, Repository};
use konfidence_sdk_core::store::{Key, MemoryStore, ObjectStore, RecordingStore};
use konfidence_types::{VectorTemplate, annotation};
pub(super) use serde_json::{Value, json};

use crate::{Assembly, AssemblySettings};

pub(super) const HOST: &str = "r.example";
pub(super) const TARGET: &str = "r.example/shop/vector";
/// The version of a vector that is reserved before any time passes.
pub(super) const FIRST: &str = "2026.7.27-063052007Z";

#[derive(Default)]
struct Held {
    holds: Option<fn(&Request) -> bool>,
    waiting: Vec<oneshot::Sender<()>>,
}

pub(super) struct World {
    pub(super) store: MemoryStore,
    pub(super) recorded: RecordingStore<MemoryStore>,
    pub(super) registry: MemoryRegistry,
    pub(super) clock: ManualClock,
    pub(super) events: RecordedEvents,
    held: Arc<Mutex<Held>>,
    pub(super) process: Option<(Assembly, Runner<'static, Assembly>)>,
}

pub(super) fn key(name: &str) -> Key<VectorTemplate> {
    name.split_once('/').map_or_else(|| Key::new("shop", name), |(namespace, name)| Key::new(namespace, name))
}

pub(super) fn repository(text: &str) -> Repository {
    text.parse::<Reference>().unwrap().repository()
}

/// Returns `components` of a spec. `web:1` stands for `r.example/shop/web:1`.
pub(super) fn components(names: &[&str]) -> Value {
    names.iter().map(|name| json!({"name": whole(name)})).collect()
}

fn whole(name: &str) -> String {
    if name.contains('/') { name.to_owned() } else { format!("{HOST}/shop/{name}") }
}

impl World {
    /// Returns a world with the images `web:latest` and `cart:latest`, and no template.
    pub(super) fn new() -> Self {
        let clock = ManualClock::new("2026-07-27T06:30:52.007Z".parse::<Timestamp>().unwrap());
        let store = MemoryStore::with_clock(Arc::new(clock.clone()));
        let (recorded, (registry, events, held)) = (RecordingStore::new(store.clone()), Default::default());
        let mut world = Self { store, recorded, registry, clock, events, held, process: None };
        world.push("web:latest", "web 1");
        world.push("cart:latest", "cart 1");
        world.restart(AssemblySettings::default());
        world
    }

    /// Returns a world in which the template `dev` has published both images, and forgets its events and requests.
    pub(super) fn published() -> Self {
        let mut world = Self::new();
        world.template("dev", json!({}));
        assert_eq!(world.version("dev"), FIRST);
        world.forget();
        world
    }

    pub(super) fn forget(&self) {
        drop((self.events.take(), self.registry.take_requests(), self.recorded.take()));
    }

    pub(super) fn restart(&mut self, settings: AssemblySettings) {
        let held = Arc::clone(&self.held);
        let registry = self.registry.gated(move |request| {
            let mut held = held.lock().unwrap();
            if !held.holds.is_some_and(|holds| holds(request)) {
                return future::ready(None).boxed();
            }
            let (sender, turn) = oneshot::channel();
            held.waiting.push(sender);
            turn.map(|_| None).boxed()
        });
        let assembly = Assembly::new(Arc::new(registry), Arc::new(FakeCryptography::default()), settings);
        let (clock, events) = (Arc::new(self.clock.clone()), Arc::new(self.events.clone()));
        let reconciler = Box::leak(Box::new(Reconciler::over(assembly.clone(), self.recorded.clone(), clock, events)));
        self.process = Some((assembly, Runner::new(reconciler, self.store.clone())));
    }

    pub(super) fn assembly(&self) -> &Assembly {
        &self.process.as_ref().unwrap().0
    }

    /// Lets the requests hang for which `holds` is true.
    pub(super) fn hang(&self, holds: fn(&Request) -> bool) {
        self.held.lock().unwrap().holds = Some(holds);
    }

    pub(super) fn release(&mut self) {
        *self.held.lock().unwrap() = Held::default();
        self.run();
    }

    /// Runs until nothing is left to do at the present time.
    pub(super) fn run(&mut self) {
        let runner = &mut self.process.as_mut().unwrap().1;
        block_on(runner.run_until_idle()).unwrap();
        while runner.changed().now_or_never().is_some() {
            block_on(runner.run_until_idle()).unwrap();
        }
    }

    pub(super) fn wait(&mut self, seconds: i64) {
        fixture::pass_time(&self.clock.clone(), seconds, || {
            self.run();
            self.process.as_ref().unwrap().1.wake_up()
        });
    }

    pub(super) fn push(&self, image: &str, content: &str) -> Digest {
        let reference: Reference = whole(image).parse().unwrap();
        self.registry.insert_image(&reference.repository(), &reference.tag().unwrap(), content)
    }

    /// Stores the vector `like` under another reference, and returns its digest.
    pub(super) fn plant(&self, reference: &str, like: &StoredVector) -> Digest {
        let reference: Reference = reference.parse().unwrap();
        let vector = Vector::new(&reference, reference.version().unwrap(), like.vector.content.clone());
        self.registry.insert(&reference.repository(), reference.version(), &vector.encode(Timestamp::UNIX_EPOCH))
    }

    /// Creates an assembled template of both images that does not settle, with `spec` merged into its spec.
    pub(super) fn template(&mut self, name: &str, spec: Value) {
        let mut object = json!({});
        object["spec"] = spec;
        self.create(name, &object);
    }

    pub(super) fn create(&mut self, name: &str, merge: &Value) {
        let (key, target) = (key(name), if name == "dev" { TARGET.to_owned() } else { format!("{TARGET}-{name}") });
        let mut object = json!({
            "metadata": {"namespace": key.namespace(), "name": key.name(), "annotations": {annotation::MODE: "assemble"}},
            "spec": {"uploadTarget": target, "components": components(&["web:latest", "cart:latest"]), "settle": "0s"},
        });
        json_patch::merge(&mut object, merge);
        self.store.insert_raw::<VectorTemplate>(object).unwrap();
        self.run();
    }

    pub(super) fn change(&mut self, name: &str, merge: Value) {
        fixture::patch(&self.store, &key(name), merge);
        self.run();
    }

    pub(super) fn annotate(&mut self, name: &str, annotation: &str, value: Option<&str>) {
        self.change(name, json!({"metadata": {"annotations": {annotation: value}}}));
    }

    pub(super) fn delete(&mut self, name: &str) {
        fixture::delete(&self.store, &key(name));
    }

    /// Creates or replaces a Secret with one key.
    pub(super) fn secret(&self, name: &str, field: &str, value: &str) {
        let key = Key::<Secret>::new(key(name).namespace(), key(name).name());
        if block_on(self.store.get(&key)).unwrap().is_some() {
            fixture::delete(&self.store, &key);
        }
        let data = json!({field: k8s_openapi::ByteString(value.into())});
        let secret = json!({"metadata": {"namespace": key.namespace(), "name": key.name()}, "data": data});
        self.store.insert_raw::<Secret>(secret).unwrap();
    }

    pub(super) fn get(&self, name: &str) -> Arc<VectorTemplate> {
        block_on(self.store.get(&key(name))).unwrap().unwrap()
    }

    pub(super) fn status(&self, name: &str) -> Value {
        json!(self.get(name).status)
    }

    pub(super) fn record(&self, name: &str) -> Value {
        serde_json::from_str(&self.get(name).metadata.annotations.as_ref().unwrap()[annotation::ASSEMBLY]).unwrap()
    }

    /// Returns `Ready` as `Reason: message`, or an empty text.
    pub(super) fn ready(&self, name: &str) -> String {
        let status = self.get(name).status.clone().unwrap_or_default();
        status.conditions.first().map(|ready| format!("{}: {}", ready.reason, ready.message)).unwrap_or_default()
    }

    /// Returns the version of `latestVector`, or an empty text.
    pub(super) fn version(&self, name: &str) -> String {
        self.status(name)["latestVector"].as_str().unwrap_or_default().rsplit(':').next().unwrap().to_owned()
    }

    pub(super) fn vector(&self, name: &str) -> StoredVector {
        let reference = self.status(name)["latestVector"].as_str().unwrap().parse().unwrap();
        block_on(vector::read(&self.registry.direct(), &Access::default(), &reference)).unwrap()
    }

    /// Returns the components of the published vector as `name:version`.
    pub(super) fn versions(&self, name: &str) -> Vec<String> {
        self.vector(name).vector.content.components.iter().map(|it| format!("{}:{}", it.name, it.version)).collect()
    }

    pub(super) fn digest(&self, name: &str, component: &str) -> Digest {
        self.vector(name).vector.content.component(component).unwrap().digest
    }

    /// Returns the number of vectors in the target of `dev`.
    pub(super) fn vectors(&self) -> usize {
        self.registry.tagged(&repository(TARGET)).len()
    }

    /// Returns the number of requests of `verb` since the last call.
    pub(super) fn count(&self, verb: Verb) -> usize {
        self.registry.take_requests().iter().filter(|request| request.verb == verb).count()
    }

    /// Returns the reasons of the events since the last call.
    pub(super) fn reasons(&self) -> Vec<&'static str> {
        self.events.take().iter().map(|event| event.reason).collect()
    }
}
