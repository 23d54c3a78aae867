//! The integration tests of this package. They are one program, so that what they share is compiled and linked once.

mod quoted;
mod tasting;
