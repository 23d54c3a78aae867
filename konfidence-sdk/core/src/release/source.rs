//! A version that is bad where it came from does not go on (R110, K46).

use super::way_back::has_returned_past;

/// What a system knows about one stage. `C` describes a failure.
pub struct Source<'a, C> {
    /// The versions that it has had, beginning with its present one.
    pub versions: Vec<&'a str>,
    /// How the present one fails, if it does.
    pub failure: Option<C>,
}

/// Why a version that a stage has had does not go on from there.
#[derive(Debug, PartialEq, Eq)]
pub enum Doubt<C> {
    Fails(C),
    GoneBack,
}

impl<C> Source<'_, C> {
    /// Returns what speaks against `version` now, however well it has run earlier.
    pub fn doubt(self, version: &str) -> Option<Doubt<C>> {
        ablate!(IgnoresFailedSource => return None);
        if self.versions.first() == Some(&version) {
            return self.failure.map(Doubt::Fails);
        }
        has_returned_past(&self.versions, version).then_some(Doubt::GoneBack)
    }
}
