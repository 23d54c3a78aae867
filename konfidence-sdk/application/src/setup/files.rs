//! `setup.yaml`: all that a project needs in a cluster, in an order that leaves no Stage open (D17).

use std::collections::BTreeMap;

use konfidence_sdk_core::marks::REQUIRE_SOURCE_ROLLOUT;
use konfidence_types::delivery::annotation::{ALLOWED_HOSTS, CLUSTER_OBJECTS, HOSTS};
use konfidence_types::delivery::{AGENT_CONNECTION, APPLICATION_TYPE};
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use konfidence_types::{annotation, label};
use serde_json::{Value, json};

use super::{grants, outside, pod_security, rights};
use crate::config::{CI_VALUES, Config, PUSHER, Route, SETUP_FILE, TEMPLATE, WATCHED_BY_FLUX, template_of};
use crate::object::{ApplicationError, Object, RBAC, own_name};
use crate::render::{CLOUD_KEYS, fingerprint};
use crate::stage::{ENFORCE, RenderedStage};

const HEADER: &str = "\
# What Konfidence needs for this application; `konfidence init --setup-only` writes it again. Apply it as an admin.
#
# Never run `kubectl delete -f` on this file: that deletes the namespaces, with the application's data.
# If you have applied one of these namespaces from a file of your own, copy its labels here, because kubectl drops the others.
";
/// The Secret with the authority of the registry.
pub const AUTHORITY: &str = "konfidence-registry-ca";
/// The Secret with the login for the registry, which a user creates.
pub const LOGIN: &str = "registry-login";
/// The Role by which a CI job stores the secrets of a stage.
const STORING: &str = "konfidence-secrets";
/// The Role by which Konfidence acts as the account of a stage.
const IMPERSONATION: &str = "konfidence-impersonation";
/// What follows the release's name in the account of the domain `application`, for each `layout` of Konfidence's chart.
const CONTROLLER_ACCOUNTS: [&str; 2] = ["controllers", "application-controller"];

/// Returns the name and the text of the file for Konfidence's own cluster, and of that for each further one.
///
/// `authority` is the private authority of the registry in PEM, which Flux is to trust.
///
/// # Errors
/// If the registry of `config` is invalid.
pub fn files(
    config: &Config,
    stages: &[RenderedStage],
    authority: Option<&str>,
) -> Result<Vec<(String, String)>, ApplicationError> {
    let empty = SetupFile { config, authority, objects: Vec::new(), comment: String::new() };
    let mut own = empty.clone();
    own.project(stages)?;
    own.outside(stages, None);
    let mut remote = BTreeMap::new();
    for stage in stages {
        own.landscape(stage);
        if let Some(cluster) = stage.cluster() {
            let file = remote.entry(file_of(cluster)).or_insert_with(|| empty.clone());
            if file.objects.is_empty() {
                file.outside(stages, Some(cluster));
            }
            file.remote_stage(stage);
        }
    }
    own.flows(stages);
    let files = [(SETUP_FILE.to_owned(), own)].into_iter().chain(remote);
    files.map(|(name, file)| Ok((name, file.text()?))).collect()
}

/// Returns the name of the file for an agent's cluster.
pub fn file_of(cluster: &str) -> String {
    format!("setup.{cluster}.yaml")
}

/// Returns whether a text is that of such a file, and so no manifest of the application.
pub fn is_own_file(text: &str) -> bool {
    HEADER.lines().next().is_some_and(|first| text.contains(first))
}

/// Returns the authority in the text of such a file, so that writing it again can keep that.
pub fn authority_in(text: &str) -> Option<String> {
    let secret = Object::parse_all(text, "").ok()?.into_iter().find(|object| object.name() == AUTHORITY)?;
    secret.json()["stringData"]["ca.crt"].as_str().map(str::to_owned)
}

#[derive(Clone)]
struct SetupFile<'a> {
    config: &'a Config,
    authority: Option<&'a str>,
    /// Each with the comment before it.
    objects: Vec<(String, Value)>,
    /// The comment for the next object.
    comment: String,
}

impl SetupFile<'_> {
    /// Adds a line to the comment before the next object.
    fn comment(&mut self, line: &str) {
        // A line may quote a team's files, which must not be able to add objects.
        self.comment.extend(["# ", &line.replace(|letter: char| letter.is_control() || !letter.is_ascii(), " "), "\n"]);
    }

    /// Adds an object with these `fields`. Its `namespace` is empty if it has none.
    fn add(&mut self, kind: &str, namespace: &str, name: &str, mut fields: Value) {
        fields["apiVersion"] = match kind {
            "Namespace" | "Secret" | "ServiceAccount" => "v1".into(),
            "HTTPRoute" => "gateway.networking.k8s.io/v1".into(),
            "ReferenceGrant" => "gateway.networking.k8s.io/v1beta1".into(),
            "Role" | "RoleBinding" => format!("{RBAC}/v1").into(),
            _ => "konfidence.cloud/v1alpha1".into(),
        };
        fields["kind"] = kind.into();
        fields["metadata"]["name"] = name.into();
        if !namespace.is_empty() {
            fields["metadata"]["namespace"] = namespace.into();
        }
        self.objects.push((std::mem::take(&mut self.comment), fields));
    }

    /// Returns the account of the CI job whose vectors reach `stage`, and then the users who may push like it.
    fn pushers(&self, stage: &str) -> Vec<Value> {
        let (account, users) = self.config.pushers_of(stage);
        let users = users.iter().map(|name| json!({"apiGroup": RBAC, "kind": "User", "name": name}));
        [subject(&self.config.project, &account)].into_iter().chain(users).collect()
    }

    /// Adds a Role in `namespace` for those who push the vectors that reach `stage`.
    fn grant_to_pushers(&mut self, stage: &str, namespace: &str, name: &str, rules: &[Value]) {
        self.bind(namespace, name, rules, &self.pushers(stage));
    }

    /// Adds the rights to store the secrets of `stage`, if its `fromCi` asks for that (D228).
    fn grant_secrets(&mut self, stage: &RenderedStage) {
        let Some(from_ci) = self.config.stage(&stage.name).ok().map(|it| &it.from_ci).filter(|it| it.grant) else {
            return;
        };
        // The job's account does not exist in an agent's cluster.
        let subjects = self.pushers(&stage.name).split_off(usize::from(stage.cluster.is_some()));
        let mut names = BTreeMap::<&str, Vec<&str>>::new();
        if !from_ci.values.is_empty() {
            self.comment("`konfidence secrets` fills this Secret. The job may not create one.");
            let metadata = json!({"labels": {WATCHED_BY_FLUX.0: WATCHED_BY_FLUX.1}});
            self.add("Secret", stage.landscape_namespace(), CI_VALUES, json!({"metadata": metadata}));
            names.entry(stage.landscape_namespace()).or_default().push(CI_VALUES);
        }
        for secret in from_ci.secrets.keys() {
            names.entry(stage.namespace()).or_default().push(secret);
        }
        for (namespace, names) in names.into_iter().filter(|_| !subjects.is_empty()) {
            self.comment(&format!(
                "`fromCi.grant`: a changed secret changes stage {} without an approval.",
                stage.name
            ));
            self.bind(namespace, &name_for(stage, STORING), &[rights::to_store_secrets(&names)], &subjects);
        }
    }

    /// Adds the application's objects outside of the namespaces of its stages in `cluster`.
    fn outside(&mut self, stages: &[RenderedStage], cluster: Option<&str>) {
        for (index, shared) in outside::of_cluster(stages, cluster).into_iter().enumerate() {
            if index == 0 {
                self.comment("The application's own objects outside of its namespaces. No release can write them.");
            }
            self.objects.push((std::mem::take(&mut self.comment), shared.json));
        }
    }

    /// Returns the namespace of a stage. It gets a level of Pod Security only in the cluster in which it `has_pods`.
    fn namespace_of(&self, stage: &RenderedStage, has_pods: bool) -> Value {
        let mut namespace = namespace_of(stage);
        if let Some(level) = pod_security::level(self.config, stage).0.filter(|_| has_pods) {
            namespace["metadata"]["labels"][ENFORCE] = level.into();
        }
        if let Some(hash) = fingerprint(stage) {
            namespace["metadata"]["annotations"][CLUSTER_OBJECTS] = hash.into();
        }
        namespace
    }

    /// Adds a Role, and a binding of the same `name`.
    fn bind(&mut self, namespace: &str, name: &str, rules: &[Value], subjects: &[Value]) {
        self.add("Role", namespace, name, json!({"rules": rules}));
        let role = json!({"apiGroup": RBAC, "kind": "Role", "name": name});
        self.add("RoleBinding", namespace, name, json!({"roleRef": role, "subjects": subjects}));
    }

    /// Returns the name of the project for the controllers, which read vectors only below that.
    fn project_label(&self) -> &str {
        let project = &self.config.project;
        project.strip_suffix("-releases").filter(|short| *short == self.config.application_name()).unwrap_or(project)
    }

    fn project(&mut self, stages: &[RenderedStage]) -> Result<(), ApplicationError> {
        let config = self.config;
        let project = &config.project;
        let mut namespace = json!({});
        if self.project_label() != project {
            namespace["metadata"]["labels"][label::PROJECT] = self.project_label().into();
        }
        let hosts: Vec<_> = stages.iter().flat_map(|stage| stage.hosts.clone()).collect();
        annotate_with_hosts(&mut namespace, ALLOWED_HOSTS, &hosts);
        self.comment("The project.");
        self.add("Namespace", "", project, namespace);
        config.lines().iter().try_for_each(|line| self.line(line))
    }

    /// Adds the template to which the pushes of one `line` publish, and the account that may do so (D234).
    fn line(&mut self, line: &Config) -> Result<(), ApplicationError> {
        let Some((first, _)) = line.stages.first() else { return Ok(()) };
        let project = &line.project;
        let template = line.template();
        let followed = format!("{}:*", line.repository("application")?);
        let spec = json!({"uploadTarget": line.repository("vector")?.to_string(), "components": [{"name": followed}]});
        let metadata = json!({"annotations": {annotation::MODE: annotation::MODE_EXTERNAL}});
        let option = line.branch_of(first).map(|stage| format!(" --stage {stage}")).unwrap_or_default();
        self.comment(&format!("`konfidence push{option}` publishes each vector here."));
        self.add("VectorTemplate", project, &template, json!({"metadata": metadata, "spec": spec}));

        self.comment("The ServiceAccount for a CI job: it can push and follow a release, and cannot approve one.");
        let (account, _) = self.config.pushers_of(first);
        self.add("ServiceAccount", project, &account, json!({}));
        let mut rules = rights::of_pusher_in_project(&template);
        rules.extend(line.stages.iter().any(|(_, stage)| stage.from_ci.grant).then(rights::to_record_secrets));
        self.grant_to_pushers(first, project, &account, &rules);
        Ok(())
    }

    fn landscape(&mut self, stage: &RenderedStage) {
        let project = &self.config.project;
        let name = &stage.name;
        let mut namespace = self.namespace_of(stage, stage.cluster.is_none());
        namespace["metadata"]["labels"][label::ADOPTABLE_BY] = project.as_str().into();
        self.comment(&format!(
            "Stage {name}. The label lets the project adopt this namespace, which Konfidence then never deletes."
        ));
        let landscape = stage.landscape_namespace();
        self.add("Namespace", "", landscape, namespace);
        self.add("Landscape", project, name, json!({"spec": {"namespace": landscape}}));
        if stage.cluster.is_none() {
            self.deployer(stage);
        }
        if stage.cluster.is_none() && stage.is_shared() {
            self.grant_to_pushers(
                name,
                stage.namespace(),
                &name_for(stage, PUSHER),
                &rights::of_pusher_beside_neighbours(),
            );
        }
        self.grant_to_pushers(name, landscape, PUSHER, &rights::of_pusher_in_stage());
        self.add("DeploymentTarget", landscape, TEMPLATE, json!({"spec": self.target(stage)}));
    }

    /// Returns the spec of a stage's DeploymentTarget.
    fn target(&self, stage: &RenderedStage) -> Value {
        let mut target = json!({"type": APPLICATION_TYPE, "connection": {"type": "local"}});
        if let Some(cluster) = &stage.cluster {
            target["connection"] = json!({"type": AGENT_CONNECTION, "cluster": cluster});
        }
        if stage.is_shared() {
            target["applicationNamespace"] = stage.namespace().into();
        }
        if self.authority.is_some() {
            target["registryCaSecret"] = AUTHORITY.into();
        }
        if let Some(login) = self.config.registry_login {
            target["registryLogin"] = json!(login);
        }
        if let Some(secret) = stage.sops_secret(self.config) {
            target["sopsSecret"] = secret.into();
        }
        if let Some((namespace, name, listener)) = stage.route().and_then(Route::gateway) {
            target["ingress"] = json!({"gatewayRef": {"namespace": namespace, "name": name}, "hostsOnly": true});
            if let Some(listener) = listener {
                target["ingress"]["gatewayRef"]["sectionName"] = listener.into();
            }
        }
        target
    }

    /// Adds a stage to the file of an agent's cluster, which has no Landscape that would label its namespace.
    fn remote_stage(&mut self, stage: &RenderedStage) {
        let mut namespace = self.namespace_of(stage, true);
        let labels = &mut namespace["metadata"]["labels"];
        labels[label::TYPE] = "landscape".into();
        labels[label::LANDSCAPE] = stage.name().into();
        labels[label::PROJECT] = self.project_label().into();
        labels[label::KEEP] = "true".into();
        annotate_with_hosts(&mut namespace, ALLOWED_HOSTS, &stage.hosts);
        self.comment(&format!(
            "Stage {}. The labels let the agent fill this namespace, which it never deletes.",
            stage.name
        ));
        self.add("Namespace", "", stage.landscape_namespace(), namespace);
        self.deployer(stage);
    }

    /// Adds what the cluster in which a stage runs needs besides the namespace.
    fn deployer(&mut self, stage: &RenderedStage) {
        let namespace = stage.landscape_namespace();
        // Flux ignores a cloud's identity for an account that has a Secret.
        let (fetching, secrets) = match self.config.registry_login {
            Some(_) => ("Flux applies vectors as this ServiceAccount.".to_owned(), json!([])),
            None => (
                format!(
                    "Flux fetches and applies vectors as this ServiceAccount. It needs the Secret {LOGIN}, which `konfidence setup` creates."
                ),
                json!([{"name": LOGIN}]),
            ),
        };
        self.comment(&fetching);
        self.add("ServiceAccount", namespace, APPLICATION_ACCOUNT, json!({"imagePullSecrets": secrets}));
        self.comment("It cannot delete PVCs or anything else that may hold data. Do not bind it to `edit` or `admin`:");
        self.comment("Flux adds its own kinds to those roles, and a vector could then act as Flux.");
        let mut rules = rights::of_deployer(stage);
        for grant in grants::grants(stage) {
            self.comment(&format!("Its last rules are those that it hands on with {}", grant.describe()));
            rules.extend(grant.rules);
        }
        if stage.is_shared() {
            self.comment(
                "The namespace is shared, and stays as it is. Applications in one namespace are not isolated:",
            );
            self.comment("with these permissions, a push can read the neighbours' Secrets, and run pods as their ServiceAccounts.");
        }
        let account = [subject(namespace, APPLICATION_ACCOUNT)];
        self.bind(stage.namespace(), &name_for(stage, APPLICATION_ACCOUNT), &rules, &account);
        if stage.is_shared() {
            self.join_namespaces(stage, &account);
        }

        let (home, release) = stage.installation.split_once('/').unwrap_or_default();
        let controllers = CONTROLLER_ACCOUNTS.map(|account| subject(home, &format!("{release}-{account}")));
        self.comment("Konfidence acts as that ServiceAccount to see what a release would harm, and to stop stateful workloads in order.");
        self.comment(
            "Its own ServiceAccount has one of these names. `installation` in konfidence.yaml says where it runs.",
        );
        self.bind(namespace, IMPERSONATION, &rights::of_controllers(), &controllers);
        self.grant_secrets(stage);
        if let Some(authority) = self.authority {
            self.add("Secret", namespace, AUTHORITY, json!({"stringData": {"ca.crt": authority}}));
        }
        if stage.sops_secret(self.config) == Some(CLOUD_KEYS) {
            self.comment(
                "It stays empty: Flux decrypts with the identity that kustomize-controller has in your cloud.",
            );
            self.add("Secret", namespace, CLOUD_KEYS, json!({}));
        }
        for redirect in &stage.redirects {
            self.comment("A redirect of the application's Ingress, for the hosts of the stage's route.");
            self.add(
                "HTTPRoute",
                namespace,
                redirect["metadata"]["name"].as_str().unwrap_or_default(),
                redirect.clone(),
            );
        }
    }

    /// Adds what lets the stage's route reach the Services in a shared namespace, and its `account` the values in the landscape.
    fn join_namespaces(&mut self, stage: &RenderedStage, account: &[Value]) {
        let landscape = stage.landscape_namespace();
        if stage.route().is_some() {
            let from = json!({"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "namespace": landscape});
            let spec = json!({"from": [from], "to": [{"group": "", "kind": "Service"}]});
            self.comment(&format!("The stage's route is in {landscape}, so its Gateway has to admit that namespace."));
            self.add("ReferenceGrant", stage.namespace(), &name_for(stage, "konfidence-route"), json!({"spec": spec}));
        }
        if let Some(rule) = rights::of_deployer_in_landscape(stage) {
            self.bind(landscape, APPLICATION_ACCOUNT, &[rule], account);
        }
    }

    /// Adds the policy, the Stages and the flows. No vector can move before the flows, which come last.
    fn flows(&mut self, stages: &[RenderedStage]) {
        let config = self.config;
        let project = &config.project;
        for name in stages.iter().map(RenderedStage::name).filter(|name| config.needs_approval(name)) {
            let target = json!({"landscape": name, "stages": [name]});
            let gate = json!({"name": "approval", "approvals": {"required": 1}});
            self.comment("The last stage needs an approval. Add windows, further approvers and checks here.");
            self.add("StagePolicy", project, name, json!({"spec": {"target": target, "gates": [gate]}}));
        }
        for stage in stages {
            let mut fields = json!({"spec": {}});
            annotate_with_hosts(&mut fields, HOSTS, &stage.hosts);
            self.add("Stage", stage.landscape_namespace(), &stage.name, fields);
        }
        let end = |name: &str| json!({"kind": "Stage", "landscape": name, "name": name});
        for stage in stages {
            let name = stage.name();
            let template = json!({"kind": "VectorTemplate", "name": template_of(config.branch_of(name))});
            let source = stage.follows().map_or(template, end);
            let mut flow = json!({"spec": {"source": source, "target": end(name), "requireApproval": config.needs_approval(name)}});
            if stage.follows().is_some() {
                self.comment("A vector goes on once the stage before has served it for two minutes. The annotation require-source-active sets another time.");
                flow["metadata"]["annotations"][REQUIRE_SOURCE_ROLLOUT.name()] = "true".into();
            }
            self.add("VectorPromotionConfig", project, &format!("to-{name}"), flow);
        }
    }

    fn text(&self) -> Result<String, String> {
        let mut text = HEADER.to_owned();
        for (comment, object) in &self.objects {
            text.extend(["---\n", comment, &serde_saphyr::to_string(object).map_err(|error| error.to_string())?]);
        }
        Ok(text)
    }
}

/// Returns the name of an object in the namespace of the application.
fn name_for(stage: &RenderedStage, name: &str) -> String {
    own_name(name, stage.plan.landscape_namespace.as_deref())
}

fn subject(namespace: &str, account: &str) -> Value {
    json!({"kind": "ServiceAccount", "namespace": namespace, "name": account})
}

/// Returns a stage's namespace with the labels and annotations that the application itself gives it.
fn namespace_of(stage: &RenderedStage) -> Value {
    let mut namespace = json!({});
    for field in ["labels", "annotations"] {
        let own = stage.own_namespace.as_ref().filter(|_| !stage.is_shared());
        let own = own.and_then(|own| own["metadata"][field].as_object());
        namespace["metadata"][field] = own.cloned().unwrap_or_default().into();
    }
    namespace["metadata"]["annotations"]["helm.sh/resource-policy"] = "keep".into();
    namespace
}

fn annotate_with_hosts(object: &mut Value, annotation: &str, hosts: &[String]) {
    if !hosts.is_empty() {
        object["metadata"]["annotations"][annotation] = hosts.join(",").into();
    }
}
