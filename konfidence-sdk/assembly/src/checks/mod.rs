//! The checks that templates share: one entry for each question, with its answer and its users (A14, A48).
//!
//! Nothing here has a timer. Of the templates that use a check, the one with the shortest interval *leads* it: its
//! decision wakes up when the check is due. The others are woken only when the result changes (C5).

mod answer;
mod question;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::{SignedDuration, Timestamp};

pub(super) use self::question::{Answer, Held, Question};
use super::fault::{Failing, Fault};
use super::{Hint, Ports, TemplateKey};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::{Background, Job};
use konfidence_sdk_core::registry::{Digest, Repository};

/// Minimum time between two checks that hints ask for (A51).
const HINTED: SignedDuration = SignedDuration::from_millis(250);
/// The pauses before a check is repeated that has not found what a hint announced (A51). `distribution` sends its
/// notification before it moves the tag, which usually follows within milliseconds.
const REPEATS: [SignedDuration; 4] =
    [SignedDuration::from_millis(30), HINTED, SignedDuration::from_secs(1), SignedDuration::from_secs(10)];

pub(super) struct Checks {
    ports: Ports,
    background: Background<TemplateKey>,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    entries: BTreeMap<Repository, BTreeMap<Digest, Entry>>,
    /// Number of checks that have ended.
    serial: u64,
}

struct Entry {
    question: Question,
    /// With their intervals, so that the first leads.
    users: BTreeSet<(SignedDuration, TemplateKey)>,
    /// The last success, also while later attempts fail.
    answer: Option<Answer>,
    failing: Option<Failing>,
    /// The serial of the last attempt's end.
    serial: u64,
    started: Option<Timestamp>,
    job: Option<Job<()>>,
    is_hinted: bool,
    /// Number of hints with a repository for which no change has been seen.
    unconfirmed: u32,
    /// Number of attempts since the last of them.
    attempts: usize,
    /// Users that asked for a refresh, and decide nothing until the next attempt has ended.
    await_next: BTreeSet<TemplateKey>,
    /// Those that wait for the running attempt.
    await_running: BTreeSet<TemplateKey>,
}

/// One check as a template sees it.
#[derive(Clone, Debug, Default)]
pub(super) struct Checked {
    /// The last success, which may be outdated.
    pub(super) answer: Option<Answer>,
    pub(super) failing: Option<Failing>,
    pub(super) serial: u64,
    /// Whether the template waits for an attempt that it asked for.
    pub(super) is_awaited: bool,
    pub(super) is_leader: bool,
    pub(super) schedule: Schedule,
}

/// When the next attempt of a check begins.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Schedule {
    started: Option<Timestamp>,
    /// From `started` to the next attempt. `None`: there is none, or the end of the running one decides.
    period: Option<SignedDuration>,
}

impl Schedule {
    pub(super) fn due(self, now: Timestamp) -> Option<Timestamp> {
        let Some(started) = self.started else { return Some(now) };
        // A clock that was set back must not stop the checks.
        self.period.map(|period| if started > now { now } else { after(started, period) })
    }
}

impl Entry {
    fn schedule(&self) -> Schedule {
        let interval = self.users.first().map_or(SignedDuration::from_mins(1), |(interval, _)| *interval);
        let period = match (&self.job, &self.failing) {
            (Some(job), _) => Some(interval).filter(|_| !job.is_running()),
            (None, Some(failing)) if failing.confirmed.is_none() => Some(failing.delay(interval)),
            (None, _) if self.is_hinted => Some(HINTED),
            (None, Some(failing)) => Some(failing.delay(interval)),
            (None, None) => self.question.period(interval).map(|period| self.spread(period)),
        };
        let is_waiting = self.job.is_none() && self.unconfirmed > 0 && !self.is_hinted;
        let repeat = REPEATS.get(self.attempts.wrapping_sub(1)).copied().filter(|_| is_waiting);
        let pause = self.failing.as_ref().map(Failing::pause).unwrap_or_default();
        Schedule { started: self.started, period: period.into_iter().chain(repeat.map(|it| it.max(pause))).min() }
    }

    /// Returns `period` ± 10 %, so that checks that began together drift apart.
    fn spread(&self, period: SignedDuration) -> SignedDuration {
        let started = self.started.unwrap_or_default().as_millisecond().to_le_bytes();
        let random = Digest::of([self.question.id().as_bytes().as_slice(), &started].concat()).as_bytes()[0];
        period / 2550 * (2295 + 2 * i32::from(random))
    }

    fn leader(&self) -> Option<TemplateKey> {
        self.users.first().map(|(_, key)| key.clone())
    }

    fn is_awaited_by(&self, key: &TemplateKey) -> bool {
        self.await_next.contains(key) || self.await_running.contains(key)
    }
}

impl Table {
    fn get(&mut self, question: &Question) -> Option<&mut Entry> {
        self.entries.get_mut(question.repository())?.get_mut(&question.id())
    }

    fn get_or_add(&mut self, question: &Question) -> &mut Entry {
        self.entries.entry(question.repository().clone()).or_default().entry(question.id()).or_insert_with(|| Entry {
            question: question.clone(),
            users: BTreeSet::new(),
            answer: None,
            failing: None,
            serial: 0,
            started: None,
            job: None,
            is_hinted: false,
            unconfirmed: 0,
            attempts: 0,
            await_next: BTreeSet::new(),
            await_running: BTreeSet::new(),
        })
    }
}

impl Checks {
    pub(super) fn new(ports: Ports, background: Background<TemplateKey>) -> Self {
        Self { ports, background, table: Mutex::default() }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the state of the checks of one template, and the number of checks that have ended.
    pub(super) fn seen_by<'a>(
        &self,
        key: &TemplateKey,
        questions: impl Iterator<Item = &'a Question>,
    ) -> (BTreeMap<Question, Checked>, u64) {
        let mut table = self.table();
        let seen = questions.filter_map(|question| {
            let entry = table.get(question)?;
            let checked = Checked {
                answer: entry.answer.clone(),
                failing: entry.failing.clone(),
                serial: entry.serial,
                is_awaited: entry.is_awaited_by(key),
                is_leader: entry.users.first().is_some_and(|(_, leader)| leader == key),
                schedule: entry.schedule(),
            };
            Some((question.clone(), checked))
        });
        (seen.collect(), table.serial)
    }

    pub(super) fn hint(&self, hint: &Hint) {
        let mut table = self.table();
        let repositories: BTreeSet<_> = match &hint.tags {
            Some(tags) => tags.iter().map(|(repository, _)| repository.clone()).collect(),
            None => table.entries.keys().filter(|repository| repository.host() == hint.host).cloned().collect(),
        };
        for repository in &repositories {
            for entry in table.entries.get_mut(repository).into_iter().flat_map(BTreeMap::values_mut) {
                // What failed may have waited for this push, such as a signature, which has a tag of its own or none.
                if entry.failing.is_none() && !entry.question.is_named_by(hint) {
                    continue;
                }
                // Our own pushes are announced too, and their answers are known.
                if hint.tags.is_some() && (entry.failing.is_some() || entry.question.is_about_component()) {
                    (entry.unconfirmed, entry.attempts) = (entry.unconfirmed.saturating_add(1), 0);
                }
                if !entry.is_hinted {
                    entry.is_hinted = true;
                    entry.leader().into_iter().for_each(|leader| self.background.wake(leader));
                }
            }
        }
    }

    pub(super) fn oldest(&self) -> Option<Timestamp> {
        let table = self.table();
        let entries = table.entries.values().flat_map(BTreeMap::values);
        entries.filter(|entry| entry.job.as_ref().is_some_and(Job::is_running)).filter_map(|entry| entry.started).min()
    }

    fn start(self: &Arc<Self>, entry: &mut Entry, now: Timestamp) {
        (entry.started, entry.is_hinted, entry.attempts) = (Some(now), false, entry.attempts.saturating_add(1));
        entry.await_running.append(&mut entry.await_next);
        let (checks, ports) = (Arc::downgrade(self), self.ports.clone());
        let (question, before) = (entry.question.clone(), entry.answer.clone());
        entry.job = Some(self.background.spawn([], async move {
            let result = answer::answer(&ports, &question, before, now).await;
            if let Some(checks) = checks.upgrade() {
                checks.finish(&question, result);
            }
        }));
    }

    fn finish(&self, question: &Question, result: Result<Answer, Fault>) {
        let mut table = self.table();
        table.serial += 1;
        let serial = table.serial;
        let Some(entry) = table.get(question) else { return };
        let before = entry.failing.take();
        (entry.job, entry.serial) = (None, serial);
        let concerns_all = match result {
            Ok(answer) => entry.answer.replace(answer.clone()) != Some(answer) || before.is_some(),
            Err(fault) => {
                let failing = entry.failing.insert(Failing::after(before.as_ref(), fault));
                before.is_none_or(|before| before.confirmed != failing.confirmed)
            }
        };
        // Two pushes may share one attempt, which can have seen the first alone.
        let confirmed = u32::from(concerns_all && entry.failing.is_none());
        entry.unconfirmed =
            if entry.attempts > REPEATS.len() { 0 } else { entry.unconfirmed.saturating_sub(confirmed) };
        let users = entry.users.iter().take(if concerns_all { usize::MAX } else { 1 }).map(|(_, key)| key.clone());
        users.chain(std::mem::take(&mut entry.await_running)).for_each(|key| self.background.wake(key));
    }
}

/// The questions that one template needs answered.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Asking {
    pub(super) key: TemplateKey,
    pub(super) interval: SignedDuration,
    pub(super) questions: BTreeSet<Question>,
}

/// A template's use of checks. Dropping it ends those that no other template uses.
pub(super) struct Subscription {
    checks: Arc<Checks>,
    pub(super) asking: Asking,
}

impl Subscription {
    pub(super) fn new(checks: &Arc<Checks>, asking: &Asking) -> Self {
        let asking = Asking { key: asking.key.clone(), interval: asking.interval, questions: BTreeSet::new() };
        Self { checks: Arc::clone(checks), asking }
    }

    /// Changes the questions to those of `asking`, and starts the checks that are due. `known` holds answers that a push
    /// has given, and `refreshes` asks again whatever can have changed.
    pub(super) fn ask(&mut self, asking: &Asking, known: &[(Question, Answer)], refreshes: bool, now: Timestamp) {
        let (checks, key) = (&self.checks, &asking.key);
        let mut table = checks.table();
        // A template that already waits does not wait again, or frequent refreshes would keep it from ever deciding.
        let waits =
            refreshes && !asking.questions.iter().any(|it| table.get(it).is_some_and(|it| it.is_awaited_by(key)));
        for question in &asking.questions {
            let entry = table.get_or_add(question);
            let leader = entry.leader();
            entry.users.remove(&(self.asking.interval, key.clone()));
            entry.users.insert((asking.interval, key.clone()));
            entry.leader().filter(|new| new != key && leader.as_ref() != Some(new)).into_iter().for_each(|new| {
                checks.background.wake(new);
            });
            if let Some((_, answer)) = known.iter().find(|(known, _)| known == question && entry.started.is_none()) {
                (entry.answer, entry.started) = (Some(answer.clone()), Some(now));
            }
            if refreshes && (entry.failing.is_some() || question.can_move()) {
                entry.is_hinted = true;
                entry.await_next.extend(waits.then(|| key.clone()));
            }
            if entry.schedule().due(now).is_some_and(|due| due <= now) {
                checks.start(entry, now);
            } else if refreshes && entry.is_hinted {
                entry.leader().into_iter().for_each(|leader| checks.background.wake(leader));
            }
        }
        self.leave(&mut table, self.asking.questions.difference(&asking.questions));
        drop(table);
        self.asking = asking.clone();
    }

    fn leave<'a>(&self, table: &mut Table, questions: impl Iterator<Item = &'a Question>) {
        let user = (self.asking.interval, self.asking.key.clone());
        for question in questions {
            let Some(entry) = table.get(question) else { continue };
            let was_leader = entry.users.first() == Some(&user);
            entry.users.remove(&user);
            entry.await_next.remove(&user.1);
            entry.await_running.remove(&user.1);
            match entry.leader() {
                Some(leader) if was_leader => self.checks.background.wake(leader),
                Some(_) => {}
                None => {
                    let all = table.entries.entry(question.repository().clone()).or_default();
                    all.remove(&question.id());
                    if all.is_empty() {
                        table.entries.remove(question.repository());
                    }
                }
            }
        }
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.leave(&mut self.checks.table(), self.asking.questions.iter());
    }
}
