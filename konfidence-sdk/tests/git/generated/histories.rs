//! Histories that a seed composes from good and bad releases, other writers and outages. The judge knows which tags are bad.
#![allow(clippy::panic, reason = "a fault ends the test with its history")]

use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::json;

use super::appliers::Tool;
use super::workloads::{FAULTS, Tags, fault};
use super::{Shop, vector_of, with};

const FREEZE: &str = r#"{"policies": {}, "digest": "a"}"#;
/// How long after its rollout a fault has to be known: a late crash comes after 40 seconds, and the pods are read every 20.
const NOTICE: i64 = 70;
/// The same if only Argo CD's health is seen, which has to be bad for a minute.
const NOTICE_WITHOUT_PODS: i64 = 200;

struct History {
    shop: Shop,
    random: TestRng,
    log: Vec<String>,
    /// The vector that the Stage asks for, and what a good one would be composed from.
    wanted: Tags,
    good: Tags,
    /// A person's tag of `web`, which has to stay in git until a person or a newer tag replaces it.
    hotfix: Option<String>,
    /// Whether something has failed that excuses an abort of the wanted vector.
    has_excuse: bool,
    /// What git had after the last step, and whether a person has aborted that.
    in_git: Tags,
    is_abandoned: bool,
    /// When a person last changed git or the cluster.
    edited: i64,
}

fn is_bad(tags: &Tags) -> bool {
    tags.values().any(|tag| fault(tag).is_some())
}

impl History {
    fn new(seed: u8, round: u8) -> Self {
        let mut bytes = [round; 32];
        bytes[0] = seed;
        let tool = [Tool::ArgoCd, Tool::Values, Tool::ValuesFrom, Tool::Kustomization][usize::from(seed % 4)];
        let sees_pods = seed / 4 % 3 != 1 || tool == Tool::Kustomization;
        let has_pull_requests = (seed + seed / 4) % 2 == 1;
        let shop = Shop::new(tool, sees_pods, &json!({"pullRequest": has_pull_requests}));
        Self {
            random: TestRng::from_seed(RngAlgorithm::ChaCha, &bytes),
            log: vec![format!("{tool:?}, pods: {sees_pods}, pull requests: {has_pull_requests}")],
            wanted: shop.first.clone(),
            good: shop.first.clone(),
            hotfix: None,
            has_excuse: false,
            in_git: shop.first.clone(),
            is_abandoned: false,
            edited: 0,
            shop,
        }
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.random.next_u32() as usize % choices.len()]
    }

    fn sees_pods(&self) -> bool {
        self.shop.workloads.namespace == "seen"
    }

    fn promote(&mut self, tags: Tags) {
        self.log.push(format!("  {}", vector_of(&tags)));
        self.hotfix
            .take_if(|_| tags["web"] != self.good["web"] && tags["web"] != "v1" || tags["web"].starts_with("new"));
        if tags != self.wanted {
            self.has_excuse = self.shop.workloads.lack_database
                || self.shop.workloads.health(self.shop.now()) != "Healthy" && !self.sees_pods();
        }
        self.shop.promote(&tags);
        self.wanted = tags;
    }

    fn resume(&mut self) {
        self.hotfix = None;
        self.shop.annotate("drift-correction", Some(&self.shop.now().to_string()));
    }

    fn act(&mut self, number: usize) {
        let tool = self.shop.applier.tool;
        let names: &[_] =
            if tool == Tool::Kustomization { &["web", "cart", "worker", "report"] } else { &super::COMPONENTS };
        let events = [
            "good", "good", "good", "bad", "bad", "merge", "merge", "merge", "close", "delete", "abort", "hotfix",
            "resume",
        ];
        let outages = ["commit", "git", "window", "database", "freeze", "restart", "undo"];
        let event = self.pick(&[&events[..], &outages].concat());
        self.log.push(format!("{}: {event}", self.shop.now() % 10_000));
        let host = self.shop.world.host.clone();
        match event {
            "good" => {
                let tag = format!("new{number}");
                let changes = [(self.pick(names), &*tag), (self.pick(names), &*tag)];
                self.good = with(&self.good, &changes);
                self.promote(self.good.clone());
            }
            "bad" => {
                // Without pods, nothing shows a late crash under Flux.
                let faults: Vec<_> =
                    FAULTS.into_iter().filter(|it| *it != "late" || self.sees_pods() || tool == Tool::ArgoCd).collect();
                let tag = format!("{}{number}", self.pick(&faults));
                let has_hook = tool != Tool::Kustomization && self.pick(&[true, false, false]);
                let name = if has_hook { "migrate" } else { self.pick(&["web", "cart"]) };
                self.promote(with(&self.good, &[(name, &tag), ("worker", &format!("new{number}"))]));
            }
            "merge" if !host.state().is_down => host.merge(),
            "close" | "delete" if host.open_request().is_some() => {
                self.has_excuse = true;
                if event == "close" { _ = host.decline() } else { host.delete() }
            }
            "abort" if !self.shop.is_ready() && self.shop.abort().is_none() => {
                self.is_abandoned |= self.in_git == self.wanted || host.state().is_down;
                self.hotfix.take_if(|_| self.in_git == self.wanted);
                let abort = json!({"vector": vector_of(&self.wanted), "reason": "no", "who": "anna"});
                self.shop.annotate("aborted", Some(&abort.to_string()));
            }
            "hotfix" if host.open_request().is_none() && !host.state().is_down => self.hotfix(number),
            "resume" => self.resume(),
            "commit" => _ = host.git.commit("main", "other", &number.to_string()),
            "git" => host.state().is_down ^= true,
            "window" => self.shop.applier.is_window_closed ^= true,
            "database" => {
                self.shop.workloads.lack_database ^= true;
                self.has_excuse = true;
            }
            "freeze" => {
                let mark = self.pick(&[Some(FREEZE), None]);
                self.shop.annotate("mark", mark);
            }
            "restart" => self.shop.controllers = self.shop.world.controllers(),
            "undo" if self.shop.is_ready() && self.sees_pods() => {
                self.edited = self.shop.now();
                self.shop.workloads.apply(&[("cart", "v1".to_owned())].into(), self.edited);
            }
            _ => {}
        }
    }

    /// A person commits a tag, and may have the stage adopt it. Later vectors come from a source that lacks it.
    fn hotfix(&mut self, number: usize) {
        self.in_git = with(&self.in_git, &[("web", &format!("fix{number}"))]);
        self.shop.commit(&self.in_git);
        self.edited = self.shop.now();
        let is_known = self.shop.world.active().contains(&format!("web={}", self.good["web"]))
            || self.shop.in_git()["web"] == self.good["web"];
        self.hotfix = Some(self.in_git["web"].clone());
        if self.pick(&[true, false]) {
            self.wait(40);
            let hotfix = self.hotfix.take();
            self.promote(self.in_git.clone());
            self.hotfix = hotfix.filter(|_| is_known);
        }
    }

    fn wait(&mut self, seconds: i64) {
        for _ in 0..seconds / 10 {
            self.shop.tick();
            if let Err(fault) = self.judge() {
                panic!(
                    "{fault}\n{}\nat {}: {}",
                    self.log.join("\n"),
                    self.shop.now() % 10_000,
                    self.shop.world.conditions()
                );
            }
        }
    }

    fn judge(&mut self) -> Result<(), String> {
        let shop = &self.shop;
        let now = shop.now();
        let before = std::mem::replace(&mut self.in_git, shop.in_git());
        let notice = if self.sees_pods() { NOTICE } else { NOTICE_WITHOUT_PODS };
        if shop.is_ready() && now - self.edited > NOTICE && !shop.world.host.state().is_down {
            let shows = |(name, tag): (&&str, &String)| {
                let age = shop.workloads.rollouts.get(name).map(|rollout| now - rollout.since);
                fault(tag).is_some_and(|fault| fault != "late" || age.is_none_or(|age| age > notice))
            };
            if self.wanted.iter().any(shows) {
                return Err("a bad version is ready".into());
            }
            if !shop.workloads.has(&self.wanted) && (self.sees_pods() || shop.applier.tool != Tool::ValuesFrom) {
                return Err("a vector is ready, and does not run".into());
            }
        }
        if shop.abort().is_some_and(|abort| abort["who"] == "") && !is_bad(&self.wanted) && !self.has_excuse {
            return Err("a good vector is aborted".into());
        }
        if before != self.in_git {
            let is_revert = self.in_git != self.wanted
                && vector_of(&self.in_git)
                    == shop.world.get::<konfidence_sdk::types::Stage>()["status"]["active"]["vector"];
            let is_overwrite = before["web"].starts_with("fix");
            self.is_abandoned |= self.log.iter().any(|line| line.ends_with("database"));
            if is_revert && !is_bad(&before) && !self.is_abandoned && !is_overwrite {
                return Err(format!("the good {} is reverted", vector_of(&before)));
            }
            self.is_abandoned = false;
        }
        if self.hotfix.as_ref().is_some_and(|hotfix| *hotfix != self.in_git["web"]) {
            return Err("a person's value is lost".into());
        }
        let is_free =
            !shop.world.conditions().contains("someone other than Konfidence") && !shop.workloads.lack_database;
        let is_overdue = |(name, tag): (&&str, &String)| {
            let rollout = shop.workloads.rollouts.get(name).filter(|rollout| rollout.tag == *tag);
            fault(tag).is_some_and(|it| it == "crash" || it == "pull")
                && rollout.is_some_and(|it| now - it.since.max(self.edited) > 180)
        };
        let is_first_trouble = !self.has_excuse && !shop.world.active().contains("late");
        let is_judged = self.sees_pods()
            && is_free
            && is_first_trouble
            && self.wanted == self.in_git
            && !shop.world.host.state().is_down;
        if is_judged
            && self.wanted.iter().any(is_overdue)
            && shop.abort().is_none()
            && !shop.world.conditions().contains("policies")
        {
            return Err("a crash is not aborted within three minutes".into());
        }
        Ok(())
    }

    /// Ends all outages, and releases a good vector. People only merge, and do what the Stage tells them.
    fn finish(&mut self) {
        self.log.push(format!("{}: the last release", self.shop.now() % 10_000));
        self.shop.world.host.state().is_down = false;
        self.shop.applier.is_window_closed = false;
        self.shop.workloads.lack_database = false;
        self.shop.annotate("mark", None);
        self.promote(with(&self.good, &[("web", "newest")]));
        for _ in 0..100 {
            self.wait(10);
            let conditions = self.shop.world.conditions();
            if self.shop.is_ready() {
                return;
            } else if conditions.contains("konfidence resume") {
                self.resume();
            } else if self.shop.abort().is_some() {
                self.shop.annotate("aborted", None);
            }
            self.shop.world.host.merge();
        }
        panic!("a good release does not arrive\n{}\n{}", self.log.join("\n"), self.shop.world.conditions());
    }
}

/// V8, V13, V14, V15, V17, V20, V21, V22
#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn no_bad_release_passes_and_no_good_one_sticks() {
    super::for_each_seed("0..15", |seed| {
        let mut history = History::new((seed % 120) as u8, u8::try_from(seed / 120).unwrap());
        for number in 0..14 {
            history.act(number);
            let seconds = history.pick(&[0, 10, 20, 40, 80, 160, 240]);
            history.wait(seconds);
        }
        history.finish();
    });
}
