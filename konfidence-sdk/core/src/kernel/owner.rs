//! Controller owners: the one object that another belongs to.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::{Resource, ResourceExt};

/// Returns the reference to the controller owner of `object`, if it has one.
pub fn controller_of(object: &impl Resource) -> Option<&OwnerReference> {
    object.owner_references().iter().find(|owner| owner.controller == Some(true))
}

/// Returns whether `owner`, and not an earlier object of its name, is the controller owner of `object`.
pub fn is_controlled_by(object: &impl Resource, owner: &impl Resource) -> bool {
    controller_of(object).is_some_and(|controller| Some(&controller.uid) == owner.meta().uid.as_ref())
}

/// Returns the reference that makes `owner` the controller owner of another object. It does not block the owner's
/// deletion, so writing it needs no permission on the owner.
pub fn controller_reference<K: Resource<DynamicType = ()>>(owner: &K) -> OwnerReference {
    OwnerReference { block_owner_deletion: None, ..owner.controller_owner_ref(&()).unwrap_or_default() }
}
