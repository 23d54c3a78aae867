//! Whether an app's stages share their builds, so that there is something to promote (V66).

use std::collections::BTreeSet;

use super::history::{History, Timeline, is_floating};
use super::stages::{MIN_CHANGES, Timelines, Votes, rank};
use crate::fields;
use crate::setup::apps::{AppStage, Expansion};

/// What the files and the history say about the apps of a proposal.
#[derive(Default)]
pub(crate) struct Verdict {
    /// The apps that have nothing to promote.
    pub(crate) left_out: BTreeSet<String>,
    /// How often a stage of another app got a version that its source has had.
    pub(crate) promotions: usize,
    pub(crate) warnings: Vec<String>,
}

/// One component in one stage.
struct Build<'a> {
    stage: &'a str,
    image: Option<&'a str>,
    version: String,
    timeline: &'a Timeline,
}

/// What speaks against copying a version from one stage to the next.
enum Objection {
    /// The files show that each stage has builds of its own.
    OwnBuilds(String),
    /// Only the history suggests that.
    OwnVersions(String),
    Doubt(String),
}

impl<'a> Build<'a> {
    fn new(stage: &'a AppStage<'_>, component: &str, timelines: &'a Timelines) -> Self {
        let mut fields = stage.target.fields.iter().filter(|field| field.component == component);
        Self {
            stage: &stage.environment.name,
            image: fields.find_map(|field| field.image.as_deref()),
            version: stage.versions.get(component).map(ToString::to_string).unwrap_or_default(),
            timeline: &timelines[&stage.environment.name],
        }
    }

    fn tag_names_stage(&self) -> bool {
        let stage = rank(self.stage);
        crate::glob::has_word(&self.version, self.stage) || (stage.is_some() && rank(&self.version) == stage)
    }

    fn objection_to(&self, source: &Self) -> Option<Objection> {
        if is_floating(&self.version) && self.version == source.version {
            return None;
        }
        let stage = self.stage;
        let earlier = source.stage;
        let changes = self.timeline.arrivals().count();
        let shared = self.timeline.shared_with(source.timeline);
        let have_met = self.timeline.versions().any(|version| source.timeline.has(version));
        let images = self.image.zip(source.image).filter(|(own, other)| own != other);
        if let Some((own, other)) = images {
            // Two counters pass the same numbers, so those prove nothing.
            let is_counter = self.version.parse::<u16>().is_ok();
            let is_mirror = own.split_once('/').is_some_and(|(_, name)| other.ends_with(&format!("/{name}")));
            if !is_mirror && (is_counter || !have_met) {
                return Some(Objection::OwnBuilds(format!(
                    "the stages {earlier} and {stage} use different images, {other} and {own}"
                )));
            }
        }
        if self.tag_names_stage() && source.tag_names_stage() && shared == 0 && self.version != source.version {
            let why = format!(
                "each stage uses image tags that contain its own name, such as {} and {}",
                source.version, self.version
            );
            return Some(Objection::OwnBuilds(why));
        }
        if changes >= MIN_CHANGES && 3 * shared < changes {
            let why = format!(
                "of the last {changes} versions in the stage {stage}, {shared} also appeared in \
                 its source {earlier}; if {stage} follows another stage, name that with --from"
            );
            return Some(Objection::OwnVersions(why));
        }
        if (is_floating(&source.version) || (source.tag_names_stage() && !have_met)) && self.version != source.version {
            return Some(Objection::Doubt(format!(
                "Konfidence would promote the tag {} from {earlier} to {stage}, although it looks like a floating tag \
                 (such as `latest`) or like a tag that is meant only for {earlier}",
                source.version
            )));
        }
        images.map(|(own, other)| {
            Objection::Doubt(format!(
                "the stage {stage} uses the image {own}, but its source {earlier} uses {other}, so a promoted tag may \
                 not exist for {own}"
            ))
        })
    }
}

fn timelines(stages: &[AppStage<'_>], component: &str, history: &History) -> Timelines {
    let mut timelines = Timelines::new();
    for stage in stages {
        let timeline = timelines.entry(stage.environment.name.clone()).or_default();
        for field in stage.target.fields.iter().filter(|field| field.component == component) {
            let value = &stage.values[&fields::key(field)];
            timeline.add_present(value);
            timeline.add_edits(history.of_field(field, value));
        }
    }
    timelines
}

/// Returns each later stage of an app with its source. Across a gap, that is the nearest earlier stage.
pub(super) fn flows<'a>(stages: &'a [AppStage<'a>]) -> impl Iterator<Item = [&'a AppStage<'a>; 2]> {
    stages.windows(2).map(|pair| {
        let name = pair[1].environment.target.flow.as_ref().and_then(|flow| flow.source.as_ref());
        [&pair[1], stages.iter().find(|stage| Some(&stage.environment.name) == name).unwrap_or(&pair[0])]
    })
}

impl Verdict {
    pub(crate) fn of(expansion: &Expansion<'_>, history: &History) -> Self {
        let mut verdict = Self::default();
        let mut all = Vec::new();
        for stages in expansion.stages.chunk_by(|one, other| one.app == other.app).filter(|stages| stages.len() > 1) {
            let mut components: Vec<_> =
                stages[0].versions.keys().map(|name| timelines(stages, name, history)).collect();
            let app = &stages[0].app;
            if let Err(why) = verdict.add_app(stages, &components) {
                verdict.warnings.push(format!(
                    "the app {app} is left out, because it has no version that could be promoted \
                     between its stages: {why}"
                ));
                verdict.left_out.insert(app.clone());
            } else {
                // Components that share their versions are one piece of evidence.
                components.dedup();
                all.extend(components);
            }
        }
        if verdict.promotions > 0 {
            verdict.check_order(expansion, &Votes(all.iter().collect()));
        } else if !all.is_empty() {
            let remedy = "check the order of the stages, and that they do not each build their own images";
            verdict.warnings.push(format!(
                "the git history shows no version that moved from one of these stages to the next; {remedy}"
            ));
        }
        verdict
    }

    fn check_order(&mut self, expansion: &Expansion<'_>, votes: &Votes<'_>) {
        let mut guessed = Vec::new();
        for stage in &expansion.apps.environments {
            let Some(source) = stage.target.flow.as_ref().and_then(|flow| flow.source.as_ref()) else { continue };
            if !votes.supports(&stage.name, source) {
                guessed.push(format!("{} follows {source}", stage.name));
            }
        }
        if !guessed.is_empty() {
            let flows = guessed.join(", or that ");
            self.warnings.push(format!(
                "neither the stage names nor the git history confirm that {flows}; \
                 check the order in --stages, or set a stage's source with --from"
            ));
        }
    }

    /// Counts an app's promotions and notes the doubts about it, or returns why it has nothing to promote.
    fn add_app(&mut self, stages: &[AppStage<'_>], components: &[Timelines]) -> Result<(), String> {
        let tags: BTreeSet<_> =
            stages.iter().flat_map(|stage| stage.versions.values()).map(ToString::to_string).collect();
        if tags.iter().all(|tag| is_floating(tag)) {
            return Err(format!(
                "all stages of the app use a floating tag (`{}`), so each new build reaches all of them without \
                 passing a gate; give each build a tag of its own, or pin its digest",
                Vec::from_iter(tags).join("` or `")
            ));
        }
        let mut promotions = 0;
        let mut objections = Vec::new();
        for (component, timelines) in stages[0].versions.keys().zip(components) {
            let mut own = Vec::new();
            let mut promoted = 0;
            for flow in flows(stages) {
                let [target, source] = flow.map(|stage| Build::new(stage, component, timelines));
                let objection = target.objection_to(&source);
                if matches!(objection, None | Some(Objection::Doubt(_))) {
                    promoted += target.timeline.promotions_from(source.timeline);
                }
                own.push(objection);
            }
            // The components move together, so one that cannot move rules the app out.
            if own.iter().all(|objection| matches!(objection, Some(Objection::OwnBuilds(_))))
                && let Some(Some(Objection::OwnBuilds(why))) = own.pop()
            {
                return Err(why);
            }
            promotions = promoted.max(promotions);
            objections.extend(own.into_iter().flatten());
        }
        let mut doubts = BTreeSet::new();
        for objection in objections {
            match objection {
                Objection::OwnBuilds(why) | Objection::OwnVersions(why) if promotions == 0 => return Err(why),
                Objection::OwnBuilds(why) | Objection::Doubt(why) => _ = doubts.insert(why),
                // The replay says whether that is still so.
                Objection::OwnVersions(_) => {}
            }
        }
        if !doubts.is_empty() {
            let doubts = konfidence_sdk_base::first_of(doubts, 2, "; ");
            self.warnings.push(format!(
                "check that all stages of the app {} run the same builds, because a promotion only copies \
                 the version: {doubts}",
                stages[0].app
            ));
        }
        self.promotions += promotions;
        Ok(())
    }
}
