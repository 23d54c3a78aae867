//! Workloads whose pods belong to another object than the one in git, and images whose digest decides.
//!
//! The statuses follow Argo Rollouts 1.11 and Flagger 1.44. `tests/node/git/canaries.sh` runs the real programs.

use std::cell::RefCell;
use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::project::{Place, Request};
use konfidence_sdk_git::kinds;
use serde_json::{Value, json};

use super::has;
use super::safety::{Pod, deployment};
use super::world::{Team, file, ready, story};
use crate::world::World;

/// How long an analysis takes. That is longer than the timeout of a release.
const ANALYSIS: i64 = 900;

/// What a stage's controller has made of the tag in git.
struct Analysis<'a> {
    folder: &'a str,
    tag: &'a str,
    /// The tag that serves.
    stable: String,
    began: i64,
    has_ended: bool,
    now: i64,
}

type Tool = fn(&Analysis<'_>) -> Vec<Value>;

fn serving(analysis: &Analysis<'_>) -> [Value; 2] {
    deployment(analysis.folder, &format!("cart:{}", analysis.stable), &[Pod::Runs], analysis.now).try_into().unwrap()
}

fn idle_deployment(analysis: &Analysis<'_>) -> Value {
    let mut idle = deployment(analysis.folder, &format!("cart:{}", analysis.tag), &[], analysis.now).remove(0);
    let changed = Timestamp::from_second(analysis.began).unwrap();
    idle["status"]["conditions"] = json!([{"type": "Progressing", "status": "True", "lastUpdateTime": changed}]);
    idle
}

fn flagger(analysis: &Analysis<'_>) -> Vec<Value> {
    let [mut primary, mut pod] = serving(analysis);
    primary["metadata"]["name"] = "cart-primary".into();
    primary["metadata"]["ownerReferences"] = json!([{"apiVersion": "", "kind": "Canary", "name": "cart", "uid": ""}]);
    pod["metadata"]["ownerReferences"][0]["name"] = format!("cart-primary-{}", analysis.stable).into();
    // Flagger looks at a Canary once a minute. Until then, the status is about the template before.
    let (phase, written) = match analysis {
        _ if analysis.now < analysis.began + 60 => ("Failed", analysis.began - 1),
        Analysis { has_ended: false, .. } => ("Progressing", analysis.now),
        Analysis { tag, stable, .. } if tag == stable => ("Succeeded", analysis.now),
        _ => ("Failed", analysis.now),
    };
    let status = json!({
        "phase": phase, "lastAppliedSpec": analysis.tag, "lastPromotedSpec": analysis.stable,
        "lastTransitionTime": Timestamp::from_second(written).unwrap(),
    });
    let target = idle_deployment(analysis);
    let canary = json!({"apiVersion": "flagger.app/v1beta1", "kind": "Canary", "metadata": target["metadata"], "status": status});
    vec![target, primary, pod, canary]
}

/// Returns the objects of [`flagger`] with `DaemonSets`, which have no conditions.
fn flagger_with_daemon_set(analysis: &Analysis<'_>) -> Vec<Value> {
    let mut all = flagger(analysis);
    for (count, workload) in all[..2].iter_mut().enumerate() {
        workload["kind"] = "DaemonSet".into();
        workload["spec"] = json!({"template": workload["spec"]["template"]});
        workload["status"] = json!({
            "observedGeneration": 1, "desiredNumberScheduled": count, "currentNumberScheduled": count,
            "updatedNumberScheduled": count, "numberAvailable": count,
        });
    }
    let [applied, reported] = [analysis.began, analysis.now].map(|time| Timestamp::from_second(time).unwrap());
    all[0]["metadata"]["managedFields"] = json!([{"time": applied}, {"subresource": "status", "time": reported}]);
    all[2]["metadata"]["labels"] = json!({"controller-revision-hash": analysis.stable});
    json_patch::merge(
        &mut all[2]["metadata"]["ownerReferences"][0],
        &json!({"kind": "DaemonSet", "name": "cart-primary"}),
    );
    all
}

/// Returns the objects of Flagger for a chart that keeps its image. Until Flagger looks, the last analysis has succeeded.
fn with_one_image(mut all: Vec<Value>, analysis: &Analysis<'_>) -> Vec<Value> {
    let spec = json!({"containers": [{"image": "nginx:1"}]});
    all[0]["spec"]["template"]["spec"] = spec.clone();
    all[1]["spec"]["template"]["spec"] = spec.clone();
    all[2]["spec"] = spec;
    if analysis.now < analysis.began + 60 {
        json_patch::merge(&mut all[3]["status"], &json!({"phase": "Succeeded", "lastAppliedSpec": analysis.stable}));
    }
    all
}

fn rollout(analysis: &Analysis<'_>) -> Vec<Value> {
    let [_, mut pod] = serving(analysis);
    pod["metadata"]["labels"] = json!({"rollouts-pod-template-hash": analysis.stable});
    let is_stable = analysis.tag == analysis.stable;
    let is_aborted = analysis.has_ended && !is_stable;
    let phase = [(is_stable, "Healthy"), (is_aborted, "Degraded"), (true, "Paused")].into_iter().find(|it| it.0);
    let mut rollout = idle_deployment(analysis);
    let own = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "spec": {"replicas": 1}});
    json_patch::merge(&mut rollout, &own);
    rollout["status"] = json!({
        "observedGeneration": "1", "workloadObservedGeneration": "1", "availableReplicas": 1, "abort": is_aborted,
        "currentPodHash": analysis.tag, "stableRS": analysis.stable, "phase": phase.unwrap().1,
    });
    vec![rollout, pod]
}

fn rollout_with_reference(analysis: &Analysis<'_>) -> Vec<Value> {
    let mut all = rollout(analysis);
    all[0]["spec"] = json!({"replicas": 1, "workloadRef": {"kind": "Deployment", "name": "cart"}});
    all.push(idle_deployment(analysis));
    all
}

impl Team {
    /// Lets `tool` analyse each new tag, and reject these `STAGE:TAG`.
    fn analyse(&self, tool: Tool, rejected: &'static [&'static str]) {
        let stages = RefCell::new(BTreeMap::<String, (String, String, i64)>::new());
        *self.resources.borrow_mut() = Box::new(move |folder, tag, now| {
            let mut stages = stages.borrow_mut();
            let (last, stable, began) = stages.entry(folder.into()).or_insert((tag.into(), tag.into(), now - ANALYSIS));
            if last != tag {
                (*last, *began) = (tag.into(), if stable == tag { now - ANALYSIS } else { now });
            }
            let has_ended = now >= *began + ANALYSIS;
            if has_ended && !rejected.iter().any(|it| format!("{folder}:{tag}").ends_with(it)) {
                *stable = tag.into();
            }
            tool(&Analysis { folder, tag, stable: stable.clone(), began: *began, has_ended, now })
        });
        self.sync();
    }

    #[track_caller]
    fn assert_prod_has(&self, tag: &str) {
        assert_eq!(self.values("cart/prod"), format!("tag: {tag}"), "{}", self.status());
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v109_only_a_version_that_passes_its_analysis_goes_on() {
    for tool in [flagger, flagger_with_daemon_set, rollout, rollout_with_reference] {
        story(|team| {
            team.analyse(tool, &["dev:v2", "prod:v4"]);
            team.set_up("approval: false", |_| ());
            team.commit("cart/dev", "tag: v2");
            team.pass(ANALYSIS + 240);
            has(&team.status(), "v2 failed");
            team.assert_prod_has("v1");

            team.commit("cart/dev", "tag: v3");
            team.pass(ANALYSIS);
            assert!(!team.status().contains("v3 failed"), "{}", team.status());
            team.assert_prod_has("v1");
            team.pass(ANALYSIS + 300);
            has(&team.status(), "cart | v3 | v3 |");

            team.commit("cart/dev", "tag: v4");
            team.pass(ANALYSIS + 600);
            team.assert_prod_has("v4");
            team.pass(ANALYSIS);
            team.assert_prod_has("v3");
        });
    }
}

#[test]
fn v109_a_chart_that_keeps_its_image_waits_for_flagger() {
    let tools: [Tool; 2] = [|it| with_one_image(flagger(it), it), |it| with_one_image(flagger_with_daemon_set(it), it)];
    for tool in tools {
        story(|team| {
            team.is_chart.set(true);
            team.analyse(tool, &["dev:v2"]);
            let file = file("approval: false").replace("'**.tag'", "tag, value: '{version}'");
            ready(team.project.set_up(&team.plan(&file, |_| ()).unwrap(), team)).unwrap();
            team.wait();
            team.commit("cart/dev", "tag: v2");
            team.pass(60);
            has(&team.status(), "cart | v1 → v2");
            team.pass(ANALYSIS + 180);
            has(&team.status(), "v2 failed");
            team.assert_prod_has("v1");
            team.commit("cart/dev", "tag: v3");
            team.pass(2 * ANALYSIS + 300);
            has(&team.status(), "cart | v3 | v3 |");
        });
    }
}

/// Puts the objects of an analysis into a project with `components`, and lets its applier report them as applied.
fn apply(world: &World, tool: Tool, analysis: &Analysis<'_>) {
    let (mut resources, mut entries) = (Vec::new(), Vec::new());
    for object in tool(analysis) {
        let mut object: Value = serde_json::from_str(&object.to_string().replace("cart:", "web:")).unwrap();
        let (kind, name) = (object["kind"].as_str().unwrap().to_owned(), object["metadata"]["name"].clone());
        let group = object["apiVersion"].as_str().and_then(|it| it.split('/').next()).unwrap_or("apps");
        if object["metadata"]["ownerReferences"].is_null() {
            resources.push(json!({"group": group, "kind": kind, "namespace": "seen", "name": name}));
            entries.push(json!({"id": format!("seen_cart_{group}_{kind}")}));
        }
        object["metadata"]["labels"]["helm.toolkit.fluxcd.io/name"] = "dev".into();
        object["metadata"]["labels"]["helm.toolkit.fluxcd.io/namespace"] = "shop".into();
        match &*kind {
            "Deployment" => world.put::<kinds::Deployment>(object),
            "Rollout" => world.put::<kinds::Rollout>(object),
            "Canary" => world.put::<kinds::Canary>(object),
            _ => world.put::<kinds::Pod>(object),
        }
    }
    let status = json!({
        "conditions": [{"type": "Ready", "status": "True", "observedGeneration": 1}],
        "lastAttemptedConfigDigest": analysis.tag, "inventory": {"entries": entries},
    });
    let metadata = json!({"namespace": "shop", "name": "dev", "generation": 1});
    world.put::<kinds::HelmRelease>(
        json!({"metadata": metadata, "spec": {"targetNamespace": "seen"}, "status": status}),
    );
    world.sync(&json!({"resources": resources, "summary": {"images": []}}));
}

#[test]
fn v109_components_wait_for_an_analysis_under_each_applier() {
    for applier in ["Application/shop/dev", "HelmRelease/shop/dev"] {
        for tool in [flagger, rollout, rollout_with_reference] {
            for stable in ["v1", "v2"] {
                let world = World::new(&json!({}));
                world.patch::<kinds::Application>(&json!({"spec": {"destination": {"name": "in-cluster"}}}));
                let began = world.clock.now().as_second();
                let show = |tag, stable: &str, began, has_ended| {
                    let now = world.clock.now().as_second();
                    apply(
                        &world,
                        tool,
                        &Analysis { folder: "seen", tag, stable: stable.into(), began, has_ended, now },
                    );
                };
                show("v1", "v1", began - ANALYSIS, true);
                world.retarget(&json!({"observe": [applier]}));
                world.promote("v2");
                show("v2", "v1", began, false);
                world.run(ANALYSIS);
                world.expect("v2", "v1", "");
                show("v2", stable, began, true);
                world.run(120);
                world.run(20);
                world.expect(stable, stable, "");
            }
        }
    }
}

#[test]
fn v109_a_rollout_of_another_applier_is_found_by_its_reference() {
    fn with_owned_rollout(analysis: &Analysis<'_>) -> Vec<Value> {
        let mut all = rollout_with_reference(analysis);
        all[0]["metadata"]["ownerReferences"] = json!([{"apiVersion": "", "kind": "Other", "name": "o", "uid": ""}]);
        all
    }
    story(|team| {
        team.analyse(with_owned_rollout, &["dev:v2"]);
        team.set_up("approval: false", |_| ());
        team.commit("cart/dev", "tag: v2");
        team.pass(ANALYSIS + 240);
        has(&team.status(), "Rollout dev/cart was aborted");
    });
}

#[test]
fn v110_an_unknown_workload_needs_an_approval_in_the_next_stage() {
    fn clone_set(analysis: &Analysis<'_>) -> Vec<Value> {
        let metadata = &idle_deployment(analysis)["metadata"];
        vec![json!({"apiVersion": "apps.kruise.io/v1alpha1", "kind": "CloneSet", "metadata": metadata})]
    }
    let cases: [(Tool, _, _); 4] = [
        (clone_set, "", "in a CloneSet.apps.kruise.io"),
        (rollout, "Rollout", "so that it may read Rollouts"),
        (rollout_with_reference, "Rollout", "managed by a Rollout, which Konfidence may not read"),
        (flagger, "Canary", "managed by a Canary, which Konfidence may not read"),
    ];
    for (tool, forbidden, said) in cases {
        story(|team| {
            team.forbidden.set(forbidden);
            team.analyse(tool, &["dev:v2"]);
            team.set_up("approval: false", |_| ());
            team.commit("cart/dev", "tag: v2");
            team.pass(ANALYSIS + 240);
            team.assert_prod_has("v1");
            has(&team.status(), said);
            let review = ready(team.project.candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
            has(&review.warnings.concat(), "nothing confirms that the version runs in dev");
            ready(team.project.approve(&review.promotion, &Request::by("anna"))).unwrap();
            team.pass(ANALYSIS - 60);
            team.assert_prod_has("v2");
        });
    }
}

/// Returns the image of the template, that of the pod, and what the kubelet has pulled, for a stage and a tag.
type Images = fn(&str, &str) -> [String; 3];

fn release_with(team: &Team, images: Images) {
    *team.resources.borrow_mut() = Box::new(move |folder, tag, now| {
        let [template, pod, pulled] = images(folder.rsplit('/').next().unwrap(), tag);
        let mut all = deployment(folder, &format!("cart:{tag}"), &[Pod::Runs], now);
        all[0]["spec"]["template"]["spec"]["containers"][0]["image"] = template.into();
        all[1]["spec"]["containers"][0]["image"] = pod.into();
        all[1]["status"]["containerStatuses"][0]["imageID"] = pulled.into();
        all
    });
    team.sync();
    team.set_up("approval: false", |_| ());
    team.commit("cart/dev", "tag: v2");
    team.pass(600);
}

fn pinned(tag: &str, digest: &str) -> [String; 3] {
    [format!("cart:{tag}@sha256:{digest}"), format!("cart:{tag}@sha256:{digest}"), format!("cart@sha256:{digest}")]
}

fn pulled(tag: &str, digest: &str) -> [String; 3] {
    [format!("cart:{tag}"), format!("cart:{tag}"), format!("cart@sha256:{digest}")]
}

#[test]
fn v111_a_pod_whose_tag_admission_has_replaced_counts() {
    story(|team| {
        release_with(team, |_, tag| {
            [format!("cart:{tag}"), format!("cart@sha256:{tag}"), format!("cart@sha256:{tag}")]
        });
        assert_eq!(team.status(), "cart | v2 | v2 |");
    });
}

#[test]
fn v111_a_new_tag_on_the_old_digest_is_not_confirmed() {
    let kept = "has the tag v2, but still runs the image of v1";
    let cases: [(Images, _, _); 6] = [
        (|_, tag| pinned(tag, "aa"), "v1", kept),
        (|_, _| ["cart@sha256:aa"; 3].map(str::to_owned), "v1", "only by a digest"),
        (|stage, tag| if stage == "dev" { pulled(tag, tag) } else { pinned(tag, "v1") }, "v2", kept),
        (|stage, tag| pulled(tag, if stage == "dev" { tag } else { "v1" }), "v2", kept),
        // The two tags name one image.
        (|_, tag| pulled(tag, "aa"), "v2", ""),
        (|stage, tag| if stage == "dev" { pulled(tag, "aa") } else { pinned(tag, "aa") }, "v2", ""),
    ];
    for (images, in_prod, said) in cases {
        story(|team| {
            release_with(team, images);
            team.assert_prod_has(in_prod);
            has(&team.status(), said);
            assert_eq!(team.status() == "cart | v2 | v2 |", said.is_empty(), "{}", team.status());
        });
    }
}
