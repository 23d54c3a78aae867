//! Windows and freezes as gates. Stage policies and the Environments of pipelines share them (G20, G21).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::policy::{self, Freeze};

use crate::clock::after;
use crate::kernel::gate::Verdict;
use crate::kernel::schedule::{Schedule, Window, Windows, time_zone};

/// The reason of a gate that has a mistake.
pub const INVALID: &str = "InvalidGate";

#[derive(Clone, Debug)]
enum Rule {
    Windows(Windows),
    Freeze(Freeze),
    Invalid(String),
}

/// The windows and freezes of one list of gates, by name.
#[derive(Clone, Debug, Default)]
pub struct Calendar {
    rules: Vec<(String, Rule)>,
    windows: Windows,
}

impl Calendar {
    /// Parses the gates. It looks time zones up, which may read files, so it belongs to `load`.
    pub fn new<'a>(
        gates: impl IntoIterator<Item = (&'a String, &'a Option<policy::Window>, &'a Option<Freeze>)>,
    ) -> Self {
        let mut calendar = Self::default();
        for (name, window, freeze) in gates {
            let rule = match (window, freeze) {
                (Some(window), _) => calendar.add(window).map_or_else(Rule::Invalid, Rule::Windows),
                (_, Some(Freeze { from: Some(from), until: Some(until), .. })) if until.0 <= from.0 => {
                    Rule::Invalid(format!(
                        "the freeze ends at {}, not after its beginning at {}; correct from or until",
                        until.0, from.0
                    ))
                }
                (_, Some(freeze)) => Rule::Freeze(freeze.clone()),
                (None, None) => continue,
            };
            calendar.rules.push((name.clone(), rule));
        }
        // The `allow` windows are alternatives, so each of their gates is open within any of them.
        for (_, rule) in &mut calendar.rules {
            if let Rule::Windows(windows) = rule
                && windows.deny.is_empty()
            {
                windows.allow.clone_from(&calendar.windows.allow);
            }
        }
        calendar
    }

    fn add(&mut self, spec: &policy::Window) -> Result<Windows, String> {
        let schedule =
            Schedule::new(&spec.schedule, time_zone(spec.time_zone.as_deref())?).map_err(|it| it.to_string())?;
        let (window, mut own) = (Window { schedule, duration: spec.duration.as_signed_duration() }, Windows::default());
        match &*spec.kind {
            "allow" => self.windows.allow.push(window),
            "deny" => {
                own.deny.push(window.clone());
                self.windows.deny.push(window);
            }
            other => return Err(format!("the kind of a window is allow or deny, not {other:?}")),
        }
        Ok(own)
    }

    /// Returns the name and the verdict of each gate.
    pub fn verdicts(&self, now: Timestamp) -> impl Iterator<Item = (&str, Verdict)> {
        let never_opens = !self.windows.is_open(now) && self.windows.next_change(now).is_none();
        let invalid = |message: &str| Verdict::Closed { reason: INVALID, message: message.into() };
        self.rules.iter().map(move |(name, rule)| {
            let verdict = match rule {
                Rule::Invalid(why) => invalid(why),
                Rule::Windows(_) if never_opens => {
                    invalid("the windows never open within 400 days; correct their schedules and durations")
                }
                Rule::Windows(windows) => windows.verdict(now),
                Rule::Freeze(freeze) if is_frozen(freeze, now) => {
                    let until = freeze.until.as_ref().map(|until| until.0);
                    let end = until.map_or("further notice".into(), |until| until.to_string());
                    let message = format!("frozen until {end}: {}", freeze.reason).trim_end_matches([':', ' ']).into();
                    Verdict::Wait { reason: "Frozen", message, until }
                }
                Rule::Freeze(_) => Verdict::Open,
            };
            (&**name, verdict)
        })
    }

    /// Returns the first gate that is not open, as a sentence.
    pub fn obstacle(&self, now: Timestamp) -> Option<String> {
        self.verdicts(now).find_map(|(name, verdict)| Some(format!("gate {name}: {}", verdict.message()?)))
    }

    /// Returns the first gate that has a mistake, as a sentence.
    pub fn mistake(&self, now: Timestamp) -> Option<String> {
        let (name, verdict) = self.verdicts(now).find(|(_, verdict)| matches!(verdict, Verdict::Closed { .. }))?;
        Some(format!("gate {name}: {}", verdict.message()?))
    }

    pub fn is_open(&self, time: Timestamp) -> bool {
        self.rules.iter().all(|(_, rule)| match rule {
            Rule::Windows(windows) => windows.is_open(time),
            Rule::Freeze(freeze) => !is_frozen(freeze, time),
            Rule::Invalid(_) => false,
        })
    }

    /// Returns a time before which no verdict changes. `None`: none ever does.
    pub fn next_change(&self, now: Timestamp) -> Option<Timestamp> {
        let changes = self.rules.iter().filter_map(|(_, rule)| match rule {
            // The search is bounded, so it is repeated when it has found nothing.
            Rule::Windows(windows) => windows.next_change(now).or(Some(after(now, SignedDuration::from_hours(24)))),
            Rule::Freeze(freeze) => freeze.from.iter().chain(&freeze.until).map(|time| time.0).find(|time| *time > now),
            Rule::Invalid(_) => None,
        });
        changes.min()
    }
}

fn is_frozen(freeze: &Freeze, now: Timestamp) -> bool {
    freeze.from.as_ref().is_none_or(|from| from.0 <= now) && freeze.until.as_ref().is_none_or(|until| now < until.0)
}
