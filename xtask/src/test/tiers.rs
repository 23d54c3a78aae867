//! The table that says when each test runs.
//!
//! | tier | has the tests that |
//! |---|---|
//! | `cargo test` | it runs by itself: those without `#[ignore]` in the targets of the workspace's default members |
//! | a further part | a row gives to that part; the first row that matches a test decides |
//! | CI | are left |
//!
//! So every test has exactly one tier. An ignored test needs a row, because it would otherwise never run.

use super::parts::{Part, Piece};
use crate::workspace::{Package, Target};

/// When a test runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tier {
    CargoTest,
    /// In `.ci/run`, and in every `cargo xtask test`.
    Ci,
    In(Piece),
    /// Another test starts it, and so decides when it runs.
    Inner,
    /// It is a tool in the form of a test, which a person starts to write files, to measure, or to try a host of their own.
    Tool,
}

/// The tests of one binary whose names begin with `prefix`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) package: &'static str,
    /// The name of a program or an integration test, or else `lib` or `example`.
    target: &'static str,
    prefix: &'static str,
    pub(super) tier: Tier,
}

const fn row(package: &'static str, target: &'static str, prefix: &'static str, tier: Tier) -> Row {
    Row { package, target, prefix, tier }
}

const fn part(part: Part) -> Tier {
    Tier::In(part.whole())
}

const fn piece(part: Part, name: &'static str) -> Tier {
    Tier::In(part.piece(name))
}

#[rustfmt::skip]
#[allow(clippy::enum_glob_use, reason = "the table names nearly all parts")]
pub(super) const TIERS: &[Row] = {
    use Part::*;
    use Tier::{Ci, Inner, Tool};
    &[
        // In the SDK, the rows concern only the ignored tests.
        row("konfidence-sdk-core", "lib", "policy::checks::presets::", Ci),
        // CI keeps one short simulation in random worlds of each domain.
        row("konfidence-sdk", "sdk", "releases::faults::g40_g44_g48_hold_in_random_worlds", Ci),
        row("konfidence-sdk", "sdk", "sim::s1_to_s6_p12_p13_p22_hold_in_random_worlds", Ci),
        row("konfidence-sdk", "sdk", "", piece(Simulations, "releases")),
        row("konfidence-sdk-assembly", "lib", "sim::tests::the_invariants_hold_in_random_worlds", Ci),
        row("konfidence-sdk-assembly", "lib", "", piece(Simulations, "domains")),
        row("konfidence-sdk-delivery", "lib", "sim::", Ci),
        row("konfidence-sdk-pipeline", "lib", "sim::tests::the_invariants_hold_in_many", piece(Simulations, "domains")),
        row("konfidence-sdk-pipeline", "lib", "sim::tests::i11_i18", piece(Simulations, "domains")),
        row("konfidence-sdk-pipeline", "lib", "sim::", Ci),
        row("konfidence-sdk-sim", "lib", "tests::landscape::", Ci),
        row("konfidence-sdk-sim", "lib", "tests::upgrade::i10", Ci),
        // `cargo xtask ablation` runs it.
        row("konfidence-sdk-sim", "lib", "tests::ablation::update", Tool),
        row("konfidence-sdk-sim", "lib", "", piece(Simulations, "domains")),
        // These write the data of a release.
        row("konfidence-sdk", "git", "search::released::record", Tool),
        row("konfidence-sdk", "git", "onboarding::released::record", Tool),
        row("konfidence-sdk", "git", "search::long::four_events_are_safe_1", piece(Searches, "four-events-1")),
        row("konfidence-sdk", "git", "search::long::four_events_are_safe_2", piece(Searches, "four-events-2")),
        row("konfidence-sdk", "git", "search::long::four_events_are_safe_3", piece(Searches, "four-events-3")),
        row("konfidence-sdk", "git", "search::long::four_events_are_safe_4", piece(Searches, "four-events-4")),
        row("konfidence-sdk", "git", "search::long::", piece(Searches, "git")),
        // The search through git covers the same rules as these.
        row("konfidence-sdk", "git", "generated::apps::", piece(Simulations, "git")),
        row("konfidence-sdk", "git", "", Ci),

        row("exhaustive", "lib", "", piece(Searches, "promotion")),
        row("exhaustive", "statements", "", piece(Searches, "promotion")),
        row("worlds", "worlds", "", piece(Searches, "promotion")),
        row("bench", "bench", "", part(Benchmarks)),

        // The other tests of its module run it as their child process.
        row("konfidence-registry", "registry", "cloud::pod", Inner),
        // It needs a token for a real host.
        row("konfidence-git", "adapter", "hosts::given_host", Tool),
        row("konfidence-git", "adapter", "hosts::published_description", piece(Git, "hosts")),
        row("konfidence-git", "adapter", "hosts::real_gitea", piece(Git, "hosts")),
        row("konfidence-cli", "cli", "git::a_protected_branch", piece(Git, "hosts")),
        row("konfidence-cli", "cli", "git::an_operator", piece(Git, "operator")),
        row("konfidence-cli", "cli", "git::three_teams", piece(Git, "operator")),

        row("konfidence-sdk-impact", "real", "examples::", Ci),
        row("konfidence-sdk-impact", "real", "generated::f20_helm_4", Ci),
        row("konfidence-sdk-impact", "real", "", part(Forecast)),
        // It reads histories that docs/verification.md says how to render.
        row("konfidence-sdk-application", "impact_corpus", "history::", Tool),
        row("edit-sequences", "simulated", "the_invariants_hold_in_many", piece(Simulations, "edits")),
        row("edit-sequences", "simulated", "incidents::only_a_new_release", piece(Simulations, "edits")),
        row("edit-sequences", "simulated", "each_rule_is_needed", piece(Simulations, "edits")),
        // It writes the data of a release.
        row("edit-sequences", "simulated", "record_each_phase", Tool),

        row("differential", "lib", "", part(Apiserver)),
        row("differential", "differential", "", part(Apiserver)),
        row("konfidence-apiserver", "apiserver", "browser::", part(Apiserver)),
        row("konfidence-apiserver", "apiserver", "limits::", part(Apiserver)),

        // The SDK's tests show the same rules, so CI keeps only the path of one approval and of one upgrade.
        row("e2e", "conformance", "the_store_conforms_on_the_real_server", part(Servers)),
        row("e2e", "promotion", "in_process::p15", Ci),
        row("e2e", "promotion", "real::p15", Ci),
        row("e2e", "promotion", "", part(Servers)),
        row("e2e", "upgrade", "over_tcp::u68_u73", Ci),
        row("e2e", "upgrade", "", part(Servers)),
        row("e2e", "faults", "", part(Crashes)),

        row("konfidence-controllers", "controllers", "routing::", part(Crashes)),
        // These three need no server, and the fourth checks the compatibility with a release.
        row("konfidence-controllers", "controllers", "chart::single::a_single_binary", Ci),
        row("konfidence-controllers", "controllers", "chart::values::", Ci),
        row("konfidence-controllers", "controllers", "chart::workloads::", Ci),
        row("konfidence-controllers", "controllers", "chart::released::", Ci),
        row("konfidence-controllers", "controllers", "chart::", part(Chart)),
        row("konfidence-api", "cluster", "on_a_cluster", part(Console)),

        // `cargo build` builds these three packages, so their manifests keep their tests out of `cargo test`.
        row("konfidence-api", "lib", "", Ci),
        row("konfidence-cli", "konfidence", "", Ci),
        row("konfidence-controllers", "lib", "", Ci),

        row("oci-image", "oci-image", "git::", piece(Git, "hosts")),

        // CI keeps one path through the command for each feature. The other domains have theirs in `commands`, `demo` and `git`.
        row("konfidence-cli", "cli", "commands::application::pushing::the_page", Ci),
        row("konfidence-cli", "cli", "commands::application::entries::", Ci),
        row("konfidence-cli", "cli", "assembly::seed::", Ci),
        row("konfidence-cli", "cli", "routing::r87", Ci),
        row("konfidence-cli", "cli", "pipeline::guide::", Ci),
        row("konfidence-cli", "cli", "upgrade::u98", Ci),
        row("konfidence-cli", "cli", "pipeline::argocd::k80_the_simulated", part(Commands)),
        row("konfidence-cli", "cli", "pipeline::argocd::", part(Argocd)),
        row("konfidence-cli", "cli", "commands::application::admin::", part(Install)),
        row("konfidence-cli", "cli", "commands::application::namespaces::d203", part(Install)),
        row("konfidence-cli", "cli", "commands::application::", part(Commands)),
        // CI keeps the case that reads each stored object of each release.
        row("konfidence-cli", "cli", "released::the_work_of_a_release_continues", part(Commands)),
        row("konfidence-cli", "cli", "assembly::", part(Commands)),
        row("konfidence-cli", "cli", "clock::", part(Commands)),
        row("konfidence-cli", "cli", "dev::", part(Commands)),
        row("konfidence-cli", "cli", "impact::server::", part(Forecast)),
        row("konfidence-cli", "cli", "kinds::", part(Commands)),
        row("konfidence-cli", "cli", "pipeline::", part(Commands)),
        row("konfidence-cli", "cli", "routing::", part(Commands)),
        row("konfidence-cli", "cli", "upgrade::", part(Commands)),
        row("konfidence-cli", "cli", "crash::", part(Crashes)),
        row("konfidence-cli", "cli", "data_dir::", part(Crashes)),
        row("konfidence-cli", "cli", "envoy::", part(Gateways)),
        // It writes the pictures of the book.
        row("konfidence-cli", "cli", "console::pictures::", Tool),
        row("konfidence-cli", "cli", "console::actions::of_two_approvers", Ci),
        row("konfidence-cli", "cli", "console::guards::", Ci),
        row("konfidence-cli", "cli", "console::", part(Console)),

        row("real-node", "pods", "a_release_reaches_real_pods", Tier::In(ON_PODS_IN_CI)),
        row("real-node", "pods", "each_way_of_releasing_works_on_real_pods", piece(Pods, "others")),
        row("real-node", "pods", "the_chain_runs_on_real_pods", part(Cluster)),
        row("real-node", "pods", "the_source_gate_holds_on_real_pods", part(Cluster)),
        row("real-node", "pods", "stages_share_a_gateway_on_real_pods", part(Gateways)),
        row("real-node", "pods", "applications_run_side_by_side_on_real_pods", part(SideBySide)),
        row("real-node", "pods", "edits_of_charts", piece(Edits, "charts")),
        row("real-node", "pods", "edits_of_manifests", piece(Edits, "manifests")),
        row("real-node", "pods", "the_first_sequences", piece(Sequences, "first")),
        row("real-node", "pods", "the_last_sequences", piece(Sequences, "last")),
        row("real-node", "pods", "the_plain_tools_fail", piece(Sequences, "plain")),
        row("real-node", "pods", "agents_outlast_outages", piece(Clusters, "outages")),
        row("real-node", "pods", "agents_follow_the_guide", piece(Clusters, "guide")),
        row("real-node", "pods", "five_commands_reach_prod_on_real_pods", part(Install)),
        row("real-node", "pods", "services_push_their_images_on_real_pods", part(Services)),
        row("real-node", "pods", "applications_share_a_namespace_on_real_pods", part(Neighbours)),
        row("real-node", "pods", "incidents_end_on_real_pods", part(Incidents)),
        row("real-node", "pods", "predictions_come_true_on_real_pods", part(Forecast)),
        row("real-node", "pods", "the_guide_to_git", piece(Git, "guide")),
        row("real-node", "pods", "whole_repositories", piece(Git, "repositories")),
        row("real-node", "pods", "commits_reach_real_pods", piece(Git, "releases")),
        row("real-node", "pods", "verdicts_with_argo_cd", piece(Git, "argocd")),
        row("real-node", "pods", "verdicts_with_flux", piece(Git, "flux")),
        row("real-node", "pods", "the_defaults_of_git", piece(Git, "defaults")),
        row("real-node", "pods", "canaries_are_judged", piece(Git, "canaries")),
        row("real-node", "pods", "the_stand_in_behaves_as_flux", part(Flux)),
        row("real-node", "pods", "the_image_runs_on_real_pods", part(Image)),
        row("real-node", "pods", "rollouts_survive_kills_on_real_pods", part(Kills)),
        // The benchmarks of docs/performance.md.
        row("real-node", "pods", "the_time", Tool),
    ]
};

/// The one release on real pods that CI runs. It needs root, so `cargo xtask test` runs it only on request.
pub(super) const ON_PODS_IN_CI: Piece = Part::Pods.piece("ci");

/// The binary whose modules hold tests that only run inside a node. A test of its own checks that a scenario starts each.
pub(super) const ON_A_NODE: (&str, &str) = ("real-node", "pods");

/// A target that is compiled into a test binary.
#[derive(Clone, Copy)]
pub(super) struct TestTarget<'a> {
    pub(super) package: &'a Package,
    pub(super) target: &'a Target,
}

impl<'a> TestTarget<'a> {
    /// Returns the targets that cargo tests by default, and those with a row that `test = false` keeps out of `cargo test`.
    pub(super) fn all(packages: &'a [Package]) -> impl Iterator<Item = Self> {
        let targets =
            packages.iter().flat_map(|package| package.targets.iter().map(move |target| Self { package, target }));
        targets.filter(|it| it.target.test || (it.package.is_default && it.rows().next().is_some()))
    }

    /// Returns its name in the table.
    pub(super) fn name(&self) -> &'a str {
        match self.target.kind() {
            kind @ ("lib" | "example") => kind,
            _ => &self.target.name,
        }
    }

    /// Returns the flag by which cargo selects it.
    pub(super) fn flag(&self) -> String {
        match self.target.kind() {
            "lib" => "--lib".to_owned(),
            kind => format!("--{kind}={}", self.target.name),
        }
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &'static Row> {
        TIERS.iter().filter(|row| row.package == self.package.name && row.target == self.name())
    }

    fn is_in_cargo_test(&self) -> bool {
        self.package.is_default && self.target.test
    }

    /// Returns whether its binary has to be built for `tier`. CI has the tests without a row, and checks that none of those is ignored.
    pub(super) fn may_have(&self, tier: Tier) -> bool {
        self.rows().any(|row| row.tier == tier) || (tier == Tier::Ci && self.rows().all(|row| !row.prefix.is_empty()))
    }

    pub(super) fn row_of(&self, name: &str, is_ignored: bool) -> Option<&'static Row> {
        if self.is_in_cargo_test() && !is_ignored {
            return None;
        }
        self.rows().find(|row| name.starts_with(row.prefix))
    }

    /// Returns when the test `name` runs, or as an error that it never would.
    pub(super) fn tier_of(&self, name: &str, is_ignored: bool) -> Result<Tier, String> {
        let package = self.package.name.as_str();
        let is_inside_a_node = is_ignored && (package, self.name()) == ON_A_NODE && name.contains("::");
        match self.row_of(name, is_ignored) {
            _ if is_inside_a_node => Ok(Tier::Inner),
            Some(Row { tier: Tier::Inner | Tier::Tool, .. }) if !is_ignored => {
                Err(format!("{name} of {package} has the row of a tool; mark it #[ignore], or correct {}", file!()))
            }
            Some(row) => Ok(row.tier),
            None if is_ignored => {
                Err(format!("{name} of {package} is ignored and belongs to no tier; give it a row in {}", file!()))
            }
            None if self.is_in_cargo_test() => Ok(Tier::CargoTest),
            None => Ok(Tier::Ci),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_test_has_one_tier_or_is_reported() {
        let packages = crate::workspace::packages(&crate::root()).unwrap();
        for (package, target, name, is_ignored, expected) in [
            ("konfidence-types", "lib", "oven::it_bakes", false, Some(Tier::CargoTest)),
            ("konfidence-types", "lib", "oven::it_bakes", true, None),
            ("konfidence-sdk", "git", "oven::it_bakes", false, Some(Tier::CargoTest)),
            ("konfidence-sdk", "git", "generated::apps::it_bakes", true, Some(piece(Part::Simulations, "git"))),
            ("konfidence-cli", "cli", "oven::it_bakes", false, Some(Tier::Ci)),
            ("konfidence-cli", "cli", "oven::it_bakes", true, None),
            ("konfidence-cli", "cli", "pipeline::guide::it_prints", false, Some(Tier::Ci)),
            ("konfidence-cli", "cli", "pipeline::oven::it_bakes", false, Some(part(Part::Commands))),
            ("konfidence-cli", "cli", "console::pictures::it_bakes", false, None),
            ("real-node", "pods", "oven::it_bakes", true, Some(Tier::Inner)),
            ("real-node", "pods", "oven::it_bakes", false, Some(Tier::Ci)),
        ] {
            let target =
                TestTarget::all(&packages).find(|it| it.package.name == package && it.name() == target).unwrap();
            assert_eq!(target.tier_of(name, is_ignored).ok(), expected, "{package} {name} {is_ignored}");
        }
    }
}
