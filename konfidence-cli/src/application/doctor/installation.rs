//! The checks of Flux and of Konfidence itself.

use jiff::SignedDuration;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::PodSpec;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::application::RenderedStage;
use kube::api::{ApiResource, ListParams};
use kube::{Api, ResourceExt};

use crate::application::preflight::flux::{self, INSTALL as FLUX};
use crate::application::preflight::{self, Finding, State, get};
use crate::cluster::Cluster;
use crate::failure::Failure;

const SWITCH: &str = "run `konfidence install --registry HOST`, or give the chart domains.application.enabled=true";
const GIT_SWITCH: &str = "run `konfidence install --git`";
const GIT_DOMAINS: [&str; 5] = ["promotion", "landscape", "delivery", "policy", "git"];
const DOMAINS: [&str; 5] = ["promotion", "landscape", "delivery", "policy", "application"];

/// Konfidence's definitions, each with a field that the needed version has.
const DEFINITIONS: [(&str, &str); 3] = [
    ("stages.konfidence.cloud", "vectorHistory"),
    ("deploymenttargets.konfidence.cloud", "registryCaSecret"),
    ("stagepolicies.konfidence.cloud", "service"),
];

pub(super) struct Installation {
    /// Whether the server is that of `konfidence dev`, whose controllers are no pods.
    pub(super) is_embedded: bool,
    /// Those of Flux and of Konfidence, or why they cannot be listed.
    deployments: Result<Vec<Deployment>, String>,
}

pub(super) fn pod(deployment: &Deployment) -> Option<&PodSpec> {
    deployment.spec.as_ref()?.template.spec.as_ref()
}

pub(super) fn arguments(deployment: &Deployment) -> impl Iterator<Item = &String> {
    pod(deployment).into_iter().flat_map(|pod| &pod.containers).flat_map(|container| container.args.iter().flatten())
}

impl Installation {
    pub(super) async fn read(cluster: &Cluster) -> Result<Self, Failure> {
        let version = cluster.client.apiserver_version().await.map_err(|error| cluster.failure(error))?;
        let api = Api::<Deployment>::all(cluster.client.clone());
        let list = async |labels| {
            api.list(&ListParams::default().labels(labels)).await.map_err(|it| cluster.failure(it).to_string())
        };
        let listed =
            tokio::try_join!(list("app.kubernetes.io/part-of=flux"), list("app.kubernetes.io/name=konfidence"));
        let deployments = listed.map(|(flux, ours)| [flux.items, ours.items].concat());
        Ok(Self { is_embedded: version.git_version.contains("konfidence"), deployments })
    }

    /// Returns the Deployment that runs the domain `application`.
    pub(super) fn controllers(&self) -> Option<&Deployment> {
        self.deployments.iter().flatten().find(|it| arguments(it).any(|argument| argument == "--domains=application"))
    }

    /// Checks that the account of that Deployment may act as the account of `stage`.
    pub(super) async fn impersonation(&self, cluster: &Cluster, stage: &RenderedStage) -> Option<Finding> {
        let controllers = self.controllers()?;
        let home = controllers.namespace()?;
        let account = pod(controllers)?.service_account_name.as_deref()?;
        let release = controllers.labels().get("app.kubernetes.io/instance")?;
        Some(preflight::impersonation(cluster, stage, (&home, account), &format!("{home}/{release}")).await)
    }

    /// Notes if Konfidence's network policies keep its checks from the Services of a stage in a shared namespace (D206).
    ///
    /// The remedy replaces the whole list, so it has the namespaces of `all` stages in that cluster.
    pub(super) async fn egress(
        &self,
        cluster: &Cluster,
        stage: &RenderedStage,
        all: &[RenderedStage],
    ) -> Option<Finding> {
        let home = self.controllers().filter(|_| stage.is_shared())?.namespace()?;
        let ours = ListParams::default().labels("app.kubernetes.io/name=konfidence");
        let policies = Api::<NetworkPolicy>::namespaced(cluster.client.clone(), &home).list(&ours).await.ok()?;
        let rules: Vec<_> = policies.into_iter().filter_map(|policy| policy.spec?.egress).flatten().collect();
        let peers = rules.iter().flat_map(|rule| rule.to.iter().flatten());
        let requirements =
            peers.filter_map(|peer| peer.namespace_selector.as_ref()?.match_expressions.as_ref()).flatten();
        let mut named: Vec<_> =
            requirements.filter_map(|it| it.values.as_ref()).flatten().map(String::as_str).collect();
        let allows_all = rules.is_empty() || rules.iter().any(|rule| rule.to.is_none() && rule.ports.is_none());
        if allows_all || named.contains(&stage.namespace()) {
            return None;
        }
        let shared = all.iter().filter(|other| other.is_shared() && other.cluster() == stage.cluster());
        named.extend(shared.map(RenderedStage::namespace));
        named.sort_unstable();
        named.dedup();
        let command =
            format!("konfidence install --set 'domains.application.sharedNamespaces={{{}}}'", named.join(","));
        let lack =
            format!("Konfidence's NetworkPolicy keeps checks from calling the Services in {}", stage.namespace());
        Some(Finding::new(State::Note, format!("{lack}: if a policy has such a check, run `{command}`")))
    }

    /// Returns whether the cluster is known to run no part of Konfidence.
    pub(super) fn is_absent(&self) -> bool {
        !self.is_embedded && self.deployments.is_ok() && self.image().is_none()
    }

    pub(super) fn source_controller(&self) -> Option<&Deployment> {
        self.deployments.iter().flatten().find(|it| it.name_any() == "source-controller")
    }

    /// Returns whether Flux's source-controller has a ready pod.
    pub(super) fn can_fetch(&self) -> bool {
        self.source_controller().and_then(|it| it.status.as_ref()?.available_replicas).is_some_and(|count| count > 0)
    }

    /// Returns the Deployment of an agent.
    pub(super) fn agent(&self) -> Option<&Deployment> {
        self.deployments.iter().flatten().find(|it| arguments(it).any(|argument| argument == "--domains=agent"))
    }

    /// Returns the image of the controllers.
    pub(super) fn image(&self) -> Option<&str> {
        let is_ours =
            |it: &&Deployment| it.labels().get("app.kubernetes.io/name").is_some_and(|name| name == "konfidence");
        self.deployments.iter().flatten().filter(is_ours).find_map(|it| pod(it)?.containers.first()?.image.as_deref())
    }

    /// A hub needs Flux only if it `runs_stages` itself. An agent's cluster has none of the hub's kinds.
    pub(super) async fn findings(&self, cluster: &Cluster, runs_stages: bool) -> Vec<Finding> {
        if self.is_embedded {
            return vec![Finding::new(
                State::Note,
                "this is `konfidence dev`, which needs --simulate-deployer to stand in for Flux",
            )];
        }
        let is_agent = self.agent().is_some();
        let mut findings = Vec::new();
        let needs_flux = runs_stages || is_agent;
        let ours = DEFINITIONS.map(|(name, field)| (name, field, SWITCH));
        let of_flux = flux::DEFINITIONS.map(|definition| (definition.name, definition.field, FLUX));
        let needed = ours.into_iter().filter(|_| !is_agent).chain(of_flux.into_iter().filter(|_| needs_flux));
        for (name, field, remedy) in needed {
            findings.push(match get(cluster, &ApiResource::erase::<CustomResourceDefinition>(&()), "", name).await {
                Ok(None) => Finding::new(State::Missing, format!("the CRD {name} does not exist: {remedy}")),
                Ok(Some(found)) => {
                    let is_old = !found.data["spec"].to_string().contains(&format!("\"{field}\":"));
                    Finding::unless(
                        is_old.then(|| format!("the CRD {name} is too old: {remedy}")),
                        format!("the CRD {name} is current"),
                    )
                }
                Err(why) => Finding::unknown(format!("the CRD {name}"), why),
            });
        }
        findings.extend(
            ["source-controller", "kustomize-controller", "helm-controller"]
                .into_iter()
                .filter(|_| needs_flux)
                .flat_map(|name| self.flux(name)),
        );
        for domain in if is_agent { &["agent"][..] } else { &DOMAINS } {
            let mut finding = runs(cluster, domain, SWITCH).await;
            if *domain == "application" && finding.state == State::Missing && !needs_flux {
                finding =
                    Some(runs(cluster, "git", SWITCH).await).filter(|git| git.state == State::Ok).unwrap_or(finding);
            }
            findings.push(finding);
        }
        findings
    }

    /// Checks that the controllers of promotion through git run. Those of `konfidence dev` run as long as its server does.
    pub(super) async fn of_git(&self, cluster: &Cluster, gates_all_pull_requests: bool) -> Vec<Finding> {
        let domains = GIT_DOMAINS.into_iter().chain(gates_all_pull_requests.then_some("git-pull-requests"));
        let mut findings = Vec::new();
        for domain in domains.filter(|_| !self.is_embedded) {
            findings.push(runs(cluster, domain, GIT_SWITCH).await);
        }
        findings
    }

    fn flux(&self, name: &str) -> Vec<Finding> {
        let found = match &self.deployments {
            Ok(all) => all.iter().find(|it| it.name_any() == name),
            Err(why) => return vec![Finding::unknown(format!("Flux's {name}"), why)],
        };
        let Some(found) = found else {
            return vec![Finding::new(State::Missing, format!("Flux's {name} is not installed: {FLUX}"))];
        };
        let is_down = found.status.as_ref().and_then(|status| status.available_replicas).unwrap_or(0) == 0;
        let lack = is_down.then(|| {
            format!(
                "Flux's {name} has no ready pod: see `kubectl -n {} get pods`",
                found.namespace().unwrap_or_default()
            )
        });
        vec![Finding::unless(lack, format!("Flux's {name} runs"))]
    }
}

/// A domain runs if a process renews its lease.
async fn runs(cluster: &Cluster, domain: &str, remedy: &str) -> Finding {
    let named =
        ListParams::default().fields(&format!("metadata.name={}", konfidence_kube::election::lease_name(domain)));
    let is_held = |lease: &Lease| {
        let spec = lease.spec.clone().unwrap_or_default();
        spec.holder_identity.is_some_and(|holder| !holder.is_empty())
            && spec
                .renew_time
                .is_some_and(|time| cluster.clock.now().duration_since(time.0) < SignedDuration::from_mins(1))
    };
    match Api::<Lease>::all(cluster.client.clone()).list(&named).await {
        Ok(leases) => {
            let remedy = if domain == "agent" { "see that its Deployment has a replica" } else { remedy };
            let lack = (!leases.iter().any(is_held))
                .then(|| format!("the domain {domain} does not run: {remedy}, and check its pods"));
            Finding::unless(lack, format!("the domain {domain} runs"))
        }
        Err(error) => Finding::unknown(format!("the domain {domain}"), cluster.failure(error)),
    }
}
