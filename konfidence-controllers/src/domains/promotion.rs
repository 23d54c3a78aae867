//! The domain `promotion`.

use std::sync::Arc;

use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{Key, Object, ObjectStore};
use konfidence_sdk::types::{Stage, VectorPromotion, VectorTemplate};

use super::parts::Explained;
use super::{Assemble, Context, Entry, Parts};

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("promotion", "Promotes vectors").on_by_default().accepting_namespaces();

#[derive(clap::Args, Debug, Default)]
struct Flags {}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        parts.run(context.metrics.instrument(Promotions::default()));
        parts.explain_keys(Promotions::default());
        parts.explain::<VectorPromotion, _>(|store, clock, key| async move {
            Ok(Promotions::over(store).with_clock(clock).explain_promotion(&key).await?)
        });
        parts.explain(users::<Stage>);
        parts.explain(users::<VectorTemplate>);
    }
}

/// Explains the configs that use an object.
async fn users<K: Object>(store: KubeStore, clock: Arc<dyn Clock>, key: Key<K>) -> Explained {
    let Some(object) = store.get(&key).await? else { return Ok(None) };
    Ok(Some(Promotions::over(store).with_clock(clock).explain_affected(&*object).await?))
}
