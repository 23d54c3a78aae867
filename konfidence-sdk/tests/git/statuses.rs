//! What the statuses of Argo CD and Flux show where no pod is seen.

use konfidence_sdk::types::Stage;
use konfidence_sdk_git::kinds::{Application, HelmRelease, Kustomization};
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
fn v95_a_failed_sync_counts_when_its_version_returns() {
    let world = World::new(&json!({}));
    world.promote("v2");
    world.sync(&json!({"operationState": {"phase": "Failed"}}));
    world.run(900);
    world.expect("v1", "v1", "failed to sync");

    // Argo CD never sees the revert, so it has no reason to sync again.
    world.promote("v1");
    world.annotate("aborted", None);
    world.promote("v2");
    world.run(900);
    world.expect("v2", "v1", "the last sync of Application shop/dev has failed");
    world.sync(&json!({}));
    world.expect("v2", "v2", "");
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
    let failed = |message: &str| json!({"phase": "Failed", "message": format!("Failed to hydrate: {message}")});
    let of_app = |name: &str| failed(&format!("failed to get repo objects for app \"shop/{name}\": no such chart"));
    let in_folder = |name: &str| failed(&format!("`kustomize build <path to cached source>/{name}` failed"));
    // Whether it has rendered our commit, its present operation, the image that runs, and the outcome as in the first table.
    for (has_rendered, operation, image, in_git, active, text) in [
        (true, json!({}), "web:v2", "v2", "v2", ""),
        (false, json!({}), "web:v1", "v2", "v1", "has not fetched"),
        (false, of_app("dev"), "web:v1", "v1", "v1", "cannot hydrate Application shop/dev: Failed to hydrate"),
        (false, in_folder("dev"), "web:v1", "v1", "v1", "cannot hydrate"),
        (false, of_app("dev-2"), "web:v1", "v2", "v1", "shop/dev-2"),
        (false, in_folder("dev-2"), "web:v1", "v2", "v1", "/dev-2"),
        (false, failed("cannot hydrate because application shop/pay has an error"), "web:v1", "v2", "v1", "shop/pay"),
        (false, failed("failed to commit hydrated manifests"), "web:v1", "v2", "v1", "failed to commit"),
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

/// Returns a world whose field has this path and this form, with `v1` in git. `text` is its file.
fn with_chart(observe: &str, (path, value): (&str, &str), text: &str) -> World {
    let field = json!({"component": "web", "file": FILE, "path": path, "value": value});
    let world = World::without_stage(&json!({"observe": [observe], "fields": [field]}));
    world.host.git.commit("main", FILE, text);
    world.create::<Stage>(&json!({"vector": "git//versions:web=v1"}));
    world
}

#[test]
fn v79_a_parents_sync_confirms_no_chart() {
    let in_object = ("spec.version", "spec: {version: v1}");
    let listed = ("dependencies[name=web].version", "dependencies: [{name: web, version: v1}]");
    for ((path, text), kinds, is_confirmed) in [
        (in_object, "ConfigMap", true),
        (in_object, "ApplicationSet", false),
        (in_object, "ResourceSet", false),
        (in_object, "HelmRelease", false),
        (in_object, "Application", false),
        (in_object, "Deployment ApplicationSet", false),
        (listed, "Deployment ApplicationSet", true),
        (listed, "ApplicationSet", false),
    ] {
        let world = with_chart("Application/shop/dev", (path, "{version}"), text);
        world.create::<Application>(&json!({"source": {"repoURL": URL, "path": "dev"}}));
        let resources: Value = kinds.split(' ').map(|kind| json!({"group": "apps", "kind": kind})).collect();
        world.sync(&json!({"resources": resources, "summary": null}));
        world.run(900);
        let conditions = world.conditions();
        assert_eq!(world.active() == "v1", is_confirmed, "{path} {kinds}: {conditions}");
        assert_eq!(conditions.contains("run `konfidence setup` again"), !is_confirmed, "{conditions}");
    }
}

/// The second release follows one that has failed, so that the Application is `Degraded` before it gets that.
#[test]
fn v14_a_child_is_not_judged_before_it_has_the_version() {
    for (path, value, key) in [("targetRevision", "{version}", "targetRevision"), ("helm.tag", "{tag}", "tag")] {
        let source = |version: &str| if key == "tag" { json!({"helm": {key: version}}) } else { json!({key: version}) };
        let file = json!({"spec": {"template": {"spec": {"source": source("v1")}}}}).to_string();
        let world = with_chart("Application/shop/dev", (&format!("spec.template.spec.source.{path}"), value), &file);
        world.create::<Application>(&json!({"source": source("v1")}));
        let sync = |version: &str, health: &str| {
            world.patch::<Application>(&json!({"spec": {"source": source(version)}}));
            let compared = json!({"comparedTo": {"source": source(version)}});
            let images = [format!("web:{version}")];
            world.sync(&json!({"sync": compared, "health": {"status": health}, "summary": {"images": images}}));
        };
        sync("v1", "Healthy");
        world.promote("v2");
        sync("v2", "Degraded");
        world.promote("v3");
        world.run(900);
        let conditions = world.conditions();
        assert!(
            conditions.contains("has not received the new version") && !conditions.contains("aborted"),
            "{conditions}"
        );
        sync("v3", "Healthy");
        world.run(120);
        assert_eq!(world.active(), "v3");
    }
}

#[test]
fn v79_a_kustomization_confirms_a_base_only_with_its_health() {
    // What it has applied, whether it waits for that, whether it runs in another cluster, and the verdict.
    for (kind, waits, is_remote, is_confirmed) in [
        ("ConfigMap", false, false, true),
        ("ConfigMap", false, true, false),
        ("ConfigMap", true, true, true),
        ("HelmRelease", false, false, false),
        ("HelmRelease", true, false, true),
        ("ResourceSet", true, false, false),
    ] {
        let world =
            with_chart("Kustomization/shop/dev", ("resources", "base?ref={version}"), "resources: ['base?ref=v1']");
        let revision = format!("main@sha1:{}", world.host.git.commit("main", "other", ""));
        let spec =
            json!({"sourceRef": {"kind": "GitRepository"}, "wait": waits, "kubeConfig": is_remote.then(|| json!({}))});
        let status = json!({
            "lastAttemptedRevision": revision, "lastAppliedRevision": revision,
            "conditions": [{"type": "Ready", "status": "True", "observedGeneration": 1}],
            "inventory": {"entries": [{"id": format!("shop_web_group_{kind}")}]},
        });
        world.put::<Kustomization>(
            json!({"metadata": {"namespace": "shop", "name": "dev"}, "spec": spec, "status": status}),
        );
        world.run(1);
        world.run(900);
        assert_eq!(world.active() == "v1", is_confirmed, "{kind} {waits} {is_remote}: {}", world.conditions());
    }
}

#[test]
fn v128_a_resource_that_drifts_after_a_sync_holds_nothing() {
    let drifting = json!({"kind": "ConfigMap", "namespace": "shop", "name": "ca"});
    let with = |status: &str| {
        let mut resource = drifting.clone();
        resource["status"] = status.into();
        json!([resource])
    };
    let only = |name: &str| json!({"sync": {"resources": [{"kind": "ConfigMap", "name": name}]}});
    // The last sync, which was over before the set-up. Then the active tag, and what the Stage says.
    for (sync, active, text) in [
        (json!({}), "v1", ""),
        (json!({"operation": only("ca"), "syncResult": {"resources": with("Synced")}}), "v1", ""),
        (json!({"operation": only("other")}), "", "has not applied ConfigMap shop/ca; run `argocd app sync dev`"),
        (json!({"operation": {"sync": {"dryRun": true}}}), "", "has not applied ConfigMap shop/ca"),
        (json!({"phase": "Failed"}), "", "the last sync of Application shop/dev has failed"),
        (json!({"syncResult": {"revision": format!("{:040}", 1)}}), "", "has not begun to sync ConfigMap shop/ca"),
    ] {
        let world = World::without_stage(&json!({}));
        let spec = json!({"source": {"repoURL": URL, "path": "dev"}, "syncPolicy": {"automated": {}}});
        world.create::<Application>(&spec);
        world.edit("v0");
        world.edit("v1");
        world.sync(&json!({"sync": {"status": "OutOfSync"}, "resources": with("OutOfSync"), "operationState": sync}));
        world.create::<Stage>(&json!({"vector": "git//versions:web=v1"}));
        world.run(1);
        world.run(900);
        world.expect("v1", active, text);
    }
}

#[test]
fn v128_an_application_without_the_component_needs_no_sync() {
    for (folder, active) in [("infra", "v2"), ("dev", "v1")] {
        let world = World::new(&json!({}));
        world.retarget(&json!({"observe": ["Application/shop/dev", "Application/shop/infra"]}));
        let before = world.host.git.commit("main", "other", "");
        world.promote("v2");
        let source = json!({"repoURL": URL, "path": folder});
        world.put::<Application>(json!({
            "metadata": {"namespace": "shop", "name": "infra"},
            "spec": {"source": source},
            "status": {
                "sync": {"status": "OutOfSync", "revision": world.host.git.commit("main", "other", ""), "comparedTo": {"source": source}},
                "health": {"status": "Healthy"},
                "resources": [{"kind": "ConfigMap", "status": "OutOfSync"}],
                "summary": {"images": ["proxy:1"]},
                "operationState": {"phase": "Succeeded", "syncResult": {"revision": before}},
            },
        }));
        world.sync(&json!({}));
        world.run(30);
        world.expect("v2", active, "");
    }
}

#[test]
fn v127_with_components_only_commits_that_are_deployed_count() {
    let world = World::without_stage(&json!({"pullRequest": true}));
    world.create::<Application>(&json!({"source": {"repoURL": URL, "path": "dev/shop"}}));
    world.create::<Stage>(&json!({"vector": "git//versions:web=v1"}));
    world.edit("v1");
    world.sync(&json!({}));
    world.promote("v2");
    let own = world.host.git.commit("main", "dev/shop/config.yaml", "replicas: 2");
    world.host.git.commit("main", "dev/billing/values.yaml", "tag: v7");
    world.host.merge();
    world.run(20);
    let stage = world.get::<Stage>();
    let ledger = stage["metadata"]["annotations"]["konfidence.cloud/versions"].as_str().unwrap();
    let commits = serde_json::from_str::<Value>(ledger).unwrap()["entries"][0]["arrival"]["commits"].take();
    let [_, config] = &commits.as_array().unwrap()[..] else { panic!("{commits}") };
    assert!(config["link"].as_str().unwrap().ends_with(&own), "{commits}");
}
