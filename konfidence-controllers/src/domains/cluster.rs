//! The domain `cluster`: the hub's side of agents.

use konfidence_kube::process::Controller;
use konfidence_kube::store::Change;
use konfidence_sdk::delivery::remote::{Contact, Contacts};
use konfidence_sdk::k8s_openapi::api::coordination::v1::Lease;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;

use super::{Assemble, Context, Entry, Parts};
use crate::metrics::metric;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("cluster", "Gives Stages to the agents of other clusters, and reports their contact");

#[derive(clap::Args, Debug, Default)]
struct Flags {}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let help = "When the agent of a cluster last renewed its Lease";
        let last: Family<[(&'static str, String); 1], Gauge> =
            context.metrics.registry.add(|registry| metric(registry, "cluster_last_contact_timestamp_seconds", help));
        let contacts = Contacts::new(context.namespace.as_deref().unwrap_or("konfidence-system"));
        parts.run(Controller::new(contacts).on_change(move |change: &Change<Lease>| {
            let Some(Ok(lease)) = change.after.as_ref().or(change.before.as_ref()) else { return };
            let Some(contact) = Contact::of(lease) else { return };
            let labels = [("cluster", contact.cluster)];
            match contact.last.filter(|_| change.after.is_some()) {
                Some(time) => _ = last.get_or_create(&labels).set(time.as_second()),
                None => _ = last.remove(&labels),
            }
        }));
    }
}
