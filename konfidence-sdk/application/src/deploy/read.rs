//! The read of a vector and its application from the registry.

use std::sync::Arc;

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::source::{VectorSource, open};
use konfidence_sdk_core::list;
use konfidence_sdk_core::registry::{Failure, Reference, RegistryError, vector};
use konfidence_sdk_core::store::Key;
use konfidence_types::Stage;

use super::record::{Contents, Release};
use crate::format::layout::ID_LENGTH;
use crate::format::{self, Application, MAX_PLAN_BYTES};

/// What a vector has for one Stage, or why it can never run there.
pub(super) type Found = Result<Release, String>;

/// An effect of this domain.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadApplication {
    pub(super) vector: String,
    pub(super) stage: Key<Stage>,
    pub(super) project: String,
    /// The namespace that the DeploymentTarget names for the application.
    pub(super) namespace: String,
}

pub(super) const KEEP_NAMESPACES: &str = "neither can change, so restore them in konfidence.yaml and push, or to move the stage run `konfidence detach` first";
const NOT_PUSHED: &str = "the vector has no application, or several; make one with `konfidence push`";

/// Returns the message of a failed read, with the command by which an admin gives the controllers what they lack (D263).
pub(super) fn with_remedy(failure: &Failure) -> String {
    foreign(&match &failure.error {
        RegistryError::Certificate { why } if why == RegistryError::UNKNOWN_AUTHORITY => {
            format!(
                "{failure}: have an admin pass that CA with --ca-file to `konfidence install` and `konfidence setup`"
            )
        }
        _ => failure.with_flag_remedy(),
    })
}

impl ReadApplication {
    /// Fails if another attempt may succeed.
    pub(super) async fn run(self, source: Option<VectorSource>) -> Result<Arc<Found>, String> {
        let found = match self.read(source.as_ref()).await? {
            Some((reference, application)) => self.release(&reference, application),
            None => Err(NOT_PUSHED.into()),
        };
        Ok(Arc::new(found.map_err(|why| foreign(&why))))
    }

    /// Returns the application of the vector and where it is, if the vector has one.
    async fn read(&self, source: Option<&VectorSource>) -> Result<Option<(Reference, Application)>, String> {
        let namespace = self.stage.namespace();
        let describe = |failure: Failure| with_remedy(&failure);
        let Some(reference) = self.vector.parse::<Reference>().ok().filter(|it| it.component().is_none()) else {
            return Ok(None);
        };
        let (registry, keyring) = open(source, &reference, &self.project, namespace)?;
        let content = vector::read(registry, &keyring, &reference).await.map_err(describe)?.vector.content;
        let Some(reference) = format::find(&content, &reference) else { return Ok(None) };
        // A vector may name any repository, and must not read another project's with our login.
        let (registry, keyring) = open(source, &reference, &self.project, namespace)?;
        let (application, _) = format::read(registry, &keyring, &reference).await.map_err(describe)?;
        Ok(Some((reference, application)))
    }

    /// Checks what the application has for the Stage. Anyone who can publish may have written it.
    fn release(&self, reference: &Reference, mut application: Application) -> Found {
        let namespace = self.stage.namespace();
        let stage = self.stage.name();
        let Some(plan) = application.stages.remove(stage) else {
            let stages = list(&application.stages.keys().collect::<Vec<_>>(), ", ");
            return Err(format!("the vector has no stage {stage}, only {stages}; add it to konfidence.yaml and push"));
        };
        let is_shared = plan.is_shared() || self.namespace != namespace;
        if is_shared && (plan.namespace != self.namespace || plan.landscape() != namespace) {
            return Err(format!(
                "the vector was rendered for the namespace {} with its Stage in {}, and this stage runs in {} with its Stage in \
                 {namespace}; {KEEP_NAMESPACES}",
                plan.namespace,
                plan.landscape(),
                self.namespace
            ));
        }
        if plan.landscape() != namespace {
            return Err(format!(
                "the vector was rendered for the namespace {}, and the Stage is in {namespace}; correct \
                 stages.{stage}.namespace in konfidence.yaml and push",
                plan.namespace
            ));
        }
        if serde_json::to_string(&plan).unwrap_or_default().len() > MAX_PLAN_BYTES {
            return Err(format!("its values and patches have more than {} KiB; shorten them", MAX_PLAN_BYTES >> 10));
        }
        if plan.layout.copy.as_ref().is_some_and(|copy| !is_id_of_copy(&copy.id)) {
            return Err(NOT_PUSHED.into());
        }
        let repository = reference.repository().to_string();
        let (parent, name) = repository.rsplit_once('/').ok_or(NOT_PUSHED)?;
        Ok(Release {
            vector: self.vector.clone(),
            parent: parent.into(),
            name: name.into(),
            digest: reference.digest().ok_or(NOT_PUSHED)?,
            is_http: reference.is_http(),
            plan,
            contents: Contents::default(),
        })
    }
}

fn is_id_of_copy(id: &str) -> bool {
    id.len() == ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use konfidence_sdk_core::registry::{Access, Action, Location};

    use super::*;

    #[test]
    fn d263_an_unknown_authority_gets_the_flag_of_install() {
        let vector: Reference = "registry.example/shop/vector".parse().unwrap();
        let at = Location::new(vector.repository(), Access::default());
        let error = RegistryError::Certificate { why: RegistryError::UNKNOWN_AUTHORITY.into() };
        let message = with_remedy(&error.during(Action::Pull, &at, "1"));
        assert!(message.contains("with --ca-file to `konfidence install`"), "{message}");
    }
}
