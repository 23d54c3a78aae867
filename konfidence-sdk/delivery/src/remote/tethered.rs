//! The store of an agent's domains. It shows them their Stages as a single cluster would, and nothing that they must not follow.
//!
//! | request | what it adds |
//! |---|---|
//! | a read of a Stage or a VectorDeployment | It is unreadable unless the Stage agrees with its anchor. A live one raises the anchor. |
//! | a read of a DeploymentTarget | One that names this cluster is local, and one that is local to the hub is not. |
//! | a commit | The anchor records beforehand that it is sent. |
//! | an object of the hub | It is created with the annotation `cluster`, and read without it. |
//! | an object of this cluster | An anchor takes the place of its owner on the hub, and reads show that owner again. |

use std::any::Any;
use std::sync::Arc;

use async_trait::async_trait;
use futures::future::try_join;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use konfidence_sdk_core::internal::marks::Marked;
use konfidence_sdk_core::kernel::{Reader, Seen, controller_of, controller_reference, domain_store};
use konfidence_sdk_core::store::{
    Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError, Unreadable,
};
use konfidence_types::GROUP;
use konfidence_types::cluster::{Anchor, AnchorSpec, CLUSTER};
use konfidence_types::delivery::{DeliveredStage, DeploymentTarget, LOCAL_CONNECTION, VectorDeployment};
use kube::ResourceExt;
use kube::core::Resource;

use super::anchor::{self, Tie};
use crate::stage_of;

/// Number of attempts to read a Stage while other passes write its anchor.
const ATTEMPTS: usize = 5;

domain_store! {
    /// The kinds that [`Tethered`] reads beside those of a domain. A store with caches should watch them.
    pub trait TetherStore: DeliveredStage, VectorDeployment, Anchor
}

/// A store over the hub's kinds and those of the agent's cluster, as the domains of that agent may see it.
#[derive(Clone)]
pub struct Tethered<S> {
    store: S,
    tether: Tether,
}

impl<S: TetherStore + Clone + 'static> Tethered<S> {
    /// Wraps `store` for the agent of `cluster`.
    pub fn new(store: S, cluster: &str) -> Self {
        Self { tether: Tether { store: Arc::new(store.clone()), cluster: cluster.into() }, store }
    }
}

/// All that does not depend on the kind of a request.
#[derive(Clone)]
struct Tether {
    store: Arc<dyn TetherStore>,
    cluster: Arc<str>,
}

/// A Stage as the hub has it now, and its anchor.
struct Confirmed {
    tie: Tie,
    stage: Seen<DeliveredStage>,
    anchor: Option<Arc<Anchor>>,
}

impl Tether {
    fn read(&self) -> Reader<'_, dyn TetherStore> {
        Reader::cached(&*self.store)
    }

    /// Judges by the caches. They may lag behind each other, so a difference is confirmed live.
    async fn tie(&self, key: &Key<DeliveredStage>) -> Result<Tie, StoreError> {
        let (anchor, stage) = (self.store.get(&anchor::key_of(key)).await?, self.read().get(key).await?);
        match anchor::tie(&self.cluster, &stage, anchor.as_deref()) {
            Tie::Held if anchor.is_some_and(|it| it.spec.held_since.is_none()) => Ok(self.confirm(key).await?.tie),
            tie => Ok(tie),
        }
    }

    /// Reads both live, and raises the anchor before anything can be written for that state of the Stage (L10).
    async fn confirm(&self, key: &Key<DeliveredStage>) -> Result<Confirmed, StoreError> {
        let name = anchor::key_of(key);
        let (live, mut known) = (self.read().live(), None);
        for _ in 0..ATTEMPTS {
            // Read side by side, the Stage may be older than an anchor that another pass has raised, and so look held.
            let is_ordered = known.is_some();
            let (anchor, stage) = match known.take() {
                Some(anchor) => (anchor, live.get(key).await?),
                None => try_join(self.store.get_live(&name), live.get(key)).await?,
            };
            let tie = anchor::tie(&self.cluster, &stage, anchor.as_deref());
            match (tie, stage.found()) {
                (Tie::Follows | Tie::Disconnected, Some(found)) => match self.raise(anchor, found).await {
                    Ok(anchor) => return Ok(Confirmed { tie, stage, anchor: Some(anchor) }),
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

    async fn raise(&self, anchor: Option<Arc<Anchor>>, stage: &DeliveredStage) -> Result<Arc<Anchor>, StoreError> {
        let key = anchor::key_of(&Key::of(stage));
        let mut spec = anchor::raised(anchor.as_ref().map_or_else(AnchorSpec::default, |it| it.spec.clone()), stage);
        spec.cluster = self.cluster.to_string();
        match anchor {
            Some(anchor) if anchor.spec == spec => Ok(anchor),
            Some(anchor) => self.store.patch(&key, &Patch::edit(&*anchor, |it| it.spec = spec)).await,
            None => self.store.create(&anchor::new(&key, spec)).await,
        }
    }

    /// Records that the commit of `id` is sent (L19). The live read before it fails on a link that is already cut.
    async fn announce(&self, key: &Key<DeliveredStage>, id: &str) -> Result<Arc<Anchor>, StoreError> {
        let Confirmed { tie: Tie::Follows, anchor: Some(anchor), .. } = self.confirm(key).await? else {
            return Err(StoreError::Conflict { object: ObjectRef::named(key) });
        };
        self.store.patch(&Key::of(&*anchor), &Patch::edit(&*anchor, |it| it.spec.committing = Some(id.into()))).await
    }

    /// Returns the reference to the anchor that stands for `owner`, which it creates if that is a vector's first object.
    async fn anchor_for(&self, namespace: &str, owner: &OwnerReference) -> Result<OwnerReference, StoreError> {
        let is_stage = owner.kind == DeliveredStage::kind(&());
        let stage = stage_of(&owner.name).filter(|_| !is_stage).unwrap_or(&owner.name);
        let key = anchor::key_of(&Key::new(namespace, stage));
        let missing = || StoreError::NotFound { object: ObjectRef::named(&key) };
        let of_stage = self.store.get_live(&key).await?.ok_or_else(missing)?;
        if is_stage {
            return Ok(controller_reference(&*of_stage));
        }
        let wanted = anchor::of_vector(&of_stage, &owner.name);
        Ok(controller_reference(&*match self.store.get_live(&Key::of(&wanted)).await? {
            Some(anchor) => anchor,
            None => self.store.create(&wanted).await?,
        }))
    }

    /// Returns the reference to the object of the hub that the anchor `name` stands for. They are matched by name, so what runs
    /// here belongs to a restored Stage as soon as that is resumed.
    async fn owner_of(&self, namespace: &str, name: &str) -> Result<Option<OwnerReference>, StoreError> {
        if let Some(stage) = anchor::stage_named(name) {
            let stage = self.read().get(&Key::<DeliveredStage>::new(namespace, stage)).await?;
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
        if is_of_hub::<K>() && object.value(&CLUSTER).is_some_and(|name| name == *self.cluster) {
            Arc::make_mut(&mut object).put(&CLUSTER, None);
        }
        if (&*object as &dyn Any).is::<DeploymentTarget>()
            && let Some(target) = (Arc::make_mut(&mut object) as &mut dyn Any).downcast_mut::<DeploymentTarget>()
        {
            if target.cluster() == Some(&self.cluster) {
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
    is_of_hub::<K>() && K::kind(&()) == DeliveredStage::kind(&())
}

/// Returns the Stage that decides whether the object `key` may be followed, if it is of a kind that guards writes.
fn guarding<K: Object>(key: &Key<K>) -> Option<Key<DeliveredStage>> {
    let is_deployment = is_of_hub::<K>() && K::kind(&()) == VectorDeployment::kind(&());
    let name = if is_stage::<K>() { Some(key.name()) } else { stage_of(key.name()).filter(|_| is_deployment) };
    Some(Key::new(key.namespace(), name?))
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
        let is_read_anyway = (key as &dyn Any).is::<Key<DeliveredStage>>();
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
            sent.put(&CLUSTER, Some(&self.tether.cluster.to_string()));
        } else if let Some(owner) = controller_of(object) {
            sent.meta_mut().owner_references = Some(vec![self.tether.anchor_for(&namespace, owner).await?]);
        }
        self.tether.shown(self.store.create(&sent).await?).await
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.tether.shown(self.store.patch(key, patch).await?).await
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let commit = patch.merge.pointer("/status/active/vectorDeployment").and_then(|id| id.as_str());
        let announced = match commit.filter(|_| is_stage::<K>()) {
            Some(id) => Some(self.tether.announce(&Key::new(key.namespace(), key.name()), id).await?),
            None => None,
        };
        let written = self.store.patch_status(key, patch).await?;
        if let Some(stage) = (&*written as &dyn Any).downcast_ref::<DeliveredStage>().filter(|_| announced.is_some()) {
            // If this fails, the next live read does it, and until then the anchor has the announcement.
            _ = self.tether.raise(announced, stage).await;
        }
        self.tether.shown(written).await
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        self.store.delete(key, precondition).await
    }
}
