//! Text on a page: invisible characters, sentences, times and vectors (W56, W63).

use std::collections::BTreeMap;
use std::fmt::Write;

use konfidence_sdk::Timestamp;
use konfidence_sdk::project::pushes::Wording;
use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::text::OneLine;
use konfidence_sdk_core::promotion::split_vector;
use maud::{Html, html};

/// Number of colours that mark vectors.
const COLOURS: usize = 8;

/// Shows the control and invisible characters of a whole document as the command line does. No template has any of its
/// own, and so none can forget this.
pub(super) fn visible(document: String) -> String {
    let is_plain = |letter: char| matches!(letter, ' '..='~');
    let (mut shown, mut rest) = (String::with_capacity(document.len()), &*document);
    while let Some(start) = rest.find(|letter| !is_plain(letter)) {
        let end = rest[start..].find(is_plain).map_or(rest.len(), |length| start + length);
        let _ = write!(shown, "{}{}", &rest[..start], OneLine(&rest[start..end]));
        rest = &rest[end..];
    }
    if shown.is_empty() { document } else { shown + rest }
}

/// Makes a message of the SDK a sentence. One that begins with the name of an object keeps its case.
pub(super) fn capital(text: &str) -> String {
    let first = text.split([' ', ';', ',']).next().unwrap_or_default().trim_end_matches(':');
    let mut text = text.to_owned();
    if !first.is_empty() && first.bytes().all(|byte| byte.is_ascii_lowercase()) {
        text[..1].make_ascii_uppercase();
    }
    if !text.is_empty() && !text.ends_with(['.', '!', '?']) {
        text.push('.');
    }
    text
}

/// Shows a message as a sentence, with its times in the browser's zone and its commands as code.
pub(super) fn sentence(text: &str) -> Html {
    let text = capital(text);
    let parts: Vec<_> = text.split('`').collect();
    // A vector or a name may have backquotes too, but no space between them.
    let is_command = |place: usize| place % 2 == 1 && place + 1 < parts.len() && parts[place].contains(' ');
    html! { @for (place, part) in parts.iter().enumerate() {
        @if is_command(place) { code { (part) } } @else {
            @if place > 0 && !is_command(place - 1) { "`" }
            (words(part))
        }
    } }
}

fn words(text: &str) -> Html {
    let pieces = text.split_inclusive(' ').map(|piece| {
        let word = piece.trim_end_matches([' ', ',', ';', ':', '.', ')']);
        // The SDK abbreviates a revision to twelve digits, and the rest of a page to seven.
        let revision = word.strip_prefix("sha256:").filter(|digits| digits.len() == 12);
        let time = word.parse::<Timestamp>().ok().filter(|_| word.ends_with('Z'));
        html! {
            @if let Some(time) = time { (at(time)) }
            @else if let Some(revision) = revision { code title=(word) { (short(revision)) } }
            @else if word == "InProgress" { "in progress" }
            @else { (word) }
            (piece[word.len()..])
        }
    });
    html! { @for piece in pieces { (piece) } }
}

/// Quotes what a user has written, with its line breaks.
pub(super) fn quoted(text: &str) -> Html {
    let lines = text.trim().lines().filter(|line| !line.trim().is_empty());
    html! { q { @for (number, line) in lines.enumerate() { @if number > 0 { br; } (line) } } }
}

pub(super) fn plural(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Joins names as a sentence does, and counts those beyond the fifth.
pub(super) fn listed(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        _ if names.len() > 6 => format!("{} and {} more", names[..5].join(", "), names.len() - 5),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Shows an instant. The script replaces the text, here and below.
pub(super) fn at(time: Timestamp) -> Html {
    html! { time datetime=(format!("{time:.3}")) data-as="at" { (time.strftime("%Y-%m-%d %H:%M UTC").to_string()) } }
}

/// Shows the time that has passed since `time`, such as `14 min`.
pub(super) fn since(time: Timestamp, now: Timestamp) -> Html {
    html! { time datetime=(format!("{time:.3}")) data-as="since" { (span(now.duration_since(time).as_secs())) } }
}

/// Counts down to `time` on the server's clock.
pub(super) fn countdown(time: Timestamp, now: Timestamp) -> Html {
    html! { time datetime=(format!("{time:.3}")) data-as="left" { (span(time.duration_since(now).as_secs())) } }
}

pub(super) fn span(seconds: i64) -> String {
    match seconds.max(0) {
        seconds @ ..60 => format!("{seconds} s"),
        seconds @ ..3600 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3600),
        seconds => format!("{} days", seconds / 86_400),
    }
}

/// How the vectors or revisions of one application are shown.
pub(super) struct Marks {
    /// Repository and component of the source's vector.
    component: Option<String>,
    /// The version of each revision of a Product.
    pub(super) versions: BTreeMap<String, String>,
    /// The colours of the vectors that are shown together.
    colours: BTreeMap<String, usize>,
    /// The subject of the commit, for each vector whose version is a hash.
    subjects: BTreeMap<String, String>,
}

/// Returns the colour that a vector has on every page, unless another there has it too. Successive versions get different ones.
fn colour(vector: &str) -> usize {
    vector.bytes().fold(0, |colour, byte| (colour * 3 + usize::from(byte)) % COLOURS)
}

/// Shows a name that loses its beginning where it does not fit, because long names differ at their ends.
pub(super) fn ends(name: &str) -> Html {
    html! { @if name.len() > 18 { span.ends title=(name) { bdi dir="ltr" { (name) } } } @else { (name) } }
}

impl Marks {
    /// Takes the first of `vectors` for the source's.
    pub(super) fn new<'a>(vectors: impl IntoIterator<Item = &'a str>) -> Self {
        let mut vectors = vectors.into_iter().filter(|vector| !vector.is_empty()).peekable();
        let component = vectors.peek().copied().and_then(split_vector).map(|(component, _)| component.to_owned());
        let mut colours = BTreeMap::<String, usize>::new();
        for vector in vectors {
            let mut choices = (0..COLOURS).map(|step| (colour(vector) + step) % COLOURS);
            let Some(free) = choices.find(|choice| colours.values().all(|taken| taken != choice)) else { break };
            colours.entry(vector.into()).or_insert(free);
        }
        Self { component, versions: BTreeMap::new(), colours, subjects: BTreeMap::new() }
    }

    /// Has each vector whose version is a hash show the subject of its commit too.
    pub(super) fn with(self, wording: Option<&Wording>) -> Self {
        Self { subjects: wording.map(|wording| wording.subjects().clone()).unwrap_or_default(), ..self }
    }

    /// Shows a vector. Its version stands for it only if the rest is that of the source's vector: the same version of
    /// another component must not look like the expected one.
    pub(super) fn vector(&self, vector: &str) -> Html {
        if vector.is_empty() {
            return html! { span.dim { "No vector" } };
        }
        let version = split_vector(vector).filter(|(component, _)| self.component.as_deref() == Some(component));
        let named = Versions::in_name(vector).map(|versions| versions.to_string());
        let shown = named.as_deref().or(version.map(|(_, version)| version)).unwrap_or(vector);
        // In an assembled version, the time of day is what tells two of one day apart.
        let time = shown.rsplit_once('-').and_then(|(date, time)| Some((date, time.strip_suffix('Z')?)));
        let time = time.filter(|(_, time)| time.len() == 9 && time.bytes().all(|it| it.is_ascii_digit()));
        let colour = self.colours.get(vector).copied().unwrap_or_else(|| colour(vector));
        html! { span class={ "version v" (colour) } title=(vector) {
            @match (self.versions.get(vector), time) {
                (Some(version), _) => code { (version) " " span.dim { (vector) } },
                (None, None) => code { (ends(shown)) },
                (None, Some((date, time))) => code {
                    span.dim { (date) "-" } b.clock { span { (time[..2]) } span { (time[2..4]) } span { (time[4..6]) } }
                    span.dim { (time[6..]) "Z" }
                },
            }
            @if let Some(subject) = self.subjects.get(vector) { q.subject.dim title=(subject) { (subject) } }
        } }
    }
}

/// Shows a whole reference, with its version in bold.
pub(super) fn reference(vector: &str) -> Html {
    let version = split_vector(vector).map_or("", |(_, version)| version);
    html! { p.reference { code { (path(&vector[..vector.len() - version.len()])) b { (version) } } } }
}

/// Shows a path that wraps after its slashes.
pub(super) fn path(text: &str) -> Html {
    html! { @for element in text.split_inclusive('/') { (element) wbr; } }
}

/// Returns the first digits of a revision or a digest.
pub(super) fn short(digest: &str) -> &str {
    let digits = digest.rsplit(':').next().unwrap_or(digest);
    digits.get(..7).unwrap_or(digits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_becomes_a_sentence_in_the_terms_of_the_page() {
        for (message, shown) in [
            ("sign it with `cosign sign <b>`", "Sign it with <code>cosign sign &lt;b&gt;</code>."),
            (
                "oci://rye runs sha256:0123456789ab",
                r#"oci://rye runs <code title="sha256:0123456789ab">0123456</code>."#,
            ),
            ("vector a`b`c is not `d e", "Vector a`b`c is not `d e."),
        ] {
            assert_eq!(sentence(message).into_string(), shown);
        }
    }

    #[test]
    fn vectors_that_are_shown_together_differ_in_colour() {
        let vectors = ["example/menu:1", "example/menu:9"];
        assert_eq!(colour(vectors[0]), colour(vectors[1]));
        let marks = Marks::new([vectors, vectors].concat());
        let [one, other] = vectors.map(|vector| marks.vector(vector).into_string()[21..23].to_owned());
        assert_ne!(one, other);
    }

    #[test]
    fn w63_only_vectors_of_the_source_are_shortened() {
        let marks = Marks::new(["example/menu:2"]);
        let shown = ["example/menu:1", "other/menu:2", "example/menu:2", "example/menu:1"].map(|vector| {
            let html = marks.vector(vector).into_string();
            format!("{} {}", &html[21..23], html.split("code>").nth(1).unwrap().trim_end_matches("</"))
        });
        assert_eq!(shown, ["v3 1", "v6 other/menu:2", "v4 2", "v3 1"]);
    }
}
