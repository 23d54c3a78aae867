//! Every page and action of the demo's bakery in Chromium.

use browser::Browser;
use browser::node::Packages;
use serde_json::json;

use crate::console::pipelines;
use crate::console::support::{Server, each};

pub(crate) struct Tour {
    pub(crate) browser: Browser,
    pub(crate) server: Server,
    axe: String,
}

impl Tour {
    pub(crate) async fn open(&self, page: &str) {
        self.browser.open(&self.server.url(page)).await;
    }

    /// Audits the page as it is, on a small laptop, where no graph may be cut off, and at the narrowest width.
    pub(crate) async fn audit(&self) {
        self.browser.audit(&self.axe).await;
        self.browser.resize(1280, 700).await;
        let cut = "[...document.querySelectorAll('.graph')].filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.ariaLabel)";
        assert_eq!(self.browser.eval(cut).await, json!([]), "{}", self.browser.location().await);
        self.browser.resize(320, 700).await;
        let width = self.browser.eval("document.documentElement.scrollWidth").await;
        assert_eq!(width, 320, "{}", self.browser.location().await);
        let low = "[...document.querySelectorAll('.button, .tabs a, .choices a')].filter((it) => it.offsetHeight > 0 && it.offsetHeight < 44).map((it) => it.innerText)";
        assert_eq!(self.browser.eval(low).await, json!([]), "{}", self.browser.location().await);
        self.browser.resize(1440, 900).await;
    }

    /// Opens the dialog of a button in the page's title, checks that it says `effect`, and confirms it.
    pub(crate) async fn act(&self, button: &str, effect: &str, confirmation: &str) {
        self.browser.click(".title", "", button).await;
        self.browser.sees("dialog", &[effect]).await;
        self.browser.confirm(confirmation).await;
    }
}

/// W17, W63, W69, W71, W74, W75, W76, W77, W79, W107, W121, W122, W123, W124, W125, W126, W127, W131, W132, W133, W134, W135, W142, W147
#[tokio::test]
async fn every_page_and_action_of_the_demo_works() {
    let Some(packages) = Packages::fetch("the console in a browser") else { return };
    let Some(browser) = Browser::start("the console in a browser").await else { return };
    let tour = Tour { browser, server: Server::demo().await, axe: packages.axe() };
    approving(&tour).await;
    steering_a_flow(&tour).await;
    stages_templates_and_search(&tour).await;
    crate::console::releases::all(&tour).await;
    upgrading(&tour).await;
    pipelines::all(&tour).await;
}

async fn approving(tour: &Tour) {
    let browser = &tour.browser;
    tour.open("/").await;
    for parts in
        [["test-to-eu #5", "recipes 2.1.0 → 2.3.0"], ["ovens-winter", "group factory"], ["storefront-kiosk", "Promote"]]
    {
        browser.sees("li.item", &parts).await;
    }
    browser.misses("main", "test-to-eu #4").await;
    tour.audit().await;

    browser.click(".side", "", "Flows").await;
    browser.sees(".card", &["menu", "4 flows", "2 waiting", "Held", "Serving for"]).await;
    tour.audit().await;
    browser.click(".tabs", "", "Needs approval").await;
    browser.misses("main", "checkout").await;
    browser.click(".card > footer", "test-to-eu has 2 candidates", "Review").await;
    let changes = ["recipes 2.1.0 2.3.0 Changed", "allergens – 0.9.0 Added"];
    browser
        .sees("dialog", &[&["Approve #5 for prod in eu", "/bakery/menu:", "supersedes #4"], &changes[..]].concat())
        .await;
    browser.sees("li.item", &["#4", "recipes 2.1.0 → 2.2.0"]).await;
    tour.audit().await;
    browser.fill("#note", "Winter menu").await;
    browser.confirm("Approve #5").await;
    browser.sees("tr", &["#5", "Succeeded", "Winter menu", "anna"]).await;
    browser.sees("tr", &["#4", "Superseded by #5"]).await;
    browser.sees(".callout", &["prod in eu has the vector of test in lab"]).await;
    tour.audit().await;

    let api = tour.server.api();
    let vectors =
        each(&api.get("/projects/bakery/flows/test-to-eu/promotions").await.ok()["items"], "/object/spec/vector");
    let difference = api.get(&format!("/projects/bakery/diff?from={}&to={}", vectors[1], vectors[0])).await.ok();
    assert_eq!(
        [each(&difference["added"], "/version"), each(&difference["changed"], "/to/version")],
        [["0.9.0"], ["2.3.0"]]
    );
}

async fn steering_a_flow(tour: &Tour) {
    let browser = &tour.browser;
    browser.click("tr", "Wrong price of rye", "Retry").await;
    browser.sees("dialog", &["becomes #6", "holds the flow", "prices 1.9.0 1.8.3"]).await;
    browser.confirm("Retry").await;
    browser.click("li.item", "#6", "Reject").await;
    browser.fill("#note", "Still wrong:\nrye").await;
    browser.confirm("Reject #6").await;
    browser.sees("tr", &["#6", "Rejected", "Still wrong"]).await;
    assert_eq!(
        browser.eval("document.querySelector('[data-key=test-to-eu-6] q').innerText").await,
        "Still wrong:\nrye"
    );

    browser.click(".title", "", "Promote another vector").await;
    browser.sees("dialog li", &["#5", "the present one"]).await;
    tour.audit().await;
    browser.click("dialog li", "#2", "Review").await;
    browser.sees("dialog", &["allergens 0.9.0 – Removed", "waits for approval"]).await;
    browser.confirm("Promote").await;
    browser.sees("li.item", &["#7", "chosen by anna"]).await;
    browser.click("#toast", "Asked for; it waits for approval", "Review").await;
    browser.sees("dialog", &["Approve #7"]).await;

    tour.open("/p/bakery/flows/test-to-eu?dialog=promote&of=9.9.9").await;
    browser.sees("dialog .callout", &["This vector may not exist", "9.9.9"]).await;
    assert_eq!(browser.eval("decision.checkValidity()").await, false);
    tour.audit().await;

    tour.open("/p/bakery/flows/test-to-us").await;
    browser.sees(".callout", &["The flow is held", "Held by ben"]).await;
    tour.act("Release", "follows test again", "Release").await;
    browser.sees("h1 + .badge", &["Needs approval"]).await;
    tour.act("Suspend", "No promotion is created or started", "Suspend").await;
    browser.sees("h1 + .badge", &["Suspended"]).await;
    tour.act("Resume", "follows test again", "Resume").await;
    browser.sees("h1 + .badge", &["Needs approval"]).await;
}

async fn stages_templates_and_search(tour: &Tour) {
    let browser = &tour.browser;
    browser.click(".side", "", "Stages").await;
    browser.sees(".card", &["eu", "2 Stages", "till", "Serving for"]).await;
    tour.audit().await;
    browser.click(".card", "3 Stages", "test").await;
    browser.sees("main", &["Wanted", "Serving", "bakery-lab/konfidence-router", "/app", "History", "test-to-us"]).await;
    tour.audit().await;

    browser.click(".side", "", "Templates").await;
    browser.sees(".node", &["menu", "3 components", "Assembled"]).await;
    tour.audit().await;
    browser.click("main", "", "menu").await;
    browser.sees("main", &["Latest vector", "allergens – 0.9.0 Added", "/bakery/recipes:~2.3"]).await;
    // A version is shown with no character that the search does not know.
    let added = "getComputedStyle(document.querySelector('.clock span + span'), '::before').content";
    assert_eq!(browser.eval(added).await, "none");
    tour.audit().await;
    tour.act("Refresh", "read from their registries now", "Refresh").await;
    let template = tour.server.api().get("/projects/bakery/templates/menu").await.ok();
    assert_eq!(template["can"]["refresh"], json!({"allowed": true}));
    tour.act("Suspend", "No vector is assembled", "Suspend").await;
    browser.sees("h1 + .badge", &["Suspended"]).await;
    tour.act("Resume", "become vectors again", "Resume").await;
    browser.sees("h1 + .badge", &["Assembled"]).await;

    // Ctrl+K, a part of a vector, and Enter.
    browser.element("body").await.send_keys("\u{e009}k").await.unwrap();
    browser.client.active_element().await.unwrap().send_keys("bakery/CHECKOUT:\u{e007}").await.unwrap();
    browser.sees("main", &["results", "eu/till Stage", "checkout Template", "till-to-eu-1 Promotion"]).await;
    tour.audit().await;
    let found = tour.server.api().get("/search?q=ovens").await.ok();
    assert_eq!(each(&found["items"], "/page"), ["/upgrade/plans/ovens", "/upgrade/runs/ovens-winter"]);
}

async fn upgrading(tour: &Tour) {
    let (browser, api) = (&tour.browser, tour.server.api());
    browser.click(".side", "", "Runs").await;
    browser.sees("li.item", &["ovens-winter", "38 of 60", "Needs approval"]).await;
    tour.audit().await;
    browser.click("main", "", "ovens-winter").await;
    browser
        .sees("main", &["shops/oven-17", "The thermostat does not respond.", "1 failure of 2 tolerated", "Window"])
        .await;
    browser.sees("li.item", &["Approve the group, or cancel the run."]).await;
    assert_eq!(browser.eval("document.querySelectorAll('.cells i').length").await, 60);
    assert_eq!(api.get("/upgrade/runs/ovens-winter").await.ok()["can"]["approve"]["allowed"], true);
    browser.click("li.item", "factory", "Resources").await;
    browser.click("tr", "factory/oven-12", "Skip").await;
    browser.confirm("Skip").await;
    browser.sees("tr", &["factory/oven-12", "Skipped"]).await;
    tour.audit().await;
    let entries = api.get("/upgrade/runs/ovens-winter/resources").await.ok();
    assert_eq!(each(&entries["items"], "/outcome")[49..52], ["Waiting", "Skipped", "null"]);
    browser.click("tr", "factory/oven-12", "Stop skipping").await;
    browser.confirm("Stop skipping").await;
    browser.click("li.item", "factory", "Approve").await;
    // U119
    browser.sees("dialog", &["12 resources of the group factory", "upgraded from now on"]).await;
    browser.fill("#note", "The night is quiet").await;
    browser.confirm("Approve").await;
    browser.sees("li.item", &["Approved by anna", "The night is quiet"]).await;
    browser.element(".cells i.active").await;
    let late = api
        .with("konfidence-as", "ben")
        .post("/upgrade/runs/ovens-winter/groups/factory/approve", "*", json!({}))
        .await;
    assert_eq!(late.outcome(), "409 already-approved");
    tour.act("Suspend", "starts no further resource", "Suspend").await;
    let page = async |path| api.send("GET", path, "").await.text();
    let (plan, run) = (page("/upgrade/plans/ovens").await, page("/upgrade/runs/ovens-winter").await);
    assert!(plan.contains("Run suspended") && run.contains("The run is suspended") && !run.contains("spec.suspend"));
    browser.click("li.item", "1 failure of 2 tolerated", "Resources").await;
    browser.sees("tr", &["shops/oven-17", "Failed"]).await;
    let closed = browser.sees("#resources", &["Upgraded"]).await;
    assert!(!closed.contains("Skip") && !closed.contains("Not started"), "{closed}");
    tour.act("Resume", "upgraded from now on", "Resume").await;
    tour.act("Cancel run", "is deleted", "Cancel the run").await;
    browser.sees("#toast", &["Cancel ovens-winter", "Done"]).await;

    browser.click(".side", "", "Plans").await;
    browser.sees("li.item", &["ovens", "4 groups", "from v1.4.0 to v2.0.0"]).await;
    tour.audit().await;
    browser.click("main", "", "ovens").await;
    browser.click(".tabs", "", "Preview").await;
    browser.sees("li.item", &["night-shift", "9 resources", "night-shift/oven-01"]).await;
    tour.audit().await;
    assert_eq!(api.get("/upgrade/plans/ovens/preview").await.ok()["groups"][3]["resources"][0]["name"], "oven-01");
    tour.act("Suspend", "creates no run", "Suspend").await;
    tour.act("Resume", "creates runs again", "Resume").await;
    browser.click(".title", "", "Start a run").await;
    browser.fill("#name", "ovens-spring").await;
    browser.click("dialog", "", "Only take the snapshot").await;
    tour.audit().await;
    browser.confirm("Start a run").await;
    browser.sees(".title", &["ovens-spring", "Suspended"]).await;
    browser.sees("#toast", &["Start a run", "Done"]).await;
    assert_eq!(api.get("/upgrade/plans").await.ok()["total"], 1);
    let etag = api.get("/upgrade/plans/ovens").await.ok()["etag"].take();
    let again = api.post("/upgrade/plans/ovens/runs", etag.as_str().unwrap(), json!({"name": "ovens-spring"})).await;
    assert_eq!(again.outcome(), "409 run-exists");
}
