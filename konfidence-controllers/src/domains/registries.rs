//! The client of OCI registries that all domains of a process share: its flags and its metric.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use konfidence_registry::{HttpRegistry, RustCrypto, Settings};
use konfidence_sdk::registry::{Cryptography, HostPattern, HostPolicy, Registry};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;

use super::Context;
use crate::metrics::Metrics;

/// Maximum number of hosts with series of their own. Users choose the hosts, so further ones count as `other`.
const MAX_HOSTS: usize = 64;

#[derive(clap::Args, Clone, Debug)]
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
}

impl Default for RegistryFlags {
    fn default() -> Self {
        Self { registries: None, plain_http: None, registry_qps: Settings::default().qps }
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
