//! `konfidence push --image`: CI names a version, and assembly publishes the vector.

use std::collections::BTreeMap;
use std::time::Duration;

use konfidence_sdk::git::project::{Choices, TEMPLATE, named};
use konfidence_sdk::policy::StageName;
use konfidence_sdk::registry::{Logins, RegistryExt};
use konfidence_types::git::RECORD_TAGS;
use konfidence_types::{GoDuration, SourceRef, VectorPromotionConfig, VectorTemplate, condition};
use kube::api::{ListParams, Patch, PatchParams};
use serde_json::json;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::vector::Reader;

/// How long a controller may take to answer a write.
pub(crate) const PATIENCE: Duration = Duration::from_mins(1);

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

async fn template(cluster: &Cluster) -> Result<VectorTemplate, Failure> {
    let found = cluster.api::<VectorTemplate>().get_opt(TEMPLATE).await.map_err(|error| cluster.failure(error))?;
    found.ok_or_else(|| {
        Failure::NotFound(format!("the project {} is not set up: run `konfidence setup`", cluster.namespace))
    })
}

/// Returns whether the project of `cluster` is released through git.
pub(crate) async fn is_set_up(cluster: &Cluster) -> bool {
    template(cluster).await.is_ok_and(|template| RECORD_TAGS.read(&template.metadata).is_some())
}

/// Changes the named versions by a conditional write, so that the push of another component is not lost.
pub(super) async fn name(cluster: &Cluster, change: impl Fn(&mut Choices)) -> Result<(), Failure> {
    until(PATIENCE, async || {
        let mut template = template(cluster).await?;
        let mut choices = Choices::of(&template);
        change(&mut choices);
        choices.put(&mut template, cluster.clock.now());
        let conditions = template.status.unwrap_or_default().conditions;
        let patch = json!({"metadata": {"resourceVersion": template.metadata.resource_version}, "status": {"conditions": conditions}});
        match cluster.api::<VectorTemplate>().patch_status(TEMPLATE, &PatchParams::default(), &Patch::Merge(patch)).await {
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(Err(status.message)),
            written => written.map(|_| Ok(())).map_err(|error| cluster.failure(error)),
        }
    })
    .await
}

/// Waits for a latest vector that `fits`, and returns it.
pub(super) async fn assembled(
    cluster: &Cluster,
    fits: impl AsyncFn(&str) -> Result<bool, Failure>,
) -> Result<String, Failure> {
    until(PATIENCE, async || {
        let template = template(cluster).await?;
        let status = template.status.unwrap_or_default();
        let is_ready = condition(&status.conditions, "Ready")
            .is_some_and(|it| it.status == "True" && it.observed_generation == template.metadata.generation);
        let why = condition(&status.conditions, "Ready")
            .map_or("check that the controllers run the domain git", |ready| &ready.message);
        Ok(match &status.latest_vector {
            Some(vector) if is_ready && fits(vector).await? => Ok(vector.clone()),
            _ => Err(format!("no vector with these versions was assembled: {why}")),
        })
    })
    .await
}

/// Names the versions of `images`, and returns the vector. With a `limit` it waits until the first stage serves that.
pub(crate) async fn run(
    cluster: &Cluster,
    reader: &Reader,
    images: &[(String, String)],
    limit: Option<GoDuration>,
) -> Result<String, Failure> {
    let template = template(cluster).await?;
    let mut wanted = BTreeMap::new();
    for (component, given) in images {
        let (mut version, image) = named(&template, component, given).map_err(Failure::Usage)?;
        if let Some(image) = image {
            reader.admit(&image)?;
            let digest = reader.registry.resolve(&reader.location(&image), &version).await?;
            version = format!("{version}@{}", image.digest().unwrap_or(digest));
        }
        if wanted.insert(component.clone(), version).is_some() {
            return Err(Failure::Usage(format!("--image names {component} twice: leave one out")));
        }
    }
    name(cluster, |choices| wanted.iter().for_each(|(component, version)| choices.name(component, version))).await?;
    for (component, left_out) in Choices::of(&template).left_out.iter().filter(|(name, _)| !wanted.contains_key(*name))
    {
        complain(format!(
            "note: {component} stays at {} until it has a new version, because the first stage has dropped its last one",
            left_out.instead
        ));
    }
    let fits = async |vector: &str| {
        let versions = super::versions(reader, vector).await?;
        Ok(wanted.iter().all(|(name, version)| versions.get(name).is_some_and(|has| has.to_string() == *version)))
    };
    let vector = assembled(cluster, &fits).await?;
    let Some(limit) = limit else { return Ok(vector) };
    complain(format!("assembled {vector}"));
    Box::pin(follow(cluster, limit, &fits)).await
}

/// Waits until the first stage serves a vector that `fits`. The push of another component may replace ours by one with both.
async fn follow(
    cluster: &Cluster,
    limit: GoDuration,
    fits: impl AsyncFn(&str) -> Result<bool, Failure>,
) -> Result<String, Failure> {
    let flows = cluster.api::<VectorPromotionConfig>().list(&ListParams::default()).await?;
    let flow = flows.into_iter().find(|flow| flow.spec.source == SourceRef::template(TEMPLATE));
    let target = flow
        .ok_or_else(|| Failure::NotFound("the project has no first stage: run `konfidence setup`".into()))?
        .spec
        .target;
    let stage = StageName::new(&cluster.namespace, target.landscape, target.name);
    let mut seen = String::new();
    let mut next_fitting = async || {
        let vector = cluster.policies().stage(&stage).await?.spec.vector.clone();
        let is_new = std::mem::replace(&mut seen, vector.clone()) != vector;
        let why = || format!("the vector has not reached {stage}: `konfidence status` shows what it waits for");
        Ok((is_new && fits(&vector).await?).then_some(vector).ok_or_else(why))
    };
    let mut vector = until(limit.as_signed_duration().unsigned_abs(), &mut next_fitting).await?;
    while let Err(failure) = crate::policy::follow(cluster, &stage, &vector, limit).await {
        vector = next_fitting().await?.map_err(|_| failure)?;
    }
    Ok(vector)
}
