//! The template of Konfidence's own design document, against a registry with TLS, tokens and notifications.

use konfidence_registry::RustCrypto;
use konfidence_sdk::registry::{Cryptography, ExposeSecret};
use real_apiserver::registry::{Distribution, Login, Options, PASSWORD};
use real_apiserver::tools;
use serde_json::{Value, json};

use crate::assembly::{cosign, credentials, object, secret, template};
use crate::support::{Dev, eventually, folder, konfidence, run};

/// A49, A50, A57, A65, A73, A85, A100, A104, I5, I6
#[test]
fn a_signed_push_becomes_a_signed_vector_in_a_stage() {
    if !tools::has(&["kubectl", "docker-registry", "oras", "helm", "cosign"], "assembly with real programs") {
        return;
    }
    let token = folder().join("token");
    std::fs::write(&token, "ring-ring\n").unwrap();
    let (mut command, token) = (konfidence(), token.to_str().unwrap());
    command.env("RUST_LOG", "warn,konfidence_controllers::domains::assembly::hook=info");
    let dev =
        Dev::start_by(command, &["--assemble-by-default", "--hook-listen=127.0.0.1:0", "--hook-token-file", token]);
    let address = || Some(dev.stderr().split_once("address=")?.1.split_once('\n')?.0.to_owned());
    eventually("the log has the address of the hook", || address().is_some());
    let hook = address().unwrap();
    let hook = Some((format!("http://{hook}"), "ring-ring".to_owned()));
    let registry = Distribution::start(Options { has_tls: true, login: Login::Token, hook }).unwrap();
    let (clients, host, key) = (registry.clients(), registry.host(), RustCrypto.generate_key().unwrap());
    let services = ["service-a", "service-b", "service-c"].map(|name| {
        let digest = clients.push_image(&format!("shop/{name}:latest"), name);
        clients.cosign("sign", &format!("shop/{name}@{digest}"));
        format!("https://{host}/shop/{name}:latest")
    });
    clients.push_chart("charts", "web", "1.4.0");

    let more = json!({
        "base": {"kind": "VectorTemplate", "name": "base-vector"}, "credentials": credentials("login"),
        "verifyArtifacts": cosign("builders"), "signVector": cosign("signer"), "settle": "0s",
    });
    let mut own = template("dev-vector", &format!("https://{host}/shop/my-vector"), &services, &more);
    own["metadata"]["annotations"] = json!({});
    let (chart, login) = ([format!("{host}/charts/web:^1.4")], json!({"credentials": credentials("login")}));
    let flow = json!({
        "source": {"kind": "VectorTemplate", "name": "dev-vector"},
        "target": {"kind": "Stage", "name": "dev-stage", "landscape": "dev"},
    });
    dev.apply(&[
        secret(
            "login",
            &json!({".dockerconfigjson": registry.docker_config().to_string(), "ca.crt": registry.ca_pem()}),
        ),
        secret("builders", &json!({"cosign.pub": clients.cosign_public_key()})),
        secret("signer", &json!({"key.pem": key.pem.expose_secret()})),
        template("base-vector", &format!("{host}/shop/base"), &chart, &login),
        own,
        object("Landscape", "dev", &json!({"namespace": "bakery-dev"})),
        object("VectorPromotionConfig", "latest-to-dev", &flow),
    ]);
    dev.kubectl(&["wait", "namespace/bakery-dev", "--for=create", crate::support::TIMEOUT]).ok();
    let mut stage = object("Stage", "dev-stage", &json!({}));
    stage["metadata"]["namespace"] = json!("bakery-dev");
    dev.apply(&[stage]);
    let first = dev.vector_after("dev-vector", "");
    let in_registry = |vector: &str| vector.strip_prefix(&format!("https://{host}/")).unwrap().to_owned();
    clients.cosign_verify("verify", &key.public.pem(), &in_registry(&first)).unwrap();
    assert!(clients.cosign_verify("verify", &clients.cosign_public_key(), &in_registry(&first)).is_err());

    // Nothing is checked for a day, so only the registry's notifications cause what follows.
    let rebuilt = clients.push_image("shop/service-b:latest", "rebuilt");
    assert_eq!(
        dev.until_reason("dev-vector", "VerificationFailed"),
        "service-b:latest: signature \"cosign\" not found"
    );
    assert_eq!(dev.status_of("dev-vector")["latestVector"], first);
    clients.cosign("sign", &format!("shop/service-b@{rebuilt}"));
    let second = dev.vector_after("dev-vector", &first);
    clients.push_chart("charts", "web", "1.5.0+b7");
    let third = dev.vector_after("dev-vector", &second);
    eventually("the stage has the vector", || dev.vector_of("bakery-dev", "dev-stage") == third);

    let (ca, public) = (registry.ca_file(), clients.home().join("ours.pub"));
    let as_user =
        |arguments: &[&str]| run(dev.command(arguments).arg("--ca-file").arg(&ca).env("DOCKER_CONFIG", clients.home()));
    let diff: Value =
        serde_json::from_str(&as_user(&["vector", "diff", &first, "stage/dev/dev-stage", "-o", "json"]).ok()).unwrap();
    let changed =
        diff["changed"].as_array().unwrap().iter().map(|it| json!([it["name"], it["to"]["version"], it["rebuilt"]]));
    assert_eq!(changed.collect::<Value>(), json!([["service-b", "latest", true], ["web", "1.5.0+b7", false]]));
    assert_eq!(diff["changed"][0]["to"]["digest"], rebuilt);
    clients.write("ours.pub", key.public.pem());
    as_user(&["vector", "verify", "promotion/latest-to-dev-1", "--key", public.to_str().unwrap()]).ok();
    dev.konfidence(&["vector", "show", &first]).fails(1, &["unknown authority", "--ca-file"]);
    dev.konfidence(&["vector", "show", &first, "--ca-file", ca.to_str().unwrap()])
        .fails(3, &["anonymously", "docker login"]);

    let seen = dev.kubectl(&["get", "events,vectortemplates", "-A", "-o", "json"]).ok() + &dev.stderr();
    let auth = registry.docker_config()["auths"][host]["auth"].as_str().unwrap().to_owned();
    assert!(seen.contains("VectorCreated") && !seen.contains(PASSWORD) && !seen.contains(&auth));
}
