//! What people and CI ask of Konfidence and of the git host, with the facts that follow from its answers.

use std::sync::Arc;

use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::policy::OverrideFor;
use konfidence_sdk::policy::{CheckReport, Policies, StageName};
use konfidence_sdk::project::{Place, ProjectError, Request};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::promotion::RollbackRequest;
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::policy::Author;
use konfidence_sdk::types::{GoDuration, TargetRef, VectorPromotion};

use super::facts::{Approval, Gate, Outcome, Rollback, Writer};
use super::judge_way_back::judge_answer;
use super::ready;
use super::teams::LEADS;
use super::world::World;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Gatekeeper,
    Approver,
}

impl World {
    pub(super) fn policies(&self) -> Reconciler<Policies> {
        Policies::over(self.store.clone()).with_clock(self.clock.clone())
    }

    pub(super) fn stage(landscape: &str) -> StageName {
        StageName::new("shop", landscape, "cart")
    }

    pub(super) fn promotion(&self, name: &str) -> Option<Arc<VectorPromotion>> {
        ready(self.store.get(&Key::<VectorPromotion>::new("shop", name))).unwrap()
    }

    /// Returns the version that `stage` has with `vector`, which may lack the second image.
    pub(super) fn version_of(&self, stage: &str, vector: &str) -> String {
        let present = self.facts().present(stage).version.clone();
        let named: Vec<_> = vector.split(',').map(|image| image.rsplit('=').next().unwrap()).collect();
        named.iter().copied().chain(present.split('+').skip(named.len())).collect::<Vec<_>>().join("+")
    }

    pub(super) fn name_in_ci(&self, version: &str) {
        ready(self.project().promote("to-dev", &format!("git//versions:cart={version}"), &Request::by("ci"))).unwrap();
    }

    pub(super) fn report(&self, version: &str, has_passed: bool) {
        if self.facts().gate == Some(Gate::Report) {
            let report = CheckReport::new("scan", format!("git//versions:cart={version}"), has_passed, "");
            let author = Author::new("scanner", Vec::new());
            ready(self.policies().report(&Self::stage("prod"), &report, &author)).unwrap();
        }
    }

    pub(super) fn fail_report(&self) -> bool {
        let Some((.., version)) = self.host.own_pull_requests().pop() else { return false };
        self.report(&version, false);
        self.facts().failed_reports.insert(version)
    }

    /// Approves the first candidate of each stage, and returns whether any approval was accepted.
    pub(super) fn approve(&self, gives_consent: bool) -> bool {
        let project = self.project();
        let stages = self.facts().settings.all_stages();
        let ben = Request::by("ben").in_groups([LEADS]);
        let mut has_approved = false;
        for stage in stages.into_iter().skip(1) {
            let Some(review) =
                ready(project.candidates(Place { landscape: &stage, name: "cart" })).unwrap().into_iter().next()
            else {
                continue;
            };
            let approve = |request: &Request| ready(project.approve(&review.promotion, request));
            let names = match (approve(&ben.clone().dry_run(true)), gives_consent) {
                (Ok(_), false) => Vec::new(),
                (Err(ProjectError::ConsentRequired { names, .. }), true) => names,
                _ => continue,
            };
            let request = ben.clone().consenting_to(names.clone());
            // A dry run asks for no consent to a vote that counts already.
            match approve(&request) {
                Err(ProjectError::ConsentRequired { .. }) if !gives_consent => continue,
                approved => _ = approved.unwrap(),
            }
            if self.facts().has_gate(&stage, Gate::Votes) {
                _ = approve(&Request::by("anna").consenting_to(names));
            }
            let version = self.version_of(&stage, &review.vector);
            let mut facts = self.facts();
            if let Some(rollback) = facts.rollbacks.get_mut(&stage).filter(|it| it.promotion == review.promotion) {
                rollback.has_votes = true;
            } else {
                let knows_until = facts.observed;
                facts.approvals.push(Approval {
                    stage,
                    version,
                    knows_until,
                    has_consent: gives_consent,
                    is_by_member: true,
                });
            }
            has_approved = true;
        }
        has_approved
    }

    pub(super) fn reject(&self) -> bool {
        let project = self.project();
        let Some(review) =
            ready(project.candidates(Place { landscape: "prod", name: "cart" })).unwrap().into_iter().next()
        else {
            return false;
        };
        let version = self.version_of("prod", &review.vector);
        let is_rejected = ready(project.reject(&review.promotion, &Request::by("anna").comment("not now"))).is_ok();
        let mut facts = self.facts();
        facts.refused.insert(version);
        let rollback = facts.rollbacks.get_mut("prod").filter(|it| is_rejected && it.promotion == review.promotion);
        if let Some(rollback) = rollback {
            rollback.outcome = Outcome::Cancelled;
        }
        is_rejected
    }

    /// Merges each green pull request that is no draft, if its stage and its version are wanted.
    pub(super) fn merge(&self, is_wanted: impl Fn(&str, &str) -> bool) -> bool {
        let mut green = self.host.green_pull_requests();
        green.retain(|(request, stage, version)| {
            is_wanted(stage, version) && !self.host.state().drafts.contains(&request.number)
        });
        for (request, ..) in &green {
            self.host.squash(request, Writer::Merge);
        }
        !green.is_empty()
    }

    pub(super) fn close_pull_requests(&self) {
        for (request, stage, version) in self.host.own_pull_requests() {
            self.host.close_by_hand(&request);
            let mut facts = self.facts();
            match facts.rollbacks.get_mut(&stage).filter(|it| it.outcome == Outcome::Waiting && it.to == version) {
                Some(rollback) => rollback.outcome = Outcome::Cancelled,
                None => _ = facts.refused.insert(version),
            }
        }
    }

    pub(super) fn mark_as_drafts(&self) {
        let numbers = self.host.own_pull_requests().into_iter().map(|(request, ..)| request.number);
        self.host.state().drafts.extend(numbers);
    }

    /// Returns whether anything waits for the freeze of prod, and an error if a gatekeeper cannot let that pass.
    pub(super) fn override_freeze(&self) -> Result<bool, String> {
        let rollback = self.facts().due_rollback("prod").cloned();
        let proposed = self.host.own_pull_requests().into_iter().find(|(_, stage, _)| stage == "prod");
        let Some(version) = rollback.as_ref().map(|it| it.to.clone()).or(proposed.map(|(.., version)| version)) else {
            return Ok(false);
        };
        let promotion = rollback.and_then(|rollback| self.promotion(&rollback.promotion));
        let (stage, author) = (Self::stage("prod"), Author::new("gina", Vec::new()));
        let (gates, day) = (["holidays".to_owned()], GoDuration::from_secs(24 * 3600));
        ready(self.policies().override_gates(
            &stage,
            promotion.as_deref().map_or(OverrideFor::Stage(None), OverrideFor::Promotion),
            &gates,
            day,
            &author,
            "an incident",
        ))
        .map_err(|_| "a gatekeeper cannot override the freeze")?;
        self.facts().overrides.insert(("prod".into(), version));
        Ok(true)
    }

    /// Asks for a rollback, and returns its promotion. The store has no admission, so an approver leaves the overrides out.
    fn ask_for_rollback(&self, stage: &str, role: Role) -> Option<VectorPromotion> {
        let request = Request::by("anna").comment("too slow");
        if role == Role::Gatekeeper {
            return Some(
                (*ready(self.project().roll_back(Place { landscape: stage, name: "cart" }, None, &request))
                    .ok()?
                    .promotion)
                    .clone(),
            );
        }
        let promotions = Promotions::over(self.store.clone()).with_clock(self.clock.clone());
        let target = TargetRef::stage(stage, "cart");
        let promotion = ready(promotions.roll_back("shop", &target, &RollbackRequest::default(), "anna", "too slow"))
            .ok()?
            .promotion;
        _ = ready(self.project().approve(promotion.metadata.name.as_ref()?, &request));
        Some((*promotion).clone())
    }

    pub(super) fn roll_back(&self, stage: &str, role: Role) -> Result<bool, String> {
        let promotion = self.ask_for_rollback(stage, role);
        let to = promotion.as_ref().map(|promotion| self.version_of(stage, &promotion.spec.vector));
        let mut facts = self.facts();
        let knows_until = facts.observed;
        // The command cannot know of a commit that the controllers have not read. Its rollback must not replace that one.
        let from = facts.changes(stage).into_iter().rfind(|change| change.at <= knows_until).unwrap().version.clone();
        if facts.present(stage).at <= knows_until {
            judge_answer(&facts, stage, to.as_deref())?;
        }
        let Some((promotion, to)) = promotion.and_then(|it| it.metadata.name).zip(to) else { return Ok(false) };
        let is_repeat = facts.rollbacks.get(stage).is_some_and(|last| last.promotion == promotion);
        if facts.due_rollback(stage).is_some() && !is_repeat {
            return Err("a repeated rollback adds a second request".into());
        }
        if !is_repeat {
            facts.overrides.remove(&(stage.into(), to.clone()));
        }
        if role == Role::Gatekeeper && facts.is_frozen(stage, &to) {
            facts.overrides.insert((stage.into(), to.clone()));
        }
        let has_votes = role == Role::Gatekeeper || !facts.has_gate(stage, Gate::Votes);
        facts.refused.insert(from.clone());
        if is_repeat {
            facts.rollbacks.get_mut(stage).unwrap().has_votes |= has_votes;
        } else if to != from {
            let outcome = Outcome::Waiting;
            let rollback = Rollback { from, to, knows_until, outcome, has_votes, age: 0, is_unseen: true, promotion };
            facts.rollbacks.insert(stage.into(), rollback);
        }
        Ok(true)
    }
}
