//! Names of labels.

/// Promotion: selects the promotions of a config. The value is derived from the config's name and stays legal for any.
pub const CONFIG: &str = "konfidence.cloud/promotion-config";

/// Managed namespace: the controller that owns it (R61).
pub const MANAGED_BY: &str = "konfidence.cloud/managed-by";

/// Managed namespace: what it is, `landscape` (R61).
pub const TYPE: &str = "konfidence.cloud/type";

/// Managed namespace: name of its Landscape (R61).
pub const LANDSCAPE: &str = "konfidence.cloud/landscape";

/// Project namespace and managed namespace: name of the project (R60, R61).
pub const PROJECT: &str = "konfidence.cloud/project";

/// Managed namespace: the namespace of its Landscape (R61). A namespace's name is unique, a project's is not.
pub const PARENT: &str = "konfidence.cloud/parent";

/// Namespace: the namespace of the project whose Landscapes may adopt it (D20).
pub const ADOPTABLE_BY: &str = "konfidence.cloud/adoptable-by";

/// Namespace: it may hold the data of an application, so Konfidence never deletes it (D21).
pub const KEEP: &str = "konfidence.cloud/keep";

/// Stage: the team that owns its app. Policies select it, so only an admin may set or change it (G80, G85).
pub const TEAM: &str = "konfidence.cloud/team";
