//! One look at a project's repository and clusters for apps that have no Stages yet. It runs in the background.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitAccess;
use konfidence_types::{Stage, VectorPromotionConfig};
use kube::ResourceExt;

use crate::setup::apps::joining::Circumstances;
use crate::setup::apps::{AUTO_JOIN, AppliedFile, Apps, Search, SetupRecord, recorded};
use crate::{GitReleases, access};

pub(super) const UNFINISHED: &str = "`konfidence setup` has not finished for this project; have an admin run it again";

/// What a survey depends on in our own cluster. Its result counts only while this stays the same.
#[derive(Clone, PartialEq)]
pub(super) struct Inputs {
    pub(super) project: String,
    pub(super) record: SetupRecord,
    pub(super) applied: Option<AppliedFile>,
    /// Whether both the controllers and the project want that. Otherwise the Landscapes and the targets are left out.
    pub(super) adds_apps: bool,
    pub(super) allowed: Vec<GitAccess>,
    pub(super) secret: Option<Arc<Secret>>,
    /// The names of the project's Landscapes, by their namespaces.
    pub(super) landscapes: BTreeMap<String, String>,
    /// The names and specs of its targets, and of the others in its repository.
    pub(super) targets: Vec<DeploymentTarget>,
}

impl Inputs {
    /// Returns whether there is anything to look for in the repository.
    pub(super) fn reads_git(&self) -> bool {
        self.adds_apps || self.applied.as_ref().is_some_and(|applied| applied.path.is_some())
    }
}

/// The Secret must not reach a log.
impl std::fmt::Debug for Inputs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Inputs").field("project", &self.project).finish_non_exhaustive()
    }
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// The heads that were read, unless a change in a cluster could give another result for them.
    settled_at: Option<Vec<String>>,
    pub(super) joining: Vec<(DeploymentTarget, Stage, VectorPromotionConfig)>,
    pub(super) waiting: Vec<String>,
}

/// Returns what is new. `last` is the previous result for the same inputs, which saves all work while no branch moves.
pub(super) async fn run(
    ports: &GitReleases,
    inputs: &Inputs,
    last: Option<Arc<Survey>>,
    now: Timestamp,
) -> Result<Arc<Survey>, String> {
    const CONNECTING: &str = "a cluster has not answered yet";
    let Inputs { project, record, applied, allowed, secret, landscapes, targets, .. } = inputs;
    let applied = applied.as_ref().filter(|applied| applied.is_finished).ok_or(UNFINISHED)?;
    let apps = Apps::parse(&applied.text).ok_or(UNFINISHED)??;
    let may_read_pods = crate::setup::may_read_pods(allowed, "*");
    let apps = if record.hides_pods { apps.without_pods() } else { apps };
    let secret = secret.as_ref().ok_or(UNFINISHED)?;
    let clusters = ports.clusters.as_deref().ok_or(
        "no cluster can be read, because the program that embeds the SDK \
         has not called `GitReleases::with_clusters`",
    )?;
    let git = &*ports.git;
    let mut heads = Vec::new();
    for stage in &apps.environments {
        if apps.project.name != *project || landscapes.get(&stage.namespace) != Some(&stage.name) {
            return Err(UNFINISHED.into());
        }
        access::admit(&stage.target, allowed, project)?;
        // The project's Stages fetch the branch in each interval anyway.
        let head = git.head(&access::remote(secret, &stage.target)?, ports.interval.unsigned_abs()).await;
        heads.push(head.map_err(|error| error.to_string())?);
    }
    if let Some(last) = last.filter(|last| last.settled_at.as_ref() == Some(&heads)) {
        return Ok(last);
    }

    let trees = apps.read(git, &access::credentials(secret, &apps.environments[0].target.url)?).await?;
    let mut expansion = apps.expand(&trees)?;
    let recorded = recorded(targets, landscapes);
    let mut survey = Survey::default();
    if expansion.stages.iter().all(|stage| recorded.contains_key(&stage.to_string())) {
        survey.settled_at = Some(heads);
    } else {
        expansion.keep_matches(&recorded);
        let search = Search::read(&expansion, git, clusters, secret, &record.search_namespaces).await?;
        expansion.find_matches(&search.ok_or(CONNECTING)?, &trees, &recorded);
        let changes = expansion.changes(targets, landscapes)?;
        let overlaps = expansion.examine(clusters, secret, may_read_pods, now).ok_or(CONNECTING)?.overlaps;
        let (joining, waiting) = expansion.joining(&Circumstances {
            changes: &changes,
            recorded: &recorded,
            allowed,
            overlaps: &overlaps,
            teamless: &applied.teamless,
        });
        let objects = joining.into_iter().map(|stage| serde_json::from_value(expansion.objects_of(stage).into()));
        survey.joining = objects.collect::<Result<_, _>>().map_err(|error| error.to_string())?;
        for (_, _, config) in &mut survey.joining {
            config.labels_mut().insert(AUTO_JOIN.into(), "true".into());
        }
        survey.waiting = waiting;
    }
    survey.waiting.extend(expansion.newly_left_out(&recorded, &applied.left_out));
    Ok(Arc::new(survey))
}
