//! Garbage collection by owner references, as on a cluster.

use std::collections::BTreeSet;
use std::io;

use jiff::Timestamp;
use serde_json::Value;

use crate::disk::Locked;
use crate::object;

/// Deletes each object of which no owner exists, and removes references to deleted owners from the others, until nothing
/// changes. An owner of a kind that was never stored here is assumed to exist elsewhere.
pub(crate) fn collect(disk: &mut Locked<'_>, now: Timestamp) -> io::Result<()> {
    loop {
        let all = disk.all()?;
        let present: BTreeSet<String> = all.iter().map(|(_, object)| object::text(object, "uid").to_owned()).collect();
        let mut changed = false;
        for (place, object) in all {
            let owners = object::list(&object, "ownerReferences");
            let left: Vec<Value> = owners.iter().filter(|owner| exists(disk, &present, owner)).cloned().collect();
            if left.len() == owners.len() {
                continue;
            }
            let after =
                if left.is_empty() { object::deleted(&object, now) } else { Some(object::owned_by(&object, left)) };
            // An object with finalizers that is being deleted already does not change.
            if after.as_ref() != Some(&object) {
                disk.commit(&place, Some(object), after)?;
                changed = true;
            }
        }
        if !changed {
            return Ok(());
        }
    }
}

fn exists(disk: &Locked<'_>, present: &BTreeSet<String>, owner: &Value) -> bool {
    let field = |name: &str| owner[name].as_str().unwrap_or_default();
    let group = field("apiVersion").split_once('/').map_or("", |(group, _)| group);
    present.contains(field("uid")) || !disk.knows(&format!("{}.{group}", field("kind")))
}
