//! The part of the tour that goes through the storefront's pipeline.

use browser::Browser;
use serde_json::json;

use crate::console::support::{Server, each};
use crate::console::tour::Tour;

const ORDERS: &str = "/projects/bakery/orders";

pub(crate) async fn all(tour: &Tour) {
    the_graph_says_what_holds_each_stage(tour).await;
    a_queued_promotion_is_shown_everywhere(tour).await;
    review_comes_before_promote(tour).await;
    the_order_form(tour).await;
    records_are_shown_verified(tour).await;
}

/// Returns the tooltip of the element of `selector` in the node of a stage.
async fn tooltip(tour: &Tour, stage: &str, selector: &str) -> String {
    let title =
        tour.browser.eval(&format!("document.querySelector('[data-key=storefront-{stage}] {selector}').title")).await;
    title.as_str().unwrap().to_owned()
}

async fn the_graph_says_what_holds_each_stage(tour: &Tour) {
    let browser = &tour.browser;
    for page in ["/p/bakery/products", "/p/bakery/products/storefront"] {
        tour.open(page).await;
        browser.sees(".node", &["storefront-staging-kiosk", "wave 2", "current", "Healthy since"]).await;
        for (stage, line) in
            [("canary", "Queued · upstream"), ("web", "Waits for approvals"), ("kiosk", "Not promoted")]
        {
            assert!(!browser.sees(".node", &[&format!("storefront-{stage} "), line]).await.contains("current"));
        }
        assert_eq!(tooltip(tour, "web", ".tag").await, "Runs after storefront-canary");
        assert!(tooltip(tour, "web", ".toned").await.contains("head-bakers"));
        browser.sees("main", &["It runs on 4 of 7 stages"]).await;
        tour.audit().await;
    }
    assert_eq!(browser.texts(".graph h3").await, ["dev · qa", "staging", "prod"]);
    assert_eq!(browser.eval("document.querySelectorAll('.edges > g').length").await, 3);

    let api = tour.server.api();
    assert_eq!(api.get("/projects/bakery/products").await.ok()["items"][0]["graph"]["columns"][2]["title"], "prod");
    assert_eq!(api.get("/projects/bakery/products/storefront").await.ok()["can"]["orders"]["allowed"], true);
}

async fn a_queued_promotion_is_shown_everywhere(tour: &Tour) {
    let browser = &tour.browser;
    let next =
        ["Next Preparation", "Queued · upstream", "storefront-staging-kiosk", "Soak of 15 min", "ends at", "Withdraw"];
    browser.click(".graph", "", "storefront-canary").await;
    browser.sees("[data-key=next]", &next).await;
    browser.sees("[data-key=Preparations] tr", &["Queued · upstream"]).await;
    browser.sees("[data-key=Pipeline] tr", &["storefront-qa qa r", "current", "Healthy since"]).await;
    browser.sees("[data-key=Pipeline] footer", &["storefront-canary-", "storefront-staging-kiosk"]).await;
    tour.audit().await;
    let countdown = async || browser.texts("time[data-as=left]").await;
    let first = countdown().await;
    browser::until(async || {
        (countdown().await != first).then_some(()).ok_or_else(|| format!("{first:?} stands still"))
    })
    .await;

    browser.click("[data-key=next]", "", "storefront-canary-").await;
    browser.sees("h1 + .badge", &["Queued · upstream"]).await;
    assert_eq!(browser.texts(".gate > b").await, ["Upstream", "Checks", "Approvals", "Evidence"]);
    tour.audit().await;
    browser.click(".side", "", "Servings").await;
    browser.sees("tr", &["storefront-canary", "Queued · upstream"]).await;
    tour.audit().await;
    browser.click("main", "", "storefront-canary").await;
    browser.sees("[data-key=Clusters]", &["Healthy on 1 of 1 cluster"]).await;
    browser.sees("[data-key=next]", &next).await;
    tour.audit().await;
    browser.click("[data-key=next]", "", "Withdraw").await;
    browser.confirm("Withdraw").await;
    browser.click("[data-key=next]", "Not promoted", "Promote").await;
    browser.sees("dialog", &["Upstream", "ends at", "Checks", "Approvals", "waits for the stages before it"]).await;
    browser.sees("dialog [data-key=manifests]", &["ConfigMap storefront", "- version:", "+ version:"]).await;
    tour.audit().await;
    browser.confirm("Queue the promotion").await;
    browser.sees("[data-key=next]", &next).await;
}

async fn review_comes_before_promote(tour: &Tour) {
    let (browser, api) = (&tour.browser, tour.server.api());
    let act_as = async |user: &str, groups: &str| {
        browser.element(".me").await.click().await.unwrap();
        browser.fill("#as", user).await;
        browser.fill("#as-groups", groups).await;
        browser.click("#user", "", "Switch user").await;
        browser.sees(".me b", &[user]).await;
    };
    tour.open("/").await;
    browser.sees("li.item", &["storefront-web", "1 approval from head-bakers, then promote", "Review"]).await;
    assert!(!browser.texts("main").await[0].contains("storefront-canary"), "it waits only for a soak");

    act_as("dora", "apprentices").await;
    browser.click("li.item", "storefront-web", "Promote").await;
    browser.confirm("Queue the promotion").await;
    browser.sees("h1 + .badge", &["Queued"]).await;
    browser.sees("[aria-disabled]", &["Review"]).await;
    let preparation = format!("/projects/bakery/preparations/{}", browser.texts("h1").await[0]);

    act_as("anna", "head-bakers").await;
    browser.click(".title", "", "Review").await;
    browser.click("dialog", "", "Request changes instead").await;
    browser.sees("dialog", &["is not deployed until you approve it"]).await;
    browser.fill("#note", "The logo is burnt").await;
    browser.confirm("Request changes").await;
    browser.sees("[data-key=Votes] li", &["anna", "Changes requested", "The logo is burnt"]).await;
    let etag = api.get(&preparation).await.ok()["etag"].take();
    let again = api.post(&format!("{preparation}/vote"), etag.as_str().unwrap(), json!({"decision": "Reject"})).await;
    assert_eq!(again.ok()["repeated"], true);
    browser.click(".title", "", "Review").await;
    browser.sees("dialog", &["goes to storefront-web", "Gates"]).await;
    tour.audit().await;
    browser.confirm("Approve").await;
    browser.sees("[data-key=Votes] li", &["anna", "Approved"]).await;
    tour.open("/").await;
    browser.misses("main", "storefront-web").await;
}

async fn the_order_form(tour: &Tour) {
    let (browser, api) = (&tour.browser, tour.server.api());
    tour.open("/p/bakery/products/storefront").await;
    browser.click(".title", "", "New Order").await;
    browser.fill("#name", "Not A Name").await;
    assert_eq!(browser.texts("#environment option").await, ["Choose one", "dev", "prod", "qa", "staging"]);
    browser.element("#environment").await.select_by_label("prod").await.unwrap();
    browser.fill("[name='soak.storefront-qa']", "120").await;
    browser.click("dialog footer", "", "Create the Order").await;
    browser.sees("#refusal", &["Not done", "Not A Name"]).await;
    tour.audit().await;
    browser.fill("#name", "storefront-van").await;
    browser.confirm("Create the Order").await;
    browser
        .sees(".title", &["storefront-van", "in prod, after storefront-qa (soak 2 min)", "what a user promotes"])
        .await;

    let mut spec = api.get(&format!("{ORDERS}/storefront-web")).await.ok()["object"]["spec"].take();
    let stale = api.get(ORDERS).await.ok()["items"][7]["etag"].take();
    tour.open("/p/bakery/orders/storefront-web?dialog=edit&of=storefront-web").await;
    assert_eq!(browser.eval("[environment.disabled, environment.value]").await, json!([true, "prod"]));
    browser.click("dialog", "", "storefront-van").await;
    browser.click("dialog", "", "Automatic").await;
    browser.confirm("Save").await;
    spec["promotion"]["mode"] = json!("Automatic");
    spec["promotion"]["after"].as_array_mut().unwrap().push(json!({"order": "storefront-van", "soakSeconds": 0}));
    assert_eq!(api.get(&format!("{ORDERS}/storefront-web")).await.ok()["object"]["spec"], spec);
    let edit = json!({"mode": "Manual", "after": []});
    assert_eq!(
        api.post(&format!("{ORDERS}/storefront-web/edit"), stale.as_str().unwrap(), edit).await.outcome(),
        "412 changed"
    );
}

async fn records_are_shown_verified(tour: &Tour) {
    let (browser, api) = (&tour.browser, tour.server.api());
    tour.open("/p/bakery/servings/storefront-dev").await;
    browser.click(".tabs", "", "History").await;
    browser.sees("tr", &["Replaced at", "Promotion", "Deployment"]).await;
    tour.audit().await;
    browser.click("tr", "Healthy since", "Deployment").await;
    for kind in ["Promotion record", "Deployment record"] {
        browser.sees("li.item", &[kind, "Verified"]).await;
    }
    tour.audit().await;
    let history = api.get("/projects/bakery/servings/storefront-dev/history?verify=true").await.ok();
    assert_eq!(each(&history["entries"], "/promotion/state")[..2], ["Verified", "Verified"]);

    let entry = &history["entries"][0];
    let status = "/apis/delivery.kokumi.dev/v1alpha1/namespaces/bakery/servings/storefront-dev/status";
    let mut entries =
        api.get("/projects/bakery/servings/storefront-dev").await.ok()["object"]["status"]["history"].take();
    entries[1]["deploymentRecord"] = json!(format!("sha256:{}", "0".repeat(64)));
    entries[1]["promotionRecord"] = entry["promotionRecord"].clone();
    tour.server.kube("PATCH", status, &json!({"status": {"history": entries}})).await;
    tour.open(&format!("/p/bakery/preparations/{}?tab=artifact", entries[1]["preparationName"].as_str().unwrap()))
        .await;
    browser.sees("li.item", &["Promotion record", "Invalid"]).await;
    browser.sees("li.item", &["Deployment record", "Missing"]).await;
    assert_eq!(api.get("/projects/bakery/servings").await.ok()["total"], 8);
    assert!(api.get("/projects/bakery/preparations?limit=1").await.ok()["next"].is_string());
    assert!(each(&api.get("/inbox").await.ok()["items"], "/kind").contains(&"Preparation".to_owned()));
}

/// W146
#[tokio::test]
async fn the_dialogs_of_a_pipeline_say_what_then_happens() {
    let Some(browser) = Browser::start("the console in a browser").await else { return };
    let server = Server::demo().await;
    let api = server.api();

    // Every gate of this Preparation is open after the vote, but its votes are sealed only once it is promoted.
    let promotion = json!({"mode": "Manual", "approvals": {"requiredApprovals": 1, "allowedGroups": ["head-bakers"]}});
    let spec = json!({"productRef": {"name": "storefront"}, "environmentRef": {"name": "qa"}, "promotion": promotion});
    let order = json!({"apiVersion": "delivery.kokumi.dev/v1alpha1", "kind": "Order", "metadata": {"name": "van"}, "spec": spec});
    server.kube("POST", "/apis/delivery.kokumi.dev/v1alpha1/namespaces/bakery/orders", &order).await;
    browser.open(&server.url("/p/bakery/orders/van")).await;
    browser.click("[data-key=next]", "", "Review").await;
    browser.sees("dialog", &["waits to be promoted"]).await;
    browser.confirm("Approve").await;
    browser.sees("#toast", &["Recorded; it waits to be promoted"]).await;
    browser.click("[data-key=next]", "", "Promote").await;
    assert!(!browser.sees("dialog", &["It is deployed at once"]).await.contains("queued"));
    browser.confirm("Promote").await;
    browser.sees("#toast", &["Done; it is deployed"]).await;
    api.until("/projects/bakery/servings/van", "/object/status/history/0/sequence", 1).await;

    let first = format!("{ORDERS}/storefront-dev");
    let spec = api.get(&first).await.ok()["object"]["spec"].take();
    browser.open(&server.url("/p/bakery/orders/storefront-dev?dialog=edit&of=storefront-dev")).await;
    browser.fill("[name='soak.storefront-web']", "-5").await;
    let row = "[decision['soak.storefront-web'].value, decision.querySelector('[value=storefront-web]').checked]";
    assert_eq!(browser.eval(row).await, json!(["-5", false]));
    browser.fill("[name='soak.storefront-web']", "0").await;
    browser.click("dialog", "", "storefront-web").await;
    browser.sees("dialog", &["the stages form a cycle, storefront-dev after storefront-web"]).await;
    browser.click("dialog footer", "", "Save").await;
    browser.sees("#refusal", &["Not done", "the stages form a cycle"]).await;
    assert_eq!(api.get(&first).await.ok()["object"]["spec"], spec);

    browser.open(&server.url("/p/bakery/orders/storefront-canary?dialog=edit&of=storefront-canary")).await;
    browser.fill("[name='soak.storefront-staging-kiosk']", "600\u{e004}").await;
    browser.sees("dialog", &["changes from 900s to 600s", "keeps a soak of 900s in storefront-staging-kiosk"]).await;
    browser.confirm("Save").await;
    browser.sees("#toast", &["Done; the soak in storefront-staging-kiosk changes"]).await;
    browser.sees("[data-key=next]", &["Older gates", "keeps a soak of 900s"]).await;
}
