//! The scripts of a domain, in `NAME.txt`: for each case, the steps that show its violation.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs;
use std::path::PathBuf;

use konfidence_sdk_core::kernel::Domain;
use konfidence_sdk_core::store::Fault;

use super::{Ablated, Step, file};
use crate::{InjectedFault, SimStep};

const HEAD: &str = "\
# The steps that show each ablation, written by `cargo xtask ablation`. Delete an entry to have it searched again.
# A step is a variant of `SimStep` and the values of its fields. Entries with 0 worlds were written by hand.
";
const CONTROLLERS: [&str; 2] = ["A", "B"];

/// Scripts by the name of their case.
pub(super) type Scripts<P> = BTreeMap<String, Script<P>>;

pub(super) struct Script<P: Ablated> {
    /// Number of random worlds that the search took; 0 for steps written by hand.
    pub(super) worlds: u64,
    pub(super) steps: Vec<Step<P>>,
}

fn path<P: Ablated>() -> PathBuf {
    file(&format!("src/tests/ablation/{}.txt", P::Domain::NAME))
}

pub(super) fn read<P: Ablated>() -> Scripts<P> {
    let parse_entry = |entry: &str| {
        let (name, rest) = entry.split_once(" (")?;
        let (worlds, steps) = rest.split_once(" worlds):")?;
        let steps =
            steps.split(',').map(|step| parse::<P>(step).unwrap_or_else(|| panic!("{name}: bad step {step:?}")));
        Some((name.to_owned(), Script { worlds: worlds.parse().ok()?, steps: steps.collect() }))
    };
    let text = fs::read_to_string(path::<P>()).unwrap();
    let entries = text.split("\n\n").skip(1).map(str::trim).filter(|entry| !entry.is_empty());
    entries.map(|entry| parse_entry(entry).unwrap_or_else(|| panic!("bad entry {entry:?}"))).collect()
}

pub(super) fn write<P: Ablated>(scripts: &Scripts<P>) {
    let mut entries = vec![HEAD.to_owned()];
    for (name, Script { worlds, steps }) in scripts {
        let lines = steps.chunks(8).map(|line| line.iter().map(print::<P>).collect::<Vec<_>>().join(", "));
        entries.push(format!("{name} ({worlds} worlds):\n  {}\n", lines.collect::<Vec<_>>().join(",\n  ")));
    }
    fs::write(path::<P>(), entries.join("\n")).unwrap();
}

/// Returns the values of the step's `Debug` form, with names for controllers and kinds.
fn print<P: Ablated>(step: &Step<P>) -> String {
    let (debug, mut field, mut values) = (format!("{step:?}"), "", Vec::new());
    for token in debug.split(|it: char| !it.is_alphanumeric() && it != ':') {
        match (field, token) {
            (_, "" | "None" | "Some" | "InjectedFault") => {}
            _ if token.ends_with(':') => field = token,
            ("controller:", _) => values.push(CONTROLLERS[token.parse::<usize>().unwrap()].to_owned()),
            ("kind:", _) => values.push(P::KINDS[token.parse::<usize>().unwrap()].to_owned()),
            _ => values.push(token.to_owned()),
        }
    }
    let text = values.join(" ");
    assert_eq!(parse::<P>(&text).as_ref(), Some(step), "`parse` has to read {text:?}");
    text
}

fn parse<P: Ablated>(text: &str) -> Option<Step<P>> {
    fn named<T: Copy + Debug>(all: &[T], name: &str) -> Option<T> {
        all.iter().copied().find(|it| format!("{it:?}") == name)
    }
    let values: Vec<_> = text.split_whitespace().collect();
    let number = |at: usize| values.get(at)?.parse::<usize>().ok();
    let controller = CONTROLLERS.iter().position(|name| values.get(1) == Some(name));
    let (key, kind) = (number(2), P::KINDS.iter().position(|name| values.get(2) == Some(name)));
    let injected = |values: &[&str]| match values {
        [] => Some(None),
        [fault, applied] => {
            Some(Some(InjectedFault { fault: named(&Fault::ALL, fault)?, applied: applied.parse().ok()? }))
        }
        _ => None,
    };
    Some(match &values[..] {
        ["Begin", _, _] => SimStep::Begin { controller: controller?, key: key? },
        ["Turn", _, _, fault @ ..] => SimStep::Turn { controller: controller?, key: key?, fault: injected(fault)? },
        ["Read", _, _] => SimStep::Read { controller: controller?, key: key? },
        ["Deliver", _, _, queued] => {
            SimStep::Deliver { controller: controller?, kind: kind?, queued: queued.parse().ok()? }
        }
        ["Repeat", _, _, _] => SimStep::Repeat { controller: controller?, kind: kind?, back: number(3)? },
        ["Relist", _, _] => SimStep::Relist { controller: controller?, kind: kind? },
        ["Resync", _, _] => SimStep::Resync { controller: controller?, key: key? },
        ["Crash", _, ages @ ..] => SimStep::Crash {
            controller: controller?,
            ages: ages.iter().map(|age| age.parse().ok()).collect::<Option<_>>()?,
        },
        ["Pause", _] => SimStep::Pause { controller: controller? },
        ["Continue", _] => SimStep::Continue { controller: controller? },
        ["WakeUp"] => SimStep::WakeUp,
        ["Wait", seconds] => SimStep::Wait { seconds: seconds.parse().ok()? },
        ["CollectGarbage"] => SimStep::CollectGarbage,
        ["Act", action, _, _] => SimStep::Act { action: named(P::ACTIONS, action)?, key: key?, pick: number(3)? },
        ["UserTurn", _, fault @ ..] => SimStep::UserTurn { user: number(1)?, fault: injected(fault)? },
        ["Sprint", _, _] => SimStep::Sprint { controller: controller?, kind: kind? },
        ["Tick", _] => SimStep::Tick { pick: number(1)? },
        ["Settle", _] => SimStep::Settle { healthy: number(1)? },
        _ => return None,
    })
}
