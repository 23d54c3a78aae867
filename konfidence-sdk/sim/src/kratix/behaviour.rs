//! Scripts of resources: how long their attempts take, how they end, and what their health checks report.

use jiff::SignedDuration;
use konfidence_types::kratix::ResourceBinding;
use kube::core::ResourceExt;

/// Annotation with the script of [`Behaviour::with_attempts`]. One that does not parse fails the attempt and says why.
pub const ATTEMPTS: &str = "simulated.konfidence.cloud/attempts";
/// Annotation with the script of [`Behaviour::with_health`]. One that does not parse fails the attempt and says why.
pub const HEALTH: &str = "simulated.konfidence.cloud/health";
/// Annotation whose value `true` keeps an attempt from ending.
pub const PAUSED: &str = "simulated.konfidence.cloud/paused";
/// Annotation of a new binding that makes its first deployment fail, with the value as the message.
pub const DEPLOYMENT_FAILS: &str = "simulated.konfidence.cloud/deployment-fails";
/// Annotation of a revision: an earlier version with the same Promise, from which resources move without a workflow.
pub const SAME_AS: &str = "simulated.konfidence.cloud/same-as";

/// The word of a result in scripts, and the status and reason of its condition.
type Verdict = (&'static str, &'static str, &'static str);

const SUCCEEDS: Verdict = ("succeeds", "True", "UpgradeComplete");
const FAILS: Verdict = ("fails", "False", "UpgradeFailed");
pub(super) const WAITING_FOR_RECORDS: Verdict = ("unknown", "Unknown", "WaitingForRecords");
const HEALTH_RESULTS: [Verdict; 5] = [
    ("healthy", "True", "AllRecordsHealthy"),
    ("unhealthy", "False", "Unhealthy"),
    ("degraded", "False", "Degraded"),
    WAITING_FOR_RECORDS,
    ("unchecked", "True", "NoHealthChecks"),
];

/// The script of a resource. By default an attempt succeeds after 3 seconds, and the resource is healthy 2 seconds later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Behaviour {
    pub(super) attempts: Vec<Scripted>,
    pub(super) health: Vec<Scripted>,
}

/// A condition, and the time after which it is reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Scripted {
    pub(super) after: SignedDuration,
    pub(super) word: &'static str,
    pub(super) status: &'static str,
    pub(super) reason: &'static str,
    pub(super) message: String,
}

impl Scripted {
    pub(super) fn new(after: SignedDuration, (word, status, reason): Verdict, message: &str) -> Self {
        Self { after, word, status, reason, message: message.trim().to_owned() }
    }
}

impl Default for Behaviour {
    fn default() -> Self {
        let after = |seconds, verdict| vec![Scripted::new(SignedDuration::from_secs(seconds), verdict, "")];
        Self { attempts: after(3, SUCCEEDS), health: after(2, HEALTH_RESULTS[0]) }
    }
}

impl Behaviour {
    /// Sets the attempts: `DURATION [succeeds|fails][: MESSAGE]` for each, separated by `;`. The last one repeats.
    ///
    /// # Errors
    /// A message that names the item that does not parse.
    pub fn with_attempts(self, script: &str) -> Result<Self, String> {
        Ok(Self { attempts: parse(script, &[SUCCEEDS, FAILS])?, ..self })
    }

    /// Sets the health results: `DURATION [healthy|unhealthy|degraded|unknown|unchecked][: MESSAGE]` for each, separated
    /// by `;`. Durations count from the last successful attempt. Until the first result the condition is Unknown, so with
    /// `0s healthy` one that is True keeps its time. `none` leaves the condition and its version as they are.
    ///
    /// # Errors
    /// A message that names the item that does not parse.
    pub fn with_health(self, script: &str) -> Result<Self, String> {
        let mut health = if script.trim() == "none" { Vec::new() } else { parse(script, &HEALTH_RESULTS)? };
        health.sort_by_key(|result| result.after);
        Ok(Self { health, ..self })
    }

    /// Returns this behaviour as the annotations of `binding` change it.
    pub(super) fn of(&self, binding: &ResourceBinding) -> Self {
        let script = |name| binding.annotations().get(name).map(String::as_str).into_iter();
        let attempts = script(ATTEMPTS).try_fold(self.clone(), Self::with_attempts);
        attempts.and_then(|it| script(HEALTH).try_fold(it, Self::with_health)).unwrap_or_else(|error| Self {
            attempts: vec![Scripted::new(SignedDuration::ZERO, FAILS, &error)],
            health: Vec::new(),
        })
    }
}

/// Parses a script; an item without a result has the first of `verdicts`.
fn parse(script: &str, verdicts: &[Verdict]) -> Result<Vec<Scripted>, String> {
    let parse_item = |item: &str| {
        let (head, message) = item.split_once(':').unwrap_or((item, ""));
        let (after, word) = head.split_once(' ').unwrap_or((head, verdicts.first()?.0));
        let verdict = verdicts.iter().find(|verdict| verdict.0 == word.trim())?;
        Some(Scripted::new(after.parse().ok()?, *verdict, message))
    };
    let error = |item| {
        let words: Vec<_> = verdicts.iter().map(|verdict| verdict.0).collect();
        format!("script item {item:?} is not of the form DURATION [{}][: MESSAGE]", words.join("|"))
    };
    script.split(';').map(str::trim).map(|item| parse_item(item).ok_or_else(|| error(item))).collect()
}
