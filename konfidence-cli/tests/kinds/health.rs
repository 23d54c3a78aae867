//! The health checks of `deploy/argocd`, in a Lua that has no more libraries than Argo CD gives them.

use std::sync::LazyLock;

use konfidence_types::catalogue;
use real_apiserver::tools;
use serde_json::{Map, Value, json};

use crate::pipeline::world::{ROOT, text};
use crate::support::run;

/// The data of the patch.
static SCRIPTS: LazyLock<Map<String, Value>> = LazyLock::new(|| {
    let patch = std::fs::read_to_string(format!("{ROOT}/deploy/argocd/health.yaml")).unwrap();
    serde_saphyr::from_str::<Value>(&patch).unwrap()["data"].as_object().unwrap().clone()
});

/// Returns `STATUS: MESSAGE`.
pub(crate) fn judge(object: &Value) -> String {
    let group = text(&object["apiVersion"]).split('/').next().unwrap();
    let script = &SCRIPTS[&format!("resource.customizations.health.{group}_{}", text(&object["kind"]))];
    let program = format!(
        "getmetatable('').__index = nil
        local health = setfenv(assert(loadstring({})), {{obj = {}, ipairs = ipairs}})()
        io.write(health.status .. ': ' .. health.message)",
        literal(script),
        literal(object)
    );
    run(tools::command("lua").args(["-e", &program])).ok()
}

fn literal(value: &Value) -> String {
    let table = |entries: Vec<String>| format!("{{{}}}", entries.join(","));
    match value {
        Value::Null => "nil".into(),
        Value::String(text) => format!("[=====[\n{text}]=====]"),
        Value::Array(items) => table(items.iter().map(literal).collect()),
        Value::Object(members) => table(members.iter().map(|(key, it)| format!("[{key:?}]={}", literal(it))).collect()),
        other => other.to_string(),
    }
}

#[test]
fn the_patch_has_a_check_for_each_kind_and_no_other() {
    let key =
        |it: &catalogue::Kind| format!("resource.customizations.health.{}_{}", it.resource.group, it.resource.kind);
    let (mut wanted, mut keys): (Vec<_>, Vec<_>) =
        (catalogue::ours().map(key).collect(), SCRIPTS.keys().cloned().collect());
    wanted.sort();
    keys.sort();
    assert_eq!(keys, wanted);
}

/// The states that the objects of the other test do not reach.
#[test]
fn the_checks_tell_waiting_from_failure_and_suspension() {
    if !tools::has(&["lua"], "the health checks") {
        return;
    }
    let has = |type_: &str, status: &str, reason: &str| json!({"conditions": [{"type": type_, "status": status, "reason": reason, "message": ""}]});
    let mut ended = has("Ready", "True", "RunCompleted");
    ended["finishedAt"] = "2026-03-02T05:00:00Z".into();
    for (kind, is_suspended, status, health) in [
        ("VectorPromotion", false, Value::Null, "Progressing: "),
        ("VectorPromotion", false, json!({"state": "Waiting"}), "Progressing: "),
        ("VectorPromotion", false, json!({"state": "Failed"}), "Degraded: "),
        ("VectorPromotionConfig", true, has("Ready", "True", "TargetResolved"), "Suspended: "),
        ("Stage", false, Value::Null, "Healthy: "),
        ("Stage", false, json!({"observedGeneration": 1}), "Progressing: the controller has not reported"),
        ("VectorDeployment", false, Value::Null, "Progressing: "),
        ("VectorDeployment", false, has("VectorDeployed", "False", "Deploying"), "Progressing: Deploying"),
        ("Serving", false, has("Reconciling", "True", "WaitingForUpstream"), "Progressing: WaitingForUpstream"),
        ("UpgradeRun", false, has("Ready", "False", "Superseded"), "Degraded: Superseded"),
        ("UpgradeRun", true, ended, "Healthy: RunCompleted"),
    ] {
        let version = &catalogue::ours().find(|it| it.resource.kind == kind).unwrap().resource.api_version;
        let (metadata, spec) = (json!({"generation": 2}), json!({"suspend": is_suspended}));
        let object = json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec, "status": status});
        assert!(judge(&object).starts_with(health), "{object}: {}", judge(&object));
    }
}
