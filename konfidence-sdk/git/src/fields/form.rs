//! The form of a field's value, such as `{tag}` or `ghcr.io/acme/web:{tag}@{digest}`.

use std::ops::Range;
use std::sync::LazyLock;

use konfidence_types::git::GitField;
use regex::Regex;

use crate::fault::Fault;
use crate::versions::Version;

/// Each placeholder as `regex::escape` leaves it, and the values that it stands for. None of them can leave a YAML scalar.
const PLACEHOLDERS: [(&str, &str); 3] = [
    (r"\{tag\}", "(?<tag>[A-Za-z0-9_][A-Za-z0-9_.-]*)"),
    (r"\{version\}", "(?<tag>[A-Za-z0-9][A-Za-z0-9_.+-]*)"),
    (r"\{digest\}", "(?<digest>sha256:[0-9a-f]+)"),
];

pub(crate) struct Form<'a> {
    field: &'a GitField,
    pattern: Regex,
}

pub(super) fn text(field: &GitField) -> &str {
    field.value.as_deref().unwrap_or("{tag}")
}

/// Returns whether a field holds a chart's version. That of an OCI chart is a tag, and is known by its place.
pub(crate) fn is_chart(field: &GitField) -> bool {
    let path = field.path.as_deref().unwrap_or_default();
    let is_listed =
        ["dependencies[", "helmCharts["].iter().any(|list| path.starts_with(list)) && path.ends_with(".version");
    let is_source = ["spec.chart.spec.version", "spec.ref.tag", "spec.ref.semver", "spec.ref.digest"].contains(&path);
    text(field).contains("{version}") || is_listed || is_source || path.ends_with(".targetRevision")
}

/// Returns whether a field holds the digest of `component`.
pub(crate) fn is_pinned(fields: &[GitField], component: &str) -> bool {
    fields.iter().any(|field| field.component == component && text(field).contains("{digest}"))
}

impl<'a> Form<'a> {
    /// A form that begins with a placeholder is the whole value. Any other is found within the value.
    pub(crate) fn of(field: &'a GitField) -> Result<Self, Fault> {
        let form = text(field);
        let pattern =
            PLACEHOLDERS.iter().fold(regex::escape(form), |pattern, (name, values)| pattern.replace(name, values));
        let pattern = if form.starts_with('{') { format!("^{pattern}$") } else { pattern };
        let pattern = Regex::new(&pattern).ok().filter(|pattern| pattern.captures_len() > 1);
        let mistake = || {
            Fault::Target(format!(
                "the value {form:?} of a field in {} needs {{tag}}, {{digest}} or {{version}}, each at most once",
                field.file
            ))
        };
        Ok(Self { field, pattern: pattern.ok_or_else(mistake)? })
    }

    /// Returns the only part of `value` that has this form.
    pub(super) fn find(&self, value: &str) -> Option<Range<usize>> {
        let mut found = self.pattern.find_iter(value).map(|found| found.range());
        found.next().filter(|_| found.next().is_none())
    }

    pub(crate) fn version(&self, value: &str) -> Version {
        let part = |name| Some(self.pattern.captures(value)?.name(name)?.as_str().to_owned());
        Version { tag: part("tag").unwrap_or_default(), digest: part("digest").unwrap_or_default() }
    }

    pub(super) fn render(&self, version: &Version) -> Result<String, Fault> {
        let form = text(self.field);
        // Helm stores the plus of a version as an underscore in a tag.
        let value = form
            .replace("{digest}", &version.digest)
            .replace("{version}", &version.tag.replace('_', "+"))
            .replace("{tag}", &version.tag);
        if self.find(&value) != Some(0..value.len()) {
            let GitField { component, file, .. } = self.field;
            return Err(Fault::Versions(format!(
                "the version {:?} of {component} does not fit the form {form} in {file}; promote another vector",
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
