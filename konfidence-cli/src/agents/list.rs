//! `konfidence cluster list` (L23).

use clap::Args;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_sdk_delivery::remote::Contact;
use konfidence_types::cluster::ClusterReason;
use serde::Serialize;

use super::access::{Grant, Hub};
use crate::cluster::ClusterArgs;
use crate::failure::Failure;
use crate::format::{ObjectFormat, columns, complain, say, say_lines};

/// How long before its end a token is reported.
const NOTICE: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Show each cluster with its last contact, the release of its agent, and its landscapes
#[derive(Args)]
pub(super) struct List {
    /// Print the clusters as data
    #[arg(short, long, value_enum)]
    output: Option<ObjectFormat>,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: String,
    /// The reason that `Connected` has on its Stages, apart from those that concern one landscape.
    state: &'static str,
    last_contact: Option<Timestamp>,
    version: String,
    landscapes: Vec<String>,
    token_expires: Option<Timestamp>,
    /// The Stages that it runs and the hub does not have.
    orphans: Vec<String>,
    /// All that a user should act on, each with its remedy.
    notes: Vec<String>,
}

impl Row {
    fn of(contact: Contact, grants: &[Grant], now: Timestamp) -> Self {
        let (name, obstacle) = (&contact.cluster, contact.obstacle(now));
        let own = || grants.iter().filter(|it| it.cluster == *name);
        let refused = own().filter_map(|it| contact.obstacle_in(&it.namespace, now)).filter(|_| obstacle.is_none());
        let expiry =
            contact.token_expires.filter(|end| (SignedDuration::ZERO..NOTICE).contains(&end.duration_since(now)));
        let orphans = contact.report.orphans.iter().map(|orphan| {
            format!(
                "it keeps running the Stage {orphan}, which the hub does not have for it; restore the Stage, or delete its \
                 Anchor in that cluster to remove its route and its vectors"
            )
        });
        let notes = (obstacle.clone().into_iter().chain(refused).map(|(_, message)| message))
            .chain(contact.rivalry(now))
            .chain(expiry.map(|end| {
                format!("its token expires at {end:.0}; run `konfidence cluster join {name}` for a new one")
            }))
            .chain(orphans);
        Self {
            notes: notes.collect(),
            landscapes: own().map(|it| it.landscape.clone()).collect(),
            state: obstacle.map_or(ClusterReason::InContact, |(reason, _)| reason).as_str(),
            last_contact: contact.last,
            token_expires: contact.token_expires,
            name: contact.cluster,
            version: contact.report.version,
            orphans: contact.report.orphans,
        }
    }

    fn cells(&self, now: Timestamp) -> Vec<String> {
        let ago = |time| format!("{:#} ago", SignedDuration::from_secs(now.duration_since(time).as_secs().max(0)));
        let contact = self.last_contact.map_or("never".into(), ago);
        vec![self.name.clone(), self.state.into(), contact, self.version.clone(), self.landscapes.join(", ")]
    }
}

impl List {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let cluster = self.cluster.connect().await?;
        let hub = Hub::find(&cluster).await?;
        let (grants, leases) =
            (hub.grants().await?, cluster.store.list(&Query::<Lease>::within(&hub.namespace)).await?);
        let now = cluster.clock.now();
        let rows: Vec<_> =
            leases.items.iter().filter_map(|it| Contact::of(it)).map(|it| Row::of(it, &grants, now)).collect();
        if let Some(format) = self.output {
            return format.print(&serde_json::json!({"clusters": rows}));
        }
        if rows.is_empty() {
            complain("no cluster has joined: `konfidence cluster join` adds one");
            return Ok(());
        }
        let headers = ["name", "state", "last contact", "version", "landscapes"].map(str::to_owned);
        say_lines(&columns(&headers, &rows.iter().map(|row| row.cells(now)).collect::<Vec<_>>()))?;
        let notes: Vec<_> =
            rows.iter().flat_map(|row| row.notes.iter().map(|note| format!("{}: {note}", row.name))).collect();
        notes.first().map(|_| String::new()).iter().chain(&notes).try_for_each(say)
    }
}
