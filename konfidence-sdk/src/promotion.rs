//! The domain that moves each new vector of a source to a target Stage, one at a time and in order.
//!
//! [`Promotions::over`] returns a [`Reconciler`](crate::kernel::Reconciler), whose methods reconcile a config and explain
//! its state. It also has low-level operations such as `approve`, which make one conditional write or return a
//! [`Refusal`]. They skip the safety checks of [`Project`](crate::project::Project), so use that to act for a user.
//!
//! ```
//! use konfidence_sdk::promotion::{Promotions, Refusal};
//! use konfidence_sdk::store::{Key, MemoryStore};
//! # use konfidence_sdk::types::{VectorPromotionConfig, VectorTemplate};
//! # use konfidence_sdk::json;
//!
//! # futures::executor::block_on(async {
//! // It holds the config `menu-to-dev`, which requires approval and whose source is at `menu:2`.
//! let store = MemoryStore::new();
//! # store.insert_raw::<VectorTemplate>(json!({
//! #     "metadata": {"namespace": "bakery", "name": "menu"},
//! #     "spec": {"uploadTarget": "registry.example/menu", "components": [{"name": "bread:1"}]},
//! #     "status": {"latestVector": "menu:2"},
//! # }))?;
//! # store.insert_raw::<VectorPromotionConfig>(json!({
//! #     "metadata": {"namespace": "bakery", "name": "menu-to-dev"},
//! #     "spec": {
//! #         "source": {"kind": "VectorTemplate", "name": "menu"}, "requireApproval": true,
//! #         "target": {"kind": "Stage", "landscape": "eu", "name": "dev"},
//! #     },
//! # }))?;
//! let (promotions, config) = (Promotions::over(store), Key::new("bakery", "menu-to-dev"));
//! promotions.reconcile(&config).await?;
//!
//! let rollback = Key::of(&*promotions.promote(&config, "menu:1", "anna").await?);
//! assert!(promotions.explain(&config).await?.to_string().contains("waits for approval"));
//! promotions.reject(&rollback, "bert", "no prices on it").await?;
//!
//! let retried = Key::of(&*promotions.retry(&rollback, "anna").await?);
//! promotions.approve(&retried, "bert").await?;
//! assert!(matches!(promotions.approve(&retried, "carl").await, Err(Refusal::AlreadyApproved { .. })));
//!
//! promotions.release(&config, "anna").await?;
//! assert!(promotions.suspend(&config).await?.changed);
//! assert!(promotions.resume(&config).await?.changed);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

pub use konfidence_sdk_core::promotion::{
    Asked, Chain, FlowOverview, Missing, Overview, PromotionOverview, PromotionStore, Promotions, Refusal,
    RequestedRollback, ResolvedVector, RollbackRequest, ServingOverview, Snapshot, StageNamespaces, StageOverview,
    TemplateOverview, WaitOverview,
};
