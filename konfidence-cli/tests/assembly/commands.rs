//! `konfidence vector`, `suspend` and `resume`, with the registry of `konfidence dev`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Stdio;

use futures::FutureExt;
use konfidence_registry::server::router;
use konfidence_sdk::Timestamp;
use konfidence_sdk::registry::MemoryRegistry;
use konfidence_sdk_core::registry::vector::{Config, Content, Format, Vector};
use konfidence_types::VectorConfig;
use real_apiserver::registry::Clients;
use real_apiserver::tools;
use serde_json::json;

use crate::assembly::{credentials, secret, serve, template};
use crate::support::{Dev, Ended, three_stages};

fn words(text: &str) -> Vec<String> {
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// A85, A86, A106, A108
#[test]
fn vectors_are_assembled_shown_compared_and_promoted() {
    if !tools::has(&["kubectl", "oras"], "konfidence vector") {
        return;
    }
    let dev = Dev::start(&["--with-registry", "127.0.0.1:0", "--apply", &three_stages()]);
    let (clients, host) = (Clients::new(&dev.registry, None, &json!({})), &dev.registry);
    let [web, _, _] = ["web:1.0.0", "old:1.0.0", "new:2.0.0"].map(|image| clients.push_image(image, image));
    let apply = |images: [&str; 2], features| {
        let (images, config) =
            (images.map(|it| format!("http://{host}/{it}")), json!({"vectorConfig": {"features": features}}));
        dev.apply(&[template("shop", &format!("http://{host}/vector"), &images, &config)]);
    };
    dev.konfidence(&["vector", "show", "template/menu"]).fails(4, &["has no vector yet", "-n bakery"]);
    dev.konfidence(&["vector", "show", "stage/dev"]).fails(4, &["does not exist", "stage/LANDSCAPE/NAME"]);
    let refused = dev.konfidence(&["vector", "show", &format!("http://ann:hush@{host}/vector:1")]);
    assert!(!refused.stderr.contains("hush"));
    refused.fails(2, &["docker login"]);
    apply(["web:1.0.0", "old:1.0.0"], json!({"cart": 1}));
    let first = dev.vector_after("shop", "");
    let shown = words(&dev.konfidence(&["vector", "show", "template/shop"]).ok());
    assert!(
        shown.contains(&format!("web 1.0.0 {host}/web@{web}")) && shown.contains(&"\"cart\": 1".into()),
        "{shown:#?}"
    );

    assert_eq!(dev.konfidence(&["suspend", "template/shop"]).ok(), "template bakery/shop suspended\n");
    dev.konfidence(&["vector", "refresh", "shop"]).fails(3, &["is suspended"]);
    let rebuilt = clients.push_image("web:1.0.0", "again");
    dev.until_reason("shop", "Suspended");
    apply(["web:1.0.0", "new:2.0.0"], json!({"cart": 2}));
    assert_eq!(dev.konfidence(&["resume", "template/shop"]).ok(), "template bakery/shop resumed\n");
    let assembled = dev.konfidence(&["vector", "assemble", "shop", "--wait"]).ok();
    let last = assembled.trim_end().rsplit(' ').next().unwrap();
    assert_eq!(dev.status_of("shop")["latestVector"], last);
    assert_eq!(
        words(&dev.konfidence(&["vector", "diff", &first, last]).ok()),
        [
            "CHANGE NAME FROM TO",
            "Added new - 2.0.0",
            "Removed old 1.0.0 -",
            &format!("Changed web 1.0.0 ({}) 1.0.0 ({}) rebuilt", &web[7..19], &rebuilt[7..19]),
            "Changed config /features/cart 1 2",
        ]
    );

    dev.konfidence(&["promote", "menu-to-dev", first.strip_prefix("http://").unwrap(), "--wait"]).ok();
    clients.run(&format!("oras manifest delete --force HOST/web@{web}"));
    let Ended { code, stdout, .. } = dev.konfidence(&["vector", "verify", &first]);
    assert_eq!((code, &words(&stdout)[2]), (Some(3), &format!("component web {host}/web@{web}: not found (404)")));
    dev.konfidence(&["vector", "show", &format!("http://{host}/new:2.0.0")])
        .fails(1, &["is no vector: it is an image"]);
    dev.konfidence(&["vector", "show", &format!("http://{host}/vector:1")]).fails(4, &["not found"]);
    dev.konfidence(&["vector", "show", &first, "--plain-http", "mirror"]).fails(3, &["http is not allowed"]);

    for (headers, status) in
        [("Host: localhost", 200), ("Host: bakery.example", 403), ("Host: localhost\r\nOrigin: null", 403)]
    {
        let (mut stream, mut answer) = (TcpStream::connect(host).unwrap(), String::new());
        write!(stream, "GET /v2/ HTTP/1.1\r\n{headers}\r\nConnection: close\r\n\r\n").unwrap();
        stream.read_to_string(&mut answer).unwrap();
        assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{headers}: {answer}");
    }
}

/// A29, A71, A86
#[test]
fn a_long_copy_shows_its_progress_and_ends_in_a_signed_vector() {
    if !tools::has(&["kubectl", "openssl"], "a copy of an OCM component") {
        return;
    }
    // Any vector is an OCM component, and its config is a local blob that only a copy reads.
    let config = Config::new(&VectorConfig { features: Some(json!("large")), authored: None }).unwrap().unwrap();
    let (memory, slow) = (MemoryRegistry::new(), config.digest().to_string());
    let cart = "https://memory//acme.example/cart".parse().unwrap();
    let component = Vector::new(&cart, "1.0.0", Content::new(Format::Ocm, Vec::new(), Some(config)));
    memory.insert(&cart.repository(), Some("1.0.0"), &component.encode(Timestamp::UNIX_EPOCH));
    let (release, released) = futures::channel::oneshot::channel::<()>();
    let released = released.map(|_| None).shared();
    let gated = memory.gated(move |it| if it.item == slow { released.clone().boxed() } else { async { None }.boxed() });
    let source = serve(router(gated, "memory"));

    let dev = Dev::start(&["--domains", "assembly", "--with-registry", "localhost:0"]);
    let clients = Clients::new(&dev.registry, None, &json!({}));
    let private = clients.run("openssl genrsa 2048");
    clients.write("acme.key", &private);
    clients.run("openssl pkey -in acme.key -pubout -out acme.pub");
    let keys = json!({"type": "credentials.config.ocm.software", "consumers": [{
        "identity": {"type": "RSA", "algorithm": "RSASSA-PSS", "signature": "acme"},
        "credentials": [{"type": "Credentials/v1", "properties": {"privateKeyPEM": private}}],
    }]});
    let signatures = json!([{"name": "acme", "signatureMediaType": "application/vnd.ocm.signature.rsa.pss"}]);
    let more = json!({"credentials": credentials("keys"), "signVector": {"signatures": signatures}});
    let (target, cart) = (
        format!("http://{}/shop//acme.example/vector", dev.registry),
        format!("http://{source}//acme.example/cart:1.0.0"),
    );
    dev.apply(&[secret("keys", &json!({".ocmconfig": keys.to_string()})), template("shop", &target, &[cart], &more)]);

    let mut command = dev.command(&["vector", "assemble", "shop", "--wait=2m"]);
    let mut waiting = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(waiting.stderr.take().unwrap()).lines().next().unwrap().unwrap();
    assert_eq!(line, "copied 1 of 1 MB");
    drop(release);
    assert!(Ended::from(waiting.wait_with_output().unwrap()).ok().contains(&format!("has vector {target}:")));
    let signature = format!("acme={}", clients.home().join("acme.pub").display());
    let verified = dev.konfidence(&["vector", "verify", "template/shop", "--signature", &signature]).ok();
    assert_eq!(words(&verified)[1..], ["component acme.example/cart ok", "signature acme ok"]);
}
