//! The domain that sends a message when something happens in a project.

pub use konfidence_sdk_notification::Notifications;
