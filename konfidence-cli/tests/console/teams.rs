//! The pages of a project with teams, as the server renders them.

use std::time::Duration;

use browser::Api;
use serde_json::{Value, json};

use crate::console::support::{objects, shop};

/// Returns the page once it has all `parts`.
async fn page_with(console: &str, page: &str, parts: &[&str]) -> String {
    let mut text = String::new();
    for _ in 0..150 {
        text = Api::new(console).send("GET", page, "").await.text();
        if parts.iter().all(|part| text.contains(part)) {
            return text;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    panic!("{page} lacks one of {parts:?}:\n{text}");
}

/// W145, W160, W161
#[tokio::test]
async fn a_team_sees_its_apps_its_approvers_and_its_freeze() {
    let home = tempfile::tempdir().unwrap();
    let (mut shop, console) = shop(home.path(), 5).await;
    let cluster = Api::new(&shop.after("ready: ").await);
    let kube = async |method: &str, path: String, body: Value| {
        let content_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let reply = cluster.with("content-type", content_type).send(method, &path, body.to_string()).await;
        assert!(reply.status < 300, "{path}: {}", reply.text());
    };
    let policy = async |name: &str, team: &str, gate: Value| {
        let spec = json!({"target": {"landscape": "prod", "team": team}, "gates": [gate]});
        let policy = json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy", "metadata": {"name": name}, "spec": spec});
        kube("POST", objects("shop", "stagepolicies"), policy).await;
    };
    let page = async |page: &str, parts: &[&str]| page_with(&console, page, parts).await;
    assert!(!page("/p/shop/versions", &["postgres"]).await.contains("All teams"));

    // A trial leaves the teams of its file out.
    for (app, team) in [("cart", "payments"), ("web", "site")] {
        for stage in ["dev", "test", "staging", "prod"] {
            let path = format!("{}/{app}", objects(&format!("shop-{stage}-stage"), "stages"));
            kube("PATCH", path, json!({"metadata": {"labels": {"konfidence.cloud/team": team}}})).await;
        }
    }
    let table = page("/p/shop/versions?team=payments&dialog=approve", &["?team=site", "cart to prod"]).await;
    assert!(
        table.contains(r#"name="team" value="payments""#) && !table.contains("postgres") && !table.contains("5.3.0")
    );
    let needs = page("/?team=site", &["All teams", "5.3.0"]).await;
    assert!(!needs.contains("2.1.0") && !needs.contains("search in dev"));
    page("/p/shop/versions?team=nobody", &["No app fits"]).await;
    page("/p/shop/apps/cart", &["Team payments"]).await;

    let approvers = json!({"name": "approvers", "approvals": {"required": 1, "groups": ["leads"], "exclusive": true}});
    policy("owners", "payments", approvers).await;
    let refusal = "only members of the group leads may approve or promote cart of team payments in prod";
    page("/p/shop/versions?team=payments&dialog=approve", &[refusal]).await;
    page("/?team=payments", &["Nothing waits for you."]).await;

    policy("freeze.prod.team.site", "site", json!({"name": "emergency", "freeze": {"reason": "The sale"}})).await;
    let link = "/p/shop/apps/web?dialog=unfreeze&amp;in=team&amp;for=prod";
    page("/?team=site", &["Team site in prod", link]).await;
    page(&link.replace("&amp;", "&"), &["Unfreeze team site in prod", "team site in prod loses this freeze"]).await;
    assert!(!page("/p/shop/apps/cart", &[]).await.contains("Unfreeze"));
    Api::new(&console).post("/projects/shop/stages/prod/web/unfreeze", "*", json!({"team": "site"})).await.ok();
    page("/?team=site", &["5.3.0"]).await;
    assert!(!page("/?team=site", &[]).await.contains("Team site in prod"));

    // The copy in a trial is no file of the branch, so its set-up has named no path.
    let template = format!("{}/git", objects("shop", "vectortemplates"));
    let stored = cluster.send("GET", &template, "").await.json();
    let name = "konfidence.cloud/applied-file";
    let mut applied: Value = serde_json::from_str(stored["metadata"]["annotations"][name].as_str().unwrap()).unwrap();
    applied["path"] = "cart/dev.yaml".into();
    kube("PATCH", template, json!({"metadata": {"annotations": {name: applied.to_string()}}})).await;
    let table = page("/p/shop/versions", &["The file in git is not applied."]).await;
    assert_eq!(table.matches("has a mistake").count(), 1);
}
