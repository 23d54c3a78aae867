//! The other stages that have the version which a rollback takes back, or that will still get it (V78).

use std::collections::BTreeMap;

use konfidence_sdk_core::indexes::{CONFIGS_BY_TARGET, PROMOTIONS_BY_TARGET};
use konfidence_sdk_core::marks::rollbacks::{ROLLBACK_FROM, Rollback, is_on_its_way};
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::marks::{Marked, ROLLBACK, is_rolled_back};
use konfidence_sdk_core::promotion::{Overrule, Phase};
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_sdk_core::release::versions::{committed_changes, tag};
use konfidence_types::{VectorPromotion, VectorPromotionConfig};
use kube::ResourceExt;

use super::{LandscapeStage, Versions, unless_forbidden};
use crate::project::entry::Entry;
use crate::store::{Query, StoreError};

/// A Stage of the same app, with the Landscape that it follows and the promotions that wait for it.
struct Other {
    stage: LandscapeStage,
    source: Option<String>,
    waiting: Vec<VectorPromotion>,
}

/// Returns whether the stage `later` follows `earlier`, directly or through further stages.
fn follows(all: &BTreeMap<String, Other>, later: &str, earlier: &str) -> bool {
    let source = |name: &str| all.get(name)?.source.as_deref();
    std::iter::successors(source(later), |name| source(name)).take(all.len()).any(|name| name == earlier)
}

impl Entry<'_> {
    /// Returns a warning for each stage that the rollback `promotion` does not protect, with the command that does.
    ///
    /// The first one is about a newer version of the source, if the rollback holds that back too.
    pub(in crate::project) async fn others_with_bad_version(
        &self,
        promotion: &VectorPromotion,
    ) -> Result<Vec<String>, StoreError> {
        let Some(from) = promotion.value(&ROLLBACK_FROM) else { return Ok(Vec::new()) };
        let (target, project) = (&promotion.spec.target, self.project);
        let all = self.stages_of(&target.name).await?;
        let versions = |vector: &str| all.values().find_map(|other| other.stage.ledger.versions(vector));
        let Some((kept, left)) = versions(&promotion.spec.vector).zip(versions(&from)) else { return Ok(Vec::new()) };
        let mut changes = committed_changes(&kept, &left);
        // An image that the bad release has only taken back is what the other stages have had all along.
        let history = all.get(&target.landscape).map(|own| VersionHistory::of(&*own.stage.stage)).unwrap_or_default();
        changes.retain(|it| it.from.as_ref().and_then(|kept| history.entry(&it.component, kept)?.departure).is_none());
        let bad_version_in = |versions: Option<Versions>| {
            let versions = versions?;
            changes.iter().find_map(|change| {
                let (bad, own) = change.to.as_ref().zip(versions.get(&change.component))?;
                is_same_version(bad, own).then(|| format!("{} {}", change.component, tag(bad)))
            })
        };
        let own = self.place(&target.landscape, &target.name).await?.git;
        let flow = own.as_ref().and_then(|own| own.spec.git.as_ref()?.flow.as_ref());
        let holds_others = flow.is_none_or(|flow| flow.holds_others != Some(false));
        let mut warnings = Vec::new();
        let held = Overrule::of(promotion).map(|overrule| overrule.vector).filter(|held| *held != from);
        if let Some((held, own)) = held.zip(all.get(&target.landscape))
            && !is_rolled_back(&own.stage.stage, &held)
        {
            let flow = own.stage.app().map_or(promotion.spec.vector_promotion_config_name.clone(), |app| {
                format!("{app} --to {}", target.landscape)
            });
            warnings.push(format!(
                "the source has {held} already, which may have the same fault, so that is not promoted here either; if it is \
                 the fix, let it follow the rollback with `konfidence release {flow} -n {project}`"
            ));
        }
        for (name, other) in all.iter().filter(|(name, _)| **name != target.landscape) {
            let stage = &*other.stage.stage;
            // The version has come from the stages before this one, so of course they have it.
            if follows(&all, &target.landscape, name) || Rollback::waiting(stage).is_some() {
                continue;
            }
            let subject = other
                .stage
                .app()
                .map_or(format!("stage/{name}/{}", stage.name_any()), |app| format!("{app} --to {name}"));
            if let Some(bad) = bad_version_in(other.stage.ledger.present()) {
                warnings.push(format!(
                    "{name} has {bad} too, and keeps it; roll it back there with `konfidence rollback {subject} -m REASON -n {project}`"
                ));
                continue;
            }
            // No stage that this one holds takes the version while this rollback waits, nor after it.
            if holds_others || follows(&all, name, &target.landscape) {
                continue;
            }
            let started = is_on_its_way(stage).then(|| (&stage.spec.vector, format!("abort {subject}")));
            let waiting = other.waiting.iter().map(|it| (&it.spec.vector, format!("reject {}", it.name_any())));
            warnings.extend(started.into_iter().chain(waiting).filter_map(|(vector, command)| {
                let bad = bad_version_in(versions(vector))?;
                Some(format!(
                    "{name} will still get {bad} once its approvals and gates allow that; stop that with `konfidence {command} -m REASON -n {project}`"
                ))
            }));
        }
        Ok(warnings)
    }

    /// Returns the Stages of an app, or those of a project with `components`, by their Landscapes.
    async fn stages_of(&self, app: &str) -> Result<BTreeMap<String, Other>, StoreError> {
        let mut all = BTreeMap::new();
        for (landscape, namespace) in self.promotions().stage_namespaces(self.project).await?.by_landscape {
            let Some(stage) = unless_forbidden(self.stage_of(app, &landscape, &namespace).await)? else { continue };
            let place = format!("{landscape}/{}", stage.stage.name_any());
            let configs = Query::<VectorPromotionConfig>::within(self.project).by(CONFIGS_BY_TARGET, &place);
            let source = self.store.list(&configs).await?.items.iter().find_map(|it| it.spec.source.landscape.clone());
            let promotions = Query::<VectorPromotion>::within(self.project).by(PROMOTIONS_BY_TARGET, &place);
            let mut waiting = self.store.list(&promotions).await?.items;
            waiting.retain(|it| Phase::of_promotion(it).may_yet_run() && !it.has(&ROLLBACK));
            all.insert(landscape, Other { stage, source, waiting: waiting.iter().map(|it| (**it).clone()).collect() });
        }
        Ok(all)
    }
}
