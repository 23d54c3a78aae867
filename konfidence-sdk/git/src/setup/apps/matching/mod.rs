//! The live objects that apply an app whose entry has neither `argocd` nor `flux` (V57, V58).
//!
//! | module | answers |
//! |---|---|
//! | `folders` | which files the build of a folder reads |
//! | `artifacts` | which files Flux copies into another source |
//! | `readers` | which objects of a cluster read a file |
//! | `deployers` | to which object a reader passes a version on |
//!
//! This module chooses among those. It never guesses: without exactly one answer, the app is held in that stage.

mod artifacts;
mod deployers;
mod folders;
mod readers;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_base::list;
use konfidence_sdk_core::condition::foreign;
use konfidence_types::git::GitTarget;

use self::deployers::Owner;
use self::folders::Folders;
use self::readers::{Cluster, Readers};
use super::{AppStage, Expansion, Trees};
use crate::observe::apps::{OWN_CLUSTER, cache_of, clusters_of, observed_in};
use crate::observe::cache::Blind;
use crate::{Clusters, Git, access};

/// Maximum number of objects that a DeploymentTarget observes.
const MAX_OBSERVED: usize = 32;

/// The stored targets of a project, by `STAGE/APP`.
pub type Recorded = BTreeMap<String, GitTarget>;

/// The objects of one app in one stage, by cluster.
type Matches = BTreeMap<String, Vec<String>>;

/// All that the search needs from the clusters and from git.
#[derive(Default)]
pub struct Search {
    namespaces: BTreeSet<String>,
    /// Each cluster, or why it cannot be read.
    clusters: BTreeMap<String, Result<Cluster, String>>,
    /// By branch.
    folders: BTreeMap<String, Folders>,
}

impl Search {
    /// Reads what the apps without names need. `None`: a cluster has yet to answer, so call again.
    pub async fn read(
        expansion: &Expansion<'_>,
        git: &dyn Git,
        clusters: &dyn Clusters,
        secret: &Secret,
        namespaces: &BTreeSet<String>,
    ) -> Result<Option<Self>, String> {
        let targets = || expansion.stages.iter().filter(|stage| stage.needs_search()).map(|stage| &stage.target);
        let kubeconfigs = access::kubeconfigs(secret);
        let mut search = Self { namespaces: namespaces.clone(), ..Self::default() };
        for name in targets().flat_map(clusters_of).collect::<BTreeSet<_>>() {
            let cluster = match cache_of(Some(clusters), &kubeconfigs, name).and_then(|cache| cache.appliers()) {
                Ok(appliers) => Ok(Cluster::new(appliers, namespaces)),
                Err(Blind::Lost(why)) => Err(format!("the cluster {name} {why}")),
                Err(Blind::Connecting) => return Ok(None),
            };
            search.clusters.insert(name.into(), cluster);
        }
        for (name, cluster) in &mut search.clusters {
            if let Some(cluster) = cluster.as_mut().ok().filter(|cluster| cluster.has_flux()) {
                let kubeconfig = if name == OWN_CLUSTER { None } else { kubeconfigs.get(name) };
                let remedy = kubeconfig.map_or("setup".into(), |_| format!("cluster grant {name}"));
                let gap = |kind: &str, why: String| {
                    format!(
                        "Konfidence cannot list Flux's {kind} in the cluster {name} ({why}); have an admin \
                         run `konfidence {remedy}` again"
                    )
                };
                let kubeconfig = kubeconfig.map(String::as_str);
                cluster.repositories =
                    clusters.git_repositories(kubeconfig).await.map_err(|why| gap("GitRepositories", why));
                if cluster.has_external_artifacts() {
                    let listed = clusters.artifact_generators(kubeconfig).await;
                    cluster.generators = listed.map_err(|why| gap("ArtifactGenerators", why));
                }
            }
        }
        for target in targets().map(|target| (&target.branch, target)).collect::<BTreeMap<_, _>>().into_values() {
            let folders = Folders::read(git, &access::remote(secret, target)?).await.map_err(|why| why.to_string())?;
            search.folders.insert(target.branch.clone(), folders);
        }
        Ok(Some(search))
    }

    /// Returns why a cluster of `target` could not be searched completely.
    fn gap(&self, target: &GitTarget) -> Option<&String> {
        clusters_of(target).into_iter().find_map(|name| match self.clusters.get(name)? {
            Ok(cluster) => cluster.repositories.as_ref().and(cluster.generators.as_ref()).err(),
            Err(why) => Some(why),
        })
    }
}

/// A search with the readers of each file, by cluster and branch.
struct Matcher<'a> {
    search: &'a Search,
    trees: &'a Trees,
    readers: BTreeMap<(&'a str, &'a str), Readers<'a>>,
}

/// For each cluster and each position of a field, the groups of objects that could deploy that field.
type Candidates = BTreeMap<(String, usize), BTreeSet<Vec<String>>>;

impl Matcher<'_> {
    fn candidates(&self, stage: &AppStage<'_>) -> Candidates {
        let AppStage { app, environment, target, .. } = stage;
        let mut candidates = Candidates::new();
        let Some(folders) = self.search.folders.get(&target.branch) else { return candidates };
        for (position, field) in target.fields.iter().enumerate() {
            let owner = Owner::of(field, &self.trees[&target.branch].files[&field.file], folders);
            for name in clusters_of(target) {
                let Some(Ok(cluster)) = self.search.clusters.get(name) else { continue };
                let Some(readers) = self.readers[&(name, &*target.branch)].get(&field.file) else { continue };
                // With a branch for each stage, `HEAD` is probably that of another one.
                let ignores_head = self.trees.len() > 1 && readers.values().any(|names_branch| *names_branch);
                let readers = readers.iter().filter(|(_, names_branch)| **names_branch || !ignores_head);
                for object in readers.flat_map(|(reader, _)| cluster.deployers(reader, &owner, app, &environment.name))
                {
                    candidates.entry((name.into(), position)).or_default().insert(object);
                }
            }
        }
        candidates
    }

    /// Matches all stages of one app.
    fn match_app(&self, stages: &mut [AppStage<'_>], recorded: &Recorded) {
        let candidates: Vec<_> = stages.iter().map(|stage| self.candidates(stage)).collect();
        let mut results = Vec::new();
        for (position, stage) in stages.iter().enumerate().filter(|(_, stage)| stage.needs_search()) {
            let stored = recorded.get(&stage.to_string());
            let mut own = candidates[position].clone();
            for ((cluster, _), objects) in &mut own {
                // A recorded object stays, whatever has been created since.
                prefer(objects, |group| {
                    stored.is_some_and(|stored| observed_in(stored, cluster).any(|own| group.contains(own)))
                });
                // Prod's overlay may build on staging's, and so reads staging's file too.
                prefer(objects, |object| {
                    let mut later = candidates[position + 1..].iter().flatten();
                    !later.any(|((other, _), theirs)| other == cluster && theirs.contains(object))
                });
            }
            results.push((position, self.choose(stage, &own, stored)));
        }
        for (position, result) in &results {
            stages[*position].record(result.clone());
        }
        let shared: Vec<_> = results
            .iter()
            .filter_map(|(position, _)| Some((*position, shared_object(&stages[*position], stages)?)))
            .collect();
        for (position, why) in shared {
            stages[position].record(Err(why));
        }
    }

    fn choose(
        &self,
        stage: &AppStage<'_>,
        candidates: &Candidates,
        stored: Option<&GitTarget>,
    ) -> Result<Matches, String> {
        let target = &stage.target;
        let mut matches = Matches::new();
        for ((cluster, position), groups) in candidates {
            let objects: Vec<_> = groups.iter().flatten().cloned().collect();
            if groups.len() > 1 {
                return Err(format!(
                    "several objects apply {file}: {objects}; choose the Argo CD or Flux object that Konfidence \
                     should watch, or a list of objects if all of them have to run each version: {remedy}",
                    file = target.fields[*position].file,
                    objects = list(&objects, ", "),
                    remedy = stage.remedy(&objects[0])
                ));
            }
            let known = matches.entry(cluster.clone()).or_default();
            known.extend(objects);
            known.sort();
            known.dedup();
        }
        if matches.values().flatten().collect::<BTreeSet<_>>().len() > MAX_OBSERVED {
            return Err(format!(
                "more than {MAX_OBSERVED} Argo CD or Flux objects deploy the app's files in this stage; split the app \
                 into several apps"
            ));
        }
        let unread = (0..target.fields.len()).find(|field| candidates.keys().all(|(_, position)| position != field));
        let idle_cluster = clusters_of(target).into_iter().find(|cluster| !matches.contains_key(*cluster));
        if unread.is_none() && idle_cluster.is_none() {
            return Ok(matches);
        }
        if let Some(why) = self.search.gap(target) {
            // An outage during the set-up must not undo what an earlier set-up has found.
            let stored =
                stored.filter(|stored| clusters_of(stored) == clusters_of(target) && !stored.observe.is_empty());
            let stored = stored.ok_or_else(|| format!("{why}, and then run `konfidence setup`"))?;
            let of_cluster = |cluster: &str| (cluster.into(), observed_in(stored, cluster).cloned().collect());
            return Ok(clusters_of(target).into_iter().map(of_cluster).collect());
        }
        Err(format!(
            "no Application, Kustomization or HelmRelease was found for {file} from the branch {branch} in the cluster \
             {cluster}; Konfidence has searched the namespaces {namespaces} by each object's sources, paths, values files \
             and components, and cannot follow a plugin, a generator's files or an OCI artifact; {remedy}, or pass \
             another namespace with --search-namespace; then run `konfidence setup`",
            file = target.fields[unread.unwrap_or(0)].file,
            branch = target.branch,
            cluster = idle_cluster.map_or_else(|| clusters_of(target).join(" or "), str::to_owned),
            namespaces = list(&Vec::from_iter(&self.search.namespaces), ", "),
            remedy = stage.remedy("KIND/NAMESPACE/NAME")
        ))
    }
}

/// Keeps only the preferred objects, if there are any.
fn prefer(objects: &mut BTreeSet<Vec<String>>, is_preferred: impl Fn(&Vec<String>) -> bool) {
    if objects.iter().any(&is_preferred) {
        objects.retain(is_preferred);
    }
}

/// Returns why `stage` is held, if another of the app's `stages` observes one of its objects (V37).
fn shared_object(stage: &AppStage<'_>, stages: &[AppStage<'_>]) -> Option<String> {
    for other in stages.iter().filter(|other| other.environment.name != stage.environment.name) {
        for cluster in clusters_of(&stage.target).into_iter().filter(|own| clusters_of(&other.target).contains(own)) {
            let is_shared = |object: &&String| observed_in(&other.target, cluster).any(|theirs| theirs == *object);
            if let Some(object) = observed_in(&stage.target, cluster).find(is_shared) {
                let remedy = stage.remedy("Deployment/NAMESPACE/NAME");
                return Some(format!(
                    "{object} applies {other} too, so its status cannot show which of the two stages runs a version; \
                     choose a workload that belongs only to {stage}: {remedy}"
                ));
            }
        }
    }
    None
}

impl AppStage<'_> {
    fn needs_search(&self) -> bool {
        self.target.observe.is_empty() && self.unmatched().is_none()
    }

    /// Returns why it is held, if the search has found nothing to observe.
    pub fn unmatched(&self) -> Option<&str> {
        access::unmatched(&self.target)
    }

    fn remedy(&self, object: &str) -> String {
        format!("write `names: {{{self}: {object}}}` into the app's entry under `apps` in konfidence.yaml")
    }

    fn record(&mut self, result: Result<Matches, String>) {
        let app = self.target.app.get_or_insert_default();
        app.unmatched = result.as_ref().err().map(|why| foreign(why));
        app.matches = result.unwrap_or_default();
        self.target.observe = Vec::from_iter(app.matches.values().flatten().cloned().collect::<BTreeSet<_>>());
    }
}

impl Expansion<'_> {
    /// Gives each stage without names the objects that apply it, or the reason why it is held.
    pub fn find_matches(&mut self, search: &Search, trees: &Trees, recorded: &Recorded) {
        let mut matcher = Matcher { search, trees, readers: BTreeMap::new() };
        for target in self.apps.environments.iter().map(|stage| &stage.target) {
            for name in clusters_of(target) {
                if let (Some(Ok(cluster)), Some(folders)) =
                    (search.clusters.get(name), search.folders.get(&target.branch))
                {
                    matcher.readers.entry((name, &target.branch)).or_insert_with(|| cluster.readers(target, folders));
                }
            }
        }
        for stages in self.stages.chunk_by_mut(|one, other| one.app == other.app) {
            if stages.iter().any(AppStage::needs_search) {
                matcher.match_app(stages, recorded);
            }
        }
        self.mark_shared();
    }

    /// Gives each stage without names what the last set-up has recorded for it, without a new search.
    pub fn keep_matches(&mut self, recorded: &Recorded) {
        for stage in self.stages.iter_mut().filter(|stage| stage.needs_search()) {
            if let Some(app) = recorded.get(&stage.to_string()).and_then(|stored| stored.app.clone()) {
                stage.record(app.unmatched.map_or(Ok(app.matches), Err));
            }
        }
        self.mark_shared();
    }

    /// Returns a sentence about each match.
    pub fn describe_matches(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        for stage in &self.stages {
            for (cluster, objects) in stage.target.app.iter().flat_map(|app| &app.matches) {
                let place = if cluster == OWN_CLUSTER { String::new() } else { format!(" in the cluster {cluster}") };
                sentences.push(format!("{stage} is applied by {}{place}", objects.join(" and ")));
            }
        }
        sentences
    }
}
