//! Composition against a registry in memory, and a seeded simulation of many pushes.

use std::collections::{BTreeMap, BTreeSet};

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::registry::{Digest, Keyring, MemoryRegistry};
use konfidence_types::VectorTemplateStatus;
use konfidence_types::pushes::Origin;
use serde_json::json;

use super::*;
use crate::{Config, Object, Pinned, RenderedStage};

const CONFIG: &str = "{project: shop, registry: registry.example/shop, manifests: ., stages: [test, live], migrations: [migrate], sideBySide: [cart]}";
const FILES: &str = "
{apiVersion: batch/v1, kind: Job, metadata: {name: migrate}, spec: {template: {spec: {containers: [{image: 'shop/cart:1'}]}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: cart}, spec: {template: {metadata: {labels: {app: cart}}, spec: {containers: [{image: 'shop/cart:1'}]}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {template: {spec: {containers: [{image: 'postgres:17', args: ['--hook=shop/cart:1']}]}}}}";

struct Shop(Config, MemoryRegistry);

fn pairs(name: &str, image: &str) -> [(String, String); 1] {
    [(name.into(), format!("{image}@{}", Digest::of(image)))]
}

impl Shop {
    fn new() -> Self {
        Self(Config::parse(CONFIG).expect("a config"), MemoryRegistry::new())
    }

    fn files(
        &self,
        files: &str,
        base: Option<&Base>,
        images: &[(String, String)],
        forgotten: &[String],
    ) -> Composition {
        let stage = |name| RenderedStage::of_manifests(&self.0, name, Object::parse_all(files, "").expect("objects"));
        let stages = ["test", "live"].map(|name| stage(name).expect("a stage")).into();
        Composition::of_files(&self.0, stages, base, images, forgotten).expect("known names")
    }

    /// Pins, stores and reads back.
    fn push(&self, composition: Composition) -> (Pinned, Digest, Base) {
        let digests = composition.unpinned.images().map(|image| (image.to_owned(), Digest::of(image))).collect();
        let pinned = composition.unpinned.pin(&digests);
        let artifacts = pinned.pack(&self.0, None).expect("artifacts");
        block_on(artifacts.push(&self.1, &Keyring::default())).expect("a push");
        let base = block_on(Base::read(&self.1, &Keyring::default(), artifacts.vector())).expect("a read");
        (pinned, artifacts.digest(), base.expect("a source"))
    }
}

fn running(pinned: &Pinned) -> Vec<&str> {
    pinned.stages()[1].plan().images.iter().map(|pin| images::shown(&pin.to)).collect()
}

/// D150, D151, D155
#[test]
fn a_composed_vector_is_what_the_files_give_with_that_image() {
    let shop = Shop::new();
    let (_, digest, base) = shop.push(shop.files(FILES, None, &[], &[]));
    assert_eq!(shop.push(Composition::of_images(&base, &[], &[]).expect("no change")).1, digest);

    let composition = Composition::of_images(&base, &pairs("cart", "shop/cart:2"), &[]).expect("a known name");
    assert!(composition.warnings[0].contains("StatefulSet db"), "{:?}", composition.warnings);
    assert_eq!(composition.unpinned.images().count(), 0, "the database's tag is looked up again");
    let (composed, digest, base) = shop.push(composition);
    let (of_files, ..) = shop.push(shop.files(FILES, None, &pairs("cart", "shop/cart:2"), &[]));
    let objects = |pinned: &Pinned| {
        let stage = &pinned.stages()[1];
        let all = [stage.objects_in_place(), stage.objects_side_by_side()].concat();
        json!(all.iter().map(Object::json).collect::<Vec<_>>())
            .to_string()
            .replace(&stage.copy().expect("a copy").id, "ID")
    };
    assert_eq!((composed.stages()[0].name(), objects(&composed)), ("test", objects(&of_files)));

    let again = Composition::of_images(&base, &pairs("cart", "shop/cart:2"), &[]).expect("a known name");
    assert!(again.is_unchanged && shop.push(again).1 == digest);
}

#[test]
fn d153_the_files_keep_an_image_until_they_name_another() {
    let shop = Shop::new();
    let (.., base) = shop.push(shop.files(FILES, None, &[], &[]));
    let (.., base) =
        shop.push(Composition::of_images(&base, &pairs("cart", "shop/cart:2"), &[]).expect("a known name"));
    let cart = ["cart".to_owned()];
    for (composition, note, image) in [
        (shop.files(&FILES.replace(":17", ":18"), Some(&base), &[], &[]), "kept shop/cart:2", "shop/cart:2"),
        (shop.files(&FILES.replace("cart:1", "cart:3"), Some(&base), &[], &[]), "no longer name", "shop/cart:3"),
        (shop.files(FILES, Some(&base), &[], &cart), "forgot shop/cart:2", "shop/cart:1"),
        (Composition::of_images(&base, &[], &cart).expect("a known name"), "forgot shop/cart:2", "shop/cart:1"),
    ] {
        assert!(composition.notes[0].contains(note), "{:?}", composition.notes);
        let (pinned, _, next) = shop.push(composition);
        assert_eq!((running(&pinned)[1], next.source.remembered.len()), (image, usize::from(image == "shop/cart:2")));
    }
}

fn origin(vector: &str, base: &str, repository: &str, image: Option<(&str, &str)>) -> Origin {
    let images: BTreeMap<_, _> = image.into_iter().collect();
    let fields = json!({"composed": image.is_some(), "vector": vector, "base": base, "by": repository, "commit": vector.repeat(40), "images": images,
        "repository": format!("https://git.example/{repository}"), "run": "javascript:alert(1)"});
    serde_json::from_value(fields).expect("an origin")
}

/// Returns the Stage `live`, which serves the vector 2 and has rolled back from 3.
fn rolled_back() -> konfidence_types::Stage {
    let active = json!({"stageVersion": "", "vectorDeployment": "", "vector": "2", "stageGeneration": 1, "activatedAt": "2027-01-01T00:00:00Z"});
    let metadata = json!({"name": "live", "annotations": {"konfidence.cloud/rolled-back": r#"["3"]"#}});
    serde_json::from_value(json!({"metadata": metadata, "spec": {}, "status": {"active": active}})).expect("a Stage")
}

#[test]
fn d157_a_rollback_outlasts_hundreds_of_pushes_another_tag_and_the_images_of_other_stages() {
    let mut files = origin("3", "2", "files", Some(("live web", "web:2@sha256:2")));
    files.composed = false;
    let mut all = vec![
        origin("5", "4", "web", Some(("test web", "web:3"))),
        origin("4", "3", "web", Some(("live web", "web:other@sha256:2"))),
        files,
        origin("2", "", "files", None),
    ];
    for number in 6..300 {
        all.insert(0, origin(&number.to_string(), &(number - 1).to_string(), "cart", Some(("cart", "cart:2"))));
        all = Origins::new(all).pruned(&[rolled_back()]);
    }
    assert_eq!(all.len(), 104);
    let lines = Origins::new(all).lines_for(&rolled_back(), "299");
    assert!(lines[0].starts_with("the files that this stage has rolled back from, pushed by files"), "{lines:?}");
    assert!(lines[2].starts_with("image web: web:other, which this stage has rolled back from"), "{lines:?}");
}

/// D141, D156, D157
#[test]
fn an_approval_names_each_image_with_its_push_and_its_rollback() {
    let origins = Origins::new(vec![
        origin("4", "3", "web", Some(("web", "web:2"))),
        origin("3", "2", "cart", Some(("cart", "cart:3"))),
        origin("2", "1", "cart", Some(("cart", "cart:2"))),
        origin("1", "", "files", None),
    ]);
    let compared = format!("https://git.example/cart/compare/{}...{}", "2".repeat(40), "3".repeat(40));
    assert_eq!(
        origins.lines_for(&rolled_back(), "4"),
        [
            format!(
                "image cart: cart:3, which this stage has rolled back from, pushed by cart from commit 3333333333 (compare {compared})"
            ),
            "image web: web:2, pushed by web from commit 4444444444".into(),
        ]
    );
}

/// One CI job in the simulation. Its image has its number, and every fifth is broken.
struct Job {
    number: u64,
    turn: Turn,
    /// When it acts next, in tenths of a second.
    due: i64,
    /// How long it takes to compose and store.
    work: i64,
    /// The latest vector that it has seen, and the images of the one that it composes.
    composing: Option<(String, BTreeSet<u64>)>,
    /// Number of vectors that were published while it ran.
    overtaken: usize,
}

/// Runs jobs that arrive for ten minutes, some slow and some killed. Returns the longest wait, in vectors of others.
fn simulate(seed: u64, is_conditional: bool) -> Result<usize, String> {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut random = move |limit: i64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        i64::try_from(state >> 33).unwrap_or(0) % limit
    };
    let mut status = VectorTemplateStatus::default();
    let (mut active, mut published) = (BTreeSet::new(), BTreeSet::new());
    let mut rollout: Option<(i64, BTreeSet<u64>)> = None;
    let (mut jobs, mut started, mut longest) = (Vec::<Job>::new(), 0, 0);
    for tick in 0..20_000 {
        // A busy team: a job arrives as soon as there are fewer than eight.
        if tick < 6_000 && jobs.len() < 8 {
            started += 1;
            let work = if random(8) == 0 { 100 } else { 2 + random(10) };
            jobs.push(Job {
                number: started,
                turn: Turn::new(&started.to_string()),
                due: tick,
                work,
                composing: None,
                overtaken: 0,
            });
        }
        jobs.retain(|_| random(6_000) != 0);
        if let Some((_, images)) = rollout.take_if(|(end, _)| *end <= tick) {
            active = if images.iter().any(|number| number % 5 == 0) { active } else { images };
        }
        let now = Timestamp::UNIX_EPOCH + SignedDuration::from_millis(tick * 100);
        let mut ended = None;
        for job in jobs.iter_mut().filter(|job| job.due <= tick) {
            job.due = tick + 2 + random(8);
            if let Some((latest, images)) = job.composing.take() {
                let latest = if is_conditional { latest } else { status.latest().to_owned() };
                if let Some(next) =
                    job.turn.publication(&status, &latest, &origin(&job.number.to_string(), "", "", None))
                {
                    (status, rollout, ended) = (next, Some((tick + 20 + random(60), images)), Some(job.number));
                    break;
                }
            }
            match job.turn.next(&status, rollout.is_none(), now) {
                Move::Go => {
                    job.composing =
                        Some((status.latest().to_owned(), active.iter().copied().chain([job.number]).collect()));
                    job.due = tick + job.work;
                }
                Move::Queue(queue) => status.waiting = queue,
                Move::Wait(_) => {}
            }
        }
        if let Some(number) = ended {
            published.insert(number);
            jobs.retain(|job| job.number != number);
            for job in &mut jobs {
                job.overtaken += 1;
            }
            longest = jobs.iter().map(|job| job.overtaken).fold(longest, usize::max);
        }
    }
    published.retain(|number| number % 5 != 0);
    match (jobs.len(), published.symmetric_difference(&active).next()) {
        (0, None) if published.len() > 30 => Ok(longest),
        (waiting, image) => Err(format!("seed {seed}: {waiting} jobs wait, and the image {image:?} is lost or broken")),
    }
}

#[test]
fn d152_no_update_is_lost_and_no_push_starves() {
    for seed in 0..40 {
        // Seven are ahead of a job, and a slow one is passed a few times before the others wait long enough for it.
        let longest = simulate(seed, true).unwrap_or_else(|why| panic!("{why}"));
        assert!(longest <= 14, "seed {seed}: a job has waited for {longest} others");
    }
    assert!((0..5).any(|seed| simulate(seed, false).is_err()), "the check cannot fail");
}
