//! A project as an earlier release has left it, with gates in its file, matches, a read-only stage and an app that has joined.
//!
//! One version waits with a list of configuration keys, and has one of its two approvals.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use jiff::Timestamp;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::project::{Place, Request};
use konfidence_sdk::store::MemoryStore;
use konfidence_sdk_core::store::engine::{self, Collection, Engine, Options};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::world::{Team, file, ready, story, story_over};
use super::{MARKED, auto_join, has};
use crate::search::collections;

const FILE: &str = "one-file.json.gz";

const PROD: &str = "approvals: 2, soak: 1m, approveConfiguration: true, \
                    window: {schedule: '0 9 * * MON-THU', duration: 7h, timeZone: Europe/Berlin}";

#[derive(Serialize, Deserialize)]
struct Saved {
    now: Timestamp,
    revision: u64,
    /// By the plural of their kind.
    objects: BTreeMap<String, Vec<Value>>,
}

fn releases() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/data")
}

fn settings() -> String {
    file(PROD).replace("'**.tag'}]", "'**.tag'}], stageSpecific: [replicas]")
}

/// Makes the team's commits, with `set_up` and `wait` in between. The records name these commits, so do not change them.
fn commit_history(team: &Team, set_up: impl Fn(), wait: impl Fn()) {
    team.add("bot/dev", "tag: v1");
    team.add("bot/prod", MARKED);
    set_up();
    team.add("pay/dev", "tag: v1");
    team.add("pay/prod", "tag: v1");
    wait();
    team.commit("cart/dev", "tag: v2\nqueue: orders\nreplicas: 3");
    wait();
}

fn approve(team: &Team, user: &str) {
    let review = ready(team.project.candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
    let keys: Vec<_> = review.configuration.iter().flat_map(|list| &list.keys).map(|key| &*key.key).collect();
    assert_eq!(keys, ["queue"]);
    ready(team.project.approve(&review.promotion, &Request::by(user))).unwrap();
    team.wait();
}

#[test]
#[ignore = "tests/released/README.md has the command, which records a release"]
fn record_a_project_with_one_file() {
    story(|team| {
        let set_up = || {
            ready(team.project.set_up(&team.plan(&settings(), auto_join).unwrap(), team)).unwrap();
            team.wait();
        };
        commit_history(team, set_up, || team.wait());
        approve(team, "anna");
        let store = team.project.store();
        let of_kind = |kind: &Collection| {
            let objects = kind.list(None).items.iter().map(|object| object.json().clone()).collect();
            (kind.resource().plural.to_string(), objects)
        };
        let objects = collections(store).iter().map(of_kind).collect();
        let saved = Saved { now: team.clock.now(), revision: store.engine().revision(), objects };
        let file = File::create(releases().join(std::env::var("KONFIDENCE_RELEASE").unwrap()).join(FILE)).unwrap();
        serde_json::to_writer(GzEncoder::new(file, Compression::best()), &saved).unwrap();
    });
}

#[test]
fn a_project_with_one_file_of_a_release_goes_on() {
    let files =
        fs::read_dir(releases()).unwrap().filter_map(|release| File::open(release.unwrap().path().join(FILE)).ok());
    let recorded: Vec<Saved> = files.map(|file| serde_json::from_reader(GzDecoder::new(file)).unwrap()).collect();
    assert!(!recorded.is_empty(), "the recorded project is missing");
    for mut saved in recorded {
        let clock = ManualClock::new(saved.now);
        // The set-up stores this key from 0.1.11 on.
        let lacks_key = !json!(saved.objects).to_string().contains("requireRunningPod");
        let of_kind =
            |kind: &Collection| (kind.resource(), saved.objects.remove(&*kind.resource().plural).unwrap_or_default());
        let resources = collections(&MemoryStore::new()).iter().map(of_kind).collect();
        let options = Options::new(Arc::new(clock.clone()));
        let engine = Engine::holding(options, engine::Saved { revision: saved.revision, resources }).unwrap();
        story_over(MemoryStore::over(engine), clock, |team| {
            commit_history(team, || (), || ());
            let head = team.head();
            team.wait();
            assert_eq!(team.head(), head);
            for row in ["bot | v1 | v1 |", "cart | v2 | v1 → v2 waits for approval |", "pay | v1 | v1 |"] {
                has(&team.status(), row);
            }
            let plan = team.plan(&settings(), |_| ()).unwrap();
            let lacks: String = plan.findings.into_iter().filter_map(Result::err).collect();
            assert_eq!(lacks.contains("lacks `requireRunningPod`"), lacks_key, "{lacks}");

            approve(team, "ben");
            assert_eq!(team.values("cart/prod"), "tag: v2");
            team.add("search/dev", "tag: v1");
            team.wait();
            has(&team.status(), "search | v1 | - |");
        });
    }
}
