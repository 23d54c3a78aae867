//! The commits that are refused, by Konfidence or by the host, and what lets them go on.

use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::git::Git;
use konfidence_sdk_git::kinds::Application;
use serde_json::json;

use crate::host::remote;
use crate::world::World;

#[test]
fn v112_a_stage_that_gains_an_alias_gets_no_commit() {
    let file = "dev/all.yaml";
    let world = World::new(&json!({}));
    world.host.git.commit("main", file, "dev: &dev {tag: v1}\nprod: {<<: *dev}");
    world.retarget(&json!({"fields": [{"component": "web", "file": file, "path": "dev.tag"}]}));
    world.promote("v2");
    assert!(world.conditions().contains("`prod.tag` gets this version too"), "{}", world.conditions());
    world.host.git.commit("main", file, "dev: &dev {tag: v1}\nprod: {<<: *dev, tag: v1}");
    world.run(40);
    assert_eq!(world.host.git.file("main", file).unwrap(), "dev: &dev {tag: v2}\nprod: {<<: *dev, tag: v1}");
}

#[test]
fn v116_a_corrected_message_is_used_after_a_rejection() {
    for pull_request in [false, true] {
        let world = World::new(&json!({"pullRequest": pull_request}));
        world.host.state().title_prefix = "chore: ";
        world.promote("v2");
        world.expect("v1", "v1", "hook declined");
        world.retarget(&json!({"message": "chore: {action} {versions}"}));
        world.run(40);
        world.host.merge();
        assert_eq!(world.tag(), "v2", "{}", world.conditions());
    }
}

#[test]
fn v117_no_commit_goes_to_a_branch_that_head_has_left() {
    for (source, in_git, text) in [
        (json!({"path": "dev", "targetRevision": "HEAD"}), "v1", "follows HEAD, which is the branch trunk"),
        (json!({"path": "."}), "v1", "follows HEAD, which is the branch trunk"),
        (json!({"path": "dev", "targetRevision": "main"}), "v2", ""),
        (json!({"path": "chart", "targetRevision": "HEAD"}), "v2", ""),
    ] {
        let world = World::new(&json!({}));
        world.patch::<Application>(&json!({"spec": {"source": source}}));
        world.host.state().default_branch = Some("trunk".into());
        world.promote("v2");
        world.expect(in_git, "v1", text);
        world.host.state().default_branch = Some("main".into());
        world.run(40);
        world.expect("v2", "v1", "");
    }
}

const DIGEST: &str = "\nhash: sha256:aa";

#[test]
fn v138_a_revert_passes_a_digest_that_the_earlier_tag_has_had() {
    for pull_request in [false, true] {
        for (with_v1, by_hand, returns) in
            [(DIGEST, "v2", true), ("\nhash: sha256:bb", "v2", false), ("", "v2", false), ("", "v1", false)]
        {
            let world = World::new(&json!({"pullRequest": pull_request}));
            for tag in ["v0", &format!("v1{with_v1}"), "v1"] {
                world.edit(tag);
            }
            world.promote("v2");
            world.host.merge();
            world.run(40);
            world.edit(&format!("{by_hand}{DIGEST}"));
            world.abort();
            world.run(40);
            world.host.merge();
            world.run(40);
            world.sync(&json!({"summary": {"images": ["web:v1"]}}));
            if !returns {
                world.expect(&format!("{by_hand}{DIGEST}"), "v1", "the tag alone would not bring v1 back");
                assert!(!world.conditions().contains("has returned"), "{}", world.conditions());
                continue;
            }
            world.expect(&format!("v1{DIGEST}"), "v1", "has returned");
            world.promote("v3");
            world.host.merge();
            world.expect(&format!("v1{DIGEST}"), "v1", "add a field for the digest");
        }
    }
}

#[test]
fn v138_a_revert_passes_a_lock_or_a_copy_of_the_earlier_chart() {
    let chart = |version| format!("dependencies: [{{name: web, version: {version}}}]");
    for (pin, text, returns) in [
        ("dev/Chart.lock", chart("v1"), true),
        ("dev/Chart.lock", chart("v2"), false),
        ("dev/charts/web-v1.tgz", String::new(), true),
        ("dev/charts/web-v2.tgz", String::new(), false),
        ("dev/charts/web/Chart.yaml", "version: v1".into(), true),
        ("dev/charts/web/Chart.yaml", "version: v2".into(), false),
    ] {
        let (world, file) = (World::new(&json!({})), "dev/Chart.yaml");
        world.host.git.commit("main", file, &chart("v1"));
        let field = json!({"component": "web", "file": file, "path": "dependencies[name=web].version"});
        world.retarget(&json!({"fields": [field]}));
        world.promote("v2");
        world.host.git.commit("main", pin, &text);
        world.run(40);
        assert!(world.conditions().contains("pins this chart dependency"), "{pin}: {}", world.conditions());
        world.abort();
        let conditions = world.conditions();
        assert_eq!(world.host.git.file("main", file), Some(chart(if returns { "v1" } else { "v2" })), "{conditions}");
        assert_eq!(conditions.contains("Helm would not go back to v1"), !returns, "{pin}: {conditions}");
    }
}

#[test]
fn v138_a_revert_is_refused_only_for_an_alias_of_what_it_writes() {
    for (prod, in_git) in [("{<<: *dev, tag: v2}", "v1"), ("*dev", "v2")] {
        let (world, file) = (World::new(&json!({})), "dev/all.yaml");
        let text = |tag: &str, prod: &str| format!("dev: &dev {{tag: {tag}, db: d1}}\nprod: {prod}");
        world.host.git.commit("main", file, &text("v1", "{}"));
        let field = |name: &str, key: &str| json!({"component": name, "file": file, "path": format!("dev.{key}")});
        world.retarget(&json!({"fields": [field("web", "tag"), field("db", "db")]}));
        world.promote("v2");
        world.host.git.commit("main", file, &text("v2", prod));
        world.abort();
        assert_eq!(world.host.git.file("main", file), Some(text(in_git, prod)), "{}", world.conditions());
    }
}

#[test]
fn v138_a_revert_precedes_a_refused_release_and_then_does_not_hold_it() {
    let world = World::new(&json!({}));
    for tag in ["v0", &format!("v1{DIGEST}"), "v1"] {
        world.edit(tag);
    }
    world.promote("v2");
    let revision = json!({"revision": block_on(world.host.git.head(&remote(), Duration::ZERO)).unwrap()});
    world.edit(&format!("v2{DIGEST}"));
    world.promote("v3");
    let failed = json!({"phase": "Failed", "syncResult": revision});
    world.sync(&json!({"sync": revision, "operationState": failed, "summary": {"images": ["web:v2"]}}));
    world.run(40);
    world.expect(&format!("v1{DIGEST}"), "v1", "");
    world.edit("v1");
    world.promote("v4");
    world.expect("v4", "v1", "");
}
