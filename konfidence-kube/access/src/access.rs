//! Cluster configuration: kubeconfig files, context, credentials and proxy, resolved as kubectl resolves them.
//!
//! kube reads all of these too, but fails if a file of `$KUBECONFIG` is missing, compares `NO_PROXY` with the proxy
//! instead of the server, and panics on a token that cannot be sent. Here errors name the file and the entry, before
//! any request is made.

mod credentials;
mod proxy;

use std::error::Error;
use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use http::Uri;
use kube::config::{AuthInfo, Cluster, Config, ExecAuthCluster, Kubeconfig, KubeconfigError};
use kube::{Client, client::AuthError};

use crate::client;
use proxy::Proxies;

/// The user's overrides, as given by kubectl's flags.
#[derive(Clone, Debug, Default)]
pub struct Choice {
    /// The only kubeconfig that is read. Without it those of `$KUBECONFIG`, or `~/.kube/config`.
    pub kubeconfig: Option<PathBuf>,
    /// Name of the context. Without it the current one.
    pub context: Option<String>,
    /// Name of the cluster. Without it that of the context.
    pub cluster: Option<String>,
    /// Name of the user. Without it that of the context.
    pub user: Option<String>,
}

/// The resolved configuration of a cluster.
#[derive(Clone, Debug)]
pub struct Access {
    /// The configuration that [`Access::connect`] uses.
    pub config: Config,
    /// Where the configuration is from, for messages: files, cluster and user.
    origin: String,
}

/// A failure to configure a client. Each message names file, entry and remedy.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AccessError {
    /// Neither a kubeconfig nor a pod.
    #[error("no cluster found: {files} has none, and the ServiceAccount of a pod is not there: {source}")]
    NoCluster {
        /// The kubeconfig files that were looked for.
        files: String,
        /// Why the in-cluster configuration is unavailable.
        source: kube::config::InClusterError,
    },
    /// A file that cannot be used.
    #[error("{}: {source}", path.display())]
    File {
        /// Path of the kubeconfig.
        path: PathBuf,
        /// The error of reading or parsing it.
        source: Box<dyn Error + Send + Sync>,
    },
    /// The files lead to no cluster.
    #[error("{files}: {why}")]
    Context {
        /// The kubeconfig files that were read.
        files: String,
        /// What is missing.
        why: String,
    },
    /// An entry of a cluster or user that cannot be used.
    #[error("{origin}: {why}; correct the entry")]
    Entry {
        /// Files and entry.
        origin: String,
        /// What is wrong with it.
        why: String,
    },
    /// A proxy of the environment that cannot be used.
    #[error("{0}")]
    Proxy(String),
    /// A client certificate or its key that TLS cannot use.
    #[error("{origin}: {why}")]
    Certificate {
        /// Files, cluster and user.
        origin: String,
        /// What is wrong with it, and the remedy.
        why: String,
    },
    /// TLS or the authentication cannot be set up.
    #[error("{origin}: {source}{remedy}")]
    Client {
        /// Files, cluster and user.
        origin: String,
        /// The error of building the client.
        source: Box<kube::Error>,
        /// What can be done about it, if that is known.
        remedy: String,
    },
}

impl Access {
    /// Finds the cluster of `choice`: in kubeconfig files, else by the service account of the pod.
    ///
    /// # Errors
    /// [`AccessError`]; nothing was sent.
    pub fn find(choice: &Choice) -> Result<Self, AccessError> {
        let (files, kubeconfig) = match &choice.kubeconfig {
            Some(path) => (vec![path.clone()], read(path)?),
            None => read_present(files_of_environment())?,
        };
        let proxies = Proxies::of_environment();
        let is_empty = kubeconfig.current_context.is_none() && kubeconfig.contexts.is_empty();
        let is_open = [&choice.context, &choice.cluster, &choice.user].iter().all(|chosen| chosen.is_none());
        if is_empty && kubeconfig.clusters.is_empty() && is_open && choice.kubeconfig.is_none() {
            let files = list(&files);
            let mut config = Config::incluster().map_err(|source| AccessError::NoCluster { files, source })?;
            let proxy = proxies.of(&config.cluster_url).map_err(AccessError::Proxy)?;
            set_proxy(&mut config, proxy);
            return Ok(Self { config, origin: "the ServiceAccount of the pod".into() });
        }
        select(&list(&files), kubeconfig, choice, &proxies)
    }

    /// Returns the configuration of a server that requires no credentials.
    ///
    /// # Errors
    /// [`AccessError::Proxy`].
    pub fn to_server(url: Uri) -> Result<Self, AccessError> {
        let origin = url.to_string();
        let mut config = Config::new(url);
        let proxy = Proxies::of_environment().of(&config.cluster_url).map_err(AccessError::Proxy)?;
        set_proxy(&mut config, proxy);
        Ok(Self { config, origin })
    }

    /// Returns the client of `program`, built by [`client::connect_as`].
    ///
    /// # Errors
    /// [`AccessError::Client`], or [`AccessError::Certificate`].
    pub fn connect(self, program: &str) -> Result<Client, AccessError> {
        let Self { config, origin } = self;
        let plugin = config.auth_info.exec.as_ref().and_then(|exec| exec.command.clone());
        client::connect_as(program, config).map_err(|source| {
            if let Some(why) = credentials::unsupported(&source) {
                return AccessError::Certificate { origin, why: why.to_owned() };
            }
            let remedy = match (&source, plugin) {
                (kube::Error::Auth(AuthError::AuthExecStart(_)), Some(plugin)) => {
                    format!(" ({plugin}); install the exec plugin, or correct its command")
                }
                _ => String::new(),
            };
            AccessError::Client { origin, source: Box::new(source), remedy }
        })
    }
}

/// Returns the files of `$KUBECONFIG`, or else the one in the home directory.
fn files_of_environment() -> Vec<PathBuf> {
    let variable = std::env::var_os("KUBECONFIG").unwrap_or_default();
    let files: Vec<PathBuf> = std::env::split_paths(&variable).filter(|path| !path.as_os_str().is_empty()).collect();
    if files.is_empty() {
        return std::env::home_dir().map(|home| home.join(".kube/config")).into_iter().collect();
    }
    files
}

/// Merges the files that exist; of two entries of a name the first counts. Returns the files too.
fn read_present(files: Vec<PathBuf>) -> Result<(Vec<PathBuf>, Kubeconfig), AccessError> {
    let (mut merged, mut present) = (Kubeconfig::default(), Vec::new());
    for path in &files {
        let next = match read(path) {
            Ok(next) => next,
            Err(AccessError::File { source, .. }) if is_absent(&*source) => continue,
            Err(error) => return Err(error),
        };
        merged = merged.merge(next).map_err(|error| unusable(path, error))?;
        present.push(path.clone());
    }
    Ok((if present.is_empty() { files } else { present }, merged))
}

fn read(path: &Path) -> Result<Kubeconfig, AccessError> {
    let mut kubeconfig = Kubeconfig::read_from(path).map_err(|error| unusable(path, error))?;
    // An empty one does not hide that of the next file.
    kubeconfig.current_context.take_if(|name| name.is_empty());
    Ok(kubeconfig)
}

fn unusable(path: &Path, error: KubeconfigError) -> AccessError {
    let source = match error {
        // The error of kube would name the path again.
        KubeconfigError::ReadConfig(error, _) => error.into(),
        error => error.into(),
    };
    AccessError::File { path: path.to_owned(), source }
}

fn is_absent(error: &(dyn Error + Send + Sync + 'static)) -> bool {
    error.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == ErrorKind::NotFound)
}

fn list(files: &[PathBuf]) -> String {
    let files: Vec<String> = files.iter().map(|path| path.display().to_string()).collect();
    if files.is_empty() { "no kubeconfig".into() } else { format!("kubeconfig {}", files.join(":")) }
}

/// Takes context, cluster and user out of the merged files.
fn select(files: &str, kubeconfig: Kubeconfig, choice: &Choice, proxies: &Proxies) -> Result<Access, AccessError> {
    let absent = |why: String| AccessError::Context { files: files.to_owned(), why };
    let name = choice.context.as_ref().or(kubeconfig.current_context.as_ref());
    let name = name.ok_or_else(|| absent("it has no current-context: set one, or name a context".into()))?;
    let context = kubeconfig.contexts.iter().find(|context| context.name == *name);
    let context = context.and_then(|named| named.context.clone()).ok_or_else(|| {
        let names: Vec<&str> = kubeconfig.contexts.iter().map(|context| context.name.as_str()).collect();
        absent(format!(
            "there is no context {name:?}, only [{}]: correct the name or current-context",
            names.join(", ")
        ))
    })?;

    let cluster_name = choice.cluster.as_ref().unwrap_or(&context.cluster);
    let cluster = kubeconfig.clusters.into_iter().find(|cluster| cluster.name == *cluster_name);
    let cluster = cluster.and_then(|named| named.cluster).ok_or_else(|| {
        absent(format!(
            "context {name:?} leads to cluster {cluster_name:?}, which is not there: add it or correct the name"
        ))
    })?;
    let user_name = choice.user.as_ref().or(context.user.as_ref());
    let user = kubeconfig.auth_infos.into_iter().find(|user| user_name.is_some_and(|name| user.name == *name));
    let user = match (user.and_then(|named| named.auth_info), &choice.user) {
        (Some(user), _) => user,
        // As kubectl: a context whose user is not there is one without credentials.
        (None, None) => AuthInfo::default(),
        (None, Some(name)) => return Err(absent(format!("there is no user {name:?}: correct the name"))),
    };

    let of_cluster = |why: String| AccessError::Entry { origin: format!("{files}, cluster {cluster_name:?}"), why };
    let mut config = to_cluster(&cluster, proxies).map_err(of_cluster)?;
    let user_name = user_name.cloned().unwrap_or_default();
    let of_user = |why: String| AccessError::Entry { origin: format!("{files}, user {user_name:?}"), why };
    config.auth_info = credentials::checked(user).map_err(of_user)?;
    if let Some(exec) = config.auth_info.exec.as_mut().filter(|exec| exec.provide_cluster_info) {
        exec.cluster = Some(ExecAuthCluster::try_from(&cluster).map_err(|error| of_cluster(error.to_string()))?);
    }
    if let Some(namespace) = context.namespace.filter(|namespace| !namespace.is_empty()) {
        config.default_namespace = namespace;
    }
    let origin = format!("{files}, cluster {cluster_name:?}, user {user_name:?}");
    Ok(Access { config, origin })
}

/// Sets the proxy of a configuration.
fn set_proxy(config: &mut Config, proxy: Option<Uri>) {
    config.proxy_url = proxy;
    let mut parts = config.cluster_url.clone().into_parts();
    let without_port = parts.authority.as_ref().filter(|authority| authority.port().is_none());
    // The tunnel takes a server without a port for one at 443, whatever its scheme.
    if let (Some(_), Some("http"), Some(host)) = (&config.proxy_url, config.cluster_url.scheme_str(), without_port) {
        parts.authority = format!("{host}:80").parse().ok();
        if let Ok(url) = Uri::from_parts(parts) {
            config.cluster_url = url;
        }
    }
}

/// Returns the configuration of a cluster, without credentials.
fn to_cluster(cluster: &Cluster, proxies: &Proxies) -> Result<Config, String> {
    let server = cluster.server.as_deref().filter(|server| !server.is_empty());
    let server = server.ok_or("it has no server, which is https://HOST:PORT")?;
    let url: Uri = server.parse().map_err(|error| format!("server {server:?}: {error}"))?;
    if !matches!(url.scheme_str(), Some("http" | "https")) || url.authority().is_none() {
        return Err(format!("server {server:?} is not of the form https://HOST:PORT"));
    }
    let field = |field: &str, error: &dyn Display| format!("{field}: {error}");
    let own_proxy = cluster.proxy_url.as_deref().filter(|proxy| !proxy.is_empty());
    let proxy = match own_proxy {
        // `NO_PROXY` is about the proxies of the environment.
        Some(proxy) => Some(proxy::parse(proxy).map_err(|error| field("proxy-url", &error))?),
        None => proxies.of(&url)?,
    };
    let authority =
        credentials::load(cluster.certificate_authority_data.as_deref(), cluster.certificate_authority.as_deref())
            .and_then(|pem| pem.map(|pem| credentials::certificates(&pem)).transpose())
            .map_err(|error| field("certificate-authority", &error))?;

    let mut config = Config::new(url);
    set_proxy(&mut config, proxy);
    config.root_cert = authority;
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.disable_compression = cluster.disable_compression.unwrap_or_default();
    config.tls_server_name = cluster.tls_server_name.clone().filter(|name| !name.is_empty());
    Ok(config)
}

#[cfg(test)]
mod tests;
