//! The reads and writes by which pushes take turns and publish (D152).

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::delivery::DeliveredStage;
use konfidence_types::pushes::{MAX_ORIGINS, Origin, PushedTemplate, PushedTemplateStatus};
use konfidence_types::{SourceRef, Stage, VectorPromotion, extension};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{Pushes, PushesError, active_vector};
use crate::application::services::{Move, Origins, Turn, has_ended};
use crate::policy::StageName;
use crate::store::{Key, Patch, Query, StoreError, Version};

/// What one look at a project's template and its first stage has shown.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// That of the template.
    pub status: PushedTemplateStatus,
    /// The vector that the first stage serves. Empty: none.
    pub active: String,
    /// The first stage.
    pub stage: Arc<DeliveredStage>,
    template: Arc<PushedTemplate>,
}

/// The result of [`Pushes::publish`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Publication {
    /// The vector has become the latest.
    New,
    /// It was the latest already.
    Unchanged,
    /// This vector of another push was published first, so the push has to compose again.
    Overtaken(String),
}

impl Pushes<'_> {
    /// Returns the key of the stage to which the project's template leads.
    pub async fn first_stage(&self) -> Result<Key<DeliveredStage>, PushesError> {
        let flows = self.flows().await?;
        let first = flows.iter().find(|flow| flow.spec.source == SourceRef::template(&self.template));
        let name = &first.ok_or(PushesError::NoApplication)?.spec.target.name;
        let stage = self.policies.stage(&self.stage_name(name)).await?;
        Ok(Key::new(stage.namespace().unwrap_or_default(), name))
    }

    pub(super) async fn template(&self) -> Result<Arc<PushedTemplate>, PushesError> {
        self.store
            .get(&Key::<PushedTemplate>::new(self.project, &self.template))
            .await?
            .ok_or(PushesError::NoApplication)
    }

    /// Reads the template and then the `first` stage, so that the stage is at least as new as the latest vector.
    pub async fn look(&self, first: &Key<DeliveredStage>) -> Result<Snapshot, PushesError> {
        let template = self.template().await?;
        let stage = self.store.get(first).await?.ok_or_else(|| PushesError::StageDeleted(first.to_string()))?;
        Ok(Snapshot {
            status: template.status.clone().unwrap_or_default(),
            active: active_vector(&stage).into(),
            template,
            stage,
        })
    }

    /// Returns what a push does next, and whether the first stage has ended the latest vector. A change of the queue is written.
    pub async fn take_turn(
        &self,
        turn: &mut Turn,
        snapshot: &Snapshot,
        now: Timestamp,
    ) -> Result<(Move, bool), StoreError> {
        let latest = &snapshot.status.latest_vector;
        let mut promotions = Vec::new();
        if snapshot.stage.spec.vector != *latest {
            promotions = self.store.list(&Query::<VectorPromotion>::within(self.project)).await?.items;
        }
        let first = self.stage_name(&snapshot.stage.name_any());
        let newest = promotions.iter().filter(|it| StageName::target_of(it) == first).max_by_key(|it| it.spec.sequence);
        let is_free = has_ended(latest, &snapshot.stage, newest.map(|promotion| &**promotion));
        let next = turn.next(&snapshot.status, is_free, now);
        if let Move::Queue(queue) = &next
            && !self.write(&snapshot.template, json!({"waiting": queue})).await?
        {
            return Ok((Move::Wait(1), is_free));
        }
        Ok((next, is_free))
    }

    /// Writes the status of `template` as it was read, and returns whether it was still so.
    pub(super) async fn write(&self, template: &PushedTemplate, status: Value) -> Result<bool, StoreError> {
        let patch = Patch::new(Version::of(template), json!({"status": status}));
        match self.store.patch_status(&Key::of(template), &patch).await {
            Err(StoreError::Conflict { .. }) => Ok(false),
            written => written.map(|_| true),
        }
    }

    /// Gives up the place in the queue. If that fails, the others pass it after a few seconds.
    pub async fn leave(&self, turn: &Turn) {
        let Ok(template) = self.template().await else { return };
        let status = template.status.clone().unwrap_or_default();
        let queue = turn.queue_without(&status);
        if queue != status.waiting {
            _ = self.write(&template, json!({"waiting": queue})).await;
        }
    }

    /// Returns the Stages of the project's flows, as far as they can be read.
    async fn stages(&self) -> Vec<Stage> {
        let mut stages = Vec::new();
        for flow in self.flows().await.unwrap_or_default() {
            let stage = self.policies.stage(&self.stage_name(&flow.spec.target.name)).await;
            stages.extend(stage.ok().map(|stage| Stage::clone(&stage)));
        }
        stages
    }

    pub(super) async fn pruned(&self, origins: Vec<Origin>) -> Vec<Origin> {
        let stages = if origins.len() > MAX_ORIGINS { self.stages().await } else { Vec::new() };
        Origins::new(origins).pruned(&stages)
    }

    /// Makes the vector of `origin` the latest, unless another one has been published since `snapshot`.
    ///
    /// It neither waits for its turn nor refuses what was rolled back, as [`Project::push`](crate::project::Project::push) does.
    pub async fn publish(&self, turn: &Turn, snapshot: &Snapshot, origin: &Origin) -> Result<Publication, PushesError> {
        let result = |is_new| if is_new { Publication::New } else { Publication::Unchanged };
        let mut template = snapshot.template.clone();
        // That operation has the refusal for a template which Konfidence assembles.
        if extension::MODE.read(&template.metadata) == Some(Ok(extension::Mode::Assemble)) {
            return Ok(result(
                self.promotions.publish(&Key::new(self.project, &self.template), &origin.vector).await?.changed,
            ));
        }
        loop {
            let status = template.status.clone().unwrap_or_default();
            let Some(mut next) = turn.publication(&status, &snapshot.status.latest_vector, origin) else {
                return Ok(Publication::Overtaken(status.latest_vector));
            };
            let is_new = status.latest_vector != origin.vector;
            next.origins = self.pruned(next.origins).await;
            let mut fields =
                json!({"latestVector": next.latest_vector, "origins": next.origins, "waiting": next.waiting});
            if is_new {
                fields["latestVectorDigest"] = Value::Null;
                fields["changes"] = Value::Null;
            }
            if next == status || self.write(&template, fields).await? {
                return Ok(result(is_new));
            }
            template = self.template().await?;
        }
    }
}

impl Snapshot {
    /// Returns where the project's vectors came from.
    pub fn origins(&self) -> Origins {
        Origins::new(self.status.origins.clone())
    }

    /// Returns whether services push to the project, so that a push of the files has to take its turn too.
    pub fn is_shared(&self) -> bool {
        let origins = self.origins();
        let remembers = |vector: &String| origins.of(vector).is_some_and(|origin| origin.remembers);
        remembers(&self.active) || remembers(&self.status.latest_vector) || !self.status.waiting.is_empty()
    }

    /// Returns whether the latest vector has just these `images` in place of the active one's, as when a job runs again.
    pub fn has_latest_of(&self, images: &[(String, String)]) -> bool {
        let own: BTreeSet<_> = images.iter().map(|(_, image)| image).collect();
        let is_own = |it: &Origin| it.composed && it.base == self.active && own == it.images.values().collect();
        self.origins().of(&self.status.latest_vector).is_some_and(is_own)
    }

    /// Returns a line about each change of a latest vector that has not served, and that the vector of `own` lacks.
    pub fn left_out(&self, own: &Origin) -> Vec<String> {
        let latest = &self.status.latest_vector;
        if [&self.active, &own.vector, &String::new()].contains(&latest) {
            return Vec::new();
        }
        let origins = self.origins();
        let changes = origins.changes(&self.stage.name_any(), &self.active, latest);
        let mut lost: Vec<_> = changes
            .iter()
            .filter(|it| own.images.keys().all(|key| key.rsplit(' ').next() != Some(&it.name)))
            .map(ToString::to_string)
            .collect();
        if changes.is_empty() {
            lost.push(
                origins.provenance(latest, &self.active).map_or("its files".into(), |push| format!("the files {push}")),
            );
        }
        lost.iter()
            .map(|change| format!("note: {latest} does not serve, so this push leaves out its change: {change}"))
            .collect()
    }
}
