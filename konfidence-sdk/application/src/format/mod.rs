//! A pushed application in a registry (D10): what `konfidence push` writes, and the deployer and the console read.
//!
//! ```text
//!   vector ─► component of the type ARTIFACT ─┬─ config: a `StagePlan` for each stage
//!                                             └─ layer:  a folder for each stage and `Part`
//! ```

mod difference;
mod images;
pub mod layout;
mod plan;
mod read;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[doc(hidden)]
pub use self::difference::{difference, remarks};
pub use self::images::pin_images;
pub use self::plan::{Chart, Patch, Pin, SecretKey, StagePlan};
pub(crate) use self::read::{Parts, read_parts};
pub use self::read::{find, read, read_objects, texts};
#[doc(hidden)]
pub use konfidence_sdk_impact::object::{split_image, visit_containers};

/// The `artifactType` of an application.
pub const ARTIFACT: &str = "application/vnd.konfidence.application.v1";
/// The type of its config.
pub const CONFIG: &str = "application/vnd.konfidence.application.config.v1+json";
/// Maximum size of the sources of an application, and of its rendered objects, in bytes.
pub const MAX_BYTES: usize = 32 << 20;
/// Maximum size of one [`StagePlan`] as JSON, in bytes. The deployer keeps three in one ConfigMap.
pub const MAX_PLAN_BYTES: usize = 256 << 10;
/// Maximum size of the layer after unpacking, which has the objects of all stages.
pub const MAX_LAYER_BYTES: usize = 4 * MAX_BYTES;

/// The config of an application. Unknown fields are refused at every level: a newer release may have written one that
/// changes how the application has to run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Application {
    /// By the name of the Stage.
    pub stages: BTreeMap<String, StagePlan>,
}

/// The folders of a stage in the layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Part {
    /// All objects of the application.
    All,
    /// What has to exist before the migrations.
    Stores,
    /// The Job at this index of [`StagePlan::jobs`], with its config.
    Migration(usize),
    /// The Services of the copy, whose addresses its pods need.
    CopyServices,
    /// All objects of the copy.
    Copy,
    /// What has to exist before the migrations of a first release. A stage has it only if that is more than [`Part::Stores`].
    FirstStores,
    /// The Job at this index of [`StagePlan::after_update`], with its config.
    AfterUpdate(usize),
    /// The Jobs of [`StagePlan::after_failure`], with their config.
    AfterFailure,
}

impl Application {
    /// Returns one with these plans, by the name of the Stage.
    pub fn new(stages: BTreeMap<String, StagePlan>) -> Self {
        Self { stages }
    }
}

impl Part {
    /// Returns the path of the folder.
    pub fn folder(self, stage: &str) -> String {
        match self {
            Self::All => format!("{stage}/all"),
            Self::Stores => format!("{stage}/stores"),
            Self::FirstStores => format!("{stage}/first-stores"),
            Self::Migration(index) => format!("{stage}/migration-{}", index + 1),
            Self::AfterUpdate(index) => format!("{stage}/after-update-{}", index + 1),
            Self::AfterFailure => format!("{stage}/after-failure"),
            Self::CopyServices => format!("{stage}/copy-services"),
            Self::Copy => format!("{stage}/copy"),
        }
    }

    /// Returns the path of its one file, which has a line `---` and a line of JSON for each object.
    pub fn file(self, stage: &str) -> String {
        format!("{}/objects.yaml", self.folder(stage))
    }
}
