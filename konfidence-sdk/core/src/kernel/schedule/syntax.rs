//! The cron syntax of a Kubernetes `CronJob`: its translation for the cron library, and descriptions of mistakes.

const FORM: &str = "write \"minute hour day-of-month month day-of-week\"";
const MACROS: [(&str, &str); 7] = [
    ("@hourly", "0 * * * *"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@weekly", "0 0 * * 0"),
    ("@monthly", "0 0 1 * *"),
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
];

struct Field {
    title: &'static str,
    first: usize,
    last: usize,
    /// The names of the values from `first` on.
    names: &'static [&'static str],
}

const MONTHS: [&str; 12] = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
const FIELDS: [Field; 5] = [
    Field { title: "minute", first: 0, last: 59, names: &[] },
    Field { title: "hour", first: 0, last: 23, names: &[] },
    Field { title: "day of month", first: 1, last: 31, names: &[] },
    Field { title: "month", first: 1, last: 12, names: &MONTHS },
    Field { title: "day of week", first: 0, last: 7, names: &["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"] },
];

/// Returns the five fields in the form in which the library reads them as a `CronJob` does, or what is wrong.
pub(super) fn normalize(expression: &str) -> Result<String, String> {
    let expression = expression.trim();
    if expression.starts_with('@') {
        let found = MACROS.iter().find(|(name, _)| name.eq_ignore_ascii_case(expression));
        let known = || MACROS.map(|(name, _)| name).join(", ");
        return found.map(|(_, fields)| (*fields).into()).ok_or_else(|| format!("is none of {}; {FORM}", known()));
    }
    let expression = expression.replace('?', "*");
    let fields: Vec<_> = expression.split_whitespace().collect();
    if fields.len() != FIELDS.len() {
        return Err(format!("does not have five fields; {FORM}"));
    }
    // The library accepts extensions that a CronJob does not have.
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_name = |part: &str| part.len() == 3 && part.bytes().all(|byte| byte.is_ascii_alphabetic());
    let mut parts = fields.iter().flat_map(|field| field.split([',', '-', '/']));
    if let Some(part) = parts.find(|part| *part != "*" && !is_number(part) && !is_name(part)) {
        return Err(format!("has {part:?} in place of a number, a name or *; {FORM}"));
    }
    // The library takes a day field for unrestricted only if it begins with a plain star.
    let is_star = |item: &str| item == "*" || item.strip_prefix("*/").is_some_and(|step| step.parse() == Ok(1_u8));
    let starred = |field: &&str| if field.split(',').any(is_star) { format!("*,{field}") } else { (*field).into() };
    Ok(fields.iter().map(starred).collect::<Vec<_>>().join(" "))
}

/// Describes why the library refused the result of [`normalize`]. Its own errors name neither field nor value.
pub(super) fn diagnose(fields: &str) -> String {
    let mut fields = FIELDS.iter().zip(fields.split(' '));
    let found = fields.find_map(|(field, items)| items.split(',').find_map(|item| field.check(item).err()));
    found.unwrap_or_else(|| format!("is not a cron expression; {FORM}"))
}

impl Field {
    fn check(&self, item: &str) -> Result<(), String> {
        let (range, step) = item.split_once('/').unwrap_or((item, "1"));
        if !step.parse().is_ok_and(|step: u16| step > 0) {
            return Err(format!("has the step {step:?} in its {}; use a number from 1 to {}", self.title, self.last));
        }
        let Some((from, to)) = range.split_once('-') else {
            return if range == "*" { Ok(()) } else { self.value(range).map(drop) };
        };
        if self.value(from)? <= self.value(to)? || to.eq_ignore_ascii_case("SUN") {
            return Ok(());
        }
        let (first, last) = match (self.names, from.parse::<usize>()) {
            ([first, .., last], Err(_)) => ((*first).to_owned(), (*last).to_owned()),
            _ => (self.first.to_string(), self.last.to_string()),
        };
        let span =
            |from: &str, to: &str| if from.eq_ignore_ascii_case(to) { from.into() } else { format!("{from}-{to}") };
        Err(format!("has the range {range}, which runs backwards; write {},{}", span(from, &last), span(&first, to)))
    }

    fn value(&self, text: &str) -> Result<usize, String> {
        let Self { title, first, last, names } = *self;
        let by_name = names.iter().position(|name| name.eq_ignore_ascii_case(text)).map(|index| first + index);
        by_name.or_else(|| text.parse().ok()).filter(|value| (first..=last).contains(value)).ok_or_else(|| {
            let names = if let [first, .., last] = names { format!(", or {first} to {last}") } else { String::new() };
            format!("has {text:?} as its {title}; use {first} to {last}{names}")
        })
    }
}
