//! The plan of a user who has only the project's role `admin`, such as a CI job (V163, V164).
//!
//! RBAC keeps that user from the namespaces, the Secret and the grants, and the controllers check each target against those
//! grants. So the checks here protect nothing: they say what a cluster admin has to do, before a set-up stops halfway.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_git::project::TEMPLATE;
use konfidence_sdk_git::project::internal::{
    APPLIED_FILE, Apps, Expansion, GIT_SETUP, Recorded, SetupRecord, open_pull_request, recorded, some_of,
};
use konfidence_types::VectorTemplate;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GIT_ACCESS;
use kube::ResourceExt;

use super::checks::refused;
use super::{AppWrites, Predecessor, SetupPlan, SetupRequest, Writes, summary};
use crate::git::Credentials;
use crate::project::entry::Entry;
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::{Key, Namespace, StoreError};

const NOT_CHECKED: &str = "not checked: the git token, the git host, the clusters and other projects, because this user \
    may not read the project's Secret; no namespace or grant is changed";

/// Returns the refusal of a change, with the command that a cluster admin has to run.
pub(super) fn needs_cluster_admin(reasons: &[String], request: &SetupRequest, hides_pods: bool) -> PushesError {
    let flags = [
        (request.prunes, " --prune"),
        (request.allows_refresh, " --allow-refresh"),
        (request.hides_pods || hides_pods, " --no-pods"),
        (request.auto_join == Some(true), " --auto-join"),
        (request.auto_join == Some(false), " --auto-join=false"),
    ];
    let mut flags: String = flags.into_iter().filter_map(|(is_given, flag)| is_given.then_some(flag)).collect();
    if !request.search_namespaces.is_empty() {
        flags.extend([" --search-namespace '", &request.search_namespaces.join(","), "'"]);
    }
    refused(format!(
        "this set-up needs more than the project's role admin: {}; have a cluster admin run `konfidence setup{flags}` \
         in a checkout with this file",
        reasons.join("; ")
    ))
}

/// Returns a sentence about each option of `request` that would change the Secret, a namespace or a grant.
fn of_options(request: &SetupRequest, record: &SetupRecord) -> Vec<String> {
    let searched: BTreeSet<_> = request.search_namespaces.iter().cloned().collect();
    let options = [
        (request.credentials != Credentials::default(), "KONFIDENCE_GIT_TOKEN, KONFIDENCE_GIT_USER or --ca-file"),
        (request.allows_refresh, "--allow-refresh"),
        (request.hides_pods && !record.hides_pods, "--no-pods"),
        (request.auto_join.is_some_and(|wanted| wanted != record.auto_join), "--auto-join"),
        (!searched.is_empty() && searched != record.search_namespaces, "--search-namespace"),
    ];
    let given = options.into_iter().filter_map(|(changes, option)| changes.then_some(option));
    given.map(|option| format!("{option} would change the project's credentials or grants")).collect()
}

/// Returns a sentence about each setting of the file that would change the Secret, or needs a new namespace.
fn of_settings(apps: &Apps, applied: &Apps, landscapes: &BTreeMap<String, String>) -> Vec<String> {
    let (new, old) = (&apps.project, &applied.project);
    let keys = [(new.provider != old.provider, "git.provider"), (new.installation != old.installation, "installation")];
    let keys = keys.into_iter().filter(|(differs, _)| *differs).map(|(_, key)| format!("`{key}` has changed"));
    let stages = apps.environments.iter().filter(|stage| landscapes.get(&stage.namespace) != Some(&stage.name));
    keys.chain(stages.map(|stage| format!("the stage {} needs the namespace {}", stage.name, stage.namespace)))
        .collect()
}

/// Leaves out the new Stages that need a search of the clusters, and returns their names.
///
/// It returns an error if a stored Stage needs one, or could lose a protection to a Stage that is left out.
fn leave_out_unsearched(
    expansion: &mut Expansion<'_>,
    (live, landscapes): (&[DeploymentTarget], &BTreeMap<String, String>),
    recorded: &Recorded,
    prunes: bool,
) -> Result<Vec<String>, String> {
    let unsearched = expansion.unsearched(recorded);
    if unsearched.is_empty() {
        return Ok(Vec::new());
    }
    let may_be_renamed = expansion.changes(live, landscapes).is_ok_and(|changes| {
        (prunes && !changes.gone.is_empty()) || changes.handovers.iter().any(|it| unsearched.contains(&it.to))
    });
    expansion.stages.retain(|stage| !unsearched.contains(&stage.to_string()));
    let names = Vec::from_iter(unsearched);
    if may_be_renamed || names.iter().any(|name| recorded.contains_key(name)) {
        return Err(format!("only a search of the clusters can find the objects that apply {}", some_of(&names)));
    }
    Ok(names)
}

/// Returns a sentence about each pull request that `writes` would leave behind.
fn of_pull_requests(writes: &AppWrites, live: &[DeploymentTarget]) -> Vec<String> {
    let ends = |target: &&DeploymentTarget| {
        let stage = Key::new(target.namespace().unwrap_or_default(), target.name_any());
        writes.removed.contains(&stage) || writes.stopped.contains(&stage)
    };
    let open = live.iter().filter(ends).filter_map(open_pull_request);
    open.map(|(page, _)| format!("the pull request {page} has to be closed with the git token")).collect()
}

impl Entry<'_> {
    /// Returns the file of the last set-up, if that has recorded one in the template.
    async fn applied_file(&self) -> Result<Option<Apps>, StoreError> {
        let key = Key::<VectorTemplate>::new(self.project, TEMPLATE);
        let applied = self.store.get_live(&key).await?.and_then(|template| template.value(&APPLIED_FILE));
        Ok(applied.and_then(|applied| Apps::parse(&applied.text)?.ok()))
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    pub(super) async fn plan_limited(&self, apps: Apps, request: &SetupRequest) -> Result<SetupPlan, ProjectError> {
        let entry = self.entry(false);
        let namespace = match entry.store.get_live(&Key::<Namespace>::cluster(&self.name)).await {
            Err(StoreError::Forbidden { .. }) => {
                let reason = format!("the project {} does not exist, or this user has no role in it", self.name);
                return Err(needs_cluster_admin(&[reason], request, false).into());
            }
            namespace => namespace?,
        };
        let record = namespace.as_ref().and_then(|own| own.value(&GIT_SETUP)).unwrap_or_default();
        let refusal = |reasons: &[String]| ProjectError::from(needs_cluster_admin(reasons, request, record.hides_pods));
        let allowed = namespace.and_then(|own| own.value(&GIT_ACCESS));
        let Some((allowed, applied)) = allowed.zip(entry.applied_file().await?) else {
            return Err(refusal(&["the project has no record of an applied file yet".into()]));
        };
        let git = request.checkout.clone().ok_or_else(|| {
            refused(
                "this user may not read the project's git token; run `konfidence setup` in a checkout of the repository",
            )
        })?;
        let apps = if record.hides_pods { apps.without_pods() } else { apps };
        let landscapes = entry.landscapes().await?;
        let live = entry.targets(&landscapes).await.map_err(|error| match error {
            StoreError::Forbidden { .. } => refused(format!(
                "{error}; have a cluster admin add the namespace of each stage to the chart's value projects.{}.namespaces",
                self.name
            )),
            error => error.into(),
        })?;
        let recorded = recorded(&live, &landscapes);
        let trees = apps.read(&*git, &Credentials::default()).await.map_err(refused)?;
        let mut expansion = apps.expand(&trees).map_err(refused)?;
        expansion.keep_matches(&recorded);
        if expansion.stages.is_empty() {
            return Err(refused(some_of(&expansion.remarks)).into());
        }

        let mut reasons = [of_options(request, &record), of_settings(&apps, &applied, &landscapes)].concat();
        reasons.extend(expansion.lacking_grants(&allowed, &recorded));
        let left_out = leave_out_unsearched(&mut expansion, (&live, &landscapes), &recorded, request.prunes);
        let left_out = left_out.map_err(|reason| reasons.push(reason)).unwrap_or_default();
        if !reasons.is_empty() {
            return Err(refusal(&reasons));
        }
        let (changes, gates) = Box::pin(self.compare_rules(&expansion, &recorded, request.prunes)).await?;

        let mut summary = summary::of_changes(&expansion, &changes, &gates, request.prunes);
        let now = entry.promotions().clock().now();
        summary.extend(apps.all_environments().flat_map(|stage| stage.describe_windows(now)));
        summary.push(NOT_CHECKED.into());
        summary.extend(gates.warnings.iter().map(|why| format!("warning: {why}")));
        summary.extend((!left_out.is_empty()).then(|| {
            let remedy = if record.auto_join {
                "the controllers add them, or `konfidence status` says why not"
            } else {
                "name those objects in konfidence.yaml, or have a cluster admin run `konfidence setup`"
            };
            format!(
                "warning: these new Stages are not added, because only a search of the clusters can find the objects \
                 that apply them: {}; {remedy}",
                some_of(&left_out)
            )
        }));
        summary.extend(summary::of_loosened(&gates));
        let writes = AppWrites::new(&expansion, &changes, gates, request, &record);
        let reasons = of_pull_requests(&writes, &live);
        if !reasons.is_empty() {
            return Err(refusal(&reasons));
        }
        Ok(SetupPlan {
            table: summary::table(&expansion),
            notes: expansion.remarks.clone(),
            git,
            ..self.plan(request, summary, Predecessor::default(), Writes::Apps(Box::new(writes)))
        })
    }
}
