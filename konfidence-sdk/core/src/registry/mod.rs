//! OCI registries as a port, and the formats that are stored in them. `konfidence-sdk/src/registry.rs` has the overview.

mod access;
#[doc(hidden)]
pub mod archive;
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
#[doc(hidden)]
pub use keyring::value_of;
pub use keyring::{Keyring, RsaKey, SecretError, SharedLogin};
pub use manifest::{Artifact, Descriptor, Manifest, RawManifest};
pub use memory::MemoryRegistry;
pub use port::{BlobStream, Registry, Target, blob_stream};
pub use prefix::Prefix;
pub use reference::{Reference, ReferenceError, Repository, is_tag};
pub use secrecy::{ExposeSecret, SecretString};

#[cfg(test)]
mod tests;
