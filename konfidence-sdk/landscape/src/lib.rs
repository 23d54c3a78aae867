//! Landscapes: the namespaces that Konfidence creates and owns, one for the Stages of each environment.
//!
//! A Landscape in a project's namespace wants one namespace, either named explicitly or derived from project and
//! Landscape. This domain creates it, maintains the labels that prove its ownership, records its name in
//! `status.namespace` for the domains that look up Stages, and deletes it with the Landscape unless it may hold data. Other
//! writers may be able to change the status, so it is never followed to a namespace whose labels disagree. Obstacles are reported in two
//! conditions, and a watch detects when they disappear ([`Landscapes::kinds`]).
//!
//! The rules are R60 to R63 of `docs/spec/landscapes.md`. The unit of serialization is the Landscape.
//!
//! # Transitions
//!
//! Steps are listed in order, and each is skipped if it changes nothing. `illegal`: R60 forbids the name. `foreign`:
//! the labels do not prove our ownership, or another Landscape has an equal claim. `unparented`: labelled by the
//! upstream controller, which sets no label `parent`. `recorded foreign`: `status.namespace` names another namespace,
//! whose labels do not prove our ownership. A test compares this table with the code.
//!
//! | Landscape | namespace | steps | reason of `Ready` |
//! |---|---|---|---|
//! | present | illegal | status | `InvalidNamespace` |
//! | present | absent | finalizer, create, status | `LandscapeReconciled` |
//! | present | absent, creation refused | status | `NamespaceCreateFailed` |
//! | present | foreign | status | `NamespaceConflict` |
//! | present | foreign, terminating | status | `NamespaceTerminating` |
//! | present | ours | finalizer, status | `LandscapeReconciled` |
//! | present | ours, label drifted | finalizer, label, status | `LandscapeReconciled` |
//! | present | ours, unparented | finalizer, label, status | `LandscapeReconciled` |
//! | present | ours, terminating | status | `NamespaceTerminating` |
//! | present | recorded foreign | status | `NamespaceConflict` |
//! | deleting | illegal | release | |
//! | deleting | absent | release | |
//! | deleting | foreign | release | |
//! | deleting | foreign, terminating | release | |
//! | deleting | ours | status, delete | `Terminating` |
//! | deleting | ours, label drifted | status, delete | `Terminating` |
//! | deleting | ours, unparented | status, label | `Terminating` |
//! | deleting | ours, terminating | status | `Terminating` |
//! | deleting | recorded foreign | release | |
//! | deleting, without our finalizer | any | | |
//!
//! Every write is decided on live reads and is conditional on them. Cached reads serve the common case that there is
//! nothing to do. If a step other than `create` or `status` is refused, the reason of `Ready` is `WriteRefused`.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{Namespace, PersistentVolumeClaim, Secret};
use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::{Event, NoEvents};
use konfidence_sdk_core::indexes::{LANDSCAPES_BY_NAMESPACE, LANDSCAPES_BY_WANTED_NAMESPACE};
use konfidence_sdk_core::kernel::ApiVerb::{Create, Delete, Get, List, Patch};
use konfidence_sdk_core::kernel::{
    CheckResult, Decision, Domain, Facts, KindUse, KindVisitor, NoEffect, Reader, Reconciler, Report, domain_store,
};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::Landscape;

mod affected;
mod decide;
mod explain;
#[cfg(any(test, feature = "mock"))]
mod overlay;
mod proof;
mod snapshot;
mod steps;
#[cfg(test)]
mod tests;
mod unreadable;

#[cfg(any(test, feature = "mock"))]
pub use overlay::LandscapeOverlay;
pub use proof::MANAGER;
pub use snapshot::{LandscapeSnapshot, LandscapeView, Rival};
pub use steps::LandscapeAction;

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait LandscapeStore: Landscape, Namespace, PersistentVolumeClaim, Secret
}

/// Configuration of this domain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// The namespace that the controllers run in, if any. No Landscape may own it (R60).
    pub own_namespace: Option<String>,
}

/// The domain of Landscapes.
#[derive(Clone, Debug, Default)]
pub struct Landscapes {
    /// The configuration that every snapshot includes.
    pub settings: Settings,
}

impl Landscapes {
    /// Returns the reconciler of this domain over `store`, with the system clock and without events;
    /// [`with_clock`](Reconciler::with_clock) and [`with_events`](Reconciler::with_events) replace them.
    ///
    /// ```
    /// # mod konfidence_sdk { pub(crate) use {konfidence_sdk_core::*, konfidence_sdk_landscape as landscape, konfidence_types as types}; }
    /// use konfidence_sdk::landscape::{Landscapes, Settings};
    /// use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
    /// use konfidence_sdk::types::{Landscape, LandscapeSpec};
    ///
    /// # futures::executor::block_on(async {
    /// let store = MemoryStore::new();
    /// let mut eu = Landscape::new("eu", LandscapeSpec::default());
    /// eu.metadata.namespace = Some("bakery".into());
    /// let key = Key::of(&eu);
    /// store.create(&eu).await?;
    ///
    /// Landscapes::over(store.clone(), Settings::default()).reconcile(&key).await?;
    ///
    /// let status = store.get(&key).await?.and_then(|eu| eu.status.clone()).unwrap_or_default();
    /// assert_eq!(status.namespace.as_deref(), Some("kden-l-eu-qzrh65pn"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub fn over(store: impl LandscapeStore + 'static, settings: Settings) -> Reconciler<Self> {
        Reconciler::new(Self { settings }, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}

/// The live check of this domain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum LandscapeCheck {
    /// The whole snapshot, because every write is decided on live reads.
    Everything,
}

impl Domain for Landscapes {
    const NAME: &'static str = "landscape";
    type Store = dyn LandscapeStore;
    type Key = Key<Landscape>;
    type Snapshot = LandscapeView;
    type Action = LandscapeAction;
    type Check = LandscapeCheck;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        (): &(),
    ) -> Result<LandscapeView, StoreError> {
        snapshot::load(read, &self.settings, key).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide::decide(facts)
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        snapshot: &mut LandscapeView,
        _: &LandscapeCheck,
    ) -> Result<CheckResult, StoreError> {
        *snapshot = snapshot::load(read, &self.settings, key).await?;
        Ok(CheckResult::Agrees)
    }

    fn note((): &mut (), view: &LandscapeView, report: &Report<Self>) -> Vec<Event> {
        steps::failure_event(view, report).into_iter().collect()
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let landscape =
            KindUse::<_, Self>::watched(|read, landscape| Box::pin(affected::by_landscape(read, landscape)));
        let indexes = [LANDSCAPES_BY_NAMESPACE, LANDSCAPES_BY_WANTED_NAMESPACE];
        let landscape = landscape.reading(&["/spec/namespace", "/status/namespace"]);
        kinds.kind::<Landscape>(landscape.indexed(indexes).verbs([Get, Patch]).writing_status());
        let namespace =
            KindUse::<_, Self>::watched(|read, namespace| Box::pin(affected::by_namespace(read, namespace)));
        kinds.kind::<Namespace>(namespace.verbs([Get, Create, Patch, Delete]));
        let mut claims = KindUse::live().optional();
        claims.verbs = [List].into();
        kinds.kind::<PersistentVolumeClaim>(claims);
        // Secrets are not declared: a list reveals their values, so the chart grants it only on request.
    }
}
