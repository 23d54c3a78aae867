//! The spellings of YAML that only the parser of Kubernetes accepts.

use std::borrow::Cow;

use serde_saphyr::granit_parser::{ErrorKind, Parser, ScanError};

/// Maximum number of bytes that are parsed again, so that a large text with many such places cannot take hours.
const MAX_REPEATED_BYTES: usize = 64 << 20;

/// Returns the text in YAML 1.2, if `error` is about a spelling that only the parser of Kubernetes accepts.
pub fn respell(text: &str, error: &ScanError) -> Option<String> {
    let (before, rest) = text.split_at_checked(error.marker().byte_offset()?)?;
    match error.kind() {
        ErrorKind::CommentNotSeparated => Some(format!("{before} #{}", rest.strip_prefix('#')?)),
        ErrorKind::PlainScalarStartsWithDashFlowIndicator => Some(format!("{before}\"-\"{}", rest.strip_prefix('-')?)),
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
        let Some(respelled) = error.and_then(|error| respell(&text, &error)) else { return text };
        repeated += respelled.len();
        if repeated > MAX_REPEATED_BYTES {
            return text;
        }
        text = respelled.into();
    }
}
