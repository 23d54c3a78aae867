//! The operation of the SDK behind each operation. The recorded name is always the authenticated one (W23).

use std::sync::Arc;

use konfidence_sdk::event::RecordedEvents;
use konfidence_sdk::kernel::{Classified, Edited, Reconciler, RefusalClass};
use konfidence_sdk::project::versions::internal::with_version;
use konfidence_sdk::project::{Place, ProjectError, Recorded};
use konfidence_sdk::store::{Key, Object, ObjectRef, ObjectStore, StoreError};
use konfidence_sdk::types::upgrade::UpgradeRun;
use konfidence_sdk::types::{VectorPromotion, VectorPromotionConfig, VectorPromotionStatus};
use konfidence_sdk::upgrade::Upgrades;
use konfidence_sdk::{BoxFuture, json};
use konfidence_sdk_assembly as assembly;
use konfidence_sdk_core::policy::{Verifications, freeze_environment};
use konfidence_sdk_core::promotion::{Inbox, Snapshot, load};
use serde_json::Value;

use super::outlook::Subject;
use super::store::Acting;
use super::{Action, Done, Operation};
use crate::read::{Call, flow_tag};

pub(super) type Performed = Result<Done<Value>, Box<dyn Classified>>;

pub(super) struct Performer<'a> {
    pub(super) call: &'a Call,
    pub(super) action: &'a Action,
    pub(super) store: Acting,
    /// The `etag` of the request; `None`: any.
    pub(super) tag: Option<&'a str>,
    pub(super) events: Arc<RecordedEvents>,
}

/// A refusal of a request that the SDK's operation takes for a repetition.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(super) struct Refused {
    pub(super) code: &'static str,
    pub(super) message: String,
}

impl Classified for Refused {
    fn class(&self) -> RefusalClass {
        RefusalClass::Refused
    }

    fn code(&self) -> &'static str {
        self.code
    }

    fn store_error(&self) -> Option<&StoreError> {
        None
    }
}

pub(super) fn done<K: Object>(object: &Arc<K>) -> Done<Value> {
    Done::of(json!(**object))
}

pub(super) fn edited<K: Object>(edited: &Edited<K>) -> Done<Value> {
    Done { repeated: !edited.changed, ..done(&edited.object) }
}

pub(super) fn recorded<K: Object>(recorded: Recorded<K>) -> Done<Value> {
    Done { repeated: !recorded.changed, warnings: recorded.warnings, ..done(&recorded.object) }
}

impl Performer<'_> {
    pub(super) fn perform(&self) -> BoxFuture<'_, Performed> {
        Box::pin(async move {
            let user = &*self.call.user.name;
            Ok(match &self.action.operation {
                Operation::Approve(comment) => self.approve(self.request(comment)).await?,
                Operation::ApproveAccepting { comment, hash } => {
                    self.approve(self.request(comment).accepting(hash)).await?
                }
                Operation::ApproveVersion { landscape, version, comment } => {
                    Box::pin(self.approve_version(landscape, version, comment)).await?
                }
                Operation::Stage(landscape, operation) => Box::pin(self.on_stage(landscape, operation)).await?,
                Operation::Lift => recorded(self.project().lift(&self.action.name, &self.request("")).await?),
                Operation::ReportOrder(report) => {
                    let checks = Reconciler::over(
                        Verifications::default(),
                        self.store.clone(),
                        self.call.service.clock.clone(),
                        self.events.clone(),
                    );
                    done(&checks.report(&self.key(), report, &self.author()).await?)
                }
                Operation::FreezeEnvironment(reason) => {
                    let freeze = reason.as_deref().map(|it| (user, it, None));
                    let (frozen, warning) =
                        freeze_environment(&self.store, &self.key(), freeze, self.call.now()).await?;
                    Done { warnings: Vec::from_iter(warning), ..done(&frozen) }
                }
                Operation::Reject(reason) => {
                    let rejected = self.project().reject(&self.action.name, &self.request(reason)).await;
                    self.once(rejected.map_err(Into::into), |status| Some(&status.rejection.as_ref()?.rejected_by))
                        .await?
                }
                Operation::Retry(comment) => Box::pin(self.promote(None, comment)).await?,
                Operation::Promote(text, reason) => Box::pin(self.promote(Some(text), reason)).await?,
                Operation::Release => {
                    let released = recorded(self.project().release(&self.action.name, &self.request("")).await?);
                    self.foresee(released, Subject::Flow(&self.action.name), &[]).await
                }
                Operation::SuspendFlow(wanted) => self.suspend_flow(*wanted).await?,
                Operation::Refresh => {
                    done(&assembly::refresh(&self.store, &self.key(), self.call.now()).await?.template)
                }
                Operation::SuspendTemplate(true) => edited(&assembly::suspend(&self.store, &self.key()).await?),
                Operation::SuspendTemplate(false) => edited(&assembly::resume(&self.store, &self.key()).await?),
                Operation::CreateOrder(names, stage) => self.create_order(names, stage).await?,
                Operation::EditOrder(stage) => self.edit_order(stage).await?,
                Operation::PromoteOrder(preparation) => self.promote_order(preparation.as_deref()).await?,
                Operation::Withdraw => self.withdraw().await?,
                Operation::Vote(decision, comment) => self.vote(*decision, comment).await?,
                Operation::StartRun { name, suspend } => {
                    done(&self.upgrades().start_run(&self.key(), Some(name), *suspend).await?)
                }
                Operation::SuspendPlan(true) => edited(&self.upgrades().suspend_plan(&self.key()).await?),
                Operation::SuspendPlan(false) => edited(&self.upgrades().resume_plan(&self.key()).await?),
                Operation::SuspendRun(true) => edited(&self.upgrades().suspend_run(&self.key()).await?),
                Operation::SuspendRun(false) => {
                    self.steered(&self.upgrades().resume_run(&self.key()).await?, None).await
                }
                Operation::Cancel => edited(&self.upgrades().cancel_run(&self.key()).await?),
                Operation::Skip { resource, undo: false } => {
                    edited(&self.upgrades().skip(&self.key(), resource).await?)
                }
                Operation::Skip { resource, undo: true } => {
                    edited(&self.upgrades().unskip(&self.key(), resource).await?)
                }
                Operation::ApproveGroup { group, comment } => self.approve_group(group, comment.as_deref()).await?,
            })
        })
    }

    pub(super) fn key<K>(&self) -> Key<K> {
        Key::new(&*self.action.project, &*self.action.name)
    }

    fn upgrades(&self) -> Reconciler<Upgrades> {
        let service = &self.call.service;
        Upgrades::over(self.store.clone(), service.upgrades.clone()).with_clock(service.clock.clone())
    }

    fn is_unchanged(&self, flow: &Snapshot) -> bool {
        self.tag.is_none_or(|tag| tag == flow_tag(flow))
    }

    /// Turns the refusal of a decision into a success if this user has made that decision before (W24).
    pub(super) async fn once(
        &self,
        decided: Result<Arc<VectorPromotion>, Box<dyn Classified>>,
        author: fn(&VectorPromotionStatus) -> Option<&String>,
    ) -> Performed {
        let refusal = match decided {
            Ok(promotion) => return Ok(done(&promotion)),
            Err(refusal) => refusal,
        };
        if refusal.class() == RefusalClass::Refused
            && !self.store.is_dry()
            && let Some(promotion) = self.store.get(&self.key::<VectorPromotion>()).await?
            && promotion.status.as_ref().and_then(author) == Some(&self.call.user.name)
        {
            return Ok(Done { repeated: true, ..done(&promotion) });
        }
        Err(refusal)
    }

    /// Finds the promotion and approves it by its name, so that a repetition gets the same answer on both routes.
    async fn approve_version(&self, landscape: &str, version: &str, comment: &str) -> Performed {
        let (project, place) = (self.project(), Place { landscape, name: &self.action.name });
        let review = match project.candidate(place, version).await {
            // The code covers the Stages that the user may read, and the cache has all. So only the real approval checks it.
            Err(changed @ ProjectError::ReviewChanged { .. }) if self.store.is_rehearsal() => {
                with_version(project.candidates(place).await?, version).into_iter().next().ok_or(changed)?
            }
            // Clients know a missing Landscape by the code of any missing object.
            Err(ProjectError::UnknownLandscape { landscape, .. }) => {
                return Err(StoreError::NotFound { object: ObjectRef::named(&landscape) }.into());
            }
            found => found?,
        };
        let action = Action::new(Operation::Approve(comment.into()), &self.action.project, &review.promotion);
        let by_name = Performer { action: &action, store: self.store.clone(), events: self.events.clone(), ..*self };
        by_name.approve(self.request(comment).reviewed_by_code(review.vector)).await
    }

    async fn suspend_flow(&self, wanted: bool) -> Performed {
        let key = self.key::<VectorPromotionConfig>();
        if self.tag.is_some() {
            // The operation reads only the config, so the rest of the tag is compared once before it.
            let flow = load(&self.store, &Inbox::default(), &key).await?;
            if let Some(config) = flow.config.found() {
                if !self.is_unchanged(&flow) {
                    return Err(self.store.changed(ObjectRef::named(&key)).into());
                }
                self.store.expect(&**config);
            }
        }
        let (project, name, request) = (self.project(), key.name(), self.request(""));
        if wanted {
            return Ok(recorded(project.suspend(name, &request).await?));
        }
        Ok(self.foresee(recorded(project.resume(name, &request).await?), Subject::Flow(name), &[]).await)
    }

    async fn approve_group(&self, group: &str, comment: Option<&str>) -> Performed {
        let (user, comment) = (&self.call.user.name, comment.filter(|comment| !comment.is_empty()));
        let run = self.upgrades().approve_group(&self.key(), group, user, comment).await?;
        match run.object.spec.approvals.iter().find(|approval| approval.group == group) {
            Some(first) if first.approver != *user => {
                let message = format!("group {group:?} is already approved by {}: that approval stays", first.approver);
                Err(Refused { code: "AlreadyApproved", message }.into())
            }
            _ => Ok(self.steered(&run, Some(group)).await),
        }
    }

    /// Returns the result of an edit of a run, with what happens next to it or to `group`.
    async fn steered(&self, run: &Edited<UpgradeRun>, group: Option<&str>) -> Done<Value> {
        // The store of `afterwards` would not read the run's snapshot.
        let upgrades = match (self.store.is_rehearsal(), self.store.is_dry()) {
            (true, _) => self.upgrades(),
            (false, true) => return edited(run),
            (false, false) => self.call.upgrades(),
        };
        edited(run).with(Box::pin(upgrades.outlook(&run.object, group)).await)
    }
}
