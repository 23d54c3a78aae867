//! The inbox: every vector that a watch observed on a source (P8).
//!
//! A work queue coalesces a burst of changes into one reconcile, which sees only the last vector. If approval is
//! required, each vector of the burst is a candidate. Watches therefore report every change to the inbox *before* it
//! becomes visible in cached reads, and `load` copies the pending vectors into the snapshot.
//!
//! ```text
//!   watch of configs, Landscapes --> which config reads which source
//!                                        |
//!   watch of sources ---------------> [v1@11, v2@12, v3@14] ---> snapshot ---> one promotion each, in this order
//!                                        |                          |
//!                                        +--- trimmed to what its slowest reader has consumed
//! ```
//!
//! Vectors are kept only for sources of configs that require approval. For other sources the inbox keeps just the
//! latest one, so that the first change after a takeover does not hide the vector it replaces.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use konfidence_types::{Landscape, SourceKind, SourceRef, Stage, VectorPromotionConfig, VectorTemplate};

use super::policies::PolicyStore;
use super::source::{SourceKey, SourceView, ordinal};
use crate::promotion::objects::new_promotion::requires_approval;
use crate::store::{Key, Object};

/// Maximum number of vectors per source; the oldest are evicted (P8).
pub(crate) const MAX_VECTORS: usize = 256;
/// Maximum total size of the vectors, in bytes; the oldest of the largest source are evicted.
const MAX_BYTES: usize = 32 * 1024 * 1024;

/// An in-memory queue of the vectors that each source has had, oldest first, as Kubernetes watch events reported them.
///
/// It lets a config that requires approval create a promotion for every vector, even if the source changes several
/// times between two reconciles. Clones share their contents. In a process that does not watch the API server, such as
/// the CLI, the queue stays empty and only each source's current vector is known.
#[derive(Clone, Debug, Default)]
pub struct Inbox {
    contents: Arc<Mutex<Contents>>,
    /// Kept here because the fields of `Promotions` are all public.
    pub(crate) policies: PolicyStore,
}

#[derive(Debug, Default)]
struct Contents {
    /// Boxed, because a tree that is filled in order leaves half of its room empty.
    sources: BTreeMap<SourceKey, Box<History>>,
    /// The configs that need approval.
    readers: BTreeMap<Key<VectorPromotionConfig>, Reader>,
    /// Index of `readers` by source.
    read_by: BTreeMap<Reference, BTreeSet<Key<VectorPromotionConfig>>>,
    landscapes: BTreeMap<Key<Landscape>, Managed>,
    /// Index of `landscapes` by managed namespace.
    managers: BTreeMap<String, BTreeSet<Key<Landscape>>>,
    /// Total size of the vectors.
    bytes: usize,
}

#[derive(Debug)]
struct History {
    latest: SourceView,
    /// The resourceVersion that introduced the latest vector; later versions changed other fields.
    since: String,
    views: VecDeque<SourceView>,
    bytes: usize,
    /// Version of the newest evicted vector.
    lost: Option<u64>,
}

/// What a config names as its source: project namespace, Landscape (of a Stage) and name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Reference {
    project: String,
    landscape: Option<String>,
    name: String,
}

impl Reference {
    fn of(project: &str, source: &SourceRef) -> Self {
        let landscape = source.landscape.clone().filter(|_| source.kind == SourceKind::Stage);
        Self { project: project.to_owned(), landscape, name: source.name.clone() }
    }
}

/// The last observed state of a Landscape.
#[derive(Debug)]
struct Managed {
    uid: Option<String>,
    version: Option<u64>,
    namespace: Option<String>,
}

/// A config's cursor into the vectors of its source. It starts at the version at which the config first named the
/// source, so earlier vectors are not candidates.
#[derive(Debug)]
struct Reader {
    uid: Option<String>,
    /// The newest observed version of the config.
    version: Option<u64>,
    source: Reference,
    taken: Option<u64>,
}

/// The vectors that a config may still promote, besides its source's current one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Candidates {
    /// The pending vectors, oldest first.
    pub(crate) views: Vec<SourceView>,
    /// Whether vectors were evicted before the config consumed them.
    pub(crate) some_lost: bool,
}

impl Inbox {
    /// Tells the inbox that a config was created or changed. The inbox queues the vectors of the config's source only
    /// if the config requires approval.
    pub fn saw_config(&self, config: &VectorPromotionConfig) {
        let mut contents = self.contents();
        let (key, version) = (Key::of(config), version_of(config));
        let known = contents.readers.get(&key).filter(|known| known.uid == config.metadata.uid);
        if known.is_some_and(|known| version < known.version) {
            return;
        }
        if !requires_approval(config) {
            contents.forget(&key);
            return;
        }
        let source = Reference::of(key.namespace(), &config.spec.source);
        if let Some(known) = contents.readers.get_mut(&key)
            && known.uid == config.metadata.uid
            && known.source == source
        {
            known.version = version;
            return;
        }
        contents.forget(&key);
        contents.read_by.entry(source.clone()).or_default().insert(key.clone());
        contents.readers.insert(key, Reader { uid: config.metadata.uid.clone(), version, source, taken: version });
    }

    /// Forgets a deleted config.
    pub(crate) fn config_is_gone(&self, config: &Key<VectorPromotionConfig>, uid: Option<&str>) {
        let mut contents = self.contents();
        if contents.readers.get(config).is_some_and(|known| known.uid.as_deref() == uid) {
            contents.forget(config);
        }
    }

    /// Tells the inbox which namespace a Landscape manages, so that it can match the Stages there to the configs that
    /// use them as their source.
    pub fn saw_landscape(&self, landscape: &Landscape) {
        let mut contents = self.contents();
        let (key, version) = (Key::of(landscape), version_of(landscape));
        let known = contents.landscapes.get(&key).filter(|known| known.uid == landscape.metadata.uid);
        if known.is_some_and(|known| version < known.version) {
            return;
        }
        contents.unmanage(&key);
        let namespace = landscape.status.as_ref().and_then(|status| status.namespace.clone());
        if let Some(namespace) = namespace.clone() {
            contents.managers.entry(namespace).or_default().insert(key.clone());
        }
        contents.landscapes.insert(key, Managed { uid: landscape.metadata.uid.clone(), version, namespace });
    }

    /// Forgets a deleted Landscape.
    pub(crate) fn landscape_is_gone(&self, landscape: &Key<Landscape>, uid: Option<&str>) {
        let mut contents = self.contents();
        if contents.landscapes.get(landscape).is_some_and(|known| known.uid.as_deref() == uid) {
            contents.unmanage(landscape);
        }
    }

    /// Tells the inbox the latest vector of a template. Call this for every Kubernetes watch event about a template.
    pub fn saw_template(&self, template: &Arc<VectorTemplate>) {
        self.contents().saw(SourceKey::Template(Key::of(&**template)), SourceView::of_template(template));
    }

    /// Tells the inbox the current `spec.vector` of a Stage. Call this for every Kubernetes watch event about a Stage.
    pub fn saw_stage(&self, stage: &Arc<Stage>) {
        self.contents().saw(SourceKey::Stage(Key::of(&**stage)), SourceView::of_stage(stage));
    }

    /// Forgets a deleted source.
    pub(crate) fn source_is_gone(&self, source: &SourceKey) {
        let mut contents = self.contents();
        if let Some(gone) = contents.sources.remove(source) {
            contents.bytes = contents.bytes.saturating_sub(gone.bytes);
        }
    }

    /// Discards the queued vectors when this process becomes the leader, because the previous leader was responsible
    /// for them. Each source's current vector and all later vectors still become candidates, however soon they are
    /// replaced.
    pub fn take_over(&self) {
        let mut contents = self.contents();
        let sources: Vec<_> = contents.sources.keys().cloned().collect();
        for source in &sources {
            contents.empty(source);
        }
        for reader in contents.readers.values_mut() {
            reader.taken = None;
        }
    }

    /// Returns the vectors of `source` between the cursor of `config` and the `present` version, after advancing the
    /// cursor to the source version of the newest member. A loss is reported once, not counting dry runs.
    pub(crate) fn candidates(
        &self,
        config: &VectorPromotionConfig,
        source: &SourceKey,
        present: Option<&SourceView>,
        newest_member: Option<u64>,
        is_dry_run: bool,
    ) -> Candidates {
        let present = present.and_then(|present| ordinal(&present.version));
        let mut contents = self.contents();
        let Contents { sources, readers, .. } = &mut *contents;
        let key = Key::of(config);
        let reads = Reference::of(key.namespace(), &config.spec.source);
        let Some(reader) =
            readers.get_mut(&key).filter(|reader| reader.uid == config.metadata.uid && reader.source == reads)
        else {
            return Candidates::default();
        };
        // A stamp above the source's version may be forged or from another etcd, and the cursor never falls. If it is
        // the view that is stale, R13 prevents a creation.
        reader.taken = reader.taken.max(newest_member.filter(|stamped| Some(*stamped) <= present));
        let Some(own) = sources.get(source) else { return Candidates::default() };
        let some_lost = own.lost > reader.taken;
        if some_lost && !is_dry_run {
            reader.taken = own.lost;
        }
        let taken = reader.taken;
        let is_open = |view: &&SourceView| ordinal(&view.version) > taken && ordinal(&view.version) < present;
        let views = own.views.iter().filter(is_open).cloned().collect();
        contents.trim(source);
        Candidates { views, some_lost }
    }

    /// Returns the number of vectors and their size in bytes.
    #[cfg(test)]
    pub(crate) fn size(&self) -> (usize, usize) {
        let contents = self.contents();
        (contents.sources.values().map(|own| own.views.len()).sum(), contents.bytes)
    }

    fn contents(&self) -> std::sync::MutexGuard<'_, Contents> {
        self.contents.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Contents {
    /// Records a state of a source, unless its vector is unchanged or its version is older than the latest.
    fn saw(&mut self, source: SourceKey, view: SourceView) {
        let is_read = self.readers_of(&source).next().is_some();
        let Some(own) = self.sources.get_mut(&source) else {
            let since = view.version.resource_version.clone();
            let mut own = History { latest: view.clone(), since, views: VecDeque::new(), bytes: 0, lost: None };
            if is_read {
                self.bytes += own.keep(view);
            }
            self.sources.insert(source, Box::new(own));
            self.make_room();
            return;
        };
        if own.latest.version.uid == view.version.uid && ordinal(&view.version) < ordinal(&own.latest.version) {
            return;
        }
        let mut replaced = std::mem::replace(&mut own.latest, view.clone());
        if replaced.vector == view.vector && replaced.version.uid == view.version.uid {
            return;
        }
        replaced.version.resource_version = std::mem::replace(&mut own.since, view.version.resource_version.clone());
        if !is_read {
            self.empty(&source);
            return;
        }
        if own.views.is_empty() {
            self.bytes += own.keep(replaced);
        }
        self.bytes += own.keep(view);
        while own.views.len() > MAX_VECTORS {
            let freed = own.drop_oldest();
            self.bytes = self.bytes.saturating_sub(freed);
        }
        self.make_room();
    }

    /// Discards all vectors of `source`.
    fn empty(&mut self, source: &SourceKey) {
        let Some(own) = self.sources.get_mut(source) else { return };
        self.bytes = self.bytes.saturating_sub(own.bytes);
        own.views.clear();
        (own.bytes, own.lost) = (0, None);
    }

    /// Evicts from the largest source, so that a noisy project does not cost others their candidates.
    fn make_room(&mut self) {
        while self.bytes > MAX_BYTES {
            let Some(own) = self.sources.values_mut().max_by_key(|own| own.bytes).filter(|own| own.bytes > 0) else {
                return;
            };
            let freed = own.drop_oldest();
            self.bytes = self.bytes.saturating_sub(freed);
        }
    }

    fn readers_of<'a>(&'a self, source: &SourceKey) -> impl Iterator<Item = &'a Reader> + use<'a> {
        let references: Vec<_> = match source {
            SourceKey::Template(key) => {
                vec![Reference { project: key.namespace().to_owned(), landscape: None, name: key.name().to_owned() }]
            }
            SourceKey::Stage(key) => {
                let managers = self.managers.get(key.namespace()).into_iter().flatten();
                let named = managers.map(|landscape| Reference {
                    project: landscape.namespace().to_owned(),
                    landscape: Some(landscape.name().to_owned()),
                    name: key.name().to_owned(),
                });
                named.collect()
            }
        };
        let keys = references.into_iter().filter_map(|reference| self.read_by.get(&reference)).flatten();
        keys.filter_map(|key| self.readers.get(key))
    }

    /// Drops the vectors that every reader of `source` has consumed.
    fn trim(&mut self, source: &SourceKey) {
        let least = self.readers_of(source).map(|reader| reader.taken).min().flatten();
        let Some(own) = self.sources.get_mut(source) else { return };
        while own.views.front().is_some_and(|oldest| ordinal(&oldest.version) <= least) {
            if let Some(taken) = own.views.pop_front() {
                own.bytes = own.bytes.saturating_sub(size(&taken));
                self.bytes = self.bytes.saturating_sub(size(&taken));
            }
        }
    }

    fn forget(&mut self, config: &Key<VectorPromotionConfig>) {
        let Some(gone) = self.readers.remove(config) else { return };
        if let Some(left) = self.read_by.get_mut(&gone.source) {
            left.remove(config);
            if left.is_empty() {
                self.read_by.remove(&gone.source);
            }
        }
        let Some(source) = self.resolve(&gone.source) else { return };
        if self.readers_of(&source).next().is_some() {
            self.trim(&source);
        } else {
            self.empty(&source);
        }
    }

    fn resolve(&self, reference: &Reference) -> Option<SourceKey> {
        let Reference { project, landscape, name } = reference;
        let Some(landscape) = landscape else { return Some(SourceKey::Template(Key::new(project, name))) };
        let managed = self.landscapes.get(&Key::new(project, landscape))?;
        managed.namespace.as_ref().map(|namespace| SourceKey::Stage(Key::new(namespace, name)))
    }

    fn unmanage(&mut self, landscape: &Key<Landscape>) {
        let Some(namespace) = self.landscapes.remove(landscape).and_then(|known| known.namespace) else { return };
        if let Some(left) = self.managers.get_mut(&namespace) {
            left.remove(landscape);
            if left.is_empty() {
                self.managers.remove(&namespace);
            }
        }
    }
}

impl History {
    /// Appends `view` unless its vector is empty, and returns the bytes added.
    fn keep(&mut self, view: SourceView) -> usize {
        if view.vector.is_empty() {
            return 0;
        }
        let taken = size(&view);
        self.views.push_back(view);
        self.bytes += taken;
        taken
    }

    /// Evicts the oldest vector and returns the bytes freed.
    fn drop_oldest(&mut self) -> usize {
        let Some(oldest) = self.views.pop_front() else { return 0 };
        self.lost = ordinal(&oldest.version).max(self.lost);
        let freed = size(&oldest);
        self.bytes = self.bytes.saturating_sub(freed);
        freed
    }
}

/// Returns the memory that a view occupies, in bytes.
fn size(view: &SourceView) -> usize {
    view.vector.len() + view.version.uid.len() + view.version.resource_version.len() + size_of::<SourceView>()
}

/// Returns the resourceVersion, for comparison across kinds. All known servers use one counter for all kinds; on one
/// that did not, the worst result would be an extra or a missing candidate.
fn version_of<K: Object>(object: &K) -> Option<u64> {
    object.meta().resource_version.as_deref().and_then(|version| version.parse().ok())
}
