//! Explanations of plans and runs.

use konfidence_sdk::json;
use konfidence_sdk::kernel::FactState;
use konfidence_sdk::store::{Fault, Key, Verb};
use konfidence_sdk::types::kratix::ResourceBinding;

use super::{Bakery, monday, plan};

#[tokio::test]
async fn u110_a_plan_is_explained_ahead_of_the_controller() {
    let bakery = Bakery::rolling().await;
    bakery.run("tuesday").await;
    bakery.schedule(18);
    bakery.apply(&["rye", "spelt"]);
    bakery.patch(&plan(), json!({"spec": {"upgradeExecutionPolicy": {"repeatSchedule": "0 2 * * *"}}}));
    bakery.store.take();
    let explained = bakery.upgrades.explain(&plan()).await.unwrap();
    insta::assert_snapshot!(explained, @r#"
    plan ovens upgrades oven from v1 to v2
      next trigger at 2027-03-02T02:00:00Z
      run monday is InProgress, 2/3 upgraded
        Approval: Group "shops": waiting for approval
          approve the group, or cancel the run: `konfidence upgrade approve monday --group='shops'` or `kubectl delete upgraderun monday`
      run ovens-20270301-1800 is not started
        waits until plan ovens records it as the run of 2027-03-01T18:00:00Z
          that needs the plan, and that time to have come; a run of another name does not wait
      run tuesday is Pending
        Queued: Waiting for run "monday" of the same plan
          let that run end, or cancel it; a suspended run keeps its turn
      next: monday reports its status; the plan reports its status
    "#);
    assert_eq!((explained.state, bakery.store.writes()), (FactState::Blocked, vec![]));
}

#[tokio::test]
async fn a_run_is_explained_with_its_own_steps() {
    let bakery = Bakery::rolling().await;
    bakery.run("tuesday").await;
    bakery.apply(&["rye"]);
    let explain = async |name: &str| bakery.upgrades.explain_run(&Key::cluster(name)).await.unwrap();
    assert!(explain("monday").await.unwrap().to_string().ends_with("monday starts bakery/spelt"));
    assert_eq!(explain("tuesday").await.unwrap().about("next").count(), 0);
    assert_eq!(explain("sunday").await, None);
}

#[tokio::test]
async fn u101_refused_starts_are_explained_from_the_status() {
    let bakery = Bakery::new();
    bakery.apply(&["spelt"]);
    bakery.store.inner().fail_next::<ResourceBinding>(Verb::Patch, Fault::Forbidden);
    bakery.run("monday").await;
    let explained = bakery.upgrades.explain_run(&monday()).await.unwrap().unwrap();
    let wait = explained.about("wait").next().unwrap();
    assert_eq!((explained.state, wait.reason), (FactState::Blocked, "StartRefused"), "{explained}");
}

#[tokio::test]
async fn u3_an_invalid_plan_is_explained_with_its_field() {
    let bakery = Bakery::new();
    bakery.patch(&plan(), json!({"spec": {"upgradePath": {"from": ["/(/"]}}}));
    let explained = bakery.upgrades.explain(&plan()).await.unwrap();
    assert!(explained.about("problem").any(|it| it.text.contains("spec.upgradePath.from[0]")), "{explained}");
}
