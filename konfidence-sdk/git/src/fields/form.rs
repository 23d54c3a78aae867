//! The form of a field's value, such as `{tag}` or `ghcr.io/acme/web:{tag}@{digest}`.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use konfidence_types::git::GitField;
use regex::Regex;

use crate::fault::Fault;
use crate::versions::Version;

/// Each placeholder as `regex::escape` leaves it, and the values that it stands for. None of them can leave a YAML scalar.
const PLACEHOLDERS: [(&str, &str); 4] = [
    (r"\{tag\}", "(?<tag>[A-Za-z0-9_][A-Za-z0-9_.-]*)"),
    (r"\{version\}", "(?<tag>[A-Za-z0-9][A-Za-z0-9_.+-]*)"),
    (r"\{digest\}", "sha256:(?<digest>[0-9a-f]+)"),
    (r"\{sha256\}", "(?<digest>[0-9a-f]{64})"),
];

pub(crate) struct Form<'a> {
    field: &'a GitField,
    /// The text before the first placeholder.
    prefix: &'a str,
    /// The pattern of the rest.
    pattern: Arc<Regex>,
}

/// Returns the text before the first placeholder.
pub(crate) fn prefix(form: &str) -> &str {
    &form[..["{tag}", "{version}", "{digest}", "{sha256}"].iter().filter_map(|name| form.find(name)).min().unwrap_or(0)]
}

/// Returns a compiled pattern. Without their prefixes, thousands of fields have only a few.
fn compiled(pattern: String) -> Option<Arc<Regex>> {
    static KNOWN: Mutex<BTreeMap<String, Option<Arc<Regex>>>> = Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if known.len() > 64 {
        known.clear();
    }
    known.entry(pattern).or_insert_with_key(|pattern| Regex::new(pattern).ok().map(Arc::new)).clone()
}

/// Returns whether a field holds the revision of a remote base, which only the applied commit confirms.
pub(crate) fn is_git_ref(field: &GitField) -> bool {
    text(field).contains("ref={version}")
}

pub(crate) fn text(field: &GitField) -> &str {
    field.value.as_deref().unwrap_or("{tag}")
}

/// Returns whether a field holds the version of a chart that its own file lists, so that the file's reader renders the chart.
pub(crate) fn is_listed_chart(field: &GitField) -> bool {
    let path = field.path.as_deref().unwrap_or_default();
    ["dependencies[", "helmCharts["].iter().any(|list| path.starts_with(list)) && path.ends_with(".version")
}

/// Returns whether a field holds a chart's version. That of an OCI chart is a tag, and is known by its place.
pub(crate) fn is_chart(field: &GitField) -> bool {
    let path = field.path.as_deref().unwrap_or_default();
    let is_source = ["spec.chart.spec.version", "spec.ref.tag", "spec.ref.semver", "spec.ref.digest"].contains(&path);
    text(field).contains("{version}") || is_listed_chart(field) || is_source || path.ends_with(".targetRevision")
}

/// Returns whether a field holds a digest and nothing else.
pub(super) fn is_only_digest(field: &GitField) -> bool {
    ["{digest}", "{sha256}"].contains(&text(field))
}

/// Returns whether a field holds the digest of `component`.
pub(crate) fn is_pinned(fields: &[GitField], component: &str) -> bool {
    let has_digest = |field| text(field).contains("{digest}") || text(field).contains("{sha256}");
    fields.iter().any(|field| field.component == component && has_digest(field))
}

impl<'a> Form<'a> {
    /// A form that begins with a placeholder is the whole value. Any other is found within the value.
    pub(crate) fn of(field: &'a GitField) -> Result<Self, Fault> {
        let form = text(field);
        let (prefix, rest) = form.split_at(prefix(form).len());
        let pattern =
            PLACEHOLDERS.iter().fold(regex::escape(rest), |pattern, (name, values)| pattern.replace(name, values));
        let end = if form.starts_with('{') { "$" } else { "" };
        let pattern = compiled(format!("^{pattern}{end}")).filter(|pattern| pattern.captures_len() > 1);
        let mistake = || {
            Fault::Target(format!(
                "a field in the file {} has the invalid `value` {form:?}; \
                 it must contain {{tag}}, {{digest}}, {{sha256}} or {{version}}, and each of them at most once",
                field.file
            ))
        };
        Ok(Self { field, prefix, pattern: pattern.ok_or_else(mistake)? })
    }

    /// Returns the only part of `value` that has this form.
    pub(super) fn find(&self, value: &str) -> Option<Range<usize>> {
        let starts = value.match_indices(self.prefix).take(if self.prefix.is_empty() { 1 } else { usize::MAX });
        let found = starts.filter_map(|(start, prefix)| {
            let rest = start + prefix.len();
            Some(start..rest + self.pattern.find(&value[rest..])?.end())
        });
        // A branch such as `release/1.4` would be taken for `release`.
        let mut found = found.filter(|found| !is_git_ref(self.field) || !value[found.end..].starts_with('/'));
        found.next().filter(|_| found.next().is_none())
    }

    pub(crate) fn version(&self, value: &str) -> Version {
        let part =
            |name| Some(self.pattern.captures(value.strip_prefix(self.prefix)?)?.name(name)?.as_str().to_owned());
        let digest = part("digest").map(|hex| format!("sha256:{hex}"));
        Version { tag: part("tag").unwrap_or_default(), digest: digest.unwrap_or_default() }
    }

    pub(super) fn render(&self, version: &Version) -> Result<String, Fault> {
        let form = text(self.field);
        // Helm stores the plus of a version as an underscore in a tag.
        let value = form
            .replace("{digest}", &version.digest)
            .replace("{sha256}", version.digest.trim_start_matches("sha256:"))
            .replace("{version}", &version.tag.replace('_', if is_git_ref(self.field) { "_" } else { "+" }))
            .replace("{tag}", &version.tag.replace('+', "_"));
        if self.find(&value) != Some(0..value.len()) {
            let GitField { component, file, .. } = self.field;
            return Err(Fault::Versions(format!(
                "the version {:?} of {component} does not fit the format {form} of its field in {file}; \
                 promote another vector",
                version.to_string()
            )));
        }
        Ok(value)
    }
}

/// Returns whether YAML 1.1 or 1.2 would read a bare value as something other than text.
pub(super) fn needs_quotes(value: &str) -> bool {
    static NO_TEXT: LazyLock<Option<Regex>> = LazyLock::new(|| {
        Regex::new(r"(?i-u)^(y|n|yes|no|on|off|true|false|null|0x[0-9a-f_]+|0[ob][0-7_]+|\d[\d_]*(\.[\d_]*)?(e[-+]?\d+)?|\d{4}-\d\d?-\d\d?)$").ok()
    });
    NO_TEXT.as_ref().is_none_or(|pattern| pattern.is_match(value))
}
