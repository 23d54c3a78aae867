//! Whether a version may go on, and where a stage can go back to. Every system that promotes asks these rules.
//!
//! | module | decides |
//! |---|---|
//! | [`source`] | whether a version is bad where it came from, for routing, pushed applications and pipelines |
//! | [`deployed`] | the facts for that, and the two minutes, for a Stage on which a deployer reports |
//! | [`eligibility`] | the same for each image of a stage in git, with all else that holds a commit |
//! | [`recall`] | nothing; it is the request for a rollback after a failed watch |
//! | [`way_back`] | the target of a rollback or a revert |
//!
//! `konfidence-sdk` does not export this module.

pub mod deployed;
pub mod eligibility;
pub mod recall;
pub mod source;
pub mod way_back;
