//! The configuration that an app's source has changed with its newer versions. It is shown, and never copied (V70 to V73).
//!
//! | module | answers |
//! |---|---|
//! | `files` | which files are compared |
//! | `keys` | which keys a file has |
//! | `changes` | which of those the next stage lacks |
//! | `lacking` | which it lacks over the whole history, whether or not a version waits |
//! | `moves` | which versions the source takes from a new repository |
//! | `secrets` | which values are shown where |
//! | `text` | what an approver reads |
//!
//! This module reads git for them. The Stage stores the keys; values exist only in memory, in a checkout and in the pull request.

mod changes;
mod files;
mod keys;
pub(crate) mod lacking;
mod moves;
mod secrets;
#[cfg(test)]
mod tests;
pub(crate) mod text;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use konfidence_sdk_core::marks::configuration::{Comparison, id};
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::release::versions::Versions;

use self::changes::Timeline;
use self::files::Pairs;
use crate::exchange::Branch;
use crate::{Files, Git, GitError, HistoryRequest, fields};

/// Maximum number of an app's files in one stage that are compared.
const MAX_FILES: usize = 100;
/// Maximum number of keys that are stored and shown. The others are counted.
const MAX_KEYS: usize = 25;
/// Number of the source's newest versions for which a list counts. Five are on offer.
const MAX_COVERED: usize = 8;

/// The values of one key: the source's old one, its new one, and the target's. `None`: that file lacks the key.
pub(crate) type Values = [Option<String>; 3];

/// Commits with the texts of some files, oldest first.
type Revisions = Vec<(String, Files)>;

/// An app in two stages.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Sides {
    pub(crate) app: String,
    pub(crate) source: Branch,
    pub(crate) target: Branch,
    /// Whether it is an app. Of a project with `components`, only the repositories are compared.
    pub(crate) compares_keys: bool,
    /// The names of all stages of the project.
    pub(crate) stages: Vec<String>,
    pub(crate) stage_specific: Vec<String>,
    /// Whether the source has `approveConfiguration`, so that it gets a version's keys before it gets the version.
    pub(crate) source_takes_keys_first: bool,
}

/// The result of one comparison.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Reading {
    sides: Arc<Sides>,
    /// The heads of the source and of the target. `None`: a read has failed, and is repeated.
    heads: Option<[String; 2]>,
    /// A hash of the compared files, so that a commit for another app costs no walk through the history.
    fingerprint: u64,
    /// `None`: both stages have the same versions.
    pub(crate) comparison: Option<Comparison>,
    /// The values of each of its keys, as far as a pull request may show them.
    pub(crate) values: Vec<Values>,
}

impl Reading {
    /// Returns whether git has not answered one of its reads.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.heads.is_none()
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.sides.compares_keys
    }
}

fn versions(stage: &Branch, files: &Files) -> Versions {
    Versions::from_iter(fields::versions_in(&stage.fields, files))
}

async fn history(git: &dyn Git, stage: &Branch, head: &str, paths: Vec<String>) -> Result<Revisions, GitError> {
    let history =
        git.history(&stage.remote, &HistoryRequest { head: head.into(), paths, ..HistoryRequest::default() }).await?;
    let revisions = history.map(|history| history.revisions).filter(|revisions| !revisions.is_empty());
    revisions.ok_or_else(|| GitError::Refused("Konfidence found no git history for the files of the app".into()))
}

impl Sides {
    fn has_one_branch(&self) -> bool {
        self.source.remote == self.target.remote
    }

    /// Compares the stages at the `heads` of the source and the target. A failure becomes the gap of the result.
    pub(crate) async fn read(
        self: &Arc<Self>,
        git: &dyn Git,
        heads: Result<[String; 2], GitError>,
        last: Option<&Reading>,
    ) -> Reading {
        let last = last.filter(|last| last.sides == *self && last.heads.is_some());
        if let Some(last) = last.filter(|last| last.heads.as_ref() == heads.as_ref().ok()) {
            return last.clone();
        }
        let mut reading =
            Reading { sides: self.clone(), heads: None, fingerprint: 0, comparison: None, values: Vec::new() };
        let result = match &heads {
            Ok(heads) => self.fill(git, heads, last, &mut reading).await,
            Err(why) => Err(why.clone()),
        };
        if !matches!(result, Err(GitError::Unavailable(_) | GitError::DiskFull(_))) {
            reading.heads = heads.ok();
        }
        if !self.compares_keys {
            reading.comparison.take_if(|comparison| comparison.moves.is_empty());
        } else if let Err(why) = result {
            let gap = Some(format!("{:.200}", why.to_string()));
            reading.comparison =
                Some(Comparison { source: self.source.stage.clone(), gap, ..reading.comparison.unwrap_or_default() });
        }
        reading
    }

    async fn fill(
        &self,
        git: &dyn Git,
        heads: &[String; 2],
        last: Option<&Reading>,
        reading: &mut Reading,
    ) -> Result<(), GitError> {
        let Self { source, target, .. } = self;
        let [source_head, target_head] = heads;
        let newest = versions(source, &git.read(&source.remote, source_head, &fields::files(&source.fields)).await?);
        let present = versions(target, &git.read(&target.remote, target_head, &fields::files(&target.fields)).await?);
        if newest == present {
            return Ok(());
        }
        let comparison = reading.comparison.insert(Comparison {
            source: source.stage.clone(),
            replaces: id(&present),
            covers: Vec::from_iter(self.compares_keys.then(|| id(&newest))),
            ..Comparison::default()
        });
        let pairs = if self.compares_keys { self.pairs(git, heads, comparison).await? } else { Pairs::new() };
        let [source_paths, target_paths] = self.paths(&pairs);
        let mut hasher = DefaultHasher::new();
        // A file that is no text cannot be read here, although the history has it. The head then stands for it.
        git.read(&source.remote, source_head, &source_paths).await.map_err(|_| source_head).hash(&mut hasher);
        git.read(&target.remote, target_head, &target_paths).await.map_err(|_| target_head).hash(&mut hasher);
        if let Some(last) = last.filter(|last| last.fingerprint == hasher.finish()) {
            reading.clone_from(last);
            return Ok(());
        }
        reading.values = if self.has_one_branch() {
            let both = history(git, source, source_head, [source_paths, target_paths].concat()).await?;
            self.compare(&pairs, &both, &both, comparison)
        } else {
            let of_source = history(git, source, source_head, source_paths).await?;
            self.compare(&pairs, &of_source, &history(git, target, target_head, target_paths).await?, comparison)
        };
        reading.fingerprint = hasher.finish();
        Ok(())
    }

    /// Returns all files that are read of the source, and of the target.
    fn paths(&self, pairs: &Pairs) -> [Vec<String>; 2] {
        [
            [fields::files(&self.source.fields), pairs.keys().cloned().collect()].concat(),
            [fields::files(&self.target.fields), pairs.values().cloned().collect()].concat(),
        ]
    }

    /// Returns the files to compare. If those are too many, `comparison` gets a gap.
    async fn pairs(
        &self,
        git: &dyn Git,
        [source_head, target_head]: &[String; 2],
        comparison: &mut Comparison,
    ) -> Result<Pairs, GitError> {
        let mut pairs = Pairs::new();
        for (source_folder, target_folder) in self.folders() {
            let source = (&*source_folder, &*self.source.stage);
            let target = (&*target_folder, &*self.target.stage);
            // A file that the source has deleted is found by the target's.
            for file in git.list(&self.target.remote, target_head, &target_folder).await?.into_keys() {
                pairs.extend(self.counterpart(&file, target, source).map(|own| (own, file)));
            }
            for file in git.list(&self.source.remote, source_head, &source_folder).await?.into_keys() {
                pairs.extend(self.counterpart(&file, source, target).map(|other| (file, other)));
            }
        }
        pairs.extend(self.pairs_of_fields());
        if pairs.len() > MAX_FILES {
            comparison.gap = Some(format!(
                "the app has more than {MAX_FILES} files, so Konfidence \
                 compared only the files that contain its versions"
            ));
            pairs = self.pairs_of_fields();
        }
        Ok(pairs)
    }

    /// Fills `comparison` from the histories of both stages, and returns the values of its keys.
    fn compare(
        &self,
        pairs: &Pairs,
        source: &Revisions,
        target: &Revisions,
        comparison: &mut Comparison,
    ) -> Vec<Values> {
        comparison.moves = self.moves(source, target);
        if !self.compares_keys {
            return Vec::new();
        }
        let mut start = self.start(source, target, comparison);
        if self.source_takes_keys_first {
            let old = versions(&self.source, &source[start].1);
            let is_since_release = |(_, files): &&(String, Files)| {
                versions(&self.source, files) == old
                    && (!self.has_one_branch() || id(&versions(&self.target, files)) == comparison.replaces)
            };
            start -= source[..start].iter().rev().take_while(is_since_release).count();
        }
        let newest = &source[source.len() - 1].0;
        let timeline = if self.has_one_branch() {
            Timeline::of_one_branch(&source[start..])
        } else {
            let earlier =
                target.iter().rposition(|(_, files)| id(&versions(&self.target, files)) != comparison.replaces);
            let since_release = &target[earlier.map_or(0, |earlier| earlier + 1).min(target.len() - 1)..];
            Timeline::of_two_branches(&source[start..], since_release)
        };
        let mut lacking = self.lacking(pairs, &timeline);
        let named: Vec<_> = lacking.iter().map(|(key, _)| (&key.files, &key.key, key.change)).collect();
        comparison.digest = fnv(&serde_json::json!(named).to_string(), 8);
        comparison.total = lacking.len();
        if !lacking.is_empty() {
            comparison.commits = Some([&source[start].0, newest, &target[target.len() - 1].0].map(String::clone));
        }
        lacking.truncate(MAX_KEYS);
        for (key, _) in &mut lacking {
            key.key = format!("{:.250}", key.key);
        }
        let (keys, values) = lacking.into_iter().unzip();
        comparison.keys = keys;
        values
    }

    /// Returns the source's last revision with the target's versions, and notes the versions that have followed it.
    fn start(&self, source: &Revisions, target: &Revisions, comparison: &mut Comparison) -> usize {
        let mut seen = Vec::<(String, usize)>::new();
        for (position, (_, files)) in source.iter().enumerate().rev() {
            let own = id(&versions(&self.source, files));
            if own == comparison.replaces {
                return position;
            }
            if comparison.covers.len() < MAX_COVERED && !comparison.covers.contains(&own) {
                comparison.covers.push(own.clone());
            }
            seen.push((own, position));
        }
        // After a hotfix, the last versions that both stages have had take their place.
        let earlier = target.iter().rev().map(|(_, files)| versions(&self.target, files));
        let mut earlier = earlier.filter(|versions| *versions != Versions::default()).map(|versions| id(&versions));
        if let Some((_, position)) = earlier.find_map(|earlier| seen.iter().find(|(own, _)| *own == earlier)) {
            return *position;
        }
        comparison.gap = Some(format!(
            "the recent git history of {source} has no version in common with {target}, so the comparison \
             covers only the configuration changes since the previous version of {source}",
            source = self.source.stage,
            target = self.target.stage
        ));
        let absent = id(&Versions::default());
        let before = seen.iter().find(|(own, _)| *own != seen[0].0);
        before.map_or(0, |(own, position)| position + usize::from(*own == absent))
    }
}
