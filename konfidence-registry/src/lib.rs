#![doc = include_str!("../README.md")]

mod client;
mod crypto;
#[cfg(feature = "docker-login")]
mod login;
#[cfg(feature = "server")]
pub mod server;

pub use client::{HttpRegistry, Settings, is_link_local};
pub use crypto::RustCrypto;
#[cfg(feature = "docker-login")]
pub use login::DockerLogin;

/// Locks a mutex. No critical section here leaves its value inconsistent if it panics.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
