//! The scenarios of upgrades: one for each family of rules.

use konfidence_types::kratix::UPGRADE_SUCCEEDED;
use serde_json::{Value, json};

use super::{Fleet, FleetAction, PROMISE};
use crate::Scenario;
use crate::kernel::random::Random;
use crate::kratix::{ATTEMPTS, HEALTH};

impl Fleet {
    /// Returns all scenarios, without actions and faults. Each plan begins with one run.
    pub fn scenarios() -> Vec<Scenario<Self>> {
        let scenario = |name, spec, ovens: &[&Value]| {
            let ovens = ovens.iter().copied().cloned().collect();
            Scenario::new(name, Self { plans: vec![("ovens", spec)], ovens, crash_after: 0 })
        };
        let scripted = |name: &str, script| json!({"metadata": {"annotations": {name: script}}});
        let (slow, cold) = (scripted(ATTEMPTS, "12m"), scripted(ATTEMPTS, "5s fails: cold; 5s"));
        let failure =
            json!({"type": UPGRADE_SUCCEEDED, "status": "False", "lastTransitionTime": "2026-02-01T00:00:00Z"});
        let failed = json!({"spec": {"version": "v2"}, "status": {"failedVersion": "v2", "conditions": [failure]}});

        let mut scheduled = plan(&json!({}));
        scheduled["upgradeExecutionPolicy"] = json!({"repeatSchedule": "*/10 * * * *"});
        scheduled["successfulRunsHistoryLimit"] = json!(1);
        scheduled["failedRunsHistoryLimit"] = json!(1);
        let windows = json!({"resourceUpgradeWindows": [
            {"kind": "allow", "schedule": "*/20 * * * *", "duration": "10m"},
            {"kind": "deny", "schedule": "*/30 * * * *", "duration": "1m"},
        ]});
        let health = json!({"successCriteria": "healthCheck", "healthTimeout": "20m", "waitAfter": "5m"});
        let sick =
            json!({"successCriteria": "healthCheck", "healthTimeout": "3m", "maxConcurrent": 2, "maxFailures": 1});
        let gates = json!({"approval": "Before", "waitAfter": "5m", "progressDeadline": "2m", "maxConcurrent": null});
        let tolerance = json!({"maxFailures": 1, "onFailure": "Stop", "maxConcurrent": "67%"});

        let mut two = scenario("two plans", plan(&json!({"maxConcurrent": 2})), &[]);
        let mut further = plan(&json!({}));
        further["upgradePath"] = json!({"from": ["/v[12]/"], "to": "v3"});
        two.plug.plans.push(("steam", further));
        vec![
            scenario("rollout", plan(&json!({})), &[]),
            scenario("failures", plan(&json!({})), &[&failed, &cold]),
            scenario("schedule", scheduled, &[&slow]),
            scenario("windows", plan(&windows), &[&slow]),
            scenario("health", plan(&health), &[&scripted(HEALTH, "5s; 1m degraded; 2m")]),
            scenario(
                "bad health",
                plan(&sick),
                &[&scripted(HEALTH, "none"), &scripted(HEALTH, "5s degraded; 4m unhealthy")],
            ),
            scenario("gates", plan(&gates), &[&slow]),
            scenario("tolerance", plan(&tolerance), &[&cold]),
            two,
        ]
    }

    /// Draws a scenario with its actions and faults.
    pub fn scenario(seed: u64) -> Scenario<Self> {
        let mut all = Self::scenarios();
        Self::disturbed(all.swap_remove(Random::new(!seed).below(all.len())), seed)
    }

    /// Draws the actions and faults of `scenario`. Half of the actions are off, since all at once end most runs early.
    pub fn disturbed(scenario: Scenario<Self>, seed: u64) -> Scenario<Self> {
        let mut scenario = scenario.with(&[(FleetAction::CreateRun, 2), (FleetAction::Approve, 3)]).randomized(seed);
        let mut random = Random::new(seed ^ 0xf1ee7);
        let actions = FleetAction::ALL.iter().filter(|it| **it != FleetAction::ScheduleCrash && random.below(2) == 0);
        scenario.actions.extend(actions.map(|action| (*action, 1)));
        scenario.faults.sprint = [1, 6, 20][random.below(3)];
        scenario.faults.time += 2;
        scenario.faults.act *= 3;
        Scenario { resyncs: random.below(2) == 0, refusals_stay: false, ..scenario }
    }
}

/// Returns the spec of a plan whose groups, `trial` and `shops`, have `fields`.
fn plan(fields: &Value) -> Value {
    let groups = [("trial", json!({"matchLabels": {"ring": "trial"}})), ("shops", json!({"matchAll": true}))];
    let groups = groups.map(|(name, selectors)| {
        let mut group = json!({"name": name, "selectors": selectors, "maxConcurrent": 1});
        json_patch::merge(&mut group, fields);
        group
    });
    json!({"promiseRef": {"name": PROMISE}, "upgradePath": {"from": ["v1"], "to": "v2"}, "rolloutGroups": groups})
}
