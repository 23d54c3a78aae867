//! A project with `components` whose stage prod follows the simulated stage dev.

use futures::FutureExt;
use futures::executor::block_on;
use konfidence_sdk::kernel::{Domain, Due};
use konfidence_sdk::store::{Key, Namespace, ObjectStore, Patch, Version};
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::{Landscape, Stage};
use serde_json::json;

use super::appliers::Tool::{ArgoCd, Values};
use super::{COMPONENTS, Shop, tags_in, vector_of, with};
use crate::host::URL;

const FILE: &str = "dev/prod.yaml";

impl Shop {
    /// Adds prod, with `v1` in git, and asks it for `web` at `tag`.
    fn promote_to_prod(&mut self, tag: &str) {
        let store = self.world.store.clone();
        self.world.host.git.commit("main", FILE, &json!({"spec": {"values": self.first}}).to_string());
        let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": "prod", "konfidence.cloud/parent": "shop"});
        store.insert_raw::<Namespace>(json!({"metadata": {"name": "prod", "labels": labels}})).unwrap();
        for (name, namespace) in [("dev", "shop"), ("prod", "prod")] {
            let landscape = json!({"metadata": {"namespace": "shop", "name": name}, "spec": {}, "status": {"namespace": namespace}});
            store.insert_raw::<Landscape>(landscape).unwrap();
        }
        let fields =
            COMPONENTS.map(|name| json!({"component": name, "file": FILE, "path": format!("spec.values.{name}")}));
        let git = json!({
            "url": URL, "branch": "main", "observe": ["Application/shop/prod"], "fields": fields,
            "pullRequest": true, "flow": {"source": "dev", "soak": "0s"},
        });
        let metadata = json!({"namespace": "prod", "name": "prod"});
        let spec = json!({"type": "konfidence.cloud/git", "connection": {"type": "local"}, "git": git});
        store.insert_raw::<DeploymentTarget>(json!({"metadata": metadata, "spec": spec})).unwrap();
        store.insert_raw::<Stage>(json!({"metadata": metadata, "spec": {"vector": vector_of(&self.first)}})).unwrap();
        self.wait(20);
        self.ask_prod_for(tag);
        assert_eq!(self.is_green(), Some(true), "{:?}", self.prod().status);
    }

    fn ask_prod_for(&mut self, tag: &str) {
        let (stage, vector) = (self.prod(), vector_of(&with(&self.first, &[("web", tag)])));
        let patch = Patch::edit(&stage, |stage| stage.spec.vector = vector);
        block_on(self.world.store.patch(&Key::of(&stage), &patch)).unwrap();
        self.wait(10);
    }

    /// Runs the passes of prod with their background jobs, as if the pass of dev were late.
    fn reconcile_only_prod(&self) {
        let releases = &self.controllers.0;
        for _ in 0..4 {
            block_on(releases.reconcile(&Key::new("prod", "prod"))).unwrap();
            while let Some(due) = releases.domain().background().unwrap().next().now_or_never() {
                if let Due::Job(job) = due {
                    block_on(job);
                }
            }
        }
    }

    fn prod(&self) -> Stage {
        (*block_on(self.world.store.get(&Key::<Stage>::new("prod", "prod"))).unwrap().unwrap()).clone()
    }

    /// Returns the status of the open pull request.
    fn is_green(&self) -> Option<bool> {
        let head = self.world.host.open_request()?.head;
        self.world.host.state().gates.iter().rfind(|(commit, _)| *commit == head).map(|(_, is_green)| *is_green)
    }

    #[track_caller]
    fn expect_prod(&self, is_green: Option<bool>, text: &str) {
        let says = json!(self.prod().status).to_string();
        assert!(self.is_green() == is_green && says.contains(text), "{:?} {says}", self.is_green());
        assert_eq!(tags_in(&self.world.host.git.file("main", FILE).unwrap()), self.first);
    }
}

fn with_web_in_dev(tool: super::Tool, tag: &str) -> Shop {
    let mut shop = Shop::new(tool, true, &json!({}));
    shop.release(&[("web", tag)]);
    shop.says_within(120, r#""reason":"Active""#);
    shop
}

#[test]
fn v46_a_crash_in_the_source_closes_the_status_until_it_ends() {
    for tool in [ArgoCd, Values] {
        let mut shop = with_web_in_dev(tool, "v2");
        shop.promote_to_prod("v2");
        shop.workloads.lack_database = true;
        shop.wait(60);
        shop.expect_prod(Some(false), "is failing in dev");
        assert!(shop.world.host.state().last_reason.contains("is failing in dev"));
        shop.workloads.lack_database = false;
        shop.wait(120);
        shop.expect_prod(Some(true), "is waiting to be merged");
    }
}

#[test]
fn v46_a_crash_counts_before_the_source_has_recorded_it() {
    let mut shop = with_web_in_dev(ArgoCd, "v2");
    shop.promote_to_prod("v2");
    shop.workloads.lack_database = true;
    for _ in 0..6 {
        shop.tick_in_the_cluster();
        shop.reconcile_only_prod();
    }
    assert!(shop.is_ready(), "{}", shop.world.conditions());
    assert_eq!(shop.is_green(), Some(false));
    assert!(shop.world.host.state().last_reason.contains("is failing in dev"));
}

#[test]
fn v45_a_revert_in_the_source_closes_the_pull_request() {
    let mut shop = with_web_in_dev(ArgoCd, "v2");
    shop.promote_to_prod("v2");
    shop.commit(&shop.first);
    shop.wait(40);
    shop.expect_prod(None, "dev has reverted web v2");
}

#[test]
fn v45_a_revert_also_closes_a_draft_behind_a_newer_version() {
    let mut shop = with_web_in_dev(ArgoCd, "v2");
    shop.promote_to_prod("v2");
    shop.world.host.state().has_drafts = true;
    shop.world.host.state().refuses_merges = true;
    let key = Key::<DeploymentTarget>::new("prod", "prod");
    let version = Version::of(&*block_on(shop.world.store.get(&key)).unwrap().unwrap());
    block_on(shop.world.store.patch(&key, &Patch::new(version, json!({"spec": {"git": {"autoMerge": true}}}))))
        .unwrap();
    shop.wait(40);
    let draft = shop.world.host.open_request();
    shop.ask_prod_for("v3");
    assert_eq!(shop.world.host.open_request(), draft);

    shop.commit(&shop.first);
    shop.wait(40);
    assert_ne!(shop.world.host.open_request(), draft);
}
