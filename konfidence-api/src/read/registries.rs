//! What is read from registries: the content of vectors, and whether records verify (W17).
//!
//! A reading runs in the background, and publishes a change when it ends. So a page shows what is known, and never waits.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use futures::future::Shared;
use konfidence_controllers::domains::Context;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::registry::{Access, Keyring, Location, Logins, Reference, RegistryExt, Repository};
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_sdk::types::VectorPromotion;
use konfidence_sdk::types::pipeline::{Kitchen, Registry, Scheme, Serving};
use konfidence_sdk::{BoxFuture, json};
use konfidence_sdk_application::format;
use konfidence_sdk_application::impact::Direction;
use konfidence_sdk_core::registry::vector::{self, Content, Difference};
use konfidence_sdk_git::project::internal::provenance::{Commit, commit};
use konfidence_sdk_pipeline::{self as pipeline, History, KITCHEN, Verifier, kitchen_keys};
use tokio::time::{Instant, timeout};

use super::manifests::Change;

use super::{manifests, provenance};
use crate::auth::Resource;
use crate::digest::digest;
use crate::lock::lock;
use crate::problem::{Answer, Problem};
use crate::read::Call;

/// Time for which a result is kept. A failure may be over soon, and a record may be removed.
const VECTOR_LIFETIME: Duration = Duration::from_mins(10);
const SHORT_LIFETIME: Duration = Duration::from_secs(30);

/// Timeout for one reading, with all its requests.
const READING: Duration = Duration::from_secs(30);

/// Maximum number of results of one kind, and of readings at once.
const CAPACITY: usize = 2000;
const MAX_RUNNING: usize = 200;

/// A result, or why there is none.
type Outcome<T> = Result<Arc<T>, String>;

/// A result that may not be there yet.
pub(crate) struct Reading<T> {
    /// The last result, also if a newer one is being read.
    pub(crate) known: Option<Outcome<T>>,
    running: Option<Shared<BoxFuture<'static, Outcome<T>>>>,
}

impl<T: Send + Sync> Reading<T> {
    fn refused(why: String) -> Self {
        Self { known: Some(Err(why)), running: None }
    }

    pub(crate) async fn wait(self) -> Answer<Arc<T>> {
        let outcome = match self.running {
            Some(running) => running.await,
            None => self.known.unwrap_or_else(|| Err(String::new())),
        };
        outcome.map_err(Problem::unavailable)
    }
}

/// Readings by project and subject, each with the time at which it is repeated.
struct Memo<T>(Mutex<Readings<T>>);

type Readings<T> = HashMap<(String, String), (Instant, Reading<T>)>;

impl<T> Default for Memo<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Send + Sync + 'static> Memo<T> {
    /// Returns the reading of `subject`, and starts `read` if that is due. Its end wakes those who may list `resource`.
    fn get(
        self: &Arc<Self>,
        call: &Call,
        (subject, resource, lifetime): (String, Resource, Duration),
        read: impl Future<Output = Result<T, String>> + Send + 'static,
    ) -> Reading<T> {
        let (key, mut all, now) = ((call.project.clone(), subject), lock(&self.0), Instant::now());
        let known = all.get(&key).and_then(|(_, reading)| reading.known.clone());
        if let Some((_, reading)) = all.get(&key).filter(|(due, reading)| now < *due || reading.running.is_some()) {
            return Reading { known, running: reading.running.clone() };
        }
        if all.values().filter(|(_, reading)| reading.running.is_some()).count() >= MAX_RUNNING {
            return Reading::refused("too much is being read from registries: try again later".to_owned());
        }
        if all.len() >= CAPACITY {
            all.retain(|_, (_, reading)| reading.running.is_some());
        }
        let (memo, service, own) = (self.clone(), call.service.clone(), key.clone());
        let running = async move {
            let late = |_| Err("the registry did not answer within 30 s".to_owned());
            let outcome = timeout(READING, read).await.unwrap_or_else(late).map(Arc::new);
            let due = Instant::now() + if outcome.is_ok() { lifetime } else { SHORT_LIFETIME };
            lock(&memo.0).insert(own.clone(), (due, Reading { known: Some(outcome.clone()), running: None }));
            service.changes.publish(&own.0, &own.0, resource);
            outcome
        };
        let running = running.boxed().shared();
        all.insert(key, (now, Reading { known: known.clone(), running: Some(running.clone()) }));
        tokio::spawn(running.clone());
        Reading { known, running: Some(running) }
    }
}

pub(crate) struct Registries {
    /// The client, the prefixes and the credentials.
    context: Context,
    /// The namespace of the Kitchen.
    pipeline_namespace: String,
    vectors: Arc<Memo<Content>>,
    histories: Arc<Memo<History>>,
    commits: Arc<Memo<Option<Commit>>>,
    signatures: Arc<Memo<Vec<String>>>,
    manifests: Arc<Memo<Vec<String>>>,
    applications: Arc<Memo<Change>>,
}

/// Credentials that are given only to the repositories of one project: an OCM vector leads to further ones.
struct ProjectLogins {
    keyring: Keyring,
    context: Context,
    project: String,
}

impl Logins for ProjectLogins {
    fn access(&self, repository: &Repository, is_http: bool) -> Access {
        match admit(&self.context, repository, &self.project) {
            Ok(()) => self.keyring.access(repository, is_http),
            Err(_) => Access::default().with_http(is_http),
        }
    }
}

fn admit(context: &Context, repository: &Repository, project: &str) -> Result<(), String> {
    if context.prefixes().iter().any(|prefix| prefix.admits(repository, project)) {
        return Ok(());
    }
    Err(format!("{repository} is not below a prefix of --registry for the project {project}"))
}

impl Registries {
    pub(crate) fn new(context: Context, pipeline_namespace: String) -> Self {
        let (vectors, histories, commits, signatures, manifests, applications) = Default::default();
        Self { context, pipeline_namespace, vectors, histories, commits, signatures, manifests, applications }
    }

    fn logins(&self, project: &str) -> impl FnOnce() -> Result<ProjectLogins, String> + use<> {
        let (context, project) = (self.context.clone(), project.to_owned());
        move || Ok(ProjectLogins { keyring: context.keyring(&project)?, context, project })
    }

    /// Returns the reference of a vector that the project may read.
    pub(crate) fn reference(&self, call: &Call, vector: &str) -> Answer<Reference> {
        let invalid = |error| Problem::bad_request(format!("{vector:?} is no reference to a registry: {error}"));
        let reference = vector.parse::<Reference>().map_err(invalid)?;
        admit(&self.context, &reference.repository(), &call.project).map_err(Problem::forbidden)?;
        self.context.hosts().admit(&reference).map_err(Problem::forbidden)?;
        Ok(reference)
    }

    /// Returns the commit that a plain component names, once that is known. Images outside of `--registry` are not read.
    pub(crate) fn commit(
        &self,
        call: &Call,
        vector: &str,
        component: &vector::Component,
    ) -> Option<Arc<Option<Commit>>> {
        let repository = component.repository.as_ref()?;
        admit(&self.context, repository, &call.project).ok()?;
        let (subject, logins, context) =
            (format!("{repository}@{}", component.digest), self.logins(&call.project), self.context.clone());
        let (vector, component) = (vector.to_owned(), component.clone());
        let reading =
            self.commits.get(call, (subject, Resource::of::<VectorPromotion>(), VECTOR_LIFETIME), async move {
                let image = vector
                    .parse()
                    .ok()
                    .and_then(|vector| component.reference(&vector))
                    .filter(|it| context.hosts().admit(it).is_ok());
                commit(&*context.registry(), &logins()?, &image.ok_or("it may not be read")?)
                    .await
                    .map_err(|it| it.to_string())
            });
        reading.known?.ok()
    }

    /// Returns the names of the signatures of a vector; `None` while they are read.
    pub(crate) fn signatures(&self, call: &Call, vector: &str) -> Option<Outcome<Vec<String>>> {
        let (reference, registry, logins) =
            (self.reference(call, vector).map_err(|it| it.detail), self.context.registry(), self.logins(&call.project));
        let read = async move {
            provenance::signatures(&*registry, &logins()?, &reference?).await.map_err(|it| it.with_flag_remedy())
        };
        self.signatures.get(call, (vector.into(), Resource::of::<VectorPromotion>(), SHORT_LIFETIME), read).known
    }

    /// Returns the lines that differ between the artifacts of two Preparations; `None` while they are read. `from` may be empty.
    pub(crate) fn manifests(&self, call: &Call, from: &str, to: &str) -> Option<Outcome<Vec<String>>> {
        let [before, after] =
            [from, to].map(|it| (!it.is_empty()).then(|| self.reference(call, it).map_err(|it| it.detail)));
        let (context, logins, plain) = (self.context.clone(), self.logins(&call.project), self.plain_hosts(call));
        let read = async move {
            let (registry, logins, plain, mut objects) =
                (context.registry(), logins()?, plain.await?, [BTreeMap::new(), BTreeMap::new()]);
            for (side, reference) in [(0, before), (1, after)] {
                let Some(reference) = reference.transpose()? else { continue };
                let (repository, target) =
                    (reference.repository(), reference.target().ok_or("its artifact has no digest")?);
                let at =
                    Location::new(repository.clone(), logins.access(&repository, plain.contains(repository.host())));
                let (_, manifest) = registry.read_manifest(&at, &target).await.map_err(|it| it.with_flag_remedy())?;
                let layer = registry.read_blob(&at, manifest.layers.first().ok_or("its artifact has no layer")?).await;
                objects[side] = pipeline::rendered_objects(&layer.map_err(|it| it.with_flag_remedy())?)?;
            }
            Ok(format::difference(&objects[0], &objects[1], manifests::MAX_LINES))
        };
        self.manifests.get(call, (format!("{from} {to}"), Resource::of::<Serving>(), VECTOR_LIFETIME), read).known
    }

    /// Returns what changes from one pushed vector to another in `stage`; `None` while they are read. `from` may be empty.
    pub(crate) fn applications(
        &self,
        call: &Call,
        [from, to]: [&str; 2],
        stage: &str,
        direction: Direction,
    ) -> Option<Outcome<Change>> {
        let mut sides = Vec::new();
        for vector in [from, to] {
            let content = if vector.is_empty() { None } else { Some(self.vector(call, vector).known?) };
            let content = match content.transpose() {
                Ok(content) => content,
                Err(why) => return Some(Err(why)),
            };
            let found = content.and_then(|content| format::find(&content, &vector.parse().ok()?));
            sides.push(found.map(|it| self.reference(call, &it.to_string()).map_err(|problem| problem.detail)));
        }
        let (registry, logins, name) = (self.context.registry(), self.logins(&call.project), stage.to_owned());
        let read = async move {
            let (logins, mut objects) = (logins()?, [(None, Vec::new()), (None, Vec::new())]);
            for (objects, reference) in objects.iter_mut().zip(sides) {
                let Some(reference) = reference.transpose()? else { continue };
                let read = format::read_objects(&*registry, &logins, &reference, &name).await;
                *objects = read.map_err(|it| it.with_flag_remedy())?;
            }
            let [before, after] = objects;
            after.0.as_ref().ok_or("the vector has no manifests for this stage")?;
            Ok(Change::between(before, after, direction))
        };
        let subject = format!("{from} {to} {stage} {direction:?}");
        self.applications.get(call, (subject, Resource::of::<VectorPromotion>(), VECTOR_LIFETIME), read).known
    }

    /// Returns the hosts that a Registry of the project or of the Kitchen reaches without TLS, where that is allowed.
    fn plain_hosts(&self, call: &Call) -> impl Future<Output = Result<BTreeSet<String>, String>> + use<> {
        let (store, hosts) = (KubeStore::direct(call.service.store.client().clone()), self.context.hosts());
        let namespaces = [self.pipeline_namespace.clone(), call.project.clone()];
        async move {
            let mut plain = BTreeSet::new();
            for namespace in namespaces {
                let listed =
                    store.list(&Query::<Registry>::within(namespace)).await.map_err(|it| it.to_string())?.items;
                let named = listed
                    .iter()
                    .filter(|it| it.spec.scheme == Scheme::Http)
                    .filter_map(|it| it.spec.url.trim_start_matches("oci://").split('/').next());
                plain.extend(named.filter(|host| hosts.admit_host(host, true).is_ok()).map(str::to_owned));
            }
            Ok(plain)
        }
    }

    pub(crate) fn vector(&self, call: &Call, vector: &str) -> Reading<Content> {
        let reference = match self.reference(call, vector) {
            Ok(reference) => reference,
            Err(problem) => return Reading::refused(problem.detail),
        };
        let (registry, logins) = (self.context.registry(), self.logins(&call.project));
        self.vectors.get(call, (vector.to_owned(), Resource::of::<VectorPromotion>(), VECTOR_LIFETIME), async move {
            let stored = vector::read(&*registry, &logins()?, &reference).await;
            stored.map(|stored| stored.vector.content).map_err(|failure| failure.with_flag_remedy())
        })
    }

    /// Returns why the registry has not confirmed that `vector` exists. There is no doubt about one that may not be read.
    pub(crate) fn doubt(&self, call: &Call, vector: &str) -> Option<String> {
        self.reference(call, vector).ok()?;
        self.vector(call, vector)
            .known
            .map_or_else(|| Some("it is being read from the registry".to_owned()), Result::err)
    }

    /// Returns the difference of two vectors and the number of components of the second; `None` while they are read. An
    /// empty `from` has no component.
    pub(crate) fn difference(&self, call: &Call, from: &str, to: &str) -> Option<Result<(Difference, usize), String>> {
        let before = (!from.is_empty()).then(|| self.vector(call, from).known);
        let compare = |before: Option<&Content>, after: &Content| {
            let nothing = Content::new(after.format, Vec::new(), None);
            (Difference::between(before.unwrap_or(&nothing), after), after.components.len())
        };
        Some(match (before, self.vector(call, to).known?) {
            (Some(None), _) => return None,
            (_, Err(why)) | (Some(Some(Err(why))), _) => Err(why),
            (Some(Some(Ok(before))), Ok(after)) => Ok(compare(Some(&before), &after)),
            (None, Ok(after)) => Ok(compare(None, &after)),
        })
    }

    pub(crate) async fn await_difference(&self, call: &Call, from: &str, to: &str) -> Answer<Difference> {
        self.reference(call, from).and(self.reference(call, to))?;
        let (before, after) = (self.vector(call, from), self.vector(call, to));
        Ok(Difference::between(&*before.wait().await?, &*after.wait().await?))
    }

    /// Returns the history of a Serving with the state of each record.
    pub(crate) async fn verified(&self, call: &Call, order: &str, wakes: Resource) -> Answer<Reading<History>> {
        let mut history = pipeline::history(&call.service.store, &Key::new(&*call.project, order)).await?;
        for entry in &history.entries {
            let (host, path) = entry.entry.oci_ref.trim_start_matches("oci://").split_once('/').unwrap_or_default();
            let repository = Repository::new(host, path.split([':', '@']).next().unwrap_or_default());
            let admitted =
                repository.map_err(|it| it.to_string()).and_then(|it| admit(&self.context, &it, &call.project));
            if let Err(why) = admitted {
                return Ok(Reading::refused(why));
            }
        }
        let subject = format!("{} {}", wakes.kind, digest(json!(history).to_string()));
        let (context, logins) = (self.context.clone(), self.logins(&call.project));
        // The Kitchen may be outside of `--namespaces`.
        let store = KubeStore::direct(call.service.store.client().clone());
        let (namespace, plain) = (self.pipeline_namespace.clone(), self.plain_hosts(call));
        Ok(self.histories.get(call, (subject, wakes, SHORT_LIFETIME), async move {
            let (registry, cryptography, logins) = (context.registry(), context.cryptography(), logins()?);
            let kitchen = store.get(&Key::<Kitchen>::new(&*namespace, KITCHEN)).await.map_err(|it| it.to_string())?;
            let kitchen = kitchen.ok_or_else(|| format!("the Kitchen does not exist in {namespace}"))?;
            let keys = kitchen_keys(&*cryptography, &kitchen).map_err(|error| error.to_string())?;
            let plain = plain.await?;
            let locate = |repository: &Repository| {
                Location::new(repository.clone(), logins.access(repository, plain.contains(repository.host())))
            };
            let verified = Verifier::new(&*registry, &*cryptography, &keys, &locate).verify(&mut history).await;
            verified.map(|()| history).map_err(|refusal| match refusal {
                pipeline::Refusal::Registry(failure) => {
                    format!("the records cannot be read: {}", failure.with_flag_remedy())
                }
                refusal => refusal.to_string(),
            })
        }))
    }

    pub(crate) async fn await_verified(&self, call: &Call, order: &str) -> Answer<Arc<History>> {
        self.verified(call, order, Resource::of::<Serving>()).await?.wait().await
    }
}
