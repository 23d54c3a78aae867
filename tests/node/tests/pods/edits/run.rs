//! One row in one form on one side: its steps in a namespace of their own, and what was counted in each.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::PathBuf;
use std::{env, process};

use serde::{Deserialize, Serialize};

use super::observer::{Observer, Seen};
use super::rows::{Row, Step};
use super::watch::Proxy;
use crate::shell::attempt;

/// The two ways to make an edit. Each has a script of its name in `tests/node/edits`.
pub(super) const PLAIN: &str = "plain";
pub(super) const KONFIDENCE: &str = "konfidence";

/// What happened during one step.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Counts {
    pub(super) requests: usize,
    pub(super) failed: usize,
    /// Rows that were acknowledged and are missing for the first time. A database that is down counts as `broken` instead.
    pub(super) lost: usize,
    pub(super) restarts: usize,
    /// Answers of a version that `status` did not name.
    pub(super) misnamed: usize,
    pub(super) had_two_databases: bool,
    /// Konfidence has stopped the edit before any change.
    pub(super) was_stopped: bool,
    pub(super) ending: Ending,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize)]
pub(super) enum Ending {
    #[default]
    Serving,
    /// The right version serves, but Helm or kubectl has failed.
    ToolFailed,
    /// The right version does not serve.
    Broken,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct Outcome {
    pub(super) steps: Vec<Counts>,
    /// What has ended the run before its last step.
    pub(super) fault: Option<String>,
}

pub(super) struct Run<'a> {
    pub(super) row: &'a Row,
    pub(super) form: &'a str,
    pub(super) side: &'a str,
}

impl Run<'_> {
    pub(super) fn name(&self) -> String {
        format!("{}/{}/{}", self.row.name, self.form, self.side)
    }

    /// The id of the process keeps the projects of two runs on one node apart, also in the registry.
    fn project(&self) -> String {
        format!("{}-{}{}{}", self.row.name, &self.form[..1], &self.side[..1], process::id())
    }

    fn namespace(&self) -> String {
        format!("{}-dev", self.project())
    }

    fn file(&self, extension: &str) -> PathBuf {
        let node = PathBuf::from(env::var("KONFIDENCE_NODE").unwrap());
        node.join(format!("edits/{}.{extension}", self.name().replace('/', "-")))
    }

    /// Returns the outcome of its last run on this node.
    pub(super) fn outcome(&self) -> Option<Outcome> {
        serde_json::from_slice(&fs::read(self.file("json")).ok()?).ok()
    }

    /// Runs the steps and stores their outcome. After a fault the namespace stays.
    pub(super) fn perform(&self, proxy: &Proxy) {
        fs::write(self.file("log"), "").unwrap();
        let mut steps = Vec::new();
        let fault = self.take_steps(proxy, &mut steps).err();
        let fault = fault.map(|fault| format!("{fault} (see {} and {})", self.namespace(), self.file("log").display()));
        eprintln!("{}: {}", self.name(), fault.as_deref().unwrap_or("done"));
        fs::write(self.file("json"), serde_json::to_vec(&Outcome { steps, fault }).unwrap()).unwrap();
    }

    fn take_steps(&self, proxy: &Proxy, steps: &mut Vec<Counts>) -> Result<(), String> {
        self.shell(&format!("create_namespace\n{}\ninstall\nset_up", self.row.prepare))?;
        let observer = Observer::start(proxy, &self.project(), &self.namespace());
        if !observer.wait(60, |seen| seen.serves(1)) {
            return Err("version 1 does not answer".into());
        }
        observer.seen().requests.clear();

        let mut rows = BTreeSet::new();
        for step in &self.row.steps {
            let printed = self.shell(&step.run);
            let settled = printed.clone().and_then(|_| self.settle(step, &observer));
            let mut counts = self.count(step, &observer, &mut rows)?;
            let printed = printed.unwrap_or_default();
            counts.was_stopped = printed.contains("result: stopped");
            if settled.is_err() {
                counts.ending = Ending::Broken;
            } else if printed.contains("result: failed") {
                counts.ending = Ending::ToolFailed;
            }
            steps.push(counts);
            if self.side == KONFIDENCE {
                settled.map_err(|fault| format!("{}: {fault}", step.name))?;
            }
        }
        if self.side == KONFIDENCE {
            self.require_findings()?;
        }
        drop(observer);
        self.shell("remove").map(drop)
    }

    /// Waits until the step's version serves alone, and for Konfidence until `status` says so.
    fn settle(&self, step: &Step, observer: &Observer) -> Result<(), String> {
        // The plain tools have waited for the pods already.
        let seconds = if self.side == PLAIN { 20 } else { 180 };
        let expected: BTreeSet<_> = Some(step.answers).filter(|_| !step.unmanaged).into_iter().collect();
        let is_named = |seen: &Seen| self.side == PLAIN || seen.named_now() == Some(&expected);
        if !observer.wait(seconds, |seen| seen.serves(step.answers) && is_named(seen)) {
            let seen = observer.seen();
            let last = seen.requests.last().map(|request| (request.version, request.is_acknowledged));
            let named = seen.named_now();
            return Err(format!(
                "{} should serve; the last answer is {last:?}, and status names {named:?}",
                step.answers
            ));
        }
        if !observer.wait(90, |seen| seen.pods.have_settled(step.answers) && seen.serves(step.answers)) {
            return Err("the pods of another version stay".into());
        }
        if self.side == KONFIDENCE && !step.unmanaged {
            self.shell(&format!("at_rest\n{}", step.then))?;
        }
        Ok(())
    }

    /// Takes the counts since the last call. `rows` has the acknowledged rows that have never been missing.
    fn count(&self, step: &Step, observer: &Observer, rows: &mut BTreeSet<u32>) -> Result<Counts, String> {
        let mut seen = observer.seen();
        let requests = std::mem::take(&mut seen.requests);
        let mut counts = Counts {
            requests: requests.len(),
            failed: requests.iter().filter(|request| !request.is_acknowledged).count(),
            misnamed: requests.iter().filter(|request| seen.was_misnamed(request)).count(),
            restarts: std::mem::take(&mut seen.pods.restarts),
            had_two_databases: std::mem::take(&mut seen.pods.had_two_databases),
            ..Counts::default()
        };
        drop(seen);
        if step.wipes {
            rows.clear();
            return Ok(Counts::default());
        }
        if let Some(never) = step.never.filter(|never| requests.iter().any(|request| request.version == Some(*never))) {
            return Err(format!("{}: version {never} has answered", step.name));
        }

        rows.extend(requests.iter().filter(|request| request.is_acknowledged).map(|request| request.number));
        let Ok(stored) = attempt(&self.script("orders")) else {
            counts.ending = Ending::Broken;
            return Ok(counts);
        };
        let stored: BTreeSet<u32> = stored.split_whitespace().map(|number| number.parse().unwrap()).collect();
        counts.lost = rows.difference(&stored).count();
        rows.retain(|number| stored.contains(number));
        Ok(counts)
    }

    fn require_findings(&self) -> Result<(), String> {
        for pattern in self.row.stops.iter().chain(&self.row.says) {
            let search = format!("grep -qE -- {} {}", quoted(pattern), self.file("log").display());
            attempt(&search).map_err(|_| format!("no command has said {pattern:?}"))?;
        }
        Ok(())
    }

    fn script(&self, commands: &str) -> String {
        format!(
            "exec 2>&1; FORM={} PROJECT={} NAMESPACE={} BASE={} EDIT={}
            source tests/node/edits/{}.sh; source tests/node/edits/common.sh\n{commands}",
            self.form,
            self.project(),
            self.namespace(),
            quoted(&self.row.base),
            quoted(&self.row.script),
            self.side
        )
    }

    /// Runs commands and logs their output. Returns that, or after a failure its last line.
    fn shell(&self, commands: &str) -> Result<String, String> {
        let result = attempt(&self.script(commands));
        let (Ok(printed) | Err(printed)) = &result;
        let mut log = OpenOptions::new().append(true).open(self.file("log")).unwrap();
        writeln!(log, "{printed}").unwrap();
        let last = |printed: String| printed.replace("\n  - ", "; ").lines().last().map(str::to_owned);
        result.map_err(|printed| last(printed).unwrap_or("a command has failed without a word".into()))
    }
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
