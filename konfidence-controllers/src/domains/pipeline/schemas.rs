//! The schemas of a chart, without their references to other documents (K109).
//!
//! Helm validates the values, since it alone knows them after the defaults of all subcharts. It would also fetch any URL
//! and read any file that a schema names. So it gets an archive and schemas that were written here: whatever it would read
//! differently in the tenant's own bytes cannot hide a reference.

use std::io::{self, Read};

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use konfidence_sdk::pipeline::MAX_BYTES;
use serde_json::{Map, Value};

/// Maximum nesting of packed subcharts.
const MAX_DEPTH: usize = 8;
/// The dialects that Helm knows without a request.
const DIALECTS: [&str; 6] =
    ["schema", "draft-04/schema", "draft-06/schema", "draft-07/schema", "draft/2019-09/schema", "draft/2020-12/schema"];

/// Returns the chart with schemas that refer only to themselves.
pub(super) fn confine(chart: &[u8]) -> Result<Vec<u8>, String> {
    repack(chart, 0, &mut (3 * MAX_BYTES as u64)).map_err(|error| {
        format!("the chart's schemas cannot be read: {error}; correct that, or set render.helm.skipSchemaValidation")
    })
}

/// `room` is the number of bytes that may still be unpacked.
fn repack(chart: &[u8], depth: usize, room: &mut u64) -> io::Result<Vec<u8>> {
    let too_large = || io::Error::other("its subcharts are too large or nested too deeply");
    let mut unpacked = Vec::new();
    MultiGzDecoder::new(chart).take(*room + 1).read_to_end(&mut unpacked)?;
    *room = room.checked_sub(unpacked.len() as u64).filter(|_| depth <= MAX_DEPTH).ok_or_else(too_large)?;
    // Helm limits the size of a file, and a subchart is one.
    let compression = if depth == 0 { Compression::none() } else { Compression::fast() };
    let mut packed = tar::Builder::new(GzEncoder::new(Vec::new(), compression));
    for entry in tar::Archive::new(&unpacked[..]).entries()? {
        let (mut entry, mut content) = (entry?, Vec::new());
        if !entry.header().entry_type().is_file() {
            continue;
        }
        entry.read_to_end(&mut content)?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let elements: Vec<_> = path.split(['/', '\\', '\0']).filter(|element| !["", "."].contains(element)).collect();
        // Helm drops a byte order mark from every file.
        let bytes = content.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&content);
        match elements[..] {
            [.., "values.schema.json"] if !bytes.is_empty() => {
                content = schema(bytes).map_err(|error| io::Error::other(format!("{path}: {error}")))?;
            }
            [.., "charts", name]
                if !name.starts_with(['.', '_']) && matches!(name.rsplit_once('.'), Some((_, "tgz"))) =>
            {
                content = repack(bytes, depth + 1, room)?;
            }
            _ => {}
        }
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        // Helm drops the first element of each path, which may have been the dot.
        let top = if path.starts_with("./") { "chart/" } else { "" };
        packed.append_data(&mut header, top.to_owned() + &elements.join("/"), &content[..])?;
    }
    packed.into_inner()?.finish()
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
