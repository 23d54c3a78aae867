//! What an admin has granted to the Stages of one namespace. The apps in it share one read for each round of polls (V36).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::release::stages::recorded_namespace;
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError};
use konfidence_types::git::{GIT_ACCESS, GitAccess, GitTarget};
use konfidence_types::{Landscape, label};
use kube::ResourceExt;

use crate::fault::Fault;
use crate::load::Read;
use crate::observe::apps::Kubeconfigs;
use crate::{GitReleases, Remote, access};

#[derive(PartialEq)]
pub(crate) struct Grants {
    /// The project's namespace.
    pub(crate) parent: String,
    /// The project's name in the prefixes of registries.
    pub(crate) project: String,
    /// The Landscape that has the namespace.
    pub(crate) landscape: String,
    /// The namespaces of the project's other Landscapes, by their names.
    pub(crate) others: BTreeMap<String, String>,
    allowed: Result<Vec<GitAccess>, Fault>,
    secrets: BTreeMap<String, Result<Arc<Secret>, Fault>>,
}

impl Grants {
    pub(crate) async fn read(domain: &GitReleases, read: &Read<'_>, namespace: &str) -> Result<Self, StoreError> {
        Self::read_with(domain, &read.live(), namespace).await
    }

    /// Reads the Secrets live, and the Namespaces and Landscapes as `read` does.
    async fn read_with(domain: &GitReleases, read: &Read<'_>, namespace: &str) -> Result<Self, StoreError> {
        let own = read.get(&Key::<Namespace>::cluster(namespace)).await?;
        let label = |name| own.found()?.labels().get(name).cloned();
        let parent = label(label::PARENT).unwrap_or(namespace.into());
        let list = read.get(&Key::<Namespace>::cluster(&parent)).await?;
        let allowed = list.found().and_then(|project| GIT_ACCESS.read(&project.metadata)).unwrap_or(Ok(Vec::new()));
        let mut allowed = allowed.map_err(|why| Fault::Access(why.to_string()));
        let mut others = BTreeMap::<_, String>::new();
        if let Some(cluster) = domain.cluster.get() {
            let cached = Reader::cached(&**cluster);
            let cluster = if read.is_live() { cached.live() } else { cached };
            let landscapes = cluster.list(&Query::<Landscape>::within(&parent)).await?.items;
            others.extend(landscapes.iter().filter_map(|it| Some((it.name_any(), recorded_namespace(it)?.into()))));
            // Any user who may create a namespace can give it the label, so only the project's own Landscape counts (V10).
            if parent != namespace && others.values().all(|other| other != namespace) {
                allowed = Err(Fault::Access(format!(
                    "this Stage's namespace belongs to no Landscape of the project {parent}; create a Landscape for \
                     the namespace, or run `konfidence setup`"
                )));
            }
            others.retain(|_, other| other != namespace);
        }
        let mut secrets = BTreeMap::new();
        let names: BTreeSet<_> = allowed.iter().flatten().filter_map(|access| access.secret.clone()).collect();
        for name in names {
            let key = Key::<Secret>::new(&domain.settings.namespace, &name);
            let missing = format!(
                "the Secret {key} does not exist; run `konfidence setup` with a git token in KONFIDENCE_GIT_TOKEN"
            );
            secrets.insert(name, read.live().get(&key).await?.found().cloned().ok_or(Fault::Access(missing)));
        }
        let project = label(label::PROJECT).unwrap_or(parent.clone());
        Ok(Self { parent, project, landscape: label(label::LANDSCAPE).unwrap_or_default(), others, allowed, secrets })
    }

    /// Returns the entry of the admin's list that allows `target`.
    pub(crate) fn admit(&self, target: &GitTarget) -> Result<&GitAccess, Fault> {
        access::validate(target)?;
        access::admit(target, self.allowed.as_ref().map_err(Fault::clone)?, &self.parent)
    }

    /// Returns the entry for the branch of `target`, whether or not it allows all that the target names.
    pub(crate) fn entry_for(&self, target: &GitTarget) -> Option<&GitAccess> {
        self.allowed.iter().flatten().find(|access| access.url == target.url && access.branch == target.branch)
    }

    /// Returns the clusters in the Secret of an entry.
    pub(crate) fn kubeconfigs(&self, access: &GitAccess) -> Kubeconfigs {
        let secret = access.secret.as_ref().and_then(|name| self.secrets.get(name)?.as_ref().ok());
        secret.map(|secret| access::kubeconfigs(secret)).unwrap_or_default()
    }

    /// Returns the branch of an entry with its credentials, and the clusters in its Secret.
    pub(crate) fn open(&self, access: &GitAccess) -> Result<(Remote, Kubeconfigs), Fault> {
        let remote = Remote::new(&access.url, &access.branch);
        let Some(secret) = access.secret.as_ref().and_then(|name| self.secrets.get(name)).cloned().transpose()? else {
            return Ok((remote, Kubeconfigs::new()));
        };
        let credentials = access::credentials(&secret, &access.url).map_err(Fault::Access)?;
        Ok((Remote { credentials, ..remote }, access::kubeconfigs(&secret)))
    }
}

/// A point in the order of all reads of grants.
#[derive(Clone, Copy, Default, PartialEq, PartialOrd)]
pub(crate) struct Mark(u64);

/// The last read of one namespace's grants.
struct Known {
    /// The round of polls and the point at which it began.
    round: i64,
    mark: Mark,
    /// It stays the same `Arc` while the grants stay the same.
    grants: Arc<Grants>,
}

type Slot = Arc<futures::lock::Mutex<Option<Known>>>;

#[derive(Default)]
pub(crate) struct SharedGrants {
    /// The end of the present round. A load has no clock, so decisions report it.
    round: AtomicI64,
    /// The number of reads that have begun.
    reads: AtomicU64,
    /// Each namespace has a lock of its own, so that a slow read delays no other project.
    by_namespace: Mutex<BTreeMap<String, Slot>>,
}

impl SharedGrants {
    pub(crate) fn note_round(&self, end: Timestamp) {
        self.round.store(end.as_millisecond(), Ordering::Relaxed);
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark(self.reads.load(Ordering::SeqCst))
    }

    fn slot(&self, namespace: &str) -> Slot {
        let round = self.round.load(Ordering::Relaxed);
        let is_used = |known: &Known| known.round == round || Arc::strong_count(&known.grants) > 1;
        let mut slots = self.by_namespace.lock().unwrap_or_else(PoisonError::into_inner);
        slots.retain(|_, slot| Arc::strong_count(slot) > 1 || slot.try_lock().is_some_and(|it| it.iter().any(is_used)));
        slots.entry(namespace.into()).or_default().clone()
    }

    async fn read(&self, domain: &GitReleases, read: &Read<'_>, namespace: &str) -> Result<Known, StoreError> {
        let (round, mark) = (self.round.load(Ordering::Relaxed), Mark(self.reads.fetch_add(1, Ordering::SeqCst) + 1));
        Ok(Known { round, mark, grants: Arc::new(Grants::read(domain, read, namespace).await?) })
    }

    /// Returns the grants from a live read that has begun after `mark`, or else after this call. Callers share such a read.
    pub(crate) async fn read_after(
        &self,
        domain: &GitReleases,
        read: &Read<'_>,
        namespace: &str,
        mark: Option<Mark>,
    ) -> Result<Arc<Grants>, StoreError> {
        let (mark, slot) = (mark.unwrap_or(self.mark()), self.slot(namespace));
        let mut known = slot.lock().await;
        match known.as_ref().filter(|known| known.mark > mark) {
            Some(known) => Ok(known.grants.clone()),
            None => Ok(keep(&mut known, self.read(domain, read, namespace).await?)),
        }
    }

    /// Returns the last grants while the caches and the Secrets agree with those, and otherwise reads all of them live.
    pub(crate) async fn poll(
        &self,
        domain: &GitReleases,
        read: &Read<'_>,
        namespace: &str,
    ) -> Result<Arc<Grants>, StoreError> {
        let seen = Grants::read_with(domain, read, namespace).await?;
        let known = self.slot(namespace).lock().await.as_ref().map(|known| known.grants.clone());
        match known.filter(|known| **known == seen) {
            Some(known) => Ok(known),
            None => self.read_after(domain, read, namespace, None).await,
        }
    }

    /// Returns the grants that were read in this round. A refusal is never taken from those, so a set-up counts at once.
    pub(crate) async fn get(
        &self,
        domain: &GitReleases,
        read: &Read<'_>,
        namespace: &str,
        target: &GitTarget,
    ) -> Result<Arc<Grants>, StoreError> {
        let (round, slot) = (self.round.load(Ordering::Relaxed), self.slot(namespace));
        let mut known = slot.lock().await;
        let Some(grants) = known.as_ref().filter(|known| known.round >= round).map(|known| known.grants.clone()) else {
            return Ok(keep(&mut known, self.read(domain, read, namespace).await?));
        };
        if grants.admit(target).is_ok() {
            return Ok(grants);
        }
        // The other apps of the namespace do not wait for this read, which may well end in a refusal again.
        drop(known);
        let new = self.read(domain, read, namespace).await?;
        Ok(if new.grants.admit(target).is_ok() { keep(&mut *slot.lock().await, new) } else { new.grants })
    }
}

/// Keeps the later of two reads, and returns its grants.
fn keep(known: &mut Option<Known>, mut new: Known) -> Arc<Grants> {
    match known.take() {
        Some(old) if old.mark > new.mark => new = old,
        Some(old) if old.grants == new.grants => new.grants = old.grants,
        _ => {}
    }
    known.insert(new).grants.clone()
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use konfidence_sdk_core::store::MemoryStore;

    use super::*;
    use crate::{GitStore, MemoryGit, Settings};

    #[test]
    fn v36_a_slow_read_delays_no_other_namespace() {
        let domain = GitReleases::new(Arc::new(MemoryGit::default()), Settings::default());
        let store = MemoryStore::new();
        let read = Reader::cached(&store as &dyn GitStore);
        let target = GitTarget::default();
        let is_answered = |namespace| domain.grants.get(&domain, &read, namespace, &target).now_or_never().is_some();
        let slow = domain.grants.slot("slow");
        let _reading = slow.try_lock().unwrap();
        assert_eq!([is_answered("slow"), is_answered("other")], [false, true]);
    }
}
