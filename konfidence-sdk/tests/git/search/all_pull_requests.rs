//! The status on the pull requests of people, in the world of the search.

use konfidence_sdk::event::RecordedEvents;
use konfidence_sdk::kernel::Runner;
use konfidence_sdk::policy::Policies;
use konfidence_sdk::project::{Place, Request};
use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use konfidence_sdk_git::{AllPullRequests, GitReleases, PullRequest, Settings};
use serde_json::{Value, json};

use super::events::Event;
use super::facts::Writer;
use super::judge::open_objections;
use super::ready;
use super::starts::Start;
use super::world::World;

impl World {
    /// Runs the domain for so many polls, and returns its events.
    fn poll(&self, polls: usize) -> Vec<String> {
        let releases = GitReleases::new(self.host.clone(), Settings::default()).with_cluster(self.store.clone());
        let domain = AllPullRequests::new(releases);
        domain.connect(Policies::over(self.store.clone()).with_clock(self.clock.clone()));
        let events = RecordedEvents::default();
        let domain = domain.over(self.store.clone()).with_clock(self.clock.clone()).with_events(events.clone());
        let mut runner = Runner::new(&domain, self.store.clone());
        for _ in 0..polls {
            ready(runner.run_until_idle()).unwrap();
            self.clock.advance(jiff::SignedDuration::from_secs(20));
        }
        events.take().into_iter().map(|event| event.note).collect()
    }

    fn status_of(&self, request: &PullRequest) -> Option<(bool, String)> {
        let host = self.host.state();
        host.statuses.get(&request.head).copied().zip(host.descriptions.get(&request.head).cloned())
    }

    #[track_caller]
    pub(super) fn expect_status(&self, request: &PullRequest, is_open: bool, text: &str) -> String {
        self.poll(1);
        let status = self.status_of(request);
        assert!(status.as_ref().is_some_and(|it| it.0 == is_open && it.1.contains(text)), "{text}: {status:?}");
        status.unwrap().1
    }

    pub(super) fn play(&self, events: &[Event]) {
        self.run(|running| events.iter().try_for_each(|event| running.apply(*event).and_then(|_| running.settle())))
            .unwrap();
    }

    pub(super) fn give_prod(&self, gate: &Value) {
        self.set_gate("prod", "gates", gate);
        self.run(|running| running.settle()).unwrap();
    }
}

/// Returns a world in which dev and staging run 1.1.0, which waits for its approval for prod.
fn world() -> World {
    World::restore(Start::named("prod waits for an approval").world())
}

fn freeze() -> Value {
    json!({"name": "holidays", "freeze": {"until": "2028-01-01T00:00:00Z"}})
}

#[test]
fn v53_a_freeze_holds_a_later_stages_own_files() {
    let world = world();
    world.give_prod(&freeze());
    for (file, text, is_open, description) in [
        (
            "README.md",
            "",
            true,
            "No gate applies: the changed files belong to no stage after the first stage. Shared files, such as a Kustomize base, were not examined",
        ),
        ("dev/cart.yaml", "tag: 9.0.0", true, "No gate applies"),
        ("staging/config.yaml", "", true, "The gates of staging are open"),
        ("prod/config.yaml", "", false, "prod is held by holidays"),
        ("prod/cart.yaml", "tag: 1.1.0", false, "; cart 1.1.0 has run in staging"),
    ] {
        world.expect_status(&world.host.propose(file, file, text), is_open, description);
    }
    let new_head = world.host.propose("README.md", "prod/secret.yaml", "");
    world.expect_status(&new_head, false, "holidays");
    world.give_prod(&json!({"name": "holidays", "freeze": {"until": "2027-01-01T00:00:00Z"}}));
    world.expect_status(&new_head, true, "The gates of prod are open. Shared files");
}

#[test]
fn v53_without_gates_the_status_is_green_and_says_where_a_version_has_run() {
    for (text, description) in [
        ("tag: 1.1.0", "The gates of prod are open; cart 1.1.0 has run in staging"),
        ("tag: 7.0.0", "cart 7.0.0 has not run in staging"),
        ("tag: 'a,web=1; rm'", "a version for prod/cart is unreadable"),
    ] {
        let world = world();
        world.expect_status(&world.host.propose("mine", "prod/cart.yaml", text), true, description);
    }
}

#[test]
fn v99_what_holds_our_release_holds_everyones() {
    let (timed, released) = ("the stages have their default times", "prod has two releases");
    // The last event gets one tick. No description means that the status is green.
    for (start, events, version, description) in [
        ("prod waits for an approval", &[Event::CrashStaging][..], "1.1.0", "cart 1.1.0 has failed in staging"),
        ("prod waits for an approval", &[Event::RevertDev], "1.1.0", "dev has reverted cart 1.1.0"),
        (timed, &[Event::Release], "1.1.0", "has to run in staging for two minutes"),
        (timed, &[Event::Release], "1.0.1", ""),
        (released, &[Event::RollBack], "1.2.0", "prod has reverted cart 1.2.0"),
        (released, &[Event::RevertDev, Event::RevertDev], "1.1.0", ""),
    ] {
        let world = World::restore(Start::named(start).world());
        let (last, earlier) = events.split_last().unwrap();
        world.play(earlier);
        world.run(|running| running.apply(*last).and_then(|_| running.tick())).unwrap();
        let request = world.host.propose("mine", "prod/cart.yaml", &format!("tag: {version}"));
        world.expect_status(&request, description.is_empty(), description);
        if !description.is_empty() {
            assert!(!open_objections(&world.facts(), "prod", version).is_empty(), "the judge holds {version} too");
            with_ablation(Some(Ablation::OnlyGatesHoldOthers), || world.expect_status(&request, true, ""));
        }
    }
}

#[test]
fn v53_a_soak_holds_a_version_and_no_other_change() {
    let world = world();
    world.give_prod(&json!({"name": "soak", "servedIn": [{"landscape": "staging", "for": "1h"}]}));
    let [soaking, skipping, hidden, other] = [
        ("a", "prod/cart.yaml", "tag: 1.1.0"),
        ("b", "prod/cart.yaml", "tag: 7.0.0"),
        ("c", "prod/cart.yaml", "old: &new 7.0.0\ntag: *new"),
        ("d", "prod/cart.yaml", "tag: 1.0.0\nreplicas: 2"),
    ]
    .map(|(branch, file, text)| world.host.propose(branch, file, text));
    world.expect_status(&soaking, false, "has to serve it until");
    world.expect_status(&other, true, "The gates of prod are open");
    world.clock.advance(jiff::SignedDuration::from_hours(1));
    world.run(|running| running.settle()).unwrap();
    world.expect_status(&soaking, true, "has run in staging");
    world.expect_status(&skipping, false, "staging/cart has not served it; cart 7.0.0 has not run in staging");
    world.expect_status(&hidden, false, "is unreadable");
}

#[test]
fn v53_votes_count_only_for_the_version_that_has_got_them() {
    let world = world();
    world.give_prod(&json!({"name": "two", "approvals": {"required": 2}}));
    let offered = world.host.propose("a", "prod/cart.yaml", "tag: 1.1.0");
    let other = world.host.propose("b", "prod/cart.yaml", "tag: 7.0.0");
    let promotion =
        ready(world.project().candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0).promotion;
    for voter in ["anna", "ben"] {
        world.expect_status(&offered, false, "prod needs approvals: konfidence approve cart --to prod -n shop");
        ready(world.project().approve(&promotion, &Request::by(voter))).unwrap();
    }
    world.expect_status(&offered, true, "The gates of prod are open");
    world.expect_status(&other, false, "konfidence promote cart-to-prod git//versions:cart=7.0.0 -n shop");
}

#[test]
fn v54_our_own_pull_request_keeps_its_status() {
    let world = World::restore(Start::named("prod waits for a merge").world());
    let (ours, ..) = world.host.green_pull_requests().remove(0);
    world.play(&[Event::CrashStaging]);
    world.expect_status(&ours, false, "is failing in staging");
    world.expect_status(&world.host.propose("konfidence/mine", "README.md", ""), true, "No gate applies");
}

#[test]
fn v54_beyond_the_limit_the_forks_are_not_examined() {
    let world = world();
    let oldest = world.host.propose("0", "README.md", "");
    (1..100).for_each(|number| _ = world.host.propose(&number.to_string(), "README.md", ""));
    let fork = world.host.propose("fork/new", "README.md", "");
    let events = world.poll(3);
    assert_eq!(world.status_of(&oldest).map(|(is_open, _)| is_open), Some(true));
    let limit = "Konfidence has not examined this pull request, because more than 100 are open; close some of them";
    assert_eq!(world.status_of(&fork), Some((false, limit.into())));
    assert!(
        matches!(&events[..], [only] if only.starts_with("more than 100 pull requests into the branch main")),
        "{events:?}"
    );

    // New controllers do not know which statuses are green.
    (100..205).for_each(|number| _ = world.host.propose(&number.to_string(), "README.md", ""));
    world.poll(60);
    assert_eq!(world.status_of(&oldest), Some((false, limit.into())));
}

#[test]
fn v54_a_merge_past_a_gate_is_recorded_with_that_gate_and_who_merged() {
    let world = world();
    world.give_prod(&freeze());
    world.run(|running| {
        running.settle().unwrap();
        world.host.set_version("prod", "1.0.1", Writer::Person);
        running.settle().unwrap();
    });
    let promotions = world.collection("VectorPromotion").unwrap().list(None).items;
    let clearances =
        promotions.iter().map(|it| it.json()["metadata"]["annotations"]["konfidence.cloud/clearance"].to_string());
    let all: String = clearances.collect();
    assert!(all.contains("holidays") && all.contains("by anna (unverified), merged by carla"), "{all}");
}

#[test]
fn v54_a_forced_merge_of_our_own_is_recorded_too() {
    let expected =
        r#"{"by":"git:carla","gates":["holidays"],"reason":"the pull request was merged on the git host although"#;
    // Whether prod is frozen or staging crashes, whether the controllers restart before they see the merge, and the journal.
    for (is_frozen, events, restarts, expected) in [
        (true, &[][..], false, expected),
        (true, &[], true, expected),
        (
            false,
            &[Event::CrashStaging],
            false,
            r#"["konfidence/gates"],"reason":"the pull request was merged on the git host although the version is failing"#,
        ),
        (false, &[], true, "null"),
    ] {
        let world = World::restore(Start::named("prod waits for a merge").world());
        is_frozen.then(|| world.give_prod(&freeze()));
        world.play(events);
        world.run(|running| {
            running.settle().unwrap();
            world.host.squash(&world.host.own_pull_requests()[0].0, Writer::Person);
            (!restarts).then(|| running.settle().unwrap());
        });
        world.run(|running| running.settle()).unwrap();
        let stage = json!(*ready(world.policies().stage(&World::stage("prod"))).unwrap());
        let journal = stage["metadata"]["annotations"]["konfidence.cloud/journal"].as_str().unwrap_or("null");
        assert!(journal.contains(expected), "{journal}");
    }
}
