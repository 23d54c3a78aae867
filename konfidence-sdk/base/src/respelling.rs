//! The spellings of YAML that only the parser of Kubernetes accepts.

use std::borrow::Cow;

use serde_saphyr::granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError};

/// Maximum number of bytes that are parsed again, so that a large text with many such places cannot take hours.
const MAX_REPEATED_BYTES: usize = 64 << 20;

/// Returns the text in YAML 1.2, if `error` is about a spelling that only the parser of Kubernetes accepts.
pub fn respell(text: &str, error: &ScanError) -> Option<String> {
    let (before, rest) = text.split_at_checked(error.marker().byte_offset()?)?;
    match error.kind() {
        ErrorKind::CommentNotSeparated => Some(format!("{before} #{}", rest.strip_prefix('#')?)),
        ErrorKind::PlainScalarStartsWithDashFlowIndicator => Some(format!("{before}\"-\"{}", rest.strip_prefix('-')?)),
        // `toYaml` of a text puts its `|` on a line of its own, which may be indented only as far as its key.
        ErrorKind::SimpleKeyExpected if rest.starts_with(['|', '>']) && before.ends_with([' ', '\n']) => {
            Some(format!("{before} {rest}"))
        }
        ErrorKind::UnknownQuotedScalarEscape => {
            let (mut letters, mut scalar) = (rest.strip_prefix('"')?.chars(), String::new());
            loop {
                match letters.next()? {
                    '"' => break,
                    '\\' => match letters.next()? {
                        '\'' => scalar.push('\''),
                        escaped => scalar.extend(['\\', escaped]),
                    },
                    letter => scalar.push(letter),
                }
            }
            Some(format!("{before}\"{scalar}\"{}", letters.as_str())).filter(|respelled| respelled != text)
        }
        _ => None,
    }
}

/// Returns `text` without the spellings that only the parser of Kubernetes accepts, such as `"it\'s"`. Lines keep their numbers.
#[doc(hidden)]
pub fn in_standard_yaml(text: &str) -> Cow<'_, str> {
    let mut text = Cow::from(text);
    let mut repeated = 0;
    loop {
        let error = Parser::new_from_str(&text).find_map(Result::err);
        let Some(respelled) = error.and_then(|error| respell(&text, &error)) else { return quote_overflows(text) };
        repeated += respelled.len();
        if repeated > MAX_REPEATED_BYTES {
            return text;
        }
        text = respelled.into();
    }
}

/// Quotes each scalar that is too large for a number, such as the commit `5e12345`. Kubernetes and Helm read it as text.
fn quote_overflows(text: Cow<'_, str>) -> Cow<'_, str> {
    let overflows = |scalar: &str| {
        scalar.starts_with(|first: char| first.is_ascii_digit()) && scalar.parse().is_ok_and(f64::is_infinite)
    };
    let mut places = Vec::new();
    for (event, span) in Parser::new_from_str(&text).map_while(Result::ok) {
        if let Event::Scalar { value: scalar, style: ScalarStyle::Plain { .. }, .. } = event
            && overflows(&scalar)
        {
            places.extend(span.start.byte_offset().map(|start| start..start + scalar.len()));
        }
    }
    if places.is_empty() {
        return text;
    }
    let mut quoted = String::new();
    let mut copied = 0;
    for place in places {
        if let Some((before, scalar)) = text.get(copied..place.start).zip(text.get(place.clone())) {
            quoted.extend([before, "\"", scalar, "\""]);
            copied = place.end;
        }
    }
    quoted.push_str(text.get(copied..).unwrap_or_default());
    quoted.into()
}
