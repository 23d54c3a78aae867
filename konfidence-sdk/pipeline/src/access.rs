//! Access to registries: the Registry that serves a location, and its Secrets (K89, K110).
//!
//! Secrets are read for each attempt and never kept, so a corrected one takes effect with the next retry.

use std::cmp::Reverse;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::kernel::{Reader, Seen};
use konfidence_sdk_core::registry::{
    Failure, HostPolicy, Keyring, Location, Logins, RegistryError, Repository, value_of,
};
use konfidence_sdk_core::store::{Key, StoreError};
use konfidence_types::pipeline::{AccessReason, NameRef, Registry, Scheme};
use kube::core::ResourceExt;

use super::{PipelineStore, Ports};

/// Name of the default Registry in the pipeline namespace.
pub const DEFAULT_REGISTRY: &str = "in-cluster";

pub(super) type Read<'a> = Reader<'a, dyn PipelineStore>;

/// Why a location cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Denied {
    pub(crate) reason: AccessReason,
    pub(crate) message: String,
}

impl Denied {
    fn new(reason: AccessReason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into() }
    }

    /// Returns the access reason of a failed request, or `None` if other credentials or certificates would not help.
    pub(crate) fn of(failure: &Failure) -> Option<Self> {
        let (reason, remedy) = match &failure.error {
            RegistryError::Unauthorized | RegistryError::Forbidden if failure.login.is_none() => {
                (AccessReason::SecretNotFound, "add a Registry with a secretRef to registryRefs")
            }
            RegistryError::Unauthorized | RegistryError::Forbidden => {
                (AccessReason::SecretInvalid, "correct the credentials, or give them the permission")
            }
            RegistryError::Certificate { why } if *why == RegistryError::NO_TLS => {
                let remedy = "give it a Registry with scheme HTTP, and add it to the chart's registries.plainHttp";
                let message = format!("{} does not use TLS: {remedy}", failure.repository.host());
                return Some(Self::new(AccessReason::CertificateInvalid, message));
            }
            RegistryError::Certificate { .. } => {
                (AccessReason::CertificateInvalid, "name the registry's CA in the certSecretRef of a Registry")
            }
            _ => return None,
        };
        Some(Self::new(reason, format!("{failure}: {remedy}")))
    }
}

/// A repository with the access to it.
#[derive(Clone, Debug)]
pub(crate) struct Reach {
    pub(crate) at: Location,
    /// The named Registry that serves it. `None`: the default Registry, or none.
    pub(crate) registry_ref: Option<String>,
}

/// Returns the repository of `[oci://]host/path[:tag][@digest]`.
pub(super) fn repository(location: &str) -> Result<Repository, String> {
    let (host, rest) = without_scheme(location).split_once('/').unwrap_or((location, ""));
    let path = rest.split([':', '@']).next().unwrap_or_default();
    Repository::new(host, path).map_err(|error| format!("{location} is not a repository: {error}"))
}

pub(super) fn without_scheme(url: &str) -> &str {
    url.strip_prefix("oci://").unwrap_or(url).trim_end_matches('/')
}

/// One Registry, as a namespace may use it.
#[derive(Clone, Debug)]
struct Route {
    registry: Arc<Registry>,
    is_default: bool,
    /// Its certificates alone.
    trust: Result<Keyring, Denied>,
    /// Its certificates and its login.
    login: Result<Keyring, Denied>,
}

impl Route {
    /// Reads the Secrets of `registry`, and adds them to the keyring that a namespace has without any.
    async fn load(
        read: &Read<'_>,
        registry: Arc<Registry>,
        is_default: bool,
        base: Keyring,
    ) -> Result<Self, StoreError> {
        let (namespace, name) = (registry.namespace().unwrap_or_default(), registry.name_any());
        let add = async |keyring: Result<Keyring, Denied>, secret: Option<&NameRef>, key: &str, invalid| {
            let (Ok(mut keyring), Some(NameRef { name: secret, .. })) = (keyring.clone(), secret) else {
                return Ok::<_, StoreError>(keyring);
            };
            let denied =
                |reason, why| Denied::new(reason, format!("Secret {secret} of Registry {namespace}/{name} {why}"));
            let Seen::Found(found) = read.live().get(&Key::<Secret>::new(&*namespace, &**secret)).await? else {
                return Ok(Err(denied(AccessReason::SecretNotFound, "does not exist: create it".to_owned())));
            };
            let added = match value_of(&found, key) {
                None => Err(format!("has no key {key}: add it")),
                Some(pem) if key == "ca.crt" => {
                    keyring.add_roots(secret, pem).map_err(|it| format!("is unusable: {}", it.why))
                }
                Some(json) => keyring.add_docker_config(secret, json).map_err(|it| format!("is unusable: {}", it.why)),
            };
            Ok(added.map(|()| keyring).map_err(|why| denied(invalid, why)))
        };
        let spec = &registry.spec;
        let trust = add(Ok(base), spec.cert_secret_ref.as_ref(), "ca.crt", AccessReason::CertificateInvalid).await?;
        let login =
            add(trust.clone(), spec.secret_ref.as_ref(), ".dockerconfigjson", AccessReason::SecretInvalid).await?;
        Ok(Self { registry, is_default, trust, login })
    }

    fn locate(&self, repository: Repository, lends_login: bool) -> Result<Location, Denied> {
        let keyring = if lends_login { &self.login } else { &self.trust }.as_ref().map_err(Denied::clone)?;
        let access = keyring.access(&repository, self.registry.spec.scheme == Scheme::Http);
        if let Some(secret) =
            self.registry.spec.secret_ref.as_ref().filter(|_| lends_login && access.credential.is_none())
        {
            let (secret, name, host) = (&secret.name, self.registry.name_any(), repository.host());
            let message = format!(
                "Secret {secret} of Registry {name} has no credentials for {host}: add them to .dockerconfigjson"
            );
            return Err(Denied::new(AccessReason::SecretInvalid, message));
        }
        Ok(Location::new(repository, access))
    }
}

/// The Registries that one object may use, with their Secrets.
#[derive(Clone, Debug)]
pub(crate) struct Routes {
    /// In the order in which they are tried.
    candidates: Vec<Route>,
    namespace: String,
    /// For the locations that no Registry serves.
    base: Keyring,
    hosts: HostPolicy,
}

impl Routes {
    pub(crate) fn reach(&self, repository: Repository) -> Result<Reach, Denied> {
        let route = self.candidates.iter().find(|route| serves(&route.registry, &repository));
        let at = match route {
            Some(route) => {
                let own = format!("{}/{}/", without_scheme(&route.registry.spec.url), self.namespace);
                let lends_login =
                    !route.is_default || repository.is_below(&own) && repository.to_string().len() > own.len();
                route.locate(repository, lends_login)?
            }
            None => Location::new(repository.clone(), self.base.access(&repository, false)),
        };
        admit(&self.hosts, &at)?;
        Ok(Reach { at, registry_ref: route.filter(|route| !route.is_default).map(|route| route.registry.name_any()) })
    }
}

fn serves(registry: &Registry, repository: &Repository) -> bool {
    repository.is_below(without_scheme(&registry.spec.url))
}

fn admit(hosts: &HostPolicy, at: &Location) -> Result<(), Denied> {
    let admitted = hosts.admit_host(at.repository.host(), at.access.is_http);
    admitted.map_err(|error| Denied::new(AccessReason::RegistryNotFound, error.to_string()))
}

impl Ports {
    pub(super) fn default_registry(&self) -> Key<Registry> {
        Key::new(&*self.settings.namespace, DEFAULT_REGISTRY)
    }

    /// Loads the Registries `refs` of `namespace` and the default one. With `only`, it reads no other Secrets than those
    /// that this repository needs.
    pub(crate) async fn routes(
        &self,
        read: &Read<'_>,
        namespace: &str,
        refs: &[&str],
        only: Option<&Repository>,
    ) -> Result<Result<Routes, Denied>, StoreError> {
        let mut registries = Vec::new();
        for name in refs {
            let key = Key::<Registry>::new(namespace, *name);
            let seen = match read.get(&key).await? {
                // It may have been applied together with the object that names it.
                Seen::Absent if !read.is_live() => read.live().get(&key).await?,
                seen => seen,
            };
            let Seen::Found(registry) = seen else {
                let message = format!("Registry {namespace}/{name} does not exist: create it");
                return Ok(Err(Denied::new(AccessReason::RegistryNotFound, message)));
            };
            registries.push((registry, false));
        }
        registries.sort_by_key(|(registry, _)| Reverse(without_scheme(&registry.spec.url).len()));
        registries.extend(read.get(&self.default_registry()).await?.found().map(|registry| (registry.clone(), true)));
        if let Some(only) = only {
            registries.retain(|(registry, _)| serves(registry, only));
            registries.truncate(1);
        }
        let (mut routes, base) = (Vec::new(), self.shared_login.keyring(namespace));
        for (registry, is_default) in registries {
            routes.push(Route::load(read, registry, is_default, base.clone()).await?);
        }
        Ok(Ok(Routes { candidates: routes, namespace: namespace.to_owned(), base, hosts: self.hosts.clone() }))
    }

    /// Returns the access of `namespace` to the repository of `location`, through one of `refs` or the default Registry.
    pub(crate) async fn reach(
        &self,
        read: &Read<'_>,
        namespace: &str,
        refs: &[&str],
        location: &str,
    ) -> Result<Result<Reach, Denied>, StoreError> {
        match repository(location) {
            Ok(repository) => {
                let routes = self.routes(read, namespace, refs, Some(&repository)).await?;
                Ok(routes.and_then(|routes| routes.reach(repository)))
            }
            Err(message) => Ok(Err(Denied::new(AccessReason::RegistryNotFound, message))),
        }
    }

    /// Returns the access with which `registry` itself is probed.
    pub(super) async fn reach_itself(
        &self,
        read: &Read<'_>,
        registry: &Arc<Registry>,
    ) -> Result<Result<Location, Denied>, StoreError> {
        let base = self.shared_login.keyring(&registry.namespace().unwrap_or_default());
        let route = Route::load(read, registry.clone(), false, base).await?;
        // A probe names no repository, but logins are chosen by one.
        let url = without_scheme(&registry.spec.url);
        // The default Registry is used below the name of each namespace, which is also how the shared login is granted.
        let below = format!("{url}/{}", registry.namespace().unwrap_or_default()).parse();
        let below =
            below.map_err(|error| Denied::new(AccessReason::RegistryNotFound, format!("its url is invalid: {error}")));
        Ok(below.and_then(|below| route.locate(below, true)).and_then(|at| admit(&self.hosts, &at).map(|()| at)))
    }
}
