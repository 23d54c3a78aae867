//! The declaration of a project, and the order in which its objects are created.

use std::collections::BTreeMap;

use konfidence_types::{
    Component, Landscape, LandscapeSpec, SourceRef, Stage, StageSpec, TargetRef, VectorPromotionConfig,
    VectorPromotionConfigSpec, VectorTemplate, VectorTemplateSpec, condition, condition_type,
};

use super::{Project, ProjectError, ProjectStore, existing};
use crate::landscape::{Landscapes, Settings};
use crate::store::{Key, Namespace, Object, ObjectStore, StoreError};

/// A builder that declares a new project's templates, Landscapes, Stages and configs, and then creates them.
///
/// Get one from [`Project::builder`]. The [crate documentation](crate) has an example.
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

    /// Adds a VectorTemplate that has no vector yet.
    ///
    /// `upload_target` is the registry repository in which the template's vectors are stored. `components` are the
    /// registry references of the components that make up each vector.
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

    /// Adds the Landscape `name`, with one Stage for each name in `stages`. The Stages start without a vector.
    ///
    /// Calling this method again with the same `name` adds more Stages to that Landscape.
    pub fn landscape(mut self, name: &str, stages: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.landscapes.entry(name.into()).or_default().extend(stages.into_iter().map(Into::into));
        self
    }

    /// Adds a VectorPromotionConfig that promotes from `source` to `target`, with default settings.
    ///
    /// By default, promotions need approval if `source` is a Stage, and need no approval if `source` is a template.
    pub fn config(self, name: &str, source: SourceRef, target: TargetRef) -> Self {
        self.config_with_spec(name, VectorPromotionConfigSpec::new(source, target))
    }

    /// Adds a VectorPromotionConfig whose promotions from `source` to `target` always need approval.
    pub fn config_with_approval(self, name: &str, source: SourceRef, target: TargetRef) -> Self {
        let defaults = VectorPromotionConfigSpec::new(source, target);
        self.config_with_spec(name, VectorPromotionConfigSpec { require_approval: Some(true), ..defaults })
    }

    /// Adds a VectorPromotionConfig with the given `spec`, for settings that the other methods do not offer.
    pub fn config_with_spec(mut self, name: &str, spec: VectorPromotionConfigSpec) -> Self {
        self.configs.push(VectorPromotionConfig::new(name, spec));
        self
    }

    /// Creates the declared objects in `store` (a cluster, or a substitute in memory), and reconciles each Landscape
    /// once to create the Landscape's namespace.
    ///
    /// The project's namespace is created too, unless it already exists. Configs are not reconciled here. If a config's
    /// source or target is missing, the config reports that in its `Ready` condition once the promotion controller
    /// runs.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if an object already exists or the store rejects an object.
    /// [`ProjectError::LandscapeNotReady`] or [`ProjectError::Interrupted`] if a Landscape's namespace cannot be set
    /// up. Objects that were created before the error are not deleted, and existing objects are never overwritten.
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
        for (landscape, stages) in self.landscapes {
            let key = create_in(&store, &self.name, Landscape::new(&landscape, LandscapeSpec::default())).await?;
            let namespace = managed_namespace(&store, key).await?;
            for stage in stages {
                create_in(&store, &namespace, Stage::new(&stage, StageSpec::default())).await?;
            }
        }
        // Configs come last, so that a runner which already watches the store finds their sources and targets.
        for config in self.configs {
            create_in(&store, &self.name, config).await?;
        }
        Ok(Project::open(store, self.name))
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
