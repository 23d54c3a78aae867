//! The operations of a [`Project`] on single gates: override and report.

use std::sync::Arc;

use konfidence_sdk_core::indexes::CONFIGS_BY_TARGET;
use konfidence_sdk_core::policy::{CheckReport, OverrideFor, StageName};
use konfidence_sdk_core::promotion::{Refusal, is_version};
use konfidence_types::policy::GateRecord;
use konfidence_types::{GoDuration, VectorPromotion, VectorPromotionConfig};
#[cfg(feature = "git")]
use {konfidence_sdk_core::marks::Marked, konfidence_sdk_core::marks::apps::IN_GIT};

use super::entry::Entry;
use super::{Place, Project, ProjectError, Recorded, ReleaseStore, Request};
use crate::store::{Key, Query};

/// How long an override lasts unless the request names a time.
const DEFAULT_OVERRIDE: GoDuration = GoDuration::from_secs(3600);

/// The name under which the steps of a rollout are overridden.
const STEPS: &str = "steps";

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Lets one vector pass the closed `gates` of a Stage, for an hour or for the time of [`Request::lasting`]. Needs
    /// the feature `policy`.
    ///
    /// The override is for the waiting promotion named `promotion`. With `None`, it is for the vector that was promoted
    /// to the Stage and has not finished its rollout. The result then warns if a newer vector waits behind that one,
    /// unless [`Request::reviewed`] says which one the user means. The gate `steps` stands for the steps of a rollout.
    ///
    /// # Errors
    /// - [`ProjectError::Policy`] if nothing waits, if a gate is unknown, if the override would last more than 24 hours
    ///   or let another vector through than the reviewed one, or if `request` has no comment.
    /// - [`ProjectError::Promotion`] if the promotion does not exist, or has another vector than the reviewed one.
    /// - [`ProjectError::Store`] if the user is neither a gatekeeper nor among the `overriders` of each gate.
    pub async fn override_gates(
        &self,
        place: Place<'_>,
        promotion: Option<&str>,
        gates: &[impl AsRef<str> + Sync],
        request: &Request,
    ) -> Result<Recorded<GateRecord>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let entry = self.entry(request.is_dry_run);
            let promotion = match promotion {
                Some(name) => Some(entry.promotion(&entry.reviewed(name, request).await?).await?),
                None => None,
            };
            let stage = place.in_project(&self.name);
            Box::pin(entry.override_gates(&stage, promotion.as_deref(), &owned(gates), request)).await
        })
        .await
    }

    /// Lets a version of an app pass the closed `gates` of its stage, as [`override_gates`](Self::override_gates) does.
    /// Needs the features `git` and `policy`.
    ///
    /// [`Request::reviewed`] names the version. Without that, the override is for a rollback if one waits, and otherwise
    /// for the newest candidate. If no candidate fits, it is for the version whose pull request is open.
    ///
    /// # Errors
    /// Fails in the same cases as [`candidates`](Self::candidates) and [`override_gates`](Self::override_gates).
    #[cfg(feature = "git")]
    pub async fn override_version(
        &self,
        place: Place<'_>,
        gates: &[impl AsRef<str> + Sync],
        request: &Request,
    ) -> Result<Recorded<GateRecord>, ProjectError> {
        request.require_user(&place.to_string())?;
        let mut waiting = self.candidates(place).await?;
        // The candidates wait behind a rollback that has started, so that is what the user means.
        if let Some(started) = self.uncommitted(place).await?
            && started.rollback.is_some()
            && waiting.iter().all(|review| review.rollback.is_none())
        {
            waiting.insert(0, started);
        }
        let mut request = request.clone();
        if let Some(version) = &mut request.reviewed {
            *version = match waiting.iter().find(|review| review.version == *version) {
                Some(review) => review.vector.clone(),
                None => self.app_vector(place.name, None, version).await?,
            };
        }
        let entry = self.entry(request.is_dry_run);
        let meant = waiting.iter().find(|review| request.reviewed.as_ref().is_none_or(|own| *own == review.vector));
        let promotion = match meant {
            Some(review) => Some(entry.promotion(&Key::new(&self.name, &review.promotion)).await?),
            None => None,
        };
        // With `components`, the place names a component, and the promotion names the Stage.
        let stage = promotion.as_deref().map_or_else(|| place.in_project(&self.name), StageName::target_of);
        Box::pin(entry.override_gates(&stage, promotion.as_deref(), &owned(gates), &request)).await
    }

    /// Reports whether `vector` has `passed` the gate or check of type `reported` that is named `gate`, as a CI job or
    /// a ticket system would. Needs the feature `policy`.
    ///
    /// `vector` is a full vector reference or just a version. The comment in `request` is stored with the report.
    ///
    /// # Errors
    /// - [`ProjectError::Policy`] if the Stage has no such gate or check, or if the user is not among its reporters.
    /// - [`ProjectError::Promotion`] or [`ProjectError::Invalid`] if a version does not stand for exactly one vector.
    pub async fn report(
        &self,
        place: Place<'_>,
        gate: &str,
        vector: &str,
        passed: bool,
        request: &Request,
    ) -> Result<Recorded<GateRecord>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let stage = place.in_project(&self.name);
            let vector = Box::pin(self.reported_vector(&stage, vector)).await?;
            let report = CheckReport::new(gate, vector, passed, &request.comment);
            let mut entry = self.entry(request.is_dry_run);
            let repeats = entry.notice_repeats();
            let policies = entry.policies();
            Ok(repeats.recorded(Box::pin(policies.report(&stage, &report, &request.author)).await?))
        })
        .await
    }

    /// Returns the whole vector that `text` stands for. A report about anything else would never count.
    async fn reported_vector(&self, stage: &StageName, text: &str) -> Result<String, ProjectError> {
        let entry = self.entry(false);
        let stored = entry.policies().stage(stage).await?;
        if text.contains('/') || text == stored.spec.vector {
            return Ok(text.to_owned());
        }
        let text = text.to_owned();
        #[cfg(feature = "git")]
        let text = if stored.has(&IN_GIT) { self.app_vector(&stage.name, None, &text).await? } else { text };
        if !is_version(&text) {
            return Ok(text);
        }
        let query = Query::<VectorPromotionConfig>::within(&self.name).by(CONFIGS_BY_TARGET, stage.to_string());
        let configs = entry.store.list(&query).await?.items;
        let config = configs.first().ok_or_else(|| {
            ProjectError::Invalid(format!("no flow leads to Stage {stage}, so name the whole vector of version {text}"))
        })?;
        Ok(entry.promotions().resolve_vector(&Key::of(&**config), &text).await?.vector)
    }
}

impl Entry<'_> {
    async fn promotion(&self, key: &Key<VectorPromotion>) -> Result<Arc<VectorPromotion>, ProjectError> {
        let found = self.store.get_live(key).await?;
        found.ok_or_else(|| Refusal::PromotionNotFound { promotion: key.clone() }.into())
    }

    async fn override_gates(
        &self,
        stage: &StageName,
        promotion: Option<&VectorPromotion>,
        gates: &[String],
        request: &Request,
    ) -> Result<Recorded<GateRecord>, ProjectError> {
        let policies = self.policies();
        let subject = promotion.map_or(OverrideFor::Stage(request.reviewed.as_deref()), OverrideFor::Promotion);
        // An override of the steps that may be for the wrong vector is refused instead.
        let is_vague = matches!(subject, OverrideFor::Stage(None)) && !gates.iter().any(|gate| gate == STEPS);
        let newer = if is_vague { policies.override_warning(stage).await? } else { None };
        let duration = request.duration.unwrap_or(DEFAULT_OVERRIDE);
        let record =
            policies.override_gates(stage, subject, gates, duration, &request.author, &request.comment).await?;
        let mut recorded = Recorded::written(record);
        let remedy = "`konfidence override --vector VERSION` says which one you mean";
        recorded.warnings.extend(newer.map(|warning| format!("{warning}; {remedy}")));
        Ok(recorded)
    }
}

fn owned(names: &[impl AsRef<str>]) -> Vec<String> {
    names.iter().map(|name| name.as_ref().to_owned()).collect()
}
