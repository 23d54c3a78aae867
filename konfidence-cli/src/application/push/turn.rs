//! The wait of a push for its turn, and what it prints meanwhile (D152).

use std::hash::{BuildHasher, RandomState};
use std::ops::Deref;
use std::time::Duration;

use konfidence_sdk::application::services::{Base, Move, Turn};
use konfidence_sdk::application::{Config, RenderedStage};
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::project::pushes::{Follower, Publication, Pushes, PushesError, Snapshot, Standing};
use konfidence_sdk::registry::Reference;
use konfidence_sdk::store::Key;
use konfidence_types::GoDuration;
use konfidence_types::delivery::DeliveredStage;
use konfidence_types::pushes::Origin;
use kube::ResourceExt;

use crate::application::preflight::APPLY_SETUP;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::vector::Reader;
use crate::wait::within;

/// Time between two looks of the next push, and of those behind it.
const PACE: Duration = Duration::from_millis(200);
const PACE_BEHIND: Duration = Duration::from_secs(1);
/// Time between two looks at what holds the latest vector up, which take several requests.
const PACE_OF_CAUSES: Duration = Duration::from_secs(2);
/// How long a push waits for one vector of another, unless `--wait` says so.
const DEFAULT_LIMIT: GoDuration = GoDuration::from_secs(600);

/// The first stage of a project, and the turn of this push there.
pub(super) struct Project<'a> {
    cluster: &'a Cluster,
    pub(super) pushes: Pushes<'a>,
    first: Key<DeliveredStage>,
    turn: Turn,
}

/// What one look at a project has shown.
pub(super) struct Place<'a> {
    pub(super) cluster: &'a Cluster,
    snapshot: Snapshot,
}

impl Deref for Place<'_> {
    type Target = Snapshot;

    fn deref(&self) -> &Snapshot {
        &self.snapshot
    }
}

/// Gives an error of the SDK the remedy of the command.
pub(super) fn failure(cluster: &Cluster, error: PushesError) -> Failure {
    match error {
        PushesError::NoApplication => Failure::NotFound(format!(
            "project {} has no application: check its name, or {APPLY_SETUP} where its files are",
            cluster.namespace
        )),
        PushesError::StageDeleted(_) => Failure::NotFound(format!("{error}: {APPLY_SETUP}")),
        PushesError::Store(error) => cluster.read_failure(error),
        other => other.into(),
    }
}

impl<'a> Project<'a> {
    fn new(cluster: &'a Cluster, pushes: Pushes<'a>, first: Key<DeliveredStage>) -> Self {
        let id = format!("{:016x}", RandomState::new().hash_one(std::process::id()));
        Self { cluster, pushes, first, turn: Turn::new(&id) }
    }

    /// Takes the stage's namespace from the files, because a Landscape that was just applied does not name it yet.
    pub(super) fn of_files(cluster: &'a Cluster, config: &Config) -> Self {
        let (name, stage) = &config.stages[0];
        let pushes = cluster.pushes().to_template(&config.template());
        Self::new(cluster, pushes, Key::new(config.landscape_namespace(name, stage), name))
    }

    /// Asks the others for more patience if the push has a `version`.
    pub(super) fn for_version(self, version: Option<&str>) -> Self {
        Self { turn: if version.is_some() { self.turn.with_version() } else { self.turn }, ..self }
    }

    /// Finds the first stage by the flow from the project's template, or checks that the `named` one takes pushes.
    pub(super) async fn find(cluster: &'a Cluster, named: Option<&str>) -> Result<Self, Failure> {
        let Some(name) = named else {
            let first = cluster.pushes().first_stage().await.map_err(|error| match error {
                PushesError::NoApplication => failure(cluster, error)
                    .within(|why| format!("{why}; name a stage that takes its own pushes with --stage")),
                error => failure(cluster, error),
            })?;
            return Ok(Self::new(cluster, cluster.pushes(), first));
        };
        let project = Self::at(cluster, name).await?;
        let first = project.pushes.first_stage().await.map_err(|error| failure(cluster, error))?;
        if first != project.first {
            let remedy = format!("name that with --stage, or release a correction with --hotfix {name}");
            return Err(Failure::Usage(format!("stage {name} gets what is pushed to {}: {remedy}", first.name())));
        }
        Ok(project)
    }

    /// Looks at the stage `name` in place of the first, as a hotfix does.
    pub(super) async fn at(cluster: &'a Cluster, name: &str) -> Result<Self, Failure> {
        let (pushes, stage) = cluster.pushes().reaching(name).await.map_err(|error| match failure(cluster, error) {
            Failure::Refused(why) => Failure::Refused(format!("{why}; use the login of the job that pushes to {name}")),
            other => other,
        })?;
        Ok(Self::new(cluster, pushes, stage))
    }

    pub(super) async fn look(&self) -> Result<Place<'a>, Failure> {
        let snapshot = self.pushes.look(&self.first).await.map_err(|error| failure(self.cluster, error))?;
        Ok(Place { cluster: self.cluster, snapshot })
    }

    /// Waits until this push may compose. The `limit` counts anew for each vector, so a long queue does not exceed it.
    pub(super) async fn await_turn(
        &mut self,
        mut place: Place<'a>,
        first: &RenderedStage,
        limit: Option<GoDuration>,
    ) -> Result<Place<'a>, Failure> {
        let (cluster, name) = (self.cluster, first.name());
        let failure = loop {
            let latest = place.status.latest_vector.clone();
            match within(cluster, Some(limit.unwrap_or(DEFAULT_LIMIT)), self.outlast(place, first)).await {
                Ok(Ok((next, true))) => return Ok(next),
                Ok(Ok((next, false))) => place = next,
                Ok(Err(failure)) => break failure,
                Err(limit) => {
                    let status = format!("`konfidence status -n {}` shows why", cluster.namespace);
                    break Failure::TimedOut(format!(
                        "{name} has not ended {latest} after {limit}: {status}; nothing was pushed"
                    ));
                }
            }
        };
        self.leave().await;
        Err(failure)
    }

    /// Waits while the latest vector stays the same. Returns the last look, and whether it is the turn of this push.
    async fn outlast(&mut self, mut place: Place<'a>, first: &RenderedStage) -> Result<(Place<'a>, bool), Failure> {
        let latest = place.status.latest_vector.clone();
        let name = first.name();
        let (mut cause, mut waited, mut has_said) = (None, Duration::ZERO, false);
        while place.status.latest_vector == latest {
            let (next, is_free) = self.pushes.take_turn(&mut self.turn, &place, SystemClock.now()).await?;
            let pause = match next {
                Move::Go => return Ok((place, true)),
                Move::Queue(_) => Duration::ZERO,
                Move::Wait(2..) => PACE_BEHIND,
                _ => PACE,
            };
            if !is_free && !std::mem::replace(&mut has_said, true) {
                complain(format!("waiting for its turn: {name} has yet to serve or abort {latest}"));
            }
            // The controllers pass through states that last a moment, so a cause counts when it is seen twice.
            if !is_free && waited >= PACE_OF_CAUSES {
                let before = std::mem::replace(&mut cause, self.hindrance(&latest, first).await);
                if let Some(why) = before.filter(|_| cause.is_some()) {
                    return Err(Failure::Refused(format!(
                        "this push has to follow {latest}, which goes no further in {name}: {why}; push again after that; nothing was pushed"
                    )));
                }
                waited = Duration::ZERO;
            }
            waited += pause;
            tokio::time::sleep(pause).await;
            match self.look().await {
                Ok(next) => place = next,
                Err(Failure::Other(outage)) => complain(format!("still trying: {outage}")),
                Err(failure) => return Err(failure),
            }
        }
        Ok((place, false))
    }

    /// Returns why `vector` goes no further in the first stage without a person, if that is so. Its failure is no such cause.
    async fn hindrance(&self, vector: &str, first: &RenderedStage) -> Option<String> {
        let mut follower = Follower::new(&self.pushes, vector, Vec::new());
        match follower.look(first, true).await {
            Ok(Standing::Rests(why)) => Some(why),
            Ok(Standing::Failed(why)) if follower.failure().is_none() => Some(why),
            _ => None,
        }
    }

    pub(super) async fn leave(&self) {
        self.pushes.leave(&self.turn).await;
    }

    /// Makes the vector of `origin` the latest. Returns whether it was another before, or `None` if another push was first.
    pub(super) async fn publish(&self, place: &Place<'_>, origin: &Origin) -> Result<Option<bool>, Failure> {
        match self.pushes.publish(&self.turn, place, origin).await.map_err(|error| failure(self.cluster, error))? {
            Publication::Overtaken(other) => {
                complain(format!("{other} was published first, so this push begins again"));
                Ok(None)
            }
            publication => Ok(Some(publication == Publication::New)),
        }
    }
}

impl Place<'_> {
    async fn read(&self, reader: &Reader) -> Result<Option<Base>, Failure> {
        let Ok(reference) = self.active.parse::<Reference>() else { return Ok(None) };
        reader.admit(&reference)?;
        Ok(Base::read(&reader.registry, reader, &reference).await?)
    }

    pub(super) async fn base(&self, reader: &Reader) -> Result<Base, Failure> {
        self.read(reader).await?.ok_or_else(|| {
            let (project, stage) = (&self.cluster.namespace, self.stage.name_any());
            let cause = match &*self.active {
                "" => format!("stage {stage} of project {project} serves no vector yet"),
                active => format!("stage {stage} serves {active}, which does not have what an image is pushed into"),
            };
            Failure::Refused(format!(
                "{cause}: run `konfidence push --wait` once where the files are, with this release of the command"
            ))
        })
    }

    /// Returns the base whose images a push of the files has to keep, if there may be any.
    pub(super) async fn base_of_files(&self, reader: &Reader) -> Result<Option<Base>, Failure> {
        match self.origins().of(&self.active) {
            Some(origin) if origin.remembers => self.read(reader).await.map_err(|failure| {
                failure.within(|why| {
                    format!("the images that services have pushed cannot be read, and would be lost: {why}")
                })
            }),
            Some(_) => Ok(None),
            // The template may have been restored without its status. A registry that lacks an old vector holds up no release.
            None => Ok(self.read(reader).await.unwrap_or_default()),
        }
    }
}
