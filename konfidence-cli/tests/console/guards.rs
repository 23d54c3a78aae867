//! The defences against other web sites.

use serde_json::json;

use crate::console::support::{Project, Server};

/// W52, W53
#[tokio::test]
async fn another_site_or_host_is_refused_and_writes_nothing() {
    let project = Project::with_candidates(Server::shared().await, "guards").await;
    let (api, route) = (&project.api, project.route("/flows/dev-to-test/suspend"));
    project.get("/flows").await;
    for (name, value, outcome) in [
        ("host", "evil.example", "421 wrong-host"),
        ("host", "localhost.evil.example", "421 wrong-host"),
        ("origin", "http://evil.example", "403 csrf"),
        ("origin", "http://127.0.0.1:1", "403 csrf"),
        ("origin", "null", "403 csrf"),
        ("sec-fetch-site", "same-site", "403 csrf"),
    ] {
        let foreign = api.with(name, value);
        assert_eq!(foreign.post(&route, "", json!({})).await.outcome(), outcome, "{name}: {value}");
        assert_eq!(foreign.get("/me").await.outcome(), outcome, "{name}: {value}");
    }
    let target = format!("/konfidence/v1{route}");
    for sender in [api.clone(), api.with("content-type", "text/plain")] {
        assert_eq!(sender.send("POST", &target, "{}").await.outcome(), "415 unsupported-media-type");
    }
    for route in [&route, "/projects/nosuch/flows"] {
        assert_eq!(api.get(route).await.outcome(), "404 not-found");
    }
    assert_eq!(project.get("/flows/dev-to-test").await["state"], "Waiting");
    assert_eq!(api.with("host", "desk.example:8080").get("/me").await.status, 200, "--accept-hosts names it");

    let link = api.with("sec-fetch-site", "cross-site").with("sec-fetch-mode", "navigate");
    for (destination, target, status) in
        [("document", "/", 200), ("iframe", "/", 403), ("document", "/konfidence/v1/me", 403)]
    {
        assert_eq!(link.with("sec-fetch-dest", destination).send("GET", target, "").await.status, status, "{target}");
    }
}

/// W50, W52, W57
#[tokio::test]
async fn every_response_has_the_protective_headers() {
    let api = Server::shared().await.api();
    let page = api.send("GET", "/", "").await.text();
    let script = page.split("src=\"").nth(1).unwrap().split('"').next().unwrap();
    for (api, target) in
        [(&api, "/"), (&api, "/nothing"), (&api, "/konfidence/v1/me"), (&api, script), (&api.with("host", "x"), "/")]
    {
        let reply = api.send("GET", target, "").await;
        assert_eq!(
            reply.header("content-security-policy"),
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
             form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
        );
        let names =
            ["x-content-type-options", "referrer-policy", "cross-origin-opener-policy", "cross-origin-resource-policy"];
        assert_eq!(names.map(|name| reply.header(name)), ["nosniff", "same-origin", "same-origin", "same-origin"]);
        assert_eq!(reply.header("cache-control") == "no-store", target != script, "{target}");
        assert!(reply.headers.keys().all(|name| !name.as_str().starts_with("access-control")));
    }
}
