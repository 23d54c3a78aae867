//! `konfidence cluster join` (L9).

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueHint};
use http::Uri;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::ServiceAccount;
use k8s_openapi::api::rbac::v1::RoleBinding;
use konfidence_sdk::project::Project;
use konfidence_sdk::store::{Key, Namespace, ObjectStore, Query};
use konfidence_sdk_core::clock::parse_duration;
use konfidence_types::cluster::lease::{RIVAL, TOKEN_EXPIRES};
use konfidence_types::delivery::{APPLICATION_TYPE, DeploymentTarget};
use konfidence_types::{GoDuration, Landscape, Stage, label};
use kube::ResourceExt;
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::{Value, json};

use super::access::{Grant, Hub, object_name};
use super::credentials::{End, MIN_LIFETIME, Token, ca_of, is_loopback};
use super::{cluster_name, cluster_of};
use crate::cluster::ClusterArgs;
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::{logins, name};

/// The annotations in which the account keeps how its agent reaches the hub. The agent cannot change them.
const URL: &str = "konfidence.cloud/hub-url";
const AUTHORITY: &str = "konfidence.cloud/hub-ca";
/// Seconds before each look at a Landscape, which may have been applied a moment ago.
const LANDSCAPE_PAUSES: [u64; 4] = [0, 1, 3, 6];
const HEADER: &str =
    "# The values for the agent's chart. They contain its token, so keep this file out of your repository.\n";

/// Give a cluster a ServiceAccount on this hub, and write the values for its agent's chart
///
/// Run it again to add a landscape, or to get a new token. Earlier tokens stay valid until they expire, unless you add --revoke.
#[derive(Args)]
pub(super) struct Join {
    /// The name of the cluster, which the DeploymentTargets of its landscapes have
    #[arg(value_parser = cluster_name)]
    name: String,

    /// A landscape that runs in that cluster; may be repeated
    #[arg(long, value_name = "PROJECT/LANDSCAPE", value_parser = landscape)]
    landscape: Vec<(String, String)>,

    /// The URL at which that cluster reaches this API server [default: as before, else that of the kubeconfig]
    #[arg(long, value_name = "URL", value_parser = https)]
    hub_url: Option<String>,

    /// A PEM file with the CA of that URL [default: as before, else that of the kubeconfig]
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    hub_ca: Option<PathBuf>,

    /// How long the token is valid. Where the API server does not allow a year, the default gives a token that does not expire
    #[arg(long, value_name = "DURATION", default_value = "8760h", value_parser = parse_duration)]
    token_lifetime: GoDuration,

    /// Revoke all earlier tokens, and give the name to the agent that first connects with the new one
    #[arg(long)]
    revoke: bool,

    /// Where to write the values [default: NAME.values.yaml]
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    values_file: Option<PathBuf>,

    /// Print the result as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

fn landscape(text: &str) -> Result<(String, String), String> {
    let (project, landscape) = text.split_once('/').ok_or("it has to begin with the project, as in shop/prod")?;
    Ok((name::namespace(project)?, name::object(landscape)?))
}

fn https(text: &str) -> Result<String, String> {
    let is_valid = text.parse::<Uri>().is_ok_and(|url| url.scheme_str() == Some("https") && url.host().is_some());
    is_valid.then(|| text.to_owned()).ok_or_else(|| "a URL such as https://hub.example:6443 is expected".into())
}

impl Join {
    /// All that can be refused is checked before the first write.
    pub(super) async fn run(self) -> Result<(), Failure> {
        if self.token_lifetime < MIN_LIFETIME {
            return Err(Failure::Usage(format!("--token-lifetime is too short: write at least {MIN_LIFETIME}")));
        }
        let cluster = self.cluster.connect().await?;
        let (hub, name) = (Hub::find(&cluster).await?, &self.name);
        let (mut grants, others): (Vec<_>, Vec<_>) =
            hub.grants().await?.into_iter().partition(|it| it.cluster == *name);
        for (project, landscape) in &self.landscape {
            let grant = self.examine(&hub, project, landscape).await?;
            grants.retain(|it| it.namespace != grant.namespace);
            grants.push(grant);
        }
        if grants.is_empty() {
            return Err(Failure::Usage(format!(
                "the cluster {name} has no landscape yet: add --landscape PROJECT/LANDSCAPE"
            )));
        }
        grants.sort_by(|one, other| one.namespace.cmp(&other.namespace));
        let accounts = hub.api::<ServiceAccount>(&hub.namespace);
        let before = accounts.get_opt(&object_name(name)).await.map_err(|error| cluster.failure(error))?;
        let (is_first, (url, authority)) = (before.is_none(), self.address(before.unwrap_or_default().annotations())?);
        let mut values = values(&hub, name, &grants).await?;
        let path = self.values_file.clone().unwrap_or_else(|| format!("{name}.values.yaml").into());
        let mut file = private_file(&path)?;

        if self.revoke {
            // A token names the uid of its account.
            hub.delete(accounts.clone(), name).await?;
        }
        hub.apply(accounts, name, json!({"metadata": {"annotations": {URL: url, AUTHORITY: authority}}})).await?;
        hub.admit(name).await?;
        for grant in &grants {
            hub.grant(grant).await?;
        }
        let is_new =
            |it: &&Grant| self.landscape.iter().any(|(project, name)| it.landscape == format!("{project}/{name}"));
        for former in others.iter().filter(is_new) {
            hub.delete(hub.api::<RoleBinding>(&former.namespace), &former.cluster).await?;
        }
        let Token { secret, end } = self.issue(&hub).await?;
        values["domains"]["agent"]["hub"] =
            json!({"url": url, "ca": authority, "namespace": hub.namespace, "token": secret});
        let text = format!("{HEADER}{}", serde_saphyr::to_string(&values).map_err(Failure::other)?);
        let written = file.set_len(0).and_then(|()| file.write_all(text.as_bytes()));
        written.map_err(|error| Failure::Other(format!("cannot write {}: {error}", path.display())))?;
        self.report(&hub, &grants, &path, &end, is_first).await
    }

    /// Returns the grant for a landscape, which must be meant for this cluster and for no other.
    async fn examine(&self, hub: &Hub<'_>, project: &str, landscape: &str) -> Result<Grant, Failure> {
        let (store, cluster, title) = (&hub.cluster.store, &self.name, format!("{project}/{landscape}"));
        let found = store.get(&Key::<Landscape>::new(project, landscape)).await?;
        let found = found.ok_or_else(|| Failure::NotFound(format!("there is no Landscape {title}: apply it first")))?;
        let mut namespace = None;
        for pause in LANDSCAPE_PAUSES {
            tokio::time::sleep(Duration::from_secs(pause)).await;
            let mut namespaces = Project::open(store.clone(), project).stage_namespaces().await?;
            namespace = namespaces.by_landscape.remove(&found.name_any());
            if namespace.is_some() {
                break;
            }
        }
        let namespace = namespace.ok_or_else(|| {
            let remedy = format!("try again, or see `konfidence explain landscape/{landscape} -n {project}`");
            Failure::Refused(format!("the Landscape {title} has no namespace yet: {remedy}"))
        })?;
        let targets = store.list(&Query::<DeploymentTarget>::within(&namespace)).await?.items;
        if targets.is_empty() || targets.iter().any(|it| it.cluster() != Some(cluster)) {
            return Err(Failure::Refused(format!(
                "the Landscape {title} is not meant for the cluster {cluster}: give each DeploymentTarget in {namespace} \
                 `connection: {{type: agent, cluster: {cluster}}}`, as `konfidence init --cluster` does"
            )));
        }
        let stages = store.list(&Query::<Stage>::within(&namespace)).await?.items;
        let serves_elsewhere = |it: &Stage| {
            it.status.as_ref().is_some_and(|it| it.active.is_some()) && cluster_of(it).as_ref() != Some(cluster)
        };
        if let Some(stage) = stages.iter().find(|it| serves_elsewhere(it)).map(|it| it.name_any()) {
            return Err(Failure::Refused(format!(
                "the Stage {stage} of {title} serves in another cluster, and cannot move: change its target back, and create a \
                 new landscape for {cluster}"
            )));
        }
        Ok(Grant { cluster: cluster.clone(), namespace, landscape: title })
    }

    /// Returns the URL of the hub and its authority, which is empty for a public one.
    fn address(&self, before: &BTreeMap<String, String>) -> Result<(String, String), Failure> {
        let config = self.cluster.access()?.config;
        let own = || config.cluster_url.to_string().trim_end_matches('/').to_owned();
        let url = self.hub_url.clone().or_else(|| before.get(URL).cloned()).unwrap_or_else(own);
        https(&url).map_err(|_| Failure::Usage(format!("an agent needs TLS, which {url} lacks: add --hub-url")))?;
        if is_loopback(&url) {
            complain(format!(
                "warning: another cluster can hardly reach the hub at {url}: name its address with --hub-url"
            ));
        }
        let authority = match (&self.hub_ca, before.get(AUTHORITY)) {
            (Some(file), _) => logins::read_certificates(file)?,
            (None, Some(before)) => before.clone(),
            (None, None) => ca_of(&config),
        };
        Ok((url, authority))
    }

    /// Returns a token, whose end the Lease records.
    async fn issue(&self, hub: &Hub<'_>) -> Result<Token, Failure> {
        let (cluster, own, lifetime) = (hub.cluster, object_name(&self.name), self.token_lifetime.as_signed_duration());
        let token = Token::request(cluster, &hub.namespace, &own, lifetime).await?;
        if matches!(token.end, End::Early(_)) {
            complain("warning: this API server limits the lifetime of tokens, so this one expires early");
        }
        let leases = hub.api::<Lease>(&hub.namespace);
        let annotations = token.end.time().map_or(json!({}), |time| json!({TOKEN_EXPIRES.name(): time}));
        hub.apply(leases.clone(), &self.name, json!({"metadata": {"annotations": annotations}})).await?;
        if self.revoke {
            let release = json!({"metadata": {"annotations": {RIVAL.name(): null}}, "spec": {"holderIdentity": null}});
            leases
                .patch(&own, &PatchParams::default(), &Patch::Merge(release))
                .await
                .map_err(|error| cluster.failure(error))?;
        }
        Ok(token)
    }

    async fn report(
        &self,
        hub: &Hub<'_>,
        grants: &[Grant],
        path: &Path,
        end: &End,
        is_first: bool,
    ) -> Result<(), Failure> {
        let (name, path) = (&self.name, path.display());
        let landscapes: Vec<_> = grants.iter().map(|it| &*it.landscape).collect();
        if let Some(format) = self.output {
            let values = path.to_string();
            return format.print(
                &json!({"cluster": name, "landscapes": landscapes, "valuesFile": values, "tokenExpires": end.time()}),
            );
        }
        say(format!(
            "the cluster {name} may run {}; wrote {path}, whose token {}",
            landscapes.join(", "),
            end.describe()
        ))?;
        let action = if is_first { "install the agent" } else { "give the new values to the agent" };
        say(format!("next, as an admin of that cluster, {action}:"))?;
        say(format!("  konfidence install --agent {path} --context CONTEXT"))?;
        say(format!(
            "and run `konfidence setup setup.{name}.yaml` for each application. A landscape without one needs its namespace:"
        ))?;
        for Grant { namespace, .. } in grants {
            let own = hub.cluster.store.get(&Key::<Namespace>::cluster(namespace)).await?.unwrap_or_default();
            let copied = [label::TYPE, label::LANDSCAPE, label::PROJECT].into_iter();
            let labels: Vec<_> =
                copied.filter_map(|name| Some(format!("{name}={}", own.labels().get(name)?))).collect();
            say(format!("  kubectl create namespace {namespace}"))?;
            say(format!("  kubectl label namespace {namespace} {} {}=true", labels.join(" "), label::KEEP))?;
        }
        Ok(())
    }
}

/// Returns the values without the hub: the domains that the targets need, and the hub's image and registries.
async fn values(hub: &Hub<'_>, name: &str, grants: &[Grant]) -> Result<Value, Failure> {
    let namespaces: Vec<_> = grants.iter().map(|it| &it.namespace).collect();
    let mut values = json!({"domains": {"agent": {"enabled": true, "cluster": name, "namespaces": namespaces}}});
    let ours = ListParams::default().labels("app.kubernetes.io/name=konfidence");
    let deployments =
        hub.api::<Deployment>(&hub.namespace).list(&ours).await.map_err(|error| hub.cluster.failure(error))?;
    let containers: Vec<_> =
        deployments.iter().filter_map(|it| it.spec.as_ref()?.template.spec.as_ref()?.containers.first()).collect();
    match containers.first().and_then(|it| it.image.as_deref()) {
        Some(image) if let Some((repository, digest)) = image.split_once('@') => {
            values["image"] = json!({"repository": repository, "digest": digest});
        }
        Some(image) if let Some((repository, tag)) = image.rsplit_once(':') => {
            values["image"] = json!({"repository": repository, "tag": tag});
        }
        _ => {}
    }
    let arguments = containers.iter().flat_map(|it| it.args.iter().flatten());
    let registries: Vec<_> =
        arguments.filter_map(|it| it.strip_prefix("--registry=")).flat_map(|it| it.split(',')).collect();
    for namespace in namespaces {
        for target in hub.cluster.store.list(&Query::<DeploymentTarget>::within(namespace)).await?.items {
            if target.spec.type_ == APPLICATION_TYPE {
                values["domains"]["application"] = json!({"enabled": true, "registry": registries});
            } else if target.spec.template.is_some() {
                values["domains"]["deployer"] = json!({"enabled": true});
            }
        }
    }
    // The deployer has no value of its own for them, and shares that of the domain `application`.
    if values["domains"].get("application").is_none() && !registries.is_empty() {
        values["extraArgs"] = registries.iter().map(|it| format!("--registry={it}")).collect();
    }
    Ok(values)
}

/// Opens the file for its owner alone. Its content stays until there is a new one.
fn private_file(path: &Path) -> Result<std::fs::File, Failure> {
    let opened = std::fs::OpenOptions::new().write(true).create(true).truncate(false).open(path);
    #[cfg(unix)]
    let opened = opened.and_then(|file| {
        let is_regular = file.metadata()?.is_file();
        is_regular.then(|| file.set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o600))).transpose()?;
        Ok(file)
    });
    opened.map_err(|error| {
        Failure::Other(format!("cannot write {}: {error}; name another with --values-file", path.display()))
    })
}
