//! An upgrade of 60 ovens that has passed the shops with one failure, and waits for approval at the factory.

use konfidence_sdk::store::Key;
use konfidence_sdk::upgrade::{UpgradeSettings, Upgrades};
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{UpgradeCondition, UpgradeRun};
use serde_json::{Value, json};

use super::{Bakery, namespace};
use crate::failure::Failure;

const KRATIX: &str = "platform.kratix.io/v1alpha1";

/// The oven whose upgrade fails.
const BROKEN: (&str, u8) = ("shops", 17);

/// The namespace of a site, its number of ovens, and how their upgrades go.
pub(crate) type Site = (&'static str, u8, &'static str);

const SITES: [Site; 4] = [
    ("kitchen", 3, "0s succeeds"),
    ("shops", 36, "0s succeeds"),
    ("factory", 12, "20s succeeds"),
    ("night-shift", 9, "1h succeeds"),
];

fn oven(site: &str, number: u8, attempts: &str) -> Value {
    let name = format!("oven-{number:02}");
    let attempts = if (site, number) == BROKEN { "0s fails: the thermostat does not respond" } else { attempts };
    let annotations = json!({"simulated.konfidence.cloud/attempts": attempts});
    json!({
        "apiVersion": KRATIX,
        "kind": "ResourceBinding",
        "metadata": {"namespace": site, "name": name, "labels": {"site": site}, "annotations": annotations},
        "spec": {"promiseRef": {"name": "oven"}, "resourceRef": {"namespace": site, "name": name}, "version": "v1.4.0"},
    })
}

/// Returns the selector of the ovens of a site.
pub(crate) fn at(site: &str) -> Value {
    json!({"matchLabels": {"site": site}})
}

pub(super) async fn upgrade(bakery: &Bakery<'_>) -> Result<(), Failure> {
    let mornings = json!([{"kind": "allow", "schedule": "0 9 * * 1-5", "duration": "7h", "timeZone": "UTC"}]);
    let groups = json!([
        {"name": "kitchen", "selectors": at("kitchen")},
        {"name": "shops", "selectors": at("shops"), "maxFailures": 2},
        {"name": "factory", "selectors": at("factory"), "maxConcurrent": 3, "approval": "Before"},
        {"name": "night-shift", "selectors": at("night-shift"), "maxConcurrent": 1, "resourceUpgradeWindows": mornings},
    ]);
    bakery.install_ovens(&SITES, &groups).await?;
    let upgrades = Upgrades::over(bakery.store.clone(), UpgradeSettings::default());
    upgrades.start_run(&Key::cluster("ovens"), Some("ovens-winter"), false).await?;
    bakery.until_approval_is_due("ovens-winter").await
}

impl Bakery<'_> {
    /// Creates the ovens of `sites` and the plan `ovens` with these rollout groups, and waits until the ovens are deployed.
    pub(crate) async fn install_ovens(&self, sites: &[Site], groups: &Value) -> Result<(), Failure> {
        let revisions = ["v1.4.0", "v2.0.0"].map(|version| {
            let spec = json!({"promiseRef": {"name": "oven"}, "version": version});
            json!({"apiVersion": KRATIX, "kind": "PromiseRevision", "metadata": {"name": format!("oven-{version}")}, "spec": spec})
        });
        let plan = json!({
            "apiVersion": "platform.syntasso.io/v1alpha1",
            "kind": "UpgradePlan",
            "metadata": {"name": "ovens"},
            "spec": {"promiseRef": {"name": "oven"}, "upgradePath": {"from": ["v1.4.0"], "to": "v2.0.0"}, "rolloutGroups": groups},
        });
        let ovens =
            sites.iter().flat_map(|&(site, ovens, attempts)| (1..=ovens).map(move |it| oven(site, it, attempts)));
        self.apply(sites.iter().map(|site| namespace(site.0)).chain(revisions).chain(ovens).chain([plan])).await?;
        for &(site, ovens, _) in sites {
            for number in 1..=ovens {
                let is_deployed = |it: &ResourceBinding| (!it.applied_version().is_empty()).then_some(());
                self.until(Key::new(site, format!("oven-{number:02}")), is_deployed).await?;
            }
        }
        Ok(())
    }

    /// Waits until a group of a run waits for approval.
    pub(crate) async fn until_approval_is_due(&self, run: &str) -> Result<(), Failure> {
        let waits =
            |run: &UpgradeRun| run.condition(UpgradeCondition::Approved).filter(|it| it.status == "False").map(drop);
        self.until(Key::cluster(run), waits).await
    }
}
