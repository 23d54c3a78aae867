//! Data directories that earlier releases wrote. Each holds the flow of `examples/three-stages`, in which the promotion
//! `test-to-prod-1` waits for approval, and comes with its objects as that release served them.

#![allow(clippy::expect_used, clippy::panic, reason = "what fails in a helper fails its test")]

mod support;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_apiserver::{ApiServer, persist};
use konfidence_sdk::store::engine::Options;
use kube::api::{ApiResource, DynamicObject};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use support::{Dev, eventually, folder, run, vector};

/// Unpacks the directory of each release, and returns it with its objects.
fn releases() -> Vec<(PathBuf, Vec<DynamicObject>)> {
    let all = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/data")).expect("a folder");
    let unpack = |release: fs::DirEntry| {
        let copy = folder().join(release.file_name());
        fs::create_dir(&copy).expect("a folder");
        run(Command::new("tar").current_dir(&copy).arg("-xzf").arg(release.path().join("data.tar.gz"))).ok();
        let list: Value = fs::read_to_string(copy.join("objects.json")).expect("a file").parse().expect("JSON");
        (copy.join("data"), serde_json::from_value(list["items"].clone()).expect("objects"))
    };
    let releases: Vec<_> = all.flatten().map(unpack).collect();
    assert!(releases.len() >= 2, "the releases are missing");
    releases
}

/// No controller runs, and the clock is that of the recording, since events expire.
#[tokio::test]
async fn every_object_of_a_release_is_served_unchanged() {
    for (data, objects) in releases() {
        let created = objects.iter().filter_map(ResourceExt::creation_timestamp);
        let then: Timestamp = created.map(|time| time.0).max().expect("objects");
        let engine = persist::open(&data, Options::new(Arc::new(then))).expect("it opens");
        let server = ApiServer::builder().engine(engine).clock(then).our_kinds().build().expect("it is served");
        let client = Client::new(server.service(), "default");
        for stored in objects {
            let kind = ApiResource::from_gvk(&stored.types.as_ref().expect("a kind").try_into().expect("a version"));
            let api = match stored.namespace() {
                Some(namespace) => Api::<DynamicObject>::namespaced_with(client.clone(), &namespace, &kind),
                None => Api::all_with(client.clone(), &kind),
            };
            let what = format!("{}: {} {}", data.display(), kind.kind, stored.name_any());
            let mut found = api.get(&stored.name_any()).await.unwrap_or_else(|error| panic!("{what}: {error}"));
            // kubectl leaves them out.
            found.metadata.managed_fields = None;
            if kind.kind == "CustomResourceDefinition" {
                // Ours are brought up to date.
                assert_eq!(found.uid(), stored.uid(), "{what}");
            } else {
                assert_eq!(json!(found), json!(stored), "{what}");
            }
        }
    }
}

#[test]
fn the_work_of_a_release_continues_in_its_directory() {
    for (data, objects) in releases() {
        let dev = Dev::start(&["--simulate-kratix", "--data-dir", data.to_str().expect("text")]);
        dev.konfidence(&["approve", "test-to-prod-1", "--wait"]).ok();
        assert_eq!(dev.vector_of("bakery-eu", "prod"), vector("1.0.0"));
        dev.publish("2.0.0");
        dev.until_promotion_is("menu-to-dev-3", "Succeeded");
        // The first release had no upgrades.
        if objects.iter().any(|object| object.name_any() == "monday") {
            dev.konfidence(&["upgrade", "approve", "monday"]).ok();
            eventually("the run completes", || {
                dev.object("default", "upgraderun", "monday")["status"]["state"] == "Completed"
            });
        }
    }
}
