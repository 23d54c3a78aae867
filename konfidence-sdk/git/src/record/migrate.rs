//! The migration of records whose releases have flags in place of a phase.

use serde_json::{Map, Value, json};

/// Returns `record` in the present format.
pub(super) fn to_phases(mut record: Value) -> Value {
    if let Some(release) = record.get_mut("committed").filter(|release| has_flags(release)) {
        let phase = match &release["aborted"] {
            Value::Null if release["hasRun"] == true => json!("Running"),
            Value::Null => json!("Syncing"),
            how => json!({"Aborted": how}),
        };
        convert(release, phase, json!({}));
    }
    if let Some(pending) = record.get_mut("pending").filter(|pending| has_flags(&pending["release"])) {
        let [phase, replaced] = ["phase", "replaced"].map(|key| pending[key].take());
        convert(&mut pending["release"], phase, replaced);
    }
    record
}

fn has_flags(release: &Value) -> bool {
    release.get("hasRun").is_some()
}

fn convert(release: &mut Value, phase: Value, replaced: Value) {
    let objects = release["before"].as_object().into_iter().flatten().map(|(name, before)| {
        let health = if before["wasDegraded"] == true { "Degraded" } else { "Healthy" };
        (name.clone(), json!({"attempt": before["attempt"], "health": health}))
    });
    release["baseline"] = json!({"objects": objects.collect::<Map<_, _>>()});
    release["phase"] = phase;
    release["replaced"] = replaced;
    release["required"] = release["changed"].clone();
    release["timers"] = json!({"workingSince": release["workingSince"]});
    for key in ["commit", "link"] {
        if release[key] == "" {
            release[key] = Value::Null;
        }
    }
}
