//! `konfidence pipeline history`: the deployments of a stage, and their signed records (K92, K77).

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, ValueHint};
use konfidence_registry::{HttpRegistry, RustCrypto};
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_sdk::text::OneLine;
use konfidence_sdk_core::registry::{
    Cryptography, HostPattern, Location, Logins, PublicKey, RegistryError, Repository,
};
use konfidence_sdk_pipeline::{
    self as pipeline, DEFAULT_REGISTRY, Deployment, History, KITCHEN, PipelineSettings, RecordCheck, RecordKind,
    RecordState, Refusal, Verifier,
};
use konfidence_types::Time;
use konfidence_types::pipeline::{Kitchen, Registry, Scheme};

use super::{Common, short};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{columns, complain};
use crate::logins::{UserLogins, read_pem};
use crate::name;

/// List the deployments of a stage, newest first, and verify their signed records
///
/// The registry is read with the credentials of `docker login`. The exit code is 3 if a record is missing or invalid.
#[derive(Args)]
pub(super) struct HistoryArgs {
    /// Name of the Order
    #[arg(value_parser = name::order)]
    order: String,

    /// Read each promotion and deployment record from the registry, and check its signature
    #[arg(long)]
    verify: bool,

    /// Follow the records of what is deployed through the upstream stages, with the registry alone
    #[arg(long)]
    chain: bool,

    /// Verify with the public keys in this PEM file; may be repeated [default: those of the Kitchen]
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    key: Vec<PathBuf>,

    /// Trust the certificates in this PEM file besides the system's; may be repeated
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    ca_file: Vec<PathBuf>,

    /// The hosts to reach without TLS, besides those whose Registry says so
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    plain_http: Vec<HostPattern>,

    /// Namespace of the Kitchen and the default Registry
    #[arg(long, value_name = "NAME", value_parser = name::namespace, default_value_t = PipelineSettings::default().namespace)]
    pipeline_namespace: String,

    #[command(flatten)]
    common: Common,
}

impl HistoryArgs {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.common.cluster.connect().await?;
        let mut history = pipeline::history(&cluster.store, &Key::new(&*cluster.namespace, &*self.order)).await?;
        let checks_records = self.verify || !self.chain && !self.key.is_empty();
        if checks_records || self.chain {
            let (keys, registries) = (self.keys(&cluster).await?, self.registries(&cluster).await);
            let (client, logins) = (HttpRegistry::default(), UserLogins::trusting(&self.ca_file)?);
            let locate = |repository: &Repository| {
                let serving =
                    registries.iter().find(|it| repository.is_below(it.spec.url.trim_start_matches("oci://")));
                let is_listed = self.plain_http.iter().any(|hosts| hosts.matches(repository.host()));
                let is_http = is_listed || serving.is_some_and(|it| it.spec.scheme == Scheme::Http);
                Location::new(repository.clone(), logins.access(repository, is_http))
            };
            let verifier = Verifier::new(&client, &RustCrypto, &keys, &locate);
            if checks_records {
                verifier.verify(&mut history).await.map_err(unread)?;
            }
            if self.chain {
                verifier.chain(&mut history).await.map_err(unread)?;
            }
        }
        self.common.print(&history, &text(&history, checks_records))?;
        let faults = faults(&history);
        faults.iter().for_each(complain);
        if faults.is_empty() {
            return Ok(());
        }
        // The newest entry is healthy for a moment before its record is stored.
        let newest =
            history.entries.first().filter(|it| it.deployment.is_some() && it.entry.deployment_record.is_none());
        if newest.is_some() && faults.len() == 1 {
            let remedy = "try again; if that lasts, see the condition Recorded of the Serving";
            return Err(Failure::Refused(format!("the newest deployment is not recorded yet: {remedy}")));
        }
        Err(Failure::Refused(
            "not all records verify: check that the keys are those that signed, earlier ones included; otherwise the \
             history or the registry was changed by hand"
                .into(),
        ))
    }

    async fn keys(&self, cluster: &Cluster) -> Result<Vec<PublicKey>, Failure> {
        let mut keys = Vec::new();
        for path in &self.key {
            let unusable = |why: &dyn std::fmt::Display| Failure::Other(format!("--key {}: {why}", path.display()));
            let found = RustCrypto.public_keys(read_pem(path)?.as_bytes()).map_err(|error| unusable(&error))?;
            if found.is_empty() {
                return Err(unusable(&"it holds no public key in PEM"));
            }
            keys.extend(found);
        }
        if keys.is_empty() {
            let key = Key::<Kitchen>::new(&*self.pipeline_namespace, KITCHEN);
            let unusable = |why: &dyn std::fmt::Display| {
                Failure::Other(format!("no keys from Kitchen {key}: {why}; name a public key with --key PATH"))
            };
            let kitchen = cluster.store.get(&key).await.map_err(|error| unusable(&error))?;
            let kitchen = kitchen.ok_or_else(|| unusable(&"it does not exist"))?;
            keys = pipeline::kitchen_keys(&RustCrypto, &kitchen).map_err(|error| unusable(&error))?;
        }
        Ok(keys)
    }

    /// Returns the Registries that the caller may read, in the order in which they are tried.
    async fn registries(&self, cluster: &Cluster) -> Vec<Arc<Registry>> {
        let mut own =
            cluster.store.list(&Query::<Registry>::within(&*cluster.namespace)).await.unwrap_or_default().items;
        own.sort_by_key(|registry| Reverse(registry.spec.url.len()));
        own.extend(cluster.store.get(&Key::new(&*self.pipeline_namespace, DEFAULT_REGISTRY)).await.ok().flatten());
        own
    }
}

/// Returns a line for each record that does not verify.
fn faults(history: &History) -> BTreeSet<String> {
    let of_entries = history.entries.iter().flat_map(|it| {
        let checks = [(RecordKind::Promotion, &it.promotion), (RecordKind::Deployment, &it.deployment)];
        checks.into_iter().filter_map(|(kind, check)| Some((kind, &it.entry.preparation_name, check.as_ref()?)))
    });
    let all = of_entries.chain(history.chain.iter().map(|link| (link.kind, &link.preparation, &link.check)));
    all.filter(|(.., check)| check.state != RecordState::Verified)
        .map(|(kind, preparation, check)| format!("the {kind:?} record of {preparation} {}", check.message))
        .collect()
}

/// Adds the remedy to the failure of a registry.
fn unread(refusal: Refusal) -> Failure {
    match refusal {
        Refusal::Registry(failure) if matches!(&failure.error, RegistryError::Certificate { why } if *why == RegistryError::NO_TLS) => {
            Failure::Other(format!("{0} does not use TLS: add --plain-http {0}", failure.repository.host()))
        }
        // The exit code is 1 even for a refused login, because 3 means that a record is missing or invalid.
        Refusal::Registry(failure) => Failure::other(Failure::from(*failure)),
        other => Failure::other(other),
    }
}

fn text(history: &History, is_verified: bool) -> String {
    let Some(newest) = history.entries.first() else {
        return format!("{} has deployed nothing yet", OneLine(&history.order));
    };
    let headers =
        ["preparation", "revision", "started", "healthy", "ended", "promotion", "deployment"].map(str::to_owned);
    let count = if is_verified { headers.len() } else { headers.len() - 2 };
    let rows: Vec<_> = history.entries.iter().map(|it| row(it).into_iter().take(count).collect()).collect();
    let mut text = format!("{}\n\ndeployed: {}", columns(&headers[..count], &rows), OneLine(&newest.entry.oci_ref));
    if !history.chain.is_empty() {
        text.push('\n');
    }
    for link in &history.chain {
        let line = format!("{:?} of {} in {}: {:?}", link.kind, link.preparation, link.order, link.check.state);
        _ = write!(text, "\n{:1$}{2}", "", 2 * link.depth, OneLine(line));
    }
    text
}

fn row(Deployment { entry, promotion, deployment, .. }: &Deployment) -> [String; 7] {
    let time = |time: &Option<Time>| time.as_ref().map_or("-".into(), |time| time.0.to_string());
    let state = |check: &Option<RecordCheck>| check.as_ref().map_or("-".into(), |check| format!("{:?}", check.state));
    let ended = [time(&entry.ended_time)].into_iter().chain(entry.end_reason.clone()).collect::<Vec<_>>().join(" ");
    [
        entry.preparation_name.clone(),
        short(&entry.product_revision),
        entry.started_time.0.to_string(),
        time(&entry.healthy_time),
        ended,
        state(promotion),
        state(deployment),
    ]
}
