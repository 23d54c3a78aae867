//! A whole project in memory, for the tests of a program that uses a [`Project`].
//!
//! `controllers` runs the real domains, and `admin` applies the objects of the set-up. The simulated Argo CD and Flux
//! are in the git crate, because they read and write the same fields as its rules.

mod admin;
mod controllers;
mod spelling;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::ByteString;
use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::outgoing::{Request, Response};
use konfidence_sdk_core::store::{MemoryStore, ObjectStore, Query};
use konfidence_sdk_git::project::internal::Apps;
use konfidence_sdk_git::{ClusterCache, Clusters, MemoryGit, SimulatedApplier, SimulatedClusters};
use konfidence_types::delivery::DeploymentTarget;
use serde_json::json;

use self::admin::Applied;
use self::controllers::Controllers;
use super::pushes::PushesError;
use super::{Place, Project, ProjectError, SetupHost, SetupRequest};

/// Monday, 4 January 2027, at 10:00 UTC.
const START: Timestamp = Timestamp::constant(1_799_056_800, 0);
/// Time between two turns of the applier and the controllers.
const STEP: Duration = Duration::from_secs(10);
/// Time after the set-up in which the first versions become active.
const WARM_UP: Duration = Duration::from_mins(5);

/// A project with `apps` that runs in memory: its store, its git repository, the real controllers with their gates, and a
/// simulated Argo CD or Flux.
///
/// They share one clock, and do nothing until the test calls [`advance`](Self::advance). No async runtime is needed.
///
/// ```
/// use std::time::Duration;
///
/// use konfidence_sdk::project::{Place, Request, TestProject};
///
/// # futures::executor::block_on(async {
/// let file = "
/// project: shop
/// git: {url: 'https://git.example/shop'}
/// stages: {dev: {}, prod: {}}
/// apps: [{fields: [{file: '{app}/{stage}.yaml', path: tag}]}]
/// ";
/// let [dev, prod] = ["dev", "prod"].map(|landscape| Place { landscape, name: "cart" });
/// let shop = TestProject::new(file, &[("cart/dev.yaml", "tag: v1"), ("cart/prod.yaml", "tag: v1")]).await?;
/// shop.commit(dev, "v2").await?;
/// shop.advance(Duration::from_mins(5)).await?;
/// shop.project().approve_version(prod, "v2", &Request::by("anna")).await?;
/// shop.advance(Duration::from_mins(1)).await?;
/// assert_eq!(shop.version(prod).await?, "v2");
/// # Ok::<(), konfidence_sdk::project::ProjectError>(())
/// # }).unwrap();
/// ```
///
/// The applier renders no manifests: each app gets one workload with one pod, which has the versions that are in git.
/// Nothing merges pull requests or runs the Jobs of checks, and the store enforces no RBAC.
pub struct TestProject {
    project: Project<MemoryStore>,
    clock: ManualClock,
    git: Arc<MemoryGit>,
    clusters: Arc<SimulatedClusters>,
    applier: Option<SimulatedApplier>,
    controllers: Controllers,
    applied: Applied,
}

impl TestProject {
    /// Commits `files`, which are paths with their texts, and sets up the project that the `konfidence.yaml` in `file`
    /// describes.
    ///
    /// The clock starts on Monday, 4 January 2027, at 10:00 UTC. When this function returns, a few minutes have passed,
    /// and each stage runs the versions in its files.
    ///
    /// If `file` has checks, those first versions have to pass them too, so the function returns right after the set-up.
    /// Call [`answer_checks`](Self::answer_checks), and then advance the clock by the checks' duration.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if `file` has no `apps`, if `konfidence setup` would refuse it, if an app has to name the
    /// object that applies it, or if the path of a file seems to have a misspelt stage or app.
    pub async fn new(file: &str, files: &[(&str, &str)]) -> Result<Self, ProjectError> {
        let apps = parse(file)?;
        let has_checks = apps.all_environments().any(|stage| !stage.checks().is_empty());
        let clock = ManualClock::new(START);
        let store = MemoryStore::with_clock(clock.clone());
        let mut test = Self::installed(&apps.project.name, &apps.project.installation.0, store, clock);
        test.prepare_cluster(&apps).await?;
        test.applier = Some(SimulatedApplier::new(parse(file)?, files, test.git.clone(), test.clusters.clone()));
        spelling::check(&apps, &*test.git, files).await.map_err(invalid)?;
        test.advance(Duration::ZERO).await?;

        let plan = Box::pin(test.project.plan_setup(&test.setup_request(file), &test)).await?;
        Box::pin(test.project.set_up(&plan, &test)).await?;
        test.require_appliers().await?;
        // Nothing answers the checks yet, so they would fail, and a later release would have no version to go back to.
        if !has_checks {
            test.advance(WARM_UP).await?;
        }
        Ok(test)
    }

    /// Starts only the controllers, with an empty repository and an empty cluster, for a test of the set-up itself.
    ///
    /// The test plays the applier through [`cluster`](Self::cluster), and passes this value to
    /// [`Project::set_up`] as the [`SetupHost`]. `store` may have objects already, and should use the same `clock`.
    pub fn without_applier(project: &str, store: MemoryStore, clock: ManualClock) -> Self {
        Self::installed(project, "konfidence-system", store, clock)
    }

    /// Starts controllers that are installed in `namespace`.
    fn installed(project: &str, namespace: &str, store: MemoryStore, clock: ManualClock) -> Self {
        let git = Arc::new(MemoryGit::default());
        let clusters = Arc::new(SimulatedClusters::default());
        let controllers = Controllers::new(namespace, &store, &clock, git.clone(), clusters.clone());
        let project = Project::open(store, project).with_clock(clock.clone());
        Self { project, clock, git, clusters, applier: None, controllers, applied: Applied::default() }
    }

    /// Returns the project, for the program under test.
    pub fn project(&self) -> &Project<MemoryStore> {
        &self.project
    }

    /// Returns the repository, in which a test can commit and read whole files.
    pub fn git(&self) -> &MemoryGit {
        &self.git
    }

    /// Returns the clock.
    pub fn clock(&self) -> &ManualClock {
        &self.clock
    }

    /// Returns what the controllers see of their own cluster.
    pub fn cluster(&self) -> ClusterCache {
        self.clusters.watch(None)
    }

    /// Returns a request to set up `file` with this repository and these clusters.
    pub fn setup_request(&self, file: &str) -> SetupRequest {
        SetupRequest::new(file, self.git.clone(), self.clusters.clone())
    }

    /// Lets `server` answer the requests of Prometheus and HTTP checks. Until then, they get no response.
    pub fn answer_checks(&self, server: impl Fn(&Request) -> Result<Response, String> + Send + Sync + 'static) {
        self.controllers.answer_checks(Box::new(server));
    }

    /// Commits a version of an app, as its CI would. For an app with several components, write `COMPONENT=VERSION`.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the repository has no such app or component, or the version does not fit its field.
    pub async fn commit(&self, app: Place<'_>, version: &str) -> Result<(), ProjectError> {
        self.applier()?.commit(&app.to_string(), version).await.map_err(invalid)
    }

    /// Makes the pods of a version crash in one stage, whether that version runs there already or arrives later.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the repository has no such app or component.
    pub async fn crash(&self, app: Place<'_>, version: &str) -> Result<(), ProjectError> {
        self.applier()?.crash(&app.to_string(), version).await.map_err(invalid)
    }

    /// Returns the version that git has for an app. With several components, it has the form `api=v2,web=v7`.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the repository has no such app.
    pub async fn version(&self, app: Place<'_>) -> Result<String, ProjectError> {
        self.applier()?.version(&app.to_string()).await.map_err(invalid)
    }

    /// Lets time pass. Now and after every ten seconds, the applier syncs and the controllers do all that is due.
    ///
    /// # Errors
    /// [`ProjectError::Interrupted`] if a controller fails, and [`ProjectError::Push`] if the repository no longer has
    /// any app.
    pub async fn advance(&self, duration: Duration) -> Result<(), ProjectError> {
        let mut left = duration;
        loop {
            if let Some(applier) = &self.applier {
                applier.sync().await.map_err(invalid)?;
            }
            self.controllers.run_until_idle().await?;
            if left.is_zero() {
                return Ok(());
            }
            let step = left.min(STEP);
            self.clock.advance(SignedDuration::try_from(step).unwrap_or_default());
            left = left.saturating_sub(step);
        }
    }

    fn applier(&self) -> Result<&SimulatedApplier, ProjectError> {
        let why = "this test project has no applier; create it with `TestProject::new`";
        self.applier.as_ref().ok_or_else(|| invalid(why.into()))
    }

    /// Creates the controllers' namespace, and grants the clusters that the stages name, as `konfidence cluster grant` does.
    async fn prepare_cluster(&self, apps: &Apps) -> Result<(), PushesError> {
        let namespace = &apps.project.installation.0;
        self.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})).await?;
        let settings = apps.environments.iter().filter_map(|stage| stage.target.app.as_ref());
        let clusters: BTreeSet<_> = settings.flat_map(|app| &app.clusters).collect();
        let metadata = json!({"namespace": namespace, "name": apps.project.secret()});
        let mut secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata});
        for cluster in clusters {
            secret["data"][format!("cluster.{cluster}")] = json!(ByteString(cluster.as_bytes().to_vec()));
        }
        self.apply(&secret).await
    }

    /// Refuses an app that the set-up holds, because nothing would ever be released to it.
    async fn require_appliers(&self) -> Result<(), ProjectError> {
        let targets = self.project.store().list(&Query::<DeploymentTarget>::all()).await?.items;
        let unmatched = targets.iter().find_map(|target| target.spec.git.as_ref()?.app.as_ref()?.unmatched.clone());
        unmatched.map_or(Ok(()), |why| Err(invalid(why)))
    }
}

fn parse(file: &str) -> Result<Apps, ProjectError> {
    Apps::parse(file).unwrap_or_else(|| Err("konfidence.yaml has no `apps` key; add one".into())).map_err(invalid)
}

fn invalid(why: String) -> ProjectError {
    PushesError::Invalid(why).into()
}
