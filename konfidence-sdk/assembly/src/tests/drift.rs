//! What counts as drift, and what is done about a published vector that the record does not describe.

use konfidence_types::annotation::{ASSEMBLE, ASSEMBLY};

use super::world::*;
use crate::AssemblySettings;

#[test]
fn a12_a19_a89_each_change_gives_one_more_vector() {
    type Change<'a> = &'a dyn Fn(&mut World);
    let mut world = World::published();
    let same = |world: &mut World, merge| world.change("dev", json!({"spec": merge}));
    world.push("web:1.0.0", "web 1");
    world.push("web:1.0.0-same", "web 1");
    let changes: [(Change<'_>, usize); 9] = [
        (&|world| same(world, json!({"components": components(&["cart:latest", "web:latest", "web:latest"])})), 1),
        (&|world| same(world, json!({"uploadTarget": format!("https://{TARGET}")})), 1),
        (&|world| same(world, json!({"components": components(&["web:1.0.0"])})), 2),
        (&|world| same(world, json!({"components": components(&["web:=1.0.0"])})), 2),
        (&|world| _ = world.push("web:1.0.0", "rebuilt"), 3),
        (&|world| _ = world.push("web:1.0.0", "web 1"), 4),
        (&|world| same(world, json!({"vectorConfig": {"features": {"newCart": true}}})), 5),
        (&|world| world.annotate("dev", ASSEMBLE, Some("again")), 6),
        (&|world| world.annotate("dev", ASSEMBLE, None), 6),
    ];
    for (step, (change, vectors)) in changes.into_iter().enumerate() {
        change(&mut world);
        world.wait(70);
        assert_eq!(world.vectors(), vectors, "step {step}");
    }
    same(&mut world, json!({"uploadTarget": "other.example/vector"}));
    assert!(world.status("dev")["latestVector"].as_str().unwrap().starts_with("other.example/vector:"));
    assert_eq!((world.vectors(), world.count(Verb::DeleteManifest)), (6, 0));
}

#[test]
fn a20_a_vector_of_another_writer_stays_if_it_is_current() {
    let like = World::published().vector("dev");
    for (latest, is_kept) in
        [("vector:1.0.0", true), ("elsewhere:1.0.0", false), ("vector:gone", false), ("vector:image", false)]
    {
        let mut world = World::new();
        world.plant("r.example/shop/vector:1.0.0", &like);
        world.plant("r.example/shop/elsewhere:1.0.0", &like);
        world.push("vector:image", "no vector");
        world.create("dev", &json!({"status": {"latestVector": format!("r.example/shop/{latest}")}}));
        world.wait(2);
        assert_eq!(world.ready("dev") == "NoDriftDetected: 1.0.0 is up to date", is_kept, "{latest}");
        assert_eq!(world.reasons(), if is_kept { vec![] } else { vec!["VectorCreated"] }, "{latest}");
    }
}

#[test]
fn a1_a_record_that_does_not_parse_counts_as_absent() {
    let mut world = World::published();
    world.annotate("dev", ASSEMBLY, Some(r#"{"reserved": 7}"#));
    world.wait(3600);
    assert_eq!((world.reasons(), world.vectors(), world.recorded.writes().len()), (vec!["RecordUnreadable"], 1, 0));
}

#[test]
fn a90_a_damaged_vector_is_replaced() {
    type Damage = fn(&World);
    let damages: [(Damage, &str); 3] = [
        (|world| world.registry.remove_tag(&repository(TARGET), FIRST), "VectorMissing"),
        (|world| _ = world.push(&format!("vector:{FIRST}"), "no vector"), "VectorOverwritten"),
        (|world| _ = world.plant(&format!("{TARGET}:{FIRST}"), &world.vector("dev")), "VectorOverwritten"),
    ];
    for (damage, event) in damages {
        let mut world = World::published();
        damage(&world);
        world.wait(670);
        assert_eq!(world.reasons(), [event, "VectorCreated"]);
        assert_eq!(world.versions("dev"), ["cart:latest", "web:latest"]);
    }
}

#[test]
fn a40_a_restart_writes_nothing() {
    let mut world = World::published();
    world.restart(AssemblySettings::default());
    world.wait(3600);
    assert!(world.recorded.writes().is_empty() && world.reasons().is_empty());
}

#[test]
fn a109_an_older_answer_does_not_undo_another_process() {
    let mut world = World::published();
    let paused = world.process.take();
    let web = world.push("web:latest", "web 2");
    world.restart(AssemblySettings::default());
    world.run();
    world.process = paused;
    world.wait(1);
    assert_eq!((world.digest("dev", "web"), world.vectors()), (web, 2));
}
