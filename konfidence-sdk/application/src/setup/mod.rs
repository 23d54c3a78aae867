//! What a project needs before its first release: a proposal for `konfidence.yaml`, a survey for its author, and the files that
//! an admin applies (D16, D17).

mod files;
mod proposal;
mod rights;
mod survey;

pub use self::files::{TEMPLATE, authority_in, file_of, files};
pub use self::proposal::{propose_migrations, propose_namespaces, propose_side_by_side};
pub use self::survey::survey;
