//! The schemas of a chart, without their references to other documents (K109).
//!
//! Helm validates the values, since it alone knows them after the defaults of all subcharts. It would also fetch any URL
//! and read any file that a schema names. So it gets an archive and schemas that were written here: whatever it would read
//! differently in the tenant's own bytes cannot hide a reference.

use std::io;

use flate2::Compression;
use serde_json::{Map, Value};

use super::MAX_BYTES;
use crate::registry::archive::{self, Owner};
use crate::text::decode_lossy;

/// Maximum nesting of packed subcharts.
const MAX_DEPTH: usize = 8;
/// The dialects that Helm knows without a request.
const DIALECTS: [&str; 6] =
    ["schema", "draft-04/schema", "draft-06/schema", "draft-07/schema", "draft/2019-09/schema", "draft/2020-12/schema"];

/// Returns the archive of a chart with schemas that refer only to themselves, for rendering a chart that is not trusted.
pub fn confine_schemas(chart: &[u8]) -> io::Result<Vec<u8>> {
    repack(chart, 0, &mut (3 * MAX_BYTES as u64))
}

/// `room` is the number of bytes that may still be unpacked.
fn repack(chart: &[u8], depth: usize, room: &mut u64) -> io::Result<Vec<u8>> {
    let Some(entries) = archive::unpack(chart, room)?.filter(|_| depth <= MAX_DEPTH) else {
        return Err(io::Error::other("its subcharts are too large or nested too deeply"));
    };
    let mut files = Vec::new();
    for (path, content) in entries {
        let Some(mut content) = content else { continue };
        let elements: Vec<_> = path.split(['/', '\\', '\0']).filter(|element| !["", "."].contains(element)).collect();
        match elements[..] {
            [.., "values.schema.json"] if !decode_lossy(&content).is_empty() => {
                // Helm drops a byte order mark.
                content = schema(decode_lossy(&content).as_bytes())
                    .map_err(|error| io::Error::other(format!("{path}: {error}")))?;
            }
            [.., "charts", name]
                if !name.starts_with(['.', '_']) && matches!(name.rsplit_once('.'), Some((_, "tgz"))) =>
            {
                content = repack(&content, depth + 1, room)?;
            }
            _ => {}
        }
        // Helm drops the first element of each path, which may have been the dot.
        let top = if path.starts_with("./") { "chart/" } else { "" };
        files.push((top.to_owned() + &elements.join("/"), content));
    }
    // Helm limits the size of a file, and a subchart is one.
    let compression = if depth == 0 { Compression::none() } else { Compression::fast() };
    archive::pack(files, Owner::Blank, compression)
}

fn schema(text: &[u8]) -> serde_json::Result<Vec<u8>> {
    let (mut schema, mut has_gaps) = (serde_json::from_slice(text)?, false);
    each_object(&mut schema, &mut |object| {
        let text = |key: &str| object.get(key).and_then(Value::as_str);
        if ["$ref", "$dynamicRef", "$recursiveRef"].into_iter().filter_map(text).any(|it| !it.starts_with('#')) {
            object.retain(|key, _| ["$schema", "$id", "$defs", "definitions", "properties"].contains(&&**key));
            has_gaps = true;
        }
        object.retain(|key, value| key != "$schema" || value.as_str().is_none_or(is_dialect));
    });
    if has_gaps {
        // A removed reference accepts everything, which these keywords would turn into the refusal of good values.
        each_object(&mut schema, &mut |object| {
            object.retain(|key, _| !["not", "if", "unevaluatedProperties"].contains(&&**key));
            if let Some(alternatives) = object.remove("oneOf") {
                object.entry("anyOf").or_insert(alternatives);
            }
        });
    }
    serde_json::to_vec(&schema)
}

fn is_dialect(url: &str) -> bool {
    let path = url.strip_prefix("http://json-schema.org/").or(url.strip_prefix("https://json-schema.org/"));
    path.is_some_and(|path| DIALECTS.contains(&path.strip_suffix('#').unwrap_or(path)))
}

fn each_object(value: &mut Value, visit: &mut impl FnMut(&mut Map<String, Value>)) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| each_object(item, visit)),
        Value::Object(object) => {
            visit(object);
            object.values_mut().for_each(|member| each_object(member, visit));
        }
        _ => {}
    }
}
