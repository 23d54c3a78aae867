//! The table that says when each test runs.
//!
//! A test belongs to the first row that matches it. Without a row it is an ordinary test, so no test is left out by mistake.
//! Only a test with `#[ignore]` needs a row, because it would otherwise never run.

use super::parts::Part;

/// When a test runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// In every `cargo xtask test`.
    Ordinary,
    In(Part),
    /// Only when a person or another test starts it.
    Elsewhere,
}

/// The tests of one binary whose names begin with `prefix`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) package: &'static str,
    /// The name of the test target, or `lib`.
    pub(super) target: &'static str,
    pub(super) prefix: &'static str,
    pub(super) place: Place,
}

const fn row(package: &'static str, target: &'static str, prefix: &'static str, place: Place) -> Row {
    Row { package, target, prefix, place }
}

#[rustfmt::skip]
#[allow(clippy::enum_glob_use, reason = "the table names nearly all parts")]
pub(super) const PLACES: &[Row] = {
    use Part::*;
    use Place::{Elsewhere, In, Ordinary};
    &[
        // Each domain keeps one short simulation in random worlds.
        row("konfidence-sdk", "sdk", "releases::faults::g40_g44_g48_hold_in_random_worlds", Ordinary),
        row("konfidence-sdk", "sdk", "releases::faults::", In(Simulations)),
        // These play a whole release once for each of its writes.
        row("konfidence-sdk", "sdk", "releases::applications::a_release_ends_the_same_way", In(Simulations)),
        row("konfidence-sdk", "sdk", "releases::applications::behind_an_agent::l33_a_rollback_ends", In(Simulations)),
        row("konfidence-sdk", "sdk", "releases::applications::side_by_side::every_way_ends", In(Simulations)),
        row("konfidence-sdk", "sdk", "releases::applications::data::no_edit_costs", In(Simulations)),
        row("konfidence-sdk", "sdk", "releases::watches::g54_a_failure_takes_the_stage_back", In(Simulations)),
        row("konfidence-sdk", "sdk", "releases::search::", In(Simulations)),
        row("konfidence-sdk", "sdk", "sim::s1_to_s6_p12_p13_p22_hold_in_other", In(Simulations)),
        row("konfidence-sdk-assembly", "lib", "sim::tests::the_invariants_hold_in_many", In(Simulations)),
        row("konfidence-sdk-assembly", "lib", "sim::tests::a_missing_rule", In(Simulations)),
        row("konfidence-sdk-pipeline", "lib", "sim::tests::the_invariants_hold_in_many", In(Simulations)),
        row("konfidence-sdk-pipeline", "lib", "sim::tests::i11_i18", In(Simulations)),
        // `cargo xtask ablation` runs it.
        row("konfidence-sdk-sim", "lib", "tests::ablation::update", Elsewhere),
        row("konfidence-sdk-sim", "lib", "tests::ablation::", In(Simulations)),
        row("konfidence-sdk-sim", "lib", "tests::reach::", In(Simulations)),
        row("konfidence-sdk-sim", "lib", "tests::shrunk::", In(Simulations)),
        row("konfidence-sdk-sim", "lib", "tests::survey::", In(Simulations)),
        row("konfidence-sdk-sim", "lib", "tests::triggers::", In(Simulations)),
        row("konfidence-sdk-sim", "lib", "tests::upgrade::invariants_hold", In(Simulations)),
        row("exhaustive", "statements", "", In(Searches)),
        // The search through git covers the same rules.
        row("konfidence-sdk", "git", "generated::apps::histories::", In(Simulations)),
        row("konfidence-sdk", "git", "generated::apps::stories::v30", In(Simulations)),
        row("konfidence-sdk", "git", "generated::apps::stories::v32", In(Simulations)),
        row("konfidence-sdk", "git", "generated::apps::stories::v35_a_", In(Simulations)),
        // The part `searches` builds these with optimizations.
        row("konfidence-sdk", "git", "search::long::", Elsewhere),
        // These write the data of a release.
        row("konfidence-sdk", "git", "search::released::record", Elsewhere),
        row("konfidence-sdk", "git", "onboarding::released::record", Elsewhere),

        // The other tests of its module run it as their child process.
        row("konfidence-registry", "registry", "cloud::pod", Elsewhere),
        // It needs a token for a real host.
        row("konfidence-registry", "registry", "hosts::given_host", Elsewhere),
        row("konfidence-registry", "registry", "hosts::published_description", In(Git)),
        row("konfidence-registry", "registry", "hosts::real_gitea", In(Git)),
        row("konfidence-cli", "cli", "git::a_protected_branch", In(Git)),

        row("konfidence-sdk-impact", "real", "cases::", In(Forecast)),
        // It reads histories that docs/verification.md says how to render.
        row("konfidence-sdk-application", "impact_corpus", "history::", Elsewhere),
        row("edit-sequences", "simulated", "the_invariants_hold_in_many", In(Simulations)),
        row("edit-sequences", "simulated", "incidents::only_a_new_release", In(Simulations)),
        row("edit-sequences", "simulated", "each_rule_is_needed", In(Simulations)),
        // It writes the data of a release.
        row("edit-sequences", "simulated", "record_each_phase", Elsewhere),

        row("differential", "differential", "", In(Apiserver)),
        row("konfidence-apiserver", "apiserver", "browser::", In(Apiserver)),
        row("konfidence-apiserver", "apiserver", "limits::", In(Apiserver)),

        // Each of these suites keeps its cases on the embedded server.
        row("e2e", "conformance", "the_store_conforms_on_the_real_server", In(Servers)),
        row("e2e", "promotion", "in_process::", Ordinary),
        row("e2e", "promotion", "", In(Servers)),
        row("e2e", "upgrade", "over_tcp::u68_u73", Ordinary),
        row("e2e", "upgrade", "", In(Servers)),
        row("e2e", "faults", "", In(Crashes)),

        row("konfidence-controllers", "controllers", "routing::", In(Crashes)),
        // These three need no server, and the fourth checks the compatibility with a release.
        row("konfidence-controllers", "controllers", "chart::single::a_single_binary", Ordinary),
        row("konfidence-controllers", "controllers", "chart::values::", Ordinary),
        row("konfidence-controllers", "controllers", "chart::workloads::", Ordinary),
        row("konfidence-controllers", "controllers", "chart::released::", Ordinary),
        row("konfidence-controllers", "controllers", "chart::", In(Chart)),
        row("konfidence-api", "cluster", "on_a_cluster", In(Console)),

        // The end-to-end path of assembly, delivery, pipelines and upgrades. The other domains have theirs in `commands`,
        // `demo` and `released`.
        row("oci-image", "oci-image", "git::", In(Git)),
        row("konfidence-cli", "cli", "assembly::seed::", Ordinary),
        row("konfidence-cli", "cli", "routing::r87", Ordinary),
        row("konfidence-cli", "cli", "pipeline::guide::", Ordinary),
        row("konfidence-cli", "cli", "upgrade::u98", Ordinary),
        row("konfidence-cli", "cli", "pipeline::argocd::k80_the_simulated", In(Commands)),
        row("konfidence-cli", "cli", "pipeline::argocd::", In(Argocd)),
        row("konfidence-cli", "cli", "commands::application::admin::", In(Install)),
        row("konfidence-cli", "cli", "commands::application::namespaces::d203", In(Install)),
        row("konfidence-cli", "cli", "assembly::", In(Commands)),
        row("konfidence-cli", "cli", "clock::", In(Commands)),
        row("konfidence-cli", "cli", "dev::", In(Commands)),
        row("konfidence-cli", "cli", "impact::server::", In(Forecast)),
        row("konfidence-cli", "cli", "kinds::", In(Commands)),
        row("konfidence-cli", "cli", "pipeline::", In(Commands)),
        row("konfidence-cli", "cli", "routing::", In(Commands)),
        row("konfidence-cli", "cli", "upgrade::", In(Commands)),
        row("konfidence-cli", "cli", "crash::", In(Crashes)),
        row("konfidence-cli", "cli", "data_dir::", In(Crashes)),
        row("konfidence-cli", "cli", "envoy::", In(Gateways)),
        // It writes the pictures of the book.
        row("konfidence-cli", "cli", "console::pictures::", Elsewhere),
        row("konfidence-cli", "cli", "console::actions::of_two_approvers", Ordinary),
        row("konfidence-cli", "cli", "console::guards::", Ordinary),
        row("konfidence-cli", "cli", "console::", In(Console)),

        row("real-node", "pods", "each_way_of_releasing_works_on_real_pods", In(Pods)),
        row("real-node", "pods", "the_chain_runs_on_real_pods", In(Cluster)),
        row("real-node", "pods", "stages_share_a_gateway_on_real_pods", In(Gateways)),
        row("real-node", "pods", "applications_run_side_by_side_on_real_pods", In(SideBySide)),
        row("real-node", "pods", "edits_cost_no_data_on_real_pods", In(Edits)),
        row("real-node", "pods", "generated_sequences_hold_on_real_pods", In(Sequences)),
        row("real-node", "pods", "agents_work_for_a_hub_on_real_pods", In(Clusters)),
        row("real-node", "pods", "five_commands_reach_prod_on_real_pods", In(Install)),
        row("real-node", "pods", "services_push_their_images_on_real_pods", In(Services)),
        row("real-node", "pods", "applications_share_a_namespace_on_real_pods", In(Neighbours)),
        row("real-node", "pods", "incidents_end_on_real_pods", In(Incidents)),
        row("real-node", "pods", "predictions_come_true_on_real_pods", In(Forecast)),
        row("real-node", "pods", "commits_reach_real_pods", In(Git)),
        row("real-node", "pods", "the_stand_in_behaves_as_flux", In(Flux)),
        row("real-node", "pods", "the_image_runs_on_real_pods", In(Image)),
        row("real-node", "pods", "rollouts_survive_kills_on_real_pods", In(Kills)),
        // The benchmarks of docs/performance.md.
        row("real-node", "pods", "the_time", Elsewhere),
    ]
};

/// The binary whose modules hold tests that only run inside a node. A test of its own checks that a scenario starts each.
pub(super) const ON_A_NODE: (&str, &str) = ("real-node", "pods");

/// A test, as its binary lists it.
pub(super) struct Listed<'a> {
    pub(super) package: &'a str,
    pub(super) target: &'a str,
    pub(super) name: &'a str,
    pub(super) is_ignored: bool,
}

impl Listed<'_> {
    pub(super) fn row(&self) -> Option<&'static Row> {
        let is_of_binary = |row: &&Row| row.package == self.package && row.target == self.target;
        PLACES.iter().filter(is_of_binary).find(|row| self.name.starts_with(row.prefix))
    }

    /// Returns when the test runs, or as an error that it never would.
    pub(super) fn place(&self) -> Result<Place, String> {
        let Self { package, target, name, is_ignored } = *self;
        match self.row().map_or(Place::Ordinary, |row| row.place) {
            Place::Ordinary if (package, target) == ON_A_NODE && name.contains("::") => Ok(Place::Elsewhere),
            Place::Ordinary if is_ignored => {
                Err(format!("{name} of {package} is ignored and in no part; give it a row in {}", file!()))
            }
            place => Ok(place),
        }
    }
}

/// Returns whether a part has tests in the table. The others consist of commands alone.
pub(super) fn has_tests(part: Part) -> bool {
    PLACES.iter().any(|row| row.place == Place::In(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(name: &str, is_ignored: bool) -> Result<Place, String> {
        Listed { package: "konfidence-cli", target: "cli", name, is_ignored }.place()
    }

    #[test]
    fn a_new_test_is_ordinary_and_needs_a_row_if_it_is_ignored() {
        assert_eq!(place("oven::it_bakes", false), Ok(Place::Ordinary));
        assert!(place("oven::it_bakes", true).unwrap_err().contains("is ignored and in no part"));
    }

    #[test]
    fn the_first_row_that_matches_decides() {
        assert_eq!(place("pipeline::guide::it_prints", false), Ok(Place::Ordinary));
        assert_eq!(place("pipeline::oven::it_bakes", false), Ok(Place::In(Part::Commands)));
        assert_eq!(place("pipeline::argocd::k80_the_real_one", true), Ok(Place::In(Part::Argocd)));
    }
}
