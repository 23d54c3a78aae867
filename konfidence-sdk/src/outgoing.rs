//! The trait through which notifications and checks send HTTP requests. `konfidence-registry` implements it.

pub use konfidence_sdk_core::outgoing::{Destination, NoResponse, Outgoing, Request, Response};
