//! `konfidence setup` (D144).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{Args, ValueHint};
use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_sdk::application::{Config, Object};
use konfidence_sdk::project::{SetupPlan, SetupRequest};
use konfidence_sdk_application::config::{FILE, SETUP_FILE};
use konfidence_sdk_application::setup::TEMPLATE;
use konfidence_sdk_application::setup::{LOGIN, fit_pod_security, other_policies, require_own_namespace, summary};
use konfidence_sdk_git::project::Project;
use konfidence_sdk_git::project::internal::Apps;
use konfidence_types::deployer::APPLICATION_ACCOUNT;
use konfidence_types::policy::StagePolicy;
use kube::Api;
use kube::api::{ApiResource, DynamicObject, Patch};
use kube::core::GroupVersionKind;
use serde_json::json;

use super::authority::Authority;
use super::login::{self, Login};
use super::roles::Roles;
use super::{applying, ask, namespaces, require_rights};
use crate::application::{ConfigFile, render};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, data, quote, say};
use crate::git::checkout::Checkout;
use crate::git::local::LocalGit;
use crate::vector::RegistryArgs;
use crate::{git, manifest, name};

/// Set up a project in the cluster, for promotion through git or a pushed application
///
/// Run this command as a cluster admin. It shows its plan, and asks before it changes anything.
///
/// For promotion through git, it reads konfidence.yaml and creates the project's namespaces, Stages, gates and RBAC
/// permissions. It takes the token for the git repository from `$KONFIDENCE_GIT_TOKEN`, and commits nothing. Run it
/// again whenever konfidence.yaml changes. With `apps`, the project's role admin is enough for that, without a git
/// token, unless the change needs a new namespace or grant.
///
/// For a pushed application, it shows the permissions that setup.yaml grants, and applies that file. It copies your
/// registry credentials from Docker's config into each stage for Flux, unless the stage already has credentials that
/// work. If you pass a registry's CA certificate with --ca-file, the command stores that for Flux too. An existing
/// namespace keeps its Pod Security level, unless konfidence.yaml sets one. Run the command again after
/// `konfidence init --setup-only`.
#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub(crate) struct Setup {
    /// For a pushed application: the setup file that `konfidence init` has written, such as setup.eu.yaml for the
    /// agent's cluster named eu. For promotion through git, the command reads the konfidence.yaml in this file's folder
    /// instead
    #[arg(value_name = "FILE", default_value = SETUP_FILE, value_parser = name::path, value_hint = ValueHint::FilePath)]
    file: PathBuf,

    /// Apply the plan without asking for confirmation
    #[arg(short, long)]
    yes: bool,

    /// Run the checks and show the plan, but change nothing
    #[arg(long)]
    dry_run: bool,

    /// For promotion through git: only check konfidence.yaml against the checkout's last commit. This needs no cluster
    /// and no credentials
    #[arg(long, conflicts_with_all = ["yes", "dry_run", "prune", "allow_loosening", "close_pull_requests"])]
    check: bool,

    /// With --check: print what changes since this git revision, and mark each loosening
    #[arg(long, value_name = "REV", requires = "check", value_parser = name::text)]
    base: Option<String>,

    /// For a pushed application: do not create the Secret registry-login with the registry credentials in each stage.
    /// You then have to create it yourself, because Flux needs that Secret even for a registry without authentication
    #[arg(long, conflicts_with = "replace_login")]
    no_login: bool,

    /// For a pushed application: replace each stage's registry credentials with yours from Docker's config, even if the
    /// stored credentials still work
    #[arg(long)]
    replace_login: bool,

    /// For promotion through git: allow the controllers to make Argo CD or Flux refresh right after a commit, and to
    /// terminate an Argo CD sync that blocks a release. This grants them `patch` on the project's Application and
    /// HelmRelease objects
    #[arg(long)]
    allow_refresh: bool,

    /// For promotion through git: do not allow the controllers to list the project's pods. Konfidence then judges a
    /// release only by the status that Argo CD or Flux reports
    #[arg(long)]
    no_pods: bool,

    /// For promotion through git with `apps` in konfidence.yaml: delete the Stages of apps and stages that are no
    /// longer in the repository or in konfidence.yaml, and close their pull requests
    #[arg(long)]
    prune: bool,

    /// For promotion through git with `apps` in konfidence.yaml: add new apps to the project automatically when their
    /// files match its patterns. Later runs of `setup` keep this setting, until you pass --auto-join=false
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    auto_join: Option<bool>,

    /// For promotion through git with `apps` in konfidence.yaml: the namespaces to search for the Argo CD or Flux
    /// objects that deploy the apps, or '*' for all namespaces. Later runs of `setup` keep this setting [default:
    /// argocd,flux-system]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = namespace_or_all)]
    search_namespace: Vec<String>,

    /// For promotion through git with `apps` in konfidence.yaml: confirm changes that remove or weaken a gate or a
    /// check. --yes alone does not confirm such changes
    #[arg(long)]
    allow_loosening: bool,

    /// For promotion through git: close the pull requests that another installation of Konfidence has opened for this
    /// project, except for reverts and rollbacks. Pass it only if that installation no longer runs
    #[arg(long)]
    close_pull_requests: bool,

    /// Print the plan, and whether it was applied, as JSON or YAML
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    cluster: ClusterArgs,
}

fn namespace_or_all(text: &str) -> Result<String, String> {
    if text == "*" { Ok(text.into()) } else { name::namespace(text) }
}

impl Setup {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let apps = git::apps::in_file(&self.file.with_file_name(FILE))?;
        if (apps.is_some() || self.check) && !self.file.ends_with(FILE) && !self.file.ends_with(SETUP_FILE) {
            return Err(Failure::Usage(format!(
                "a project in git is set up from {FILE}, and not from {}",
                self.file.display()
            )));
        }
        if self.check {
            return Box::pin(git::check::run(&self.file.with_file_name(FILE), self.base.as_deref(), self.output)).await;
        }
        if let Some(apps) = apps {
            return Box::pin(self.run_for_apps(&apps)).await;
        }
        if let Some(project) = git::project_in(&self.file.with_file_name(FILE))? {
            return Box::pin(self.run_for_components(&project)).await;
        }
        let shown = self.file.display().to_string();
        if !self.file.exists() {
            let has_config = self.file.with_file_name(FILE).exists();
            let hint = if has_config {
                format!("; to promote through git, {FILE} needs the key `git`")
            } else {
                String::new()
            };
            return Err(Failure::NotFound(format!(
                "{shown} does not exist: run `konfidence init` first, or name the file{hint}"
            )));
        }
        let mut objects = Object::parse_all(&manifest::read_text(&self.file)?, &shown)?;
        let beside = self.file.parent().unwrap_or(Path::new("")).join(FILE);
        if objects.is_empty() || !beside.exists() {
            let lack = if objects.is_empty() { "no object".into() } else { format!("no {FILE} beside it") };
            return Err(Failure::Usage(format!("{shown} has {lack}: use the files as `konfidence init` writes them")));
        }
        let file = ConfigFile::load(&beside)?;
        let cluster = self.cluster.connect().await?;
        let kinds = discover(&cluster, &objects).await?;
        let mut needed = Vec::new();
        for (object, kind) in objects.iter().zip(&kinds) {
            let right = (kind.clone(), object.namespace().unwrap_or_default().to_owned());
            needed.extend((!needed.contains(&right)).then_some(right));
        }
        require_rights(&cluster, &needed).await?;

        // The admin's machine need not be able to render the application.
        let stages = render(&file).await.unwrap_or_default();
        let mut new = BTreeSet::new();
        for namespace in objects.iter_mut().filter(|object| object.resource().kind == "Namespace") {
            let live = Api::<Namespace>::all(cluster.client.clone()).get_opt(namespace.name()).await?;
            new.extend(live.is_none().then(|| namespace.name().to_owned()));
            let live = live.map(|live| json!(live));
            live.iter().try_for_each(|live| require_own_namespace(namespace, live, &file.config))?;
            fit_pod_security(namespace, live.as_ref(), &file.config, &stages);
        }
        namespaces::check(&cluster, &file.config, &objects, &stages, &new).await?;
        let (login, lacking) = self.login(&cluster, &file.config, &objects).await?;
        let authority = Authority::lacking_in(&objects, self.registry.ca_files())?;
        try_all(&cluster, &objects, &kinds, &new).await?;

        let mut lines = summary(&objects);
        match namespaces::list::<StagePolicy>(&cluster, &file.config.project).await {
            Ok(policies) => lines.extend(other_policies(&objects, &policies)),
            Err(failure) => lines.push(format!("other policies of the project may add gates, but {failure}")),
        }
        lines.extend(login.iter().map(|login| format!("Flux gets {} in {}", login.describe(), lacking.join(" and "))));
        lines.extend(authority.describe());
        self.report(&format!("{shown} has this:"))?;
        lines.iter().try_for_each(|line| self.report(&format!("  {line}")))?;
        let is_applied = !self.dry_run;
        if is_applied {
            if !ask("Apply it?", self.yes, "--yes")? {
                return Err(Failure::Refused("nothing was changed".into()));
            }
            let changes = self.apply(&cluster, objects.iter().zip(&kinds), login, &lacking, &authority).await?;
            self.report(&format!("{changes}; next: {}", first_commands(&file.config, &objects)))?;
        }
        self.output.map_or(Ok(()), |format| format.print(&json!({"summary": lines, "applied": is_applied})))
    }

    async fn run_for_apps(&self, apps: &Apps) -> Result<(), Failure> {
        let cluster = git::apps::connect(&self.cluster, apps).await?;
        let is_installed = git::setup::prove_installed(&cluster, &apps.project).await?;
        let simulated = git::apps::simulated::with_applications(&cluster, apps).await?;
        if let Some(apps) = simulated.as_ref().filter(|_| !self.dry_run) {
            git::apps::simulated::create_applications(&cluster, apps).await?;
        }
        let mut request = self.request(&cluster, &simulated.as_ref().unwrap_or(apps).text)?;
        if let Ok((checkout, path)) = Checkout::of_file(&self.file.with_file_name(FILE)) {
            request.checkout = Some(Arc::new(LocalGit::new(&checkout)));
            request.path = Some(path);
        }
        // The file in git lacks the simulated Applications, so it would always differ.
        if simulated.is_some_and(|simulated| !simulated.is_same_as(apps)) {
            request.path = None;
        }
        let plan = git::setup::plan(&cluster, &request).await?;
        let namespaces = apps.environments.iter().map(|stage| stage.namespace.clone()).collect();
        let roles = Roles::read(&cluster, &apps.project.name, &apps.project.installation.1, namespaces).await;
        self.confirm(&cluster, plan, &roles, is_installed).await
    }

    async fn run_for_components(&self, file: &Project) -> Result<(), Failure> {
        let cluster = ClusterArgs { namespace: Some(file.name.clone()), ..self.cluster.clone() }.connect().await?;
        let is_installed = git::setup::prove_installed(&cluster, file).await?;
        let namespaces = file.stages.iter().map(|stage| file.namespace_of(stage)).collect();
        let roles = Roles::read(&cluster, &file.name, &file.installation.1, namespaces).await;
        let request = self.request(&cluster, &manifest::read_text(&self.file.with_file_name(FILE))?)?;
        let plan = cluster.in_project(async |project| project.plan_setup_of_components(&request).await).await?;
        self.confirm(&cluster, plan, &roles, is_installed).await
    }

    fn request(&self, cluster: &Cluster, file: &str) -> Result<SetupRequest, Failure> {
        let mut request = git::setup::request(cluster, file);
        request.credentials = git::setup::given_credentials(self.registry.ca_files())?;
        request.allows_refresh = self.allow_refresh;
        request.hides_pods = self.no_pods;
        request.prunes = self.prune;
        request.auto_join = self.auto_join;
        request.search_namespaces.clone_from(&self.search_namespace);
        Ok(request)
    }

    /// Shows the `plan` of a project in git, and asks before applying it. `--yes` answers only the first question.
    async fn confirm(
        &self,
        cluster: &Cluster,
        mut plan: SetupPlan,
        roles: &Roles,
        is_installed: bool,
    ) -> Result<(), Failure> {
        if !is_installed && !plan.is_limited() {
            return Err(Failure::Refused(
                "this user may not list ClusterRoleBindings, so `installation` in konfidence.yaml cannot be checked: run \
                 this as an admin of the cluster; nothing was changed"
                    .into(),
            ));
        }
        let summary = git::setup::lines(&plan);
        summary.iter().try_for_each(|line| self.report(line))?;
        if !self.dry_run {
            if !ask("Apply it?", self.yes, "--yes")? {
                return Err(Failure::Refused("nothing was changed".into()));
            }
            let confirms =
                |is_due: bool, question, flag| Ok::<_, Failure>(is_due && !self.yes && ask(question, false, flag)?);
            if self.allow_loosening
                || confirms(!plan.loosened_gates().is_empty(), "Loosen the gates as shown?", "--allow-loosening")?
            {
                plan.allow_loosening();
            }
            let question = "Has the other installation stopped, so that its pull requests can be closed?";
            if self.close_pull_requests || confirms(plan.has_other_pull_requests(), question, "--close-pull-requests")?
            {
                plan.close_other_pull_requests();
            }
            let applying = git::setup::apply(cluster, &plan);
            let lines = git::setup::with_progress(cluster, &plan, git::setup::PROGRESS_INTERVAL, applying).await?;
            lines.iter().try_for_each(|line| self.report(line))?;
        }
        roles.gaps.iter().try_for_each(|gap| self.report(&format!("warning: {gap}")))?;
        // The user of a limited plan has a role, and may not read the bindings.
        for line in roles.lines().into_iter().filter(|_| !plan.is_limited()) {
            // A wrapped line would no longer be YAML.
            if self.output.is_none() { data(line)? } else { quote(line) }
        }
        self.output.map_or(Ok(()), |format| format.print(&json!({"summary": summary, "applied": !self.dry_run})))
    }

    fn report(&self, line: &str) -> Result<(), Failure> {
        if self.output.is_none() {
            return say(line);
        }
        complain(line);
        Ok(())
    }

    /// Returns the namespaces in which Flux looks for a login and is to get one, and that login.
    async fn login(
        &self,
        cluster: &Cluster,
        config: &Config,
        objects: &[Object],
    ) -> Result<(Option<Login>, Vec<String>), Failure> {
        let wants_login =
            |it: &&Object| it.name() == APPLICATION_ACCOUNT && it.json()["imagePullSecrets"][0]["name"] == LOGIN;
        let reader = self.registry.reader()?;
        let repository = config.repository("vector")?;
        let mut lacking = Vec::new();
        for namespace in objects.iter().filter(wants_login).filter_map(Object::namespace).filter(|_| !self.no_login) {
            let stored = Api::<Secret>::namespaced(cluster.client.clone(), namespace).get_opt(LOGIN).await?;
            let stays = !self.replace_login && login::works(&reader, stored.as_ref(), &repository).await;
            lacking.extend((!stays).then(|| namespace.to_owned()));
        }
        if lacking.is_empty() {
            return Ok((None, lacking));
        }
        reader.admit(&repository)?;
        Ok((Login::find(&reader, &repository).await?, lacking))
    }

    /// Applies the objects in their order, which leaves no Stage open. The logins come before the flows. Returns what has changed.
    async fn apply(
        &self,
        cluster: &Cluster,
        objects: impl Iterator<Item = (&Object, &ApiResource)>,
        login: Option<Login>,
        lacking: &[String],
        authority: &Authority,
    ) -> Result<String, Failure> {
        let logins = Vec::from_iter(login);
        let mut created = 0;
        let mut changed = Vec::new();
        for (object, kind) in objects {
            let api = api(cluster, object, kind);
            let before = api.get_opt(object.name()).await.ok().flatten();
            let written = api.patch(object.name(), &applying(), &Patch::Apply(object.json())).await;
            let written = written.map_err(|error| {
                refusal(cluster, object, error, "those before it are applied; correct that, and run this again")
            })?;
            if before.as_ref().is_some_and(|it| it.data["spec"]["source"] != written.data["spec"]["source"]) {
                complain(format!(
                    "warning: the flow {} has another source now; its waiting promotions came from the former one, so look at \
                     them in `konfidence status`, and reject those that should not go on",
                    object.name()
                ));
            }
            match before {
                None => created += 1,
                Some(before) if content(&before) != content(&written) => {
                    changed
                        .push(object.title() + &object.namespace().map(|it| format!(" in {it}")).unwrap_or_default());
                }
                Some(_) => {}
            }
            authority.give_to(cluster, object).await?;
            // Without a login the Secret has no entry. Flux fails if a Secret of its account does not exist (D264).
            if kind.kind == "Namespace" && lacking.iter().any(|it| it == object.name()) {
                let secrets = Api::<Secret>::namespaced(cluster.client.clone(), object.name());
                let secret = login::secret(secrets.get_opt(LOGIN).await?.as_ref(), &logins);
                secrets.patch(LOGIN, &applying(), &Patch::Apply(secret)).await?;
            }
        }
        Ok(match (created, changed.join(", ")) {
            (0, changed) if changed.is_empty() => "the cluster has all objects of this file already".into(),
            (0, changed) => format!("changed {changed}"),
            (_, changed) if changed.is_empty() => format!("created {created} of its objects"),
            (_, changed) => format!("created {created} of its objects, and changed {changed}"),
        })
    }
}

/// Returns the commands with which the team releases to the project of these objects.
fn first_commands(config: &Config, objects: &[Object]) -> String {
    let flows = objects.iter().filter(|object| object.json()["kind"] == "VectorPromotionConfig");
    let first = flows.map(|flow| &flow.json()["spec"]).find(|spec| spec["source"]["kind"] != "Stage");
    let own = first.filter(|spec| spec["source"]["name"] != TEMPLATE).and_then(|spec| spec["target"]["name"].as_str());
    let needy = config.stages.iter().find(|(_, stage)| !stage.from_ci.variables().is_empty());
    let secrets = needy.map(|(name, _)| format!("`konfidence secrets --stage {name}` unless it has them, and "));
    format!(
        "{}`konfidence push{} --wait`",
        secrets.unwrap_or_default(),
        own.map(|stage| format!(" --stage {stage}")).unwrap_or_default()
    )
}

/// Returns what an apply can change of an object.
fn content(object: &DynamicObject) -> serde_json::Value {
    let mut content = json!([object.data, object.metadata.labels, object.metadata.annotations]);
    content[0]["status"].take();
    content
}

fn api(cluster: &Cluster, object: &Object, kind: &ApiResource) -> Api<DynamicObject> {
    match object.namespace() {
        Some(namespace) => Api::namespaced_with(cluster.client.clone(), namespace, kind),
        None => Api::all_with(cluster.client.clone(), kind),
    }
}

fn refusal(cluster: &Cluster, object: &Object, error: kube::Error, consequence: &str) -> Failure {
    cluster.failure(error).within(|why| format!("{} is refused: {why}; {consequence}", object.title()))
}

fn is_defined_here(object: &Object, all: &[Object]) -> bool {
    all.iter().any(|other| {
        other.json()["spec"]["names"]["kind"] == object.json()["kind"] && !other.json()["spec"]["group"].is_null()
    })
}

/// Returns the kind of each object, as the server names it.
async fn discover(cluster: &Cluster, objects: &[Object]) -> Result<Vec<ApiResource>, Failure> {
    let mut kinds = Vec::<ApiResource>::new();
    for object in objects {
        let guessed = object.resource();
        let known =
            kinds.iter().find(|known| known.api_version == guessed.api_version && known.kind == guessed.kind).cloned();
        let name = GroupVersionKind::gvk(&guessed.group, &guessed.version, &guessed.kind);
        let found = if let Some(known) = known {
            Ok(known)
        } else {
            kube::discovery::pinned_kind(&cluster.client, &name).await.map(|it| it.0)
        };
        kinds.push(match found {
            Ok(kind) => kind,
            Err(_) if is_defined_here(object, objects) => guessed,
            Err(kube::Error::Api(status)) if status.code != 404 => return Err(kube::Error::Api(status).into()),
            Err(kube::Error::Api(_) | kube::Error::Discovery(_)) => {
                let remedy = if guessed.group == "konfidence.cloud" { "run `konfidence install` first" } else { "install its CRD first" };
                return Err(Failure::Refused(format!(
                    "this cluster does not serve the kind {} of {}: {remedy}, or name another cluster with --context; nothing was changed",
                    guessed.kind, guessed.api_version
                )));
            }
            Err(error) => return Err(cluster.failure(error)),
        });
    }
    Ok(kinds)
}

/// Makes a dry run of each object. One in a `new` namespace is tried in `default`, which shows only whether it is valid.
async fn try_all(
    cluster: &Cluster,
    objects: &[Object],
    kinds: &[ApiResource],
    new: &BTreeSet<String>,
) -> Result<(), Failure> {
    let trying = objects.iter().zip(kinds).filter(|(object, _)| !is_defined_here(object, objects)).map(
        async |(object, kind)| {
            let is_moved = object.namespace().is_some_and(|it| new.contains(it));
            let mut json = object.json().clone();
            if is_moved {
                json["metadata"]["namespace"] = "default".into();
            }
            let tried = Object::new(json, "");
            match api(cluster, &tried, kind)
                .patch(object.name(), &applying().dry_run(), &Patch::Apply(tried.json()))
                .await
            {
                // A binding looks for its Role, which may be new too.
                Err(kube::Error::Api(status)) if status.code == 404 || (is_moved && status.code == 403) => Ok(()),
                tried => tried.map(drop).map_err(|error| refusal(cluster, object, error, "nothing was changed")),
            }
        },
    );
    futures::future::try_join_all(trying).await.map(drop)
}
