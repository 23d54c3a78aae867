//! `konfidence impact`: what a team's own deployment would do, with nothing installed.
//!
//! The rules are in `konfidence_sdk_impact::forecast`. These modules read what those need, and print the result.
//!
//! | module | does |
//! |---|---|
//! | `files` `kustomize` | read manifests, folders and overlays |
//! | `repository` | finds and renders what a change reaches in a checkout |
//! | `comparison` | compares two sides without a cluster |
//! | `command` | runs the dry runs of the team's command, and at last the command itself |
//! | `server` | sends the reads and the dry runs |
//! | `images` | looks up new images |
//! | `markdown` `annotations` | write the findings for a pull request |

mod annotations;
mod command;
mod comparison;
mod files;
#[cfg(feature = "full")]
mod images;
mod kustomize;
mod markdown;
mod repository;
mod server;

use std::ffi::OsString;
use std::io::{IsTerminal, Write, stderr, stdout};
use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint};
use konfidence_sdk_impact::forecast::{Applier, Connection, Forecast, ForecastError, Proposal, Report};
use konfidence_sdk_impact::rules::{Effect, Rule};

use self::command::Deployment;
use self::files::Files;
use self::server::ApiServer;
use crate::failure::Failure;
use crate::format::{ObjectFormat, complain, data, diagnostics};
use crate::input::{self, ClusterArgs};

const EXAMPLES: &str = "\
Examples:
  konfidence impact --base origin/main
  konfidence impact -- helm upgrade --install shop ./chart -n shop -f prod.yaml
  konfidence impact --run -- kubectl apply -k overlays/prod
  cdk8s synth --stdout | konfidence impact -n shop -
  konfidence impact --from main.yaml branch.yaml --markdown

It only reads and makes dry runs, and prints no value of a variable, a ConfigMap or a Secret. It exits with 3 if a finding
stops the deployment, with 2 for a wrong command line, and with 1 or 4 if something cannot be read or found.";

/// Show what a helm or kubectl command would break or delete; needs no installation
#[derive(Args)]
#[command(after_help = EXAMPLES)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command")]
pub(crate) struct Impact {
    /// Rendered manifests: a file in YAML or JSON, a folder, an overlay of Kustomize, or - for the standard input
    #[arg(value_name = "FILES", value_parser = input::path, value_hint = ValueHint::AnyPath, conflicts_with = "command")]
    files: Vec<PathBuf>,

    /// Your `helm upgrade`, `helm install` or `kubectl apply`, as you run it
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,

    /// Compare FILES with these earlier ones, and not with a cluster; may be repeated
    #[arg(long, value_name = "FILES", value_parser = input::path, value_hint = ValueHint::AnyPath, conflicts_with = "command")]
    from: Vec<PathBuf>,

    /// Judge each overlay and folder that has changed since the merge base with this branch; FILES then narrow that
    #[arg(long, value_name = "BRANCH", value_parser = input::text, conflicts_with_all = ["command", "from"])]
    base: Option<String>,

    /// Who applies FILES [default: kubectl; with --from, helm for the output of Helm, and else kubectl-prune, as with --base]
    #[arg(long, value_enum, value_name = "APPLIER", conflicts_with = "command")]
    applied_by: Option<AppliedBy>,

    /// Then run COMMAND, unless a finding stops it; the impact goes to stderr
    #[arg(long, requires = "command", conflicts_with_all = ["files", "output", "markdown"])]
    run: bool,

    /// Stop at a finding with this effect or a worse one
    #[arg(long, value_enum, value_name = "EFFECT", default_value = "breaks")]
    fail_on: FailOn,

    /// Let exactly the findings with this hash pass; may be repeated
    #[arg(long, value_name = "HASH", value_parser = input::text)]
    accept: Vec<String>,

    /// Print the errors of Helm, kubectl and the server to stderr; they may quote secrets
    #[arg(long)]
    show_errors: bool,

    /// Validate custom resources by the CRDs in this file or folder, beside those in FILES; may be repeated
    #[arg(long, value_name = "PATH", value_parser = input::path, value_hint = ValueHint::AnyPath)]
    crds: Vec<PathBuf>,

    /// The cluster's version of Kubernetes, such as 1.33; with it, an unknown field can stop a comparison of files
    #[arg(long, value_name = "VERSION", value_parser = minor_of)]
    kube_version: Option<u32>,

    /// Look up each new image in its registry, with the credentials of `docker login`
    #[arg(long)]
    check_images: bool,

    #[cfg(feature = "full")]
    #[command(flatten)]
    registry: crate::vector::RegistryArgs,

    /// Print what a rule finds, with examples
    #[arg(long, value_name = "RULE", value_parser = rule_named, exclusive = true)]
    explain: Option<Rule>,

    /// Print the impact as data, or with annotations for a forge
    #[arg(short, long, value_enum)]
    output: Option<Output>,

    /// Print it as a comment for a pull request
    #[arg(long, conflicts_with = "output")]
    markdown: bool,

    #[command(flatten, next_help_heading = "Cluster of FILES")]
    cluster: ClusterArgs,
}

#[derive(Clone, Copy, ValueEnum)]
enum Output {
    /// The report as JSON
    Json,
    /// The report as YAML
    Yaml,
    /// The text, and an annotation of GitHub Actions for each finding
    Github,
    /// SARIF 2.1.0, for code scanning
    Sarif,
}

#[derive(Clone, Copy, ValueEnum)]
enum AppliedBy {
    Helm,
    Kubectl,
    KubectlPrune,
    Konfidence,
    Argocd,
    Flux,
}

#[derive(Clone, Copy, ValueEnum)]
enum FailOn {
    Refused,
    EndangersData,
    Breaks,
    CannotBeUndone,
    Interrupts,
    MayFail,
    NoEffectYet,
}

/// A failure, with the text of another program that is shown only on request.
struct Fault {
    failure: Failure,
    raw: String,
}

impl Impact {
    pub(crate) async fn run(self) -> Result<(), Failure> {
        if let Some(rule) = self.explain {
            return data(rule.page().trim_end());
        }
        if self.check_images && cfg!(not(feature = "full")) {
            return Err(Failure::Usage(
                "--check-images needs the whole command: install it without `--no-default-features`".into(),
            ));
        }
        let mut faults = Vec::new();
        let (forecast, deployment) = self.forecast(&mut faults).await.map_err(|fault| self.reveal(fault))?;
        #[cfg(feature = "full")]
        let forecast = images::looked_up(forecast, &self.registry).await?;
        if self.show_errors {
            forecast.raw_errors().iter().for_each(complain);
        }
        let mut report = forecast.report(self.fail_on.into(), &self.accept);
        locate_templates(&mut report, &self.command);
        self.print(&report)?;
        if let Some(fault) = faults.into_iter().next() {
            return Err(self.reveal(fault));
        }
        if let Some(hash) = report.hash.as_ref().filter(|_| report.stops) {
            let other =
                if self.accept.is_empty() { "" } else { ", and the hash of --accept is for other findings or objects" };
            let unrun = if self.run { ", so the command was not run" } else { "" };
            let waiver = waiver_for(&report).map(|waiver| format!("; {waiver}")).unwrap_or_default();
            return Err(Failure::Refused(format!(
                "{}{other}{unrun}: correct that, or add `--accept {hash}` to let exactly this pass{waiver}",
                report.verdict().replace(" it", " the deployment")
            )));
        }
        deployment.filter(|_| self.run).map_or(Ok(()), |deployment| Err(deployment.run()))
    }

    /// `faults` gets those that fail the command only after the rest of a repository has been reported.
    async fn forecast(&self, faults: &mut Vec<Fault>) -> Result<(Forecast, Option<Deployment>), Fault> {
        if let Some(base) = &self.base {
            let (forecast, found) = Box::pin(repository::forecast(self, base)).await?;
            *faults = found;
            return Ok((forecast, None));
        }
        if self.command.is_empty() {
            return Ok((self.of_files().await?, None));
        }
        if self.cluster.namespace.is_some() || !self.cluster.for_kubectl().is_empty() {
            let message = "the command chooses its own cluster and namespace: move such options behind the `--`, into the command";
            return Err(Failure::Usage(message.into()).into());
        }
        let deployment = Deployment::read(self.command.clone())?;
        let server = deployment.connect().await?;
        let mut proposal = self.with_options(deployment.proposal(&server.namespace).await?).await?;
        proposal.try_values(&server, &|values| Box::pin(deployment.dry_run_with(values))).await?;
        let forecast = proposal.on_cluster(&server).await?;
        Ok((forecast, Some(deployment)))
    }

    async fn of_files(&self) -> Result<Forecast, Fault> {
        if self.files.is_empty() {
            let message = "name your command after `--`, as in `konfidence impact -- helm upgrade shop ./chart`, rendered files, or a branch with --base";
            return Err(Failure::Usage(message.into()).into());
        }
        let applier = self.applied_by.map(Applier::from);
        if self.from.is_empty() {
            let files = Files::read(&self.files, applier).await?;
            let server = ApiServer::connect(connection_of(&self.cluster)).await?;
            let mut proposal =
                Proposal::of_files(files.objects, applier.unwrap_or(Applier::Kubectl), Some(&server.namespace));
            files.unread.into_iter().chain(files.unseen).for_each(|unseen| proposal.add_unseen(unseen));
            return Ok(self.with_options(proposal).await?.on_cluster(&server).await?);
        }
        self.between_files().await
    }

    async fn with_options(&self, proposal: Proposal) -> Result<Proposal, Fault> {
        Ok(self.with_definitions(proposal, Files::read(&self.crds, None).await?.objects))
    }

    fn with_definitions(
        &self,
        mut proposal: Proposal,
        definitions: Vec<konfidence_sdk_impact::object::Object>,
    ) -> Proposal {
        proposal.add_definitions(definitions);
        if let Some(minor) = self.kube_version {
            proposal.set_kubernetes_minor(minor);
        }
        if self.check_images {
            proposal.check_images();
        }
        proposal
    }

    fn print(&self, report: &Report) -> Result<(), Failure> {
        match self.output {
            Some(Output::Json) => ObjectFormat::Json.print(report),
            Some(Output::Yaml) => ObjectFormat::Yaml.print(report),
            Some(Output::Sarif) => ObjectFormat::Json.print(&annotations::sarif(report)),
            Some(Output::Github) => {
                data([vec![diagnostics(&report.lines(), false)], annotations::for_github(report)].concat().join("\n"))
            }
            None if self.markdown => data(markdown::comment(report)),
            // Another program may read the command's output.
            None if self.run => {
                _ = writeln!(stderr(), "{}", diagnostics(&report.lines(), stderr().is_terminal()));
                Ok(())
            }
            None => data(diagnostics(&report.lines(), stdout().is_terminal())),
        }
    }

    fn reveal(&self, Fault { failure, raw }: Fault) -> Failure {
        if self.show_errors {
            raw.lines().for_each(complain);
        } else if !raw.is_empty() {
            return failure
                .within(|message| format!("{message}; --show-errors prints the full error, which may quote secrets"));
        }
        failure
    }
}

/// Helm begins a template's path with the chart's name. An editor or a forge needs the chart's folder there.
fn locate_templates(report: &mut Report, command: &[String]) {
    for template in report.forecast.findings.iter_mut().filter_map(|located| located.finding.template.as_mut()) {
        let Some((_, inside)) = template.split_once('/') else { continue };
        if let Some(path) = command.iter().map(|word| PathBuf::from(word).join(inside)).find(|path| path.is_file()) {
            *template = path.strip_prefix(".").unwrap_or(&path).display().to_string();
        }
    }
}

/// Says how a team waives the first finding that stops it, unless the cluster refuses that.
fn waiver_for(report: &Report) -> Option<String> {
    let mut findings = report.forecast.findings.iter().map(|located| &located.finding);
    let rule = findings.find(|finding| report.is_stopped_by(finding) && finding.effect != Effect::Refused)?.rule;
    Some(format!("the annotation `konfidence.cloud/waive: {rule} for KIND NAME` on any object waives a rule for good"))
}

fn minor_of(version: &str) -> Result<u32, String> {
    let minor =
        version.trim_start_matches('v').strip_prefix("1.").and_then(|rest| rest.split('.').next()?.parse().ok());
    minor.ok_or_else(|| "write it as in 1.33".into())
}

fn rule_named(name: &str) -> Result<Rule, String> {
    Rule::named(name).ok_or_else(|| {
        format!("the rules are {}", Rule::ALL.iter().map(|rule| rule.name()).collect::<Vec<_>>().join(", "))
    })
}

/// Adds the `--` that a user has left out before `helm upgrade` or `kubectl apply`.
pub(crate) fn separated(mut words: Vec<OsString>) -> Vec<OsString> {
    let begins_command = |pair: &[OsString]| {
        [["helm", "upgrade"], ["helm", "install"], ["kubectl", "apply"]].iter().any(|command| pair == command)
    };
    let start = words.windows(2).position(begins_command).filter(|_| words.get(1).is_some_and(|verb| verb == "impact"));
    if let Some(start) = start.filter(|start| words[..*start].iter().all(|word| word != "--")) {
        words.insert(start, "--".into());
    }
    words
}

fn connection_of(options: &ClusterArgs) -> Connection {
    let mut connection = Connection::default();
    connection.kubeconfig = options.kubeconfig.as_ref().map(|path| path.display().to_string());
    connection.context.clone_from(&options.context);
    connection.cluster.clone_from(&options.cluster);
    connection.user.clone_from(&options.user);
    connection.server.clone_from(&options.server);
    connection.namespace.clone_from(&options.namespace);
    connection.as_user.clone_from(&options.impersonated);
    connection.as_groups.clone_from(&options.impersonated_groups);
    connection
}

impl From<AppliedBy> for Applier {
    fn from(applier: AppliedBy) -> Self {
        match applier {
            AppliedBy::Helm => Self::Helm,
            AppliedBy::Kubectl => Self::Kubectl,
            AppliedBy::KubectlPrune => Self::KubectlPrune,
            AppliedBy::Konfidence => Self::Konfidence,
            AppliedBy::Argocd => Self::ArgoCd,
            AppliedBy::Flux => Self::Flux,
        }
    }
}

impl From<FailOn> for Effect {
    fn from(effect: FailOn) -> Self {
        match effect {
            FailOn::Refused => Self::Refused,
            FailOn::EndangersData => Self::EndangersData,
            FailOn::Breaks => Self::Breaks,
            FailOn::CannotBeUndone => Self::CannotBeUndone,
            FailOn::Interrupts => Self::Interrupts,
            FailOn::MayFail => Self::MayFail,
            FailOn::NoEffectYet => Self::NoEffectYet,
        }
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Self {
        Self { failure, raw: String::new() }
    }
}

impl From<ForecastError> for Fault {
    fn from(error: ForecastError) -> Self {
        Self { failure: Failure::of_class(error.class(), error.to_string()), raw: error.raw().to_owned() }
    }
}
