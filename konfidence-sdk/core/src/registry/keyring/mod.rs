//! Credentials, roots and RSA keys from Secrets (A57 to A59).

mod docker;
mod ocm;
mod shared;

use std::cmp::Reverse;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_types::SignatureAlgorithm;
use secrecy::SecretString;

pub use self::shared::SharedLogin;
use super::cryptography::pem_blocks;
use super::reference::split_port;
use super::{Access, Credential, Cryptography, Logins, PublicKey, Repository, SigningKey};

/// Why a Secret cannot be used. The message never quotes its content (A64).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Secret {name:?}: {why}")]
#[non_exhaustive]
pub struct SecretError {
    /// Name of the Secret.
    pub name: String,
    /// What is wrong with it.
    pub why: String,
}

impl SecretError {
    fn new(name: &str, why: impl Into<String>) -> Self {
        Self { name: name.to_owned(), why: why.into() }
    }
}

/// The keys of one OCM signature.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RsaKey {
    /// The private key, for signing.
    pub private_pem: Option<SecretString>,
    /// A public key, or certificates.
    pub public_pem: Option<String>,
}

impl RsaKey {
    /// Creates the pair.
    pub fn new(private_pem: Option<SecretString>, public_pem: Option<String>) -> Self {
        Self { private_pem, public_pem }
    }
}

/// The host of a scope that covers every host.
const ANY_HOST: &str = "**";

/// The repositories that a credential is for.
#[derive(Clone, Debug)]
struct Scope {
    scheme: Option<String>,
    host: String,
    port: Option<String>,
    path: Vec<String>,
}

impl Scope {
    /// Reads `[scheme://]host[:port][/path]`.
    fn parse(address: &str) -> Self {
        let (scheme, rest) = address.split_once("://").map_or((None, address), |(scheme, rest)| (Some(scheme), rest));
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (host, port) = split_port(host);
        Self {
            scheme: scheme.map(|scheme| if scheme == "oci" { "https" } else { scheme }.to_ascii_lowercase()),
            host: canonical_host(&host.to_ascii_lowercase()).to_owned(),
            port: port.map(str::to_owned),
            path: path.split('/').filter(|element| !element.is_empty()).map(str::to_owned).collect(),
        }
    }

    fn covers(&self, repository: &Repository, is_http: bool) -> bool {
        let (host, port) = split_port(repository.host());
        let (scheme, default_port) = if is_http { ("http", "80") } else { ("https", "443") };
        let (mut elements, labels) = (repository.path().split('/'), canonical_host(host).split('.'));
        let is_host = self.host.split('.').count() == labels.clone().count()
            && self.host.split('.').zip(labels).all(|(pattern, label)| fits(pattern, label));
        (is_host || self.host == ANY_HOST)
            && self.port.as_deref().is_none_or(|wanted| wanted == port.unwrap_or(default_port))
            && self.scheme.as_deref().is_none_or(|wanted| wanted == scheme)
            && self.path.iter().all(|wanted| elements.next().is_some_and(|element| wanted == "*" || wanted == element))
    }
}

/// Returns whether one label of a host fits a pattern in which `*` stands for any text, as for the kubelet.
fn fits(pattern: &str, label: &str) -> bool {
    let Some((head, last)) = pattern.rsplit_once('*') else { return pattern == label };
    let mut parts = head.split('*');
    let rest = label.strip_prefix(parts.next().unwrap_or_default());
    let rest = rest.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)));
    rest.is_some_and(|rest| rest.ends_with(last))
}

fn canonical_host(host: &str) -> &str {
    if matches!(host, "index.docker.io" | "registry-1.docker.io") { "docker.io" } else { host }
}

/// What one file or Secret holds.
#[derive(Clone, Debug, Default)]
struct Entries {
    logins: Vec<(Scope, Credential)>,
    /// By the name of the signature and, if the identity has one, the algorithm.
    keys: Vec<(String, Option<SignatureAlgorithm>, RsaKey)>,
}

/// The content of the Secrets that one object names. It never reads a file or runs a credential helper (A58).
#[derive(Clone, Debug, Default)]
pub struct Keyring {
    sources: Vec<(String, Entries)>,
    roots: Arc<[Vec<u8>]>,
    tenant: String,
    shared: Option<Arc<shared::Grants>>,
}

impl Keyring {
    /// Creates an empty keyring whose requests count for this namespace (A56).
    pub fn of_namespace(namespace: &str) -> Self {
        Self { tenant: namespace.to_owned(), ..Self::default() }
    }

    /// Adds `.dockerconfigjson` or `.dockercfg`, `.ocmconfig` and `ca.crt` of a Secret, which must have one of them (A57).
    pub fn add_secret(&mut self, secret: &Secret) -> Result<(), SecretError> {
        let name = name_of(secret);
        let [docker, ocm, roots] = [".dockerconfigjson", ".ocmconfig", "ca.crt"].map(|key| value_of(secret, key));
        // Tools that write `ca.crt` leave it empty where a public CA is used.
        let roots = roots.filter(|pem| !pem.trim_ascii().is_empty() || docker.or(ocm).is_none());
        if docker.or(ocm).or(roots).is_none() {
            return Err(SecretError::new(
                name,
                "has none of the keys .dockerconfigjson, .dockercfg, .ocmconfig and ca.crt",
            ));
        }
        docker.map(|bytes| self.add_docker_config(name, bytes)).transpose()?;
        ocm.map(|bytes| self.add_ocm_config(name, bytes)).transpose()?;
        roots.map(|bytes| self.add_roots(name, bytes)).transpose()?;
        Ok(())
    }

    /// Adds the logins of a Docker `config.json` from the Secret `name`, which is empty for a file.
    pub fn add_docker_config(&mut self, name: &str, json: &[u8]) -> Result<(), SecretError> {
        let logins = docker::read(json).map_err(|why| SecretError::new(name, format!(".dockerconfigjson {why}")))?;
        self.sources.push((name.to_owned(), Entries { logins, keys: Vec::new() }));
        Ok(())
    }

    /// Adds the logins and the credential helpers of an administrator's `config.json`. The client runs those programs, so
    /// never pass a tenant's file (A58, A115).
    pub fn add_trusted_docker_config(&mut self, json: &[u8]) -> Result<(), SecretError> {
        let logins = docker::parse(json).and_then(|config| {
            let mut logins = docker::helpers(&config)?;
            if logins.is_empty() || config["auths"].is_object() {
                logins.extend(docker::logins(&config)?);
            }
            Ok(logins)
        });
        let logins = logins.map_err(|why| SecretError::new("", format!("it {why}")))?;
        self.sources.push((String::new(), Entries { logins, keys: Vec::new() }));
        Ok(())
    }

    /// Adds the logins and RSA keys of an `.ocmconfig` from the Secret `name`.
    pub fn add_ocm_config(&mut self, name: &str, yaml: &[u8]) -> Result<(), SecretError> {
        let entries = ocm::read(yaml).map_err(|why| SecretError::new(name, format!(".ocmconfig {why}")))?;
        self.sources.push((name.to_owned(), entries));
        Ok(())
    }

    /// Trusts the certificates in `pem`, from the Secret `name`, besides the system's roots.
    pub fn add_roots(&mut self, name: &str, pem: &[u8]) -> Result<(), SecretError> {
        let roots = pem_blocks(pem, "CERTIFICATE").filter(|roots| !roots.is_empty());
        let roots = roots.ok_or_else(|| SecretError::new(name, "ca.crt is not a list of certificates in PEM"))?;
        self.roots = self.roots.iter().cloned().chain(roots).collect();
        Ok(())
    }

    /// Returns the keys of an OCM signature. Each half is the first that matches the name and the algorithm (A59).
    pub fn rsa_key(&self, signature: &str, algorithm: SignatureAlgorithm) -> RsaKey {
        let all = self.sources.iter().flat_map(|(_, entries)| &entries.keys);
        let mut keys = all.filter(|(name, wanted, _)| name == signature && wanted.is_none_or(|it| it == algorithm));
        RsaKey {
            private_pem: keys.clone().find_map(|(_, _, key)| key.private_pem.clone()),
            public_pem: keys.find_map(|(_, _, key)| key.public_pem.clone()),
        }
    }
}

impl Logins for Keyring {
    fn access(&self, repository: &Repository, is_http: bool) -> Access {
        let all = self.sources.iter().enumerate().flat_map(|(index, (name, entries))| {
            entries.logins.iter().map(move |(scope, credential)| (scope, index, name, credential))
        });
        let best =
            all.clone().filter(|(scope, ..)| scope.covers(repository, is_http)).min_by_key(|(scope, index, ..)| {
                (
                    scope.host == ANY_HOST,
                    scope.host.contains('*'),
                    Reverse(scope.path.len()),
                    *index,
                    scope.port.is_none(),
                )
            });
        let mut access = Access {
            credential: best.map(|(.., credential)| credential.clone()),
            source: best.map(|(_, _, name, _)| name.clone()),
            roots: Arc::clone(&self.roots),
            is_http,
            tenant: self.tenant.clone(),
            is_push: false,
            is_pull_only: false,
            has_other_logins: best.is_none() && all.count() > 0,
        };
        if let Some(Credential::Helper { server, .. }) = &mut access.credential {
            let host = repository.host();
            server.push_str(if canonical_host(host) == "docker.io" { "https://index.docker.io/v1/" } else { host });
        }
        match &self.shared {
            Some(shared) if best.is_none() => shared.complete(repository, access),
            _ => access,
        }
    }
}

impl SigningKey {
    /// Reads `key.pem` of a Secret (A72).
    pub fn from_secret(cryptography: &dyn Cryptography, secret: &Secret) -> Result<Self, SecretError> {
        let invalid = |why: String| SecretError::new(name_of(secret), why);
        let pem = value_of(secret, "key.pem").ok_or_else(|| {
            invalid(
                "has no key.pem; make an unencrypted one with `openssl genpkey -algorithm EC -pkeyopt \
                 ec_paramgen_curve:P-256 -out key.pem`"
                    .to_owned(),
            )
        })?;
        cryptography.signing_key(pem).map_err(|error| invalid(format!("key.pem {error}")))
    }
}

impl PublicKey {
    /// Reads every PEM public key of a Secret, which must have one (A72).
    pub fn from_secret(cryptography: &dyn Cryptography, secret: &Secret) -> Result<Vec<Self>, SecretError> {
        let invalid = |why: String| SecretError::new(name_of(secret), why);
        let mut keys = Vec::new();
        for (key, value) in secret.data.iter().flatten() {
            keys.extend(cryptography.public_keys(&value.0).map_err(|error| invalid(format!("{key} {error}")))?);
        }
        if keys.is_empty() {
            return Err(invalid("holds no public key in PEM; add the file cosign.pub to it".to_owned()));
        }
        Ok(keys)
    }
}

fn name_of(secret: &Secret) -> &str {
    secret.metadata.name.as_deref().unwrap_or_default()
}

/// Returns a value of a Secret; `.dockercfg` stands in for `.dockerconfigjson`.
/// Only one that has not been stored yet has `stringData`.
pub fn value_of<'a>(secret: &'a Secret, key: &str) -> Option<&'a [u8]> {
    let stored = secret.data.as_ref().and_then(|data| data.get(key)).map(|value| value.0.as_slice());
    let older = || value_of(secret, (key == ".dockerconfigjson").then_some(".dockercfg")?);
    stored.or_else(|| Some(secret.string_data.as_ref()?.get(key)?.as_bytes())).or_else(older)
}
