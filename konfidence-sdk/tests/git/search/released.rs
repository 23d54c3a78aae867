//! A project with `apps` as an earlier release has left it: with an open pull request, a hotfix and a failed version.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::{Value, json};

use super::events::Event::*;
use super::starts::Start;
use super::world::{Saved, World};

const FILE: &str = "apps.json.gz";

fn releases() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/data")
}

const RECORDED: &str = "1.3.0 failed | 1.2.0 | 1.1.1 hotfix → 1.2.0 waits for merge";

#[test]
#[ignore = "tests/released/README.md has the command, which records a release"]
fn record_a_project_with_apps() {
    let world = World::restore(Start::named("prod waits for a merge").world());
    world.run(|running| {
        for event in [Merge, Hotfix, Release, Approve, ReleaseFailingHook] {
            assert!(running.apply(event).unwrap(), "{event:?}");
            running.settle().unwrap();
        }
    });
    assert_eq!(world.row(), RECORDED);
    let file = File::create(releases().join(std::env::var("KONFIDENCE_RELEASE").unwrap()).join(FILE)).unwrap();
    serde_json::to_writer(GzEncoder::new(file, Compression::best()), &world.save()).unwrap();
}

#[test]
fn a_project_of_a_release_goes_on() {
    let files =
        fs::read_dir(releases()).unwrap().filter_map(|release| File::open(release.unwrap().path().join(FILE)).ok());
    let recorded: Vec<Saved> = files.map(|file| serde_json::from_reader(GzDecoder::new(file)).unwrap()).collect();
    assert!(!recorded.is_empty(), "the recorded project is missing");
    for saved in recorded {
        let world = World::restore(saved);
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
