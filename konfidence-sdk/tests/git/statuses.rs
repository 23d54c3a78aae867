//! What the statuses of Argo CD and Flux show where no pod is seen.

use konfidence_sdk::git::kinds::{Application, HelmRelease, Kustomization};
use konfidence_sdk::types::Stage;
use serde_json::{Value, json};

use crate::host::{FILE, URL};
use crate::world::World;

#[test]
fn v13_v14_v15_only_this_attempts_evidence_counts() {
    let out_of_sync = |is_leftover| json!({"sync": {"status": "OutOfSync"}, "resources": [{"status": "OutOfSync", "requiresPruning": is_leftover}]});
    let old = format!("{:040}", 1);
    // The status after the commit, and a quarter of an hour later the tag in git, the active one, and what the Stage says.
    for (status, in_git, active, text) in [
        (json!({}), "v2", "v2", "/commit/"),
        (out_of_sync(true), "v2", "v2", ""),
        (json!({"resources": [{"status": "OutOfSync", "kind": "Application"}]}), "v2", "v2", ""),
        (out_of_sync(false), "v2", "v2", ""),
        (json!({"resources": [{"kind": "ConfigMap"}], "operationState": {"startedAt": null}}), "v2", "v2", ""),
        (
            json!({"sync": {"revision": old}, "operationState": {"syncResult": {"revision": old}}}),
            "v2",
            "v1",
            "has not fetched",
        ),
        (json!({"sync": {"comparedTo": {"source": {"path": "old"}}}}), "v2", "v1", "has not compared it with git yet"),
        (
            json!({"sync": {"status": "Unknown", "revision": "main"}, "operationState": null}),
            "v1",
            "v1",
            "cannot compare",
        ),
        (json!({"sync": {"status": "Unknown"}, "health": {"status": "Degraded"}}), "v1", "v1", "is Degraded"),
        (
            json!({"operationState": {"phase": "Running", "message": "Waiting for pruning confirmation of v1/Secret/old"}}),
            "v2",
            "v1",
            "to confirm pruning",
        ),
        (
            json!({"operationState": {"phase": "Failed", "syncResult": {"revision": "f".repeat(40)}}}),
            "v2",
            "v1",
            "has not read from git yet",
        ),
        (json!({"reconciledAt": "0"}), "v2", "v1", "has not reassessed"),
        (json!({"summary": {"images": ["web:v1"]}}), "v2", "v1", "cannot confirm"),
        (json!({"health": {"status": "Suspended"}}), "v2", "v1", "paused"),
        (json!({"health": {"status": "Degraded"}}), "v1", "v1", "Degraded"),
        (json!({"operationState": {"phase": "Failed"}}), "v1", "v1", "failed to sync"),
        (json!({"operationState": {"phase": "Failed", "syncResult": {"revision": old}}}), "v2", "v2", ""),
    ] {
        let world = World::new(&json!({}));
        world.promote("v2");
        world.sync(&status);
        world.run(900);
        world.expect(in_git, active, text);
    }
}

#[test]
fn v14_what_is_red_briefly_or_from_before_is_not_reverted() {
    let degraded = json!({"health": {"status": "Degraded"}});
    for (before, seconds) in [(&json!({}), 40), (&degraded, 900)] {
        let world = World::new(&json!({}));
        world.sync(before);
        world.promote("v2");
        world.sync(&degraded);
        world.run(seconds);
        world.expect("v2", "v1", "Degraded");
    }
}

#[test]
fn v14_the_baseline_is_the_last_state_before_the_merge() {
    let health = |word| json!({"health": {"status": word}});
    let unknown = json!({"sync": {"status": "Unknown"}});
    // The status when the pull request opens, before its merge, and after that, and whether the release is then aborted.
    for (opened, merged, after, is_aborted) in [
        (health("Degraded"), json!({}), health("Degraded"), true),
        (json!({}), unknown, health("Degraded"), true),
        (json!({}), health("Degraded"), health("Degraded"), false),
        (json!({}), health("Progressing"), health("Progressing"), false),
    ] {
        let world = World::new(&json!({"pullRequest": true}));
        world.sync(&opened);
        world.promote("v2");
        world.sync(&merged);
        world.host.merge();
        world.sync(&after);
        world.run(900);
        assert_eq!(world.conditions().contains("aborted"), is_aborted, "{opened} {merged}: {}", world.conditions());
    }
}

#[test]
fn v13_values_on_our_branch_count_beside_a_chart_at_head() {
    let world = World::new(&json!({}));
    let sources = json!([{"repoURL": URL, "targetRevision": "HEAD"}, {"repoURL": URL, "targetRevision": "main"}]);
    world.patch::<Application>(&json!({"spec": {"source": null, "sources": sources}}));
    world.promote("v2");
    let revisions = [format!("{:040}", 1), world.host.git.commit("main", "other", "")];
    world.sync(&json!({"sync": {"revisions": revisions}, "operationState": null}));
    world.expect("v2", "v2", "");
}

#[test]
fn v15_each_of_two_applications_needs_the_version() {
    let world = World::new(&json!({}));
    let second = |tag: &str| {
        let status = json!({"sync": {"status": "Synced"}, "health": {"status": "Healthy"}, "summary": {"images": [format!("web:{tag}")]}});
        world.put::<Application>(
            json!({"metadata": {"namespace": "shop", "name": "second"}, "spec": {}, "status": status}),
        );
    };
    second("v1");
    world.retarget(&json!({"observe": ["Application/shop/dev", "Application/shop/second"]}));
    world.promote("v2");
    world.sync(&json!({}));
    world.run(300);
    world.expect("v2", "v1", "shop/second still has web v1");
    second("v2");
    world.run(1);
    world.expect("v2", "v2", "");
}

#[test]
fn v15_the_same_tag_of_another_component_confirms_nothing() {
    let field = |name: &str| json!({"component": name, "file": FILE, "document": format!("HelmRelease/{name}"), "path": "spec.values.tag"});
    let world = World::without_stage(
        &json!({"observe": ["HelmRelease/shop/cart", "HelmRelease/shop/web"], "fields": [field("cart"), field("web")]}),
    );
    let object = |name: &str, tag: &str| json!({"kind": "HelmRelease", "metadata": {"namespace": "shop", "name": name}, "spec": {"values": {"tag": tag}}});
    let apply = |mut object: Value| {
        object["status"] = json!({"conditions": [{"type": "Ready", "status": "True", "observedGeneration": 1}]});
        world.put::<HelmRelease>(object);
        world.run(1);
    };
    world.host.git.commit("main", FILE, &format!("{}\n---\n{}", object("cart", "v2"), object("web", "v1")));
    world.create::<Stage>(&json!({"vector": "git//versions:cart=v2,web=v1"}));
    [object("cart", "v2"), object("web", "v1")].into_iter().for_each(apply);
    world.promote("v2,cart=v2");
    assert!(world.conditions().contains("shop/web will get web v2"), "{}", world.conditions());
    apply(object("web", "v2"));
    assert_eq!(world.active(), "v2,cart=v2");
}

#[test]
fn v15_one_of_two_helm_releases_does_not_confirm_the_other() {
    let field = |name: &str| json!({"component": "web", "file": FILE, "document": format!("HelmRelease/{name}"), "path": "spec.values.tag"});
    let world = World::without_stage(
        &json!({"observe": ["HelmRelease/shop/eu", "HelmRelease/shop/us"], "fields": [field("eu"), field("us")]}),
    );
    let object = |name: &str, tag: &str| json!({"kind": "HelmRelease", "metadata": {"namespace": "shop", "name": name}, "spec": {"values": {"tag": tag}}});
    let apply = |mut object: Value| {
        object["status"] = json!({"conditions": [{"type": "Ready", "status": "True", "observedGeneration": 1}]});
        world.put::<HelmRelease>(object);
        world.run(1);
    };
    world.host.git.commit("main", FILE, &format!("{}\n---\n{}", object("eu", "v1"), object("us", "v1")));
    world.create::<Stage>(&json!({"vector": "git//versions:web=v1"}));
    [object("eu", "v1"), object("us", "v1")].into_iter().for_each(apply);
    world.promote("v2");
    apply(object("eu", "v2"));
    assert!(world.active() == "v1" && world.conditions().contains("shop/us will get web v2"), "{}", world.conditions());
    apply(object("us", "v2"));
    assert_eq!(world.active(), "v2");
}

#[test]
fn v13_a_hydrator_reports_the_commit_that_it_has_rendered() {
    let failed = json!({"phase": "Failed", "message": "no such chart"});
    // Whether it has rendered our commit, its present operation, the image that runs, and the outcome as in the first table.
    for (has_rendered, operation, image, in_git, active, text) in [
        (true, json!({}), "web:v2", "v2", "v2", ""),
        (false, json!({}), "web:v1", "v2", "v1", "has not fetched"),
        (false, failed, "web:v1", "v1", "v1", "cannot hydrate Application shop/dev: no such chart"),
    ] {
        let world = World::new(&json!({}));
        let hydrator = json!({
            "drySource": {"repoURL": URL, "targetRevision": "main", "path": "dev"},
            "syncSource": {"targetBranch": "rendered", "path": "out"},
        });
        let old = world.host.git.commit("main", "other", "");
        world.patch::<Application>(&json!({"spec": {"source": null, "sourceHydrator": hydrator}}));
        world.promote("v2");
        let new = world.host.git.commit("main", "other", "");
        let mut operation = operation;
        operation["drySHA"] = new.clone().into();
        let rendered = json!({"drySHA": if has_rendered { new } else { old }, "hydratedSHA": "abc"});
        let compared =
            json!({"sourceHydrator": null, "source": {"repoURL": URL, "targetRevision": "rendered", "path": "out"}});
        world.sync(&json!({
            "sync": {"revision": "abc", "comparedTo": compared},
            "operationState": {"syncResult": {"revision": "abc"}},
            "sourceHydrator": {"lastSuccessfulOperation": rendered, "currentOperation": operation},
            "summary": {"images": [image]},
        }));
        world.run(900);
        world.expect(in_git, active, text);
    }
}

#[test]
fn v13_a_kustomization_may_read_another_repositorys_main() {
    let field = json!({"component": "web", "file": FILE, "path": "spec.images[name=web].newTag"});
    let world = World::without_stage(&json!({"observe": ["Kustomization/shop/dev"], "fields": [field]}));
    let spec = |tag: &str| json!({"sourceRef": {"kind": "GitRepository"}, "wait": true, "images": [{"name": "web", "newTag": tag}]});
    let apply = |tag: &str| {
        let revision = format!("main@sha1:{}", "f".repeat(40));
        let ready = json!({"type": "Ready", "status": "True", "observedGeneration": 1});
        let mut status =
            json!({"lastAttemptedRevision": revision, "lastAppliedRevision": revision, "conditions": [ready]});
        status["inventory"]["entries"] = json!([{"id": "unseen_web_apps_Deployment"}]);
        world.put::<Kustomization>(
            json!({"metadata": {"namespace": "shop", "name": "dev"}, "spec": spec(tag), "status": status}),
        );
        world.run(1);
    };
    world.host.git.commit("main", FILE, &json!({"spec": spec("v1")}).to_string());
    world.create::<Stage>(&json!({"vector": "git//versions:web=v1"}));
    apply("v1");
    world.promote("v2");
    assert!(
        world.active() == "v1" && world.conditions().contains("has not received the new version"),
        "{}",
        world.conditions()
    );
    apply("v2");
    assert_eq!(world.active(), "v2");
}
