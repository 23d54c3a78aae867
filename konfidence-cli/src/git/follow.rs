//! `konfidence push --image --wait`: the wait until the first stage serves the versions.

use std::time::Duration;

use konfidence_sdk_core::policy::{StageName, has_gone_back};
use konfidence_sdk_git::project::TEMPLATE;
use konfidence_types::{GoDuration, SourceRef, Stage, VectorPromotionConfig};
use kube::api::ListParams;

use super::versions;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::vector::Reader;

/// Repeats `attempt` until its inner result is a success. After `limit` it fails with the last reason.
pub(crate) async fn until<T>(
    limit: Duration,
    mut attempt: impl AsyncFnMut() -> Result<Result<T, String>, Failure>,
) -> Result<T, Failure> {
    let deadline = tokio::time::sleep(limit).deadline();
    loop {
        match attempt().await? {
            Ok(found) => return Ok(found),
            Err(why) if !deadline.elapsed().is_zero() => return Err(Failure::TimedOut(why)),
            Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
        }
    }
}

/// Waits until the first stage serves the `assembled` vector, or a later one with the same versions of the pushed `images`, as the
/// push of another component makes it. Returns that vector.
pub(crate) async fn first_stage(
    cluster: &Cluster,
    reader: &Reader,
    assembled: String,
    images: &[(String, String)],
    limit: GoDuration,
) -> Result<String, Failure> {
    complain(format!("assembled the vector {assembled}"));
    let wanted = versions(reader, &assembled).await?;
    let fits = async |stage: &Stage| -> Result<bool, Failure> {
        let vector = &stage.spec.vector;
        // The stage may still ask for an earlier vector with these versions, which it has aborted.
        if *vector == assembled || has_gone_back(stage, vector) {
            return Ok(*vector == assembled);
        }
        let has = versions(reader, vector).await?;
        Ok(images.iter().all(|(name, _)| has.get(name) == wanted.get(name)))
    };
    let flows = cluster.api::<VectorPromotionConfig>().list(&ListParams::default()).await?;
    let flow = flows.into_iter().find(|flow| flow.spec.source == SourceRef::template(TEMPLATE));
    let target = flow
        .ok_or_else(|| {
            Failure::NotFound(
                "the project has no flow that promotes new vectors to its first stage: run `konfidence setup`".into(),
            )
        })?
        .spec
        .target;
    let stage = StageName::new(&cluster.namespace, target.landscape, target.name);
    let mut seen = String::new();
    let mut next_fitting = async || {
        let stored = cluster.stage(&stage).await?;
        let vector = stored.spec.vector.clone();
        let is_new = std::mem::replace(&mut seen, vector.clone()) != vector;
        let why =
            || format!("the new vector has not been promoted to stage {stage} yet: `konfidence status` shows why");
        Ok((is_new && fits(&stored).await?).then_some(vector).ok_or_else(why))
    };
    let mut vector = until(limit.as_signed_duration().unsigned_abs(), &mut next_fitting).await?;
    while let Err(failure) = crate::policy::follow(cluster, &stage, &vector, limit).await {
        vector = next_fitting().await?.map_err(|_| failure)?;
    }
    Ok(vector)
}
