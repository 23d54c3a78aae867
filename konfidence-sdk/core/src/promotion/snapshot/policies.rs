//! The live read of a project's policies before the first promotion to a Stage (G3).
//!
//! The policy domain needs a moment to mark a Stage that was applied together with its policy.

use std::fmt;
use std::sync::{Arc, OnceLock};

use konfidence_types::policy::{PolicyTarget, StagePolicy};
use serde::Deserialize;

use super::Snapshot;
use super::load::live;
use crate::kernel::Reader;
use crate::promotion::decide::clearance::is_new;
use crate::promotion::{PromotionStore, Promotions};
use crate::store::{Key, ObjectStore, Query, StoreError};

/// The store of policies, once there is one. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct PolicyStore(Arc<OnceLock<Policies>>);

struct Policies {
    store: Box<dyn ObjectStore<StagePolicy>>,
    /// Whether a missing permission means that the installation has no policies.
    is_optional: bool,
}

impl fmt::Debug for PolicyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PolicyStore").field(&self.0.get().is_some()).finish()
    }
}

impl Promotions {
    /// Makes the controller list a project's policies from `store` before the first promotion to a Stage.
    ///
    /// Call this once in every program that uses policies; it also applies to clones of `self`. Existing policies then
    /// gate a new Stage from the moment it is created, even before the policy controller has seen that Stage.
    pub fn await_policies(&self, store: impl ObjectStore<StagePolicy> + 'static) {
        _ = self.inbox.policies.0.set(Policies { store: Box::new(store), is_optional: false });
    }

    /// Like `await_policies`, but assumes that there are no policies if it may not list them. The chart grants that
    /// permission wherever it runs the domain `policy`.
    #[doc(hidden)]
    pub fn await_permitted_policies(&self, store: impl ObjectStore<StagePolicy> + 'static) {
        _ = self.inbox.policies.0.set(Policies { store: Box::new(store), is_optional: true });
    }
}

impl PolicyStore {
    /// Completes `snapshot` if a promotion may be created or started for a new Stage that looks open.
    pub(super) async fn read<S: PromotionStore + ?Sized>(
        &self,
        read: &Reader<'_, S>,
        snapshot: &mut Snapshot,
    ) -> Result<(), StoreError> {
        let Some(Policies { store, is_optional }) = self.0.get().filter(|_| looks_open(snapshot)) else {
            return Ok(());
        };
        let project = snapshot.key.namespace().to_owned();
        let listed = match store.list_live(&Query::within(&project)).await {
            Err(StoreError::NotServed { .. }) => return Ok(()),
            Err(StoreError::Forbidden { .. }) if *is_optional => return Ok(()),
            listed => listed?,
        };
        let readable = listed.items.iter().filter(|it| !it.spec.lifted).map(|it| it.spec.target.clone());
        let unreadable =
            listed.unreadable.iter().filter_map(|it| PolicyTarget::deserialize(&it.raw["spec"]["target"]).ok());
        snapshot.policy_targets = readable.chain(unreadable).collect();
        // The entry of a deleted policy stays there, and the cache may not show it yet.
        snapshot.namespaces.insert(project.clone(), read.live().get(&Key::cluster(project)).await?);
        Ok(())
    }
}

fn looks_open(snapshot: &Snapshot) -> bool {
    let drift = snapshot.config.present().filter(|config| {
        let (source, target) = (snapshot.source(&config.spec.source), snapshot.target_stage(&config.spec.target));
        source.is_ok_and(|source| !source.vector.is_empty() && target.is_ok_and(|it| it.spec.vector != source.vector))
    });
    let mut targets = live(snapshot).map(|it| &it.spec.target).chain(drift.map(|it| &it.spec.target));
    targets.any(|target| snapshot.target_stage(target).is_ok_and(|it| is_new(it) && !snapshot.is_guarded(target, it)))
}
