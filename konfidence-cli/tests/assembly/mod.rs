//! Vector assembly from end to end: `konfidence dev` with the real registry, `oras`, `helm` and `cosign`.
#![allow(clippy::unwrap_used, clippy::panic, reason = "what fails here fails its test")]

mod bad_input;
mod commands;
mod helper;
mod killed;
mod seed;

use std::net::TcpListener;
use std::sync::LazyLock;

use crate::support::{Dev, eventually};
use axum::Router;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

/// Serves `router` until the tests end, and returns `127.0.0.1:PORT`.
fn serve(router: Router) -> String {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    listener.set_nonblocking(true).unwrap();
    RUNTIME.spawn(async { axum::serve(tokio::net::TcpListener::from_std(listener).unwrap(), router).await });
    host
}

fn object(kind: &str, name: &str, spec: &Value) -> Value {
    let metadata = json!({"namespace": "bakery", "name": name});
    json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
}

/// Returns a template whose tags are checked only when something asks for it. `more` is added to its spec.
fn template(name: &str, target: &str, components: &[String], more: &Value) -> Value {
    let components: Vec<_> = components.iter().map(|name| json!({"name": name})).collect();
    let mut template = object("VectorTemplate", name, more);
    template["metadata"]["annotations"] = json!({"konfidence.cloud/mode": "assemble"});
    let spec = &mut template["spec"];
    (spec["uploadTarget"], spec["components"], spec["reconcileInterval"]) =
        (json!(target), json!(components), json!("24h"));
    template
}

fn secret(name: &str, entries: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "bakery", "name": name}, "stringData": entries})
}

fn credentials(secret: &str) -> Value {
    json!({"ocm": {"refs": [{"name": secret}]}})
}

fn cosign(secret: &str) -> Value {
    json!({"cosign": {"secretRef": {"name": secret}}})
}

impl Dev {
    /// Applies objects, and the namespace `bakery` before them.
    fn apply(&self, objects: &[Value]) {
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "bakery"}});
        let list = json!({"apiVersion": "v1", "kind": "List", "items": ([&[namespace], objects].concat())});
        let file = self.folder.join("objects.json");
        std::fs::write(&file, list.to_string()).unwrap();
        self.kubectl(&["apply", "--validate=false", "-f", file.to_str().unwrap()]).ok();
    }

    fn status_of(&self, template: &str) -> Value {
        let text = self.konfidence(&["get", "template", template, "-o", "json"]).ok();
        serde_json::from_str::<Value>(&text).unwrap()["status"].take()
    }

    /// Waits until a template has another vector than `old`, and returns it.
    #[track_caller]
    fn vector_after(&self, template: &str, old: &str) -> String {
        let vector = |status: &Value| status["latestVector"].as_str().unwrap_or_default().to_owned();
        vector(&self.until(template, |status| vector(status) != old))
    }

    /// Waits until a template is ready or not for this reason, and returns the message.
    #[track_caller]
    fn until_reason(&self, template: &str, reason: &str) -> String {
        let status = self.until(template, |status| status["conditions"][0]["reason"] == reason);
        status["conditions"][0]["message"].as_str().unwrap().to_owned()
    }

    #[track_caller]
    fn until(&self, template: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let mut last = Value::Null;
        eventually(&format!("the status of {template} is as expected"), || {
            let status = self.status_of(template);
            if status != last {
                println!("{template}: {status}");
            }
            last = status;
            holds(&last)
        });
        last
    }
}
