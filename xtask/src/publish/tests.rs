//! The real cargo publishes three tiny crates to a registry on a local port.

use std::collections::{BTreeMap, VecDeque};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};

use super::*;
use crate::files;

#[derive(Default)]
struct Registry {
    /// The index entry of each crate.
    index: BTreeMap<String, Value>,
    uploaded: Vec<String>,
    /// The HTTP statuses of the next uploads. Later ones succeed.
    statuses: VecDeque<&'static str>,
}

impl Registry {
    fn respond(&mut self, mut stream: &TcpStream) {
        let mut reader = BufReader::new(stream);
        let head: Vec<_> = (&mut reader).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        let path = head[0].split(' ').nth(1).unwrap();
        let (status, body) = if path == "/config.json" {
            let url = format!("http://{}", stream.local_addr().unwrap());
            ("200 OK", json!({"dl": url, "api": url}))
        } else if path == "/api/v1/crates/new" {
            let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: ")).unwrap();
            let mut request = vec![0; length.parse().unwrap()];
            reader.read_exact(&mut request).unwrap();
            (self.store(&request), json!({}))
        } else {
            let entry = self.index.get(path.rsplit('/').next().unwrap());
            entry.map_or(("404 Not Found", Value::Null), |entry| ("200 OK", entry.clone()))
        };
        let body = body.to_string();
        write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len())
            .unwrap();
    }

    fn store(&mut self, request: &[u8]) -> &'static str {
        let status = self.statuses.pop_front().unwrap_or("200 OK");
        if status == "200 OK" {
            // The metadata follows its length, which has four bytes.
            let metadata: Value =
                serde_json::Deserializer::from_slice(&request[4..]).into_iter().next().unwrap().unwrap();
            let name = metadata["name"].as_str().unwrap();
            let entry = json!({"name": name, "vers": "0.1.0", "deps": [], "cksum": "0".repeat(64), "features": {}});
            self.index.insert(name.to_owned(), entry);
            self.uploaded.push(name.to_owned());
        }
        status
    }
}

/// Writes a workspace in which `bread` needs `dough`, whose tests need `flour`. `last_line` ends the manifest of `flour`.
fn write_workspace(root: &Path, port: u16, last_line: &str) {
    let write = |path: &str, text: &str| {
        std::fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        files::write(&root.join(path), text).unwrap();
    };
    write(".cargo/config.toml", &format!("[registries.local]\nindex = 'sparse+http://127.0.0.1:{port}/'"));
    write("Cargo.toml", "[workspace]\nresolver = '3'\nmembers = ['bread', 'dough', 'flour']");
    for (name, dependencies) in [
        ("bread", "[dependencies]\ndough = {path = '../dough', version = '0.1', registry = 'local'}"),
        ("dough", "[dev-dependencies]\nflour = {path = '../flour', version = '0.1', registry = 'local'}"),
        ("flour", &format!("[dev-dependencies]\n{last_line}")),
    ] {
        let package = format!("[package]\nname = '{name}'\nversion = '0.1.0'\nedition = '2024'");
        write(&format!("{name}/Cargo.toml"), &format!("{package}\n{dependencies}"));
        write(&format!("{name}/src/lib.rs"), "");
    }
}

#[test]
fn a_second_run_continues_after_a_failure_and_waits_for_the_rate_limit() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let root = files::scratch().unwrap();
    write_workspace(root.path(), listener.local_addr().unwrap().port(), "bread = {path = '../bread'}");
    let registry = Arc::new(Mutex::new(Registry::default()));
    let served = Arc::clone(&registry);
    thread::spawn(move || listener.incoming().for_each(|stream| served.lock().unwrap().respond(&stream.unwrap())));

    let names = in_dependency_order(&workspace::published(root.path()).unwrap()).unwrap();
    let cargo = || {
        let mut cargo = cargo_publish(root.path());
        cargo.arg("--registry=local").env("CARGO_REGISTRIES_LOCAL_TOKEN", "token").env("no_proxy", "127.0.0.1");
        cargo.env("CARGO_HOME", root.path().join("home")).env("CARGO_TARGET_DIR", root.path().join("target"));
        cargo
    };
    program::output(&mut program::cargo(root.path(), &["generate-lockfile", "--offline"])).unwrap();
    let attempt = |statuses: &[&'static str]| {
        registry.lock().unwrap().statuses = statuses.iter().copied().collect();
        let mut waits = 0;
        let result = upload(&names, cargo, || waits += 1);
        (result.map_err(|error| error.0.rsplit(' ').next().unwrap().to_owned()), waits)
    };
    assert_eq!(attempt(&["200 OK", "403 Forbidden"]), (Err("dough".to_owned()), 0));
    assert_eq!(attempt(&["429 Too Many Requests"; 4]), (Err("dough".to_owned()), MAX_WAITS));
    assert_eq!(attempt(&["429 Too Many Requests", "200 OK", "429 Too Many Requests"]), (Ok(()), 2));
    assert_eq!(registry.lock().unwrap().uploaded, ["flour", "dough", "bread"]);
}

#[test]
fn a_cycle_is_refused_before_any_upload() {
    let root = files::scratch().unwrap();
    write_workspace(root.path(), 0, "bread = {path = '../bread', version = '0.1'}");
    let error = in_dependency_order(&workspace::published(root.path()).unwrap()).unwrap_err();
    assert!(error.0.contains("bread, dough, flour depend on each other"), "{error}");
}

#[test]
fn our_own_crates_have_an_order() {
    let names = in_dependency_order(&workspace::published(&crate::root()).unwrap()).unwrap();
    assert_eq!(names.last().unwrap(), "konfidence-cli");
}
