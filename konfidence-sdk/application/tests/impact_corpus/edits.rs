//! Single edits of one application, each with exactly its findings.

use konfidence_sdk_application::impact::{Direction, Impact};
use serde_json::json;

use crate::{impact, plan, stored};

const SHOP: &str = include_str!("shop.yaml");

/// Applies edits such as `old => new; other => newer`. One that begins with `+` adds an object, and one with `-` drops each
/// that has this text.
pub(crate) fn edited(edits: &str) -> String {
    edits.split("; ").filter(|edit| !edit.is_empty()).fold(SHOP.to_owned(), |text, edit| {
        if let Some(object) = edit.strip_prefix('+') {
            return format!("{text}\n---\n{object}");
        }
        let changed = match (edit.strip_prefix('-'), edit.split_once(" => ")) {
            (Some(sign), _) => text.split("---\n").filter(|it| !it.contains(sign)).collect::<Vec<_>>().join("---\n"),
            (_, Some((old, new))) => text.replace(old, new),
            _ => text.clone(),
        };
        assert_ne!(changed, text, "{edit} changes nothing");
        changed
    })
}

fn summary(impact: &Impact) -> String {
    let findings =
        // The objects here have only the fields that the other rules read.
impact.notable().filter(|it| !["invalid", "unknown-field"].contains(&it.rule.name())).map(|it| format!("{} {} {}", it.effect, it.rule, it.object.split(' ').nth(1).unwrap()));
    findings.collect::<Vec<_>>().join("; ")
}

/// Each row has the edits of both sides, those of the new one, and the findings. Values are planted as `s3cret`.
fn check(rows: &[(&str, &str, &str)]) {
    let mut wrong = Vec::new();
    for (base, edits, expected) in rows {
        let impact = impact(&edited(base), &edited(&format!("{base}; {edits}")));
        if summary(&impact) != *expected || impact.lines().concat().contains("s3cret") {
            wrong.push(format!("{edits}\n  expected: {expected}\n  {}", impact.lines().join("\n  ")));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

const POLICY: &str =
    "+{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: lock}, spec: {podSelector: ";

#[test]
fn d180_an_object_in_use_must_not_become_a_hook() {
    let hooked = |start: &str, phase: &str| format!("{start}}} => {start}, annotations: {{helm.sh/hook: {phase}}}}}");
    check(&[
        ("", &hooked("Deployment, metadata: {name: cache", "pre-upgrade"), "breaks hook-order cache"),
        ("", &hooked("{name: settings", "pre-upgrade"), "breaks hook-order settings"),
        ("", &hooked("Secret, metadata: {name: keys", "pre-upgrade"), ""),
    ]);
}

#[test]
fn d70_fields_that_cannot_change_are_refused() {
    check(&[
        ("", "2Gi => 2048Mi", ""),
        ("", "2Gi => 3Gi", "cannot be undone claim-grows data"),
        ("", "2Gi => 1Gi", "refused claim-shrinks data"),
        ("", "serviceName: db => serviceName: s3cret", "refused fixed-field main"),
        ("", "{matchLabels: {app: web}} => {matchLabels: {app: web, tier: front}}", "refused fixed-field web"),
        ("", "{selector: {app: db} => {clusterIP: None, selector: {app: db}", "refused fixed-field db"),
        (
            "stringData: {token => immutable: true, stringData: {token",
            "token: a => token: s3cret; web:1 => web:2",
            "refused fixed-field keys",
        ),
    ]);
}

#[test]
fn d180_what_a_pod_needs_is_missing() {
    let renamed = "token: a => other: a";
    let role = "+{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: web}, roleRef: {kind: Role, \
        name: web}, subjects: [{kind: ServiceAccount, name: default}]}; +{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, \
        metadata: {name: web}, rules: [{apiGroups: [''], resources: [pods], verbs: [get, list]}]}";
    let made = "+{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: x}, spec: {target: {name: keys}}}";
    check(&[
        ("", &format!("{renamed}; web:1 => web:2"), "breaks missing-config web"),
        (renamed, "web:1 => web:2", ""),
        ("key: token => key: token, optional: true", &format!("{renamed}; web:1 => web:2"), ""),
        ("", "-kind: ConfigMap", "breaks missing-config web"),
        ("", "-token: a", "may fail secret-dropped web"),
        ("", &format!("-token: a; {made}"), ""),
        ("", "{name: keys, key => {name: outside, key", "may fail missing-config web"),
        (
            role,
            "[get, list] => [get]",
            "may fail rights-lost cache; may fail rights-lost web; may fail rights-lost main",
        ),
        (role, "[get, list] => ['*']", ""),
        ("", "COLOR: red => COLOR: s3cret", "has no effect yet config-unread settings"),
        ("", "COLOR: red => COLOR: s3cret; web:1 => web:2", ""),
        ("", "token: a => token: a, unused: b", ""),
    ]);
}

#[test]
fn d182_the_way_of_a_request_is_followed() {
    let job = "+{apiVersion: batch/v1, kind: Job, metadata: {name: seed}, spec: {template: {metadata: {labels: {LABEL}}, \
        spec: {containers: [{name: it, image: 'web:1'}]}}}}";
    let balancer = "{selector: {tier => {type: LoadBalancer, selector: {tier; -kind: Ingress";
    check(&[
        ("", "{selector: {tier: front} => {selector: {tier: frnt}", "breaks service-no-pods web"),
        ("", "tier: front => tier: new", "interrupts service-gap web"),
        ("", &job.replace("LABEL", "app: db"), "interrupts service-other-pods db"),
        ("", &job.replace("LABEL", "tier: front"), ""),
        ("", "targetPort: http => targetPort: 8081", "breaks target-port web"),
        ("", "targetPort: http => targetPort: 8080", ""),
        (
            "targetPort: http => targetPort: 8080",
            "containerPort: 8080 => containerPort: 9090",
            "breaks target-port web",
        ),
        ("", "httpGet: {port: http} => httpGet: {port: web}", "breaks probe-port web"),
        ("", "port: 80, => port: 81,", "breaks route-backend shop"),
        ("", "port: 80, => port: 81,; number: 80 => number: 81", ""),
        ("", "-kind: Ingress", "breaks entry-dropped shop"),
        ("", "shop.example => store.example", "interrupts entry-dropped shop"),
        ("", "pathType: Prefix => pathType: Exact", "interrupts entry-dropped shop"),
        ("", "{name: shop}, spec: {rules => {name: other}, spec: {rules", ""),
        (balancer, "type: LoadBalancer => type: ClusterIP", "breaks entry-dropped web"),
        ("", "metadata: {name: db} => metadata: {name: pg}", "breaks address web; may fail service-dropped db"),
        ("", "{port: 5432} => {port: 5433, targetPort: 5432}", "breaks address web"),
        (
            "@db:5432 => @db.elsewhere.svc:5432",
            "{port: 5432} => {port: 5433, targetPort: 5432}",
            "may fail service-dropped db",
        ),
        ("", "@db:5432 => @s3cret:5432; web:1 => web:2", "may fail address web"),
    ]);
}

#[test]
fn d182_a_policy_cuts_only_what_no_rule_allows() {
    let egress =
        |rules: &str| format!("{POLICY}{{matchLabels: {{app: web}}}}, policyTypes: [Egress], egress: [{rules}]}}}}");
    let ingress =
        |app: &str, from: &str| format!("{POLICY}{{matchLabels: {{app: {app}}}}}, ingress: [{{from: [{from}]}}]}}}}");
    let (database, dns) = ("{ports: [{port: 5432}]}", "{ports: [{port: 53, protocol: UDP}]}");
    let cut = "breaks network-policy lock";
    check(&[
        ("", &egress(database), cut),
        ("", &egress(dns), cut),
        ("", &egress(&format!("{database}, {dns}")), ""),
        (&egress(database), "web:1 => web:2", ""),
        ("", &ingress("db", "{podSelector: {matchLabels: {app: other}}}"), cut),
        (&ingress("db", "{podSelector: {matchLabels: {team: a}}}"), "web:1 => web:2", ""),
        ("", &ingress("web", "{podSelector: {}}"), cut),
        ("", &ingress("web", "{namespaceSelector: {}}"), ""),
    ]);
}

#[test]
fn d183_the_table_says_which_versions_read_which_files() {
    let mut wrong = Vec::new();
    for (from, to, expected) in [
        ("postgres:16.4", "postgres:16.10", "cannot be undone store-image"),
        ("postgres:16.4", "postgres:17", "breaks store-version"),
        ("postgres:16.4", "postgres:15.9", "endangers data store-version"),
        ("postgres:9.5", "postgres:9.6", "breaks store-version"),
        ("postgres:16", "postgres:latest", "may fail store-version"),
        ("postgres:16", "postgres:16-alpine", "may fail store-program"),
        ("postgres:16", "pgvector/pgvector:0.8.0-pg16", "cannot be undone store-image"),
        ("timescale/timescaledb:2.17.2-pg15", "timescale/timescaledb:2.17.2-pg16", "breaks store-version"),
        ("quay.io/sclorg/postgresql-13-c9s", "quay.io/sclorg/postgresql-15-c9s", "breaks store-version"),
        ("mysql:5.7", "mysql:8", "endangers data store-version"),
        ("mysql:8.0.39", "mysql:8.0.36", "cannot be undone store-image"),
        ("mysql:8.0.39", "mariadb:11", "endangers data store-program"),
        ("percona:5.7", "percona:8.4", "endangers data store-version"),
        ("mongo:6", "mongo:7", "cannot be undone store-image"),
        ("mongo:4.4", "mongo:6.0", "endangers data store-version"),
        ("redis:6.2", "redis:6.0", "cannot be undone store-image"),
        ("redis:7", "valkey/valkey:8", "endangers data store-program"),
        (
            "mcr.microsoft.com/mssql/server:2022-latest",
            "mcr.microsoft.com/mssql/server:2019-latest",
            "endangers data store-version",
        ),
        ("elasticsearch:7.10.2", "elasticsearch:8.1.0", "endangers data store-version"),
        ("elasticsearch:8.15.0", "elasticsearch:8.19.0", "cannot be undone store-image"),
        ("zookeeper:3.9", "zookeeper:3.8", "endangers data store-version"),
        ("quay.io/coreos/etcd:v3.4.9", "quay.io/coreos/etcd:v3.6.0", "endangers data store-version"),
    ] {
        let [before, after] = [from, to].map(|image| SHOP.replace("postgres:16.4", image));
        let found = summary(&impact(&before, &after));
        wrong.extend((found != format!("{expected} main")).then(|| format!("{from} to {to}: {found}")));
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn d183_the_databases_of_operators_are_read_by_their_fields() {
    let object = |api: &str, kind: &str, spec: &str| {
        format!("+{{apiVersion: {api}/v1, kind: {kind}, metadata: {{name: ops}}, spec: {spec}}}")
    };
    let postgres =
        object("postgresql.cnpg.io", "Cluster", "{instances: 2, imageCatalogRef: {major: 16}, storage: {size: 5Gi}}");
    let percona = object("pxc.percona.com", "PerconaXtraDBCluster", "{pxc: {size: 3, image: 'pxc:8.0'}}");
    let rabbit = object("rabbitmq.com", "RabbitmqCluster", "{replicas: 3}");
    let gives_way = format!("-name: main; -{{name: db}}; {postgres}; @db: => @ops-rw:; web:1 => web:2");
    check(&[
        (&postgres, "instances: 2 => instances: 3", ""),
        (&postgres, "5Gi => 6Gi", "cannot be undone claim-grows ops"),
        (&postgres, "major: 16 => major: 17", "cannot be undone store-version ops"),
        (&postgres, "major: 16 => major: 15", "endangers data store-version ops"),
        (&percona, "size: 3 => size: 5", ""),
        (&percona, "size: 3 => size: 1", "may fail quorum ops"),
        (&rabbit, "name: ops => name: other", "endangers data store-replaced other"),
        ("", &gives_way, "endangers data store-replaced ops"),
        ("", &format!("{postgres}; @db: => @ops-rw:; web:1 => web:2"), "endangers data store-replaced ops"),
        ("", &postgres, ""),
    ]);
}

#[test]
fn d184_data_is_endangered_if_a_store_loses_sight_of_it() {
    let app = "postgres:16.4 => wiki:3; PGDATA => WIKI_HOME";
    let rolling = "StatefulSet => Deployment";
    let templates = "serviceName: db => replicas: 2, volumeClaimTemplates: [{}], persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}";
    let valkey = "name: main => name: valkey; name: db} => name: valkey}; app: db => app: valkey; claimName: data => claimName: new; \
        redis:7.2 => valkey/valkey:8; @db: => @valkey:; web:1 => web:2; {name: data} => {name: new}";
    check(&[
        ("", "name: main => name: other", "endangers data store-replaced other"),
        (
            "postgres:16.4 => redis:7.2",
            valkey,
            "endangers data store-replaced valkey; has no effect yet claim-dropped data",
        ),
        ("", "claimName: data => claimName: new", "endangers data claim-unmounted main; may fail missing-config main"),
        ("", "mountPath: /data => mountPath: /data, subPath: new", "endangers data store-path main"),
        ("", "/data/a => /data/s3cret", "endangers data store-path main"),
        ("", "mountPath: /data => mountPath: /data/a, subPath: a", ""),
        (
            "/data/a => /var/lib/postgresql/data; h: /data => h: /var/lib/postgresql/data",
            "name: PGDATA => name: OTHER",
            "",
        ),
        (app, "mountPath: /data => mountPath: /srv", "endangers data store-path main"),
        (app, ": /data => : /srv", ""),
        ("", "args: [-F] => securityContext: {runAsUser: 1001}", "breaks store-owner main"),
        ("", "serviceName: db => serviceName: db, replicas: 2", "endangers data claim-shared main"),
        (rolling, "[-F] => [-s3cret]", "endangers data claim-shared main"),
        (&format!("{app}; {rolling}"), "wiki:3 => wiki:4", "may fail claim-one-node main"),
        (&format!("{app}; {rolling}; WriteOnce => WriteOncePod"), "wiki:3 => wiki:4", "breaks claim-one-node main"),
        (templates, "replicas: 2, volume => replicas: 1, volume", "has no effect yet claim-scaled-away main"),
        ("", "redis:7' => redis:8'", "interrupts store-emptied cache"),
        ("affinity: {} => volumes: [{name: a, hostPath: {path: /old}}]", "/old => /new", "may fail store-path web"),
    ]);
}

#[test]
fn d185_a_password_that_a_database_keeps_must_not_change() {
    let of_file = "POSTGRES_PASSWORD, valueFrom => POSTGRES_PASSWORD_FILE, value: /run/password}, {name: OTHER, valueFrom; \
        volumeMounts: [ => volumeMounts: [{name: s, mountPath: /run}, ; volumes: [ => volumes: [{name: s, secret: {secretName: login}}, ";
    let shared = "{name: keys, key: token} => {name: login, key: password}";
    check(&[
        (shared, "password: first => password: s3cret; web:1 => web:2; [-F] => []", "breaks credential main"),
        ("", "password: first => password: s3cret; [-F] => []", "interrupts credential main"),
        ("password: first => password: <generated>", "web:1 => web:2", "breaks generated-value login"),
        (of_file, "password: first => password: s3cret; [-F] => []", "interrupts credential main"),
        ("token: a => token: <generated>", "web:1 => web:2", "may fail generated-value keys"),
        ("TOKEN => ENCRYPTION_KEY", "token: a => token: s3cret; web:1 => web:2", "may fail credential web"),
        ("TOKEN => ENCRYPTION_KEY", "name: ENCRYPTION_KEY => name: CIPHER", ""),
        ("TOKEN => ENCRYPTION_KEY", "env: [{name: ENC => unused: [{name: ENC", "may fail credential web"),
    ]);
}

#[test]
fn d70_a_loss_of_pods_or_of_their_means_is_shown() {
    let scaler = "+{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {scaleTargetRef: {name: web}}}";
    let budget = "+{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 19, selector: {matchLabels: {app: web}}}}";
    let etcd = "postgres:16.4 => etcd:3.5; serviceName: db => replicas: 5, volumeClaimTemplates: [{}]";
    check(&[
        ("", &format!("replicas: 20 => paused: false; {scaler}"), "interrupts replicas web"),
        ("", "replicas: 20 => replicas: 0", "breaks replicas web"),
        ("", "replicas: 20 => replicas: 2", "may fail replicas web"),
        ("", budget, ""),
        (budget, "replicas: 20 => replicas: 19", "may fail budget web"),
        (etcd, "replicas: 5 => replicas: 2", "breaks quorum main"),
        (etcd, "replicas: 5 => replicas: 4", "may fail quorum main"),
        ("", "affinity: {} => nodeSelector: {pool: fast}", "may fail scheduling web"),
        ("", "memory: 1Gi => memory: 256Mi", "may fail memory-limit web"),
        (
            "resources => livenessProbe: {initialDelaySeconds: 90}, resources",
            "Seconds: 90 => Seconds: 5",
            "may fail probe-time web",
        ),
        ("", "affinity: {} => securityContext: {runAsNonRoot: true}", "may fail restriction web"),
        ("web:1 => web:1.10", "web:1.10 => web:1.9", "may fail older-image web"),
        ("web:1 => web:9182736", "web:9182736 => web:1827364", ""),
    ]);
}

#[test]
fn d70_a_way_back_asks_no_question() {
    let back = |edits: &str| {
        summary(&Impact::between(Some(&stored(plan(), &edited(edits))), &stored(plan(), SHOP), Direction::Back))
    };
    assert_eq!(back("name: main => name: other; 2Gi => 3Gi; web:1 => web:2"), "interrupts store-replaced main");
    assert_eq!(back("16.4 => 17"), "cannot be undone store-stays main");
    assert_eq!(back("shop.example => store.example; -kind: ConfigMap"), "interrupts entry-dropped shop");
}

#[test]
fn d70_the_defaults_of_a_live_object_are_no_difference() {
    let live = edited(
        "metadata: {name => metadata: {uid: u, name; [-F] => [-F], stdin: false, imagePullPolicy: Always; 1Gi => 1024Mi",
    );
    assert_eq!(impact(&live, SHOP).lines(), [""; 0]);
    assert_eq!(summary(&impact(&live, &edited("redis:7' => redis:8'"))), "interrupts store-emptied cache");
}

/// Returns the impact of a vector whose Deployment `web` and whose hook `migrate` run side by side.
fn side_by_side(before: &str, after: &str, [was_copied, was_composed]: [bool; 2]) -> Impact {
    let mut later = plan();
    later.layout = serde_json::from_value(json!({"copy": {"deployments": {"web": {}}, "hooks": ["migrate"]}})).unwrap();
    let mut earlier = if was_copied { later.clone() } else { plan() };
    (earlier.is_composed, later.is_composed) = (was_composed, true);
    Impact::between(Some(&stored(earlier, &edited(before))), &stored(later, &edited(after)), Direction::Forward)
}

#[test]
fn d70_pods_that_repel_their_first_copy_are_found() {
    let repels = "affinity: {} => affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
        [{labelSelector: {matchLabels: {app: web}}}]}}";
    assert_eq!(summary(&side_by_side(repels, repels, [false; 2])), "may fail scheduling web");
    assert_eq!(summary(&side_by_side(repels, repels, [true; 2])), "");
}

#[test]
fn d70_a_copy_that_restarts_does_not_hide_a_worker_that_stays() {
    let worker = "'redis:7' => 'jobs:1', envFrom: [{secretRef: {name: keys}}]";
    let impact = side_by_side(worker, &format!("{worker}; token: a => token: b"), [true; 2]);
    assert!(impact.lines()[0].contains("Secret keys changes, and no pod of Deployment cache restarts"), "{impact:?}");
}

#[test]
fn d154_the_first_push_of_an_image_may_run_a_hook_again() {
    let hook =
        "+{apiVersion: batch/v1, kind: Job, metadata: {name: migrate, annotations: {helm.sh/hook: pre-upgrade}}}";
    let closing = |was_composed| side_by_side(hook, hook, [true, was_composed]).closing_line();
    assert_eq!([closing(false), closing(true)], [Some("as in most releases: Job migrate migrates".into()), None]);
}

#[test]
fn d187_what_most_releases_do_shares_one_line() {
    let impact = impact(SHOP, &edited("[-F] => []; readinessProbe => startupProbe; 2Gi => 3Gi"));
    assert_eq!(summary(&impact), "cannot be undone claim-grows data");
    let expected = "as in most releases: StatefulSet main restarts; Deployment web restarts without a readiness probe";
    assert_eq!(impact.closing_line().as_deref(), Some(expected));
}
