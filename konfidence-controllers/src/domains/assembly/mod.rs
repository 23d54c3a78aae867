//! The domain `assembly`.

mod hook;
mod metrics;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::store::ObjectStore;
use konfidence_sdk::types::VectorTemplate;
use konfidence_sdk_assembly::{self as assembly, Assembly, AssemblySettings};

use self::hook::Hook;
use self::metrics::AssemblyMetrics;
use super::{Assemble, Context, Entry, Parts};

pub(super) const ENTRY: Entry = Entry::new::<Flags>("assembly", "Assembles the vectors of templates in OCI registries")
    .accepting_namespaces()
    .on_in_dev();

#[derive(clap::Args, Debug, Default)]
struct Flags {
    /// Assembly: also assemble the templates that have no annotation konfidence.cloud/mode
    #[arg(long, env = "KONFIDENCE_ASSEMBLE_BY_DEFAULT", value_name = "BOOL", default_value = "false")]
    #[arg(action = clap::ArgAction::Set, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    assemble_by_default: bool,
    /// Assembly: accept the notifications of registries on this address, at /hooks/registry/HOST
    #[arg(long, env = "KONFIDENCE_HOOK_LISTEN", value_name = "ADDRESS", requires = "hook_token_file")]
    hook_listen: Option<SocketAddr>,
    /// Assembly: the file with the token that notifications must carry, or be signed with
    #[arg(long, env = "KONFIDENCE_HOOK_TOKEN_FILE", value_name = "FILE", requires = "hook_listen")]
    #[arg(value_parser = crate::arguments::path)]
    hook_token_file: Option<PathBuf>,
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let mut settings = AssemblySettings::default();
        (settings.by_default, settings.hosts) = (self.assemble_by_default, context.hosts());
        let domain = Assembly::new(context.registry(), context.cryptography(), settings)
            .with_shared_login(context.shared_login());

        let metrics = context.metrics.registry.add(|all| AssemblyMetrics::register(all, &domain, &context.clock));
        let counting = metrics.clone();
        let mut controller = Controller::new(domain.clone())
            .observed_by(Arc::new(metrics.clone()))
            .on_change(move |change| counting.count_templates(change));
        if let Some((address, token_file)) = self.hook_listen.zip(self.hook_token_file.clone()) {
            match Hook::open(address, token_file, domain, metrics) {
                Ok((hook, listener)) => {
                    let (following, clock) = (hook.clone(), context.clock.clone());
                    controller = controller
                        .on_change(move |change| following.follow(change))
                        .beside(move |store, leads| hook.serve(listener, store, clock, leads));
                }
                Err(failure) => parts.fail(failure),
            }
        }
        parts.run(controller);

        parts.explain::<VectorTemplate, _>(|store, _, key| async move {
            let fact = store.get(&key).await?.and_then(|template| assembly::explain(&template));
            Ok(fact.map(|fact| Fact::new("template", FactState::Note, format!("VectorTemplate {key}")).with([fact])))
        });
    }
}
