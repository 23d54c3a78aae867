//! End-to-end tests of upgrades, against the simulated Kratix.
//!
//! A case is an `async fn(&Fleet)`. It runs as `over_tcp::…` and `real::…`, or on the real server alone if it needs
//! admission or RBAC. None runs on a user's cluster: plans are cluster-scoped, and cases replace Kratix' definitions.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "clippy knows tests by their attribute only"
)]

mod admission;
mod fleet;
mod installation;
mod runs;

use e2e::Kind;
use libtest_mimic::{Arguments, Trial};

const BOTH: &[(&str, Kind)] = &[("over_tcp", Kind::OverTcp), ("real", Kind::Real)];
const REAL: &[(&str, Kind)] = &[("real", Kind::Real)];

macro_rules! trials {
    ($($servers:ident $module:ident::$case:ident,)+) => {{
        let mut trials = Vec::new();
        $(for (server, kind) in $servers {
            trials.push(Trial::test(format!("{server}::{}", stringify!($case)), || {
                fleet::on(*kind, |fleet| Box::pin($module::$case(fleet)));
                Ok(())
            }));
        })+
        trials
    }};
}

fn main() {
    let trials = trials![
        BOTH runs::u68_u73_a_failure_in_dev_leaves_staging_untouched,
        BOTH runs::u54_u78_a_preview_is_resumed_and_cancelled,
        BOTH runs::u69_an_unhealthy_resource_stops_the_run,
        BOTH runs::u8_a_restored_run_starts_nothing,
        BOTH installation::u16_a_schedule_takes_exactly_the_generated_roles,
        BOTH installation::u106_nothing_starts_while_a_field_is_undefined,
        BOTH installation::u31_kratix_may_be_installed_later,
        BOTH installation::u2_ten_thousand_groups_are_refused,
        REAL admission::u101_a_webhook_stops_its_own_tenant_only,
        REAL admission::u89_an_approval_takes_the_own_name_and_a_right,
        BOTH runs::u80_runs_and_snapshots_go_with_their_plan,
    ];
    let mut arguments = Arguments::from_args();
    arguments.test_threads = arguments.test_threads.or(Some(trials.len()));
    libtest_mimic::run(&arguments, trials).exit();
}
