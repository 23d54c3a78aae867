//! The tests of one domain's rules: its unit tests, its simulations, and its tests through the SDK's public API.

use std::path::Path;

use clap::ValueEnum;

use crate::TaskResult;
use crate::program::{cargo, succeed};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Domain {
    Application,
    Assembly,
    Delivery,
    Deployer,
    Git,
    History,
    Landscape,
    Notification,
    Pipeline,
    Policy,
    Promotion,
    Upgrade,
}

/// Parts of the names of the ignored tests that write files or take many minutes.
const LEFT_OUT: [&str; 4] = ["ablation::update", "released::record", "search::long::", "_in_many_"];

/// Stands for the tests in `konfidence-sdk/tests`, in place of the name of a part.
const WHOLE: &str = "";

impl Domain {
    /// Returns the parts of the SDK that have its tests, each with parts of the names of those. No name means all.
    fn tests(self) -> &'static [(&'static str, &'static [&'static str])] {
        match self {
            Self::Application => &[("application", &[]), (WHOLE, &["releases::applications::"])],
            Self::Assembly => &[("assembly", &[])],
            Self::Delivery => &[("delivery", &[])],
            Self::Deployer => &[("deployer", &[])],
            Self::Git => &[("git", &[]), (WHOLE, &[])],
            Self::History => &[(WHOLE, &["history::"])],
            Self::Landscape => &[("landscape", &[]), ("sim", &["landscape::"])],
            Self::Notification => &[(WHOLE, &["notification::"])],
            Self::Pipeline => &[("pipeline", &[])],
            Self::Policy => &[("core", &["policy::"]), (WHOLE, &["releases::"])],
            Self::Promotion => &[("core", &["promotion::"]), (WHOLE, &["operations::"]), ("sim", &[])],
            Self::Upgrade => &[("core", &["upgrade::"]), (WHOLE, &["upgrade::"]), ("sim", &["upgrade::"])],
        }
    }

    /// Builds one package at a time. With the whole workspace, an edit would also rebuild every crate above it.
    pub(super) fn run(self, root: &Path) -> TaskResult {
        // The others are in the core or run all domains, and optimizing those would cost more than it saves.
        let is_small = matches!(self, Self::Assembly | Self::Delivery | Self::Deployer | Self::Pipeline);
        let profile = if is_small { "--profile=domain" } else { "--profile=test" };
        self.tests().iter().try_for_each(|(part, names)| {
            let (package, target) = match *part {
                WHOLE if self == Self::Git => ("--package=konfidence-sdk".to_owned(), "--test=git"),
                WHOLE => ("--package=konfidence-sdk".to_owned(), "--test=sdk"),
                part => (format!("--package=konfidence-sdk-{part}"), "--lib"),
            };
            succeed(
                cargo(root, &["test", profile, &package, "--all-features", target, "--", "--include-ignored"])
                    .args(LEFT_OUT.map(|name| format!("--skip={name}")))
                    .args(*names),
            )
        })
    }
}
