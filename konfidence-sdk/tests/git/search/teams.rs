//! Two teams in one project. Only members of a group approve the apps of the one, and the other has no approval for prod.

use konfidence_sdk::project::{Place, Request};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::Key;

use super::events::Event::*;
use super::facts::{Approval, Team};
use super::short::story;
use super::starts::TEAMS;
use super::world::{Running, World};
use super::{explore, judge, ready};

/// The `approvers` of the team payments.
pub(super) const LEADS: &str = "leads";

/// Returns the key `teams` of the file. A pattern without an app keeps payments in the file when cart has left it.
pub(super) fn in_file(team_of_cart: Team) -> String {
    let [payments, shopfront] = if team_of_cart == Team::Payments { [", cart", ""] } else { ["", ", cart"] };
    format!(
        "teams:\n  payments: {{apps: ['pay-*'{payments}], approvers: [{LEADS}]}}\n  \
         shopfront: {{apps: [web{shopfront}], stages: {{prod: {{approval: false}}}}}}\n"
    )
}

impl World {
    /// Approves a promotion as a user outside the team would with kubectl, and returns whether the store has taken that.
    fn approve_by_patch(&self, promotion: &str) -> bool {
        let promotions = Promotions::over(self.store.clone()).with_clock(self.clock.clone());
        ready(promotions.approve(&Key::new("shop", promotion), "otto")).is_ok()
    }

    fn note_outsider(&self, version: String) {
        let mut facts = self.facts();
        let (stage, knows_until) = ("prod".into(), facts.observed);
        facts.approvals.push(Approval { stage, version, knows_until, has_consent: false, is_by_member: false });
    }

    pub(super) fn approve_as_outsider(&self) -> bool {
        let reviews = ready(self.project().candidates(Place { landscape: "prod", name: "cart" })).unwrap();
        let Some(review) = reviews.first().filter(|review| self.approve_by_patch(&review.promotion)) else {
            return false;
        };
        if self.facts().rollbacks.get("prod").is_none_or(|rollback| rollback.promotion != review.promotion) {
            self.note_outsider(self.version_of("prod", &review.vector));
        }
        true
    }

    /// Promotes the version of dev past the command's checks, and approves that. Returns `false` unless it has run there.
    pub(super) fn promote_as_outsider(&self) -> bool {
        let version = self.facts().present("dev").version.clone();
        let is_new = self.facts().present("prod").version != version;
        if !is_new || !self.facts().run("dev", &version).was_seen_to_run {
            return false;
        }
        let promotions = Promotions::over(self.store.clone()).with_clock(self.clock.clone());
        let (config, vector) = (Key::new("shop", "cart-to-prod"), format!("git//versions:cart={version}"));
        let Ok(promotion) = ready(promotions.promote(&config, &vector, "otto")) else { return false };
        self.approve_by_patch(promotion.metadata.name.as_ref().unwrap());
        self.note_outsider(version);
        true
    }
}

impl Running<'_> {
    /// Moves cart to the other team. Until `setup` has ended, the rules of either team may let a version in.
    pub(super) fn move_cart(&self) -> Result<(), String> {
        let mut settings = self.world.facts().settings.clone();
        settings.team = Some(if settings.team == Some(Team::Payments) { Team::Shopfront } else { Team::Payments });
        self.world.facts().is_moving = true;
        let result = self.set_up(settings);
        self.world.facts().is_moving = false;
        result.map(drop)
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v150_two_teams_are_safe_after_two_events() {
    assert!(explore::every_way_back(&TEAMS.each_ref(), 2).faults.is_empty());
}

#[test]
fn v150_an_outsiders_approval_counts_only_in_the_other_team() {
    let start = "a team's release waits for a member";
    let world = story(start, &[OutsiderApproves, OutsiderPromotes], "1.1.0", "");
    assert_eq!(judge::open_objections(&world.facts(), "prod", "1.2.0"), ["the stage needs an approval"]);
    story(start, &[OutsiderApproves, Approve, RollBackAsApprover], "1.1.0", "");
    story(start, &[OutsiderApproves, MoveCart], "1.2.0", "");
}

#[test]
fn v151_a_pull_request_is_pending_until_a_member_has_voted() {
    let world = story("a team's release waits for a merge", &[], "1.0.0", "");
    let theirs = world.host.propose("mine", "prod/cart.yaml", "tag: 1.1.0");
    world.expect_status(&theirs, false, "prod needs approvals");
    assert!(world.host.own_pull_requests().is_empty());

    let place = Place { landscape: "prod", name: "cart" };
    assert!(ready(world.project().approve_version(place, "1.1.0", &Request::by("otto"))).is_err());
    world.play(&[Approve]);
    world.expect_status(&theirs, true, "");
    world.play(&[Merge]);
    assert_eq!(world.facts().present("prod").version, "1.1.0");
}

#[test]
fn v151_without_an_approval_a_pull_request_needs_no_vote() {
    let world = story("a team's stage needs no approval", &[], "1.0.1", "");
    world.expect_status(&world.host.propose("mine", "prod/cart.yaml", "tag: 1.0.2"), true, "");
}
