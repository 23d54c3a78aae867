//! The tests that need only the public API, or several domains at once.

mod operations;
mod releases;
mod sim;
mod upgrade;

/// The system's allocator would take a tenth of these tests' time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
