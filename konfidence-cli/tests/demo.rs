//! The demo and its example, whose flow goes from the first vector to the clean-up.

mod support;

use support::{Dev, TIMEOUT, eventually, folder, konfidence, run, three_stages};

#[test]
fn the_demo_succeeds() {
    let output = run(konfidence().args(["demo", "--pace", "0"])).ok();
    for chapter in 1..=10 {
        assert!(output.contains(&format!("\n{chapter}. ")), "chapter {chapter}: {output}");
    }
    assert!(output.contains("ok: three candidates wait for stage test"), "{output}");
    assert!(output.contains("its start supersedes dev-to-test-1, dev-to-test-2"), "{output}");
    assert!(output.contains("to Stage lab/test (does not exist)"), "{output}");
    // Every chapter shows a command.
    for chapter in output.split("\n\n").filter(|part| part.starts_with(|first: char| first.is_ascii_digit())) {
        assert!(chapter.contains("\n   $ "), "{chapter}");
    }
    let (_, end) = output.split_once("All 10 chapters ended as they should.").expect("an end");
    assert!(end.contains("Seen: ") && end.contains("konfidence demo --save bakery\n"), "{end}");
    assert!(!output.contains("examples/"), "a hint needs a checkout: {output}");
    assert!(output.contains("error: promotion bakery/dev-to-test-2 is already Succeeded"), "{output}");
}

#[test]
fn the_saved_manifests_are_served_and_never_replaced() {
    let saved = folder().join("bakery").display().to_string();
    let save = || run(konfidence().args(["demo", "--save", &saved]));
    save().ok();
    assert!(Dev::start(&["--apply", &saved]).konfidence(&["get", "configs"]).ok().contains("test-to-prod"));
    save().fails(1, &["1-project.yaml", "already exists"]);
}

/// P47
#[test]
fn kubectl_describe_shows_the_events_of_a_promotion() {
    let dev = Dev::with_three_stages();
    dev.publish("1.0.0");
    dev.until_promotion_is("dev-to-test-1", "Waiting");
    dev.kubectl(&["delete", "stage", "test", "-n", "bakery-lab", TIMEOUT]).ok();
    dev.konfidence(&["approve", "dev-to-test-1"]).ok();
    dev.until_promotion_is("dev-to-test-1", "Blocked");
    dev.kubectl(&["apply", "-f", &format!("{}/2-stages.yaml", three_stages())]).ok();
    dev.until_promotion_is("dev-to-test-1", "Succeeded");
    eventually("the events of dev-to-test-1 are posted", || {
        let described = dev.kubectl(&["describe", "vp", "dev-to-test-1", "-n", "bakery"]).ok();
        ["PromotionApproved", "PromotionBlocked", "PromotionSucceeded"].iter().all(|reason| described.contains(reason))
    });
    assert_eq!(dev.stderr(), "", "the server logs no error");
}

#[test]
fn the_example_is_applied_by_kubectl_alone() {
    let dev = Dev::start(&[]);
    let folder = three_stages();
    dev.kubectl(&["apply", "-f", &format!("{folder}/1-project.yaml")]).ok();
    dev.kubectl(&["wait", "-n", "bakery", "--for=condition=Ready", "landscape", "--all", TIMEOUT]).ok();
    dev.kubectl(&["apply", "-f", &folder]).ok();
    dev.kubectl(&["wait", "-n", "bakery", "--for=condition=Ready", "vpc", "--all", TIMEOUT]).ok();
    let table = dev.kubectl(&["get", "vpc", "-n", "bakery"]).ok();
    assert_eq!(table.lines().count(), 4, "{table}");
    assert!(table.starts_with("NAME"), "{table}");
}
