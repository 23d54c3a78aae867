//! The forms of names, amounts, schedules and images, as Kubernetes reads them.

use base64::Engine;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};

use crate::object::ImageRef;
use crate::object::json::quantity;

/// Returns whether a text has only letters, digits and `inner` signs, and none of those signs at an end.
fn is_word(text: &str, inner: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric();
    text.starts_with(is_plain)
        && text.ends_with(is_plain)
        && text.chars().all(|letter| is_plain(letter) || inner.contains(letter))
}

fn is_lower(text: &str) -> bool {
    !text.contains(|letter: char| letter.is_ascii_uppercase())
}

pub(super) fn is_dns_label(text: &str) -> bool {
    is_word(text, "-") && is_lower(text)
}

pub(super) fn is_subdomain(text: &str) -> bool {
    text.split('.').all(is_dns_label)
}

pub(super) fn is_port_name(text: &str) -> bool {
    is_dns_label(text) && !text.contains("--") && text.contains(|letter: char| letter.is_ascii_lowercase())
}

pub(super) fn is_label_value(text: &str) -> bool {
    text.is_empty() || (text.len() <= 63 && is_word(text, "-_."))
}

pub(super) fn is_label_key(text: &str) -> bool {
    let (prefix, name) = text.split_once('/').unwrap_or(("a", text));
    is_subdomain(prefix) && !name.is_empty() && is_label_value(name)
}

pub(super) fn is_quantity(text: &str) -> bool {
    // The server reads a unit without a number as zero.
    quantity(text.trim()).is_some() || (!text.is_empty() && quantity(&format!("0{text}")).is_some())
}

pub(super) fn is_base64(text: &str) -> bool {
    const LENIENT: GeneralPurpose = GeneralPurpose::new(
        &base64::alphabet::STANDARD,
        GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
    );
    LENIENT.decode(text.replace(['\r', '\n'], "")).is_ok()
}

/// The libraries for cron read other dialects, in which Sunday is also 7, and `L` is the last day.
pub(in crate::judge) fn is_schedule(text: &str) -> bool {
    const FIELDS: [(usize, usize, &str); 5] = [
        (0, 59, ""),
        (0, 23, ""),
        (1, 31, ""),
        (1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"),
        (0, 6, "sun mon tue wed thu fri sat"),
    ];
    let words: Vec<_> = text.split_whitespace().skip_while(|word| word.contains("TZ=")).collect();
    if let ["@yearly" | "@annually" | "@monthly" | "@weekly" | "@daily" | "@midnight" | "@hourly"] | ["@every", _] =
        words[..]
    {
        return true;
    }
    let fits = |(word, (least, most, names)): (&&str, (usize, usize, &str))| {
        let number = |text: &str| {
            let named =
                names.split_whitespace().position(|name| name.eq_ignore_ascii_case(text)).map(|place| place + least);
            named.or(text.parse().ok()).filter(|number| (least..=most).contains(number))
        };
        word.split(',').filter(|part| !part.is_empty()).all(|part| {
            let (range, step) = part.split_once('/').unwrap_or((part, "1"));
            let (from, to) = range.split_once('-').unwrap_or((range, range));
            step.parse::<u32>().is_ok_and(|step| step > 0)
                && (["*", "?"].contains(&from) || number(from).zip(number(to)).is_some_and(|(from, to)| from <= to))
        })
    };
    words.len() == FIELDS.len() && words.iter().zip(FIELDS).all(fits)
}

pub(in crate::judge) fn is_image(image: ImageRef<'_>) -> bool {
    let path = image
        .repository
        .split_once('/')
        .filter(|(host, _)| host.contains(['.', ':']))
        .map_or(image.repository, |(_, path)| path);
    let is_tag = |tag: &str| {
        (1..=128).contains(&tag.len()) && !tag.starts_with(['.', '-']) && is_word(&format!("a{tag}a"), "-_.")
    };
    let is_digest = |digest: &str| digest.split_once(':').is_some_and(|(_, hex)| is_word(hex, ""));
    // A name in capitals alone is one that Kustomize or a script still replaces.
    let is_stand_in = !path.contains(|letter: char| letter.is_ascii_lowercase());
    path.split('/').all(|part| is_word(part, "-_."))
        && (is_lower(path) || is_stand_in)
        && image.tag.is_none_or(is_tag)
        && image.digest.is_none_or(is_digest)
}
