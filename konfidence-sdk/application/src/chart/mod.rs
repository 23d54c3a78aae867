//! A Helm chart: its package, its values, and what two renderings of it show (D3, D7, D8).
//!
//! ```text
//!   Folder ─► Package ─┬─► Rendering ─► the caller runs Helm twice ─► RenderedStage
//!             values ──┘
//! ```
//!
//! 1. Add each file that `.helmignore` leaves to a [`Folder`], and make the [`Package`] once for all stages.
//! 2. For each stage, merge its files of values with [`values::of_stage`], and make a [`Rendering`].
//! 3. Run Helm for both of its [`releases`](Rendering::releases), a second apart if it [reads the clock](Rendering::reads_clock).
//! 4. Give the two outputs to [`Rendering::finish`], in the same order.

mod comparison;
mod package;
mod rendering;
pub mod values;

pub use self::package::{Folder, Package};
pub use self::rendering::Rendering;
