//! What a process remembers between passes. It paces requests; safety does not rest on it.

use std::sync::Arc;

use konfidence_sdk_core::kernel::retried::RetriedJob;
use konfidence_sdk_core::kernel::{RefusedWrites, WriteId};

use super::inspection::Inspection;
use super::live::Survey;
use super::read::Found;

#[derive(Debug, Default)]
pub struct Memory {
    pub(super) refused: RefusedWrites<WriteId>,
    /// The vector that is being read, and that job.
    pub(super) reading: Option<(String, RetriedJob<Arc<Found>, String>)>,
    /// The attempt that is being inspected, and that job.
    pub(super) inspecting: Option<(String, RetriedJob<Arc<Inspection>, String>)>,
    pub(super) refused_changes: RefusedWrites<String>,
    /// The live objects for the next decision alone, and those of the last one, to which a further look adds.
    pub(super) survey: Option<Survey>,
    pub(super) used_survey: Option<Survey>,
}

impl Memory {
    pub(super) fn inspection_of(&self, attempt: &str) -> Option<&RetriedJob<Arc<Inspection>, String>> {
        self.inspecting.as_ref().filter(|(inspected, _)| inspected == attempt).map(|(_, job)| job)
    }

    pub(super) fn read_of(&self, vector: &str) -> Option<&RetriedJob<Arc<Found>, String>> {
        self.reading.as_ref().filter(|(read, _)| read == vector).map(|(_, job)| job)
    }
}
