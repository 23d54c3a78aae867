//! The documents of a text in YAML or JSON, with numbers as kubectl reads them.

use std::borrow::Cow;
use std::fmt::Write;

use serde_json::Value;
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::{DuplicateKeyPolicy, Error, UserMessageFormatter};

use crate::respelling::in_standard_yaml;

/// Maximum nesting of an object, well above that of our kinds. Functions that walk an object recurse as deep.
const MAX_DEPTH: usize = 128;
/// Maximum number of keys and values that the aliases of a file stand for.
const MAX_EXPANDED_VALUES: usize = 1_000_000;
/// Maximum size of the keys and values of a file after its aliases are expanded, in MiB.
const MAX_EXPANDED_MIB: usize = 64;
/// Size of the parser's stack, in bytes. Without optimizations, [`MAX_DEPTH`] levels overflow the default of a thread.
const STACK: usize = 16 << 20;

/// Parses YAML documents, or JSON objects that follow each other as `jq` writes them.
///
/// # Errors
/// The first mistake with its line, such as a key that occurs twice.
pub fn parse(text: &str) -> Result<Vec<Value>, String> {
    parse_with(text, DuplicateKeyPolicy::Error)
}

/// Like [`parse`]. Of two equal keys the later one counts, as for `kubectl apply` and Helm.
pub fn parse_leniently(text: &str) -> Result<Vec<Value>, String> {
    parse_with(text, DuplicateKeyPolicy::LastWins)
}

/// The documents of a text, and whether no key occurs twice in them.
type Parsed = Result<(Vec<Value>, bool), String>;

/// Parses several texts as [`parse_leniently`] does, and says of each whether [`parse`] accepts it too.
///
/// Starting the parser takes longer than a small document, so this starts it once.
#[doc(hidden)]
pub fn parse_each(texts: &[&str]) -> Result<Vec<Parsed>, String> {
    let parse = |text: &&str| match documents(text, DuplicateKeyPolicy::Error) {
        Ok(parsed) => Ok((parsed, true)),
        Err(why) if is_limit(&why) => Err(why),
        Err(_) => documents(text, DuplicateKeyPolicy::LastWins).map(|parsed| (parsed, false)),
    };
    on_large_stack(|| texts.iter().map(parse).collect())
}

/// Writes a value as one line of JSON that is also YAML, so that no reader can take a string for a number.
///
/// It escapes the characters that YAML takes for line breaks, or refuses.
pub fn to_line(value: &Value) -> String {
    let mut line = String::new();
    for letter in value.to_string().chars() {
        match letter {
            '\x7f'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => {
                _ = write!(line, "\\u{:04x}", u32::from(letter));
            }
            _ => line.push(letter),
        }
    }
    line
}

fn parse_with(text: &str, duplicates: DuplicateKeyPolicy) -> Result<Vec<Value>, String> {
    on_large_stack(|| documents(text, duplicates))?
}

fn on_large_stack<T: Send>(parse: impl FnOnce() -> T + Send) -> Result<T, String> {
    std::thread::scope(|scope| {
        let parsing = std::thread::Builder::new().stack_size(STACK).spawn_scoped(scope, parse);
        let parsing = parsing.map_err(|error| format!("cannot start the parser: {error}"))?;
        Ok(parsing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

fn documents(text: &str, duplicates: DuplicateKeyPolicy) -> Result<Vec<Value>, String> {
    let respelled = |error| match in_standard_yaml(text) {
        Cow::Owned(text) => yaml(&text, duplicates),
        Cow::Borrowed(_) => Err(error),
    };
    let mut documents = match yaml(text, duplicates).or_else(respelled) {
        Ok(documents) => documents,
        Err(error) if may_be_json(text, &error) => {
            let mut stream = serde_json::Deserializer::from_str(text).into_iter::<Value>();
            // What does not even begin with a JSON object is YAML in flow style.
            let first = stream.next().and_then(Result::ok).ok_or_else(|| describe(&error))?;
            [Ok(first)].into_iter().chain(stream).collect::<Result<_, _>>().map_err(|error| {
                let message = error.to_string();
                if message.starts_with("recursion limit") { too_deep() } else { message }
            })?
        }
        Err(error) => return Err(describe(&error)),
    };
    documents.iter_mut().for_each(use_integers);
    Ok(documents)
}

/// The size of the text bounds everything except what aliases add, so the parser's other limits are lifted.
fn yaml(text: &str, duplicates: DuplicateKeyPolicy) -> Result<Vec<Value>, Box<Error>> {
    let budget = serde_saphyr::budget! {
        max_depth: MAX_DEPTH,
        max_total_scalar_bytes: MAX_EXPANDED_MIB << 20,
        max_recorded_anchor_bytes: MAX_EXPANDED_MIB << 20,
        max_recorded_anchor_events: MAX_EXPANDED_VALUES,
        enforce_alias_anchor_ratio: false,
        max_aliases: usize::MAX,
        max_anchors: usize::MAX,
        max_documents: usize::MAX,
        max_events: usize::MAX,
        max_merge_keys: usize::MAX,
        max_nodes: usize::MAX,
    };
    let options = serde_saphyr::options! {
        budget: budget,
        duplicate_keys: duplicates,
        alias_limits: serde_saphyr::alias_limits! { max_total_replayed_events: MAX_EXPANDED_VALUES },
        // Comments that are kept have limits of their own.
        emit_comments: false,
        // kubectl reads YAML 1.1, in which 010 is eight.
        legacy_octal_numbers: true,
        with_snippet: false,
    };
    serde_saphyr::from_multiple_with_options(text, options).map_err(Box::new)
}

fn may_be_json(text: &str, error: &Error) -> bool {
    text.trim_start().starts_with('{') && !text.contains("\n---") && !matches!(error, Error::DuplicateMappingKey { .. })
}

fn describe(error: &Error) -> String {
    match error {
        Error::AliasError { error, .. } => describe(error),
        Error::Budget { breach: BudgetBreach::Depth { .. }, .. } => too_deep(),
        Error::Budget { .. } | Error::AliasReplayLimitExceeded { .. } | Error::AliasReplayStackDepthExceeded { .. } => {
            too_large()
        }
        other => match other.render_with_formatter(&UserMessageFormatter).lines().next().unwrap_or_default() {
            // The scanner looks ahead, and may meet its own limit on brackets first.
            message if message.contains("recursion limit") => too_deep(),
            message => message.to_owned(),
        },
    }
}

/// Returns whether an error of the parser only names one of its limits. Any other may quote the text.
pub fn is_limit(error: &str) -> bool {
    error == too_deep() || error == too_large()
}

fn too_large() -> String {
    format!(
        "its anchors and aliases expand to more than {MAX_EXPANDED_VALUES} values or {MAX_EXPANDED_MIB} MiB: split the file"
    )
}

fn too_deep() -> String {
    format!("a value is nested more than {MAX_DEPTH} levels deep: check the brackets and the indentation")
}

/// Replaces each number without a fraction, such as `2.0` or `08`, by the integer, which is what kubectl sends.
fn use_integers(value: &mut Value) {
    match value {
        Value::Number(number) if number.is_f64() => {
            // Rust prints such a float without a point or an exponent.
            if let Some(integer) = number.as_f64().and_then(|float| float.to_string().parse::<i64>().ok()) {
                *number = integer.into();
            }
        }
        Value::Array(items) => items.iter_mut().for_each(use_integers),
        Value::Object(fields) => fields.values_mut().for_each(use_integers),
        _ => {}
    }
}
