//! The windows of a stage in `konfidence.yaml`: their gates, and when they are open (V61, V92).

use std::fmt;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use konfidence_sdk_base::document::Mistake;
use konfidence_sdk_core::kernel::schedule::{self, Schedule};
use konfidence_sdk_core::release::calendar::Calendar;
use konfidence_types::GoDuration;
use konfidence_types::policy::{Gate, Window};
use schemars::JsonSchema;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::Environment;

/// The longest window that a policy may have.
const MAX_DURATION: GoDuration = GoDuration::from_secs(744 * 3600);
const MAX_WINDOWS: usize = 8;
/// Number of a window's next openings that are examined for an overlap.
const EXAMINED_OPENINGS: usize = 50;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct WindowEntry {
    /// When it opens, as a cron expression of five fields.
    schedule: String,
    /// How long it stays open, such as `7h`.
    #[schemars(with = "String")]
    #[serde(deserialize_with = "konfidence_sdk_core::clock::durations::read")]
    duration: GoDuration,
    /// The IANA time zone of the schedule. Absent: UTC.
    time_zone: Option<String>,
}

#[derive(JsonSchema)]
#[schemars(untagged, inline)]
#[expect(dead_code, reason = "it only describes a schema")]
pub(crate) enum Windows {
    One(WindowEntry),
    Several(Vec<WindowEntry>),
}

/// Reads one window, or a list of them. It refuses an empty value, which would otherwise mean no gate.
pub(crate) fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<WindowEntry>, D::Error> {
    read_at_least(from, 1)
}

/// Does the same for a team, whose empty list takes the stage's windows away.
pub(crate) fn read_of_team<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<WindowEntry>>, D::Error> {
    read_at_least(from, 0).map(Some)
}

fn read_at_least<'de, D: Deserializer<'de>>(from: D, minimum: usize) -> Result<Vec<WindowEntry>, D::Error> {
    struct OneOrList(usize);

    impl<'de> Visitor<'de> for OneOrList {
        type Value = Vec<WindowEntry>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a window such as {schedule: '0 9 * * MON-FRI', duration: 8h}, or a list of windows")
        }

        fn visit_map<M: MapAccess<'de>>(self, map: M) -> Result<Self::Value, M::Error> {
            WindowEntry::deserialize(MapAccessDeserializer::new(map)).map(|window| vec![window])
        }

        fn visit_seq<S: SeqAccess<'de>>(self, list: S) -> Result<Self::Value, S::Error> {
            let windows = Vec::deserialize(SeqAccessDeserializer::new(list))?;
            let is_usable = (self.0..=MAX_WINDOWS).contains(&windows.len());
            is_usable.then_some(windows).ok_or_else(|| S::Error::custom(format!("list 1 to {MAX_WINDOWS} windows")))
        }
    }
    from.deserialize_any(OneOrList(minimum))
}

/// Returns the gates `window`, `window-2` and so on. Each of them is open while any of the windows is.
pub(crate) fn gates(windows: &[WindowEntry], place: &str) -> Result<Vec<Gate>, Mistake> {
    let gates = windows.iter().enumerate().map(|(index, entry)| {
        let mut gate = Gate::default();
        gate.name = if index == 0 { "window".into() } else { format!("window-{}", index + 1) };
        gate.window =
            Some(entry.window(&if windows.len() == 1 { place.into() } else { format!("{place}[{index}]") })?);
        Ok(gate)
    });
    gates.collect()
}

impl WindowEntry {
    fn window(&self, place: &str) -> Result<Window, Mistake> {
        if !(1..=MAX_DURATION.as_nanos()).contains(&self.duration.as_nanos()) {
            return Err(Mistake::new(
                format!("{place}.duration"),
                "the window's duration must be greater than zero and at most 744h",
            ));
        }
        let mut window = Window::default();
        window.kind = "allow".into();
        window.schedule.clone_from(&self.schedule);
        window.duration = self.duration;
        require_opening(&window, &format!("{place}.schedule"))?;
        window.time_zone.clone_from(&self.time_zone);
        require_opening(&window, &format!("{place}.timeZone"))?;
        Ok(window)
    }
}

/// Refuses a window that is invalid or never opens. A schedule has no year, so any time shows that.
fn require_opening(window: &Window, place: &str) -> Result<(), Mistake> {
    let calendar = Calendar::new([(&"window".to_owned(), &Some(window.clone()), &None)]);
    calendar.mistake(Timestamp::UNIX_EPOCH).map_or(Ok(()), |why| Err(Mistake::new(place, why)))
}

/// Returns when a window next opens and closes, and a warning if it opens again while it is open.
fn describe(subject: &str, window: &Window, now: Timestamp) -> Option<Vec<String>> {
    let zone =
        window.time_zone.as_deref().filter(|name| !name.is_empty()).map_or(Ok(TimeZone::UTC), TimeZone::get).ok()?;
    let (schedule, duration) =
        (Schedule::new(&window.schedule, zone.clone()).ok()?, window.duration.as_signed_duration());
    let openings = std::iter::successors(schedule.next_after(now), |last| schedule.next_after(*last));
    let openings: Vec<_> = openings.take(EXAMINED_OPENINGS).collect();
    let mut windows = schedule::Windows::default();
    windows.allow.push(schedule::Window { schedule, duration });
    let local = |time: Timestamp| time.to_zoned(zone.clone()).strftime("%a %F %H:%M %Z").to_string();
    let next = windows.next_change(now);
    let mut lines = vec![match (next.map(local), next.and_then(|next| windows.next_change(next)).map(local)) {
        (Some(end), Some(start)) if windows.is_open(now) => {
            format!("{subject} is open until {end}, and opens again on {start}")
        }
        (Some(start), Some(end)) => format!("{subject} next opens on {start}, and closes on {end}"),
        _ => format!("warning: {subject} never closes"),
    }];
    lines.extend(openings.windows(2).any(|pair| pair[1].duration_since(pair[0]) < duration).then(|| {
        format!(
            "warning: the openings of {subject} overlap: it opens at every time that `{}` matches, and stays open for \
             {} after the last of them; let the schedule name only the beginning, as `0 9 * * MON-FRI` does, or shorten the duration",
            window.schedule, window.duration
        )
    }));
    Some(lines)
}

impl Environment {
    /// Returns the sentences about each of its windows, unless a team has those from the stage.
    pub fn describe_windows(&self, now: Timestamp) -> Vec<String> {
        let gates = self.policy.iter().filter(|_| !self.inherits_windows).flat_map(|policy| &policy.gates);
        let subject = |gate: &Gate| format!("the gate {} of the stage {}", gate.name, self.title());
        gates.filter_map(|gate| describe(&subject(gate), gate.window.as_ref()?, now)).flatten().collect()
    }
}
