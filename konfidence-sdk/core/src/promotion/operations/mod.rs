//! User operations, as methods of `Reconciler<Promotions>`.
//!
//! Each operation reads live, validates, and performs one conditional write, which the kernel repeats after a conflict.
//! If validation fails it returns a [`Refusal`] and has written nothing. Authorization is the caller's responsibility:
//! user names are recorded as given. The overview of a project and the resolution of a version only read.

mod approve;
mod asked;
mod overview;
mod project;
mod promote;
mod publish;
mod refusal;
mod reject;
mod release;
mod repeated_rollback;
mod roll_back;
mod rollback_target;
mod status;
mod summary;
mod suspend;
mod version;

use std::sync::Arc;

use konfidence_types::{EventReason, VectorPromotion, VectorPromotionConfig};
use serde_json::Value;

pub use approve::approval_comment;
pub use asked::Asked;
use asked::Unchanged;
pub use overview::{
    Chain, FlowOverview, Overview, PromotionOverview, ServingOverview, StageOverview, TemplateOverview, WaitOverview,
};
pub use project::StageNamespaces;
pub use refusal::Refusal;
pub use roll_back::RequestedRollback;
pub use rollback_target::RollbackRequest;
pub use summary::{FlowState, FlowSummary};
pub use version::{ResolvedVector, is_version, split_vector};

use super::Promotions;
use super::snapshot::Snapshot;
use super::snapshot::inbox::Inbox;
use super::snapshot::load::load_own;
use crate::event::Event;
use crate::kernel::{self, Judged, Reader, Reconciler, found};
use crate::store::{Key, ObjectRef, StoreError};

impl Reconciler<Promotions> {
    /// Writes the status patch that `status` computes from the live promotion, and returns the updated promotion.
    async fn patch_promotion(
        &self,
        key: &Key<VectorPromotion>,
        status: impl Fn(&VectorPromotion) -> Result<Value, Refusal>,
    ) -> Result<Arc<VectorPromotion>, Refusal> {
        let not_found = || Refusal::PromotionNotFound { promotion: key.clone() };
        Ok(kernel::edit(self.store(), key, not_found, |promotion| status(promotion).map(Judged::Status)).await?.object)
    }

    /// Reads a config and its snapshot live.
    async fn load_live(
        &self,
        key: &Key<VectorPromotionConfig>,
        is_unchanged: Unchanged<'_>,
    ) -> Result<(Snapshot, Arc<VectorPromotionConfig>), Refusal> {
        // Operations need no candidates, and must not advance the inbox's cursor.
        let mut snapshot = load_own(&Reader::cached(self.store()).live(), &Inbox::default(), key).await?;
        if let Some(unreadable) = snapshot.unreadable.pop() {
            // It may have any sequence, or be the hold.
            return Err(StoreError::Unreadable(Box::new(unreadable)).into());
        }
        let config = Arc::clone(found(&snapshot.config, || Refusal::ConfigNotFound { config: key.clone() })?);
        if !is_unchanged(&snapshot) {
            return Err(Refusal::Changed { config: key.clone() });
        }
        Ok((snapshot, config))
    }

    fn emit_operation(&self, regarding: ObjectRef, reason: EventReason, action: &'static str, note: String) {
        self.events().emit(Event::normal(regarding, reason.as_str(), action, note));
    }
}
