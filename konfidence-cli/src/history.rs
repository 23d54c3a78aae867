//! `konfidence history`: who released what to a stage, and what served at a time.

use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use jiff::{SignedDuration, Timestamp, civil, tz::TimeZone};
use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::project::versions::internal::is_of_app;
use konfidence_sdk::store::{ObjectStore, StoreError};
use konfidence_sdk::text::OneLine;
use konfidence_sdk_application::services::Provenance;
use konfidence_sdk_core::clock::parse_duration;
use konfidence_sdk_core::promotion::split_vector;
use konfidence_sdk_history::{Unit, outcome, serving_at, written};
use konfidence_types::Time;
use konfidence_types::history::Release;
use serde::Serialize;
use serde_json::{Value, json};

use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, complain, data, say_lines, version};
use crate::git::naming::AppArgs;
use crate::kind::Kind;
use crate::policy::Subject;

#[derive(Clone, Copy, ValueEnum)]
enum Format {
    /// A list as JSON
    Json,
    /// A list as YAML
    Yaml,
    /// A row for each release, for a spreadsheet
    Csv,
}

#[derive(Clone, Copy)]
enum When {
    At(Timestamp),
    Ago(SignedDuration),
}

impl When {
    fn instant(self, now: Timestamp) -> Timestamp {
        match self {
            Self::At(time) => time,
            Self::Ago(age) => now.saturating_sub(age).unwrap_or(Timestamp::MIN),
        }
    }
}

fn when(text: &str) -> Result<When, &'static str> {
    let in_utc = || text.parse::<civil::DateTime>().ok()?.to_zoned(TimeZone::UTC).ok().map(|it| it.timestamp());
    let ago = || {
        let age = parse_duration(text.trim_start_matches('-').trim_end_matches(" ago")).ok()?;
        Some(When::Ago(age.as_signed_duration()))
    };
    text.parse()
        .ok()
        .or_else(in_utc)
        .map(When::At)
        .or_else(ago)
        .ok_or("write a time such as 2027-03-02T14:00+01:00, a date, or an age such as 36h or 7d")
}

/// Show a stage's past releases, newest first: what was released, by whom, and why
#[derive(Args)]
pub(crate) struct History {
    /// Whose releases to show: an app, in all stages or as in `cart --to prod`; a Stage, as stage/NAME or
    /// stage/LANDSCAPE/NAME; or, if you use `konfidence pipeline`, an Order (the custom resource for one stage of a
    /// pipeline), as order/NAME. With --to alone, the releases of all apps in that stage are shown
    #[arg(value_parser = Subject::of(&[Kind::Stages, Kind::Orders]), required_unless_present_any = ["to", "team"])]
    stage: Option<Subject>,

    #[command(flatten)]
    app: AppArgs,

    /// Show the releases of the apps that this team has now: in the stage of --to, or else in all stages
    #[arg(long, value_parser = crate::name::object, conflicts_with = "stage")]
    team: Option<String>,

    /// Show only the releases promoted since this time. Write a time such as 2027-03-02T14:00+01:00, a date, or an age
    /// such as 7d. A time without an offset is in UTC
    #[arg(long, value_name = "TIME", value_parser = when)]
    since: Option<When>,

    /// Show only the release that was running in the stage at this time. Write a time, a date, or an age such as 7d
    #[arg(long, value_name = "TIME", value_parser = when, conflicts_with = "since")]
    at: Option<When>,

    /// Print the releases as JSON, YAML or CSV
    #[arg(short, long, value_enum)]
    output: Option<Format>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Serialize)]
struct Row<'a> {
    /// It is given only in a list of several apps.
    #[serde(skip_serializing_if = "Option::is_none")]
    app: Option<&'a str>,
    /// It is given only in a list of several stages.
    #[serde(skip_serializing_if = "Option::is_none")]
    stage: Option<&'a str>,
    outcome: &'static str,
    #[serde(flatten)]
    release: &'a Release,
    #[serde(skip_serializing_if = "Option::is_none")]
    origin: Option<Provenance>,
    /// The changes of secrets until the next release. The oldest release also has those before it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    secrets: Vec<Value>,
}

impl History {
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        let Some(mut subject) = self.stage.take() else { return self.run_without_name().await };
        self.app.locate(&mut subject)?;
        let cluster = self.cluster.connect().await?;
        if subject.kind == Kind::Stages && subject.landscape.is_none() {
            let apps = std::slice::from_ref(&subject.name);
            let stages = stages_of(&cluster, apps).await?;
            if stages.len() > 1 {
                return self.run_for_several(&cluster, &stages, Some(apps)).await;
            }
        }
        let unit = match subject.kind {
            Kind::Orders => Unit::order(&cluster.namespace, &subject.name),
            _ => match subject.stage(&cluster).await {
                Err(Failure::NotFound(why)) => {
                    return Err(Failure::NotFound(format!("{why}; for a deleted Stage, write stage/LANDSCAPE/NAME")));
                }
                found => found.map(|stage| Unit::stage(stage.project, stage.landscape, stage.name))?,
            },
        };
        let history = match cluster.store.get(&unit.key()).await {
            Err(StoreError::NotServed { .. }) => None,
            found => found.map_err(|error| cluster.read_failure(error))?,
        };
        let history = history.ok_or_else(|| {
            Failure::NotFound(format!("{unit} has no history in {}: check its name, that it has had a release, and that the controllers run the domain history", cluster.namespace))
        })?;
        let instant = |when: When| when.instant(cluster.clock.now());
        let releases = &history.spec.releases;
        let origins = crate::application::origins::read(&cluster).await;
        let origin = |release: &Release| origins.provenance(&release.vector, &release.previous);
        // Roles from before policies cannot read the records.
        let changes = cluster.pushes().secret_changes(&unit.to_string()).await.unwrap_or_default();
        let secrets = |index: usize| {
            let during =
                |time| releases.iter().position(|it| it.promoted_at <= Some(Time(time))).unwrap_or(releases.len() - 1);
            let own = changes.iter().filter(|change| during(change.time) == index);
            own.map(|change| json!({"by": change.by, "time": change.time, "keys": change.keys})).collect()
        };
        let mut rows: Vec<_> = releases
            .iter()
            .enumerate()
            .map(|(index, release)| Row {
                app: None,
                stage: None,
                outcome: outcome(releases, index),
                release,
                origin: origin(release),
                secrets: secrets(index),
            })
            .collect();
        rows.retain(|row| row.release.promoted_at >= self.since.map(instant).map(Time));
        if let Some(time) = self.at.map(instant) {
            let serving = serving_at(releases, time).ok_or_else(|| Failure::NotFound(format!("the history of {unit} knows nothing that served at {time:.0}: leave out --at to see where it begins, and its gaps")))?;
            warn_of_gaps(releases, serving, time);
            rows.retain(|row| std::ptr::eq(row.release, serving));
        }
        let lifts = history.spec.lifts.iter().map(|lift| (lift.time.clone(), lift.to_string()));
        let events = lifts.chain(changes.iter().map(|it| (Some(Time(it.time)), it.to_string())));
        self.print(&rows, events.collect(), cluster.clock.now())
    }

    async fn run_without_name(&self) -> Result<(), Failure> {
        let cluster = self.cluster.connect().await?;
        let apps = match &self.team {
            Some(team) => Some(cluster.project().apps_of_team(team, self.app.to.as_deref()).await?),
            None => None,
        };
        let stages = match &self.app.to {
            Some(stage) => BTreeSet::from([stage.clone()]),
            None => stages_of(&cluster, apps.as_deref().unwrap_or_default()).await?,
        };
        self.run_for_several(&cluster, &stages, apps.as_deref()).await
    }

    /// Prints one list for `apps`, or else for all apps, in `stages`.
    async fn run_for_several(
        &self,
        cluster: &Cluster,
        stages: &BTreeSet<String>,
        apps: Option<&[String]>,
    ) -> Result<(), Failure> {
        let (mut histories, now) = (Vec::new(), cluster.clock.now());
        for stage in stages {
            let all = cluster.project().histories(stage).await?.into_iter();
            let own = all.filter(|(app, _)| apps.is_none_or(|apps| apps.contains(app)));
            histories.extend(own.map(|(app, history)| (app, self.app.to.is_none().then_some(stage.as_str()), history)));
        }
        if histories.is_empty() {
            return Err(Failure::NotFound(format!(
                "no {}app has a history in the stage {} of {}: check its name, and that the controllers run the domain history",
                if apps.is_some() { "such " } else { "" },
                Vec::from_iter(stages.iter().cloned()).join(" or "),
                cluster.namespace
            )));
        }
        let (mut rows, mut events) = (Vec::new(), Vec::new());
        for (app, stage, history) in &histories {
            let releases = &history.spec.releases;
            let serving = self.at.map(|when| {
                let time = when.instant(now);
                serving_at(releases, time).inspect(|serving| warn_of_gaps(releases, serving, time))
            });
            let is_shown = |release: &Release| {
                release.promoted_at >= self.since.map(|when| Time(when.instant(now)))
                    && serving.is_none_or(|serving| serving.is_some_and(|serving| std::ptr::eq(release, serving)))
            };
            rows.extend(releases.iter().enumerate().filter(|(_, release)| is_shown(release)).map(
                |(index, release)| Row {
                    app: Some(app),
                    stage: *stage,
                    outcome: outcome(releases, index),
                    release,
                    origin: None,
                    secrets: Vec::new(),
                },
            ));
            let subject = stage.map_or_else(|| app.clone(), |stage| format!("{app} in {stage}"));
            events.extend(history.spec.lifts.iter().map(|lift| (lift.time.clone(), format!("{subject}: {lift}"))));
        }
        rows.sort_by(|one, other| other.release.promoted_at.cmp(&one.release.promoted_at));
        self.print(&rows, events, now)
    }

    fn print(&self, rows: &[Row<'_>], mut events: Vec<(Option<Time>, String)>, now: Timestamp) -> Result<(), Failure> {
        match self.output {
            Some(Format::Json) => ObjectFormat::Json.print(&rows),
            Some(Format::Yaml) => ObjectFormat::Yaml.print(&rows),
            Some(Format::Csv) => data(spreadsheet(rows).map_err(Failure::other)?.trim_end()),
            None => {
                let since = self.since.map(|when| Time(when.instant(now)));
                events.retain(|(time, _)| self.at.is_none() && *time >= since);
                events.sort_by(|(one, _), (other, _)| other.cmp(one));
                say_lines(&table(rows, &events))
            }
        }
    }
}

/// Returns the stages that have one of `apps`.
async fn stages_of(cluster: &Cluster, apps: &[String]) -> Result<BTreeSet<String>, Failure> {
    let all = cluster.project().stages().await.map_err(|error| cluster.read_failure(error))?;
    let own = all.into_iter().filter(|(name, stage)| apps.contains(&name.name) && is_of_app(stage));
    Ok(own.map(|(name, _)| name.landscape).collect())
}

/// Warns if a release that the history has missed may have served at `time`, in place of `serving`.
fn warn_of_gaps(releases: &[Release], serving: &Release, time: Timestamp) {
    let later: Vec<_> = releases.iter().take_while(|it| !std::ptr::eq(*it, serving)).collect();
    let doubtful = later.iter().rev().take_while(|it| it.promoted_at <= Some(Time(time))).count() + 1;
    for release in later.iter().rev().take(doubtful).filter(|it| !it.gap.is_empty()) {
        complain(format!("warning: the history has a gap at the later release {}: {}", release.vector, release.gap));
    }
}

fn time(time: Option<&Time>) -> String {
    time.map(|time| time.0.to_string()).unwrap_or_default()
}

fn app_column(rows: &[Row<'_>]) -> &'static [&'static str] {
    if rows.iter().any(|row| row.app.is_some()) { &["app"] } else { &[] }
}

fn stage_column(rows: &[Row<'_>]) -> &'static [&'static str] {
    if rows.iter().any(|row| row.stage.is_some()) { &["stage"] } else { &[] }
}

/// Returns a row for each release, and below it a line for each thing that people have written. The `events`, such as the lift of a
/// policy, stand between them.
fn table(rows: &[Row<'_>], events: &[(Option<Time>, String)]) -> String {
    let mut events = events.iter().peekable();
    let line_of = |(when, text): &(Option<Time>, String)| format!("{}   {}", time(when.as_ref()), OneLine(text));
    let usual = rows.first().and_then(|row| split_vector(&row.release.vector)).map(|(component, _)| component);
    // A release through git is named by its changes.
    let is_through_git =
        rows.iter().any(|row| !row.release.changes.is_empty() || Versions::in_name(&row.release.vector).is_some());
    let cells = |Row { app, stage, outcome, release: it, .. }: &Row<'_>| {
        let own = version(&it.vector, usual).to_owned();
        let names = match Versions::in_name(&it.vector) {
            _ if !is_through_git => vec![own, version(&it.previous, usual).into()],
            _ if !it.changes.is_empty() => vec![it.changes.clone()],
            versions => vec![versions.map_or(own, |versions| versions.to_string())],
        };
        let rest =
            vec![(*outcome).into(), time(it.served_at.as_ref()), it.requested_by.clone(), it.approved_by.join(", ")];
        [
            vec![time(it.promoted_at.as_ref())],
            app.iter().chain(stage).map(|name| (*name).to_owned()).collect(),
            names,
            rest,
        ]
        .concat()
    };
    let names: &[_] = if is_through_git { &["release"] } else { &["version", "before"] };
    let headers =
        [&["promoted"], app_column(rows), stage_column(rows), names, &["outcome", "served", "asked by", "approved by"]]
            .concat();
    let headers: Vec<_> = headers.into_iter().map(str::to_owned).collect();
    let table = columns(&headers, &rows.iter().map(cells).collect::<Vec<_>>());
    let mut lines: Vec<_> = table.lines().take(1).map(str::to_owned).collect();
    for (line, Row { release, origin, .. }) in table.lines().skip(1).zip(rows) {
        lines.extend(std::iter::from_fn(|| events.next_if(|(when, _)| *when > release.promoted_at)).map(line_of));
        lines.push(line.into());
        lines.extend(origin.iter().map(|origin| format!("  {}", OneLine(origin))));
        let (reason, comments) = written(release);
        let notes = [
            (if release.rollback { "rollback" } else { "reason" }, reason.unwrap_or_default()),
            ("failure", &*release.failure),
            ("gap", &*release.gap),
        ];
        lines.extend(
            notes
                .iter()
                .filter(|(_, text)| !text.is_empty())
                .map(|(label, text)| format!("  {label}: {}", OneLine(text))),
        );
        lines.extend(comments.iter().map(|it| format!("  {}", OneLine(it))));
        lines.extend(merge(release).map(|it| format!("  {}", OneLine(&it))));
        lines.extend(release.overrides.iter().map(|it| format!("  {}", OneLine(it))));
        lines.extend(release.changed_by_hand.iter().map(|it| format!("  {}", OneLine(it))));
    }
    lines.extend(events.map(line_of));
    lines.join("\n")
}

/// Describes the pull request of a release, if Konfidence has opened one.
fn merge(release: &Release) -> Option<String> {
    match (&*release.pull_request, &*release.merged_by) {
        ("", _) => None,
        (link, "") => Some(format!("pull request: {link}")),
        (link, account) => Some(format!("pull request: {link}, merged by {account}")),
    }
}

/// Keeps a spreadsheet from taking a text for a formula, also one that splits its lines at semicolons.
fn inert(text: &str) -> String {
    let guard = |part: &str| {
        if part.trim_start_matches([' ', '"']).starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']) {
            format!("'{part}")
        } else {
            part.into()
        }
    };
    OneLine(text).to_string().split(';').map(guard).collect::<Vec<_>>().join(";")
}

fn spreadsheet(rows: &[Row<'_>]) -> csv::Result<String> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    let headers = "promotedAt servedAt failedAt outcome vector previous promotion requestedBy reason approvedBy overrides rollback failure gap";
    // New columns come last, so that a sheet which reads the others by their position keeps working.
    let further = ["commit", "pullRequest", "mergedBy", "comments"];
    let headers = headers.split(' ').chain(app_column(rows).iter().copied()).chain(further);
    writer.write_record(headers.chain(stage_column(rows).iter().copied()))?;
    for Row { app, stage, outcome, release: it, .. } in rows {
        let times = [&it.promoted_at, &it.served_at, &it.failed_at].map(|it| time(it.as_ref()));
        let overrides = it.overrides.iter().map(ToString::to_string).collect::<Vec<_>>().join(" | ");
        let texts = [
            *outcome,
            &it.vector,
            &it.previous,
            &it.promotion,
            &it.requested_by,
            &it.reason,
            &it.approved_by.join(", "),
            &overrides,
            &it.rollback.to_string(),
            &it.failure,
            &it.gap,
        ];
        let comments = it.comments.iter().map(ToString::to_string).collect::<Vec<_>>().join(" | ");
        let further = [&*it.commit, &it.pull_request, &it.merged_by, &comments];
        let texts = texts.into_iter().chain(*app).chain(further).chain(*stage);
        writer.write_record(times.into_iter().chain(texts.map(inert)))?;
    }
    writer.flush()?;
    Ok(String::from_utf8_lossy(writer.get_ref()).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn h8_a_text_is_no_formula_and_stays_in_its_cell() {
        let mut release = Release::default();
        (release.requested_by, release.reason) = ("@anna".into(), " =SUM(A1),\"x\";+1\nnext".into());
        let sheet = spreadsheet(&[Row {
            app: None,
            stage: None,
            outcome: "Served",
            release: &release,
            origin: None,
            secrets: Vec::new(),
        }])
        .expect("a sheet");
        assert_eq!(sheet.lines().nth(1), Some(r#",,,Served,,,,'@anna,"' =SUM(A1),""x"";'+1\nnext",,,false,,,,,,"#));
    }

    #[test]
    fn h10_each_comment_is_shown_once_with_its_author() {
        let below = |is_rollback, comments: [(&str, &str); 2]| {
            let mut release = Release::default();
            (release.rollback, release.requested_by, release.reason) = (is_rollback, "anna".into(), "tested".into());
            release.comments =
                comments.map(|(by, text)| konfidence_types::history::ApprovalComment::new(by, text)).into();
            let rows = [Row {
                app: None,
                stage: None,
                outcome: "Served",
                release: &release,
                origin: None,
                secrets: Vec::new(),
            }];
            table(&rows, &[]).lines().skip(2).map(str::trim).collect::<Vec<_>>().join("|")
        };
        assert_eq!(below(false, [("ben", "tested"), ("carla", "fine")]), "ben commented: tested|carla commented: fine");
        assert_eq!(
            below(false, [("ben", "ok"), ("carla", "ok")]),
            "reason: tested|ben commented: ok|carla commented: ok"
        );
        assert_eq!(below(true, [("anna", "tested"), ("ben", "tested")]), "rollback: tested|ben commented: tested");
    }

    #[test]
    fn v126_the_sheet_and_the_table_name_the_merge() {
        let mut release = Release::default();
        (release.commit, release.merged_by) = ("a1b2".into(), "carla".into());
        release.pull_request = "https://git.example/pulls/7".into();
        release.comments.push(konfidence_types::history::ApprovalComment::new("ben", "tested"));
        let rows = [Row {
            app: Some("cart"),
            stage: None,
            outcome: "Served",
            release: &release,
            origin: None,
            secrets: Vec::new(),
        }];
        let sheet = spreadsheet(&rows).expect("a sheet");
        assert!(sheet.contains(",gap,app,commit,pullRequest,mergedBy,comments\n"), "{sheet}");
        assert!(sheet.ends_with(",cart,a1b2,https://git.example/pulls/7,carla,ben commented: tested\n"), "{sheet}");
        let below = "  ben commented: tested\n  pull request: https://git.example/pulls/7, merged by carla";
        assert!(table(&rows, &[]).ends_with(below));
    }
}
