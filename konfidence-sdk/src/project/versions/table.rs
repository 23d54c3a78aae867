//! The table of a project's apps and stages (V40).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::marks::apps::{ADOPTED, InGit};
use konfidence_sdk_core::marks::holds::is_renewal;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::{Marked, ROLLBACK};
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_types::{VectorPromotion, VectorTemplate};
use kube::ResourceExt;
use schemars::JsonSchema;
use serde::Serialize;

use super::cells::{self, Cell, Next, State};
use super::notes::{self, Note};
use super::{LandscapeStage, Review, decisions, phases, review, rollbacks};
use crate::kernel::Remedy;
use crate::policy::{GateKind, GateState, StageGates};
use crate::promotion::{FlowOverview, Overview, PromotionOverview, WaitOverview};

/// Maximum number of rows of a table that also shows the apps which are the same in all stages.
const MAX_WHOLE: usize = 10;

/// The version of each app in each stage of a project that is released through git, and the versions that are waiting.
///
/// The table's strings can contain text from the repository or the clusters, so escape them before you display them in
/// HTML or a terminal.
#[derive(Clone, Debug, Default, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct VersionTable {
    /// The table's columns: the names of the project's Landscapes, ordered so that each stage comes after its source
    /// stage.
    pub stages: Vec<String>,
    /// One row for each component, sorted by name.
    pub rows: Vec<Row>,
    /// Messages that explain why versions have failed or are waiting. Those about rollbacks come first, and then the most urgent.
    pub notes: Vec<Note>,
    /// The reviews that need a user's decision: each rollback that is waiting for approval, and then the newest
    /// candidate of each flow, if that candidate is waiting for approval.
    pub decisions: Vec<Review>,
    /// The gates of each waiting promotion in this table that has any, by the promotion's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Vec<serde_json::Value>>")]
    pub gates: BTreeMap<String, Vec<GateState>>,
}

/// A row of the version table: one component's versions in all stages.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "VersionRow")]
pub struct Row {
    /// The row's label: the name of the app or component, or `APP/COMPONENT` if the app has several components.
    pub name: String,
    /// The team of the app, if `konfidence.yaml` gives it one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub team: Option<String>,
    /// One cell for each stage, in the order of [`VersionTable::stages`]. A cell is `None` if the component does not
    /// exist in that stage.
    pub cells: Vec<Option<Cell>>,
}

impl Row {
    /// Returns the name of the row's app, which is the row's name without any `/COMPONENT` suffix.
    pub fn app(&self) -> &str {
        self.name.split('/').next().unwrap_or_default()
    }

    /// Returns the state that most needs a user's attention, among this row's current and upcoming versions. The
    /// variants of [`State`] are ordered by that urgency, from `Running` up to `Failed`.
    pub fn state(&self) -> State {
        self.cells.iter().flatten().map(Cell::urgency).max().unwrap_or(State::Running)
    }

    /// Returns whether the row's component runs the same version in all stages, with no problem and no pending release.
    pub fn is_settled(&self) -> bool {
        let cells = || self.cells.iter().flatten();
        self.state() == State::Running
            && cells().zip(cells().skip(1)).all(|(one, next)| is_same_version(&one.version, &next.version))
    }
}

/// Shortens a table of more than ten rows by removing the apps that run the same version in all stages and have nothing
/// pending. Returns the number of apps removed.
pub fn hide_settled_apps(rows: &mut Vec<Row>) -> usize {
    if rows.len() <= MAX_WHOLE {
        return 0;
    }
    let mut settled: BTreeSet<_> = rows.iter().map(|row| row.app().to_owned()).collect();
    for row in rows.iter().filter(|row| !row.is_settled()) {
        settled.remove(row.app());
    }
    rows.retain(|row| !settled.contains(row.app()));
    settled.len()
}

/// A table while its Stages are added. The keys of a Stage are its Landscape and its name.
struct Builder<'a> {
    project: &'a str,
    flows: BTreeMap<(&'a str, &'a str), &'a [FlowOverview]>,
    gates: BTreeMap<(&'a str, &'a str), &'a StageGates>,
    promotions: BTreeMap<String, &'a VectorPromotion>,
    /// The newest rollback of each Stage.
    rollbacks: BTreeMap<(&'a str, &'a str), &'a VectorPromotion>,
    /// The notes about those, which precede all others.
    first_notes: Vec<Note>,
    now: Timestamp,
    table: VersionTable,
}

/// Builds the version table from objects that the caller has already read. `stages` are the project's Stages that the
/// user has permission to read.
pub(super) fn table(
    overview: &Overview,
    stages: &[LandscapeStage],
    promotions: &[Arc<VectorPromotion>],
    gates: &[StageGates],
    templates: &[Arc<VectorTemplate>],
    now: Timestamp,
) -> VersionTable {
    let listed = overview.chains.iter().flat_map(|chain| &chain.stages);
    let mut rollbacks: Vec<_> = promotions.iter().filter(|promotion| promotion.has(&ROLLBACK)).collect();
    rollbacks.sort_by_key(|promotion| (promotion.creation_timestamp(), promotion.spec.sequence));
    let mut builder = Builder {
        project: &overview.project,
        flows: listed.map(|stage| ((&*stage.landscape, &*stage.name), &*stage.flows)).collect(),
        gates: gates.iter().map(|gates| ((&*gates.stage.landscape, &*gates.stage.name), gates)).collect(),
        promotions: promotions.iter().map(|promotion| (promotion.name_any(), &**promotion)).collect(),
        rollbacks: rollbacks
            .into_iter()
            .map(|it| ((&*it.spec.target.landscape, &*it.spec.target.name), &**it))
            .collect(),
        first_notes: Vec::new(),
        now,
        table: VersionTable { stages: in_order(overview, stages), ..VersionTable::default() },
    };
    let mut apps = BTreeMap::<_, Vec<_>>::new();
    for landscape_stage in stages {
        apps.entry(landscape_stage.app()).or_default().push(landscape_stage);
    }
    for (app, stages) in apps {
        builder.add_app(app, &stages);
    }
    let mut table = builder.table;
    let problems = overview.chains.iter().filter_map(|chain| chain.template.as_ref()?.problem.clone());
    table.notes.extend(problems.map(|problem| {
        let text = format!("the controllers are not assembling new vectors: {problem}");
        Note { apps: Vec::new(), stage: String::new(), state: State::Held, text }
    }));
    table.notes.extend(templates.iter().flat_map(|template| notes::of_new_apps(template)));
    table.notes.extend(templates.iter().filter_map(|template| notes::of_file(template)));
    table.notes.extend(notes::of_token(stages));
    table.notes.extend(notes::of_grants(stages));
    notes::merge(&mut table.notes);
    table.notes.splice(..0, builder.first_notes);
    table.decisions.sort_by_key(|review| review.rollback.is_none());
    table
}

/// Orders the Landscapes by the longest way that leads to each, because an app may lack some.
fn in_order(overview: &Overview, stages: &[LandscapeStage]) -> Vec<String> {
    let mut depths: BTreeMap<_, _> = stages.iter().map(|landscape_stage| (&landscape_stage.landscape, 0)).collect();
    for _ in 0..depths.len() {
        for stage in overview.chains.iter().flat_map(|chain| &chain.stages) {
            let sources = stage.flows.iter().filter_map(|flow| depths.get(flow.source.landscape.as_ref()?));
            let depth = sources.map(|depth| depth + 1).max().unwrap_or(0);
            depths.entry(&stage.landscape).and_modify(|known| *known = depth.max(*known));
        }
    }
    let mut names: Vec<_> = depths.keys().map(|name| (*name).clone()).collect();
    names.sort_by_key(|name| depths[name]);
    names
}

impl Builder<'_> {
    fn add_app(&mut self, app: Option<&str>, stages: &[&LandscapeStage]) {
        let width = self.table.stages.len();
        let mut rows = BTreeMap::new();
        for landscape_stage in stages {
            let others: Vec<_> =
                stages.iter().copied().filter(|other| other.landscape != landscape_stage.landscape).collect();
            let column =
                self.table.stages.iter().position(|name| *name == landscape_stage.landscape).unwrap_or_default();
            for (component, cell) in self.add_stage(landscape_stage, &others) {
                rows.entry(component).or_insert_with(|| vec![None; width])[column] = Some(cell);
            }
        }
        // A Stage without versions has one cell under the app's name, which belongs into the rows of its components.
        let is_unread = |cells: &Vec<Option<Cell>>| cells.iter().flatten().all(|cell| cell.version == cells::UNREAD);
        if let Some(app) = app.filter(|app| rows.len() > 1 && rows.get(*app).is_some_and(is_unread)) {
            let unread = rows.remove(app).unwrap_or_default();
            for (cell, unread) in rows.values_mut().flat_map(|cells| cells.iter_mut().zip(&unread)) {
                *cell = cell.take().or(unread.clone());
            }
        }
        let team = stages.iter().find_map(|landscape_stage| landscape_stage.stage.team());
        let is_alone = rows.len() == 1;
        self.table.rows.extend(rows.into_iter().map(|(component, cells)| {
            let name = match app {
                Some(app) if is_alone || app == component => app.into(),
                Some(app) => format!("{app}/{component}"),
                None => component,
            };
            Row { name, team: team.map(str::to_owned), cells }
        }));
    }

    /// Returns the promotion that a flow does not repeat by itself.
    fn ended_promotion(&self, wait: &WaitOverview) -> Option<&VectorPromotion> {
        let Some(Remedy::RetryPromotion { promotion, .. }) = &wait.remedy else { return None };
        self.promotions.get(promotion).copied()
    }

    /// Says why a flow offers nothing, unless the cell of its source shows that.
    fn of_flow(&self, wait: &WaitOverview) -> Option<String> {
        let rejection = || {
            let stored = self.ended_promotion(wait)?;
            let rejection = stored.status.as_ref()?.rejection.as_ref()?;
            Some(format!(
                "{vector} was rejected by {user} ({reason})",
                vector = stored.spec.vector,
                user = rejection.rejected_by,
                reason = rejection.reason.replace('`', "'")
            ))
        };
        (wait.reason != "NotCommitted")
            .then(|| notes::with_remedy(rejection().as_ref().unwrap_or(&wait.text), wait.remedy.as_ref()))
    }

    /// Adds the notes and the decisions of a Stage, and returns its cells.
    fn add_stage(&mut self, landscape_stage: &LandscapeStage, others: &[&LandscapeStage]) -> BTreeMap<String, Cell> {
        let name = landscape_stage.stage.name_any();
        let key = (&*landscape_stage.landscape, &*name);
        let gates = self.gates.get(&key).copied();
        let mut cells = cells::of(&landscape_stage.stage, &landscape_stage.ledger);
        let (state, apps) = notes::affected(landscape_stage);
        let mut texts = notes::of_conditions(landscape_stage, state);
        let in_git = InGit::of(&*landscape_stage.stage);
        // No gate holds a read-only Stage, and one that cannot read git has said all that matters.
        if in_git.is_read_only || in_git.fault.is_some() {
            self.table
                .notes
                .extend(texts.iter().map(|text| Note::new(self.project, landscape_stage, &apps, state, text)));
            return cells;
        }
        let is_frozen = gates.iter().flat_map(|it| &it.gates).any(|it| it.kind == GateKind::Freeze && !it.is_open);
        for cell in cells.values_mut() {
            cell.is_frozen = is_frozen;
        }
        texts.extend(gates.into_iter().flat_map(notes::of_policies));
        for flow in self.flows.get(&key).copied().unwrap_or_default() {
            texts.extend(flow.waits.iter().filter_map(|wait| self.of_flow(wait)));
            let mut ended = flow.waits.iter().filter_map(|wait| self.ended_promotion(wait));
            if let Some((phase, _)) = ended.find_map(|it| phases::end_of_held(it, &landscape_stage.stage)) {
                let held = cells.values_mut().flat_map(|cell| &mut cell.next).filter(|next| next.state == State::Held);
                held.for_each(|next| next.phase = phase);
            }
            let source = others.iter().find(|other| flow.source.landscape.as_ref() == Some(&other.landscape));
            let source = source.map(|source| &*source.stage);
            let candidates =
                flow.promotions.iter().filter_map(|shown| Some((shown, *self.promotions.get(&shown.name)?)));
            // A held vector is offered again after the newer ones were, and is still the older version.
            let (rollbacks, releases): (Vec<_>, Vec<_>) = candidates
                .filter(|(_, stored)| {
                    !stored.has(&ADOPTED) && !decisions::is_futile(stored, source, &landscape_stage.stage)
                })
                .partition(|(_, stored)| landscape_stage.is_rolled_back_by(stored));
            let newest = releases.iter().copied().min_by_key(|(_, stored)| is_renewal(stored));
            // An older one that is approved starts as soon as its gates open, while the newest still waits for a person.
            let lacks_approval = |shown: &PromotionOverview| shown.waits.iter().any(|wait| wait.reason == "Approval");
            let approved = releases.iter().copied().find(|(shown, _)| !lacks_approval(shown));
            let approved = approved.filter(|_| newest.is_some_and(|(shown, _)| lacks_approval(shown)));
            for (shown, stored) in rollbacks.into_iter().take(1).chain(approved).chain(newest) {
                let review = review(stored, landscape_stage, others, None, self.now);
                let own_gates = gates.map(|gates| gates.of_promotion(&shown.name)).unwrap_or_default();
                self.add_candidate(landscape_stage, &mut cells, (shown, stored, own_gates), review);
            }
        }
        let rollback = self.rollbacks.get(&key).filter(|it| landscape_stage.is_rolled_back_by(it));
        if let Some((state, text)) =
            rollback.and_then(|it| rollbacks::note(it, &landscape_stage.stage, gates, self.now))
        {
            let apps = landscape_stage.app().map_or(apps.clone(), |app| vec![app.into()]);
            self.first_notes.push(Note::new(self.project, landscape_stage, &apps, state, &text));
        }
        self.table.notes.extend(texts.iter().map(|text| Note::new(self.project, landscape_stage, &apps, state, text)));
        cells
    }

    /// Adds a promotion that has not started, with what it waits for.
    fn add_candidate(
        &mut self,
        landscape_stage: &LandscapeStage,
        cells: &mut BTreeMap<String, Cell>,
        (shown, stored, gates): (&PromotionOverview, &VectorPromotion, &[GateState]),
        review: Review,
    ) {
        let state = decisions::state(shown, gates);
        add_to_cells(cells, &landscape_stage.ledger, (stored, &review), state);
        // The cell says these, and each gate has a note of its own.
        let waits = shown.waits.iter().filter(|wait| !["Approval", "Policy", "SourceNotActive"].contains(&wait.reason));
        let waits = waits.map(|wait| notes::with_remedy(&wait.text, wait.remedy.as_ref()));
        let closed = gates.iter().filter(|gate| !gate.is_open).map(|gate| notes::of_fact(&gate.fact()));
        let app = std::slice::from_ref(&review.app);
        let notes = waits.chain(closed).map(|text| Note::new(self.project, landscape_stage, app, state, &text));
        self.table.notes.extend(notes);
        if !gates.is_empty() {
            self.table.gates.insert(review.promotion.clone(), gates.to_vec());
        }
        self.table.decisions.extend((state == State::WaitsForApproval).then_some(review));
    }
}

fn add_to_cells(
    cells: &mut BTreeMap<String, Cell>,
    ledger: &Ledger,
    (promotion, review): (&VectorPromotion, &Review),
    state: State,
) {
    for change in review.changes.iter().flatten() {
        if let Some((cell, version)) = cells.get_mut(&change.component).zip(change.to.clone()) {
            // The Stage may ask for the same version already, which is held until this promotion has passed.
            let held = cell.next.pop_if(|next| next.version == version && next.state == State::Held);
            let link = held.and_then(|held| held.link);
            let phase = phases::of_candidate(promotion, ledger, &change.component, &version);
            cell.next.push(Next {
                version,
                state,
                phase,
                promotion: Some(review.promotion.clone()),
                link,
                is_rollback: review.rollback.is_some(),
            });
        }
    }
}
