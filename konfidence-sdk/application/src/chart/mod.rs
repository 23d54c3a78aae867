//! A Helm chart: its package, its values, and what two renderings of it show (D3, D7, D8).
//!
//! ```text
//!   Folder ─► Package ─┬─► Rendering ─► the caller runs Helm twice ─► RenderedStage
//!             values ──┘
//! ```

mod comparison;
mod package;
mod rendering;
pub mod values;

pub use self::package::{Folder, Package};
pub use self::rendering::Rendering;
