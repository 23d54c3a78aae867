//! The configuration that comes with a version, in the review, at the gate and in the pull request.

use konfidence_sdk::git::Git;
use konfidence_sdk::project::versions::Review;
use konfidence_sdk::project::{Place, Request};
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::{Stage, VectorPromotion};
use serde_json::json;

use super::has;
use super::world::{Team, file, ready, story};
use crate::host::remote;

impl Team {
    pub(super) fn change(&self, folder: &str, values: &str) {
        self.commit(folder, values);
        self.wait();
    }

    pub(super) fn review(&self) -> Review {
        ready(self.project.candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0)
    }

    pub(super) fn approve(&self) {
        ready(self.project.approve(&self.review().promotion, &Request::by("anna"))).unwrap();
    }
}

#[test]
fn v73_the_code_of_an_approval_covers_the_list() {
    story(|team| {
        team.set_up("", |_| ());
        team.change("cart/dev", "tag: v2\nqueue: orders");
        let first = team.review();
        assert_eq!(first.configuration.as_ref().unwrap().keys[0].key, "queue");
        assert!(!first.is_named_by("v2"));
        team.change("cart/dev", "tag: v2\ntopic: orders");
        assert!(!team.review().is_named_by(&first.version));
        team.change("cart/prod", "tag: v1\ntopic: sales");
        assert_eq!((&*team.review().version, team.review().warnings), ("v2", Vec::new()));
    });
}

#[test]
fn v73_a_stage_without_approvals_asks_about_new_keys() {
    story(|team| {
        team.set_up("approval: false", |_| ());
        team.change("cart/dev", "tag: v2\na: 1");
        assert_eq!(team.values("cart/prod"), "tag: v2");
        team.set_up("approval: false, approveConfiguration: true", |_| ());
        team.change("cart/dev", "tag: v3\na: 1");
        team.change("cart/dev", "tag: v4\na: 2");
        has(&team.status(), "v3 → v4 waits for approval");
        team.change("cart/prod", "tag: v3\na: 2");
        assert_eq!(team.values("cart/prod"), "tag: v4\na: 2");

        // A key that arrives after the approval, and before the commit, has not been approved.
        team.change("cart/dev", "tag: v5\na: 3");
        team.approve();
        team.change("cart/dev", "tag: v5\na: 3\nb: 1");
        has(&team.status(), "v4 → v5 waits for approval");
        team.approve();
        team.wait();
        assert_eq!(team.values("cart/prod"), "tag: v5\na: 2");
        assert_eq!(
            team.plan(&file("approval: false"), |_| ()).unwrap().loosened_gates(),
            ["the stage prod no longer requires an approval for configuration changes (`approveConfiguration`)"]
        );
    });
}

#[test]
fn v73_a_stage_with_approvals_asks_once() {
    story(|team| {
        team.set_up("approveConfiguration: true", |_| ());
        team.change("cart/dev", "tag: v2\na: 1");
        team.approve();
        team.wait();
        assert_eq!(team.values("cart/prod"), "tag: v2");
    });
}

#[test]
fn v42_v71_the_pull_request_follows_and_no_value_is_stored() {
    story(|team| {
        let description = || ready(team.git.description(&remote(), 1)).unwrap();
        team.set_up("pullRequest: true", |_| ());
        team.change("cart/dev", "tag: v2\nenv: [{name: Q, value: orders}]");
        has(&description(), "* `env[name=Q].value`: `added`");
        let stored =
            json!([team.all::<Stage>(), team.all::<DeploymentTarget>(), team.all::<VectorPromotion>()]).to_string();
        assert!(stored.contains("env[name=Q]") && !stored.contains("orders"));
        ready(team.git.set_description(&remote(), 1, &format!("Ticket 7\n{}", description()))).unwrap();
        team.change("cart/dev", "tag: v2\nmemory: 1Gi");
        assert_eq!(
            ["Ticket 7", "`memory`: `added 1Gi`", "name=Q"].map(|part| description().contains(part)),
            [true, true, false]
        );
    });
}

#[test]
fn v125_a_review_names_the_checks_that_the_source_still_runs() {
    story(|team| {
        let check = "{name: errors, for: 10m, prometheus: {server: main, query: 'rate(errors[1m])', max: 0.1}}";
        let file = super::world::file("").replace("dev: {}", &format!("dev: {{checks: [{check}]}}"));
        ready(team.project.set_up(&team.plan(&file, |_| ()).unwrap(), team)).unwrap();
        (0..4).for_each(|_| team.wait());
        team.change("cart/dev", "tag: v2");
        assert_eq!(team.review().runs[0].to_string(), "is still being verified; pending checks: errors");
        (0..3).for_each(|_| team.wait());
        assert!(team.review().runs[0].to_string().ends_with(" min; passed checks: errors"), "{:?}", team.review());
    });
}

#[test]
fn v127_a_review_lists_no_commit_of_another_app_in_its_file() {
    story(|team| {
        let values = |cart: &str, web: &str| format!("cart: {{tag: {cart}}}\nweb: {{tag: {web}}}");
        team.add("all/dev", &values("v1", "v1"));
        team.add("all/prod", &values("v1", "v1"));
        let file = super::world::file("").replace("{app}/{stage}", "all/{stage}").replace("**.tag", "{app}.tag");
        ready(team.project.set_up(&team.plan(&file, |_| ()).unwrap(), team)).unwrap();
        team.wait();
        team.commit("all/dev", &values("v1", "v2"));
        team.commit("all/dev", &values("v2", "v2"));
        let own = team.head();
        team.wait();
        let commits = team.review().runs.remove(0).commits;
        assert!(matches!(&commits[..], [only] if only.link.as_ref().unwrap().ends_with(&own)), "{commits:?}");
    });
}
