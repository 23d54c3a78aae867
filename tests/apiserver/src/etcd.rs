//! The objects of a server as etcd has them, past the API server and its admission.

use std::io::{self, BufRead, BufReader, Write as _};
use std::net::TcpStream;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use crate::Error;

/// One write. An object is null if it does not exist, or if it is of a built-in kind that the server has encoded.
#[derive(Clone, Debug)]
pub struct Write {
    /// Its place in the order of all writes.
    pub revision: u64,
    /// The object before it, without `managedFields`.
    pub old: Value,
    /// The object after it, without `managedFields`.
    pub new: Value,
}

impl Write {
    /// Returns the last state of the object, also if it was deleted.
    pub fn object(&self) -> &Value {
        if self.new.is_null() { &self.old } else { &self.new }
    }

    /// Returns whether the value at a JSON pointer has changed.
    pub fn changes(&self, pointer: &str) -> bool {
        self.old.pointer(pointer) != self.new.pointer(pointer)
    }
}

/// Returns all writes from the first on, and blocks for further ones until etcd ends. Unlike the watches of the API, they
/// have one order across kinds, and no gap when the API server restarts.
pub fn writes(url: &str) -> Result<impl Iterator<Item = Write> + use<>, Error> {
    // The zero byte in base64: as both ends of a range, all keys.
    let all = json!({"create_request": {"key": "AA==", "range_end": "AA==", "start_revision": 1, "prev_kv": true}});
    Ok(post(url, "/v3/watch", &all)?.flat_map(|mut line| {
        let events: Vec<Value> = serde_json::from_value(line["result"]["events"].take()).unwrap_or_default();
        events.into_iter().map(|event| Write {
            revision: number(&event["kv"]["mod_revision"]),
            old: object(&event["prev_kv"]),
            new: object(&event["kv"]),
        })
    }))
}

/// Returns the revision of the last write.
pub fn revision(url: &str) -> Result<u64, Error> {
    let answer = post(url, "/v3/kv/range", &json!({"key": "AA=="}))?.next().unwrap_or_default();
    Ok(number(&answer["header"]["revision"]))
}

/// Stores up to 128 objects in one transaction, with their uids, generations and statuses. The plural of each kind must
/// be its name with an `s`.
pub fn store(url: &str, objects: &[Value]) -> Result<(), Error> {
    let put = |object: &Value| {
        let mut object = object.clone();
        object["metadata"].as_object_mut().and_then(|metadata| metadata.remove("resourceVersion"));
        let group = object["apiVersion"].as_str().and_then(|it| Some(it.split_once('/')?.0));
        let plural = object["kind"].as_str().map(|kind| kind.to_lowercase() + "s");
        let [namespace, name] = ["namespace", "name"].map(|field| object["metadata"][field].as_str());
        let parts = [Some("/registry"), group, plural.as_deref(), namespace, name];
        let key = parts.into_iter().flatten().collect::<Vec<_>>().join("/");
        let [key, value] = [key, object.to_string()].map(|text| BASE64_STANDARD.encode(text));
        json!({"requestPut": {"key": key, "value": value}})
    };
    post(url, "/v3/kv/txn", &json!({"success": objects.iter().map(put).collect::<Value>()})).map(drop)
}

/// Returns the lines of the answer. With HTTP/1.0 they come without chunks.
fn post(url: &str, path: &str, body: &Value) -> Result<impl Iterator<Item = Value> + use<>, Error> {
    let exchange = || {
        let (mut stream, body) = (TcpStream::connect(url.trim_start_matches("http://"))?, body.to_string());
        stream.write_all(format!("POST {path} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())?;
        let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
        match lines.next() {
            Some(status) if status.contains(" 200 ") => Ok(lines),
            status => Err(io::Error::other(status.into_iter().chain(lines).collect::<Vec<_>>().join("; "))),
        }
    };
    let lines = exchange().map_err(Error::file(format!("send {path} to etcd")))?;
    Ok(lines.skip_while(|line| !line.is_empty()).filter_map(|line| line.parse().ok()))
}

fn number(text: &Value) -> u64 {
    text.as_str().and_then(|text| text.parse().ok()).unwrap_or_default()
}

fn object(entry: &Value) -> Value {
    let bytes = BASE64_STANDARD.decode(entry["value"].as_str().unwrap_or_default()).unwrap_or_default();
    let mut object: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.remove("managedFields");
    }
    object
}
