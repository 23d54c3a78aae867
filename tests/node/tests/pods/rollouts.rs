//! The rollout of `examples/two-services`, with the real Flux, Traefik and Prometheus.

use std::process::Command;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::clients::{BROKEN, Clients, browser_on, until_served};
use crate::project::Project;
use crate::shell::{attempt, run, until};
use crate::{guide, killer};

pub(crate) const VALUES: &str = "domains.policy.enabled=true,domains.history.enabled=true,\
    domains.application.enabled=true,domains.application.registry=registry.test/own,\
    domains.policy.servers.public=http://10.99.0.1:8010,\
    domains.policy.servers.main=http://10.99.0.1:9090,domains.policy.servers.gateway=http://10.99.0.1:8009";

fn serving_project() -> Project {
    guide::install();
    let it = Project::create("canary", 8009, "flux", "");
    it.release("1.0.0", "");
    until_served(it.port, "1.0.0");
    it.active_id();
    it
}

/// Applies the example's policy after the `sed` script `edit`, with short steps, and a latency that a busy machine keeps.
fn enforce(edit: &str) {
    run(&format!(
        "sed -e 's/shop/canary/; s/2m/8s/; s/10m/20s/; s/15s/4s/; s/max: 0.5/max: 30, topBucket: 60s/' -e '{edit}' examples/two-services/policy.yaml | kubectl apply -f -
        kubectl -n canary wait stagepolicy canary --for condition=Ready --timeout 2m"
    ));
}

/// It ends with the node.
pub(crate) fn start_prometheus() {
    run("cd $(mktemp -d)
        echo 'scrape_configs: [{job_name: traefik, scrape_interval: 2s, static_configs: [{targets: [node:8082]}]}]' >config
        setsid prometheus --config.file config --storage.tsdb.path data >log 2>&1 &");
}

/// A real Gateway is late only now and then, so here `wget` reads its answers from a list.
#[test]
fn the_smoke_test_judges_the_first_answer_of_the_new_vector() {
    let template: Value =
        serde_saphyr::from_str(include_str!("../../../../examples/two-services/smoke-test.yaml")).unwrap();
    let job: Value = serde_saphyr::from_str(template["data"]["job.yaml"].as_str().unwrap()).unwrap();
    let script = job["spec"]["template"]["spec"]["containers"][0]["command"][2].as_str().unwrap();
    let passes = |answers: &[&str]| {
        let wget =
            r#"wget() { read web cart && echo "web: 1 of $web" && echo "cart: 1 of $cart" && [ $web != error ]; }"#;
        let script = format!("{wget}\nsleep() {{ :; }}\nexec <<END\n{}\nEND\n{script}", answers.join("\n"));
        Command::new("sh").args(["-c", &script]).env("KONFIDENCE_VECTOR_ID", "new").output().unwrap().status.success()
    };
    assert!(passes(&["old old", "old old", "new new"]));
    assert!(!passes(&["old old"; 100]));
    assert!(!passes(&["new old", "new new"]));
    assert!(!passes(&["error", "new new"]));
}

/// G40, G41, G47, G53, G60, G61, G62, G63, G65
#[test]
#[ignore = "runs on a node"]
fn a_good_vector_earns_the_traffic_and_a_bad_one_loses_it() {
    release_good_and_bad(&serving_project());
}

#[test]
#[ignore = "runs on a node"]
fn they_end_the_same_way_with_a_kill_between_any_two_writes() {
    let it = serving_project();
    let kills = killer::take_over("delivery,policy");
    release_good_and_bad(&it);
    let kills = kills.load(Ordering::SeqCst);
    eprintln!("the controllers were killed {kills} times");
    assert!(kills > 50);
}

fn release_good_and_bad(it: &Project) {
    run(
        r#"sed "s|image: .*|image: $BUSYBOX|; s|gateway.example|10.99.0.1:8009|" examples/two-services/smoke-test.yaml | kubectl apply -f -"#,
    );
    enforce("");
    let clients = Clients::pausing(it.port, Duration::from_millis(500));

    let good = it.release("1.1.0", "");
    it.until_status_says("step 2 of 3: it has 10%");
    for version in ["1.1.0", "1.0.0"] {
        let mut browser = browser_on(it.port.into(), version);
        (0..30).for_each(|_| assert_eq!(browser(), version));
    }
    clients.take();
    // Prometheus does not run yet, so the step outlasts its duration.
    thread::sleep(Duration::from_secs(12));
    assert!(it.until_status_says("check errors is inconclusive").contains("step 2 of 3"));
    let seen = clients.take();
    eprintln!(
        "at 10%, {} of {} requests reached the candidate",
        seen.iter().filter(|it| *it == "1.1.0").count(),
        seen.len()
    );
    start_prometheus();
    until("konfidence -n canary continue stage/dev --step 3", "");
    until(&it.kubectl("get stage dev -o jsonpath={.status.active.vectorDeployment}"), &good);

    enforce("/smoke/d; /reachable/d; s/max: 0.01/&, failureLimit: 2/; s/8s/2m/");
    run("kubectl -n canary apply -f - <<END
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {name: onward}
spec: {source: {kind: Stage, landscape: lab, name: dev}, target: {kind: Stage, landscape: lab, name: next}, requireApproval: false}
END
kubectl -n canary-lab apply -f - <<<'---
{apiVersion: konfidence.cloud/v1alpha1, kind: Stage, metadata: {name: next}, spec: {}}'");
    let next = it.kubectl("get stage next -o jsonpath={.spec.vector}");
    until(&next, ":1.1.0");
    it.release(BROKEN, r"sed -i 's/Content-Type/Status: 500 Burnt\\r\\n&/' web.yaml");
    let curl = |header: &str| format!(r#"curl -s -H 'x-konfidence-stage: dev' -H "{header}" http://node:8009/web"#);
    let explained = "konfidence -n canary-lab explain stage/dev | grep -om1 'x-konfidence-preview: [^`]*'";
    let shown = until(&format!("header=$({explained}); echo $header; {}", curl("$header")), &format!("web: {BROKEN}"));
    let preview = curl(shown.lines().next().unwrap());
    let mut browser = browser_on(it.port.into(), BROKEN);
    it.until_status_says("check errors failed at 10% of the traffic");
    // The Gateway drops the preview and the cookie together, a moment after the abort.
    until(&preview, "web: 1.1.0");
    assert_eq!(browser(), "1.1.0");
    clients.until_all_see("1.1.0");
    clients.take();

    enforce("s/, reachable//; /name: reachable/d; /errors/d; /refusals/d");
    let failure = attempt("konfidence -n canary retry stage/dev --wait=4m").unwrap_err();
    assert!(failure.contains("check smoke failed at 0% of the traffic"), "{failure}");
    clients.finish(&["1.1.0"]);
    assert!(run(&next).ends_with(":1.1.0"));
    until("konfidence -n canary history stage/dev", "check smoke failed");
}

/// Prints the time from `konfidence rollback` to the first response of the earlier vector.
#[test]
#[ignore = "runs on a node"]
#[expect(clippy::disallowed_methods, reason = "it measures real time")]
fn measure() {
    let (it, mut times) = (serving_project(), [Vec::new(), Vec::new()]);
    for (minor, is_kept) in (1..=6).zip([true, false].into_iter().cycle()) {
        enforce(if is_kept { "/steps:/,$d" } else { "/  rollout:/,$d" });
        let (version, active) =
            (format!("1.{minor}.0"), it.kubectl("get stage dev -o jsonpath={.status.active.vector}"));
        it.release(&version, "");
        until(&active, &version);
        until_served(it.port, &version);
        // Traefik applies changes at most every two seconds.
        thread::sleep(Duration::from_secs(5));
        let began = Instant::now();
        run("konfidence -n canary rollback stage/dev --reason 'to measure it'");
        until_served(it.port, "1.0.0");
        times[usize::from(is_kept)].push(began.elapsed());
        until(&active, "1.0.0");
    }
    let [without, with] = times.map(|mut times| *times.select_nth_unstable(1).1);
    eprintln!(
        "rollback, median of 3: {with:.2?} with keepPrevious, {without:.2?} without; ratio {:.2}",
        with.div_duration_f64(without)
    );
}
