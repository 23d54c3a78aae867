//! What becomes of a project's pull requests after a restore and after a rebuild, and what an operator's monitoring sees.

use konfidence_sdk::git::Git;
use konfidence_sdk::project::{Place, Request};
use konfidence_sdk::store::Precondition;
use konfidence_sdk::store::engine::{Document, EngineError, Scope};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk_git::project::internal::Signals;
use serde_json::Value;

use super::has;
use super::world::{Team, file, ready, story};
use crate::host::remote;

const BY_HAND: &str = "pullRequest: true";

impl Team {
    /// Returns the number and the branch of each open pull request, the oldest first.
    fn requests(&self) -> Vec<(u64, String)> {
        let listed = ready(self.git.list_pull_requests(&remote())).unwrap();
        listed.into_iter().rev().map(|it| (it.request.number, it.branch.unwrap())).collect()
    }

    fn merge(&self) {
        let (number, branch) = self.requests().pop().unwrap();
        self.commit("cart/prod", &self.git.file(&branch, "cart/prod/values.yaml").unwrap());
        ready(self.git.close(&remote(), number)).unwrap();
        self.wait();
    }

    /// Gives prod's target no status, as a restore does.
    fn lose_record(&self) {
        let without_status = |stored: &Document| {
            let mut json = stored.json().clone();
            json["status"]["git"] = Value::Null;
            Ok::<_, EngineError>(json)
        };
        let any = Precondition { uid: None, resource_version: None };
        let targets = self.project.store().collection::<DeploymentTarget>();
        targets.update("shop-prod-stage", "cart", &any, Scope::Status, without_status).unwrap();
        self.wait();
    }

    fn prod(&self) -> Value {
        self.all::<Stage>().into_iter().find(|it| it["metadata"]["namespace"] == "shop-prod-stage").unwrap()
    }

    fn awaits_return(&self) -> bool {
        Signals::of(&serde_json::from_value(self.prod()).unwrap()).awaits_return
    }

    fn roll_back(&self) {
        ready(self.project.roll_back(
            Place { landscape: "prod", name: "cart" },
            None,
            &Request::by("anna").comment("slow"),
        ))
        .unwrap();
        self.wait();
    }
}

#[test]
fn v84_a_release_whose_record_is_lost_is_closed() {
    story(|team| {
        team.set_up(BY_HAND, |_| ());
        team.change("cart/dev", "tag: v2");
        assert_eq!(team.requests().len(), 1);
        team.lose_record();
        assert!(team.requests().len() <= 1 && team.requests().iter().all(|(number, _)| *number != 1));
        assert!(!team.awaits_return());
    });
}

#[test]
fn v82_v84_a_lost_rollback_stays_open_until_it_is_replaced() {
    story(|team| {
        team.set_up(BY_HAND, |_| ());
        team.change("cart/dev", "tag: v2");
        team.merge();
        assert!(!team.awaits_return());
        team.roll_back();
        let rollback = team.requests();
        assert!(team.awaits_return());
        let teardown = ready(team.project.plan_teardown("konfidence-system", "konfidence")).unwrap();
        has(&teardown.summary.join("\n"), "pulls/2, which is a revert or a rollback of prod/cart");
        team.lose_record();
        assert_eq!(team.requests(), rollback);
        has(&team.status(), "pulls/2 takes a version back");
        assert!(team.awaits_return());

        team.roll_back();
        assert_eq!(team.requests().iter().map(|(number, _)| *number).collect::<Vec<_>>(), [3]);
        team.merge();
        assert!(!team.awaits_return() && !team.status().contains("takes a version back"));
    });
}

#[test]
fn p18_a_rejection_outlasts_the_adoption_of_a_commit() {
    story(|team| {
        team.set_up("", |_| ());
        team.change("cart/dev", "tag: v3");
        let candidate = ready(team.project.candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
        ready(team.project.reject(&candidate.promotion, &Request::by("anna").comment("not this one"))).unwrap();
        team.change("cart/prod", "tag: v2");
        assert_eq!(
            ready(team.project.candidates(Place { landscape: "prod", name: "cart" })).unwrap(),
            [],
            "{}",
            team.status()
        );
    });
}

/// Opens a pull request for prod, as another installation has.
fn propose(team: &Team, branch: &str, folder: &str, message: &str) {
    let mut commit = konfidence_sdk::git::Commit::default();
    (commit.parent, commit.message, commit.new_branch) = (team.head(), message.into(), Some(branch.into()));
    commit.files.insert(format!("{folder}/values.yaml"), "tag: v7".into());
    ready(team.git.push(&remote(), &commit)).unwrap();
    ready(team.git.open(&remote(), branch, message)).unwrap();
}

#[test]
fn v85_only_a_confirmation_closes_the_releases_of_others() {
    story(|team| {
        for (branch, folder, message) in [
            ("konfidence/cart-a-b-release-other", "cart/prod", "Ship it\n\nVector: v7"),
            ("konfidence/cart-a-b", "cart/prod", "Ship it\n\nVector: v7"),
            ("konfidence/cart-a-c-revert-other", "cart/prod", "Ship it\n\nVector: v7"),
            ("konfidence/cart-a-d", "cart/prod", "Ship it\n\nVector: v7\nReason: it crashes"),
            ("konfidence/tool-a-b", "another/project", "Ship it\n\nVector: v7"),
            ("by-a-person", "cart/prod", "Ship it"),
        ] {
            propose(team, branch, folder, message);
        }
        let open = || team.requests().iter().map(|(number, _)| *number).collect::<Vec<_>>();
        assert_eq!(team.set_up(BY_HAND, |_| ()).matches("another installation").count(), 4);
        assert_eq!(open(), [1, 2, 3, 4, 5, 6]);
        team.change("cart/dev", "tag: v2");
        let mut plan = team.plan(&file(BY_HAND), |_| ()).unwrap();
        plan.close_other_pull_requests();
        ready(team.project.set_up(&plan, team)).unwrap();
        assert_eq!(open(), [3, 4, 5, 6, 7]);
    });
}

#[test]
fn v85_a_rebuild_says_what_git_does_not_have() {
    story(|team| {
        let plan = || team.plan(&file("approval: false"), |_| ()).unwrap().summary.join("\n");
        team.commit("cart/prod", "tag: v1 # by a person");
        assert!(!plan().contains("warning"), "{}", plan());
        let mut commit = konfidence_sdk::git::Commit::default();
        (commit.parent, commit.message) = (team.head(), "prod/cart: promote cart v2 (#4)".into());
        commit.files.insert("cart/prod/values.yaml".into(), "tag: v2".into());
        ready(team.git.push(&remote(), &commit)).unwrap();
        team.commit("cart/dev", "tag: v3");
        team.sync();
        for part in ["git does not have the freezes", "each next version goes to prod", "before: cart v3 for prod"] {
            has(&plan(), part);
        }
        team.set_up("approval: false", |_| ());
        assert_eq!(team.values("cart/prod"), "tag: v2");
        assert!(!plan().contains("warning"), "{}", plan());
    });
}
