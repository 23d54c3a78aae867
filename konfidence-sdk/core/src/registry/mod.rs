//! OCI registries as a port, and the formats that are stored in them.
//!
//! ```text
//!   vector  ocm  cosign             vectors, OCM components, signatures and attestations
//!   RegistryExt  referrers          verified reads and whole pushes, with errors that name the repository
//!   Registry  Cryptography          the ports; `konfidence-registry` implements them
//!   Reference  Keyring  Manifest    where an artifact is, who may read it, and what it consists of
//! ```
//!
//! This module serves several domains and knows none of them. [`MemoryRegistry`] implements the port without a network.
//!
//! ```
//! use konfidence_sdk::registry::{Artifact, Keyring, Logins, MemoryRegistry, Reference, RegistryExt};
//!
//! # futures::executor::block_on(async {
//! let registry = MemoryRegistry::new();
//! let reference: Reference = "registry.example.com/shop/notes:1.0.0".parse()?;
//! let at = Keyring::default().location(&reference);
//! let artifact = Artifact::single("application/vnd.example.notes", "text/plain", "hello".into());
//! registry.push(&at, &artifact, Some("1.0.0")).await?;
//! assert_eq!(registry.resolve(&at, "1.0.0").await?, artifact.digest());
//! # Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();
//! ```

mod access;
#[doc(hidden)]
pub mod application;
#[cfg(any(test, feature = "test-util"))]
pub mod conformance;
pub mod cosign;
mod cryptography;
mod digest;
#[cfg(any(test, feature = "test-util"))]
mod double;
mod error;
mod ext;
mod hosts;
pub(crate) mod keyring;
mod manifest;
pub mod media_type;
pub mod memory;
pub mod ocm;
mod port;
mod prefix;
mod reference;
pub mod referrers;
pub(crate) mod tags;
pub mod vector;

pub use access::{Access, Credential, Location, Logins};
pub use bytes::Bytes;
pub use cryptography::{Cryptography, KeyError, PublicKey, RsaDigest, SigningKey};
pub use digest::{Digest, Hasher, canonical_json};
#[cfg(any(test, feature = "test-util"))]
pub use double::FakeCryptography;
pub use error::{Action, Failure, Outage, RegistryError};
pub use ext::{MAX_BLOB_BYTES, MAX_MANIFEST_BYTES, RegistryExt, verified};
pub use hosts::{HostPattern, HostPolicy};
pub use keyring::{Keyring, RsaKey, SecretError, SharedLogin};
pub use manifest::{Artifact, Descriptor, Manifest, RawManifest};
pub use memory::MemoryRegistry;
pub use port::{BlobStream, Registry, Target, blob_stream};
pub use prefix::Prefix;
pub use reference::{Reference, ReferenceError, Repository, is_tag};
pub use secrecy::{ExposeSecret, SecretString};

#[cfg(test)]
mod tests;
