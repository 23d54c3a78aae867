//! What users do in a [`Project`]: the operations that decide, for every way of deploying (D290).

use std::sync::Arc;

use konfidence_sdk_core::marks::apps::{APP, IN_GIT, InGit};
use konfidence_sdk_core::marks::{GATED, MARK, Marked};
#[cfg(feature = "policy")]
use konfidence_sdk_core::policy::internal::{accept_findings, cast_vote, require_approver};
#[cfg(feature = "policy")]
use konfidence_sdk_core::policy::{Policies, StageName};
use konfidence_sdk_core::promotion::{Promotions, Refusal, ResolvedVector, is_version, split_vector};
use konfidence_sdk_core::release::vector_version::is_called;
use konfidence_sdk_core::release::versions::Versions;
use konfidence_types::{TargetRef, VectorPromotion, VectorPromotionConfig};

use super::guards::{Risk, require};
use super::rehearsal::Rehearsal;
use super::releases::Releases;
#[cfg(feature = "policy")]
use super::releases::is_denial;
use super::{Endorsed, Place, Ports, Project, ProjectError, ReleaseStore, Request};
use crate::event::NoEvents;
use crate::kernel::Reconciler;
use crate::store::Key;
#[cfg(feature = "policy")]
use crate::{kernel::Classified, store::StoreError};

/// The domains of one operation, over the same objects. It is not generic, so the rules are compiled once.
pub(super) struct Entry<'a> {
    pub(super) project: &'a str,
    pub(super) store: Arc<dyn ReleaseStore>,
    ports: Ports,
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    pub(super) fn entry(&self, is_dry_run: bool) -> Entry<'_> {
        Entry::new(&self.name, Arc::new(self.store.clone()), self.ports.clone(), is_dry_run)
    }

    /// Approves the promotion named `promotion`. If a gate counts votes, the approval also counts as the user's vote.
    ///
    /// Show the result's [warnings](Endorsed::warnings) to the user. To get the warnings before approving, do a dry run
    /// first.
    ///
    /// # Errors
    /// - [`ProjectError::ConsentRequired`] if the promotion would undo a hotfix. For a Stage that is released through
    ///   git, also if it could lose data, or if a version has failed or was rolled back in any stage. To approve anyway,
    ///   pass the error's `names` to [`Request::consenting_to`], or mention the names in the comment.
    /// - [`ProjectError::Promotion`] if the promotion does not exist, has ended, needs no approval or is already
    ///   approved.
    /// - `ProjectError::Policy` if the app's team has `approvers`, and the user is in none of those groups.
    /// - [`ProjectError::FeatureMissing`] if the Stage has gates, runs a pushed application or is released through git,
    ///   and this program was built without the matching Cargo feature (`policy`, `push` or `git`).
    /// - [`ProjectError::Store`] if a request to the store fails. Calling again is safe: if the first call did store
    ///   the approval, the second call fails with `AlreadyApproved`.
    pub async fn approve(&self, promotion: &str, request: &Request) -> Result<Endorsed, ProjectError> {
        Box::pin(self.entry(request.is_dry_run).approve(promotion, request)).await
    }

    /// Rejects the promotion named `promotion`, which must not have started yet.
    ///
    /// The comment in `request` is recorded as the reason for the rejection.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the promotion does not exist, has started or has ended.
    pub async fn reject(&self, promotion: &str, request: &Request) -> Result<Arc<VectorPromotion>, ProjectError> {
        let entry = self.entry(request.is_dry_run);
        let (promotions, key) = (entry.promotions(), entry.reviewed(promotion, request).await?);
        Ok(promotions.reject(&key, &request.author.name, &request.comment).await?)
    }

    /// Promotes a vector of the user's choice, by creating a new promotion for the config named `config`.
    ///
    /// `vector` is a full vector reference or just a version. The promotion must pass the same gates as any other
    /// promotion. If the config's source currently has a different vector, the config creates no automatic promotions
    /// until the source's vector changes, so that the user's choice is not overwritten.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the config does not exist or is suspended, or if `vector` is a version that does
    /// not match exactly one known vector. Also [`ProjectError::ConsentRequired`], and `ProjectError::Policy` for
    /// a user who is not among a team's `approvers`, both as for [`approve`](Self::approve).
    pub async fn promote(
        &self,
        config: &str,
        vector: &str,
        request: &Request,
    ) -> Result<Arc<VectorPromotion>, ProjectError> {
        Box::pin(self.entry(request.is_dry_run).promote(config, vector, request)).await
    }

    /// Retries a failed, rejected or superseded `promotion`, by creating a new promotion of the same vector.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the old promotion has not ended yet or has succeeded. Also fails in the same
    /// cases as [`promote`](Self::promote).
    pub async fn retry(&self, promotion: &str, request: &Request) -> Result<Arc<VectorPromotion>, ProjectError> {
        Box::pin(self.entry(request.is_dry_run).retry(promotion, request)).await
    }

    /// Rolls a Stage back by creating a promotion of an earlier vector.
    ///
    /// `to` is the vector or version to return to. With `None`, the Stage returns to its most recent earlier vector
    /// that was not itself rolled back. The method also approves the promotion and overrides its closed gates, as far
    /// as the user has permission to. A rollback is allowed even if it undoes a hotfix. The comment in `request` is
    /// recorded as the reason.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if there is no vector to return to, or if `request` has no comment. A missing
    /// permission to approve or override is not an error: the result then shows what the promotion still waits for.
    pub async fn roll_back(
        &self,
        place: Place<'_>,
        to: Option<&str>,
        request: &Request,
    ) -> Result<Endorsed, ProjectError> {
        let target = TargetRef::stage(place.landscape, place.name);
        self.act_at(place.parts(), request, Box::pin(self.entry(request.is_dry_run).roll_back(&target, to, request)))
            .await
    }
}

/// Returns `reviewed`, or the promotion's vector if that has this version. The write still compares the whole.
fn whole<'a>(promotion: Option<&'a VectorPromotion>, reviewed: Option<&'a str>) -> Option<&'a str> {
    let has_version = |vector: &&str| split_vector(vector).map(|(_, version)| version) == reviewed;
    promotion.map(|it| &*it.spec.vector).filter(has_version).filter(|_| reviewed.is_some_and(is_version)).or(reviewed)
}

impl<'a> Entry<'a> {
    fn new(project: &'a str, store: Arc<dyn ReleaseStore>, ports: Ports, is_dry_run: bool) -> Self {
        if is_dry_run {
            let ports = Ports { events: Arc::new(NoEvents), ..ports };
            return Self { project, store: Arc::new(Rehearsal::of(store, ports.clock.now())), ports };
        }
        Self { project, store, ports }
    }

    /// Returns the same entry over another store.
    #[cfg(feature = "policy")]
    pub(super) fn over(&self, store: Arc<dyn ReleaseStore>) -> Self {
        Self { project: self.project, store, ports: self.ports.clone() }
    }

    /// Returns the vector that `text` stands for in the flow `config`. That of an app needs none of the other apps.
    pub(super) async fn resolve_vector(&self, config: &str, text: &str) -> Result<ResolvedVector, ProjectError> {
        let key = Key::<VectorPromotionConfig>::new(self.project, config);
        #[cfg(feature = "policy")]
        if let Some(config) = self.store.get(&key).await?.filter(|config| config.has(&APP)) {
            let promotions = self.listing(Some(&config.spec.target.name)).promotions();
            return Ok(Box::pin(promotions.resolve_vector(&key, text)).await?);
        }
        Ok(Box::pin(self.promotions().resolve_vector(&key, text)).await?)
    }

    pub(super) fn promotions(&self) -> Reconciler<Promotions> {
        Promotions::over(self.store.clone()).with_clock(self.ports.clock.clone()).with_events(self.ports.events.clone())
    }

    #[cfg(feature = "policy")]
    pub(super) fn policies(&self) -> Reconciler<Policies> {
        Policies::over(self.store.clone()).with_clock(self.ports.clock.clone()).with_events(self.ports.events.clone())
    }

    #[cfg(all(feature = "application", feature = "delivery", feature = "policy"))]
    pub(super) fn pushes(&self) -> super::pushes::Pushes<'_> {
        super::pushes::Pushes::new(&self.store, self.promotions(), self.policies(), self.project)
    }

    /// Returns the key of the promotion `name`, unless that has another vector than the reviewed one.
    pub(super) async fn reviewed(&self, name: &str, request: &Request) -> Result<Key<VectorPromotion>, ProjectError> {
        let key = Key::<VectorPromotion>::new(self.project, name);
        if let Some(reviewed) = request.reviewed.as_deref()
            && let Some(promotion) = self.store.get_live(&key).await?
            && !is_called(&promotion.spec.vector, reviewed)
        {
            return Err(Refusal::OtherVector { promotion: key, vector: promotion.spec.vector.clone() }.into());
        }
        Ok(key)
    }

    async fn approve(self, name: &str, request: &Request) -> Result<Endorsed, ProjectError> {
        let author = &request.author;
        let comment = &request.comment_with_consent();
        let key = Key::<VectorPromotion>::new(self.project, name);
        let missing = || Refusal::PromotionNotFound { promotion: key.clone() };
        let promotion = self.store.get_live(&key).await?.ok_or_else(missing)?;
        let needs_policy = promotion.has(&GATED) || request.accepted.is_some();
        require("policy", cfg!(feature = "policy") || !needs_policy, &promotion.spec.target)?;
        #[cfg(feature = "policy")]
        self.require_member(&promotion, request).await?;
        let risks = self.risks(&promotion, request.has_code).await?;
        let mut refusal = Risk::refusal(&risks, &key, comment);
        // A dry run asks for the consent last, so that this error says that nothing else is in the way.
        if let Some(refusal) = refusal.take_if(|_| !request.is_dry_run) {
            return Err(refusal);
        }
        let releases = Releases {
            promotions: &self.promotions(),
            #[cfg(feature = "policy")]
            policies: &self.policies(),
        };
        // The name may be given to another promotion after the guards have looked.
        let reviewed = whole(Some(&promotion), request.reviewed.as_deref()).unwrap_or(&promotion.spec.vector);
        let endorsed = releases.endorse(&key, Some(reviewed), author, comment).await;
        // The approval comes first, so that a user whom it refuses accepts nothing (D189). A repeated request goes on here.
        #[cfg(feature = "policy")]
        if let Some(hash) = &request.accepted
            && (endorsed.is_ok() || is_approved_by(&endorsed, &author.name))
        {
            let stage = StageName::target_of(&promotion);
            accept_findings(releases.policies, &stage, &promotion.spec.vector, hash, &author.name).await?;
        }
        let endorsed = Endorsed { warnings: risks.into_iter().map(|risk| risk.statement).collect(), ..endorsed? };
        refusal.filter(|_| endorsed.changed).map_or(Ok(endorsed), Err)
    }

    async fn promote(
        self,
        config: &str,
        vector: &str,
        request: &Request,
    ) -> Result<Arc<VectorPromotion>, ProjectError> {
        let (promotions, key) = (self.promotions(), Key::new(self.project, config));
        if let Ok(Some(config)) = self.store.get(&Key::<VectorPromotionConfig>::new(self.project, config)).await
            && config.has(&APP)
        {
            self.require_writable(&config.spec.target).await?;
        }
        // A whole vector is promoted also by a user who may not read the rest of the project.
        let vector = if is_version(vector) { self.resolve_vector(config, vector).await?.vector } else { vector.into() };
        let comment = request.comment_with_consent();
        let rehearsed = self.rehearsal().promote(&key, &vector, request.asked()).await?;
        self.ask_for(&rehearsed, request, promotions.promote(&key, &vector, request.asked().comment(&comment))).await
    }

    async fn retry(self, promotion: &str, request: &Request) -> Result<Arc<VectorPromotion>, ProjectError> {
        let (key, comment) = (self.reviewed(promotion, request).await?, request.comment_with_consent());
        let rehearsed = self.rehearsal().retry(&key, request.asked()).await?;
        let promotions = self.promotions();
        self.ask_for(&rehearsed, request, promotions.retry(&key, request.asked().comment(&comment))).await
    }

    /// Returns the operations of promotion as a dry run.
    fn rehearsal(&self) -> Reconciler<Promotions> {
        Entry::new(self.project, self.store.clone(), self.ports.clone(), true).promotions()
    }

    /// Creates a person's own promotion, if its rehearsal has what an approval would need. It is a decision too, and may be
    /// the only one (V103, V150).
    async fn ask_for(
        &self,
        rehearsed: &VectorPromotion,
        request: &Request,
        create: impl Future<Output = Result<Arc<VectorPromotion>, Refusal>>,
    ) -> Result<Arc<VectorPromotion>, ProjectError> {
        #[cfg(feature = "policy")]
        let is_vote = self.require_member(rehearsed, request).await?;
        let risks = self.risks(rehearsed, false).await?;
        if let Some(refusal) = Risk::refusal(&risks, &Key::of(rehearsed), &request.comment_with_consent()) {
            return Err(refusal);
        }
        let promotion = create.await?;
        // Without the vote, the promotion waits for an approval like any other.
        #[cfg(feature = "policy")]
        if is_vote
            && !promotion.spec.require_approval
            && let Err(refusal) = Box::pin(cast_vote(&self.policies(), &promotion, &request.author, "")).await
            && !is_denial(&refusal)
        {
            return Err(refusal.into());
        }
        Ok(promotion)
    }

    /// Refuses a user who is not among the `approvers` of the Stage's team. Returns whether asking for `promotion` counts as a vote.
    ///
    /// A user who may not read the policies passes, because the gate holds the promotion anyway.
    #[cfg(feature = "policy")]
    async fn require_member(&self, promotion: &VectorPromotion, request: &Request) -> Result<bool, ProjectError> {
        if !promotion.has(&GATED) {
            return Ok(false);
        }
        match Box::pin(require_approver(&self.policies(), promotion, &request.author)).await {
            Err(refusal) if matches!(refusal.store_error(), Some(StoreError::Forbidden { .. })) => Ok(false),
            checked => Ok(checked?),
        }
    }

    async fn roll_back(
        self,
        target: &TargetRef,
        to: Option<&str>,
        request: &Request,
    ) -> Result<Endorsed, ProjectError> {
        if !cfg!(feature = "policy") {
            let stage = self.place(&target.landscape, &target.name).await?.stage;
            require("policy", stage.is_none_or(|stage| !stage.has(&MARK)), target)?;
        }
        self.require_writable(target).await?;
        let to = match to {
            Some(version) => Some(self.with_component(target, version).await),
            None => None,
        };
        let rollback = request.rollback_to(to.as_deref());
        let releases = Releases {
            promotions: &self.promotions(),
            #[cfg(feature = "policy")]
            policies: &self.policies(),
        };
        let warning = self.rollback_warning(target).await;
        let mut endorsed = releases.go_back(self.project, target, &rollback, &request.author, &request.comment).await?;
        endorsed.warnings.extend(warning);
        #[cfg(all(feature = "git", feature = "policy"))]
        endorsed.warnings.extend(self.others_with_bad_version(&endorsed.promotion).await.unwrap_or_default());
        Ok(endorsed)
    }

    /// Returns `cart=v1` for the `version` `v1` of an app that has only that component. Any other name stays as it is.
    async fn with_component(&self, target: &TargetRef, version: &str) -> String {
        let stage = self.place(&target.landscape, &target.name).await.ok().and_then(|place| place.stage);
        let app = stage.filter(|stage| stage.has(&IN_GIT));
        let versions = app.and_then(|stage| Versions::in_name(&stage.spec.vector)).unwrap_or_default();
        match versions.iter().collect::<Vec<_>>()[..] {
            [(component, _)] if !version.contains(['=', '/']) => format!("{component}={version}"),
            _ => version.into(),
        }
    }

    /// Refuses a read-only Stage (V56). One that the user cannot read passes, because the controllers never commit to it anyway.
    async fn require_writable(&self, target: &TargetRef) -> Result<(), ProjectError> {
        let stage = self.place(&target.landscape, &target.name).await.ok().and_then(|place| place.stage);
        if stage.is_some_and(|stage| InGit::of(&*stage).is_read_only) {
            return Err(ProjectError::ReadOnly { stage: format!("{}/{}", target.landscape, target.name) });
        }
        Ok(())
    }

    /// Returns what a rollback through git leaves undone. A Stage that cannot be read holds up no rollback.
    async fn rollback_warning(&self, target: &TargetRef) -> Option<String> {
        let deployment_target = self.place(&target.landscape, &target.name).await.ok()?.git;
        #[cfg(feature = "git")]
        return konfidence_sdk_git::project::rollback_warning(&*deployment_target?);
        #[cfg(not(feature = "git"))]
        deployment_target.and(None)
    }
}

#[cfg(feature = "policy")]
fn is_approved_by(result: &Result<Endorsed, ProjectError>, user: &str) -> bool {
    matches!(result, Err(ProjectError::Promotion(Refusal::AlreadyApproved { approval: Some(it), .. })) if it.approved_by == user)
}
