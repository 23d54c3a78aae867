//! Konfidence's own suspension of the application's object of Flux. Unlike a user's, it ends with the next release (D283, D288).

use konfidence_sdk_core::deployers::spec;
use konfidence_types::deployer::Workload;

/// The annotation with the cause.
const HELD: &str = "konfidence.cloud/held";

/// Why Konfidence has suspended an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::deploy) enum Hold {
    /// Changes by hand are to stay.
    Changes,
    /// The Stage, its project or Konfidence was removed, so the team may deploy by itself.
    Left,
}

impl Hold {
    fn name(self) -> &'static str {
        match self {
            Self::Changes => "changes-by-hand",
            Self::Left => "konfidence-was-removed",
        }
    }

    /// Returns the hold that `object` is marked with. A user may have resumed it since.
    pub(in crate::deploy) fn marked_on(object: &Workload) -> Option<Self> {
        let name = object.metadata.annotations.as_ref()?.get(HELD)?;
        [Self::Changes, Self::Left].into_iter().find(|hold| hold.name() == name)
    }

    pub(in crate::deploy) fn of(object: &Workload) -> Option<Self> {
        Self::marked_on(object).filter(|_| spec::is_suspended(object))
    }

    pub(in crate::deploy) fn put_on(self, object: &mut Workload) {
        object.spec["suspend"] = true.into();
        object.metadata.annotations.get_or_insert_default().insert(HELD.into(), self.name().into());
    }

    /// Ends any hold, and leaves a user's suspension.
    pub(in crate::deploy) fn lift(object: &mut Workload) {
        if object.metadata.annotations.as_mut().and_then(|all| all.remove(HELD)).is_some() {
            object.spec = spec::without_suspension(object.spec.take());
        }
    }
}
