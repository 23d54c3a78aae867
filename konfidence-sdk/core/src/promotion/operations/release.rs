//! Manual release of a hold (P52).

use std::sync::Arc;

use konfidence_types::{VectorPromotionConfig, annotation};
use serde_json::json;

use super::Asked;
use super::refusal::{Refusal, user_name};
use crate::kernel::{Reconciler, ensure_stored, operate};
use crate::promotion::Promotions;
use crate::promotion::decide::active_holds;
use crate::store::{Key, Patch, Version};

impl Reconciler<Promotions> {
    /// Ends the hold that a manual promotion or a rollback put on a config, so that the source's vector is promoted
    /// again. Writes the UIDs of the promotions that created the hold to the config's annotation
    /// `konfidence.cloud/released`, and returns the updated config.
    ///
    /// The [module documentation](crate::promotion#example) has an example.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the user is blank, if the config does not exist or is not on hold, or if the
    /// [precondition](Asked::only_if) does not hold.
    pub async fn release(
        &self,
        config: &Key<VectorPromotionConfig>,
        asked: impl Into<Asked<'_>>,
    ) -> Result<Arc<VectorPromotionConfig>, Refusal> {
        let Asked { by, is_unchanged, .. } = asked.into();
        let by = user_name(by, config)?;
        let (released, merge, promotion) = operate(|| async {
            let (snapshot, read) = self.load_live(config, is_unchanged).await?;
            let (holds, uids) = active_holds(&snapshot);
            let hold = holds
                .first()
                .ok_or_else(|| nothing_held(config, "no promotion of it overrules the source, or it was released"))?;
            let source = snapshot.source(&read.spec.source).ok();
            if let Some(newer) = source.filter(|source| holds.iter().all(|it| it.overrules.vector != source.vector)) {
                let why = format!(
                    "{} overruled vector {}, and the source has {} by now",
                    hold.name,
                    hold.overrules.vector,
                    if newer.vector.is_empty() { "none" } else { &newer.vector },
                );
                return Err(nothing_held(config, why));
            }
            let merge = json!({"metadata": {"annotations": {annotation::RELEASED: uids}}});
            let written = self.store().patch(config, &Patch::new(Version::of(&*read), merge.clone())).await;
            Ok(written.map(|released| (released, merge, hold.name.clone())))
        })
        .await?;
        let released = ensure_stored::<_, Refusal>(released, Some(&merge))?;
        tracing::info!(target: "konfidence_sdk_core::promotion::operations::release", %config, promotion, by, "hold released");
        Ok(released)
    }
}

fn nothing_held(config: &Key<VectorPromotionConfig>, why: impl Into<String>) -> Refusal {
    Refusal::NothingHeld { config: config.clone(), why: why.into() }
}
