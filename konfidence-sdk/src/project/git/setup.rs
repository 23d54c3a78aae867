//! The set-up of a project: it begins with what git says, and nothing is deployed (V1).

use std::time::Duration;

use konfidence_sdk_git::project::{Project as File, TEMPLATE, Versions, flow_to, vector_of};
use konfidence_types::policy::Author;
use konfidence_types::{Stage, StageSpec, VectorPromotionConfig, VectorTemplate, condition};
use kube::ResourceExt;
use serde_json::{Value, json};

use super::{Patience, assembled, not_assembled};
use crate::project::entry::Entry;
use crate::project::pushes::PushesError;
use crate::project::releases::Releases;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::Key;

/// The label of a flow that is not held yet, and needs an approval until it is. A second run goes on from there.
const UNFINISHED: &str = "konfidence.cloud/setting-up";

/// The cluster access and the timer that the calling program must provide to [`Project::set_up`].
///
/// Implementations wrap their own errors in [`PushesError::Host`].
#[allow(async_fn_in_trait, reason = "the entry is generic, so its future is `Send` if those of the host are")]
pub trait SetupHost {
    /// Applies a Kubernetes object of any kind, as `kubectl apply --server-side` does.
    ///
    /// A field that an earlier call set, and that `object` no longer contains, must be removed from the stored object.
    async fn apply(&self, object: &Value) -> Result<(), PushesError>;

    /// Returns the current user's name and groups, as authenticated by the Kubernetes API server.
    async fn author(&self) -> Result<Author, PushesError>;

    /// Sleeps for `duration`. The setup calls this method between polls while it waits for the controllers or for a
    /// cluster.
    async fn pause(&self, duration: Duration);
}

fn unfinished(mut flow: Value) -> Value {
    flow["spec"]["requireApproval"] = true.into();
    flow["metadata"]["labels"][UNFINISHED] = "true".into();
    flow
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Sets up a project whose `konfidence.yaml` lists `components`, as `konfidence setup` does.
    ///
    /// `file` is the parsed `konfidence.yaml`. `versions` contains the versions that are currently in git for each
    /// stage, in the order of the file's stages. `objects` are the Kubernetes objects
    /// [generated from the file](File::objects), plus the Secret with the git credentials. The controllers must be
    /// running.
    ///
    /// The setup releases nothing: each new stage keeps its current versions until its source gets a new vector. The
    /// result has one message for each such stage, and a warning if a stage has no active vector yet.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if a controller does not respond within a minute. Call the method again to finish the
    /// setup.
    pub(super) async fn set_up_git(
        &self,
        file: &File,
        versions: &[Versions],
        objects: &[Value],
        host: &impl SetupHost,
    ) -> Result<Vec<String>, ProjectError> {
        if file.name != self.name || versions.is_empty() || versions.len() != file.stages.len() {
            let why = format!(
                "setting up the project {} needs that project's konfidence.yaml, and one set of versions for each of \
                 its stages",
                self.name
            );
            return Err(PushesError::Invalid(why).into());
        }
        let entry = self.entry(false);
        entry.assemble_first(file, &versions[0], objects, host).await?;
        let (mut lines, mut keys) = (Vec::new(), Vec::new());
        for (stage, versions) in file.stages.iter().zip(versions) {
            let (key, name) = (Key::<Stage>::new(file.namespace_of(stage), &stage.name), flow_to(&stage.name));
            let stored = entry.store.get_live(&key).await?;
            let flow = entry.store.get_live(&Key::<VectorPromotionConfig>::new(&self.name, &name)).await?;
            if stored.is_none() || flow.is_none_or(|flow| flow.labels().contains_key(UNFINISHED)) {
                host.apply(&unfinished(file.flow(stage))).await?;
                if stored.is_none() {
                    let mut empty = Stage::new(&stage.name, StageSpec::default());
                    empty.metadata.namespace = Some(key.namespace().into());
                    entry.store.create(&empty).await?;
                }
                let vector = stored.map(|stored| stored.spec.vector.clone()).filter(|vector| !vector.is_empty());
                Box::pin(entry.hold(&name, &key, &vector.unwrap_or_else(|| vector_of(versions)), host)).await?;
                lines.push(format!(
                    "stage {} keeps its current versions in git until its source gets a new vector",
                    stage.name
                ));
            }
            host.apply(&file.flow(stage)).await?;
            keys.push(key);
        }
        let mut patience = Patience::default();
        for key in keys {
            while entry.store.get_live(&key).await?.and_then(|it| it.status.clone()?.active).is_none() {
                let why = format!(
                    "warning: stage {} has no active vector yet, so a failed release could not be reverted; see \
                     `konfidence status`",
                    key.name()
                );
                match patience.spend(why) {
                    Ok(pause) => host.pause(pause).await,
                    Err(warning) => return Ok([lines, vec![warning.to_string()]].concat()),
                }
            }
        }
        Ok(lines)
    }
}

impl Entry<'_> {
    /// Applies the objects, names the versions of the first stage, and waits for the vector with those.
    async fn assemble_first(
        &self,
        file: &File,
        versions: &Versions,
        objects: &[Value],
        host: &impl SetupHost,
    ) -> Result<(), PushesError> {
        // Other components give a new vector, against which the first flow is held too.
        let stored = json!(self.store.get_live(&Key::<VectorTemplate>::new(self.project, TEMPLATE)).await?.as_deref());
        let differs = |part: &&str| stored["spec"][part] != file.template()["spec"][part];
        let is_changed = !stored.is_null() && ["components", "vectorConfig", "uploadTarget"].iter().any(differs);
        if is_changed {
            host.apply(&unfinished(file.flow(&file.stages[0]))).await?;
        }
        for object in objects {
            host.apply(object).await?;
        }
        self.choose(|choices| {
            if is_changed {
                choices.named.clear();
            }
            for (component, version) in versions.iter().filter(|(component, _)| file.is_named(component)) {
                choices.named.entry(component.clone()).or_insert_with(|| version.to_string());
            }
            Ok(())
        })
        .await?;
        let mut patience = Patience::default();
        loop {
            let template = self.template().await?;
            if assembled(&template).is_some() {
                return Ok(());
            }
            host.pause(patience.spend(not_assembled(&template))?).await;
        }
    }

    /// Promotes the stage's current vector, so that the setup does not release the source's newer one (P52).
    async fn hold(
        &self,
        flow: &str,
        stage: &Key<Stage>,
        vector: &str,
        host: &impl SetupHost,
    ) -> Result<(), ProjectError> {
        let (key, mut patience) = (Key::<VectorPromotionConfig>::new(self.project, flow), Patience::default());
        loop {
            let status = self.store.get_live(&key).await?.and_then(|it| it.status.clone()).unwrap_or_default();
            let ready = condition(&status.conditions, "Ready");
            if ready.is_some_and(|ready| ready.status == "True") {
                break;
            }
            let why = ready.map_or("check that the controllers run", |ready| &ready.message);
            host.pause(patience.spend(format!("the flow {flow} is not ready: {why}"))?).await;
        }
        let (promotions, author) = (self.promotions(), host.author().await?);
        let promotion = promotions.promote(&key, vector, &author.name).await?;
        // Git has this vector already, so no guard applies.
        Releases { promotions: &promotions, policies: &self.policies() }
            .endorse(&Key::of(&*promotion), Some(vector), &author, "")
            .await?;
        // The next flow can be held only against a vector that its source has.
        let mut patience = Patience::default();
        while self.store.get_live(stage).await?.is_none_or(|stage| stage.spec.vector.is_empty()) {
            let why = format!(
                "timed out waiting for stage {} to get its first vector: see `konfidence status`, and run \
                 `konfidence setup` again",
                stage.name()
            );
            host.pause(patience.spend(why)?).await;
        }
        Ok(())
    }
}
