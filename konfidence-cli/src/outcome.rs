//! Results of the commands that change or create an object: reported at once, or after the end of the promotion.

use std::sync::Arc;

use clap::{Args, ValueEnum};
use futures::future::join_all;
use konfidence_sdk::project::Place;
use konfidence_sdk::project::versions::internal::is_through_git;
use konfidence_sdk_core::policy::{StageName, has_rollout};
use konfidence_sdk_core::promotion::{awaits_clearance, awaits_source};
use konfidence_types::VectorPromotion;
use kube::{Resource, ResourceExt};
use serde::Serialize;
use serde_json::json;

use crate::application::has_application;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, say};
use crate::kind::full_name_of;
use crate::wait::WaitArgs;
use crate::wording;

/// Output formats of an object that a command has changed or created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ResultFormat {
    /// The object as JSON
    Json,
    /// The object as YAML
    Yaml,
    /// Its kind and name, as kubectl accepts them
    Name,
}

impl ResultFormat {
    /// Prints one object.
    fn print<K: Resource<DynamicType = ()> + Serialize>(self, object: &K) -> Result<(), Failure> {
        match self {
            Self::Json => ObjectFormat::Json.print(object),
            Self::Yaml => ObjectFormat::Yaml.print(object),
            Self::Name => say(full_name_of(object)),
        }
    }
}

/// Arguments of every command that changes or creates an object.
#[derive(Args)]
pub(crate) struct ResultArgs {
    /// Instead of a message, print the object that the command has created or changed, in its final state
    #[arg(short, long, value_enum)]
    output: Option<ResultFormat>,

    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

impl ResultArgs {
    /// Returns whether a format was requested, so that stdout has room for nothing else.
    pub(crate) fn prints_object(&self) -> bool {
        self.output.is_some()
    }

    /// Prints the object if a format was requested, else the message.
    pub(crate) fn report<K: Resource<DynamicType = ()> + Serialize>(
        &self,
        object: &K,
        message: String,
    ) -> Result<(), Failure> {
        self.output.map_or_else(|| say(message), |format| format.print(object))
    }

    /// Prints the message of each object, or the objects as one list if a format was requested.
    pub(crate) fn report_each<K: Resource<DynamicType = ()> + Serialize>(
        &self,
        all: &[(String, K)],
    ) -> Result<(), Failure> {
        let format = match self.output {
            Some(ResultFormat::Json) => ObjectFormat::Json,
            Some(ResultFormat::Yaml) => ObjectFormat::Yaml,
            _ => return all.iter().try_for_each(|(message, object)| self.report(object, message.clone())),
        };
        let items: Vec<_> = all.iter().map(|(_, object)| object).collect();
        format.print(&json!({"apiVersion": "v1", "kind": "List", "items": items}))
    }
}

/// Arguments of a command after which a promotion can run.
#[derive(Args)]
pub(crate) struct OutcomeArgs {
    #[command(flatten)]
    pub(crate) wait: WaitArgs,

    #[command(flatten)]
    pub(crate) result: ResultArgs,
}

/// What a command has done for one of several apps.
pub(crate) struct Reported {
    pub(crate) promotion: Arc<VectorPromotion>,
    pub(crate) message: String,
    pub(crate) remarks: Vec<String>,
    /// Why the command fails although the promotion stays.
    pub(crate) hold: Option<Failure>,
}

impl OutcomeArgs {
    /// Reports the result of each app, and then waits until all of them run if that was requested.
    /// The command fails if one app has, with the exit code of the first.
    pub(crate) async fn report_all(
        &self,
        cluster: &Cluster,
        results: Vec<(String, Result<Reported, Failure>)>,
    ) -> Result<(), Failure> {
        wording::adopt(cluster).await;
        let (total, mut done, mut failures) = (results.len(), Vec::new(), Vec::new());
        for (app, result) in results {
            match result {
                Ok(Reported { promotion, message, remarks, hold }) => {
                    failures.extend(hold.map(|failure| (app.clone(), failure)));
                    if self.result.prints_object() {
                        for remark in &remarks {
                            complain(format!("{app}: {}", remark.trim_start()));
                        }
                    } else {
                        [message].iter().chain(&remarks).try_for_each(say)?;
                    }
                    done.push((app, VectorPromotion::clone(&promotion)));
                }
                Err(failure) => {
                    complain(format!("error: {app}: {failure}"));
                    failures.push((app, failure));
                }
            }
        }
        let waiting = done.iter_mut().map(async |(app, promotion)| {
            let failure = self.wait_for_one(cluster, promotion).await.err()?;
            complain(format!("error: {app}: {failure}"));
            Some((app.clone(), failure))
        });
        failures.extend(join_all(waiting).await.into_iter().flatten());
        let items: Vec<_> = done.into_iter().map(|(_, promotion)| promotion).collect();
        let list = || json!({"apiVersion": "v1", "kind": "List", "items": items});
        match self.result.output {
            Some(ResultFormat::Json) => ObjectFormat::Json.print(&list())?,
            Some(ResultFormat::Yaml) => ObjectFormat::Yaml.print(&list())?,
            Some(ResultFormat::Name) => items.iter().try_for_each(|promotion| say(full_name_of(promotion)))?,
            None => {}
        }
        let apps: Vec<_> = failures.iter().map(|(app, _)| &**app).collect();
        let summary = format!("the command has failed for {} of {total} apps: {}", apps.len(), apps.join(", "));
        failures.into_iter().next().map_or(Ok(()), |(_, first)| Err(first.with_message(summary)))
    }

    /// Waits as for a single app, and leaves the last state in `promotion`.
    async fn wait_for_one(&self, cluster: &Cluster, promotion: &mut VectorPromotion) -> Result<(), Failure> {
        let Some(waited) = self.wait.run(cluster, &promotion.name_any()).await else { return Ok(()) };
        waited.promotion.inspect(|last| promotion.clone_from(last));
        waited.end?;
        self.follow(cluster, &StageName::target_of(promotion), &promotion.spec.vector).await
    }

    /// Reports the promotion like [`ResultArgs::report`], after the wait for its end if that was requested. The message
    /// is printed before the wait.
    pub(crate) async fn report(
        &self,
        cluster: &Cluster,
        promotion: &VectorPromotion,
        message: String,
    ) -> Result<(), Failure> {
        self.report_with(cluster, promotion, message, &[]).await
    }

    /// Like [`report`](Self::report), with `remarks` below the message.
    pub(crate) async fn report_with(
        &self,
        cluster: &Cluster,
        promotion: &VectorPromotion,
        message: String,
        remarks: &[String],
    ) -> Result<(), Failure> {
        if awaits_source(promotion) {
            let (name, project) = (promotion.name_any(), promotion.namespace().unwrap_or_default());
            complain(format!(
                "note: it first has to run in the stage before; `konfidence explain promotion/{name} -n {project}` says when"
            ));
        }
        let (name, stage) = (promotion.name_any(), StageName::target_of(promotion));
        wording::adopt(cluster).await;
        abort_in_source(cluster, promotion).await.iter().for_each(complain);
        if let Some(format) = self.result.output {
            remarks.iter().for_each(complain);
            let Some(waited) = self.wait.run(cluster, &name).await else { return format.print(promotion) };
            // Also after a wait without success: the reason is in the promotion.
            format.print(waited.promotion.as_ref().unwrap_or(promotion))?;
            waited.end?;
        } else {
            [message].iter().chain(remarks).try_for_each(say)?;
            let Some(waited) = self.wait.run(cluster, &name).await else { return Ok(()) };
            let end = waited.end?;
            if cluster.stage(&stage).await.is_ok_and(|stage| is_through_git(&stage)) {
                say(format!("the release to {stage} has begun"))?;
            } else {
                say(format!("promotion {}/{name} succeeded: {end}", cluster.namespace))?;
            }
        }
        let written = cluster.stage(&stage).await;
        // In place a release can fail without any policy, so a wait that ended here would report a wrong success.
        if written.as_ref().is_ok_and(|it| has_application(it))
            || (awaits_clearance(promotion) && has_rollout(&*written?))
        {
            self.follow(cluster, &stage, &promotion.spec.vector).await?;
        }
        Ok(())
    }

    pub(crate) fn waits(&self) -> bool {
        self.wait.limit().is_some()
    }

    /// Follows the rollout of `vector` to its end, if a wait was requested.
    pub(crate) async fn follow(&self, cluster: &Cluster, stage: &StageName, vector: &str) -> Result<(), Failure> {
        let Some(limit) = self.wait.limit() else { return Ok(()) };
        Box::pin(crate::policy::follow(cluster, stage, vector, limit)).await?;
        if self.result.prints_object() { Ok(()) } else { say(format!("{stage} serves {vector}")) }
    }
}

/// Returns a warning if the vector of `promotion` has failed in the Stage that it comes from.
async fn abort_in_source(cluster: &Cluster, promotion: &VectorPromotion) -> Option<String> {
    let (source, vector) = (&promotion.spec.source, &promotion.spec.vector);
    let (project, stage) = (cluster.project(), Place { landscape: source.landscape.as_ref()?, name: &source.name });
    project.stage(stage).await.ok().filter(|it| has_rollout(it) && it.spec.vector == *vector)?;
    let failure = project.gates(stage).await.ok()?.rollout?.failure?;
    Some(format!(
        "warning: {vector} has not passed its rollout in {stage}, so it is not promoted from there: {failure}"
    ))
}
