//! The domain that creates and owns a namespace for the Stages of each Landscape.

pub use konfidence_sdk_landscape::{LandscapeStore, Landscapes, Settings};
