//! Clusters in memory, in which a simulated Argo CD or Flux applies the apps of a [`MemoryGit`].
//!
//! The applier renders no manifests. It reads each app's versions as the controllers do, and `objects` builds the
//! statuses that a cluster would have with those versions.

mod objects;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use konfidence_types::git::GitTarget;

use crate::observe::Name;
use crate::observe::apps::{OWN_CLUSTER, clusters_of};
use crate::setup::apps::{AppStage, Apps};
use crate::versions::{ExactVersions, Version};
use crate::{ClusterCache, Clusters, Commit, Credentials, Git, MemoryGit, Remote, fields};

/// Clusters that are empty until objects are put into their caches. The kubeconfig of each is its name.
#[derive(Default)]
pub struct SimulatedClusters(Mutex<BTreeMap<String, ClusterCache>>);

impl Clusters for SimulatedClusters {
    fn watch(&self, kubeconfig: Option<&str>) -> ClusterCache {
        let mut caches = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        caches.entry(kubeconfig.unwrap_or(OWN_CLUSTER).into()).or_insert_with(empty_cluster).clone()
    }
}

fn empty_cluster() -> ClusterCache {
    let cache = ClusterCache::default();
    for kind in ClusterCache::kinds() {
        cache.listed(&kind.kind, &BTreeSet::new());
    }
    cache
}

/// The Argo CD or Flux of all stages of a project with `apps`.
pub struct SimulatedApplier {
    apps: Apps,
    git: Arc<MemoryGit>,
    clusters: Arc<SimulatedClusters>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The commit of each branch that was applied last.
    heads: BTreeMap<String, String>,
    crashes: Vec<Crash>,
    /// By branch and file, the Application that applies an app whose entry names no object.
    applications: BTreeMap<(String, String), String>,
}

/// Versions whose pods crash in one stage.
struct Crash {
    /// As `STAGE/APP`.
    stage: String,
    component: String,
    version: Version,
}

impl State {
    /// Returns the objects that apply `stage`, as `KIND/NAMESPACE/NAME`.
    fn appliers_of(&mut self, stage: &AppStage<'_>) -> BTreeSet<String> {
        let target = &stage.target;
        if !target.observe.is_empty() {
            return target.observe.iter().cloned().collect();
        }
        // Apps that share a file share its Application, because the set-up holds an app whose file has several.
        let own = format!("Application/argocd/{}-{}", stage.app, stage.environment.name);
        let files = target.fields.iter().map(|field| (target.branch.clone(), field.file.clone()));
        files.map(|file| self.applications.entry(file).or_insert_with(|| own.clone()).clone()).collect()
    }
}

impl SimulatedApplier {
    /// Commits `files` to the branch of each stage, and returns an applier that has applied nothing yet.
    pub fn new(apps: Apps, files: &[(&str, &str)], git: Arc<MemoryGit>, clusters: Arc<SimulatedClusters>) -> Self {
        for branch in apps.environments.iter().map(|stage| &stage.target.branch).collect::<BTreeSet<_>>() {
            for (path, text) in files {
                git.commit(branch, path, text);
            }
        }
        Self { apps, git, clusters, state: Mutex::default() }
    }

    /// Applies the head of each branch. It fails if the apps cannot be found there.
    pub async fn sync(&self) -> Result<(), String> {
        let mut heads = BTreeMap::new();
        for stage in &self.apps.environments {
            heads.insert(stage.target.branch.clone(), self.head(&stage.target).await?);
        }
        if self.lock().heads == heads {
            return Ok(());
        }
        let stages = self.stages().await?;
        let mut state = self.lock();
        let mut appliers: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for stage in &stages {
            for name in state.appliers_of(stage) {
                for cluster in clusters_of(&stage.target) {
                    appliers.entry((cluster, name.clone())).or_default().push(stage);
                }
            }
        }
        for ((cluster, name), stages) in appliers {
            let cache = self.clusters.watch(Some(cluster));
            let head = &heads[&stages[0].target.branch];
            objects::put(&cache, &Name::parse(&name)?, &stages, head, &state.crashes);
        }
        state.heads = heads;
        Ok(())
    }

    /// Commits a version to `stage`, which is `STAGE/APP`. It fails if the app has no such component or field.
    pub async fn commit(&self, stage: &str, version: &str) -> Result<(), String> {
        let stage = self.find(stage).await?;
        let target = &stage.target;
        let versions = ExactVersions::from([parse_version(&stage, version)?]);
        let parent = self.head(target).await?;
        let paths = fields::paths(&target.fields);
        let before = self.git.read(&remote(target), &parent, &paths).await.map_err(|error| error.to_string())?;
        let files = fields::write(&target.fields, &before, &fields::render(&target.fields, &versions)?)?;
        let message = format!("deploy {version} to {stage}");
        let commit = Commit { parent, files, author: "ci".into(), message, ..Commit::default() };
        let pushed = self.git.push(&remote(target), &commit).await.map_err(|error| error.to_string())?;
        pushed.map(drop).ok_or_else(|| format!("the branch {} has changed meanwhile; commit again", target.branch))
    }

    /// Makes the pods of a version crash in `stage`, from the next sync on. It fails if the app has no such component.
    pub async fn crash(&self, stage: &str, version: &str) -> Result<(), String> {
        let (component, version) = parse_version(&self.find(stage).await?, version)?;
        self.lock().crashes.push(Crash { stage: stage.into(), component, version });
        self.lock().heads.clear();
        Ok(())
    }

    /// Returns what git has for `stage`: one version, or a list of `COMPONENT=VERSION`. It fails if there is no such app.
    pub async fn version(&self, stage: &str) -> Result<String, String> {
        let versions = self.find(stage).await?.versions;
        let has_several = versions.len() > 1;
        let described =
            versions.iter().map(
                |(component, version)| {
                    if has_several { format!("{component}={version}") } else { version.to_string() }
                },
            );
        Ok(described.collect::<Vec<_>>().join(","))
    }

    async fn head(&self, target: &GitTarget) -> Result<String, String> {
        self.git.head(&remote(target), Duration::ZERO).await.map_err(|error| error.to_string())
    }

    async fn stages(&self) -> Result<Vec<AppStage<'_>>, String> {
        let trees = self.apps.read(&*self.git, &Credentials::default()).await?;
        Ok(self.apps.expand(&trees)?.stages)
    }

    async fn find(&self, name: &str) -> Result<AppStage<'_>, String> {
        let stages = self.stages().await?;
        let names: Vec<_> = stages.iter().map(ToString::to_string).collect();
        let found = stages.into_iter().find(|stage| stage.to_string() == name);
        found.ok_or_else(|| format!("the repository has no app {name}; name one of {}", names.join(", ")))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn remote(target: &GitTarget) -> Remote {
    Remote::new(&target.url, &target.branch)
}

/// Parses `COMPONENT=TAG@DIGEST`. The digest is optional, and so is the component of an app that has only one.
fn parse_version(stage: &AppStage<'_>, text: &str) -> Result<(String, Version), String> {
    let components: Vec<_> = stage.versions.keys().map(String::as_str).collect();
    let (component, version) = match (text.split_once('='), components.as_slice()) {
        (Some((component, version)), _) if components.contains(&component) => (component, version),
        (None, [only]) => (*only, text),
        _ => {
            return Err(format!(
                "{text} does not name a component of {stage}; write COMPONENT=VERSION with one of {}",
                components.join(", ")
            ));
        }
    };
    let (tag, digest) = version.split_once('@').unwrap_or((version, ""));
    Ok((component.into(), Version { tag: tag.into(), digest: digest.into() }))
}
