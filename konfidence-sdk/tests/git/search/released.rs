//! Projects with `apps` as an earlier release has left them. One has an open pull request, a hotfix and a failed version.
//! Another has checks, and a rollback that waits for its merge with an override of a freeze. A third has two teams, a release
//! that is being watched, and one that waits for a member's approval.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use super::events::Event::*;
use super::starts::Start;
use super::world::{Saved, World};

const APPS: &str = "apps.json.gz";
const ROLLBACK: &str = "rollback.json.gz";
const TEAMS: &str = "teams.json.gz";

fn releases() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/data")
}

fn record(world: &World, name: &str) {
    let file = File::create(releases().join(std::env::var("KONFIDENCE_RELEASE").unwrap()).join(name)).unwrap();
    serde_json::to_writer(GzEncoder::new(file, Compression::best()), &world.save()).unwrap();
}

/// Returns the project of each release that has recorded the file `name`.
fn recorded(name: &str) -> Vec<World> {
    let files =
        fs::read_dir(releases()).unwrap().filter_map(|release| File::open(release.unwrap().path().join(name)).ok());
    let worlds: Vec<World> =
        files.map(|file| World::restore(serde_json::from_reader(GzDecoder::new(file)).unwrap())).collect();
    assert!(!worlds.is_empty(), "no release has recorded {name}");
    worlds
}

const RECORDED: &str = "1.3.0 failed | 1.2.0 | 1.1.1 hotfix → 1.2.0 waits for merge";

#[test]
#[ignore = "tests/released/README.md has the command, which records a release"]
fn record_a_project_with_apps() {
    let world = World::restore(Start::named("prod waits for a merge").world());
    world.run(|running| {
        for event in [Merge, Hotfix, Release, Consent, ReleaseFailingHook] {
            assert!(running.apply(event).unwrap(), "{event:?}");
            running.settle().unwrap();
        }
    });
    assert_eq!(world.row(), RECORDED);
    record(&world, APPS);
}

#[test]
fn a_project_of_a_release_goes_on() {
    for world in recorded(APPS) {
        let (head, pull_requests) = (world.host.main(), world.host.green_pull_requests());
        world.run(|running| {
            running.settle().unwrap();
            assert_eq!(world.row(), RECORDED);
            assert_eq!((world.host.main(), world.host.green_pull_requests()), (head, pull_requests));
            assert!(running.apply(Merge).unwrap());
            running.settle().unwrap();
            assert_eq!(world.row(), "1.3.0 failed | 1.2.0 | 1.2.0");
            running.finish().unwrap();
        });
    }
}

const ROLLING_BACK: &str = "1.2.0 | 1.2.0 | 1.2.0 → 1.1.0 waits for merge (rollback)";

#[test]
#[ignore = "tests/released/README.md has the command, which records a release"]
fn record_a_project_with_a_rollback() {
    let world = World::restore(Start::named("prod waits for a merge").world());
    let check = json!({"name": "errors", "prometheus": {"server": "main", "query": "zero", "max": 0.1}});
    let step = json!({"traffic": 100, "duration": "30s", "checks": ["errors"]});
    world.apply(&json!({
        "apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy",
        "metadata": {"namespace": "shop", "name": "checks"},
        "spec": {"target": {"landscape": "prod"}, "rollout": {"checks": [check], "steps": [step]}},
    }));
    world.set_freeze("prod", false);
    world.run(|running| {
        for event in [Merge, Release, Merge, RollBackAsApprover, Freeze, Override] {
            assert!(running.apply(event).unwrap(), "{event:?}");
            running.settle().unwrap();
        }
    });
    assert_eq!(world.row(), ROLLING_BACK);
    record(&world, ROLLBACK);
}

#[test]
fn a_rollback_of_a_release_goes_on() {
    for world in recorded(ROLLBACK) {
        let (head, pull_requests) = (world.host.main(), world.host.green_pull_requests());
        world.run(|running| running.settle().unwrap());
        assert_eq!(world.row(), ROLLING_BACK);
        assert_eq!((world.host.main(), world.host.green_pull_requests()), (head, pull_requests));
        world.play(&[Merge]);
        assert_eq!(world.row(), "1.2.0 | 1.2.0 | 1.1.0");

        // The next release has to pass the recorded checks.
        world.play(&[Open, Release]);
        world.run(|running| {
            assert!(running.apply(Merge).unwrap());
            running.tick().unwrap();
            assert!(world.told().contains("1.3.0 is at step 1 of 1"), "{}", world.told());
            running.settle().unwrap();
        });
        assert_eq!(world.row(), "1.3.0 | 1.3.0 | 1.3.0");
    }
}

#[test]
fn an_override_of_a_release_expires() {
    for world in recorded(ROLLBACK) {
        assert_eq!(world.host.green_pull_requests().len(), 1);
        world.play(&[PassDay]);
        assert_eq!(world.host.green_pull_requests().len(), 0);
    }
}

const WATCHED: &str = "1.2.0 | 1.1.0 → 1.2.0 waits for approval";

#[test]
#[ignore = "tests/released/README.md has the command, which records a release"]
fn record_a_project_with_teams() {
    let world = World::restore(Start::named("a team's release waits for a member").world());
    assert_eq!(world.row(), WATCHED);
    record(&world, TEAMS);
}

#[test]
fn a_team_of_a_release_keeps_its_approvers() {
    for world in recorded(TEAMS) {
        let head = world.host.main();
        world.run(|running| running.settle().unwrap());
        assert_eq!(world.row(), WATCHED);
        world.play(&[OutsiderApproves]);
        assert_eq!(world.host.main(), head);
        world.play(&[Approve]);
        assert_eq!(world.row(), "1.2.0 | 1.2.0");
    }
}

#[test]
fn a_watch_of_a_release_goes_on() {
    for world in recorded(TEAMS) {
        world.play(&[CrashProd]);
        assert_eq!(world.facts().present("prod").version, "1.0.0", "{}", world.told());
    }
}

/// Returns `saved` without what 0.1.9 did not store. That release marked a vector as rolled back when the rollback started.
fn as_in_0_1_9(saved: &Saved) -> World {
    fn strip(value: &mut Value) {
        match value {
            Value::Object(fields) => {
                if let Some(Value::String(started)) = fields.remove("konfidence.cloud/rollback-started") {
                    let from = started.parse::<Value>().unwrap()["from"].take();
                    fields.insert("konfidence.cloud/rolled-back".into(), json!([from]).to_string().into());
                }
                fields
                    .retain(|name, _| !["konfidence.cloud/rollback-from", "left", "vectors"].contains(&name.as_str()));
                fields.values_mut().for_each(strip);
            }
            Value::Array(items) => items.iter_mut().for_each(strip),
            Value::String(text) if text.contains(r#""vectors":"#) || text.contains(r#""left":"#) => {
                let mut inner = text.parse().unwrap();
                strip(&mut inner);
                *text = inner.to_string();
            }
            _ => {}
        }
    }
    let mut json = json!(saved);
    strip(&mut json["objects"]);
    World::restore(serde_json::from_value(json).unwrap())
}

#[test]
fn v74_v75_the_way_back_of_0_1_9_goes_on() {
    for (start, events, expected) in [
        ("a rollback waits for a merge", &[RollBack, Merge][..], "1.2.0 | 1.1.0"),
        ("a rollback waits for a merge", &[Close, RollBack, Merge], "1.2.0 | 1.1.0"),
        ("a rollback waits for a merge", &[Close, ReleaseCrashingInProd, Merge, Merge], "1.3.0 | 1.2.0 (1.3.0 failed)"),
        ("prod has two images", &[ReleaseMixed, Approve], "1.1.0 | 1.0.0 (1.1.0 failed)"),
    ] {
        let world = as_in_0_1_9(&Start::named(start).world());
        world.play(events);
        assert_eq!(world.row(), expected, "{start}, {events:?}");
    }
}
