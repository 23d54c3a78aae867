//! Patches of Kustomize for single objects, by which Flux repeats a change on what Helm renders in the cluster.

use serde_json::{Value, json};

use super::{Kind, Object};
use crate::format::Patch;

/// One change of an object, at a JSON pointer.
#[derive(Clone, Debug)]
pub(crate) enum Edit {
    /// Sets a field, or replaces an item of a list.
    Set(String, Value),
    /// Removes a field or an item.
    Remove(String),
}

/// The patches for an object.
pub(crate) trait Patching {
    /// Makes the `edits` in their order, and returns the patch that repeats them.
    fn amend(&mut self, edits: Vec<Edit>) -> Patch;
    fn patch(&self, patch: &Value) -> Patch;
    /// Returns a patch that merges `fields` into it.
    fn merging(&self, fields: Value) -> Patch;
    fn removal(&self) -> Patch;
    fn replacing(&self, pointer: &str, value: &str) -> Patch;
    /// Returns the pattern of its names in the cluster, if it is a Job that is named after the release's revision (D5).
    ///
    /// Such a Job has a 1 in its name when it is rendered here. The pattern must fit no other Job of `all`.
    fn name_in_any_revision(&self, all: &[Object]) -> Option<String>;
}

impl Patching for Object {
    fn amend(&mut self, edits: Vec<Edit>) -> Patch {
        let operations = self.edit(|json| edits.into_iter().flat_map(|edit| apply(json, edit)).collect());
        self.patch(&operations)
    }

    fn patch(&self, patch: &Value) -> Patch {
        Patch::new(self.kind_name(), self.name(), patch)
    }

    fn merging(&self, mut fields: Value) -> Patch {
        fields["apiVersion"] = self.api_version().into();
        fields["kind"] = self.kind_name().into();
        // Kustomize wants a name, and takes the object from the target of the patch.
        fields["metadata"]["name"] = "any".into();
        self.patch(&fields)
    }

    fn removal(&self) -> Patch {
        let metadata = json!({"name": self.name()});
        self.patch(&json!({"$patch": "delete", "apiVersion": self.api_version(), "kind": self.kind_name(), "metadata": metadata}))
    }

    fn replacing(&self, pointer: &str, value: &str) -> Patch {
        self.patch(&json!([{"op": "replace", "path": pointer, "value": value}]))
    }

    fn name_in_any_revision(&self, all: &[Self]) -> Option<String> {
        let parts = self.name().split('-').map(|part| if part == "1" { "[0-9]+".into() } else { regex::escape(part) });
        let pattern = parts.collect::<Vec<_>>().join("-");
        let whole_name = regex::Regex::new(&format!("^{pattern}$")).ok()?;
        let fitting = all.iter().filter(|object| object.is(Kind::Job) && whole_name.is_match(object.name()));
        (pattern.contains('[') && fitting.count() == 1).then_some(pattern)
    }
}

/// Makes one edit, and returns it as operations of a JSON patch.
fn apply(json: &mut Value, edit: Edit) -> Vec<Value> {
    let (Edit::Set(pointer, _) | Edit::Remove(pointer)) = edit.clone();
    let (parent, last) = pointer.rsplit_once('/').unwrap_or_default();
    let field = last.replace("~1", "/").replace("~0", "~");
    let index = last.parse::<usize>().unwrap_or(usize::MAX);
    match (json.pointer_mut(parent), edit) {
        (Some(Value::Object(fields)), Edit::Set(_, value)) => {
            fields.insert(field, value.clone());
            vec![json!({"op": "add", "path": pointer, "value": value})]
        }
        (Some(Value::Array(all)), Edit::Set(_, value)) if index < all.len() => {
            all[index] = value.clone();
            vec![json!({"op": "replace", "path": pointer, "value": value})]
        }
        (Some(Value::Object(fields)), Edit::Remove(_)) => {
            fields.remove(&field).map(|_| json!({"op": "remove", "path": pointer})).into_iter().collect()
        }
        (Some(Value::Array(all)), Edit::Remove(_)) if index < all.len() => {
            // In the cluster Helm may render a list of another length, and must then not lose another item.
            let name = all.remove(index).get("name").cloned();
            let guard = name.map(|name| json!({"op": "test", "path": format!("{pointer}/name"), "value": name}));
            guard.into_iter().chain([json!({"op": "remove", "path": pointer})]).collect()
        }
        _ => Vec::new(),
    }
}
