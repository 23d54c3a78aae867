//! Liveness and readiness checks of a process.

use std::sync::{Arc, Mutex, PoisonError};

type Check = Box<dyn Fn() -> Result<(), String> + Send + Sync>;

/// Named liveness and readiness checks. Clones share them.
#[derive(Clone, Default)]
pub struct Health(Arc<Checks>);

#[derive(Default)]
struct Checks {
    progress: Mutex<Vec<(String, Check)>>,
    gates: Mutex<Vec<(String, Check)>>,
}

impl Health {
    /// Adds a liveness check. It should fail only for what a restart would repair.
    pub fn progress(&self, name: impl Into<String>, check: impl Fn() -> Result<(), String> + Send + Sync + 'static) {
        self.0.progress.lock().unwrap_or_else(PoisonError::into_inner).push((name.into(), Box::new(check)));
    }

    /// Adds a readiness check.
    pub fn gate(&self, name: impl Into<String>, check: impl Fn() -> Result<(), String> + Send + Sync + 'static) {
        self.0.gates.lock().unwrap_or_else(PoisonError::into_inner).push((name.into(), Box::new(check)));
    }

    /// Adds a readiness check that fails with the message `closed` until it is [`set`](Latch::set).
    pub fn latch(&self, name: impl Into<String>, closed: impl Into<String>) -> Latch {
        let latch = Latch(Arc::new(Mutex::new(Some(closed.into()))));
        let state = latch.0.clone();
        self.gate(name, move || match &*state.lock().unwrap_or_else(PoisonError::into_inner) {
            None => Ok(()),
            Some(reason) => Err(reason.clone()),
        });
        latch
    }

    /// Returns whether all liveness checks pass, and a line for each.
    pub fn is_alive(&self) -> (bool, String) {
        report(&self.0.progress)
    }

    /// Returns whether all readiness checks pass, and a line for each. Without any, the process has not started yet.
    pub fn is_ready(&self) -> (bool, String) {
        let (passes, text) = report(&self.0.gates);
        if text.is_empty() { (false, "[-] no controller has started yet\n".into()) } else { (passes, text) }
    }

    /// Returns the name and the message of each readiness check that fails.
    #[doc(hidden)]
    pub fn failing(&self) -> Vec<(String, String)> {
        let gates = self.0.gates.lock().unwrap_or_else(PoisonError::into_inner);
        gates.iter().filter_map(|(name, check)| Some((name.clone(), check().err()?))).collect()
    }

    /// Runs every check, and calls `visit` with its probe (`healthz` or `readyz`), its name and whether it passes.
    pub fn for_each(&self, mut visit: impl FnMut(&'static str, &str, bool)) {
        for (probe, checks) in [("healthz", &self.0.progress), ("readyz", &self.0.gates)] {
            for (name, check) in checks.lock().unwrap_or_else(PoisonError::into_inner).iter() {
                visit(probe, name, check().is_ok());
            }
        }
    }
}

fn report(checks: &Mutex<Vec<(String, Check)>>) -> (bool, String) {
    let checks = checks.lock().unwrap_or_else(PoisonError::into_inner);
    let mut text = String::new();
    let mut passes = true;
    for (name, check) in checks.iter() {
        let line = match check() {
            Ok(()) => format!("[+] {name}\n"),
            Err(reason) => {
                passes = false;
                format!("[-] {name}: {reason}\n")
            }
        };
        text.push_str(&line);
    }
    (passes, text)
}

/// A readiness check whose result is set from outside: see [`Health::latch`].
#[derive(Clone)]
pub struct Latch(Arc<Mutex<Option<String>>>);

impl Latch {
    /// Makes the check fail with a message, or pass with `None`.
    pub fn set(&self, closed: Option<String>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = closed;
    }
}
