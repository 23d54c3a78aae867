//! `konfidence init`: from a folder to `konfidence.yaml` and `setup.yaml` (D16).

mod ci;
mod cloud;
mod detect;
mod folders;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use konfidence_sdk_application::config::{FILE, SETUP_FILE};
use konfidence_sdk_application::{Config, RenderedStage, setup, shared_hosts, warnings};

use super::config::ConfigFile;
use super::source;
use crate::failure::Failure;
use crate::format::{complain, say, yaml};
use crate::git::apps::init as apps;
use crate::git::checkout::Checkout;
use crate::name::for_stage;
use crate::{logins, manifest, name};

const HEADER: &str =
    "# How Konfidence releases this application. `konfidence schema` prints the schema of this file, for editors.\n";

/// Maximum size of an object that `kubectl apply` can keep in an annotation, in bytes.
const MAX_FOR_KUBECTL: usize = 256 << 10;

const PROPOSAL: &str = "\
# To verify each version beside the old one, remove the # of the last line. Leave out a Deployment that also takes work from a
# queue or a timer, because a new version would do that before it is verified.
";

/// Write konfidence.yaml for the apps in a git repository, or for a pushed application
///
/// For promotion through git, run `konfidence init` without arguments in a checkout of the repository that Argo CD or
/// Flux deploys. It writes nothing, and lists the file patterns that fit the repository. Then run it again with one of
/// those patterns as PATH, such as `'apps/{app}/values-{stage}.yaml'`, to write konfidence.yaml for all apps that
/// match. With a pattern, only --stages, --from, --project, --cluster and --force apply, and you need no registry.
///
/// For a pushed application, which Konfidence deploys itself, give a chart or manifests as PATH, and add --registry.
/// The command renders every stage and prints what it has found. It writes konfidence.yaml, and also setup.yaml, which
/// an admin applies once with `konfidence setup`.
///
/// The command never contacts a cluster, and contacts a registry only to download a chart.
#[derive(Args)]
pub(crate) struct Init {
    /// For promotion through git: one pattern for the files that contain the versions, such as
    /// 'apps/{app}/values-{stage}.yaml'. For a pushed application: a chart (a folder, a .tgz or an oci:// address), a
    /// folder of manifests or Kustomize overlays, or several files and folders [default: .]
    #[arg(value_name = "PATH", value_parser = name::text, value_hint = ValueHint::AnyPath)]
    paths: Vec<String>,

    /// For promotion through git of all components together as one vector, instead of app by app: the folder or file in
    /// this checkout that contains a stage's versions. Repeat the option for each stage, in promotion order. Requires
    /// --registry
    #[arg(long, value_name = "STAGE=PATH", value_parser = for_stage, requires = "registry", conflicts_with_all = ["paths", "stages", "setup_only", "ci", "values", "set", "overlay", "from", "namespace", "cluster", "installation"])]
    git: Vec<(String, String)>,

    /// With --git: the object that deploys a stage, whose status Konfidence watches. Write an Argo CD Application as
    /// NAMESPACE/NAME, and another object, such as a Flux HelmRelease, as KIND/NAMESPACE/NAME [default:
    /// argocd/PROJECT-STAGE]
    #[arg(long, value_name = "STAGE=OBJECT", value_parser = for_stage, requires = "git")]
    observe: Vec<(String, String)>,

    /// For a pushed application, or for a git project with `components` (--git): the OCI registry and path where Konfidence stores the vectors, such as
    /// registry.example/shop
    #[arg(long, value_name = "HOST/PATH", value_parser = name::text)]
    registry: Option<String>,

    /// The names of the stages, in promotion order and separated by commas. With a file pattern (promotion through
    /// git), every stage after the first requires an approval. For a pushed application with several stages, the last
    /// stage requires an approval [default: dev,prod]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = name::stage_or_folder)]
    stages: Vec<String>,

    /// The name of the project, which is also the namespace for its flows and policies [default: with a file pattern,
    /// the name of the git repository; otherwise the last part of --registry]
    #[arg(long, value_name = "NAME", value_parser = name::namespace)]
    project: Option<String>,

    /// For a pushed application: the namespace that a stage is deployed to, which may be a namespace where the
    /// application already runs [default: the namespace in the stage's manifests, else PROJECT-STAGE]
    #[arg(long, value_name = "STAGE=NAME", value_parser = for_stage)]
    namespace: Vec<(String, String)>,

    /// For a pushed application: the namespace that a stage is deployed to, if other applications run in that namespace
    /// too. Use it instead of --namespace; may be repeated [default: a namespace counts as shared if it is `default`,
    /// or if stages in several clusters use its name]
    #[arg(long, value_name = "STAGE=NAME", value_parser = for_stage)]
    shared_namespace: Vec<(String, String)>,
    /// The cluster that a stage runs in; may be repeated. For promotion through git, give Konfidence access to that
    /// cluster with `konfidence cluster grant`. For a pushed application, the agent in that cluster deploys the stage
    /// [default: the cluster where Konfidence's controllers run]
    #[arg(long, value_name = "STAGE=NAME", value_parser = for_stage)]
    cluster: Vec<(String, String)>,

    /// For a pushed application: the namespace and name of the Helm release that installed Konfidence's controllers.
    /// With the prefix STAGE=, the Helm release of that stage's agent; may be repeated [default:
    /// konfidence-system/konfidence, and for an agent konfidence-system/konfidence-agent]
    #[arg(long, value_name = "[STAGE=]NAMESPACE/RELEASE", value_parser = name::text)]
    installation: Vec<String>,

    /// For a pushed application: the Kustomize overlay, folder or file with one stage's manifests, inside the folder
    /// that you gave as the argument; may be repeated [default: overlays/STAGE, or a folder with a similar name]
    #[arg(long, value_name = "STAGE=PATH", value_parser = for_stage)]
    overlay: Vec<(String, String)>,

    /// For a pushed application: the URL of the Helm repository to download the chart from. The argument PATH is then
    /// the chart's name
    #[arg(long, value_name = "URL", value_parser = name::text)]
    repo: Option<String>,

    /// For a pushed application: the chart version to download from the OCI registry or the Helm repository
    #[arg(long, value_name = "VERSION", value_parser = name::text)]
    chart_version: Option<String>,

    /// For a pushed application: the name of the application's Helm release in all stages, or with the prefix STAGE= in
    /// one stage; may be repeated [default: the project's name]
    #[arg(long, value_name = "[STAGE=]NAME", value_parser = name::text)]
    release: Vec<String>,

    /// The earlier stage from which a stage gets its versions, as in prod-us=staging; may be repeated. For a pushed
    /// application, SOURCE may also be `push`: the stage then gets its versions directly from `konfidence push`
    /// [default: the previous stage in --stages]
    #[arg(long, value_name = "STAGE=SOURCE", value_parser = for_stage)]
    from: Vec<(String, String)>,

    /// For a pushed application: a Helm values file for all stages, or with the prefix STAGE= for one stage; may be
    /// repeated [default: values-STAGE.yaml, or a file with a similar name]
    #[arg(short = 'f', long, value_name = "[STAGE=]FILE", value_parser = name::text)]
    values: Vec<String>,

    /// For a pushed application: set a chart value as `helm --set` does, in all stages, or with the prefix STAGE= in
    /// one stage; may be repeated. If the value contains `${NAME}`, a CI job supplies it later from the environment
    /// variable NAME
    #[arg(long, value_name = "[STAGE=]PATH=VALUE", value_parser = name::text)]
    set: Vec<String>,

    /// For a pushed application: like --set, but the chart value is always a string, as with `helm --set-string`
    #[arg(long, value_name = "[STAGE=]PATH=VALUE", value_parser = name::text)]
    set_string: Vec<String>,

    /// For a pushed application: the path of a chart value, such as db.password, that is read from a Secret in each
    /// stage's namespace; may be repeated
    #[arg(long, value_name = "PATH", value_parser = name::text)]
    secret: Vec<String>,

    /// For a pushed application: the API versions that the chart should see as available when it is rendered, such as
    /// monitoring.coreos.com/v1, as with `helm template --api-versions`
    #[arg(long, value_name = "APIS", value_delimiter = ',', value_parser = name::text, conflicts_with = "setup_only")]
    api_versions: Vec<String>,

    /// For a pushed application: the Kubernetes version to render the chart for [default: Helm's default version]
    #[arg(long, value_name = "VERSION", value_parser = name::text, conflicts_with = "setup_only")]
    kube_version: Option<String>,

    /// For a pushed application: the name of a Job, such as a database migration, that must succeed before the new
    /// version's pods start; may be repeated [default: the Jobs that look like migrations]
    #[arg(long, value_name = "JOB", value_parser = name::object)]
    migration: Vec<String>,

    /// For a pushed application: the Deployments whose new version should run beside the old version until it is
    /// verified, instead of being updated in place. Without names, this option selects the Deployments that `init`
    /// finds suitable
    #[arg(long, value_name = "NAMES", num_args = 0.., require_equals = true, value_delimiter = ',', value_parser = name::object)]
    side_by_side: Option<Vec<String>>,

    /// For a pushed application: create an HTTPRoute on this Gateway for all stages, or with the prefix STAGE= for one
    /// stage. The route gets the hosts and paths of the application's own Ingress or HTTPRoute
    #[arg(long, value_name = "[STAGE=]NAMESPACE/NAME", value_parser = name::text)]
    gateway: Vec<String>,

    /// With --gateway: the annotations of the application's Ingress that may be dropped when the Ingress is converted
    /// to an HTTPRoute. `init` refuses to drop unknown annotations, and those that protect the application (such as
    /// auth-url), unless you list them here
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = name::text, requires = "gateway")]
    route_without: Vec<String>,

    /// With --gateway: a host name that the generated HTTPRoute should serve; may be repeated. Without this option, the
    /// route serves all of the application's host names
    #[arg(long, value_name = "HOST", value_parser = name::text, requires = "gateway")]
    route_host: Vec<String>,

    /// For a pushed application: in one stage, replace the host name OLD in the manifests with NEW, as in
    /// dev=shop.example=dev.shop.example; may be repeated
    #[arg(long, value_name = "STAGE=OLD=NEW", value_parser = other_host)]
    host: Vec<(String, String)>,

    /// For a pushed application: the name of the Secret, in each stage's namespace, that holds the keys with which Flux
    /// decrypts SOPS-encrypted files
    #[arg(long, value_name = "NAME", value_parser = name::object)]
    sops_secret: Option<String>,

    /// For a pushed application: how CRDs and other objects outside the stage's namespace, such as a ClusterRole, are
    /// applied. With `setup`, they are written to setup.yaml, which an admin applies with `konfidence setup`. With
    /// `release`, every release applies them [default: setup]
    #[arg(long, value_name = "WHO", value_parser = ["setup", "release"])]
    cluster_objects: Option<String>,

    /// For a pushed application: make Flux authenticate to the registry with this cloud's workload identity, instead of
    /// with credentials in a Secret
    #[arg(long, value_name = "CLOUD", value_parser = ["aws", "gcp", "azure"])]
    registry_provider: Option<String>,

    /// For a pushed application: generate a GitHub Actions or GitLab CI job that runs `konfidence push`. PATH is the
    /// git repository as OWNER/NAME, as in github=acme/shop. The CI jobs of one branch of that repository (main, unless
    /// you add @BRANCH) may then push with their OpenID Connect token. For a GitHub repository created since July 2026,
    /// add the numeric IDs of the owner and the repository: OWNER@ID/NAME@ID
    #[arg(long, value_name = "github|gitlab=PATH[@BRANCH]", value_parser = ci::Job::parse)]
    ci: Option<ci::Job>,

    /// With --ci: make the generated GitHub Actions job log in to EKS, GKE or AKS as this cloud identity. Write
    /// aws=ROLE-ARN, gcp=SERVICE-ACCOUNT or azure=OBJECT-ID
    #[arg(long, value_name = "CLOUD=IDENTITY", value_parser = cloud::CloudLogin::parse, requires = "ci")]
    ci_login: Option<cloud::CloudLogin>,

    /// With --ci: the only stage that the generated CI job may push to. The stage must have `from: push` in
    /// konfidence.yaml, which means that it gets its versions directly from `konfidence push`
    #[arg(long, value_name = "STAGE", value_parser = name::namespace, requires = "ci")]
    ci_stage: Option<String>,

    /// For a pushed application: an additional Kubernetes user who may run `konfidence push`, such as the CI job of
    /// another repository. Write the user name as `kubectl auth whoami` prints it; may be repeated
    #[arg(long, value_name = "USER", value_parser = name::text)]
    pusher: Vec<String>,

    /// For a pushed application: a PEM file with the certificate of the registry's private CA, so that Flux trusts the
    /// registry
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    ca_file: Option<PathBuf>,

    /// For a pushed application: regenerate setup.yaml from the existing konfidence.yaml, for example after you have
    /// added a stage or a new kind of object. With --ci or --pusher, the command also adds the new user to `pushers` in
    /// konfidence.yaml
    #[arg(long, conflicts_with_all = ["paths", "registry", "stages", "project", "namespace", "shared_namespace", "cluster", "installation", "overlay", "release", "from", "values", "set", "set_string", "secret", "migration", "side_by_side", "gateway", "repo", "chart_version", "host", "sops_secret", "cluster_objects", "registry_provider"])]
    setup_only: bool,

    /// Overwrite konfidence.yaml and the other generated files if they already exist
    #[arg(long)]
    force: bool,
}

fn other_host(text: &str) -> Result<(String, String), String> {
    for_stage(text)
        .ok()
        .filter(|(_, hosts)| hosts.contains('='))
        .ok_or("write it as in dev=shop.example=dev.shop.example".into())
}

impl Init {
    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        if self.paths.is_empty() && self.registry.is_none() && !self.setup_only {
            return list_patterns();
        }
        if let Some(job) = &mut self.ci {
            job.stage = self.ci_stage.take();
            self.ci_login.take().map_or(Ok(()), |cloud| job.log_in_with(cloud))?;
        }
        let own = [FILE, SETUP_FILE].map(String::from).into_iter().filter(|_| !self.setup_only);
        let mut written = own.chain(self.ci.as_ref().map(ci::Job::path));
        let existing = written.find(|file| Path::new(file).symlink_metadata().is_ok());
        if let Some(file) = existing.filter(|_| !self.force) {
            let remedy = format!("--force replaces it, and --setup-only writes {SETUP_FILE} again from {FILE}");
            return Err(Failure::Refused(format!("{file} exists already: {remedy}")));
        }
        let has_default_stages = apps::fill_in_stages(&mut self.stages);
        match &self.paths[..] {
            [pattern]
                if self.registry.is_none()
                    && (pattern.contains(['{', '*']) || has_stage_keys(pattern, &self.stages)) =>
            {
                let stages = apps::stages(&self.stages, &self.from, &self.cluster)?;
                return apps::run(pattern, &stages, has_default_stages, self.project.as_deref());
            }
            [pattern] if pattern.contains("{app}") => {
                return Err(Failure::Usage("a pattern of apps needs no registry: leave out --registry".into()));
            }
            [_, ..] if self.registry.is_none() => {
                return Err(Failure::Usage(
                    "--registry is required, unless PATH is one pattern such as 'apps/{app}/values-{stage}.yaml'"
                        .into(),
                ));
            }
            _ => {}
        }
        require_valid_names(&self.stages)?;
        if let Some(registry) = self.registry.as_ref().filter(|_| !self.git.is_empty()) {
            return crate::git::init::run(&self.git, &self.observe, self.project.as_deref(), registry);
        }
        let authority = match &self.ca_file {
            Some(file) => Some(logins::read_certificates(file)?),
            None if self.setup_only => stored_files().find_map(|text| setup::authority_in(&text)),
            None => None,
        };
        let (mut file, stages) = if self.setup_only {
            let file = ConfigFile::load(Path::new(FILE))?;
            let stages = source::render(&file).await?;
            (file, stages)
        } else {
            self.detect().await?
        };
        for text in stored_files() {
            setup::keep_pod_security(&mut file.config, &text);
        }
        let unread = source::unread(&file);
        let mut config = file.config;
        self.ci.iter().try_for_each(|job| job.require_admitted(&config))?;
        let pushers = self.ci.iter().filter_map(ci::Job::pusher_of_project).chain(self.pusher.clone());
        let with_pushers = ci::add_pushers(&mut config, pushers)?;
        setup::survey(&config, &stages).iter().try_for_each(say)?;
        let refused =
            shared_hosts(&stages).into_iter().map(|conflict| format!("{conflict}; until then `push` refuses"));
        let of_logins = self.ci.iter().filter_map(ci::Job::doubt).chain(cloud::needs(&config, &stages));
        for warning in warnings(&stages).into_iter().chain(unread).chain(refused).chain(of_logins) {
            complain(format!("warning: {warning}"));
        }

        let mut files = setup::files(&config, &stages, authority.as_deref())?;
        if !self.setup_only {
            files.insert(0, (FILE.to_owned(), text_of(&config, &stages)?));
        }
        let present: Vec<_> = files.iter().filter(|(file, _)| file != FILE).map(|(_, text)| text.as_str()).collect();
        for text in stored_files() {
            let left = setup::left_behind(&text, &present).join(" ");
            if !left.is_empty() {
                complain(format!(
                    "warning: the set-up no longer has some objects, and deletes none: once no stage needs them, run `kubectl delete {left}`"
                ));
            }
        }
        files.extend(with_pushers.map(|text| (FILE.to_owned(), text)));
        files.extend(self.ci.iter().map(|job| (job.path(), job.text(&config))));
        write_files(&files)?;
        if stages.iter().any(|stage| stage.cluster().is_some()) {
            say(
                "each further setup file is for the admin of the cluster in its name, which joins with `konfidence cluster join`",
            )?;
        }
        if files.iter().any(|(_, text)| text.split("\n---\n").any(|object| object.len() > MAX_FOR_KUBECTL)) {
            say("an object is too large for kubectl's annotation, so `kubectl apply` needs --server-side")?;
        }
        let option = config.line_from(None).is_err().then(|| format!(" --stage {}", stages[0].name()));
        let with_secrets = config.stages.iter().find(|(_, stage)| !stage.from_ci.variables().is_empty());
        let secrets =
            with_secrets.map(|(name, _)| format!("`konfidence secrets --stage {name}` and the like for each stage, "));
        say(format!(
            "next: `konfidence setup` as an admin, {}and then `konfidence push{} --wait`",
            secrets.unwrap_or_default(),
            option.unwrap_or_default()
        ))
    }
}

fn write_files(files: &[(String, String)]) -> Result<(), Failure> {
    for (file, text) in files {
        let folder = Path::new(file).parent().map_or(Ok(()), fs::create_dir_all);
        folder
            .and_then(|()| fs::write(file, text))
            .map_err(|error| Failure::Other(format!("cannot write {file}: {error}")))?;
    }
    say("")?;
    say(format!("wrote {}", files.iter().map(|(file, _)| &**file).collect::<Vec<_>>().join(" and ")))
}

fn list_patterns() -> Result<(), Failure> {
    if let Ok(checkout) = Checkout::here()
        && apps::list(&checkout, "init")?
    {
        say("")?;
        return say("Nothing was written. To have Konfidence deploy this folder itself, add --registry.");
    }
    Err(Failure::Usage(
        "found no stages in git with versions to promote: name their files, as in 'apps/{app}/values-{stage}.yaml'; \
         to have Konfidence deploy this folder, --registry is required"
            .into(),
    ))
}

/// Refuses the name of a folder such as `prod_ring1`, which only a pattern of apps can use.
fn require_valid_names(stages: &[String]) -> Result<(), Failure> {
    let check = |stage: &String| name::namespace(stage).map_err(|why| format!("--stages {stage}: {why}"));
    stages.iter().try_for_each(|stage| check(stage).map(drop)).map_err(Failure::Usage)
}

/// Returns whether `path` is a file that names all stages, and so may have the versions of each.
fn has_stage_keys(path: &str, stages: &[String]) -> bool {
    Path::new(path).is_file()
        && manifest::read_text(Path::new(path)).is_ok_and(|text| stages.iter().all(|stage| text.contains(stage)))
}

/// Returns the text of `konfidence.yaml`. What could run side by side is a comment in it, until a person confirms that.
fn text_of(config: &Config, stages: &[RenderedStage]) -> Result<String, Failure> {
    let text = format!("{HEADER}{}", yaml(config)?);
    let proposed = setup::propose_side_by_side(stages).join(", ");
    if proposed.is_empty() || !config.side_by_side.is_empty() {
        return Ok(text);
    }
    Ok(format!("{text}{PROPOSAL}# sideBySide: [{proposed}]\n"))
}

/// Returns the texts of the present setup files. Any cluster's counts, because one may have been renamed since.
fn stored_files() -> impl Iterator<Item = String> {
    let names =
        fs::read_dir(".").into_iter().flatten().flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let is_of_cluster = |name: &String| name.split('.').nth(1).is_some_and(|cluster| setup::file_of(cluster) == *name);
    let of_clusters: BTreeSet<_> = names.filter(is_of_cluster).collect();
    let files = [SETUP_FILE.to_owned()].into_iter().chain(of_clusters);
    files.filter_map(|file| manifest::read_text(Path::new(&file)).ok())
}
