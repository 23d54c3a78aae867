//! JSON, YAML and schedules inside a field that no longer parse (F27).

use konfidence_sdk_base::located;
use konfidence_sdk_base::respelling::in_standard_yaml;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::validation::syntax::is_schedule;
use super::{Comparison, Report, certain};
use crate::object::json::{decoded, items, text};
use crate::object::{Kind, LAST_APPLIED, Object, Type, is_unknown};
use crate::rules::{self, Prose};

#[derive(Clone, Copy, PartialEq)]
enum Format {
    Json,
    Yaml,
    Cron,
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for (running, wanted) in
        comparison.changed().filter(|(_, wanted)| wanted.type_() != Type::CRD && !wanted.is_encrypted())
    {
        compare(wanted, running.map(Object::json).unwrap_or_default(), wanted.json(), &mut Vec::new(), report);
    }
}

fn compare<'a>(object: &Object, before: &Value, after: &'a Value, path: &mut Vec<&'a str>, report: &mut Report) {
    match after {
        _ if before == after => {}
        Value::Object(members) => {
            for (name, member) in
                members.iter().filter(|(name, _)| !matches!(name.as_str(), LAST_APPLIED | "binaryData"))
            {
                path.push(name);
                compare(object, &before[name], member, path, report);
                path.pop();
            }
        }
        Value::Array(all) => {
            // An item is known by its name, and an argument by what precedes its JSON.
            let beginning = |item: &Value| text(item).split(['{', '[']).next().map(str::to_owned);
            let mut unpaired: Vec<_> = items(before).iter().filter(|earlier| !all.contains(earlier)).collect();
            for item in all.iter().filter(|item| !items(before).contains(item)) {
                let place = unpaired
                    .iter()
                    .position(|earlier| earlier["name"] == item["name"] && beginning(earlier) == beginning(item));
                compare(object, place.map(|place| unpaired.remove(place)).unwrap_or_default(), item, path, report);
            }
        }
        Value::String(later) if object.is(Kind::Secret) && path[0] == "data" => {
            let [earlier, later] = [text(before), later].map(|encoded| decoded(encoded).unwrap_or_default());
            judge(object, &earlier, &later, path, report);
        }
        Value::String(later) => judge(object, text(before), later, path, report),
        _ => {}
    }
}

fn judge(object: &Object, earlier: &str, later: &str, path: &[&str], report: &mut Report) {
    let name = path.last().copied().unwrap_or_default();
    let is_values = object.type_() == Type::APPLICATION && path.ends_with(&["helm", "values"]);
    let [earlier, later] = [earlier, later].map(|text| {
        text.strip_prefix('-')
            .filter(|_| name == "args")
            .and_then(|option| option.split_once('='))
            .map_or(text, |(_, value)| value)
    });
    let is_json = |text: &str| text.trim_start().starts_with(['{', '[']);
    let is_map = |text: &str| {
        text.contains('\n')
            && located::parse(text).is_ok_and(|all| all.first().is_some_and(|first| first.entries().len() > 1))
    };
    let format = match name.rsplit_once('.').map(|(_, extension)| extension) {
        Some("json") if earlier.is_empty() || is_json(earlier) => Format::Json,
        Some("yaml" | "yml") => Format::Yaml,
        _ if is_values => Format::Yaml,
        _ if is_json(earlier) && is_json(later) => Format::Json,
        // Some operators take a sixth field for the seconds.
        None if name == "schedule"
            && !object.is(Kind::CronJob)
            && !earlier.is_empty()
            && later.split_whitespace().count() < 6 =>
        {
            Format::Cron
        }
        None if is_map(earlier) => Format::Yaml,
        _ => return,
    };
    // A template becomes what it is meant to be only later. One that has parsed with its marks still can.
    let has_new_marks =
        ["{{", "${", "{%", "<%", "$("].iter().any(|mark| later.matches(mark).count() > earlier.matches(mark).count());
    if let Some(line) = format.mistake_in(later)
        && (is_values || !has_new_marks)
        && !is_unknown(later)
        && format.mistake_in(earlier).is_none()
    {
        report.add(
            certain(is_values),
            object,
            &path.join("."),
            rules::does_not_parse(name, format.name(), Prose(line, ())),
        );
    }
}

impl Format {
    fn name(self) -> &'static str {
        match self {
            Self::Json => "JSON",
            Self::Yaml => "YAML",
            Self::Cron => "cron syntax",
        }
    }

    /// Returns the line of the first mistake.
    fn mistake_in(self, text: &str) -> Option<usize> {
        match self {
            Self::Json => serde_json::Deserializer::from_str(text)
                .into_iter::<IgnoredAny>()
                .find_map(Result::err)
                .map(|error| error.line()),
            Self::Yaml => located::parse(text).or_else(|_| located::parse(&in_standard_yaml(text))).err(),
            Self::Cron => (!is_schedule(text)).then_some(1),
        }
    }
}
