//! Text that is safe to print on a terminal.

pub use konfidence_sdk_core::text::OneLine;
