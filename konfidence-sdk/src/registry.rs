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

#[doc(inline)]
pub use konfidence_sdk_core::registry::*;
