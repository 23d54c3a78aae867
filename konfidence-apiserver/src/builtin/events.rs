//! Expiry of Events.

use std::sync::PoisonError;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::store::Precondition;
use serde_json::Value;

use crate::json::text;
use crate::resource::Resource;
use crate::state::Api;

/// Retention of an event after its last occurrence, as in kube-apiserver.
const LIFETIME: SignedDuration = SignedDuration::from_hours(1);
/// Minimum interval between scans for expired events.
const SCAN_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

/// Deletes expired events. It runs before requests for events, so it needs no timer.
pub(crate) fn expire(api: &Api, events: &Resource) {
    let now = api.clock.now();
    {
        let mut last = api.last_expiry.lock().unwrap_or_else(PoisonError::into_inner);
        if now.duration_since(*last) < SCAN_INTERVAL {
            return;
        }
        *last = now;
    }
    let Some(collection) = &events.collection else { return };
    for event in collection.list(None).items {
        if now.duration_since(last_occurrence(event.json())) > LIFETIME {
            let unchanged = Precondition {
                uid: Some(event.uid().to_owned()),
                resource_version: Some(event.resource_version().to_owned()),
            };
            // The precondition keeps an event that recurred in the meantime.
            let _ = collection.delete(event.namespace(), event.name(), &unchanged, None);
        }
    }
}

fn last_occurrence(event: &Value) -> Timestamp {
    ["/metadata/creationTimestamp", "/eventTime", "/lastTimestamp", "/series/lastObservedTime"]
        .iter()
        .filter_map(|field| text(event, field).parse().ok())
        .max()
        .unwrap_or_default()
}
