//! What decides a field's version beside the field itself: a digest, a lock file or a vendored chart (V5, V138).

use konfidence_sdk_base::located::Node;
use konfidence_types::git::GitField;

use super::locate::locate;
use super::{dependency_at, has_field, is_chart, is_same_value, neighbours, parsed, text_of, value_in};
use crate::Files;
use crate::fault::Fault;

pub(crate) enum Pin {
    /// The digests beside a tag that are no fields. An alias is empty.
    Digests(Vec<String>),
    Lock {
        file: String,
        chart: String,
    },
    Vendored {
        folder: String,
        chart: String,
    },
}

/// Returns the pins of `field`, which is one of `fields`, each with its refusal.
pub(crate) fn of(fields: &[GitField], field: &GitField, files: &Files) -> Result<Vec<(Pin, Fault)>, Fault> {
    let text = text_of(field, files)?;
    let place = locate(field, text)?;
    let mut pins = Vec::new();
    let digests = place.digests.iter().filter(|start| !is_chart(field) && !has_field(fields, field, text, **start));
    let is_in_digest = |letter: &char| letter.is_ascii_alphanumeric() || *letter == ':';
    let digests: Vec<String> = digests.map(|start| text[*start..].chars().take_while(is_in_digest).collect()).collect();
    if !digests.is_empty() {
        pins.push(Pin::Digests(digests));
    }
    if let Some([file, folder]) = neighbours(field)
        && let Some(chart) = dependency_at(text, place.span.start)
    {
        if copies(files, &folder, &chart).next().is_some() {
            pins.push(Pin::Vendored { folder, chart: chart.clone() });
        }
        if files.contains_key(&file) {
            pins.push(Pin::Lock { file, chart });
        }
    }
    let refusal = |pin: &Pin| match pin {
        Pin::Digests(_) => "the image is also pinned by a digest, so changing only this tag would keep the old image \
            running; add a field for the digest, whose `value` contains {digest}, or {sha256} if it lacks `sha256:`"
            .to_owned(),
        Pin::Lock { file: path, .. } | Pin::Vendored { folder: path, .. } => format!(
            "{path} pins this chart dependency, so Helm would ignore or refuse a new version; remove {path} from git"
        ),
    };
    let refusals: Vec<_> = pins.iter().map(|pin| Fault::at(&field.file, place.line, refusal(pin))).collect();
    Ok(pins.into_iter().zip(refusals).collect())
}

/// Refuses the first field that has a pin.
pub(crate) fn refuse(fields: &[GitField], files: &Files) -> Result<(), Fault> {
    let refuse = |field| of(fields, field, files)?.into_iter().next().map_or(Ok(()), |(_, refusal)| Err(refusal));
    fields.iter().try_for_each(refuse)
}

/// Returns the `refusal` of a pin in words for a revert or a rollback to `version`.
pub(crate) fn refuse_way_back(pin: &Pin, refusal: Fault, version: &str) -> Fault {
    let Fault::Line { file, line, .. } = refusal else { return refusal };
    let why = match pin {
        Pin::Digests(_) => format!(
            "the image is also pinned by a digest that is not known to be that of {version}, so the tag alone would \
             not bring {version} back; remove the digest from git"
        ),
        Pin::Lock { file: path, .. } | Pin::Vendored { folder: path, .. } => format!(
            "{path} pins this chart dependency to another version than {version}, so Helm would not go back to \
             {version}; remove {path} from git"
        ),
    };
    Fault::Line { file, line, why }
}

/// Returns the archives and the folder of `chart` among the vendored charts. `redis-cluster` is no copy of `redis`.
pub(crate) fn copies<'a>(files: &'a Files, folder: &str, chart: &'a str) -> impl Iterator<Item = &'a str> + use<'a> {
    let has_version = |rest: &str| {
        let version = rest.strip_prefix('-').map(|version| version.trim_start_matches('v'));
        version.is_some_and(|version| version.starts_with(|first: char| first.is_ascii_digit()))
    };
    let is_copy = move |rest: &str| ["", ".tgz"].contains(&rest) || has_version(rest);
    let names = files.get(folder).into_iter().flat_map(|names| names.lines());
    names.filter(move |name| name.strip_prefix(chart).is_some_and(is_copy))
}

/// Returns whether a lock file has `chart`, and only in this `version`.
pub(crate) fn is_locked_at(lock: &str, chart: &str, version: &str) -> bool {
    let Ok(documents) = parsed::documents(lock) else { return false };
    let all = documents.first().and_then(|lock| lock.get("dependencies")).map(Node::items).unwrap_or_default();
    let mut own = all.iter().filter(|it| it.get("name").and_then(|name| name.text()) == Some(chart)).peekable();
    own.peek().is_some() && own.all(|it| it.get("version").and_then(|locked| locked.text()) == Some(version))
}

/// Returns whether `text` is the `Chart.yaml` of a chart with this `version`.
pub(crate) fn is_chart_at(text: &str, version: &str) -> bool {
    let documents = parsed::documents(text).unwrap_or_default();
    documents.first().and_then(|chart| chart.get("version")?.text()) == Some(version)
}

/// Returns whether the stage had `digests`, and no others, when it last had `tag`. The oldest of `revisions` comes first.
///
/// A digest that has come later than the tag does not count, because it may have been committed ahead of the next tag.
pub(crate) fn had_digests(
    fields: &[GitField],
    field: &GitField,
    (tag, digests): (&str, &[String]),
    revisions: &[(String, Files)],
) -> bool {
    let has_tag = |files: &&Files| value_in(field, files).is_some_and(|value| is_same_value(field, &value, tag));
    let digests_in = |files: &Files| {
        let mut pins = of(fields, field, files).ok()?.into_iter();
        pins.find_map(|(pin, _)| if let Pin::Digests(digests) = pin { Some(digests) } else { None })
    };
    // The newest revisions may be those of the way back itself.
    let earlier = revisions.iter().rev().map(|(_, files)| files).skip_while(has_tag);
    let found: Vec<_> = earlier.skip_while(|files| !has_tag(files)).take_while(has_tag).map(digests_in).collect();
    found.last().is_some_and(Option::is_some)
        && found.iter().flatten().all(|earlier| earlier == digests)
        && !digests.iter().any(String::is_empty)
}
