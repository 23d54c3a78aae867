//! The domain that assembles the components of a VectorTemplate into a vector, and pushes that to a registry.

pub use konfidence_sdk_assembly::{Assembly, AssemblySettings};
