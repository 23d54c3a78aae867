//! The client of OCI registries that all domains of a process share: its flags and its metric.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use konfidence_registry::{CloudProvider, HttpRegistry, RustCrypto, Settings};
use konfidence_sdk_core::registry::{Cryptography, HostPattern, HostPolicy, Keyring, Prefix, Registry, SharedLogin};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use super::Context;
use crate::metrics::Metrics;

/// Maximum number of hosts with series of their own. Users choose the hosts, so further ones count as `other`.
const MAX_HOSTS: usize = 64;

#[derive(clap::Args, Clone, Debug)]
#[command(group = clap::ArgGroup::new("registry_login").multiple(true))]
pub(super) struct RegistryFlags {
    /// Registries: the hosts that objects may name, such as registry.example.com or *.example.com [default: all]
    #[arg(long, env = "KONFIDENCE_REGISTRIES", value_name = "HOSTS", value_delimiter = ',')]
    registries: Option<Vec<HostPattern>>,
    /// Registries: the hosts for which a reference may say http:// [default: localhost, loopback addresses, *.svc,
    /// *.svc.cluster.local]
    #[arg(long, env = "KONFIDENCE_PLAIN_HTTP", value_name = "HOSTS", value_delimiter = ',')]
    plain_http: Option<Vec<HostPattern>>,
    /// Registries: requests per second to one host, with bursts of twice that
    #[arg(long, env = "KONFIDENCE_REGISTRY_QPS", value_name = "NUMBER", default_value_t = Settings::default().qps)]
    registry_qps: NonZeroU32,
    /// Registries: where the deployer and the console may read vectors, such as registry.example.com/{project}
    /// [default: nowhere; the registry of konfidence dev]
    #[arg(long, env = "KONFIDENCE_REGISTRY", value_name = "PREFIXES", value_delimiter = ',')]
    registry: Vec<Prefix>,
    /// Registries: where templates and pipelines may pull with the credentials of --registry-config or
    /// --registry-provider, such as registry.example.com/{project} or bakery=registry.example.com/base [default: nowhere]
    #[arg(
        long,
        env = "KONFIDENCE_REGISTRY_PULL",
        value_name = "PREFIXES",
        value_delimiter = ',',
        requires = "registry_login"
    )]
    registry_pull: Vec<Prefix>,
    /// Registries: where they may also push with those credentials [default: nowhere]
    #[arg(
        long,
        env = "KONFIDENCE_REGISTRY_PUSH",
        value_name = "PREFIXES",
        value_delimiter = ',',
        requires = "registry_login"
    )]
    registry_push: Vec<Prefix>,
    /// Registries: a Docker config.json with the credentials or credential helpers for --registry, --registry-pull and
    /// --registry-push
    #[arg(long, env = "KONFIDENCE_REGISTRY_CONFIG", value_name = "PATH", value_parser = docker_config, group = "registry_login")]
    registry_config: Option<PathBuf>,
    /// Registries: the cloud whose workload identity logs in for those three, where that file has no credentials: aws, gcp or
    /// azure
    #[arg(long, env = "KONFIDENCE_REGISTRY_PROVIDER", value_name = "CLOUD", group = "registry_login")]
    registry_provider: Option<CloudProvider>,
    /// Registries: a PEM file with the certificates to trust for those three, besides the system's
    #[arg(long, env = "KONFIDENCE_REGISTRY_CA_FILE", value_name = "PATH", value_parser = certificates)]
    registry_ca_file: Option<PathBuf>,
}

impl Default for RegistryFlags {
    fn default() -> Self {
        Self {
            registries: None,
            plain_http: None,
            registry_qps: Settings::default().qps,
            registry: Vec::new(),
            registry_pull: Vec::new(),
            registry_push: Vec::new(),
            registry_config: None,
            registry_provider: None,
            registry_ca_file: None,
        }
    }
}

/// The flags, and the client once a domain has asked for it.
#[derive(Default)]
pub(crate) struct Registries {
    flags: RegistryFlags,
    client: OnceLock<Arc<HttpRegistry>>,
}

impl Registries {
    pub(super) fn new(flags: RegistryFlags) -> Self {
        Self { flags, client: OnceLock::new() }
    }
}

impl Context {
    /// Returns the client of OCI registries. All domains get the same, so that they share the limits of each host.
    pub fn registry(&self) -> Arc<dyn Registry> {
        let client = self.registries.client.get_or_init(|| {
            let mut settings = Settings::default();
            settings.qps = self.registries.flags.registry_qps;
            Arc::new(HttpRegistry::new(settings).observed_by(count_requests(&self.metrics)))
        });
        client.clone()
    }

    /// Returns what signs and verifies.
    pub fn cryptography(&self) -> Arc<dyn Cryptography> {
        Arc::new(RustCrypto)
    }

    /// Returns the values of `--registries` and `--plain-http`. A domain checks each reference against them.
    pub fn hosts(&self) -> HostPolicy {
        let RegistryFlags { registries, plain_http, .. } = self.registries.flags.clone();
        let policy = registries.into_iter().fold(HostPolicy::default(), HostPolicy::with_registries);
        plain_http.into_iter().fold(policy, HostPolicy::with_plain_http)
    }

    /// Returns the values of `--registry`, or without any the embedded registry.
    pub fn prefixes(&self) -> Vec<Prefix> {
        match &*self.registries.flags.registry {
            [] => self.embedded_registry.iter().filter_map(|host| host.parse().ok()).collect(),
            prefixes => prefixes.to_vec(),
        }
    }

    /// Returns the logins of the process with the values of `--registry-pull` and `--registry-push`.
    pub(super) fn shared_login(&self) -> SharedLogin {
        let (context, flags) = (self.clone(), &self.registries.flags);
        SharedLogin::new(move || context.keyring(""), flags.registry_pull.clone(), flags.registry_push.clone())
    }

    /// Reads the logins of `--registry-config` and `--registry-provider` and the certificates of `--registry-ca-file`, for
    /// requests on behalf of `namespace`. Call it for each use, since a mounted Secret changes.
    ///
    /// # Errors
    /// A message if a file can no longer be read.
    pub fn keyring(&self, namespace: &str) -> Result<Keyring, String> {
        let mut keyring = Keyring::of_namespace(namespace);
        if let Some(path) = &self.registries.flags.registry_config {
            add_logins(&mut keyring, path)
                .map_err(|why| format!("the file of --registry-config is unusable: {why}"))?;
        }
        if let Some(provider) = self.registries.flags.registry_provider {
            provider.add_to(&mut keyring).map_err(|error| format!("--registry-provider is unusable: {}", error.why))?;
        }
        if let Some(path) = &self.registries.flags.registry_ca_file {
            add_roots(&mut keyring, path)
                .map_err(|why| format!("the file of --registry-ca-file is unusable: {why}"))?;
        }
        Ok(keyring)
    }
}

fn add_logins(keyring: &mut Keyring, path: &Path) -> Result<(), String> {
    let json = std::fs::read(path).map_err(|error| error.to_string())?;
    keyring.add_trusted_docker_config(&json).map_err(|error| error.why)
}

/// Accepts a file with logins, so that a wrong one is noticed at the start and not with the next vector.
fn docker_config(path: &str) -> Result<PathBuf, String> {
    add_logins(&mut Keyring::default(), Path::new(path)).map(|()| path.into())
}

fn add_roots(keyring: &mut Keyring, path: &Path) -> Result<(), String> {
    let pem = std::fs::read(path).map_err(|error| error.to_string())?;
    keyring.add_roots("", &pem).map_err(|_| "it is not a list of certificates in PEM".to_owned())
}

/// Accepts a file with certificates.
fn certificates(path: &str) -> Result<PathBuf, String> {
    add_roots(&mut Keyring::default(), Path::new(path)).map(|()| path.into())
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    host: String,
    result: &'static str,
}

fn count_requests(metrics: &Metrics) -> impl Fn(&str, &'static str) + use<> {
    let requests = Family::<RequestLabels, Counter>::default();
    metrics.registry.add(|all| all.register("registry_requests", "Requests to OCI registries", requests.clone()));
    let hosts = Mutex::new(BTreeSet::new());
    move |host, result| {
        let mut hosts = hosts.lock().unwrap_or_else(PoisonError::into_inner);
        if hosts.len() < MAX_HOSTS {
            hosts.insert(host.to_owned());
        }
        let host = if hosts.contains(host) { host } else { "other" }.to_owned();
        requests.get_or_create(&RequestLabels { host, result }).inc();
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args, Command, FromArgMatches};

    use super::*;

    /// A3, A61
    #[test]
    fn the_flags_limit_hosts_and_plain_http() {
        let line = ["controllers", "--registries", "*.example.com,mirror:5000", "--plain-http", "mirror"];
        let matches = RegistryFlags::augment_args(Command::new("c")).get_matches_from(line);
        let registries = Arc::new(Registries::new(RegistryFlags::from_arg_matches(&matches).unwrap()));
        let hosts = Context { registries, ..Context::default() }.hosts();
        let admits = |reference: &str| hosts.admit(&reference.parse().unwrap()).is_ok();
        assert!(admits("eu.example.com/web") && admits("http://mirror:5000/web"));
        assert!(!admits("example.org/web") && !admits("http://eu.example.com/web") && !admits("mirror:5001/web"));
    }

    /// R89
    #[test]
    fn prefixes_and_logins_come_from_the_flags() {
        use konfidence_sdk::registry::Logins;

        let context = |line: &[&str]| {
            let matches =
                RegistryFlags::augment_args(Command::new("c")).try_get_matches_from([&["c"], line].concat())?;
            let registries = Arc::new(Registries::new(RegistryFlags::from_arg_matches(&matches)?));
            Ok::<_, clap::Error>(Context {
                registries,
                embedded_registry: Some("127.0.0.1:5000".into()),
                ..Context::default()
            })
        };
        assert_eq!(context(&[]).unwrap().prefixes()[0].to_string(), "127.0.0.1:5000");
        let file = tempfile::NamedTempFile::new().unwrap();
        let line = ["--registry", "a.example/{project}/", "--registry-config", file.path().to_str().unwrap()];
        assert!(context(&line).is_err() && context(&["--registry", "https://a.example"]).is_err());

        let trusting = ["--registry-ca-file", line[3]];
        assert!(context(&trusting).is_err());
        std::fs::write(&file, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n").unwrap();
        let keyring = context(&trusting).unwrap().keyring("eu").unwrap();
        assert_eq!(keyring.access(&"a.example/menu".parse().unwrap(), false).roots.len(), 1);

        std::fs::write(&file, r#"{"auths": {"a.example": {"username": "anna", "password": "rye"}}}"#).unwrap();
        let (context, repository) = (context(&line).unwrap(), "a.example/bakery/menu".parse().unwrap());
        assert_eq!(context.prefixes().iter().map(|it| it.admits(&repository, "bakery")).collect::<Vec<_>>(), [true]);
        assert!(context.keyring("eu").unwrap().access(&repository, false).credential.is_some());
        drop(file);
        assert!(context.keyring("eu").unwrap_err().contains("--registry-config"));
    }

    /// A116
    #[test]
    fn a_cloud_identity_obeys_prefixes_and_yields_to_secrets() {
        use konfidence_sdk::registry::{Credential, Logins};

        let parse = |line: &[&str]| RegistryFlags::augment_args(Command::new("c")).try_get_matches_from(line);
        let line = ["c", "--registry-pull=a.azurecr.io/{project},a.example", "--registry-provider=azure"];
        assert!(parse(&line[..2]).is_err());
        let registries = Arc::new(Registries::new(RegistryFlags::from_arg_matches(&parse(&line).unwrap()).unwrap()));
        let mut keyring = Context { registries, ..Context::default() }.shared_login().keyring("bakery");
        let login = |keyring: &Keyring, name: &str| keyring.access(&name.parse().unwrap(), false).credential;
        assert!(matches!(login(&keyring, "a.azurecr.io/bakery/menu"), Some(Credential::Helper { .. })));
        assert!(login(&keyring, "a.azurecr.io/mill/menu").or(login(&keyring, "a.example/menu")).is_none());
        keyring.add_docker_config("own", br#"{"auths": {"*.azurecr.io": {"password": "rye"}}}"#).unwrap();
        assert!(matches!(login(&keyring, "a.azurecr.io/bakery/menu"), Some(Credential::Password { .. })));
    }

    #[test]
    fn hosts_beyond_the_limit_count_as_other() {
        let metrics = Metrics::default();
        let count = count_requests(&metrics);
        (0..MAX_HOSTS + 2).chain([0]).for_each(|number| count(&format!("host-{number}"), "ok"));
        let mut text = String::new();
        metrics.registry.add(|all| prometheus_client::encoding::text::encode(&mut text, all)).unwrap();
        for host in ["host-0", "other"] {
            assert!(
                text.contains(&format!("konfidence_registry_requests_total{{host=\"{host}\",result=\"ok\"}} 2")),
                "{text}"
            );
        }
    }
}
