//! What is read only for a project with `components`. A Stage is a whole stage there, and is in the controllers' own cluster.

use std::sync::Arc;

use async_trait::async_trait;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::release::stages::git_target;
use konfidence_sdk_core::store::{Key, Query, StoreError, Strict};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GitTarget, RECORD_TAGS};
use konfidence_types::{SourceKind, Stage, VectorPromotion, VectorTemplate};

use super::forms::{Clusters, Counterparts, Form};
use super::source::Source;
use super::{Read, View, observe};
use crate::fault::Fault;
use crate::grants::Grants;
use crate::observe::read::Observer;
use crate::{GitReleases, Memory};

pub(super) struct Components;

fn observer<'a>(clusters: &Clusters<'a>) -> Observer<'a> {
    Observer::new(clusters.read, clusters.domain.cluster.get().map(|store| &**store), clusters.is_granted)
}

#[async_trait]
impl Form for Components {
    fn adopts_first_vector(&self) -> bool {
        false
    }

    async fn grants(
        &self,
        domain: &GitReleases,
        read: &Read<'_>,
        key: &Key<Stage>,
        _: &GitTarget,
        _: Option<&Memory>,
    ) -> Result<Arc<Grants>, StoreError> {
        Ok(Arc::new(Grants::read(domain, read, key.namespace()).await?))
    }

    async fn obstacle(&self, read: &Read<'_>, key: &Key<Stage>) -> Result<Option<Fault>, StoreError> {
        let has_several = read.list(&Query::<Stage>::within(key.namespace())).await?.items.len() > 1;
        let why = "the landscape has several Stages, which would all write their versions to the same fields in git; \
            give each Stage its own Landscape";
        Ok(has_several.then(|| Fault::Target(why.into())))
    }

    async fn counterparts(&self, read: &Read<'_>, namespace: &str, _: &str) -> Result<Counterparts, StoreError> {
        let target = git_target(&read.list(&Query::within(namespace)).await?).cloned().map(Arc::new);
        Ok((target, read.list(&Query::<Stage>::within(namespace)).await?.items.pop()))
    }

    async fn observe(&self, clusters: Clusters<'_>, view: &mut View) -> Result<(), StoreError> {
        view.observed = observe(observer(&clusters), &view.target, &view.siblings).await?;
        Ok(())
    }

    async fn observe_source(&self, clusters: Clusters<'_>, stored: &DeploymentTarget, source: &mut Source) {
        let Some(target) = &stored.spec.git else { return };
        match observe(observer(&clusters), target, &[]).await {
            Ok(objects) => source.observed = objects,
            Err(error) => source.loss = Some(error.to_string()),
        }
    }

    /// Also adds the source of that promotion.
    async fn add_promotion(
        &self,
        read: &Read<'_>,
        view: &mut View,
        project: &str,
        _: &Memory,
    ) -> Result<(), StoreError> {
        let Some(name) = view.promoted_by() else {
            return Ok(());
        };
        let promotion = read.live().get(&Key::<Strict<VectorPromotion>>::new(project, name)).await?;
        view.promotion = promotion.found().filter(|promotion| promotion.spec.vector == view.wanted.vector).cloned();
        let Some(source) = view.promotion.as_ref().map(|promotion| &promotion.spec.source) else { return Ok(()) };
        if source.kind == SourceKind::VectorTemplate {
            let template = read.live().get(&Key::<Strict<VectorTemplate>>::new(project, &source.name)).await?;
            view.template = template.found().filter(|template| template.value(&RECORD_TAGS) == Some(true)).cloned();
            view.source_vector =
                view.template.as_ref().and_then(|template| template.status.as_ref()?.latest_vector.clone());
        } else if let Some(sibling) =
            view.siblings.iter().find(|sibling| source.landscape.as_ref() == Some(&sibling.name))
        {
            let stage = read.get(&Key::<Stage>::new(&sibling.namespace, &source.name)).await?;
            view.source_vector =
                stage.found().map(|stage| stage.spec.vector.clone()).filter(|vector| !vector.is_empty());
        }
        Ok(())
    }
}
