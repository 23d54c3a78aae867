//! The private authority of `setup --ca-file`, for the stages whose set-up file does not give it to Flux (D263).

use std::path::PathBuf;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::application::Object;
use konfidence_sdk_application::setup::AUTHORITY;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use super::login;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::logins::read_certificates;

/// Another manager than that of the file, so that a later set-up without the option keeps these fields.
const MANAGER: &str = "konfidence-ca-file";
const REWRITE: &str = "run `konfidence init --setup-only --ca-file FILE`, and then this again";

/// Certificates, and the targets that are to get them.
pub(super) struct Authority {
    certificates: String,
    /// The namespace and the name of each.
    targets: Vec<(String, String)>,
}

impl Authority {
    /// Returns the certificates of `files` for the stages of `objects` that have none. It warns where it cannot help.
    pub(super) fn lacking_in(objects: &[Object], files: &[PathBuf]) -> Result<Self, Failure> {
        let given = files.iter().map(|file| read_certificates(file)).collect::<Result<Vec<_>, _>>()?;
        let mut targets = Vec::new();
        let accounts =
            objects.iter().filter(|object| object.title() == format!("ServiceAccount {APPLICATION_ACCOUNT}"));
        for namespace in accounts.filter_map(Object::namespace).filter(|_| !given.is_empty()) {
            let mut here = objects.iter().filter(|object| object.namespace() == Some(namespace));
            let stored = here.clone().find(|object| object.name() == AUTHORITY);
            let stored = stored.and_then(|secret| secret.json()["stringData"]["ca.crt"].as_str());
            let target = here.find(|object| object.resource().kind == "DeploymentTarget");
            match (stored, target) {
                (Some(stored), _) if given.iter().any(|certificates| stored.contains(certificates.trim())) => {}
                (None, Some(target)) => targets.push((namespace.to_owned(), target.name().to_owned())),
                // The file has another authority, or the target is on the hub.
                _ => {
                    complain(format!("warning: Flux in {namespace} does not get the CA of --ca-file: {REWRITE}"));
                }
            }
        }
        Ok(Self { certificates: given.join("\n"), targets })
    }

    /// Returns a line for the summary, unless there is nothing to do.
    pub(super) fn describe(&self) -> Option<String> {
        let namespaces: Vec<_> = self.targets.iter().map(|(namespace, _)| namespace.as_str()).collect();
        (!namespaces.is_empty()).then(|| format!("Flux trusts the CA of --ca-file in {}", namespaces.join(" and ")))
    }

    /// Gives it to `object`, which has just been applied, if that is one of the targets.
    pub(super) async fn give_to(&self, cluster: &Cluster, object: &Object) -> Result<(), Failure> {
        let namespace = object.namespace().unwrap_or_default();
        let is_listed = self.targets.iter().any(|(home, name)| home == namespace && name == object.name());
        if !is_listed || object.resource().kind != "DeploymentTarget" {
            return Ok(());
        }
        let secret = login::with_entry(AUTHORITY, "ca.crt", self.certificates.clone());
        let secrets = Api::<Secret>::namespaced(cluster.client.clone(), namespace);
        secrets.patch(AUTHORITY, &PatchParams::apply(MANAGER).force(), &Patch::Apply(secret)).await?;
        let params = PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
        let naming = Patch::Merge(json!({"spec": {"registryCaSecret": AUTHORITY}}));
        Api::<DeploymentTarget>::namespaced(cluster.client.clone(), namespace)
            .patch(object.name(), &params, &naming)
            .await?;
        Ok(())
    }
}
