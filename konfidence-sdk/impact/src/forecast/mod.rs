//! The impact of a deployment that a team makes with its own tools, without an installation of Konfidence.
//!
//! ```text
//!   CommandLine ─► the caller runs its dry runs ─► Proposal ─┬─► on_cluster: reads and dry runs ─┬─► Forecast ─► Report
//!   files ───────► read_objects ─────────────────► Proposal ─┴─► after: other files ─────────────┘
//! ```
//!
//! The caller runs the programs, reads the files and sends the requests. No finding and no error quotes a value of the command
//! line or of an object. The rules are in `docs/spec/impact-anywhere.md`.

mod doubts;
mod folders;
mod places;
mod report;

use std::collections::{BTreeMap, BTreeSet};

pub use self::doubts::ImageAnswer;
pub use self::report::{Broken, Forecast, Located, Report, Subject};
pub use crate::appliers::Applier;
use crate::appliers::Role;
use crate::judge;
use crate::object::{Object, Type, is_title};
use crate::predict::{self, Fate, Prediction};
pub use crate::read::error::ForecastError;
#[doc(hidden)]
pub use crate::read::input::read_objects_for;
pub use crate::read::input::{has_objects, read_objects};
pub use crate::read::line::{CommandLine, Connection, Program};
pub use crate::read::port::{Request, Response, Server};
pub use crate::read::proposal::Proposal;
use crate::read::{self, named};
use crate::rules::Rule;

/// What the command needs for a whole repository. It is not promised to other programs.
pub mod internal {
    pub use super::folders::{Folder, add_folder, follow_moves};
    pub use super::places::{Input, locate};
    pub use crate::read::input::{Flaw, read_leniently};
}

impl Proposal {
    /// Compares it with the objects that were applied `before`. Both may have many applications and namespaces.
    pub fn after(mut self, before: Vec<Object>) -> Forecast {
        let variants = read::files::read(&mut self, before);
        let predictions: Vec<_> = variants.into_iter().map(|sides| Prediction::of(&self, sides)).collect();
        let mut forecast = self.judged(&predictions, None);
        forecast.guess();
        forecast
    }

    /// Compares it with the live objects, and sends each of its applier's requests as a dry run.
    ///
    /// # Errors
    /// If the server does not answer, or does not accept the credentials.
    pub async fn on_cluster(mut self, server: &dyn Server) -> Result<Forecast, ForecastError> {
        let prediction = predict::on_cluster(&mut self, server).await?;
        let mut forecast = self.judged(&[prediction], Some(server.url()));
        forecast.look_up(server).await?;
        forecast.guess();
        Ok(forecast)
    }

    fn judged(&self, predictions: &[Prediction], cluster: Option<String>) -> Forecast {
        let mut forecast = Forecast::new(self, cluster);

        let mut unchanged = Vec::new();
        for prediction in predictions {
            forecast.doubtful.extend(judge::deployment::find(
                self,
                prediction,
                forecast.cluster.is_none(),
                &mut forecast.without_schema,
            ));
            forecast.raw_errors.extend_from_slice(&prediction.notes.raw_errors);
            forecast.unseen.extend_from_slice(&prediction.notes.unseen);
            for (id, change) in &prediction.changes {
                let subject = || Subject {
                    folder: None,
                    namespace: id.namespace.clone(),
                    object: id.key().to_string(),
                    changes: Vec::new(),
                };
                match change.fate {
                    Fate::Pruned | Fate::Renewed { stays: false } => forecast.deleted.push(subject()),
                    _ if matches!(change.role, Role::Hook(_)) => forecast.hooks.push(subject()),
                    Fate::Created if !change.entry.is_unread => forecast.created.push(subject()),
                    Fate::Created | Fate::Changed | Fate::Forced(_) => {
                        let changes = change
                            .before()
                            .zip(change.after())
                            .map(|(before, after)| judge::describe(before, after, change.entry.applied.as_deref()));
                        forecast.changed.push(Subject { changes: changes.unwrap_or_default(), ..subject() });
                    }
                    Fate::Unchanged => unchanged.push((id, change.written().map(|object| &object.origin))),
                    Fate::Left
                        if change.entry.wanted.is_none()
                            && change.before().is_some_and(|left| left.hook().is_none()) =>
                    {
                        forecast.left.push(subject());
                    }
                    _ => {}
                }
            }
        }
        // Each variant has the objects that all share.
        for subjects in [
            &mut forecast.created,
            &mut forecast.changed,
            &mut forecast.deleted,
            &mut forecast.left,
            &mut forecast.hooks,
        ] {
            subjects.sort();
            subjects.dedup();
        }
        unchanged.sort();
        unchanged.dedup();
        forecast.unchanged = unchanged.len();
        forecast.unseen.extend(unrendered(predictions));
        forecast.unseen.extend(forecast.unvalidated());
        forecast
    }
}

/// Names the changed objects whose meaning is not in them, and those with a waiver that has no effect.
fn unrendered(predictions: &[Prediction]) -> Vec<String> {
    let mut ids = BTreeMap::<_, BTreeSet<_>>::new();
    for (id, change) in predictions.iter().flat_map(|prediction| &prediction.changes) {
        let Some(object) = change.written() else { continue };
        if object.waivers().any(|(name, title)| Rule::named(name).is_none() || !is_title(&title)) {
            ids.entry("a waiver that is not RULE, or RULE for KIND NAME, in").or_default().insert(id);
        }
        let what = match object.type_() {
            _ if change.fate == Fate::Unchanged => continue,
            type_ if type_.installs() || type_ == Type::OCI_REPOSITORY => {
                "the objects that Flux or Argo CD renders from"
            }
            _ if object.is_encrypted() => "the encrypted values of",
            _ => continue,
        };
        ids.entry(what).or_default().insert(id);
    }
    ids.into_iter().map(|(what, ids)| format!("{what} {}", named(ids))).collect()
}
