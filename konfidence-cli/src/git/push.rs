//! `konfidence push --image`: CI names a version, and assembly publishes the vector.

use std::collections::BTreeMap;
use std::time::Duration;

use konfidence_sdk::condition::{Moves, merge, with};
use konfidence_sdk::git::project::{Project, TEMPLATE, leave_out_aborted};
use konfidence_sdk::policy::StageName;
use konfidence_sdk::registry::{Logins, RegistryExt};
use konfidence_types::git::{NAMED, named_versions};
use konfidence_types::{GoDuration, VectorTemplate, condition};
use kube::api::{Patch, PatchParams};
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

/// Changes the named versions by a conditional write, so that the push of another component is not lost.
pub(super) async fn name(cluster: &Cluster, change: impl Fn(&mut BTreeMap<String, String>)) -> Result<(), Failure> {
    until(PATIENCE, async || {
        let template = template(cluster).await?;
        let mut versions = named_versions(&template);
        change(&mut versions);
        let named = merge(None, NAMED, ("True", NAMED), json!(versions).to_string(), None, Moves::OnStatus, cluster.clock.now());
        let conditions = with(&template.status.unwrap_or_default().conditions, named);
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
    project: &Project,
    images: &[(String, String)],
    limit: Option<GoDuration>,
) -> Result<String, Failure> {
    let mut wanted = BTreeMap::new();
    for (component, given) in images {
        let (mut version, image) = project.named(component, given).map_err(Failure::Usage)?;
        if let Some(image) = image {
            reader.admit(&image)?;
            let digest = reader.registry.resolve(&reader.location(&image), &version).await?;
            version = format!("{version}@{}", image.digest().unwrap_or(digest));
        }
        if wanted.insert(component.clone(), version).is_some() {
            return Err(Failure::Usage(format!("--image names {component} twice: leave one out")));
        }
    }
    let first = &project.stages[0];
    let stage = StageName::new(&cluster.namespace, &first.name, &first.name);
    let present =
        cluster.policies().stage(&stage).await.ok().zip(super::target_in(cluster, &project.namespace_of(first)).await);
    name(cluster, |versions| {
        if let Some((stage, holder)) = &present {
            leave_out_aborted(versions, stage, holder);
        }
        versions.extend(wanted.clone());
    })
    .await?;
    let vector = assembled(cluster, async |vector| {
        let versions = super::versions(reader, vector).await?;
        Ok(wanted.iter().all(|(name, version)| versions.get(name).is_some_and(|has| has.to_string() == *version)))
    });
    let vector = vector.await?;
    if let Some(limit) = limit {
        complain(format!("assembled {vector}"));
        until(limit.as_signed_duration().unsigned_abs(), async || {
            let has_it = cluster.policies().stage(&stage).await?.spec.vector == vector;
            Ok(has_it.then_some(()).ok_or_else(|| {
                format!("{vector} has not reached {stage}: `konfidence status` shows what it waits for")
            }))
        })
        .await?;
        Box::pin(crate::policy::follow(cluster, &stage, &vector, limit)).await?;
    }
    Ok(vector)
}
