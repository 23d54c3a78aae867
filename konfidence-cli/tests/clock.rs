//! `konfidence dev` on a clock of its own, and the other commands against it.

use std::fs;

use crate::support::{Dev, TIMEOUT, folder, three_stages};
use konfidence_sdk::sim::kratix::{binding, revision};
use serde_json::{Value, json};

#[test]
fn a_data_directory_continues_at_an_earlier_or_later_time() {
    let data = folder().join("data").display().to_string();
    for (number, year) in [(1, "2040"), (2, "2001"), (3, "2050")] {
        let start = format!("{year}-06-01T12:00:00+02:00");
        let dev = Dev::start(&["--data-dir", &data, "--apply", &three_stages(), "--clock-start", &start]);
        let name = format!("dev-to-test-{number}");
        dev.publish(&format!("1.{number}.0"));
        dev.until_promotion_is(&name, "Waiting");
        dev.konfidence(&["approve", &name, "--wait=2m"]).ok();
        let promotion = dev.object("bakery", "vectorpromotion", &name);
        let conditions = promotion["status"]["conditions"].as_array().expect("conditions");
        // Stamps of the controller, the server and the command.
        let stamps = conditions.iter().map(|condition| &condition["lastTransitionTime"]);
        for stamp in
            stamps.chain([&promotion["metadata"]["creationTimestamp"], &promotion["status"]["approval"]["approvedAt"]])
        {
            assert!(stamp.as_str().expect("a time").starts_with(&format!("{year}-06-01T10:")), "{promotion}");
        }
    }
}

/// U11: 02:30 does not exist in that night. In real time the three minutes until the trigger would outlast the timeout.
#[test]
fn a_nightly_plan_rolls_out_across_a_change_to_summer_time() {
    let file = |items: Value| {
        let path = folder().join("list.json");
        fs::write(&path, json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string()).expect("a file");
        path.display().to_string()
    };
    let plan = json!({"apiVersion": "platform.syntasso.io/v1alpha1", "kind": "UpgradePlan", "metadata": {"name": "ovens"},
        "spec": {"promiseRef": {"name": "oven"}, "upgradePath": {"from": ["v1"], "to": "v2"},
            "upgradeExecutionPolicy": {"repeatSchedule": "30 2 * * *", "timeZone": "Europe/Berlin"},
            "rolloutGroups": [{"name": "all", "selectors": {"matchAll": true}, "maxConcurrent": 2}]}});
    let [deck, rack, stone] = ["deck", "rack", "stone"].map(|name| binding("default", name, "oven", "v1"));
    let fleet = file(json!([revision("oven", "v1"), deck, rack, stone, plan]));
    let dev = Dev::start(&[
        "--simulate-kratix",
        "--clock-start=2027-03-28T01:57:00+01:00",
        "--clock-speed=30",
        "--apply",
        &fleet,
    ]);
    let until_all_run = |version: &str| {
        let applied = format!("--for=jsonpath={{.status.lastAppliedVersion}}={version}");
        dev.kubectl(&["wait", "resourcebindings", "--all", &applied, TIMEOUT]).ok();
    };
    // The snapshot waits for the revision, so it finds the whole fleet however slow the machine is.
    until_all_run("v1");
    dev.kubectl(&["create", "-f", &file(json!([revision("oven", "v2")]))]).ok();
    until_all_run("v2");

    dev.kubectl(&["wait", "upgradeplan/ovens", "--for=jsonpath={.status.lastRun.result}=Completed", TIMEOUT]).ok();
    let plan = dev.object("default", "upgradeplan", "ovens");
    assert_eq!(plan["metadata"]["creationTimestamp"], "2027-03-28T00:57:00Z");
    assert_eq!(plan["status"]["lastRun"]["name"], "ovens-20270328-0100");
    assert_eq!(plan["status"]["lastRun"]["message"], "3/3 resources upgraded to v2");
    assert_eq!(plan["status"]["nextRunAt"], "2027-03-29T00:30:00Z");
}
