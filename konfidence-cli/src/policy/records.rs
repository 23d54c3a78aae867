//! `konfidence override` and `report`.

use std::sync::Arc;

use clap::{Args, ValueEnum};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::indexes::CONFIGS_BY_TARGET;
use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::policy::{CheckReport, StageName, Verifications};
use konfidence_sdk::promotion::is_version;
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_types::{GoDuration, VectorPromotion};

use super::Subject;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::kind::Kind;
use crate::name;
use crate::outcome::ResultArgs;

/// Let one promotion pass closed gates; this is recorded, and raises an alert
#[derive(Args)]
pub(crate) struct Override {
    /// The promotion, or stage/NAME for the vector that waits for its traffic
    #[arg(value_parser = Subject::of(&[Kind::Promotions, Kind::Stages]))]
    subject: Subject,

    /// The gates, separated by commas; `steps` skips the rollout
    #[arg(long = "gate", required = true, value_name = "NAME", value_delimiter = ',', value_parser = name::namespace)]
    gates: Vec<String>,

    /// Why, readable by everyone
    #[arg(short = 'm', long, visible_alias = "comment", value_name = "TEXT", value_parser = name::text)]
    reason: String,

    /// How long it lasts, at most 24h
    #[arg(long = "for", value_name = "DURATION", default_value = "1h")]
    duration: GoDuration,

    #[command(flatten)]
    result: ResultArgs,
}

impl Override {
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let (stage, promotion) = if self.subject.kind == Kind::Stages {
            (self.subject.stage(&cluster).await?, None)
        } else {
            let key = Key::<VectorPromotion>::new(&cluster.namespace, &self.subject.name);
            let found = cluster.store.get(&key).await?;
            let found = found.ok_or_else(|| {
                Failure::NotFound(format!("promotion {key} does not exist: check name and namespace"))
            })?;
            (StageName::target_of(&found), Some(found))
        };
        let overriding = cluster.act(async |author, _, policies| {
            Ok(policies
                .override_gates(&stage, promotion.as_deref(), &self.gates, self.duration, author, &self.reason)
                .await?)
        });
        let (record, by) = overriding.await?;
        self.result.report(
            &*record,
            format!("{by} overrides {} of {stage} for vector {}", self.gates.join(", "), record.spec.vector),
        )
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Verdict {
    /// It may go on
    Passed,
    /// It must not
    Failed,
}

/// Report the result of a CI job, for a gate or a check of the kind `reported`
#[derive(Args)]
pub(crate) struct Report {
    /// stage/NAME, or order/NAME
    #[arg(value_parser = Subject::of(&[Kind::Stages, Kind::Orders]))]
    subject: Subject,

    /// The gate or the check
    #[arg(value_parser = name::namespace)]
    name: String,

    /// The result
    verdict: Verdict,

    /// What was tested: a vector or its version, or for an Order the Preparation
    #[arg(long, visible_alias = "preparation", value_parser = name::text)]
    vector: String,

    /// A text that is stored with it, such as the URL of the job
    #[arg(short = 'm', long, visible_alias = "reason", value_name = "TEXT", value_parser = name::text)]
    comment: Option<String>,

    #[command(flatten)]
    result: ResultArgs,
}

impl Report {
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let (cluster, passed) = (self.result.cluster.connect().await?, self.verdict == Verdict::Passed);
        let report =
            |vector: &str| CheckReport::new(&self.name, vector, passed, self.comment.as_deref().unwrap_or_default());
        let reporting = cluster.act(async |author, _, policies| {
            if self.subject.kind == Kind::Orders {
                let checks = Reconciler::over(
                    Verifications::default(),
                    cluster.store.clone(),
                    cluster.clock.clone(),
                    Arc::new(NoEvents),
                );
                return Ok(checks
                    .report(&Key::new(&cluster.namespace, &self.subject.name), &report(&self.vector), author)
                    .await?);
            }
            let stage = self.subject.stage(&cluster).await?;
            Ok(policies.report(&stage, &report(&whole_vector(&cluster, &stage, &self.vector).await?), author).await?)
        });
        let (record, by) = reporting.await?;
        let verdict = if passed { "passed" } else { "failed" };
        self.result.report(
            &*record,
            format!("{by} reports that {} has {verdict} {} of {}", record.spec.vector, self.name, record.spec.stage),
        )
    }
}

async fn whole_vector(cluster: &Cluster, stage: &StageName, text: &str) -> Result<String, Failure> {
    let configs =
        cluster.store.list(&Query::within(&stage.project).by(CONFIGS_BY_TARGET, stage.to_string())).await?.items;
    match configs.first().filter(|_| is_version(text)) {
        Some(config) => Ok(cluster.promotions().resolve_vector(&Key::of(&**config), text).await?.vector),
        None => name::vector(text).map_err(|why| Failure::Usage(format!("--vector {text}: {why}"))),
    }
}
