//! Whether a commit is an ancestor of the head, when it is not among the first parents (V45).
//!
//! `git pull` in an older clone makes the branch's head the second parent of a merge, which must not look like a force-push.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk::git::GitError;

use super::history::{MAX_BYTES, MAX_CLONE};
use super::{FETCH, Mirror};

/// Number of generations of commits that are fetched first. Most merges are found among them.
const FIRST_DEPTH: usize = 50;

/// A commit at which the way to an ancestor follows another parent than the first.
pub(super) struct Merge {
    pub(super) commit: String,
    pub(super) parent: String,
}

/// How a head leads to an older commit.
pub(super) enum Way {
    /// Through these merges, the newest first.
    Through(Vec<Merge>),
    /// The commit is no ancestor.
    None,
    /// It is none as far back as the limits allow.
    Unknown,
}

/// The commits of one head down to some depth. All stages on the branch ask about the same head.
#[derive(Default)]
pub(super) struct Graph {
    head: String,
    depth: usize,
    /// Each commit with its parents, and each after those.
    commits: Vec<(String, Vec<String>)>,
    /// Whether it has all ancestors of the head.
    is_whole: bool,
}

impl Graph {
    fn way_to(&self, ancestor: &str) -> Way {
        // By commit, the first of its parents that leads to the ancestor.
        let mut next = BTreeMap::<&str, (usize, &str)>::new();
        for (commit, parents) in &self.commits {
            let leading = parents.iter().enumerate().find(|(_, it)| *it == ancestor || next.contains_key(it.as_str()));
            next.extend(leading.map(|(position, parent)| (commit.as_str(), (position, parent.as_str()))));
        }
        if !next.contains_key(&*self.head) {
            return if self.is_whole { Way::None } else { Way::Unknown };
        }
        let path =
            std::iter::successors(next.get_key_value(&*self.head), |(_, (_, parent))| next.get_key_value(parent));
        let merges = path.filter(|(_, (position, _))| *position > 0);
        Way::Through(
            merges.map(|(commit, (_, parent))| Merge { commit: (*commit).into(), parent: (*parent).into() }).collect(),
        )
    }
}

impl Mirror {
    /// Looks for `ancestor` among at most `max_depth` generations of commits before `head`.
    pub(super) async fn way_to(&mut self, head: &str, ancestor: &str, max_depth: usize) -> Result<Way, GitError> {
        for depth in [FIRST_DEPTH, max_depth] {
            if self.graph.head != head || (self.graph.depth < depth && !self.graph.is_whole) {
                self.graph = self.read_graph(head, depth).await?;
            }
            match self.graph.way_to(ancestor) {
                Way::Unknown => {}
                known => return Ok(known),
            }
        }
        Ok(Way::Unknown)
    }

    async fn read_graph(&mut self, head: &str, depth: usize) -> Result<Graph, GitError> {
        if self.size() < MAX_CLONE {
            self.deepened.clear();
            self.git(&[&FETCH[..], &[&format!("--depth={depth}"), head]].concat(), "").await?;
        }
        let listed = self.git_up_to(MAX_BYTES, &["rev-list", "--parents", "--topo-order", head], "").await?;
        let text = String::from_utf8_lossy(&listed);
        let lines = text.lines().rev().filter_map(|line| {
            let mut ids = line.split(' ').map(str::to_owned);
            Some((ids.next()?, ids.collect::<Vec<_>>()))
        });
        let commits: Vec<_> = lines.collect();
        // At the edge of a shallow clone, git shows a commit without its parents.
        let mut is_whole = listed.len() < MAX_BYTES;
        let roots: BTreeSet<_> = commits.iter().filter(|(_, parents)| parents.is_empty()).map(|(id, _)| id).collect();
        for root in roots {
            is_whole = is_whole && self.is_first_commit(root).await?;
        }
        Ok(Graph { head: head.into(), depth, commits, is_whole })
    }

    /// Returns whether `commit` has no parent in the repository itself.
    pub(super) async fn is_first_commit(&mut self, commit: &str) -> Result<bool, GitError> {
        let object = self.git_up_to(MAX_BYTES, &["cat-file", "commit", commit], "").await?;
        Ok(!object.split(|byte| *byte == b'\n').nth(1).is_some_and(|line| line.starts_with(b"parent ")))
    }
}
