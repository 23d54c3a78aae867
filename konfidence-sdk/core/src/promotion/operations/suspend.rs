//! Suspension and resumption of a flow (P14, P39).

use konfidence_types::VectorPromotionConfig;
use serde_json::{Value, json};

use super::refusal::Refusal;
use crate::kernel::{self, Edited, Judged, Reconciler};
use crate::promotion::Promotions;
use crate::promotion::objects::dropped_fields::{SUSPEND, dropped_gates};
use crate::store::Key;

impl Reconciler<Promotions> {
    /// Suspends a config, so that none of its promotions is created or started until it is resumed. A promotion that is
    /// already in progress finishes. The call is idempotent.
    ///
    /// The [module documentation](crate::promotion#example) has an example.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the config does not exist.
    pub async fn suspend(&self, config: &Key<VectorPromotionConfig>) -> Result<Edited<VectorPromotionConfig>, Refusal> {
        self.set_suspended(config, true).await
    }

    /// Resumes a suspended config by removing `spec.suspend`. The call is idempotent.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the config does not exist.
    pub async fn resume(&self, config: &Key<VectorPromotionConfig>) -> Result<Edited<VectorPromotionConfig>, Refusal> {
        self.set_suspended(config, false).await
    }

    async fn set_suspended(
        &self,
        key: &Key<VectorPromotionConfig>,
        wanted: bool,
    ) -> Result<Edited<VectorPromotionConfig>, Refusal> {
        let not_found = || Refusal::ConfigNotFound { config: key.clone() };
        let judge = |config: &VectorPromotionConfig| {
            // If a schema dropped the field its value is unknown, so `false` has to be stored explicitly too (P57).
            let is_lost = dropped_gates(config).any(|field| field == SUSPEND);
            let is_suspended = config.spec.suspend == Some(true);
            let value = if wanted || is_lost { json!(wanted) } else { Value::Null };
            let is_as_wanted = is_suspended == wanted && !is_lost;
            Ok(if is_as_wanted { Judged::Nothing } else { Judged::Patch(json!({"spec": {"suspend": value}})) })
        };
        kernel::edit(self.store(), key, not_found, judge).await
    }
}
