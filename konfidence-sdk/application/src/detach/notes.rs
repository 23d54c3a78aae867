//! When a stage cannot be detached, and what a user has to know before it is.

use konfidence_sdk_core::list;
use konfidence_sdk_core::marks::Abort;
use konfidence_types::delivery::condition_type::{RETURN_INCOMPLETE, RETURNED};
use konfidence_types::deployer::DeployerReason::Returning;
use konfidence_types::{Conditions, Stage};

use super::Installation;
use super::live::value_on_pods;
use crate::object::{ApplicationError, DETACHING, HOOK_DELETION, Kind, Object, STOPPED};

impl Installation {
    /// Checks that the handover may begin. One that has begun may always go on.
    ///
    /// # Errors
    /// If a release or a return is under way, or the objects are not those of this Stage.
    pub fn check(&self) -> Result<(), ApplicationError> {
        let Some(obstacle) = self.obstacle() else { return Ok(()) };
        Err(format!("stage {} cannot be detached: {obstacle}", self.name).into())
    }

    fn obstacle(&self) -> Option<String> {
        let namespace = &self.namespace;
        if let Some(stage) = self.stage.as_ref().filter(|_| self.is_remote) {
            let anchored = self.anchor().and_then(|anchor| anchor.json()["spec"]["uid"].as_str());
            if anchored != stage.metadata.uid.as_deref() {
                return Some(format!(
                    "no agent in that cluster runs it in {namespace}; name the context of its cluster"
                ));
            }
        }
        let Some(application) = self.application() else {
            return self.stage.as_ref().map(|_| {
                format!("no pushed application is installed in {namespace}, so there is nothing to hand over")
            });
        };
        if application.annotation(DETACHING).is_some() {
            return None;
        }
        let is_taken = |wanted: &&Object| {
            self.counterpart(wanted).is_some_and(|live| !live.is_among(&self.own().collect::<Vec<_>>()))
        };
        if let Some(taken) = [self.workloads_in_place(), self.own_routes()].concat().iter().find(is_taken) {
            return Some(format!(
                "a neighbour has the name of its {}; release it under another name first",
                taken.title()
            ));
        }
        if let Some(movement) = self.stage.as_ref().and_then(|stage| self.movement(stage)) {
            return Some(movement);
        }
        match self.selected_copies().len() {
            0 => None,
            1 if self.source().is_some() => None,
            1 => Some("Flux's objects of the copy that serves are missing; release a vector first".into()),
            _ => Some("its Services lead to several vectors; wait until the release has ended".into()),
        }
    }

    /// Describes the release or the return that is under way, with the remedy.
    fn movement(&self, stage: &Stage) -> Option<String> {
        let wanted = &stage.spec.vector;
        if !wanted.is_empty() && self.active_vector() != Some(wanted) && Abort::of(stage, wanted).is_none() {
            return Some(format!("{wanted} is being released; wait for that, or end it with `konfidence abort`"));
        }
        let is_returning = stage.condition(RETURNED).is_some_and(|returned| returned.reason == Returning.as_str());
        is_returning.then(|| "it is returning to its active vector; wait for that".into())
    }

    /// Returns a sentence about each consequence that a user should know before the first write.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = vec![self.note_on_stores()];
        notes.extend(self.notes_on_route());
        let tool = self.heir().command();
        for job in self.pinned_jobs() {
            notes.push(format!("{} is deleted, because its image is pinned, so {tool} runs it again", job.title()));
        }
        for object in self.own() {
            notes.extend(self.note_on(object));
        }
        let incomplete = self.stage.as_ref().and_then(|stage| stage.condition(RETURN_INCOMPLETE));
        notes.extend(incomplete.map(|incomplete| format!("the files have to suit what runs: {}", incomplete.message)));
        notes
    }

    fn note_on_stores(&self) -> String {
        let stores = self.own().filter(|object| object.is_store() && self.is_current(object));
        let restarting = stores
            .filter(|store| self.is_pinned(store) || self.is_kept_as_it_runs(store) || value_on_pods(store).is_some());
        let titles: Vec<_> = restarting.map(Object::title).collect();
        let tool = self.heir().command();
        if titles.is_empty() {
            return format!("no stateful workload has a pinned image, so none restarts for that at the next {tool}");
        }
        format!(
            "the next {tool} restarts {}, which then runs the image that the files name; to avoid that, write its present \
             image into the files",
            list(&titles, ", ")
        )
    }

    fn notes_on_route(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if self.route().is_none() {
            return notes;
        }
        for name in &self.layout.replaced_routes {
            notes.push(format!("the application's own HTTPRoute {name} takes the place of the stage's route"));
        }
        if let Some(successor) = self.successor_of_route() {
            let advice = self.separate_landscape().map_or("add that to the files".into(), |landscape| {
                format!("it is in {landscape}, so keep that namespace until the files have a route of their own")
            });
            notes.push(format!(
                "the stage's route is the only way in through its Gateway to {}, so {} takes its place; {advice}",
                list(&self.hosts_without_own_route(), ", "),
                successor.title()
            ));
        }
        notes
    }

    fn note_on(&self, object: &Object) -> Option<String> {
        let title = object.title();
        if object.annotation(STOPPED).is_some() {
            return Some(format!("{title} was stopped for its successor, and stays at zero replicas"));
        }
        if object.hook().is_some() {
            let was_protected = object.is(Kind::Claim) && object.annotation(HOOK_DELETION) == Some("never");
            return was_protected.then(|| {
                format!(
                    "{title} is a hook, which plain Helm deletes before it runs it again; make it an ordinary object"
                )
            });
        }
        (!self.is_current(object)).then(|| format!("{title} is no longer in the files, and stays until you delete it"))
    }
}
