//! The readable trace of a path to a violation.

use konfidence_sdk::kernel::Step;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk_sim::promotion::invariants::describe;

use crate::model::{Exploration, Transition};
use crate::moment::{Kind, View};
use crate::plan::Next;
use crate::state::State;

impl Exploration {
    /// Describes each transition with what it changed, then the violation.
    pub(crate) fn trace(&self, path: &[(State, Option<Transition>)]) -> String {
        let mut lines = Vec::new();
        for (number, pair) in (1..).zip(path.windows(2)) {
            let [(before, Some(transition)), (after, _)] = pair else { continue };
            lines.push(format!("{number:>3}. {}", self.describe(before, transition)));
            lines.extend(changes(&before.live(), &after.live()).iter().map(|change| format!("       {change}")));
        }
        if let Some((last, _)) = path.last() {
            let verdict = self.verdict(last, &mut |line| lines.push(format!("  then, without faults, {line}")));
            lines.extend(verdict.err().map(|violation| violation.to_string()));
        }
        lines.join("\n")
    }

    fn describe(&self, state: &State, transition: &Transition) -> String {
        match transition {
            Transition::Decide(point) => {
                let ages = Kind::ALL.map(|it| (it, state.history[it as usize].len() - 1 - point.moments[it as usize]));
                let lags =
                    ages.map(|(kind, age)| if age > 0 { format!(", {kind:?} {age} old") } else { String::new() });
                let (progress, was_checked) = self.decide_from(state, &state.live(), point);
                let verb = if was_checked { "checks live and plans" } else { "begins" };
                let (time, steps) = (self.instants[point.now].strftime("%T"), describe_steps(&progress.plan.steps));
                format!("a controller (at {time}{}) {verb} {steps}", lags.concat())
            }
            Transition::Continue(slot) => {
                let Next::Continue(progress) = &state.busy[*slot].next else { return String::new() };
                let next = progress.writes.first().map_or(0, |write| write.step);
                format!("a controller continues with {}", describe_steps(&progress.plan.steps[next..]))
            }
            Transition::Crash(_) => "a controller restarts".to_owned(),
            Transition::User(action) => format!("a user acts: {action:?}"),
            Transition::ToggleRefusal if state.refuses_stages => "the server accepts writes to Stages again".to_owned(),
            Transition::ToggleRefusal => "the server starts refusing writes to Stages".to_owned(),
            Transition::Wait => "time passes".to_owned(),
        }
    }
}

pub(crate) fn describe_steps(steps: &[Step<Promotions>]) -> String {
    steps.iter().map(|it| format!("{:?} {}", it.action.kind, it.action.subject.name)).collect::<Vec<_>>().join(", ")
}

fn changes(before: &View, after: &View) -> Vec<String> {
    let mut lines = Vec::new();
    for kind in Kind::ALL {
        let (old, new) = (before.of(kind), after.of(kind));
        let deleted = old.objects.iter().filter(|it| new.get(it.key()).is_none());
        lines.extend(deleted.map(|it| format!("{kind:?} {} is deleted", it.document.name())));
        let changed = new.objects.iter().filter(|it| !old.contains(it)).map(|it| &it.document);
        lines.extend(
            changed.map(|it| format!("{kind:?} {} @{} is {}", it.name(), it.revision(), describe(kind.name(), it))),
        );
    }
    lines
}
