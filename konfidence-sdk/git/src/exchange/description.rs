//! The part of a pull request's description that lists configuration. It has values, so it is never stored (V42, V71).

use super::{Answer, Exchange, is_open};
use crate::Git;
use crate::record::{Pending, Phase};

const START: &str = "<!-- konfidence: configuration -->";
const END: &str = "<!-- konfidence: end of configuration -->";

/// Returns the part with `markdown` in it.
pub(crate) fn section(markdown: &str) -> String {
    format!("{START}\n\n{markdown}\n{END}")
}

/// Replaces that part, and keeps all that people have written around it. `None`: the description has no such part.
fn with_section(description: &str, markdown: &str) -> Option<String> {
    let (before, rest) = description.split_once(START)?;
    let (_, after) = rest.rsplit_once(END)?;
    Some([before, &section(markdown), after].concat())
}

impl Exchange {
    /// Returns the description with which a pull request is opened.
    pub(super) fn first_description(&self, pending: &Pending) -> String {
        let reading = self.last.as_ref().and_then(|last| last.readings.configuration.as_ref());
        reading
            .and_then(|reading| with_section(&pending.description, &reading.markdown()))
            .unwrap_or(pending.description.clone())
    }

    /// Brings the list in an open pull request up to date. The next run repeats a write that has failed.
    pub(super) async fn describe(&self, git: &dyn Git, answer: &mut Answer) {
        let (Some(pending), Some(proposal), Some(reading)) =
            (&self.question.pending, &mut answer.proposal, &answer.readings.configuration)
        else {
            return;
        };
        let markdown = reading.markdown();
        // A merge may have just ended the list, and its pull request should keep what was approved.
        let is_waiting = pending.release.phase == Phase::Proposing
            && is_open(&proposal.request)
            && answer.values != pending.release.values;
        if !is_waiting || !reading.has_keys() || proposal.described.as_ref() == Some(&markdown) {
            return;
        }
        let remote = &self.question.remote;
        let Ok(stored) = git.description(remote, proposal.request.number).await else { return };
        let changed = with_section(&stored, &markdown).filter(|changed| *changed != stored);
        if let Some(changed) = changed
            && git.set_description(remote, proposal.request.number, &changed).await.is_err()
        {
            return;
        }
        proposal.described = Some(markdown);
    }
}
