//! A host's rules about addresses, messages and names, held against the commits that a stage would get (V121).

use konfidence_types::git::GitTarget;
use regex::Regex;

use super::host::HostFinding::{self, Broken, NotChecked, Warning};
use crate::branches::{self, Purpose};
use crate::decide::message;
use crate::exchange::AUTHOR;

/// A rule by which a host rejects a push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushRule {
    /// Its name on the host, with an article.
    pub name: String,
    /// Where it applies.
    pub scope: PushScope,
    /// What it looks at.
    pub subject: PushSubject,
    /// A regular expression that has to be found in the subject.
    pub pattern: String,
    /// Whether it must not be found instead.
    pub is_negated: bool,
}

/// The branches on which a [`PushRule`] applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushScope {
    /// The stage's branch.
    Branch,
    /// Those that Konfidence creates for its pull requests.
    PullRequestBranches,
    /// Both.
    AllBranches,
}

/// What a [`PushRule`] looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushSubject {
    /// The email address of a commit's author or committer.
    Address,
    /// That address has to belong to an account of the host. There is no pattern.
    Account,
    /// A commit's message.
    Message,
    /// The name of the branch that is pushed.
    Branch,
    /// No such branch may be created. There is no pattern.
    NewBranch,
    /// The path of each changed file.
    File,
}

impl PushRule {
    /// Returns a name like those of our pull requests' branches.
    pub fn sample_branch() -> String {
        sample_branch(Purpose::Release)
    }

    /// Returns what speaks against the commits of a stage, if anything does.
    pub(super) fn finding(&self, stage: &str, target: &GitTarget) -> Option<HostFinding> {
        let name = &self.name;
        if self.scope == PushScope::PullRequestBranches && !target.pull_request {
            return None;
        }
        let (texts, remedy) = match self.subject {
            PushSubject::Account => return Some(self.of_account(target)),
            PushSubject::NewBranch => {
                return Some(Broken(format!(
                    "{name} forbids the branches of Konfidence's pull requests; exclude `konfidence/*` from it on the git host"
                )));
            }
            PushSubject::Address => (vec![address_of(target).into()], "set `git.author` to an address that it allows"),
            PushSubject::Message => (message::samples(stage, target), "set `git.message` to a text that it allows"),
            PushSubject::Branch if target.pull_request && self.scope != PushScope::Branch => {
                let names = [Purpose::Release, Purpose::Revert, Purpose::Rollback].map(sample_branch);
                (names.into(), "allow names that begin with `konfidence/` on the git host")
            }
            PushSubject::Branch => (vec![target.branch.clone()], "allow that name on the git host"),
            PushSubject::File => {
                (target.fields.iter().map(|field| field.file.clone()).collect(), "allow that file on the git host")
            }
        };
        let Ok(pattern) = Regex::new(&self.pattern) else {
            return Some(NotChecked(format!("whether Konfidence's commits fit {name}, whose pattern it cannot read")));
        };
        let rejected = texts.iter().find(|text| pattern.is_match(text) == self.is_negated)?;
        let demand = if self.is_negated { "must not match" } else { "has to match" };
        let text = format!(
            "{name} rejects Konfidence's commits, because {:?} {demand} `{}`; {remedy}",
            rejected.lines().next().unwrap_or_default(),
            self.pattern
        );
        // A squashed commit has the host's own author and message.
        let depends_on_merge = self.scope == PushScope::Branch && target.pull_request;
        Some(if depends_on_merge { Warning(format!("unless the merge rewrites them, {text}")) } else { Broken(text) })
    }

    fn of_account(&self, target: &GitTarget) -> HostFinding {
        let (name, address) = (&self.name, address_of(target));
        if target.author.is_some() {
            return NotChecked(format!("whether {address} is a verified address of the token's account, for {name}"));
        }
        Broken(format!(
            "{name} rejects Konfidence's commits, because no account has {address}; set `git.author` to a verified \
             address of the token's account"
        ))
    }
}

fn sample_branch(purpose: Purpose) -> String {
    branches::name("4f2a9c1d7e", "b83d05e6", purpose, "c71e48a2")
}

fn address_of(target: &GitTarget) -> &str {
    let author = target.author.as_deref().unwrap_or(AUTHOR);
    author.rsplit('<').next().unwrap_or_default().trim_end_matches('>')
}
