//! Histories that a seed composes from bots, people and lost clusters. The judge reads git, and knows what has run where.

use std::collections::{BTreeMap, BTreeSet};

use futures::executor::block_on;
use konfidence_sdk::git::Git;
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::json;

use super::clusters::{CLUSTERS, fails};
use super::{Fleet, STAGES};
use crate::host::remote;

const APPS: &[&str] = &["cart", "web"];

struct History {
    fleet: Fleet,
    random: TestRng,
    /// By place, the tags that git has had, oldest first.
    had: BTreeMap<String, Vec<String>>,
    /// The places and tags that could be seen to run.
    has_run: BTreeSet<(String, String)>,
    /// The places whose tag a person has committed, and about which no person has decided since.
    protected: BTreeSet<String>,
}

impl History {
    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.random.next_u32() as usize % choices.len()].clone()
    }

    fn act(&mut self, number: usize) {
        let app = self.pick(APPS);
        let place = format!("{}/{app}", self.pick(&STAGES));
        let event = self.pick(&[
            "bot", "bot", "bot", "hotfix", "revert", "approve", "approve", "merge", "rollback", "lose", "find", "git",
            "restart",
        ]);
        let tag = format!("{number}-{}", self.pick(&["ok", "ok", "ok", "ok", "bad", "staging", "eu"]));
        println!("{event} {place} {tag}");
        match event {
            "bot" => self.commit(&format!("dev/{app}"), &tag, true),
            "hotfix" => self.commit(&place, &tag, true),
            "revert" if let [.., before, _] = &self.had[&place].clone()[..] => {
                self.commit(&place, before, place.starts_with("dev"));
            }
            "approve" if self.fleet.approve(&place) => _ = self.protected.remove(&place),
            "rollback" if self.fleet.roll_back(&place).is_some() => _ = self.protected.remove(&place),
            "merge" => self.merge(),
            "lose" => {
                let (cluster, _) = self.pick(&CLUSTERS);
                self.fleet.lost.insert(cluster);
            }
            "find" => self.fleet.lost.clear(),
            "git" => self.fleet.host.state().is_down ^= true,
            "restart" => self.fleet.restart(),
            _ => {}
        }
    }

    fn commit(&mut self, place: &str, tag: &str, is_protected: bool) {
        self.fleet.commit(place, tag);
        self.had.entry(place.into()).or_default().push(tag.into());
        self.protected.remove(place);
        self.protected.extend(is_protected.then(|| place.into()));
    }

    fn merge(&mut self) {
        for request in self.fleet.host.git.open_pull_requests() {
            let place = block_on(self.fleet.host.git.log(&remote(), &self.fleet.head(), &request.head))
                .unwrap()
                .remove(0)
                .files
                .remove(0);
            self.fleet.host.squash(&request, &place);
            self.protected.remove(&place);
            self.judge(&place);
        }
    }

    /// Judges a change of a place that Konfidence has made or proposed.
    fn judge(&mut self, place: &str) {
        let (stage, app) = place.split_once('/').unwrap();
        let tag = self.fleet.tag(place);
        let source = STAGES.iter().take_while(|other| **other != stage).last();
        let has_run = source.is_some_and(|source| self.has_run.contains(&(format!("{source}/{app}"), tag.clone())));
        assert!(has_run || self.had[place].contains(&tag), "{tag} has reached {place}, and has not run in its source");
        assert!(!self.protected.contains(place), "{tag} has replaced a person's commit in {place}");
        self.had.get_mut(place).unwrap().push(tag);
    }

    fn tick(&mut self, turns: usize) {
        for (cluster, stage) in CLUSTERS.iter().filter(|(cluster, _)| !self.fleet.lost.contains(cluster)) {
            let running =
                APPS.iter().map(|app| format!("{stage}/{app}")).map(|place| (place.clone(), self.fleet.tag(&place)));
            self.has_run.extend(running.filter(|(_, tag)| !fails(tag, cluster)));
        }
        let before = self.fleet.head();
        self.fleet.tick(turns);
        for commit in block_on(self.fleet.host.git.log(&remote(), &before, &self.fleet.head())).unwrap() {
            println!("  {}", commit.message.lines().next().unwrap());
            for place in &commit.files {
                assert!(commit.message.starts_with(&format!("{place}:")), "a commit touches another app");
                self.judge(place);
            }
        }
    }

    /// Ends all outages. A good version then reaches prod, while people only approve and merge.
    fn finish(&mut self) {
        self.fleet.lost.clear();
        self.fleet.host.state().is_down = false;
        self.protected.clear();
        self.commit("dev/cart", "99-ok", true);
        for _ in 0..40 {
            self.tick(5);
            if self.fleet.tag("prod/cart") == "99-ok" && self.fleet.says("prod/cart").contains("Ready=True") {
                return;
            }
            _ = ["staging/cart", "prod/cart"].map(|place| self.fleet.approve(place));
            self.merge();
        }
        for stage in STAGES {
            self.fleet.expect(&format!("{stage}/cart"), "99-ok", "Ready=True");
        }
    }
}

/// V26, V30, V31, V33, V38
#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn only_what_has_run_goes_on_and_a_persons_commit_stays() {
    crate::generated::for_each_seed("0..3", |seed| {
        let mut fleet =
            Fleet::new(APPS, ["", "approval: false", "pullRequest: true"][usize::from(seed % 3)], seed % 4 == 1);
        if seed % 2 == 0 {
            fleet.policy("staging", json!({"rollout": {"steps": [{"traffic": 100, "duration": "20s"}]}}));
            fleet.policy(
                "prod",
                json!({"gates": [{"name": "soak", "servedIn": [{"landscape": "staging", "for": "20s"}]}]}),
            );
        }
        let had = fleet.places().into_iter().map(|place| (place, vec!["1-ok".into()])).collect();
        let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(16));
        let mut history = History { fleet, random, had, has_run: BTreeSet::new(), protected: BTreeSet::new() };
        for number in 2..26 {
            history.act(number);
            // With one turn, the next event comes while the domains are still answering each other.
            let turns = history.pick(&[1, 5]);
            (0..history.pick(&[0, 1, 2, 4, 14])).for_each(|_| history.tick(turns));
        }
        history.finish();
    });
}
