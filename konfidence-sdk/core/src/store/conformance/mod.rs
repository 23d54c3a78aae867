//! Conformance suite for implementations of a store.
//!
//! Each law is one async function. The rules of this crate rely on these laws and on nothing else. A law uses only the
//! ports, on Stages and on probe kinds of its own; an API server needs their [`definitions`]. The [`Subject`] provides
//! what the ports do not: empty namespaces, the passing of time, the compaction of history.

mod deletes;
mod fixture;
mod kinds;
mod probe;
mod reads;
mod report;
mod watches;
mod writes;

#[cfg(test)]
mod tests;

pub use probe::{ClusterProbe, NewerProbe, Probe, UnservedProbe, definitions};
pub use report::ConformanceReport;

use async_trait::async_trait;
use futures::future::BoxFuture;
use konfidence_types::Stage;

use self::fixture::Fixture;
use self::report::{Breach, LawResult};
use super::{ObjectStore, ObjectWatch, StoreError};

/// The place where one law runs: a store and two empty namespaces without other writers.
pub struct Site<S> {
    /// The store under test.
    pub store: S,
    /// The namespace in which the law acts.
    pub namespace: String,
    /// A second namespace, to test isolation.
    pub elsewhere: String,
}

/// An implementation under test.
#[async_trait]
pub trait Subject: Send + Sync + 'static {
    /// The type of the store.
    type Store: ObjectStore<Probe>
        + ObjectWatch<Probe>
        + ObjectStore<NewerProbe>
        + ObjectStore<ClusterProbe>
        + ObjectStore<UnservedProbe>
        + ObjectStore<Stage>
        + ObjectWatch<Stage>;

    /// Creates a site for one law: a new store, or new namespaces in the same one.
    ///
    /// # Errors
    /// Any error; the law is reported as broken with it.
    async fn site(&self) -> Result<Site<Self::Store>, StoreError>;

    /// Sleeps briefly, if watches or garbage collection lag behind writes. A law waits for at most 200 pauses.
    async fn pause(&self) {}

    /// Compacts the server's history. Returns `false` if that is not possible.
    async fn forget_history(&self, _store: &Self::Store) -> bool {
        false
    }

    /// Returns a version that is already compacted, for a server that cannot compact on request.
    async fn forgotten_version(&self, _store: &Self::Store) -> Option<String> {
        None
    }

    /// Returns whether objects without an existing owner are deleted; a bare API server does not do that.
    fn collects_garbage(&self) -> bool {
        true
    }
}

/// Maximum number of pauses in one wait.
const MAX_PAUSES: usize = 200;

struct Law<S: Subject> {
    name: &'static str,
    check: for<'a> fn(&'a Fixture<'a, S>) -> BoxFuture<'a, LawResult>,
}

/// Checks every law, each at a site of its own.
pub async fn run<S: Subject>(subject: &S) -> ConformanceReport {
    let mut report = ConformanceReport::default();
    for law in laws() {
        let result = match subject.site().await {
            Err(error) => Err(Breach::Broken(format!("no site: {error}"))),
            Ok(site) => (law.check)(&Fixture::new(subject, site)).await,
        };
        report.0.push((law.name, result));
    }
    report
}

macro_rules! table {
    ($($module:ident :: $law:ident),+ $(,)?) => {
        vec![$(Law { name: stringify!($law), check: |fixture| Box::pin($module::$law(fixture)) }),+]
    };
}

fn laws<S: Subject>() -> Vec<Law<S>> {
    table![
        writes::a_create_gives_what_the_server_sets,
        writes::a_name_is_taken_once,
        writes::a_create_takes_no_status,
        writes::a_patch_on_an_old_version_conflicts_and_changes_nothing,
        writes::a_patch_for_another_uid_conflicts,
        writes::a_patch_without_version_is_refused,
        writes::a_patch_changes_what_it_names_and_keeps_the_rest,
        writes::a_patch_keeps_fields_that_the_kind_does_not_know,
        writes::a_patch_of_the_object_leaves_the_status,
        writes::a_patch_of_the_status_leaves_the_object,
        writes::the_generation_counts_changes_of_the_spec_only,
        writes::a_patch_that_changes_nothing_keeps_the_version,
        writes::writing_an_absent_object_is_not_found,
        deletes::a_delete_of_another_uid_conflicts,
        deletes::a_delete_of_an_old_version_conflicts,
        deletes::a_finalizer_holds_a_deleted_object,
        deletes::a_deleted_object_takes_no_new_finalizer,
        deletes::a_recreated_object_has_a_new_uid,
        deletes::dependants_are_deleted_with_their_last_owner,
        reads::a_live_read_shows_every_write,
        reads::a_read_shows_ones_own_writes,
        reads::an_absent_object_is_no_error,
        reads::a_list_is_ordered_and_keeps_to_its_namespace,
        reads::an_index_equals_a_filtered_list,
        reads::a_field_selector_equals_a_filtered_list,
        kinds::a_cluster_scoped_object_has_no_namespace,
        kinds::a_kind_that_is_not_served_is_an_error,
        kinds::a_stage_with_a_damaged_status_is_read,
        watches::a_watch_shows_every_change_in_order_from_any_version,
        watches::a_watch_without_version_shows_what_is_there_first,
        watches::a_list_and_a_watch_leave_no_gap,
        watches::a_watch_keeps_to_its_namespace,
        watches::a_watch_of_an_index_sees_objects_enter_and_leave,
        watches::a_watch_from_a_forgotten_version_is_expired,
    ]
}
