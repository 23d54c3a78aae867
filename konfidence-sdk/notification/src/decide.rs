//! The outbox of a Notifier: what enters it, when a message leaves, and what an answer means (N2 to N5).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::{Moves, to_the_second};
use konfidence_sdk_core::kernel::{BackOff, Decision, Facts, LiveChecks, NoteStyle, Notes, Plan, Step, Write};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::outgoing::Response;
use konfidence_types::Time;
use konfidence_types::condition_type::READY;
use konfidence_types::notification::{Message, Notice, NotifierStatus, Occasion, Receiver, Selection};
use kube::ResourceExt;

use super::domain::{Unanswered, time_of};
use super::{Action, Notifications, Sending, Snapshot, TEST, formats};

const STYLE: NoteStyle = NoteStyle::new("Notify", Moves::OnStatus).one_line(1024);
const MAX_OUTBOX: usize = 300;
/// Number of ids above which the oldest are forgotten, and `since` moves past them.
const MAX_SEEN: usize = 1000;
/// Maximum of a receiver's `Retry-After`.
const MAX_PAUSE: SignedDuration = SignedDuration::from_hours(1);
/// Time after which a Secret that was unusable is read again.
const SECRET_AGAIN: SignedDuration = SignedDuration::from_secs(30);
const SECRET_INVALID: &str = "SecretInvalid";
const GONE: &str = "Gone";
const STAGES_FOUND: &str = "StagesFound";

/// The reason of `Ready` if there is no response, and why.
type Answer = Result<Response, (&'static str, String)>;

pub(super) fn decide(facts: &Facts<'_, Notifications>) -> Decision<Notifications> {
    let Some(snapshot) = facts.snapshot else { return Ok(Plan { gone: true, ..Plan::default() }) };
    let (notifier, now, mut plan, mut action) = (&*snapshot.notifier, facts.now, Plan::default(), Action::Queue);
    let stored = notifier.status.clone().unwrap_or_default();
    let (mut status, mut notes) = (stored.clone(), Notes::of(STYLE, notifier, now));
    collect(snapshot, &mut status, now);
    snapshot.notices.iter().filter(|(_, it)| is_early(it, now)).for_each(|(_, it)| plan.wake_at(time_of(it)));
    if status.observed_generation != notifier.metadata.generation || notes.has_reason(READY, SECRET_INVALID) {
        facts.settled(())?;
        match &snapshot.address {
            Ok(_) => notes.set(
                READY,
                true,
                "Untested",
                "nothing has been sent with these settings; `konfidence notify test` sends a sample",
            ),
            Err(why) => notes.set(READY, false, SECRET_INVALID, why),
        };
        snapshot.address.as_ref().err().into_iter().for_each(|_| plan.wake_at(after(now, SECRET_AGAIN)));
    }
    note_unknown_stages(snapshot, &mut notes);
    let is_under_way = stored.sending.as_ref().is_some_and(|it| facts.memory.attempt == (it.id.clone(), it.failures));
    let test = notifier.value(&TEST).filter(|test| *test != status.tested && !is_under_way);
    let pause = status.not_before.as_ref().map(|time| time.0).filter(|time| now < *time);
    match (test, pause, &stored.sending) {
        (Some(test), ..) => {
            if let Some(answer) =
                exchange(facts, snapshot, &sample(&notifier.namespace().unwrap_or_default(), &test, now), &mut plan)?
            {
                (action, status.tested) = (note(&mut notes, &answer), test);
                // The receiver has been repaired, so what waits for it need not wait longer.
                status.not_before.take_if(|_| action == Action::Delivered && stored.sending.is_some());
            }
        }
        (None, ..) if notes.has_reason(READY, GONE) => {}
        (None, _, None) if status.outbox.is_empty() => {}
        (None, Some(end), _) => plan.wake_at(end),
        (None, None, None) => status.sending = Some(next_message(snapshot, &mut status)),
        (None, None, Some(message)) => {
            if let Some(answer) = exchange(facts, snapshot, message, &mut plan)? {
                action = note(&mut notes, &answer);
                settle(&mut status, notifier.spec.type_, answer.as_ref().ok(), now);
            }
        }
    }
    (status.conditions, status.observed_generation) = (notes.conditions, notifier.metadata.generation);
    if status != stored {
        plan.push(
            Step::write(action, Write::edit_status(notifier, |it| it.status = Some(status))).with_events(notes.events),
        );
    }
    Ok(plan)
}

/// Returns whether an entry of `spec.stages` stands for `stage`.
pub(super) fn names(entry: &str, stage: &str) -> bool {
    let (place, name) = stage.split_once('/').unwrap_or_default();
    [stage, name, "*", &format!("{place}/*")]
        .contains(&entry.strip_prefix("stage/").filter(|_| place != "stage").unwrap_or(entry))
}

/// Returns whether the `stages` and the `teams` of a Notifier both include `stage`, which belongs to `team`.
pub(super) fn includes((stages, teams): (&[String], &[String]), stage: &str, team: &str) -> bool {
    (stages.is_empty() || stages.iter().any(|entry| names(entry, stage)))
        && (teams.is_empty() || teams.iter().any(|entry| entry == team))
}

/// A misspelt entry would otherwise look like a quiet stage (N8).
fn note_unknown_stages(snapshot: &Snapshot, notes: &mut Notes) {
    let (spec, all) = (&snapshot.notifier.spec, &snapshot.stages);
    let (mut stages, mut teams) = (spec.stages.clone(), spec.teams.clone());
    stages.retain(|entry| !all.iter().any(|(stage, _)| names(entry, stage)));
    teams.retain(|entry| all.iter().all(|(_, team)| team != entry));
    let mut unknown = Vec::new();
    if !stages.is_empty() {
        unknown.push(format!("no Stage or Order matches {} in spec.stages", stages.join(", ")));
    }
    if !teams.is_empty() {
        unknown.push(format!("no Stage belongs to {} in spec.teams", teams.join(", ")));
    }
    if unknown.is_empty() {
        return notes.remove(STAGES_FOUND);
    }
    let message = format!("{}; create it, or correct the name", unknown.join(", and "));
    notes.set(STAGES_FOUND, false, "StageNotFound", message);
}

fn selects(spec: &Selection, notice: &Notice) -> bool {
    let ends_failure = notice.event == Occasion::Recovered && spec.events.contains(&Occasion::Failed);
    let is_named = spec.events.contains(&notice.event);
    // These belong to no stage, and have been asked for by name.
    let needs_no_stage = notice.page.starts_with("/upgrade/") || (is_named && notice.event == Occasion::FileDiffers);
    (spec.events.is_empty() || is_named || ends_failure)
        && (needs_no_stage || includes((&spec.stages, &spec.teams), &notice.stage, &notice.team))
}

fn is_early(notice: &Notice, now: Timestamp) -> bool {
    (is_request(notice) || is_about_repository(notice)) && now < time_of(notice)
}

/// Returns whether a notice asks for something that may be done before it is sent.
fn is_request(notice: &Notice) -> bool {
    matches!(notice.event, Occasion::NeedsApproval | Occasion::NeedsReport | Occasion::FileDiffers)
}

/// Such a notice has the page of the whole project.
fn is_about_repository(notice: &Notice) -> bool {
    notice.page.strip_prefix("/p/").is_some_and(|project| !project.contains('/'))
}

/// The times of an old outage change when one of its Stages is removed, which must not announce it again.
fn is_stale(notice: &Notice, now: Timestamp) -> bool {
    is_about_repository(notice) && after(time_of(notice), SignedDuration::from_hours(24)) < now
}

/// Moves new notices to the outbox. An id is forgotten only together with its time, so an old cache repeats nothing.
fn collect(snapshot: &Snapshot, status: &mut NotifierStatus, now: Timestamp) {
    let notifier = &snapshot.notifier;
    let since = status.since.clone().or(notifier.creation_timestamp()).map(|time| time.0).unwrap_or_default();
    let (spec, mut selected) = (notifier.spec.clone(), Selection::default());
    (selected.events, selected.stages, selected.upgrade_plans) = (spec.events, spec.stages, spec.upgrade_plans);
    selected.teams = spec.teams;
    let mut new: Vec<_> = snapshot
        .notices
        .iter()
        .filter(|(id, it)| {
            time_of(it) >= since
                && !is_early(it, now)
                && !is_stale(it, now)
                && !status.seen.contains_key(id)
                && selects(&selected, it)
        })
        .collect();
    new.sort_by_key(|(_, notice)| time_of(notice));
    // What an edit has just selected is old news.
    let before = status.selected.replace(selected.clone()).unwrap_or_else(|| selected.clone());
    let had_plan = |plan: &String| before.upgrade_plans.iter().any(|it| it == plan || it == "*");
    let has_new_plan = !selected.upgrade_plans.iter().all(had_plan);
    for (id, notice) in new {
        status.seen.insert(id.clone(), time_of(notice).as_second());
        let was_selected = selects(&before, notice) && !(has_new_plan && notice.page.starts_with("/upgrade/"));
        status.outbox.extend(was_selected.then(|| notice.clone()));
    }
    // People are not asked for what has been decided meanwhile.
    let still_waits = |notice: &Notice| {
        snapshot.notices.iter().any(|(_, it)| {
            // The checks of one step differ only in their titles.
            (it.event, &it.page, &it.time) == (notice.event, &notice.page, &notice.time)
                && (it.event != Occasion::NeedsReport || it.title == notice.title)
        })
    };
    status.outbox.retain(|it| notifier.spec.type_ == Receiver::Webhook || !is_request(it) || still_waits(it));
    // The least urgent go first, and of those the oldest.
    while status.outbox.len() > MAX_OUTBOX
        && let Some(least) = (0..status.outbox.len()).rev().max_by_key(|index| status.outbox[*index].event)
    {
        status.outbox.remove(least);
        *status.dropped.get_or_insert(0) += 1;
    }
    let mut times: Vec<_> = status.seen.values().copied().collect();
    times.sort_unstable();
    if let Some(oldest) = times.iter().rev().nth(MAX_SEEN) {
        status.since = Timestamp::from_second(*oldest).ok().map(Time);
        status.seen.retain(|_, time| *time >= *oldest);
    }
}

/// A program gets every notice, in as many messages as that takes. People get one digest with the most urgent.
fn next_message(snapshot: &Snapshot, status: &mut NotifierStatus) -> Message {
    let (notifier, mut message) = (&snapshot.notifier, Message::default());
    let is_for_people = notifier.spec.type_ != Receiver::Webhook;
    if is_for_people {
        status.outbox.sort_by_key(|notice| (notice.event, std::cmp::Reverse(time_of(notice))));
    }
    message.id = format!("msg_{}", fnv(&format!("{:?} {:?}", notifier.uid(), notifier.resource_version()), 25));
    message.notices = status.outbox.drain(..formats::fitting(&status.outbox, is_for_people)).collect();
    message.notices.sort_by_key(time_of);
    let rest = if is_for_people { std::mem::take(&mut status.outbox).len() } else { 0 };
    message.omitted = status.dropped.take().unwrap_or(0) + i64::try_from(rest).unwrap_or(0);
    message
}

fn sample(project: &str, test: &str, now: Timestamp) -> Message {
    let (mut message, mut notice) = (Message::default(), Notice::default());
    (notice.time, notice.page) = (Some(Time(to_the_second(now))), format!("/p/{project}"));
    (notice.title, notice.detail) = ("This is a test of Konfidence".into(), "Nothing has happened.".into());
    (message.id, message.notices) = (format!("{}{}", formats::TEST_ID, fnv(test, 25)), vec![notice]);
    message
}

/// Returns the answer to the present attempt of `message`, and starts that if this process has not.
fn exchange(
    facts: &Facts<'_, Notifications>,
    snapshot: &Snapshot,
    message: &Message,
    plan: &mut Plan<Notifications>,
) -> Result<Option<Answer>, LiveChecks<()>> {
    let attempt = (message.id.clone(), message.failures);
    if let Some(request) = snapshot.request.as_ref().filter(|_| facts.memory.attempt == attempt) {
        return Ok(request.result.clone().map(|result| result.map_err(|Unanswered(why)| ("Unreachable", why))));
    }
    facts.settled(())?;
    let address = match &snapshot.address {
        Ok(address) => address,
        Err(why) => return Ok(Some(Err((SECRET_INVALID, why.clone())))),
    };
    let request = address.request(facts.key.namespace(), message, snapshot.console.as_deref(), facts.now);
    plan.push(Step::effect(Action::Send, Sending { key: facts.key.clone(), attempt, request }));
    Ok(None)
}

/// Returns whether repeating the same message cannot help, so that it would block all later ones.
fn is_hopeless(status: u16) -> bool {
    matches!(status, 400 | 413 | 422)
}

fn note(notes: &mut Notes, answer: &Answer) -> Action {
    let (reason, message) = match answer.as_ref().map(|response| response.status) {
        Ok(status @ 200..300) => {
            notes.set(READY, true, "Delivered", format!("the receiver answered {status}"));
            return Action::Delivered;
        }
        Ok(status) if is_hopeless(status) => (
            "Refused",
            format!("the receiver answered {status}, so that message is dropped; check spec.type and the Secret"),
        ),
        Ok(410) => (
            GONE,
            "the receiver answered 410, so nothing more is sent; correct the Secret and run `konfidence notify test`"
                .into(),
        ),
        Ok(status @ (408 | 429 | 500..)) => {
            ("Unavailable", format!("the receiver answered {status}; messages are kept until it recovers"))
        }
        Ok(status) => (
            "Refused",
            format!("the receiver answered {status}; check the Secret, and note that no redirect is followed"),
        ),
        Err((reason, why)) => (*reason, why.clone()),
    };
    if notes.set(READY, false, reason, &message) {
        notes.warn("NotificationFailed", message);
    }
    Action::Undelivered
}

/// Ends or repeats the message, and sets the pause in which further notices gather into a digest.
fn settle(status: &mut NotifierStatus, receiver: Receiver, response: Option<&Response>, now: Timestamp) {
    let mut pause = SignedDuration::from_secs(if receiver == Receiver::Teams { 12 } else { 1 });
    match (status.sending.take(), response.map(|response| response.status)) {
        (None, _) | (_, Some(200..300)) => {}
        (Some(message), Some(code)) if is_hopeless(code) => {
            *status.dropped.get_or_insert(0) += message.omitted + i64::try_from(message.notices.len()).unwrap_or(0);
        }
        (Some(mut message), _) => {
            message.failures += 1;
            let asked = response.and_then(|it| it.headers.get("retry-after")).and_then(|text| {
                let date = || Some(jiff::fmt::rfc2822::parse(text).ok()?.timestamp().duration_since(now));
                text.trim().parse().ok().map(SignedDuration::from_secs).or_else(date)
            });
            pause = pause
                .max(BackOff::PROMPT.delay(message.failures.try_into().unwrap_or(u32::MAX)))
                .max(asked.unwrap_or_default().min(MAX_PAUSE));
            status.sending = Some(message);
        }
    }
    // Rounded up, because a time of Kubernetes has whole seconds.
    status.not_before = Some(Time(to_the_second(after(now, pause + SignedDuration::from_nanos(999_999_999)))));
}
