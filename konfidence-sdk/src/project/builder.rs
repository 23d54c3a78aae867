//! The declaration of a project, and the order in which its objects are created.

use std::collections::BTreeMap;

use konfidence_types::{
    Component, Landscape, LandscapeSpec, SourceRef, Stage, StageSpec, TargetRef, VectorPromotionConfig,
    VectorPromotionConfigSpec, VectorTemplate, VectorTemplateSpec, condition, condition_type,
};

use super::{Project, ProjectError, ProjectStore, existing};
use crate::landscape::{Landscapes, Settings};
use crate::store::{Key, Namespace, Object, ObjectStore, StoreError};

/// The declaration of a project. [`Project::builder`] begins one, and the [front page](crate) has an example.
#[derive(Clone, Debug)]
#[must_use = "nothing is written before `create`"]
pub struct ProjectBuilder {
    name: String,
    templates: Vec<VectorTemplate>,
    /// The names of the Stages, by the name of their Landscape.
    landscapes: BTreeMap<String, Vec<String>>,
    configs: Vec<VectorPromotionConfig>,
}

impl ProjectBuilder {
    pub(super) fn new(name: String) -> Self {
        Self { name, templates: Vec::new(), landscapes: BTreeMap::new(), configs: Vec::new() }
    }

    /// Adds a template without a vector. `upload_target` is the repository of its vectors, and `components` are the
    /// references of their parts.
    pub fn template(
        mut self,
        name: &str,
        upload_target: &str,
        components: impl IntoIterator<Item = impl Into<String>>,
    ) -> Self {
        let components = components.into_iter().map(|name| Component { name: name.into(), as_: None }).collect();
        let spec = VectorTemplateSpec { upload_target: upload_target.into(), components, ..Default::default() };
        self.templates.push(VectorTemplate::new(name, spec));
        self
    }

    /// Adds a Landscape with Stages that have no vector. A second call with the same name adds further Stages.
    pub fn landscape(mut self, name: &str, stages: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.landscapes.entry(name.into()).or_default().extend(stages.into_iter().map(Into::into));
        self
    }

    /// Adds a config with the defaults: it requires approval if its source is a Stage, and none for a template.
    pub fn config(self, name: &str, source: SourceRef, target: TargetRef) -> Self {
        self.config_with_spec(name, VectorPromotionConfigSpec::new(source, target))
    }

    /// Adds a config that requires approval, whatever its source is.
    pub fn config_with_approval(self, name: &str, source: SourceRef, target: TargetRef) -> Self {
        let defaults = VectorPromotionConfigSpec::new(source, target);
        self.config_with_spec(name, VectorPromotionConfigSpec { require_approval: Some(true), ..defaults })
    }

    /// Adds a config with any settings.
    pub fn config_with_spec(mut self, name: &str, spec: VectorPromotionConfigSpec) -> Self {
        self.configs.push(VectorPromotionConfig::new(name, spec));
        self
    }

    /// Creates the objects in `store`, and reconciles each Landscape so that it has its namespace.
    ///
    /// The project's own namespace is created unless it exists. Configs are not reconciled: one whose source or target is
    /// missing reports that in its condition `Ready` once promotion runs.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if an object already exists or the store refuses it, and
    /// [`ProjectError::LandscapeNotReady`] or [`ProjectError::Interrupted`] if a Landscape gets no namespace. The objects
    /// that were created before the error stay; nothing is ever overwritten.
    pub async fn create<S: ProjectStore>(self, store: S) -> Result<Project<S>, ProjectError> {
        let mut namespace = Namespace::default();
        namespace.metadata.name = Some(self.name.clone());
        match store.create(&namespace).await {
            Ok(_) | Err(StoreError::AlreadyExists { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        for template in self.templates {
            create_in(&store, &self.name, template).await?;
        }
        let mut namespaces = BTreeMap::new();
        for (landscape, stages) in self.landscapes {
            let key = create_in(&store, &self.name, Landscape::new(&landscape, LandscapeSpec::default())).await?;
            let namespace = managed_namespace(&store, key).await?;
            for stage in stages {
                create_in(&store, &namespace, Stage::new(&stage, StageSpec::default())).await?;
            }
            namespaces.insert(landscape, namespace);
        }
        // Configs come last, so that a runner which already watches the store finds their sources and targets.
        for config in self.configs {
            create_in(&store, &self.name, config).await?;
        }
        Ok(Project { namespaces, ..Project::open(store, self.name) })
    }
}

async fn create_in<K: Object>(
    store: &impl ObjectStore<K>,
    namespace: &str,
    mut object: K,
) -> Result<Key<K>, StoreError> {
    object.meta_mut().namespace = Some(namespace.into());
    store.create(&object).await.map(|created| Key::of(&*created))
}

/// Reconciles a new Landscape, and returns the name of the namespace that it then owns.
async fn managed_namespace(store: &impl ProjectStore, landscape: Key<Landscape>) -> Result<String, ProjectError> {
    Landscapes::over(store.clone(), Settings::default()).reconcile(&landscape).await?;
    let status = existing(store, &landscape).await?.status.clone().unwrap_or_default();
    status.namespace.ok_or_else(|| {
        let ready = condition(&status.conditions, condition_type::READY);
        let message = ready.map_or_else(|| "its status could not be written".into(), |ready| ready.message.clone());
        ProjectError::LandscapeNotReady { landscape, message }
    })
}
