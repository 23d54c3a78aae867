//! A promotion store in which some kinds are mocked.

use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

crate::overlay! {
    /// An in-memory store in which you can replace single kinds with mocks. Tests use it to inject one specific error
    /// while everything else works normally.
    ///
    /// ```
    /// use konfidence_sdk::kernel::Failure;
    /// use konfidence_sdk_core::promotion::{PromotionOverlay, Promotions};
    /// use konfidence_sdk::store::{Key, MemoryStore, MockObjectStore, ObjectRef, StoreError};
    /// use konfidence_sdk::types::VectorPromotionConfig;
    ///
    /// # futures::executor::block_on(async {
    /// let key: Key<VectorPromotionConfig> = Key::new("bakery", "menu-to-dev");
    /// let mut configs = MockObjectStore::new();
    /// let object = ObjectRef::named(&key);
    /// configs.expect_get().returning(move |_| {
    ///     Err(StoreError::Unavailable { object: object.clone(), message: "no route".into(), outage: true, source: None })
    /// });
    /// let store = PromotionOverlay::over(MemoryStore::new()).configs(configs);
    /// let stopped = Promotions::over(store).reconcile(&key).await;
    /// assert!(matches!(stopped.unwrap_err().failure, Failure::Uncertain { .. }));
    /// # });
    /// ```
    PromotionOverlay {
        promotions: VectorPromotion,
        configs: VectorPromotionConfig,
        stages: Stage,
        landscapes: Landscape,
        namespaces: Namespace,
        templates: VectorTemplate,
    }
}
