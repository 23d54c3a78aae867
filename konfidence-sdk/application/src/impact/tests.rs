use serde_json::json;

use super::*;

const SHOP: &str = "
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {resources: {requests: {storage: 2Gi}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: main}, spec: {serviceName: db, template: {metadata: {labels: {app: db}}, spec: {
  containers: [{name: db, image: 'postgres:16.4', args: [-F], env: [{name: PGDATA, value: /data/a}],
    envFrom: [{secretRef: {name: login}}], volumeMounts: [{name: v, mountPath: /data}]}],
  volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: cache}, spec: {template: {spec: {containers: [{name: it, image: 'redis:7'}]}}}}
---
{apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {name: shop}, spec: {instances: 2, storage: {size: 5Gi}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {PASSWORD: first}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {COLOR: red}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {tier: front}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, strategy: {},
  template: {metadata: {labels: {app: web, tier: front}}, spec: {affinity: {},
  containers: [{name: web, image: 'web:1', readinessProbe: {}, envFrom: [{configMapRef: {name: settings}}]}]}}}}
";

fn stage(text: &str) -> StoredStage {
    StoredStage { plan: StagePlan::default(), objects: Object::parse_all(text, "").unwrap() }
}

/// Applies edits such as `old => new; other => newer`.
fn edited(edits: &str) -> StoredStage {
    let edits = edits.split("; ").filter_map(|edit| edit.split_once(" => "));
    stage(&edits.fold(SHOP.to_owned(), |text, (old, new)| text.replace(old, new)))
}

fn summary(impact: &Impact) -> String {
    let findings = impact
        .findings
        .iter()
        .map(|it| format!("{}: {} {}", it.effect, it.object, it.field.rsplit('.').next().unwrap()));
    findings.collect::<Vec<_>>().join("; ")
}

#[test]
fn d70_each_edit_has_its_findings_and_none_has_a_value() {
    let restart = "interrupts: StatefulSet main template";
    for (edits, expected) in [
        ("web:1 => web:2; COLOR: red => COLOR: secret", String::new()),
        ("2Gi => 2048Mi", String::new()),
        ("name: main => name: other", "endangers data: StatefulSet other name".into()),
        (
            "name: main => name: other; name: db} => name: pg}; app: db => app: pg; claimName: data => claimName: new",
            "endangers data: StatefulSet other name".into(),
        ),
        ("claimName: data => claimName: new", format!("endangers data: StatefulSet main volumes; {restart}")),
        (
            "mountPath: /data => mountPath: /data, subPath: secret",
            format!("endangers data: StatefulSet main volumeMounts; {restart}"),
        ),
        ("/data/a => /data/secret", format!("endangers data: StatefulSet main env; {restart}")),
        ("16.4 => 15.9", format!("endangers data: StatefulSet main image; {restart}")),
        ("16.4 => 16.10", format!("cannot be undone: StatefulSet main image; {restart}")),
        ("[-F] => [-secret]", restart.into()),
        ("instances: 2 => instances: 3", String::new()),
        ("5Gi => 6Gi", "cannot be undone: Cluster shop spec".into()),
        ("name: shop => name: other", "endangers data: Cluster other name".into()),
        ("PASSWORD: first => PASSWORD: secret", "interrupts: Secret login stringData".into()),
        ("serviceName: db => serviceName: db, replicas: 2", "endangers data: StatefulSet main replicas".into()),
        ("2Gi => 3Gi", "cannot be undone: PersistentVolumeClaim data storage".into()),
        ("2Gi => 1Gi", "refused: PersistentVolumeClaim data storage".into()),
        ("serviceName: db => serviceName: secret", "refused: StatefulSet main serviceName".into()),
        (
            "{matchLabels: {app: web}} => {matchLabels: {app: web, tier: front}}",
            "refused: Deployment web selector".into(),
        ),
        ("{selector: {app: db}} => {selector: {app: db}, clusterIP: None}", "refused: Service db clusterIP".into()),
        ("redis:7 => redis:8", "interrupts: Deployment cache template".into()),
        ("web:1 => web:2; strategy: {} => strategy: {type: Recreate}", "interrupts: Deployment web strategy".into()),
        ("web:1', readinessProbe: {} => web:2'", "interrupts: Deployment web readinessProbe".into()),
        ("tier: front => tier: secret", "interrupts: Service web selector".into()),
        ("COLOR: red => COLOR: secret", "has no effect yet: ConfigMap settings data".into()),
    ] {
        let impact = Impact::between(Some(&stage(SHOP)), &edited(edits), Direction::Forward);
        assert_eq!(summary(&impact), expected, "{edits}");
        assert!(!impact.lines().concat().contains("secret"), "{edits}");
    }
}

#[test]
fn d70_a_database_as_a_deployment_must_not_overlap_itself() {
    let [before, after] = ["", "; [-F] => []"].map(|edit| edited(&format!("StatefulSet => Deployment{edit}")));
    assert_eq!(
        summary(&Impact::between(Some(&before), &after, Direction::Forward)),
        "endangers data: Deployment main strategy"
    );
}

#[test]
fn d70_fewer_pods_endanger_only_claims_that_go_with_them() {
    for (policy, expected) in [("Delete", "endangers data: StatefulSet main replicas"), ("Retain", "")] {
        let [before, after] = [1, 0].map(|count| {
            let claims =
                format!("volumeClaimTemplates: [{{}}], persistentVolumeClaimRetentionPolicy: {{whenScaled: {policy}}}");
            edited(&format!("serviceName: db => replicas: {count}, {claims}"))
        });
        assert_eq!(summary(&Impact::between(Some(&before), &after, Direction::Forward)), expected);
    }
}

#[test]
fn d70_a_way_back_asks_no_question() {
    let later = edited("name: main => name: other; 2Gi => 3Gi");
    assert_eq!(
        summary(&Impact::between(Some(&later), &stage(SHOP), Direction::Back)),
        "interrupts: StatefulSet main name"
    );
    let impact = Impact::between(Some(&edited("16.4 => 17")), &stage(SHOP), Direction::Back);
    assert_eq!(summary(&impact), "cannot be undone: StatefulSet main image");
}

#[test]
fn d70_the_defaults_of_a_live_object_are_no_difference() {
    let live = edited(
        "metadata: {name => metadata: {uid: u, name; args: [-F] => args: [-F], stdin: false, imagePullPolicy: Always",
    );
    assert_eq!(summary(&Impact::of(&live.objects, None, &stage(SHOP), Direction::Forward)), "");
    let impact = Impact::of(&live.objects, None, &edited("redis:7 => redis:8"), Direction::Forward);
    assert_eq!(summary(&impact), "endangers data: Deployment cache template");
}

#[test]
fn d70_pods_that_repel_their_first_copy_are_found() {
    let rule = "{requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: web}}}]}";
    let before = edited(&format!("affinity: {{}} => affinity: {{podAntiAffinity: {rule}}}"));
    let mut after = before.clone();
    after.plan.layout = serde_json::from_value(json!({"copy": {"deployments": {"web": {}}}})).unwrap();
    assert_eq!(
        summary(&Impact::between(Some(&before), &after, Direction::Forward)),
        "may fail: Deployment web podAntiAffinity"
    );
    assert_eq!(summary(&Impact::between(Some(&after), &after, Direction::Forward)), "");
}
