//! What the clusters of an app show, without the workloads of its neighbours (V28, V37, V38).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_types::git::GitTarget;

use super::cache::Blind;
use super::workloads::{Progress, Workload};
use super::{Name, Neighbours, Observed, image_name};
use crate::{ClusterCache, Clusters};

/// The name of the controllers' own cluster.
pub(crate) const OWN_CLUSTER: &str = "in-cluster";

/// The kubeconfig of each other cluster that an admin has granted to a project.
pub(crate) type Kubeconfigs = BTreeMap<String, String>;

#[derive(Debug, Default)]
pub(crate) struct Sighting {
    pub(crate) observed: Vec<Observed>,
    /// A sentence about each cluster that cannot be read.
    pub(crate) lost: Vec<String>,
    pub(crate) is_connecting: bool,
}

pub(crate) fn clusters_of(target: &GitTarget) -> Vec<&str> {
    let named: Vec<_> = target.app.iter().flat_map(|app| &app.clusters).map(String::as_str).collect();
    if named.is_empty() { vec![OWN_CLUSTER] } else { named }
}

/// Returns the objects that `target` observes in one of its clusters.
pub(crate) fn observed_in<'a>(target: &'a GitTarget, cluster: &str) -> impl Iterator<Item = &'a String> + use<'a> {
    // The admin's list is checked against `observe`, so `matches` may only narrow that.
    let matches = target.app.as_ref().and_then(|app| app.matches.get(cluster));
    let matches = matches.filter(|matches| matches.iter().any(|entry| target.observe.contains(entry)));
    target.observe.iter().filter(move |entry| matches.is_none_or(|matches| matches.contains(entry)))
}

/// Returns the cache of a cluster, if the admin has granted that.
pub(crate) fn cache_of(
    clusters: Option<&dyn Clusters>,
    kubeconfigs: &Kubeconfigs,
    cluster: &str,
) -> Result<ClusterCache, Blind> {
    let kubeconfig = match kubeconfigs.get(cluster) {
        _ if cluster == OWN_CLUSTER => None,
        Some(kubeconfig) => Some(kubeconfig.as_str()),
        None => {
            return Err(Blind::Lost(format!(
                "cannot be read, because the project has no credentials for that cluster; have an \
                 admin run `konfidence cluster grant {cluster} --from-context CONTEXT`"
            )));
        }
    };
    let clusters = clusters.ok_or_else(|| {
        Blind::Lost(
            "cannot be read, because the program that embeds the SDK has not called `GitReleases::with_clusters`"
                .into(),
        )
    })?;
    Ok(clusters.watch(kubeconfig))
}

/// Returns a number above zero that changes with each change in a cluster of `target`.
pub(crate) fn revision(clusters: Option<&dyn Clusters>, kubeconfigs: &Kubeconfigs, target: &GitTarget) -> u64 {
    let caches = clusters_of(target).into_iter().filter_map(|cluster| cache_of(clusters, kubeconfigs, cluster).ok());
    caches.map(|cache| cache.revision()).fold(1, u64::wrapping_add)
}

/// Returns whether `image` is that of a field. One that names none may have the name of its component or its app.
pub(crate) fn is_own_image(app: &str, target: &GitTarget, image: &str) -> bool {
    let name = image_name(image);
    target.fields.iter().any(|field| match &field.image {
        Some(own) => image_name(own) == name,
        None => name == app || name == field.component,
    })
}

/// `is_granted` is about the pods of the controllers' own cluster. In any other, the kubeconfig's permissions decide.
pub(crate) fn observe(
    clusters: Option<&dyn Clusters>,
    kubeconfigs: &Kubeconfigs,
    app: &str,
    target: &GitTarget,
    is_granted: &dyn Fn(&str) -> bool,
) -> Sighting {
    let in_cluster = |cluster: &str| -> Result<Vec<Observed>, Blind> {
        let is_own = cluster == OWN_CLUSTER;
        let cache = cache_of(clusters, kubeconfigs, cluster)?;
        let mut all = Vec::new();
        for entry in observed_in(target, cluster) {
            let Ok(name) = Name::parse(entry) else { continue };
            let name = Name { cluster: if is_own { String::new() } else { cluster.into() }, ..name };
            let is_shared = target.app.as_ref().is_some_and(|app| app.shared.contains(entry));
            let whole = cache.observe(name, &|namespace| !is_own || is_granted(namespace), is_shared)?;
            all.push(if is_shared { own_part(&whole, app, target) } else { Arc::unwrap_or_clone(whole) });
        }
        Ok(all)
    };
    let mut sighting = Sighting::default();
    for cluster in clusters_of(target) {
        match in_cluster(cluster) {
            Ok(observed) => sighting.observed.extend(observed),
            Err(Blind::Connecting) => sighting.is_connecting = true,
            Err(Blind::Lost(why)) => sighting.lost.push(format!("the cluster {cluster} {why}")),
        }
    }
    sighting
}

fn own_part(whole: &Observed, app: &str, target: &GitTarget) -> Observed {
    let is_own = |workload: &&Workload| workload.images.iter().any(|image| is_own_image(app, target, image));
    let (own, others): (Vec<_>, Vec<_>) = whole.workloads.iter().partition(is_own);
    let is_troubled = others.iter().any(|workload| workload.progress != Progress::Done);
    Observed {
        neighbours: Some(if is_troubled { Neighbours::Troubled } else { Neighbours::Settled }),
        sight: whole.sight.clone(),
        workloads: own.into_iter().cloned().collect(),
        missing: whole.missing.clone(),
        has_unread_rollout: whole.has_unread_rollout,
        ..Observed::new(whole.name.clone(), whole.body.clone())
    }
}
