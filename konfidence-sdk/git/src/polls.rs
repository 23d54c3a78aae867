//! One poll for all apps of a namespace that are at rest. It wakes only those for which something has changed (V88).
//!
//! ```text
//!   a Stage comes to rest ─► Polls ◄─ the namespace's poll compares grants, clusters, other stages and files ─► wakes the Stage
//! ```
//!
//! This only paces passes. A woken Stage reads everything itself, and so does each Stage every few minutes.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use jiff::Timestamp;
use konfidence_sdk_core::kernel::{Background, Job, Plan, Step};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitTarget;

use crate::grants::Grants;
use crate::load::apps::{next_round, shared_head_age};
use crate::load::{Read, View};
use crate::observe::apps::{self, Kubeconfigs};
use crate::{Action, Effect, Git, GitReleases, HistoryRequest, HistoryStart, Remote, access, fields};

/// The name in the key of a namespace's poll. No Stage can have it.
const NAME: &str = "(poll)";

type StageKey = Key<Stage>;

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a Stage's last decision has seen. The Stage's memory owns it.
pub(crate) struct Seen {
    version: u64,
    rest: Option<Rest>,
}

/// All that the decision of a Stage at rest depends on, apart from its own objects, which are watched.
struct Rest {
    grants: Arc<Grants>,
    target: GitTarget,
    /// The version of the app in each other namespace of the project, if that has it.
    siblings: Vec<(String, Option<u64>)>,
    sighting: u64,
    /// The revision of the clusters at which they last showed that.
    revision: AtomicU64,
    remote: Arc<Remote>,
    /// The last head up to which its files are known to be unchanged.
    head: Mutex<String>,
    /// `None`: its configuration is being compared with its source's, for which any new file may count.
    files: Option<Vec<String>>,
}

fn version_of(stage: &Stage, target: &DeploymentTarget) -> u64 {
    let mut hasher = DefaultHasher::new();
    [&stage.metadata.resource_version, &target.metadata.resource_version].hash(&mut hasher);
    hasher.finish()
}

/// Returns a hash of what the clusters show. The objects themselves would take too much memory.
pub(crate) fn fingerprint(sighting: &apps::Sighting) -> u64 {
    struct Hashing(DefaultHasher);
    impl std::fmt::Write for Hashing {
        fn write_str(&mut self, text: &str) -> std::fmt::Result {
            self.0.write(text.as_bytes());
            Ok(())
        }
    }
    let mut hashing = Hashing(DefaultHasher::new());
    _ = write!(hashing, "{sighting:?}");
    hashing.0.finish()
}

#[derive(Default)]
struct Namespace {
    stages: BTreeMap<String, Weak<Seen>>,
    /// The memory of its poll, while that goes on.
    poll: Weak<()>,
    /// One copy of each branch with its credentials.
    remotes: Vec<Weak<Remote>>,
}

/// The apps of all namespaces.
pub(crate) struct Polls {
    namespaces: Mutex<BTreeMap<String, Namespace>>,
    background: Background<StageKey>,
}

/// What a process remembers of one namespace's poll.
#[derive(Default)]
pub(crate) struct Memory {
    token: Arc<()>,
    /// Whether this pass has started the poll already.
    pub(crate) has_started: bool,
    reading: Option<Job<()>>,
}

impl Polls {
    pub(crate) fn new(background: Background<StageKey>) -> Self {
        Self { namespaces: Mutex::default(), background }
    }

    /// Notes what a decision has seen, for as long as the result is kept.
    pub(crate) fn note(&self, view: &View) -> Arc<Seen> {
        let key = Key::of(&*view.stage);
        let mut namespaces = lock(&self.namespaces);
        let namespace = namespaces.entry(key.namespace().into()).or_default();
        let rest = Rest::of(view, &mut namespace.remotes);
        if rest.is_some() && namespace.poll.strong_count() == 0 {
            self.background.wake(Key::new(key.namespace(), NAME));
        }
        let seen = Arc::new(Seen { version: version_of(&view.stage, &view.deployment_target), rest });
        namespace.stages.insert(key.name().into(), Arc::downgrade(&seen));
        seen
    }

    /// Returns the Stages of a namespace that are at rest. Its poll ends if there are none.
    fn resting(&self, name: &str, memory: &Memory) -> Vec<(StageKey, Arc<Seen>)> {
        let mut namespaces = lock(&self.namespaces);
        let Some(namespace) = namespaces.get_mut(name) else { return Vec::new() };
        namespace.stages.retain(|_, seen| seen.strong_count() > 0);
        let all = namespace.stages.iter().filter_map(|(stage, seen)| Some((Key::new(name, stage), seen.upgrade()?)));
        let resting: Vec<_> = all.filter(|(_, seen)| seen.rest.is_some()).collect();
        namespace.poll = if resting.is_empty() { Weak::new() } else { Arc::downgrade(&memory.token) };
        if namespace.stages.is_empty() {
            namespaces.remove(name);
        }
        resting
    }

    fn has_same_siblings(&self, app: &str, rest: &Rest) -> bool {
        let namespaces = lock(&self.namespaces);
        let present = |namespace| Some(namespaces.get(namespace)?.stages.get(app)?.upgrade()?.version);
        rest.siblings.iter().all(|(namespace, version)| present(namespace) == *version)
    }
}

impl Rest {
    fn of(view: &View, remotes: &mut Vec<Weak<Remote>>) -> Option<Self> {
        let (app, remote, answer) = (view.app.as_ref()?, view.remote.as_ref().ok()?, view.answer_at_rest()?);
        let version = |sibling: &crate::load::Sibling| {
            Some(version_of(sibling.stage.as_deref()?, sibling.deployment_target.as_deref()?))
        };
        let of_source = view.source.sides.iter().filter(|sides| sides.source.remote == *remote);
        let of_source = of_source.flat_map(|sides| fields::files(&sides.source.fields));
        remotes.retain(|known| known.strong_count() > 0);
        let shared = remotes.iter().filter_map(Weak::upgrade).find(|known| **known == *remote).unwrap_or_else(|| {
            let new = Arc::new(remote.clone());
            remotes.push(Arc::downgrade(&new));
            new
        });
        Some(Self {
            grants: app.grants.clone(),
            target: view.target.clone(),
            siblings: view.siblings.iter().map(|sibling| (sibling.namespace.clone(), version(sibling))).collect(),
            sighting: app.sighting?,
            revision: AtomicU64::new(0),
            remote: shared,
            head: Mutex::new(answer.head.clone()),
            files: (!answer.compares_configuration())
                .then(|| fields::paths(&view.target.fields).into_iter().chain(of_source).collect()),
        })
    }

    fn has_same_sighting(&self, domain: &GitReleases, app: &str) -> bool {
        let Ok(access) = self.grants.admit(&self.target) else { return false };
        let (clusters, kubeconfigs): (_, Kubeconfigs) = (domain.clusters.as_deref(), self.grants.kubeconfigs(access));
        let revision = apps::revision(clusters, &kubeconfigs, &self.target);
        let is_granted = |namespace: &str| access::may_read_pods(access, namespace);
        let is_same = self.revision.load(Ordering::Relaxed) == revision
            || fingerprint(&apps::observe(clusters, &kubeconfigs, app, &self.target, &is_granted)) == self.sighting;
        self.revision.store(if is_same { revision } else { 0 }, Ordering::Relaxed);
        is_same
    }

    /// Returns whether no commit up to `head` has changed its files, not even one that a later commit has undone.
    async fn has_same_files(&self, git: &dyn Git, head: &str) -> bool {
        let since = lock(&self.head).clone();
        if since == head {
            return true;
        }
        let Some(paths) = self.files.clone() else { return false };
        let request = HistoryRequest { head: head.into(), since: Some(since), paths, is_deep: false };
        let Ok(Some(log)) = git.history(&self.remote, &request).await else { return false };
        let is_same = log.start == HistoryStart::Since && log.revisions.is_empty();
        if is_same {
            *lock(&self.head) = head.into();
        }
        is_same
    }
}

/// The Stages for which something has changed, and those whose files have yet to be compared.
#[derive(Clone, Default)]
pub struct Poll {
    changed: Vec<StageKey>,
    unchanged: Vec<(StageKey, Arc<Seen>)>,
}

impl std::fmt::Debug for Poll {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Poll").field("changed", &self.changed).finish_non_exhaustive()
    }
}

impl PartialEq for Poll {
    fn eq(&self, other: &Self) -> bool {
        self.changed == other.changed
            && self.unchanged.iter().map(|it| &it.0).eq(other.unchanged.iter().map(|it| &it.0))
    }
}

/// What the decision on a namespace's poll reads.
pub(crate) struct PollView {
    /// `None`: this pass has started it.
    due: Option<Poll>,
    domain: GitReleases,
}

pub(crate) fn is_poll(key: &StageKey) -> bool {
    key.name() == NAME
}

/// Returns `None` if no Stage of the namespace is at rest.
pub(crate) async fn load(
    domain: &GitReleases,
    read: &Read<'_>,
    namespace: &str,
    memory: &Memory,
) -> Result<Option<PollView>, StoreError> {
    if memory.has_started {
        return Ok(Some(PollView { due: None, domain: domain.clone() }));
    }
    let resting = domain.polls.resting(namespace, memory);
    if resting.is_empty() {
        return Ok(None);
    }
    let grants = domain.grants.poll(domain, read, namespace).await?;
    let (unchanged, changed): (Vec<_>, Vec<_>) = resting.into_iter().partition(|(key, seen)| {
        seen.rest.as_ref().is_some_and(|rest| {
            Arc::ptr_eq(&rest.grants, &grants)
                && domain.polls.has_same_siblings(key.name(), rest)
                && rest.has_same_sighting(domain, key.name())
        })
    });
    let due = Some(Poll { changed: changed.into_iter().map(|(key, _)| key).collect(), unchanged });
    Ok(Some(PollView { due, domain: domain.clone() }))
}

impl PollView {
    pub(crate) fn decide(&self, now: Timestamp) -> Plan<GitReleases> {
        let mut plan = Plan::default();
        plan.steps.extend(self.due.clone().map(|poll| Step::effect(Action::Poll, Effect::Poll(poll)).continuing()));
        plan.wake_at(next_round(self.domain.interval, now));
        plan
    }
}

impl Poll {
    /// Wakes the Stages. Git is not asked while it has yet to answer the last poll.
    pub(crate) fn start(self, domain: &GitReleases, memory: &mut Memory) {
        memory.has_started = true;
        self.changed.into_iter().for_each(|key| domain.background.wake(key));
        if memory.reading.as_ref().is_some_and(Job::is_running) {
            return;
        }
        let mut branches = BTreeMap::<_, Vec<_>>::new();
        for (key, seen) in self.unchanged {
            let Some(remote) = seen.rest.as_ref().map(|rest| rest.remote.clone()) else { continue };
            branches.entry(remote).or_default().push((key, seen));
        }
        let (git, background, max_age) =
            (domain.git.clone(), domain.background.clone(), shared_head_age(domain.interval));
        let reading = async move {
            let (git, background) = (&*git, &background);
            let polls = branches.into_iter().map(|(remote, stages)| async move {
                let head = git.head(&remote, max_age).await;
                for (key, seen) in stages {
                    match (&seen.rest, &head) {
                        (Some(rest), Ok(head)) if rest.has_same_files(git, head).await => {}
                        _ => background.wake(key),
                    }
                }
            });
            futures::future::join_all(polls).await;
        };
        memory.reading = Some(domain.background.spawn([], reading));
    }
}
