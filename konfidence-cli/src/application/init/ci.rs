//! The job that pushes from GitHub Actions or GitLab, and the user as which the cluster knows it (D146).

use std::path::Path;

use konfidence_sdk::application::Config;
use konfidence_sdk_application::config::FILE;

use super::cloud::CloudLogin;
use crate::failure::Failure;
use crate::manifest;

/// The repository on GitHub and the tag of the release that this command belongs to.
const RELEASE: (Option<&str>, Option<&str>) =
    (option_env!("KONFIDENCE_RELEASE_REPOSITORY"), option_env!("KONFIDENCE_RELEASE_TAG"));
/// The step of a command that was built from source, and so knows no address.
const OWN_COMMAND: &str = "command -v konfidence || { echo 'No release of konfidence is known. Put the command into PATH in this step.'; exit 1; }";

/// A repository, and the branch whose jobs may push.
#[derive(Clone, Debug)]
pub(super) struct Job {
    is_of_github: bool,
    repository: String,
    branch: String,
    /// The identity with which it logs in, if the cluster does not trust its token itself.
    cloud: Option<CloudLogin>,
    /// The stage with `from: push` to which it pushes.
    pub(super) stage: Option<String>,
}

impl Job {
    /// Reads `github=OWNER/NAME`, `github=OWNER@ID/NAME@ID` or `gitlab=GROUP/NAME`, either with `@BRANCH`. The names go into YAML as they are.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let wrong = || {
            "write github=OWNER@ID/REPOSITORY@ID, github=OWNER/REPOSITORY or gitlab=GROUP/PROJECT, and @BRANCH after it for another than main"
                .to_owned()
        };
        let (system, rest) =
            text.split_once('=').filter(|(system, _)| ["github", "gitlab"].contains(system)).ok_or_else(wrong)?;
        // An owner has no slash, so an `@` before the first one begins an id, and the repository then has an id too (D266).
        let has_ids = system == "github" && rest.split('/').next().is_some_and(|owner| owner.contains('@'));
        let (repository, branch) = match rest.match_indices('@').nth(if has_ids { 2 } else { 0 }) {
            Some((at, _)) => (&rest[..at], &rest[at + 1..]),
            None => (rest, "main"),
        };
        let is_plain =
            |name: &str| !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || "-._/".contains(it));
        let has_id =
            |part: &str| part.split_once('@').is_some_and(|(name, id)| is_plain(name) && id.parse::<u64>().is_ok());
        let is_named = if has_ids { repository.split('/').all(has_id) } else { is_plain(repository) };
        if !is_named || !is_plain(branch) || !repository.contains('/') {
            return Err(wrong());
        }
        Ok(Self {
            is_of_github: system == "github",
            repository: repository.trim_end_matches(".git").into(),
            branch: branch.into(),
            cloud: None,
            stage: None,
        })
    }

    /// Has it log in with an identity of a cloud.
    pub(super) fn log_in_with(&mut self, cloud: CloudLogin) -> Result<(), Failure> {
        if !self.is_of_github {
            let remedy = format!("log in to the cloud in GitLab's job yourself, and pass --pusher {}", cloud.user());
            return Err(Failure::Usage(format!("--ci-login writes only GitHub's job: {remedy}")));
        }
        self.cloud = Some(cloud);
        Ok(())
    }

    fn subject(&self) -> String {
        let Self { repository, branch, .. } = self;
        if self.is_of_github {
            format!("repo:{repository}:ref:refs/heads/{branch}")
        } else {
            format!("project_path:{repository}:ref_type:branch:ref:{branch}")
        }
    }

    /// Returns its user in the cloud, or else its subject behind the prefix that the API server is to give that issuer.
    pub(super) fn user(&self) -> String {
        match &self.cloud {
            Some(cloud) => cloud.user(),
            None => format!("{}:{}", if self.is_of_github { "github" } else { "gitlab" }, self.subject()),
        }
    }

    /// Returns its user, unless that pushes only to one stage.
    pub(super) fn pusher_of_project(&self) -> Option<String> {
        self.stage.is_none().then(|| self.user())
    }

    /// Lets it push to its own stage in a `config` that is about to be written (D269).
    pub(super) fn enter_into_stage(&self, config: &mut Config) {
        for (_, stage) in config.stages.iter_mut().filter(|(name, _)| Some(name) == self.stage.as_ref()) {
            stage.pushers.push(self.user());
        }
    }

    /// Refuses a job whose pushes `config` would not take.
    pub(super) fn require_admitted(&self, config: &Config) -> Result<(), Failure> {
        let Some(name) = &self.stage else {
            let remedy =
                |_| Failure::Usage("the first stage takes its own pushes: name the job's stage with --ci-stage".into());
            return config.line_from(None).map(drop).map_err(remedy);
        };
        let user = self.user();
        match config.stages.iter().find(|(other, _)| other == name) {
            Some((_, stage)) if stage.pushers.contains(&user) => Ok(()),
            Some(_) => Err(Failure::Usage(format!(
                "stage {name} does not take this job's pushes: write `from: push` and `pushers: [\"{user}\"]` into it, and run this again"
            ))),
            None => Err(Failure::Usage(format!("there is no stage {name}: correct --ci-stage"))),
        }
    }

    /// Returns a warning if its tokens may have another subject. Only GitHub knows that, and `init` does not ask it.
    pub(super) fn doubt(&self) -> Option<String> {
        let repository = &self.repository;
        (self.is_of_github && !repository.contains('@')).then(|| {
            format!(
                "the job is refused if {repository} was made or renamed since 15 July 2026, because its tokens then have ids: in \
                 that case give --ci what `gh api repos/{repository} --jq '\"github=\\(.owner.login)@\\(.owner.id)/\\(.name)@\\(.id)\"'` prints"
            )
        })
    }

    /// Returns its file, at the top of the repository. An application in a folder gets a job with that folder's name.
    pub(super) fn path(&self) -> String {
        let (up, name) = ("../".repeat(folders().len()), self.name());
        if self.is_of_github {
            format!("{up}.github/workflows/{name}.yml")
        } else {
            format!("{up}{name}.gitlab-ci.yml")
        }
    }

    fn name(&self) -> String {
        ["konfidence".to_owned()].into_iter().chain(folders()).chain(self.stage.clone()).collect::<Vec<_>>().join("-")
    }

    pub(super) fn text(&self, config: &Config) -> String {
        let host = config
            .registry
            .trim_start_matches("http://")
            .trim_start_matches("https://")
            .split('/')
            .next()
            .unwrap_or_default();
        let (template, command) = match (self.is_of_github, RELEASE) {
            (true, (Some(home), Some(tag))) => (include_str!("github.yml"), format!("uses: {home}@{tag}")),
            (true, _) => (include_str!("github.yml"), format!("run: |\n        {OWN_COMMAND}")),
            (false, (Some(home), Some(tag))) => {
                let script = format!("https://github.com/{home}/releases/download/{tag}/install.sh");
                (include_str!("gitlab.yml"), format!("curl -fsSL {script} | sh -s -- --directory /usr/local/bin"))
            }
            (false, _) => (include_str!("gitlab.yml"), format!("|\n    {OWN_COMMAND}")),
        };
        let (user, password) = match host {
            "ghcr.io" => ("github.actor", "github.token"),
            _ => ("vars.REGISTRY_USER", "secrets.REGISTRY_PASSWORD"),
        };
        let name = self.name();
        let file = if folders().is_empty() { String::new() } else { format!(" --file {}/{FILE}", folders().join("/")) };
        let file = file + &self.stage.as_ref().map(|stage| format!(" --stage {stage}")).unwrap_or_default();
        let folder = format!(" {}", folders().join("/"));
        let of_cloud = self.cloud.as_ref().map(|cloud| cloud.job(host));
        let fields = [
            ("LOGIN", include_str!("github-registry.yml").trim_end()),
            ("NAME", &*name),
            ("FILE", &file),
            ("FOLDER", folder.trim_end()),
            ("COMMAND", &*command),
            ("BRANCH", &self.branch),
            ("HOST", host),
            ("SUBJECT", &self.user()),
            ("TRUSTED", &self.subject()),
            ("USER", user),
            ("PASSWORD", password),
        ];
        let template = self.with_secrets(of_cloud.unwrap_or_else(|| template.to_owned()), config);
        fields.iter().fold(template, |text, (name, value)| text.replace(&format!("@{name}@"), value))
    }

    /// Has the job store the secrets of the stage that it pushes to, if it may (D270).
    ///
    /// A later stage gets no such step, because one variable would give both stages the same secret.
    fn with_secrets(&self, template: String, config: &Config) -> String {
        let line = config.line_from(self.stage.as_deref()).ok();
        let first = line.as_ref().and_then(|line| line.stages.first());
        let Some((name, stage)) = first.filter(|(_, stage)| stage.from_ci.grant && stage.cluster.is_none()) else {
            return template;
        };
        let push = template.lines().find(|line| line.contains("konfidence push")).unwrap_or_default();
        let of_stage = if self.stage.is_some() { String::new() } else { format!(" --stage {name}") };
        let storing = push.replace("push@FILE@ --wait", &format!("secrets@FILE@{of_stage}"));
        let mut text = template.replace(push, &format!("{storing}\n{push}"));
        // GitLab gives a job its variables by itself.
        if self.is_of_github {
            text.extend(self.cloud.is_some().then_some("      env:\n"));
            text.extend(stage.from_ci.variables().iter().map(|it| format!("        {it}: ${{{{ secrets.{it} }}}}\n")));
        }
        text
    }
}

/// Returns the folders from the top of the repository to the working folder, unless a name would need quotes in a job.
fn folders() -> Vec<String> {
    let here = std::env::current_dir().unwrap_or_default();
    let ceiling = std::env::var_os("GIT_CEILING_DIRECTORIES").unwrap_or_default();
    let top = here.ancestors().take_while(|folder| *folder != ceiling).find(|folder| folder.join(".git").exists());
    let below = top.and_then(|top| here.strip_prefix(top).ok()).and_then(Path::to_str).unwrap_or_default();
    let is_plain = below.chars().all(|it| it.is_ascii_alphanumeric() || "-._/".contains(it));
    below.split('/').filter(|name| is_plain && !name.is_empty()).map(str::to_owned).collect()
}

/// Adds the `users` that `config` lacks, and returns the text of its file with them. All else in that stays as it is written.
pub(super) fn add_pushers(config: &mut Config, users: impl Iterator<Item = String>) -> Result<Option<String>, Failure> {
    let new: Vec<_> = users.filter(|user| !config.pushers.contains(user)).collect();
    if new.is_empty() {
        return Ok(None);
    }
    config.pushers.extend(new.clone());
    let (before, mut is_in_field) = (manifest::read_text(Path::new(FILE))?, false);
    let stays = |line: &&str| {
        is_in_field = line.starts_with("pushers:") || (is_in_field && line.starts_with([' ', '-']));
        !is_in_field
    };
    let kept: String = before.split_inclusive('\n').filter(stays).collect();
    let text = format!("{}\npushers: {}\n", kept.trim_end(), serde_json::json!(config.pushers));
    if Config::parse(&text).is_ok_and(|read| read.pushers == config.pushers) {
        return Ok(Some(text));
    }
    Err(Failure::Other(format!(
        "{FILE} cannot be edited: add {} to its `pushers`, and run this again",
        new.join(" and ")
    )))
}
