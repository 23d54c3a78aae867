//! The registry of domains: what `--domains` can name, and what each name stands for.
//!
//! ```text
//!   Entry (name, flags) ── Flags::assemble(Context) ──→ Parts ─┬─ controllers ──→ the binaries, konfidence dev
//!                                                              ├─ explanations ─→ konfidence explain
//!                                                              └─ permissions ──→ the roles of the chart
//! ```
//!
//! A domain has one module here. It may consist of several [`Domain`](konfidence_sdk::kernel::Domain)s of the kernel,
//! each with its own lease and queue.
//!
//! ```
//! use konfidence_controllers::domains::{self, Context, Flags};
//!
//! let parts = Flags::default().assemble(domains::defaults(), &Context::default());
//! assert_eq!(parts.leases(), ["konfidence-promotion", "konfidence-landscape", "konfidence-upgrade"]);
//! ```

pub(crate) mod agent;
mod application;
mod assembly;
mod cluster;
mod delivery;
mod deployer;
mod entry;
mod git;
mod history;
mod kubeconfig;
mod landscape;
mod notification;
mod parts;
mod pipeline;
mod policy;
mod promotion;
mod registries;
mod upgrade;

use entry::Assemble;
pub use entry::{Context, Entry, Flags, parser};
#[doc(hidden)]
pub use git::clusters::WatchedClusters;
pub use parts::Parts;

/// The programs with one domain. They do not go through [`ALL`], so that the linker drops the other domains.
#[doc(hidden)]
pub mod alone {
    pub use super::landscape::run_alone as landscape;
    pub use super::promotion::{Flags as PromotionFlags, run_alone as promotion};
    pub use super::upgrade::run_alone as upgrade;
}

/// All domains. Their order is that of help texts, and of the facts in an explanation.
pub const ALL: &[Entry] = &[
    promotion::ENTRY,
    landscape::ENTRY,
    upgrade::ENTRY,
    delivery::ENTRY,
    deployer::ENTRY,
    assembly::ENTRY,
    pipeline::ENTRY,
    policy::ENTRY,
    history::ENTRY,
    notification::ENTRY,
    application::ENTRY,
    cluster::ENTRY,
    agent::ENTRY,
    git::ENTRY,
];

/// Returns the domains that `konfidence-controllers` runs without `--domains`.
pub fn defaults() -> impl Iterator<Item = Entry> {
    ALL.iter().copied().filter(|entry| entry.is_default)
}

/// Returns the domains that `konfidence dev` runs without `--domains`.
pub fn defaults_in_dev() -> impl Iterator<Item = Entry> {
    ALL.iter().copied().filter(|entry| entry.is_default_in_dev)
}

/// Returns the domain of this name.
pub fn named(name: &str) -> Option<Entry> {
    ALL.iter().copied().find(|entry| entry.name == name)
}

#[cfg(test)]
mod tests;
