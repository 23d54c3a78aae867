//! What an admin has granted to the Stages of one namespace. The apps in it share one read for each round of polls (V36).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::internal::stages::recorded_namespace;
use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError};
use konfidence_types::git::{GIT_ACCESS, GitAccess, GitTarget};
use konfidence_types::{Landscape, label};
use kube::ResourceExt;

use crate::fault::Fault;
use crate::load::Read;
use crate::observe::apps::Kubeconfigs;
use crate::{GitReleases, Remote, access};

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
        let own = read.live().get(&Key::<Namespace>::cluster(namespace)).await?;
        let label = |name| own.found()?.labels().get(name).cloned();
        let parent = label(label::PARENT).unwrap_or(namespace.into());
        let list = read.live().get(&Key::<Namespace>::cluster(&parent)).await?;
        let allowed = list.found().and_then(|project| GIT_ACCESS.read(&project.metadata)).unwrap_or(Ok(Vec::new()));
        let mut allowed = allowed.map_err(|why| Fault::Access(why.to_string()));
        let mut others = BTreeMap::<_, String>::new();
        if let Some(cluster) = domain.cluster.get() {
            let landscapes = Reader::cached(&**cluster).list(&Query::<Landscape>::within(&parent)).await?.items;
            others.extend(landscapes.iter().filter_map(|it| Some((it.name_any(), recorded_namespace(it)?.into()))));
            // Any user who may create a namespace can give it the label, so only the project's own Landscape counts (V10).
            if parent != namespace && others.values().all(|other| other != namespace) {
                let remedy = "create one, or run `konfidence setup`";
                allowed =
                    Err(Fault::Access(format!("no Landscape of the project {parent} has this namespace; {remedy}")));
            }
            others.retain(|_, other| other != namespace);
        }
        let mut secrets = BTreeMap::new();
        let names: BTreeSet<_> = allowed.iter().flatten().filter_map(|access| access.secret.clone()).collect();
        for name in names {
            let key = Key::<Secret>::new(&domain.settings.namespace, &name);
            let missing = format!("the Secret {key} does not exist; run `konfidence setup` with KONFIDENCE_GIT_TOKEN");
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

#[derive(Default)]
pub(crate) struct SharedGrants {
    /// The end of the present round. A load has no clock, so decisions report it.
    round: AtomicI64,
    by_namespace: futures::lock::Mutex<BTreeMap<String, (i64, Arc<Grants>)>>,
}

impl SharedGrants {
    pub(crate) fn note_round(&self, end: Timestamp) {
        self.round.store(end.as_millisecond(), Ordering::Relaxed);
    }

    /// Returns the grants that were read in this round. A refusal is never taken from those, so a set-up counts at once.
    pub(crate) async fn get(
        &self,
        domain: &GitReleases,
        read: &Read<'_>,
        namespace: &str,
        target: &GitTarget,
    ) -> Result<Arc<Grants>, StoreError> {
        let mut known = self.by_namespace.lock().await;
        let round = self.round.load(Ordering::Relaxed);
        known.retain(|_, (read_in, _)| *read_in == round);
        if let Some((_, grants)) = known.get(namespace).filter(|(_, grants)| grants.admit(target).is_ok()) {
            return Ok(grants.clone());
        }
        let grants = Arc::new(Grants::read(domain, read, namespace).await?);
        known.insert(namespace.into(), (round, grants.clone()));
        Ok(grants)
    }
}
