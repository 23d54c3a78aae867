//! The schemas of the SDK's table and review, whose types have none. A test compares them with real responses.

#![allow(dead_code, reason = "these types only describe JSON")]

use schemars::JsonSchema;

/// What runs in each stage, and what waits.
#[derive(JsonSchema)]
pub(super) struct VersionTable {
    /// Each stage comes after its source.
    stages: Vec<String>,
    rows: Vec<VersionRow>,
    /// Why things have failed or wait, the most urgent first.
    notes: Vec<VersionNote>,
    /// For each app and stage, the newest version that waits for approval.
    decisions: Vec<Review>,
}

/// One component in all stages.
#[derive(JsonSchema)]
struct VersionRow {
    /// The app or the component, or `APP/COMPONENT` if an app has several.
    name: String,
    /// One for each of `stages`; null if that stage does not have it.
    cells: Vec<Option<VersionCell>>,
}

/// One component in one stage.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
struct VersionCell {
    /// The name of the Stage object.
    stage_name: String,
    version: String,
    state: VersionState,
    next: Vec<NextVersion>,
}

/// A version that waits, is on its way, or was taken back.
#[derive(JsonSchema)]
struct NextVersion {
    version: String,
    state: VersionState,
    #[serde(skip_serializing_if = "Option::is_none")]
    promotion: Option<String>,
    /// Its open pull request.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    /// Whether it is the target of a rollback that git has yet to get.
    #[serde(rename = "isRollback", default, skip_serializing_if = "std::ops::Not::not")]
    is_rollback: bool,
}

/// Why something has failed or waits.
#[derive(JsonSchema)]
struct VersionNote {
    /// Empty if it is about the whole stage.
    apps: Vec<String>,
    /// Empty if it is about the whole project.
    stage: String,
    state: VersionState,
    text: String,
}

/// What an approver has to know about a version. Escape its texts before you show them.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Review {
    promotion: String,
    vector: String,
    app: String,
    stage: String,
    /// What to send with the approval: the new tag, perhaps with a code after `@`.
    version: String,
    title: String,
    /// Null if the changes are not known.
    changes: Option<Vec<VersionChange>>,
    warnings: Vec<String>,
    /// The other stages that have had it, the earliest first.
    runs: Vec<StageRun>,
    not_examined: Vec<String>,
    /// Null until the configuration has been compared.
    configuration: Option<ChangedConfiguration>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rollback: Option<RollbackReason>,
}

/// Who has asked for a rollback, and why.
#[derive(JsonSchema)]
struct RollbackReason {
    /// Absent if a policy's watch has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<String>,
    reason: String,
}

/// A component whose version changes.
#[derive(JsonSchema)]
struct VersionChange {
    component: String,
    from: Option<String>,
    to: Option<String>,
    /// A page with the changes of its source code.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
}

/// How a version has done in another stage.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
struct StageRun {
    stage: String,
    outcome: String,
    has_run: bool,
    has_failed: bool,
    /// The start of its run, in RFC 3339.
    since: Option<String>,
    /// The checks that it has passed.
    checks: Vec<String>,
    commits: Vec<StageCommit>,
    has_all_commits: bool,
    /// The files in which those commits have changed more than a version.
    config: Vec<String>,
}

/// A commit that has brought a version to a stage.
#[derive(JsonSchema)]
struct StageCommit {
    id: String,
    author: String,
    subject: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
}

/// The keys that the source stage has changed with a version, and that the target lacks. It has no values.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ChangedConfiguration {
    source: String,
    /// The first 25 of `total`.
    keys: Vec<ChangedKey>,
    total: usize,
    /// Whether everything could be compared.
    is_complete: bool,
}

/// One key or file.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ChangedKey {
    /// Empty if the change is about the whole file.
    key: String,
    change: KeyChange,
    source_file: String,
    target_file: String,
    /// Whether the two stages had different values before.
    has_differed: bool,
}

#[derive(JsonSchema)]
enum KeyChange {
    Added,
    Changed,
    Removed,
}

/// The state of a version in a stage. Later releases may add states.
#[derive(JsonSchema)]
enum VersionState {
    Running,
    Hotfix,
    WaitsForSource,
    Deploying,
    WaitsForGates,
    Held,
    WaitsForMerge,
    WaitsForApproval,
    Aborted,
    Unknown,
    NotReady,
    Failed,
}
