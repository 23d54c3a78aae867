//! Mapping from a changed object to the Landscapes that it affects.
//!
//! A decision reads the Landscape, its parent namespace, the namespace that it wants, and other Landscapes that have
//! recorded that namespace. It finds each by **name**, so changes are mapped back by name and not by labels. A foreign
//! namespace has none of our labels, yet its deletion must wake the Landscape that waits for its name (R62: by watch,
//! without a timer).

use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::indexes::LANDSCAPES_BY_WANTED_NAMESPACE;
use konfidence_sdk_core::kernel::{self, Changed, Reader};
use konfidence_sdk_core::naming::{managed_namespace_stem, stem_of_managed_namespace};
use konfidence_sdk_core::store::{Key, Query, StoreError};
use konfidence_types::Landscape;

use super::{LandscapeStore, Landscapes};

type Read<'a> = Reader<'a, dyn LandscapeStore>;
type Keys = kernel::Keys<Landscapes>;

/// Returns the changed Landscape and all that want the same namespace, which it may have taken or released.
pub(super) async fn by_landscape(read: &Read<'_>, changed: &Changed<Landscape>) -> Result<Keys, StoreError> {
    let non_empty = |pointer| changed.text(pointer).filter(|value| !value.is_empty());
    let wanted = non_empty("/status/namespace").or_else(|| non_empty("/spec/namespace"));
    let mut keys = claimants(read, &wanted.unwrap_or_else(|| managed_namespace_stem(changed.key.name()))).await?;
    keys.insert(changed.key.clone());
    Ok(keys)
}

/// Returns the Landscapes that want the changed namespace. Its label also names the project of the Landscapes in it, so
/// they and their rivals are affected too.
pub(super) async fn by_namespace(read: &Read<'_>, changed: &Changed<Namespace>) -> Result<Keys, StoreError> {
    let name = changed.key.name();
    let mut keys = claimants(read, name).await?;
    for child in read.list(&Query::<Landscape>::within(name)).await?.items {
        keys.extend(by_landscape(read, &Changed::of(child)).await?);
    }
    Ok(keys)
}

/// Returns the Landscapes that may want `namespace`. The index knows only the stem of a derived name, so Landscapes of
/// the same name in other projects are included, and find nothing to do.
async fn claimants(read: &Read<'_>, namespace: &str) -> Result<Keys, StoreError> {
    let mut keys = Keys::new();
    for value in [Some(namespace), stem_of_managed_namespace(namespace)].into_iter().flatten() {
        let listed = read.list(&Query::all().by(LANDSCAPES_BY_WANTED_NAMESPACE, value)).await?;
        keys.extend(listed.items.iter().map(|landscape| Key::of(&**landscape)));
    }
    Ok(keys)
}
