//! How an anchor follows its Stage: the comparison of the two, and the writes by which the anchor is never behind the cluster.

use std::sync::Arc;

use futures::future::try_join;
use konfidence_sdk_core::kernel::{Reader, Seen};
use konfidence_sdk_core::store::{Key, ObjectRef, Patch, Query, StoreError};
use konfidence_types::Stage;
use konfidence_types::cluster::{Anchor, AnchorSpec, StageSettings};
use konfidence_types::delivery::{StageVersion, VectorActivation, VectorDeployment};
use kube::ResourceExt;

use super::anchor::{self, Party, Tie};
use super::tethered::{CopiedStore, TetherStore};
use super::{settings, stand_in};
use crate::stage_of;

/// Number of attempts to read a Stage while other passes write its anchor.
const ATTEMPTS: usize = 5;

/// The part of a tethered store that does not depend on the kind of a request.
#[derive(Clone)]
pub(super) struct Tether {
    pub(super) store: Arc<dyn TetherStore>,
    pub(super) copied: Option<Arc<dyn CopiedStore>>,
    pub(super) party: Party,
}

/// A Stage as the hub has it now, and its anchor.
pub(super) struct Confirmed {
    pub(super) tie: Tie,
    pub(super) stage: Seen<Stage>,
    anchor: Option<Arc<Anchor>>,
}

impl Tether {
    pub(super) fn read(&self) -> Reader<'_, dyn TetherStore> {
        Reader::cached(&*self.store)
    }

    /// Judges by the caches. They may lag behind each other, so a difference is confirmed live. So are new settings, which the
    /// anchor has to know also if they cause no write.
    pub(super) async fn tie(&self, key: &Key<Stage>) -> Result<Tie, StoreError> {
        let (anchor, stage) = (self.store.get(&anchor::key_of(key)).await?, self.read().get(key).await?);
        let tie = anchor::tie(&self.party, &stage, anchor.as_deref());
        let is_doubtful = match (tie, anchor, stage.found()) {
            (Tie::Held, Some(anchor), _) => anchor.spec.held_since.is_none() || self.party.stands_in,
            (Tie::Follows, Some(anchor), Some(stage)) if !self.party.stands_in => {
                anchor.spec.settings != Some(self.settings_of(stage).await?)
            }
            _ => false,
        };
        Ok(if is_doubtful { self.confirm(key).await?.tie } else { tie })
    }

    /// Reads both live, and raises the anchor before anything can be written for that state of the Stage (L10).
    pub(super) async fn confirm(&self, key: &Key<Stage>) -> Result<Confirmed, StoreError> {
        let name = anchor::key_of(key);
        let (live, mut known) = (self.read().live(), None);
        for _ in 0..ATTEMPTS {
            // Read side by side, the Stage may be older than an anchor that another pass has raised, and so look held.
            let is_ordered = known.is_some();
            let (anchor, stage) = match known.take() {
                Some(anchor) => (anchor, live.get(key).await?),
                None => try_join(self.store.get_live(&name), live.get(key)).await?,
            };
            let tie = anchor::tie(&self.party, &stage, anchor.as_deref());
            match (tie, stage.found()) {
                (Tie::Follows | Tie::Disconnected, Some(found)) => match self.follow(anchor, found).await {
                    Ok((anchor, stage)) => {
                        return Ok(Confirmed { tie, stage: Seen::Found(stage), anchor: Some(anchor) });
                    }
                    Err(error) if error.needs_new_decision() => {}
                    Err(error) => return Err(error),
                },
                (Tie::Held, _) => {
                    // Another pass may also have recorded and sent a commit between the two reads.
                    let again = self.store.get_live(&name).await?;
                    if is_ordered && again == anchor {
                        return Ok(Confirmed { tie, stage, anchor });
                    }
                    known = Some(again);
                }
                _ => return Ok(Confirmed { tie, stage, anchor }),
            }
        }
        Err(StoreError::Conflict { object: ObjectRef::named(&name) })
    }

    async fn settings_of(&self, stage: &Stage) -> Result<StageSettings, StoreError> {
        let Some(copied) = &self.copied else { return Ok(settings::of(stage, &[])) };
        let targets = Reader::cached(&**copied).list(&Query::within(stage.namespace().unwrap_or_default())).await?;
        Ok(settings::of(stage, &targets.items))
    }

    /// Raises the anchor to `stage` and its settings. New settings first get a higher number on the hub, so that every backup from
    /// before them has a lower one than the anchor (L30).
    async fn follow(
        &self,
        anchor: Option<Arc<Anchor>>,
        stage: &Arc<Stage>,
    ) -> Result<(Arc<Anchor>, Arc<Stage>), StoreError> {
        let mut spec = anchor.as_ref().map_or_else(AnchorSpec::default, |anchor| anchor.spec.clone());
        let mut stage = stage.clone();
        if !self.party.stands_in {
            let settings = Some(self.settings_of(&stage).await?);
            if spec.settings != settings {
                let serial = anchor::serial_of(&stage).unwrap_or(0).saturating_add(1);
                let patch = Patch::edit(&*stage, |stage| {
                    stage.status.get_or_insert_default().agent.get_or_insert_default().serial = Some(serial);
                });
                stage = self.store.patch_status(&Key::of(&*stage), &patch).await?;
                spec.settings = settings;
            }
        }
        Ok((self.store_anchor(anchor, spec, &stage).await?, stage))
    }

    pub(super) async fn raise(&self, anchor: Arc<Anchor>, stage: &Stage) -> Result<Arc<Anchor>, StoreError> {
        let spec = anchor.spec.clone();
        self.store_anchor(Some(anchor), spec, stage).await
    }

    async fn store_anchor(
        &self,
        anchor: Option<Arc<Anchor>>,
        spec: AnchorSpec,
        stage: &Stage,
    ) -> Result<Arc<Anchor>, StoreError> {
        let key = anchor::key_of(&Key::of(stage));
        let mut spec = anchor::raised(spec, stage);
        spec.cluster.clone_from(&self.party.cluster);
        if let Some(copied) = self.copied.as_deref().filter(|_| self.party.stands_in) {
            spec.objects = self.objects_of(copied, &Key::of(stage)).await?;
        }
        match anchor {
            Some(anchor) if anchor.spec == spec => Ok(anchor),
            Some(anchor) => self.store.patch(&key, &Patch::edit(&*anchor, |it| it.spec = spec)).await,
            None => self.store.create(&anchor::new(&key, spec)).await,
        }
    }

    /// Returns the stand-in's Stage and its children. They are read in the reverse order of a plan's writes, so that together they
    /// are a state in which a crash could have left them.
    async fn objects_of(&self, copied: &dyn CopiedStore, key: &Key<Stage>) -> Result<Vec<String>, StoreError> {
        let (own, copied, namespace) = (self.read().live(), Reader::cached(copied).live(), key.namespace());
        let activations = copied.list(&Query::<VectorActivation>::within(namespace)).await?;
        let deployments = own.list(&Query::<VectorDeployment>::within(namespace)).await?;
        let versions = copied.list(&Query::<StageVersion>::within(namespace)).await?;
        let stage = own.get(key).await?;
        let mut objects = Vec::from_iter(stage.found().map(|stage| stand_in::text_of(&**stage)));
        objects.extend(stand_in::texts_of_children(key.name(), &versions.items));
        objects.extend(stand_in::texts_of_children(key.name(), &deployments.items));
        objects.extend(stand_in::texts_of_children(key.name(), &activations.items));
        Ok(objects)
    }

    /// Records that the commit of `id` is sent (L19). The live read before it fails on a link that is already cut.
    pub(super) async fn announce(&self, key: &Key<Stage>, id: &str) -> Result<Arc<Anchor>, StoreError> {
        let Confirmed { tie: Tie::Follows, anchor: Some(anchor), .. } = self.confirm(key).await? else {
            return Err(StoreError::Conflict { object: ObjectRef::named(key) });
        };
        self.store.patch(&Key::of(&*anchor), &Patch::edit(&*anchor, |it| it.spec.committing = Some(id.into()))).await
    }

    /// Records that a deployer is about to install `vector` in place of the active one (L32).
    pub(super) async fn note_displacer(&self, key: &Key<Stage>, vector: &str) -> Result<(), StoreError> {
        let Some(anchor) = self.store.get_live(&anchor::key_of(key)).await? else { return Ok(()) };
        let patch = Patch::edit(&*anchor, |it| it.spec.displaced_by = Some(vector.into()));
        self.store.patch(&Key::of(&*anchor), &patch).await.map(drop)
    }

    /// Copies the stand-in's objects into the anchor after a write of them. If that fails, the next guard of a write does it.
    pub(super) async fn keep_copy(&self, stage: Option<Key<Stage>>) {
        if let Some(stage) = stage.filter(|_| self.party.stands_in) {
            _ = self.confirm(&stage).await;
        }
    }

    /// Records that the active vector is installed again, if that is what `deployment` reports.
    pub(super) async fn forget_displacer(&self, deployment: &VectorDeployment) -> Result<(), StoreError> {
        let is_over = |anchor: &Arc<Anchor>| {
            anchor.spec.displaced_by.is_some()
                && anchor.spec.active.as_ref().is_some_and(|record| record.vector_deployment == deployment.name_any())
                && deployment.status.as_ref().is_some_and(|status| status.displaced_by.is_none())
        };
        let Some(key) = stage_key(deployment).map(|stage| anchor::key_of(&stage)) else { return Ok(()) };
        if !self.store.get(&key).await?.as_ref().is_some_and(is_over) {
            return Ok(());
        }
        let Some(anchor) = self.store.get_live(&key).await?.filter(is_over) else { return Ok(()) };
        self.store.patch(&key, &Patch::edit(&*anchor, |it| it.spec.displaced_by = None)).await.map(drop)
    }

    /// Returns whether the Stage has asked for the vector of `deployment`. The agent's token can create any (L27).
    pub(super) async fn is_asked_for(&self, deployment: &VectorDeployment) -> Result<bool, StoreError> {
        let Some(key) = stage_key(deployment) else { return Ok(false) };
        let vector = &deployment.spec.vector;
        if self.read().get(&key).await?.found().is_some_and(|stage| stage.spec.vector == *vector) {
            return Ok(true);
        }
        if self.store.get(&anchor::key_of(&key)).await?.is_some_and(|anchor| anchor::knows(&anchor, vector)) {
            return Ok(true);
        }
        // A vector that never became active has an anchor of its own, which names it unless an earlier release made it.
        let own = self.store.get(&Key::<Anchor>::new(key.namespace(), deployment.name_any())).await?;
        Ok(own.is_some_and(|anchor| anchor.spec.vector.as_ref().is_none_or(|deployed| deployed == vector)))
    }
}

fn stage_key(deployment: &VectorDeployment) -> Option<Key<Stage>> {
    Some(Key::new(deployment.namespace()?, stage_of(deployment.metadata.name.as_ref()?)?))
}
