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
//!
//! That gives the objects of an installation. If the chart has other runs [as an upgrade](Rendering::upgrades), make those in
//! step 3, with the first of the `releases`, and end with [`Rendering::finish_as_upgrade`]. A [`ClusterCheck`] compares the result
//! with that for a real cluster. The few charts that have [probes](Rendering::probes) are judged better if you run those too.

mod cluster;
mod comparison;
mod files;
pub mod given;
mod lookup;
mod package;
mod probes;
mod rendering;
mod upgrade;
pub mod values;
mod varying;
mod version;

pub use self::cluster::ClusterCheck;
pub use self::package::{Folder, Package};
pub use self::rendering::Rendering;
