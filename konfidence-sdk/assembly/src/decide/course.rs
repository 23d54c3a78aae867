//! From drift to a published vector: reserve, push, publish (A25 to A27, A34).

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::{after, trusted};
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::kernel::retried::JobAttempt;
use konfidence_sdk_core::kernel::{Step, Write};
use konfidence_sdk_core::release::vector_version::Version;
use konfidence_sdk_core::store::ObjectRef;
use konfidence_types::{VectorTemplateReason as Reason, VectorTemplateSpec, annotation};
use kube::core::ResourceExt;

use super::drift::{Compared, Drift};
use super::{Decider, Stop};
use crate::checks::Question;
use crate::fault::{Failing, Fault};
use crate::memory::Push;
use crate::push::{Desired, Order, Pushed};
use crate::record::{Record, Reservation};
use crate::steps::{STYLE, Work};
use crate::{Action, Effect, Template};

/// Number of consecutive collisions that is reported (A26).
const MAX_COLLISIONS: u32 = 3;
/// Minimum time between two reports of a copy. It grows to a tenth of the time that the copy has taken.
const PROGRESS: SignedDuration = SignedDuration::from_secs(5);

impl Decider<'_> {
    /// Publishes a push that has succeeded, or drops one that the template no longer wants. Returns whether it did.
    ///
    /// A push goes on when a tag moves meanwhile; otherwise frequent changes could keep a slow push from ever ending
    /// (A111).
    pub(super) fn end_push(&mut self) -> bool {
        let (Some(Push { order, .. }), Some(attempt)) = (&self.memory.push, &self.snapshot.push) else { return false };
        let (spec, before) = (&self.template.spec, &order.template.spec);
        let unsuspended = |spec: &VectorTemplateSpec| VectorTemplateSpec { suspend: None, ..spec.clone() };
        let is_under_way = matches!(attempt.result, None | Some(Ok(Pushed::Stored { .. })));
        let is_wanted = self.record.open(self.template) == Some(&order.reservation)
            && (spec == before || unsuspended(spec) == unsuspended(before))
            && (is_under_way || spec.suspend != Some(true));
        match &attempt.result {
            _ if !is_wanted => self.remember(Work::Abandon),
            Some(Ok(Pushed::Stored { held, was_there })) => self.publish(order, held, *was_there),
            _ => return false,
        }
        true
    }

    /// Takes the next step towards publishing `desired`.
    pub(super) fn converge(&mut self, desired: Desired, latest: Option<&Question>) -> Result<(), Stop> {
        if self.snapshot.push.as_ref().is_some_and(JobAttempt::is_running) {
            self.report_progress();
            return Err(Stop::Wait);
        }
        if let Some(reserved) = self.record.open(self.template).filter(|reserved| desired.is(reserved)).cloned() {
            return self.resume(reserved, desired, latest);
        }
        match self.compare(&desired, latest)? {
            Compared::Current(question, held) => {
                if self.memory.drift.is_some() {
                    self.remember(Work::Drift(None));
                }
                if let Some(key) = &desired.keys.cosign {
                    let signed = Question::signed(&desired.keys.keyring, question.reference(), held, key);
                    if self.using(&signed).is_none() {
                        self.require_fresh_keys()?;
                    }
                    self.answer(&signed)?;
                }
                self.report_current(question.reference(), held);
            }
            Compared::Drift(drift) => {
                self.settle(&desired, latest)?;
                let version = self.next_version(&desired)?;
                self.reserve(&desired, version, drift, false);
            }
        }
        Ok(())
    }

    /// Emits the progress of a long copy. It is an event, since a status would cost writes (C3).
    fn report_progress(&mut self) {
        let Some(push) = self.memory.push.as_ref().filter(|push| push.order.vector.component().is_some()) else {
            return;
        };
        let due = after(push.reported_at, (push.reported_at.duration_since(push.order.started) / 10).max(PROGRESS));
        if due > self.now {
            return self.plan.wake_at(due);
        }
        let mut step = Step::effect(Action::Remember, Effect(Work::Reported(self.now)));
        if let Some(progress) = &self.snapshot.progress {
            let note = format!("copied {progress}");
            step =
                step.event(STYLE.event(ObjectRef::of(&**self.template), Severity::Normal, "CopyingComponents", note));
        }
        self.plan.push(step);
    }

    pub(super) fn wait_until(&mut self, time: Timestamp, fault: Option<Fault>) -> Result<(), Stop> {
        if time <= self.now {
            return Ok(());
        }
        self.plan.wake_at(time);
        Err(fault.map_or(Stop::Wait, Stop::Fault))
    }

    fn reserve(&mut self, desired: &Desired, version: Version, drift: Drift, is_after_collision: bool) {
        let target = self.template.spec.upload_target.clone();
        let record = Record {
            published: drift.published,
            reserved: Some(Reservation { content: desired.digest, sign: desired.sign.clone(), target, version }),
            token: self.new_token().map(str::to_owned).or_else(|| self.record.token.clone()),
        };
        let write = Write::edit::<Template>(self.template, |template| {
            template.annotations_mut().insert(annotation::ASSEMBLY.to_owned(), record.encode());
        });
        let is_ahead = trusted(version.time(), self.now).is_none();
        let behind = (is_ahead && !self.memory.has_warned_of_clock).then(|| {
            ("ClockBehind", format!("version {version} is ahead of the controller's clock, since an earlier one is"))
        });
        let mut step = Step::write(Action::Reserve { version: version.time(), is_after_collision, is_ahead }, write);
        for (reason, note) in drift.damage.into_iter().chain(behind) {
            step = step.event(STYLE.event(ObjectRef::of(&**self.template), Severity::Warning, reason, note));
        }
        self.plan.push(step);
    }

    /// Pushes the reserved vector, or reacts to the last attempt.
    fn resume(&mut self, reserved: Reservation, desired: Desired, latest: Option<&Question>) -> Result<(), Stop> {
        let mut failing = None;
        if let (Some(push), Some(attempt)) = (&self.memory.push, &self.snapshot.push) {
            let (now, started) = (self.now, push.order.started);
            let again =
                |wait: SignedDuration| if push.is_hurried || started > now { now } else { after(started, wait) };
            // A push that runs or has succeeded does not come here, so one without a fault has collided.
            let Some(Err(fault)) = &attempt.result else {
                if self.memory.collisions + 1 >= MAX_COLLISIONS {
                    let message =
                        format!("{} refused tag (the version is taken, again and again)", desired.target.host());
                    self.wait_until(again(self.interval), Some(Fault::new(Reason::VectorCreationFailed, message)))?;
                }
                let drift = Drift { published: self.record.published.clone(), damage: None };
                self.reserve(&desired, Version::next(now, self.record.floor(self.template)), drift, true);
                return Ok(());
            };
            let last = Failing::after(push.order.failing.as_ref(), fault.clone());
            self.wait_until(again(last.delay(self.interval)), last.confirmed.clone())?;
            // The attempt may have taken longer than the delay. Its failure is reported all the same.
            if let Some(fault) = &last.confirmed {
                self.report_fault(fault);
            }
            failing = Some(last);
        }
        if failing.is_some() || desired.keys.signs() {
            self.require_fresh_keys()?;
        }
        // `changes` needs the previous vector. One in another repository is not waited for.
        if let Some(latest) = latest.filter(|latest| latest.reference().repository() == desired.target.repository()) {
            self.using(latest).filter(|it| it.answer.is_some() || it.failing.is_some()).ok_or(Stop::Wait)?;
        }
        let order = Order {
            key: self.key.clone(),
            template: Arc::clone(self.template),
            vector: desired.reference(reserved.version)?,
            reservation: reserved,
            desired,
            failing,
            started: self.now,
        };
        self.plan.steps.insert(0, Step::effect(Action::Push, Effect(Work::Push(Arc::new(order)))));
        Ok(())
    }
}
