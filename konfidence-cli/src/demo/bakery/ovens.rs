//! An upgrade of 60 ovens that has passed the shops with one failure, and waits for approval at the factory.

use konfidence_sdk::store::Key;
use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
use konfidence_types::upgrade::{UpgradeCondition, UpgradeRun};
use serde_json::{Value, json};

use super::{Bakery, namespace};
use crate::failure::Failure;

const KRATIX: &str = "platform.kratix.io/v1alpha1";

/// Each site: its namespace, its number of ovens, and how their upgrades go.
const SITES: [(&str, u8, &str); 4] = [
    ("kitchen", 3, "0s succeeds"),
    ("shops", 36, "0s succeeds"),
    ("factory", 12, "20s succeeds"),
    ("night-shift", 9, "1h succeeds"),
];

fn oven(site: &str, number: u8, attempts: &str) -> Value {
    let name = format!("oven-{number:02}");
    let attempts = if (site, number) == ("shops", 17) { "0s fails: the thermostat does not respond" } else { attempts };
    let annotations = json!({"simulated.konfidence.cloud/attempts": attempts});
    json!({
        "apiVersion": KRATIX,
        "kind": "ResourceBinding",
        "metadata": {"namespace": site, "name": name, "labels": {"site": site}, "annotations": annotations},
        "spec": {"promiseRef": {"name": "oven"}, "resourceRef": {"namespace": site, "name": name}, "version": "v1.4.0"},
    })
}

fn plan() -> Value {
    let site = |name| json!({"matchLabels": {"site": name}});
    let mornings = json!([{"kind": "allow", "schedule": "0 9 * * 1-5", "duration": "7h", "timeZone": "UTC"}]);
    json!({
        "apiVersion": "platform.syntasso.io/v1alpha1",
        "kind": "UpgradePlan",
        "metadata": {"name": "ovens"},
        "spec": {
            "promiseRef": {"name": "oven"},
            "upgradePath": {"from": ["v1.4.0"], "to": "v2.0.0"},
            "rolloutGroups": [
                {"name": "kitchen", "selectors": site("kitchen")},
                {"name": "shops", "selectors": site("shops"), "maxFailures": 2},
                {"name": "factory", "selectors": site("factory"), "maxConcurrent": 3, "approval": "Before"},
                {"name": "night-shift", "selectors": site("night-shift"), "maxConcurrent": 1, "resourceUpgradeWindows": mornings},
            ],
        },
    })
}

pub(super) async fn upgrade(bakery: &Bakery<'_>) -> Result<(), Failure> {
    let revisions = ["v1.4.0", "v2.0.0"].map(|version| {
        let spec = json!({"promiseRef": {"name": "oven"}, "version": version});
        json!({"apiVersion": KRATIX, "kind": "PromiseRevision", "metadata": {"name": format!("oven-{version}")}, "spec": spec})
    });
    let ovens =
        SITES.into_iter().flat_map(|(site, ovens, attempts)| (1..=ovens).map(move |it| oven(site, it, attempts)));
    bakery.apply(SITES.map(|site| namespace(site.0)).into_iter().chain(revisions).chain(ovens).chain([plan()])).await?;
    for (site, ovens, _) in SITES {
        for number in 1..=ovens {
            let key = Key::new(site, format!("oven-{number:02}"));
            let is_deployed =
                |it: &konfidence_types::kratix::ResourceBinding| (!it.applied_version().is_empty()).then_some(());
            bakery.until(key, is_deployed).await?;
        }
    }
    let upgrades = Upgrades::over(bakery.store.clone(), UpgradeSettings::default());
    let run = upgrades.start_run(&Key::cluster("ovens"), Some("ovens-winter"), false).await?;
    let waits =
        |run: &UpgradeRun| run.condition(UpgradeCondition::Approved).filter(|it| it.status == "False").map(drop);
    bakery.until(Key::of(&*run), waits).await
}
