//! JSON patch (RFC 6902).

use json_patch::jsonptr::Pointer;
use json_patch::{AddOperation, PatchOperation};
use konfidence_sdk_core::store::engine::nesting;
use serde_json::Value;

use crate::json::MAX_DEPTH;
use crate::status::{ApiError, ApiResult};

/// Maximum number of operations, as on kube-apiserver.
const MAX_OPERATIONS: usize = 10_000;
/// Maximum total size of a patch's copies, in bytes of JSON. Each copy can double the object.
const MAX_COPIED: usize = 3 << 20;

/// Applies a patch. After an error the object is partly patched and must be discarded.
///
/// # Errors
/// 400 if the patch is not a list, 413 if it has too many operations, 422 if one fails or exceeds a limit.
pub(crate) fn apply(patch: &Value, object: &mut Value) -> ApiResult<()> {
    let operations = patch.as_array().ok_or_else(|| ApiError::bad_request("a JSON patch must be a list"))?;
    if operations.len() > MAX_OPERATIONS {
        return Err(ApiError::too_large(&format!("a JSON patch may have at most {MAX_OPERATIONS} operations")));
    }
    let mut copied = 0;
    for (index, operation) in operations.iter().enumerate() {
        apply_one(operation.clone(), object, &mut copied)
            .map_err(|why| ApiError::new(422, "Invalid", format!("operation {index} of the patch failed: {why}")))?;
    }
    Ok(())
}

fn apply_one(mut operation: Value, object: &mut Value, copied: &mut usize) -> Result<(), String> {
    for name in ["path", "from"] {
        // kube-apiserver ignores what precedes the first slash.
        if let Some(Value::String(path)) = operation.get_mut(name) {
            path.drain(..path.find('/').unwrap_or_default());
        }
    }
    let operation = match serde_json::from_value(operation).map_err(|error| error.to_string())? {
        // kube-apiserver also replaces a missing field of an existing object.
        PatchOperation::Replace(replace) if has_parent_object(object, &replace.path) => {
            PatchOperation::Add(AddOperation { path: replace.path, value: replace.value })
        }
        other => other,
    };
    if let PatchOperation::Copy(copy) = &operation {
        *copied += object.pointer(copy.from.as_str()).map_or(0, |value| value.to_string().len());
        if *copied > MAX_COPIED {
            return Err(format!("the copies exceed {MAX_COPIED} bytes"));
        }
    }
    // Before every operation: a series of them could build a value that overflows the stack when it is dropped.
    if resulting_depth(&operation, object) > MAX_DEPTH {
        return Err(format!("the result is nested deeper than {MAX_DEPTH} levels"));
    }
    json_patch::patch(object, &[operation]).map_err(|error| error.kind.to_string())
}

/// Returns the depth that the value of an operation reaches in the object.
fn resulting_depth(operation: &PatchOperation, object: &Value) -> usize {
    let there = |path: &Pointer| object.pointer(path.as_str()).map_or(0, nesting);
    let (path, levels) = match operation {
        PatchOperation::Add(add) => (&add.path, nesting(&add.value)),
        PatchOperation::Replace(replace) => (&replace.path, nesting(&replace.value)),
        PatchOperation::Copy(copy) => (&copy.path, there(&copy.from)),
        PatchOperation::Move(moved) => (&moved.path, there(&moved.from)),
        PatchOperation::Remove(_) | PatchOperation::Test(_) => return 0,
    };
    path.tokens().count() + levels
}

/// Reports whether the parent of `path` is an existing object.
fn has_parent_object(object: &Value, path: &Pointer) -> bool {
    path.parent().and_then(|parent| object.pointer(parent.as_str())).is_some_and(Value::is_object)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn doubling_copies_are_refused_before_memory_fills() {
        let doubling = |count: usize| {
            let copy = |number| json!({"op": "copy", "from": "/data", "path": format!("/data/{number}")});
            (0..count).map(copy).collect::<Value>()
        };
        let object = json!({"data": {"a": "x".repeat(1000)}});
        let mut few = object.clone();
        assert!(apply(&doubling(10), &mut few).is_ok());
        assert!(few.to_string().len() > 1_000_000);
        let mut many = object.clone();
        assert_eq!(apply(&doubling(60), &mut many).unwrap_err().code, 422);
    }
}
