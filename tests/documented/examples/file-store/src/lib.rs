//! Store of Konfidence's objects in plain files, for tools without an API server: one JSON file per object.
//!
//! ```text
//!   <directory>/lock                                      held during every read and write
//!               revision                                  that of the last change that was applied
//!               objects/<Kind>.<group>/<namespace>/<name>.json
//!               changes/<revision>.json                   the last thousand changes, which watches read
//! ```
//!
//! A write creates one file in `changes/` atomically. The object's file is derived from it, also after a crash between the
//! two. Several processes may use one directory: the lock orders their writes, and versions grow as long as the directory
//! exists. [`FileStore`] implements the ports of the SDK, so that every rule runs on it;
//! `konfidence_sdk::store::conformance` states and tests what an implementation has to guarantee.
//!
//! Files are read and written in the calling thread, which is good enough for an example with small files.

mod disk;
mod garbage;
mod object;
mod store;
mod watch;

pub use store::FileStore;
