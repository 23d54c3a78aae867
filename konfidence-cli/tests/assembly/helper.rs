//! A credential helper in place of a cloud's.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use konfidence_registry::server::router;
use konfidence_sdk::registry::{Credential, MemoryRegistry};
use real_apiserver::tools;
use serde_json::json;

use crate::assembly::{serve, template};
use crate::support::{Dev, konfidence};

#[test]
fn a115_a116_a_helper_renews_a_login_for_granted_repositories() {
    if !tools::has(&["kubectl"], "credential helpers") {
        return;
    }
    let (memory, folder) = (MemoryRegistry::new(), tempfile::tempdir().unwrap());
    let host = serve(router(memory.clone(), "memory"));
    let [helper, config, login] = ["docker-credential-cloud", "config.json", "login"].map(|it| folder.path().join(it));
    fs::write(
        &helper,
        format!("#!/bin/sh\nread host; [ \"$1 $host\" = 'get {host}' ] && /bin/cat {}", login.display()),
    )
    .unwrap();
    fs::set_permissions(&helper, fs::Permissions::from_mode(0o755)).unwrap();
    fs::write(&config, json!({"credHelpers": {&host: "cloud"}}).to_string()).unwrap();
    let rotate = |password: &str| {
        fs::write(&login, json!({"Username": "pod", "Secret": password}).to_string()).unwrap();
        memory.configure("memory", |it| it.writers = vec![Credential::password("pod", password)]);
        memory.insert_image(&"memory/base/web".parse().unwrap(), "1", password);
    };
    rotate("first");
    let (mut command, pull, push) = (konfidence(), format!("bakery={host}/base"), format!("{host}/{{project}}"));
    command.env("PATH", folder.path());
    let dev = Dev::start_by(
        command,
        &["--registry-config", config.to_str().unwrap(), "--registry-pull", &pull, "--registry-push", &push],
    );
    let web = [format!("http://{host}/base/web:1")];
    dev.apply(
        &["bakery", "base", "mill"]
            .map(|name| template(name, &format!("http://{host}/{name}/vector"), &web, &json!({}))),
    );
    let first = dev.vector_after("bakery", "");
    assert!(dev.until_reason("base", "VectorCreationFailed").contains("--registry-push"));
    assert!(dev.until_reason("mill", "Unauthorized").ends_with("anonymously"));

    rotate("second");
    dev.konfidence(&["vector", "refresh", "bakery"]).ok();
    dev.vector_after("bakery", &first);
}
