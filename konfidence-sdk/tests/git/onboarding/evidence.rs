//! Versions whose run in dev proves less than it seems to, and checks that still see the version before.

use konfidence_sdk::clock::Clock;
use konfidence_sdk::project::{Place, Request, SetupHost};
use serde_json::{Value, json};

use super::has;
use super::world::{Team, file, rate_of, ready, story};
use crate::host::URL;

#[test]
fn v80_a_new_repository_needs_a_person_once() {
    story(|team| with_new_repository(team, "approval: false"));
    story(|team| with_new_repository(team, ""));
}

fn with_new_repository(team: &Team, prod: &str) {
    for folder in ["cart/dev", "cart/prod"] {
        team.commit(folder, "tag: v1\nrepository: old/cart");
    }
    team.set_up(prod, |_| ());
    team.change("cart/dev", "tag: v2\nrepository: new/cart");
    has(&team.status(), "v1 → v2 waits for approval");
    has(&team.review().warnings.concat(), "dev takes cart v2 from new/cart, but prod would take it from old/cart");
    team.approve();
    team.wait();
    assert_eq!(team.values("cart/prod"), "tag: v2\nrepository: old/cart");
}

#[test]
fn v80_the_hold_ends_when_prod_gets_the_repository() {
    story(|team| {
        team.set_up("approval: false", |_| ());
        team.change("cart/dev", "tag: v2\nrepository: new/cart");
        has(&team.status(), "v1 → v2 waits for approval");
        team.change("cart/prod", "tag: v1\nrepository: new/cart");
        assert_eq!(team.values("cart/prod"), "tag: v2\nrepository: new/cart");
    });
}

fn set_with(stage: &str, version: &str) -> String {
    format!("kind: ApplicationSet\nmetadata: {{name: {stage}}}\nspec: {{template: {{targetRevision: {version} }}}}")
}

/// Returns the parent of each stage, and with `has_children` the Applications that are generated. The chart 1.2.0 fails.
fn parents(team: &Team, has_children: bool) -> Vec<Value> {
    let application = |name: String, source: Value, status: Value| {
        let sync = json!({"status": "Synced", "revision": team.head(), "comparedTo": {"source": source}});
        let mut all = json!({"metadata": {"namespace": "argocd", "name": name}, "spec": {"source": source}});
        json_patch::merge(&mut all, &json!({"status": {"sync": sync, "health": {"status": "Healthy"}}}));
        json_patch::merge(&mut all["status"], &status);
        all
    };
    let of_stage = |stage: &str| {
        let resources = json!({"resources": [{"kind": "ApplicationSet", "namespace": "argocd", "name": stage}]});
        let source = json!({"repoURL": URL, "targetRevision": "main", "path": format!("web/{stage}")});
        let version = team.values(&format!("web/{stage}")).split_whitespace().nth_back(1).unwrap().to_owned();
        let health = json!({"health": {"status": if version == "1.2.0" { "Degraded" } else { "Healthy" }}});
        let mut child = application(format!("web-{stage}"), json!({"chart": "web", "targetRevision": version}), health);
        child["metadata"]["ownerReferences"] =
            json!([{"apiVersion": "", "kind": "ApplicationSet", "name": stage, "uid": ""}]);
        [application(stage.into(), source, resources)].into_iter().chain(has_children.then_some(child))
    };
    ["dev", "prod"].into_iter().flat_map(of_stage).collect()
}

#[test]
fn v79_a_parent_holds_a_chart_until_an_approval_or_a_set_up() {
    story(|team| {
        let set_up = || {
            team.sync();
            let file = file("approval: false").replace("**.tag", "spec.template.targetRevision");
            ready(team.project.set_up(&team.plan(&file, |_| ()).unwrap(), team)).unwrap();
            team.wait();
        };
        let release = |version: &str| team.change("web/dev", &set_with("dev", version));
        let in_prod =
            |version: &str| assert_eq!(team.values("web/prod"), set_with("prod", version), "{}", team.status());
        for stage in ["dev", "prod"] {
            team.commit(&format!("web/{stage}"), &set_with(stage, "1.0.0"));
        }
        team.others.set(|team| parents(team, false));
        set_up();
        release("1.1.0");
        in_prod("1.0.0");
        has(&team.status(), "applies an object of the kind ApplicationSet");
        let review = ready(team.project.candidates(Place { landscape: "prod", name: "web" })).unwrap().remove(0);
        has(&review.warnings.concat(), "nothing confirms that the version runs in dev");
        ready(team.project.approve(&review.promotion, &Request::by("anna"))).unwrap();
        team.wait();
        in_prod("1.1.0");

        release("1.2.0");
        team.others.set(|team| parents(team, true));
        set_up();
        has(&team.status(), "1.2.0 failed");
        in_prod("1.1.0");
        release("1.3.0");
        in_prod("1.3.0");
    });
}

#[test]
fn v94_the_health_of_the_next_chart_confirms_no_earlier_one() {
    /// An Application that renders the chart which its folder names.
    fn in_folder(team: &Team) -> Vec<Value> {
        let of_stage = |pair: &[Value]| {
            let mut application = pair[0].clone();
            application["status"]["resources"] = json!([]);
            application["status"]["health"] = pair[1]["status"]["health"].clone();
            application
        };
        parents(team, true).chunks(2).map(of_stage).collect()
    }
    fn overtake(team: &Team) {
        for stage in ["dev", "prod"] {
            team.commit(&format!("web/{stage}"), &set_with(stage, "1.0.0"));
        }
        team.sync();
        let file = file("approval: false").replace("**.tag", "spec.template.targetRevision");
        ready(team.project.set_up(&team.plan(&file, |_| ()).unwrap(), team)).unwrap();
        team.wait();
        team.commit("web/dev", &set_with("dev", "1.2.0"));
        ready(team.pause(std::time::Duration::ZERO));

        // Argo CD has the next commit before Konfidence's next poll.
        team.commit("web/dev", &set_with("dev", "1.3.0"));
        team.sync();
        for _ in 0..4 {
            team.clock.advance(jiff::SignedDuration::from_secs(2));
            ready(team.shop.advance(std::time::Duration::ZERO)).unwrap();
            assert!(!team.values("web/prod").contains("1.2.0"), "{}", team.status());
        }
        team.wait();
        assert_eq!(team.values("web/prod"), set_with("prod", "1.3.0"), "{}", team.status());
    }
    story(|team| {
        team.others.set(|team| parents(team, true));
        overtake(team);
    });
    story(|team| {
        team.others.set(in_folder);
        overtake(team);
    });
}

/// Releases v2 to a prod that has errors between these seconds after the commit to dev. Returns prod's cell every 30 seconds.
fn checked(team: &Team, errors: std::ops::Range<i64>) -> String {
    let check = "{name: errors, for: 1m, prometheus: {server: main, query: 'rate(errors[1m])', max: 0.1}}";
    team.set_up(&format!("approval: false, soak: 0s, checks: [{check}]"), |_| ());
    team.wait();
    let now = team.clock.now().as_second();
    let errors = now + errors.start..now + errors.end;
    team.shop.answer_checks(move |request| Ok(rate_of(Some(&errors), request)));
    team.commit("cart/dev", "tag: v2");
    let states = (0..7).map(|_| {
        ready(team.pause(std::time::Duration::ZERO));
        match team.status() {
            status if status.contains("already failed before this release") => "waits",
            status if status.contains("v2 failed") => "failed",
            status if status.contains("| v2 | v2 |") => "active",
            _ => "-",
        }
    });
    states.collect::<Vec<_>>().join(" ")
}

/// Prod gets its commit after 30 seconds, and runs it after 60.
#[test]
fn g67_a_fix_is_not_judged_by_the_errors_that_it_ends() {
    story(|team| assert_eq!(checked(team, -30..60), "- - - waits - active active"));
    story(|team| assert_eq!(checked(team, -30..900), "- - - waits failed failed failed"));
    story(|team| assert_eq!(checked(team, 60..900), "- - - failed failed failed failed"));
    story(|team| assert_eq!(checked(team, -900..-800), "- - - - active active active"));
}

#[test]
fn a_version_has_all_users_while_its_step_warms_up() {
    story(|team| {
        let check = "{name: errors, for: 1m, prometheus: {server: main, query: 'rate(errors[1m])', max: 0.1}}";
        team.set_up(&format!("approval: false, checks: [{check}]"), |_| ());
        team.wait();
        team.commit("cart/dev", "tag: v2");
        let mut statuses = (0..7).map(|_| {
            ready(team.pause(std::time::Duration::ZERO));
            team.status()
        });
        let first = statuses.find(|status| status.contains("is at step 1")).unwrap();
        assert!(first.contains("it has 100% of the traffic") && !first.contains(" 0% of the traffic"), "{first}");
    });
}
