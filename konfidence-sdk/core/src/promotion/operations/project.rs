//! The objects of a whole project, for the operations that look beyond one config.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate};
use kube::core::ResourceExt;

use crate::kernel::{Reader, Reconciler, Seen};
use crate::marks::unknown::unknown_annotations;
use crate::promotion::Promotions;
use crate::promotion::snapshot::missing::is_valid_name;
use crate::promotion::snapshot::{Snapshot, recorded_namespace};
use crate::store::{Key, Listed, Object, ObjectRef, ObjectStore, Query, StoreError};

/// The templates, configs and Stages of a project, as far as they can be read.
#[derive(Default)]
pub(super) struct Project {
    pub(super) templates: Vec<Arc<VectorTemplate>>,
    pub(super) configs: Vec<Arc<VectorPromotionConfig>>,
    /// By the names of Landscape and Stage.
    pub(super) stages: BTreeMap<(String, String), Arc<Stage>>,
    /// One message for each object or namespace that could not be read.
    pub(super) problems: Vec<String>,
}

/// The namespaces in which the Stages of a project live.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StageNamespaces {
    /// A map from the name of each Landscape to the namespace that contains its Stages.
    pub by_landscape: BTreeMap<String, String>,
    /// One message for each Landscape whose namespace could not be determined, with the reason.
    pub problems: Vec<String>,
}

impl Reconciler<Promotions> {
    /// Returns the namespace that contains the Stages of each Landscape in `project`. A Landscape's `status.namespace`
    /// is accepted only if that namespace is labelled as belonging to the Landscape, so the result never includes a
    /// namespace of another project.
    ///
    /// # Errors
    /// Returns a [`StoreError`] if a read fails. A namespace that the caller is not allowed to read is not an error: it
    /// is reported in [`StageNamespaces::problems`].
    pub async fn stage_namespaces(&self, project: &str) -> Result<StageNamespaces, StoreError> {
        let read = Reader::cached(self.store());
        let mut found = StageNamespaces::default();
        // References are resolved within a snapshot; this one belongs to no config.
        let mut snapshot = Snapshot::empty(Key::new(project, ""));
        for mut landscape in list::<Landscape, _>(&read, project, &mut found.problems).await? {
            let name = landscape.name_any();
            // After a restore it has no status until the controllers run. The labels of the namespace still have to name it.
            if landscape.status.as_ref().is_none_or(|status| status.namespace.is_none()) {
                let restored = Arc::make_mut(&mut landscape);
                restored.status.get_or_insert_default().namespace.clone_from(&restored.spec.namespace);
            }
            if let Some(namespace) = recorded_namespace(&landscape).filter(|namespace| is_valid_name(namespace)) {
                match read.get(&Key::cluster(namespace)).await {
                    Ok(seen) => _ = snapshot.namespaces.insert(namespace.to_owned(), seen),
                    Err(denied @ StoreError::Forbidden { .. }) => {
                        found.problems.push(format!("the stages of landscape {name} are left out: {denied}"));
                        continue;
                    }
                    Err(error) => return Err(error),
                }
            }
            snapshot.landscapes.insert(name.clone(), Seen::Found(landscape));
            match snapshot.managed_namespace(&name) {
                Ok(namespace) => _ = found.by_landscape.insert(name, namespace.to_owned()),
                Err(missing) => found.problems.push(missing.to_string()),
            }
        }
        Ok(found)
    }

    pub(super) async fn read_project(&self, project: &str) -> Result<Project, StoreError> {
        let read = Reader::cached(self.store());
        let StageNamespaces { by_landscape, mut problems } = self.stage_namespaces(project).await?;
        let mut stages = BTreeMap::new();
        for (landscape, namespace) in by_landscape {
            match list::<Stage, _>(&read, &namespace, &mut problems).await {
                Ok(listed) => stages.extend(listed.into_iter().map(|it| ((landscape.clone(), it.name_any()), it))),
                Err(denied @ StoreError::Forbidden { .. }) => {
                    problems.push(format!("the stages of landscape {landscape} are left out: {denied}"));
                }
                Err(error) => return Err(error),
            }
        }
        let templates = list(&read, project, &mut problems).await?;
        let configs = list(&read, project, &mut problems).await?;
        Ok(Project { templates, configs, stages, problems })
    }
}

/// Lists the objects of a namespace, and adds those that do not parse or have unknown annotations to `problems`.
async fn list<K: Object, S: ObjectStore<K> + ?Sized>(
    read: &Reader<'_, S>,
    namespace: &str,
    problems: &mut Vec<String>,
) -> Result<Vec<Arc<K>>, StoreError> {
    let Listed { items, unreadable, .. } = read.list(&Query::<K>::within(namespace)).await?;
    problems.extend(unreadable.into_iter().map(|object| StoreError::Unreadable(Box::new(object)).to_string()));
    for object in &items {
        problems.extend(unknown_annotations(&**object).map(|it| format!("{}: {it}", ObjectRef::of(&**object))));
    }
    Ok(items)
}
