//! Tests of the hook and the metrics, with a domain over a store and a registry in memory.

use axum::body::Body;
use konfidence_sdk::assembly::AssemblySettings;
use konfidence_sdk::clock::ManualClock;
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::kernel::{Reconciler, Runner};
use konfidence_sdk::registry::{FakeCryptography, MemoryRegistry};
use konfidence_sdk::store::{MemoryStore, RecordingStore};
use konfidence_sdk::{SignedDuration, Timestamp, json};
use prometheus_client::registry::Registry;
use tempfile::NamedTempFile;
use tower::ServiceExt;

use super::*;

const WEB: &str = r#"{"repository": "web"}"#;

struct Fixture {
    hook: Arc<Hook>,
    store: MemoryStore,
    registry: MemoryRegistry,
    clock: ManualClock,
    metrics: Registry,
    token: NamedTempFile,
}

impl Fixture {
    /// Returns a hook that knows the templates `web` and `cart`, each of the image of its name.
    async fn new() -> Self {
        let (store, registry, mut metrics) =
            (MemoryStore::new(), MemoryRegistry::new(), Registry::with_prefix("konfidence"));
        let (clock, token) = (ManualClock::new(Timestamp::UNIX_EPOCH), NamedTempFile::new().unwrap());
        std::fs::write(&token, "sesame\r\n").unwrap();
        let mut settings = AssemblySettings::default();
        settings.by_default = true;
        let domain = Assembly::new(Arc::new(registry.clone()), Arc::new(FakeCryptography::default()), settings);
        let counted = AssemblyMetrics::register(&mut metrics, &domain, &(Arc::new(clock.clone()) as _));
        let (hook, _) = Hook::open(([127, 0, 0, 1], 0).into(), token.path().into(), domain, counted).unwrap();
        for name in ["web", "cart"] {
            registry.insert_image(&format!("r.example/{name}").parse().unwrap(), "latest", "1");
            let spec = json!({"uploadTarget": format!("r.example/{name}-vector"), "components": [{"name": format!("r.example/{name}:latest")}]});
            let metadata =
                json!({"namespace": "shop", "name": name, "annotations": {"konfidence.cloud/mode": "assemble"}});
            store.insert_raw::<VectorTemplate>(json!({"metadata": metadata, "spec": spec})).unwrap();
            hook.follow(&Change { before: None, after: store.get(&Key::new("shop", name)).await.unwrap().map(Ok) });
        }
        Self { hook, store, registry, clock, metrics, token }
    }

    async fn post(&self, is_leader: bool, authorization: &str, body: impl Into<Body>) -> u16 {
        let request = Request::post("/hooks/registry/r.example").header(header::AUTHORIZATION, authorization);
        let router = self.hook.router(watch::channel(is_leader).1);
        router.oneshot(request.body(body.into()).unwrap()).await.unwrap().status().as_u16()
    }
}

#[tokio::test]
async fn a49_a_notification_needs_the_token_and_is_small() {
    let it = Fixture::new().await;
    for (authorization, status) in
        [("", 401), ("Bearer ", 401), ("Bearer sesam", 401), ("Basic sesame", 401), ("bearer sesame", 202)]
    {
        assert_eq!(it.post(true, authorization, WEB).await, status, "{authorization}");
    }
    assert_eq!(it.post(true, "Bearer sesame", vec![b' '; MAX_BODY]).await, 202);
    assert_eq!(it.post(true, "Bearer sesame", vec![b' '; MAX_BODY + 1]).await, 413);
    std::fs::write(&it.token, "\n").unwrap();
    assert_eq!([it.post(true, "Bearer sesame", WEB).await, it.post(true, "Bearer ", WEB).await], [401; 2]);
    assert!(read_token(it.token.path()).unwrap_err().contains("is empty"));
}

#[tokio::test]
async fn a51_a88_a_notification_leads_to_a_counted_vector() {
    let it = Fixture::new().await;
    let reconciler =
        Reconciler::over(it.hook.domain.clone(), it.store.clone(), Arc::new(it.clock.clone()), Arc::new(NoEvents));
    let reconciler = reconciler.observed_by(Arc::new(it.hook.metrics.clone()));
    let mut runner = Runner::new(&reconciler, it.store.clone());
    runner.run_until_idle().await.unwrap();
    it.clock.advance(SignedDuration::from_secs(1));
    it.registry.insert_image(&"r.example/web".parse().unwrap(), "latest", "2");
    it.post(true, "Bearer sesame", WEB).await;
    runner.run_until_idle().await.unwrap();

    let after = it.store.get(&Key::new("shop", "web")).await.unwrap().map(Ok);
    it.hook.metrics.count_templates(&Change { before: None, after });
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &it.metrics).unwrap();
    for series in [
        r#"konfidence_assemblies_total{reason="VectorCreated"} 3"#,
        "konfidence_assembly_duration_seconds_count 3",
        r#"konfidence_templates{reason="VectorCreated"} 1"#,
        r#"konfidence_assembly_notifications_total{result="accepted"} 1"#,
        "konfidence_assembly_check_lag_seconds 0.0",
    ] {
        assert!(text.contains(series), "{series} is not in {text}");
    }
}

#[tokio::test(start_paused = true)]
async fn a52_a_standby_passes_hints_on_every_two_seconds() {
    let it = Fixture::new().await;
    let store = RecordingStore::new(it.store.clone());
    let notifying = async {
        for _ in 0..30 {
            it.post(false, "Bearer sesame", WEB).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        tokio::time::sleep(Duration::from_mins(1)).await;
    };
    tokio::select! {
        () = it.hook.relay(&store, &it.clock) => {}
        () = notifying => {}
    }
    assert_eq!(store.writes().iter().map(|write| &write.name).collect::<Vec<_>>(), ["web"; 3]);
}

/// The key, the text and the signatures are test case 2 of RFC 4231 and RFC 2202.
#[tokio::test]
async fn a49_the_token_may_be_in_the_url_or_sign_the_body() {
    let it = Fixture::new().await;
    std::fs::write(&it.token, "Jefe").unwrap();
    for (query, name, value, status) in [
        ("?a=b&token=J%65fe", "x-other", "", 202),
        ("?token=Jef", "x-other", "", 401),
        ("", "x-hub-signature-256", "sha256=5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843", 202),
        ("", "x-nexus-webhook-signature", "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79", 202),
        ("", "x-nexus-webhook-signature", "effcdf6ae5eb2fa2d27416d5f184df9c259a7c70", 401),
        ("", "x-signature", "sha256=", 401),
    ] {
        let request = Request::post(format!("/hooks/registry/r.example{query}")).header(name, value);
        let request = request.body(Body::from("what do ya want for nothing?")).unwrap();
        assert_eq!(
            it.hook.router(watch::channel(true).1).oneshot(request).await.unwrap().status(),
            status,
            "{query}{value}"
        );
    }
}
