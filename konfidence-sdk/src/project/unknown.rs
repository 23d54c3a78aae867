//! The refusal of a misspelt project, stage or app, which names those that exist.

use konfidence_sdk_core::first_of;
use konfidence_sdk_core::release::stages::namespace_of;
use konfidence_types::{Landscape, Stage};
use kube::ResourceExt;

use super::{Place, Project, ProjectError, ReleaseStore, Request};
use crate::kernel::{Classified, Reader, RefusalClass};
use crate::store::{Key, Namespace, ObjectStore, Query, StoreError};

/// Maximum number of names that a refusal offers.
const MAX_OFFERED: usize = 20;

/// Says that `owner` has no `noun` named `name`, and offers the `known` ones.
pub(super) fn lacks(owner: &str, noun: &str, name: &str, known: &[String]) -> String {
    let remedy = match known {
        [] => format!("it has none, so check the name of {owner}"),
        known => format!("name one of {}", first_of(known.iter(), MAX_OFFERED, ", ")),
    };
    format!("{owner} has no {noun} named {name}: {remedy}")
}

/// A Landscape, or a Stage in it, as the user has named it.
#[derive(Clone, Copy)]
pub(super) struct Sought<'a> {
    pub(super) project: &'a str,
    pub(super) landscape: &'a str,
    pub(super) name: Option<&'a str>,
}

impl<'a> Sought<'a> {
    pub(super) fn at(project: &'a str, place: Place<'a>) -> Self {
        Self { project, landscape: place.landscape, name: Some(place.name) }
    }

    /// Describes the first of the names that does not exist, if there is one.
    async fn absence<S>(self, store: &S) -> Result<Option<String>, StoreError>
    where
        S: ObjectStore<Landscape> + ObjectStore<Namespace> + ObjectStore<Stage> + ?Sized,
    {
        let Self { project, landscape, name } = self;
        let Some(namespace) = namespace_of(&Reader::cached(store), project, landscape).await? else {
            let all = store.list(&Query::<Landscape>::within(project)).await?.items;
            let known: Vec<_> = all.iter().map(|it| it.name_any()).collect();
            let is_absent = known.iter().all(|it| it != landscape);
            return Ok(is_absent.then(|| lacks(&format!("project {project}"), "stage or Landscape", landscape, &known)));
        };
        let Some(name) = name else { return Ok(None) };
        if store.get(&Key::<Stage>::new(&namespace, name)).await?.is_some() {
            return Ok(None);
        }
        let all = store.list(&Query::<Stage>::within(&namespace)).await?.items;
        let known: Vec<_> = all.iter().map(|it| it.name_any()).collect();
        Ok(Some(lacks(&format!("{landscape} of project {project}"), "app or Stage", name, &known)))
    }

    /// Returns the message for a place that an operation has not found.
    pub(super) async fn message<S>(self, store: &S) -> String
    where
        S: ObjectStore<Landscape> + ObjectStore<Namespace> + ObjectStore<Stage> + ?Sized,
    {
        self.absence(store).await.ok().flatten().unwrap_or_else(|| {
            format!(
                "{} of project {project} is not set up for this operation, or you lack the RBAC permission to read it: \
                 see `konfidence status -n {project}`",
                self.place(),
                project = self.project
            )
        })
    }

    pub(super) async fn unknown_landscape<S>(self, store: &S) -> ProjectError
    where
        S: ObjectStore<Landscape> + ObjectStore<Namespace> + ObjectStore<Stage> + ?Sized,
    {
        let message = Self { name: None, ..self }.message(store).await;
        ProjectError::UnknownLandscape { landscape: Key::new(self.project, self.landscape), message }
    }

    #[cfg(all(feature = "git", feature = "policy"))]
    pub(super) async fn unknown_app(self, store: &dyn ReleaseStore) -> ProjectError {
        let message = self.message(store).await;
        ProjectError::UnknownApp { app: self.name.unwrap_or_default().into(), stage: self.landscape.into(), message }
    }

    pub(super) fn unknown_stage(self, message: String, class: RefusalClass, code: &'static str) -> ProjectError {
        ProjectError::UnknownStage { project: self.project.into(), stage: self.place(), message, class, code }
    }

    /// Replaces a rule's refusal if its real cause is that the place does not exist.
    async fn explain(self, store: &dyn ReleaseStore, error: ProjectError) -> ProjectError {
        if matches!(error.class(), RefusalClass::NotFound | RefusalClass::Refused)
            && !matches!(error, ProjectError::Store(_))
            && let Ok(Some(message)) = self.absence(store).await
        {
            return self.unknown_stage(message, error.class(), error.code());
        }
        error
    }

    fn place(self) -> String {
        self.name.map_or_else(|| self.landscape.into(), |name| format!("{}/{name}", self.landscape))
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Runs a read of `place`. The names are only looked up if it fails, so it needs no further permission.
    pub(super) async fn read_at<T>(
        &self,
        place: Place<'_>,
        read: impl Future<Output = Result<T, ProjectError>>,
    ) -> Result<T, ProjectError> {
        let error = match read.await {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        Err(Box::pin(Sought::at(&self.name, place).explain(&self.store, error)).await)
    }

    /// Runs an operation on a Stage, or without `name` on a Landscape, unless `request` names no user.
    pub(super) async fn act_at<T>(
        &self,
        (landscape, name): (&str, Option<&str>),
        request: &Request,
        operation: impl Future<Output = Result<T, ProjectError>>,
    ) -> Result<T, ProjectError> {
        let sought = Sought { project: &self.name, landscape, name };
        request.require_user(&sought.place())?;
        let error = match operation.await {
            Err(error) if !request.is_prediction => error,
            result => return result,
        };
        Err(Box::pin(sought.explain(&self.store, error)).await)
    }
}
