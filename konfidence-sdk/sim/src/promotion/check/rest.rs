//! Checks of a world at rest.

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::store::{Key, MemoryStore};
use konfidence_types::{SourceKind, VectorPromotionConfig, VectorTemplate};

use super::PromotionChecker;
use super::readable::check_readable;
use crate::Violation;
use crate::promotion::actors::managed;
use crate::promotion::invariants::{FlowAtRest, WriteHistory};

impl PromotionChecker {
    /// Checks S6 and P40 to P44 for one flow.
    pub(super) fn check_at_rest(
        &self,
        store: &MemoryStore,
        key: &Key<VectorPromotionConfig>,
        now: Timestamp,
    ) -> Result<(), Violation> {
        let existing = self.promotions.iter().filter(|(uid, _)| !self.deleted.contains(*uid));
        let flow = FlowAtRest::new(key, self.config(key), existing.map(|(_, promotion)| Arc::clone(promotion)));
        if !check_readable(store, &flow)? {
            return Ok(());
        }
        flow.check()?;
        flow.check_clean_up(now)?;

        let Some(config) = &flow.config else { return Ok(()) };
        let (project, source, target) = (key.namespace(), &config.spec.source, &config.spec.target);
        let stage = |landscape: &str, name: &str| self.stages.get(&Key::new(managed(store, project, landscape), name));
        let wanted = if let (SourceKind::Stage, Some(landscape)) = (source.kind, &source.landscape) {
            stage(landscape, &source.name).map(|stage| stage.spec.vector.clone())
        } else {
            let template = store.collection::<VectorTemplate>().get(project, &source.name);
            template.and_then(|it| it.parse::<VectorTemplate>().ok()?.status.as_ref()?.latest_vector.clone())
        };
        let mut others = self.configs.iter().filter(|(other, _)| *other != key && other.namespace() == project);
        let is_contested = others.any(|(_, other)| other.spec.target == *target);
        match (stage(&target.landscape, &target.name), wanted) {
            (Some(target), Some(wanted)) if !wanted.is_empty() && !is_contested => flow.check_target(target, &wanted),
            _ => Ok(()),
        }
    }
}
