//! `konfidence status`: the overview of a project, as a table of its stages and a line for each thing that waits.

use std::collections::BTreeMap;

use clap::Args;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::policy::{GateState, StageGates};
use konfidence_sdk::project::versions::StageState;
use konfidence_sdk::project::{self, ProjectError};
use konfidence_sdk::store::StoreError;
use konfidence_sdk_core::promotion::{
    Chain, FlowOverview, Overview, PromotionOverview, ServingOverview, StageOverview, WaitOverview, split_vector,
};
use konfidence_sdk_delivery::remote::where_to_look;
use konfidence_sdk_delivery::{release_steps, stage_reports};
use konfidence_types::cluster::{CONNECTED, POD_FAILING};
use konfidence_types::delivery::ReturnReason;
use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, GATEWAY_PENDING};
use konfidence_types::pushes::Origin;
use konfidence_types::{Condition, ServingReason, SourceRef, StageReason, condition, condition_type};

use crate::agents::anchored;
use crate::application::origins;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, complain, data, say, say_lines, version};
use crate::{hints, wording};

/// Maximum number of promotions that are shown for one config.
const MAX_SHOWN: usize = 3;

const HEADERS: [&str; 6] = ["name", "version", "serving", "source", "config", "waiting"];
/// Position of the column that is left out while no stage reports what it serves.
const SERVING: usize = 2;

/// Show which version is in each stage of a project, what has failed, and what is waiting
#[derive(Args)]
pub(crate) struct Status {
    /// For promotion through git: show only these apps
    #[arg(value_name = "APP", value_parser = crate::name::object, conflicts_with_all = ["team", "all_namespaces"])]
    apps: Vec<String>,

    /// Show only the apps of this team
    #[arg(long, value_parser = crate::name::object, conflicts_with = "all_namespaces")]
    team: Option<String>,

    /// Print the project's status as JSON or YAML
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    /// Show all projects that you may read. With --output, the result is a list with one entry for each project
    #[arg(short = 'A', long)]
    all_namespaces: bool,

    /// For promotion through git: also show the apps that have the same version in all stages, which are otherwise
    /// hidden
    #[arg(long)]
    all: bool,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(serde::Serialize)]
struct Printed {
    #[serde(flatten)]
    status: project::Status,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    origins: Vec<Origin>,
}

impl Status {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let cluster = self.cluster.connect().await?;
        if self.all_namespaces {
            return Box::pin(self.of_all_projects(cluster)).await;
        }
        if !self.apps.is_empty() || self.team.is_some() {
            let status = Box::pin(self.of_some_apps(&cluster)).await.map_err(|error| cluster.read_failure(error))?;
            return Box::pin(self.print(&cluster, status)).await;
        }
        let status = cluster.project().status().await;
        if status.as_ref().ok().is_none_or(|status| status.chains.is_empty())
            && !matches!(status, Err(ProjectError::Store(StoreError::Unavailable { .. })))
        {
            let anchors = anchored::all(&cluster, self.cluster.namespace.as_deref()).await?;
            if !anchors.is_empty() {
                return anchored::print(&cluster, &anchors, self.output).await;
            }
        }
        let status = match status {
            Ok(status) => status,
            Err(error) => return Err(anchored::redirect(&cluster, cluster.read_failure(error)).await),
        };
        if status.chains.is_empty() && hints::lacks_namespace(&cluster).await {
            complain(format!("namespace {} does not exist: name that of a project with -n", status.project));
            return self.output.map_or(Ok(()), |format| format.print(&status));
        }
        Box::pin(self.print(&cluster, status)).await
    }

    async fn of_some_apps(&self, cluster: &Cluster) -> Result<project::Status, ProjectError> {
        let project = cluster.project();
        match &self.team {
            Some(team) => project.status_of(&project.apps_of_team(team, None).await?).await,
            None => project.status_of(&self.apps).await,
        }
    }

    async fn print(&self, cluster: &Cluster, status: project::Status) -> Result<(), Failure> {
        // With `components`, the name is that of no Stage.
        let is_stage = |name: &&String| status.chains.iter().flat_map(|it| &it.stages).any(|it| it.name == **name);
        let app = self.apps.first().filter(|_| self.apps.len() == 1).filter(is_stage);
        hints::no_controller(cluster, app.map(String::as_str)).await.into_iter().for_each(complain);
        let mut serving = status.chains.iter().flat_map(|chain| &chain.stages).flat_map(|stage| &stage.serving);
        if serving.any(|serving| serving.has_application) {
            hints::absent_controllers(cluster).await.into_iter().for_each(complain);
        }
        let printed = Printed { status, origins: origins::stored(cluster).await };
        if self.apps.is_empty() {
            crate::git::apps::notes_on_checkout(cluster).await.into_iter().flatten().for_each(complain);
        }
        match self.output {
            Some(format) => format.print(&printed),
            None => printed.show(cluster, self.all || !self.apps.is_empty()).await,
        }
    }

    async fn of_all_projects(self, mut cluster: Cluster) -> Result<(), Failure> {
        let projects = crate::projects::readable(&cluster).await?;
        if projects.is_empty() {
            complain("no namespace has a Landscape, so there is no project");
        }
        let mut all = Vec::new();
        for (place, project) in projects.into_iter().enumerate() {
            cluster.namespace = project;
            let status = cluster.project().status().await.map_err(|error| cluster.read_failure(error))?;
            let printed = Printed { status, origins: origins::stored(&cluster).await };
            if self.output.is_some() {
                all.push(printed);
            } else {
                data(format!("{}project {}", if place > 0 { "\n" } else { "" }, cluster.namespace))?;
                printed.show(&cluster, self.all).await?;
            }
        }
        self.output.map_or(Ok(()), |format| format.print(&all))
    }
}

impl Printed {
    async fn show(self, cluster: &Cluster, shows_all: bool) -> Result<(), Failure> {
        let Self { status: project::Status { mut overview, states, policies, versions, .. }, origins } = self;
        overview.problems.iter().for_each(|problem| complain(format!("warning: {problem}")));
        let hidden =
            if overview.problems.is_empty() { BTreeMap::new() } else { hints::hidden_landscapes(cluster).await };
        if !hidden.is_empty() {
            complain(format!(
                "warning: you have no role in the namespaces {}, so their versions are not shown; have an admin add them \
                 to the chart's value projects.{}.namespaces",
                hidden.values().cloned().collect::<Vec<_>>().join(", "),
                overview.project
            ));
        }
        if let Some(versions) = versions {
            return crate::git::table::lines(&versions, &overview.project, shows_all).iter().try_for_each(data);
        }
        let policies: Vec<_> = policies.into_iter().map(without_futile_gates).collect();
        let pushes = origins::of_stages(cluster, &overview, origins).await;
        let releases: Vec<_> = overview.chains.iter().flat_map(|chain| &chain.stages).filter_map(release).collect();
        for stage in overview.chains.iter_mut().flat_map(|chain| &mut chain.stages) {
            if states.get(&stage_name(stage)).is_some_and(|state| !state.is_deployed) {
                stage.serving.take_if(|serving| serving.vector.is_none());
            }
        }

        // The status names an empty project among its problems.
        if overview.chains.is_empty() {
            return Ok(());
        }
        wording::adopt(cluster).await;
        let failed_returns = failed_returns(&overview);
        failed_returns.iter().try_for_each(say)?;
        if !failed_returns.is_empty() {
            say("")?;
        }
        data(table(&overview, &states, &hidden))?;
        let notes: Vec<_> = overview.chains.iter().flat_map(|chain| notes(chain, &policies)).chain(pushes).collect();
        if !notes.is_empty() {
            say("")?;
        }
        notes.iter().try_for_each(say)?;
        releases.iter().try_for_each(|release| say_lines(&format!("\n{release}")))?;
        for gates in &policies {
            gates.facts().iter().try_for_each(|fact| say_lines(&format!("\n{}: {fact}", gates.stage)))?;
        }
        Ok(())
    }
}

/// Returns whether a gate keeps a vector out for good, unless somebody overrides it.
fn is_final(gate: &GateState) -> bool {
    !gate.passes() && ["RolledBack", "SourceWentBack"].contains(&gate.reason)
}

/// Leaves a promotion only its final gates, if it has any. A vote would change nothing for it.
fn without_futile_gates(mut gates: StageGates) -> StageGates {
    for promotion in gates.promotions.iter_mut().filter(|promotion| promotion.gates.iter().any(is_final)) {
        promotion.gates.retain(is_final);
    }
    gates
}

/// Returns the workloads of a stage that run side by side, and the steps of a release that has not succeeded.
fn release(stage: &StageOverview) -> Option<String> {
    let mut release = release_steps(&stage.serving.as_ref()?.conditions)?;
    if release.state == FactState::Done {
        release.facts.clear();
    }
    Some(format!("{}: {release}", stage_name(stage)))
}

fn is_failed_return(report: &Fact) -> bool {
    report.reason == ReturnReason::ReturnFailed.as_str()
}

/// Returns a line for each return that has failed. Users may get a bad vector there, so these stand above all else (D97).
fn failed_returns(overview: &Overview) -> Vec<String> {
    let lines = overview.chains.iter().flat_map(|chain| &chain.stages).filter_map(|stage| {
        let failure = stage_reports(&stage.serving.as_ref()?.conditions).into_iter().find(is_failed_return)?;
        Some(format!("{}: {}", stage_name(stage), failure.text))
    });
    lines.collect()
}

/// `hidden` has the Landscapes whose Stages the user may not read.
fn table(overview: &Overview, states: &BTreeMap<String, StageState>, hidden: &BTreeMap<String, String>) -> String {
    let mut rows = vec![HEADERS.map(str::to_owned).to_vec()];
    rows.extend(overview.chains.iter().flat_map(|chain| rows_of(chain, states, hidden)));
    if overview.chains.iter().flat_map(|chain| &chain.stages).all(|stage| stage.serving.is_none()) {
        for row in &mut rows {
            row.remove(SERVING);
        }
    }
    columns(&rows[0], &rows[1..])
}

/// Returns a row for the template, and one for each config of each stage.
fn rows_of(
    chain: &Chain,
    states: &BTreeMap<String, StageState>,
    hidden: &BTreeMap<String, String>,
) -> Vec<Vec<String>> {
    let usual = component(chain);
    let content = |found: bool, vector: Option<&str>| match vector {
        Some(vector) => version(vector, usual).to_owned(),
        None if found => "<none>".to_owned(),
        None => "<not found>".to_owned(),
    };
    let mut rows = Vec::new();
    if let Some(template) = &chain.template {
        rows.push(vec![
            name(&SourceRef::template(&template.name)),
            content(template.found, template.vector.as_deref()),
        ]);
    }
    for stage in &chain.stages {
        let fault = states.get(&stage_name(stage)).and_then(|state| state.fault);
        let serving = stage.serving.as_ref().map_or_else(String::new, |serving| {
            let answering: Vec<_> = serving.answering.iter().map(|vector| version(vector, usual)).collect();
            let versions =
                if answering.is_empty() { content(true, serving.vector.as_deref()) } else { answering.join(" or ") };
            let is_changed = condition(&serving.conditions, CHANGED_BY_HAND).is_some();
            let versions = if is_changed { format!("{versions}, changed by hand") } else { versions };
            match fault {
                Some("RecordUnreadable") => "<unknown> (RecordUnreadable)".into(),
                Some("Unknown") => format!("{versions} (unknown)"),
                Some("NeverActivated") if !answering.is_empty() => format!("{versions} (first release, not verified)"),
                Some("NeverActivated") | None => versions,
                Some(reason) if serving.has_application => format!("{versions} ({})", in_words(reason)),
                Some(reason) => format!("{versions} ({reason})"),
            }
        });
        let version = if hidden.contains_key(&stage.landscape) {
            "<no role>".into()
        } else {
            content(stage.found, stage.vector.as_deref())
        };
        let own = vec![stage_name(stage), version, serving];
        let flows = stage.flows.iter().map(|flow| vec![name(&flow.source), flow.config.clone(), waiting(flow, usual)]);
        rows.extend(flows.map(|flow| [own.clone(), flow].concat()));
        rows.extend(stage.flows.is_empty().then_some(own));
    }
    for row in &mut rows {
        row.resize(HEADERS.len(), String::new());
    }
    rows
}

/// Returns a reason as a team reads it.
fn in_words(reason: &str) -> String {
    match reason.parse() {
        Ok(ServingReason::BackendNotReady) => "not ready".into(),
        Ok(ServingReason::ReturnFailed) => "the automatic rollback has failed".into(),
        Ok(ServingReason::CheckFailing) => "a check fails".into(),
        Ok(ServingReason::GatewayAPIMissing) => "the Gateway API is missing".into(),
        _ => {
            let letters = reason.chars().flat_map(|it| it.is_uppercase().then_some(' ').into_iter().chain([it]));
            letters.collect::<String>().trim_start().to_lowercase()
        }
    }
}

/// Returns what a promotion of `flow` waits for, and the command that ends the wait.
///
/// If the source is an application that is not ready, its own line says why. Nobody is asked to approve what has failed there.
fn waits_of(chain: &Chain, flow: &FlowOverview, promotion: &PromotionOverview, gates: Option<&StageGates>) -> String {
    let PromotionOverview { name: own, vector, state, waits, .. } = promotion;
    let source = chain.stages.iter().find(|stage| stage_name(stage) == name(&flow.source));
    let application = source.and_then(|stage| stage.serving.as_ref()).filter(|serving| serving.has_application);
    let unready = application.and_then(|serving| unmet(serving, condition_type::READY));
    let has = |reason| waits.iter().any(|wait| wait.reason == reason);
    if unready.is_some_and(|ready| ready.reason == StageReason::ActivationFailed.as_str())
        && source.is_some_and(|stage| stage.vector.as_ref() == Some(vector))
        && (has("VectorFailed") || has("SourceNotActive"))
    {
        return format!("has failed in {}, so it cannot come here ({own})", name(&flow.source));
    }
    let judged = gates.iter().flat_map(|gates| &gates.promotions).find(|it| it.name == *own);
    if let Some(gate) = judged.and_then(|it| it.gates.iter().find(|gate| is_final(gate))) {
        return format!("cannot come here, because the gate {} is closed ({own})", gate.name);
    }
    let texts = waits.iter().filter_map(|wait| match wait.reason {
        "SourceNotActive" if unready.is_some() => Some("waits until its source serves it"),
        // The gates have their own lines, and the approval is usually one of them.
        "Policy" if application.is_some() && has("Approval") => None,
        _ => Some(&*wait.text),
    });
    let texts = if waits.is_empty() { format!("is {state}") } else { texts.collect::<Vec<_>>().join(", and ") };
    let is_down = unready
        .is_some_and(|ready| ready.status == "False" && ready.reason == StageReason::ActiveVectorNotReady.as_str())
        && source.is_some_and(|stage| stage.vector.as_ref() == Some(vector))
        && !has("SourceNotActive");
    let texts = if is_down { format!("is down in {} now, and {texts}", name(&flow.source)) } else { texts };
    texts + &waits.iter().find_map(command).unwrap_or_else(|| format!(" ({own})"))
}

/// Lists the versions on their way into a stage, newest first.
fn waiting(flow: &FlowOverview, usual: Option<&str>) -> String {
    let versions: Vec<_> = shown(flow).map(|promotion| version(&promotion.vector, usual)).collect();
    match flow.live.saturating_sub(versions.len() as u64) {
        0 => versions.join(", "),
        more => format!("{} and {more} more", versions.join(", ")),
    }
}

/// Returns the newest promotions, and any other that waits for neither approval nor gates, since that one runs or starts next.
fn shown(flow: &FlowOverview) -> impl Iterator<Item = &PromotionOverview> {
    let promotions = flow.promotions.iter().enumerate();
    promotions
        .filter(|(place, promotion)| {
            *place < MAX_SHOWN || !promotion.waits.iter().any(|wait| ["Approval", "Policy"].contains(&wait.reason))
        })
        .map(|(_, it)| it)
}

/// Returns the command that ends a wait, to be appended to its text.
fn command(wait: &WaitOverview) -> Option<String> {
    Some(format!(": {}", wait.remedy.as_ref()?.command()))
}

/// Returns a line for each thing that waits or is wrong, which begins with its template or stage.
fn notes(chain: &Chain, policies: &[StageGates]) -> Vec<String> {
    let (usual, mut notes) = (component(chain), Vec::new());
    notes
        .extend(chain.template.iter().filter_map(|it| Some(format!("template {}: {}", it.name, it.problem.as_ref()?))));
    for stage in &chain.stages {
        let mut note = |text: String| notes.push(format!("{}: {text}", stage_name(stage)));
        let mut serving = stage.serving.clone();
        // The facts of an aborted rollout say what `Ready` says, and more.
        let own = policies.iter().find(|it| it.stage.to_string() == stage_name(stage));
        if own.and_then(|it| it.rollout.as_ref()).is_some_and(|rollout| rollout.is_aborted)
            && let Some(serving) = &mut serving
        {
            serving.conditions.retain(|it| it.reason != StageReason::ActivationFailed.as_str());
        }
        serving.iter().flat_map(serving_notes).for_each(&mut note);
        for flow in &stage.flows {
            for wait in &flow.waits {
                note(format!("config {}: {}{}", flow.config, wait.text, command(wait).unwrap_or_default()));
            }
            for promotion in shown(flow) {
                // The wording of a pushed vector adds the subject of its commit.
                let shown = if wording::is_adopted() { &promotion.vector } else { version(&promotion.vector, usual) };
                note(format!("{shown} {}", waits_of(chain, flow, promotion, own)));
            }
        }
    }
    notes
}

/// Returns what keeps a stage from serving the vector that it asks for, or will keep it from serving the next.
fn serving_notes(overview: &ServingOverview) -> Vec<String> {
    // A team needs no names of conditions: the messages about an application stand by themselves.
    let line = |it: &Condition| match it {
        Condition { message, .. } if overview.has_application => message.clone(),
        Condition { type_, status, reason, message, .. } => format!("{type_} is {status} ({reason}): {message}"),
    };
    let reports = stage_reports(&overview.conditions);
    // The table shows that a stage has no vector, and that it has never had an active one.
    let ready = unmet(overview, condition_type::READY).filter(|it| it.reason != StageReason::VectorEmpty.as_str());

    let serving = condition(&overview.conditions, condition_type::SERVING).and_then(|serving| {
        if serving.status == "True" {
            return condition(&overview.conditions, GATEWAY_PENDING).map(|pending| pending.message.clone());
        }
        let is_repeated = ready.is_some_and(|ready| ready.message.contains(&serving.message))
            || reports.iter().any(|report| report.text.contains(&serving.message));
        (!is_repeated && serving.reason != ServingReason::NeverActivated.as_str()).then(|| line(serving))
    });
    // Without contact, `Ready` has that message.
    let contact =
        condition(&overview.conditions, CONNECTED).filter(|it| it.status == "True").map(|it| it.message.clone());
    // What a silent agent has last said about a pod may no longer be true.
    let pod = condition(&overview.conditions, POD_FAILING).filter(|_| contact.is_some()).map(|it| it.message.clone());
    let place = overview.cluster.as_deref().filter(|_| ready.is_some_and(|it| it.status == "False")).map(where_to_look);
    let reports = reports.into_iter().filter(|report| !is_failed_return(report)).map(|report| report.text);
    contact.into_iter().chain(ready.map(line)).chain(serving).chain(reports).chain(pod).chain(place).collect()
}

/// Returns the condition of `type_` unless it is true.
fn unmet<'a>(serving: &'a ServingOverview, type_: &str) -> Option<&'a Condition> {
    condition(&serving.conditions, type_).filter(|condition| condition.status != "True")
}

/// Returns the component of the first vector in a chain. Vectors of any other are shown whole.
fn component(chain: &Chain) -> Option<&str> {
    let of_stages = chain.stages.iter().map(|stage| &stage.vector);
    let first = chain.template.iter().map(|template| &template.vector).chain(of_stages).flatten().next()?;
    split_vector(first).map(|(component, _)| component)
}

fn stage_name(stage: &StageOverview) -> String {
    name(&SourceRef::stage(&stage.landscape, &stage.name))
}

/// Returns `LANDSCAPE/NAME` for a stage, and `template NAME` for a template.
fn name(source: &SourceRef) -> String {
    match &source.landscape {
        Some(landscape) => format!("{landscape}/{}", source.name),
        None => format!("template {}", source.name),
    }
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::landscape::{Landscapes, Settings};
    use konfidence_sdk::project::Project;
    use konfidence_sdk::store::{MemoryStore, Namespace};
    use konfidence_types::{Landscape, Stage};
    use serde_json::json;

    use super::*;

    /// Returns the overview of a stage with these conditions, each as `status reason message`.
    async fn overview(conditions: &[(&str, &str)]) -> project::Status {
        let conditions = conditions.iter().map(|(type_, text)| {
            let words: Vec<_> = text.splitn(3, ' ').collect();
            json!({"type": type_, "status": words[0], "reason": words[1], "message": words[2], "lastTransitionTime": TIME})
        });
        let active = json!({"stageVersion": "a", "vectorDeployment": "a", "vector": "menu:1", "stageGeneration": 1, "activatedAt": TIME});
        let store = MemoryStore::new();
        let landscape = json!({"metadata": {"namespace": "bakery", "name": "eu"}, "spec": {}});
        store.insert_raw::<Namespace>(json!({"metadata": {"name": "bakery"}})).expect("a namespace");
        store.insert_raw::<Landscape>(landscape).expect("a landscape");
        let landscapes = Landscapes::over(store.clone(), Settings::default());
        landscapes.reconcile(&konfidence_sdk::store::Key::new("bakery", "eu")).await.expect("its namespace");
        let metadata =
            json!({"namespace": konfidence_sdk_core::naming::managed_namespace("bakery", "eu"), "name": "dev"});
        let status = json!({"active": active, "conditions": conditions.collect::<Vec<_>>()});
        store
            .insert_raw::<Stage>(json!({"metadata": metadata, "spec": {"vector": "menu:1"}, "status": status}))
            .expect("a stage");
        Project::open(store, "bakery").status().await.expect("a status")
    }

    /// Returns the column SERVING and the notes of such a stage.
    async fn shown(ready: &str, serving: &str) -> (String, Vec<String>) {
        let overview = overview(&[("Ready", ready), ("Serving", serving)]).await;
        (
            rows_of(&overview.chains[0], &overview.states, &BTreeMap::new())[0][SERVING].clone(),
            notes(&overview.chains[0], &[]),
        )
    }

    const TIME: &str = "2027-01-01T00:00:00Z";

    #[tokio::test]
    async fn a_damaged_record_is_not_shown_as_serving() {
        let (column, _) = shown("False RecordUnreadable restore it", "True RouteProgrammed serving").await;
        assert_eq!(column, "<unknown> (RecordUnreadable)");
    }

    /// D66, L23
    #[tokio::test]
    async fn the_overview_has_the_step_of_a_release_and_the_contact() {
        let stage = [("SideBySide", "True Verifying web"), ("Connected", "True InContact eu was in contact")];
        let chain = overview(&stage).await.overview.chains.remove(0);
        let steps = release_steps(&chain.stages[0].serving.as_ref().expect("conditions").conditions).expect("steps");
        assert!(steps.to_string().contains("2 start: done\n  3 verify: now"), "{steps}");
        assert_eq!(notes(&chain, &[]), ["eu/dev: eu was in contact"]);
    }

    /// D96, D97, D99
    #[tokio::test]
    async fn a_failed_return_stands_above_the_table_which_names_what_answers() {
        let overview = overview(&[
            ("InPlace", "True InPlace a"),
            ("Answering", r#"True SeveralVectors ["menu:2","menu:1"]"#),
            ("Serving", "False ReturnFailed the automatic rollback has failed; resume Flux"),
            ("Returned", "False ReturnFailed the automatic rollback has failed; resume Flux"),
            ("ReturnIncomplete", "True Kept db stays"),
        ])
        .await;
        assert_eq!(failed_returns(&overview), ["eu/dev: the automatic rollback has failed; resume Flux"]);
        assert_eq!(
            rows_of(&overview.chains[0], &overview.states, &BTreeMap::new())[0][SERVING],
            "2 or 1 (the automatic rollback has failed)"
        );
        assert_eq!(notes(&overview.chains[0], &[]), ["eu/dev: the automatic rollback is incomplete: db stays"]);
    }

    #[tokio::test]
    async fn a_first_release_that_answers_is_described_in_words() {
        let overview = overview(&[
            ("InPlace", "True InPlace a"),
            ("Answering", r#"True SeveralVectors ["menu:1"]"#),
            ("Ready", "False Deploying its pods start"),
            ("Serving", "False NeverActivated not yet"),
        ])
        .await;
        assert_eq!(
            rows_of(&overview.chains[0], &overview.states, &BTreeMap::new())[0][SERVING],
            "1 (first release, not verified)"
        );
        assert_eq!(notes(&overview.chains[0], &[]), ["eu/dev: its pods start"]);
    }

    #[tokio::test]
    async fn each_obstacle_has_one_line() {
        let pending = [
            ("Ready", "True Active a"),
            ("Serving", "True RouteProgrammed a"),
            ("GatewayPending", "True A activations wait; agree"),
        ];
        assert_eq!(super::notes(&overview(&pending).await.chains[0], &[]), ["eu/dev: activations wait; agree"]);
        let (_, notes) = shown("False Activating GatewayNotFound: create it", "False GatewayNotFound create it").await;
        assert_eq!(notes, ["eu/dev: Ready is False (Activating): GatewayNotFound: create it"]);
        assert!(shown("False VectorEmpty promote", "False NeverActivated not yet").await.1.is_empty());
    }
}
