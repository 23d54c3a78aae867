//! The record of a landscape's application, in a ConfigMap where tenants cannot write (D31).
//!
//! | modules | hold |
//! |---|---|
//! | `migrate` | the reading of a record that an earlier release has written |
//! | `attempt` `returning` `installation` `copy` `drift` | the state of a release and of a return; what Flux is to apply in place, and side by side; what people have changed |
//! | `release` | one vector |
//! | `contents` | what is remembered of its objects |

mod attempt;
mod contents;
mod copy;
mod drift;
mod installation;
mod migrate;
mod release;
mod returning;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::store::Key;
use konfidence_types::Stage;
use konfidence_types::delivery::label::STAGE_NAME;
use konfidence_types::deployer::APPLICATION_MANAGER;
use konfidence_types::label::MANAGED_BY;
use kube::core::{ObjectMeta, ResourceExt};
use serde::{Deserialize, Serialize};

pub(super) use self::attempt::{Ahead, Attempt, Course, EarlyObjects, Phase};
pub(super) use self::contents::{ACCOUNT_FIELDS, Contents, pointer_of_pods};
pub(super) use self::copy::{APPLIED_REPLICAS, RESTARTED_AT, RunningCopy, id_of_copy, name_of_copy};
pub(super) use self::drift::{Drift, Shape};
pub(super) use self::installation::{Adjustments, IN_PLACE, Installed, KeptField, Precautions, Supervision, Way};
pub(super) use self::release::Release;
pub(super) use self::returning::Return;
use super::live::ObjectName;
use crate::format::Pin;

const DATA_KEY: &str = "record.json";
const SUFFIX: &str = ".application";
/// Maximum number of vectors whose migrations are remembered.
const MAX_REMEMBERED: usize = 100;
/// Maximum size of the previous release as JSON, in bytes. The ConfigMap has to hold three others too.
const MAX_PREVIOUS_BYTES: usize = 128 << 10;

/// A field that this release does not know makes the record unreadable, and the Stage then stays as it is.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(super) struct Record {
    /// The one Stage of the landscape.
    pub(super) stage: String,
    /// The other namespace in which the application runs, once the account has proved its right there (D204).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) shared_namespace: Option<String>,
    /// Whether that Stage is gone, and has been told what stays.
    pub(super) is_left: bool,
    /// What the other fields name, by vector id.
    pub(super) releases: BTreeMap<String, Release>,
    /// The vector that the application returns to.
    pub(super) active: Option<String>,
    pub(super) installed: Option<Installed>,
    pub(super) attempt: Option<Attempt>,
    /// Number of attempts so far.
    pub(super) attempts: u32,
    pub(super) returning: Option<Return>,
    /// The vector that may answer in place of the active one.
    pub(super) displaced_by: Option<String>,
    /// The id and the attempt of the aborted vector whose Jobs for a failure run, until the next attempt.
    pub(super) aborted: Option<(String, u32)>,
    /// The copies that run, by their id.
    pub(super) copies: BTreeMap<String, RunningCopy>,
    /// The ids of the copies that are to be deleted. Absence from a record, which may have been lost, deletes none.
    pub(super) retired: BTreeSet<String>,
    pub(super) cleanup: Cleanup,
    /// What each vector has done here, newest first.
    pub(super) done: Vec<Achieved>,
    /// The hash of each migration, by its name, if it was the last of that name to start here and has succeeded.
    pub(super) migrated: BTreeMap<String, String>,
    pub(super) unfinished: Option<Unfinished>,
    /// The pins that are left out, because a store ran these images when it was adopted (D24).
    pub(super) adopted: Vec<Pin>,
    pub(super) impact: Option<NotedImpact>,
    /// Whether the last inspection was not allowed to read the live objects.
    pub(super) lacks_grant: bool,
    /// The vector that was active before. Flux keeps its sources, so that a rollback to it needs no registry (D281).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) previous: Option<Release>,
    #[serde(skip_serializing_if = "Drift::is_empty")]
    pub(super) drift: Drift,
    /// The id of the vector whose last attempt has failed in a hook or a migration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) failed_hook: Option<String>,
    /// The values of the Stage's annotations `drift-correction` and `rerun` that have been acted on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) resumed: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) rerun: Option<String>,
}

/// The objects that the installed vector lacks.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(super) struct Cleanup {
    /// Whether live objects may need a change. Otherwise none is read.
    pub(super) is_pending: bool,
    /// Those that may still exist, and are to be deleted or stopped.
    pub(super) dropped: BTreeSet<ObjectName>,
    /// Those that may have our mark against deletion. Each is entered here before it is marked.
    pub(super) spared: BTreeSet<ObjectName>,
    /// Those that stay, because they may hold data or could not be deleted.
    pub(super) kept: BTreeSet<ObjectName>,
}

/// A migration whose attempt has ended before it.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(deny_unknown_fields)]
pub(super) struct Unfinished {
    pub(super) job: String,
    pub(super) vector: String,
    /// Among the migrations of that vector.
    pub(super) index: usize,
    pub(super) since: Timestamp,
    pub(super) deadline: Timestamp,
}

/// The findings about the vector with this id, until another is inspected or it is active.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct NotedImpact {
    pub(super) id: String,
    pub(super) is_stopped: bool,
    pub(super) message: String,
}

/// What one vector has done in this landscape, and must not do again.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Achieved {
    pub(super) vector: String,
    /// Number of its migrations that have succeeded.
    pub(super) migrations: usize,
    /// Whether its update has succeeded.
    pub(super) has_run: bool,
}

impl Record {
    /// Returns where the record of the landscape in `namespace` is.
    pub(super) fn key(own_namespace: &str, namespace: &str) -> Key<ConfigMap> {
        Key::new(own_namespace, format!("{namespace}{SUFFIX}"))
    }

    /// Returns the Stage whose record `map` is, if it is one.
    pub(super) fn stage_of(map: &ConfigMap) -> Option<Key<Stage>> {
        map.labels().get(MANAGED_BY).filter(|manager| *manager == APPLICATION_MANAGER)?;
        Some(Key::new(map.metadata.name.as_deref()?.strip_suffix(SUFFIX)?, map.labels().get(STAGE_NAME)?))
    }

    pub(super) fn parse(map: &ConfigMap) -> Option<Self> {
        let stored = serde_json::from_str(map.data.as_ref()?.get(DATA_KEY)?).ok()?;
        let record = Self::deserialize(migrate::to_present_format(stored)?).ok()?;
        record.named().iter().all(|id| record.releases.contains_key(id)).then_some(record)
    }

    /// Returns the labels of the record and of its objects of Flux.
    pub(super) fn labels(&self) -> BTreeMap<String, String> {
        [(MANAGED_BY.into(), APPLICATION_MANAGER.into()), (STAGE_NAME.into(), self.stage.clone())].into()
    }

    pub(super) fn to_config_map(&self, key: &Key<ConfigMap>) -> ConfigMap {
        let metadata = ObjectMeta {
            namespace: Some(key.namespace().to_owned()),
            name: Some(key.name().to_owned()),
            labels: Some(self.labels()),
            ..ObjectMeta::default()
        };
        let mut stored = serde_json::to_value(self).unwrap_or_default();
        stored["format"] = migrate::FORMAT.into();
        let data = [(DATA_KEY.into(), stored.to_string())].into();
        ConfigMap { metadata, data: Some(data), ..ConfigMap::default() }
    }

    /// Returns the ids of the vectors whose releases it needs.
    fn named(&self) -> Vec<String> {
        let installed = self.installed.as_ref().map(|installed| &installed.id);
        let attempt = self.attempt.as_ref().map(|attempt| &attempt.id);
        let aborted = self.aborted.as_ref().map(|(id, _)| id);
        [self.active.as_ref(), installed, attempt, aborted].into_iter().flatten().cloned().collect()
    }

    /// Returns what tells its `attempt` from every other, also from those of a record that was lost.
    pub(super) fn name_of(&self, attempt: &Attempt) -> String {
        format!("{}/{}/{}", attempt.id, self.attempts, attempt.since)
    }

    /// Forgets the releases that nothing names any more.
    pub(super) fn tidy(&mut self) {
        let named = self.named();
        self.releases.retain(|id, _| named.contains(id));
        self.impact.take_if(|impact| Some(&impact.id) == self.active.as_ref());
    }

    /// Makes the vector with this id the active one, and keeps the one that it replaces.
    pub(super) fn activate(&mut self, id: Option<String>) {
        let replaced = self.active_release().cloned();
        self.active = id;
        let vector = self.active_release().map(|active| &active.vector);
        if let Some(replaced) = replaced.filter(|replaced| Some(&replaced.vector) != vector) {
            let fits = serde_json::to_vec(&replaced).is_ok_and(|json| json.len() <= MAX_PREVIOUS_BYTES);
            self.previous = fits.then_some(replaced);
        }
    }

    /// Returns the release of `vector`, if it has all of that.
    pub(super) fn whole_release(&self, vector: &str) -> Option<&Release> {
        let mut known = self.releases.values().chain(&self.previous);
        known.find(|release| release.vector == vector && release.contents.is_complete)
    }

    pub(super) fn installed_release(&self) -> Option<&Release> {
        self.releases.get(&self.installed.as_ref()?.id)
    }

    pub(super) fn installation(&self) -> Option<(&Installed, &Release)> {
        self.installed.as_ref().zip(self.installed_release())
    }

    pub(super) fn is_installation_ready(&self) -> bool {
        self.installed.as_ref().is_some_and(Installed::is_ready)
    }

    pub(super) fn active_release(&self) -> Option<&Release> {
        self.releases.get(self.active.as_ref()?)
    }

    /// Returns the attempt with its vector, if that has a copy.
    pub(super) fn candidate(&self) -> Option<(&Attempt, &Release)> {
        let attempt = self.attempt.as_ref()?;
        Some((attempt, self.releases.get(&attempt.id).filter(|release| release.copy().is_some())?))
    }

    pub(super) fn copy_of(&self, release: &Release) -> Option<&RunningCopy> {
        self.copies.get(&release.copy()?.id)
    }

    pub(super) fn done(&self, vector: &str) -> Option<&Achieved> {
        self.done.iter().find(|done| done.vector == vector)
    }

    /// Changes what is remembered of `vector`.
    pub(super) fn remember(&mut self, vector: &str, change: impl FnOnce(&mut Achieved)) {
        let mut done = Achieved { vector: vector.into(), ..self.done(vector).cloned().unwrap_or_default() };
        change(&mut done);
        self.done.retain(|other| other.vector != vector);
        self.done.insert(0, done);
        self.done.truncate(MAX_REMEMBERED);
    }
}
