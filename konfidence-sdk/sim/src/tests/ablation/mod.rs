//! Rule ablation: with any one rule disabled, the checker reports the statement that the rule exists for.
//!
//! A file per domain lists what is disabled and what that violates. `search` finds steps that show it, `scripts` stores
//! them, and `report` renders them. The tests only replay; `cargo xtask ablation` runs [`update`].

mod promotion;
mod report;
mod scripts;
mod search;
mod upgrade;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};

use crate::kernel::run::play;
use crate::promotion::Flows;
use crate::upgrade::Fleet;
use crate::{FaultProfile, Plug, Scenario, ServerBug, SimStep, World};

type Step<P> = SimStep<<P as Plug>::Action>;

const REMEDY: &str = "run `cargo xtask ablation`";

/// A domain with ablations.
trait Ablated: Plug {
    /// The beginning of its part of the report.
    const HEAD: &str;
    /// The names of the kinds in scripts.
    const KINDS: &[&str];
    const ACTIONS: &[Self::Action];
    /// The statements that are checked at rest.
    const AT_REST: &[&str];

    fn cases() -> Vec<Case<Self>>;

    /// Returns the faults of one world of the search.
    fn faults(seed: u64) -> FaultProfile;

    /// Makes the checker ignore a statement.
    fn ignore(checker: &mut Self::Checker, statement: Option<&'static str>);
}

/// How a rule is disabled.
#[derive(Clone)]
enum Defect {
    Rule(Ablation),
    Server(Arc<dyn ServerBug>),
}

/// One defect and one statement that it violates.
#[derive(Clone)]
struct Case<P: Plug> {
    defect: Defect,
    /// Codes of the rule and of its known trace, such as `R5 T16`.
    rule: &'static str,
    violates: &'static str,
    description: &'static str,
    scenario: Scenario<P>,
    /// A statement that is violated on the way and ignored.
    ignored: Option<&'static str>,
}

impl<P: Ablated> Case<P> {
    /// Lets users take `action` as well.
    fn with(mut self, action: P::Action) -> Self {
        self.scenario.actions.push((action, 2));
        self
    }

    fn ignoring(self, statement: &'static str) -> Self {
        Self { ignored: Some(statement), ..self }
    }

    fn name(&self) -> String {
        match self.defect.clone() {
            Defect::Rule(ablation) => format!("{ablation:?} {}", self.violates),
            Defect::Server(bug) => format!("{bug:?} {}", self.violates),
        }
    }

    /// Runs `body` in a new world with the defect.
    fn with_defect<T>(&self, body: impl FnOnce(&mut World<P>) -> T) -> T {
        let (mut scenario, mut ablation) = (self.scenario.clone(), None);
        match self.defect.clone() {
            Defect::Rule(rule) => ablation = Some(rule),
            Defect::Server(bug) => scenario.server_bug = Some(bug),
        }
        let mut world = World::new(&scenario);
        P::ignore(&mut world.checker, self.ignored);
        with_ablation(ablation, || body(&mut world))
    }

    /// Checks that `steps` violate the statement with the defect, and nothing without it, also at rest.
    fn is_shown_by(&self, steps: &[Step<P>]) -> Result<(), String> {
        let violation = self.with_defect(|world| play(world, steps));
        if violation.as_ref().map(|violation| violation.statement) != Some(self.violates) {
            return Err(format!("the steps give {violation:?}"));
        }
        let mut steps = steps.to_vec();
        if !matches!(steps.last(), Some(SimStep::Settle { .. })) {
            steps.push(SimStep::Settle { healthy: 1 });
        }
        play(&mut World::new(&self.scenario), &steps).map_or(Ok(()), |it| Err(format!("without the defect, {it}")))
    }
}

fn file(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn replay_all<P: Ablated>() {
    let scripts = scripts::read::<P>();
    let failure = |case: &Case<P>| match scripts.get(&case.name()) {
        Some(script) => case.is_shown_by(&script.steps).err().map(|error| format!("{}: {error}", case.name())),
        None => Some(format!("{} has no script", case.name())),
    };
    let failures: Vec<_> = P::cases().iter().filter_map(failure).collect();
    assert!(failures.is_empty(), "{failures:#?}\nif the rules are right, {REMEDY}");
    assert_eq!(scripts.len(), P::cases().len(), "each case has a script of its own; {REMEDY}");
}

/// Searches for the scripts that are missing or no longer work, then writes the report.
#[test]
#[ignore = "writes files; `cargo xtask ablation` runs it"]
fn update() {
    let missing = [update_scripts::<Flows>(), update_scripts::<Fleet>()].concat();
    assert!(missing.is_empty(), "no world shows {missing:?}: change the scenario, or write the steps by hand");
    fs::create_dir_all(file("../../target")).unwrap();
    fs::write(file("../../target/rule-ablation.md"), report::render()).unwrap();
}

/// Returns the cases for which no script was found.
fn update_scripts<P: Ablated>() -> Vec<String> {
    let (mut old, mut new, mut missing) = (scripts::read::<P>(), scripts::Scripts::new(), Vec::new());
    for case in P::cases() {
        let mut script = old.remove(&case.name());
        if script.as_ref().is_none_or(|script| case.is_shown_by(&script.steps).is_err()) {
            match search::find(&case) {
                Some(found) => script = Some(found),
                None => missing.push(case.name()),
            }
        }
        new.extend(script.map(|script| (case.name(), script)));
    }
    scripts::write(&new);
    missing
}
