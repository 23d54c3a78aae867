use jiff::Timestamp;

use super::Source::{Applier, Workload};
use super::State::{Applied, Failed, Failing, Old, Running, Unhealthy, Unknown, Waiting};
use super::{Row, Source, State, verdict};
use crate::record::{Phase, Release};

type Rows = &'static [(Source, State)];

const FAILING: State = Failing(Timestamp::UNIX_EPOCH);

/// Returns the verdict on a release of `web`. Only the first row is about that component's version.
fn verdict_of(phase: Phase, rows: &[(Source, State)]) -> State {
    let row = |(index, (source, state)): (usize, &(Source, State))| Row {
        state: *state,
        source: *source,
        component: (index == 0 && *source == Workload).then(|| "web".into()),
        text: String::new(),
        slow_pod: None,
        is_unconfirmable: false,
    };
    let release = Release { phase, required: ["web".into()].into(), ..Release::default() };
    verdict(&rows.iter().enumerate().map(row).collect::<Vec<_>>(), &release).state
}

#[test]
fn v15_v20_the_verdict_before_and_after_a_release_has_run() {
    let table: [(Rows, State, State); 16] = [
        (&[], Unknown, Unknown),
        (&[(Applier, Running)], Unknown, Running),
        (&[(Workload, Running), (Applier, Running)], Running, Running),
        (&[(Workload, Running), (Workload, Old)], Old, Old),
        (&[(Workload, Running), (Applier, Old)], Old, Running),
        (&[(Workload, Running), (Applier, Waiting)], Waiting, Running),
        (&[(Workload, Running), (Applier, Unknown)], Unknown, Running),
        (&[(Workload, Old), (Workload, Applied)], Applied, Old),
        (&[(Workload, Running), (Workload, Applied), (Workload, Unhealthy)], Applied, Unhealthy),
        (&[(Workload, Running), (Applier, Applied), (Workload, Unhealthy)], Unhealthy, Unhealthy),
        (&[(Workload, Running), (Applier, FAILING), (Workload, Unhealthy)], Unhealthy, Unhealthy),
        (&[(Workload, Running), (Applier, Failed), (Workload, Unhealthy)], Failed, Failed),
        (&[(Workload, Running), (Workload, FAILING), (Workload, Unhealthy)], FAILING, FAILING),
        (&[(Workload, Old), (Applier, Unhealthy)], Unhealthy, Old),
        (&[(Workload, Running), (Applier, Old), (Workload, Unhealthy)], Old, Unhealthy),
        (&[(Workload, Old), (Applier, Applied), (Workload, Unhealthy)], Old, Unhealthy),
    ];
    for (rows, before, after) in table {
        assert_eq!([verdict_of(Phase::Syncing, rows), verdict_of(Phase::Running, rows)], [before, after], "{rows:?}");
    }
}

#[test]
fn v20_an_applier_that_waits_or_fails_names_the_slow_pod() {
    let pod =
        Row { slow_pod: Some("web-1 is Pending".into()), ..Row::workload(Applied, "Deployment has 0 of 1".into()) };
    for state in [Applied, FAILING, Failed] {
        let rows = [pod.clone(), Row::applier(state, "HelmRelease waits".into())];
        assert_eq!(verdict(&rows, &Release::default()).text, "web-1 is Pending, and HelmRelease waits");
    }
}
