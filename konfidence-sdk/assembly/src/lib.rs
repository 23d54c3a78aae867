//! Assembly: from the components that a VectorTemplate names to a published vector.
//!
//! ```text
//!   web:latest ───┐ check     desired   drift  1 reserve a version   (annotation of the template)
//!   chart:^1.4 ───┼─────────> content ───────> 2 push the vector     (registry)
//!   base's vector ┘ verify                     3 publish it          (status.latestVector) ──> promotion
//! ```
//!
//! A pass never waits for a registry. It decides on the answers that it has, and asks for those that are missing or old.
//! Checks and pushes are jobs in the kernel's [`Background`], and templates with the same question share one check.
//!
//! A registry has no conditional write, so a version is first reserved in the template. The bytes of a vector follow from
//! the reservation, so a restarted process, or a second one, pushes the same vector again.
//!
//! The rules are those of `docs/spec/assembly.md`.

#[macro_use(ablate)]
extern crate konfidence_sdk_core;

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::Background;
use konfidence_sdk_core::registry::{Cryptography, HostPolicy, Registry, SharedLogin};
use konfidence_sdk_core::store::{Key, Strict};
use konfidence_types::VectorTemplate;
use konfidence_types::extension::{MODE, Mode};
use kube::core::ObjectMeta;

use self::checks::Checks;

mod affected;
mod checks;
mod decide;
mod domain;
mod explain;
mod fault;
mod hint;
mod keys;
mod load;
mod memory;
mod operations;
mod push;
mod record;
#[cfg(test)]
mod sim;
mod steps;
#[cfg(test)]
mod tests;
mod wanted;

pub use domain::AssemblyStore;
pub use explain::explain;
pub use hint::Hint;
#[doc(hidden)]
pub use load::{Check, Snapshot};
#[doc(hidden)]
pub use memory::Memory;
pub use operations::{Refusal, Requested, assemble, refresh, relay_notification, resume, suspend};
pub use steps::Action;
#[doc(hidden)]
pub use steps::Effect;

/// A template as this domain reads it: a signature policy that does not parse must not look absent.
type Template = Strict<VectorTemplate>;
type TemplateKey = Key<VectorTemplate>;

/// Configuration of this domain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct AssemblySettings {
    /// Whether a template without the annotation `konfidence.cloud/mode` is assembled (A100). False by default.
    pub by_default: bool,
    /// The hosts that templates may name, and those that they may reach without TLS (A3, A61).
    pub hosts: HostPolicy,
}

impl AssemblySettings {
    /// Returns whether the controller assembles the template with this metadata (A2, A100).
    pub fn assembles(&self, template: &ObjectMeta) -> bool {
        template.deletion_timestamp.is_none()
            && MODE.read(template).map_or(self.by_default, |mode| mode == Ok(Mode::Assemble))
    }
}

fn annotated<'a>(template: &'a ObjectMeta, name: &str) -> Option<&'a str> {
    template.annotations.as_ref()?.get(name).map(String::as_str)
}

fn latest_vector(template: &VectorTemplate) -> Option<&str> {
    template.status.as_ref()?.latest_vector.as_deref().filter(|vector| !vector.is_empty())
}

/// The ports that jobs use.
#[derive(Clone)]
struct Ports {
    registry: Arc<dyn Registry>,
    cryptography: Arc<dyn Cryptography>,
}

/// The domain of assembly. Clones share their checks, so a clone can pass on [hints](Self::notify).
///
/// ```
/// # mod konfidence_sdk { pub(crate) use {konfidence_sdk_core::*, konfidence_sdk_assembly as assembly, konfidence_types as types, serde_json::json, jiff::Timestamp}; }
/// use std::sync::Arc;
///
/// use konfidence_sdk::assembly::{Assembly, AssemblySettings};
/// use konfidence_sdk::kernel::{Reconciler, Runner};
/// use konfidence_sdk::registry::{FakeCryptography, MemoryRegistry};
/// use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
/// use konfidence_sdk::{Timestamp, event::NoEvents, json, types::VectorTemplate};
///
/// # futures::executor::block_on(async {
/// let (store, registry) = (MemoryStore::new(), MemoryRegistry::new());
/// registry.insert_image(&"registry.example.com/shop/web".parse()?, "latest", "hello");
/// store.insert_raw::<VectorTemplate>(json!({
///     "metadata": {"namespace": "shop", "name": "dev", "annotations": {"konfidence.cloud/mode": "assemble"}},
///     "spec": {
///         "uploadTarget": "registry.example.com/shop/vector",
///         "components": [{"name": "registry.example.com/shop/web:latest"}],
///     },
/// }))?;
///
/// let assembly = Assembly::new(Arc::new(registry), Arc::new(FakeCryptography::default()), AssemblySettings::default());
/// let now: Timestamp = "2026-07-27T14:30:52.007Z".parse()?;
/// let reconciler = Reconciler::over(assembly, store.clone(), Arc::new(now), Arc::new(NoEvents));
/// Runner::new(&reconciler, store.clone()).run_until_idle().await?;
///
/// let status = store.get(&Key::<VectorTemplate>::new("shop", "dev")).await?.unwrap().status.clone().unwrap();
/// assert_eq!(status.latest_vector.unwrap(), "registry.example.com/shop/vector:2026.7.27-143052007Z");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[derive(Clone)]
pub struct Assembly {
    settings: Arc<AssemblySettings>,
    ports: Ports,
    background: Background<TemplateKey>,
    checks: Arc<Checks>,
    shared_login: SharedLogin,
}

impl Assembly {
    /// Returns the domain over its two ports. The crate `konfidence-registry` has the real ones.
    pub fn new(registry: Arc<dyn Registry>, cryptography: Arc<dyn Cryptography>, settings: AssemblySettings) -> Self {
        let (ports, background) = (Ports { registry, cryptography }, Background::default());
        let checks = Arc::new(Checks::new(ports.clone(), background.clone()));
        Self { settings: Arc::new(settings), ports, background, checks, shared_login: SharedLogin::default() }
    }

    /// Lets templates use a login of the process where they have none of their own (A116).
    #[must_use]
    pub fn with_shared_login(self, shared_login: SharedLogin) -> Self {
        Self { shared_login, ..self }
    }

    /// Returns the settings.
    pub fn settings(&self) -> &AssemblySettings {
        &self.settings
    }

    /// Has the tags that `hint` names checked at once, if a template of this process uses them (A51).
    pub fn notify(&self, hint: &Hint) {
        self.checks.hint(hint);
    }

    /// Returns when the oldest check began that still waits for its registry (A56).
    pub fn oldest_check(&self) -> Option<Timestamp> {
        self.checks.oldest()
    }
}
