//! All that is checked before the first write of a set-up (V63).

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::policy::internal::mistake_in_check;
use konfidence_sdk_git::project::internal::{
    Apps, Changes, Examination, Expansion, GIT_SETUP, GateChanges, Recorded, Search, SetupRecord, prove_access,
    recorded, remarks_on_host, secret_with, some_of,
};
use konfidence_sdk_git::project::{Project as ProjectFile, credentials};
use konfidence_types::policy::StagePolicy;
use serde_json::json;

use super::handovers::with_predecessors;
use super::{AppWrites, Predecessor, SetupPlan, SetupRequest, Writes, summary};
use crate::project::entry::Entry;
use crate::project::git::apps::PlannedStage;
use crate::project::git::{PACE, Patience, SetupHost};
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::{Key, Namespace, ObjectStore, Query, StoreError};

pub(super) fn refused(why: impl std::fmt::Display) -> PushesError {
    PushesError::Refused(format!("{why}; nothing was changed"))
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Validates the setup of a project whose `konfidence.yaml` lists `apps`, and returns what the setup would change.
    ///
    /// Like `konfidence setup --dry-run`, this method changes nothing. It reads the repository, tests the git
    /// credentials, asks the git host about branch protection, finds the Argo CD or Flux objects that deploy each app,
    /// and compares the gates in the file with the gates in the cluster.
    ///
    /// If the user may not read the project's Secret, it reads only [`SetupRequest::checkout`] and the project's own
    /// objects, and returns a [limited](SetupPlan::is_limited) plan.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if the file is invalid, the credentials cannot push to the repository, a namespace or a
    /// version field belongs to another project, two stages would watch the same workload, or a limited plan would need
    /// a cluster admin. [`ProjectError::Store`] if a read fails.
    pub async fn plan_setup(&self, request: &SetupRequest, host: &impl SetupHost) -> Result<SetupPlan, ProjectError> {
        let entry = self.entry(false);
        let apps = parse(&request.file).map_err(PushesError::Invalid)?;
        if apps.project.name != self.name {
            let (project, other) = (&self.name, &apps.project.name);
            let why = format!(
                "konfidence.yaml is for the project {other}, not {project}; set up the project {other} instead"
            );
            return Err(PushesError::Invalid(why).into());
        }
        let Some(secret) = self.secret(&apps.project, &apps.environments[0].target.url, request).await? else {
            return Box::pin(self.plan_limited(apps, request)).await;
        };
        let apps = if request.hides_pods { apps.without_pods() } else { apps };
        let record = entry.choices(&apps, request).await?;
        let landscapes = entry.landscapes().await?;
        let recorded = recorded(&entry.targets(&landscapes).await?, &landscapes);

        let expansion = Box::pin(find_apps(&apps, request, &secret, &record, &recorded, host)).await?;
        let (changes, mut gates) = Box::pin(self.compare_rules(&expansion, &recorded, request.prunes)).await?;
        let examination = entry.examine_clusters(&expansion, request, &secret, host).await?;

        let mut summary = summary::of_changes(&expansion, &changes, &gates, request.prunes);
        let now = entry.promotions().clock().now();
        summary.extend(apps.all_environments().flat_map(|stage| stage.describe_windows(now)));
        summary.extend(summary::of_grants(&expansion, request, &record));
        let troubles = examination.findings.iter().filter_map(|finding| finding.as_ref().err());
        summary.extend(troubles.chain(&gates.warnings).map(|why| format!("warning: {why}")));
        summary.extend(remarks_on_host(&*request.git, &secret, &apps.ways_of_writing(), now).await);
        let of_apps: Vec<_> = expansion.stages.iter().map(|it| (&*it.environment.name, &it.target)).collect();
        let predecessor = Box::pin(self.predecessor(&*request.git, &secret, &of_apps)).await?;
        summary.extend_from_slice(&predecessor.lines);
        summary.extend(summary::of_candidates(&expansion).filter(|_| predecessor.is_rebuilt));
        let others = predecessor.pull_requests.iter().map(|request| Err(request.describe())).collect();
        gates.loosened.extend(predecessor.loosened.clone());
        summary.extend(summary::of_loosened(&gates));

        let of_pods = summary::of_running_pods(&expansion, &recorded).into_iter().map(Err).collect();
        let findings =
            [summary::findings(&expansion, &changes, &gates), examination.findings, others, of_pods].concat();
        let mut writes = AppWrites::new(&expansion, &changes, gates, request, &record);
        let unfinished = writes.common.remove(0);
        let shared = expansion.common_objects(&changes, !request.hides_pods, &record).into_iter();
        writes.common.push(json!(secret));
        writes.common.extend(shared.map(|it| if it["kind"] == unfinished["kind"] { unfinished.clone() } else { it }));
        if request.allows_refresh {
            writes.common.extend(expansion.optional_grants(&record));
        }
        writes.secret = Some(secret);
        Ok(SetupPlan {
            table: summary::table(&expansion),
            notes: expansion.remarks.clone(),
            findings,
            ..self.plan(request, summary, predecessor, Writes::Apps(Box::new(writes)))
        })
    }

    /// Returns how the Stages and the gates of `expansion` differ from those in the cluster.
    pub(super) async fn compare_rules(
        &self,
        expansion: &Expansion<'_>,
        recorded: &Recorded,
        prunes: bool,
    ) -> Result<(Changes, GateChanges), ProjectError> {
        let entry = self.entry(false);
        let changes = Box::pin(self.compare_apps(expansion)).await?;
        if !prunes {
            changes.require_pruning().map_err(refused)?;
        }
        let policies = entry.store.list_live(&Query::<StagePolicy>::within(&self.name)).await?.items;
        let inherited = with_predecessors(recorded, &changes);
        let mut gates = expansion.gate_changes(&policies, &inherited, prunes).map_err(refused)?;
        gates.loosened.extend(entry.lost_by_handovers(&changes, &policies).await?);
        Ok((changes, gates))
    }

    /// Returns a plan that has no table, and of which nothing is confirmed yet.
    pub(super) fn plan(
        &self,
        request: &SetupRequest,
        summary: Vec<String>,
        predecessor: Predecessor,
        writes: Writes,
    ) -> SetupPlan {
        SetupPlan {
            table: Vec::new(),
            notes: Vec::new(),
            summary,
            findings: Vec::new(),
            project: self.name.clone(),
            git: request.git.clone(),
            writes,
            may_loosen: false,
            predecessor,
            may_close: false,
        }
    }

    /// Returns the project's Secret with the credentials of `request`. `None`: the user may not read it.
    pub(super) async fn secret(
        &self,
        file: &ProjectFile,
        url: &str,
        request: &SetupRequest,
    ) -> Result<Option<Secret>, StoreError> {
        match self.store.get_live(&Key::<Secret>::new(&file.installation.0, file.secret())).await {
            Err(StoreError::Forbidden { .. }) => Ok(None),
            stored => Ok(Some(secret_with(file, url, stored?.as_deref(), &request.credentials))),
        }
    }
}

impl AppWrites {
    /// Returns the writes that the project's role `admin` allows. Of the objects that all apps share, that is the template.
    pub(super) fn new(
        expansion: &Expansion<'_>,
        changes: &Changes,
        gates: GateChanges,
        request: &SetupRequest,
        record: &SetupRecord,
    ) -> Self {
        let stopped = expansion.stages.iter().filter(|stage| {
            let is_read_only = stage.target.app.as_ref().is_some_and(|app| app.read_only);
            (is_read_only || stage.unmatched().is_some()) && changes.changed.contains(&stage.to_string())
        });
        Self {
            secret: None,
            common: vec![expansion.template(request.path.as_deref(), false)],
            stages: PlannedStage::all(expansion),
            gates,
            removed: if request.prunes { changes.gone.values().cloned().collect() } else { Vec::new() },
            stopped: stopped.map(|stage| Key::new(&stage.environment.namespace, &stage.app)).collect(),
            last: expansion.template(request.path.as_deref(), true),
            awaits_new_apps: record.auto_join,
        }
    }
}

pub(super) fn parse(file: &str) -> Result<Apps, String> {
    let apps =
        Apps::parse(file).ok_or("konfidence.yaml has no `apps` key; run `konfidence init` for suggestions")??;
    apps.validate_checks(mistake_in_check)?;
    apps.project.require_known_provider(file)?;
    Ok(apps)
}

/// Returns the apps in the repository, each with the objects that apply it.
async fn find_apps<'a>(
    apps: &'a Apps,
    request: &SetupRequest,
    secret: &Secret,
    record: &SetupRecord,
    recorded: &Recorded,
    host: &impl SetupHost,
) -> Result<Expansion<'a>, PushesError> {
    let git = &*request.git;
    let credentials = credentials(secret, &apps.environments[0].target.url).map_err(refused)?;
    let trees = apps.read(git, &credentials).await.map_err(refused)?;
    let mut expansion = apps.expand(&trees).map_err(refused)?;
    for (_, target) in apps.ways_of_writing() {
        prove_access(git, Some(secret), target).await.map_err(refused)?;
    }
    let mut patience = Patience::default();
    let search = loop {
        match Search::read(&expansion, git, &*request.clusters, secret, &record.search_namespaces)
            .await
            .map_err(refused)?
        {
            Some(search) => break search,
            None => wait_for_clusters(&mut patience, host).await?,
        }
    };
    expansion.find_matches(&search, &trees, recorded);
    if expansion.stages.is_empty() {
        return Err(refused(some_of(&expansion.remarks)));
    }
    Ok(expansion)
}

/// Waits twice as long as for a controller, so that a port can give a cluster up after a minute and say why.
async fn wait_for_clusters(patience: &mut Patience, host: &impl SetupHost) -> Result<(), PushesError> {
    patience.spend("a stage's cluster did not answer a list request within two minutes; check that it is reachable")?;
    host.pause(PACE * 2).await;
    Ok(())
}

impl Entry<'_> {
    /// Refuses if the project's namespace, or that of one of its `stages`, belongs to another project. Returns the project's.
    pub(super) async fn require_own_namespaces(
        &self,
        file: &ProjectFile,
        stages: Vec<String>,
    ) -> Result<Option<Arc<Namespace>>, PushesError> {
        let mut last = None;
        for name in stages.iter().chain([&file.name]) {
            last = self.store.get_live(&Key::<Namespace>::cluster(name)).await?;
            last.iter().try_for_each(|live| file.require_own(live)).map_err(refused)?;
        }
        Ok(last)
    }

    /// Returns the last set-up's choices with those of `request`.
    async fn choices(&self, apps: &Apps, request: &SetupRequest) -> Result<SetupRecord, PushesError> {
        let stages = apps.environments.iter().map(|stage| stage.namespace.clone()).collect();
        let own = self.require_own_namespaces(&apps.project, stages).await?;
        let mut record = own.and_then(|own| own.value(&GIT_SETUP)).unwrap_or_default();
        record.auto_join = request.auto_join.unwrap_or(record.auto_join);
        record.hides_pods = request.hides_pods;
        if !request.search_namespaces.is_empty() {
            record.search_namespaces = request.search_namespaces.iter().cloned().collect();
        }
        Ok(record)
    }

    /// Reads each cluster as the controllers do. One that does not answer ends in a finding.
    async fn examine_clusters(
        &self,
        expansion: &Expansion<'_>,
        request: &SetupRequest,
        secret: &Secret,
        host: &impl SetupHost,
    ) -> Result<Examination, PushesError> {
        let mut patience = Patience::default();
        loop {
            let now = self.promotions().clock().now();
            match expansion.examine(&*request.clusters, secret, !request.hides_pods, now) {
                Some(mut found) => return found.overlaps.pop_first().map_or(Ok(found), |(_, why)| Err(refused(why))),
                None => wait_for_clusters(&mut patience, host).await?,
            }
        }
    }
}
