//! Overrides: one `GateRecord` lets one vector pass closed gates (G28, D104).

use std::sync::Arc;

use konfidence_types::policy::{Author, GateRecord, RecordType};
use konfidence_types::{GoDuration, VectorPromotion};
use kube::ResourceExt;

use super::records::{ensure_pending, spec, with_groups};
use super::{Refusal, bad_request, check_reason, refused};
use crate::condition::foreign;
use crate::event::Severity;
use crate::kernel::Reconciler;
use crate::policy::gates::{Gates, STEPS, Uncommitted};
use crate::policy::snapshot::StageView;
use crate::policy::steps::STYLE;
use crate::policy::{Policies, StageName};
use crate::release::vector_version::is_called;
use crate::store::ObjectRef;

/// Maximum duration of an override.
pub const MAX_OVERRIDE: GoDuration = GoDuration::from_secs(24 * 3600);

/// What an override is for.
#[derive(Clone, Copy, Debug)]
pub enum OverrideFor<'a> {
    /// A promotion that waits.
    Promotion(&'a VectorPromotion),
    /// The vector that the Stage asks for, or its open pull request, with the version or the vector that the user expects there.
    Stage(Option<&'a str>),
}

impl OverrideFor<'_> {
    fn means(self, release: &Uncommitted<'_>) -> bool {
        ablate!(NoOverrideBeforeCommit => return false);
        match self {
            Self::Promotion(it) => release.promotion.is_some_and(|own| own.metadata.uid == it.metadata.uid),
            Self::Stage(meant) => meant.is_none_or(|meant| is_called(&release.vector, meant)),
        }
    }
}

impl Reconciler<Policies> {
    /// Lets `subject` pass `gates` for `duration`, and emits a warning. Unless `author` is among the `overriders` of every gate, admission demands a gatekeeper.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] for an unknown gate, a missing reason, a duration above [`MAX_OVERRIDE`], if nothing waits, or if the
    /// override would let another vector through than the expected one.
    pub async fn override_gates(
        &self,
        stage: &StageName,
        subject: OverrideFor<'_>,
        gates: &[String],
        duration: GoDuration,
        author: &Author,
        reason: &str,
    ) -> Result<Arc<GateRecord>, Refusal> {
        if duration > MAX_OVERRIDE || duration == GoDuration::ZERO {
            return Err(bad_request(
                "InvalidDuration",
                format!("an override lasts more than 0 and at most 24h, not {duration}"),
            ));
        }
        let view = self.view(stage).await?;
        let all = Gates::new(&view, self.clock().now());
        let mut releases = all.overtaken().into_iter().chain(all.wanted());
        let uncommitted = releases.find(|release| subject.means(release));
        let (all, vector, attempt, object) = match subject {
            _ if let Some(Uncommitted { gates, vector, attempt, .. }) = &uncommitted => {
                (gates.clone(), &**vector, attempt.clone(), ObjectRef::of(&*view.stage))
            }
            OverrideFor::Promotion(it) if view.cleared().map(|it| it.promotion) != it.uid() => {
                ensure_pending(&view, it)?;
                (all.of_promotion(it), &*it.spec.vector, it.uid().unwrap_or_default(), ObjectRef::of(it))
            }
            _ if is_on_its_way(&view) => {
                (all.of_traffic(), view.vector(), view.written_attempt(), ObjectRef::of(&*view.stage))
            }
            OverrideFor::Stage(Some(meant)) if let Some(other) = all.overtaken().or(all.wanted()) => {
                return Err(refused("OtherVector", not_meant(&view, &other.vector, meant)));
            }
            _ => {
                return Err(refused(
                    "NotWaiting",
                    format!("no vector waits for the traffic of Stage {stage}: name a promotion that waits"),
                ));
            }
        };
        if let (OverrideFor::Stage(Some(meant)), None) = (subject, &uncommitted) {
            ensure_meant(&view, meant)?;
        }
        if matches!(subject, OverrideFor::Stage(None)) && gates.iter().any(|gate| gate == STEPS) {
            ensure_unambiguous(&view)?;
        }
        let has_steps = view.rollout().is_some() || view.progress().is_some();
        let known: Vec<_> = all.iter().map(|gate| &*gate.name).chain(has_steps.then_some(STEPS)).collect();
        if gates.is_empty() || gates.iter().any(|gate| !known.contains(&&**gate)) {
            return Err(bad_request(
                "UnknownGate",
                format!("{object} does not have the gates {gates:?}: name some of {known:?}"),
            ));
        }
        let overriders: Vec<_> =
            all.iter().filter(|gate| gates.contains(&gate.name)).map(|gate| gate.overriders.as_ref()).collect();
        let signer = with_groups(author, overriders.iter().flatten().flat_map(|it| &it.groups));
        let mut spec = spec(RecordType::Override, stage.to_string(), vector, attempt, signer);
        spec.as_gatekeeper = gates.iter().any(|gate| gate == STEPS)
            || !overriders.iter().all(|it| it.is_some_and(|it| it.includes(author)));
        (spec.gates, spec.duration, spec.reason) = (gates.to_vec(), Some(duration), check_reason(reason, true)?);
        let record = self.record(&view, spec).await?;
        let note = format!("{} overrides {} of {stage} for {duration}: {reason}", author.name, gates.join(", "));
        self.events().emit(STYLE.event(object, Severity::Warning, "OverrideRecorded", note));
        Ok(record)
    }

    /// Returns a warning if an override for the Stage would let a vector through behind which a newer one waits. The user
    /// may well mean that newer one. Writes nothing.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if the Stage does not exist or cannot be read.
    pub async fn override_warning(&self, stage: &StageName) -> Result<Option<String>, Refusal> {
        let view = self.view(stage).await?;
        let newest = waiting_behind(&view).into_iter().next().filter(|_| is_on_its_way(&view));
        Ok(newest.map(|newer| not_the_newer(&view, newer)))
    }
}

/// Returns whether the vector that the Stage asks for still has gates, steps or a watch before it.
fn is_on_its_way(view: &StageView) -> bool {
    view.progress().is_some() || (view.is_changing() && (view.activation.is_some() || view.rollout().is_some()))
}

/// Returns the waiting promotions of other vectors that are newer than the one that wrote the Stage, newest first.
fn waiting_behind(view: &StageView) -> Vec<&VectorPromotion> {
    let written = view.cleared().and_then(|cleared| cleared.created);
    let is_behind = |promotion: &&VectorPromotion| {
        promotion.spec.vector != view.vector() && promotion.creation_timestamp().map(|time| time.0) >= written
    };
    view.pending().into_iter().map(|promotion| &**promotion).filter(is_behind).collect()
}

/// Refuses to give a vector all users if the user may well mean a newer one that waits behind it, such as its fix (D104).
fn ensure_unambiguous(view: &StageView) -> Result<(), Refusal> {
    let Some(newer) = waiting_behind(view).into_iter().next() else { return Ok(()) };
    let remedy = "If you mean the older one, name it with `konfidence override --vector`";
    Err(refused("OtherVector", format!("{}. {remedy}", not_the_newer(view, newer))))
}

fn ensure_meant(view: &StageView, meant: &str) -> Result<(), Refusal> {
    if is_called(view.vector(), meant) {
        return Ok(());
    }
    let message = match waiting_behind(view).into_iter().find(|promotion| is_called(&promotion.spec.vector, meant)) {
        Some(newer) => not_the_newer(view, newer),
        None => not_meant(view, view.vector(), meant),
    };
    Err(refused("OtherVector", message))
}

fn not_meant(view: &StageView, vector: &str, meant: &str) -> String {
    format!(
        "an override of Stage {} lets {vector} through, and not {}: `konfidence status -n {}` shows where that is",
        view.name,
        foreign(meant),
        view.name.project
    )
}

/// Says that an override of the Stage is not for the promotion `newer`, and how that gets its turn.
fn not_the_newer(view: &StageView, newer: &VectorPromotion) -> String {
    let (stage, project) = (&view.name, &view.name.project);
    let remedy = if view.is_changing() && !view.has_failed() {
        format!(
            "first end this rollout with `konfidence abort stage/{stage} -n {project}`, or push with `--replace`, \
             and then override"
        )
    } else {
        format!("override its promotion: `konfidence explain {} -n {project}` shows the gates", newer.name_any())
    };
    format!(
        "an override of Stage {stage} lets {} through, and not the newer {}, which waits behind it. If you mean the \
         newer one, {remedy}",
        view.vector(),
        newer.spec.vector
    )
}
