//! A world whose Stage `prod` is updated in place, with a list of what the stand-in for Flux applies.
//!
//! `tests/node` shows the same releases with the real Flux.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::application::Object as Rendered;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::registry::{Artifact, Bytes, Descriptor, Digest, Manifest, MemoryRegistry, Reference};
use konfidence_sdk::store::{Namespace, Object};
use konfidence_sdk_application::format::{ARTIFACT, CONFIG};
use konfidence_sdk_core::registry::archive;
use konfidence_sdk_core::registry::vector::{Component, Content, Format, Vector};
use konfidence_sdk_deployer::VectorSource;
use konfidence_sdk_sim::internal::flux::{self, Outcome};
use konfidence_types::VectorTemplate;
use konfidence_types::delivery::{APPLICATION_TYPE, DeploymentTarget};
use konfidence_types::deployer::{HelmRelease, Kustomization, OciRepository};
use konfidence_types::label::KEEP;

use super::cluster::Cluster;
use super::pods::Pods;
use crate::releases::world::*;

pub(super) struct Landscape {
    pub(super) world: World,
    registry: MemoryRegistry,
    /// The version of each artifact, by the name of its source.
    versions: BTreeMap<String, u32>,
    /// What Flux has applied, such as `2 stores`, `2 migration-1`, `2 all`, `2 all for copy0002` or `2 chart without hooks`.
    applied: Vec<String>,
    /// What fails when it is applied, and what never ends.
    pub(super) failing: &'static str,
    pub(super) hanging: &'static str,
    pub(super) pods: Pods,
    /// Whether the controllers are killed after every write, once the Stage asks for another version than 1.
    pub(super) kills: bool,
    /// The objects of the next push as YAML, and those of each version.
    pub(super) files: String,
    objects: BTreeMap<u32, Vec<Value>>,
    /// The Job of the first migration of the next push.
    pub(super) migration: Option<String>,
    pub(super) cluster: Arc<Cluster>,
}

pub(super) const MIGRATING: &str = "migrations: [first, second]";

pub(super) fn chart(version: u32, release: &str) -> String {
    let digest = Digest::of(version.to_string().as_bytes());
    format!(
        "chart: {{digest: '{digest}', release: {release}, values: {{}}, secrets: {{}}, patches: [], appliesOnServer: false}}"
    )
}

impl Landscape {
    pub(super) fn new() -> Self {
        let (mut world, registry) = (World::new(), MemoryRegistry::new());
        world.down = vec!["deployer"];
        world.vectors =
            Some(VectorSource::new(Arc::new(registry.clone()), vec!["registry.example/bakery".parse().unwrap()]));
        world.write::<Namespace>(&world.namespace, json!({"metadata": {"labels": {KEEP: "true"}}}));
        world.write::<DeploymentTarget>(
            "own",
            json!({"spec": {"type": APPLICATION_TYPE, "connection": {"type": "local"}}}),
        );
        for template in ["test", "prod"] {
            world.write::<VectorTemplate>(template, yaml("spec: {uploadTarget: registry.example/bakery/vector}"));
        }
        world.restart();
        Self {
            world,
            registry,
            versions: BTreeMap::new(),
            applied: Vec::new(),
            failing: "",
            hanging: "",
            pods: Pods::default(),
            kills: false,
            files: String::new(),
            objects: BTreeMap::new(),
            migration: None,
            cluster: Arc::default(),
        }
    }

    /// Returns one that runs version 1 of plain manifests.
    pub(super) fn running() -> Self {
        let mut landscape = Self::new();
        assert_eq!(landscape.push(1, ""), ["1 all"]);
        landscape
    }

    /// Releases a version whose plan has these fields, and returns what Flux applies within a minute.
    pub(super) fn push(&mut self, version: u32, fields: &str) -> Vec<String> {
        self.push_to("prod", version, fields)
    }

    pub(super) fn push_to(&mut self, stage: &str, version: u32, fields: &str) -> Vec<String> {
        let mut plan =
            yaml(&format!("namespace: {}, timeout: 5m, images: [], migrations: [], kept: []", self.world.namespace));
        json_patch::merge(&mut plan, &yaml(fields));
        let (tag, [repository, vectors]) = (
            version.to_string(),
            ["application", "vector"].map(|it| format!("registry.example/bakery/{it}").parse::<Reference>().unwrap()),
        );
        let objects: Vec<_> =
            Rendered::parse_all(&self.files, "").unwrap().iter().map(|it| it.json().clone()).collect();
        let text = objects.iter().map(Value::to_string).collect::<Vec<_>>().join("\n---\n");
        let mut files = vec![(format!("{stage}/all/objects.yaml"), text), ("version".into(), tag.clone())];
        files.extend(self.migration.clone().map(|job| (format!("{stage}/migration-1/objects.yaml"), job)));
        #[expect(clippy::default_trait_access, reason = "the tests do not depend on the crate of that type")]
        let layer = Bytes::from(archive::pack(files, archive::Owner::Blank, Default::default()).unwrap());
        let config = Bytes::from(json!({"stages": {stage: plan}}).to_string());
        self.objects.insert(version, objects);
        let manifest =
            Manifest::new(Some(ARTIFACT), Descriptor::of(CONFIG, &config), vec![Descriptor::of("any/any", &layer)]);
        let application = Artifact::new(&manifest, vec![config, layer]);
        for digest in
            [self.registry.insert(&repository.repository(), Some(&tag), &application), Digest::of(tag.as_bytes())]
        {
            self.versions.insert(format!("konfidence-{:.12}", digest.hex()), version);
        }
        let component =
            Component::plain("application", &tag, repository.repository(), &application.manifest, &manifest);
        let vector = Vector::new(&vectors, &tag, Content::new(Format::Oci, vec![component], None));
        self.registry.insert(&vectors.repository(), Some(&tag), &vector.encode(Timestamp::UNIX_EPOCH));
        block_on(self.world.promotions.publish(&self.world.key(stage), &format!("{vectors}:{tag}"))).unwrap();
        self.wait(60)
    }

    /// Returns what Flux applies meanwhile.
    pub(super) fn wait(&mut self, seconds: i64) -> Vec<String> {
        let end = self.world.clock.now() + SignedDuration::from_secs(seconds);
        loop {
            if self.kills && !self.world.get::<Stage>("prod")["spec"]["vector"].as_str().unwrap().ends_with(":1") {
                *self.world.invariants.fuse.lock().unwrap() = Some(0);
            }
            let (before, active, next) = (self.world.revision(), self.active(), self.world.round());
            if self.active() != active {
                let object =
                    [self.world.get::<Kustomization>("konfidence"), self.world.get::<HelmRelease>("konfidence")];
                let object = object.iter().find(|it| !it.is_null()).unwrap();
                let is_ready = object["status"]["conditions"][0]["status"] == "True";
                assert!(
                    is_ready && self.version_of(object) == self.active(),
                    "D33: it is active, and does not run: {object}"
                );
            }
            self.reconcile::<OciRepository>();
            self.reconcile::<Kustomization>();
            self.reconcile::<HelmRelease>();
            self.pods.prune(&self.world);
            self.cluster.run_pods();
            match next.filter(|next| *next <= end) {
                _ if before != self.world.revision() => {}
                Some(next) => self.world.clock.set(next),
                None => break self.world.clock.set(end),
            }
        }
        std::mem::take(&mut self.applied)
    }

    pub(super) fn active(&self) -> u32 {
        let stage = self.world.get::<Stage>("prod");
        stage["status"]["active"]["vector"].as_str().map_or(0, |it| it.rsplit(':').next().unwrap().parse().unwrap())
    }

    pub(super) fn ready(&self) -> String {
        self.world.condition::<Stage>("prod", "Ready")
    }

    fn version_of(&self, object: &Value) -> u32 {
        self.versions[flux::source_name(object).unwrap()]
    }

    fn reconcile<K: Object>(&mut self) {
        let sources = self.world.all::<OciRepository>();
        let is_ours = |object: &Value| !object["spec"]["serviceAccountName"].is_null();
        for object in self.world.all::<K>().into_iter().filter(is_ours).filter(flux::is_due) {
            let part = part_of(&object).filter(|_| flux::applies(&object, &sources));
            let entry = part.map(|part| format!("{} {part}", self.version_of(&object)));
            if entry.as_deref() == Some(self.hanging) {
                continue;
            }
            let is_applied = entry.is_none() || self.cluster.apply(&object, &self.objects[&self.version_of(&object)]);
            let has_failed = entry.as_deref() == Some(self.failing) || !is_applied;
            let outcome = if has_failed { Outcome::Fails("as told") } else { Outcome::Succeeds };
            if let Some(patch) = flux::reconcile(&object, &sources, outcome, self.world.clock.now()) {
                self.world.write::<K>(object["metadata"]["name"].as_str().unwrap(), patch);
            }
            if let Some(entry) = entry {
                let selected = self.pods.apply(&self.world, &object, has_failed);
                self.applied.push(selected.map_or(entry.clone(), |copy| format!("{entry} for {copy}")));
            }
        }
    }
}

/// Returns the part of a release that an object applies. A source has none.
fn part_of(object: &Value) -> Option<&str> {
    match object["spec"]["upgrade"]["disableHooks"].as_bool() {
        Some(true) => Some("chart without hooks"),
        Some(false) => Some("chart"),
        None => object["spec"]["path"].as_str()?.rsplit('/').next(),
    }
}
