//! The division of an application into what exists once and what exists once for each vector.

use serde_json::{Value, json};

use super::{CHART, Work, assert_has, assert_refused};

const WEB: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, \
    template: {metadata: {labels: {app: web} }, spec: {containers: [{name: web, image: web}]} } } }";
const SERVICE: &str = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{name: http, port: 80}]} }";
const INGRESS: &str = "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: own}, spec: {rules: [{host: shop.example, \
    http: {paths: [{path: /api/, pathType: Prefix, backend: {service: {name: web, port: {name: http}}}}]}}]}}";
const ROUTE: &str = "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: own}, spec: {parentRefs: [{name: public}], \
    hostnames: [shop.example], rules: [{backendRefs: [{name: web, port: 80}]}]}}";

/// Returns the two parts that `render` prints, with `ID` for the copy's id.
fn parts(work: &Work) -> [Vec<Value>; 2] {
    let printed = work.sh("konfidence render").ok();
    let id = printed.split("konfidence.cloud/copy: ").nth(1).unwrap().lines().next().unwrap().trim_matches('"');
    let printed = printed.replace(id, "ID");
    <[&str; 2]>::from(printed.split_once("---\n# Side by side").unwrap())
        .map(|part| serde_saphyr::from_multiple(part.split_once('\n').unwrap().1).unwrap())
}

fn titles(objects: &[Value]) -> String {
    let mut titles: Vec<_> =
        objects.iter().map(|it| format!("{} {}", it["kind"], it["metadata"]["name"]).replace('"', "")).collect();
    titles.sort();
    titles.join(", ")
}

/// D50, D51, D52
#[test]
fn the_sample_is_split_once_a_person_has_confirmed_the_proposal() {
    let Some(work) = Work::with(&[]) else { return };
    let survey = work.sh("cp -R $SAMPLE/chart app; init; cat konfidence.yaml").ok();
    let reasons = [
        "Deployment cart (it has no claim, and is reached through Service cart)",
        "Deployment worker (no Service",
        "StatefulSet db (it holds data",
    ];
    assert_has(&survey, &[&reasons[..], &["\n# sideBySide: [cart, web]"]].concat());
    assert!(!work.sh("konfidence render").ok().contains("konfidence.cloud/copy"));

    work.sh("init --force --side-by-side").ok();
    let [once, each] = parts(&work);
    assert_eq!(
        titles(&each),
        "ConfigMap programs-ID, ConfigMap settings-ID, Deployment cart-ID, Deployment web-ID, Service cart-ID, Service web-ID"
    );
    assert_has(
        &titles(&once),
        &["CronJob report, Deployment worker, Job", "Secret db, Service cart, Service db, Service web"],
    );
    let pod = &each.iter().find(|it| it["kind"] == "Deployment").unwrap()["spec"]["template"]["spec"];
    assert_eq!(
        (&pod["containers"][0]["envFrom"][0]["configMapRef"]["name"], &pod["volumes"][0]["configMap"]["name"]),
        (&json!("settings-ID"), &json!("programs-ID"))
    );
    assert_eq!(work.sh("konfidence render").ok(), work.sh("konfidence render").ok());
}

#[test]
fn d52_what_looks_like_a_store_or_a_worker_is_not_proposed() {
    for (objects, reason) in [
        ([WEB, &SERVICE.replace("80", "27017")].join("\n---\n"), "the port 27017 of a store"),
        ([&WEB.replacen("web", "user-db", 1), SERVICE].join("\n---\n"), "the name of a store"),
        ([&WEB.replacen("web", "queue-master", 1), SERVICE].join("\n---\n"), "the name of a worker"),
        (
            [&WEB.replace("containers", "volumes: [{hostPath: {path: /data}}], containers"), SERVICE].join("\n---\n"),
            "a folder of its node",
        ),
    ] {
        let Some(work) = Work::with(&[("app/all.yaml", &objects)]) else { return };
        let survey = work.sh("init; cat konfidence.yaml").ok();
        assert!(survey.contains(reason) && !survey.contains("sideBySide: ["), "{survey}");
    }
}

#[test]
fn d51_a_copy_has_its_own_autoscaler_budget_and_spread_and_no_outside_address() {
    let spread = "topologySpreadConstraints: [{labelSelector: {matchLabels: {app: web}}}], containers";
    let objects = [
        &WEB.replace("containers", spread),
        &SERVICE.replace("port: 80}]", "port: 80, nodePort: 30080}], type: LoadBalancer, clusterIP: 10.0.0.9"),
        "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {scaleTargetRef: {kind: Deployment, name: web}}}",
        "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}}}",
    ];
    let Some(work) = Work::with(&[("app/all.yaml", &objects.join("\n---\n"))]) else { return };
    work.sh("init --side-by-side").ok();
    let ([once, each], own) = (parts(&work), json!({"app": "web", "konfidence.cloud/copy": "ID"}));
    assert_eq!((titles(&once), &once[0]["spec"]["selector"]), ("Service web".into(), &own));
    assert_eq!(each[0]["spec"], json!({"selector": own, "ports": [{"name": "http", "port": 80}]}));
    assert_eq!(
        each[1]["spec"]["template"]["spec"]["topologySpreadConstraints"][0]["labelSelector"]["matchLabels"],
        own
    );
    assert_eq!(
        (&each[2]["spec"]["scaleTargetRef"]["name"], &each[3]["spec"]["selector"]["matchLabels"]),
        (&json!("web-ID"), &own)
    );
}

#[test]
fn d63_the_route_has_the_hosts_and_paths_of_the_application() {
    let Some(work) = Work::with(&[("app/all.yaml", &[WEB, SERVICE, INGRESS, ROUTE].join("\n---\n"))]) else { return };
    let ended = work.sh("init --side-by-side --gateway prod=edge/public; cat setup.yaml");
    assert_has(&ended.stderr, &["Ingress own stays"]);
    let paths = "stage prod: / on shop.example leads to web:80\n  stage prod: /api on shop.example";
    assert_has(
        &ended.ok(),
        &[paths, "konfidence.cloud/hosts: shop.example", "allowed-hosts: shop.example", "hostsOnly: true"],
    );
    assert!(!work.sh("konfidence render --stage prod").ok().contains("HTTPRoute"));
}

/// D53, D59, D63
#[test]
fn what_cannot_run_side_by_side_or_be_routed_gets_its_cause_and_remedy() {
    let (named, routed, long) = ("init --side-by-side=web", "init --gateway prod=edge/public", "w".repeat(55));
    let claim = WEB.replace("containers", "volumes: [{persistentVolumeClaim: {claimName: a}}], containers");
    let hook = "{apiVersion: v1, kind: Pod, metadata: {name: a, annotations: {helm.sh/hook: pre-upgrade} } }";
    let scaler = "{apiVersion: keda.sh/v1alpha1, kind: ScaledObject, metadata: {name: a}, spec: {scaleTargetRef: {name: web} } }";
    let authenticated =
        INGRESS.replace("name: own", "name: own, annotations: {nginx.ingress.kubernetes.io/auth-url: a}");
    for (objects, script, parts) in [
        (&[WEB][..], "init --side-by-side=wbe", &["no stage has a Deployment wbe", "can name web"][..]),
        (&[&claim], named, &["it has a claim", "remove it from `sideBySide`"]),
        (&[WEB, &SERVICE.replacen("web", &long, 1)], named, &["more than 54 characters", "shorten"]),
        (
            &[WEB, SERVICE, &WEB.replacen("web", "old", 1)],
            named,
            &["Service web selects Deployment web", "and Deployment old"],
        ),
        (&[WEB, scaler], named, &["ScaledObject a names it"]),
        (
            &[&WEB.replace("image: web", "image: web, args: [x{{ randAlpha 9 }}]")],
            named,
            &["is generated", "in a Secret"],
        ),
        (&[WEB, hook], named, &["the hook Pod a", "is no Job"]),
        (&[WEB, SERVICE], routed, &["write them in `route.hosts`", "without --gateway"]),
        (
            &[WEB],
            "init; echo 'sideBySide: [wbe]' >>konfidence.yaml; konfidence render",
            &["no stage has a Deployment wbe"],
        ),
        (&[WEB], "init; echo 'sideBySide: web' >>konfidence.yaml; konfidence render", &["such as [cart, web]"]),
        (&[SERVICE, INGRESS], "init --gateway edge/public", &["both have the host shop.example"]),
        (
            &[SERVICE, &INGRESS.replace("Prefix", "Exact")],
            routed,
            &["Ingress own has the exact path /api/", "`route.paths`"],
        ),
        (&[SERVICE, &authenticated], routed, &["the annotation nginx.ingress.kubernetes.io/auth-url"]),
        (
            &[SERVICE, &ROUTE.replace("backendRefs", "filters: [{type: URLRewrite}], backendRefs")],
            routed,
            &["a rule with `filters`"],
        ),
        (&[SERVICE, &ROUTE.replace("80", "81")], routed, &["web:81", "write one of web:80"]),
    ] {
        let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", &objects.join("\n---\n"))]) else { return };
        assert_refused(&work.sh(script), parts);
    }
}
