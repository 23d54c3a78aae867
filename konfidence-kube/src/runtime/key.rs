//! The key of any domain, so that the queue and the workers are compiled once for all domains.

use std::any::Any;
use std::cmp::Ordering;
use std::fmt::{self, Debug, Display};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use konfidence_sdk_core::kernel::DomainKey;

/// A [`DomainKey`] without its type. All keys of one queue have the same type.
#[derive(Clone)]
pub(crate) struct QueueKey(Arc<dyn Erased>);

impl QueueKey {
    pub(crate) fn new(key: impl DomainKey) -> Self {
        Self(Arc::new(key))
    }

    #[expect(clippy::expect_used, reason = "the types of a controller admit only its domain's keys to its queue")]
    pub(crate) fn typed<Q: DomainKey>(&self) -> &Q {
        (&*self.0 as &dyn Any).downcast_ref().expect("a queue has keys of one type")
    }
}

trait Erased: Any + Debug + Display + Send + Sync {
    fn tenant(&self) -> &str;
    fn compare(&self, other: &QueueKey) -> Ordering;
    fn hash_into(&self, state: &mut dyn Hasher);
}

impl<Q: DomainKey> Erased for Q {
    fn tenant(&self) -> &str {
        DomainKey::tenant(self)
    }

    fn compare(&self, other: &QueueKey) -> Ordering {
        self.cmp(other.typed())
    }

    fn hash_into(&self, mut state: &mut dyn Hasher) {
        self.hash(&mut state);
    }
}

impl DomainKey for QueueKey {
    fn tenant(&self) -> &str {
        self.0.tenant()
    }
}

impl Ord for QueueKey {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.compare(other)
    }
}

impl PartialOrd for QueueKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for QueueKey {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.cmp(other).is_eq()
    }
}

impl Eq for QueueKey {}

impl Hash for QueueKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash_into(state);
    }
}

impl Debug for QueueKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Debug::fmt(&self.0, f)
    }
}

impl Display for QueueKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.0, f)
    }
}
