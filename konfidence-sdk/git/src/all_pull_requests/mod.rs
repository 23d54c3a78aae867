//! The status `konfidence/gates` on the pull requests that Konfidence has not opened (V53, V54).
//!
//! ```text
//!   list the pull requests ─► read each new head ─► ask the policies ─► write the statuses that differ ─► wait for the next poll
//! ```
//!
//! | module | has |
//! |---|---|
//! | `survey` | the requests to git and to the host |
//! | `ownership` | which Stages a changed file belongs to |
//! | `load` | the Stages of a repository, and their gates for each pull request |
//! | `status` | the status and its description, as a pure function |
//!
//! A status belongs to a commit, so one pass decides for a whole repository, with all its branches and projects.

mod holds;
mod load;
mod ownership;
mod status;
mod survey;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::clock::{SystemClock, after};
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::event::{Event, NoEvents};
use konfidence_sdk_core::kernel::ApiVerb::List;
use konfidence_sdk_core::kernel::retried::{JobAttempt, RetriedJob};
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindUse, KindVisitor, NoCheck, Plan, Reconciler, Step,
    keys,
};
use konfidence_sdk_core::release::proposed::GateReader;
use konfidence_sdk_core::store::{Namespace, StoreError};
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;

use self::load::{Snapshot, View};
use self::survey::{Round, Survey};
use crate::access::repository_of;
use crate::grants::Grants;
use crate::load::Read;
use crate::record::Record;
use crate::{GitReleases, GitStore};

/// Maximum number of the pull requests of others that are examined, for each branch.
pub(crate) const MAX_PULL_REQUESTS: usize = 100;

/// The domain that gives every open pull request its status, where a DeploymentTarget asks for that.
#[derive(Clone)]
pub struct AllPullRequests {
    releases: GitReleases,
    gates: Arc<OnceLock<Arc<dyn GateReader>>>,
    background: Background<String>,
}

impl AllPullRequests {
    /// Returns the domain, which uses the same git and the same settings as `releases`.
    pub fn new(releases: GitReleases) -> Self {
        Self { releases, gates: Arc::default(), background: Background::default() }
    }

    /// Gives this domain and its clones the policies, which are `Policies::over(store)`. Without them it writes no status.
    pub fn connect(&self, gates: impl GateReader) {
        self.gates.get_or_init(|| Arc::new(gates));
    }

    /// Returns the reconciler of this domain over `store`, with the system clock and without events.
    pub fn over(self, store: impl GitStore + 'static) -> Reconciler<Self> {
        Reconciler::new(self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}

/// Returns whether a target asks for the statuses of all pull requests, or has a rollback whose record was lost (V84).
fn needs_statuses(stored: &DeploymentTarget) -> bool {
    stored.spec.git.as_ref().is_some_and(|target| {
        target.gate_all_pull_requests || (target.pull_request && !Record::of(stored).leftovers.is_empty())
    })
}

/// What a process remembers of one repository.
#[derive(Default)]
pub struct Memory {
    job: Option<RetriedJob<Arc<Survey>, String>>,
    /// By namespace. They are read once in each round.
    grants: BTreeMap<String, Arc<Grants>>,
}

/// The requests that a decision asks for, with the key of their repository.
#[derive(Clone, Debug, PartialEq)]
pub struct Effect(String, Box<Round>);

fn decide(repository: &str, view: &View, now: Timestamp) -> Plan<AllPullRequests> {
    let mut plan = Plan::default();
    let step = |round| Step::effect((), Effect(repository.into(), Box::new(round))).continuing();
    let last = view.last.clone();
    if view.job.as_ref().is_some_and(JobAttempt::is_running) {
        return plan;
    }
    if last.awaits_statuses {
        plan.push(step(Round::Show { statuses: status::of_all(view, now), last }));
        return plan;
    }
    let due = view.job.as_ref().filter(|_| !last.has_more).map_or(now, |job| after(job.ended(now), view.interval));
    if now < due {
        plan.wake_at(due);
        return plan;
    }
    let faults = last.faults.iter().filter(|fault| !last.reported.contains(*fault));
    let events: Vec<_> = faults
        .map(|fault| Event::warning(view.subject.clone(), "PullRequestsNotGated", "Gate", foreign(fault)))
        .collect();
    plan.push(step(Round::Read { branches: view.branches.clone(), own: view.own.clone(), last }).with_events(events));
    plan
}

impl Domain for AllPullRequests {
    const NAME: &'static str = "git-pull-requests";

    type Store = dyn GitStore;
    type Key = String;
    type Snapshot = Snapshot;
    type Action = ();
    type Check = NoCheck;
    type Effect = Effect;
    type Memory = Memory;

    async fn load(&self, read: &Read<'_>, repository: &String, memory: &Memory) -> Result<Snapshot, StoreError> {
        load::load(self, read, repository, memory).await.map(Snapshot)
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let gone = Plan { gone: true, ..Plan::default() };
        Ok(facts.snapshot.0.as_ref().map_or(gone, |view| decide(facts.key, view, facts.now)))
    }

    async fn verify(
        &self,
        _: &Read<'_>,
        _: &String,
        _: &mut Snapshot,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn background(&self) -> Option<&Background<String>> {
        Some(&self.background)
    }

    async fn perform(&self, Effect(repository, round): &Effect, memory: &mut Memory) -> Result<(), Failure> {
        if matches!(**round, Round::Read { .. }) {
            memory.grants.clear();
        }
        let (round, git) = (Round::clone(round), self.releases.git.clone());
        let running = async move { Ok(Arc::new(round.run(&*git).await)) };
        memory.job = Some(RetriedJob::start(&self.background, repository.clone(), memory.job.as_ref(), running));
        Ok(())
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        let Some(view) = &snapshot.0 else { return };
        memory.grants.clone_from(&view.grants);
        if let (Some(job), Some(seen)) = (&mut memory.job, &view.job) {
            job.decided(seen, now);
        }
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let target = KindUse::<DeploymentTarget, Self>::watched(|_, changed| {
            let target = changed.readable().filter(|it| needs_statuses(it)).and_then(|it| it.spec.git.as_ref());
            keys(target.map(|target| repository_of(&target.url)))
        });
        kinds.kind(target.paced(Duration::from_secs(5)));
        kinds.kind::<Stage>(KindUse::live().reading(&["/spec/vector", "/status/active"]).verbs([List]));
        kinds.kind(KindUse::<Secret, Self>::live().only_in(|domain| &domain.releases.settings.namespace));
        kinds.kind::<Namespace>(KindUse::live());
    }
}
