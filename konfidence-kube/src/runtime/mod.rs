//! The parts of a controller, which know neither the type of the domain nor that of its keys.
//!
//! ```text
//!   caches --changes--> follower --affected keys--> queue --one worker per key--> reconcile
//!                                                     ^                              |
//!                                                     +-- wake-up, back-off, resync -+
//!   installation, definitions: no work while a CRD lacks a field
//! ```
//!
//! Safety relies on none of this, not even on one worker per key; it only makes conflicts rare.

pub(crate) mod definition_watches;
pub(crate) mod definitions;
pub(crate) mod follower;
pub(crate) mod installation;
pub(crate) mod key;
pub(crate) mod queue;
pub(crate) mod tuning;
pub(crate) mod workers;
