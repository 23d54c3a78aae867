//! The requests of a release, and of the calls about one app.

use async_trait::async_trait;
use konfidence_sdk::delivery::Delivery;
use konfidence_sdk::kernel::{Domain, KindTable, Reader};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{Listed, Namespace, Object, Patch, Precondition, StoreError, Version};
use konfidence_sdk::types::delivery::VectorActivation;
use konfidence_sdk_core::policy::{Policies, StageName, Unit};
use serde_json::Value;

use super::*;

fn dev(fleet: &Fleet) -> Arc<Stage> {
    block_on(fleet.store.get(&Key::new("shop-dev-stage", "cart"))).unwrap().unwrap()
}

#[test]
fn v174_a_vector_in_git_needs_no_activation() {
    let mut fleet = Fleet::new(&["cart"], "", false);
    fleet.release("dev/cart", "2-ok");
    fleet.expect("staging/cart", "2-ok", "Ready=True");
    assert_eq!(block_on(fleet.store.list(&Query::<VectorActivation>::all())).unwrap().items, []);
}

/// R69
#[test]
fn v174_a_lost_record_returns_while_a_newer_vector_waits() {
    let mut fleet = Fleet::new(&["cart"], "", false);
    fleet.paused.insert("dev");
    fleet.release("dev/cart", "2-ok");
    let loss = Patch::new(Version::of(&*dev(&fleet)), json!({"status": {"active": null}}));
    block_on(fleet.store.patch_status(&Key::of(&*dev(&fleet)), &loss)).unwrap();
    fleet.wait(10);
    assert_eq!(dev(&fleet).active().unwrap().vector, "git//versions:cart=1-ok");
}

/// H11
#[test]
fn v175_a_release_writes_only_what_is_news() {
    let mut fleet = Fleet::new(&["cart"], "", false);
    fleet.release("dev/cart", "2-ok");
    _ = (fleet.recorded.take(), fleet.of_history.take());
    assert!(fleet.approve("prod/cart"));
    fleet.wait(60);
    fleet.expect("prod/cart", "2-ok", "Ready=True");
    let writes = |kind| fleet.recorded.writes().iter().filter(|it| it.kind == kind).count();
    // The record is pending, committed and running. The old vector is replaced, and the new one is syncing and runs.
    assert_eq!([writes("DeploymentTarget"), writes("VectorDeployment")], [3, 3]);
    let reads = fleet.of_history.live_reads().iter().map(|it| it.kind.clone()).collect::<Vec<_>>();
    assert_eq!((reads, fleet.of_history.writes().len()), (vec!["StageHistory".into(), "Stage".into()], 3));
}

/// A store that fails the test when a server would have to send the objects of all apps.
#[derive(Clone)]
struct Selective(MemoryStore);

#[async_trait]
impl<K: Object> ObjectStore<K> for Selective {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.0.get(key).await
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        let is_selected = query.index.as_ref().is_some_and(|(it, _)| it.selectable.or(it.selectable_name).is_some());
        let kind = K::kind(&());
        assert!(is_selected || ["Landscape", "StagePolicy", "VectorTemplate"].contains(&&*kind), "all of {kind}");
        self.0.list(query).await
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.get(key).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.list(query).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        self.0.create(object).await
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.0.patch(key, patch).await
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.0.patch_status(key, patch).await
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        self.0.delete(key, precondition).await
    }
}

#[test]
fn v176_a_call_about_one_app_lists_no_other() {
    let mut fleet = Fleet::new(&["cart", "web"], "", false);
    fleet.policy("prod", json!({"gates": [{"name": "two", "approvals": {"required": 2}}]}));
    fleet.release("dev/cart", "2-ok");
    let shop = Project::open(Selective(fleet.store.clone()), "shop").with_clock(fleet.clock.clone());
    let [staging, prod] = ["staging", "prod"].map(|landscape| Place { landscape, name: "cart" });
    let (apps, request) = (["cart".to_owned()], Request::by("anna").comment("why"));

    let mut whole = block_on(fleet.project().status()).unwrap();
    whole.retain_apps(&apps);
    assert_eq!(block_on(shop.status_of(&apps)).unwrap(), whole);
    block_on(async {
        shop.phase(prod, "2-ok").await.unwrap();
        shop.app_vector("cart", None, "2-ok").await.unwrap();
        shop.resolve_vector("cart-to-prod", "git//versions:cart=2-ok").await.unwrap();
        shop.outlook_of_stages("prod", Some("cart")).await.unwrap();
        shop.approve_version(prod, "2-ok", &request).await.unwrap();
        shop.freeze(prod, &request).await.unwrap();
        shop.unfreeze(prod, &request).await.unwrap();
        shop.roll_back(staging, None, &request).await.unwrap();
    });
}

#[test]
fn v176_a_change_for_one_app_wakes_no_other() {
    let mut fleet = Fleet::new(&["cart", "web"], "", false);
    fleet.policy("prod", json!({"gates": [{"name": "two", "approvals": {"required": 2}}]}));
    fleet.wait(10);
    macro_rules! woken {
        ($domain:ty, $object:expr) => {{
            let read = Reader::<<$domain as Domain>::Store>::cached(&fleet.store);
            block_on(KindTable::<$domain>::default().affected(&read, $object.clone())).unwrap()
        }};
    }
    let mut project = json!(*block_on(fleet.store.get(&Key::<Namespace>::cluster("shop"))).unwrap().unwrap());
    assert_eq!(woken!(Policies, project), [Unit::Project("shop".into())].into());
    assert!(woken!(Promotions, project).is_empty() && woken!(Delivery, project).is_empty());
    let of_missing = json!({"gone": {"landscape": "prod", "stages": ["web"]}});
    project["metadata"]["annotations"]["konfidence.cloud/guarded"] = of_missing.to_string().into();
    assert!(woken!(Policies, project).contains(&Unit::Stage(StageName::new("shop", "prod", "web"))));

    let mut stage = json!(*block_on(fleet.store.get(&Key::<Stage>::new("shop-prod-stage", "cart"))).unwrap().unwrap());
    let wakes_policy = |stage: &Value| woken!(Policies, stage).iter().any(|unit| matches!(unit, Unit::Policy(_)));
    assert!(!wakes_policy(&stage));
    stage["metadata"]["annotations"] = json!({});
    assert!(wakes_policy(&stage));
}
