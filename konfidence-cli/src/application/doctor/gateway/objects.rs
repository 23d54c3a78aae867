//! The temporary objects of a trial: a pod that answers on two ports, a Service for each, and the route.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Pod, Service};
use konfidence_sdk::text::OneLine;
use konfidence_types::delivery::GatewayRef;
use konfidence_types::gateway::{HttpRoute, ParentRef, Rule};
use kube::api::{ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, PostParams};
use kube::{Api, Resource};
use serde_json::{Value, json};

use crate::application::items;
use crate::application::preflight::{Finding, State};
use crate::cluster::Cluster;
use crate::failure::Failure;

/// The ports of the pod, which are those of the Services too.
pub(super) const PORTS: [i32; 2] = [8080, 8081];
const LABEL: &str = "konfidence.cloud/doctor";
/// Number of looks at the pod, a second apart.
const START: usize = 120;

pub(super) struct Objects<'a> {
    cluster: &'a Cluster,
    pub(super) gateway: &'a GatewayRef,
    pub(super) host: &'a str,
    /// That of the pod and of the route. Each run has its own, so two do not meet.
    name: String,
}

impl<'a> Objects<'a> {
    pub(super) fn new(cluster: &'a Cluster, gateway: &'a GatewayRef, host: &'a str) -> Self {
        let name = format!("konfidence-doctor-{:x}", cluster.clock.now().as_microsecond() % (1 << 32));
        Self { cluster, gateway, host, name }
    }

    pub(super) fn namespace(&self) -> &str {
        &self.cluster.namespace
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn service(&self, port: i32) -> String {
        format!("{}-{port}", self.name)
    }

    fn api<K: Resource<DynamicType = ()>>(&self) -> Api<DynamicObject> {
        Api::namespaced_with(self.cluster.client.clone(), self.namespace(), &ApiResource::erase::<K>(&()))
    }

    async fn create<K: Resource<DynamicType = ()>>(&self, name: &str, spec: Value) -> Result<DynamicObject, Failure> {
        let mut object = DynamicObject::new(name, &ApiResource::erase::<K>(&())).data(json!({"spec": spec}));
        object.metadata.labels = Some([(LABEL.into(), self.name.clone())].into());
        self.api::<K>().create(&PostParams::default(), &object).await.map_err(|error| self.cluster.failure(error))
    }

    /// Creates the pod and the Services, and waits until they can answer.
    pub(super) async fn start(&self, image: &str) -> Result<(), Failure> {
        let resources = json!({"cpu": "100m", "memory": "64Mi"});
        let container = json!({
            "name": "echo", "image": image, "command": ["/konfidence-controllers", "--answer-doctor"],
            "readinessProbe": {"tcpSocket": {"port": PORTS[1]}, "periodSeconds": 1},
            "resources": {"requests": resources, "limits": resources},
            "securityContext": {"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}},
        });
        let security = json!({"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}});
        // If this process is killed, the pod still ends.
        let pod = json!({
            "containers": [container], "securityContext": security, "automountServiceAccountToken": false,
            "enableServiceLinks": false, "restartPolicy": "Never", "activeDeadlineSeconds": 900, "terminationGracePeriodSeconds": 1,
        });
        self.create::<Pod>(&self.name, pod).await?;
        for port in PORTS {
            let spec = json!({"selector": {LABEL: self.name}, "ports": [{"name": "http", "port": port}]});
            self.create::<Service>(&self.service(port), spec).await?;
        }
        let mut status = Value::Null;
        for _ in 0..START {
            status =
                self.api::<Pod>().get(&self.name).await.map_err(|error| self.cluster.failure(error))?.data["status"]
                    .take();
            let container = &status["containerStatuses"][0];
            if container["ready"] == true {
                return Ok(());
            } else if status["phase"] == "Failed"
                || ["ImagePullBackOff", "InvalidImageName"]
                    .iter()
                    .any(|it| container["state"]["waiting"]["reason"] == *it)
            {
                break;
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let state = &status["containerStatuses"][0]["state"];
        let causes = [
            &state["waiting"]["message"],
            &state["terminated"]["message"],
            &state["terminated"]["reason"],
            &status["conditions"][0]["message"],
        ];
        Err(Failure::Refused(format!(
            "the pod with the image {image} has not started in namespace {} ({}); give the ServiceAccount `default` there a pull secret, or name this release's image with --image",
            self.namespace(),
            OneLine(causes.into_iter().find_map(Value::as_str).unwrap_or("no cause is reported"))
        )))
    }

    /// Creates the route, or replaces its rules.
    pub(super) async fn route(&self, rules: &[Rule]) -> Result<(), Failure> {
        let spec = json!({"parentRefs": [ParentRef::from(self.gateway)], "hostnames": [self.host], "rules": rules});
        match self
            .api::<HttpRoute>()
            .patch(&self.name, &PatchParams::default(), &Patch::Merge(json!({"spec": spec})))
            .await
        {
            Err(kube::Error::Api(status)) if status.code == 404 => {
                self.create::<HttpRoute>(&self.name, spec).await.map(drop)
            }
            patched => patched.map(drop).map_err(|error| self.cluster.failure(error)),
        }
    }

    /// Returns what the Gateway has against the present rules.
    pub(super) async fn objection(&self) -> Option<String> {
        let route = self.api::<HttpRoute>().get(&self.name).await.ok()?;
        let mut conditions =
            items(&route.data["status"]["parents"]).iter().flat_map(|parent| items(&parent["conditions"]));
        let bad = conditions.find(|it| {
            it["observedGeneration"].as_i64() == route.metadata.generation
                && ["Accepted", "ResolvedRefs"].iter().any(|type_| it["type"] == *type_)
                && it["status"] == "False"
        })?;
        let [reason, message] = ["reason", "message"].map(|field| OneLine(bad[field].as_str().unwrap_or_default()));
        Some(format!("{reason}: {message}").trim_end_matches([':', ' ']).to_owned())
    }

    /// Deletes all of them, and returns a finding if one stays.
    pub(super) async fn remove(&self) -> Option<Finding> {
        let services = PORTS.map(|port| (self.api::<Service>(), self.service(port)));
        let mut stays = false;
        for (api, name) in [(self.api::<HttpRoute>(), self.name.clone()), (self.api::<Pod>(), self.name.clone())]
            .into_iter()
            .chain(services)
        {
            let deleted = api.delete(&name, &DeleteParams::default()).await;
            stays |= deleted.is_err_and(|error| !matches!(error, kube::Error::Api(status) if status.code == 404));
        }
        let command = format!("kubectl -n {} delete httproutes,services,pods -l {LABEL}", self.namespace());
        stays.then(|| {
            Finding::new(State::Missing, format!("the temporary objects were not all deleted: run `{command}`"))
        })
    }
}
