//! What other registries do differently from `distribution`. A real client is run on the same server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use konfidence_registry::{HttpRegistry, RustCrypto, server};
use konfidence_sdk::json;
use konfidence_sdk_core::registry::{
    Artifact, Cryptography, Location, MemoryRegistry, Outage, Registry, RegistryError, RegistryExt, cosign, referrers,
};
use real_apiserver::registry::Clients;
use real_apiserver::tools;

use crate::client::{login, reply};
use crate::{at, client, serve, unlimited};

const SKOPEO: &str = "skopeo inspect --raw --tls-verify=false --creds ann:hush docker://HOST/web:1";

/// A request: its method with its path and query, its `Authorization`, and its host.
struct Seen {
    line: String,
    login: String,
    host: String,
}

impl Seen {
    fn challenge(&self) -> Response {
        reply(401, &[("www-authenticate", &format!("Bearer realm=\"http://{}/token\",service=\"r\"", self.host))], "")
    }
}

fn token(value: &str) -> Response {
    reply(200, &[], json!({"token": value, "expires_in": 43_200}).to_string())
}

/// A registry that has `web:1`, and answers as usual unless its quirk does. The repository `silent` never answers.
struct Quirky {
    memory: MemoryRegistry,
    host: String,
}

impl Quirky {
    async fn start(quirk: impl Fn(&Seen) -> Option<Response> + Clone + Send + Sync + 'static) -> Self {
        let memory = MemoryRegistry::new();
        memory.insert_image(&"memory/web".parse().unwrap(), "1", "rye");
        let layer = from_fn(move |request: Request, next: Next| {
            let [login, host] = ["authorization", "host"]
                .map(|it| request.headers().get(it).map_or("", |it| it.to_str().unwrap()).to_owned());
            let answer = quirk(&Seen { line: format!("{} {}", request.method(), request.uri()), login, host });
            async move {
                match answer {
                    Some(answer) => answer,
                    None if request.uri().path().contains("/silent/") => std::future::pending().await,
                    None => next.run(request).await,
                }
            }
        });
        Self { host: serve(server::router(memory.clone(), "memory").layer(layer)).await, memory }
    }

    fn at(&self, path: &str) -> Location {
        at(&format!("http://{}/{path}", self.host), &login())
    }

    fn real_clients(&self) -> Option<Clients> {
        let config = json!({"auths": {&self.host: {"auth": "YW5uOmh1c2g="}}});
        tools::has(&["oras", "skopeo", "cosign", "openssl"], "the real clients")
            .then(|| Clients::new(&self.host, None, &config))
    }

    async fn assert_is_read(&self) {
        let digest = self.memory.tagged(&"memory/web".parse().unwrap())["1"];
        assert_eq!(client().resolve(&self.at("web"), "1").await, Ok(digest));
    }
}

#[tokio::test]
async fn a45_a_repository_that_hangs_backs_off_alone() {
    let (registry, mut settings) = (Quirky::start(|_| None).await, unlimited());
    settings.timeout = Duration::from_secs(2);
    let (client, silent, web) = (HttpRegistry::new(settings), registry.at("silent"), registry.at("web"));
    // The first back-off is random, and may be too short to see.
    while client.pause(&silent).is_zero() {
        assert!(client.tags(&silent).await.unwrap_err().is_transient());
    }
    assert!(client.pause(&web).is_zero());
    // On a busy machine this short timeout also ends requests that are answered.
    while let Err(error) = client.tags(&web).await {
        assert_eq!(error, RegistryError::unavailable(Outage::Timeout));
        tokio::time::sleep(client.pause(&web)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a60_a_push_asks_for_the_right_to_push_throughout() {
    let quay = Quirky::start(|it| match &*it.login {
        _ if it.line.starts_with("GET /token") => {
            Some(token(if it.line.contains("push") { "creates" } else { "none" }))
        }
        "Bearer creates" => None,
        _ => Some(it.challenge()),
    })
    .await;
    client().push(&quay.at("new"), &Artifact::single("a/b", "a/b", "note".into()), Some("1")).await.unwrap();
    quay.real_clients().map(|clients| clients.push_image("other:1", "rye"));
}

/// A8, A60
#[tokio::test(flavor = "multi_thread")]
async fn a_registry_may_hide_from_strangers_and_refuse_head() {
    for (to_strangers, to_head) in [(404, 405), (403, 404)] {
        let registry = Quirky::start(move |it| match &*it.line {
            "GET /v2/" if it.login.is_empty() => Some(reply(401, &[("www-authenticate", "Basic realm=\"r\"")], "")),
            _ if it.login.is_empty() => Some(reply(to_strangers, &[], "")),
            line => line.starts_with("HEAD").then(|| reply(to_head, &[], "")),
        })
        .await;
        registry.assert_is_read().await;
        registry.real_clients().map(|clients| clients.run(SKOPEO));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a60_a_redirect_gets_the_other_hosts_token_and_no_login() {
    let other = Quirky::start(|it| match &*it.login {
        "" if it.line.starts_with("GET /token") => Some(token("public")),
        "Bearer public" => None,
        _ => Some(it.challenge()),
    })
    .await;
    let moved = move |it: &Seen| format!("http://{}{}", other.host, it.line.split_once(' ').unwrap().1);
    let registry = Quirky::start(move |it| Some(reply(307, &[("location", &moved(it))], ""))).await;
    registry.assert_is_read().await;
    registry.real_clients().map(|clients| clients.run("oras manifest fetch --registry-config absent.json HOST/web:1"));
}

#[tokio::test]
async fn a60_a_sloppy_challenge_works_and_its_service_is_named() {
    let registry = Quirky::start(|it| match &*it.line {
        line if line.starts_with("GET /web?service=r%3A1&") => Some(token("good")),
        line if line.starts_with("GET /gone") => Some(reply(404, &[], "")),
        _ if it.login == "Bearer good" => None,
        line => {
            let challenge = format!("Bearer realm=\"/{}\" service=r:1;", line.split('/').nth(2)?);
            Some(reply(401, &[("www-authenticate", &challenge)], ""))
        }
    })
    .await;
    registry.assert_is_read().await;
    assert!(client().tags(&registry.at("gone")).await.unwrap_err().to_string().contains("the token service at"));
}

#[tokio::test]
async fn a60_a_token_without_the_right_is_dropped() {
    for (status, body) in [(403, ""), (400, r#"{"errors": [{"code": "DENIED"}]}"#)] {
        let is_granted = Arc::new(AtomicBool::new(false));
        let seen = is_granted.clone();
        let registry = Quirky::start(move |it| match &*it.login {
            _ if it.line.starts_with("GET /token") => Some(token(&seen.load(Ordering::SeqCst).to_string())),
            "Bearer true" => None,
            "Bearer false" => Some(reply(status, &[], body)),
            _ => Some(it.challenge()),
        })
        .await;
        let (client, web) = (client(), registry.at("web"));
        assert_eq!(client.tags(&web).await.unwrap_err() == RegistryError::Forbidden, status == 403);
        is_granted.store(true, Ordering::SeqCst);
        assert_eq!(client.tags(&web).await.unwrap(), ["1"], "{status}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a105_a_long_list_of_tags_is_read_whole() {
    let registry = Quirky::start(|it| {
        let (name, query) = it.line.strip_prefix("GET /v2/")?.split_once("/tags/list")?;
        let after = query.split("last=").nth(1).filter(|_| name != "ignores-last").map_or(0, |it| it.parse().unwrap());
        let size = if name == "ignores-last" && query.is_empty() { 20_000 } else { 100 };
        let end = (after + size).min(10_100);
        let link = match name {
            "refuses-n" if query.contains("n=") => return Some(reply(400, &[], "")),
            "failing" if after > 0 => return Some(reply(200, &[], r#"{"errors": [{"code": "UNKNOWN"}]}"#)),
            "proxied" => format!("<http://127.0.0.1:1/v2/proxied/tags/list?last={end}>; rel=\"next\""),
            "unlinked" | "ignores-last" => String::new(),
            _ => format!("</v2/{name}/tags/list?last={end}>; REL=next"),
        };
        let tags: Vec<_> = (after + 1..=end).map(|number: u32| number.to_string()).collect();
        Some(reply(200, &[("link", if end < 10_100 { &link } else { "" })], json!({"tags": tags}).to_string()))
    })
    .await;
    for name in ["linked", "proxied", "refuses-n", "unlinked", "ignores-last"] {
        assert_eq!(client().tags(&registry.at(name)).await.unwrap().len(), 10_100, "{name}");
    }
    assert!(client().tags(&registry.at("failing")).await.is_err());
    let Some(clients) = registry.real_clients() else { return };
    assert_eq!(clients.run("oras repo tags HOST/linked").lines().count(), 10_100);
}

/// A42, A64
#[tokio::test]
async fn a_refusal_has_the_registrys_own_code_and_text() {
    for (status, code, text, shown) in [
        (403, "DENIED", "Quota has been exceeded", "Quota has been exceeded"),
        (404, "NAME_UNKNOWN", "The repository 'new' does not exist", "The repository 'new' does not exist"),
        (404, "NAME_UNKNOWN", "", ""),
        (400, "DENIED", "hush\u{1b} is wrong", "...\\u{1b} is wrong"),
    ] {
        let body = json!({"errors": [{"code": code, "message": text}]}).to_string();
        let registry =
            Quirky::start(move |it| it.line.starts_with("POST").then(|| reply(status, &[], body.clone()))).await;
        let failure =
            client().push(&registry.at("new"), &Artifact::single("a/b", "a/b", "".into()), None).await.unwrap_err();
        let refused = match shown {
            "" => format!("blob ({status} {code})"),
            _ => format!("push of new ({status} {code}): {shown}"),
        };
        assert_eq!(failure.to_string(), format!("{} refused {refused}", registry.host));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a73_an_older_signature_counts_although_referrers_fail() {
    for status in [403, 404] {
        let registry = Quirky::start(move |it| it.line.contains("/referrers/").then(|| reply(status, &[], ""))).await;
        let Some(clients) = registry.real_clients() else { return };
        let digest = clients.push_image("web:2", "rye").parse().unwrap();
        registry.memory.insert_image(&"memory/web".parse().unwrap(), &referrers::fallback_tag(digest), "no index");
        clients.cosign("sign --new-bundle-format=false", "web:2");
        clients.cosign_verify("verify", &clients.cosign_public_key(), "web:2").unwrap();
        let keys = RustCrypto.public_keys(clients.cosign_public_key().as_bytes()).unwrap();
        assert_eq!(cosign::verify(&client(), &registry.at("web"), &RustCrypto, &keys, digest).await, Ok(()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a72_every_type_of_key_that_cosign_imports_verifies() {
    let registry = Quirky::start(|_| None).await;
    let Some(clients) = registry.real_clients() else { return };
    for algorithm in ["RSA", "ED25519", "EC -pkeyopt ec_paramgen_curve:P-384", "EC -pkeyopt ec_paramgen_curve:P-521"] {
        let [stranger, signer] = [(); 2].map(|()| {
            clients.run(&format!("openssl genpkey -algorithm {algorithm} -out key.pem"));
            RustCrypto.public_keys(clients.run("openssl pkey -in key.pem -pubout").as_bytes()).unwrap()
        });
        clients.run("cosign import-key-pair --yes --key key.pem --output-key-prefix cosign");
        for sign in ["sign", "sign --new-bundle-format=false"] {
            let digest = clients.push_image("web:2", &format!("{algorithm} {sign}")).parse().unwrap();
            clients.cosign(sign, "web:2");
            let verify = async |keys| cosign::verify(&client(), &registry.at("web"), &RustCrypto, keys, digest).await;
            assert_eq!((verify(&signer).await, verify(&stranger).await.is_err()), (Ok(()), true), "{algorithm} {sign}");
        }
    }
}
