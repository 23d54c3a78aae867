//! The validation without a cluster, against a real server (F24).

use std::collections::BTreeMap;
use std::fs;

use konfidence_sdk_impact::forecast::{Applier, Proposal, read_objects};
use konfidence_sdk_impact::object::json::{fields, pointer_of};
use konfidence_sdk_impact::rules::{Rule, edited};
use serde_json::Value;

use crate::team::{CRD, Team};

const SHIPPED: &str = "src/read/openapi.json";
const MORE: &str = "---
{apiVersion: batch/v1, kind: CronJob, metadata: {name: a}, spec: {schedule: '@daily', jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}}}
---
{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: a}, spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: a}, spec: {minAvailable: 1}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: 'A:b'}}
---
{apiVersion: test.example/v1, kind: Oven, metadata: {name: a}, spec: {}}";

/// A kind, a field, and values for it, both valid and invalid. `POD` and `MAIN` stand for the paths of the pod and its container.
const ROWS: &str = r#"
Deployment MAIN.resources.limits.memory [400MiB, 400Mi, 1GB, 1G, 1K, 1k, 1e9, "1e9", 0.5, "1,5Gi", 1.5Gi, "", " 1Gi", 1 Gi, Mi, true, null, .5Gi]
Deployment MAIN.resources [{requests: {cpu: 700m}, limits: {cpu: 0.7}}, {requests: {cpu: 2}, limits: {cpu: 1}}, {limits: {memroy: 1}}, {limit: {cpu: 1}}, [], null]
Deployment MAIN.hostAliases [[]]
Deployment MAIN.imagePullPolicy [always, Always, ""]
Deployment MAIN.name [Web, web_1, web-1, null]
Deployment MAIN.args [a, [1], [a, null], {a: b}]
Deployment MAIN.env [[{name: A, value: 1}], [{name: A, value: yes}], [{name: A, value: "", valueFrom: {fieldRef: {fieldPath: metadata.name}}}], [{name: A, value: a, valueFrom: {fieldRef: {fieldPath: metadata.name}}}], [{value: a}], {A: b}, [{name: A, valueFrom: {secretKeyRef: {name: a}}}]]
Deployment MAIN.ports [[{containerPort: "80"}], [{containerPort: 70000}], [{containerPort: 80, name: a-very-long-port-name}], [{containerPort: 80, protocol: tcp}], [{containerPort: 1, name: a}, {containerPort: 2, name: a}], [{name: a}]]
Deployment MAIN.livenessProbe [{}, {httpGet: {port: "80"}}, {httpGet: {path: /}}, {httpGet: {port: 80}, tcpSocket: {port: 80}}, {grpc: {port: 80}}, {tcpSocket: {port: 80}, successThreshold: 2}]
Deployment MAIN.volumeMounts [[{name: a, mountPath: /a}], []]
Deployment POD.volumes [[{name: a.b}], [{name: a}], [{name: a, emptyDir: {}, secret: {secretName: a}}], [{name: a, secret: {name: a}}], [{name: a, projected: {}}]]
Deployment POD.restartPolicy [Never, Always]
Deployment POD.nodeSelector [{a: true}, {a: "b c"}, {a: ""}]
Deployment spec.replicas ["2", -1, 1.5, 0, null]
Deployment spec.selector [{matchLabels: {app: other}}, {app: web}, null]
Deployment spec.strategy [{type: Recreate, rollingUpdate: {maxSurge: 1}}, {type: Recreate, rollingUpdate: null}, Recreate]
Deployment metadata.labels [{a: 1}, {a: 1.0+b}, {a/b/c: d}, {A.b: C_d}, {a: null}]
Deployment metadata.annotations [{a: true}, {"a b": c}, {A.b/C: "d e"}]
Service metadata.name [a.b, Web, a-b]
Service spec.ports [[{port: 1}, {port: 2}], [{port: 1, nodePort: 30001}], [{port: 1, targetPort: "80"}], [{port: 1, targetPort: 0}], [{port: 0}], null]
Service spec.type [Loadbalancer, NodePort]
Ingress spec.rules[0].host ["https://a.example", A.example, "*.example.com", ""]
Ingress spec.rules[0].http.paths[0].pathType [null, prefix, Exact]
Ingress spec.rules[0].http.paths[0].path [api, /api]
Ingress spec.rules[0].http.paths[0].backend.service.port [80, {number: 80, name: a}, {name: a}]
ConfigMap data [{a: 1}, {a/b: c}, {a: null}, {a: {b: c}}]
Secret data [{a: not base64}, {a: eB==}, {a: eA}, {a: ""}]
Secret stringData [{a: 1}, {a: null}]
PersistentVolumeClaim spec.accessModes [ReadWriteOnce, [RWO], null]
CronJob metadata.name [a234567890123456789012345678901234567890123456789012, a2345678901234567890123456789012345678901234567890123]
CronJob spec.schedule ["* * * *", "0 0 * * * *", "0 24 * * *", "0 0 * * 7", "0/5 1-3,5 ? JAN mon-fri", "*/90 * * * *", "0 0 L * *", "@every 1h", "@reboot", "0 22-2 * * *"]
CronJob spec.jobTemplate.spec.template.spec.restartPolicy [Always, null, OnFailure]
HorizontalPodAutoscaler spec.minReplicas [4, 3]
PodDisruptionBudget spec.maxUnavailable [1, null]
Role rules [[{resources: [pods], verbs: [get]}], [{apiGroups: [""], resources: [pods], verbs: [get]}]]
Oven spec [{racks: {a: b}}, {heat: 301}, {heat: null}, {heat: "1"}, {notes: {a: 1}}, {notes: {a: b}}, {rack: []}]
"#;

#[test]
fn f24_an_object_is_invalid_here_if_it_is_for_the_server() {
    let Some(team) = Team::new() else { return };
    let samples = read_objects(&(edited([]).unwrap() + MORE), "").unwrap();
    let mut wrong = Vec::new();
    for row in ROWS.trim().lines() {
        let [kind, path, values] = row.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{row}") };
        let sample = samples.iter().find(|sample| sample.kind_name() == kind).unwrap();
        let pointer = pointer_of(&path.replace("MAIN", "POD.containers[0]").replace("POD", "spec.template.spec"));
        let (parent, name) = pointer.rsplit_once('/').unwrap();
        let root = if sample.group().is_empty() { "api" } else { "apis" };
        let url = format!(
            "/{root}/{}/namespaces/{}/{}?dryRun=All&fieldValidation=Strict",
            sample.api_version(),
            team.namespace,
            sample.resource().plural
        );
        for value in serde_saphyr::from_str::<Vec<Value>>(values).unwrap() {
            let mut object = sample.json().clone();
            object.pointer_mut(parent).unwrap()[name] = value.clone();
            let objects = read_objects(&format!("---\n{object}\n---\n{CRD}"), "a.yaml").unwrap();
            let findings = Proposal::of_files(objects, Applier::Kubectl, None).after(Vec::new()).findings;
            let fault =
                findings.iter().find(|located| matches!(located.finding.rule, Rule::Invalid | Rule::UnknownField));
            if fault.is_some() == team.request("POST", &url, &object).is_some() {
                wrong.push(format!("{kind} {path} {value}: {:?}", fault.map(|located| located.finding.to_string())));
            }
        }
    }
    assert_eq!(wrong, [""; 0]);
}

/// Keeps what the validation reads of a schema.
fn trimmed(schema: &Value) -> Value {
    let kept = fields(schema.get("allOf").map_or(schema, |all| &all[0])).filter_map(|(name, value)| {
        let value = match name.as_str() {
            "$ref" => value.as_str()?.rsplit('/').next()?.into(),
            "properties" => fields(value).map(|(name, field)| (name.clone(), trimmed(field))).collect(),
            "items" | "additionalProperties" => trimmed(value),
            "type" | "enum" | "x-kubernetes-group-version-kind" => value.clone(),
            "format" if value == "byte" => value.clone(),
            _ => return None,
        };
        Some((name.clone(), value))
    });
    kept.collect()
}

/// With `KONFIDENCE_WRITE_OPENAPI=1` it writes the file, after which `SHIPPED_MINOR` has to follow.
#[test]
fn f24_the_shipped_openapi_is_that_of_the_pinned_server() {
    if !real_apiserver::has_pinned() {
        return real_apiserver::tools::skip(&format!("the shipped OpenAPI: {}", real_apiserver::TO_GET_PINNED));
    }
    let Some(team) = Team::new() else { return };
    let get = |path: &str| team.request("GET", &format!("/openapi/v3{path}"), &Value::Null).unwrap();
    let mut schemas = BTreeMap::new();
    for (path, _) in fields(&get("")["paths"]).filter(|(path, _)| path.starts_with("api") && !path.contains("example"))
    {
        let document = get(&format!("/{path}"));
        let is_read = |name: &str| {
            !["List", "Status", "Condition", "Options", "WatchEvent"].iter().any(|end| name.ends_with(end))
        };
        schemas.extend(
            fields(&document["components"]["schemas"])
                .filter(|(name, _)| is_read(name))
                .map(|(name, schema)| (name.clone(), trimmed(schema))),
        );
    }
    let lines: Vec<_> = schemas.iter().map(|(name, schema)| format!("{name:?}:{schema}")).collect();
    let text = format!("{{\"components\":{{\"schemas\":{{\n{}\n}}}}}}\n", lines.join(",\n"));
    if std::env::var_os("KONFIDENCE_WRITE_OPENAPI").is_some() {
        fs::write(SHIPPED, &text).unwrap();
    }
    assert!(
        fs::read_to_string(SHIPPED).unwrap() == text,
        "{SHIPPED} is stale: run this test with KONFIDENCE_WRITE_OPENAPI=1"
    );
}
