//! What an admin's commands do with a project's repository: they store its credentials, try them, and close pull requests.

use jiff::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitTarget;

use super::host::{HostFinding, HostSetup};
use super::{Checkout, Project};
use crate::observe::apps::clusters_of;
use crate::record::Record;
use crate::versions::ExactVersions;
use crate::{Credentials, Git, Remote, access, expiry};

/// Returns the project's Secret: the `stored` one, with the parts of `given` that are not empty.
pub fn secret_with(project: &Project, url: &str, stored: Option<&Secret>, given: &Credentials) -> Secret {
    let mut data = stored.and_then(|stored| stored.data.clone()).unwrap_or_default();
    // A stored token stays bound to its host, whatever the team has written into the file since.
    let keeps_token =
        given.password.is_empty() && ["password", "githubAppID"].iter().any(|key| data.contains_key(*key));
    let entries = [
        ("url", if keeps_token { "" } else { url }),
        ("username", &given.username),
        ("password", &given.password),
        ("githubAppID", &given.app_id),
        ("githubAppPrivateKey", &given.app_key),
        ("ca.crt", &given.ca),
        ("signingKey", &given.signing_key),
        ("provider", &project.provider),
    ];
    let entries = entries.into_iter().filter(|(_, value)| !value.is_empty());
    data.extend(entries.map(|(key, value)| (key.into(), ByteString(value.into()))));
    let mut secret = Secret { data: Some(data), ..Secret::default() };
    secret.metadata.namespace = Some(project.installation.0.clone());
    secret.metadata.name = Some(project.secret());
    secret
}

fn remote(secret: Option<&Secret>, target: &GitTarget) -> Result<Remote, String> {
    secret.map_or(Ok(Remote::new(&target.url, &target.branch)), |secret| access::remote(secret, target))
}

/// Proves that the branch of `target` could be written, and changes nothing.
pub async fn prove_access(git: &dyn Git, secret: Option<&Secret>, target: &GitTarget) -> Result<(), String> {
    let remote = remote(secret, target)?;
    git.check_push(&remote).await.map_err(|error| error.to_string())?;
    if target.pull_request {
        git.pull_request(&remote, "konfidence/dry-run", None).await.map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Reads a stage's versions, and proves that they could be pushed.
pub async fn prove(git: &dyn Git, secret: Option<&Secret>, target: &GitTarget) -> Result<ExactVersions, String> {
    let versions = Checkout::read(git, &remote(secret, target)?, target).await?.versions()?;
    prove_access(git, secret, target).await?;
    Ok(versions)
}

/// Returns the page of a target's open pull request, and whether that takes a version back.
pub fn open_pull_request(stored: &DeploymentTarget) -> Option<(String, bool)> {
    let release = Record::of(stored).pending.filter(|pending| pending.number.is_some())?.release;
    Some((release.link?, release.goes_back))
}

/// Closes the pull request that Konfidence has opened for a target, and returns its page if it was open.
pub async fn close_pull_request(
    git: &dyn Git,
    secret: Option<&Secret>,
    stored: &DeploymentTarget,
) -> Result<Option<String>, String> {
    let Some((pending, target)) = Record::of(stored).pending.zip(stored.spec.git.as_ref()) else { return Ok(None) };
    if !target.pull_request && pending.number.is_none() {
        return Ok(None);
    }
    let remote = remote(secret, target)?;
    let found = git.pull_request(&remote, &pending.branch, pending.number).await.map_err(|error| error.to_string())?;
    let Some(open) = found.filter(crate::exchange::is_open) else { return Ok(None) };
    git.close(&remote, open.number).await.map_err(|error| error.to_string())?;
    Ok(Some(open.url))
}

/// Returns a warning for each cluster of `stages` whose token ends soon (V118).
fn ending_grants(secret: &Secret, stages: &[(&str, &GitTarget)], now: Timestamp) -> Vec<HostFinding> {
    let is_used = |cluster: &str| stages.iter().any(|(_, target)| clusters_of(target).contains(&cluster));
    let warning = |(cluster, kubeconfig): (String, String)| {
        let end = expiry::of_kubeconfig(&kubeconfig).filter(|end| expiry::is_near(*end, now))?;
        Some(HostFinding::Warning(expiry::describe_grant_expiry(&cluster, end)))
    };
    access::kubeconfigs(secret).into_iter().filter(|(cluster, _)| is_used(cluster)).filter_map(warning).collect()
}

/// Returns the findings about the tokens and each branch of `stages` (V55). A repository on this machine has no host.
pub async fn examine_host(
    git: &dyn Git,
    secret: &Secret,
    stages: &[(&str, &GitTarget)],
    now: Timestamp,
) -> Vec<HostFinding> {
    let mut findings = ending_grants(secret, stages, now);
    let mut stages: Vec<_> = stages.iter().filter(|(_, target)| !target.url.starts_with("file:")).copied().collect();
    stages.sort_by_key(|(_, target)| &target.branch);
    for on_branch in stages.chunk_by(|(_, one), (_, other)| one.branch == other.branch) {
        let (_, target) = on_branch[0];
        // The proof that a stage can be written has reported a Secret for another host.
        let Ok(remote) = access::remote(secret, target) else { continue };
        let listed = if target.gate_all_pull_requests { Some(git.list_pull_requests(&remote).await) } else { None };
        let setup = HostSetup {
            stages: on_branch.into(),
            credentials: &remote.credentials,
            rules: git.branch_rules(&remote).await,
            open_pull_requests: listed.map(|listed| listed.map(|all| all.len())),
        };
        let token_end = git.token_expiry(&remote).await.map(|end| {
            let text = format!("the git token expires on {}", end.strftime("%F"));
            if expiry::is_near(end, now) {
                HostFinding::Warning(format!("{text}; run `konfidence setup` with a new one in KONFIDENCE_GIT_TOKEN"))
            } else {
                HostFinding::Fine(text)
            }
        });
        for finding in setup.findings().into_iter().chain(token_end) {
            findings.extend((!findings.contains(&finding)).then_some(finding));
        }
    }
    findings
}

/// Returns the lines of a set-up's plan about all that is not known to work.
pub async fn remarks_on_host(
    git: &dyn Git,
    secret: &Secret,
    stages: &[(&str, &GitTarget)],
    now: Timestamp,
) -> Vec<String> {
    let lines = examine_host(git, secret, stages, now).await.into_iter().filter_map(|finding| match finding {
        HostFinding::Fine(_) => None,
        HostFinding::NotChecked(text) => Some(format!("not checked: {text}")),
        HostFinding::Warning(text) => Some(format!("note: {text}")),
        HostFinding::Broken(text) => Some(format!("warning: {text}")),
    });
    lines.collect()
}
