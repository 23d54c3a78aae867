//! Failures of registries and Secrets: what is reported, when, and how it ends.

use std::time::Duration;

use konfidence_sdk_core::registry::memory::Fault;
use konfidence_sdk_core::registry::{Credential, Outage, RegistryError};
use konfidence_types::annotation::REFRESH;

use super::world::*;

fn login(password: &str) -> String {
    json!({"auths": {HOST: {"username": "ci", "password": password}}}).to_string()
}

fn with_login() -> Value {
    json!({"credentials": {"ocm": {"refs": [{"name": "login"}]}}})
}

fn private() -> World {
    let world = World::new();
    world.registry.configure(HOST, |host| {
        (host.writers, host.readers) =
            (vec![Credential::password("ci", "rye")], vec![Credential::password("ci", "oat")]);
    });
    world
}

#[test]
fn a41_one_failure_is_not_reported() {
    for verb in [Verb::HeadManifest, Verb::PutManifest] {
        let mut world = World::new();
        world.registry.fail_next(Some(verb), Fault::AnswerLost);
        world.template("dev", json!({}));
        assert_eq!(world.ready("dev"), "");
        world.wait(1);
        assert_eq!((world.ready("dev").starts_with("Vector"), world.reasons().len(), world.vectors()), (true, 1, 1));
    }
}

/// A42, A88, C3
#[test]
fn a_lasting_failure_is_one_write_and_so_is_its_end() {
    let cases = [
        (RegistryError::unavailable(Outage::Dns), "Unknown", "RegistryUnavailable: r.example: dns"),
        (
            RegistryError::RateLimited { retry_after: Duration::from_secs(5) },
            "Unknown",
            "RateLimited: r.example limits requests (429)",
        ),
        (
            RegistryError::Certificate { why: "has expired".into() },
            "False",
            "CertificateInvalid: r.example: certificate has expired",
        ),
        (RegistryError::Forbidden, "False", "Unauthorized: r.example refused pull of shop/web (403) anonymously"),
    ];
    for (error, status, ready) in cases {
        let mut world = World::new();
        world.template("dev", json!({"components": components(&["web:latest"])}));
        world.forget();
        world.registry.configure(HOST, |host| host.outage = Some(error));
        world.wait(500);
        assert_eq!(
            (world.ready("dev"), &world.status("dev")["conditions"][0]["status"]),
            (ready.into(), &json!(status))
        );
        world.registry.configure(HOST, |host| host.outage = None);
        world.wait(70);
        assert_eq!(world.ready("dev"), format!("NoDriftDetected: {FIRST} is up to date"));
        assert_eq!((world.reasons(), world.recorded.writes().len()), (vec!["AssemblyFailed", "AssemblyRecovered"], 2));
    }
}

#[test]
fn a41_a45_a_long_pause_is_reported_at_once_and_kept() {
    let mut world = World::new();
    let pause = RegistryError::RateLimited { retry_after: Duration::from_mins(15) };
    world.registry.configure(HOST, |host| host.outage = Some(pause));
    world.template("dev", json!({}));
    assert_eq!(world.ready("dev"), "RateLimited: r.example limits requests (429) (and 1 more)");
    world.forget();
    world.wait(899);
    assert!(world.registry.take_requests().is_empty());
}

#[test]
fn a13_nothing_is_assembled_while_one_component_fails() {
    let mut world = World::published();
    world.push("web:latest", "web 2");
    world.change("dev", json!({"spec": {"components": components(&["web:latest", "cart:2", "db:1"])}}));
    world.wait(300);
    assert_eq!(world.ready("dev"), "TagNotFound: r.example/shop/cart:2: not found (404) (and 1 more)");
    assert_eq!((world.version("dev"), world.vectors()), (FIRST.into(), 1));
}

#[test]
fn a42_a62_a_secret_is_read_again_until_it_works() {
    let mut world = private();
    world.template("dev", with_login());
    assert_eq!(world.ready("dev"), r#"SecretNotFound: Secret "login" does not exist"#);
    let steps = [
        ("{".to_owned(), r#"SecretInvalid: Secret "login": .dockerconfigjson"#),
        (login("spelt"), r#"Unauthorized: r.example refused pull of shop/web (401) with Secret "login" (and 1 more)"#),
        (login("oat"), r#"Unauthorized: r.example refused push of shop/vector (403) with Secret "login""#),
        (login("rye"), "VectorCreated"),
    ];
    for (content, expected) in steps {
        world.secret("login", ".dockerconfigjson", &content);
        world.wait(62);
        assert!(world.ready("dev").starts_with(expected), "{}", world.ready("dev"));
    }
}

#[test]
fn a41_a62_a_rotated_password_is_no_failure() {
    let mut world = private();
    world.secret("login", ".dockerconfigjson", &login("rye"));
    world.template("dev", with_login());
    world.forget();
    let reads = |world: &World| world.recorded.take().iter().filter(|it| it.kind == "Secret").count();
    world.wait(1200);
    assert_eq!(reads(&world), 2);
    world.annotate("dev", REFRESH, Some("now"));
    assert_eq!(reads(&world), 1);

    world.registry.configure(HOST, |host| host.writers = vec![Credential::password("ci", "spelt")]);
    world.secret("login", ".dockerconfigjson", &login("spelt"));
    let web = world.push("web:latest", "web 2");
    world.wait(70);
    assert_eq!((world.reasons(), world.digest("dev", "web")), (vec!["VectorCreated"], web));
}

#[test]
fn a24_a_target_that_cannot_be_listed_is_pushed_to() {
    let mut world = private();
    world.push("open.example/web:1", "web");
    world.template("dev", json!({"components": components(&["open.example/web:1"])}));
    world.wait(1);
    assert_eq!(world.ready("dev"), "Unauthorized: r.example refused push of shop/vector (401) anonymously");
}

#[test]
fn a14_an_answer_to_one_credential_serves_no_other() {
    let mut world = private();
    world.secret("login", ".dockerconfigjson", &login("rye"));
    let pinned = components(&[&format!("web@{}", world.push("web:latest", "web 1"))]);
    world.template("dev", json!({"components": pinned, "credentials": with_login()["credentials"]}));
    world.template("other/dev", json!({"components": pinned, "uploadTarget": "open.example/vector"}));
    world.wait(1);
    assert_eq!(world.ready("other/dev"), "Unauthorized: r.example refused pull of shop/web (401) anonymously");
}

#[test]
fn a112_a_replaced_condition_is_restored_after_a_pause() {
    let mut world = World::new();
    world.template("dev", json!({"suspend": true}));
    world.change("dev", json!({"status": {"conditions": null}}));
    world.wait(9);
    assert_eq!(world.ready("dev"), "");
    world.wait(1);
    assert_eq!(world.ready("dev"), "Suspended: suspended");
}
