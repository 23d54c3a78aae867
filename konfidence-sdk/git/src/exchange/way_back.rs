//! Which refusals of a stage's files also hold for a revert or a rollback (V138).

use std::slice;

use konfidence_types::git::GitField;

use super::Exchange;
use crate::fault::Fault;
use crate::fields::pins::{self, Pin};
use crate::fields::{self, Values};
use crate::record::Phase;
use crate::{Files, Git, HistoryRequest};

/// A revert or a rollback that has yet to run.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct WayBack {
    pub(crate) values: Values,
    /// The values that it takes back.
    pub(crate) left: Values,
}

impl Exchange {
    /// Refuses files in which a commit would change more or less than it should. `present` are their values.
    pub(super) async fn check_files(
        &self,
        git: &dyn Git,
        commit: &str,
        files: &Files,
        present: &Values,
    ) -> Result<(), Fault> {
        let all = &self.question.target.fields;
        let pending = self.question.pending.as_ref().map(|pending| &pending.release);
        let pending = pending.filter(|it| it.goes_back && matches!(it.phase, Phase::Pushing | Phase::Proposing));
        let way_back = self.question.way_back.as_ref().map(|it| (&it.values, &it.left));
        let Some((values, left)) = pending.map(|it| (&it.values, &it.replaced)).or(way_back) else {
            pins::refuse(all, files)?;
            return self.own_keys.check(all, files);
        };
        let written = fields::differing(all, present, values);
        for field in &written {
            self.own_keys.check(slice::from_ref(*field), files)?;
        }
        // A person may have put the earlier version back, and left its successor's pin.
        let replaced = fields::differing(all, left, values);
        for field in all.iter().filter(|field| written.contains(field) || replaced.contains(field)) {
            let version = &values[&fields::key(field)];
            for (pin, refusal) in pins::of(all, field, files)? {
                if !self.is_pin_of(git, (commit, files), field, &pin, version).await? {
                    return Err(pins::refuse_way_back(&pin, refusal, version));
                }
            }
        }
        Ok(())
    }

    /// Returns whether `pin` is known to select this `version` of `field`.
    async fn is_pin_of(
        &self,
        git: &dyn Git,
        (commit, files): (&str, &Files),
        field: &GitField,
        pin: &Pin,
        version: &str,
    ) -> Result<bool, Fault> {
        let (remote, all) = (&self.question.remote, &self.question.target.fields);
        Ok(match pin {
            Pin::Lock { file, chart } => pins::is_locked_at(&files[file], chart, version),
            Pin::Vendored { folder, chart } => {
                let copies: Vec<_> = pins::copies(files, folder, chart).collect();
                if copies != [chart.as_str()] {
                    return Ok(copies == [format!("{chart}-{version}.tgz")]);
                }
                let unpacked = git.read(remote, commit, &[format!("{folder}/{chart}/Chart.yaml")]).await?;
                unpacked.values().any(|text| pins::is_chart_at(text, version))
            }
            Pin::Digests(digests) => {
                let paths = vec![field.file.clone()];
                let request = HistoryRequest { head: commit.into(), since: None, paths, is_deep: false };
                let history = git.history(remote, &request).await?.unwrap_or_default();
                pins::had_digests(all, field, (version, digests), &history.revisions)
            }
        })
    }
}
