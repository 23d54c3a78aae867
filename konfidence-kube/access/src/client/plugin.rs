//! Exec plugins, run as client-go runs them.
//!
//! kube can run them too, but does so three times to build one client, and tells each that it may prompt, also in a
//! pipeline.

use std::io::IsTerminal;
use std::process::{Command, Stdio};

use jiff::Timestamp;
use kube::client::AuthError;
use kube::config::{ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::json;

/// The `status` of the `ExecCredential` that a plugin prints.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Credential {
    pub(super) token: Option<String>,
    /// PEM, like the key.
    pub(super) client_certificate_data: Option<String>,
    pub(super) client_key_data: Option<String>,
    pub(super) expiration_timestamp: Option<Timestamp>,
}

#[derive(Deserialize)]
struct Response {
    status: Option<Credential>,
}

/// Runs the plugin and blocks until it ends. What it writes to stderr is for the user, and is passed on.
pub(super) fn run(plugin: &ExecConfig) -> Result<Credential, AuthError> {
    let program = plugin.command.as_deref().ok_or(AuthError::MissingCommand)?;
    let failed = |why: &str| AuthError::AuthExec(format!("the exec plugin {program} {why}"));
    let interactive =
        is_interactive(plugin.interactive_mode.as_ref(), std::io::stdin().is_terminal()).map_err(failed)?;

    let mut spec = json!({"interactive": interactive});
    if plugin.provide_cluster_info {
        spec["cluster"] = json!(plugin.cluster.as_ref().ok_or(AuthError::ExecMissingClusterInfo)?);
    }
    let request = json!({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec});
    let variables = plugin.env.iter().flatten().filter_map(|entry| entry.get("name").zip(entry.get("value")));
    let mut command = Command::new(program);
    command.args(plugin.args.iter().flatten()).envs(variables).env("KUBERNETES_EXEC_INFO", request.to_string());
    for name in plugin.drop_env.iter().flatten() {
        command.env_remove(name);
    }
    // Standard input that is no terminal may carry the manifests of the command.
    command.stdin(if interactive { Stdio::inherit() } else { Stdio::null() }).stderr(Stdio::inherit());

    let output = command.output().map_err(AuthError::AuthExecStart)?;
    if !output.status.success() {
        return Err(failed(&format!("ended with {}", output.status)));
    }
    // client-go accepts YAML too. The parser's message is left out, because it may quote the token.
    let response: Response =
        serde_saphyr::from_slice(&output.stdout).map_err(|_| failed("printed no ExecCredential"))?;
    let mut credential = response.status.ok_or(AuthError::ExecPluginFailed)?;
    for field in [&mut credential.token, &mut credential.client_certificate_data, &mut credential.client_key_data] {
        field.take_if(|text| text.is_empty());
    }
    match (&credential.token, &credential.client_certificate_data, &credential.client_key_data) {
        (_, Some(_), Some(_)) | (Some(_), None, None) => Ok(credential),
        _ => Err(failed("printed a status without a token, and without both a certificate and its key")),
    }
}

/// Returns whether the plugin may prompt the user.
fn is_interactive(mode: Option<&ExecInteractiveMode>, is_terminal: bool) -> Result<bool, &'static str> {
    match mode {
        Some(ExecInteractiveMode::Never) => Ok(false),
        Some(ExecInteractiveMode::Always) if !is_terminal => Err(
            "has interactiveMode Always, but standard input is not a terminal: run the command on one, or set IfAvailable",
        ),
        _ => Ok(is_terminal),
    }
}

#[cfg(test)]
mod tests {
    use ExecInteractiveMode::{Always, IfAvailable, Never};

    use super::*;

    #[test]
    fn a_plugin_is_interactive_only_on_a_terminal() {
        let modes = [None, Some(IfAvailable), Some(Never), Some(Always)];
        let told = |is_terminal| modes.each_ref().map(|mode| is_interactive(mode.as_ref(), is_terminal).ok());
        assert_eq!(told(true), [Some(true), Some(true), Some(false), Some(true)]);
        assert_eq!(told(false), [Some(false), Some(false), Some(false), None]);
    }
}
