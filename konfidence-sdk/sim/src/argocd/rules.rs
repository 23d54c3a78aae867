//! What the simulated Argo CD reports of an Application at a given time.

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::naming::fnv;
use konfidence_types::pipeline::argocd::Application;
use kube::core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::HEALTH;

/// Annotation with the simulator's [`Noticed`].
const NOTICED: &str = "simulated.konfidence.cloud/noticed";
const RESULTS: [&str; 6] = ["healthy", "progressing", "degraded", "fails", "unreachable", "rejected"];
/// Milliseconds after which a sync is requested, runs, has succeeded, and shows in the comparison.
const PHASES: [i64; 4] = [200, 300, 1200, 1300];

/// The next thing to do for an Application.
pub enum Next {
    /// A merge patch of the whole object.
    Write(Value),
    /// Nothing, until this time or until the object changes.
    Wait(Option<Timestamp>),
}

/// Hashes of what to deploy and of the script, each with the time since which it is known.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Noticed {
    spec: (String, Timestamp),
    script: (String, Timestamp),
}

struct Scripted {
    after: SignedDuration,
    result: &'static str,
    message: String,
}

/// Returns what Argo CD does next.
pub fn next(application: &Application, now: Timestamp) -> Next {
    let part = |name| application.spec.get(name).cloned().unwrap_or_default();
    let compared = json!({"source": part("source"), "destination": part("destination")});
    let script = application.annotations().get(HEALTH).map_or("3s healthy", String::as_str);
    let stored: Option<Noticed> = application.annotations().get(NOTICED).and_then(|it| serde_json::from_str(it).ok());
    let (spec, scripted) = (fnv(&compared.to_string(), 8), fnv(script, 8));
    let noticed = match stored.clone().filter(|stored| stored.spec.0 == spec) {
        Some(stored) if stored.script.0 == scripted => stored,
        Some(stored) => Noticed { script: (scripted, now), ..stored },
        None => Noticed { spec: (spec, now), script: (scripted, now) },
    };
    if stored.as_ref() != Some(&noticed) {
        return Next::Write(json!({"metadata": {"annotations": {NOTICED: json!(noticed).to_string()}}}));
    }

    let script = parse(script);
    let phases = PHASES.map(|phase| after(noticed.spec.1, SignedDuration::from_millis(phase)));
    let time_of = |item: &Scripted| after(noticed.script.1, item.after);
    let current = script.iter().rfind(|item| time_of(item) <= now);
    let is_failing = current.is_none() && script.first().is_some_and(|first| first.result == "fails");
    let phase = phases.iter().filter(|phase| **phase <= now).count();
    // A new script leaves a finished sync as it is until its first result.
    let keeps = phase == 0 || current.is_none() && !is_failing && noticed.script.1 > phases[3];
    let merge =
        if keeps { json!({}) } else { report(&compared, if is_failing { phase.min(2) } else { phase }, current) };

    let mut merged = json!(application);
    json_patch::merge(&mut merged, &merge);
    if Application::deserialize(merged).is_ok_and(|merged| merged != *application) {
        return Next::Write(merge);
    }
    Next::Wait(phases.into_iter().chain(script.iter().map(time_of)).filter(|time| *time > now).min())
}

/// Returns the patch for a phase from 1 to 4, and the scripted result if there is one yet.
fn report(compared: &Value, phase: usize, scripted: Option<&Scripted>) -> Value {
    let revision = &compared["source"]["targetRevision"];
    let sync = |status: &str| json!({"status": status, "revision": revision, "comparedTo": compared});
    let state =
        |phase: &str, message: &str| json!({"phase": phase, "message": message, "syncResult": {"revision": revision}});
    let (result, message) = scripted.map_or(("progressing", ""), |scripted| (scripted.result, &*scripted.message));
    let error = |type_: &str| json!([{"type": type_, "message": message}]);
    let (healthy, succeeded) = (json!({"status": "Healthy"}), state("Succeeded", "successfully synced"));
    let mut status = match (result, phase) {
        ("rejected", _) => {
            let sync = json!({"status": "Unknown", "revision": null, "comparedTo": null});
            json!({"sync": sync, "health": {"status": "Unknown"}, "operationState": null, "conditions": error("InvalidSpecError")})
        }
        ("unreachable", _) => {
            json!({"sync": sync("Unknown"), "health": healthy, "operationState": null, "conditions": error("ComparisonError")})
        }
        (_, 1) => json!({"operationState": null}),
        (_, 2) => json!({"sync": sync("OutOfSync"), "operationState": state("Running", "")}),
        ("fails", _) => {
            json!({"sync": sync("OutOfSync"), "health": healthy, "operationState": state("Failed", message), "conditions": error("SyncError")})
        }
        (_, 3) => json!({"sync": sync("OutOfSync"), "operationState": succeeded}),
        (health, _) => {
            let health = health[..1].to_uppercase() + &health[1..];
            json!({"sync": sync("Synced"), "health": {"status": health}, "operationState": succeeded})
        }
    };
    let is_syncing = phase <= 2 && !matches!(result, "rejected" | "unreachable");
    status["conditions"] = status["conditions"].take();
    json!({"operation": is_syncing.then(|| json!({"sync": {"revision": revision}})), "status": status})
}

fn parse(script: &str) -> Vec<Scripted> {
    let parse_item = |item: &str| {
        let (head, message) = item.split_once(':').unwrap_or((item, HEALTH));
        let (after, word) = head.split_once(' ').unwrap_or((head, RESULTS[0]));
        let result = RESULTS.into_iter().find(|result| *result == word.trim())?;
        let message = if message == HEALTH { format!("scripted by {HEALTH}") } else { message.trim().to_owned() };
        Some(Scripted { after: after.parse().ok()?, result, message })
    };
    let items = script.split(';').map(str::trim).map(|item| parse_item(item).ok_or(item));
    let mut items = items.collect::<Result<Vec<_>, _>>().unwrap_or_else(|item| {
        let message = format!("script item {item:?} is not of the form DURATION [{}][: MESSAGE]", RESULTS.join("|"));
        vec![Scripted { after: SignedDuration::ZERO, result: "rejected", message }]
    });
    items.sort_by_key(|item| item.after);
    items
}
