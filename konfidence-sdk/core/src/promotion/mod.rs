//! Vector promotion: moving each new vector of a source to a target Stage, one at a time and in order.
//!
//! ```text
//!                 drift                 gate opens              its turn             Stage written
//!   (nothing) ----------> Waiting ----------------> Ready --------------> InProgress -------------> Succeeded
//!                            |                      |   ^                     |
//!                            |                      v   |                     +--> Failed (timed out, refused)
//!                            |                     Blocked  (no target)
//!                            |                      |
//!                            +------> Superseded <--+     rejected: Waiting, Ready, Blocked --> Failed
//! ```
//!
//! All promotions of one config are decided together ([`Promotions`]); different configs run concurrently. Safety needs
//! no lock and no lease, only conditional writes:
//!
//! * Before a controller starts a promotion it supersedes every lower live one, on the version that it read. The lower
//!   promotion is thus the lock for "at most one in progress" (S1).
//! * An execution writes the promotion between reading the Stage and writing it. A retirement fences the Stage between
//!   reading the promotion and failing it. If the two race, the second gets a conflict (S2, S5).
//! * A promotion's name contains its sequence, so the name is the lock for creation (P13).
//!
//! # Layout
//!
//! | module | content |
//! |---|---|
//! | `domain`, `affected` | the connection to the kernel, and the table of kinds |
//! | `objects` | the meaning of stored conditions and annotations |
//! | `snapshot` | the reads of a decision, cached and live |
//! | `decide` | the rules |
//! | `steps`, `memory` | the writes, and the memory of refused ones |
//! | `operations` | publish, approve, reject, retry, promote, release, suspend and resume; the overview of a project |
//! | `explain` | the decision as a tree of facts |
//!
//! # Example
//!
//! [`Promotions::over`] returns the [`Reconciler`](crate::kernel::Reconciler) that owns store, inbox, clock and event
//! sink. Its methods reconcile, explain, and perform the operations of users. An operation reads live and performs one
//! conditional write, or returns a [`Refusal`].
//!
//! ```
//! use konfidence_sdk::promotion::{Promotions, Refusal};
//! use konfidence_sdk::store::{Key, MemoryStore};
//! # use konfidence_sdk::types::{VectorPromotionConfig, VectorTemplate};
//! # use serde_json::json;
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
//!
//! # Transitions
//!
//! | from | to | step | rule |
//! |---|---|---|---|
//! | – | Waiting, Ready | `Create` | P7 |
//! | Waiting | Waiting | `AwaitApproval` | P17 |
//! | Waiting | Ready, once all gates are open | `approve`, `OpenSourceGate` | P15, R70 |
//! | Waiting, Ready, Blocked, Unknown | Superseded | `Supersede` | P26, R5 |
//! | Ready | Blocked | `Block` | P32 |
//! | Ready, Blocked | InProgress | `Start` | P34 |
//! | InProgress | InProgress | `StoreStage`, `Attempt`, `WriteStage`, `Fence`, `NoteRefusal`, `NoteReference` | P35, P37, P53 |
//! | InProgress | Succeeded | `Finish` | P34 |
//! | InProgress | TimedOut, Refused | `Fail` | P36, P37 |
//! | Waiting, Ready, Blocked | Rejected | `reject` | P18 |
//! | terminal | gone | `Delete` | P43, P44 |

#[cfg(feature = "ablation")]
mod ablation;
mod affected;
mod decide;
mod domain;
mod explain;
mod memory;
mod objects;
mod operations;
#[cfg(any(test, feature = "mock"))]
mod overlay;
mod snapshot;
mod steps;

#[cfg(test)]
mod tests;

pub use decide::stage_failure::{StageWriteFailure, WritePhase};
pub use domain::Promotions;
pub use memory::Memory;
pub use objects::attempt::Attempt;
pub use objects::new_promotion::requires_approval;
pub use objects::overrule::Overrule;
pub use objects::record::{Record, RecordedHold, Records};
pub use objects::source_gate::awaits_source;
pub use objects::state::{Phase, awaits_clearance, conditions_of, gate_is_open, needs_approval};
pub use operations::{
    Chain, FlowOverview, FlowState, FlowSummary, Overview, PromotionOverview, Refusal, ResolvedVector, RollbackRequest,
    ServingOverview, StageNamespaces, StageOverview, TemplateOverview, WaitOverview, approval_comment, is_version,
    split_vector,
};
#[cfg(any(test, feature = "mock"))]
pub use overlay::PromotionOverlay;
pub use snapshot::inbox::Inbox;
pub use snapshot::load::load;
pub use snapshot::missing::Missing;
pub use snapshot::source::SourceView;
pub use snapshot::verify::Check;
pub use snapshot::{Snapshot, controller_uid};
pub use steps::{Act, Action};

pub use crate::deprecated::promotion::*;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

use crate::kernel::domain_store;

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait PromotionStore: VectorPromotion, VectorPromotionConfig, Stage, Landscape, Namespace, VectorTemplate
}
