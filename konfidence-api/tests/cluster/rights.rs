//! Tokens, the right to read, and actions by impersonation.

use std::time::Duration;

use browser::{Api, until};
use real_apiserver::Role;
use serde_json::{Value, json};

use crate::installation::{Installation, ROLES, attempt};

pub(crate) async fn tokens_need_the_audience(it: &Installation) {
    let for_the_cluster = it.run("kubectl create token viewer");
    for token in [&for_the_cluster, &Role::Admin.token(), "crumbs"] {
        let reply = it.api.with("authorization", &format!("Bearer {token}")).send("GET", "/konfidence/v1/me", "").await;
        assert_eq!((&*reply.outcome(), reply.header("www-authenticate")), ("401 unauthenticated", "Bearer"));
    }
    let viewer = it.client("viewer");
    // The roles are aggregated by a controller, and a refusal is cached for a minute.
    until(async || attempt(it.folder.path(), "kubectl auth can-i --as system:serviceaccount:default:admin -n admin approve preparations.delivery.kokumi.dev")).await;
    let me = viewer.get("/me").await.ok();
    assert_eq!(
        [&me["user"], &me["via"], &me["csrf"]],
        [&json!("system:serviceaccount:default:viewer"), &json!("token"), &Value::Null]
    );
    assert_eq!(viewer.with("konfidence-as", "admin").get("/me").await.outcome(), "400 bad-request");
}

pub(crate) async fn another_project_is_invisible(it: &Installation) {
    let (approver, everything) = (it.client("approver"), it.client("fleet-viewer"));
    assert_eq!(approver.get("/me").await.ok()["projects"], json!(["approver"]));
    assert_eq!(everything.get("/me").await.ok()["projects"].as_array().unwrap().len(), 5);
    for rest in [
        "flows",
        "flows/gated",
        "promotions/gated-1",
        "stages",
        "stages/lab/test",
        "products",
        "servings/till-prod/history",
    ] {
        let read = async |api: &Api, project: &str| api.get(&format!("/projects/{project}/{rest}")).await;
        assert_eq!(
            [read(&approver, "approver").await.status, read(&everything, "mill").await.status],
            [200, 200],
            "{rest}"
        );
        let (hidden, absent) = (read(&approver, "mill").await, read(&approver, "void").await);
        assert_eq!((hidden.status, hidden.text().replace("mill", "void")), (404, absent.text()));
    }
    let approve = async |project: &str| {
        approver.post(&format!("/projects/{project}/promotions/gated-1/approve"), "*", json!({})).await
    };
    let (hidden, absent) = (approve("mill").await, approve("void").await);
    assert_eq!((hidden.status, hidden.text().replace("mill", "void")), (404, absent.text()));
    assert_eq!(approver.get("/upgrade/runs").await.status, 404);

    for route in ["/search?q=menu", "/inbox"] {
        let list = approver.get(route).await.ok();
        let items = list["items"].as_array().unwrap();
        assert!(
            !items.is_empty() && list["total"] == items.len() && items.iter().all(|it| it["project"] == "approver"),
            "{list}"
        );
    }
    assert_eq!(it.client("viewer").get("/inbox").await.ok()["total"], 0);
    let page = approver.send("GET", "/p/approver", "").await.text();
    assert!(page.contains("2 waiting") && !page.contains("mill") && !page.contains("Plans"), "{page}");

    let (mut outsider, mut insider) =
        (approver.events("?project=mill").await.unwrap(), everything.events("?project=mill").await.unwrap());
    assert_eq!(outsider.next().await, insider.next().await);
    it.run("kubectl -n mill annotate vectortemplate menu flour=rye");
    assert!(insider.next().await.unwrap().contains("changed"));
    let silence = tokio::time::timeout(Duration::from_secs(1), outsider.next()).await;
    assert!(silence.as_ref().ok().is_none_or(|text| text.as_deref() == Some(": waiting\n\n")), "{silence:?}");
}

/// Each action: the object whose view predicts it, the last part of its path, its body, and the roles that may do it.
fn actions() -> Vec<(&'static str, &'static str, Value, &'static str)> {
    let (editors, approvers, both) = ("editor admin", "approver admin", "editor approver admin");
    let order = json!({"name": "till-qa", "product": "till", "environment": "qa", "mode": "Manual"});
    vec![
        ("promotions/gated-1", "reject", json!({"reason": "stale"}), approvers),
        ("promotions/gated-2", "approve", json!({"comment": "tasted"}), approvers),
        ("flows/gated", "promote", json!({"vector": "bakery//menu:0"}), both),
        ("flows/gated", "release", json!({}), approvers),
        ("promotions/refused", "retry", json!({}), both),
        ("flows/open", "promote", json!({"vector": "0"}), approvers),
        ("flows/gated", "suspend", json!({}), both),
        ("flows/gated", "resume", json!({}), approvers),
        ("templates/cake", "refresh", json!({}), editors),
        ("templates/cake", "suspend", json!({}), editors),
        ("templates/cake", "resume", json!({}), editors),
        ("products/till", "orders", order, editors),
        ("orders/till-prod", "edit", json!({"mode": "Manual", "after": [{"order": "till-qa"}]}), editors),
        ("orders/till-prod", "promote", json!({"preparation": "till-prod-1"}), both),
        ("orders/till-prod", "withdraw", json!({}), both),
        ("preparations/till-prod-1", "vote", json!({"decision": "Approve"}), approvers),
        ("plans", "suspend", json!({}), "admin"),
        ("runs", "skip", json!({"namespace": "ROLE", "name": "left"}), approvers),
        ("runs", "approve", json!({}), approvers),
        ("runs", "suspend", json!({}), both),
        ("runs", "resume", json!({}), both),
        ("plans", "runs", json!({"name": "ROLE-again"}), editors),
        ("runs", "cancel", json!({}), editors),
    ]
}

pub(crate) async fn predictions_are_outcomes(it: &Installation) {
    let owner = it.client("fleet-admin");
    for role in ROLES {
        let (member, fleet) = (it.client(role), it.client(&format!("fleet-{role}")));
        let flow = format!("/projects/{role}/flows/gated");
        owner.until(&format!("/upgrade/runs/{role}"), "/can/approve/allowed", true).await;
        for (object, verb, body, roles) in actions() {
            let (api, mut view) = match object {
                "plans" | "runs" => (&fleet, format!("/upgrade/{object}/{role}")),
                _ => (&member, format!("/projects/{role}/{object}")),
            };
            // A rejected promotion, also for the roles that may not reject one.
            if verb == "retry" {
                let created =
                    owner.post(&format!("{flow}/promote"), "*", json!({"vector": "bakery//menu:7"})).await.ok();
                view = view.replace("refused", created["object"]["metadata"]["name"].as_str().unwrap());
                owner.post(&format!("{view}/reject"), "*", json!({"reason": ""})).await.ok();
            }
            if verb == "resume" {
                owner.post(&format!("{view}/suspend"), "*", json!({})).await.ok();
            }
            let route = match (object, verb) {
                ("runs", "approve") => format!("{view}/groups/all/approve"),
                (_, "orders") => format!("/projects/{role}/orders"),
                _ => format!("{view}/{verb}"),
            };
            let can = api.get(&view).await.ok()["can"][verb].take();
            let body = serde_json::from_str(&body.to_string().replace("ROLE", role)).unwrap();
            let (reply, may) = (api.post(&route, "*", body).await, roles.split(' ').any(|allowed| allowed == role));
            let context = format!("{role} {route}: {can} {}", reply.text());
            assert_eq!((&can["allowed"], reply.status == 200), (&json!(may), may), "{context}");
            assert!(may || can["because"].as_str().unwrap().starts_with("you lack the permission"), "{context}");
            // The state may refuse first: a viewer has nothing to release or to withdraw.
            assert!(may || reply.status == 403 || matches!(verb, "release" | "withdraw"), "{context}");
        }
    }
    let approver = "system:serviceaccount:default:approver";
    assert_eq!(it.run("kubectl -n approver get vectorpromotion gated-2 -o jsonpath={..approvedBy}"), approver);
    until(async || attempt(it.folder.path(), "kubectl -n approver get events | grep PromotionApproved")).await;

    let log = it.process.output();
    let records =
        log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()).filter(|it| it["target"] == "audit");
    let approvals: Vec<_> =
        records.filter(|it| it["fields"]["comment"] == "tasted").map(|mut it| it["fields"].take()).collect();
    assert_eq!(
        approvals.iter().map(|it| &it["outcome"]).collect::<Vec<_>>(),
        ["forbidden", "forbidden", "done", "done"]
    );
    let fields = ["user", "verb", "object"].map(|field| approvals[2][field].as_str().unwrap());
    assert_eq!(fields, [approver, "approve", "projects/approver/promotions/gated-2"]);
    assert!(!log.contains("eyJ"), "a token is logged: {log}");
    let metrics = it.operations.send("GET", "/metrics", "").await.text();
    assert!(metrics.contains(r#"konfidence_api_actions_total{verb="vote",outcome="refused"} 2"#), "{metrics}");
}

pub(crate) fn the_account_can_do_nothing_else(it: &Installation) {
    let (suspend, admin) =
        (r#"patch vpc open --type merge -p '{"spec": {"suspend": true}}'"#, "--as system:serviceaccount:default:admin");
    for request in [
        "get secrets".to_owned(),
        suspend.to_owned(),
        format!("{suspend} --as anyone --as-group system:masters"),
        format!("delete vectorpromotion gated-1 {admin}"),
        // With the domain `policy`, an abort patches a Stage as its user, but no action deletes one or patches a Landscape.
        format!("delete stage test -n admin-lab {admin}"),
        format!("annotate landscape lab crust=thin {admin}"),
    ] {
        let refusal =
            attempt(it.folder.path(), &format!("kubectl --kubeconfig $T/api -n admin {request}")).unwrap_err();
        assert!(refusal.contains("forbidden"), "{request}: {refusal}");
    }
}

pub(crate) async fn users_add_no_watches(it: &Installation) {
    let requests = "kubectl get --raw /metrics | awk '/^apiserver_(request_total|longrunning_requests).*delivery.kokumi.dev.*verb=\"(LIST|WATCH)\"/ {sum += $2} END {print sum}'";
    let (before, mut streams) = (it.run(requests), Vec::new());
    for role in ROLES {
        let user = it.client(role);
        streams.push(user.events("").await.unwrap());
        assert_eq!(user.send("GET", &format!("/p/{role}/orders/till-prod"), "").await.status, 200);
    }
    assert_eq!(it.run(requests), before);
    assert!(before.parse::<u32>().unwrap() > 0);
}
