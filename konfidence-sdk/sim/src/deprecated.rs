//! The names of the first release.

#![allow(deprecated, reason = "these items use each other")]

use konfidence_sdk_core::renamed;

use crate::promotion::{self, UserAction};
use crate::{
    Counterexample, Disturbance, FaultProfile, InjectedFault, SimStep, Statistics, SurveyReport, TimeProfile, Trace,
};

renamed! {
    Deed = UserAction, "use `sim::promotion::UserAction`";
    Entry = promotion::TimelineEntry, "use `sim::promotion::TimelineEntry`";
    Failure = Counterexample<UserAction>, "use `Counterexample`";
    Mishap = InjectedFault, "use `InjectedFault`";
    Mood = FaultProfile, "use `FaultProfile`";
    Nuisance = Disturbance, "use `Disturbance`";
    Profile = TimeProfile, "use `TimeProfile`";
    Report = SurveyReport<UserAction>, "use `SurveyReport`";
    Script = promotion::Script, "use `sim::promotion::Script`";
    ScriptError = promotion::ScriptError, "use `sim::promotion::ScriptError`";
    Step = SimStep<UserAction>, "use `SimStep`";
    Story = Trace, "use `Trace`";
    Tally = Statistics<UserAction>, "use `Statistics`";
    Timeline = promotion::Timeline, "use `sim::promotion::Timeline`";
}
