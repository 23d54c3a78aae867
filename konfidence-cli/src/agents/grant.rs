//! `konfidence cluster grant`: read access to another cluster, for a project in git.

use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use clap::{Args, ValueHint};
use http::Uri;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_sdk_application::config::FILE;
use konfidence_sdk_core::clock::parse_duration;
use konfidence_types::GoDuration;
use kube::api::{Patch, PatchParams};
use kube::{Api, Config};
use serde_json::{Value, json};

use super::cluster_name;
use super::credentials::{End, MIN_LIFETIME, Token, ca_of, is_loopback};
use crate::admin::apply_value;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::{git, name};

/// The namespace of the ServiceAccounts in the other cluster. It is not that of an installation, whose removal would revoke them.
const ACCOUNT_NAMESPACE: &str = "konfidence-access";
const DEFAULT_INSTALLATION: &str = "konfidence-system";
const OWN_CLUSTER: &str = "in-cluster";

/// For promotion through git: give a project read access to another cluster
///
/// Konfidence needs this access to see which versions run in that cluster, and nothing of Konfidence has to run there.
/// The command creates a ServiceAccount in the other cluster that may list and watch pods, workloads, and the objects
/// of Argo CD and Flux, but not Secrets. It then stores a kubeconfig with the ServiceAccount's token in the cluster
/// where Konfidence runs, which you choose with --context.
///
/// To renew the token, run the command again with the same options. Earlier tokens stay valid until they expire, or
/// until you delete the ServiceAccount.
#[derive(Args)]
pub(super) struct Grant {
    /// The name of the other cluster, as written in a stage's `cluster` key in konfidence.yaml
    #[arg(value_parser = other_cluster)]
    name: String,

    /// The kubeconfig context with which you are an admin of the other cluster. The command uses it to create the
    /// ServiceAccount there
    #[arg(long, value_name = "NAME", value_parser = name::text)]
    from_context: String,

    /// The kubeconfig file that contains the context of --from-context [default: the same file as for --context]
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    from_kubeconfig: Option<PathBuf>,

    /// The URL at which Konfidence's controllers can reach the other cluster's API server [default: the server URL in
    /// the context of --from-context]
    #[arg(long, value_name = "URL", value_parser = server_url)]
    cluster_url: Option<String>,

    /// How long the ServiceAccount's token is valid. Where the API server does not allow a year, as on EKS and GKE,
    /// the default gives a token that does not expire
    #[arg(long, value_name = "DURATION", default_value = "8760h", value_parser = parse_duration)]
    duration: GoDuration,

    /// Also allow the controllers to patch any Argo CD Application and Flux HelmRelease in the other cluster, so that
    /// they can trigger a refresh. The access is then no longer read-only
    #[arg(long)]
    allow_refresh: bool,

    /// The project that gets the access. With this option, the command does not read konfidence.yaml, whose key
    /// `installation` names Konfidence's namespace, and assumes that Konfidence is installed in konfidence-system
    /// [default: the project and the installation in the current folder's konfidence.yaml]
    #[arg(long, value_name = "NAME", value_parser = name::namespace)]
    project: Option<String>,

    /// Print the result as JSON or YAML
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

/// A project, and the Secret with its credentials.
struct Grantee {
    project: String,
    /// The namespace of the installation.
    namespace: String,
    secret: String,
}

fn other_cluster(text: &str) -> Result<String, String> {
    if text == OWN_CLUSTER {
        return Err("it means the cluster of the controllers, which needs no grant: choose another name".into());
    }
    cluster_name(text)
}

fn server_url(text: &str) -> Result<String, String> {
    let is_https = text.parse::<Uri>().is_ok_and(|url| url.scheme_str() == Some("https") && url.host().is_some());
    if !is_https || text.contains('@') {
        return Err("a URL with TLS and without a user is expected, such as https://dev.example:6443".into());
    }
    Ok(text.trim_end_matches('/').to_owned())
}

impl Grant {
    /// Runs the command. It changes the other cluster only if the kubeconfig can be stored.
    pub(super) async fn run(self) -> Result<(), Failure> {
        if self.duration < MIN_LIFETIME {
            return Err(Failure::Usage(format!("--duration is too short: write at least {MIN_LIFETIME}")));
        }
        let grantee = self.grantee()?;
        let admin = ClusterArgs {
            kubeconfig: self.from_kubeconfig.clone().or_else(|| self.cluster.kubeconfig.clone()),
            context: Some(self.from_context.clone()),
            ..ClusterArgs::default()
        };
        let in_other = |failure: Failure| failure.within(|why| format!("--from-context {}: {why}", self.from_context));
        let config = admin.access().map_err(in_other)?.config;
        let url = self.address(&config)?;
        let home = self.cluster.connect().await?;
        require_installation(&home, &grantee.namespace).await?;
        self.store(&home, &grantee, "", &self.applying().dry_run()).await?;

        let other = admin.connect().await.map_err(in_other)?;
        let token = self.issue(&other, &grantee.project).await.map_err(in_other)?;
        let text = kubeconfig(&self.name, &url, &config, &token.secret).to_string();
        self.store(&home, &grantee, &text, &self.applying()).await?;
        self.report(&grantee, &url, &token)
    }

    fn grantee(&self) -> Result<Grantee, Failure> {
        if let Some(project) = &self.project {
            let secret = format!("git-{project}");
            return Ok(Grantee { project: project.clone(), namespace: DEFAULT_INSTALLATION.into(), secret });
        }
        let project = match git::apps::in_file(Path::new(FILE))? {
            Some(apps) => {
                let mut settings = apps.environments.iter().flat_map(|stage| &stage.target.app);
                if !settings.any(|app| app.clusters.contains(&self.name)) {
                    return Err(Failure::Usage(format!(
                        "no stage in {FILE} has `cluster: {}`: add that first, or correct the name",
                        self.name
                    )));
                }
                Some(apps.project)
            }
            None => git::project_in(Path::new(FILE))?,
        };
        let project = project.ok_or_else(|| {
            Failure::Usage(format!(
                "this folder has no {FILE} of a project in git: run this beside one, or add --project"
            ))
        })?;
        Ok(Grantee { secret: project.secret(), project: project.name, namespace: project.installation.0 })
    }

    /// Returns the URL for the controllers, and warns if they are unlikely to reach it.
    fn address(&self, config: &Config) -> Result<String, Failure> {
        let context = &self.from_context;
        if config.accept_invalid_certs {
            return Err(Failure::Refused(format!(
                "the context {context} has insecure-skip-tls-verify, so the token could be sent to any server: give its \
                 cluster a certificate-authority instead; nothing was changed"
            )));
        }
        let url = self.cluster_url.clone().unwrap_or_else(|| config.cluster_url.to_string());
        let url = server_url(&url).map_err(|why| {
            Failure::Usage(format!(
                "the server of the context {context} is unusable: {why}; name one with --cluster-url"
            ))
        })?;
        if is_loopback(&url) {
            complain(format!(
                "warning: {url} is a loopback address, which the controllers' pods cannot reach: name another with --cluster-url"
            ));
        } else if config.proxy_url.is_some() && self.cluster_url.is_none() {
            complain(format!("warning: you reach {url} through a proxy, which the stored kubeconfig does not name"));
        }
        Ok(url)
    }

    /// Applies the project's ServiceAccount and its permissions in the `other` cluster, and returns a new token.
    async fn issue(&self, other: &Cluster, project: &str) -> Result<Token, Failure> {
        for object in objects(project, self.allow_refresh) {
            apply_value(other, &object).await?;
        }
        let requested = Token::request(other, ACCOUNT_NAMESPACE, project, self.duration.as_signed_duration()).await;
        requested.map_err(|failure| {
            failure.within(|why| {
                format!("the ServiceAccount {ACCOUNT_NAMESPACE}/{project} got no token: {why}; correct that, and run this again")
            })
        })
    }

    fn key(&self) -> String {
        format!("cluster.{}", self.name)
    }

    /// Applies with a field manager for each cluster, because a shared one would remove the keys of the other clusters.
    fn applying(&self) -> PatchParams {
        PatchParams::apply(&format!("konfidence-grant-{}", self.name)).force()
    }

    /// Writes this cluster's key of the project's Secret, which is created if it is missing.
    async fn store(&self, home: &Cluster, grantee: &Grantee, text: &str, params: &PatchParams) -> Result<(), Failure> {
        let Grantee { namespace, secret, .. } = grantee;
        let data = json!({self.key(): BASE64_STANDARD.encode(text)});
        let object = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": secret}, "data": data});
        let secrets = Api::<Secret>::namespaced(home.client.clone(), namespace);
        secrets.patch(secret, params, &Patch::Apply(object)).await.map(drop).map_err(|error| {
            home.failure(error).within(|why| {
                format!("cannot write the Secret {namespace}/{secret}: {why}; correct that, and run this again")
            })
        })
    }

    fn report(&self, grantee: &Grantee, url: &str, token: &Token) -> Result<(), Failure> {
        let Grantee { project, namespace, secret } = grantee;
        let name = &self.name;
        if let End::Early(expires) = token.end {
            complain(format!(
                "warning: the API server of {name} limits the lifetime of tokens, so this one expires early, at {expires:.0}"
            ));
        }
        if self.allow_refresh {
            complain(format!(
                "warning: the access is no longer read-only: the token can change every Application and HelmRelease in {name}, \
                 and so deploy whatever Argo CD or Flux may; run this without --allow-refresh to take that back"
            ));
        }
        if let Some(format) = self.output {
            return format.print(&json!({
                "cluster": name,
                "project": project,
                "server": url,
                "serviceAccount": format!("{ACCOUNT_NAMESPACE}/{project}"),
                "secret": format!("{namespace}/{secret}"),
                "key": self.key(),
                "readOnly": !self.allow_refresh,
                "tokenExpires": token.end.time(),
            }));
        }
        let access = if self.allow_refresh { "read and patch" } else { "read-only" };
        say(format!(
            "the project {project} has {access} access to the cluster {name} at {url}, as the ServiceAccount {ACCOUNT_NAMESPACE}/{project}"
        ))?;
        say(format!("stored its kubeconfig as {} in the Secret {namespace}/{secret}", self.key()))?;
        let remedy = if token.end.time().is_some() { ": run this again before then" } else { " in that cluster" };
        say(format!("the token {}{remedy}", token.end.describe()))
    }
}

async fn require_installation(home: &Cluster, namespace: &str) -> Result<(), Failure> {
    let found = Api::<Namespace>::all(home.client.clone()).get_opt(namespace).await;
    found.map_err(|error| home.failure(error))?.map(drop).ok_or_else(|| {
        Failure::NotFound(format!(
            "the namespace {namespace} does not exist: name the cluster where Konfidence runs with --context, or run \
             `konfidence install --git` first; nothing was changed"
        ))
    })
}

/// Returns the objects of a project in the other cluster, in the order in which they are applied.
fn objects(project: &str, may_refresh: bool) -> [Value; 4] {
    let read = json!(["list", "watch"]);
    let refresh = if may_refresh { json!(["list", "watch", "patch"]) } else { read.clone() };
    let rules = json!([
        {"apiGroups": [""], "resources": ["pods"], "verbs": read},
        {"apiGroups": ["apps"], "resources": ["daemonsets", "deployments", "statefulsets"], "verbs": read},
        {"apiGroups": ["batch"], "resources": ["cronjobs", "jobs"], "verbs": read},
        {"apiGroups": ["argoproj.io"], "resources": ["rollouts"], "verbs": read},
        {"apiGroups": ["flagger.app"], "resources": ["canaries"], "verbs": read},
        {"apiGroups": ["argoproj.io"], "resources": ["applications"], "verbs": refresh},
        {"apiGroups": ["helm.toolkit.fluxcd.io"], "resources": ["helmreleases"], "verbs": refresh},
        {"apiGroups": ["kustomize.toolkit.fluxcd.io"], "resources": ["kustomizations"], "verbs": read},
        {"apiGroups": ["source.toolkit.fluxcd.io"], "resources": ["gitrepositories"], "verbs": read},
        {"apiGroups": ["source.extensions.fluxcd.io"], "resources": ["artifactgenerators"], "verbs": ["list"]},
    ]);
    let role = format!("{ACCOUNT_NAMESPACE}-{project}");
    let rbac = "rbac.authorization.k8s.io/v1";
    [
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": ACCOUNT_NAMESPACE}}),
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"namespace": ACCOUNT_NAMESPACE, "name": project}}),
        json!({"apiVersion": rbac, "kind": "ClusterRole", "metadata": {"name": role}, "rules": rules}),
        json!({
            "apiVersion": rbac,
            "kind": "ClusterRoleBinding",
            "metadata": {"name": role},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
            "subjects": [{"kind": "ServiceAccount", "namespace": ACCOUNT_NAMESPACE, "name": project}],
        }),
    ]
}

/// Returns a self-contained kubeconfig. It takes only the CA and the TLS server name from the admin's `config`.
fn kubeconfig(name: &str, url: &str, config: &Config, token: &str) -> Value {
    let mut cluster = json!({"server": url});
    let ca = ca_of(config);
    if !ca.is_empty() {
        cluster["certificate-authority-data"] = BASE64_STANDARD.encode(ca).into();
    }
    if let Some(server_name) = &config.tls_server_name {
        cluster["tls-server-name"] = server_name.as_str().into();
    }
    json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": name, "cluster": cluster}],
        "users": [{"name": name, "user": {"token": token}}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
        "current-context": name,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kubeconfig_takes_only_tls_settings_from_the_admin() {
        let mut admin = Config::new(Uri::from_static("https://tunnel.example"));
        admin.root_cert = Some(vec![b"abc".to_vec()]);
        admin.tls_server_name = Some("kubernetes".into());
        admin.proxy_url = Some(Uri::from_static("http://proxy.example"));
        admin.auth_info.token_file = Some("admin.token".into());

        let stored = kubeconfig("dev", "https://dev.example", &admin, "issued");
        let ca = BASE64_STANDARD.encode("-----BEGIN CERTIFICATE-----\nYWJj\n-----END CERTIFICATE-----\n");
        assert_eq!(
            stored["clusters"][0]["cluster"],
            json!({"server": "https://dev.example", "certificate-authority-data": ca, "tls-server-name": "kubernetes"})
        );
        assert_eq!(stored["users"][0]["user"], json!({"token": "issued"}));
    }
}
