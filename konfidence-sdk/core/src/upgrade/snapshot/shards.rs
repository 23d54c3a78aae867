//! Storage of a snapshot in immutable ConfigMaps (U26 to U28).
//!
//! Only the names derived from the run's name are read, and only data with the hash in the run's status is accepted.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::upgrade::{RUN_UID_LABEL, UpgradeRun, annotation};
use kube::core::{ObjectMeta, PartialObjectMeta, Resource, ResourceExt};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Entry, FORMAT, FrozenPlan, Group, Snapshot};
use crate::condition::cut;
use crate::store::{Key, StoreError, Version};
use crate::upgrade::Read;
use crate::upgrade::plan::GroupRules;
use crate::upgrade::run::Stored;

pub(in crate::upgrade) const SUFFIX: &str = "-resource-snapshot";
/// Maximum number of ConfigMaps of a snapshot.
pub(in crate::upgrade) const MAX_SHARDS: usize = 99;
/// Maximum size of the data of one ConfigMap, in bytes.
const MAX_BYTES: usize = 900 * 1024;
const PLAN: &str = "plan";
const RESOURCES: &str = "resources";

#[derive(Clone, Serialize, Deserialize)]
struct Shard<E> {
    groups: Vec<Members<E>>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Members<E> {
    name: String,
    resources: Vec<E>,
}

/// Returns the name of the ConfigMap `number`, counted from 1, of the run `run`.
pub(in crate::upgrade) fn name(run: &str, number: usize) -> String {
    let number = if number == 1 { String::new() } else { format!("-{number}") };
    if run.len() <= 231 {
        return format!("{run}{SUFFIX}{number}");
    }
    format!("{}-{}{SUFFIX}{number}", cut(run, 222).trim_end_matches(['.', '-']), cut(&sha256([run]), 8))
}

pub(in crate::upgrade) fn is_owned(config_map: &ConfigMap, run: &UpgradeRun) -> bool {
    config_map.owner_references().iter().any(|owner| owner.controller == Some(true) && owner.uid == run.id())
}

/// Returns the number of ConfigMaps that this one claims for its snapshot, if it can be part of one.
pub(in crate::upgrade) fn total(config_map: &ConfigMap) -> Option<usize> {
    let total = config_map.annotations().get(annotation::SHARDS)?.parse().ok()?;
    (config_map.immutable == Some(true) && (1..=MAX_SHARDS).contains(&total)).then_some(total)
}

/// Returns the SHA-256 of texts that are each followed by a line break, in hexadecimal.
fn sha256<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let hash = texts.into_iter().fold(Sha256::new(), |hash, text| hash.chain_update(text).chain_update("\n"));
    hex::encode(hash.finalize())
}

fn hash_of(data: &[BTreeMap<String, String>]) -> String {
    sha256(data.iter().flatten().flat_map(|(key, value)| [&**key, &**value]))
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

/// Returns the hash of a snapshot and its ConfigMaps in the order of their numbers. `None`: it is too large.
pub(in crate::upgrade) fn encode(
    snapshot: &Snapshot,
    run: &UpgradeRun,
    namespace: &str,
) -> Option<(String, Vec<ConfigMap>)> {
    // A run that waits for this reason comes here in every pass, so the plain case takes no serialization.
    let entries = snapshot.groups.iter().flat_map(|group| &group.entries);
    let texts = entries.map(|it| it.resource.name.len() + it.last_applied_version.len() + it.spec_version.len());
    if texts.sum::<usize>() > MAX_SHARDS * MAX_BYTES {
        return None;
    }
    let members = snapshot.groups.iter().map(|group| Members { name: group.name().into(), resources: Vec::new() });
    let (plan, empty) = (json(&snapshot.plan), Shard::<&Entry> { groups: members.collect() });
    let frame = RESOURCES.len() + json(&empty).len();
    let (mut shards, mut shard, mut size) = (Vec::new(), empty.clone(), frame + PLAN.len() + plan.len());
    for (index, group) in snapshot.groups.iter().enumerate() {
        for entry in &group.entries {
            let bytes = json(entry).len() + 1;
            if size + bytes > MAX_BYTES {
                shards.push(std::mem::replace(&mut shard, empty.clone()));
                size = frame;
            }
            size += bytes;
            shard.groups[index].resources.push(entry);
        }
    }
    shards.push(shard);
    if shards.len() > MAX_SHARDS {
        return None;
    }
    let mut data: Vec<_> = shards.iter().map(|shard| BTreeMap::from([(RESOURCES.into(), json(shard))])).collect();
    data[0].insert(PLAN.into(), plan);

    let hash = hash_of(&data);
    let annotations = [(annotation::SHARDS, data.len().to_string()), (annotation::SNAPSHOT_HASH, hash.clone())];
    let mut owner = run.owner_ref(&()).unwrap_or_default();
    owner.controller = Some(true);
    let metadata = ObjectMeta {
        namespace: Some(namespace.into()),
        labels: Some([(RUN_UID_LABEL.into(), run.id().into())].into()),
        annotations: Some(annotations.map(|(key, value)| (key.into(), value)).into()),
        owner_references: Some(vec![owner]),
        ..ObjectMeta::default()
    };
    let config_maps = data.into_iter().zip(1..).map(|(data, number)| ConfigMap {
        metadata: ObjectMeta { name: Some(name(run.name(), number)), ..metadata.clone() },
        data: Some(data),
        immutable: Some(true),
        binary_data: None,
    });
    Some((hash, config_maps.collect()))
}

fn decode(data: &[BTreeMap<String, String>]) -> Result<Snapshot, String> {
    #[derive(Deserialize)]
    struct Format {
        format: u64,
    }
    fn parse<'a, T: Deserialize<'a>>(text: Option<&'a String>) -> Result<T, String> {
        serde_json::from_str(text.map_or("", |text| text)).map_err(|error| error.to_string())
    }
    let frozen = data.first().and_then(|first| first.get(PLAN));
    let Format { format } = parse(frozen)?;
    if format > FORMAT {
        return Err(format!("format {format} needs a newer controller"));
    }
    let plan: FrozenPlan = parse(frozen)?;
    let rules = GroupRules::of(&plan.groups).map_err(|invalid| invalid.to_string())?;
    let mut groups: Vec<_> = rules.into_iter().map(|rules| Group { rules, entries: Vec::new() }).collect();
    for shard in data {
        for (group, members) in groups.iter_mut().zip(parse::<Shard<Entry>>(shard.get(RESOURCES))?.groups) {
            group.entries.extend(members.resources);
        }
    }
    Ok(Snapshot { plan, groups })
}

/// A snapshot as it was read from its ConfigMaps.
#[derive(Debug)]
pub(in crate::upgrade) struct Fetched {
    hash: String,
    versions: Vec<(Key<PartialObjectMeta<ConfigMap>>, Version)>,
    /// The snapshot, or why this version cannot use it (U109).
    pub(in crate::upgrade) snapshot: Result<Snapshot, String>,
}

impl Fetched {
    /// Returns whether the watched metadata shows the ConfigMaps that were read, so that they need not be read again.
    pub(in crate::upgrade) async fn is_current(&self, read: &Read<'_>, hash: &str) -> Result<bool, StoreError> {
        for (key, version) in &self.versions {
            if read.get(key).await?.found().is_none_or(|seen| Version::of(&**seen) != *version) {
                return Ok(false);
            }
        }
        Ok(self.hash == hash)
    }
}

/// Reads the snapshot of `run` live. `None`: it is missing or changed (U103).
pub(in crate::upgrade) async fn fetch(
    read: &Read<'_>,
    namespace: &str,
    run: &UpgradeRun,
    hash: &str,
) -> Result<Option<Arc<Fetched>>, StoreError> {
    let (mut data, mut versions, mut expected) = (Vec::new(), Vec::new(), 1);
    while data.len() < expected {
        let name = name(run.name(), data.len() + 1);
        let seen = read.live().get(&Key::<ConfigMap>::new(namespace, &*name)).await?;
        let Some(config_map) = seen.found().filter(|config_map| is_owned(config_map, run)) else { return Ok(None) };
        let Some(total) = total(config_map) else { return Ok(None) };
        expected = total;
        data.push(config_map.data.clone().unwrap_or_default());
        versions.push((Key::new(namespace, name), Version::of(&**config_map)));
    }
    Ok((hash_of(&data) == hash).then(|| Arc::new(Fetched { hash: hash.into(), versions, snapshot: decode(&data) })))
}
