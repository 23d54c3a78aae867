//! An incident in Chromium: a rollback behind a freeze, a newer version behind that, and two freezes to end.

use std::fs;
use std::process::Command;

use browser::{Api, Browser};
use konfidence_kube::store::KubeStore;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::Key;
use konfidence_sdk::types::TargetRef;
use konfidence_sdk_core::promotion::{Asked, RollbackRequest};
use serde_json::json;

use crate::console::support::shop;

const PROD: &str = ".stages [data-key=prod]";

/// Asks for the rollback of cart as an approver, who overrides no gate. In a trial, the console's user is a gatekeeper.
async fn roll_back_as_approver(cluster: &str) {
    let mut config = kube::Config::new(cluster.parse().unwrap());
    config.auth_info.impersonate = Some("ben".into());
    let promotions = Promotions::over(KubeStore::direct(config.try_into().unwrap()));
    let (target, reason) = (TargetRef::stage("prod", "cart"), "Coupons are lost");
    let asked = promotions.roll_back("shop", &target, &RollbackRequest::default(), "ben", reason).await.unwrap();
    promotions.approve(&Key::of(&*asked.promotion), Asked::by("ben").comment(reason)).await.unwrap();
}

/// W74, W144, W145, W148, W149, W151
#[tokio::test]
async fn override_and_unfreeze_act_on_what_they_name() {
    let Some(browser) = Browser::start("an incident").await else { return };
    let home = tempfile::tempdir().unwrap();
    let (mut shop, console) = shop(home.path(), 5).await;
    let open = async |page: &str| browser.open(&format!("{console}{page}")).await;
    let decide = async |label, text| {
        browser.fill("#note", text).await;
        browser.confirm(label).await;
    };
    let freeze = async |whole: bool| {
        let body = json!({"reason": "The sale", "wholeLandscape": whole});
        Api::new(&console).post("/projects/shop/stages/prod/cart/freeze", "*", body).await.ok();
    };
    open("/p/shop/apps/cart").await;
    browser.click(PROD, "", "Review").await;
    let link = browser.location().await;
    decide("Approve", "Tested").await;
    browser.sees("li", &["prod", "2.1.0", "Served", "anna commented"]).await;
    open(&link).await;
    browser.sees("dialog", &["Nothing to decide", "cart 2.1.0 for prod no longer waits for approval"]).await;

    freeze(true).await;
    browser.sees(PROD, &["Frozen"]).await;
    open("/p/shop/versions?dialog=approve").await;
    browser.sees("th", &["prod", "Frozen"]).await;
    browser.sees("dialog", &["Review 2 releases for prod", "Left out: it replaces a hotfix"]).await;
    browser.sees(".reviewed", &["web to prod", "Frozen", "gatekeeper"]).await;
    decide("Approve", "After the sale").await;
    browser.sees("#toast", &["web", "waits for a gatekeeper"]).await;

    roll_back_as_approver(&shop.after("ready: ").await).await;
    let log = fs::read_to_string(home.path().join("log")).unwrap();
    let clone = log.lines().find(|line| line.starts_with("  cd ")).unwrap();
    let push = format!(
        "{clone} && git pull -q --rebase && sed -i s/2.1.0/2.2.0/ cart/dev.yaml && git commit -qam 'cart: more' && \
         for _ in 1 2 3 4 5; do git pull -q --rebase && git push -q && exit; done; exit 1"
    );
    assert!(Command::new("sh").args(["-c", &push]).env("HOME", home.path()).status().unwrap().success());
    open("/p/shop/apps/cart").await;
    browser.sees(PROD, &["2.2.0", "rollback to 2.0.4"]).await;

    open("/").await;
    browser.sees("main .card", &["Rollbacks that wait", "cart in prod", "2.0.4", "Override"]).await;
    assert!(browser.texts("main .card").await[0].starts_with("Rollbacks that wait"));
    browser.sees("li", &["All of prod", "The sale", "Unfreeze"]).await;
    browser.sees("li", &["search in dev", "3.0.0-broken"]).await;
    browser.click("li", "cart in prod", "Override").await;
    browser.sees("dialog [data-effect^=start]", &["2.0.4"]).await;

    // The button of the app's page is for the rollback too, although 2.2.0 is newer.
    browser.click("dialog", "", "Cancel").await;
    browser.click(PROD, "", "Override").await;
    browser.sees("dialog [data-effect^=start]", &["2.0.4"]).await;
    browser.misses("dialog", "2.2.0 to prod").await;
    decide("Override", "Customers lose money").await;
    let released =
        ["prod", "2.0.4", "Served", "ben gave the reason", "anna overrode emergency", "Customers lose money"];
    assert!(!browser.sees("li", &released).await.contains("commented"));

    // With two freezes, the app's own is the one that ends.
    freeze(false).await;
    open("/").await;
    browser.sees("li", &["cart in prod", "Frozen"]).await;
    open("/p/shop/apps/cart").await;
    browser.click(PROD, "", "Unfreeze").await;
    browser.element("dialog .choices a[href*='in=landscape']").await.click().await.unwrap();
    browser.sees("dialog [data-effect^=start]", &["web", "5.3.0"]).await;
    browser.click("dialog", "", "Cancel").await;
    browser.click(PROD, "", "Unfreeze").await;
    browser.sees("dialog h2", &["cart"]).await;
    browser.misses("dialog [data-effect^=start]", "").await;
    browser.confirm("Unfreeze").await;
    open("/").await;
    browser.misses("li", "cart in prod").await;
    browser.click("li", "All of prod", "Unfreeze").await;
    browser.sees("dialog [data-effect^=start]", &["web", "5.3.0"]).await;
    browser.confirm("Unfreeze").await;
    open("/p/shop/apps/web").await;
    browser.sees("li", &["prod", "5.3.0", "Served"]).await;
    browser.misses(PROD, "Frozen").await;
}
