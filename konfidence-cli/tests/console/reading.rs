//! Views, lists and events.

use std::process::Command;

use serde_json::{Value, json};

use crate::console::support::{Project, Server, each, objects};

/// W7, W8, W10, W12
#[tokio::test]
async fn a_flow_has_its_candidates_and_its_explanation() {
    let project = Project::with_candidates(Server::shared().await, "views").await;
    let flow = project.get("/flows/dev-to-test").await;
    let summary = ["state", "sourceVector", "targetVector"].map(|field| &flow[field]);
    assert_eq!(summary, [&json!("Waiting"), &json!("menu:2"), &Value::Null]);
    assert_eq!(each(&flow["candidates"], "/wouldSupersede"), [r#"["dev-to-test-1"]"#, "[]"]);
    assert_eq!(
        (&flow["explain"]["topic"], &flow["object"]["kind"]),
        (&json!("config"), &json!("VectorPromotionConfig"))
    );
    assert_eq!(flow["can"]["suspend"], json!({"allowed": true}));
    assert!(flow["can"]["release"]["because"].as_str().unwrap().starts_with("nothing is held"), "{flow}");

    assert_eq!(each(&project.get("/flows?state=Waiting").await["items"], "/object/metadata/name"), ["dev-to-test"]);
    assert_eq!(each(&project.get("/flows/dev-to-test/promotions").await["items"], "/object/spec/sequence"), ["2", "1"]);
    assert_eq!(each(&project.get("/stages").await["items"], "/object/spec/vector"), ["menu:2", ""]);
    assert_eq!(project.get("/stages/lab/dev").await["object"]["metadata"]["namespace"], "views-lab");
    assert_eq!(project.get("/templates/menu").await["object"]["status"]["latestVector"], "menu:2");
    assert_eq!(each(&project.get("/templates").await["items"], "/object/metadata/name"), ["menu"]);
    for query in ["/flows?colour=red", "/flows?state=Green", "/flows?limit=501", "/flows?limit=1&limit=2"] {
        assert_eq!(project.api.get(&project.route(query)).await.outcome(), "400 bad-request", "{query}");
    }
    let difference =
        project.api.get(&project.route("/diff?from=registry.example/menu:1&to=registry.example/menu:2")).await;
    assert_eq!(difference.outcome(), "403 forbidden", "there is no --registry");
}

#[tokio::test]
async fn w11_paging_neither_repeats_nor_skips() {
    let project = Project::with_candidates(Server::shared().await, "paging").await;
    let first = project.get("/flows?limit=1").await;
    project.flow("a-new-one", json!({"kind": "VectorTemplate", "name": "cake"}), "shelf").await;
    project.api.until(&project.route("/flows"), "/total", 3).await;
    let second = project.get(&format!("/flows?limit=1&cursor={}", first["next"].as_str().unwrap())).await;
    let names = [&first, &second].map(|page| each(&page["items"], "/object/metadata/name").concat());
    assert_eq!((names, &second["next"]), (["dev-to-test", "menu-to-dev"].map(String::from), &Value::Null));

    project.server.kube("DELETE", &objects("paging", "vectorpromotionconfigs/a-new-one"), &json!({})).await;
    project.api.until(&project.route("/flows"), "/total", 2).await;
}

#[tokio::test]
async fn w136_old_releases_are_read_when_they_are_asked_for() {
    let project = Project::with_candidates(Server::shared().await, "annals").await;
    let release = |it| json!({"stageUid": "a", "generation": it, "vector": format!("menu:0.{it}")});
    for stage in ["test", "deleted"] {
        let spec = json!({"stage": format!("lab/{stage}"), "releases": (1..=21).rev().map(release).collect::<Value>()});
        let history = json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StageHistory", "metadata": {"name": format!("stage.lab.{stage}")}, "spec": spec});
        project.server.kube("POST", &objects("annals", "stagehistories"), &history).await;
    }
    project.api.until(&project.route("/histories"), "/items/0/object/spec/releases/20/vector", "menu:0.1").await;
    let page = async |rest| project.api.send("GET", &format!("/p/annals{rest}"), "").await.text();
    assert!(page("/stages/lab/deleted").await.contains("Timeline"));
    let (recent, older) = (page("/vector?name=menu:0.1").await, page("/vector?name=menu:0.1&older=true").await);
    assert!(recent.contains("Search older releases") && !recent.contains("/stages/lab/test"), "{recent}");
    assert!(older.contains("/stages/lab/test"), "{older}");
}

#[tokio::test]
async fn w131_a_vector_that_does_not_exist_has_no_page() {
    let project = Project::with_candidates(Server::shared().await, "unheard").await;
    for (vector, status) in [("menu:1", 200), ("menu:2", 200), ("menu:3", 404), ("registry.example/menu:3", 404)] {
        let reply = project.api.send("GET", &format!("/p/unheard/vector?name={vector}"), "").await;
        assert_eq!(reply.status, status, "{vector}");
        assert_eq!(reply.text().contains(&format!("has no vector {vector}")), status == 404, "{}", reply.text());
    }
}

#[tokio::test]
async fn w152_a_headline_names_the_version() {
    let api = Server::demo().await;
    let stages = api.api().get("/projects/bakery/stages").await.ok();
    let mut named = 0;
    for stage in stages["items"].as_array().unwrap() {
        let (name, landscape) = (&stage["object"]["metadata"]["name"], &stage["landscape"]);
        let (name, landscape) = (name.as_str().unwrap(), landscape.as_str().unwrap());
        let page = api.api().send("GET", &format!("/p/bakery/stages/{landscape}/{name}"), "").await.text();
        assert!(!page.contains(&format!("erving vector {name}-")), "{page}");
        named += usize::from(page.contains("erving vector "));
    }
    assert!(named > 0, "{stages}");
}

/// W29, W49
#[tokio::test]
async fn a_stream_reports_changes_and_a_user_has_twelve() {
    let project = Project::with_candidates(Server::shared().await, "streams").await;
    let (api, mut streams) = (project.api.with("konfidence-as", "watcher"), Vec::new());
    for _ in 0..12 {
        streams.push(api.events("?project=streams").await.unwrap());
    }
    assert_eq!(api.events("?project=streams").await.err(), Some(429));
    assert_eq!(streams[0].next().await.unwrap(), "event: changed\ndata: {}\n\n");
    project.publish("menu:3").await;
    assert_eq!(streams[0].next().await.unwrap(), "event: changed\ndata: {}\n\n");
    streams.pop();
    browser::until(async || api.events("?project=streams").await.map_err(|status| status.to_string())).await;
}

/// W2, W13
#[tokio::test]
async fn a_missing_definition_or_domain_gives_the_remedy() {
    let server = Server::start("dev --listen 127.0.0.1:0 --console 127.0.0.1:0 --domains promotion,upgrade").await;
    let definition = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/upgradeplans.platform.syntasso.io";
    server.kube("DELETE", definition, &json!({})).await;
    let api = server.api();
    let problem = api.until("/upgrade/plans", "/code", "not-found").await;
    assert!(problem["detail"].as_str().unwrap().ends_with("UpgradePlan; install its CRD"), "{problem}");
    assert!(api.send("GET", "/upgrade/plans", "").await.text().contains("install its CRD"));
    assert_eq!(api.get("/projects/default/flows").await.ok()["total"], 0);
    let off = api.get("/projects/default/products").await;
    assert_eq!(off.header("content-type"), "application/problem+json");
    assert_eq!(off.json()["detail"], "the domain pipeline is off: add it to --domains");
}

#[tokio::test]
async fn w5_the_console_takes_a_free_port_and_only_loopback() {
    let servers = [Server::start("dev --listen 127.0.0.1:0").await, Server::start("dev --listen 127.0.0.1:0").await];
    assert_ne!(servers[0].console, servers[1].console);
    for server in &servers {
        assert_eq!(server.api().get("/me").await.ok()["via"], "dev");
    }
    let taken = servers[0].console.trim_start_matches("http://");
    for (address, code, message) in
        [("0.0.0.0:7410", 2, "needs a loopback address"), (taken, 1, "another address with --console")]
    {
        let mut command = Command::new(env!("CARGO_BIN_EXE_konfidence"));
        let ended = command.args(["dev", "--listen", "127.0.0.1:0", "--console", address]).output().unwrap();
        assert_eq!((ended.status.code(), &*ended.stdout), (Some(code), &[][..]));
        assert!(String::from_utf8_lossy(&ended.stderr).contains(message), "{ended:?}");
    }
}

#[tokio::test]
async fn w74_w128_a_failed_stage_is_not_green_and_needs_somebody() {
    let project = Project::with_candidates(Server::shared().await, "burnt").await;
    let (dev, page) = (objects("burnt-lab", "stages/dev"), async |path| project.api.send("GET", path, "").await.text());
    let now = "2026-03-02T05:00:00Z";
    let told = |type_, status| json!({"type": type_, "status": status, "reason": "Deploying", "message": "no flour", "lastTransitionTime": now});
    let active = json!({"vector": "burnt//menu:1", "stageVersion": "dev-1", "vectorDeployment": "dev-1", "stageGeneration": 1, "activatedAt": now});
    let status = json!({"active": active, "conditions": [told("Ready", "False"), told("Stalled", "True")]});
    project.server.kube("PATCH", &format!("{dev}/status"), &json!({"status": status})).await;
    let flows = browser::until(async || {
        Some(page("/p/burnt?state=failed").await).filter(|it| it.contains("Stage failed")).ok_or_else(String::new)
    })
    .await;
    assert!(flows.contains("Not ready: 2") && !flows.contains("In sync"), "{flows}");
    let home = page("/").await;
    assert!(home.contains("dev in lab") && home.contains("No flour"), "{home}");

    // W148: the later stage comes first, although its name does not.
    let test = objects("burnt-lab", "stages/test");
    project.server.kube("PATCH", &test, &json!({"spec": {"vector": "burnt//menu:7.7"}})).await;
    project.server.kube("PATCH", &format!("{test}/status"), &json!({"status": status})).await;
    let row = |stage| format!("data-key=\"/p/burnt/stages/lab/{stage}\"");
    let home =
        browser::until(async || Some(page("/").await).filter(|it| it.contains(&row("test"))).ok_or_else(String::new))
            .await;
    let (_, from_test) = home.split_once(&row("test")).unwrap();
    let (first, rest) = from_test.split_once("</li>").unwrap();
    assert!(first.contains("7.7") && rest.contains(&row("dev")), "{home}");
}

/// L23
#[tokio::test]
async fn a_stage_names_its_cluster_and_is_not_green_without_contact() {
    let arguments = "dev --listen 127.0.0.1:0 --console 127.0.0.1:0 --domains promotion,landscape,delivery,cluster";
    let server = Server::start(arguments).await;
    let project = Project::with_candidates(&server, "far").await;
    let lease = json!({"metadata": {"name": "agent.eu"}, "spec": {"renewTime": "2020-03-02T05:00:00.000000Z"}});
    server.kube("POST", "/apis/coordination.k8s.io/v1/namespaces/konfidence-system/leases", &lease).await;
    let target = json!({"type": "konfidence.cloud/application", "connection": {"type": "agent", "cluster": "eu"}});
    project.create("far-lab", "DeploymentTarget", "eu", target).await;
    browser::until(async || {
        let page = project.api.send("GET", "/p/far/stages/lab/dev", "").await.text();
        let shown = ["No contact", "<dt>Cluster</dt><dd><code>eu</code>", "last in contact at", "2020-03-02T05:00"];
        shown.iter().all(|it| page.contains(it)).then_some(()).ok_or(page)
    })
    .await;
}

/// D66
#[tokio::test]
async fn a_stage_shows_the_five_steps_of_a_release_side_by_side() {
    let server = Server::start("dev --listen 127.0.0.1:0 --console 127.0.0.1:0").await;
    let (project, dev) = (Project::with_candidates(&server, "twin").await, objects("twin-lab", "stages/dev"));
    // The controllers leave the status of a Stage in another cluster as the test writes it.
    server.kube("PATCH", &dev, &json!({"metadata": {"annotations": {"konfidence.cloud/cluster": "eu"}}})).await;
    let told = |type_, reason, message| json!({"type": type_, "status": "True", "reason": reason, "message": message, "lastTransitionTime": "2026-03-02T05:00:00Z"});
    let conditions = [told("Connected", "InContact", "in contact"), told("SideBySide", "Verifying", "cart, web")];
    browser::until(async || {
        server.kube("PATCH", &format!("{dev}/status"), &json!({"status": {"conditions": conditions}})).await;
        let page = project.api.send("GET", "/p/twin/stages/lab/dev", "").await.text();
        let steps = page.split("Steps of the release").nth(1).and_then(|rest| rest.split("</ol>").next());
        let now: Vec<_> =
            steps.unwrap_or_default().split("<li").skip(1).map(|it| it.contains("aria-current")).collect();
        (now == [false, false, true, false, false] && page.contains("cart, web")).then_some(()).ok_or(page)
    })
    .await;
}

/// D96, D97, D99
#[tokio::test]
async fn a_stage_shows_a_failed_return_and_the_vector_that_answers() {
    let server = Server::start("dev --listen 127.0.0.1:0 --console 127.0.0.1:0").await;
    let (project, dev) = (Project::with_candidates(&server, "stuck").await, objects("stuck-lab", "stages/dev"));
    server.kube("PATCH", &dev, &json!({"metadata": {"annotations": {"konfidence.cloud/cluster": "eu"}}})).await;
    let time = "2026-03-02T05:00:00Z";
    let told = |type_, status, reason, message| json!({"type": type_, "status": status, "reason": reason, "message": message, "lastTransitionTime": time});
    let conditions = [
        told("Connected", "True", "InContact", "in contact"),
        told("InPlace", "True", "InPlace", ""),
        told("Answering", "True", "AnotherVector", r#"["stuck//menu:666"]"#),
        told("Returned", "False", "ReturnFailed", "it has failed; resume Flux"),
        told("Remarks", "True", "Remarks", "a right is missing"),
    ];
    let active = json!({"stageVersion": "a", "vectorDeployment": "a", "vector": "stuck//menu:1", "stageGeneration": 1, "activatedAt": time});
    let status = json!({"status": {"conditions": conditions, "active": active}});
    browser::until(async || {
        server.kube("PATCH", &format!("{dev}/status"), &status).await;
        let page = project.api.send("GET", "/p/stuck/stages/lab/dev", "").await.text();
        let serving = page.split("<dt>Serving</dt>").nth(1).and_then(|rest| rest.split("</dd>").next());
        let names_other = serving.is_some_and(|row| row.contains("666"));
        let has_texts = ["Rollback failed", "resume Flux", "right is missing"].iter().all(|text| page.contains(text));
        let tiles = project.api.send("GET", "/p/stuck/stages", "").await.text();
        (names_other && has_texts && tiles.contains(">666<")).then_some(()).ok_or(page)
    })
    .await;
}

#[tokio::test]
async fn w71_the_history_names_who_rolled_back() {
    let project = Project::with_candidates(Server::shared().await, "back").await;
    let (route, user) = (project.route("/flows/menu-to-dev/promote"), project.api.with("konfidence-as", "berta"));
    user.post(&route, "*", json!({"vector": "back//menu:1"})).await.ok();
    browser::until(async || {
        let page = project.api.send("GET", "/p/back/flows/menu-to-dev", "").await.text();
        page.split("Ended promotions")
            .last()
            .is_some_and(|history| history.contains("berta"))
            .then_some(())
            .ok_or(page.clone())
    })
    .await;
}

#[tokio::test]
async fn w12_a_real_validator_accepts_the_openapi_document() {
    use real_apiserver::tools;

    if tools::has(&["openapi-spec-validator"], "the OpenAPI document") {
        let (api, file) = (browser::Api::new(&Server::shared().await.console), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&file, api.send("GET", "/konfidence/v1/openapi.json", "").await.text()).unwrap();
        let verdict = tools::command("openapi-spec-validator").arg(file.path()).output().unwrap();
        assert!(verdict.status.success(), "{}", String::from_utf8_lossy(&[verdict.stdout, verdict.stderr].concat()));
    }
}
