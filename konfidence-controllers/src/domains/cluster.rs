//! The domain `cluster`: the hub's side of agents.

use konfidence_kube::process::Controller;
use konfidence_kube::store::Change;
use konfidence_sdk::k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk_delivery::remote::{Contact, Contacts};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;

use super::{Assemble, Context, Entry, Parts};
use crate::metrics::metric;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("cluster", "Gives Stages to the agents of other clusters, and reports their contact");

type ByCluster = Family<[(&'static str, String); 1], Gauge>;

#[derive(clap::Args, Debug, Default)]
struct Flags {}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let help = "When the agent of a cluster last renewed its Lease";
        let last: ByCluster =
            context.metrics.registry.add(|registry| metric(registry, "cluster_last_contact_timestamp_seconds", help));
        let help = "When the newest token of a cluster's agent expires";
        let token_end: ByCluster =
            context.metrics.registry.add(|registry| metric(registry, "cluster_token_expiry_timestamp_seconds", help));
        let contacts = Contacts::new(context.namespace.as_deref().unwrap_or("konfidence-system"));
        parts.run(Controller::new(contacts).on_change(move |change: &Change<Lease>| {
            let Some(Ok(lease)) = change.after.as_ref().or(change.before.as_ref()) else { return };
            let Some(contact) = Contact::of(lease) else { return };
            let labels = [("cluster", contact.cluster)];
            for (gauges, time) in [(&last, contact.last), (&token_end, contact.token_expires)] {
                match time.filter(|_| change.after.is_some()) {
                    Some(time) => _ = gauges.get_or_create(&labels).set(time.as_second()),
                    None => _ = gauges.remove(&labels),
                }
            }
        }));
    }
}
