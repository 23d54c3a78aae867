//! The promotion domain, which moves each new vector of a source to a target Stage, one at a time and in order.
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
//! [`Promotions`] decides on all promotions of one config together, and different configs are reconciled concurrently.
//! Safety does not depend on a lock or a lease. It depends only on conditional writes, which fail with a conflict if
//! the object's `resourceVersion` has changed since it was read:
//!
//! * Before a controller starts a promotion, it supersedes every unfinished promotion with a lower sequence number. If
//!   another controller has started one of those in the meantime, that write conflicts. So at most one promotion of a
//!   config is in progress.
//! * A controller that executes a promotion reads the Stage, writes the promotion, and then writes the Stage. A
//!   controller that gives up on a promotion, for example after a timeout, reads the promotion, writes an annotation on
//!   the Stage, and then marks the promotion as failed. If the two race, the slower controller gets a conflict. So a
//!   failed promotion never changes the Stage.
//! * A promotion's name contains its sequence number, so two controllers cannot both create the next promotion.
//!
//! # Layout
//!
//! | module | content |
//! |---|---|
//! | `domain`, `affected` | the implementation of `Domain`, and the kinds that the controller watches |
//! | `objects` | the meaning of stored conditions and annotations |
//! | `snapshot` | the objects that a decision reads, from the cache or from the API server |
//! | `decide` | the rules that choose the next writes |
//! | `steps`, `memory` | the planned writes, and the back-off for writes that the API server refused |
//! | `operations` | publish, approve, reject, retry, promote, release, suspend and resume; the overview of a project |
//! | `explain` | the explanation of what a config waits for, and what happens next |
//!
//! # Use
//!
//! [`Promotions::over`] returns a [`Reconciler`](crate::kernel::Reconciler), which owns the store, the [`Inbox`], the
//! clock and the event sink. Its methods reconcile a config, explain its state, and perform user operations such as
//! `approve`. Each operation reads from the API server, bypassing the cache, and then either makes one conditional
//! write or returns a [`Refusal`].
//!
//! # Transitions
//!
//! The column "step" names a variant of [`Action`] or, in lower case, a user operation.
//!
//! | from | to | step | when |
//! |---|---|---|---|
//! | – | Waiting, Ready | `Create` | The source has a vector that the target does not have. |
//! | Waiting | Waiting | `AwaitApproval` | The promotion needs approval. |
//! | Waiting | Ready | `approve`, `OpenSourceGate` | The last of the promotion's gates opens. |
//! | Waiting, Ready, Blocked, Unknown | Superseded | `Supersede` | A newer promotion starts, or has already run. |
//! | Ready | Blocked | `Block` | The target Stage cannot be found or read. |
//! | Ready, Blocked | InProgress | `Start` | The promotion is the newest that can start, and no other is in progress. |
//! | InProgress | InProgress | `StoreStage`, `Attempt`, `WriteStage`, `Fence`, `NoteRefusal`, `NoteReference` | The controller writes the Stage, retries, or reports why it cannot. |
//! | InProgress | Succeeded | `Finish` | The vector has been written to the Stage. |
//! | InProgress | TimedOut, Refused | `Fail` | Five minutes have passed, or the API server refuses the Stage write. |
//! | Waiting, Ready, Blocked | Rejected | `reject` | A user rejects the promotion. |
//! | any final state | deleted | `Delete` | `keepLastPromotions` or `ttlAfterFinished` is exceeded. |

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
pub use operations::RequestedRollback;
pub use operations::{
    Asked, Chain, FlowOverview, FlowState, FlowSummary, Overview, PromotionOverview, Refusal, ResolvedVector,
    RollbackRequest, ServingOverview, StageNamespaces, StageOverview, TemplateOverview, WaitOverview, approval_comment,
    is_version, split_vector,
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

use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

use crate::kernel::domain_store;

domain_store! {
    /// A store for all Kubernetes kinds that the promotion domain reads and writes.
    pub trait PromotionStore: VectorPromotion, VectorPromotionConfig, Stage, Landscape, Namespace, VectorTemplate
}
