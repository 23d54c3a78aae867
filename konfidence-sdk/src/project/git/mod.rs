//! What a [`Project`] that is released through git has of its own: a push names versions, and the set-up holds its flows.

mod apps;
mod new_rules;
mod plan;
mod predecessor;
mod push;
mod setup;
mod teams;
mod teardown;

use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk_core::release::stages::is_of_app;
use konfidence_sdk_git::project::{Choices, TEMPLATE};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GIT_TYPE;
use konfidence_types::{Stage, VectorTemplate, condition};
use kube::ResourceExt;

pub use self::plan::{SetupCheck, SetupPlan, SetupRequest};
pub use self::setup::SetupHost;
pub use self::teardown::{TeardownHost, TeardownPlan};
use super::entry::Entry;
use super::pushes::PushesError;
use super::{Project, ProjectError, ReleaseStore, existing};
use crate::store::{Key, Object, ObjectStore, Patch, Precondition, Query, StoreError};

/// Time between two looks at what a controller has to write, and the number of looks, which is a minute's.
const PACE: Duration = Duration::from_millis(200);
const LOOKS: usize = 300;

/// The looks of one wait.
#[derive(Default)]
struct Patience(usize);

impl Patience {
    /// Returns the pause before the next look, or fails with `why` after the last.
    fn spend(&mut self, why: impl Into<String>) -> Result<Duration, PushesError> {
        self.0 += 1;
        if self.0 < LOOKS { Ok(PACE) } else { Err(PushesError::TimedOut(why.into())) }
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Stops releasing to a Stage through git, by deleting the Stage and its DeploymentTarget.
    ///
    /// The Stage of an app also loses its config. The git repository, any open pull request and the running pods are
    /// not changed.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the Stage is not released through git.
    pub async fn detach_from_git(&self, stage: &Key<Stage>) -> Result<(), ProjectError> {
        let entry = self.entry(false);
        let own = entry.store.get_live(&Key::<DeploymentTarget>::new(stage.namespace(), stage.name())).await?;
        if let Some(target) = own.filter(|own| is_of_app(own)) {
            return Ok(entry.remove_app(stage, &target).await?);
        }
        let targets = entry.store.list_live(&Query::<DeploymentTarget>::within(stage.namespace())).await?.items;
        let target = targets.iter().find(|target| target.spec.type_ == GIT_TYPE && !is_of_app(target));
        let target =
            target.ok_or_else(|| PushesError::NotFound(format!("Stage {stage} is not released through git")))?;
        // The target goes first, so that nothing is committed afterwards. Its status changes all the time.
        let same = |uid| Precondition { uid, resource_version: None };
        entry.store.delete(&Key::of(&**target), &same(target.uid())).await?;
        Ok(entry.store.delete(stage, &same(existing(&entry.store, stage).await?.uid())).await?)
    }
}

impl Entry<'_> {
    async fn template(&self) -> Result<Arc<VectorTemplate>, PushesError> {
        let found = self.store.get_live(&Key::<VectorTemplate>::new(self.project, TEMPLATE)).await?;
        let remedy = || format!("the project {} is not set up: run `konfidence setup`", self.project);
        found.ok_or_else(|| PushesError::NotFound(remedy()))
    }

    /// Changes the named versions by a conditional write, so that the push of another component is not lost.
    async fn choose(&self, change: impl Fn(&mut Choices) -> Result<(), PushesError>) -> Result<(), PushesError> {
        loop {
            let template = self.template().await?;
            let mut choices = Choices::of(&template);
            change(&mut choices)?;
            let patch = Patch::edit(&*template, |template| choices.put(template, self.promotions().clock().now()));
            match self.store.patch_status(&Key::of(&*template), &patch).await {
                Err(StoreError::Conflict { .. }) => {}
                written => return Ok(written.map(drop)?),
            }
        }
    }
}

/// Changes an object if it exists, and repeats that after a conflict.
async fn edit<K: Object>(store: &impl ObjectStore<K>, key: &Key<K>, change: impl Fn(&mut K)) -> Result<(), StoreError> {
    while let Some(stored) = store.get_live(key).await? {
        match store.patch(key, &Patch::edit(&*stored, &change)).await {
            Err(StoreError::Conflict { .. }) => {}
            written => return written.map(drop),
        }
    }
    Ok(())
}

/// Returns the latest vector of a template that is ready.
fn assembled(template: &VectorTemplate) -> Option<&str> {
    let status = template.status.as_ref()?;
    let ready = condition(&status.conditions, "Ready")?;
    let is_ready = ready.status == "True" && ready.observed_generation == template.metadata.generation;
    status.latest_vector.as_deref().filter(|_| is_ready)
}

fn not_assembled(template: &VectorTemplate) -> String {
    let ready = template.status.as_ref().and_then(|status| condition(&status.conditions, "Ready"));
    let why = ready.map_or("check that Konfidence was installed with --git and --registry", |ready| &ready.message);
    format!("the controllers have not assembled a vector with the requested versions: {why}")
}
