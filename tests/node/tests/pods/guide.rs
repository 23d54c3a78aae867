//! The commands of `docs/routing/guide.md`.

use std::sync::LazyLock;

use crate::shell::{attempt, run};

const PAGE: &str = include_str!("../../../../docs/routing/guide.md");

/// Returns the blocks in `language` of the section whose heading begins with `heading`.
pub(crate) fn blocks(heading: &str, language: &str) -> Vec<&'static str> {
    blocks_of(PAGE, heading, language)
}

/// Does the same for another page.
pub(crate) fn blocks_of(page: &'static str, heading: &str, language: &str) -> Vec<&'static str> {
    let of_level = |level: &str| page.split(level).find(|section| section.starts_with(heading));
    let section = of_level("\n## ").or_else(|| of_level("\n### ")?.split("\n## ").next()).unwrap();
    let blocks = section.split("```").skip(1).step_by(2);
    blocks.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// Returns the commands of a section, for a shell that knows the guide's function.
pub(crate) fn commands(heading: &str) -> String {
    [blocks("1.", "sh")[0], &blocks(heading, "sh").concat()].concat()
}

/// Installs Konfidence, once for all tests.
pub(crate) fn install() {
    static INSTALLED: LazyLock<Result<String, String>> = LazyLock::new(|| {
        let install = commands("1.").replace("--wait", &format!("--wait --set {}", crate::rollouts::VALUES));
        attempt(&format!("kubectl get namespace konfidence-system || {{\n{install}}}"))
    });
    INSTALLED.as_ref().unwrap();
}

/// The tests of applications use this installation too, if it exists before they begin.
#[test]
#[ignore = "runs on a node, before the tests that share its installation"]
fn the_first_commands_install_two_replicas() {
    install();
    let ready =
        "kubectl -n konfidence-system get deployment konfidence-controllers -o jsonpath={.status.readyReplicas}";
    assert_eq!(run(ready), "2");
}

#[test]
#[ignore = "runs on a node, after the tests of `flux`"]
fn the_last_commands_remove_everything() {
    run(&commands("Go on, or remove"));
    assert_eq!(run("kubectl get namespaces shop shop-lab konfidence-system --ignore-not-found"), "");
}
