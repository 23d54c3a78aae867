//! When registries are asked, how often, and what templates share.

use konfidence_sdk_core::clock::Clock;
use konfidence_sdk_core::store;
use konfidence_types::annotation::REFRESH;

use super::world::*;
use crate::Hint;

fn heads(world: &World, path: &str) -> usize {
    world
        .registry
        .take_requests()
        .iter()
        .filter(|it| it.verb == Verb::HeadManifest && it.repository.path() == path)
        .count()
}

/// A8, A14, A48, C1
#[test]
fn templates_share_one_check_at_the_shortest_interval() {
    let mut world = World::new();
    let pinned = format!("cart@{}", world.push("cart:latest", "cart 1"));
    for (name, interval) in [("a", "10m"), ("b", "1s"), ("other/c", "1m")] {
        world
            .template(name, json!({"reconcileInterval": interval, "components": components(&["web:latest", &pinned])}));
    }
    world.forget();
    world.wait(1000);
    let requests = world.registry.take_requests();
    let of_web = requests.iter().filter(|it| it.repository.path() == "shop/web").count();
    assert!((90..=111).contains(&of_web), "{of_web}");
    assert!(requests.iter().all(|it| it.verb == Verb::HeadManifest) && requests.len() == of_web + 3);
    assert!(world.recorded.writes().is_empty());

    world.delete("b");
    world.wait(600);
    assert!((9..=11).contains(&heads(&world, "shop/web")));
    let web = world.push("web:latest", "web 2");
    world.wait(66);
    assert_eq!([world.digest("a", "web"), world.digest("other/c", "web")], [web; 2]);
}

#[test]
fn c2_c5_a_changed_tag_costs_little_and_wakes_its_users() {
    let mut world = World::published();
    for n in 0..20 {
        world.template(&format!("t{n}"), json!({"components": components(&["cart:latest"])}));
    }
    world.clock.advance(jiff::SignedDuration::from_secs(1));
    world.push("web:latest", "web 2");
    world.forget();
    world.assembly().notify(&Hint::parse(HOST, br#"{"repository": "shop/web"}"#));
    world.run();
    let verbs: Vec<_> = world.registry.take_requests().iter().map(|it| it.verb).collect();
    let (head, put) = (Verb::HeadManifest, Verb::PutManifest);
    assert_eq!(verbs, [head, Verb::GetManifest, Verb::HeadBlob, Verb::PutBlob, head, put, head]);
    assert!(world.recorded.requests().iter().filter(|it| it.verb == store::Verb::Get).all(|it| it.name == "dev"));
}

#[test]
fn a32_a_hanging_registry_delays_only_its_own_templates() {
    let mut world = World::published();
    world.push("slow.example/db:1", "db");
    world.hang(|request| request.repository.host() == "slow.example");
    let begun = world.clock.now();
    world.template("reads", json!({"components": components(&["web:latest", "slow.example/db:1"])}));
    world.template("writes", json!({"uploadTarget": "slow.example/vector"}));
    let web = world.push("web:latest", "web 2");
    world.wait(70);
    assert_eq!(
        (world.digest("dev", "web"), world.ready("reads"), world.ready("writes")),
        (web, String::new(), String::new())
    );
    assert_eq!(world.assembly().oldest_check(), Some(begun));
    world.release();
    assert_eq!([world.digest("reads", "web"), world.digest("writes", "web")], [web; 2]);
}

#[test]
fn a48_a_refresh_checks_all_tags_before_it_assembles() {
    let mut world = World::published();
    world.wait(1);
    let pushed = [world.push("web:latest", "web 2"), world.push("cart:latest", "cart 2")];
    world.hang(|request| request.repository.path() == "shop/cart");
    world.annotate("dev", REFRESH, Some("now"));
    world.release();
    assert_eq!(([world.digest("dev", "web"), world.digest("dev", "cart")], world.vectors()), (pushed, 2));
}

#[test]
fn a51_hints_check_a_tag_four_times_a_second_at_most() {
    let mut world = World::published();
    for _ in 0..100 {
        world.clock.advance(jiff::SignedDuration::from_millis(10));
        world.assembly().notify(&Hint::parse(HOST, b"anything"));
        world.run();
    }
    assert_eq!(heads(&world, "shop/web"), 4);
}

#[test]
fn a51_a_notification_may_arrive_before_its_tag_has_moved() {
    let mut world = World::published();
    world.change("dev", json!({"spec": {"reconcileInterval": "24h"}}));
    let notify = |world: &mut World| {
        world.wait(1);
        world.forget();
        world.assembly().notify(&Hint::parse(HOST, br#"{"repository": "shop/web", "tag": "latest"}"#));
        world.run();
    };
    notify(&mut world);
    let web = world.push("web:latest", "web 2");
    world.clock.advance(jiff::SignedDuration::from_millis(30));
    world.run();
    assert_eq!(world.digest("dev", "web"), web);
    world.wait(60);
    assert_eq!(heads(&world, "shop/web"), 2);

    notify(&mut world);
    world.wait(600);
    assert_eq!(heads(&world, "shop/web"), 5, "a false notification is not followed for ever");
}

#[test]
fn a50_a_notification_names_tags_in_one_of_three_ways() {
    let event = |action, media_type: &str, tag: &str| json!({"events": [{"action": action, "target": {"mediaType": media_type, "repository": "shop/web", "tag": tag}}]});
    let manifest = "application/vnd.oci.image.manifest.v1+json";
    let cases = [
        (json!({"repository": "shop/web", "tag": "latest"}), [true, false, true, false]),
        (json!({"repository": "shop/web"}), [true, true, true, false]),
        (event("push", manifest, "stable"), [false, true, true, false]),
        (event("delete", "", ""), [true, true, true, false]),
        (event("pull", manifest, "latest"), [false; 4]),
        (event("push", "application/octet-stream", ""), [false; 4]),
        (json!({"repository": {"name": "web"}}), [true; 4]),
    ];
    for (body, expected) in cases {
        let hint = Hint::parse("R.example", body.to_string().as_bytes());
        let names = |text: &str| hint.names(&text.parse().unwrap());
        let results =
            ["web:latest", "web:stable", "web:^1", "cart:latest"].map(|it| names(&format!("r.example/shop/{it}")));
        assert_eq!((results, names("far.example/shop/web:latest")), (expected, false), "{body}");
    }
}
