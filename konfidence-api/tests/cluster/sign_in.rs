//! Signing in at the real provider.

use std::collections::BTreeMap;

use browser::{Api, Browser, Reply};
use serde_json::json;

use crate::installation::Installation;

/// Returns the cookies that an answer sets.
fn cookies(reply: &Reply) -> impl Iterator<Item = (String, String)> {
    let pairs = reply
        .headers
        .get_all("set-cookie")
        .iter()
        .filter_map(|it| it.to_str().ok()?.split(';').next()?.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned()))
}

/// Begins a sign-in and passes the provider as `user`. Returns a client with the browser's cookie, and the callback.
async fn authorized(it: &Installation, user: &str, page: &str) -> (Api, String) {
    let login = it.api.send("GET", &format!("/auth/login?return={page}"), "").await;
    let (name, value) = cookies(&login).next().unwrap_or_else(|| panic!("{login:?}"));
    let (mut location, mut jar) = (login.header("location").to_owned(), BTreeMap::new());
    assert!(location.contains("code_challenge_method=S256") && location.contains("nonce="), "{location}");
    while !location.starts_with(it.api.origin()) {
        let query = if location.contains("/interaction/") { format!("?user={user}") } else { String::new() };
        let sent: Vec<_> = jar.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let provider = Api::new(&it.issuer).with("cookie", &sent.join("; "));
        let reply = provider.send("GET", &format!("{}{query}", location.trim_start_matches(&it.issuer)), "").await;
        assert_eq!(reply.status, 303, "{reply:?}");
        jar.extend(cookies(&reply));
        reply.header("location").clone_into(&mut location);
    }
    (it.api.with("cookie", &format!("{name}={value}")), location[it.api.origin().len()..].to_owned())
}

pub(crate) async fn a_callback_works_once_in_its_browser(it: &Installation) {
    let refused = async |api: &Api, callback: &str, why: &str| {
        let reply = api.send("GET", callback, "").await;
        assert!(
            reply.status == 401 && reply.text().contains(why) && reply.header("set-cookie").is_empty(),
            "{reply:?}"
        );
    };
    let (other, callback) = authorized(it, "ben", "/").await;
    refused(&other, &callback.replace("iss=http", "iss=https"), "another issuer").await;
    let (reserved, callback) = authorized(it, "system:ben", "/").await;
    refused(&reserved, &callback, "is reserved").await;
    browser::until(async || {
        it.process.output().contains("is reserved").then_some(()).ok_or_else(|| it.process.output())
    })
    .await;

    let (browser, callback) = authorized(it, "ben%2Bhead-bakers", "//evil.example").await;
    refused(&other, &callback, "began in another browser").await;
    let signed_in = browser.send("GET", &callback, "").await;
    assert_eq!((signed_in.status, signed_in.header("location")), (303, "/"), "{signed_in:?}");
    refused(&browser, &callback, "used already").await;
    let (cookie, attributes) = signed_in.header("set-cookie").split_once("; ").unwrap();
    assert_eq!((cookie.len(), attributes), ("__Host-konfidence=".len() + 44, "Secure; HttpOnly; SameSite=Lax; Path=/"));

    let session = it.api.with("cookie", cookie);
    let me = session.get("/me").await.ok();
    assert_eq!(
        [&me["user"], &me["groups"], &me["projects"]],
        [&json!("ben@bakery.example"), &json!(["id:head-bakers"]), &json!(["mill"])]
    );
    let vote = async |api: &Api| {
        api.post("/projects/mill/preparations/till-prod-1/vote", "*", json!({"decision": "Approve"})).await
    };
    for forged in [session.clone(), session.with("x-csrf-token", "guessed")] {
        assert_eq!(vote(&forged).await.outcome(), "403 csrf");
    }
    let session = session.with("x-csrf-token", me["csrf"].as_str().unwrap());
    assert_eq!(vote(&session).await.ok()["object"]["spec"]["approver"]["groups"], json!(["id:head-bakers"]));

    let mut stream = session.events("?project=void").await.unwrap();
    stream.next().await.unwrap();
    session.with("content-type", "application/json").send("POST", "/auth/logout", "{}").await.ok();
    assert_eq!((stream.next().await, &*session.get("/me").await.outcome()), (None, "401 session-ended"));
    assert!(!it.process.output().contains(cookie.split_once('=').unwrap().1));
}

pub(crate) async fn replicas_share_a_session_that_follows_the_provider(it: &Installation) {
    let (browser, callback) = authorized(it, "cleo%2Bhead-bakers", "/").await;
    let (name, value) = cookies(&browser.send("GET", &callback, "").await).next().unwrap();
    let (_process, later) = it.replica().await;
    let sessions = [&later, &it.api].map(|api| api.with("cookie", &format!("{name}={value}")));
    for (group, projects) in [("head-bakers", json!(["mill"])), ("night", json!([])), ("head-bakers", json!(["mill"]))]
    {
        Api::new(&it.issuer).send("GET", &format!("/groups?user=cleo%2Bhead-bakers&group={group}"), "").await;
        let sees = async |session: &Api| {
            browser::until(async || {
                let me = session.send("GET", "/konfidence/v1/me", "").await;
                (me.json()["projects"] == projects).then_some(()).ok_or_else(|| me.text())
            })
            .await;
        };
        tokio::join!(sees(&sessions[0]), sees(&sessions[1]));
    }
}

pub(crate) async fn in_a_browser(it: &Installation, browser: &Browser, axe: &str) {
    let page = "/p/mill/flows/gated?dialog=approve&of=gated-2";
    browser.open(&format!("{}{page}", it.api.origin())).await;
    browser.audit(axe).await;
    assert_eq!(browser.location().await, page);
    browser.click("main", "", "Sign in").await;
    browser.fill("[name=user]", "anna+head-bakers").await;
    browser.click("form", "", "Continue").await;
    browser.fill("#note", "Fine flour").await;
    assert_eq!((browser.location().await, browser.eval("document.cookie").await), (page.to_owned(), json!("")));

    // The session ends in another tab. This one offers a sign-in in a new tab, and then continues.
    let client = &browser.client;
    let first = client.window().await.unwrap();
    client.switch_to_window(client.new_window(true).await.unwrap().handle).await.unwrap();
    browser.open(it.api.origin()).await;
    browser.element(".me").await.click().await.unwrap();
    browser.click("#user", "", "Sign out").await;
    browser.click("main", "", "Leave").await;
    browser.sees("h1", &["Sign in"]).await;
    client.close_window().await.unwrap();
    client.switch_to_window(first.clone()).await.unwrap();
    browser.click("dialog .connection", "Your session has ended", "Sign in").await;
    let opened = browser::until(async || {
        client
            .windows()
            .await
            .unwrap()
            .into_iter()
            .find(|window| *window != first)
            .ok_or_else(|| "no new tab".to_owned())
    });
    client.switch_to_window(opened.await).await.unwrap();
    // The provider asks again, because the sign-out has ended its session too.
    browser.fill("[name=user]", "anna+head-bakers").await;
    browser.click("form", "", "Continue").await;
    browser.sees("h1", &["Needs you"]).await;
    client.close_window().await.unwrap();
    client.switch_to_window(first).await.unwrap();
    browser.confirm("Approve #2").await;
    browser.sees("tr", &["#2", "Succeeded", "Fine flour", "anna@bakery.example"]).await;
}
