//! Votes and reports. Each creates one `GateRecord`.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::VectorPromotion;
use konfidence_types::pipeline::Serving;
use konfidence_types::policy::{Author, Check, GateRecord, GateRecordSpec, RecordType, Subjects};
use kube::ResourceExt;

use super::{Refusal, check_reason, refused};
use crate::kernel::{Edited, Reader, Reconciler};
use crate::naming::fnv;
use crate::policy::gates::{Gates, counts};
use crate::policy::records::Records;
use crate::policy::snapshot::{Policy, StageView};
use crate::policy::{Policies, StageName, Verifications, load, verification};
use crate::release::eligibility::consent::asks_for_votes;
use crate::store::Key;

/// The result of something outside of Konfidence, for a gate or a check `reported`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckReport {
    name: String,
    vector: String,
    passed: bool,
    comment: String,
}

impl CheckReport {
    /// States whether `vector` has `passed` the gate or check `name`. For a pipeline, `vector` is the name of the Preparation.
    pub fn new(name: impl Into<String>, vector: impl Into<String>, passed: bool, comment: impl Into<String>) -> Self {
        Self { name: name.into(), vector: vector.into(), passed, comment: comment.into() }
    }

    fn reporters<'a>(&self, checks: &'a [Check]) -> Option<&'a Subjects> {
        checks.iter().find(|check| check.name == self.name)?.reported.as_ref()
    }

    fn spec(
        &self,
        stage: String,
        attempt: String,
        reporters: &[&Subjects],
        author: &Author,
    ) -> Result<GateRecordSpec, Refusal> {
        let Some(first) = reporters.first() else {
            let message = format!(
                "{stage} has no gate {0} of the kind reported, and no check {0} that waits for {1} now: `konfidence explain` shows both",
                self.name, self.vector
            );
            return Err(refused("UnknownGate", message));
        };
        if !reporters.iter().any(|it| it.includes(author)) {
            return Err(refused(
                "NotAReporter",
                format!(
                    "a report of {} would not count for {} of {stage}: it has to come from {first}",
                    author.name, self.name
                ),
            ));
        }
        let mut spec = spec(
            RecordType::Report,
            stage,
            &self.vector,
            attempt,
            with_groups(author, reporters.iter().flat_map(|it| &it.groups)),
        );
        (spec.gates, spec.passed, spec.reason) =
            (vec![self.name.clone()], self.passed, check_reason(&self.comment, false)?);
        Ok(spec)
    }
}

/// Keeps only the groups that matter. A user can have hundreds, and every viewer reads the record.
pub(super) fn with_groups<'a>(author: &Author, named: impl IntoIterator<Item = &'a String>) -> Author {
    let groups: BTreeSet<_> = named.into_iter().filter(|group| author.groups.contains(group)).cloned().collect();
    Author::new(&author.name, groups.into_iter().collect())
}

pub(super) fn spec(type_: RecordType, stage: String, vector: &str, attempt: String, author: Author) -> GateRecordSpec {
    let mut spec = GateRecordSpec::default();
    (spec.type_, spec.stage, spec.vector, spec.attempt, spec.author) = (type_, stage, vector.into(), attempt, author);
    spec
}

fn named(project: &str, spec: GateRecordSpec, earlier: &Records, now: Timestamp) -> GateRecord {
    let name = format!("{:?}-{}", spec.type_, fnv(&format!("{now} {} {spec:?}", earlier.len()), 13)).to_lowercase();
    let mut record = GateRecord::new(&name, spec);
    record.metadata.namespace = Some(project.into());
    record
}

pub(super) fn ensure_pending(view: &StageView, promotion: &VectorPromotion) -> Result<(), Refusal> {
    if view.pending().iter().any(|pending| pending.metadata.uid == promotion.metadata.uid) {
        return Ok(());
    }
    let message = format!(
        "promotion {} does not wait for the gates of a policy: `konfidence explain` shows its state",
        Key::of(promotion)
    );
    Err(refused("NotWaiting", message))
}

/// Checks that `author` may approve or ask for `promotion` (G82). Returns whether a gate asks for their vote only because a
/// person decides, so that asking for the promotion has to count as that vote.
///
/// # Errors
///
/// A [`Refusal`] if an exclusive gate applies that is not overridden, and `author` is in none of its groups.
pub async fn require_approver(
    policies: &Reconciler<Policies>,
    promotion: &VectorPromotion,
    author: &Author,
) -> Result<bool, Refusal> {
    let (read, name) = (Reader::cached(policies.store()), StageName::target_of(promotion));
    let covering = load::policies_of(&read, &name).await?;
    if !covering.iter().flat_map(Policy::gates).any(|gate| gate.approvals.as_ref().is_some_and(|it| it.exclusive)) {
        return Ok(false);
    }
    let Some(view) = load::stage_view(&read, &name).await? else { return Ok(false) };
    let gates = Gates::new(&view, policies.clock().now());
    if gates.is_rollback(promotion) {
        return Ok(false);
    }
    let (states, mut needs_vote) = (gates.of_promotion(promotion), false);
    for (policy, gate) in view.policies.iter().flat_map(|it| it.gates().iter().map(move |gate| (it, gate))) {
        let is_overridden =
            states.iter().any(|it| it.policy == policy.name && it.name == gate.name && it.overridden.is_some());
        let Some(approvals) = gate.approvals.as_ref().filter(|it| it.exclusive && !is_overridden) else { continue };
        if !approvals.groups.is_empty() && !approvals.groups.iter().any(|group| author.groups.contains(group)) {
            let of_team = view.stage.team().map(|team| format!(" of team {team}")).unwrap_or_default();
            let message = format!(
                "only members of the group {} may approve or promote {}{of_team} in {}, and {} is not one: ask a member",
                approvals.groups.join(" or "),
                name.name,
                name.landscape,
                author.name
            );
            return Err(refused("NotAnApprover", message));
        }
        needs_vote |= approvals.except_automatic;
    }
    Ok(needs_vote)
}

/// Casts the vote of `author` for a promotion, unless they have. Returns `None` if no gate asks for votes for it.
///
/// # Errors
///
/// A [`Refusal`] if the promotion has started, or if the vote would count for no gate.
pub async fn cast_vote(
    policies: &Reconciler<Policies>,
    promotion: &VectorPromotion,
    author: &Author,
    comment: &str,
) -> Result<Option<Edited<GateRecord>>, Refusal> {
    let (view, uid) = (policies.view(&StageName::target_of(promotion)).await?, promotion.uid().unwrap_or_default());
    let mut gates: Vec<_> =
        view.policies.iter().flat_map(Policy::gates).filter_map(|gate| gate.approvals.as_ref()).collect();
    let author = with_groups(author, gates.iter().flat_map(|gate| &gate.groups));
    let is_rollback = Gates::new(&view, policies.clock().now()).is_rollback(promotion);
    gates.retain(|gate| asks_for_votes(gate, Some(promotion), &view.stage, is_rollback));
    if let Some(cast) = view.records.of(RecordType::Vote, &uid).find(|vote| vote.spec.author == author) {
        return Ok(Some(Edited { object: cast.clone(), changed: false }));
    }
    if let Some(policy) =
        view.unknown_policy().filter(|_| gates.iter().all(|it| counts(it, promotion, &author).is_err()))
    {
        let message = format!(
            "no vote for promotion {} can be cast while policy {policy} is missing or unreadable: approve it again once that is fixed",
            Key::of(promotion)
        );
        return Err(refused("VoteWouldNotCount", message));
    }
    let Some(counted) = gates.iter().map(|gate| counts(gate, promotion, &author)).min() else { return Ok(None) };
    ensure_pending(&view, promotion)?;
    counted.map_err(|why| {
        refused(
            "VoteWouldNotCount",
            format!(
                "the vote for promotion {} would not count, because {why}: ask another approver",
                Key::of(promotion)
            ),
        )
    })?;
    let mut spec = spec(RecordType::Vote, view.name.to_string(), &promotion.spec.vector, uid, author);
    spec.reason = check_reason(comment, false)?;
    Ok(Some(Edited { object: policies.record(&view, spec).await?, changed: true }))
}

impl Reconciler<Policies> {
    pub(super) async fn record(&self, view: &StageView, spec: GateRecordSpec) -> Result<Arc<GateRecord>, Refusal> {
        Ok(self.store().create(&named(&view.name.project, spec, &view.records, self.clock().now())).await?)
    }

    /// Records a report for a check of the Stage's current step, or else for a gate.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if the Stage has neither, or if `author` is not among their users.
    pub async fn report(
        &self,
        stage: &StageName,
        report: &CheckReport,
        author: &Author,
    ) -> Result<Arc<GateRecord>, Refusal> {
        let view = self.view(stage).await?;
        let run = view.run().filter(|run| run.vector == report.vector).unwrap_or_default();
        let spec = if let Some(reporters) = report.reporters(&run.checks) {
            report.spec(stage.to_string(), run.attempt.clone(), &[reporters], author)
        } else {
            let gates = view.policies.iter().flat_map(Policy::gates).filter(|gate| gate.name == report.name);
            report.spec(
                stage.to_string(),
                String::new(),
                &gates.filter_map(|gate| gate.reported.as_ref()).collect::<Vec<_>>(),
                author,
            )
        };
        self.record(&view, spec?).await
    }
}

impl Reconciler<Verifications> {
    /// Records a report for a check of the deployment of an Order.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if no such check waits for that Preparation, or if `author` is not among its users.
    pub async fn report(
        &self,
        order: &Key<Serving>,
        report: &CheckReport,
        author: &Author,
    ) -> Result<Arc<GateRecord>, Refusal> {
        let found = verification::load(&Reader::cached(self.store()).live(), order).await?;
        let (run, records) =
            found.filter(|it| it.run.vector == report.vector).map(|it| (it.run, it.records)).unwrap_or_default();
        let spec = report.spec(
            verification::stage_of(order.name()),
            run.attempt,
            report.reporters(&run.checks).as_slice(),
            author,
        )?;
        Ok(self.store().create(&named(order.namespace(), spec, &records, self.clock().now())).await?)
    }
}
