//! Repeated decisions for a config with finished promotions and a changed source.
//!
//! It is a program of its own because valgrind counts only the allocations of the system's allocator.

use std::hint::black_box;
use std::sync::Arc;

use clap::Parser;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::kernel::Domain;
use konfidence_sdk::store::{Key, MemoryStore, ObjectStore, Patch, Version};
use konfidence_sdk_core::promotion::{Action, Inbox, Promotions, load};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, label};
use serde_json::json;

#[derive(Parser)]
struct Cli {
    promotions: u32,
    decisions: u32,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let (Cli { promotions, decisions }, now) = (Cli::parse(), SystemClock.now());
    let store = MemoryStore::with_clock(Arc::new(now));
    let object =
        |name, spec, status| json!({"metadata": {"namespace": "bakery", "name": name}, "spec": spec, "status": status});
    let labels = json!({label::LANDSCAPE: "eu", label::PARENT: "bakery"});
    store.insert_raw::<Namespace>(json!({"metadata": {"name": "bakery-eu", "labels": labels}}))?;
    store.insert_raw::<Landscape>(object("eu", json!({}), json!({"namespace": "bakery-eu"})))?;
    store.insert_raw::<Stage>(json!({"metadata": {"namespace": "bakery-eu", "name": "dev"}, "spec": {}}))?;
    let menu = json!({"uploadTarget": "registry.example/menu", "components": [{"name": "bread:1"}]});
    store.insert_raw::<VectorTemplate>(object("menu", menu, json!({"latestVector": "menu:1"})))?;
    let flow = json!({
        "source": {"kind": "VectorTemplate", "name": "menu"}, "keepLastPromotions": promotions,
        "target": {"kind": "Stage", "landscape": "eu", "name": "dev"},
    });
    store.insert_raw::<VectorPromotionConfig>(object("menu", flow, json!({"sequence": promotions - 1})))?;
    let config = Key::new("bakery", "menu");
    Promotions::over(store.clone()).with_clock(now).reconcile(&config).await?;

    let last = store.get(&Key::<VectorPromotion>::new("bakery", format!("menu-{promotions}"))).await?;
    let mut earlier = Arc::unwrap_or_clone(last.ok_or("nothing was promoted")?);
    (earlier.metadata.uid, earlier.metadata.resource_version) = (None, None);
    for sequence in 1..promotions {
        (earlier.metadata.name, earlier.spec.sequence) = (Some(format!("menu-{sequence}")), sequence.into());
        store.insert_raw::<VectorPromotion>(json!(earlier))?;
    }
    let source = Key::<VectorTemplate>::new("bakery", "menu");
    let version = Version::of(&*store.get(&source).await?.ok_or("the source is missing")?);
    store.patch_status(&source, &Patch::new(version, json!({"status": {"latestVector": "menu:2"}}))).await?;

    let snapshot = load(&store, &Inbox::default(), &config).await?;
    for _ in 0..=decisions {
        let plan = Promotions::decide(black_box(&snapshot.facts(now)));
        if !plan.is_ok_and(|plan| plan.steps.iter().any(|step| step.action.kind == Action::Create)) {
            return Err("the decision creates no promotion".into());
        }
    }
    Ok(())
}
