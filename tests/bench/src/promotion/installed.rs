//! The roles, the admission policies and the service account of an installation.

use std::fs;

use real_apiserver::{Role, Server};
use serde_json::Value;
use tempfile::NamedTempFile;
use tokio::process::Command;

use super::process::until;
use crate::BenchResult;

/// The namespace of the plain manifests.
const NAMESPACE: &str = "konfidence-system";

/// Applies the plain manifests of the chart. Returns a kubeconfig for the service account of the controllers.
pub(super) async fn install(server: &Server) -> BenchResult<NamedTempFile> {
    let admin = server.kubeconfig(Role::Admin);
    let kubectl = async |line: &str| -> BenchResult<String> {
        let mut command = Command::new(server.binaries().kubectl());
        command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy/manifests"));
        let output = command.arg("--kubeconfig").arg(&admin).args(line.split(' ')).output().await?;
        if !output.status.success() {
            return Err(format!("kubectl {line}: {}", String::from_utf8_lossy(&output.stderr)).into());
        }
        Ok(String::from_utf8(output.stdout)?)
    };
    kubectl("create namespace kratix-platform-system").await?;
    kubectl("apply --server-side --filename=. --filename=kratix").await?;
    let token = kubectl(&format!("create token konfidence-controllers --duration=4h --namespace={NAMESPACE}")).await?;

    let mut config: Value = serde_json::from_slice(&fs::read(&admin)?)?;
    config["users"][0]["user"]["token"] = token.trim().into();
    config["contexts"][0]["context"]["namespace"] = NAMESPACE.into();
    let kubeconfig = NamedTempFile::new()?;
    fs::write(&kubeconfig, config.to_string())?;
    let check =
        format!("auth can-i list vectorpromotions --all-namespaces --kubeconfig={}", kubeconfig.path().display());
    until("the roles are in force", async || Ok(kubectl(&check).await.is_ok())).await?;
    Ok(kubeconfig)
}
