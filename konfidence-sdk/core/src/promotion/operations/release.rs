//! Manual release of a hold (P52).

use std::sync::Arc;

use konfidence_types::{VectorPromotionConfig, annotation};
use serde_json::json;

use super::refusal::{Refusal, user_name};
use crate::kernel::{Reconciler, ensure_stored, operate};
use crate::promotion::decide::active_holds;
use crate::promotion::{Promotions, Snapshot};
use crate::store::{Key, Patch, Version};

impl Reconciler<Promotions> {
    /// Ends the hold of a config, so that it follows its source again, and returns the config. Writes
    /// `konfidence.cloud/released: <uids of the holding promotions>` on it.
    ///
    /// The [module documentation](crate::promotion#example) has an example.
    ///
    /// # Errors
    /// A [`Refusal`] if `by` is blank, the config does not exist, or nothing is held.
    pub async fn release(
        &self,
        config: &Key<VectorPromotionConfig>,
        by: &str,
    ) -> Result<Arc<VectorPromotionConfig>, Refusal> {
        self.release_if(config, by, &|_| true).await
    }

    /// Releases as [`release`](Self::release) does, if `is_unchanged` accepts what is read before each attempt to write.
    ///
    /// # Errors
    /// Those of `release`, and [`Refusal::Changed`].
    pub async fn release_if(
        &self,
        config: &Key<VectorPromotionConfig>,
        by: &str,
        is_unchanged: &(dyn Fn(&Snapshot) -> bool + Sync),
    ) -> Result<Arc<VectorPromotionConfig>, Refusal> {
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
        tracing::info!(target: "konfidence_sdk::promotion::operations::release", %config, promotion, by, "hold released");
        Ok(released)
    }
}

fn nothing_held(config: &Key<VectorPromotionConfig>, why: impl Into<String>) -> Refusal {
    Refusal::NothingHeld { config: config.clone(), why: why.into() }
}
