//! An engine that is built without the feature `engine`, and so cannot have a journal: every write is committed at once.

use super::{Engine, EngineError};

/// Guard for writes that belong together. Without a journal it has no effect.
pub struct Whole<'a>(std::marker::PhantomData<&'a Engine>);

#[allow(clippy::unused_self, reason = "the signatures are those of an engine with a journal")]
impl Engine {
    /// Returns at once: there is no journal to wait for.
    ///
    /// # Errors
    /// None.
    pub fn committed(&self) -> impl Future<Output = Result<(), EngineError>> + Send + use<> {
        std::future::ready(Ok(()))
    }

    /// Returns a guard without effect.
    pub fn whole(&self) -> Whole<'_> {
        Whole(std::marker::PhantomData)
    }
}
