//! `konfidence status` and `konfidence rollback` in the cluster of an agent, which has anchors in place of Stages (L33, L34).

use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk::store::{Key, Namespace, ObjectStore, Query, StoreError};
use konfidence_sdk_core::promotion::split_vector;
use konfidence_sdk_delivery::remote::{self, AnchoredStage, RollbackRequest, RollbackState};
use konfidence_types::cluster::Anchor;
use konfidence_types::{GROUP, Stage, label};
use kube::{Resource, ResourceExt};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, complain, say, say_lines, version};
use crate::outcome::OutcomeArgs;
use crate::policy::Subject;
use crate::wait::within;

/// How long the agent may take to begin a rollback. A new leader needs that long.
const FIRST_SIGN: Duration = Duration::from_secs(30);
const PACE: Duration = Duration::from_millis(500);
/// A shorter wait is part of every rollback, and its remedy would mislead.
const POLLS_BEFORE_TELLING: u32 = 6;

/// The anchor of a Stage, and the name of its landscape.
pub(crate) struct Anchored {
    anchor: Arc<Anchor>,
    landscape: String,
}

/// Returns the anchors of the Stages that this cluster runs for a hub elsewhere. `scope` is a project or the namespace of a
/// landscape. Elsewhere, a caller who cannot list anchors gets none.
pub(crate) async fn all(cluster: &Cluster, scope: Option<&str>) -> Result<Vec<Anchored>, Failure> {
    let store = &cluster.store;
    let listed = match store.list(&Query::<Anchor>::all()).await {
        Err(StoreError::Forbidden { .. }) => store.list(&Query::within(&cluster.namespace)).await,
        listed => listed,
    };
    if matches!(listed, Err(StoreError::Forbidden { .. })) && is_only_an_agents(cluster).await {
        return Err(Failure::Refused(
            "this is the cluster of an agent, and you may not list its anchors: ask its admin, name the stage's namespace with \
             -n, or name the hub with --context"
                .into(),
        ));
    }
    let mut found = Vec::new();
    for anchor in listed.map(|listed| listed.items).unwrap_or_default().into_iter().filter(|it| it.spec.uid.is_some()) {
        let name = anchor.namespace().unwrap_or_default();
        let namespace = store.get(&Key::<Namespace>::cluster(&name)).await.ok().flatten();
        let labelled = |label| namespace.as_ref().and_then(|namespace| namespace.labels().get(label).cloned());
        let names = [Some(name.clone()), labelled(label::PARENT), labelled(label::PROJECT)];
        if scope.is_some_and(|scope| !names.iter().flatten().any(|name| name == scope)) {
            continue;
        }
        match store.get(&Key::<Stage>::new(&name, &anchor.spec.stage)).await {
            // This cluster is its hub too.
            Ok(Some(_)) => {}
            Err(error @ StoreError::Unavailable { .. }) => return Err(cluster.read_failure(error)),
            _ => found.push(Anchored { landscape: labelled(label::LANDSCAPE).unwrap_or(name), anchor }),
        }
    }
    Ok(found)
}

/// Returns whether the cluster serves anchors and no Stages, which every user may find out.
async fn is_only_an_agents(cluster: &Cluster) -> bool {
    let groups = cluster.client.list_api_groups().await.map(|listed| listed.groups).unwrap_or_default();
    let serves = |name: &str| groups.iter().any(|group| group.name == name);
    serves(&Anchor::group(&())) && !serves(GROUP)
}

/// Returns `failure`, or a better one if it comes from looking for a kind of the hub in the cluster of an agent.
pub(crate) async fn redirect(cluster: &Cluster, failure: Failure) -> Failure {
    if !matches!(failure, Failure::NotFound(_)) || !is_only_an_agents(cluster).await {
        return failure;
    }
    let stages = all(cluster, None).await.map(|found| choices(&found)).unwrap_or_default();
    let stages = if stages.is_empty() { String::new() } else { format!(", for {stages}") };
    Failure::NotFound(format!(
        "that was not found. This is the cluster of an agent, which has no projects. Here you can run `status` and `rollback`{stages}. For all \
         else, name the hub with --context"
    ))
}

fn choices(found: &[Anchored]) -> String {
    let named =
        |it: &Anchored| format!("stage/{} -n {}", it.anchor.spec.stage, it.anchor.namespace().unwrap_or_default());
    found.iter().map(named).collect::<Vec<_>>().join(" or ")
}

/// Returns the anchor of the Stage that a user names.
pub(crate) async fn named(
    cluster: &Cluster,
    scope: Option<&str>,
    stage: &Subject,
) -> Result<Option<Arc<Anchor>>, Failure> {
    let mut found = all(cluster, scope).await?;
    found.retain(|it| {
        it.anchor.spec.stage == stage.name
            && stage.landscape.as_ref().is_none_or(|landscape| *landscape == it.landscape)
    });
    match &found[..] {
        [] => Ok(None),
        [only] => Ok(Some(only.anchor.clone())),
        several => {
            Err(Failure::Usage(format!("several namespaces have a stage {}: write {}", stage.name, choices(several))))
        }
    }
}

async fn overview(cluster: &Cluster, anchor: &Anchor) -> Result<Option<AnchoredStage>, Failure> {
    AnchoredStage::read(&cluster.store, anchor).await.map_err(|error| cluster.read_failure(error))
}

/// Prints a table of the Stages, and a line for each thing that an admin should know.
pub(crate) async fn print(
    cluster: &Cluster,
    anchors: &[Anchored],
    format: Option<ObjectFormat>,
) -> Result<(), Failure> {
    let mut stages = Vec::new();
    for Anchored { anchor, .. } in anchors {
        stages.extend(overview(cluster, anchor).await?);
    }
    if let Some(format) = format {
        return format.print(&json!({"anchoredStages": stages}));
    }
    let row = |stage: &AnchoredStage| {
        let usual = stage.answering.last().and_then(|vector| split_vector(vector)).map(|(component, _)| component);
        let shown = |vectors: &[String]| match vectors {
            [] => "<none>".to_owned(),
            _ => vectors.iter().map(|vector| version(vector, usual)).collect::<Vec<_>>().join(" or "),
        };
        let asked = stage.vector.as_ref().map_or("<unknown>", |vector| version(vector, usual)).to_owned();
        vec![
            stage.namespace.clone(),
            stage.name.clone(),
            asked,
            shown(&stage.answering),
            shown(stage.last_good.as_slice()),
        ]
    };
    let headers = ["namespace", "stage", "version", "serving", "rollback to"].map(str::to_owned);
    say_lines(&columns(&headers, &stages.iter().map(row).collect::<Vec<_>>()))?;
    say("")?;
    for stage in &stages {
        stage.notes.iter().try_for_each(|note| say(format!("{}/{}: {note}", stage.namespace, stage.name)))?;
    }
    say(
        "This is what the agent has recorded in this cluster. `konfidence doctor` shows whether it runs and reaches its hub.",
    )
}

/// Asks for the rollback, and waits until the agent has begun it, or on request until its end.
pub(crate) async fn roll_back(
    cluster: &Cluster,
    anchor: &Anchor,
    request: &RollbackRequest,
    outcome: &OutcomeArgs,
) -> Result<(), Failure> {
    let key = Key::of(anchor);
    let requested = remote::roll_back(&cluster.store, &key, request, cluster.clock.now()).await;
    let requested = requested.map_err(|refusal| Failure::of(&refusal))?;
    let (stage, vector) =
        (format!("{}/{}", key.namespace(), anchor.spec.stage), requested.spec.vector.clone().unwrap_or_default());
    let message = if requested.spec.generation == anchor.spec.generation {
        format!(
            "a rollback of {stage} to vector {vector} is under way already, so nothing is changed; `--to` chooses another"
        )
    } else {
        format!(
            "the agent takes {stage} back to vector {vector}; nothing is released there until you run `konfidence cluster resume` on the hub"
        )
    };
    outcome.result.report(&*requested, message)?;

    let has_begun = until(cluster, &key, |state| *state != RollbackState::Requested);
    timeout(cluster.timeout(FIRST_SIGN), has_begun).await.unwrap_or_else(|_| {
        Err(Failure::TimedOut(format!(
            "the rollback of {stage} is stored, and the agent has not begun it; `konfidence doctor` shows whether it runs"
        )))
    })?;
    let Some(limit) = outcome.wait.limit() else { return Ok(()) };
    let has_ended = until(cluster, &key, |state| *state == RollbackState::Done);
    within(cluster, Some(limit), has_ended).await.unwrap_or_else(|limit| {
        Err(Failure::TimedOut(format!(
            "the rollback of {stage} has not ended after {limit}, and goes on: `konfidence status` shows it"
        )))
    })?;
    if outcome.result.prints_object() { Ok(()) } else { say(format!("{stage} serves {vector}")) }
}

/// Follows the rollback until its state `is_reached`, and tells what it waits for meanwhile.
async fn until(
    cluster: &Cluster,
    key: &Key<Anchor>,
    is_reached: impl Fn(&RollbackState) -> bool,
) -> Result<(), Failure> {
    let (mut awaited_last, mut polls) = (String::new(), 0);
    loop {
        let stage = match cluster.store.get(key).await {
            Ok(Some(anchor)) => overview(cluster, &anchor).await,
            Ok(None) => Ok(None),
            Err(error) => Err(cluster.read_failure(error)),
        };
        let line = match stage.map(|stage| stage.and_then(|stage| stage.progress)) {
            Ok(None) => {
                return Err(Failure::Unsuccessful(
                    "the stage follows its hub again, or was removed; look at it there".into(),
                ));
            }
            Ok(Some(RollbackState::Failed(cause))) => {
                let remedy = "`--to` with the same version tries it again, and without `--to` the next rollback goes further back";
                return Err(Failure::Unsuccessful(format!("the rollback has failed: {cause}; {remedy}")));
            }
            Ok(Some(progress)) if is_reached(&progress) => return Ok(()),
            Ok(Some(RollbackState::Running(awaited))) => awaited,
            Ok(Some(_)) => String::new(),
            Err(Failure::Other(outage)) => format!("still trying: {outage}"),
            Err(failure) => return Err(failure),
        };
        polls = if line == awaited_last { polls + 1 } else { 0 };
        if polls == POLLS_BEFORE_TELLING && !line.is_empty() {
            complain(&line);
        }
        awaited_last = line;
        sleep(PACE).await;
    }
}
