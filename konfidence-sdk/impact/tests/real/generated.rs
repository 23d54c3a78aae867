//! Generated deployments: live objects, an edit by hand, and an edit of the files. The predicted objects and refusals have to equal
//! those of the real command (F20).
//!
//! `IMPACT_SEEDS` chooses other seeds, as in `0..300` or `17,42`.

use std::collections::BTreeMap;

use konfidence_sdk_impact::predict::{self, Change, Fate};
use konfidence_sdk_impact::rules::Effect;
use serde_json::Value;

use crate::objects::{Dice, path_of};
use crate::team::{As, Team, whole};

const PRUNE: &str = "kubectl apply --prune --all --prune-allowlist apps/v1/Deployment --prune-allowlist core/v1/Service --prune-allowlist core/v1/PersistentVolumeClaim";

/// The command that installs, and the one that follows it.
const KUBECTL: &[[&str; 2]] = &[
    ["kubectl apply", "kubectl apply"],
    ["kubectl apply", "kubectl apply"],
    ["kubectl apply", "kubectl apply --validate=false"],
    ["kubectl apply", "kubectl apply --force"],
    ["kubectl apply", PRUNE],
    ["kubectl create", "kubectl apply"],
    ["kubectl apply", "kubectl apply --server-side"],
    ["kubectl apply", "kubectl apply --server-side --force-conflicts"],
    ["kubectl apply --server-side", "kubectl apply --server-side"],
];
const HELM_3: &[[&str; 2]] = &[
    ["3/helm install", "3/helm upgrade"],
    ["3/helm install", "3/helm upgrade"],
    ["3/helm install", "3/helm upgrade"],
    ["3/helm install", "3/helm upgrade --force"],
    ["kubectl apply", "3/helm install --take-ownership"],
];
const HELM_4: &[[&str; 2]] = &[
    ["helm install", "helm upgrade"],
    ["helm install", "helm upgrade --force-conflicts"],
    ["helm install", "helm upgrade --server-side=false"],
    ["3/helm install", "helm upgrade"],
    ["3/helm install", "helm upgrade --server-side=true"],
    ["3/helm install", "helm upgrade --force-replace"],
    ["kubectl apply", "helm install --take-ownership --force-conflicts"],
];

fn text_of(objects: &[Value]) -> String {
    objects.iter().map(Value::to_string).collect::<Vec<_>>().join("\n---\n")
}

/// Returns what has happened, or how the prediction differs from that.
fn play(seed: u64, commands: &[[&str; 2]]) -> Result<&'static str, String> {
    let mut dice = Dice(seed);
    let [install, command] = dice.pick(commands);
    let (team, earlier) = loop {
        let Some(team) = Team::new() else { return Ok("skipped") };
        let objects = ["a", "b"].map(|name| dice.object(name));
        team.write(&text_of(&objects));
        if team.run(&whole(install)).status.success() {
            break (team, objects);
        }
    };
    let read = |object: &Value| team.request("GET", &path_of(object, &team.namespace), &Value::Null);
    let mut later = earlier.to_vec();
    for object in &mut later {
        for mut live in (0..dice.below(4)).filter_map(|_| read(object)) {
            dice.edit(&mut live, true);
            team.request("PUT", &format!("{}?fieldManager=kubectl-edit", path_of(object, &team.namespace)), &live);
        }
        (0..dice.below(4)).for_each(|_| dice.edit(object, true));
    }
    match dice.below(24) {
        0..3 => _ = later.pop(),
        3..6 => later.push(dice.object("c")),
        6 => later.extend(std::iter::repeat_n(dice.object("c"), 2)),
        7 => later[0]["metadata"]["resourceVersion"] = "1".into(),
        _ => {}
    }
    team.write(&text_of(&later));
    let before: Vec<_> = earlier.iter().chain(later.get(2)).map(|object| (object, read(object))).collect();
    let server = As(&team, None);
    let predicted = team.proposal(command, false).map(|mut proposal| {
        let report = team.runtime.block_on(proposal.clone().on_cluster(&server)).unwrap().report(Effect::Refused, &[]);
        (report, team.runtime.block_on(predict::on_cluster(&mut proposal, &server)).unwrap())
    });
    let output = team.run(&whole(command));
    let fault = |what: String| {
        format!(
            "{install}; {command}: {what}\n  stderr: {:?}\n  before: {earlier:?}\n  after: {later:?}",
            String::from_utf8_lossy(&output.stderr),
            earlier = earlier.each_ref().map(Value::to_string),
            later = text_of(&later)
        )
        .replace('\\', "")
    };
    let Some((report, prediction)) = predicted else {
        return if output.status.success() {
            Err(fault("only the dry run fails".into()))
        } else {
            Ok("refused by Helm's own dry run")
        };
    };
    if report.stops == output.status.success() {
        return Err(fault(format!("{:?} {:?}", report.lines(), report.forecast.raw_errors())));
    }
    // kubectl goes on after a failure, while Helm may stop anywhere. Neither then prunes.
    for (object, live) in before.into_iter().filter(|_| !report.stops || command.starts_with("kubectl")) {
        let change =
            prediction.changes.iter().find(|(id, _)| object["metadata"]["name"] == id.name).map(|(_, change)| change);
        let change = change.filter(|change| !report.stops || change.fate != Fate::Pruned);
        compare(change, live, read(object)).map_err(|what| fault(format!("{}: {what}", object["metadata"]["name"])))?;
    }
    Ok(if report.stops { "refused" } else { "applied" })
}

fn compare(change: Option<&Change>, before: Option<Value>, after: Option<Value>) -> Result<(), String> {
    let uids = [&before, &after].map(|side| side.as_ref().map(|object| &object["metadata"]["uid"]));
    let is_recreated = matches!(uids, [Some(old), Some(new)] if old != new);
    let expected = match change.map(|change| (change.fate, change.refusal.is_some(), &change.result)) {
        Some((Fate::Forced(_), ..) | (Fate::Renewed { stays: true }, false, _)) => {
            return is_recreated.then_some(()).ok_or("it is not recreated".into());
        }
        _ if is_recreated => return Err("it is recreated".into()),
        Some((Fate::Renewed { .. } | Fate::Pruned | Fate::Passing, ..)) => None,
        Some((.., Some(result))) => Some(result.json().clone()),
        _ => before,
    };
    let [expected, real] = [expected, after].map(|side| side.map(stable).unwrap_or_default());
    if expected == real {
        Ok(())
    } else {
        Err(format!("the real one differs by {}", json_patch::diff(&expected, &real)))
    }
}

/// Removes what a server chooses anew with each request.
fn stable(mut object: Value) -> Value {
    object["status"].take();
    for field in ["uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"] {
        object["metadata"][field].take();
    }
    object["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"].take();
    if object["kind"] == "Service" && object["spec"]["clusterIP"] != "None" {
        object["spec"]["clusterIP"].take();
        object["spec"]["clusterIPs"].take();
        for port in object["spec"]["ports"].as_array_mut().into_iter().flatten() {
            port["nodePort"] = port["nodePort"].is_number().into();
        }
    }
    object
}

fn run(commands: &[[&str; 2]], count: u64) {
    let seeds = std::env::var("IMPACT_SEEDS").unwrap_or(format!("0..{count}"));
    let number = |text: &str| text.parse::<u64>().unwrap();
    let seeds = seeds.split(',').flat_map(|part| {
        part.split_once("..").map_or_else(|| number(part)..number(part) + 1, |(from, to)| number(from)..number(to))
    });
    let mut counts = BTreeMap::<_, usize>::new();
    for seed in seeds {
        *counts
            .entry(play(seed, commands).inspect_err(|fault| println!("seed {seed}: {fault}")).unwrap_or("wrong"))
            .or_default() += 1;
    }
    println!("{}: {counts:?}", commands[0][1]);
    assert_eq!(counts.get("wrong"), None);
}

#[test]
fn f20_kubectl_does_what_was_predicted() {
    run(KUBECTL, 20);
}

#[test]
fn f20_helm_3_does_what_was_predicted() {
    run(HELM_3, 8);
}

#[test]
fn f20_helm_4_does_what_was_predicted() {
    run(HELM_4, 8);
}
