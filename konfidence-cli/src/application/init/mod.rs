//! `konfidence init`: from a folder to `konfidence.yaml` and `setup.yaml` (D16).

mod ci;
mod cloud;
mod detect;
mod folders;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use konfidence_sdk::application::config::{FILE, SETUP_FILE};
use konfidence_sdk::application::{Config, RenderedStage, setup, shared_hosts, warnings};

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

/// Describe an application for Konfidence: write konfidence.yaml, and the setup.yaml that an admin applies once
///
/// It renders every stage and prints what it has found. It contacts no cluster, and a registry only to fetch a chart.
///
/// With a pattern such as `'apps/{app}/values-{stage}.yaml'` for PATH, it describes all apps of a git repository that Argo CD or
/// Flux applies. That takes only --stages, --from, --project and --cluster, and needs no registry. Without arguments, it lists
/// the patterns that fit the repository.
#[derive(Args)]
pub(crate) struct Init {
    /// A chart as a folder, a .tgz or an oci:// address; a folder of manifests or overlays; or several files and folders [default: .]
    #[arg(value_name = "PATH", value_parser = name::text, value_hint = ValueHint::AnyPath)]
    paths: Vec<String>,

    /// Promote through this git checkout: the folder or file with a stage's versions; repeat it for each stage, in their order
    #[arg(long, value_name = "STAGE=PATH", value_parser = for_stage, requires = "registry", conflicts_with_all = ["paths", "stages", "setup_only", "ci", "values", "set", "overlay", "from", "namespace", "cluster", "installation"])]
    git: Vec<(String, String)>,

    /// With --git: an Application as NAMESPACE/NAME, or another object as KIND/NAMESPACE/NAME [default: argocd/PROJECT-STAGE]
    #[arg(long, value_name = "STAGE=OBJECT", value_parser = for_stage, requires = "git")]
    observe: Vec<(String, String)>,

    /// Where vectors are stored, such as registry.example/shop
    #[arg(long, value_name = "HOST/PATH", value_parser = name::text)]
    registry: Option<String>,

    /// The stages, in their order. The last of several needs an approval
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "dev,prod", value_parser = name::namespace)]
    stages: Vec<String>,

    /// The namespace for the flows and policies [default: the last part of --registry]
    #[arg(long, value_name = "NAME", value_parser = name::namespace)]
    project: Option<String>,

    /// The namespace of a stage, such as one in which the application runs already [default: the one that its manifests name,
    /// else PROJECT-STAGE]
    #[arg(long, value_name = "STAGE=NAME", value_parser = for_stage)]
    namespace: Vec<(String, String)>,

    /// The same for a namespace in which other applications run too; may be repeated [default: `default` is shared, and so is a
    /// name that several clusters have]
    #[arg(long, value_name = "STAGE=NAME", value_parser = for_stage)]
    shared_namespace: Vec<(String, String)>,
    /// The cluster of a stage, whose agent runs it; may be repeated [default: that of Konfidence's controllers]
    #[arg(long, value_name = "STAGE=NAME", value_parser = for_stage)]
    cluster: Vec<(String, String)>,

    /// The Helm release of Konfidence's controllers, or of the agent of one stage; may be repeated [default:
    /// konfidence-system/konfidence, and for an agent konfidence-system/konfidence-agent]
    #[arg(long, value_name = "[STAGE=]NAMESPACE/RELEASE", value_parser = name::text)]
    installation: Vec<String>,

    /// The overlay, folder or file of a stage, below PATH; may be repeated [default: overlays/STAGE, or a folder like it]
    #[arg(long, value_name = "STAGE=PATH", value_parser = for_stage)]
    overlay: Vec<(String, String)>,

    /// The chart repository in which PATH is the name of a chart
    #[arg(long, value_name = "URL", value_parser = name::text)]
    repo: Option<String>,

    /// The version of a chart in a registry or a repository
    #[arg(long, value_name = "VERSION", value_parser = name::text)]
    chart_version: Option<String>,

    /// The name of the Helm release in all stages, or in one; may be repeated [default: that of the project]
    #[arg(long, value_name = "[STAGE=]NAME", value_parser = name::text)]
    release: Vec<String>,

    /// The earlier stage that a stage follows, or `push` if it takes its own pushes; may be repeated [default: the one before it]
    #[arg(long, value_name = "STAGE=SOURCE", value_parser = for_stage)]
    from: Vec<(String, String)>,

    /// A file of values for all stages, or for one; may be repeated [default: values-STAGE.yaml, or a file like it]
    #[arg(short = 'f', long, value_name = "[STAGE=]FILE", value_parser = name::text)]
    values: Vec<String>,

    /// Values for all stages or for one, as Helm takes them; one with `${NAME}` comes from a CI job; may be repeated
    #[arg(long, value_name = "[STAGE=]PATH=VALUE", value_parser = name::text)]
    set: Vec<String>,

    /// The same for values that are always text
    #[arg(long, value_name = "[STAGE=]PATH=VALUE", value_parser = name::text)]
    set_string: Vec<String>,

    /// A value that comes from a Secret in each stage's namespace, such as db.password; may be repeated
    #[arg(long, value_name = "PATH", value_parser = name::text)]
    secret: Vec<String>,

    /// The APIs of your cluster that the chart asks for, such as monitoring.coreos.com/v1
    #[arg(long, value_name = "APIS", value_delimiter = ',', value_parser = name::text, conflicts_with = "setup_only")]
    api_versions: Vec<String>,

    /// The version of Kubernetes for which the chart is rendered [default: that of Helm]
    #[arg(long, value_name = "VERSION", value_parser = name::text, conflicts_with = "setup_only")]
    kube_version: Option<String>,

    /// A Job that has to succeed before new pods start; may be repeated [default: those that look like migrations]
    #[arg(long, value_name = "JOB", value_parser = name::object)]
    migration: Vec<String>,

    /// Run Deployments once for each vector, so that a new version is verified beside the old one [default: those proposed]
    #[arg(long, value_name = "NAMES", num_args = 0.., require_equals = true, value_delimiter = ',', value_parser = name::object)]
    side_by_side: Option<Vec<String>>,

    /// Give all stages, or one, a route on this Gateway, with the hosts and paths of the application's Ingress or HTTPRoute
    #[arg(long, value_name = "[STAGE=]NAMESPACE/NAME", value_parser = name::text)]
    gateway: Vec<String>,

    /// Annotations of the application's Ingress that the route can do without
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = name::text, requires = "gateway")]
    route_without: Vec<String>,

    /// A host of the route, if it is not to have all of the application's; may be repeated
    #[arg(long, value_name = "HOST", value_parser = name::text, requires = "gateway")]
    route_host: Vec<String>,

    /// Give a stage the host NEW in place of OLD, which is in the files; may be repeated
    #[arg(long, value_name = "STAGE=OLD=NEW", value_parser = other_host)]
    host: Vec<(String, String)>,

    /// The Secret in each stage's namespace with the keys by which Flux decrypts what SOPS has encrypted
    #[arg(long, value_name = "NAME", value_parser = name::object)]
    sops_secret: Option<String>,

    /// Who applies objects such as a cluster's roles: an admin with setup.yaml, or each release [default: setup]
    #[arg(long, value_name = "WHO", value_parser = ["setup", "release"])]
    cluster_objects: Option<String>,

    /// Have Flux log in to the registry with its workload identity in this cloud, and not with a Secret
    #[arg(long, value_name = "CLOUD", value_parser = ["aws", "gcp", "azure"])]
    registry_provider: Option<String>,

    /// Let the CI jobs of a repository's branch push with their OpenID token, and write that job. PATH is OWNER@ID/NAME@ID for a
    /// repository on GitHub that was made since July 2026
    #[arg(long, value_name = "github|gitlab=PATH[@BRANCH]", value_parser = ci::Job::parse)]
    ci: Option<ci::Job>,

    /// Have GitHub's job log in to EKS, GKE or AKS as this identity: aws=ROLE-ARN, gcp=SERVICE-ACCOUNT or azure=OBJECT-ID
    #[arg(long, value_name = "CLOUD=IDENTITY", value_parser = cloud::CloudLogin::parse, requires = "ci")]
    ci_login: Option<cloud::CloudLogin>,

    /// The stage with `from: push` to which that job pushes; it can then push to no other
    #[arg(long, value_name = "STAGE", value_parser = name::namespace, requires = "ci")]
    ci_stage: Option<String>,

    /// A further user who may push, as the API server names it, such as the job of a service's repository; may be repeated
    #[arg(long, value_name = "USER", value_parser = name::text)]
    pusher: Vec<String>,

    /// A PEM file with the private CA of the registry, which Flux is to trust
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    ca_file: Option<PathBuf>,

    /// Write only setup.yaml again, from the present konfidence.yaml, as after a new stage or a new kind of object; --ci and --pusher add to that file
    #[arg(long, conflicts_with_all = ["paths", "registry", "stages", "project", "namespace", "shared_namespace", "cluster", "installation", "overlay", "release", "from", "values", "set", "set_string", "secret", "migration", "side_by_side", "gateway", "repo", "chart_version", "host", "sops_secret", "cluster_objects", "registry_provider"])]
    setup_only: bool,

    /// Replace files that exist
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
        match &self.paths[..] {
            [pattern]
                if self.registry.is_none()
                    && (pattern.contains(['{', '*']) || has_stage_keys(pattern, &self.stages)) =>
            {
                let stages = apps::stages(&self.stages, &self.from, &self.cluster)?;
                return apps::run(pattern, &stages, self.project.as_deref());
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
