//! The division of an application into what exists once and what exists once for each vector.

use serde_json::{Value, json};

use super::{CHART, Work, assert_has, assert_refused};

pub(super) const WEB: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, \
    template: {metadata: {labels: {app: web} }, spec: {containers: [{name: web, image: web}]} } } }";
pub(super) const SERVICE: &str = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{name: http, port: 80}]} }";
pub(super) const INGRESS: &str = "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: own}, spec: {rules: [{host: shop.example, \
    http: {paths: [{path: /api/, pathType: Prefix, backend: {service: {name: web, port: {name: http}}}}]}}]}}";
pub(super) const ROUTE: &str = "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: own}, spec: {parentRefs: [{name: public}], \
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

/// Pushes the application, and returns the objects of these folders of the stage dev.
fn stored<const N: usize>(work: &Work, folders: [&str; N]) -> [Vec<Value>; N] {
    let script = "konfidence push --no-publish --no-pin --version 1.0.0
        layer=$(oras manifest fetch --plain-http $R/application:1.0.0 | grep -o 'sha256:[0-9a-f]*' | tail -n 1)
        oras blob fetch --plain-http --output - $R/application@$layer | tar -xz";
    work.sh(script).ok();
    folders.map(|folder| work.objects(&format!("cat dev/{folder}/objects.yaml")))
}

/// D50, D51, D52
#[test]
fn the_sample_is_split_once_a_person_has_confirmed_the_proposal() {
    let Some(work) = Work::with(&[]) else { return };
    let survey = work.sh("cp -R $SAMPLE/chart app; init; cat konfidence.yaml").ok();
    let reasons = [
        "Deployment cart (it has no PVC, and is reached through Service cart)",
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
        ([WEB, &SERVICE.replace("80", "27017")].join("\n---\n"), "the port 27017 of a database"),
        ([&WEB.replace("image: web", "image: goharbor/harbor-db"), SERVICE].join("\n---\n"), "the image of a database"),
        ([&WEB.replacen("web", "user-db", 1), SERVICE].join("\n---\n"), "the name of a database"),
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
        (&[&claim], named, &["it has a PVC", "remove it from `sideBySide`"]),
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

/// D88, D89
#[test]
fn only_what_a_candidate_needs_is_created_early_and_it_alone_is_isolated() {
    let of_operators = [
        "bitnami.com/v1alpha1, kind: SealedSecret",
        "postgresql.cnpg.io/v1, kind: Cluster",
        "security.istio.io/v1, kind: AuthorizationPolicy",
        "example.com/v1, kind: Bucket",
    ];
    let mut objects = of_operators.map(|kind| format!("{{apiVersion: {kind}, metadata: {{name: a}}}}")).to_vec();
    let policy =
        "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: all}, spec: {podSelector: {}}}";
    let of_store = policy.replace("all", "db").replace("{}", "{matchLabels: {app: db}}");
    let job = WEB.replace("apps/v1, kind: Deployment", "batch/v1, kind: Job").replace("web", "migrate");
    objects.extend([WEB, SERVICE, policy, &of_store, &job].map(str::to_owned));
    let Some(work) = Work::with(&[("app/all.yaml", &objects.join("\n---\n"))]).map(Work::serving) else { return };
    assert_has(&work.sh("init --side-by-side").ok(), &["`neededEarly`:\n  AuthorizationPolicy a\n  Bucket a\n"]);

    let naming =
        |title| format!("sed -i.old /neededEarly/d konfidence.yaml; echo 'neededEarly: [{title}]' >>konfidence.yaml");
    for (title, cause) in [("Bucket b", "no stage has the object"), ("Deployment web", "runs side by side")] {
        assert_refused(
            &work.sh(&format!("{}; konfidence init --setup-only", naming(title))),
            &[cause, "`neededEarly`"],
        );
    }
    work.sh(&naming("Bucket a")).ok();
    let [stores, first, copy, migration] = stored(&work, ["stores", "first-stores", "copy", "migration-1"]);
    assert_eq!(titles(&stores), "Bucket a, Cluster a, SealedSecret a");
    assert_eq!(
        titles(&first),
        "AuthorizationPolicy a, Bucket a, Cluster a, NetworkPolicy all, NetworkPolicy db, SealedSecret a"
    );
    for (part, label) in [(copy, "konfidence.cloud/copy"), (migration, "konfidence.cloud/migration")] {
        let value = &part[0]["spec"]["template"]["metadata"]["labels"][label];
        let selectors: Vec<_> = part.iter().filter_map(|object| object["spec"].get("podSelector")).collect();
        assert!(value.is_string() && selectors == [&json!({"matchLabels": {label: value}})], "{part:?}");
    }
}

#[test]
fn d110_the_account_of_a_hook_is_not_renamed_with_its_job() {
    let hook = "metadata: {name: migrate, annotations: {helm.sh/hook: pre-upgrade} }";
    let hooks = ["v1, kind: ServiceAccount", "rbac.authorization.k8s.io/v1, kind: RoleBinding", "batch/v1, kind: Job"];
    let hooks = hooks.map(|kind| format!("{{apiVersion: {kind}, {hook} }}")).join("\n---\n");
    let objects = [WEB, SERVICE, &hooks].join("\n---\n");
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", &objects)]).map(Work::serving) else { return };
    work.sh("init --side-by-side").ok();
    let folders = stored(&work, ["stores", "migration-1"]).map(|objects| titles(&objects));
    assert_eq!(folders, ["ServiceAccount migrate", "Job migrate, RoleBinding migrate"]);
}

/// D111, D112
#[test]
fn pods_as_targets_a_mesh_and_migrations_at_start_are_named() {
    let ingress = INGRESS.replace("name: own", "name: own, annotations: {alb.ingress.kubernetes.io/target-type: ip}");
    let objects = [WEB, SERVICE, &ingress].join("\n---\n");
    let Some(work) = Work::with(&[("app/all.yaml", &objects)]).map(Work::serving) else { return };
    let in_place = work.sh("init --stages dev");
    assert_eq!(in_place.stderr, "");
    assert_has(&in_place.ok(), &["If the application migrates when its pod starts"]);
    let side_by_side = work.sh("init --force --side-by-side; kubectl apply -f setup.yaml").stderr;
    assert!(
        side_by_side.contains("Ingress own has the annotation alb.") && !side_by_side.contains("mesh"),
        "{side_by_side}"
    );

    let in_mesh = "Deployment web runs side by side in a mesh";
    assert_has(
        &work.sh("kubectl label namespace shop-dev istio-injection=enabled; konfidence doctor").stdout,
        &[in_mesh],
    );
    for (switch, is_warned_of) in [("enabled", true), ("disabled", false)] {
        let annotated = format!("annotations: {{linkerd.io/inject: {switch}}}, labels:");
        work.write("app/all.yaml", &objects.replace("labels:", &annotated));
        assert_eq!(work.sh("konfidence render").stderr.contains(in_mesh), is_warned_of);
    }
}
