//! Items of the first release that were replaced or renamed, each forwarding to its replacement. Every module here is
//! re-exported by the module that its items were in; `docs/upgrading.md` lists them for users.

#![allow(deprecated, reason = "these items use each other")]

/// Declares earlier names of types.
#[doc(hidden)]
#[macro_export]
macro_rules! renamed {
    ($($old:ident = $new:ty, $note:literal;)+) => {$(
        #[doc = concat!("An earlier name of `", stringify!($new), "`.")]
        #[deprecated = $note]
        pub type $old = $new;
    )+};
}

pub(crate) mod outcomes;
pub(crate) mod promotion;

#[cfg(feature = "engine")]
pub(crate) mod engine {
    use crate::store::engine::{ChangeType, HistoryEntry, JournalEntry, MAX_DEPTH, WriteEffect, WriteResult};

    renamed! {
        Change = ChangeType, "use `ChangeType`";
        Event = HistoryEntry, "use `HistoryEntry`";
        Outcome = WriteEffect, "use `WriteEffect`";
        Record = JournalEntry, "use `JournalEntry`";
        Written = WriteResult, "use `WriteResult`";
    }

    /// An earlier name of [`MAX_DEPTH`].
    #[deprecated = "use `MAX_DEPTH`"]
    pub const SHALLOW: usize = MAX_DEPTH;
}

#[cfg(any(test, feature = "test-util"))]
pub(crate) mod conformance {
    use crate::store::conformance::ConformanceReport;

    renamed! {
        Report = ConformanceReport, "use `ConformanceReport`";
    }
}
