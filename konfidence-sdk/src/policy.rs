//! The domain of stage policies: the gates before a Stage, and the rollout in it.
//!
//! The operations of [`Policies`] are low-level. To act for a user, use [`Project`](crate::project::Project).
//!
//! ```
//! use konfidence_sdk::policy::{Policies, StageName, Unit};
//! use konfidence_sdk::project::Project;
//! use konfidence_sdk::store::MemoryStore;
//! use konfidence_sdk::types::policy::PolicyTarget;
//!
//! # futures::executor::block_on(async {
//! let store = MemoryStore::new();
//! Project::builder("bakery").landscape("eu", ["prod"]).create(store.clone()).await?;
//! let (policies, prod) = (Policies::over(store), StageName::new("bakery", "eu", "prod"));
//!
//! policies.freeze("bakery", &PolicyTarget::new("eu", vec![]), "anna", "an incident", None).await?;
//! policies.reconcile(&Unit::Stage(prod.clone())).await?;
//!
//! assert_eq!(policies.gates(&prod).await?.gates[0].reason, "Frozen");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

pub use konfidence_sdk_core::policy::{
    CheckReport, GateKind, GateState, Overridden, OverrideFor, Policies, PolicyStore, PromotionGates, Reading, Refusal,
    RolloutState, StageGates, StageName, Unit, Votes,
};
