//! `get --watch`: each change of the objects, across restarts of the server.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::TryStreamExt;
use futures::future::try_join_all;

use super::Printer;
use super::source::{Item, Listing, Source};
use crate::cluster::Cluster;
use crate::failure::{Failure, one_line};
use crate::format::complain;

/// Pause between the end of a watch and the next list.
const PAUSE: Duration = Duration::from_secs(1);

/// Number of failures in a row after which an outage is reported.
const QUIET_FAILURES: u32 = 5;

/// Prints the changes after the listings, which have been printed. It returns only with a failure.
pub(super) async fn follow(cluster: &Cluster, read: Vec<(Source, Listing)>, printer: Printer) -> Result<(), Failure> {
    let printer = RefCell::new(printer);
    let following = read.into_iter().map(|(source, listing)| {
        let shown = listing.items.into_iter().map(|item| (key(&item), item)).collect();
        Follower { cluster, source, printer: &printer, shown, failures: 0, has_watched: false }.run(listing.version)
    });
    try_join_all(following).await.map(drop)
}

/// Follows one source.
struct Follower<'a> {
    cluster: &'a Cluster,
    source: Source,
    printer: &'a RefCell<Printer>,
    /// The last state of each object that exists, so that a new list prints only what has changed.
    shown: BTreeMap<(String, String), Item>,
    failures: u32,
    has_watched: bool,
}

/// Reason why a watch ended early.
enum Ended {
    Request(kube::Error),
    Output(Failure),
}

impl Follower<'_> {
    async fn run(mut self, version: String) -> Result<(), Failure> {
        let mut version = Some(version);
        loop {
            match self.watch(version.take()).await {
                Ok(()) => {}
                Err(Ended::Output(failure)) => return Err(failure),
                // A refusal of the first watch is permanent. Later it may be that of a server which is starting.
                Err(Ended::Request(kube::Error::Api(status)))
                    if !self.has_watched && matches!(status.code, 401 | 403 | 404 | 405) =>
                {
                    return Err(self.cluster.failure(kube::Error::Api(status)));
                }
                Err(Ended::Request(error)) => {
                    self.failures = self.failures.saturating_add(1);
                    if self.failures == QUIET_FAILURES {
                        complain(format!(
                            "cannot watch {}, still trying: {}",
                            self.source.kind.plural(),
                            one_line(&error)
                        ));
                    }
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Watches from `version`, or from a new list: after a restart the server may count its versions anew.
    async fn watch(&mut self, version: Option<String>) -> Result<(), Ended> {
        let version = match version {
            Some(version) => version,
            None => self.catch_up().await?,
        };
        let mut changes = self.source.watch(self.cluster, &version).await.map_err(Ended::Request)?;
        (self.failures, self.has_watched) = (0, true);
        while let Some((items, are_deleted)) = changes.try_next().await.map_err(Ended::Request)? {
            for item in items {
                if are_deleted {
                    self.shown.remove(&key(&item));
                    self.print(&item)?;
                } else {
                    self.update(item)?;
                }
            }
        }
        Ok(())
    }

    /// Lists, prints what has changed or was deleted since the last watch, and returns the version of the list.
    async fn catch_up(&mut self) -> Result<String, Ended> {
        let Listing { items, version } = self.source.list(self.cluster).await.map_err(Ended::Request)?;
        let mut deleted = std::mem::take(&mut self.shown);
        for item in items {
            self.shown.extend(deleted.remove_entry(&key(&item)));
            self.update(item)?;
        }
        deleted.values().try_for_each(|item| self.print(item))?;
        Ok(version)
    }

    fn update(&mut self, item: Item) -> Result<(), Ended> {
        let last = self.shown.get(&key(&item));
        if last.is_none_or(|last| last.metadata.resource_version != item.metadata.resource_version) {
            self.print(&item)?;
        }
        self.shown.insert(key(&item), item);
        Ok(())
    }

    fn print(&self, item: &Item) -> Result<(), Ended> {
        self.printer.borrow_mut().print(&[item]).map_err(Ended::Output)
    }
}

fn key(item: &Item) -> (String, String) {
    (item.metadata.namespace.clone(), item.metadata.name.clone())
}
