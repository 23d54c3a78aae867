//! Konfidence on real pods. The tests of this file start a node, and run the tests of a module inside it.
//!
//! To work on one of those, keep a node up: `tests/README.md` has the commands.

#![allow(clippy::unwrap_used, clippy::panic, reason = "what fails in a helper fails its test")]

mod applications;
mod clients;
mod clusters;
mod edits;
mod flux;
mod forecast;
mod git;
mod guide;
mod hosts;
mod image;
mod incidents;
mod install;
mod killer;
mod neighbours;
mod project;
mod rollouts;
mod sequences;
mod shell;
mod source_gate;
mod stand_in;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::{env, fs};

use real_node::{Lifetime, Node};

/// Declares the tests that start nodes, and lists their filters in `FILTERS`. Each list in brackets gets a node of its own.
///
/// A word `NAME=VALUE` in a filter sets that variable for the tests, unless the user has set it.
macro_rules! scenarios {
    ($($(#[$attribute:meta])+ $name:ident: $([$($filter:literal),+ $(,)?]),+;)+) => {
        $(
            #[test]
            $(#[$attribute])+
            fn $name() {
                $(on_a_node(&[$($filter),+]);)+
            }
        )+
        const FILTERS: &[&str] = &[$($($($filter),+),+),+];
    };
}

scenarios! {
    #[ignore = "needs root; `cargo xtask test --pods` runs it"]
    a_release_reaches_real_pods: ["applications::a_new_user"];

    /// A template, hooks, edits and a release side by side share one installation. An agent needs a cluster without one.
    #[ignore = "needs root; `cargo xtask test --only pods` runs it"]
    each_way_of_releasing_works_on_real_pods:
        [
            "guide::the_first_commands_install_two_replicas",
            "flux::a_new_chart applications::side_by_side::users_move applications::hooks::",
            "edits::two_edits",
        ],
        ["clusters::guide::an_agent_releases"];

    #[ignore = "needs root; `cargo xtask test --cluster` runs it"]
    the_chain_runs_on_real_pods: [
        "applications::a_ applications::tenant::",
        "applications::the_applications_outlast_konfidence",
        "flux:: rollouts::a_",
        "guide::the_last_commands_remove_everything",
    ];

    #[ignore = "needs root; `cargo xtask test --cluster` runs it"]
    the_source_gate_holds_on_real_pods: ["source_gate::"];

    #[ignore = "needs root; `cargo xtask test --only gateways` runs it"]
    stages_share_a_gateway_on_real_pods: ["hosts::"];

    #[ignore = "needs root; `cargo xtask test --only side-by-side` runs it"]
    applications_run_side_by_side_on_real_pods: ["applications::side_by_side::a_"], ["applications::detach::"];

    #[ignore = "needs root; `cargo xtask test --only edits/charts` runs it"]
    edits_of_charts_cost_no_data_on_real_pods: ["KONFIDENCE_EDITS=/chart/ edits::no_edit"];

    #[ignore = "needs root; `cargo xtask test --only edits/manifests` runs it"]
    edits_of_manifests_cost_no_data_on_real_pods: ["KONFIDENCE_EDITS=/manifests/ edits::no_edit"];

    #[ignore = "needs root; `cargo xtask test --only sequences/first` runs it"]
    the_first_sequences_hold_on_real_pods: ["KONFIDENCE_SEEDS=0..30 sequences::each_step"];

    #[ignore = "needs root; `cargo xtask test --only sequences/last` runs it"]
    the_last_sequences_hold_on_real_pods: ["KONFIDENCE_SEEDS=30..60 sequences::each_step"];

    #[ignore = "needs root; `cargo xtask test --only sequences/plain` runs it"]
    the_plain_tools_fail_sequences_on_real_pods: ["sequences::the_plain_tools"];

    #[ignore = "needs root; `cargo xtask test --only incidents` runs it"]
    incidents_end_on_real_pods: ["incidents::a_", "incidents::the_registry", "incidents::the_uninstall"];

    #[ignore = "needs root; `cargo xtask test --only clusters/outages` runs it"]
    agents_outlast_outages_on_real_pods: ["clusters::outages::"], ["clusters::protection::prod_"];

    #[ignore = "needs root; `cargo xtask test --only clusters/guide` runs it"]
    agents_follow_the_guide_on_real_pods: ["clusters::guide::a_new_user"], ["clusters::guide::an_adoption"];

    #[ignore = "needs root; `cargo xtask test --only install` runs it"]
    five_commands_reach_prod_on_real_pods: ["install::five_commands", "install::a_release"];

    #[ignore = "needs root; `cargo xtask test --only services` runs it"]
    services_push_their_images_on_real_pods: ["applications::services::"];

    #[ignore = "needs root; `cargo xtask test --only neighbours` runs it"]
    applications_share_a_namespace_on_real_pods: ["neighbours::two_projects"], ["clusters::neighbours::"];
    #[ignore = "needs root; `cargo xtask test --only forecast` runs it"]
    predictions_come_true_on_real_pods: ["forecast::appliers::", "forecast::corpus::"];

    #[ignore = "needs root; `cargo xtask test --only git/guide` runs it"]
    the_guide_to_git_works_on_real_pods: ["git::teams_follow"];

    #[ignore = "needs root; `cargo xtask test --only git/defaults` runs it"]
    the_defaults_of_git_hold_on_real_pods: ["git::the_defaults"];

    #[ignore = "needs root; `cargo xtask test --only git/canaries` runs it"]
    canaries_are_judged_on_real_pods: ["git::canaries_"];

    #[ignore = "needs root; `cargo xtask test --only git/repositories` runs it"]
    whole_repositories_reach_real_pods: ["git::repositories_are"];

    #[ignore = "needs root; `cargo xtask test --only git/releases` runs it"]
    commits_reach_real_pods: ["git::teams_release"];

    #[ignore = "needs root; `cargo xtask test --only git/argocd` runs it"]
    verdicts_with_argo_cd_hold_on_real_pods: ["git::releases_with_argo_cd"];

    #[ignore = "needs root; `cargo xtask test --only git/flux` runs it"]
    verdicts_with_flux_hold_on_real_pods: ["git::releases_with_flux"];

    #[ignore = "needs root; `cargo xtask test --only flux` runs it"]
    the_stand_in_behaves_as_flux: ["stand_in::"];

    #[ignore = "needs root and the image; `cargo xtask test --only image` runs it"]
    the_image_runs_on_real_pods: ["image::"];

    #[ignore = "needs root; `cargo xtask test --only kills` runs it"]
    rollouts_survive_kills_on_real_pods: ["rollouts::they_end"], ["applications::side_by_side::it_ends"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_time_of_a_rollback: ["rollouts::measure"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_time_of_a_rollback_without_the_hub: ["clusters::protection::measure"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_times_of_a_push: ["applications::figures::measure_pushes_of"], ["applications::figures::measure_responses"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_times_side_by_side: ["applications::figures::measure_side_by_side"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_time_against_a_baseline: ["applications::figures::measure_against"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_time_of_an_abort: ["sequences::figures::measure"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_time_to_a_first_release: ["install::measure"];

    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_times_of_services: ["applications::figures::measure_services"];
    #[ignore = "a benchmark that needs root; tests/bench/README.md has the command"]
    the_time_and_cost_of_neighbours: ["neighbours::figures::measure"];
}

/// Returns the folder of the profile that has built this test, in which cargo puts the programs.
fn built_programs() -> std::path::PathBuf {
    env::current_exe().unwrap().ancestors().find(|folder| folder.join(".cargo-lock").exists()).unwrap().to_owned()
}

/// A test that no filter selects would never run, and a filter that selects nothing would hide a test that was renamed.
#[test]
fn every_test_of_a_module_is_in_a_scenario() {
    let listed = Command::new(env::current_exe().unwrap()).args(["--list", "--ignored", "--format=terse"]).output();
    let listed = String::from_utf8(listed.unwrap().stdout).unwrap();
    let names = listed.lines().filter_map(|line| line.strip_suffix(": test"));
    let of_modules: Vec<_> = names.filter(|name| name.contains("::")).collect();
    let filters: Vec<_> =
        FILTERS.iter().flat_map(|filters| filters.split(' ')).filter(|word| !word.contains('=')).collect();
    for name in &of_modules {
        assert!(filters.iter().any(|filter| name.contains(filter)), "no scenario runs {name}");
    }
    for filter in filters {
        assert!(of_modules.iter().any(|name| name.contains(filter)), "{filter} selects no test");
    }
}

/// Runs the tests that each filter selects, side by side, and checks that the node leaves the machine as it was.
fn on_a_node(filters: &[&str]) {
    let (folder, before) = (node_folder(), settings_of_the_machine());
    if filters.iter().any(|filter| filter.starts_with("git::")) {
        // The node cannot fetch them.
        git::programs();
    }
    if filters.contains(&"git::canaries_") {
        real_apiserver::canaries::build().unwrap();
    }
    let node = Node::up(&folder, Lifetime::Supervised).unwrap();
    let this = env::current_exe().unwrap();
    node.equip(&built_programs(), &[]).unwrap();
    for filter in filters {
        let mut tests = node.command(&this);
        for word in filter.split(' ') {
            match word.split_once('=') {
                Some((name, value)) => tests.env(name, env::var_os(name).unwrap_or(value.into())),
                None => tests.arg(word),
            };
        }
        let output = tests.args(["--ignored", "--show-output", "--test-threads=12"]).output().unwrap();
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        eprintln!("{printed}");
        assert!(
            output.status.success() && !printed.contains(" 0 passed"),
            "the node's logs stay in {}",
            folder.display()
        );
    }

    let inside = node.command("ip").args(["-oneline", "link"]).output().unwrap();
    let links = String::from_utf8(inside.stdout).unwrap();
    assert!(links.contains("node0@node1"), "the default route's link ends in the node: {links}");
    assert_eq!(settings_of_the_machine(), before);
    let cgroups = |process: &u32| {
        let cgroups = fs::read_to_string(format!("/proc/{process}/cgroup")).ok()?;
        // A zombie has no command line, and version 1 of cgroups shows it in the root.
        let command = fs::read(format!("/proc/{process}/cmdline")).ok()?;
        (!command.is_empty()).then_some(cgroups)
    };
    let processes = node.processes().unwrap();
    let in_use: BTreeSet<_> = processes().iter().filter_map(cgroups).collect();
    assert_eq!(in_use, [cgroups(&std::process::id()).unwrap()].into());

    drop(node);
    assert_eq!(processes(), [0; 0], "a process has outlived the node");
    Node::down(&folder).unwrap();
    assert!(!fs::read_to_string("/proc/mounts").unwrap().contains(folder.to_str().unwrap()));
}

/// Returns a new folder for each node, because the scenarios of one part run side by side in one process.
fn node_folder() -> PathBuf {
    static NODES: AtomicU32 = AtomicU32::new(0);
    env::temp_dir().join(format!("konfidence-node-{}-{}", std::process::id(), NODES.fetch_add(1, Ordering::Relaxed)))
}

/// Returns the sysctls that a kubelet or a kube-proxy sets when it may, and the machine's cgroups and interfaces.
fn settings_of_the_machine() -> String {
    let script = "cd /proc/sys
        grep -H . vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_max* \
            net/ipv4/ip_forward net/netfilter/nf_conntrack_max
        find /sys/fs/cgroup -name 'kubepods*' -o -name 'k8s.io'
        ls /sys/class/net";
    String::from_utf8(Command::new("sh").args(["-c", script]).output().unwrap().stdout).unwrap()
}
