//! The domain that tells a project what its repository has and it lacks: another `konfidence.yaml` (V171), and new apps, which
//! get their Stages if the admin has asked for that (V59, V60).
//!
//! It follows the copy of `konfidence.yaml` that the set-up has stored, and never the one in git. It only creates objects.
//! `file` compares the two, `survey` looks for apps, `project::apps::joining` has the rules for those, and `decide` the steps.

mod decide;
mod file;
mod survey;

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::{Event, NoEvents};
use konfidence_sdk_core::kernel::ApiVerb::{Get, List};
use konfidence_sdk_core::kernel::retried::{JobAttempt, RetriedJob};
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindUse, KindVisitor, NoCheck, Plan, Reader, Reconciler,
    Report, domain_store, keys,
};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::release::stages::recorded_namespace;
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GIT_ACCESS;
use konfidence_types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate};
use kube::ResourceExt;

use self::file::FileReading;
use self::survey::{Inputs, Survey};
use crate::GitReleases;
use crate::access::identity;
use crate::setup::TEMPLATE;
use crate::setup::apps::{APPLIED_FILE, AppliedFile, GIT_SETUP};

/// The condition of a project's VectorTemplate whose message has a line for each new app that waits.
pub const APPS_JOINED: &str = "AppsJoined";

domain_store! {
    /// The kinds that [`NewApps`] reads and creates.
    pub trait NewAppsStore: Namespace, Secret, Landscape, VectorTemplate, DeploymentTarget, Stage, VectorPromotionConfig
}

type Read<'a> = Reader<'a, dyn NewAppsStore>;

/// The domain that adds a repository's new apps to each project that was set up with `auto_join`. It commits nothing.
///
/// It also reports when `konfidence.yaml` on a project's branch differs from the applied one. Besides the permissions that it
/// declares, it needs `create` on Stages, DeploymentTargets and VectorPromotionConfigs to add apps.
#[derive(Clone)]
pub struct NewApps {
    releases: GitReleases,
    adds_apps: bool,
    background: Background<Key<Namespace>>,
}

impl NewApps {
    /// Creates the domain, which uses the git, the clusters and the interval of `releases`.
    pub fn new(releases: GitReleases) -> Self {
        Self { releases, adds_apps: true, background: Background::default() }
    }

    /// Adds no apps, whatever a project asks for, and only reports a file that differs.
    #[must_use]
    pub fn without_joining(self) -> Self {
        Self { adds_apps: false, ..self }
    }

    /// Returns the reconciler of this domain over `store`, with the system clock and without events.
    pub fn over(self, store: impl NewAppsStore + 'static) -> Reconciler<Self> {
        Reconciler::new(self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }

    async fn inputs(
        &self,
        read: &Read<'_>,
        namespace: &Namespace,
        template: Option<&VectorTemplate>,
        memory: &Memory,
    ) -> Result<Inputs, StoreError> {
        let record = namespace.value(&GIT_SETUP).unwrap_or_default();
        let mut inputs = Inputs {
            project: namespace.name_any(),
            applied: AppliedFile::of(template, &record),
            adds_apps: self.adds_apps && record.auto_join,
            record,
            allowed: namespace.value(&GIT_ACCESS).unwrap_or_default(),
            secret: None,
            landscapes: BTreeMap::new(),
            targets: Vec::new(),
        };
        if inputs.reads_git()
            && let Some(name) = inputs.allowed.iter().find_map(|access| access.secret.as_ref())
        {
            let key = Key::<Secret>::new(&self.releases.settings.namespace, name);
            let known = memory.inputs.as_ref().and_then(|last| last.secret.clone());
            inputs.secret = match known.filter(|known| !memory.awaits_next_look && Key::of(&**known) == key) {
                Some(known) => Some(known),
                None => read.live().get(&key).await?.found().cloned(),
            };
        }
        if !inputs.adds_apps {
            return Ok(inputs);
        }
        let landscapes = read.list(&Query::<Landscape>::within(&inputs.project)).await?.items;
        let landscapes = landscapes
            .iter()
            .filter_map(|landscape| Some((recorded_namespace(landscape)?.into(), landscape.name_any())));
        inputs.landscapes = landscapes.collect();
        let repository = inputs.allowed.first().map(|access| identity(&access.url));
        for stored in read.list(&Query::<DeploymentTarget>::all()).await?.items {
            let is_own = stored.namespace().is_some_and(|namespace| inputs.landscapes.contains_key(&namespace));
            if is_own || stored.spec.git.as_ref().map(|target| identity(&target.url)) == repository {
                let mut target = DeploymentTarget::new(&stored.name_any(), stored.spec.clone());
                target.metadata.namespace = stored.namespace();
                inputs.targets.push(target);
            }
        }
        Ok(inputs)
    }
}

/// The result of one look at a project's repository.
#[derive(Debug)]
struct Look {
    /// `None`: git has never answered.
    file: Option<FileReading>,
    /// `None`: no apps join this project.
    apps: Option<Result<Arc<Survey>, String>>,
}

impl Look {
    /// `last` is the previous result for the same inputs, which saves all work while no branch moves.
    async fn take(ports: GitReleases, inputs: Arc<Inputs>, last: Option<Arc<Self>>, now: Timestamp) -> Self {
        let earlier = last.as_ref().and_then(|last| last.file.as_ref());
        let file = file::read(&ports, &inputs, earlier).await.or_else(|| earlier.cloned());
        let earlier = last.and_then(|last| last.apps.clone()?.ok());
        let apps = if inputs.adds_apps { Some(survey::run(&ports, &inputs, earlier, now).await) } else { None };
        Self { file, apps }
    }
}

/// What one decision sees of a project.
pub struct View {
    inputs: Arc<Inputs>,
    template: Option<Arc<VectorTemplate>>,
    /// The last look, if that had the same inputs.
    job: Option<JobAttempt<Arc<Look>, String>>,
    has_tried: bool,
    refusal: Option<String>,
    interval: SignedDuration,
}

/// What a process remembers of one project.
#[derive(Default)]
pub struct Memory {
    inputs: Option<Arc<Inputs>>,
    job: Option<RetriedJob<Arc<Look>, String>>,
    /// Whether the creation of the last survey's objects has begun. What has failed is repeated after the next survey.
    has_tried: bool,
    /// Why the last creation has failed.
    refusal: Option<String>,
    /// Whether a decision has seen the end of the last look. The Secret is read again from then on.
    awaits_next_look: bool,
}

impl Memory {
    fn has_found_apps(&self) -> bool {
        let look = self.job.as_ref().and_then(|job| job.attempt().latest()?.clone().ok());
        look.and_then(|look| look.apps.clone()?.ok()).is_some_and(|survey| !survey.joining.is_empty())
    }

    fn job_for(&self, inputs: &Inputs) -> Option<JobAttempt<Arc<Look>, String>> {
        if self.inputs.as_deref() == Some(inputs) { self.job.as_ref().map(RetriedJob::attempt) } else { None }
    }
}

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Survey,
    Confirm,
    Create,
    Report,
}

/// The start of a survey.
#[derive(Clone, Debug, PartialEq)]
pub struct Effect(Arc<Inputs>, Timestamp);

impl Domain for NewApps {
    const NAME: &'static str = "git-new-apps";

    type Store = dyn NewAppsStore;
    type Key = Key<Namespace>;
    type Snapshot = Option<View>;
    type Action = Action;
    type Check = NoCheck;
    type Effect = Effect;
    type Memory = Memory;

    async fn load(&self, read: &Read<'_>, key: &Self::Key, memory: &Memory) -> Result<Option<View>, StoreError> {
        // What is created rests on live reads. A look and a report need only the caches.
        let own = if memory.has_found_apps() { read.live() } else { *read };
        let namespace = own.get(key).await?;
        let Some(namespace) = namespace.present().filter(|namespace| namespace.has(&GIT_SETUP)) else {
            return Ok(None);
        };
        let template = own.get(&Key::<VectorTemplate>::new(key.name(), TEMPLATE)).await?.found().cloned();
        let inputs = Arc::new(self.inputs(read, namespace, template.as_deref(), memory).await?);
        Ok(Some(View {
            template,
            job: memory.job_for(&inputs),
            has_tried: memory.has_tried,
            refusal: memory.refusal.clone(),
            interval: self.releases.interval,
            inputs,
        }))
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let gone = Plan { gone: true, ..Plan::default() };
        Ok(facts.snapshot.as_ref().map_or(gone, |view| decide::decide(view, facts.now)))
    }

    async fn verify(
        &self,
        _: &Read<'_>,
        _: &Self::Key,
        _: &mut Option<View>,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn background(&self) -> Option<&Background<Self::Key>> {
        Some(&self.background)
    }

    async fn perform(&self, Effect(inputs, now): &Effect, memory: &mut Memory) -> Result<(), Failure> {
        let last = memory.job_for(inputs).and_then(|job| job.latest()?.clone().ok());
        let look = Look::take(self.releases.clone(), inputs.clone(), last, *now);
        let look = async move { Ok(Arc::new(look.await)) };
        let job = RetriedJob::start(&self.background, Key::cluster(&inputs.project), None, look);
        *memory = Memory { inputs: Some(inputs.clone()), job: Some(job), ..Memory::default() };
        Ok(())
    }

    fn decided(memory: &mut Memory, view: &Option<View>, now: Timestamp) {
        if let (Some(job), Some(View { job: Some(seen), .. })) = (&mut memory.job, view) {
            job.decided(seen, now);
            memory.awaits_next_look = !seen.is_running();
        }
    }

    fn note(memory: &mut Memory, _: &Option<View>, report: &Report<Self>) -> Vec<Event> {
        if report.step.action == Action::Create {
            memory.has_tried = true;
            memory.refusal = report.result.as_ref().err().map(|failure| {
                format!(
                    "Konfidence cannot create the Kubernetes objects for a new app: \
                     {failure}; have an admin run `konfidence setup`"
                )
            });
        }
        Vec::new()
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let namespace = KindUse::<Namespace, Self>::watched(|_, changed| {
            keys(changed.readable().filter(|namespace| namespace.has(&GIT_SETUP)).map(|_| changed.key.clone()))
        });
        kinds.kind(namespace.verbs([Get]));
        // It is watched only for its cache, which the next poll reads.
        kinds.kind(KindUse::<DeploymentTarget, Self>::watched(|_, _| keys([])));
        kinds.kind::<Stage>(KindUse::live().reading(&["/spec/vector"]));
        kinds.kind::<VectorPromotionConfig>(KindUse::live().reading(&["/spec"]));
        kinds.kind::<Landscape>(KindUse::live().reading(&["/spec/namespace", "/status/namespace"]).verbs([List]));
        let template = KindUse::<VectorTemplate, Self>::watched(|_, changed| {
            let applied = changed.readable().filter(|template| template.has(&APPLIED_FILE));
            keys(applied.map(|_| Key::cluster(changed.key.namespace())))
        });
        // Only its annotation decides anything. The conditions that are written replace those that do not parse.
        let template = template.reading(&[]);
        kinds.kind(template.trimmed(|it| it.spec.vector_config = None).packed().verbs([Get]).writing_status());
        kinds.kind(KindUse::<Secret, Self>::live().only_in(|domain| &domain.releases.settings.namespace));
    }
}
