//! Releases of an ordinary chart with simulated appliers and pods: single stories, and histories that a seed generates.
//!
//! `KONFIDENCE_SEEDS=0..500` chooses the seeds.

mod appliers;
mod apps;
mod histories;
mod later_stage;
mod stories;
mod workloads;

use appliers::{Applier, Tool};
use futures::executor::block_on;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::delivery::Delivery;
use konfidence_sdk::git::GitReleases;
use konfidence_sdk::kernel::{Reconciler, Runner};
use konfidence_sdk::types::Stage;
use serde_json::{Value, json};
use workloads::{Tags, Workloads};

use crate::host::FILE;
use crate::world::World;

const COMPONENTS: [&str; 5] = ["cart", "migrate", "report", "web", "worker"];

fn for_each_seed(default: &str, play: fn(u16)) {
    let seeds = std::env::var("KONFIDENCE_SEEDS").unwrap_or(default.into());
    let [first, end] = [0, 1].map(|part| seeds.split("..").nth(part).unwrap().parse::<u16>().unwrap());
    let failed = (first..end).filter(|seed| {
        std::panic::catch_unwind(|| play(*seed)).inspect_err(|_| eprintln!("that was seed {seed}\n")).is_err()
    });
    assert_eq!(failed.collect::<Vec<_>>(), [0; 0]);
}

fn tags_in(file: &str) -> Tags {
    let parsed: Value = serde_saphyr::from_str(file).unwrap();
    COMPONENTS.map(|name| (name, parsed["spec"]["values"][name].as_str().unwrap().to_owned())).into()
}

fn vector_of(tags: &Tags) -> String {
    format!("git//versions:{}", tags.iter().map(|(name, tag)| format!("{name}={tag}")).collect::<Vec<_>>().join(","))
}

fn with(tags: &Tags, changes: &[(&'static str, &str)]) -> Tags {
    tags.clone().into_iter().chain(changes.iter().map(|(name, tag)| (*name, (*tag).to_owned()))).collect()
}

/// A stage, its applier, and its workloads.
struct Shop {
    world: World,
    applier: Applier,
    workloads: Workloads,
    controllers: (Reconciler<GitReleases>, Reconciler<Delivery>),
    first: Tags,
}

impl Shop {
    /// Returns a shop in which `v1` is active. `settings` is merged into the target.
    fn new(tool: Tool, sees_pods: bool, settings: &Value) -> Self {
        let kind = match tool {
            Tool::ArgoCd => "Application",
            Tool::Kustomization => "Kustomization",
            _ => "HelmRelease",
        };
        let fields =
            COMPONENTS.map(|name| json!({"component": name, "file": FILE, "path": format!("spec.values.{name}")}));
        let mut target = json!({"observe": [format!("{kind}/shop/dev")], "fields": fields});
        json_patch::merge(&mut target, settings);
        let world = World::without_stage(&target);
        let first: Tags = COMPONENTS.map(|name| (name, "v1".to_owned())).into();
        let mut workloads = Workloads { namespace: if sees_pods { "seen" } else { "unseen" }, ..Workloads::default() };
        workloads.apply(&first, 0);
        world.create::<Stage>(&json!({"vector": vector_of(&first)}));
        let mut shop =
            Self { controllers: world.controllers(), world, applier: Applier::new(tool, &first), workloads, first };
        shop.commit(&shop.first);
        shop.wait(20);
        assert!(shop.is_ready(), "{}", shop.world.conditions());
        shop.applier.shapes.drain(..shop.applier.shapes.len() - 1);
        shop
    }

    fn now(&self) -> i64 {
        self.world.clock.now().as_second()
    }

    /// Commits tags as a person.
    fn commit(&self, tags: &Tags) {
        self.world.host.git.commit("main", FILE, &json!({"spec": {"values": tags}}).to_string());
    }

    fn in_git(&self) -> Tags {
        tags_in(&self.world.host.git.file("main", FILE).unwrap())
    }

    fn promote(&self, tags: &Tags) {
        self.world.patch::<Stage>(&json!({"spec": {"vector": vector_of(tags)}}));
    }

    /// Promotes the first versions with these changes.
    fn release(&self, changes: &[(&'static str, &str)]) {
        self.promote(&with(&self.first, changes));
    }

    fn annotate(&self, name: &str, value: Option<&str>) {
        self.world.patch::<Stage>(&json!({"metadata": {"annotations": {format!("konfidence.cloud/{name}"): value}}}));
    }

    fn is_ready(&self) -> bool {
        let stage = self.world.get::<Stage>();
        let mut conditions = stage["status"]["conditions"].as_array().into_iter().flatten();
        conditions.any(|it| {
            it["type"] == "Ready"
                && it["status"] == "True"
                && it["observedGeneration"] == stage["metadata"]["generation"]
        })
    }

    /// Returns the abort of the vector that the Stage asks for.
    fn abort(&self) -> Option<Value> {
        let stage = self.world.get::<Stage>();
        let abort: Value = stage["metadata"]["annotations"]["konfidence.cloud/aborted"].as_str()?.parse().ok()?;
        (abort["vector"] == stage["spec"]["vector"]).then_some(abort)
    }

    /// Lets ten seconds pass in the cluster, while the controllers stand still.
    fn tick_in_the_cluster(&mut self) {
        self.world.clock.advance(jiff::SignedDuration::from_secs(10));
        let now = self.now();
        self.workloads.step(now);
        self.applier.step(&self.world, &mut self.workloads, now);
        self.workloads.write(&self.world, now);
    }

    /// Lets ten seconds pass.
    fn tick(&mut self) {
        self.tick_in_the_cluster();
        let mut releases = Runner::new(&self.controllers.0, self.world.store.clone());
        let mut delivery = Runner::new(&self.controllers.1, self.world.store.clone());
        for _ in 0..3 {
            block_on(releases.run_until_idle()).unwrap();
            block_on(delivery.run_until_idle()).unwrap();
        }
    }

    fn wait(&mut self, seconds: i64) {
        (0..seconds / 10).for_each(|_| self.tick());
    }

    /// Waits for at most so many seconds until the Stage's conditions have `text`.
    #[track_caller]
    fn says_within(&mut self, seconds: i64, text: &str) {
        let end = self.now() + seconds;
        self.tick();
        while !self.world.conditions().contains(text) {
            assert!(self.now() < end, "{:?}: no {text:?} in {}", self.applier.tool, self.world.conditions());
            self.tick();
        }
    }
}
