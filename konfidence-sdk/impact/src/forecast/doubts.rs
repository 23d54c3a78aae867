//! The findings that depend on something outside of the files: an object of the cluster, or an image in a registry (F26, F30).

use std::collections::{BTreeMap, BTreeSet};

use kube::core::{ApiResource, GroupVersionKind};

use super::{Forecast, ForecastError, Located, Request, Server};
use crate::object::Id;
use crate::object::json::text;
use crate::read::named;
use crate::read::port::{collection, escaped, send};
use crate::rules::Doubt;

/// What a registry says about an image.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ImageAnswer {
    /// It has the image.
    Exists,
    /// It has answered 404.
    Missing,
    /// It has not said, for this reason. A 401 or a 403 may hide either.
    Unknown(String),
}

impl Forecast {
    /// Returns the new images that [`Proposal::check_images`](super::Proposal::check_images) has asked for.
    pub fn new_images(&self) -> BTreeSet<String> {
        let doubts = self.doubtful.iter().filter_map(|finding| finding.doubt.as_deref());
        doubts.filter_map(|doubt| if let Doubt::Image(image) = doubt { Some(image.clone()) } else { None }).collect()
    }

    /// Adds what its registry says about one of the [new images](Self::new_images).
    pub fn answer(&mut self, image: &str, answer: &ImageAnswer) {
        self.resolve(|doubt| {
            matches!(doubt, Doubt::Image(own) if own == image).then_some(*answer == ImageAnswer::Missing)
        });
        if let ImageAnswer::Unknown(why) = answer {
            self.unseen.push(format!("whether the image {image} exists: {why}"));
        }
    }

    /// Asks the cluster for the objects that new references name.
    pub(super) async fn look_up(&mut self, server: &dyn Server) -> Result<(), ForecastError> {
        let mut answers = BTreeMap::new();
        for finding in &self.doubtful {
            if let Some(Doubt::Object { id, .. }) = finding.doubt.as_deref()
                && !answers.contains_key(id)
            {
                answers.insert(id.clone(), is_missing(server, id).await?);
            }
        }
        self.resolve(|doubt| if let Doubt::Object { id, .. } = doubt { answers[id] } else { None });
        Ok(())
    }

    /// Keeps the references that are probably wrong, and says that the others were not seen.
    pub(super) fn guess(&mut self) {
        let is_unlikely = |doubt: &Doubt| matches!(doubt, Doubt::Object { is_likely: false, .. });
        let ids: BTreeSet<_> = self
            .doubtful
            .iter()
            .filter(|finding| finding.doubt.as_deref().is_some_and(is_unlikely))
            .map(|finding| &finding.id)
            .collect();
        self.unseen.extend(
            (!ids.is_empty()).then(|| format!("objects outside of the files that are newly named by {}", named(ids))),
        );
        self.resolve(|doubt| if let Doubt::Object { is_likely, .. } = doubt { Some(*is_likely) } else { None });
    }

    /// `holds` says whether a finding with this doubt is true, if that is known.
    fn resolve(&mut self, holds: impl Fn(&Doubt) -> Option<bool>) {
        for finding in std::mem::take(&mut self.doubtful) {
            match finding.doubt.as_deref().map_or(Some(true), &holds) {
                Some(true) => {
                    self.findings.push(Located { folder: None, namespace: finding.id.namespace.clone(), finding });
                }
                Some(false) => {}
                None => self.doubtful.push(finding),
            }
        }
        self.findings.sort_by(|one, other| {
            (&one.namespace, one.finding.is_waived, &one.finding).cmp(&(
                &other.namespace,
                other.finding.is_waived,
                &other.finding,
            ))
        });
        self.findings.dedup();
    }
}

/// Returns `None` if the server does not say.
async fn is_missing(server: &dyn Server, id: &Id) -> Result<Option<bool>, ForecastError> {
    let version =
        match id.group.as_str() {
            "" => "v1".to_owned(),
            group => {
                text(
                    &send(server, &Request::read(format!("/apis/{}", escaped(group)))).await?.body["preferredVersion"]
                        ["groupVersion"],
                )
                .to_owned()
            }
        };
    if version.is_empty() {
        return Ok(None);
    }
    let plural = ApiResource::from_gvk(&GroupVersionKind::gvk(&id.group, "", &id.kind)).plural;
    let places: Vec<_> = if id.kind == "Middleware" && id.namespace.is_empty() {
        id.name.match_indices('-').map(|(at, _)| (&id.name[..at], &id.name[at + 1..])).collect()
    } else {
        vec![(&*id.namespace, &*id.name)]
    };
    let mut is_missing = Some(true);
    for (namespace, name) in places {
        let reply =
            send(server, &Request::read(format!("{}/{}", collection(&version, namespace, &plural), escaped(name))))
                .await?;
        if reply.is_success() {
            return Ok(Some(false));
        }
        // A 404 without the name is about the kind, which another version may have.
        is_missing = is_missing.filter(|_| reply.code == 404 && reply.body["details"]["name"] == name);
    }
    Ok(is_missing)
}
