//! The two namespaces of a stage: that of its landscape, and that in which its application runs (D1, D200).

use std::collections::BTreeMap;

use super::{Config, MAX_NAMESPACE_NAME, PodSecurity, Stage, check_name};

impl Config {
    /// Returns the namespace of the `stage` with this `name`.
    pub fn namespace(&self, name: &str, stage: &Stage) -> String {
        stage.namespace.clone().unwrap_or_else(|| format!("{}-{name}", self.project))
    }

    /// Returns the namespace of its Stage, which is the same unless the application shares its own.
    pub fn landscape_namespace(&self, name: &str, stage: &Stage) -> String {
        stage.landscape_namespace.clone().unwrap_or_else(|| self.namespace(name, stage))
    }

    /// Returns the name that `init` makes up for the namespace of a stage, also if the project has made room for another.
    pub(crate) fn default_namespace(&self, stage: &str) -> String {
        format!("{}-{stage}", self.project.strip_suffix("-releases").unwrap_or(&self.project))
    }

    /// Returns the name that `init` makes up for the namespace of the landscape of a stage that shares its own.
    pub(crate) fn proposed_landscape(&self, name: &str) -> String {
        let usual = self.default_namespace(name);
        let is_taken = self.stages.iter().any(|(other, stage)| self.namespace(other, stage) == usual);
        if is_taken { format!("{usual}-releases") } else { usual }
    }

    /// Returns the remedy that lets the stage `name` share its namespace.
    pub(crate) fn sharing(&self, name: &str) -> String {
        format!("write `landscapeNamespace: {}` into stage {name}", self.proposed_landscape(name))
    }

    /// Checks that each landscape has a namespace of its own on the hub, and that each stage has one in its cluster.
    pub(super) fn check_namespaces(&self) -> Result<(), String> {
        let mut on_hub = BTreeMap::from([(self.project.clone(), None)]);
        for (name, stage) in &self.stages {
            let namespace = self.landscape_namespace(name, stage);
            let remedy = match stage.landscape_namespace {
                Some(_) => format!("correct stages.{name}.landscapeNamespace"),
                None => other_namespace(name),
            };
            check_namespace(&namespace, &remedy)?;
            if namespace == "default" {
                let or =
                    stage.landscape_namespace.is_none().then(|| format!("{} to run there, or ", self.sharing(name)));
                return Err(format!("the namespace default belongs to Kubernetes: {}{remedy}", or.unwrap_or_default()));
            }
            match on_hub.insert(namespace.clone(), Some((name, &stage.cluster))) {
                None => {}
                Some(None) => {
                    return Err(format!("stage {name} and the project both have the namespace {namespace}: {remedy}"));
                }
                Some(Some((other, cluster))) => {
                    let can_share = *cluster != stage.cluster && stage.landscape_namespace.is_none();
                    let remedy =
                        if can_share { format!("{}, and {}", self.sharing(other), self.sharing(name)) } else { remedy };
                    return Err(format!(
                        "stage {name} and stage {other} both have the namespace {namespace}: {remedy}"
                    ));
                }
            }
        }
        let shared = self.stages.iter().filter(|(_, stage)| stage.landscape_namespace.is_some());
        shared.into_iter().try_for_each(|(name, stage)| self.check_shared(name, stage))
    }

    fn check_shared(&self, name: &str, stage: &Stage) -> Result<(), String> {
        let namespace = self.namespace(name, stage);
        let remedy = other_namespace(name);
        check_namespace(&namespace, &remedy)?;
        // A pod that runs as Flux's account can do anything in the cluster.
        if [&namespace, &self.landscape_namespace(name, stage)].iter().any(|it| *it == "flux-system") {
            return Err(format!("the namespace flux-system belongs to Flux: give stage {name} another"));
        }
        if stage.pod_security.is_some_and(|level| level != PodSecurity::Unchanged) {
            return Err(format!("stages.{name}.podSecurity would change the shared namespace {namespace}: remove it"));
        }
        if stage.cluster.is_none() && namespace == self.project {
            return Err(format!("stage {name} and the project both have the namespace {namespace}: {remedy}"));
        }
        for (other, entry) in &self.stages {
            let is_in_same_cluster = entry.cluster == stage.cluster;
            // A push to one stage could write the objects of the other.
            if is_in_same_cluster && other != name && self.namespace(other, entry) == namespace {
                return Err(format!(
                    "stage {name} and stage {other} both have the namespace {namespace} of one cluster: {remedy}"
                ));
            }
            if (is_in_same_cluster || stage.cluster.is_none()) && self.landscape_namespace(other, entry) == namespace {
                return Err(format!(
                    "stage {name} cannot run in {namespace}, which is the landscape of stage {other}: {}",
                    self.sharing(other)
                ));
            }
        }
        Ok(())
    }
}

fn other_namespace(stage: &str) -> String {
    format!("give the stage another (stages.{stage}.namespace, or `init --namespace {stage}=NAME`)")
}

fn check_namespace(namespace: &str, remedy: &str) -> Result<(), String> {
    check_name("the namespace", namespace, MAX_NAMESPACE_NAME)?;
    if namespace.starts_with("kube-") {
        return Err(format!("the namespace {namespace} belongs to Kubernetes: {remedy}"));
    }
    Ok(())
}
