//! Results of the suite.

use std::fmt;

use crate::store::StoreError;

/// Reason why a law did not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Breach {
    /// The store breaks the law; the message has the expected and the actual behaviour.
    Broken(String),
    /// The subject lacks what the law needs.
    NotApplicable(String),
}

impl From<StoreError> for Breach {
    fn from(error: StoreError) -> Self {
        Self::Broken(format!("unexpected error: {error}"))
    }
}

pub(super) type LawResult = Result<(), Breach>;

/// The result of every law. `Display` prints one line for each, and the details of failures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConformanceReport(pub(super) Vec<(&'static str, LawResult)>);

impl ConformanceReport {
    /// Returns whether no law is broken.
    pub fn passed(&self) -> bool {
        self.broken().is_empty()
    }

    /// Returns the names of the laws that are broken.
    pub fn broken(&self) -> Vec<&'static str> {
        self.names(|result| matches!(result, Err(Breach::Broken(_))))
    }

    /// Returns the names of the laws that do not apply to the subject.
    pub fn skipped(&self) -> Vec<&'static str> {
        self.names(|result| matches!(result, Err(Breach::NotApplicable(_))))
    }

    fn names(&self, selects: impl Fn(&LawResult) -> bool) -> Vec<&'static str> {
        self.0.iter().filter(|(_, result)| selects(result)).map(|(name, _)| *name).collect()
    }
}

impl fmt::Display for ConformanceReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(name, result)| match result {
            Ok(()) => writeln!(f, "passed   {name}"),
            Err(Breach::Broken(how)) => writeln!(f, "BROKEN   {name}\n         {how}"),
            Err(Breach::NotApplicable(why)) => writeln!(f, "skipped  {name}: {why}"),
        })
    }
}
