//! The commits that are refused, by Konfidence or by the host, and what lets them go on.

use konfidence_sdk_git::kinds::Application;
use serde_json::json;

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
