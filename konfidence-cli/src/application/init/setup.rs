//! `setup.yaml`: all that a project needs in a cluster, in an order that leaves no Stage open (D17).

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use konfidence_sdk::registry::application::PRUNED;
use konfidence_types::delivery::annotation::{ALLOWED_HOSTS, HOSTS};
use konfidence_types::delivery::{AGENT_CONNECTION, APPLICATION_TYPE};
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use konfidence_types::{annotation, label};
use kube::core::{ApiResource, GroupVersionKind};
use serde_json::{Value, json};

use super::detect::application_name;
use crate::application::config::{Config, Route, SETUP};
use crate::application::push::TEMPLATE;
use crate::application::source::Rendered;
use crate::failure::Failure;
use crate::manifest;

const HEADER: &str = "\
# What Konfidence needs for this application; `konfidence init --setup-only` writes it again. Apply it as an admin.
#
# Never run `kubectl delete -f` on this file: that deletes the namespaces, with the application's data.
# If you have applied one of these namespaces from a file of your own, copy its labels here, because kubectl drops the others.
";
const OURS: &str = "konfidence.cloud/v1alpha1";
const RBAC: &str = "rbac.authorization.k8s.io";
/// The Secret with the authority of the registry.
const AUTHORITY: &str = "konfidence-registry-ca";
/// The Secret with the login for the registry, which a user creates.
const LOGIN: &str = "registry-login";
/// The account for a CI job.
const PUSHER: &str = "konfidence-push";

/// What every account may write, so that an application can gain these kinds without an admin.
const COMMON: [(&str, &[&str]); 7] = [
    ("", &["ConfigMap", "PersistentVolumeClaim", "Secret", "Service", "ServiceAccount"]),
    ("apps", &["DaemonSet", "Deployment", "StatefulSet"]),
    ("autoscaling", &["HorizontalPodAutoscaler"]),
    ("batch", &["CronJob", "Job"]),
    ("gateway.networking.k8s.io", &["GRPCRoute", "HTTPRoute"]),
    ("networking.k8s.io", &["Ingress", "NetworkPolicy"]),
    ("policy", &["PodDisruptionBudget"]),
];

/// The objects of the file, with a comment before some.
#[derive(Default)]
struct Setup(Vec<(String, Value)>);

impl Setup {
    fn add(
        &mut self,
        comment: &str,
        (api_version, kind): (&str, &str),
        (namespace, name): (&str, &str),
        mut object: Value,
    ) {
        (object["apiVersion"], object["kind"], object["metadata"]["name"]) =
            (api_version.into(), kind.into(), name.into());
        if !namespace.is_empty() {
            object["metadata"]["namespace"] = namespace.into();
        }
        self.0.push((comment.lines().fold(String::new(), |text, line| text + "# " + line + "\n"), object));
    }

    /// Adds a Role with `rules` for the account of the same name in the namespace `home`.
    fn grant(&mut self, comment: &str, place: (&str, &str), home: &str, rules: &[Value]) {
        self.add(comment, (&format!("{RBAC}/v1"), "Role"), place, json!({"rules": rules}));
        let subjects = json!([{"kind": "ServiceAccount", "namespace": home, "name": place.1}]);
        let binding = json!({"roleRef": {"apiGroup": RBAC, "kind": "Role", "name": place.1}, "subjects": subjects});
        self.add("", (&format!("{RBAC}/v1"), "RoleBinding"), place, binding);
    }

    /// Adds what the cluster in which a stage runs needs besides the namespace.
    fn deployer(&mut self, stage: &Rendered, authority: Option<&str>) {
        let namespace = &*stage.plan.namespace;
        let comment = format!(
            "Flux fetches and applies vectors as this account. If the registry needs a login, create the Secret {LOGIN}."
        );
        self.add(
            &comment,
            ("v1", "ServiceAccount"),
            (namespace, APPLICATION_ACCOUNT),
            json!({"imagePullSecrets": [{"name": LOGIN}]}),
        );
        let comment = "It cannot delete claims, StatefulSets or the objects of operators. Do not bind it to `edit` or `admin`:\n\
                       Flux adds its own kinds to those roles, and a vector could then act as Flux.";
        self.grant(comment, (namespace, APPLICATION_ACCOUNT), namespace, &deployer_rules(stage));
        if let Some(authority) = authority {
            self.add("", ("v1", "Secret"), (namespace, AUTHORITY), json!({"stringData": {"ca.crt": authority}}));
        }
    }

    /// Adds a stage to the file of an agent's cluster, which has no Landscape that would label its namespace.
    fn remote_stage(&mut self, project: &str, stage: &Rendered, authority: Option<&str>) {
        let mut metadata = namespace_of(stage);
        let labels = [
            (label::TYPE, "landscape"),
            (label::LANDSCAPE, &stage.stage),
            (label::PROJECT, project),
            (label::KEEP, "true"),
        ];
        for (name, value) in labels {
            metadata["labels"][name] = value.into();
        }
        if !stage.hosts.is_empty() {
            metadata["annotations"][ALLOWED_HOSTS] = stage.hosts.join(",").into();
        }
        let comment =
            format!("Stage {}. The labels let the agent fill this namespace, which it never deletes.", stage.stage);
        self.add(&comment, ("v1", "Namespace"), ("", &stage.plan.namespace), json!({"metadata": metadata}));
        self.deployer(stage, authority);
    }

    fn landscape(&mut self, project: &str, stage: &Rendered, route: Option<&Route>, authority: Option<&str>) {
        let (name, namespace, mut metadata) = (&*stage.stage, &*stage.plan.namespace, namespace_of(stage));
        metadata["labels"][label::ADOPTABLE_BY] = project.into();
        let comment = format!(
            "Stage {name}. The label lets the project adopt this namespace, which Konfidence then never deletes."
        );
        self.add(&comment, ("v1", "Namespace"), ("", namespace), json!({"metadata": metadata}));
        self.add("", (OURS, "Landscape"), (project, name), json!({"spec": {"namespace": namespace}}));
        if stage.cluster.is_none() {
            self.deployer(stage, authority);
        }
        let rules = [
            rule("konfidence.cloud", &["stages", "vectoractivations"], &["get", "list", "watch"]),
            rule("", &["namespaces"], &["get"]),
            rule("", &["resourcequotas"], &["list"]),
            rule("helm.toolkit.fluxcd.io", &["helmreleases"], &["get"]),
            rule("kustomize.toolkit.fluxcd.io", &["kustomizations"], &["get"]),
            rule("authorization.k8s.io", &["localsubjectaccessreviews"], &["create"]),
        ];
        self.grant("", (namespace, PUSHER), project, &rules);

        let mut target = json!({"type": APPLICATION_TYPE, "connection": {"type": "local"}});
        if let Some(cluster) = &stage.cluster {
            target["connection"] = json!({"type": AGENT_CONNECTION, "cluster": cluster});
        }
        if authority.is_some() {
            target["registryCaSecret"] = AUTHORITY.into();
        }
        if let Some((namespace, name, listener)) = route.and_then(Route::gateway) {
            target["ingress"] = json!({"gatewayRef": {"namespace": namespace, "name": name}, "hostsOnly": true});
            if let Some(listener) = listener {
                target["ingress"]["gatewayRef"]["sectionName"] = listener.into();
            }
        }
        self.add("", (OURS, "DeploymentTarget"), (namespace, TEMPLATE), json!({"spec": target}));
    }

    /// Adds the policy, the Stages and the flows. No vector can move before the flows, which come last.
    fn flows(&mut self, project: &str, stages: &[Rendered]) {
        let end = |stage: &Rendered| json!({"kind": "Stage", "landscape": stage.stage, "name": stage.stage});
        let guarded = stages.last().filter(|_| stages.len() > 1).map(|last| &*last.stage);
        if let Some(name) = guarded {
            let spec = json!({"target": {"landscape": name, "stages": [name]}, "gates": [{"name": "approval", "approvals": {"required": 1}}]});
            self.add(
                "The last stage needs an approval. Add windows, further approvers and checks here.",
                (OURS, "StagePolicy"),
                (project, name),
                json!({"spec": spec}),
            );
        }
        for stage in stages {
            let mut object = json!({"spec": {}});
            if !stage.hosts.is_empty() {
                object["metadata"] = json!({"annotations": {HOSTS: stage.hosts.join(",")}});
            }
            self.add("", (OURS, "Stage"), (&stage.plan.namespace, &stage.stage), object);
        }
        let mut source = json!({"kind": "VectorTemplate", "name": TEMPLATE});
        for (index, stage) in stages.iter().enumerate() {
            let mut flow = json!({"spec": {"source": source, "target": end(stage), "requireApproval": guarded == Some(&stage.stage)}});
            let comment = if index == 0 {
                ""
            } else {
                "A vector goes on only once the stage before has served it. A longer time here is a soak."
            };
            if index > 0 {
                flow["metadata"] = json!({"annotations": {annotation::REQUIRE_SOURCE_ACTIVE: "0s"}});
            }
            self.add(comment, (OURS, "VectorPromotionConfig"), (project, &format!("to-{}", stage.stage)), flow);
            source = end(stage);
        }
    }

    fn text(&self) -> Result<String, Failure> {
        self.0.iter().try_fold(HEADER.to_owned(), |text, (comment, object)| {
            Ok(format!("{text}---\n{comment}{}", serde_saphyr::to_string(object).map_err(Failure::other)?))
        })
    }
}

/// Returns the metadata that the application itself gives its namespace.
fn namespace_of(stage: &Rendered) -> Value {
    let mut metadata = json!({});
    for field in ["labels", "annotations"] {
        let own = stage.own_namespace.as_ref().map(|it| &it["metadata"][field]).filter(|it| it.is_object());
        metadata[field] = own.cloned().unwrap_or_else(|| json!({}));
    }
    metadata["annotations"]["helm.sh/resource-policy"] = "keep".into();
    metadata
}

/// Returns the name of the file for an agent's cluster.
pub(in crate::application) fn file_of(cluster: &str) -> String {
    format!("setup.{cluster}.yaml")
}

fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
}

/// D36
fn deployer_rules(stage: &Rendered) -> Vec<Value> {
    let common = COMMON.iter().flat_map(|(group, kinds)| kinds.iter().map(|kind| (*group, *kind, false)));
    let own = stage
        .objects
        .iter()
        .filter(|it| !it.is_cluster_wide())
        .map(|it| (it.group(), it.kind(), it.is_disposable_hook()));
    let mut plurals = BTreeMap::<_, BTreeSet<String>>::new();
    for (group, kind, is_hook) in common.chain(own) {
        // Helm's history and the copies for a migration are Secrets, and Helm deletes a hook before it runs it again.
        let is_pruned = PRUNED.iter().any(|(it, kinds)| *it == group && kinds.contains(&kind));
        let may_delete = is_pruned || (group, kind) == ("", "Secret") || (is_hook && stage.plan.chart.is_some());
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind));
        plurals.entry((group, may_delete)).or_default().insert(resource.plural);
    }
    let verbs = ["get", "list", "watch", "create", "update", "patch", "delete"];
    let writing = plurals.iter().map(|((group, may_delete), plurals)| {
        rule(group, &plurals.iter().map(String::as_str).collect::<Vec<_>>(), &verbs[..if *may_delete { 7 } else { 6 }])
    });
    // Flux reads these to judge the health of a workload.
    writing.chain([rule("", &["pods"], &verbs[..3]), rule("apps", &["replicasets"], &verbs[..3])]).collect()
}

/// Returns the name and the text of the file for Konfidence's own cluster, and of that for each further one.
pub(super) fn files(
    config: &Config,
    stages: &[Rendered],
    authority: Option<&str>,
) -> Result<Vec<(String, String)>, Failure> {
    let (mut setup, project, name) = (Setup::default(), &*config.project, application_name(&config.registry));
    // The controllers read vectors only below the name of their project.
    let known_as = project.strip_suffix("-releases").filter(|short| *short == name).unwrap_or(project);
    let mut named =
        if known_as == project { json!({}) } else { json!({"metadata": {"labels": {label::PROJECT: name}}}) };
    let hosts: Vec<_> = stages.iter().flat_map(|stage| &stage.hosts).map(String::as_str).collect();
    if !hosts.is_empty() {
        named["metadata"]["annotations"] = json!({ALLOWED_HOSTS: hosts.join(",")});
    }
    setup.add("The project.", ("v1", "Namespace"), ("", project), named);
    let repository = |name| config.repository(name).map_err(Failure::Other);
    let spec = json!({"uploadTarget": repository("vector")?.to_string(), "components": [{"name": format!("{}:*", repository("application")?)}]});
    let template = json!({"metadata": {"annotations": {annotation::MODE: annotation::MODE_EXTERNAL}}, "spec": spec});
    setup.add("`konfidence push` publishes each vector here.", (OURS, "VectorTemplate"), (project, TEMPLATE), template);
    setup.add(
        "The account for a CI job: it can push and follow a release, and cannot approve one.",
        ("v1", "ServiceAccount"),
        (project, PUSHER),
        json!({}),
    );
    let read = [
        "gaterecords",
        "landscapes",
        "stagepolicies",
        "stages",
        "vectorpromotionconfigs",
        "vectorpromotions",
        "vectortemplates",
    ];
    let rules = [
        rule("konfidence.cloud", &read, &["get", "list", "watch"]),
        rule("konfidence.cloud", &["vectortemplates/status"], &["get", "patch"]),
        rule("", &["namespaces"], &["get"]),
    ];
    setup.grant("", (project, PUSHER), project, &rules);
    for (stage, (_, described)) in stages.iter().zip(&config.stages.0) {
        setup.landscape(project, stage, described.route.as_ref(), authority);
    }
    setup.flows(project, stages);
    let mut remote = BTreeMap::<_, Setup>::new();
    for stage in stages {
        if let Some(cluster) = &stage.cluster {
            remote.entry(file_of(cluster)).or_default().remote_stage(known_as, stage, authority);
        }
    }
    [(SETUP.to_owned(), setup)].into_iter().chain(remote).map(|(file, setup)| Ok((file, setup.text()?))).collect()
}

/// Returns the authority that the present files have, so that writing them again keeps that.
pub(super) fn stored_authority() -> Option<String> {
    // A cluster may have been renamed since.
    let files =
        std::fs::read_dir(".").into_iter().flatten().flatten().filter_map(|it| it.file_name().into_string().ok());
    let remote: BTreeSet<_> =
        files.filter(|file| file.split('.').nth(1).is_some_and(|it| file_of(it) == *file)).collect();
    [SETUP.to_owned()].into_iter().chain(remote).find_map(|file| {
        let objects = manifest::parse_leniently(&manifest::read_text(Path::new(&file)).ok()?).ok()?;
        let secret = objects.iter().find(|object| object["metadata"]["name"] == AUTHORITY)?;
        secret["stringData"]["ca.crt"].as_str().map(str::to_owned)
    })
}
