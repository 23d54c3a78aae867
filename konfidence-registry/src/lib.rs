//! The registry and signature ports of `konfidence-sdk`, over HTTP and with real cryptography.
//!
//! [`HttpRegistry`] is a client of the OCI distribution API, and [`RustCrypto`] signs and verifies for cosign and OCM.
//! [`HelmProgram`] renders charts.
//! This program reads a vector:
//!
//! ```no_run
//! use konfidence_registry::HttpRegistry;
//! use konfidence_sdk::registry::{Access, Credential, vector};
//!
//! async fn print_components() -> Result<(), Box<dyn std::error::Error>> {
//!     let registry = HttpRegistry::default();
//!     let login = Access::default().with_credential(Credential::password("ci", "a token"));
//!     let reference = "registry.example.com/shop/vector:2026.7.27-143052007Z".parse()?;
//!     for component in vector::read(&registry, &login, &reference).await?.vector.content.components {
//!         println!("{} {} {}", component.name, component.version, component.digest);
//!     }
//!     Ok(())
//! }
//! ```

mod client;
mod crypto;
mod helm;
#[cfg(feature = "docker-login")]
mod login;
mod scratch;
#[cfg(feature = "server")]
pub mod server;

#[cfg(feature = "cloud-identity")]
pub use client::CloudProvider;
#[doc(hidden)]
pub use client::tls_config;
pub use client::{HttpOutgoing, HttpRegistry, NamedServer, Settings, is_link_local};
pub use crypto::RustCrypto;
pub use helm::{HelmError, HelmProgram};
#[cfg(feature = "docker-login")]
pub use login::DockerLogin;
#[doc(hidden)]
pub use scratch::Scratch;

/// Locks a mutex. No critical section here leaves its value inconsistent if it panics.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
