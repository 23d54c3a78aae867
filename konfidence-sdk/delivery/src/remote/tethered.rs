//! The store of an agent's domains. It shows them their Stages as a single cluster would, and nothing that they must not follow.
//!
//! | request | what it adds |
//! |---|---|
//! | a read of a Stage or a VectorDeployment | It is unreadable unless the Stage agrees with its anchor. A live one raises the anchor. |
//! | a read of a DeploymentTarget | One that names this cluster is local, and one that is local to the hub is not. |
//! | a read of a VectorDeployment | It is unreadable unless its Stage has asked for its vector. |
//! | a commit, or a report that another vector is installed | The anchor records beforehand that it is sent. |
//! | an object of the hub | It is created with the annotation `cluster`, and read without it. |
//! | an object of this cluster | An anchor takes the place of its owner on the hub, and reads show that owner again. |

use std::any::Any;
use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use konfidence_sdk_core::kernel::{controller_of, controller_reference, domain_store};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::store::{
    Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError, Unreadable,
};
use konfidence_types::cluster::{Anchor, CLUSTER};
use konfidence_types::delivery::{
    DeploymentTarget, LOCAL_CONNECTION, StageVersion, VectorActivation, VectorDeployment,
};
use konfidence_types::{GROUP, Stage};
use kube::ResourceExt;
use kube::core::Resource;

use super::anchor::{self, Party, Tie};
use super::tether::{Confirmed, Tether};
use crate::stage_of;

domain_store! {
    /// The kinds that [`Tethered`] reads beside those of a domain. A store with caches should watch them.
    pub trait TetherStore: Stage, VectorDeployment, Anchor
}

domain_store! {
    /// The further kinds of which an anchor can keep a copy.
    pub trait CopiedStore: DeploymentTarget, StageVersion, VectorActivation
}

/// A store over the hub's kinds and those of the agent's cluster, as the domains of that agent may see it.
#[derive(Clone)]
pub struct Tethered<S> {
    store: S,
    tether: Tether,
}

impl<S: TetherStore + Clone + 'static> Tethered<S> {
    /// Wraps `store` for the agent of `cluster`. Its anchors lack the targets, so prefer [`to_hub`](Self::to_hub).
    pub fn new(store: S, cluster: &str) -> Self {
        let party = Party { cluster: cluster.into(), stands_in: false };
        Self { tether: Tether { store: Arc::new(store.clone()), copied: None, party }, store }
    }
}

impl<S: TetherStore + CopiedStore + Clone + 'static> Tethered<S> {
    /// Wraps `store` for the agent of `cluster`, whose anchors then have all that a rollback without the hub needs.
    pub fn to_hub(store: S, cluster: &str) -> Self {
        let mut tethered = Self::new(store.clone(), cluster);
        tethered.tether.copied = Some(Arc::new(store));
        tethered
    }

    /// Wraps a store that has the objects of [`stand_in`](super::stand_in) in place of the hub's, and keeps those in the anchors.
    pub fn to_stand_in(store: S, cluster: &str) -> Self {
        let mut tethered = Self::to_hub(store, cluster);
        tethered.tether.party.stands_in = true;
        tethered
    }
}

impl Tether {
    /// Returns the reference to the anchor that stands for `owner`, which it creates if that is a vector's first object.
    async fn anchor_for(&self, namespace: &str, owner: &OwnerReference) -> Result<OwnerReference, StoreError> {
        let is_stage = owner.kind == Stage::kind(&());
        let stage = stage_of(&owner.name).filter(|_| !is_stage).unwrap_or(&owner.name);
        let key = anchor::key_of(&Key::new(namespace, stage));
        let missing = || StoreError::NotFound { object: ObjectRef::named(&key) };
        let of_stage = self.store.get_live(&key).await?.ok_or_else(missing)?;
        if is_stage {
            return Ok(controller_reference(&*of_stage));
        }
        let deployment = self.read().get(&Key::<VectorDeployment>::new(namespace, &owner.name)).await?;
        let mut wanted = anchor::of_vector(&of_stage, &owner.name);
        wanted.spec.vector = deployment.found().map(|deployment| deployment.spec.vector.clone());
        Ok(controller_reference(&*match self.store.get_live(&Key::of(&wanted)).await? {
            Some(anchor) => anchor,
            None => self.store.create(&wanted).await?,
        }))
    }

    /// Returns the reference to the object of the hub that the anchor `name` stands for. They are matched by name, so what runs
    /// here belongs to a restored Stage as soon as that is resumed.
    async fn owner_of(&self, namespace: &str, name: &str) -> Result<Option<OwnerReference>, StoreError> {
        if let Some(stage) = anchor::stage_named(name) {
            let stage = self.read().get(&Key::<Stage>::new(namespace, stage)).await?;
            return Ok(stage.found().map(|it| controller_reference(&**it)));
        }
        let deployment = self.read().get(&Key::<VectorDeployment>::new(namespace, name)).await?;
        Ok(deployment.found().map(|it| controller_reference(&**it)))
    }

    async fn shown<K: Object>(&self, mut object: Arc<K>) -> Result<Arc<K>, StoreError> {
        let anchor = controller_of(&*object).filter(|owner| owner.api_version == Anchor::api_version(&()));
        if let Some(name) = anchor.map(|it| it.name.clone())
            && let Some(owner) = self.owner_of(&object.namespace().unwrap_or_default(), &name).await?
        {
            Arc::make_mut(&mut object).meta_mut().owner_references = Some(vec![owner]);
        }
        if is_of_hub::<K>() && object.value(&CLUSTER).is_some_and(|name| name == self.party.cluster) {
            Arc::make_mut(&mut object).put(&CLUSTER, None);
        }
        if (&*object as &dyn Any).is::<DeploymentTarget>()
            && let Some(target) = (Arc::make_mut(&mut object) as &mut dyn Any).downcast_mut::<DeploymentTarget>()
        {
            if target.cluster() == Some(&self.party.cluster) {
                target.spec.connection.type_ = LOCAL_CONNECTION.into();
            } else if target.is_local() {
                target.spec.connection.type_ = "hub".into();
            }
        }
        Ok(object)
    }

    /// Returns the result of a read of `key`, whose Stage has `tie`. A domain never takes an unreadable object for an absent one.
    async fn admitted<K: Object>(
        &self,
        key: &Key<K>,
        tie: Tie,
        found: Option<Arc<K>>,
    ) -> Result<Option<Arc<K>>, StoreError> {
        // The end of a disconnection wakes no deployer, so the deployers go on.
        let is_followed = tie == Tie::Follows || (tie == Tie::Disconnected && !is_stage::<K>());
        let deployment = found.as_deref().and_then(|it| (it as &dyn Any).downcast_ref::<VectorDeployment>());
        let is_followed = match deployment.filter(|_| is_followed) {
            Some(deployment) => self.is_asked_for(deployment).await?,
            None => is_followed,
        };
        match found {
            _ if matches!(tie, Tie::Removed | Tie::Absent) => Ok(None),
            Some(object) if is_followed => self.shown(object).await.map(Some),
            None if is_followed => Ok(None),
            _ => {
                let mut unreadable = Unreadable::out_of_scope(ObjectRef::named(key));
                unreadable.message = format!("this agent does not follow its Stage ({tie:?})");
                Err(StoreError::Unreadable(Box::new(unreadable)))
            }
        }
    }

    async fn all_shown<K: Object>(&self, mut listed: Listed<K>) -> Result<Listed<K>, StoreError> {
        for item in &mut listed.items {
            *item = self.shown(item.clone()).await?;
        }
        Ok(listed)
    }
}

fn is_of_hub<K: Object>() -> bool {
    K::group(&()) == GROUP
}

fn is_stage<K: Object>() -> bool {
    is_of_hub::<K>() && K::kind(&()) == Stage::kind(&())
}

/// Returns the Stage that `key` is, or whose child on the hub it is.
fn stage_on_hub<K: Object>(key: &Key<K>) -> Option<Key<Stage>> {
    let name = if is_stage::<K>() { Some(key.name()) } else { stage_of(key.name()).filter(|_| is_of_hub::<K>()) };
    Some(Key::new(key.namespace(), name?))
}

/// Returns the Stage that decides whether the object `key` may be followed, if it is of a kind that guards writes.
fn guarding<K: Object>(key: &Key<K>) -> Option<Key<Stage>> {
    stage_on_hub(key).filter(|_| is_stage::<K>() || K::kind(&()) == VectorDeployment::kind(&()))
}

#[async_trait]
impl<K: Object, S: ObjectStore<K>> ObjectStore<K> for Tethered<S> {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        let found = self.store.get(key).await?;
        let tie = match guarding(key) {
            Some(stage) => self.tether.tie(&stage).await?,
            None => Tie::Follows,
        };
        self.tether.admitted(key, tie, found).await
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        let Some(stage) = guarding(key) else {
            return self.tether.admitted(key, Tie::Follows, self.store.get_live(key).await?).await;
        };
        // The confirmation reads that kind itself, which saves a request to the hub.
        let is_read_anyway = (key as &dyn Any).is::<Key<Stage>>();
        let found = if is_read_anyway { None } else { self.store.get_live(key).await? };
        let Confirmed { tie, stage, .. } = self.tether.confirm(&stage).await?;
        let stage = stage.found().and_then(|it| (it.clone() as Arc<dyn Any + Send + Sync>).downcast().ok());
        self.tether.admitted(key, tie, found.or(stage)).await
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.tether.all_shown(self.store.list(query).await?).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.tether.all_shown(self.store.list_live(query).await?).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        let (mut sent, namespace) = (object.clone(), object.namespace().unwrap_or_default());
        if is_of_hub::<K>() {
            sent.put(&CLUSTER, Some(&self.tether.party.cluster));
        } else if let Some(owner) = controller_of(object) {
            sent.meta_mut().owner_references = Some(vec![self.tether.anchor_for(&namespace, owner).await?]);
        }
        let created = self.store.create(&sent).await?;
        self.tether.keep_copy(stage_on_hub(&Key::of(&*created))).await;
        self.tether.shown(created).await
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let written = self.store.patch(key, patch).await?;
        self.tether.keep_copy(stage_on_hub(key)).await;
        self.tether.shown(written).await
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let commit = patch.merge.pointer("/status/active/vectorDeployment").and_then(|id| id.as_str());
        let announced = match commit.filter(|_| is_stage::<K>()) {
            Some(id) => Some(self.tether.announce(&Key::new(key.namespace(), key.name()), id).await?),
            None => None,
        };
        let displacer = patch.merge.pointer("/status/displacedBy").and_then(|vector| vector.as_str());
        if let Some((stage, vector)) = guarding(key).zip(displacer) {
            self.tether.note_displacer(&stage, vector).await?;
        }
        let written = self.store.patch_status(key, patch).await?;
        if let Some((stage, announced)) = (&*written as &dyn Any).downcast_ref::<Stage>().zip(announced) {
            // If this fails, the next live read does it, and until then the anchor has the announcement.
            _ = self.tether.raise(announced, stage).await;
        }
        if let Some(deployment) = (&*written as &dyn Any).downcast_ref::<VectorDeployment>() {
            // If this fails, the anchor names one vector too many until the next report.
            _ = self.tether.forget_displacer(deployment).await;
        }
        self.tether.keep_copy(stage_on_hub(key)).await;
        self.tether.shown(written).await
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        self.store.delete(key, precondition).await?;
        self.tether.keep_copy(stage_on_hub(key)).await;
        Ok(())
    }
}
