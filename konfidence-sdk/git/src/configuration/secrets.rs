//! Which values are shown (V71). A host sends a pull request on by mail and to chat, and CI keeps what the command prints. So both
//! have only values of a few plain forms, under names that do not call them secret.

use std::sync::LazyLock;

use regex::Regex;

use super::keys::Keys;

/// Matches the name of a key or a file, and a value that has such a name in it, as a connection string does.
const NAMES: &str = r"(?i-u)secret|passw|passphrase|pwd|token|credential|creds|private|encrypt|sealed|sops|vault|bearer|dsn|salt|pepper|webhook|licen[cs]e|cookie|auth|cert|hmac|jwt|stringData|/data\b|(key|keys|pass|pw|pin|pat|sig|enc)($|[ -@\[-`])";
/// Matches ciphertext, a PEM block, and a URL with a user or a query.
const VALUES: &str = r"(?-u)ENC\[|-----BEGIN|\{cipher\}|\$[0-9a-z]+\$|:[!-~]+@|://[!-~]*[@?]";
/// Matches a boolean, and a number of up to five digits with the units of a quantity or a duration.
const PLAIN: &str = r"(?-u)^((?i:true|false|yes|no|on|off)|\{\}|\[\]|-?(\d{1,5}|\d{1,2}\.\d{1,3})(%|[mkMGT]|[KMGT]i|[KMGT]B|ms|[shd])?|(\d{1,2}h)?(\d{1,2}m)?(\d{1,2}s)?)$";
/// A run of so many letters and digits may be a random one.
const RANDOM_LENGTH: usize = 16;

fn matches(pattern: Option<&Regex>, text: &str) -> bool {
    pattern.is_none_or(|pattern| pattern.is_match(text))
}

fn has_secret_name(text: &str) -> bool {
    static PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(NAMES).ok());
    matches(PATTERN.as_ref(), text)
}

fn has_secret_form(text: &str) -> bool {
    static PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(VALUES).ok());
    matches(PATTERN.as_ref(), text)
}

/// Returns whether a key may itself be a credential. Long names are usual, so a random one needs several digits.
pub(super) fn may_be_credential(key: &str) -> bool {
    let is_random = |word: &str| word.len() >= RANDOM_LENGTH && word.bytes().filter(u8::is_ascii_digit).count() > 3;
    has_secret_form(key) || key.split(|letter: char| !letter.is_ascii_alphanumeric()).any(is_random)
}

/// Returns whether a pull request may show `value`.
pub(super) fn is_plain(value: &str) -> bool {
    static PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(PLAIN).ok());
    PATTERN.as_ref().is_some_and(|pattern| pattern.is_match(value))
}

/// Returns whether a key's name, its file or its neighbours call its value secret. `stage` has the keys of the stage's files.
pub(super) fn is_secret_key<'a>(file: &str, key: &str, stage: impl Iterator<Item = &'a Keys>) -> bool {
    let name = file.rsplit('/').next().unwrap_or(file);
    // An element without a name may say what it is in another key, as the `target` of a patch does.
    let element = key.match_indices('[').rfind(|(start, _)| key[start + 1..].starts_with(char::is_numeric));
    let element = element.and_then(|(start, _)| Some(&key[..=start + key[start..].find(']')?]));
    let is_called_secret = |(other, value): (&String, &String)| {
        (other.contains("secretGenerator") && value.contains(name))
            || element.is_some_and(|element| other.starts_with(element) && has_secret_name(value))
    };
    key.is_empty()
        || has_secret_name(key)
        || has_secret_name(name)
        || file.contains("secret")
        || stage.flatten().any(is_called_secret)
}
