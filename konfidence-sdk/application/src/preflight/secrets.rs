//! The Secrets that a stage gets from a CI job's variables, or from the release that it takes over (D226, D227).
//!
//! No message has a value in it, and [`SecretContent`] cannot be printed.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::first_of;

use super::adoption::{is_off, read_release};
use crate::config::{CI_VALUES, Config, FromCi, Piece, WATCHED_BY_FLUX, pieces};
use crate::object::json::{pointer_of, spelling, with_positions};
use crate::object::{ApplicationError, Kind};
use crate::stage::RenderedStage;

/// Maximum number of variables or values that a message names.
const MAX_NAMED: usize = 30;

/// The keys that one Secret is to have. It keeps its others.
pub struct SecretContent {
    namespace: String,
    name: String,
    entries: BTreeMap<String, Vec<u8>>,
}

/// Collects the keys of Secrets, by namespace and name.
#[derive(Default)]
struct Contents(BTreeMap<(String, String), BTreeMap<String, Vec<u8>>>);

impl Contents {
    fn add(&mut self, namespace: &str, name: &str, key: &str, value: Vec<u8>) {
        self.0.entry((namespace.into(), name.into())).or_default().insert(key.into(), value);
    }

    fn into_list(self) -> Vec<SecretContent> {
        self.0.into_iter().map(|((namespace, name), entries)| SecretContent { namespace, name, entries }).collect()
    }
}

/// Checks that no release would overwrite a Secret that comes from a CI job.
///
/// # Errors
/// If one of the `stages` has such a Secret among its objects.
pub fn check_secrets_from_ci(config: &Config, stages: &[RenderedStage]) -> Result<(), ApplicationError> {
    for stage in stages {
        let from_ci = &config.stage(&stage.name)?.from_ci.secrets;
        if let Some(secret) = stage.objects.iter().find(|it| it.is(Kind::Secret) && from_ci.contains_key(it.name())) {
            let remedy = "remove it from the files, or for a chart name its values in `fromCi.values`";
            return Err(format!(
                "{} of stage {} is in `fromCi` and in {}: {remedy}",
                secret.title(),
                stage.name,
                secret.origin
            )
            .into());
        }
    }
    Ok(())
}

impl SecretContent {
    /// Returns what `fromCi` of the stage `name` asks for. `variable` looks a variable up.
    ///
    /// # Errors
    /// If the stage asks for nothing, or a variable is missing or empty. CI systems give an unknown secret as an empty text.
    pub fn of_variables(
        config: &Config,
        name: &str,
        variable: impl Fn(&str) -> Option<Vec<u8>>,
    ) -> Result<Vec<Self>, ApplicationError> {
        let stage = config.stage(name)?;
        let mut missing = BTreeSet::new();
        let mut fill = |text: &str| {
            let mut filled = Vec::new();
            for piece in pieces(text).unwrap_or_default() {
                match piece {
                    Piece::Text(text) => filled.extend(text.as_bytes()),
                    Piece::Variable(name) => match variable(name).filter(|value| !value.is_empty()) {
                        Some(value) => filled.extend(value),
                        None => _ = missing.insert(name.to_owned()),
                    },
                }
            }
            filled
        };
        let mut contents = Contents::default();
        for (path, text) in &stage.from_ci.values {
            contents.add(&config.landscape_namespace(name, stage), CI_VALUES, &FromCi::place_of(path).key, fill(text));
        }
        for (secret, entries) in &stage.from_ci.secrets {
            for (key, text) in entries {
                contents.add(&config.namespace(name, stage), secret, key, fill(text));
            }
        }
        if !missing.is_empty() {
            let missing = first_of(&missing, MAX_NAMED, ", ");
            return Err(format!(
                "stage {name} needs the variables {missing}, which are missing or empty: give them to the job"
            )
            .into());
        }
        if contents.0.is_empty() {
            return Err(format!("stage {name} takes nothing from variables: name them in stages.{name}.fromCi").into());
        }
        Ok(contents.into_list())
    }

    /// Returns the secret values of the stage `name` as its Helm release has them, and the paths of those that it lacks.
    ///
    /// `deployed` has the Secrets in which Helm stores the deployed releases of the stage's namespace.
    ///
    /// # Errors
    /// If there is no such release, or it has none of the values.
    pub fn of_release(
        config: &Config,
        name: &str,
        deployed: &[Secret],
    ) -> Result<(Vec<Self>, Vec<String>), ApplicationError> {
        let stage = config.stage(name)?;
        let wanted = stage.secret_values();
        let Some(own) = config.release_of(stage).filter(|_| !wanted.is_empty()) else {
            return Err(format!(
                "stage {name} has no secret value of a chart: name one in its `fromCi.values` or `secrets`"
            )
            .into());
        };
        let releases = deployed.iter().filter_map(read_release).filter(|release| release["name"] == own);
        let release = releases.max_by_key(|release| release["version"].as_u64()).ok_or_else(|| {
            let namespace = config.namespace(name, stage);
            format!(
                "{namespace} has no deployed Helm release {own}: if `helm -n {namespace} history {own}` shows one that has failed, \
                 roll that back, and otherwise correct the stage's `namespace` or `release`"
            )
        })?;
        let mut contents = Contents::default();
        let mut lacking = Vec::new();
        for (path, place) in wanted {
            let sources = [&release["config"], &release["chart"]["values"]];
            let value =
                sources.into_iter().find_map(|values| values.pointer(&pointer_of(&with_positions(&path, values)?)));
            if value.is_some_and(is_off) {
                return Err(format!(
                    "the value {path} is a switch, and a Secret can only give text, which a chart takes for true: take it out of \
                     the stage's `fromCi` or `secrets`, and give it in `set` or with `push --set`"
                )
                .into());
            }
            let value = value.filter(|value| !value.is_null() && !value.is_object() && !value.is_array()).map(spelling);
            match value.filter(|value| !value.is_empty()) {
                Some(value) => {
                    contents.add(&config.landscape_namespace(name, stage), &place.name, &place.key, value.into());
                }
                None => lacking.push(path),
            }
        }
        if contents.0.is_empty() {
            let lacking = first_of(&lacking, MAX_NAMED, ", ");
            return Err(format!(
                "the Helm release {own} has no value for {lacking}: compare those paths with `helm get values`"
            )
            .into());
        }
        Ok((contents.into_list(), lacking))
    }

    /// Returns the keys of a chart's values that Helm's `--set` would read as booleans. From a Secret they are text.
    #[doc(hidden)]
    pub fn switches(&self) -> impl Iterator<Item = &String> {
        let is_boolean = |value: &[u8]| value.eq_ignore_ascii_case(b"true") || value.eq_ignore_ascii_case(b"false");
        self.entries.iter().filter(move |(_, value)| self.name == CI_VALUES && is_boolean(value)).map(|(key, _)| key)
    }

    /// Returns the namespace of the Secret.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the name of the Secret.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the Secret that is to replace the `live` one, and the keys that differ. It keeps the version, as a condition.
    pub fn applied_to(&self, live: Option<Secret>) -> (Secret, Vec<&str>) {
        let mut secret = live.unwrap_or_default();
        secret.metadata.name = Some(self.name.clone());
        if self.name == CI_VALUES {
            secret.metadata.labels.get_or_insert_default().insert(WATCHED_BY_FLUX.0.into(), WATCHED_BY_FLUX.1.into());
        }
        let data = secret.data.get_or_insert_default();
        let mut changed = Vec::new();
        for (key, value) in &self.entries {
            if data.insert(key.clone(), ByteString(value.clone())).is_none_or(|before| before.0 != *value) {
                changed.push(key.as_str());
            }
        }
        (secret, changed)
    }
}
