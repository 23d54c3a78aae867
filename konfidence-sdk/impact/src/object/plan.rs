//! What a vector says about its objects, beside the objects themselves.

use super::Object;

/// How Konfidence releases one vector. The defaults are those of any other applier.
pub trait Plan: Sync {
    /// Returns whether this is a Deployment that starts anew beside the running one.
    fn is_copied(&self, _object: &Object) -> bool {
        false
    }

    /// Returns whether a Service selects such a Deployment.
    fn leads_to_copy(&self, _service: &str) -> bool {
        false
    }

    /// Returns whether the stage's own route brings the requests to a Service.
    fn routes_to(&self, _service: &str) -> bool {
        false
    }

    /// Returns whether new config and ServiceAccounts are created before any Job runs.
    fn creates_config_first(&self) -> bool {
        false
    }

    fn is_migration(&self, _job: &str) -> bool {
        false
    }

    /// Returns whether a Job is left out if the same one was the last to succeed (D154).
    fn may_skip(&self, _job: &str) -> bool {
        false
    }

    /// Returns whether the pin that gives this image only adds a digest to that of a database. `None`: no pin gives it.
    fn only_adds_digest(&self, _image: &str) -> Option<bool> {
        None
    }
}

impl Plan for () {}
