//! Kinds and namespaces that are created and deleted. One such request makes several writes, and a crash must not leave a
//! part of them.

use std::time::Duration;

use serde_json::{Value, json};

use crate::crash::server::{Api, Response};

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const NAMESPACES: &str = "/api/v1/namespaces";

/// Known state of a definition or namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Known {
    Present,
    Deleted,
    Unknown,
}

/// In each round creates a definition and a namespace with an object, and deletes them.
pub(crate) struct Churn {
    round: u64,
    definition: Known,
    namespace: Known,
}

impl Default for Churn {
    fn default() -> Self {
        Self { round: 0, definition: Known::Deleted, namespace: Known::Deleted }
    }
}

impl Churn {
    /// Creates and deletes until the server is killed.
    pub(crate) async fn run(mut self, api: Api) -> Self {
        while self.step(&api).await {}
        self
    }

    fn names(&self) -> (String, String) {
        (format!("crumbs{}", self.round), format!("crumbs-{}", self.round))
    }

    async fn step(&mut self, api: &Api) -> bool {
        // With new names, so that remains of the last round do not matter.
        self.round += 1;
        let (plural, namespace) = self.names();
        (self.definition, self.namespace) = (Known::Unknown, Known::Deleted);
        if !done(api, "POST", DEFINITIONS, Some(&definition(&plural))).await {
            return false;
        }
        self.definition = Known::Present;
        self.namespace = Known::Unknown;
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
        if !done(api, "POST", NAMESPACES, Some(&object)).await {
            return false;
        }
        self.namespace = Known::Present;
        let objects = format!("/apis/bakery.example/v1/namespaces/{namespace}/{plural}");
        let object = json!({"apiVersion": "bakery.example/v1", "kind": kind(&plural), "metadata": {"name": "a"}});
        if !done(api, "POST", &objects, Some(&object)).await {
            return false;
        }
        self.namespace = Known::Unknown;
        if !done(api, "DELETE", &format!("{NAMESPACES}/{namespace}"), None).await {
            return false;
        }
        self.namespace = Known::Deleted;
        self.definition = Known::Unknown;
        if !done(api, "DELETE", &format!("{DEFINITIONS}/{plural}.bakery.example"), None).await {
            return false;
        }
        self.definition = Known::Deleted;
        true
    }

    /// Asserts that both are in the state of the last response, and complete.
    pub(crate) async fn check(&mut self, api: &Api, kill: u64) {
        let (plural, namespace) = self.names();
        let path = format!("{DEFINITIONS}/{plural}.bakery.example");
        let found = settled(api, &path).await;
        assert!(fits(self.definition, found.is_some()), "kill {kill}: {:?}, but {found:?}", self.definition);
        let objects = format!("/apis/bakery.example/v1/{plural}");
        let served = api.get(&objects).await;
        assert_eq!(served.is_some(), found.is_some(), "kill {kill}: a kind is served exactly while it is defined");
        if let Some(found) = &found {
            let conditions = found["status"]["conditions"].as_array().cloned().unwrap_or_default();
            let established = conditions.iter().any(|one| one["type"] == "Established" && one["status"] == "True");
            assert!(established && found["status"]["storedVersions"] == json!(["v1"]), "kill {kill}: {found}");
            assert!(!conditions.iter().any(|one| one["type"] == "Terminating"), "kill {kill}: {found}");
        }
        let path = format!("{NAMESPACES}/{namespace}");
        let found = settled(api, &path).await;
        assert!(fits(self.namespace, found.is_some()), "kill {kill}: {:?}, but {found:?}", self.namespace);
        let left = api.get(&objects).await.and_then(|list| list["items"].as_array().cloned()).unwrap_or_default();
        assert!(found.is_some() || left.is_empty(), "kill {kill}: objects outlive their namespace: {left:?}");
    }
}

fn fits(known: Known, exists: bool) -> bool {
    known == Known::Unknown || (known == Known::Present) == exists
}

/// Returns the object unless it is being deleted; waits for the end of the deletion.
async fn settled(api: &Api, path: &str) -> Option<Value> {
    let mut found = api.get(path).await;
    while found.as_ref().is_some_and(|object| object["metadata"]["deletionTimestamp"].is_string()) {
        tokio::time::sleep(Duration::from_millis(2)).await;
        found = api.get(path).await;
    }
    found
}

/// Reports whether the server responded; asserts that it did not refuse.
async fn done(api: &Api, method: &str, path: &str, body: Option<&Value>) -> bool {
    match api.send(method, path, body).await {
        Response::Ok(_) => true,
        Response::Unknown => false,
        Response::Refused(code, message) => panic!("{method} {path}: {code} {message}"),
    }
}

fn kind(plural: &str) -> String {
    plural.replacen('c', "C", 1)
}

fn definition(plural: &str) -> Value {
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.bakery.example")},
        "spec": {
            "group": "bakery.example", "scope": "Namespaced", "names": {"kind": kind(plural), "plural": plural},
            "versions": [{"name": "v1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object"}}}],
        },
    })
}
