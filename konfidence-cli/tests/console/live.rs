//! A page in Chromium while its objects change, its text is hostile, and its server is away.

use browser::node::Packages;
use browser::{Browser, Process};
use serde_json::json;

use crate::console::support::{Project, Server, objects};

const HOSTILE: &str = "<img/src=x/onerror=alert(1)>\"'&amp;\u{202e}txt\u{200b}";
const SHOWN: &str = r#"<img/src=x/onerror=alert(1)>"'&amp;\u{202e}txt\u{200b}"#;
/// A script that returns the number of images, and whether an invisible character has reached the page.
const TRACES: &str = r"[document.images.length, /[\u202e\u200b]/.test(document.body.innerHTML)]";

/// W54, W56, W62, W64, W65, W66, W67, W70, W80, W142
#[tokio::test]
async fn pages_stay_current_and_act_only_on_what_they_showed() {
    let Some(packages) = Packages::fetch("the console in a browser") else { return };
    let Some(browser) = Browser::start("the console in a browser").await else { return };
    let arguments = "dev --listen 127.0.0.1:0 --domains promotion,landscape,upgrade,pipeline --console 127.0.0.1:0";
    let (mut server, axe) = (Server::start(arguments).await, packages.axe());
    empty_pages_say_what_to_do(&browser, &server, &axe).await;

    let project = Project::with_candidates(&server, "bakery").await;
    back_closes_a_dialog_and_has_no_dead_step(&browser, &project).await;
    a_refresh_keeps_what_the_user_did(&browser, &project).await;
    a_dialog_stops_when_its_subject_changes(&browser, &project).await;
    hostile_text_stays_text(&browser, &project, &axe).await;
    graphs_have_cycles_and_a_limit(&browser, &project, &axe).await;

    browser.open(&project.page("/flows/dev-to-test?dialog=suspend")).await;
    server.process.signal("STOP");
    browser.sees("#live", &["Out of date"]).await;
    server.process.signal("CONT");
    browser.sees("#live", &["Live"]).await;
    let again =
        arguments.replace("--console 127.0.0.1:0", &format!("--console {}", &server.console["http://".len()..]));
    stop(&mut server.process).await;
    // The dialog follows the page a moment later, and may still have the note of the pause above.
    browser.sees("#live", &["Out of date"]).await;
    browser.sees("dialog .connection", &["out of date since", "Reconnecting"]).await;
    assert_eq!(browser.eval("document.querySelector('dialog footer button').disabled").await, true);
    let _server = Server::start(&again).await;
    browser.sees("#live", &["Live"]).await;
    browser.sees("dialog", &["does not exist any more"]).await;
}

async fn stop(process: &mut Process) {
    process.signal("TERM");
    assert!(process.ended().await.success());
}

async fn empty_pages_say_what_to_do(browser: &Browser, server: &Server, axe: &str) {
    for (page, advice) in [
        ("/", "Ask an administrator"),
        ("/p/default", "Apply a VectorPromotionConfig"),
        ("/p/default/stages", "Apply a Landscape"),
        ("/p/default/templates", "Apply a VectorTemplate"),
        ("/p/default/products", "Apply a Product"),
        ("/p/default/servings", "Open a Product"),
        ("/upgrade/plans", "Apply an UpgradePlan"),
        ("/upgrade/runs", "when you start one"),
        ("/search?q=rye", "Type a part of a name"),
        ("/p/default/flows/rye", "Check the address"),
    ] {
        browser.open(&server.url(page)).await;
        browser.sees(".empty", &[advice]).await;
    }
    browser.audit(axe).await;

    let background = async || browser.eval("getComputedStyle(document.body).backgroundColor").await;
    browser.prefer("dark").await;
    assert_eq!(background().await, "rgb(9, 9, 11)");
    browser.element(".me").await.click().await.unwrap();
    browser.click("#user", "", "Light").await;
    browser.element("[data-theme=light]").await;
    assert_eq!(background().await, "rgb(244, 244, 246)");
}

async fn back_closes_a_dialog_and_has_no_dead_step(browser: &Browser, project: &Project<'_>) {
    browser.open(&project.page("/flows/dev-to-test")).await;
    let place = async || browser.eval("[location.href, navigation.currentEntry.index]").await;
    let page = place().await;
    for close in ["history.back()", "document.querySelector('dialog footer a').click()"] {
        browser.click("li", "#1", "Approve").await;
        browser.element("dialog").await;
        browser.eval(&format!("({close}, 0)")).await;
        browser.misses("dialog", "").await;
        browser::until(async || {
            (place().await == page).then_some(()).ok_or_else(|| format!("{close} has left a step"))
        })
        .await;
    }
}

async fn a_refresh_keeps_what_the_user_did(browser: &Browser, project: &Project<'_>) {
    browser.resize(1440, 300).await;
    browser.open(&project.page("/flows/dev-to-test")).await;
    browser.click("li", "#1", "Approve").await;
    browser.fill("#note", "crisp crust").await;
    assert_eq!(browser.location().await, "/p/bakery/flows/dev-to-test?dialog=approve&of=dev-to-test-1");
    let state = "[document.activeElement.id, note.value, note.selectionStart, note.selectionEnd, scrollY, decision.scrollTop, \
                 document.querySelector('[data-key=dev-to-test-1]').isTheSame]";
    browser.eval("[note.setSelectionRange(0, 5), scrollTo(0, 40), decision.scrollTo(0, 30)]").await;
    browser.eval("document.querySelector('[data-key=dev-to-test-1]').isTheSame = true").await;
    assert_eq!(browser.eval(state).await, json!(["note", "crisp crust", 0, 5, 40, 30, true]));

    // Nothing above the window changes its height: the browser would otherwise scroll to keep the content in place.
    project.publish("menu:3").await;
    browser.sees(".callout", &["3 promotions wait"]).await;
    assert_eq!(browser.eval(state).await, json!(["note", "crisp crust", 0, 5, 40, 30, true]));
    browser.resize(1440, 900).await;
}

async fn a_dialog_stops_when_its_subject_changes(browser: &Browser, project: &Project<'_>) {
    let state = "[document.querySelector('dialog footer button').disabled, document.querySelector('#note')?.value]";
    project.api.post(&project.route("/promotions/dev-to-test-2/approve"), "*", json!({})).await.ok();
    browser.sees("#refusal", &["dev-to-test-1 is superseded by dev-to-test-2"]).await;
    assert_eq!(browser.eval(state).await, json!([true, "crisp crust"]));

    browser.open(&project.page("/flows/dev-to-test?dialog=promote&of=bakery//menu:3")).await;
    browser.sees("dialog", &["becomes #4"]).await;
    // One write, so that no page is rendered halfway through the change.
    project.api.post(&project.route("/flows/dev-to-test/promote"), "*", json!({"vector": "bakery//menu:4"})).await.ok();
    browser.sees("#refusal", &["has changed since you opened"]).await;
    browser.sees("dialog", &["becomes #4"]).await;
    assert_eq!(browser.eval(state).await, json!([true, ""]));
    project.api.until(&project.route("/flows/dev-to-test"), "/candidates/0/sequence", 4).await;
    browser.click("#refusal", "", "Show the present state").await;
    browser.sees("dialog", &["becomes #5", "holds the flow"]).await;
    browser.confirm("Promote").await;

    project.api.post(&project.route("/flows/dev-to-test/suspend"), "", json!({})).await.ok();
    browser.sees("[aria-disabled]", &["Promote another vector"]).await;
    let because = browser.eval("document.querySelector('[aria-disabled]').title").await;
    assert!(because.as_str().unwrap().contains("is suspended"), "{because}");
    project.api.post(&project.route("/flows/dev-to-test/resume"), "*", json!({})).await.ok();
}

async fn hostile_text_stays_text(browser: &Browser, project: &Project<'_>, axe: &str) {
    let (vector, user) = (format!("bakery//menu:{HOSTILE}"), project.api.with("konfidence-as", HOSTILE));
    project.publish(&vector).await;
    project.api.until(&project.route("/flows/dev-to-test"), "/candidates/0/vector", &*vector).await;
    let reason = json!({"reason": format!("{HOSTILE}\u{1b}[2J")});
    user.post(&project.route("/promotions/dev-to-test-6/reject"), "*", reason).await.ok();
    for page in ["", "/stages", "/stages/lab/dev", "/templates/menu", "/flows/dev-to-test"] {
        browser.open(&project.page(page)).await;
        browser.sees("main", &[SHOWN]).await;
        assert_eq!(browser.eval(TRACES).await, json!([0, false]));
    }
    browser.sees("tr", &["#6", &format!(r"{SHOWN}\u{{1b}}[2J")]).await;
    browser.resize(320, 700).await;
    browser.audit(axe).await;
    browser.resize(1440, 900).await;

    hostile_names_and_messages_stay_text(browser, project).await;
    browser.open(&project.page("/flows/dev-to-test")).await;

    // What is sent is the vector itself, and not its visible form.
    browser.click(".title", "", "Promote another vector").await;
    browser.fill("#vector", &vector).await;
    browser.click("dialog div:has(> #vector)", "", "Review").await;
    browser.sees("dialog .reference", &[SHOWN]).await;
    browser.confirm("Promote").await;
    assert_eq!(project.get("/promotions/dev-to-test-7").await["object"]["spec"]["vector"], vector);
}

async fn hostile_names_and_messages_stay_text(browser: &Browser, project: &Project<'_>) {
    let template = json!({"uploadTarget": HOSTILE, "components": [{"name": HOSTILE}]});
    project.create("bakery", "VectorTemplate", "cake", template).await;
    // Its condition quotes the URL, which names no host.
    let spec = json!({"source": {"url": format!("oci://{HOSTILE}"), "version": "1"}});
    let product = json!({"apiVersion": "delivery.kokumi.dev/v1alpha1", "kind": "Product", "metadata": {"name": "till"}, "spec": spec});
    project.server.kube("POST", "/apis/delivery.kokumi.dev/v1alpha1/namespaces/bakery/products", &product).await;
    let groups = json!([{"name": HOSTILE, "selectors": {"matchLabels": {"site": "kitchen"}}}]);
    let spec = json!({"promiseRef": {"name": HOSTILE}, "upgradePath": {"from": ["v1"], "to": HOSTILE}, "rolloutGroups": groups});
    let plan = json!({"apiVersion": "platform.syntasso.io/v1alpha1", "kind": "UpgradePlan", "metadata": {"name": "ovens"}, "spec": spec});
    project.server.kube("POST", "/apis/platform.syntasso.io/v1alpha1/upgradeplans", &plan).await;

    let encoded = HOSTILE.replace('&', "%26");
    for (page, part) in [
        ("/p/bakery/templates/cake".to_owned(), "main"),
        ("/p/bakery/products/till".to_owned(), ".callout"),
        ("/upgrade/plans/ovens?tab=preview".to_owned(), "main"),
        (format!("/search?q={encoded}"), ".title"),
        (format!("/p/bakery/flows/dev-to-test?dialog=approve&of={encoded}"), "#refusal"),
    ] {
        browser.open(&project.server.url(&page)).await;
        browser.sees(part, &[SHOWN]).await;
        assert_eq!(browser.eval(TRACES).await, json!([0, false]), "{page}");
    }
    browser.open(&project.server.url("/upgrade/plans")).await;
    browser.sees("li.item", &[SHOWN, "Started by hand"]).await;
}

async fn graphs_have_cycles_and_a_limit(browser: &Browser, project: &Project<'_>, axe: &str) {
    let stage = |name: &str| json!({"kind": "Stage", "landscape": "lab", "name": name});
    let positions = "[...document.querySelectorAll('.node')].map((it) => it.querySelector('b').textContent + it.parentNode.getAttribute('x'))";
    browser.open(&project.page("")).await;
    project.flow("test-to-dev", stage("test"), "dev").await;
    project.flow("menu-to-prod", json!({"kind": "VectorTemplate", "name": "menu"}), "prod").await;
    project.flow("test-to-prod", stage("test"), "prod").await;
    browser.sees(".card header", &["5 flows"]).await;
    assert_eq!(browser.eval(positions).await, json!(["menu0", "dev306", "test306", "prod612"]));
    browser.audit(axe).await;

    for number in 0..57 {
        project.flow(&format!("shop-{number}"), stage("prod"), &format!("shop-{number}")).await;
    }
    browser.click(".card", "62 flows", "Show all").await;
    browser.sees(".pager", &["1 to 50 of 62"]).await;
    project.server.kube("DELETE", &objects("bakery", "vectorpromotionconfigs/shop-0"), &json!({})).await;
    browser.sees(".node", &["shop-56"]).await;
}
