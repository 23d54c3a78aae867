//! An approver beside a gatekeeper, each with the chart's role alone.

use browser::node::Packages;
use browser::{Browser, until};
use serde_json::{Value, json};

use crate::installation::{Installation, attempt};

const STAGE: &str = "/projects/mill/stages/lab/dev";
const ROLL_BACK: &str = "/p/mill/stages/lab/dev?dialog=rollback";

/// Opens a page as a service account.
async fn open_as(it: &Installation, browser: &Browser, account: &str, page: &str) {
    let headers = json!({"Authorization": format!("Bearer {}", it.token(account))});
    browser.devtools("Network.setExtraHTTPHeaders", json!({"headers": headers})).await;
    browser.open(&format!("{}{page}", it.api.origin())).await;
}

/// Confirms the open dialog once it says `effect`, and waits for a message with `result`.
async fn decide(browser: &Browser, label: &str, effect: &str, result: &str) {
    browser.sees("dialog .effects", &[effect]).await;
    browser.fill("#note", "The crust burns").await;
    browser.confirm(label).await;
    browser.sees("#toast", &[result]).await;
}

/// W139, W140, W141
#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_says_whom_it_waits_for() {
    let Some(packages) = Packages::fetch("an incident on a cluster") else { return };
    let Some(browser) = &Browser::start("an incident on a cluster").await else { return };
    let Some(it) = &Installation::start(&packages).await else { return };
    browser.devtools("Network.enable", json!({})).await;
    // The roles are aggregated by a controller, and a refusal is cached for a minute.
    for right in
        ["baker approve vectorpromotions", "gatekeeper update stagepolicies", "fleet-admin update stagepolicies"]
    {
        let may = format!("kubectl auth can-i -n mill --as system:serviceaccount:default:{right}");
        until(async || attempt(it.folder.path(), &may)).await;
    }
    let (approver, gatekeeper) = (it.client("baker"), it.client("gatekeeper"));
    let runs = async |vector: &str| approver.until(STAGE, "/object/spec/vector", vector).await;
    let vector = || it.run("kubectl -n mill-lab get stage dev -o jsonpath={.spec.vector}");
    let promotions = || it.run("kubectl -n mill get vectorpromotions -o name");
    let enforced = async || {
        let wait = "kubectl -n mill wait stagepolicies --all --for condition=Enforced --timeout 5s";
        until(async || attempt(it.folder.path(), wait)).await
    };
    runs("menu:2").await;

    // The freeze comes while the approver reads that the rollback starts at once.
    open_as(it, browser, "baker", ROLL_BACK).await;
    browser.sees("dialog .effects", &["starts at once"]).await;
    let shown = browser.eval("({...document.querySelector('dialog').dataset, ...decision.dataset})").await;
    gatekeeper.post(&format!("{STAGE}/freeze"), "", json!({"reason": "No flour"})).await.ok();
    enforced().await;
    browser.sees("#refusal", &["has changed since you opened"]).await;
    let (before, mut body) = (promotions(), serde_json::from_str::<Value>(shown["fixed"].as_str().unwrap()).unwrap());
    body["reason"] = "Too late".into();
    let stale = approver.with("konfidence-expect", shown["expect"].as_str().unwrap());
    assert_eq!(stale.post(&format!("{STAGE}/rollback"), "", body).await.outcome(), "412 changed");
    assert_eq!(promotions(), before);

    // The same dialog has other effects for one who may override the freeze.
    open_as(it, browser, "fleet-admin", ROLL_BACK).await;
    browser.sees("dialog .effects", &["is overridden", "starts at once"]).await;
    open_as(it, browser, "baker", ROLL_BACK).await;
    decide(browser, "Roll back", "waits for a gatekeeper", "Asked for; it waits for a gatekeeper.").await;
    open_as(it, browser, "baker", "/").await;
    assert_eq!(browser.texts("main :is([href*='dialog=override'], [href*='dialog=unfreeze'])").await, [""; 0]);
    assert_eq!(vector(), "menu:2");

    open_as(it, browser, "gatekeeper", "/").await;
    browser.element("main [href*='dialog=unfreeze']").await;
    browser.element("main [href*='dialog=override']").await.click().await.unwrap();
    decide(browser, "Override", "starts at once", "Done; ").await;
    runs("menu:1").await;

    gatekeeper.post(&format!("{STAGE}/unfreeze"), "", json!({})).await.ok();
    it.publish("mill", "menu:3");
    runs("menu:3").await;
    let policy = json!({
        "apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy", "metadata": {"namespace": "mill", "name": "four-eyes"},
        "spec": {
            "target": {"landscape": "lab", "stages": ["dev"]},
            "gates": [{"name": "bakers", "approvals": {"required": 2, "groups": ["system:serviceaccounts"]}}],
        },
    });
    it.run(&format!("echo '{policy}' | kubectl apply -f -"));
    enforced().await;
    open_as(it, browser, "baker", ROLL_BACK).await;
    decide(browser, "Roll back", "waits for 1 more approval", "Asked for; it waits for 1 more approval.").await;
    assert_eq!(vector(), "menu:3");
    open_as(it, browser, "fleet-approver", "/p/mill/flows/open").await;
    browser.click("li.item", "", "Approve").await;
    decide(browser, "Approve", "starts at once", "Done; ").await;
    runs("menu:1").await;
}
