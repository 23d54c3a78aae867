//! What `setup` and `doctor` learn from the git host about its branches and the token (V55).

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::git::project::credentials;
use konfidence_sdk::git::project::internal::{HostFinding, HostSetup};
use konfidence_sdk::git::{Git, Remote};
use konfidence_types::git::GitTarget;

/// Returns the findings about each branch of `stages`. A repository on this machine has no host.
pub(crate) async fn examine(secret: &Secret, stages: &[(&str, &GitTarget)]) -> Vec<HostFinding> {
    let git = super::program();
    let mut stages: Vec<_> = stages.iter().filter(|(_, target)| !target.url.starts_with("file:")).copied().collect();
    stages.sort_by_key(|(_, target)| &target.branch);
    let mut findings = Vec::new();
    for on_branch in stages.chunk_by(|(_, one), (_, other)| one.branch == other.branch) {
        let (_, target) = on_branch[0];
        let mut remote = Remote::new(&target.url, &target.branch);
        // The proof that a stage can be written has reported a Secret for another host.
        let Ok(found) = credentials(secret, &target.url) else { continue };
        remote.credentials = found;
        let listed = if target.gate_all_pull_requests { Some(git.list_pull_requests(&remote).await) } else { None };
        let setup = HostSetup {
            stages: on_branch.into(),
            credentials: &remote.credentials,
            rules: git.rules(&remote).await,
            open_pull_requests: listed.map(|listed| listed.map(|all| all.len())),
        };
        for finding in setup.findings() {
            findings.extend((!findings.contains(&finding)).then_some(finding));
        }
    }
    findings
}

/// Returns the lines of a set-up's plan about all that is not known to work.
pub(super) async fn remarks(secret: &Secret, stages: &[(&str, &GitTarget)]) -> Vec<String> {
    let lines = examine(secret, stages).await.into_iter().filter_map(|finding| match finding {
        HostFinding::Fine(_) => None,
        HostFinding::NotChecked(text) => Some(format!("not checked: {text}")),
        HostFinding::Warning(text) => Some(format!("note: {text}")),
        HostFinding::Broken(text) => Some(format!("warning: {text}")),
    });
    lines.collect()
}
