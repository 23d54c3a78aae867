//! What a vector changes in a stage, from the stored vectors alone. That needs no right in the stage's namespace (D107).

use std::io::{Write, stderr, stdout};

use konfidence_sdk::application::RenderedStage;
use konfidence_sdk::project::Place;
use konfidence_sdk_application::format::{self, StagePlan, difference, pin_images, remarks, texts};
use konfidence_sdk_application::impact::{Direction, Finding, Impact, StoredStage};
use konfidence_sdk_core::registry::{Reference, vector};
use konfidence_types::delivery::condition_type::RETURN_INCOMPLETE;
use konfidence_types::{Stage, condition};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::{data, project_diagnostics, say};
use crate::vector::Reader;

/// Maximum number of findings that stop nothing, and that a push prints for a stage.
const MAX_BRIEF: usize = 5;

/// What one vector has for a stage.
#[derive(Default)]
pub(super) struct Content {
    /// `None`: there is no vector, or it lacks the stage.
    pub(super) plan: Option<StagePlan>,
    pub(super) objects: Vec<Value>,
    /// The same with the files that they come from, if those are at hand.
    rendered: Option<StoredStage>,
}

/// The active vector of a Stage.
pub(super) struct Running {
    /// Empty before the first release.
    pub(super) vector: String,
    /// The vectors that have been active there.
    history: Vec<String>,
    /// Whether a way back has left a store at a later vector than this.
    is_incomplete: bool,
    stage: Stage,
    pub(super) content: Content,
}

/// The step from the active vector of a stage to another.
pub(super) struct Change {
    pub(super) stage: String,
    pub(super) running: Running,
    pub(super) wanted: Content,
    pub(super) impact: Impact,
}

impl Content {
    /// Reads what `vector` has for `stage`. An empty one has nothing.
    pub(super) async fn read(reader: &Reader, vector: &str, stage: &str) -> Result<Self, Failure> {
        if vector.is_empty() {
            return Ok(Self::default());
        }
        let not_pushed = || {
            Failure::Other(format!("{vector} has no application of `konfidence push`: use `konfidence vector diff`"))
        };
        let reference: Reference = vector.parse().map_err(|_| not_pushed())?;
        reader.admit(&reference)?;
        let content = vector::read(&reader.registry, reader, &reference).await?.vector.content;
        let application = format::find(&content, &reference).ok_or_else(not_pushed)?;
        Self::read_application(reader, &application, stage).await
    }

    pub(super) async fn read_application(reader: &Reader, at: &Reference, stage: &str) -> Result<Self, Failure> {
        reader.admit(at)?;
        let (plan, objects) = format::read_objects(&reader.registry, reader, at, stage).await?;
        Ok(Self { plan, objects, rendered: None })
    }

    /// Returns what a push of the pinned `stage` stores.
    pub(super) fn of(stage: &RenderedStage) -> Self {
        let mut objects: Vec<_> = stage.objects().iter().map(|object| object.json().clone()).collect();
        for object in &mut objects {
            pin_images(object, &stage.plan().images);
        }
        Self { plan: Some(stage.plan().clone()), objects, rendered: Some(StoredStage::of(stage)) }
    }

    fn as_stored(&self) -> Option<StoredStage> {
        self.rendered.clone().or_else(|| Some(StoredStage::new(self.plan.clone()?, self.objects.clone())))
    }
}

impl Running {
    pub(super) async fn read(reader: &Reader, stage: &Stage) -> Result<Self, Failure> {
        let status = stage.status.clone().unwrap_or_default();
        let vector = status.active().map(|active| active.vector.clone()).unwrap_or_default();
        let content = Content::read(reader, &vector, stage.metadata.name.as_deref().unwrap_or_default()).await?;
        let is_incomplete = condition(&status.conditions, RETURN_INCOMPLETE).is_some();
        Ok(Self { vector, history: status.vector_history, is_incomplete, stage: stage.clone(), content })
    }

    /// Reads that of the stage `name` of konfidence.yaml.
    pub(super) async fn in_stage(cluster: &Cluster, reader: &Reader, name: &str) -> Result<Self, Failure> {
        let stage = cluster.project().stage(Place { landscape: name, name }).await?;
        Self::read(reader, &stage).await
    }
}

impl Change {
    /// Compares what runs in `stage` with `wanted`, which is the content of `vector`.
    pub(super) fn new(stage: &str, running: Running, vector: &str, wanted: Content) -> Self {
        let has_run = running.history.iter().any(|earlier| earlier == vector);
        Self::in_direction(stage, running, vector, wanted, if has_run { Direction::Back } else { Direction::Forward })
    }

    pub(super) fn in_direction(
        stage: &str,
        running: Running,
        vector: &str,
        wanted: Content,
        direction: Direction,
    ) -> Self {
        let impact = match wanted.as_stored().filter(|_| running.vector != vector) {
            Some(wanted) => Impact::between(running.content.as_stored().as_ref(), &wanted, direction)
                .with_changes_by_hand(&running.stage),
            None => Impact::default(),
        };
        Self { stage: stage.into(), running, wanted, impact }
    }

    /// Returns the end of the heading of its impact. That is from the stored vectors, which cannot show all that runs.
    fn verdict(&self) -> &'static str {
        match &self.impact.findings[..] {
            _ if self.running.is_incomplete => {
                " a stateful workload runs a later vector, so only the stage's cluster can judge that one"
            }
            [] if self.running.vector.is_empty() => {
                " this is its first release, which its cluster compares with what runs there"
            }
            [] => " nothing was found",
            _ if self.impact.stops() => " the release will be stopped before its first change",
            _ => "",
        }
    }

    fn summary(&self, limit: usize) -> Vec<String> {
        let sides = self.wanted.as_stored().zip(self.running.content.as_stored());
        sides.map(|(wanted, running)| wanted.summary(&running, limit)).unwrap_or_default()
    }

    /// Returns what an approver has to know, and cannot see in the objects.
    pub(super) fn remarks(&self) -> Vec<String> {
        self.wanted.plan.iter().flat_map(|plan| plan.remarks(self.running.content.plan.as_ref())).collect()
    }

    /// Returns the remarks, and the lines of the difference between the objects.
    pub(super) fn difference(&self) -> Vec<String> {
        let before = &self.running.content;
        let mut lines = remarks(before.plan.as_ref(), self.wanted.plan.as_ref());
        lines.extend(difference(&texts(&before.objects), &texts(&self.wanted.objects), usize::MAX));
        lines
    }

    pub(super) fn impact_in_full(&self) -> Vec<String> {
        impact_lines(&self.stage, self, usize::MAX)
    }

    /// Prints the impact, and below it the difference.
    pub(super) fn print(&self) -> Result<(), Failure> {
        data(project_diagnostics(self.impact_in_full(), &stdout()))?;
        match &self.difference()[..] {
            [] => say(format!("no object of {} differs", self.stage)),
            lines => lines.iter().try_for_each(say),
        }
    }

    pub(super) fn as_data(&self) -> Value {
        let from = &self.running.vector;
        json!({"stage": self.stage, "from": from, "stops": self.impact.stops(), "findings": self.impact.findings})
    }
}

/// Writes the impact of all `changes` to stderr in few lines. Stages with the same findings share them.
pub(super) fn print_in_brief(changes: &[Change]) {
    let mut groups = Vec::<(&Change, Vec<&str>)>::new();
    for change in changes {
        match groups
            .iter_mut()
            .find(|(first, _)| impact_lines("", first, MAX_BRIEF) == impact_lines("", change, MAX_BRIEF))
        {
            Some((_, stages)) => stages.push(&change.stage),
            None => groups.push((change, vec![&change.stage])),
        }
    }
    for (first, stages) in groups {
        _ = writeln!(
            stderr(),
            "{}",
            project_diagnostics(impact_lines(&stages.join(", "), first, MAX_BRIEF), &stderr())
        );
    }
}

/// Returns a heading, each finding that stops the release, at most `limit` others, and the closing line.
fn impact_lines(stages: &str, change: &Change, limit: usize) -> Vec<String> {
    let impact = &change.impact;
    let verdict = change.verdict();
    let (stopping, others): (Vec<&Finding>, Vec<_>) = impact.notable().partition(|finding| finding.stops());
    let mut lines = vec![format!("impact on {stages}:{verdict}")];
    lines.extend(
        stopping
            .iter()
            .chain(others.iter().take(limit))
            .flat_map(|finding| finding.lines())
            .map(|line| format!("  {line}")),
    );
    if let more @ 1.. = others.len().saturating_sub(limit) {
        lines.push(format!("  and {more} more, which `konfidence push --dry-run` shows"));
    }
    lines.extend(change.summary(limit).into_iter().chain(impact.closing_line()).map(|line| format!("  {line}")));
    lines
}
