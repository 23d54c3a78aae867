//! What both forms of `konfidence.yaml` say about a stage, and how that is checked.

use konfidence_sdk_base::document::Mistake;
use konfidence_types::GoDuration;
use konfidence_types::git::{GitFlow, GitTarget};
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use super::config::{Repository, require_name};
use crate::access;
use crate::fault::Fault;

/// Declares the entry of a stage in one form of the file, with its own keys and those that both forms have.
///
/// A flattened struct would do the same, but serde then accepts unknown keys.
macro_rules! stage_entry {
    ($name:ident { $($own:tt)* } approval: $approval:literal) => {
        #[derive(Default, serde::Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields, rename_all = "camelCase")]
        struct $name {
            $($own)*
            /// Its branch. Absent: `git.branch`.
            branch: Option<String>,
            /// The earlier stage whose versions it gets. Absent: the stage before it.
            from: Option<String>,
            #[doc = $approval]
            #[serde(default, deserialize_with = "crate::settings::stages::read_approval")]
            approval: Option<bool>,
            /// Whether a release is a pull request, and no direct commit.
            #[serde(default)]
            pull_request: bool,
            /// Whether Konfidence merges that pull request when the host allows it.
            #[serde(default)]
            auto_merge: bool,
            /// How long a release may take after its commit, such as `10m`.
            #[schemars(with = "Option<String>")]
            #[serde(default, deserialize_with = "konfidence_sdk_core::clock::durations::read_or_null")]
            timeout: Option<konfidence_types::GoDuration>,
            /// How long a version has to run in the source stage before it enters this one, such as `1h`. Absent: two minutes,
            /// which a comment that names the version skips.
            #[schemars(with = "Option<String>")]
            #[serde(default, deserialize_with = "konfidence_sdk_core::clock::durations::read")]
            soak: Option<konfidence_types::GoDuration>,
            /// How long after its activation a release is still reverted if its pods keep crashing. Absent: `10m`.
            #[schemars(with = "Option<String>")]
            #[serde(default, deserialize_with = "konfidence_sdk_core::clock::durations::read")]
            watch: Option<konfidence_types::GoDuration>,
            /// Whether a version that fails here is held in all other stages, and not only in those that follow. Absent: yes.
            holds_others: Option<bool>,
        }

        impl $name {
            fn settings(&self) -> $crate::settings::stages::Settings<'_> {
                let Self { branch, from, approval, pull_request, auto_merge, timeout, .. } = self;
                $crate::settings::stages::Settings {
                    branch: branch.as_ref(),
                    from: from.as_ref(),
                    approval: *approval,
                    pull_request: *pull_request,
                    auto_merge: *auto_merge,
                    timeout: *timeout,
                    soak: self.soak,
                    watch: self.watch,
                    holds_others: self.holds_others,
                }
            }
        }
    };
}
pub(crate) use stage_entry;

/// Reads `approval`, which is easily mistaken for `approvals`.
pub(crate) fn read_approval<'de, D: Deserializer<'de>>(from: D) -> Result<Option<bool>, D::Error> {
    let why = "`approval` is true or false; to require several people, write `approvals: 2` in a project with `apps`,";
    Option::deserialize(from).map_err(|_| D::Error::custom(why))
}

/// The keys of a stage that both forms have.
pub(crate) struct Settings<'a> {
    pub(crate) branch: Option<&'a String>,
    pub(crate) from: Option<&'a String>,
    pub(crate) approval: Option<bool>,
    pub(crate) pull_request: bool,
    pub(crate) auto_merge: bool,
    pub(crate) timeout: Option<GoDuration>,
    pub(crate) soak: Option<GoDuration>,
    pub(crate) watch: Option<GoDuration>,
    pub(crate) holds_others: Option<bool>,
}

/// Reads the stages of one file, from the first to the last.
pub(crate) struct StageReader<'a> {
    pub(crate) project: &'a str,
    pub(crate) git: &'a Repository,
    pub(crate) requires_running_pod: bool,
    /// Whether a stage needs no approval by default if a person merges its pull requests.
    pub(crate) merge_is_approval: bool,
    pub(crate) earlier: Vec<&'a str>,
}

/// Returns the namespace of a stage's Landscape. It has no pods, so it is not one of the team's own.
pub(crate) fn namespace_of(project: &str, stage: &str) -> String {
    format!("{project}-{stage}-stage")
}

/// Returns the rules of the flow to a stage that a file has given.
pub(crate) fn rules_of(target: &GitTarget) -> GitFlow {
    target.flow.clone().unwrap_or_default()
}

/// Takes `requireRunningPod` out of a target whose project may not read pods.
pub(crate) fn forget_pods(target: &mut GitTarget) {
    target.flow.get_or_insert_default().require_running_pod = false;
}

impl<'a> StageReader<'a> {
    /// Returns the target of the next stage, which has no fields and observes nothing yet.
    pub(crate) fn read(&mut self, name: &'a str, settings: &Settings<'_>) -> Result<GitTarget, Mistake> {
        let place = format!("stages.{name}");
        require_name("stages", name)?;
        let namespace = namespace_of(self.project, name);
        if namespace.len() > 63 {
            let why = format!(
                "the stage's namespace {namespace} would be longer than 63 characters; \
                 shorten the name of the stage or of the project"
            );
            return Err(Mistake::new(place, why));
        }
        if self.earlier.contains(&name) {
            return Err(Mistake::new(place, "konfidence.yaml lists this stage twice; remove one of the two entries"));
        }
        if let Some(source) = settings.from.filter(|source| !self.earlier.contains(&source.as_str())) {
            return Err(Mistake::new(
                format!("{place}.from"),
                format!("`from` must name a stage that is listed before this one, and {source} is not such a stage"),
            ));
        }
        let mut target = self.git.target(settings.branch);
        target.pull_request = settings.pull_request || settings.auto_merge;
        target.auto_merge = settings.auto_merge;
        target.timeout = settings.timeout;
        access::validate_texts(&target).map_err(|fault| match fault {
            Fault::Repository(key, why) if key != "branch" || settings.branch.is_none() => {
                Mistake::new(format!("git.{key}"), why)
            }
            fault => Mistake::new(&place, fault),
        })?;

        let flow = target.flow.insert(GitFlow::default());
        flow.source = settings.from.cloned().or(self.earlier.last().map(|last| (*last).into()));
        let merge_approves = self.merge_is_approval && settings.pull_request && !settings.auto_merge;
        flow.require_approval = settings.approval.unwrap_or(flow.source.is_some() && !merge_approves);
        flow.require_running_pod = self.requires_running_pod;
        (flow.soak, flow.watch) = (settings.soak, settings.watch);
        flow.holds_others = settings.holds_others.filter(|holds| !holds);
        self.earlier.push(name);
        Ok(target)
    }
}
