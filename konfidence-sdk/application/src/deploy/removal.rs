//! What precedes the removal of Konfidence from a cluster (D288).

use konfidence_sdk_core::deployers::spec;
use konfidence_sdk_core::deployers::workload::Tool;
use konfidence_sdk_core::store::{Key, ObjectStore, Patch, Query, StoreError};
use konfidence_types::deployer::{APPLICATION_OBJECT, HelmRelease, Kustomization, Workload};

use super::flux::{Hold, is_ours, name_of};
use super::store::ApplicationStore;

/// Suspends Flux's object of each application in `namespace`, or in all, and returns the namespaces in which it has done so.
///
/// Call it before the controllers are removed, or Flux would go on undoing what the teams then deploy by themselves. The pods
/// keep running, and the next release of a stage resumes its object.
///
/// # Errors
/// If a request fails. It is safe to call again.
pub async fn suspend_applications(
    store: &dyn ApplicationStore,
    namespace: Option<&str>,
) -> Result<Vec<String>, StoreError> {
    let charts = suspend::<HelmRelease>(store, namespace).await?;
    Ok([charts, suspend::<Kustomization>(store, namespace).await?].concat())
}

async fn suspend<K: Tool>(store: &dyn ObjectStore<K>, namespace: Option<&str>) -> Result<Vec<String>, StoreError> {
    let listed = match store.list_live(&namespace.map_or_else(Query::all, Query::within)).await {
        Err(StoreError::NotServed { .. }) => return Ok(Vec::new()),
        listed => listed?,
    };
    let mut suspended = Vec::new();
    for stored in &listed.items {
        let object: &Workload = K::as_ref(stored);
        if is_ours(object) && name_of(object) == APPLICATION_OBJECT && !spec::is_suspended(object) {
            store.patch(&Key::of(&**stored), &Patch::edit(&**stored, |it| Hold::Left.put_on(it.as_mut()))).await?;
            suspended.extend(object.metadata.namespace.clone());
        }
    }
    Ok(suspended)
}
