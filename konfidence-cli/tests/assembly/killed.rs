//! The controller is killed at each request of a push to the real registry.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use konfidence_registry::RustCrypto;
use konfidence_sdk::registry::{Cryptography, ExposeSecret};
use real_apiserver::registry::{Distribution, Options};
use real_apiserver::tools;
use serde_json::json;

use crate::assembly::{cosign, secret, serve, template};
use crate::support::{Dev, eventually, folder};

/// Withholds the answer to one request of a push, after the registry has carried it out.
#[derive(Default)]
struct Trap {
    /// The number of requests of the push to let through first. `None`: all.
    after: Option<usize>,
    has_begun: bool,
    caught: Option<String>,
}

impl Trap {
    fn catches(&mut self, request: &Request) -> bool {
        let path = request.uri().path();
        self.has_begun |= path.starts_with("/v2/vector/blobs/") && request.method() != "GET";
        let Some(after) = self.after.filter(|_| self.has_begun && path.starts_with("/v2/vector/")) else {
            return false;
        };
        self.after = after.checked_sub(1);
        after == 0
    }
}

fn proxy(registry: String, trap: Arc<Mutex<Trap>>) -> String {
    serve(Router::new().fallback(move |mut request: Request| async move {
        let is_caught = trap.lock().unwrap().catches(&request);
        let line = format!("{} {}", request.method(), request.uri().path());
        *request.uri_mut() = format!("http://{registry}{}", request.uri()).parse().unwrap();
        let response = Client::builder(TokioExecutor::new()).build_http().request(request).await;
        if is_caught {
            trap.lock().unwrap().caught = Some(line);
            std::future::pending::<()>().await;
        }
        response.map(|response| response.map(Body::new)).map_err(|_| http::StatusCode::BAD_GATEWAY)
    }))
}

/// A26, I1, I3, I8
#[test]
fn a_push_that_is_killed_at_any_request_gives_one_vector() {
    if !tools::has(&["kubectl", "docker-registry", "oras", "cosign"], "a killed push") {
        return;
    }
    let (registry, trap) = (Distribution::start(Options::default()).unwrap(), Arc::<Mutex<Trap>>::default());
    let (clients, host) = (registry.clients(), proxy(registry.host().to_owned(), Arc::clone(&trap)));
    let (data, key) = (folder().join("data"), RustCrypto.generate_key().unwrap());
    let public = clients.home().join("ours.pub");
    clients.write("ours.pub", key.public.pem());
    let start = || Dev::start(&["--domains", "assembly", "--data-dir", data.to_str().unwrap()]);
    let mut dev = start();
    clients.push_image("web:latest", "first");
    let (web, signed) = ([format!("http://{host}/web:latest")], json!({"signVector": cosign("signer")}));
    dev.apply(&[
        secret("signer", &json!({"key.pem": key.pem.expose_secret()})),
        template("menu", &format!("http://{host}/vector"), &web, &signed),
    ]);
    let (mut vectors, mut caught) = (vec![dev.vector_after("menu", "")], Vec::new());

    for number in 0.. {
        let digest = clients.push_image("web:latest", &number.to_string());
        *trap.lock().unwrap() = Trap { after: Some(number), ..Trap::default() };
        dev.konfidence(&["vector", "refresh", "menu"]).ok();
        let old = vectors.last().unwrap().clone();
        eventually("the push is caught or ends", || {
            trap.lock().unwrap().caught.is_some() || dev.status_of("menu")["latestVector"] != old
        });
        let request = std::mem::take(&mut *trap.lock().unwrap()).caught;
        if request.is_some() {
            assert_eq!(dev.status_of("menu")["latestVector"], old, "published before {request:?} was answered");
            dev.end_by("-KILL");
            dev = start();
        }
        let new = dev.vector_after("menu", &old);
        assert!(dev.konfidence(&["vector", "show", &new]).ok().contains(&digest), "{request:?}");
        dev.konfidence(&["vector", "verify", &new, "--key", public.to_str().unwrap()]).ok();
        vectors.push(new);
        let Some(request) = request else { break };
        caught.push(request);
    }

    let puts = caught.iter().filter(|request| request.starts_with("PUT /v2/vector/manifests/")).count();
    assert_eq!(puts, 3, "the vector, its signature and the index of referrers: {caught:#?}");
    let versions: Vec<_> = vectors.iter().map(|vector| vector.rsplit(':').next().unwrap()).collect();
    let tags = clients.run("oras repo tags --exclude-digest-tags HOST/vector");
    let mut tags: Vec<_> = tags.lines().collect();
    tags.sort_by_key(|tag| versions.iter().position(|version| version == tag));
    assert_eq!(tags, versions, "every tag was published, and none twice");
    clients.cosign_verify("verify", &key.public.pem(), &format!("vector:{}", versions[versions.len() - 2])).unwrap();
}
