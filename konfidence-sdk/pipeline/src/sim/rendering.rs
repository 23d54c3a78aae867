//! The plug of the Orders: a Product that keeps changing, and the invariants of rendering.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::fixture::{items, text};
use konfidence_sdk_core::registry::{Artifact, media_type};
use konfidence_sdk_core::store::MemoryStore;
use konfidence_sdk_core::store::engine::ChangeType;
use konfidence_sdk_sim::{Checker, Cluster, Observed, Plug, Scenario, Violation, violates};
use konfidence_types::pipeline::{Order, Preparation, Product};
use serde_json::{Value, json};

use super::STAGES;
use super::platform::{Platform, key};
use crate::Orders;
use crate::orders::Unit;
use crate::orders::tests::fixture::{Outside, SETTINGS, SOURCE, archive};

/// What users do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RenderAction {
    /// The Product gets a version that it never had.
    Release,
    /// An Order gets another target namespace, or one that it had before.
    Edit,
    /// An Order is deleted, or created again.
    ToggleOrder,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Rendering {
    platform: Platform,
    releases: usize,
}

fn create_order(cluster: &Cluster, name: &str) -> Option<String> {
    cluster.create(
        &key::<Order>(name),
        json!({"spec": {"productRef": {"name": "till"}, "environmentRef": {"name": "lab"}}}),
    )
}

impl Rendering {
    pub(super) fn scenario(seed: u64) -> Scenario<Self> {
        let actions = [(RenderAction::Release, 4), (RenderAction::Edit, 3), (RenderAction::ToggleOrder, 1)];
        let mut scenario = Scenario::new("rendering", Self::default()).with(&actions).randomized(seed);
        (scenario.faults.sprint, scenario.faults.time, scenario.faults.act) =
            (15, scenario.faults.time + 4, scenario.faults.act + 6);
        scenario.faults.failed_one_in = if seed.is_multiple_of(3) { 10 } else { scenario.faults.failed_one_in };
        scenario.resyncs = seed.is_multiple_of(2);
        scenario
    }

    fn release(&mut self, cluster: &Cluster) -> Option<String> {
        self.releases += 1;
        let (version, repository) = (self.releases.to_string(), SOURCE["oci://".len()..].parse().unwrap());
        let layer = archive(&[("till.yaml", &SETTINGS.replace("till", &format!("till-{version}")))]);
        let source = Artifact::single("application/vnd.example", media_type::LAYER, layer.into());
        self.platform.registry.insert(&repository, Some(&version), &source);
        let product = json!({"spec": {"source": {"url": SOURCE, "version": version}}});
        cluster.patch(&key::<Product>("till"), &product).or_else(|| cluster.create(&key::<Product>("till"), product))
    }
}

impl Plug for Rendering {
    type Domain = Orders;
    type Action = RenderAction;
    type Checker = RenderChecker;

    const LIVENESS: &'static str = "I11";
    const KIND_WEIGHTS: &'static [(&'static str, u32)] = &[("Order", 8), ("Product", 4), ("Preparation", 6)];

    fn process(&self) -> Orders {
        Orders::new(self.platform.ports(), Arc::<Outside>::default())
    }

    fn checker(_: &Scenario<Self>, _: &Cluster) -> RenderChecker {
        RenderChecker::default()
    }

    fn keys(&self) -> Vec<Unit> {
        vec![Unit::Product(key("till"))]
    }

    fn populate(&mut self, cluster: &Cluster) {
        self.platform = Platform::install(cluster);
        self.release(cluster);
        self.heal(&Scenario::new("", Self::default()), cluster);
    }

    fn act(&mut self, cluster: &Cluster, action: RenderAction, _: usize, pick: usize) -> Option<String> {
        let name = STAGES[pick % 2];
        match action {
            RenderAction::Release => self.release(cluster),
            RenderAction::Edit => cluster
                .patch(&key::<Order>(name), &json!({"spec": {"targetNamespace": format!("shop-{}", pick / 2 % 2)}})),
            RenderAction::ToggleOrder => create_order(cluster, name).or_else(|| cluster.delete(&key::<Order>(name))),
        }
    }

    fn heal(&mut self, _: &Scenario<Self>, cluster: &Cluster) {
        for name in STAGES {
            create_order(cluster, name);
        }
    }
}

#[derive(Default)]
pub(super) struct RenderChecker {
    /// The revisions that the Product has had, oldest first.
    revisions: Vec<String>,
    /// By the uid of the Order and the sequence: the number of the Preparation's revision.
    rendered: BTreeMap<String, BTreeMap<i64, Option<usize>>>,
}

impl Checker for RenderChecker {
    fn changed(&mut self, write: &Observed<'_>) -> Result<(), Violation> {
        let object = write.event.object.json();
        if write.kind == "Product" {
            self.revisions.extend(object["status"]["revision"].as_str().map(str::to_owned));
        }
        if write.kind != "Preparation" || write.event.change != ChangeType::Added {
            return Ok(());
        }
        let number = self.revisions.iter().position(|revision| object["spec"]["productRevision"] == **revision);
        let of_order =
            self.rendered.entry(text(&object["metadata"]["ownerReferences"][0]["uid"]).to_owned()).or_default();
        of_order.insert(object["spec"]["sequence"].as_i64().unwrap(), number);
        if number.is_none() || !of_order.values().is_sorted() {
            return violates(
                "I18",
                format!("the revisions of {} by sequence are {of_order:?}", object["spec"]["orderName"]),
            );
        }
        Ok(())
    }

    fn at_rest(&mut self, store: &MemoryStore, _: Timestamp) -> Result<(), Violation> {
        let json = |found: Option<Arc<konfidence_sdk_core::store::engine::Document>>| {
            found.map_or(Value::Null, |it| it.json().clone())
        };
        let product = json(store.collection::<Product>().get("bakery", "till"));
        for name in STAGES {
            let order = json(store.collection::<Order>().get("bakery", name));
            let latest =
                json(store.collection::<Preparation>().get("bakery", text(&order["status"]["latestPreparationName"])));
            let is_current = product["status"]["source"]["version"] == product["spec"]["source"]["version"]
                && latest["spec"]["productRevision"] == product["status"]["revision"]
                && latest["spec"]["targetNamespace"] == order["spec"]["targetNamespace"].as_str().unwrap_or("bakery")
                && items(&latest["status"]["conditions"]).any(|it| it["type"] == "Ready" && it["status"] == "True");
            if !is_current {
                return violates(
                    "I11",
                    format!("{name} has no Ready Preparation of the current intent: {}", order["status"]),
                );
            }
        }
        Ok(())
    }
}
