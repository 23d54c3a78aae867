//! The one way in which a [`Project`](super::Project) names a Stage.

use std::fmt;

use konfidence_types::TargetRef;

#[cfg(feature = "policy")]
use konfidence_sdk_core::policy::StageName;

/// A Stage of a project, which is displayed as `LANDSCAPE/NAME`.
///
/// In a project that is released through git, each stage of `konfidence.yaml` is a Landscape, in which each app has a
/// Stage of its own name. This is the app `cart` in `prod`:
///
/// ```
/// use konfidence_sdk::project::Place;
///
/// let cart = Place { landscape: "prod", name: "cart" };
/// assert_eq!(cart.to_string(), "prod/cart");
/// ```
///
/// The type has no constructor, because two positional strings could be swapped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place<'a> {
    /// The name of the Landscape, such as `prod`.
    pub landscape: &'a str,
    /// The name of the Stage in that Landscape. For an app in git, this is the app's name.
    pub name: &'a str,
}

impl<'a> Place<'a> {
    pub(super) fn parts(self) -> (&'a str, Option<&'a str>) {
        (self.landscape, Some(self.name))
    }

    #[cfg(feature = "policy")]
    pub(super) fn in_project(self, project: &str) -> StageName {
        StageName::new(project, self.landscape, self.name)
    }
}

#[cfg(feature = "policy")]
impl<'a> From<&'a StageName> for Place<'a> {
    fn from(stage: &'a StageName) -> Self {
        Self { landscape: &stage.landscape, name: &stage.name }
    }
}

impl<'a> From<&'a TargetRef> for Place<'a> {
    fn from(target: &'a TargetRef) -> Self {
        Self { landscape: &target.landscape, name: &target.name }
    }
}

impl fmt::Display for Place<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.landscape, self.name)
    }
}
