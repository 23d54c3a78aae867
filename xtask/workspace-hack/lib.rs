//! A package without code, whose dev-dependencies make plain `cargo test` choose the features of the whole workspace.
//!
//! Cargo chooses the features of each crate from the selected packages, and compiles a crate again for each set of features.
//! Without this package, `cargo demo` and CI could reuse almost nothing that `cargo test` has built. `cargo xtask test` checks
//! that no feature is missing here.
