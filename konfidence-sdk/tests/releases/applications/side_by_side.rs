//! Applications whose Deployment `web` runs side by side.

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::outgoing::{Destination, Response};
use konfidence_types::delivery::Service;
use konfidence_types::deployer::{Deployment, Kustomization};

use super::flux::{Landscape, chart};
use super::pods::{running, scale};
use super::{NOTHING, assert_reported};
use crate::releases::invariants::weights;
use crate::releases::world::*;

const SERVICES: &str = "services: {web: {selector: {app: web}, workloads: [Deployment web], ports: [80]}}";
pub(super) const CHECKED: &str =
    "rollout: {steps: [{traffic: 0, checks: [it]}], checks: [{name: it, http: {service: web, path: /}}]}";
pub(super) const ROUTED: &str = "paths: {/: [web, 80]}, replacedRoutes: [own]";

/// Returns the fields of a plan with a copy, and with more fields of its layout and of that copy.
pub(super) fn beside(version: u32, layout: &str, copy: &str) -> String {
    let removal = r#"{kind: Deployment, name: web, patch: '{"$patch": "delete"}'}"#;
    let deployments = "deployments: {web: {labels: {app: web}, replicas: 1}}";
    format!(
        "layout: {{{SERVICES}, copy: {{id: copy000{version}, {deployments}, services: [web], patches: [{removal}], {copy}}}, {layout}}}"
    )
}

pub(super) fn plain(version: u32) -> String {
    beside(version, "", "")
}

pub(super) fn serving(fields: &str) -> Landscape {
    let mut landscape = Landscape::new();
    landscape.world.write::<Stage>("prod", yaml("metadata: {annotations: {konfidence.cloud/drain-period: 10s}}"));
    landscape.push(1, fields);
    assert_eq!(landscape.active(), 1, "{}", landscape.ready());
    landscape
}

fn replicas(landscape: &Landscape, version: u32) -> Value {
    landscape.world.get::<Deployment>(&format!("web-copy000{version}"))["spec"]["replicas"].clone()
}

/// D55, D57, D58, D62. `Pods` checks after every write that the Service leads to one version.
#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn every_way_ends_the_same_if_the_controllers_are_killed_after_every_write() {
    let in_place = format!("layout: {{{SERVICES}}}");
    for (from, to, failing, status, selected) in [
        (&in_place, &plain(2), "", 200, "copy0002"),
        (&plain(1), &plain(2), "", 500, "copy0001"),
        (&in_place, &plain(2), "2 all", 200, "in-place"),
        (&plain(1), &plain(2), "2 all", 200, "copy0001"),
        (&plain(1), &in_place, "", 200, "in-place"),
    ] {
        for kills in [false, true] {
            let mut landscape = serving(from);
            landscape.world.policy("main", &CHECKED.replace("traffic: 0", "traffic: 100"));
            landscape.world.answer(move |_| Ok(Response::new(status, "")));
            (landscape.failing, landscape.kills) = (failing, kills);
            let applied = [landscape.push(2, to), landscape.wait(300)].concat();
            let has_passed = failing.is_empty() && status == 200;
            assert_eq!(
                (landscape.active(), landscape.pods.selected.as_deref(), running(&landscape.world).join(" ")),
                (1 + u32::from(has_passed), Some(selected), selected.replace("in-place", "")),
                "{applied:?}"
            );
            assert!(status == 200 || applied.iter().all(|it| !it.contains(" all")), "{applied:?}");
            assert!(failing.is_empty() || landscape.ready().contains("users go back"), "{}", landscape.ready());
        }
    }
}

#[test]
fn d56_d59_hooks_run_first_and_checks_call_the_candidate_before_helm_upgrades() {
    let fields = |version| format!("{}, {}", chart(version, "shop"), beside(version, "", "hooks: [migrate]"));
    let mut landscape = serving(&fields(1));
    landscape.world.policy("main", &CHECKED.replace("[it]", "[it], approval: true"));
    assert_eq!(landscape.push(2, &fields(2)), ["2 copy-services", "2 stores", "2 migration-1", "2 copy"]);
    let own = format!("web-copy0002.{}.svc:80", landscape.world.namespace);
    // The first series is that for the active vector (D98).
    assert!(matches!(&landscape.world.sent()[3].destination, Destination::Service(host, _) if *host == own));
    assert_has(&landscape.world.condition::<Stage>("prod", "SideBySide"), "True/Verifying: side by side: web");

    landscape.hanging = "2 chart";
    landscape.world.proceed().unwrap();
    assert_eq!((landscape.wait(120), landscape.active(), running(&landscape.world).len()), (vec![], 1, 2));
    landscape.hanging = "";
    assert_eq!(landscape.wait(1), ["2 chart for copy0002"]);
    assert_has(&landscape.world.condition::<Stage>("prod", "SideBySide"), "True/Retiring");
}

#[test]
fn d42_d59_a_vector_that_has_to_go_in_place_needs_an_override_of_the_steps() {
    let mut landscape = serving(&plain(1));
    landscape.world.policy("main", CHECKED);
    assert_eq!(landscape.push(2, &format!("layout: {{{SERVICES}}}")), NOTHING);
    assert_has(&landscape.ready(), "it has no `sideBySide`");
    assert_eq!(landscape.push(3, &beside(3, "", "needs: [Secret new]")), NOTHING);
    assert_has(&landscape.ready(), "only Helm can create the new Secret new");
    landscape.world.overrule("steps");
    landscape.world.retry().unwrap();
    assert_eq!((landscape.wait(60).last().unwrap().as_str(), landscape.active()), ("3 all for copy0003", 3));
}

#[test]
fn d60_a_candidate_takes_over_the_replicas_for_a_while_and_waits_for_them() {
    for autoscaler in ["", "autoscalers: {web: {name: web, min: 1, max: 9}}"] {
        let mut landscape = serving(&beside(1, autoscaler, ""));
        scale(&landscape.world, "web-copy0001", 5, 5);
        landscape.pods.room = Some(4);
        landscape.push(2, &beside(2, autoscaler, ""));
        assert_eq!((landscape.active(), replicas(&landscape, 1)), (1, json!(5)));
        scale(&landscape.world, "web-copy0002", 5, 5);
        landscape.wait(200);
        assert_eq!((landscape.active(), replicas(&landscape, 2)), (2, json!(5)));
        landscape.wait(200);
        assert_eq!(replicas(&landscape, 2), 1);
    }
}

#[test]
fn d55_d60_a_deployment_that_is_switched_off_starts_no_pod_and_a_lost_service_is_reported() {
    let mut landscape = serving(&plain(1));
    landscape.world.delete::<Service>("web-copy0001");
    landscape.world.settle();
    assert_has(&landscape.ready(), "reconcile kustomization konfidence-copy-copy0001");

    let mut landscape = serving(&plain(1));
    landscape.world.policy("main", &CHECKED.replace("[it]", "[it], approval: true"));
    landscape.push(2, &plain(2).replace("replicas: 1", "replicas: 0"));
    assert_eq!(replicas(&landscape, 2), 0);
}

#[test]
fn d114_a_copy_gives_up_an_address_that_no_pod_knows_or_that_flux_cannot_restore() {
    let is_pinned =
        |it: &Landscape| it.world.get::<Kustomization>("konfidence-copy-copy0001").to_string().contains("clusterIP");
    let mut landscape = serving(&plain(1));
    landscape.world.delete::<Service>("web-copy0001");
    landscape.world.settle();
    assert!(is_pinned(&landscape));
    landscape.world.delete::<Deployment>("web-copy0001");
    landscape.world.settle();
    assert!(!is_pinned(&landscape));

    let mut landscape = serving(&plain(1));
    landscape.world.delete::<Service>("web-copy0001");
    landscape.failing = "1 copy";
    landscape.world.write::<Kustomization>("konfidence-copy-copy0001", yaml("status: null"));
    landscape.wait(10);
    assert!(!is_pinned(&landscape));
    assert_has(&landscape.ready(), "as told; remove that cause");
}

#[test]
fn d67_pods_that_a_quota_refuses_abort_the_vector() {
    let mut landscape = serving(&plain(1));
    landscape.pods.room = Some(0);
    landscape.push(2, &plain(2));
    let refused = "status: {conditions: [{type: ReplicaFailure, status: 'True', message: exceeded quota}]}";
    landscape.world.write::<Deployment>("web-copy0002", yaml(refused));
    landscape.wait(30);
    assert_has(&landscape.ready(), "(exceeded quota); a quota has to hold");
}

/// D61, D63, D64, D65, G48
#[test]
fn a_share_needs_its_replicas_and_a_kept_vector_takes_the_traffic_back() {
    let routes_own =
        |it: &Landscape| !it.world.get::<Kustomization>("konfidence").to_string().contains(r#""name":"own""#);
    let shares = |it: &Landscape| json!(weights(&it.world.route())).to_string();
    let mut landscape = serving(&plain(1));
    let hosts = "metadata: {annotations: {konfidence.cloud/allowed-hosts: '*'}}";
    landscape.world.write::<konfidence_sdk::store::Namespace>("bakery", yaml(hosts));
    landscape.world.write::<Stage>("prod", yaml("metadata: {annotations: {konfidence.cloud/hosts: shop.example}}"));
    landscape.world.policy(
        "main",
        "rollout: {keepPrevious: 1h, steps: [{traffic: 20, approval: true}, {traffic: 60, approval: true}]}",
    );
    landscape.push(2, &beside(2, ROUTED, ""));
    assert_has(&landscape.ready(), "was released without the stage's route");
    assert!(routes_own(&landscape));
    landscape.world.overrule("steps");
    landscape.world.retry().unwrap();
    landscape.wait(2 * HOUR);
    assert!(landscape.active() == 2 && !routes_own(&landscape));

    landscape.push(3, &beside(3, ROUTED, ""));
    landscape.pods.room = Some(1);
    scale(&landscape.world, "web-copy0002", 4, 4);
    landscape.wait(10);
    assert_eq!(shares(&landscape), r#"[["web-copy0002",80],["web-copy0003",20]]"#);
    landscape.world.proceed().unwrap();
    landscape.wait(10);
    assert_has(&landscape.ready(), "TooFewReplicas: the vector can take 25%");
    assert!(!shares(&landscape).contains("copy0003"));
    landscape.pods.room = None;
    scale(&landscape.world, "web-copy0003", 4, 4);
    landscape.wait(10);
    landscape.world.proceed().unwrap();
    landscape.wait(120);

    landscape.world.down.push("application");
    landscape.world.roll_back();
    assert_eq!((landscape.active(), shares(&landscape).contains("copy0003")), (3, false));
    landscape.world.down.pop();
    landscape.wait(120);
    assert_eq!((landscape.active(), running(&landscape.world)), (2, vec!["copy0002".to_owned()]));
    landscape.world.delete::<Stage>("prod");
    landscape.wait(HOUR);
    assert!(routes_own(&landscape));
}

#[test]
fn d31_d62_a_lost_record_stops_no_pod_of_the_active_vector() {
    let mut landscape = serving(&plain(1));
    landscape.world.policy("main", "rollout: {keepPrevious: 1h}");
    landscape.push(2, &plain(2));
    landscape.world.delete::<ConfigMap>(&format!("{}.application", landscape.world.namespace));
    assert_eq!(landscape.wait(60).last().unwrap(), "2 all for copy0002");
    assert_eq!(running(&landscape.world), ["copy0002"]);
    assert_has(&landscape.ready(), "True/Active");
    scale(&landscape.world, "web-copy0002", 1, 0);
    landscape.wait(1);
    assert_reported(&landscape, "web-copy0002 has no ready pod");
}
