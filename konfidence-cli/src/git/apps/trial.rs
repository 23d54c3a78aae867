//! `konfidence try`: the apps of a checkout on the embedded server, with a private clone and a simulated Argo CD.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use konfidence_sdk::project::SetupPlan;
use konfidence_sdk::project::versions::State;
use konfidence_sdk_application::config::FILE;
use konfidence_sdk_git::project::internal::Apps;
use tempfile::TempDir;
use tokio::time::Instant;

use super::init;
use super::simulated;
use crate::cluster::Cluster;
use crate::console::ConsoleArgs;
use crate::dev::Dev;
use crate::embedded::Embedded;
use crate::failure::Failure;
use crate::format::{complain, data, say_lines};
use crate::git::checkout::{Checkout, git};
use crate::git::setup;
use crate::name;

/// How long a trial waits for the first status of its Stages. After that it starts anyway, and `status` says why.
const FIRST_STATUS_TIMEOUT: Duration = Duration::from_mins(1);

/// Try promotion through git on a temporary clone of this checkout, without a cluster
///
/// The command clones your last commit into a temporary folder, and promotes the apps in that clone with a simulated
/// Argo CD. It runs until you stop it with Ctrl-C or SIGTERM, and then deletes the clone. It changes nothing in your
/// checkout, and never contacts your git remote.
#[derive(Args)]
pub(crate) struct Try {
    /// A pattern for the files that contain the versions, such as 'apps/{app}/values-{stage}.yaml'. Without a pattern,
    /// the command uses the apps in konfidence.yaml. If there are none, it lists the patterns that fit the repository
    #[arg(value_parser = name::text)]
    pattern: Option<String>,

    /// With a file pattern: the names of the stages, in promotion order and separated by commas [default: dev,prod]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = name::stage_or_folder)]
    stages: Vec<String>,

    /// With a file pattern: the earlier stage from which a stage gets its versions, as in prod-us=staging; may be
    /// repeated [default: the previous stage in --stages]
    #[arg(long, value_name = "STAGE=SOURCE", value_parser = name::for_stage, requires = "pattern")]
    from: Vec<(String, String)>,

    #[command(flatten)]
    console: ConsoleArgs,
}

impl Try {
    /// Runs the command.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        let checkout = Checkout::here()?;
        let mut warnings = Vec::new();
        let apps = if let Some(pattern) = &self.pattern {
            let with_defaults = init::fill_in_stages(&mut self.stages).then_some("try");
            let stages = init::stages(&self.stages, &self.from, &[])?;
            let proposal = init::propose(
                &init::survey(&checkout, init::no_remote(), Some(pattern))?,
                pattern,
                &stages,
                with_defaults,
            )?;
            warnings = proposal.warnings;
            Apps::parse(&proposal.text).transpose().map_err(Failure::Refused)?
        } else {
            super::in_file(Path::new(FILE))?
        };
        let Some(apps) = apps else {
            if init::list(&checkout, "try")? {
                return Ok(());
            }
            return Err(Failure::Usage(format!(
                "this folder has no {FILE} with `apps`, and no files with versions for several stages were found in \
                 the repository: give a pattern for those files, such as 'apps/{{app}}/values-{{stage}}.yaml'"
            )));
        };
        let trial = Trial { warnings, ..Trial::new(&checkout, &apps)? };
        Box::pin(Dev::for_git()?.with_trial(trial, self.console).run()).await
    }
}

/// A folder with the bare repository `origin`, which knows no remote, and its clone `work`.
pub(crate) struct Trial {
    folder: TempDir,
    apps: Apps,
    /// How the trial differs from a real set-up.
    notes: Vec<String>,
    warnings: Vec<String>,
}

/// Commits all files of a private clone, without the user's hooks and signature.
pub(crate) fn commit(work: &Path, author: &str, message: &str) -> Result<(), Failure> {
    git(work, &["add", "--all"])?;
    let options = format!(
        "-c user.name={author} -c user.email={author}@example.com -c core.hooksPath=.git/none commit --no-gpg-sign -m"
    );
    git(work, &options.split(' ').chain([message]).collect::<Vec<_>>()).map(drop)
}

/// Applies the plan, and waits until the controllers have judged each Stage, so that the user's first `status` shows no
/// state that is about to pass.
async fn start(cluster: &Cluster, plan: &SetupPlan) -> Result<(), Failure> {
    setup::apply(cluster, plan).await?;
    let began = Instant::now();
    while began.elapsed() < FIRST_STATUS_TIMEOUT {
        let table = cluster.in_project(async |project| project.versions().await).await?;
        let mut cells = table.iter().flat_map(|table| &table.rows).flat_map(|row| row.cells.iter().flatten());
        if !cells.any(|cell| matches!(cell.state, State::Unknown | State::Deploying)) {
            break;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}

impl Trial {
    pub(crate) fn new(checkout: &Checkout, apps: &Apps) -> Result<Self, Failure> {
        let folder = TempDir::with_prefix("konfidence-try-").map_err(Failure::other)?;
        let origin = folder.path().join("origin");
        let clone = ["clone", "--quiet", "--shared", "--template="];
        git(
            folder.path(),
            &[
                &["-c", "clone.defaultRemoteName=origin"],
                &clone[..],
                &["--bare", &checkout.root.to_string_lossy(), "origin"],
            ]
            .concat(),
        )?;
        git(&origin, &["config", "--remove-section", "remote.origin"])?;
        git(&origin, &["config", "uploadpack.allowFilter", "true"])?;
        let branches: BTreeSet<_> = apps.environments.iter().map(|stage| &stage.target.branch).collect();
        for branch in branches.iter().filter(|branch| branches.len() == 1 || checkout.has_pushed(branch)) {
            let revision = if branches.len() == 1 { "HEAD".into() } else { format!("refs/remotes/origin/{branch}") };
            git(
                &origin,
                &["update-ref", &format!("refs/heads/{branch}"), &git(&checkout.root, &["rev-parse", &revision])?],
            )?;
        }
        let first = &apps.environments[0].target.branch;
        git(
            folder.path(),
            &[&clone[..], &["--config=pull.rebase=true", "--branch", first, "origin", "work"]].concat(),
        )?;
        let text = apps.for_trial(&format!("file://{}", origin.display()).replace(' ', "%20"));
        let simulated = Apps::parse(&text).unwrap_or(Err(String::new())).map_err(Failure::Other)?;
        let mut trial = Self { folder, apps: simulated, notes: apps.notes_on_trial(), warnings: Vec::new() };
        // The clone has to end on the first stage's branch.
        for branch in branches.into_iter().filter(|branch| *branch != first).chain([first]) {
            trial.remove_updaters(branch)?;
        }
        // The team's own file may be a link that leads out of the clone.
        _ = std::fs::remove_file(trial.work().join(FILE));
        std::fs::write(trial.work().join(FILE), text).map_err(Failure::other)?;
        git(&trial.work(), &["add", "--force", FILE])?;
        trial.push("Konfidence", "begin the trial")?;
        Ok(trial)
    }

    /// Removes the comments of other updaters from a branch, because they would make its stages read-only.
    fn remove_updaters(&mut self, branch: &str) -> Result<(), Failure> {
        let clone = Checkout { root: self.work() };
        git(&clone.root, &["-c", "core.hooksPath=.git/none", "switch", "--guess", branch])?;
        let cleaned = self.apps.without_updaters(branch, &clone.tree(|name| self.apps.matches(name))?.files);
        let Some(example) = cleaned.keys().next() else { return Ok(()) };
        for (file, text) in &cleaned {
            std::fs::write(clone.root.join(file), text).map_err(Failure::other)?;
        }
        self.notes.push(format!(
            "in its temporary clone, the trial has removed comments for image updaters, such as `$imagepolicy`, from \
             the stages after the first (for example in {example}); in a real project, Konfidence does not promote an \
             app to a stage until you remove those comments from that stage's files"
        ));
        self.push("Konfidence", "remove the comments of other updaters")
    }

    pub(crate) fn work(&self) -> PathBuf {
        self.folder.path().join("work")
    }

    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.folder.path().join("kubeconfig")
    }

    /// Commits the changes in the clone, and pushes them to the private repository.
    pub(crate) fn push(&self, author: &str, message: &str) -> Result<(), Failure> {
        commit(&self.work(), author, message)?;
        git(&self.work(), &["push", "--no-verify", "../origin", "HEAD"]).map(drop)
    }

    async fn plan(&self, embedded: &Embedded) -> Result<(Cluster, SetupPlan), Failure> {
        let cluster = Cluster::new(embedded.client(), self.apps.project.name.clone(), embedded.url());
        simulated::create_applications(&cluster, &self.apps).await?;
        let mut request = setup::request(&cluster, &self.apps.text);
        request.path = None;
        let plan = setup::plan(&cluster, &request).await?;
        Ok((cluster, plan))
    }

    /// Sets the project up without a word.
    pub(crate) async fn set_up(&self, embedded: &Embedded) -> Result<(), Failure> {
        let (cluster, plan) = self.plan(embedded).await?;
        start(&cluster, &plan).await
    }

    /// Sets the project up, and says how to go on.
    pub(crate) async fn begin(&self, embedded: &Embedded) -> Result<(), Failure> {
        complain("setting up the apps in a temporary clone of this repository");
        let (cluster, mut plan) = self.plan(embedded).await?;
        setup::with_progress(&cluster, &plan, Duration::ZERO, start(&cluster, &plan)).await?;
        data(setup::table(&plan))?;
        plan.notes.retain(|note| !self.warnings.contains(note));
        init::remark(&[plan.notes, self.notes.clone()].concat(), &self.warnings);
        let first = &self.apps.environments[0].name;
        say_lines(&format!(
            "\nThe trial is running in a temporary clone. In another terminal, run:\n\n  cd '{}'\n  export KUBECONFIG='{}'\n  konfidence status\n\n\
             In that clone, change an app's version in stage {first}. Then commit, pull and push, as your bot would.\n\
             To see a release fail, use a version that contains the word `broken`.\n",
            self.work().display(),
            self.kubeconfig().display()
        ))
    }
}
