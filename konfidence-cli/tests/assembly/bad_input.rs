//! Registries and Secrets that are broken: each gets its reason, and what is published stays.

use std::convert::Infallible;
use std::io::Write;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Redirect};
use http::StatusCode;
use konfidence_registry::server::router;
use konfidence_sdk_core::registry::{Artifact, Descriptor, Manifest, MemoryRegistry, Repository, media_type, ocm};
use real_apiserver::tools;
use serde_json::json;

use crate::assembly::{cosign, credentials, secret, serve, template};
use crate::support::Dev;

fn repository(path: &str) -> Repository {
    Repository::new("memory", path).unwrap()
}

/// Stores an OCM component whose descriptor is `bytes`.
fn insert_component(memory: &MemoryRegistry, name: &str, encoding: &str, bytes: Vec<u8>) {
    let layer = Descriptor::of(&format!("{}{encoding}", ocm::COMPONENT), &bytes);
    let config = Bytes::from(json!({"componentDescriptorLayer": layer}).to_string());
    let manifest = Manifest::new(None, Descriptor::of(ocm::CONFIG, &config), vec![layer]);
    let repository = repository(&format!("component-descriptors/acme.example/{name}"));
    memory.insert(&repository, Some("1.0.0"), &Artifact::new(&manifest, vec![config, bytes.into()]));
}

/// Returns 4 MB that unpack to 4 GiB of zeros.
fn bomb() -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    let mut ends = [0; 2];
    for end in &mut ends {
        encoder.write_all(&vec![0; 1 << 20]).and_then(|()| encoder.flush()).unwrap();
        *end = encoder.get_ref().len();
    }
    // A flushed block ends at a byte, and this one refers only to zeros before it, so it can be repeated.
    [&encoder.get_ref()[..ends[0]], &encoder.get_ref()[ends[0]..ends[1]].repeat(4095)].concat()
}

/// Serves `memory`, except for some repositories. `moved` demands a login and then points to `elsewhere`.
fn misbehaving(memory: &MemoryRegistry, elsewhere: String) -> String {
    let misbehave = move |request: Request, next: Next| {
        let elsewhere = elsewhere.clone();
        async move {
            let spaces = || futures::stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![b' '; 65_536])));
            match (request.method().as_str(), request.uri().path().split('/').nth(2).unwrap_or_default()) {
                (_, "silent") => std::future::pending().await,
                ("GET", "endless") => Body::from_stream(spaces()).into_response(),
                ("GET", "liar") if request.uri().path().contains("sha256") => {
                    ([("content-type", media_type::INDEX)], r#"{"manifests": []}"#).into_response()
                }
                (_, "moved") if request.headers().contains_key("authorization") => {
                    Redirect::temporary(&format!("http://{elsewhere}{}", request.uri())).into_response()
                }
                (_, "moved") => (StatusCode::UNAUTHORIZED, [("www-authenticate", "Basic realm=r")]).into_response(),
                _ => next.run(request).await,
            }
        }
    };
    serve(router(memory.clone(), "memory").layer(from_fn(misbehave)))
}

/// A9, A32, A42, A60, I10
#[test]
fn bad_input_gets_its_reason_and_leaves_the_vector() {
    if !tools::has(&["kubectl"], "bad input of assembly") {
        return;
    }
    let (memory, logins) = (MemoryRegistry::new(), Arc::<Mutex<Vec<bool>>>::default());
    let noted = Arc::clone(&logins);
    let elsewhere = serve(Router::new().fallback(move |request: Request| {
        noted.lock().unwrap().push(request.headers().contains_key("authorization"));
        std::future::ready(StatusCode::NOT_FOUND)
    }));
    let host = misbehaving(&memory, elsewhere);
    for name in ["web", "liar", "endless"] {
        memory.insert_image(&repository(name), "1", name);
    }
    insert_component(&memory, "none", "+json", b"[1, 2]".to_vec());
    insert_component(&memory, "bomb", "+yaml+tar", bomb());
    let (plain, broken) = (json!({}), "-----BEGIN PUBLIC KEY-----\nMFkwEwYH");
    let cases = [
        ("/Web:1", &plain, "InvalidReference", "a path consists of lower-case letters"),
        ("/liar:1", &plain, "InvalidArtifact", "the manifest does not match its digest"),
        ("/endless:1", &plain, "InvalidArtifact", "the manifest is larger than 4 MiB"),
        ("//acme.example/none:1.0.0", &plain, "InvalidArtifact", "does not have the schema version v2"),
        ("//acme.example/bomb:1.0.0", &plain, "InvalidArtifact", "unpacks to more than 8 MiB"),
        ("/web:1", &json!({"verifyArtifacts": cosign("broken")}), "SecretInvalid", "holds a broken PEM block"),
        ("/web:1", &json!({"signVector": cosign("broken")}), "SecretInvalid", "holds a broken PEM block"),
        ("/moved:1", &plain, "Unauthorized", "refused pull of moved (401) anonymously"),
        ("/moved:1", &json!({"credentials": credentials("login")}), "TagNotFound", "not found (404)"),
    ];
    let make = |name: &str, component: &str, more| {
        let separator = if component.starts_with("//") { "//acme.example/" } else { "/" };
        template(name, &format!("http://{host}{separator}{name}"), &[format!("http://{host}{component}")], more)
    };

    let dev = Dev::start(&["--domains", "assembly", "--registry-qps", "1000"]);
    let login = json!({"auths": {&host: {"username": "ann", "password": "hush"}}}).to_string();
    let names: Vec<_> = (0..cases.len()).map(|number| format!("case-{number}")).collect();
    let mut objects = vec![
        secret("broken", &json!({"cosign.pub": broken, "key.pem": broken})),
        secret("login", &json!({".dockerconfigjson": login})),
        // It waits for its registry throughout, and delays no other.
        make("waiting", "/silent:1", &plain),
    ];
    objects.extend(names.iter().map(|name| make(name, "/web:1", &plain)));
    dev.apply(&objects);
    let vectors: Vec<_> = names.iter().map(|name| dev.vector_after(name, "")).collect();
    dev.apply(&names.iter().zip(&cases).map(|(name, case)| make(name, case.0, case.1)).collect::<Vec<_>>());
    for ((name, vector), (_, _, reason, why)) in names.iter().zip(vectors).zip(cases) {
        let message = dev.until_reason(name, reason);
        assert!(message.contains(why), "{name}: {message}");
        assert_eq!(dev.status_of(name)["latestVector"], vector);
    }
    let asked = dev.konfidence(&["vector", "assemble", &names[0]]).stderr;
    assert!(asked.starts_with("warning: the request waits until the template is ready: InvalidReference"), "{asked}");
    let logins = logins.lock().unwrap();
    assert!(!logins.is_empty() && !logins.contains(&true), "{logins:?}");
    let status = std::fs::read_to_string(format!("/proc/{}/status", dev.pid())).unwrap();
    let peak = status.split("VmHWM:").nth(1).and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok());
    assert!(peak.unwrap() < 1 << 20, "the archive was unpacked: {peak:?} kB");
}
