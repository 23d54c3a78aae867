//! The reads and writes by which pushes take turns and publish (D152).

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_application::services::{Move, Origins, Turn, has_ended};
use konfidence_types::pushes::{MAX_ORIGINS, Origin};
use konfidence_types::{SourceRef, Stage, VectorPromotion, VectorTemplate, VectorTemplateStatus, extension};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{Pushes, PushesError, active_vector};
use crate::policy::StageName;
use crate::store::{Key, Patch, Query, StoreError, Strict, Version};

/// The state of a project's VectorTemplate and first Stage, as read by one call of [`Pushes::look`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Snapshot {
    /// The status of the VectorTemplate, which includes the latest vector and the queue of waiting pushes.
    pub status: VectorTemplateStatus,
    /// The first stage's active vector, or an empty string if that stage has no active vector yet.
    pub active: String,
    /// The Stage object of the first stage, which receives pushed vectors directly from the template.
    pub stage: Arc<Stage>,
    template: Arc<Strict<VectorTemplate>>,
}

/// The result of [`Pushes::publish`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Publication {
    /// The pushed vector has become the template's latest vector.
    New,
    /// The pushed vector was already the template's latest vector.
    Unchanged,
    /// A concurrent push published its vector first, so this push must rebuild its vector and try again. The string is
    /// the other push's vector.
    Overtaken(String),
}

impl Pushes<'_> {
    /// Returns the key of the first stage, which is the target of the flow that starts from the project's template.
    pub async fn first_stage(&self) -> Result<Key<Stage>, PushesError> {
        let flows = self.flows().await?;
        let first = flows.iter().find(|flow| flow.spec.source == SourceRef::template(&self.template));
        let name = &first.ok_or(PushesError::NoApplication)?.spec.target.name;
        let stage = self.policies.stage(&self.stage_name(name)).await?;
        Ok(Key::new(stage.namespace().unwrap_or_default(), name))
    }

    pub(super) async fn template(&self) -> Result<Arc<Strict<VectorTemplate>>, PushesError> {
        self.store
            .get(&Key::<Strict<VectorTemplate>>::new(self.project, &self.template))
            .await?
            .ok_or(PushesError::NoApplication)
    }

    /// Reads the current state of the project's template and of the stage `first`.
    ///
    /// The template is read first, so the returned Stage is never older than the template's latest vector.
    pub async fn look(&self, first: &Key<Stage>) -> Result<Snapshot, PushesError> {
        let template = self.template().await?;
        let stage = self.store.get(first).await?.ok_or_else(|| PushesError::StageDeleted(first.to_string()))?;
        Ok(Snapshot {
            status: template.status.clone().unwrap_or_default(),
            active: active_vector(&stage).into(),
            template,
            stage,
        })
    }

    /// Advances a push in the queue of concurrent pushes, and writes any change of the queue to the template's status.
    ///
    /// Returns the push's next action, such as to go ahead or to keep waiting. The boolean in the result is `true` if
    /// the first stage is free, which means that the rollout of the template's latest vector has completed, failed or been
    /// aborted there.
    pub async fn take_turn(
        &self,
        turn: &mut Turn,
        snapshot: &Snapshot,
        now: Timestamp,
    ) -> Result<(Move, bool), StoreError> {
        let latest = snapshot.status.latest();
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
    pub(super) async fn write(&self, template: &Strict<VectorTemplate>, status: Value) -> Result<bool, StoreError> {
        let patch = Patch::new(Version::of(template), json!({"status": status}));
        match self.store.patch_status(&Key::of(template), &patch).await {
            Err(StoreError::Conflict { .. }) => Ok(false),
            written => written.map(|_| true),
        }
    }

    /// Removes the push that `turn` identifies from the queue of waiting pushes.
    ///
    /// Errors are ignored, because the other pushes skip an abandoned queue entry after a few seconds.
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

    /// Makes the vector in `origin` the template's latest vector, unless another push has published a vector since
    /// `snapshot` was read.
    ///
    /// Unlike [`Project::push`](crate::project::Project::push), this method does not wait in the queue of pushes, and
    /// does not refuse images or manifests that a stage has rolled back.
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
            let Some(mut next) = turn.publication(&status, snapshot.status.latest(), origin) else {
                return Ok(Publication::Overtaken(status.latest().into()));
            };
            let is_new = status.latest() != origin.vector;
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
    /// Returns the recorded provenance (commit, user and CI run) of the vectors that were pushed to the template.
    pub fn origins(&self) -> Origins {
        Origins::new(self.status.origins.clone())
    }

    /// Returns whether several CI jobs share this project: the active or the latest vector contains images that were
    /// pushed separately from the manifests, or a push is waiting in the queue. If so, a push that includes the
    /// manifests must also wait for earlier pushes, as a push of images alone does.
    pub fn is_shared(&self) -> bool {
        let origins = self.origins();
        let remembers = |vector: &str| origins.of(vector).is_some_and(|origin| origin.remembers);
        remembers(&self.active) || remembers(self.status.latest()) || !self.status.waiting.is_empty()
    }

    /// Returns whether the template's latest vector is the active vector with exactly these `images` replaced.
    ///
    /// That is the case when a CI job is rerun and pushes the same images again.
    pub fn has_latest_of(&self, images: &[(String, String)]) -> bool {
        let own: BTreeSet<_> = images.iter().map(|(_, image)| image).collect();
        let is_own = |it: &Origin| it.composed && it.base == self.active && own == it.images.values().collect();
        self.origins().of(self.status.latest()).is_some_and(is_own)
    }

    /// Returns a message for each change from the previous push that the new vector, described by `own`, leaves out.
    ///
    /// A push builds on the first stage's active vector. So if the template's latest vector never became active, the
    /// changes in that vector are not carried over.
    pub fn left_out(&self, own: &Origin) -> Vec<String> {
        let latest = self.status.latest();
        if [&*self.active, &own.vector, ""].contains(&latest) {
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
