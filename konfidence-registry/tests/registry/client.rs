//! The client against the registry in memory over HTTP, and against servers that misbehave.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use futures::{StreamExt, stream};
use konfidence_registry::{HttpRegistry, server};
use konfidence_sdk_core::registry::memory::Fault;
use konfidence_sdk_core::registry::{
    Access, Artifact, Bytes, Credential, Descriptor, Digest, Location, MemoryRegistry, Outage, Registry, RegistryError,
    RegistryExt, blob_stream, conformance,
};

use crate::{at, client, serve, unlimited};

pub(crate) fn login() -> Access {
    Access::default().with_credential(Credential::password("ann", "hush"))
}

fn web(host: &str) -> Location {
    at(&format!("http://{host}/web"), &login())
}

pub(crate) fn reply(status: u16, headers: &[(&str, &str)], body: impl Into<Body>) -> Response {
    let builder = headers.iter().fold(Response::builder(), |builder, (name, value)| builder.header(*name, *value));
    builder.status(status).body(body.into()).unwrap()
}

/// A server that answers by a function of the path and whether there is a login, and logs both.
struct Script {
    host: String,
    log: Arc<Mutex<Vec<String>>>,
}

impl Script {
    async fn start(answer: impl Fn(&str, bool) -> Response + Clone + Send + Sync + 'static) -> Self {
        let log = Arc::<Mutex<Vec<String>>>::default();
        let written = Arc::clone(&log);
        let handler = move |request: Request| {
            let login = request.headers().get("authorization").map(|value| value.to_str().unwrap());
            written.lock().unwrap().push(format!("{} {}", request.uri().path(), login.unwrap_or("-")));
            std::future::ready(answer(request.uri().path(), login.is_some()))
        };
        Self { host: serve(Router::new().fallback(handler)).await, log }
    }

    fn logins(&self) -> Vec<String> {
        self.log.lock().unwrap().iter().map(|line| line.split_once(' ').unwrap().1.to_owned()).collect()
    }
}

/// A8, A97, A98, A99
#[tokio::test]
async fn memory_over_http_conforms_with_and_without_parts() {
    for lacks in [false, true] {
        let memory = MemoryRegistry::new();
        memory.configure("memory", |it| {
            (it.lacks_referrers, it.lacks_digest_header, it.page_size) = (lacks, lacks, lacks.then_some(2));
            it.writers.extend(login().credential);
        });
        conformance::check(&client(), &web(&serve(server::router(memory, "memory")).await)).await;
    }
}

#[tokio::test]
async fn a45_after_a_429_nothing_is_sent_with_that_credential() {
    let script = Script::start(|_, _| reply(429, &[("retry-after", "3000")], "")).await;
    let (client, web) = (client(), web(&script.host));
    for _ in 0..3 {
        let error = client.ping(&web).await.unwrap_err();
        assert!(matches!(error, RegistryError::RateLimited { retry_after } if retry_after.as_secs() > 2000), "{error}");
    }
    assert_eq!(script.logins().len(), 1);
    let anonymous = Location::new(web.repository.clone(), Access::default().with_http(true));
    assert!(client.pause(&web).as_secs() > 2000 && client.pause(&anonymous).is_zero());
}

/// A45, A95
#[tokio::test]
async fn refusals_have_their_errors_and_an_outage_ends() {
    let memory = MemoryRegistry::new();
    memory.configure("memory", |it| it.has_immutable_tags = true);
    memory.insert_image(&"memory/web".parse().unwrap(), "1", "old");
    let (client, web) = (client(), web(&serve(server::router(memory.clone(), "memory")).await));
    memory.fail_next(None, Fault::ServerError);
    assert_eq!(client.ping(&web).await, Err(RegistryError::unavailable(Outage::Status(503))));
    let new = Artifact::single("a/b", "a/b", "new".into());
    assert_eq!(client.push(&web, &new, Some("1")).await.unwrap_err().error, RegistryError::Immutable);
    memory.configure("memory", |it| it.readers.extend(login().credential));
    assert_eq!(client.push(&web, &new, None).await.unwrap_err().error, RegistryError::Forbidden);
    let with_tls = Location::new(web.repository, Access::default());
    assert!(client.ping(&with_tls).await.unwrap_err().to_string().ends_with("for plain HTTP write http://"));
}

/// A60
#[tokio::test]
async fn a_login_does_not_follow_to_another_port() {
    let storage = Script::start(|path, _| match path {
        "/private" => reply(401, &[("www-authenticate", "Bearer realm=\"/token\"")], ""),
        _ if path.starts_with("/token") => reply(401, &[], ""),
        _ => reply(200, &[], "layer"),
    })
    .await;
    let [public, private] = ["public", "private"].map(|path| format!("http://{}/{path}", storage.host));
    let registry = Script::start(move |path, has_login| match path {
        _ if !has_login => reply(401, &[("www-authenticate", "Basic realm=\"r\"")], ""),
        "/v2/web/blobs/uploads/" => reply(202, &[("location", &public)], ""),
        "/v2/" => reply(307, &[("location", &private)], ""),
        "/moved" => reply(302, &[("location", &public)], ""),
        "/v2/web/tags/list" => reply(307, &[("location", path)], ""),
        _ => reply(307, &[("location", "/moved")], ""),
    })
    .await;
    let (client, web, blob) = (client(), web(&registry.host), Descriptor::of("", b"layer"));
    assert_eq!(client.read_blob(&web, &blob).await.unwrap(), "layer");
    client.put_blob(&web, blob.digest, 5, blob_stream("layer".into())).await.unwrap();
    let refused = format!("redirects to http://{}, which gets no credentials and refuses (401)", storage.host);
    assert!(client.ping(&web).await.unwrap_err().to_string().starts_with(&refused));
    assert_eq!(storage.logins(), ["-"; 4]);
    assert_eq!(client.tags(&web).await.unwrap_err().to_string(), "redirects more than ten times");
}

/// A41, A60
#[tokio::test]
async fn a_token_is_kept_until_it_nearly_expires_or_is_refused() {
    for (life, path, fetches) in [(3600, "web", 1), (30, "web", 3), (3600, "private", 3)] {
        let script = Script::start(move |path, has_login| match path {
            "/token" => reply(200, &[], format!(r#"{{"access_token": "t", "expires_in": {life}}}"#)),
            "/v2/web/manifests/1" if has_login => reply(200, &[], ""),
            _ => reply(401, &[("www-authenticate", "Bearer realm=\"/token\",service=\"r\"")], ""),
        })
        .await;
        let (client, at) = (client(), at(&format!("http://{}/{path}", script.host), &login()));
        for _ in 0..3 {
            assert_eq!(client.head_manifest(&at, &"1".into()).await.is_ok(), path == "web");
        }
        let fetched = script.log.lock().unwrap().iter().filter(|line| line.starts_with("/token Basic ")).count();
        assert_eq!(fetched, fetches, "{life} {path}");
    }
}

/// A9, A105
#[tokio::test]
async fn answers_without_end_and_lying_digests_are_invalid() {
    let script = Script::start(|path, _| match path {
        "/v2/pages/tags/list" => reply(200, &[("link", "<?more>; rel=\"next\"")], r#"{"tags": ["a"]}"#),
        "/v2/html/tags/list" => reply(200, &[], "<html>"),
        "/v2/liar/manifests/1" => reply(200, &[("docker-content-digest", &Digest::of("x").to_string())], "{}"),
        _ if path.starts_with("/v2/liar") => reply(200, &[], "{}"),
        _ => reply(200, &[], Body::from_stream(stream::repeat(Ok::<_, Infallible>(Bytes::from(vec![b' '; 65_536]))))),
    })
    .await;
    let (client, at) = (client(), |path: &str| at(&format!("http://{}/{path}", script.host), &login()));
    for (path, why) in [
        ("pages", "a page of the list of tags links to itself"),
        ("endless", "the list of tags has more than 2000 pages or 16 MiB"),
        ("html", "the registry's answer is no list of tags"),
    ] {
        assert_eq!(client.tags(&at(path)).await, Err(RegistryError::invalid(why)));
    }
    for (path, why) in [("endless", "is larger than 4 MiB"), ("liar", "does not match its digest")] {
        let failure = client.read_manifest(&at(path), &Digest::of("x").into()).await.unwrap_err();
        assert_eq!(failure.error.to_string(), format!("the manifest {why}"));
    }
    let by_tag = client.get_manifest(&at("liar"), &"1".into()).await;
    assert_eq!(by_tag, Err(RegistryError::invalid("the manifest does not match its digest")));
    let failure = client.read_blob(&at("endless"), &Descriptor::of("", b"x")).await.unwrap_err();
    assert_eq!(failure.error.to_string(), "the blob does not match its announced size");
}

#[tokio::test]
async fn a46_a_registry_that_stops_answering_times_out() {
    let stalled = || Body::from_stream(stream::iter([Ok::<_, Infallible>("{")]).chain(stream::pending()));
    let handler = move |request: Request| async move {
        match request.method().as_str() {
            "GET" => reply(200, &[], stalled()),
            "POST" => reply(202, &[("location", "/upload")], ""),
            _ => std::future::pending().await,
        }
    };
    let web = web(&serve(Router::new().fallback(handler)).await);
    let mut settings = unlimited();
    settings.timeout = Duration::from_millis(200);
    let (client, blob) = (|| HttpRegistry::new(settings.clone()), Descriptor::of("", b"{}"));
    let timeout = Some(RegistryError::unavailable(Outage::Timeout));
    assert_eq!(client().head_blob(&web, blob.digest).await.err(), timeout);
    assert_eq!(client().get_manifest(&web, &"1".into()).await.err(), timeout);
    assert_eq!(client().read_blob(&web, &blob).await.err().map(|failure| failure.error), timeout);
    assert_eq!(client().put_blob(&web, blob.digest, 2, blob_stream("{}".into())).await.err(), timeout);
}
