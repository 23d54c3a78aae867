//! What is read differently for the two forms of a project. [`of`] chooses between them, as `decide::forms` does for the rules.

use std::sync::Arc;

use async_trait::async_trait;
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitTarget;

use super::apps::{App, Apps};
use super::components::Components;
use super::source::Source;
use super::{Read, View};
use crate::fault::Fault;
use crate::grants::Grants;
use crate::observe::apps::Kubeconfigs;
use crate::{GitReleases, Memory};

pub(super) fn of(target: &GitTarget) -> &'static dyn Form {
    if target.app.is_some() { &Apps } else { &Components }
}

/// The access to the clusters of one stage.
pub(super) struct Clusters<'a> {
    pub(super) domain: &'a GitReleases,
    pub(super) read: &'a Read<'a>,
    pub(super) kubeconfigs: Kubeconfigs,
    /// Says whether the pods in a namespace may be read.
    pub(super) is_granted: &'a (dyn Fn(&str) -> bool + Sync),
}

pub(super) type Counterparts = (Option<Arc<DeploymentTarget>>, Option<Arc<Stage>>);

#[async_trait]
pub(super) trait Form: Sync {
    /// Returns whether a Stage without a vector gets its first one from git.
    fn adopts_first_vector(&self) -> bool;

    /// Reads what the admin has granted. `pushing` is the memory of a Stage that is about to push.
    async fn grants(
        &self,
        domain: &GitReleases,
        read: &Read<'_>,
        key: &Key<Stage>,
        target: &GitTarget,
        pushing: Option<&Memory>,
    ) -> Result<Arc<Grants>, StoreError>;

    /// Returns why the Stage may not use its target, whatever has been granted.
    async fn obstacle(&self, _read: &Read<'_>, _key: &Key<Stage>) -> Result<Option<Fault>, StoreError> {
        Ok(None)
    }

    /// Returns the target and the Stage in `namespace` that correspond to the Stage `name` of another Landscape.
    async fn counterparts(&self, read: &Read<'_>, namespace: &str, name: &str) -> Result<Counterparts, StoreError>;

    /// Returns what is known about an app before any cluster is read.
    fn app(&self, _domain: &GitReleases, _view: &View, _grants: &Arc<Grants>) -> Option<App> {
        None
    }

    /// Adds what the stage's clusters show.
    async fn observe(&self, clusters: Clusters<'_>, view: &mut View) -> Result<(), StoreError>;

    /// Adds what the clusters of a source show of the target `stored`. A cluster that cannot be read is noted in `source`.
    async fn observe_source(&self, clusters: Clusters<'_>, stored: &DeploymentTarget, source: &mut Source);

    /// Adds the promotion of the wanted vector.
    async fn add_promotion(
        &self,
        read: &Read<'_>,
        view: &mut View,
        project: &str,
        memory: &Memory,
    ) -> Result<(), StoreError>;
}
