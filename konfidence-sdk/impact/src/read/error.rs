//! Why there is no forecast. The errors of Helm and kubectl quote values, so only their classified cause is shown (F3).

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use konfidence_sdk_base::RefusalClass;
use regex::Regex;

use RefusalClass::{BadRequest, Forbidden, NotFound, Refused, Unavailable, Unreadable};

/// A failure whose message names the cause and the remedy, and quotes no value.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ForecastError {
    class: RefusalClass,
    message: String,
    raw: String,
}

pub(super) const NAME_IN_USE: &str = "a release of this name is installed already: use `helm upgrade --install`";

/// What the other programs print, with its cause and remedy. The first row that fits counts. `$1` and `$2` stand
/// for the groups of the pattern, which match only names.
const CAUSES: &[(&str, RefusalClass, &str)] = &[
    (
        r#"cannot ([a-z]+) resource "([a-z0-9./-]+)""#,
        Forbidden,
        "your account may not $1 $2, which the deployment needs too: use the account that deploys, or ask an admin for that permission",
    ),
    (
        r"(?:execution error at \(|parse error (?:at \(|on )|template: )([\w./-]+/templates/[\w./-]+(?::\d+)?)",
        Unreadable,
        "the chart does not render at $1: give it the values that it requires, or correct that template",
    ),
    (
        r"(?m)^(?:Error: )?(?:[A-Z]+ FAILED: )?([\w./-]+/templates/[\w./-]+:\d+)",
        Unreadable,
        "the chart does not render at $1: give it the values that it requires, or correct that template",
    ),
    (
        r"another operation \(install/upgrade/rollback\) is in progress",
        Refused,
        "the release has a pending revision, so Helm refuses to deploy: wait for the deployment that runs. If that was killed, \
         `helm history` shows the last deployed revision, and `helm rollback` returns to it; a first installation needs `helm uninstall`",
    ),
    (
        r"has no deployed releases",
        NotFound,
        "the release is not installed in this namespace: add --install for a first installation, or correct its name and --namespace",
    ),
    (r"cannot re-?use a name that is still in use", Refused, NAME_IN_USE),
    (
        r#"(\w+) "([\w.:-]+)" in namespace "[\w-]*" exists and cannot be imported"#,
        Refused,
        "$1 $2 exists and is no part of this release, so Helm refuses to deploy: rename it, or add --take-ownership",
    ),
    (
        r#"no matches for kind "(\w+)" in version "([\w./-]+)""#,
        Refused,
        "the cluster does not serve the kind $1 of $2: apply its CRD first, also one from the folder crds, or use a version that the cluster has",
    ),
    (
        r"provide credentials|Unauthorized|must be logged in",
        Forbidden,
        "the cluster does not accept your credentials: log in again, or correct the token",
    ),
    (
        r"(?i)cluster unreachable|unable to connect to the server|connection to the server .* was refused",
        Unavailable,
        "the cluster does not answer: check the kubeconfig and its context, or compare two renderings without a cluster, with --from",
    ),
    (
        r#"invalid argument "server" for "--dry-run""#,
        BadRequest,
        "this Helm cannot make a dry run on the server: install Helm 3.13 or newer",
    ),
    (r"unknown flag: (--[a-z-]+)", BadRequest, "this version of the program has no option $1: remove it"),
    (
        r"missing in charts/ directory",
        Unreadable,
        "the chart lacks its dependencies: run `helm dependency build` first, as your deployment does",
    ),
    (
        r"failed parsing (--set[a-z-]*) data",
        BadRequest,
        "a value of $1 is not of the form KEY=VALUE, or names no file: escape its commas, and check that its variables are set",
    ),
    (
        r"values don't meet the specifications of the schema",
        Unreadable,
        "the values do not fit the chart's values.schema.json: correct them",
    ),
    (r"failed to parse |cannot load values", Unreadable, "a file of values is no valid YAML: correct it"),
    (
        r#"path "[^"]*" not found|repo \S+ not found|Chart\.yaml file is missing|failed to download|non-absolute URLs|not a valid chart repo|failed to perform "#,
        NotFound,
        "the chart was not found: check its path and the working folder, or its repository, version and credentials",
    ),
    (
        r"accumulating resources from '(?:https?://|git@|github\.com/)",
        Unreadable,
        "a URL in a kustomization cannot be fetched: check it, its `ref` and the network",
    ),
    (
        r#"(?:no matches for Id |no resource matches strategic merge patch ")(\w+)[^/ ]*/([\w-]+)"#,
        Unreadable,
        "a patch is for $1 $2, which the overlay does not have: correct the patch's name, or add that object",
    ),
    (
        r"already registered id: (\w+)[^/ ]*/([\w-]+)",
        Unreadable,
        "the overlay has $1 $2 twice: remove one, or make it a patch",
    ),
    (r"operation does not apply", Unreadable, "a JSON patch has a path that its object lacks: correct that path"),
    (
        r"accumulating resources from '([\w./-]+)': evalsymlink failure on '[^']*' : lstat [^:]*: no such file",
        NotFound,
        "a kustomization names $1, which does not exist: add that, or correct `resources`",
    ),
    (
        r"no such file or directory|unable to find one of 'kustomization",
        NotFound,
        "a file that the command needs does not exist: check its paths and the working folder",
    ),
    (
        r"requires \d+ arguments?|expected at most two arguments|must either provide a name|requires at least",
        BadRequest,
        "the command needs one release name and one chart: check that its variables are set, and quote those with spaces",
    ),
    (r"all resources selected for prune", BadRequest, "kubectl refuses --prune without a selector: add -l or --all"),
    (
        r"error validating|unable to build kubernetes objects",
        Unreadable,
        "a rendered object does not fit the schema of its kind: correct the template or its values",
    ),
];

impl ForecastError {
    pub(super) fn new(class: RefusalClass, message: impl Into<String>) -> Self {
        Self { class, message: message.into(), raw: String::new() }
    }

    pub(super) fn usage(message: impl Into<String>) -> Self {
        Self::new(BadRequest, message)
    }

    pub(super) fn with_raw(self, raw: &str) -> Self {
        Self { raw: raw.trim().to_owned(), ..self }
    }

    /// Classifies what Helm, kubectl or Kustomize has written to stderr before it failed. `run` names that run for a user.
    pub fn of_program(run: &str, stderr: &str) -> Self {
        // Warnings come first, and may be about something else.
        let start = ["Error: ", "error: "].iter().find_map(|mark| stderr.find(mark)).unwrap_or(0);
        let known = CAUSES.iter().find_map(|(pattern, class, message)| {
            let groups = Regex::new(pattern).ok()?.captures(&stderr[start..])?;
            let mut text = String::new();
            groups.expand(message, &mut text);
            Some(Self::new(*class, text))
        });
        known.unwrap_or_else(|| Self::new(Unreadable, format!("{run} has failed"))).with_raw(stderr)
    }

    /// Returns what kind of failure it is.
    pub fn class(&self) -> RefusalClass {
        self.class
    }

    /// Returns the text of the program, the parser or the server, which may quote secrets. It is empty if there is none.
    pub fn raw(&self) -> &str {
        &self.raw
    }
}

/// Leaves the raw text out, because a `main` that returns this error prints it so.
impl std::fmt::Debug for ForecastError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ForecastError").field("message", &self.message).finish_non_exhaustive()
    }
}

#[cfg(feature = "core")]
impl konfidence_sdk_core::kernel::Classified for ForecastError {
    fn class(&self) -> RefusalClass {
        self.class
    }

    fn code(&self) -> &'static str {
        "NoForecast"
    }

    fn store_error(&self) -> Option<&konfidence_sdk_core::store::StoreError> {
        None
    }
}

/// Returns the first group of `pattern` in a text of another program.
pub(crate) fn captured(pattern: &'static str, text: &str) -> Option<String> {
    // A server may refuse thousands of objects.
    static COMPILED: Mutex<BTreeMap<&str, Option<Regex>>> = Mutex::new(BTreeMap::new());
    let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    Some(
        compiled
            .entry(pattern)
            .or_insert_with(|| Regex::new(pattern).ok())
            .as_ref()?
            .captures(text)?
            .get(1)?
            .as_str()
            .to_owned(),
    )
}
