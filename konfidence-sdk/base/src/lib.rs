//! What both the core and the impact need. It has no types of Kubernetes, so the impact compiles without the core.

#[cfg(feature = "yaml")]
pub mod document;
mod hash;
pub mod images;
mod lists;
#[cfg(feature = "yaml")]
pub mod located;
pub mod path;
mod refusal;
#[cfg(feature = "yaml")]
pub mod respelling;
pub mod stores;
pub mod text;
#[cfg(feature = "yaml")]
pub mod yaml;

pub use hash::fnv;
pub use lists::{first_of, list};
pub use refusal::RefusalClass;
