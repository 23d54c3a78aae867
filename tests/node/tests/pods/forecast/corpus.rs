//! Thirty edits of the impact's corpus, in turn with Helm 3, Helm 4 and `kubectl apply`.

#[path = "../../../../../konfidence-sdk/impact/tests/corpus/mod.rs"]
#[allow(dead_code, reason = "the tests of the rules use the rest")]
mod files;

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Team, check_all, items, text, title};

/// Those whose outcome one node can show without the real images.
const CASES: [&str; 30] = [
    "openabdev/openab#247",
    "mkubaczyk/helmsman#270",
    "Mailu/helm-charts#455",
    "helm/charts#1472",
    "prometheus-operator/prometheus-operator#4408",
    "deckhouse/deckhouse#12349",
    "sentry-kubernetes/charts#880",
    "helm/charts#4665",
    "cloudfoundry-incubator/kubecf#1325",
    "camunda/camunda-platform-helm#7049",
    "CloudPirates-io/helm-charts#707",
    "openabdev/openab#117",
    "community-charts/helm-charts#66",
    "helm/charts#19100",
    "supabase-community/supabase-kubernetes#241",
    "ONLYOFFICE/Kubernetes-DocSpace#222",
    "helm/charts#3197",
    "blackjid/home-ops#6426",
    "harmless/kept-claim-leaves-release",
    "harmless/exporter-first",
    "harmless/volume-renamed",
    "harmless/container-port-moved",
    "harmless/selector-narrowed",
    "harmless/optional-config-dropped",
    "harmless/defaults-spelled-out",
    "harmless/password-as-base64",
    "harmless/rolling-without-surge",
    "harmless/immutable-config-replaced",
    "harmless/stateless-set-renamed",
    "harmless/version-labels-outside-selector",
];
const KINDS: &str =
    "configmaps,deployments,ingresses,persistentvolumeclaims,pods,secrets,serviceaccounts,services,statefulsets";
/// The rules that announce that data is deleted or left behind, and those that announce pods or Services which fail.
const OF_DATA: [&str; 4] = ["claim-dropped", "claim-unmounted", "store-replaced", "store-left-running"];
const OF_OUTAGE: [&str; 6] =
    ["hook-order", "missing-config", "probe-port", "secret-dropped", "service-no-pods", "target-port"];

/// What a deployment does, or is said to do.
#[derive(Debug, Default, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "each is observed by itself")]
struct Outcome {
    is_refused: bool,
    /// A claim is deleted, or the newest pods no longer use it.
    loses_data: bool,
    /// Pods do not become ready, or a Service no longer answers.
    breaks: bool,
    deleted: BTreeSet<String>,
    restarts_a_store: bool,
}

fn announced(forecast: &Value) -> Outcome {
    let findings = items(&forecast["findings"]);
    let has = |rules: &[&str]| findings.iter().any(|finding| rules.contains(&text(&finding["rule"])));
    if findings.iter().any(|finding| finding["effect"] == "refused") {
        return Outcome { is_refused: true, ..Outcome::default() };
    }
    Outcome {
        is_refused: false,
        loses_data: has(&OF_DATA),
        breaks: has(&OF_OUTAGE),
        deleted: items(&forecast["deleted"]).iter().map(|subject| text(&subject["object"]).to_owned()).collect(),
        restarts_a_store: has(&["store-restart"]),
    }
}

fn of_kind<'a>(objects: &'a [Value], kind: &'a str) -> impl Iterator<Item = &'a Value> {
    objects.iter().filter(move |object| object["kind"] == kind)
}

fn claims_of(pod: &Value) -> impl Iterator<Item = &str> {
    items(&pod["spec"]["volumes"]).iter().filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
}

/// Returns the Services that answer on all their ports. kube-proxy needs a moment to follow the pods.
fn answering(team: &Team, objects: &[Value]) -> BTreeSet<String> {
    let answers = |service: &&Value| {
        let host = format!("{}.{}.svc.cluster.local", text(&service["metadata"]["name"]), team.namespace);
        let ask =
            |port: &Value| format!("curl -s -m 2 --retry 4 --retry-delay 2 --retry-all-errors {host}:{}", port["port"]);
        items(&service["spec"]["ports"]).iter().all(|port| team.attempt(&ask(port)).is_ok())
    };
    of_kind(objects, "Service").filter(answers).map(title).collect()
}

fn observe(team: &Team, command: &str, expects_outage: bool) -> Outcome {
    let before = team.live(KINDS);
    let answered = answering(team, &before);
    let result = team.attempt(command);
    // A hook that cannot start is an outage of the release, and no refusal.
    let has_timed_out = result.as_ref().is_err_and(|output| output.contains("pre-upgrade hooks failed"));
    if result.is_err() && !has_timed_out {
        return Outcome { is_refused: true, ..Outcome::default() };
    }
    let is_ready = !has_timed_out && team.settles(if expects_outage { 40 } else { 180 });
    let after = team.live(KINDS);
    let titles: BTreeSet<_> = after.iter().map(title).collect();
    let answers = answering(team, &after);

    let is_new = |pod: &&Value| before.iter().all(|earlier| earlier["metadata"]["uid"] != pod["metadata"]["uid"]);
    let is_of_earlier_set = |pod: &Value| {
        of_kind(&before, "StatefulSet")
            .any(|set| set["metadata"]["uid"] == pod["metadata"]["ownerReferences"][0]["uid"])
    };
    let used: BTreeSet<_> = of_kind(&before, "Pod").flat_map(claims_of).collect();
    let used_anew: BTreeSet<_> = of_kind(&after, "Pod").filter(is_new).flat_map(claims_of).collect();
    let used_now: BTreeSet<_> = of_kind(&after, "Pod").flat_map(claims_of).collect();
    let deleted: BTreeSet<_> = before
        .iter()
        .filter(|object| object["kind"] != "Pod")
        .map(title)
        .filter(|title| !titles.contains(title))
        .collect();
    let has_lost_claim = deleted.iter().any(|title| title.starts_with("PersistentVolumeClaim"));
    Outcome {
        is_refused: false,
        loses_data: has_lost_claim || !used.is_subset(&used_now) || !used_anew.is_subset(&used),
        breaks: !is_ready || answered.iter().any(|service| titles.contains(service) && !answers.contains(service)),
        restarts_a_store: !used_anew.is_disjoint(&used) || of_kind(&after, "Pod").filter(is_new).any(is_of_earlier_set),
        deleted,
    }
}

/// F20
#[test]
#[ignore = "needs a node"]
fn what_is_announced_happens_and_nothing_worse() {
    let all: Vec<_> = [files::REPORTS, files::HARMLESS].into_iter().flat_map(files::cases).collect();
    check_all(&CASES, |index, id| {
        let [before, after] = all.iter().find(|case| case.id == *id).unwrap().sides();
        let (helm, command) = match index % 3 {
            0 => (3, "helm upgrade --install shop chart --timeout 40s"),
            1 => (4, "helm upgrade --install shop chart --timeout 40s"),
            _ => (4, "kubectl apply -f chart/templates"),
        };
        let team = Team::new(&format!("edit-{index}"), helm);
        team.write(&before);
        if team.attempt(command).is_err() || !team.settles(180) {
            return vec![format!("{id} does not start: {}", team.run("kubectl get events"))];
        }
        team.write(&after);
        let forecast = team.predict(command);
        let mut announced = announced(&forecast);
        let mut observed = observe(&team, command, announced.breaks);
        // A store that is said to lose its data may do so with or without a restart.
        if announced.loses_data {
            (announced.restarts_a_store, observed.restarts_a_store) = (false, false);
        }
        println!("{index} {id}: stops {}, {observed:?}", forecast["stops"]);
        Vec::from_iter(
            (announced != observed)
                .then(|| format!("{id}: {observed:?} after {announced:?} in {}", forecast["findings"])),
        )
    });
}
