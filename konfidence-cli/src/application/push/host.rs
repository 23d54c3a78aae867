//! What the command reads and prints for the SDK's course of a push.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use futures::future::join_all;
use konfidence_sdk::application::{Config, RenderedStage};
use konfidence_sdk::project::operations::{Candidate, Notice, PushHost};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::registry::{Logins, Reference, Registry};
use kube::api::ApiResource;
use serde_json::Value;

use super::{Push, markdown};
use crate::application::change::{self, Change, Content, Running};
use crate::application::may;
use crate::application::preflight::{self, APPLY_SETUP, Handover};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{complain, data, say};
use crate::vector::Reader;

pub(super) struct Terminal<'a> {
    push: &'a Push,
    cluster: &'a Cluster,
    reader: &'a Reader,
    /// What ran in each stage while the files were rendered.
    running: RefCell<Vec<Result<Running, Failure>>>,
    handovers: RefCell<Vec<Handover>>,
    /// What `--output` prints of the last vector that was reviewed, and whether that has reached the project.
    data: RefCell<Value>,
    has_result: Cell<bool>,
}

impl<'a> Terminal<'a> {
    pub(super) fn new(push: &'a Push, cluster: &'a Cluster, reader: &'a Reader) -> Self {
        let (running, handovers, data, has_result) = Default::default();
        Self { push, cluster, reader, running, handovers, data, has_result }
    }

    pub(super) async fn read_ahead(&self, config: &Config) {
        self.running.replace(self.read(config.stages.iter().map(|(name, _)| name.as_str())).await);
    }

    fn concerns(&self, stage: &str) -> bool {
        self.push.hotfix.as_ref().is_none_or(|only| only == stage)
    }

    async fn read(&self, stages: impl Iterator<Item = &str>) -> Vec<Result<Running, Failure>> {
        let stages = stages.filter(|name| self.concerns(name));
        join_all(stages.map(|name| Running::in_stage(self.cluster, self.reader, name))).await
    }

    /// Compares each stage with what runs there. One whose active vector cannot be read gets a warning, and holds up no release.
    async fn compare(&self, Candidate { pinned, origin, .. }: &Candidate) -> Vec<Change> {
        let mut running = self.running.take();
        if !matches!(running.first(), Some(Ok(first)) if first.vector == origin.base) {
            running = self.read(pinned.stages().iter().map(RenderedStage::name)).await;
        }
        let mut changes = Vec::new();
        for (stage, running) in pinned.stages().iter().filter(|stage| self.concerns(stage.name())).zip(running) {
            match running {
                Ok(running) => changes.push(Change::new(stage.name(), running, &origin.vector, Content::of(stage))),
                Err(why) => complain(format!("warning: the impact on {} is not known: {why}", stage.name())),
            }
        }
        changes
    }

    /// Prints the result of `--dry-run`.
    fn show(&self, Candidate { artifacts, origin, .. }: &Candidate, changes: &[Change]) -> Result<(), Failure> {
        if self.push.markdown {
            return data(markdown::comment(&self.cluster.namespace, &origin.commit, changes));
        }
        if self.push.output.is_some() {
            return self.push.print(&self.push.data(artifacts, changes));
        }
        changes.iter().try_for_each(Change::print)?;
        say(format!("{} was not stored", artifacts.vector()))
    }

    pub(super) fn print_result(&self) -> Result<(), Failure> {
        if self.has_result.get() { self.push.print(&self.data.borrow()) } else { Ok(()) }
    }

    /// Gives an error of the SDK the remedy of the command.
    pub(super) fn failure(&self, error: PushesError) -> Failure {
        match error {
            PushesError::NoApplication => Failure::NotFound(format!(
                "project {} has no application: check its name, or {APPLY_SETUP} where its files are",
                self.cluster.namespace
            )),
            PushesError::StageDeleted(_) => Failure::NotFound(format!("{error}: {APPLY_SETUP}")),
            PushesError::Store(error) => self.cluster.read_failure(error),
            PushesError::Within(before, cause, after) => {
                self.failure(*cause).within(|why| format!("{before}{why}{after}"))
            }
            other => other.into(),
        }
    }
}

impl PushHost for Terminal<'_> {
    fn registry(&self) -> (&dyn Registry, &dyn Logins) {
        (&self.reader.registry, self.reader)
    }

    async fn user(&self) -> Result<String, PushesError> {
        Ok(self.cluster.caller().await?)
    }

    async fn pause(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }

    fn admit(&self, reference: &Reference) -> Result<(), PushesError> {
        Ok(self.reader.admit(reference)?)
    }

    async fn may(
        &self,
        verb: &str,
        kind: &ApiResource,
        namespace: &str,
        name: Option<&str>,
    ) -> Result<bool, PushesError> {
        Ok(may(self.cluster, verb, kind, namespace, name).await?)
    }

    async fn examine(&self, config: &Config, stages: &[RenderedStage]) -> Result<(), PushesError> {
        self.handovers.replace(preflight::require(self.cluster, config, stages, self.push.skip_adoption_check).await?);
        Ok(())
    }

    async fn review(&self, candidate: &Candidate) -> Result<(), PushesError> {
        let changes = self.compare(candidate).await;
        if self.push.dry_run {
            return Ok(self.show(candidate, &changes)?);
        }
        for change in &changes {
            for remark in change.remarks() {
                complain(format!("warning: in stage {}, {remark}", change.stage));
            }
        }
        change::print_in_brief(&changes);
        if self.push.output.is_some() {
            self.data.replace(self.push.data(&candidate.artifacts, &changes));
        }
        Ok(())
    }

    async fn notify(&self, notice: Notice<'_>) -> Result<(), PushesError> {
        match notice {
            Notice::Line(line) => complain(line),
            Notice::Stored(artifacts, is_new) => {
                self.push.report_stored(artifacts, is_new)?;
                self.has_result.set(self.push.hotfix.is_some());
                for handover in self.handovers.take() {
                    Box::pin(handover.prepare(self.cluster)).await;
                }
            }
            Notice::Published(is_new) => {
                let project = &self.cluster.namespace;
                self.data.borrow_mut()["published"] = is_new.into();
                self.has_result.set(true);
                self.push.report(if is_new {
                    format!("published it to project {project}")
                } else {
                    format!("it is the latest vector of project {project} already")
                })?;
            }
            _ => {}
        }
        Ok(())
    }
}
