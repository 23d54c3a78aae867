//! Promotion through a team's git repository: where a stage's versions stand in git, and what a project may write.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::catalogue::Kind;
use crate::extension::Extension;
use crate::{GoDuration, schema};

/// Type of the DeploymentTarget whose Stage is released by commits.
pub const GIT_TYPE: &str = "konfidence.cloud/git";

/// The condition of a Stage and its VectorDeployment whose message is the page of the vector's commit or pull request. Its reason
/// is `WaitingForMerge` while that is open.
pub const COMMIT: &str = "Commit";

/// The condition of a Stage and its VectorDeployment that says why the active vector is not ready. Its reason is
/// [`RELEASE_FAILED`] if that vector's own pods keep failing, [`GIT_NOT_READ`], or else `OtherCause`.
pub const UNREADY: &str = "Unready";

/// The only reason of [`UNREADY`] that fails a policy's watch.
pub const RELEASE_FAILED: &str = "ReleaseFailed";

/// The reason of [`UNREADY`] while a workload has another version, and git cannot be read to see whether someone committed that.
pub const GIT_NOT_READ: &str = "GitNotRead";

/// The condition of a project's VectorTemplate that says whether `konfidence.yaml` on the branch is the applied one. Its reason is
/// `Applied` or `FileDiffers`.
pub const FILE_APPLIED: &str = "FileApplied";

/// On a project's namespace: what its stages may write and observe. Absent: nothing.
pub const GIT_ACCESS: Extension<Vec<GitAccess>> = Extension::new("konfidence.cloud/git-access");

/// On a VectorTemplate: `true` if the version of each component is the tag that was resolved, and CI may name versions.
pub const RECORD_TAGS: Extension<bool> = Extension::new("konfidence.cloud/record-tags");

pub(crate) fn kinds() -> Vec<Kind> {
    vec![Kind::foreign::<StatefulSet>()]
}

/// The place of a stage in a git repository.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent settings")]
pub struct GitTarget {
    /// The repository's HTTPS URL, without credentials.
    #[schemars(length(min = 1, max = 1024))]
    pub url: String,
    /// Whether credentials may be sent to an `http://` URL that is not on the loopback interface.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plain_http: bool,
    /// The branch that Argo CD or Flux follows.
    #[schemars(length(min = 1, max = 200))]
    pub branch: String,
    /// The values that a promotion changes.
    #[schemars(length(min = 1, max = 128))]
    pub fields: Vec<GitField>,
    /// The objects that show what runs, as `KIND/NAMESPACE/NAME`. The kinds are `Application`, `HelmRelease`,
    /// `Kustomization`, `Deployment` and `StatefulSet`. Nothing is released to a stage for which this list is empty.
    #[schemars(length(max = 32), inner(length(max = 340)))]
    pub observe: Vec<String>,
    /// Whether each change is a pull request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pull_request: bool,
    /// Whether the host is asked to merge each pull request once its own checks and reviews allow that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub auto_merge: bool,
    /// Whether every open pull request against the branch gets the status `konfidence/gates`, and not only those that
    /// Konfidence has opened.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gate_all_pull_requests: bool,
    /// How long a sync and its rollout may take. Waits for a person do not count. Absent: `10m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<GoDuration>,
    /// The author of the commits, as `Name <address>`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub author: Option<String>,
    /// A commit's title and further lines, in which `{action}`, `{stage}` and `{versions}` are replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 500))]
    pub message: Option<String>,
    /// Makes this the target of one app among many. It then serves only the Stage of its own name, which adopts the commits of
    /// other writers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<GitApp>,
    /// The rules of the flow that leads to the stage. They are checked again before each commit and merge, so a change of them
    /// also holds a vector whose promotion has started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flow: Option<GitFlow>,
}

/// What a vector needs in order to enter a stage through git.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct GitFlow {
    /// The Landscape that it has to come from. Absent: this is a first stage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub source: Option<String>,
    /// Whether a person has to have approved it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub require_approval: bool,
    /// Whether a pod has to have run each new version in an earlier stage, unless a person approves it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub require_running_pod: bool,
    /// For an app: whether a person has to approve it if the source has changed configuration with it that this stage lacks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub approve_configuration: bool,
    /// The stage's soak, which a policy enforces. Absent: a version has to run for two minutes in the source stage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub soak: Option<GoDuration>,
    /// How long after its activation a release is still reverted if its pods keep crashing. Absent: `10m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch: Option<GoDuration>,
    /// Whether a version that fails here is held in all other stages. If not, it is held only in those that follow this one.
    /// Absent: `true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holds_others: Option<bool>,
}

/// The settings of a target that is one app of a repository.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct GitApp {
    /// The Landscape from which the app is promoted. Absent: this is its first stage, whose fields may be marked for other updaters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63))]
    pub source: Option<String>,
    /// The clusters that each have to show a version. Absent: `in-cluster`, which is that of the controllers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 63)))]
    pub clusters: Vec<String>,
    /// The entries of `observe` that apply other apps too. Only this app's workloads in them are judged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(max = 340)))]
    pub shared: Vec<String>,
    /// An HTTPS page with the changes of the app's source code, in which `{component}`, `{from}` and `{to}` are replaced.
    /// `{fromCommit}` and `{toCommit}` stand for the commits within those two tags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 500))]
    pub changes: Option<String>,
    /// Whether another updater, such as Flux's image automation, writes the versions. Konfidence then shows them, and never commits.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// For each cluster, the entries of `observe` that were found there to read the app's files. Absent: each cluster has all entries.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub matches: BTreeMap<String, Vec<String>>,
    /// Why `observe` is empty: no object reads the app's files, or several do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2000))]
    pub unmatched: Option<String>,
    /// The keys and files that are meant to differ between stages, and that a review leaves out. `*` stands for any text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100), inner(length(min = 1, max = 300)))]
    pub stage_specific: Vec<String>,
    /// The team that owns the app. While the Stage's label `konfidence.cloud/team` differs, only reverts and rollbacks are committed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 49), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub team: Option<String>,
}

/// One value in a file that holds a component's version.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct GitField {
    /// The component's name in the vector.
    pub component: String,
    /// The file, from the root of the repository.
    pub file: String,
    /// The document in that file, as `KIND/NAME`. Absent: the only one that has the path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub document: Option<String>,
    /// The path in the document, such as `images[name=web].newTag`. Absent: the line that ends with `# konfidence: COMPONENT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The form of the value, with `{tag}` and `{digest}` or `{sha256}` for an image, or `{version}` for a chart. Absent: `{tag}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The image without its tag, by which its pods are recognized. Absent: an image with the component's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Whether a failed release that changed this field is reverted automatically. Absent: yes, except for a chart or a database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revert: Option<bool>,
}

/// What a cluster's admin allows one project in one branch.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct GitAccess {
    /// The repository's URL.
    pub url: String,
    /// The branch.
    pub branch: String,
    /// The files that may be written, or folders with a final `/`.
    pub paths: Vec<String>,
    /// Further files that may be written. `*` stands for a part of one name, and `**` for any folders.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub patterns: Vec<String>,
    /// Patterns of the files that `patterns` does not grant. `paths` still does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub except: Vec<String>,
    /// The objects that may be observed, as `KIND/NAMESPACE/NAME`. The name may be `*`. `Pod/NAMESPACE/*` stands for
    /// the workloads and pods of a namespace.
    pub observe: Vec<String>,
    /// The Secret with the credentials, in the controllers' namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}
