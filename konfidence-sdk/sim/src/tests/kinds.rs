//! The table of kinds, with a minimal domain whose keys are cluster-scoped and not declared in advance.

use std::num::NonZero;

use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Secret};
use konfidence_sdk_core::kernel::{
    CheckResult, Decision, Domain, Facts, KindUse, KindVisitor, NoCheck, NoEffect, Plan, Reader, domain_store, keys,
};
use konfidence_sdk_core::store::{Key, StoreError};
use serde_json::json;

use crate::{Checker, Cluster, Observed, Plug, Scenario, Survey, Violation, run};

domain_store! {
    trait ProbeStore: Namespace, Secret, ConfigMap
}

type Read<'a> = Reader<'a, dyn ProbeStore>;

#[derive(Clone)]
struct Probe {
    reads_undeclared: bool,
}

impl Domain for Probe {
    const NAME: &'static str = "probe";
    type Store = dyn ProbeStore;
    type Key = Key<Namespace>;
    type Snapshot = ();
    type Action = ();
    type Check = NoCheck;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(&self, read: &Read<'_>, key: &Self::Key, (): &()) -> Result<(), StoreError> {
        assert!(!read.get(&Key::<Secret>::new(key.name(), "token")).await?.is_absent(), "a live kind lags");
        if self.reads_undeclared {
            read.get(&Key::<ConfigMap>::new(key.name(), "menu")).await?;
        }
        Ok(())
    }

    fn decide(_: &Facts<'_, Self>) -> Decision<Self> {
        Ok(Plan::default())
    }

    async fn verify(&self, _: &Read<'_>, _: &Self::Key, (): &mut (), it: &NoCheck) -> Result<CheckResult, StoreError> {
        match *it {}
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        kinds.kind::<Namespace>(KindUse::watched(|_, namespace| keys([namespace.key.clone()])));
        kinds.kind::<Secret>(KindUse::live());
    }
}

impl Plug for Probe {
    type Domain = Self;
    type Action = ();
    type Checker = Self;

    fn process(&self) -> Self {
        self.clone()
    }

    fn checker(scenario: &Scenario<Self>, _: &Cluster) -> Self {
        scenario.plug.clone()
    }

    fn keys(&self) -> Vec<Key<Namespace>> {
        Vec::new()
    }

    fn act(&mut self, cluster: &Cluster, (): (), _: usize, pick: usize) -> Option<String> {
        cluster.create(&Key::<Secret>::new(format!("shop-{pick}"), "token"), json!({}))?;
        cluster.create(&Key::<Namespace>::cluster(format!("shop-{pick}")), json!({}))
    }
}

impl Checker for Probe {
    fn changed(&mut self, _: &Observed<'_>) -> Result<(), Violation> {
        Ok(())
    }
}

fn scenario(reads_undeclared: bool) -> Scenario<Probe> {
    Scenario::new("probe", Probe { reads_undeclared }).with(&[((), 1)])
}

#[test]
fn k_i_a_cached_read_of_an_undeclared_kind_is_a_violation() {
    assert!(run(&scenario(false), 1, 200).unwrap().requests > 0);
    let violation = run(&scenario(true), 1, 200).unwrap_err().violation;
    assert!(violation.to_string().starts_with("K-i is violated: ConfigMap"), "{violation}");
}

#[test]
fn the_first_failing_seed_is_the_same_on_any_number_of_threads() {
    let [one, four] = [1, 4].map(|threads| {
        let survey = Survey { threads: NonZero::new(threads).unwrap(), ..Survey::of(1_000_000, 10) };
        let report = survey.run(|seed| scenario(matches!(seed, 13 | 14 | 17)));
        let counterexample = report.counterexample.unwrap();
        assert_eq!((report.worlds, counterexample.seed), (4, 13));
        (report.statistics, report.states, counterexample.to_string())
    });
    assert_eq!(one, four);
}
