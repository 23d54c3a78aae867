//! The interface between the simulator and a domain.

use std::any::TypeId;
use std::fmt::Debug;
use std::sync::Arc;

use futures::future::BoxFuture;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::kernel::{Domain, StoreOver};
use konfidence_sdk_core::store::engine::Document;

use super::{Checker, Cluster, InjectedFault, Observed, Scenario, SimStore, Violation, World};

/// The key of a plug's domain.
pub type KeyOf<P> = <<P as Plug>::Domain as Domain>::Key;

/// A domain with its actors and its checker. Each world works on a clone, so actors may keep state in it.
///
/// Everything must be deterministic: `pick` is the only source of randomness, [`Cluster::now`] the only clock.
/// `docs/add-a-domain.md` has a complete example.
pub trait Plug: Clone + Send + Sync + 'static {
    /// The rules under test.
    type Domain: Domain<Store: StoreOver<SimStore>>;
    /// What users can do.
    type Action: Copy + Ord + Debug + Send + Sync;
    /// The statements that have to hold.
    type Checker: Checker;

    /// The statement that is violated if the world does not come to rest, or if a resync at rest writes.
    const LIVENESS: &'static str = "liveness";
    /// The statement that is violated if controllers wake up too often.
    const NO_POLLING: &'static str = Self::LIVENESS;
    /// The clock offset from which liveness is checked with one controller only.
    const MAX_CLOCK_OFFSET: SignedDuration = SignedDuration::MAX;
    /// The weights with which the watches of kinds are chosen. Steps number the kinds in this order; the other kinds of
    /// the domain's table follow, with weight 1.
    const KIND_WEIGHTS: &'static [(&'static str, u32)] = &[];
    /// Further failures of patches, for a domain that treats them differently from an outage.
    const PATCH_FAULTS: &'static [InjectedFault] = &[];

    /// Returns the domain as a process has it after its start.
    fn process(&self) -> Self::Domain;

    /// Returns the store on which a process runs the domain.
    #[doc(hidden)]
    fn store(store: SimStore) -> Arc<<Self::Domain as Domain>::Store> {
        StoreOver::over(store)
    }

    /// Returns the kinds that this store reads by itself, always live.
    #[doc(hidden)]
    fn kinds_of_store() -> Vec<TypeId> {
        Vec::new()
    }

    /// Returns the checker of a new world, which is shown the initial objects as writes of users.
    fn checker(scenario: &Scenario<Self>, cluster: &Cluster) -> Self::Checker;

    /// Returns the keys that users act on. The world adds the others that the table of kinds yields.
    fn keys(&self) -> Vec<KeyOf<Self>>;

    /// Performs an action on the key with index `key`, and describes it. Returns `None`, and changes nothing, if the
    /// action is not possible.
    fn act(&mut self, cluster: &Cluster, action: Self::Action, key: usize, pick: usize) -> Option<String>;

    /// Creates the initial objects.
    fn populate(&mut self, _cluster: &Cluster) {}

    /// Returns the public operation that an action stands for. `None` leaves the action to [`act`](Self::act).
    fn operation(&mut self, _: &Cluster, _: Self::Action, _key: usize, _pick: usize) -> Option<UserOperation> {
        None
    }

    /// Returns when the simulated foreign controllers next have work. Unlike users they go on after the faults stop.
    fn next_tick(&self, _cluster: &Cluster) -> Option<Timestamp> {
        None
    }

    /// Performs one piece of the foreign controllers' work that is due, and describes it.
    fn tick(&mut self, _cluster: &Cluster, _pick: usize) -> Option<String> {
        None
    }

    /// Checks the statements that involve the plug's simulated ports: after each write, and with `None` after each
    /// [request to a port](super::port_request).
    fn inspect(&mut self, _cluster: &Cluster, _write: Option<&Observed<'_>>) -> Result<(), Violation> {
        Ok(())
    }

    /// Returns the keys that a resync queues, given a controller's cache, which answers at once. `None`: all keys.
    fn resynced(_cache: &SimStore) -> Option<Vec<KeyOf<Self>>> {
        None
    }

    /// Describes the state of an object for the trace.
    fn describe(_kind: &str, _object: &Document) -> String {
        String::new()
    }

    /// Removes what prevents rest when the faults stop. It runs twice, each time followed by the garbage collector.
    fn heal(&mut self, _scenario: &Scenario<Self>, _cluster: &Cluster) {}

    /// Brings the healed world to rest and checks it; by default within 12 hours and 400 wake-ups.
    fn settle(world: &mut World<Self>) -> Result<(), Violation> {
        world.run_for(SignedDuration::from_hours(12), 400, |_| Ok(false))?;
        world.check_rest()
    }
}

/// A public operation of a domain, whose requests interleave with those of the controllers and can fail.
pub struct UserOperation {
    pub(super) description: String,
    pub(super) start: Start,
}

type Start = Box<dyn FnOnce(SimStore, &'static str) -> BoxFuture<'static, Result<(), String>>>;

impl UserOperation {
    /// Creates an operation. `start` gets the store and the name of the user; its error is the message for the user.
    pub fn new<F>(description: String, start: impl FnOnce(SimStore, &'static str) -> F + 'static) -> Self
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        Self { description, start: Box::new(|store, user| Box::pin(start(store, user))) }
    }
}
