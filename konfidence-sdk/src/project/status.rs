//! The status of a project, and the list of all projects.

#[cfg(all(feature = "git", feature = "policy"))]
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::ops::Deref;

use konfidence_sdk_core::first_of;
use konfidence_types::Landscape;
use kube::ResourceExt;
use serde::Serialize;

#[cfg(all(feature = "git", feature = "policy"))]
use super::Place;
use super::entry::Entry;
#[cfg(all(feature = "git", feature = "policy"))]
use super::versions::{StageState, VersionTable};
use super::{Project, ProjectError, ReleaseStore};
#[cfg(feature = "policy")]
use crate::policy::{GateState, StageGates};
use crate::promotion::Overview;
use crate::store::{ObjectStore, Query, StoreError};

/// Maximum number of configs that one problem names.
const MAX_NAMED: usize = 3;

/// The status of a project, as `konfidence status` prints it. It dereferences to its [`Overview`].
///
/// Its strings are not escaped, so escape them before you show them in a terminal or in HTML.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Status {
    /// The vector of each Stage, and the promotions that are waiting.
    #[serde(flatten)]
    pub overview: Overview,
    /// The state of each Stage that the user may read, by `LANDSCAPE/NAME`. Needs the features `git` and `policy`.
    #[cfg(all(feature = "git", feature = "policy"))]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub states: BTreeMap<String, StageState>,
    /// The gates and the rollout of each Stage that has a policy. The list is empty if the user may not read policies.
    /// Needs the feature `policy`.
    #[cfg(feature = "policy")]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub policies: Vec<StageGates>,
    /// What [`Project::versions`] returns. Needs the features `git` and `policy`.
    #[cfg(all(feature = "git", feature = "policy"))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub versions: Option<VersionTable>,
}

impl Deref for Status {
    type Target = Overview;

    fn deref(&self) -> &Overview {
        &self.overview
    }
}

impl Status {
    /// Returns the state of a Stage, or `None` if the Stage does not exist or the user may not read it.
    #[cfg(all(feature = "git", feature = "policy"))]
    pub fn state(&self, place: Place<'_>) -> Option<StageState> {
        self.states.get(&place.to_string()).copied()
    }

    /// Returns the gates of the promotion named `promotion`. There are none once it has started.
    #[cfg(feature = "policy")]
    pub fn gates(&self, promotion: &str) -> &[GateState] {
        let mut all = self.policies.iter().map(|stage| stage.of_promotion(promotion));
        all.find(|gates| !gates.is_empty()).unwrap_or_default()
    }
}

impl Project {
    /// Returns the names of all projects in `store`, in alphabetical order. A project is a namespace that has a
    /// Landscape.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if the read fails. On a cluster, the caller needs the permission to list Landscapes in
    /// all namespaces, which a `ClusterRoleBinding` to the role `konfidence-viewer` gives.
    pub async fn list(store: &impl ObjectStore<Landscape>) -> Result<Vec<String>, ProjectError> {
        let landscapes = store.list(&Query::all()).await?.items;
        let names: BTreeSet<_> = landscapes.iter().filter_map(|landscape| landscape.namespace()).collect();
        Ok(names.into_iter().collect())
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the project's status: the vector, the state and the gates of each Stage, and the promotions that are
    /// waiting.
    ///
    /// Call [`Overview::awaiting_approval`] on the result to list the promotions that need approval.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails. A Landscape that the user may not read and a project without any
    /// objects are not errors: both are reported in [`Overview::problems`].
    pub async fn status(&self) -> Result<Status, ProjectError> {
        #[cfg(all(feature = "git", feature = "policy"))]
        let entry = self.listing_entry();
        #[cfg(not(all(feature = "git", feature = "policy")))]
        let entry = self.entry(false);
        Ok(Box::pin(entry.status()).await?)
    }
}

impl Entry<'_> {
    pub(super) async fn status(&self) -> Result<Status, StoreError> {
        let mut overview = self.promotions().overview(self.project).await?;
        // Neither of these may look like a project in which nothing waits.
        overview.problems.extend(unreadable_flows(&overview));
        if overview.chains.is_empty() {
            overview
                .problems
                .push(format!("project {} has no template, config or Stage: check its name", self.project));
        }
        #[cfg(feature = "policy")]
        let policies = self.all_gates().await?;
        #[cfg(feature = "policy")]
        overview.problems.extend(self.ineffective_policies().await);
        #[cfg(all(feature = "git", feature = "policy"))]
        let stages = self.landscape_stages().await?;
        Ok(Status {
            #[cfg(all(feature = "git", feature = "policy"))]
            states: stages
                .iter()
                .map(|placed| {
                    (format!("{}/{}", placed.landscape, placed.stage.name_any()), StageState::of(&placed.stage))
                })
                .collect(),
            #[cfg(all(feature = "git", feature = "policy"))]
            versions: self.table(&stages, &overview, &policies).await?,
            #[cfg(feature = "policy")]
            policies,
            overview,
        })
    }

    /// Returns the gates of all Stages. Roles from before policies cannot read them.
    #[cfg(feature = "policy")]
    pub(super) async fn all_gates(&self) -> Result<Vec<StageGates>, StoreError> {
        match self.policies().overview(self.project).await {
            Err(StoreError::Forbidden { .. }) => Ok(Vec::new()),
            gates => gates,
        }
    }

    /// Describes the policies that no Stage reports on: one with a misspelt target belongs to no Stage, and only the
    /// controller knows whether the servers of its checks exist.
    #[cfg(feature = "policy")]
    async fn ineffective_policies(&self) -> Vec<String> {
        use konfidence_types::Conditions;
        use konfidence_types::policy::{PolicyReason, StagePolicy};

        let policies = self.store.list(&Query::<StagePolicy>::within(self.project)).await.unwrap_or_default();
        let mut problems = Vec::new();
        for policy in policies.items {
            for condition in policy.conditions().iter().filter(|condition| condition.status == "False") {
                if matches!(condition.reason.parse(), Ok(PolicyReason::TargetNotFound | PolicyReason::InvalidPolicy)) {
                    problems.push(format!("policy {}: {}", policy.name_any(), condition.message));
                }
            }
        }
        problems
    }
}

/// Describes the flows whose objects the user may not read, in one sentence however many apps there are.
fn unreadable_flows(overview: &Overview) -> Option<String> {
    let flows = overview.chains.iter().flat_map(|chain| &chain.stages).flat_map(|stage| &stage.flows);
    let denials: Vec<_> = flows
        .filter_map(|flow| Some((&flow.config, flow.waits.iter().find(|wait| wait.reason == "Forbidden")?)))
        .collect();
    let (_, first) = denials.first()?;
    Some(format!("config {}: {}", first_of(denials.iter().map(|(config, _)| config), MAX_NAMED, ", "), first.text))
}
