//! `konfidence init`: from a folder to `konfidence.yaml` and `setup.yaml` (D16).

mod detect;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use konfidence_sdk::application::config::{FILE, SETUP_FILE};
use konfidence_sdk::application::{Config, RenderedStage, setup, warnings};

use super::config::ConfigFile;
use super::source;
use crate::failure::Failure;
use crate::format::{complain, say};
use crate::{logins, manifest, name};

const HEADER: &str =
    "# How Konfidence releases this application. `konfidence schema` prints the schema of this file, for editors.\n";

const PROPOSAL: &str = "\
# To verify each version beside the old one, remove the # of the last line. Leave out a Deployment that also takes work from a
# queue or a timer, because a new version would do that before it is verified.
";

/// Describe an application for Konfidence: write konfidence.yaml, and the setup.yaml that an admin applies once
///
/// It renders every stage and prints what it has found. It contacts no cluster and no registry.
#[derive(Args)]
pub(crate) struct Init {
    /// A chart, a folder of manifests or of Kustomize overlays, or several files and folders [default: .]
    #[arg(value_name = "PATH", value_parser = name::text, value_hint = ValueHint::AnyPath)]
    paths: Vec<String>,

    /// Where vectors are stored, such as registry.example/shop
    #[arg(long, value_name = "HOST/PATH", value_parser = name::text, required_unless_present = "setup_only")]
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

    /// The cluster of a stage, whose agent runs it; may be repeated [default: that of Konfidence's controllers]
    #[arg(long, value_name = "STAGE=NAME", value_parser = for_stage)]
    cluster: Vec<(String, String)>,

    /// The Helm release of Konfidence's controllers, or of the agent of one stage; may be repeated [default:
    /// konfidence-system/konfidence, and for an agent konfidence-system/konfidence-agent]
    #[arg(long, value_name = "[STAGE=]NAMESPACE/RELEASE", value_parser = name::text)]
    installation: Vec<String>,

    /// The overlay of a stage, below PATH [default: overlays/STAGE, or a folder like it]
    #[arg(long, value_name = "STAGE=PATH", value_parser = for_stage)]
    overlay: Vec<(String, String)>,

    /// The name of the Helm release [default: the last part of --registry]
    #[arg(long, value_name = "NAME", value_parser = name::text)]
    release: Option<String>,

    /// A file of values for all stages, or for one; may be repeated [default: values-STAGE.yaml, or a file like it]
    #[arg(short = 'f', long, value_name = "[STAGE=]FILE", value_parser = name::text)]
    values: Vec<String>,

    /// Values for all stages, as Helm takes them; may be repeated
    #[arg(long, value_name = "PATH=VALUE", value_parser = name::text)]
    set: Vec<String>,

    /// The same for values that are always text
    #[arg(long, value_name = "PATH=VALUE", value_parser = name::text)]
    set_string: Vec<String>,

    /// A value that comes from a Secret in each stage's namespace, such as db.password; may be repeated
    #[arg(long, value_name = "PATH", value_parser = name::text)]
    secret: Vec<String>,

    /// A Job that has to succeed before new pods start; may be repeated [default: those that look like migrations]
    #[arg(long, value_name = "JOB", value_parser = name::object)]
    migration: Vec<String>,

    /// Run Deployments once for each vector, so that a new version is verified beside the old one [default: those proposed]
    #[arg(long, value_name = "NAMES", num_args = 0.., require_equals = true, value_delimiter = ',', value_parser = name::object)]
    side_by_side: Option<Vec<String>>,

    /// Give all stages, or one, a route on this Gateway, with the hosts and paths of the application's Ingress or HTTPRoute
    #[arg(long, value_name = "[STAGE=]NAMESPACE/NAME", value_parser = name::text)]
    gateway: Vec<String>,

    /// A PEM file with the private authority of the registry, which Flux is to trust
    #[arg(long, value_name = "PATH", value_parser = name::path, value_hint = ValueHint::FilePath)]
    ca_file: Option<PathBuf>,

    /// Write only setup.yaml again, from the present konfidence.yaml, as after a new stage or a new kind of object
    #[arg(long, conflicts_with_all = ["paths", "registry", "stages", "project", "namespace", "cluster", "installation", "overlay", "release", "values", "set", "set_string", "secret", "migration", "side_by_side", "gateway"])]
    setup_only: bool,

    /// Replace files that exist
    #[arg(long)]
    force: bool,
}

fn for_stage(text: &str) -> Result<(String, String), String> {
    let (stage, value) = text.split_once('=').ok_or("it has to begin with a stage, as in prod=…")?;
    Ok((name::namespace(stage)?, name::text(value)?))
}

impl Init {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let existing = [FILE, SETUP_FILE].into_iter().find(|file| Path::new(file).symlink_metadata().is_ok());
        if let Some(file) = existing.filter(|_| !self.force && !self.setup_only) {
            let remedy = format!("--force replaces it, and --setup-only writes {SETUP_FILE} again from {FILE}");
            return Err(Failure::Refused(format!("{file} exists already: {remedy}")));
        }
        let authority = match &self.ca_file {
            Some(file) => Some(logins::read_certificates(file)?),
            None if self.setup_only => stored_authority(),
            None => None,
        };
        let (ConfigFile { config, .. }, stages) = if self.setup_only {
            let file = ConfigFile::load(Path::new(FILE))?;
            let stages = source::render(&file).await?;
            (file, stages)
        } else {
            self.detect().await?
        };
        setup::survey(&config, &stages).iter().try_for_each(say)?;
        for warning in warnings(&stages) {
            complain(format!("warning: {warning}"));
        }

        let mut files = setup::files(&config, &stages, authority.as_deref())?;
        if !self.setup_only {
            files.insert(0, (FILE.to_owned(), text_of(&config, &stages)?));
        }
        for (file, text) in &files {
            fs::write(file, text).map_err(|error| Failure::Other(format!("cannot write {file}: {error}")))?;
        }
        say("")?;
        say(format!("wrote {}", files.iter().map(|(file, _)| &**file).collect::<Vec<_>>().join(" and ")))?;
        if stages.iter().any(|stage| stage.cluster().is_some()) {
            say(
                "each further setup file is for the admin of the cluster in its name, which joins with `konfidence cluster join`",
            )?;
        }
        say(format!(
            "next: `kubectl apply -f {SETUP_FILE}` as an admin, `konfidence doctor`, and `konfidence push --wait`"
        ))
    }
}

/// Returns the text of `konfidence.yaml`. What could run side by side is a comment in it, until a person confirms that.
fn text_of(config: &Config, stages: &[RenderedStage]) -> Result<String, Failure> {
    let text = format!("{HEADER}{}", serde_saphyr::to_string(config).map_err(Failure::other)?);
    let proposed = setup::propose_side_by_side(stages).join(", ");
    if proposed.is_empty() || !config.side_by_side.is_empty() {
        return Ok(text);
    }
    Ok(format!("{text}{PROPOSAL}# sideBySide: [{proposed}]\n"))
}

/// Returns the authority that the present setup files have. Any cluster's counts, because one may have been renamed since.
fn stored_authority() -> Option<String> {
    let names =
        fs::read_dir(".").into_iter().flatten().flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let is_of_cluster = |name: &String| name.split('.').nth(1).is_some_and(|cluster| setup::file_of(cluster) == *name);
    let of_clusters: BTreeSet<_> = names.filter(is_of_cluster).collect();
    let mut files = [SETUP_FILE.to_owned()].into_iter().chain(of_clusters);
    files.find_map(|file| setup::authority_in(&manifest::read_text(Path::new(&file)).ok()?))
}
