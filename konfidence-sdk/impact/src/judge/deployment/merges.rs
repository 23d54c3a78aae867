//! The entries that a client-side patch loses, because their list has one merge key twice.

use serde_json::Value;

use super::Scope;
use crate::appliers::{Merge, Role};
use crate::judge::{Report, certain};
use crate::object::json::{items, spelling};
use crate::object::{Kind, Object, covers};
use crate::predict::Fate;
use crate::rules::{self, Effect};

/// A list in which the server allows one merge key twice.
struct List<'a> {
    /// The name of its container, if it has one.
    container: &'a str,
    field: &'static str,
    key: &'static str,
    entries: &'a [Value],
}

pub(super) fn find(scope: &Scope<'_>, report: &mut Report) {
    for (_, change) in scope.changes {
        let (Some(live), Some(wanted)) = (change.entry.live.as_deref(), change.written()) else { continue };
        let is_merged = change.role == Role::Ordinary
            && (change.result.is_some() || (change.fate == Fate::Changed && change.refusal.is_none()));
        if !is_merged
            || !matches!(scope.proposal.applier().write(wanted).merge, Merge::LastApplied | Merge::LastRelease { .. })
        {
            continue;
        }
        let [before, applied, after] = [Some(live), change.entry.applied.as_deref(), change.result.as_deref()]
            .map(|side| side.map(lists).unwrap_or_default());
        for list in lists(wanted) {
            let [before, applied, after] = [&before, &applied, &after].map(|side| list.counterpart(side));
            for entry in list.entries {
                let is_ambiguous = [list.entries, before, applied]
                    .into_iter()
                    .any(|side| list.namesakes(side, entry).nth(1).is_some());
                if !is_ambiguous || !list.has(list.entries, entry) {
                    continue;
                }
                let name = list.name_of(entry);
                if change.result.is_some() && !list.has(after, entry) {
                    // A container listens on a port whether it declares it or not.
                    let has_worked = list.namesakes(before, entry).any(|earlier| protocol(earlier) == protocol(entry))
                        && list.key != "containerPort";
                    let is_gone = list.namesakes(after, entry).all(|later| protocol(later) != protocol(entry));
                    report.add(certain(has_worked && is_gone), wanted, list.field, rules::entry_lost(name, list.key));
                } else if change.result.is_none()
                    && (live.is_live() || list.namesakes(before, entry).ne(list.namesakes(list.entries, entry)))
                {
                    report.add(Effect::MayFail, wanted, list.field, rules::entry_may_be_lost(name, list.key));
                }
            }
        }
    }
}

fn lists(object: &Object) -> Vec<List<'_>> {
    let list = |container, parent, field: &'static str, key| {
        let parent: &Value = parent;
        List { container, field, key, entries: items(&parent[field.rsplit('.').next().unwrap_or_default()]) }
    };
    if object.is(Kind::Service) {
        return vec![list("", &object.json()["spec"], "spec.ports", "port")];
    } else if object.kind == Kind::Other {
        return Vec::new();
    }
    let pod = object.template().pod();
    let mut all = vec![
        list("", pod.0, "spec.template.spec.hostAliases", "ip"),
        list("", pod.0, "spec.template.spec.topologySpreadConstraints", "topologyKey"),
    ];
    for container in pod.containers().chain(pod.init_containers()) {
        all.push(list(container.name(), container.0, "spec.template.spec.containers.ports", "containerPort"));
        all.push(list(container.name(), container.0, "spec.template.spec.containers.env", "name"));
    }
    all
}

fn protocol(port: &Value) -> &str {
    port["protocol"].as_str().unwrap_or("TCP")
}

impl List<'_> {
    fn counterpart<'a>(&self, side: &[List<'a>]) -> &'a [Value] {
        side.iter()
            .find(|other| other.container == self.container && other.field == self.field)
            .map_or(&[], |other| other.entries)
    }

    fn namesakes<'a>(&self, side: &'a [Value], entry: &'a Value) -> impl DoubleEndedIterator<Item = &'a Value> {
        let key = &entry[self.key];
        side.iter().filter(move |other| other[self.key] == *key)
    }

    /// Returns whether an entry is in force. Of two environment variables, the later one is.
    fn has(&self, side: &[Value], entry: &Value) -> bool {
        let mut in_force = self.namesakes(side, entry).rev().take(if self.key == "name" { 1 } else { usize::MAX });
        in_force.any(|other| protocol(other) == protocol(entry) && covers(other, entry, false))
    }

    fn name_of(&self, entry: &Value) -> String {
        let key = spelling(&entry[self.key]);
        if matches!(self.key, "port" | "containerPort") { format!("{key}/{}", protocol(entry)) } else { key }
    }
}
