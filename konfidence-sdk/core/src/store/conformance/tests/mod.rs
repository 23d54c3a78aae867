//! The suite against the store in memory, and against stores each of which breaks one law.

mod broken;

use super::*;
use crate::store::MemoryStore;

struct InMemory;

#[async_trait]
impl Subject for InMemory {
    type Store = MemoryStore;

    async fn site(&self) -> Result<Site<MemoryStore>, StoreError> {
        Ok(Site { store: MemoryStore::new(), namespace: "bakery".into(), elsewhere: "annex".into() })
    }

    async fn forget_history(&self, store: &MemoryStore) -> bool {
        forget(store)
    }
}

fn forget(store: &MemoryStore) -> bool {
    store.engine().compact(store.engine().revision());
    true
}

#[test]
fn the_store_in_memory_keeps_every_law() {
    let report = futures::executor::block_on(run(&InMemory));
    assert!(report.passed() && report.skipped() == ["a_kind_that_is_not_served_is_an_error"], "{report}");
}
