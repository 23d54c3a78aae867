//! What an approver has to know, and what needs their consent (D239, V25).

use std::sync::Arc;

use konfidence_sdk_core::marks::holds::OFFER;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::is_rollback;
use konfidence_sdk_core::marks::{
    Marked, ROLLBACK, has_application, has_withdrawn, is_active, is_rolled_back, vector_history,
};
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::release::deployed;
use konfidence_sdk_core::release::eligibility::{FAILING, consent};
use konfidence_sdk_core::release::stages::{namespace_of, targets_of};
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GIT_TYPE, RECORD_TAGS};
use konfidence_types::{Stage, StageReason, TargetRef, VectorPromotion, VectorTemplate, condition};
use kube::ResourceExt;

use super::ProjectError;
use super::entry::Entry;
use crate::kernel::Reader;
use crate::store::{Key, StoreError};

const CAN_PUSH: bool = cfg!(all(feature = "application", feature = "delivery", feature = "policy"));

/// One thing that an approval could lose.
pub(super) struct Risk {
    pub(super) statement: String,
    /// What the comment has to name. Nothing: it is only a warning.
    pub(super) names: Vec<String>,
    pub(super) is_hotfix: bool,
    /// Whether the comment has to contain the review's code to accept this risk.
    pub(super) needs_code: bool,
}

impl Risk {
    /// Returns the refusal of an approval whose `comment` lacks a name.
    pub(super) fn refusal(risks: &[Self], promotion: &Key<VectorPromotion>, comment: &str) -> Option<ProjectError> {
        let mut names: Vec<_> = risks.iter().flat_map(|risk| risk.names.clone()).collect();
        names.dedup();
        if names.iter().all(|name| consent::names(comment, name)) {
            return None;
        }
        let grave: Vec<_> = risks.iter().filter(|risk| !risk.names.is_empty()).collect();
        let undoes_hotfix = grave.iter().any(|risk| risk.is_hotfix);
        let example = grave.iter().map(|risk| {
            format!("{} {}", if risk.is_hotfix { "replaces" } else { "releases" }, risk.names.join(" and "))
        });
        let remedy = if grave.iter().any(|risk| risk.needs_code) {
            "reject the promotion, or accept that by putting the code of its review into the comment"
        } else if grave.iter().all(|risk| risk.is_hotfix) {
            "check that the new version includes the fix, and name the hotfix in the approval comment"
        } else {
            "reject the promotion, or accept the risk by naming each affected version in the approval comment"
        };
        let statements: Vec<_> = grave.iter().map(|risk| &*risk.statement).collect();
        let risks = statements.join("; ");
        let mut example: Vec<_> = example.collect();
        example.dedup();
        let example = example.join(", ");
        let message = format!("{risks}: {remedy}, as in -m '{example}'");
        Some(ProjectError::ConsentRequired {
            promotion: promotion.clone(),
            names,
            undoes_hotfix,
            risks,
            example,
            message,
        })
    }
}

/// A Stage, as far as the user may read it.
#[derive(Default)]
pub(super) struct StoredStage {
    pub(super) stage: Option<Arc<Stage>>,
    /// Its target, if it is released through git.
    pub(super) git: Option<Arc<DeploymentTarget>>,
}

pub(super) fn require(feature: &'static str, is_met: bool, stage: &TargetRef) -> Result<(), ProjectError> {
    let stage = format!("{}/{}", stage.landscape, stage.name);
    if is_met { Ok(()) } else { Err(ProjectError::FeatureMissing { stage, feature }) }
}

impl Entry<'_> {
    /// Returns whether `konfidence setup` has made this a project that is released through git.
    pub(super) async fn is_through_git(&self) -> Result<bool, StoreError> {
        match self.store.get(&Key::<VectorTemplate>::new(self.project, "git")).await {
            Err(StoreError::Forbidden { .. }) => Ok(false),
            found => Ok(found?
                .is_some_and(|template| template.has(&RECORD_TAGS) || template.spec.upload_target == "git//versions")),
        }
    }

    /// Reads a Stage. An approver may be bound in the project's namespace alone, unless the guards of git need more.
    pub(super) async fn place(&self, landscape: &str, name: &str) -> Result<StoredStage, StoreError> {
        let mut place = StoredStage::default();
        match self.read_into(&mut place, landscape, name).await {
            Err(StoreError::NotServed { .. }) => Ok(place),
            Err(StoreError::Forbidden { .. }) if !self.is_through_git().await? => Ok(place),
            read => read.map(|()| place),
        }
    }

    async fn read_into(&self, place: &mut StoredStage, landscape: &str, name: &str) -> Result<(), StoreError> {
        let read = Reader::cached(&*self.store);
        let Some(namespace) = namespace_of(&read, self.project, landscape).await? else { return Ok(()) };
        place.stage = read.get(&Key::<Stage>::new(&namespace, name)).await?.present().cloned();
        let Some(stage) = &place.stage else { return Ok(()) };
        let targets = targets_of(&read, &**stage).await?.items;
        place.git = targets.into_iter().find(|target| target.spec.type_ == GIT_TYPE);
        Ok(())
    }

    /// Returns what deployers have reported against the vector of `promotion` (R110).
    async fn of_deployers(
        &self,
        promotion: &VectorPromotion,
        source: &StoredStage,
        target: &StoredStage,
    ) -> Result<Vec<Risk>, StoreError> {
        let (Some(source), Some(target)) = (&source.stage, &target.stage) else { return Ok(Vec::new()) };
        if !deployed::is_deployed(source) || !deployed::concerns(promotion, target) {
            return Ok(Vec::new());
        }
        let spec = &promotion.spec;
        let read = Reader::cached(&*self.store).for_dry_run();
        let others = deployed::linked_stages(&read, self.project, &spec.target).await?;
        let risk = |statement, names| Risk { statement, names, is_hotfix: false, needs_code: false };
        let failures = deployed::failures(promotion, source, &others).into_iter();
        let mut risks: Vec<_> =
            failures.map(|it| risk(it.text, vec![consent::version_of(&spec.vector).into()])).collect();
        if risks.is_empty() && source.spec.vector == spec.vector && !is_active(source) {
            let statement = format!("this vector does not run in {} yet, and goes on only after it has", spec.source);
            risks.push(risk(statement, Vec::new()));
        }
        Ok(risks)
    }

    /// Returns what the approval of `promotion` could lose. A rollback is not held up.
    ///
    /// `has_code` says that the user has named it by the code of its review.
    pub(super) async fn risks(&self, promotion: &VectorPromotion, has_code: bool) -> Result<Vec<Risk>, ProjectError> {
        let spec = &promotion.spec;
        if Phase::of_promotion(promotion).is_terminal() {
            return Ok(Vec::new());
        }
        let target = self.place(&spec.target.landscape, &spec.target.name).await;
        // Through git, the annotation alone does not make a rollback.
        let in_git = target.as_ref().ok().filter(|place| place.git.is_some()).and_then(|place| place.stage.as_deref());
        if in_git.map_or(promotion.has(&ROLLBACK), |stage| is_rollback(promotion, stage, &vector_history(stage))) {
            return Ok(Vec::new());
        }
        let target = target?;
        let source = match &spec.source.landscape {
            Some(landscape) => self.place(landscape, &spec.source.name).await?,
            None => StoredStage::default(),
        };
        let mut risks = self.of_deployers(promotion, &source, &target).await?;
        if risks.is_empty() {
            risks.extend(of_source(promotion, &source, target.git.is_some()));
        }
        if target.stage.as_ref().is_some_and(|stage| is_rolled_back(stage, &spec.vector)) {
            let target_stage = format!("{}/{}", spec.target.landscape, spec.target.name);
            let statement = format!("{target_stage} has rolled this vector back before");
            risks.push(Risk { statement, names: Vec::new(), is_hotfix: false, needs_code: false });
        }
        let reasons = promotion.value(&OFFER).unwrap_or_default().approval_reasons.into_iter();
        risks.extend(reasons.map(|statement| Risk {
            statement,
            names: Vec::new(),
            is_hotfix: false,
            needs_code: false,
        }));
        if let Some(deployment_target) = &target.git {
            require("git", cfg!(feature = "git"), &spec.target)?;
            #[cfg(feature = "git")]
            risks.extend(of_git(promotion, deployment_target, source.git.as_deref()));
            #[cfg(feature = "git")]
            self.add_concerns(&mut risks, promotion, (&target, &source), has_code).await?;
            #[cfg(not(feature = "git"))]
            let _ = (deployment_target, has_code);
        } else {
            // Of a Stage that the user may not read, only the vector tells.
            let is_pushed = target.stage.as_deref().map_or_else(|| spec.vector.contains("/vector:"), has_application);
            require("push", CAN_PUSH || !is_pushed, &spec.target)?;
            #[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
            risks.extend(self.pushes().at_stake(promotion).await?);
        }
        Ok(risks)
    }
}

/// The flow only asks that its source has served the vector once.
fn of_source(promotion: &VectorPromotion, source: &StoredStage, is_through_git: bool) -> Option<Risk> {
    let (stage, vector) = (source.stage.as_ref()?, &promotion.spec.vector);
    let source_stage = format!("{}/{}", promotion.spec.source.landscape.as_ref()?, stage.name_any());
    let version = consent::version_of(vector);
    let failure = Ledger::of(&**stage).entry(vector).and_then(|entry| entry.failure.clone());
    let held = promotion.value(&OFFER).filter(|offer| offer.has_shown(FAILING));
    let statement = if has_withdrawn(stage, vector) {
        format!("promotion {} would release {version}, which {source_stage} has rolled back", promotion.name_any())
    } else if let Some(failure) = failure.filter(|_| stage.spec.vector != *vector) {
        format!("this vector was failing when it was last deployed in {source_stage}: {}", failure.cause)
    } else {
        let ready = condition(&stage.status.as_ref()?.conditions, READY).filter(|_| stage.spec.vector == *vector);
        match ready.filter(|ready| ready.reason == StageReason::ActiveVectorNotReady.as_str()) {
            Some(down) if down.status == "False" => {
                format!("this vector is down in {source_stage} now: {}", down.message)
            }
            Some(unknown) => {
                format!("the health of this vector in {source_stage} is currently unknown: {}", unknown.message)
            }
            None => held?.approval_reasons.join("; "),
        }
    };
    Some(Risk {
        statement,
        names: Vec::from_iter(is_through_git.then(|| version.into())),
        is_hotfix: false,
        needs_code: false,
    })
}

#[cfg(feature = "git")]
fn of_git(promotion: &VectorPromotion, target: &DeploymentTarget, source: Option<&DeploymentTarget>) -> Vec<Risk> {
    let (name, stage) = (promotion.name_any(), &promotion.spec.target.name);
    let risk = |hotfix: konfidence_sdk_git::project::ReplacedHotfix| {
        let konfidence_sdk_git::project::ReplacedHotfix { name: hotfix, by_newer, .. } = hotfix;
        if by_newer {
            let statement = format!(
                "promotion {name} replaces the hotfix {hotfix} in {stage} with a later version; make sure that the \
                 later version includes the fix"
            );
            return Risk { statement, names: Vec::new(), is_hotfix: true, needs_code: false };
        }
        let statement = format!("promotion {name} would take the hotfix {hotfix} out of {stage}");
        Risk { statement, names: vec![hotfix], is_hotfix: true, needs_code: false }
    };
    konfidence_sdk_git::project::replaced_hotfixes(target, source, &promotion.spec.vector)
        .into_iter()
        .map(risk)
        .collect()
}

#[cfg(feature = "git")]
impl Entry<'_> {
    /// Adds what the review would warn of. Unless the user has passed its code, a loss needs that in the comment (V41, V103).
    async fn add_concerns(
        &self,
        risks: &mut Vec<Risk>,
        promotion: &VectorPromotion,
        (target, source): (&StoredStage, &StoredStage),
        has_code: bool,
    ) -> Result<(), ProjectError> {
        use konfidence_sdk_git::project::internal::{Concerns, LandscapeStage};

        let spec = &promotion.spec;
        let Some(stage) = target.stage.clone() else { return Ok(()) };
        let source =
            spec.source.landscape.as_ref().zip(source.stage.clone()).map(|(name, it)| LandscapeStage::new(name, it));
        let Concerns { warnings, hotfixes, dangers, mut failures } =
            Concerns::of(&spec.vector, &LandscapeStage::new(&spec.target.landscape, stage), source.as_ref());
        let version = consent::version_of(&spec.vector).to_owned();
        if spec.source.landscape.is_none() || risks.iter().any(|risk| risk.names.contains(&version)) {
            failures.clear();
        }
        let mut code = Vec::new();
        if !has_code && hotfixes.len() + dangers.len() > 0 {
            #[cfg(feature = "policy")]
            code.extend(Box::pin(self.code_of(promotion)).await?);
            code.extend(code.is_empty().then(|| version.clone()));
        }
        let sorts = [
            (warnings, &[][..], false),
            (hotfixes, &code, true),
            (dangers, &code, false),
            (failures, &[version], false),
        ];
        for (statements, names, is_hotfix) in sorts {
            risks.retain(|risk| !statements.contains(&risk.statement));
            let needs_code = !names.is_empty() && *names == code;
            risks.extend(statements.into_iter().map(|statement| Risk {
                statement,
                names: names.to_vec(),
                is_hotfix,
                needs_code,
            }));
        }
        Ok(())
    }
}
