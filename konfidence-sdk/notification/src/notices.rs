//! What the objects of a project show as having happened (N1). This is the only place that knows the kinds of other domains.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::condition::cut;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::marks::journal::{Decision, JOURNAL};
use konfidence_sdk_core::marks::ledger::{AwaitedMerge, running_checks};
use konfidence_sdk_core::marks::{
    ALLOWANCE, Abort, Marked, REASON, REQUESTED_BY, ROLLBACK, awaits_source, has_application,
};
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::release::stages::namespace_of;
use konfidence_sdk_core::release::versions::{committed_changes, in_words, title};
use konfidence_sdk_core::store::{Index, Key, Object, ObjectStore, Query, StoreError};
use konfidence_sdk_core::text::OneLine;
use konfidence_types::cluster::{CONNECTED, HELD};
use konfidence_types::condition_type::{APPROVED, READY, STALLED, SUCCEEDED};
use konfidence_types::delivery::ReturnReason;
use konfidence_types::delivery::condition_type::{ACTIVE_VECTOR_DOWN, RETURNED};
use konfidence_types::git::{FILE_APPLIED, GIT_NOT_READ, UNREADY};
use konfidence_types::history::{Lift, StageHistory};
use konfidence_types::notification::Occasion::{
    Aborted, Failed, FileDiffers, NeedsApproval, NeedsReport, Overridden, Recovered, RolledBack, Serves,
};
use konfidence_types::notification::{Notice, Notifier, Occasion};
use konfidence_types::pipeline::condition_type::QUEUED;
use konfidence_types::pipeline::{Order, Preparation, Product, QueuedReason, Serving};
use konfidence_types::policy::{GateRecord, StagePolicy};
use konfidence_types::upgrade::{RunState, UpgradeRun};
use konfidence_types::{
    Condition, Conditions, Landscape, Stage, StageReason, SucceededReason, Time, VectorPromotion, VectorTemplate,
    condition,
};
use kube::ResourceExt;
use serde_json::json;

use super::decide::includes;
use super::domain::{NotificationStore, Read};
use super::ledgers::Ledgers;
use super::outages;
use super::votes::lacks_votes;

/// Maximum length of each text of a notice, in bytes.
const MAX_TEXT: usize = 500;
/// Time that a CI job has to apply a merged `konfidence.yaml` before that is news.
const TIME_TO_APPLY: jiff::SignedDuration = jiff::SignedDuration::from_mins(5);

pub(super) const PROMOTIONS_BY_STATE: Index<VectorPromotion> =
    Index::<VectorPromotion>::new("state", |it| Vec::from_iter(it["status"]["state"].as_str().map(str::to_owned)))
        .typed(|it| Vec::from_iter(it.status.as_ref().and_then(|status| status.state.clone())));

/// What some notices are about.
#[derive(Default)]
struct Subject<'a> {
    /// What tells it from all other subjects, for ever.
    identity: String,
    stage: &'a str,
    vector: &'a str,
    page: String,
    /// The URL of a pull request that waits for its merge.
    pull_request: &'a str,
    /// The links to the source changes of its vector.
    changes: Vec<String>,
}

#[derive(Default)]
struct Notices {
    project: String,
    templates: Vec<Arc<VectorTemplate>>,
    stages: BTreeMap<String, Arc<Stage>>,
    ledgers: Ledgers,
    found: Vec<(String, Notice)>,
}

fn version(vector: &str) -> &str {
    cut(vector.rsplit('/').next().unwrap_or(vector), 200)
}

fn failed_return(conditions: &[Condition]) -> Option<&Condition> {
    condition(conditions, RETURNED).filter(|returned| returned.reason == ReturnReason::ReturnFailed.as_str())
}

/// Returns whether the active vector is only unready because someone has committed another, or may have (V86).
fn may_be_replaced(stage: &Stage, conditions: &[Condition]) -> bool {
    condition(conditions, UNREADY).is_some_and(|unready| unready.reason == GIT_NOT_READ)
        || InGit::of(stage).present().is_some_and(|present| present != stage.spec.vector)
}

async fn all<K: Object>(read: &Read<'_>, namespace: &str) -> Result<Vec<Arc<K>>, StoreError>
where
    dyn NotificationStore: ObjectStore<K>,
{
    Ok(read.list(&Query::within(namespace)).await?.items)
}

pub(super) async fn of_project(read: &Read<'_>, notifier: &Notifier) -> Result<Vec<(String, Notice)>, StoreError> {
    let project = &*notifier.namespace().unwrap_or_default();
    let stages = named_stages(read, project).await?;
    let mut notices = Notices {
        project: project.into(),
        templates: all(read, project).await?,
        ledgers: Ledgers::of(&stages),
        stages: stages.clone(),
        found: Vec::new(),
    };
    let (histories, policies) = (all::<StageHistory>(read, project).await?, policies(read, project).await?);
    for history in &histories {
        notices.of_history(history);
    }
    let records = all::<GateRecord>(read, project).await?;
    for state in ["Waiting", "Failed"] {
        for promotion in read.list(&Query::within(project).by(PROMOTIONS_BY_STATE, state)).await?.items {
            let stage = stages.get(&format!("{}/{}", promotion.spec.target.landscape, promotion.spec.target.name));
            let lacks_votes = stage.is_some_and(|stage| lacks_votes(&promotion, stage, &policies, &records));
            notices.of_promotion(&promotion, lacks_votes, &histories);
        }
    }

    for (name, stage) in &stages {
        notices.of_journal(name, stage);
        notices.of_application(name, stage);
        notices.of_stage(name, stage);
        notices.of_pull_request(name, stage);
        notices.of_reports(name, stage);
    }
    notices.of_repositories(notifier);
    for template in notices.templates.clone() {
        notices.of_file(&template);
        notices.if_stalled(
            &*template,
            template.status.as_ref().map_or(&[], |it| &it.conditions),
            "",
            &format!("templates/{}", template.name_any()),
        );
    }
    for policy in &policies {
        // It closes its Stages, so it is news for a Notifier that selects one of them.
        let closed = stages.iter().find(|(name, stage)| {
            name.split_once('/').is_some_and(|(landscape, _)| policy.spec.target.selects(landscape, stage))
                && notices.is_singled_out(notifier, name)
        });
        notices.if_stalled(&**policy, policy.conditions(), closed.map_or("", |(name, _)| name), "stages");
    }
    notices.of_pipelines(read, &histories).await?;
    let plans = &notifier.spec.upgrade_plans;
    for run in if plans.is_empty() { Vec::new() } else { read.list(&Query::<UpgradeRun>::all()).await?.items } {
        if plans.iter().any(|plan| plan == "*" || *plan == run.spec.upgrade_plan_ref.name) {
            notices.of_run(&run);
        }
    }
    Ok(notices.found)
}

/// Returns the policies of a project. Of one that does not parse, the spec has only its target.
async fn policies(read: &Read<'_>, project: &str) -> Result<Vec<Arc<StagePolicy>>, StoreError> {
    let listed = read.list(&Query::<StagePolicy>::within(project)).await?;
    let reduced = listed.unreadable.iter().filter_map(|it| {
        let mut raw = (*it.raw).clone();
        let target = &raw["spec"]["target"];
        raw["spec"] = json!({"target": {"landscape": target["landscape"], "stages": target["stages"].as_array().unwrap_or(&Vec::new())}});
        serde_json::from_value(raw).ok().map(Arc::new)
    });
    Ok(listed.items.into_iter().chain(reduced).collect())
}

/// Returns the Stages and Orders of a project, named as notices name them, each with its team or an empty text.
pub(super) async fn stages(read: &Read<'_>, project: &str) -> Result<Vec<(String, String)>, StoreError> {
    let orders = all::<Order>(read, project).await?;
    let mut names: Vec<_> = orders.iter().map(|it| (format!("Order/{}", it.name_any()), String::new())).collect();
    let stages = named_stages(read, project).await?.into_iter();
    names.extend(stages.map(|(name, stage)| (name, stage.team().unwrap_or_default().to_owned())));
    Ok(names)
}

async fn named_stages(read: &Read<'_>, project: &str) -> Result<BTreeMap<String, Arc<Stage>>, StoreError> {
    let mut named = BTreeMap::new();
    for landscape in all::<Landscape>(read, project).await? {
        let Some(namespace) = namespace_of(read, project, &landscape.name_any()).await? else { continue };
        let stages = all::<Stage>(read, &namespace).await?.into_iter();
        named.extend(stages.map(|stage| (format!("{}/{}", landscape.name_any(), stage.name_any()), stage)));
    }
    Ok(named)
}

impl Notices {
    /// Adds a notice, if there is a `time` at which it has happened.
    fn add(&mut self, subject: &Subject<'_>, event: Occasion, time: Option<&Time>, title: &str, detail: &str) {
        let Some(time) = time else { return };
        let (mut notice, bounded) =
            (Notice::default(), |text: &str| cut(&OneLine(text).to_string(), MAX_TEXT).to_owned());
        (notice.event, notice.time, notice.stage, notice.page) =
            (event, Some(time.clone()), subject.stage.into(), subject.page.clone());
        (notice.pull_request, notice.team) = (subject.pull_request.into(), self.team_of(subject.stage).into());
        if matches!(event, NeedsApproval | Serves | RolledBack) {
            notice.changes.clone_from(&subject.changes);
        }
        // Only here, because a title may be a part of the notice's identity.
        let title = self
            .ledgers
            .name(subject.stage, subject.vector)
            .map_or(title.into(), |name| title.replace(version(subject.vector), &name));
        let detail = in_words(detail, &|vector| self.ledgers.get(subject.stage)?.name(vector));
        [notice.vector, notice.title, notice.detail] = [subject.vector, &title, &detail].map(bounded);
        self.found.push((fnv(&format!("{} {event:?} {}", subject.identity, time.0), 13), notice));
    }

    fn team_of(&self, stage: &str) -> &str {
        self.stages.get(stage).and_then(|stage| stage.team()).unwrap_or_default()
    }

    /// Returns whether `notifier` selects only some stages, and among them `stage`.
    fn is_singled_out(&self, notifier: &Notifier, stage: &str) -> bool {
        let (stages, teams) = (&*notifier.spec.stages, &*notifier.spec.teams);
        !(stages.is_empty() && teams.is_empty()) && includes((stages, teams), stage, self.team_of(stage))
    }

    fn in_stage<'a>(&self, object: &impl Object, stage: &'a str, vector: &'a str) -> Subject<'a> {
        let page =
            stage.strip_prefix("Order/").map_or_else(|| format!("stages/{stage}"), |order| format!("orders/{order}"));
        Subject {
            identity: object.uid().unwrap_or_default(),
            stage,
            vector,
            page: format!("/p/{}/{page}", self.project),
            ..Subject::default()
        }
    }

    /// Says what a vector replaces, with the components if its template still knows them.
    fn change(&self, from: &str, to: &str) -> String {
        if let Some((from, to)) = self.ledgers.versions(from).zip(self.ledgers.versions(to)) {
            return format!("It changes {}.", title(&committed_changes(&from, &to)).unwrap_or("no version".into()));
        }
        let statuses = self
            .templates
            .iter()
            .filter_map(|it| it.status.as_ref())
            .filter(|it| it.latest_vector.as_deref() == Some(to));
        let changes =
            statuses.filter_map(|it| it.changes.as_ref()).filter(|it| it.previous_vector.as_deref() == Some(from));
        let components = changes.flat_map(|it| &it.entries).map(|it| {
            format!("{} {} → {}", it.name, it.from.as_deref().unwrap_or("none"), it.to.as_deref().unwrap_or("none"))
        });
        let text = format!("It replaces {}: {}", version(from), first_of(components, 5, ", "));
        if from.is_empty() { String::new() } else { format!("{}.", text.trim_end_matches([':', ' '])) }
    }

    fn change_in(&self, histories: &[Arc<StageHistory>], stage: &str, to: &str) -> String {
        let mut releases = histories.iter().filter(|it| it.spec.stage == stage).flat_map(|it| &it.spec.releases);
        let served = releases.find(|it| it.served_at.is_some() || !it.aborted && it.delivered != Some(true));
        self.change(served.map_or("", |it| &it.vector), to)
    }

    fn of_history(&mut self, history: &StageHistory) {
        let stage = &*history.spec.stage;
        for release in &history.spec.releases {
            let (mut subject, version) = (self.in_stage(history, stage, &release.vector), version(&release.vector));
            subject.identity = format!("{stage} {} {}", release.promotion, release.vector);
            subject.changes = self.ledgers.links(stage, [&release.previous, &release.vector], release.rollback);
            let detail =
                with_request(&self.change(&release.previous, &release.vector), &release.requested_by, &release.reason);
            // Through git, a rollback is only a request at first. The notice that the Stage serves its version follows.
            let verb = if self.ledgers.get(stage).is_some() { "is about to be" } else { "is" };
            let title = format!("{stage} {verb} rolled back to {version}");
            self.add(&subject, RolledBack, release.promoted_at.as_ref().filter(|_| release.rollback), &title, &detail);
            self.add(&subject, Serves, release.served_at.as_ref(), &format!("{stage} serves {version}"), &detail);
            let is_unreported = release.delivered == Some(false) && !release.rollback;
            let given = release.promoted_at.as_ref().filter(|_| is_unreported && release.served_at.is_none());
            self.add(&subject, Serves, given, &format!("{version} is promoted to {stage}"), &detail);
            self.add(
                &subject,
                Aborted,
                release.failed_at.as_ref().filter(|_| release.aborted),
                &format!("{version} is aborted in {stage}"),
                &release.failure,
            );
        }
    }

    fn of_promotion(&mut self, promotion: &VectorPromotion, lacks_votes: bool, histories: &[Arc<StageHistory>]) {
        let (spec, conditions) = (&promotion.spec, promotion.status.as_ref().map_or(&[][..], |it| &it.conditions));
        let (stage, version) = (format!("{}/{}", spec.target.landscape, spec.target.name), version(&spec.vector));
        let page = format!("/p/{}/flows/{}", self.project, spec.vector_promotion_config_name);
        let mut subject = Subject { page, ..self.in_stage(promotion, &stage, &spec.vector) };
        match condition(conditions, SUCCEEDED) {
            Some(end)
                if matches!(
                    end.reason.parse(),
                    Ok(SucceededReason::PromotionFailed | SucceededReason::PromotionTimedOut)
                ) =>
            {
                self.add(
                    &subject,
                    Failed,
                    Some(&end.last_transition_time),
                    &format!("The promotion of {version} to {stage} has failed"),
                    &end.message,
                );
            }
            // The source may still refuse the version, and an approval would not let it start earlier (V125).
            None if awaits_source(promotion) => {}
            None if condition(conditions, APPROVED).is_some_and(|it| it.status == "False") || lacks_votes => {
                subject.page = format!("{}?dialog=approve&of={}", subject.page, promotion.name_any());
                let present = self.ledgers.present(&stage);
                subject.changes = self.ledgers.links(&stage, [present, &spec.vector], promotion.has(&ROLLBACK));
                let [by, reason] =
                    [promotion.value(&REQUESTED_BY), promotion.value(&ROLLBACK).or(promotion.value(&REASON))]
                        .map(Option::unwrap_or_default);
                let detail = with_request(&self.change_in(histories, &stage, &spec.vector), &by, &reason);
                // The command that creates a rollback usually approves it too.
                let grace = jiff::SignedDuration::from_secs(if promotion.has(&ROLLBACK) { 5 } else { 0 });
                self.add(
                    &subject,
                    NeedsApproval,
                    promotion
                        .creation_timestamp()
                        .map(|time| Time(konfidence_sdk_core::clock::after(time.0, grace)))
                        .as_ref(),
                    &format!("{version} needs approval for {stage}"),
                    &detail,
                );
            }
            _ => {}
        }
    }

    fn of_journal(&mut self, name: &str, stage: &Stage) {
        for entry in stage.value(&JOURNAL).unwrap_or_default() {
            let (mut subject, version) = (self.in_stage(stage, name, &entry.vector), version(&entry.vector));
            let (event, title, detail) = match entry.decision {
                Decision::Overridden(used) => (
                    Overridden,
                    format!("{} overrides {} of {name} for {version}", used.by, used.gates.join(", ")),
                    used.reason,
                ),
                Decision::Lifted { policy, by } => {
                    let mut lift = Lift::default();
                    (lift.policy, lift.by, subject.vector) = (policy, by, "");
                    (Overridden, format!("{name}: {lift}"), "Its gates and checks no longer apply there.".into())
                }
                Decision::Recalled(cause) => (Failed, format!("{version} has failed in {name}"), cause),
                _ => continue,
            };
            // A restored Stage has a new uid and the same journal.
            subject.identity.clone_from(&title);
            self.add(&subject, event, Some(&Time(entry.time)), &title, &detail);
        }
    }

    /// Announces a return that has failed, and an active vector that fails beside a candidate (D97, D98).
    fn of_application(&mut self, name: &str, stage: &Stage) {
        let Some(status) = stage.status.as_ref().filter(|_| has_application(stage)) else { return };
        let active = status.active().map_or("", |active| &active.vector);
        let down = format!("{} fails in {name} during a rollout", version(active));
        let failures = [
            (failed_return(&status.conditions), format!("The automatic rollback has failed in {name}")),
            (condition(&status.conditions, ACTIVE_VECTOR_DOWN), down),
        ];
        for (failure, title) in failures {
            let Some(failure) = failure else { continue };
            let mut subject = self.in_stage(stage, name, active);
            // Another failure of the Stage may have the same time.
            subject.identity += &failure.type_;
            self.add(&subject, Failed, Some(&failure.last_transition_time), &title, &failure.message);
        }
    }

    fn of_stage(&mut self, name: &str, stage: &Stage) {
        let (conditions, version) =
            (stage.status.as_ref().map_or(&[][..], |it| &it.conditions), version(&stage.spec.vector));
        let mut subject = self.in_stage(stage, name, &stage.spec.vector);
        // L17. A cluster that has yet to join is no news.
        let silence = condition(conditions, CONNECTED).filter(|it| it.status != "True").or(condition(conditions, HELD));
        if let Some(it) = silence.filter(|_| stage.status.as_ref().is_some_and(|status| status.active.is_some())) {
            let title = format!("{name} is out of the hub's control");
            self.add(&subject, Failed, Some(&it.last_transition_time), &title, &it.message);
        }
        let ready = condition(conditions, READY).filter(|it| it.observed_generation == stage.metadata.generation);
        let Some(ready) = ready.filter(|_| Abort::of(stage, subject.vector).is_none()) else { return };
        // After a retry the status shows the abort for a moment longer, which its history has announced.
        let is_announced =
            self.found.iter().any(|(_, it)| (it.event, &*it.stage, &*it.vector) == (Aborted, name, subject.vector));
        let failure = match ready.reason.parse() {
            // That has a notice of its own.
            Ok(StageReason::Active | StageReason::ActiveVectorNotReady) if failed_return(conditions).is_some() => None,
            Ok(StageReason::ActiveVectorNotReady) if may_be_replaced(stage, conditions) => None,
            Ok(StageReason::ActiveVectorNotReady) => Some(ready),
            Ok(StageReason::ActivationFailed) if is_announced => None,
            _ => condition(conditions, STALLED),
        };
        if let Some(failure) = failure {
            self.add(
                &subject,
                Failed,
                Some(&failure.last_transition_time),
                &format!("{version} has failed in {name}"),
                &failure.message,
            );
        }
        if let Some(allowance) = stage.value(&ALLOWANCE)
            && let Some(step) = allowance.step
        {
            (subject.identity, subject.page) =
                (format!("{} {step}", allowance.activation), format!("{}?dialog=continue", subject.page));
            let detail = format!("Step {step} of its rollout gives it {}% of the traffic.", allowance.traffic);
            self.add(
                &subject,
                NeedsApproval,
                allowance.approval_since.map(Time).as_ref(),
                &format!("{version} needs approval to continue in {name}"),
                &detail,
            );
        }
    }

    /// Asks for the merge of a pull request that nothing else holds (V124).
    fn of_pull_request(&mut self, name: &str, stage: &Stage) {
        let Some(ledger) = self.ledgers.get(name) else { return };
        let Some(AwaitedMerge { link, vector, goes_back, due }) = ledger.awaited_merge.clone() else { return };
        let present = self.ledgers.present(name);
        let (change, changes) =
            (self.change(present, &vector), self.ledgers.links(name, [present, &vector], goes_back));
        let (title, detail) = if goes_back {
            (
                format!("{name} is not rolled back to {} until its pull request is merged", version(&vector)),
                format!("Merge {link} now. {change}"),
            )
        } else {
            (
                format!("{} needs its pull request merged for {name}", version(&vector)),
                format!("Review and merge {link} to release it. {change}"),
            )
        };
        let is_page = link.starts_with("https://") || link.starts_with("http://");
        let pull_request = if is_page { &*link } else { "" };
        let subject = Subject { identity: link.clone(), pull_request, changes, ..self.in_stage(stage, name, &vector) };
        self.add(&subject, NeedsApproval, Some(&Time(due)), &title, &detail);
    }

    /// Asks for the result of each check `reported` that waits (N21).
    fn of_reports(&mut self, name: &str, stage: &Stage) {
        let Some(running) = running_checks(stage) else { return };
        let (vector, since) = (&*stage.spec.vector, running.since.map(Time));
        for check in &running.awaited_reports {
            let identity = format!("{name} {} {check}", running.attempt);
            let subject = Subject { identity, ..self.in_stage(stage, name, vector) };
            let title = format!("{} needs a report for the check {check} in {name}", version(vector));
            let detail = format!(
                "After the tests, run `konfidence report stage/{name} {check} passed --vector {vector} -n {}`, or the \
                 same with `failed`.",
                self.project
            );
            self.add(&subject, NeedsReport, since.as_ref(), &title, &detail);
        }
    }

    /// Says that nobody has applied the `konfidence.yaml` of the project's branch (N22).
    fn of_file(&mut self, template: &VectorTemplate) {
        let applied = template.status.as_ref().and_then(|status| condition(&status.conditions, FILE_APPLIED));
        let Some(differs) = applied.filter(|applied| applied.status == "False") else { return };
        let subject = Subject { page: format!("/p/{}/versions", self.project), ..self.in_stage(template, "", "") };
        let due = Time(konfidence_sdk_core::clock::after(differs.last_transition_time.0, TIME_TO_APPLY));
        let title = format!("The konfidence.yaml of {} is not applied", self.project);
        self.add(&subject, FileDiffers, Some(&due), &title, &differs.message);
    }

    fn of_repositories(&mut self, notifier: &Notifier) {
        let recorded = self.ledgers.iter().filter_map(|(name, ledger)| Some((name.clone(), ledger.outage.clone()?)));
        let recorded: Vec<_> = recorded.collect();
        let mut by_repository = BTreeMap::<_, Vec<_>>::new();
        for (name, outage) in &recorded {
            by_repository.entry(&outage.repository).or_default().push((&**name, outage));
        }
        for (outage, stages) in by_repository.into_values().filter_map(outages::last) {
            let selected = stages.iter().find(|stage| self.is_singled_out(notifier, stage));
            let (stage, repository) = (selected.copied().unwrap_or_default(), &outage.repository);
            let subject = Subject {
                identity: repository.clone(),
                stage,
                page: format!("/p/{}", self.project),
                ..Subject::default()
            };
            let [beginning, end] = outages::times(&outage).map(|time| time.map(Time));
            let title = format!("Promotion through the repository {repository}");
            self.add(&subject, Failed, beginning.as_ref(), &format!("{title} has stopped"), &outage.message);
            let detail = format!("It had stopped at {:.0}. The releases that have waited go on.", outage.since);
            self.add(&subject, Recovered, end.as_ref(), &format!("{title} works again"), &detail);
        }
    }

    /// `Stalled` means the same on every kind: a user has to correct something.
    fn if_stalled<K: Object>(&mut self, object: &K, conditions: &[Condition], stage: &str, page: &str) {
        let Some(stalled) = condition(conditions, STALLED) else { return };
        let subject = Subject { page: format!("/p/{}/{page}", self.project), ..self.in_stage(object, stage, "") };
        self.add(
            &subject,
            Failed,
            Some(&stalled.last_transition_time),
            &format!("{} {} has failed", K::kind(&()), object.name_any()),
            &stalled.message,
        );
    }

    async fn of_pipelines(&mut self, read: &Read<'_>, histories: &[Arc<StageHistory>]) -> Result<(), StoreError> {
        for product in all::<Product>(read, &self.project).await? {
            self.if_stalled(&*product, product.conditions(), "", &format!("products/{}", product.name_any()));
        }
        for order in all::<Order>(read, &self.project).await? {
            let (stage, page) = (format!("Order/{}", order.name_any()), format!("orders/{}", order.name_any()));
            self.if_stalled(&*order, order.conditions(), &stage, &page);
            let Some(serving) = read.get(&Key::<Serving>::new(&self.project, order.name_any())).await?.found().cloned()
            else {
                continue;
            };
            self.if_stalled(&*serving, serving.conditions(), &stage, &page);
            let waits =
                serving.condition(QUEUED).is_some_and(|it| it.reason == QueuedReason::WaitingForApprovals.as_str());
            let Some((name, status)) = serving
                .status
                .as_ref()
                .filter(|_| waits)
                .and_then(|it| Some((it.queued_preparation_name.as_ref()?, it)))
            else {
                continue;
            };
            let preparation = read.get(&Key::<Preparation>::new(&self.project, name)).await?;
            let version = preparation.found().and_then(|it| it.version()).unwrap_or(name);
            let subject = Subject {
                identity: name.clone(),
                stage: &stage,
                vector: version,
                page: format!("/p/{}/preparations/{name}?dialog=approve&of={name}", self.project),
                ..Subject::default()
            };
            self.add(
                &subject,
                NeedsApproval,
                status.waiting_since.as_ref(),
                &format!("{version} needs approval for {stage}"),
                &self.change_in(histories, &stage, version),
            );
        }
        Ok(())
    }

    fn of_run(&mut self, run: &UpgradeRun) {
        let Some(status) = &run.status else { return };
        let mut subject = Subject {
            identity: run.uid().unwrap_or_default(),
            page: format!("/upgrade/runs/{}", run.name_any()),
            ..Subject::default()
        };
        let name = format!("The upgrade {} of the plan {}", run.name_any(), run.spec.upgrade_plan_ref.name);
        let detail = format!(
            "{} of {} resources are done.",
            status.completed_resources.unwrap_or(0),
            status.total_resources.unwrap_or(0)
        );
        let approval = condition(&status.conditions, APPROVED).filter(|it| it.status == "False" && !run.is_terminal());
        match (run.state(), condition(&status.conditions, STALLED), approval) {
            (Some(RunState::Completed), ..) => {
                self.add(&subject, Serves, status.finished_at.as_ref(), &format!("{name} is complete"), &detail);
            }
            (Some(RunState::Cancelled), ..) => {
                self.add(&subject, Aborted, status.finished_at.as_ref(), &format!("{name} is cancelled"), &detail);
            }
            (Some(RunState::Failed), cause, _) => self.add(
                &subject,
                Failed,
                status.finished_at.as_ref(),
                &format!("{name} has failed"),
                cause.map_or(&detail, |it| &it.message),
            ),
            (_, _, Some(approval)) => {
                subject.identity +=
                    status.rollout_groups.iter().find(|group| !group.is_closed()).map_or("", |group| &group.name);
                self.add(
                    &subject,
                    NeedsApproval,
                    Some(&approval.last_transition_time),
                    &format!("{name} needs approval"),
                    &approval.message,
                );
            }
            (_, Some(stalled), _) => self.add(
                &subject,
                Failed,
                Some(&stalled.last_transition_time),
                &format!("{name} is stalled"),
                &stalled.message,
            ),
            _ => {}
        }
    }
}

fn with_request(change: &str, by: &str, reason: &str) -> String {
    let by = (!by.is_empty()).then(|| format!(" Asked for by {by}."));
    let reason = (!reason.is_empty()).then(|| format!(" Reason: {reason}"));
    format!("{change}{}{}", by.unwrap_or_default(), reason.unwrap_or_default()).trim().into()
}

#[cfg(test)]
mod tests {
    use konfidence_sdk_core::marks::apps::IN_GIT;

    use super::*;

    #[test]
    fn v86_a_vector_that_a_commit_replaces_has_not_failed() {
        for (reason, in_git, expected) in
            [("OtherCause", "v1", false), ("OtherCause", "v2", true), (GIT_NOT_READ, "v1", true)]
        {
            let annotations = json!({IN_GIT.name(): json!({"trail": [{"vector": in_git}]}).to_string()});
            let stage =
                serde_json::from_value(json!({"metadata": {"annotations": annotations}, "spec": {"vector": "v1"}}));
            let time = "2027-01-04T10:00:00Z";
            let unready = json!([{"type": UNREADY, "status": "True", "reason": reason, "message": "", "lastTransitionTime": time}]);
            let conditions: Vec<_> = serde_json::from_value(unready).unwrap();
            assert_eq!(may_be_replaced(&stage.unwrap(), &conditions), expected, "{reason} {in_git}");
        }
    }
}
