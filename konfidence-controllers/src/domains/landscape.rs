//! The domain `landscape`.

use std::process::ExitCode;

use konfidence_sdk::BoxFuture;
use konfidence_sdk::landscape::{Landscapes, Settings};

use super::{Assemble, Context, Entry, Parts};
use crate::arguments::Arguments;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("landscape", "Creates and owns the namespaces of Landscapes").on_by_default();

#[derive(clap::Args, Debug, Default)]
struct Flags {}

/// Runs `landscape-controller`.
pub fn run_alone(arguments: Arguments) -> BoxFuture<'static, ExitCode> {
    arguments.run_alone(const { (ENTRY.name, ENTRY.accepts_namespaces) }, |process, started| {
        process.with(Landscapes { settings: Settings { own_namespace: Some(started.namespace.clone()) } })
    })
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let landscapes = || Landscapes { settings: Settings { own_namespace: context.namespace.clone() } };
        parts.run(landscapes());
        parts.explain_keys(landscapes());
    }
}
