//! The tests of one domain's rules: its unit tests, its simulations, and its test program in the SDK if it has one.

use std::path::Path;

use clap::ValueEnum;

use crate::TaskResult;
use crate::program::{cargo, succeed};

/// The scenarios of policies that take seconds. Policies, histories and notices have no unit tests besides such scenarios, because
/// each of their rules spans several domains.
pub(super) const SHORT_SCENARIOS: [&str; 6] = [
    "sim::releases::checks::",
    "sim::releases::gates::",
    "sim::releases::history::",
    "sim::releases::notification::",
    "sim::releases::rollouts::",
    "sim::releases::watches::",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Domain {
    Application,
    Assembly,
    Delivery,
    Deployer,
    History,
    Landscape,
    Notification,
    Pipeline,
    Policy,
    Promotion,
    Upgrade,
}

impl Domain {
    /// Returns parts of the names of its tests, and the test program that belongs to it.
    fn tests(self) -> (&'static [&'static str], Option<&'static str>) {
        match self {
            Self::Application => (&["application::", "applications::", "in_place::"], None),
            Self::Assembly => (&["assembly::"], None),
            Self::Delivery => (&["delivery::"], None),
            Self::Deployer => (&["deployer::"], None),
            Self::History => (&["history::"], None),
            Self::Landscape => (&["landscape::"], None),
            Self::Notification => (&["notification::"], None),
            Self::Pipeline => (&["pipeline::", "pipelines::"], None),
            Self::Policy => (&["policy::", "sim::releases::"], None),
            Self::Promotion => (&["promotion::", "sim::tests::"], Some("operations")),
            Self::Upgrade => (&["upgrade::"], Some("upgrade")),
        }
    }

    /// Builds the SDK alone. With the whole workspace, an edit would also rebuild every crate above it.
    pub(super) fn run(self, root: &Path) -> TaskResult {
        let test = || cargo(root, &["test", "--package=konfidence-sdk", "--all-features"]);
        let (names, program) = self.tests();
        succeed(test().args(["--lib", "--"]).args(names))?;
        program.map_or(Ok(()), |program| succeed(test().args(["--test", program])))
    }
}
