//! The wait for the rest of a build, whose images are pushed one after the other (A33).

use std::collections::BTreeSet;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::registry::vector::{Component, Content};

use super::{Decider, Stop};
use crate::checks::{Answer, Question};
use crate::load::Base;
use crate::memory::Drifting;
use crate::push::Desired;
use crate::steps::Work;

/// The wait after a tag has moved, for a template that follows several tags and has no `spec.settle`.
const DEFAULT_SETTLE: SignedDuration = SignedDuration::from_mins(1);
/// Drift is assembled after this many waits at the latest.
const MAX_SETTLES: i32 = 10;

impl Decider<'_> {
    /// Stops until the desired content has been unchanged for the time to settle, and all tags were checked after that.
    pub(super) fn settle(&mut self, desired: &Desired, latest: Option<&Question>) -> Result<(), Stop> {
        if self.new_token().is_some() {
            return Ok(());
        }
        let settle = match self.template.spec.settle {
            Some(settle) => settle.as_signed_duration(),
            None if self.may_be_part_of_build(&desired.content, latest)? => DEFAULT_SETTLE,
            None => SignedDuration::ZERO,
        };
        if settle.is_zero() {
            return Ok(());
        }
        let now = self.now;
        let mut drift = self.memory.drift.unwrap_or(Drifting::new(now));
        let unchanged = drift.content.filter(|(content, _)| *content == desired.digest);
        let since = unchanged.map_or(now, |(_, since)| since.min(now));
        drift.content = Some((desired.digest, since));
        drift.first_seen = drift.first_seen.min(now);
        if self.memory.drift != Some(drift) {
            self.remember(Work::Drift(Some(drift)));
        }
        let end = after(since, settle).min(after(drift.first_seen, settle.saturating_mul(MAX_SETTLES)));
        self.wait_until(end, None)?;
        // Each tag has its own schedule, so an answer may be from before the build pushed that image.
        if drift.rechecked_at.is_none_or(|at| !(end..=now).contains(&at)) {
            self.remember(Work::Recheck(now));
            return Err(Stop::Wait);
        }
        Ok(())
    }

    /// Returns whether a tag has moved since the published vector, and another could follow. An edit of the template is
    /// complete in itself, and a user who asks for a refresh says that the build is.
    fn may_be_part_of_build(&mut self, desired: &Content, latest: Option<&Question>) -> Result<bool, Stop> {
        let is_refreshed = self.memory.drift.is_some_and(|drift| drift.is_refreshed_by_user);
        let Some(latest) = latest else { return Ok(false) };
        if is_refreshed || followed_tags(desired) < 2 {
            return Ok(false);
        }
        let checked = self.using(latest).filter(|it| it.answer.is_some() || it.failing.is_some()).ok_or(Stop::Wait)?;
        let Some(Answer::Vector(published)) = &checked.answer else { return Ok(false) };
        Ok(desired.components.iter().any(|component| self.has_moved(component, &published.content)))
    }

    /// Returns whether `component` has changed in the registry or in the base, rather than in the template.
    fn has_moved(&self, component: &Component, published: &Content) -> bool {
        let Some(old) = published.component(&component.name) else { return false };
        let is_inherited = matches!(&self.snapshot.base, Some(Base::Found(Some(base))) if *base == component.requested);
        let has_changed = old.digest != component.digest || old.version != component.version;
        has_changed && (is_inherited || old.requested == component.requested)
    }
}

/// Returns the number of references without a digest. All components of a base have one reference, that of its vector.
fn followed_tags(content: &Content) -> usize {
    let references: BTreeSet<_> = content.components.iter().map(|component| &component.requested).collect();
    references.iter().filter(|text| text.parse::<Reference>().is_ok_and(|it| it.digest().is_none())).count()
}
