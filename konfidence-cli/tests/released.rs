//! Data directories that earlier releases wrote. Each holds the flow of `examples/three-stages`, in which the promotion
//! `test-to-prod-1` waits for approval, and comes with its objects as that release served them. From 8397d8f on
//! there are also served stages, a signed vector and a pipeline, with the content of their registry, and from
//! 65e7578 on a policy with its records, a history, and a rollout at its second step. From 9967c93 on there are
//! pushed [applications], and the directories of a hub and of its agent's cluster.

#![allow(clippy::expect_used, clippy::panic, reason = "what fails in a helper fails its test")]

mod applications;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use crate::support::{Dev, eventually, folder, run, vector};
use jiff::Timestamp;
use konfidence_apiserver::{ApiServer, persist};
use konfidence_sdk::store::engine::Options;
use kube::api::{ApiResource, DynamicObject};
use kube::{Api, Client, ResourceExt};
use real_apiserver::tools;
use serde_json::{Value, json};

/// Unpacks the directory of each release, and returns it with its objects.
fn releases() -> Vec<(PathBuf, Vec<DynamicObject>)> {
    let all = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/data")).expect("a folder");
    let unpack = |release: fs::DirEntry| {
        let copy = folder().join(release.file_name());
        fs::create_dir(&copy).expect("a folder");
        run(Command::new("tar").current_dir(&copy).arg("-xzf").arg(release.path().join("data.tar.gz"))).ok();
        directory_in(&copy)
    };
    let releases: Vec<_> = all.flatten().map(unpack).collect();
    assert!(releases.len() >= 3, "the releases are missing");
    releases
}

/// Returns the data directory in `folder`, with its objects.
fn directory_in(folder: &Path) -> (PathBuf, Vec<DynamicObject>) {
    let list: Value = fs::read_to_string(folder.join("objects.json")).expect("a file").parse().expect("JSON");
    (folder.join("data"), serde_json::from_value(list["items"].clone()).expect("objects"))
}

/// No controller runs, and the clock is that of the recording, since events expire.
#[tokio::test]
async fn every_object_of_a_release_is_served_unchanged() {
    let releases = releases();
    let further = releases.iter().flat_map(|(data, _)| ["hub", "agent"].map(|name| data.with_file_name(name)));
    let further: Vec<_> = further.filter(|folder| folder.exists()).map(|folder| directory_in(&folder)).collect();
    let mut kinds = further.iter().flat_map(|(_, objects)| objects).filter_map(|object| object.types.as_ref());
    assert!(kinds.any(|types| types.kind == "Anchor"), "the directory of an agent is missing");

    for (data, objects) in releases.into_iter().chain(further) {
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
        let address = fs::read_to_string(data.with_file_name("registry/address")).ok();
        if address.is_some() && !tools::has(&["oras", "helm"], "the registry of a release") {
            continue;
        }
        let registry = address.as_ref().map(|address| restore_registry(&data.with_file_name("registry"), address));
        let mut program = crate::support::konfidence();
        program.env("PATH", tools::path());
        let simulated = ["--simulate-kratix", "--simulate-deployer", "--simulate-gateway", "--simulate-argocd"];
        // Releases without a registry stored no gateway. A deployer could serve none of their Stages, and would
        // thereby hold every promotion from them.
        let simulated = if registry.is_some() { &simulated[..] } else { &simulated[..1] };
        let mut flags = [simulated, &["--data-dir", data.to_str().expect("text")]].concat();
        let of_applications = address.filter(|_| data.with_file_name("books").exists());
        let registry_flag = of_applications.as_deref().map(applications::registry_flag);
        flags.extend(registry_flag.as_deref());
        let dev = Dev::start_by(program, &flags);
        dev.konfidence(&["approve", "test-to-prod-1", "-m", "1.0.0 needs no wait", "--wait"]).ok();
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
        if registry.is_some() {
            the_newer_domains_continue(&dev, &data.with_file_name("vector.pub"));
        }
        if objects.iter().any(|object| object.name_any() == "canary") {
            the_rollout_continues(&dev);
        }
        if let Some(address) = of_applications {
            let release = data.parent().expect("a folder");
            applications::updates_in_place_continue(&dev, release);
            applications::the_hub_and_its_agent_continue(release, &address);
        }
    }
}

/// Starts a registry at the address that the stored objects name, and fills it from the layouts in `folder`.
fn restore_registry(folder: &Path, address: &str) -> Dev {
    let registry = Dev::start(&["--domains", "promotion", "--with-registry", address]);
    let script = r#"for layout in */*; do
        for tag in $(grep -oP 'ref.name":"\K[^"]+' "$layout/index.json"); do
            oras cp --recursive --from-oci-layout "$layout:$tag" --to-plain-http "$0/$layout:$tag"
        done
    done"#;
    run(tools::command("sh").current_dir(folder).args(["-ec", script, address])).ok();
    registry
}

fn the_newer_domains_continue(dev: &Dev, key: &Path) {
    eventually("the stage dev serves the next vector", || {
        dev.object("bakery-lab", "stage", "dev")["status"]["active"]["vector"] == vector("2.0.0")
    });
    let in_namespace = |namespace: &str, line: &str| {
        run(dev.command(&line.split(' ').collect::<Vec<_>>()).args(["--namespace", namespace])).ok()
    };
    in_namespace("shop", &format!("vector verify template/shop --key {}", key.display()));
    let chain = in_namespace("default", "pipeline history till-staging --verify --chain");
    assert!(chain.contains("Deployment of till-dev-r1"), "{chain}");
    assert_eq!(dev.object("default", "order", "till-staging")["status"]["sequence"], 1, "nothing is rendered again");
}

fn the_rollout_continues(dev: &Dev) {
    let in_cafe = |line: &str| run(dev.command(&line.split(' ').collect::<Vec<_>>()).args(["--namespace", "cafe"]));
    assert!(in_cafe("status").ok().contains("step 2 of 2: it has 10% of the traffic"));
    in_cafe("pause stage/dev -m Lunch").ok();
    eventually("it is paused", || in_cafe("status").ok().contains("Lunch"));
    assert!(in_cafe("continue stage/dev").ok().contains("resumes the rollout"));
    eventually("the pause is over", || !in_cafe("status").ok().contains("Lunch"));
    in_cafe("continue stage/dev --step 2 --wait").ok();
    eventually("the history has the end", || {
        let newest = &dev.object("cafe", "stagehistory", "stage.eu.dev")["spec"]["releases"][0];
        let has_vote = newest["approvedBy"].as_array().is_some_and(|all| all.contains(&json!("ben")));
        newest["servedAt"].is_string() && has_vote && newest["overrides"][0]["by"] == "olga"
    });
}
