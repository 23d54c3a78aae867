//! What a project needs before its first release: a proposal for `konfidence.yaml`, a survey for its author, and the files that
//! an admin applies (D16, D17).

mod files;
mod grants;
mod neighbours;
mod outside;
mod pod_security;
mod proposal;
mod rights;
mod summary;
mod survey;

pub use self::files::{AUTHORITY, LOGIN, authority_in, file_of, files, is_own_file};
pub use self::grants::{Right, rights_handed_on};
pub use self::neighbours::{
    neighbours, require_own_namespace, require_same_landscape, require_shareable, require_unshared, shared_namespaces,
};
pub use self::outside::left_behind;
pub use self::pod_security::{fit_pod_security, keep_pod_security};
pub use self::proposal::{
    doubtful_databases, has_cluster_objects, propose_databases, propose_landscapes, propose_migrations,
    propose_namespaces, propose_side_by_side,
};
pub use self::summary::{other_policies, summary};
pub use self::survey::survey;
pub use crate::config::TEMPLATE;
pub use crate::render::CLOUD_KEYS;
