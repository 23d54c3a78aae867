//! Versions: the part of a vector by which users know it, and the vector that a version alone stands for.

use std::collections::BTreeSet;

use konfidence_types::{SourceRef, TargetRef, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use kube::core::ResourceExt;

use super::project::Project;
use super::refusal::Refusal;
use crate::kernel::{Reader, Reconciler};
use crate::marks::ledger::Ledger;
use crate::promotion::Promotions;
use crate::promotion::objects::state::Phase;
use crate::release::versions::alias;
use crate::store::{Key, Query};

/// Maximum length of a version alone, that of a tag in a registry.
const MAX_VERSION: usize = 128;

/// Splits a vector reference into its name and its version. The name includes the registry repository, and the version
/// includes the digest if there is one.
///
/// Returns `None` if the vector has neither a version nor a digest. Such a vector is still valid, because the promotion
/// controller treats vectors as opaque text.
///
/// ```
/// use konfidence_sdk_core::promotion::split_vector;
///
/// assert_eq!(split_vector("registry.example:5000/bakery//menu:1.0.0"), Some(("registry.example:5000/bakery//menu", "1.0.0")));
/// assert_eq!(split_vector("bakery//menu@sha256:0f"), Some(("bakery//menu", "sha256:0f")));
/// assert_eq!(split_vector("registry.example:5000/menu"), None);
/// ```
pub fn split_vector(vector: &str) -> Option<(&str, &str)> {
    crate::release::versions::split_vector(vector)
}

/// Returns whether `text` is a bare version such as `1.2.0`, rather than a full vector.
///
/// A bare version consists of up to 128 letters, digits and the characters `._+-`, and contains at least one digit. The
/// digit is required so that the name of a template or a stage, given by mistake, is not taken for a version.
///
/// ```
/// use konfidence_sdk_core::promotion::is_version;
///
/// assert!(is_version("v1.0.0-rc.1") && !is_version("menu") && !is_version("menu:1"));
/// ```
pub fn is_version(text: &str) -> bool {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._+-".contains(&byte);
    text.len() <= MAX_VERSION && text.bytes().all(is_legal) && text.bytes().any(|byte| byte.is_ascii_digit())
}

/// The full vector that a user's input refers to. The input can be a vector or a bare version such as `1.2.0`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResolvedVector {
    /// The full vector reference, such as `registry.example/bakery//menu:1.2.0`.
    pub vector: String,
    /// Whether the vector appears in any template, Stage or promotion of the project that the caller may read. If it
    /// does not, the user may have mistyped it. Konfidence does not check whether the vector exists in a registry.
    pub is_known: bool,
}

impl Reconciler<Promotions> {
    /// Expands the user input `text` to the full vector to pass to [`promote`](Self::promote) for `config`. Writes
    /// nothing.
    ///
    /// A full vector is returned unchanged. A [bare version](is_version) such as `1.2.0` is prefixed with the flow's
    /// component. That component is taken from the config's target, from its chain of sources up to the template, and
    /// from its successful promotions. If those have different components, as after a move to another registry, the
    /// version must already appear in the project with exactly one of them. A vector of another application in the
    /// project is never chosen.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the config does not exist, or if a bare version matches no vector or several vectors.
    pub async fn resolve_vector(
        &self,
        config: &Key<VectorPromotionConfig>,
        text: &str,
    ) -> Result<ResolvedVector, Refusal> {
        let found = self.store().get(config).await?;
        let found = found.ok_or_else(|| Refusal::ConfigNotFound { config: config.clone() })?;
        let project = self.read_project(config.namespace()).await?;
        let promotions = Query::<VectorPromotion>::within(config.namespace());
        let promotions = Reader::cached(self.store()).list(&promotions).await?.items;
        let mut known = named_vectors(&project);
        known.extend(promotions.iter().map(|promotion| &*promotion.spec.vector));
        if !is_version(text) {
            return Ok(ResolvedVector { vector: text.to_owned(), is_known: known.contains(text) });
        }

        let target = project.stages.get(&(found.spec.target.landscape.clone(), found.spec.target.name.clone()));
        let mut in_git = target.into_iter().flat_map(|stage| Ledger::of(&**stage).entries);
        if let Some(entry) = in_git.find(|entry| alias(&entry.vector) == text) {
            return Ok(ResolvedVector { vector: entry.vector, is_known: true });
        }

        // A promotion that has not succeeded may carry any vector that its creator chose.
        let succeeded = promotions.iter().filter(|promotion| {
            promotion.spec.vector_promotion_config_name == config.name()
                && Phase::of_promotion(promotion) == Phase::Succeeded
        });
        let mut components = components_of_flow(&project, &found);
        components.extend(succeeded.filter_map(|promotion| component(&promotion.spec.vector)));
        let mut vectors: Vec<_> = components.iter().map(|component| format!("{component}:{text}")).collect();
        let is_known = vectors.iter().any(|vector| known.contains(&**vector));
        vectors.retain(|vector| !is_known || known.contains(&**vector));
        match <[String; 1]>::try_from(vectors) {
            Ok([vector]) => Ok(ResolvedVector { vector, is_known }),
            Err(vectors) => {
                Err(Refusal::AmbiguousVersion { config: config.clone(), version: text.to_owned(), vectors })
            }
        }
    }
}

fn component(vector: &str) -> Option<&str> {
    split_vector(vector).map(|(component, _)| component)
}

/// Returns the latest vector of a template, if it has one.
pub(super) fn latest_vector(template: &VectorTemplate) -> Option<&str> {
    template.status.as_ref()?.latest_vector.as_deref().filter(|vector| !vector.is_empty())
}

/// Returns the present and the earlier vectors that the templates and Stages name.
fn named_vectors(project: &Project) -> BTreeSet<&str> {
    let mut vectors = BTreeSet::new();
    for template in &project.templates {
        vectors.extend(latest_vector(template));
        vectors.extend(template.status.iter().filter_map(|status| status.changes.as_ref()?.previous_vector.as_deref()));
    }
    for stage in project.stages.values() {
        vectors.insert(&*stage.spec.vector);
        if let Some(status) = &stage.status {
            vectors.extend(status.vector_history.iter().map(String::as_str));
            vectors.extend(status.active().map(|active| &*active.vector));
        }
    }
    vectors
}

/// Returns the components in the target of `config`, in its source, and in all that feeds that source.
fn components_of_flow<'a>(project: &'a Project, config: &VectorPromotionConfig) -> BTreeSet<&'a str> {
    let as_source = |target: &TargetRef| SourceRef::stage(&target.landscape, &target.name);
    let in_stage = |landscape: &str, name: &str| {
        project.stages.get(&(landscape.to_owned(), name.to_owned())).and_then(|stage| component(&stage.spec.vector))
    };
    let mut components = BTreeSet::from_iter(in_stage(&config.spec.target.landscape, &config.spec.target.name));
    let (mut sources, mut visited) = (vec![config.spec.source.clone()], BTreeSet::new());
    while let Some(source) = sources.pop() {
        if !visited.insert(source.clone()) {
            continue;
        }
        if let Some(landscape) = &source.landscape {
            components.extend(in_stage(landscape, &source.name));
            let feeders = project.configs.iter().filter(|feeder| as_source(&feeder.spec.target) == source);
            sources.extend(feeders.map(|feeder| feeder.spec.source.clone()));
        } else if let Some(template) = project.templates.iter().find(|template| template.name_any() == source.name) {
            components.extend(latest_vector(template).map_or(Some(&*template.spec.upload_target), component));
        }
    }
    components
}
