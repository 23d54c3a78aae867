//! The integration tests of this package. They are one program, so that what they share is compiled and linked once.

mod crds;
mod go_duration;
#[cfg(feature = "cel")]
mod rules;
mod vocabulary;
