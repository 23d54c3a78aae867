//! Which stage follows which, and the lines that result: each is a stage that takes pushes, with all that follow it (D231 to D235).

use super::{Config, Stage};
use konfidence_sdk_impact::object::ApplicationError;

/// The name of the VectorTemplate to which the vectors of an application are published.
pub const TEMPLATE: &str = "application";
/// The account for a CI job.
pub(crate) const PUSHER: &str = "konfidence-push";
/// The value of `from` for a stage that takes its own pushes.
const PUSH: &str = "push";

/// Returns the name of the VectorTemplate of a stage that takes its own pushes, or with `None` that of the project.
pub fn template_of(stage: Option<&str>) -> String {
    stage.map_or(TEMPLATE.into(), |stage| format!("{TEMPLATE}-{stage}"))
}

/// Returns whether pushes may publish to a VectorTemplate of this name.
pub fn is_template_of_pushes(name: &str) -> bool {
    name.strip_prefix(TEMPLATE).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

impl Stage {
    pub(crate) fn takes_own_pushes(&self) -> bool {
        self.from.as_deref() == Some(PUSH)
    }
}

impl Config {
    /// Returns the stage that the stage `name` follows, or `None` if it takes pushes.
    pub(crate) fn source_of(&self, name: &str) -> Option<&str> {
        let index = self.stages.iter().position(|(other, _)| other == name)?;
        let mut earlier = self.stages[..index].iter().map(|(other, _)| other.as_str());
        match self.stages[index].1.from.as_deref() {
            Some(PUSH) => None,
            Some(source) => earlier.find(|other| *other == source),
            None => earlier.next_back(),
        }
    }

    /// Returns the stage with `from: push` whose vectors reach the stage `name`, or `None` if those of a plain push do.
    pub(crate) fn branch_of<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        let first = std::iter::successors(Some(name), |stage| self.source_of(stage)).last()?;
        self.stage(first).is_ok_and(Stage::takes_own_pushes).then_some(first)
    }

    /// Returns whether the set-up makes a stage wait for an approval: it ends a line of several, or is the last of several.
    pub(crate) fn needs_approval(&self, name: &str) -> bool {
        let has_follower = self.stages.iter().any(|(other, _)| self.source_of(other) == Some(name));
        let is_last = self.stages.len() > 1 && self.stages.last().is_some_and(|(last, _)| last == name);
        is_last || (self.source_of(name).is_some() && !has_follower)
    }

    /// Returns the account and the further users who push the vectors that reach the stage `name`.
    pub(crate) fn pushers_of(&self, name: &str) -> (String, &[String]) {
        match self.branch_of(name).and_then(|first| Some((first, self.stage(first).ok()?))) {
            Some((first, stage)) => (format!("{PUSHER}-{first}"), &stage.pushers),
            None => (PUSHER.into(), &self.pushers),
        }
    }

    /// Returns the [line](Self::line_with) of each stage that takes pushes.
    pub fn lines(&self) -> Vec<Self> {
        let first = self.stages.iter().filter(|(name, _)| self.source_of(name).is_none());
        first.map(|(name, _)| self.narrowed(self.branch_of(name))).collect()
    }

    /// Returns the file as a push sees it whose vector reaches `stage`: with the stages of that vector, and its path in the registry.
    ///
    /// `Pinned::pack` cannot check a line against the stages that it lacks, so call
    /// `check_stages` and `shared_hosts` with all stages first.
    ///
    /// # Errors
    /// If there is no such stage.
    pub fn line_with(&self, stage: &str) -> Result<Self, ApplicationError> {
        self.stage(stage)?;
        Ok(self.narrowed(self.branch_of(stage)))
    }

    /// Returns the [line](Self::line_with) that begins at `stage`, or with `None` that of a plain push.
    ///
    /// # Errors
    /// If that stage takes no pushes, or none is named and the first has `from: push`.
    pub fn line_from(&self, stage: Option<&str>) -> Result<Self, ApplicationError> {
        let Some(name) = stage else {
            let first = self.stages.first().map_or("", |(name, _)| name);
            return match self.branch_of(first) {
                None => Ok(self.narrowed(None)),
                Some(_) => {
                    Err(format!("stage {first} takes its own pushes: name a stage, as in --stage {first}").into())
                }
            };
        };
        match self.source_of(name) {
            None => self.line_with(name),
            Some(source) => Err(format!(
                "stage {name} follows {source}, and takes no push: write `from: push` into it, or release a correction with \
                 --hotfix {name}"
            )
            .into()),
        }
    }

    /// Returns the name of the VectorTemplate of its first stage.
    pub fn template(&self) -> String {
        template_of(self.stages.first().and_then(|(name, _)| self.branch_of(name)))
    }

    fn narrowed(&self, branch: Option<&str>) -> Self {
        let mut line = self.clone();
        line.stages.retain(|(name, _)| self.branch_of(name) == branch);
        line.lacks_stages = line.stages.len() < self.stages.len();
        if let Some(first) = branch {
            line.registry = format!("{}/{first}", self.registry.trim_end_matches('/'));
            line.pushers.clear();
        }
        line
    }

    /// Checks `from` and `pushers`. A stage can only follow an earlier one, so no ring can arise.
    pub(super) fn check_lines(&self) -> Result<(), String> {
        for (index, (name, stage)) in self.stages.iter().enumerate() {
            if stage.takes_own_pushes() && self.stage(PUSH).is_ok() {
                return Err(format!("stages.{name}.from is ambiguous, because a stage is named {PUSH}: rename that"));
            }
            if let Some(source) = stage.from.as_ref().filter(|_| !stage.takes_own_pushes())
                && self.source_of(name).is_none()
            {
                return Err(format!(
                    "stages.{name}.from is {source:?}: write {PUSH}, or a stage that is listed before {name}"
                ));
            }
            if !stage.pushers.is_empty() && !stage.takes_own_pushes() {
                return Err(format!("stages.{name}.pushers needs `from: push`: add that, or move them to `pushers`"));
            }
            if index == 0 && stage.takes_own_pushes() && !self.pushers.is_empty() {
                return Err(format!(
                    "`pushers` could push to no stage, because {name} takes its own pushes: move each to stages.NAME.pushers"
                ));
            }
        }
        Ok(())
    }
}
