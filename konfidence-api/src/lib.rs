//! The Konfidence API and its web console.
