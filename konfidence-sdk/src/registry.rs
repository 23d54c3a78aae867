//! The trait for OCI registries, and the format of the vectors in them.
//!
//! `konfidence-registry` implements [`Registry`] and [`Cryptography`]. [`MemoryRegistry`] is a registry without a network.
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

#[cfg(feature = "test-util")]
pub use konfidence_sdk_core::registry::FakeCryptography;
pub use konfidence_sdk_core::registry::{
    Access, Artifact, BlobStream, Bytes, Credential, Cryptography, Descriptor, Digest, ExposeSecret, Failure,
    HostPolicy, Keyring, Location, Logins, Manifest, MemoryRegistry, Prefix, RawManifest, Reference, ReferenceError,
    Registry, RegistryError, RegistryExt, Repository, SecretString, Target,
};

pub mod vector {
    //! Vectors in a registry, and their content.

    pub use konfidence_sdk_core::registry::vector::{Component, Content, StoredVector, Vector, read};
}
