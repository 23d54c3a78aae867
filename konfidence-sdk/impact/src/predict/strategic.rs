//! The strategic merge patch that kubectl and Helm send for one of Kubernetes' own kinds.
//!
//! It has two halves: what the files have removed since they were applied last, and what differs between the files and the live object.
//! It has to be the applier's patch also where that is wrong, so entries with one merge key are confused here just as there. The
//! generated cases of `tests/real` compare the results.

use std::cell::Cell;
use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::Cause;
use crate::object::json::{fields, items, spelling};
use crate::read::openapi::Field;

type Patch = Map<String, Value>;

const ORDER: &str = "$setElementOrder/";
/// Go sorts a longer list in another way, which leaves entries with one key in no simple order.
const MAX_PREDICTABLE: usize = 12;

#[derive(Clone, Copy)]
struct Half<'a> {
    /// Whether it has only the removals, or only all else.
    removes: bool,
    is_exact: &'a Cell<bool>,
}

/// Returns the patch, and whether it is certain to be the applier's. Fails where the applier cannot make one.
pub(super) fn three_way(
    applied: &Value,
    wanted: &Value,
    live: &Value,
    schema: Field<'_>,
) -> Result<(Value, bool), Cause> {
    let is_exact = &Cell::new(true);
    let mut patch = Half { removes: true, is_exact }.of_maps(applied, wanted, schema, false)?;
    join(&mut patch, Half { removes: false, is_exact }.of_maps(live, wanted, schema, false)?, schema)?;
    Ok((patch.into(), is_exact.get()))
}

impl Half<'_> {
    /// With `retains`, the map is a union such as a volume, of which the server drops every field that the patch does not list.
    fn of_maps(self, old: &Value, new: &Value, schema: Field<'_>, retains: bool) -> Result<Patch, Cause> {
        let mut patch = Patch::new();
        for (name, value) in fields(new) {
            let field = schema.get(name);
            match (old.get(name), value) {
                (Some(earlier @ Value::Object(_)), Value::Object(_)) if !field.has_strategy("replace") => {
                    let below = self.of_maps(earlier, value, field, field.has_strategy("retainKeys"))?;
                    patch.extend((!below.is_empty()).then(|| (name.clone(), below.into())));
                }
                (Some(Value::Array(earlier)), Value::Array(later))
                    if field.has_strategy("merge") && !earlier.is_empty() =>
                {
                    let lists = if field.merge_key().is_empty() {
                        self.of_scalars(earlier, later)
                    } else {
                        self.of_entries(earlier, later, field)?
                    };
                    let named = lists.into_iter().filter(|(_, list)| !list.is_empty());
                    patch.extend(named.map(|(prefix, list)| (format!("{prefix}{name}"), list.into())));
                }
                (earlier, _) if !self.removes && earlier != Some(value) => {
                    _ = patch.insert(name.clone(), value.clone());
                }
                _ => {}
            }
        }
        let dropped = || fields(old).filter(|(name, _)| new.get(name).is_none());
        patch.extend(dropped().filter(|_| self.removes).map(|(name, _)| (name.clone(), Value::Null)));
        if retains && (!patch.is_empty() || dropped().any(|(_, value)| !value.is_null())) {
            let kept: Vec<_> = fields(new).filter(|(_, value)| !value.is_null()).map(|(name, _)| name).collect();
            patch.extend((!kept.is_empty()).then(|| ("$retainKeys".into(), json!(kept))));
        }
        Ok(patch)
    }

    /// Returns the lists for the patch, each with the prefix of its name.
    fn of_scalars(self, old: &[Value], new: &[Value]) -> [(&'static str, Vec<Value>); 2] {
        let (prefix, from, to) = if self.removes { ("$deleteFromPrimitiveList/", old, new) } else { ("", new, old) };
        let changed: Vec<_> = from.iter().filter(|value| !to.contains(value)).cloned().collect();
        let orders = if self.removes { !changed.is_empty() } else { old != new };
        [(prefix, changed), (ORDER, if orders { new.to_vec() } else { Vec::new() })]
    }

    fn of_entries(
        self,
        old: &[Value],
        new: &[Value],
        field: Field<'_>,
    ) -> Result<[(&'static str, Vec<Value>); 2], Cause> {
        let key = field.merge_key();
        let is_reordered = old.iter().map(|entry| &entry[key]).ne(new.iter().map(|entry| &entry[key]));
        // The applier pairs entries with one key from the last to the first.
        let mut groups = BTreeMap::<_, [Vec<&Value>; 2]>::new();
        for (side, list) in [old, new].into_iter().enumerate() {
            for entry in list.iter().rev() {
                groups.entry(spelling(entry.get(key).ok_or(Cause::NoMergeKey)?)).or_default()[side].push(entry);
            }
        }
        let mut entries = Vec::new();
        for [earlier, later] in groups.values() {
            let is_ambiguous = [earlier, later].iter().any(|group| group.windows(2).any(|pair| pair[0] != pair[1]));
            if is_ambiguous && is_reordered && old.len().max(new.len()) > MAX_PREDICTABLE {
                self.is_exact.set(false);
            }
            for (earlier, later) in earlier.iter().zip(later) {
                let mut entry = self.of_maps(earlier, later, field.item(), field.has_strategy("retainKeys"))?;
                if !entry.is_empty() {
                    entry.insert(key.into(), later[key].clone());
                    entries.push(entry.into());
                }
            }
            if self.removes {
                entries
                    .extend(earlier.iter().skip(later.len()).map(|gone| json!({"$patch": "delete", key: gone[key]})));
            } else {
                entries.extend(later.iter().skip(earlier.len()).copied().cloned());
            }
        }
        sort(&mut entries, new, key);
        let orders = !entries.is_empty() || (!self.removes && is_reordered);
        Ok([("", entries), (ORDER, new.iter().filter(|_| orders).map(|entry| json!({key: entry[key]})).collect())])
    }
}

/// Sorts the entries of a patch by the first place of their key in the files, with the deletions last.
fn sort(entries: &mut [Value], order: &[Value], key: &str) {
    entries.sort_by_cached_key(|entry| {
        (entry.get("$patch").is_some(), order.iter().position(|other| other[key] == entry[key]))
    });
}

/// Adds the second half to the first.
fn join(patch: &mut Patch, changes: Patch, schema: Field<'_>) -> Result<(), Cause> {
    // The directives come first, because `$` precedes the letters.
    for (name, change) in changes {
        let field = schema.get(&name);
        let key = field.merge_key();
        let order = patch.get(&format!("{ORDER}{name}")).cloned().unwrap_or_default();
        let mut ordered = items(&order).iter();
        if !key.is_empty()
            && order.is_array()
            && !items(&change).iter().all(|entry| ordered.any(|other| other[key] == entry[key]))
        {
            return Err(Cause::DuplicateEntry);
        }
        match (patch.get_mut(&name), change) {
            (Some(Value::Object(below)), Value::Object(change)) => join(below, change, field)?,
            (Some(Value::Array(entries)), Value::Array(added)) if !key.is_empty() => {
                for entry in added {
                    match (entries.iter_mut().find(|known| known[key] == entry[key]), entry) {
                        (Some(Value::Object(known)), Value::Object(entry)) => join(known, entry, field.item())?,
                        (_, entry) => entries.push(entry),
                    }
                }
                sort(entries, items(&order), key);
            }
            (_, change) => _ = patch.insert(name, change),
        }
    }
    Ok(())
}
