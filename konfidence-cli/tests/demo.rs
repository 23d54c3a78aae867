//! The demo, and the example that it saves.

use std::process::Command;

use crate::support::{Dev, TIMEOUT, eventually, folder, konfidence, run, three_stages};

/// Parts of the output, in their order.
const STORY: [&str; 21] = [
    "Simulated: the deployer",
    "takes PostgreSQL from 16.4 to 17.2",
    "/bakery/recipes:2.0.5",
    "Changed recipes 2.0.4 2.0.5",
    "waits for approval: konfidence approve test-to-eu-2",
    "prices 1.8.2, recipes 2.0.4",
    "test-to-eu-2 approved by anna",
    "prices 1.8.2, recipes 2.0.5",
    "1 missing",
    "check errors failed at 10% of the traffic",
    "prices 1.8.2, recipes 2.0.5",
    "after storefront-staging + 5s",
    "prod was promoted",
    "Verified Verified",
    "4/20 upgraded",
    "waiting for approval",
    "anna",
    "Completed, 20/20 upgraded",
    "dev/search: build 1.1.0-broken (bot) prod/cart: promote cart 1.1.0 (Konfidence)",
    "What to try next",
    " demo --serve",
];

#[test]
fn the_demo_shows_every_domain_and_its_hints_work() {
    let work = folder();
    // Without a PATH, only the system's own git is found. The proxy cannot be reached, and no request may go through it.
    let mut demo = konfidence();
    demo.env_clear().env("KONFIDENCE_REGISTRIES", "registry.example");
    let ended = run(demo.env("HTTP_PROXY", "http://127.0.0.1:0").current_dir(&work).args(["demo", "--pace", "0"]));
    assert_eq!(ended.stderr, "");
    let output = ended.ok();
    let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
    STORY.iter().fold(&*words, |rest, part| rest.split_once(part).unwrap_or_else(|| panic!("{part}: {output}")).1);
    let soak = words.split("prod was promoted ").nth(1).and_then(|rest| rest.split(' ').next()?.parse::<u32>().ok());
    assert!(soak >= Some(5), "{output}");
    assert!(output.lines().count() <= 145, "it no longer fits two screens: {output}");
    assert_eq!(std::fs::read_dir(&work).expect("a folder").count(), 0);

    let hints = output.lines().map(str::trim).filter(|line| line.contains(env!("CARGO_BIN_EXE_konfidence")));
    let [_, save, serve, publish, status] = hints.collect::<Vec<_>>()[..] else { panic!("{output}") };
    let shell = |line: &str| run(Command::new("sh").args(["-c", line]).current_dir(&work));
    shell(save).ok();
    shell(save).fails(1, &["1-project.yaml", "already exists"]);
    // The server of the test has a free port, and a folder of its own for the kubeconfig.
    assert!(serve.ends_with(" dev --apply bakery --kubeconfig dev.kubeconfig"), "{serve}");
    let dev = Dev::start(&["--apply", &work.join("bakery").display().to_string()]);
    std::fs::copy(dev.folder.join("kubeconfig"), work.join("dev.kubeconfig")).expect("a kubeconfig");
    shell(publish).ok();
    eventually("test waits", || shell(status).ok().contains("lab/test: 1.0.0 waits for approval"));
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
