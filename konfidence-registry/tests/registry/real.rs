//! The client and the signatures against the real `distribution`, `oras`, `helm` and `cosign`.

use konfidence_registry::{RustCrypto, server};
use konfidence_sdk::{Timestamp, json};
use konfidence_sdk_core::registry::cosign::{self, Expected, Statement, VerifyError};
use konfidence_sdk_core::registry::{
    Access, Artifact, Credential, Cryptography, Digest, Keyring, Location, Logins, MemoryRegistry, Registry,
    RegistryError, RegistryExt, conformance, media_type,
};
use real_apiserver::registry::{Clients, Distribution, Login, Options, PASSWORD, READER, USER};
use real_apiserver::tools;

use crate::{at, client, serve};

fn location(registry: &Distribution, path: &str) -> Location {
    let mut keyring = Keyring::default();
    keyring.add_docker_config("login", registry.docker_config().to_string().as_bytes()).unwrap();
    keyring.add_roots("ca", registry.ca_pem().as_bytes()).unwrap();
    keyring.location(&format!("{}/{path}", registry.prefix()).parse().unwrap())
}

/// A57, A60, A98
#[tokio::test]
async fn distribution_conforms_with_tls_a_password_and_tokens() {
    if !tools::has(&["docker-registry"], "the real registry") {
        return;
    }
    for login in [Login::Password, Login::Token] {
        let registry = Distribution::start(Options { has_tls: true, login, hook: None }).unwrap();
        let (client, mut at) = (client(), location(&registry, "laws"));
        conformance::check(&client, &at).await;

        let (note, issued) = (Artifact::single("a/b", "a/b", "note".into()), registry.tokens_issued());
        let mut push_as = async |credential: Option<Credential>| {
            at.access.credential = credential;
            client.push(&at, &note, Some("1")).await.map_err(|failure| failure.error)
        };
        for wrong in [None, Some(Credential::password(USER, "wrong")), Some(Credential::password(READER, PASSWORD))] {
            assert_eq!(push_as(wrong).await, Err(RegistryError::Unauthorized));
        }
        if login == Login::Token {
            assert_eq!(push_as(Some(Credential::RefreshToken(PASSWORD.into()))).await, Ok(()));
            assert!(registry.tokens_issued() > issued);
        }
        let distrustful = Location::new(at.repository, Access::default());
        assert_eq!(
            client.ping(&distrustful).await.unwrap_err().to_string(),
            "certificate is signed by an unknown authority"
        );
    }
}

/// Lets the programs push and sign below `prefix`, reads all of it, and signs for cosign to verify.
async fn work_with(clients: &Clients, at: impl Fn(&str) -> Location) {
    let (client, web, chart) = (client(), at("shop/web"), at("charts/web"));
    clients.push_chart("charts", "web", "1.3.0+b7");
    assert_eq!(client.tags(&chart).await.unwrap(), ["1.3.0_b7"]);
    let (_, manifest) = client.read_manifest(&chart, &"1.3.0_b7".into()).await.unwrap();
    assert_eq!(manifest.kind(), Some(media_type::HELM_CONFIG));

    let theirs = RustCrypto.public_keys(clients.cosign_public_key().as_bytes()).unwrap();
    let ours = RustCrypto.generate_key().unwrap();
    let mut digest = Digest::of("");
    for (tag, sign) in [("old", "sign --new-bundle-format=false"), ("new", "sign")] {
        digest = clients.push_image(&format!("shop/web:{tag}"), tag).parse().unwrap();
        assert_eq!(client.resolve(&web, tag).await, Ok(digest));
        let verify = async |keys| cosign::verify(&client, &web, &RustCrypto, keys, digest).await;
        assert_eq!(verify(&theirs).await, Err(VerifyError::Missing));
        clients.cosign(sign, &format!("shop/web@{digest}"));
        assert_eq!(verify(&theirs).await, Ok(()), "{tag}");
        assert!(matches!(verify(std::slice::from_ref(&ours.public)).await, Err(VerifyError::Invalid(_))), "{tag}");
    }

    let (kind, image) = ("https://example.com/tasted/v1", format!("shop/web@{digest}"));
    clients.write("tasted.json", r#"{"stars": 4}"#);
    clients.cosign(&format!("attest --type {kind} --predicate tasted.json"), &image);
    let found = cosign::list(&client, &web, &Expected::new(&RustCrypto, &theirs, digest, kind)).await.unwrap();
    assert_eq!(found.iter().map(|it| &it.statement.predicate).collect::<Vec<_>>(), [&json!({"stars": 4})]);

    assert!(clients.cosign_verify("verify", &ours.public.pem(), &image).is_err());
    let subject = client.get_manifest(&web, &digest.into()).await.unwrap().descriptor();
    for (statement, verb) in [
        (Statement::signature(digest), "verify".to_owned()),
        (Statement::new(digest, kind, json!({"stars": 5})), format!("verify-attestation --type {kind}")),
    ] {
        let bundle = statement.sign(&RustCrypto, &ours, &subject, Timestamp::UNIX_EPOCH).unwrap();
        cosign::attach(&client, &web, &bundle, &[]).await.unwrap();
        clients.cosign_verify(&verb, &ours.public.pem(), &image).unwrap();
    }
    clients.cosign_verify("verify", &theirs[0].pem(), &image).unwrap();

    let encrypted = RustCrypto.signing_key(&std::fs::read(clients.home().join("cosign.key")).unwrap()).unwrap_err();
    assert!(encrypted.to_string().contains("is encrypted") && encrypted.to_string().contains("openssl genpkey"));
}

/// A72, A73, A74
#[tokio::test]
async fn cosign_and_we_verify_each_other_in_distribution() {
    if tools::has(&["docker-registry", "oras", "helm", "cosign"], "the real clients") {
        let registry = Distribution::start(Options { has_tls: true, login: Login::Token, hook: None }).unwrap();
        work_with(&registry.clients(), |path| location(&registry, path)).await;
    }
}

/// A73, A106: this registry has the referrers API.
#[tokio::test]
async fn the_real_clients_push_to_the_registry_in_memory() {
    if tools::has(&["oras", "helm", "cosign"], "the real clients") {
        // The programs block this thread, so the server needs another.
        let (sender, host) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
                sender.send(serve(server::router(MemoryRegistry::new(), "memory")).await).unwrap();
                std::future::pending::<()>().await;
            });
        });
        let host = host.recv().unwrap();
        let clients = Clients::new(&host, None, &json!({}));
        work_with(&clients, |path| at(&format!("http://{host}/{path}"), &Access::default())).await;
    }
}

#[test]
fn a104_the_table_of_ranges_is_what_helm_says() {
    if !tools::has(&["helm"], "ranges of versions") {
        return;
    }
    let table = include_str!("../../../konfidence-sdk/core/src/registry/tags/ranges.txt");
    let (versions, rows) = table.split_once('\n').unwrap();
    let ranges: Vec<_> = rows.lines().map(|row| row.split_once(':').unwrap().0).collect();
    let clients = Clients::new("127.0.0.1:1", None, &json!({}));
    clients.write("it/Chart.yaml", "{apiVersion: v2, name: it, version: 1.0.0}");
    clients.write("it/values.yaml", json!({"ranges": ranges, "versions": versions}).to_string());
    let row = r#"{{ . }}:{{ range splitList " " $.Values.versions }}{{ if semverCompare $range . }} {{ . }}{{ end }}{{ end }}"#;
    clients
        .write("it/templates/it.yaml", ["rows: |{{ range $range := .Values.ranges }}\n  ", row, "{{ end }}"].concat());
    let output = clients.run("helm template it");
    assert_eq!(
        output.lines().filter_map(|it| it.strip_prefix("  ")).collect::<Vec<_>>(),
        rows.lines().collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn a106_a_folder_keeps_what_was_pushed_and_shows_damage() {
    let (folder, note) = (tempfile::tempdir().unwrap(), Artifact::single("a/b", "a/b", "note".into()));
    let open = async || {
        let host = serve(server::persistent_router(MemoryRegistry::new(), "memory", folder.path()).await?).await;
        std::io::Result::Ok(at(&format!("http://{host}/web"), &Access::default()))
    };
    for tag in ["1", "2"] {
        client().push(&open().await.unwrap(), &note, Some(tag)).await.unwrap();
        // As after a crash in the next write.
        let log = folder.path().join("log");
        std::fs::write(&log, std::fs::read_to_string(&log).unwrap() + "{\"dig").unwrap();
    }
    assert_eq!(client().tags(&open().await.unwrap()).await.unwrap(), ["1", "2"]);
    std::fs::write(folder.path().join(Digest::of("note").hex()), "nose").unwrap();
    assert!(open().await.unwrap_err().to_string().ends_with("is missing or damaged"));
}
