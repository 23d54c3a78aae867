//! The domain `landscape`.

use konfidence_sdk::landscape::{Landscapes, Settings};

use super::{Assemble, Context, Entry, Parts};

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("landscape", "Creates and owns the namespaces of Landscapes").on_by_default();

#[derive(clap::Args, Debug, Default)]
struct Flags {}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let landscapes = || Landscapes { settings: Settings { own_namespace: context.namespace.clone() } };
        parts.run(landscapes());
        parts.explain_keys(landscapes());
    }
}
