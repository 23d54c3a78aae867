//! The step of a set-up that gives each existing Stage the label of its team (V158).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use konfidence_sdk_core::marks::{MARK, Marked};
use konfidence_sdk_git::project::internal::FROM_FILE;
use konfidence_types::policy::StagePolicy;
use konfidence_types::{Stage, label};
use kube::ResourceExt;

use super::{Patience, SetupHost, edit};
use crate::project::entry::Entry;
use crate::project::pushes::PushesError;
use crate::store::{Key, Query, StoreError};

/// The Landscape and the team of each Stage.
pub(super) type Teams<'a> = BTreeMap<&'a Key<Stage>, (&'a str, Option<&'a str>)>;

impl Entry<'_> {
    /// Changes the labels, waits until the gates of each new team hold, and returns the Stages that exist.
    ///
    /// Nothing goes forward in a Stage from the change of its label until its target names the same team.
    pub(super) async fn assign_teams(
        &self,
        wanted: &Teams<'_>,
        host: &impl SetupHost,
    ) -> Result<BTreeSet<Key<Stage>>, PushesError> {
        let existing = self.stored_stages(wanted).await?;
        for (key, stored) in &existing {
            let (_, team) = wanted[key];
            if stored.team() != team {
                let relabel = |stage: &mut Stage| {
                    stage.labels_mut().remove(label::TEAM);
                    stage.labels_mut().extend(team.map(|team| (label::TEAM.to_owned(), team.to_owned())));
                };
                edit(&self.store, key, relabel).await?;
            }
        }
        // An interrupted set-up may have changed further labels.
        let mut patience = Patience::default();
        while let Some(why) = self.unmarked(wanted).await? {
            host.pause(patience.spend(why)?).await;
        }
        Ok(existing.into_keys().collect())
    }

    async fn stored_stages(&self, wanted: &Teams<'_>) -> Result<BTreeMap<Key<Stage>, Arc<Stage>>, StoreError> {
        let mut stored = BTreeMap::new();
        for namespace in wanted.keys().map(|key| key.namespace()).collect::<BTreeSet<_>>() {
            let listed = self.store.list_live(&Query::<Stage>::within(namespace)).await?.items;
            stored.extend(listed.into_iter().map(|stage| (Key::of(&*stage), stage)));
        }
        stored.retain(|key, _| wanted.contains_key(key));
        Ok(stored)
    }

    /// Returns a sentence about a Stage whose mark lacks a policy that its label selects.
    async fn unmarked(&self, wanted: &Teams<'_>) -> Result<Option<String>, StoreError> {
        let mut policies = self.store.list_live(&Query::<StagePolicy>::within(self.project)).await?.items;
        policies.retain(|policy| {
            let target = &policy.spec.target;
            let depends_on_team = target.team.is_some() || !target.except_teams.is_empty();
            !policy.spec.lifted && (depends_on_team || policy.labels().contains_key(FROM_FILE))
        });
        if policies.is_empty() {
            return Ok(None);
        }
        let stages = self.stored_stages(wanted).await?;
        Ok(stages.iter().filter(|(_, stage)| stage.metadata.deletion_timestamp.is_none()).find_map(|(key, stage)| {
            let (landscape, _) = wanted[key];
            let marked = stage.value(&MARK).unwrap_or_default().policies;
            let selecting = policies.iter().filter(|policy| policy.spec.target.selects(landscape, stage));
            let lacking = selecting.map(|policy| policy.name_any()).find(|name| !marked.contains_key(name))?;
            Some(format!(
                "StagePolicy {lacking} has no effect on {landscape}/{} yet: check that the controllers are running \
                 with the policy domain enabled",
                key.name()
            ))
        }))
    }
}
