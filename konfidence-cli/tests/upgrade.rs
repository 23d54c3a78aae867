//! `konfidence upgrade` on `examples/fleet-upgrade` and the simulated Kratix.
#![allow(clippy::expect_used, reason = "what fails here fails its test")]

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Stdio};

use crate::support::{Dev, Ended, eventually, konfidence, run};
use serde_json::{Value, json};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/fleet-upgrade");

/// Starts the example and waits until Kratix has deployed its ovens.
fn bakery() -> Dev {
    let dev = Dev::start(&["--simulate-kratix", "--clock-speed", "10", "--apply", EXAMPLE]);
    eventually("the ovens are deployed", || !upgrade(&dev, "preview ovens").ok().contains("not applied yet"));
    dev
}

fn upgrade(dev: &Dev, line: &str) -> Ended {
    dev.konfidence(&["upgrade"].into_iter().chain(line.split(' ')).collect::<Vec<_>>())
}

fn start_monday(dev: &Dev) {
    dev.kubectl(&["apply", "-f", &format!("{EXAMPLE}/runs/monday.yaml")]).ok();
}

fn write(dev: &Dev, content: &str) -> String {
    let file = dev.folder.join("manifest.yaml");
    fs::write(&file, content).expect("a file");
    file.display().to_string()
}

/// A running `upgrade status --watch`.
struct Follower(Child, PathBuf);

impl Follower {
    fn start(dev: &Dev, name: &str) -> Self {
        let file = crate::support::folder().join("stdout");
        // The timeout ends the process also if the test fails.
        let mut command = dev.command(&["upgrade", "status", name, "-w", "--timeout=1h"]);
        command.stdout(File::create(&file).expect("a file")).stderr(Stdio::piped());
        Self(command.spawn().expect("it starts"), file)
    }

    #[track_caller]
    fn until(&self, text: &str) {
        eventually(text, || fs::read_to_string(&self.1).expect("text").contains(text));
    }

    fn end(self) -> Ended {
        self.0.wait_with_output().expect("it ends").into()
    }
}

#[test]
fn u98_a_watch_follows_a_run_through_approval_and_skip() {
    let dev = bakery();
    start_monday(&dev);
    let follower = Follower::start(&dev, "ovens");
    follower.until("waiting (Approval)");
    assert_eq!(dev.konfidence(&["explain", "plan/ovens"]).ok(), upgrade(&dev, "explain ovens").ok());
    upgrade(&dev, "approve monday --group shops").fails(3, &["needs no approval"]);
    upgrade(&dev, "approve monday --as anna").ok();
    follower.until("in flight: factory/line-2");
    upgrade(&dev, "skip monday factory/line-2").ok();
    follower.end().ok();
    let run: Value = upgrade(&dev, "status run/monday -o json").ok().parse().expect("JSON");
    assert_eq!(run["spec"]["approvals"], json!([{"group": "factory", "approver": "anna"}]));
}

#[test]
fn a_failed_run_is_exit_code_6_and_its_cause_is_escaped() {
    let dev = bakery();
    let script = "simulated.konfidence.cloud/attempts=0s fails: cold\u{1b}[2J\nresult: fine";
    dev.kubectl(&["annotate", "resourcebinding", "-n", "test-kitchen", "bread", script]).ok();
    let followed = upgrade(&dev, "start ovens --name monday --wait=1h");
    assert!(followed.code == Some(6) && followed.stderr.contains("run monday is Failed"), "{}", followed.stderr);
    for shown in [followed.stdout, upgrade(&dev, "explain monday").ok()] {
        assert!(shown.contains(r"cold\u{1b}[2J\nresult: fine") && !shown.contains('\u{1b}'), "{shown}");
    }
    upgrade(&dev, "resume monday").fails(3, &["already Failed"]);
}

#[test]
fn u117_a_suspended_start_waits_for_the_snapshot() {
    let dev = bakery();
    let run: Value = upgrade(&dev, "start ovens --suspend --wait=1h -o json").ok().parse().expect("JSON");
    assert_eq!([&run["status"]["state"], &run["status"]["totalResources"]], [&json!("Pending"), &json!(10)]);
    let name = run["metadata"]["name"].as_str().expect("a name");
    upgrade(&dev, &format!("start ovens --name {name}")).fails(3, &["already exists"]);
    assert_eq!(upgrade(&dev, "start ovens --wait=100ms").code, Some(5));
}

#[test]
fn u96_a_run_that_is_kept_in_git_outlives_the_history_limit() {
    let dev = bakery();
    let plan = json!({"spec": {"successfulRunsHistoryLimit": 0, "upgradePath": {"from": ["v0"]}}}).to_string();
    dev.kubectl(&["patch", "upgradeplan", "ovens", "--type=merge", "-p", &plan]).ok();
    dev.kubectl(&["apply", "--server-side", "-f", &format!("{EXAMPLE}/runs/monday.yaml")]).ok();
    upgrade(&dev, "status monday -w --timeout=1h").ok();
    upgrade(&dev, "start ovens --name tuesday").ok();
    let runs = || dev.konfidence(&["get", "runs", "-o", "name"]).ok();
    eventually("the limit is applied", || !runs().contains("tuesday"));
    assert_eq!(runs(), "upgraderun.platform.syntasso.io/monday\n");
}

#[test]
fn u59_a_watch_of_a_plan_moves_on_to_the_superseding_run() {
    let dev = bakery();
    start_monday(&dev);
    assert_eq!(upgrade(&dev, "status monday -w --timeout=100ms").code, Some(5));
    let [of_run, of_plan] = ["monday", "plan/ovens"].map(|name| Follower::start(&dev, name));
    of_plan.until("run monday");
    let name = "ovens-20200101-0200";
    let scheduled = json!({"apiVersion": "platform.syntasso.io/v1alpha1", "kind": "UpgradeRun",
        "metadata": {"name": name, "annotations": {"platform.syntasso.io/trigger-time": "2020-01-01T02:00:00Z"}},
        "spec": {"upgradePlanRef": {"name": "ovens"}}});
    dev.kubectl(&["create", "-f", &write(&dev, &scheduled.to_string())]).ok();
    of_run.end().fails(6, &["run monday is superseded", name]);
    of_plan.until(&format!("run {name} of plan ovens"));
    dev.kubectl(&["delete", "upgraderun", name]).ok();
    of_plan.end().fails(6, &[&format!("run {name} is ")]);
}

#[test]
fn u2_a_plan_in_a_file_is_validated_and_not_applied() {
    let dev = bakery();
    let plan = fs::read_to_string(format!("{EXAMPLE}/3-plan.yaml")).expect("the plan");
    let preview = |path: &str| dev.konfidence(&["upgrade", "preview", "-f", path, "-o", "json"]);
    let stored = upgrade(&dev, "preview ovens -o json").ok();
    assert_eq!(preview(EXAMPLE).ok(), stored);
    assert_eq!(preview(&write(&dev, &plan.replace("name: ovens", "name: draft"))).ok(), stored);
    assert_eq!(dev.konfidence(&["get", "plans", "-o", "name"]).ok(), "upgradeplan.platform.syntasso.io/ovens\n");

    preview(&write(&dev, &plan.replace("maxConcurrent", "atOnce"))).fails(1, &["atOnce"]);
    preview(&write(&dev, &plan.replace("5s", "2d"))).fails(1, &["waitAfter", "there is no unit for days; write 48h"]);
    preview(&format!("{EXAMPLE}/runs")).fails(1, &["0 upgrade plans"]);
    let invalid = write(&dev, &plan.replace(".*/", "(/"));
    preview(&invalid).fails(1, &["manifest.yaml", "spec.upgradePath.from[0]"]);
    run(konfidence().args(["dev", "--listen", "127.0.0.1:0", "--apply", &invalid])).fails(1, &["from[0]"]);
    dev.kubectl(&["replace", "-f", &invalid]).ok();
    upgrade(&dev, "preview ovens").fails(3, &["plan ovens is invalid"]);
}

#[test]
fn plans_and_runs_are_named_without_a_namespace() {
    let dev = bakery();
    assert!(dev.konfidence(&["get", "upgradeplans.platform.syntasso.io", "-A"]).ok().starts_with("NAME "));
    assert_eq!(dev.konfidence(&["get", "runs"]).stderr, "no runs in the cluster\n");
    upgrade(&dev, "status ovens").fails(4, &["plan ovens has no run"]);
    upgrade(&dev, "suspend run/ovens").fails(4, &["run ovens does not exist"]);
    for line in
        ["preview mixers", "start mixers", "status mixers", "explain plan/mixers", "approve mixers", "skip mixers a/b"]
    {
        upgrade(&dev, line).fails(4, &["mixers does not exist"]);
    }
    for line in ["preview", "status config/a", "status a --timeout=1m", "approve plan/ovens", "skip monday rye"] {
        assert_eq!(upgrade(&dev, line).code, Some(2), "{line}");
    }
}
